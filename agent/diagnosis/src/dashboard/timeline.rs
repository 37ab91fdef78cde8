//! Queries the agent's history, and draws the traffic and the changes of one object.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_evidence::questions::describe_milliseconds;
use gateway_findings::link::StatedCause;
use gateway_findings::report::{Finding, ReportedObject};
use gateway_findings::words::{age, quotes};
use gateway_inspect::timeline::{Incident, IncidentKind, RowKind, Timeline, TimelineRow, TrafficSeries, TrafficTotals};
use gateway_inspect::traffic::share;
use gateway_proto::v1::{Target, TimelineRequest};
use maud::{Markup, html};
use serde::Deserialize;
use tonic::Status;

use super::api_client::PageClient;
use super::charts::{latency_chart, peak_latency, peak_rate, rate_chart};
use super::layout::{badge, object_link, time};
use crate::query_service::history::ReadableHistory;

/// The most bars in the chart of a row, and the seconds that they cover at least.
const ROW_STEPS: u32 = 36;
const MIN_ROW_SECONDS: u64 = 120;

/// How many equal parts the labels of a time axis make. `.axis` in the CSS has a column for each label.
const AXIS_PARTS: u64 = 6;

/// How far back a page looks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub(super) enum Period {
    #[serde(rename = "5m")]
    FiveMinutes,
    #[default]
    #[serde(rename = "15m")]
    Quarter,
    #[serde(rename = "1h")]
    Hour,
}

impl Period {
    pub(super) const fn seconds(self) -> u64 {
        match self {
            Self::FiveMinutes => 5 * 60,
            Self::Quarter => 15 * 60,
            Self::Hour => 60 * 60,
        }
    }

    /// Its value in a query string.
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::FiveMinutes => "5m",
            Self::Quarter => "15m",
            Self::Hour => "1h",
        }
    }

    /// A link to each period, with this one marked.
    pub(super) fn switch(self, url_for: impl Fn(Self) -> String) -> Markup {
        html! {
            span.periods role="group" aria-label="Period" {
                @for period in [Self::FiveMinutes, Self::Quarter, Self::Hour] {
                    a href=(url_for(period)) aria-current=[(period == self).then_some("true")] { (period.name()) }
                }
            }
        }
    }
}

/// The traffic of all Routes that the caller may list, from one reading of the history.
pub(super) struct RouteTraffic {
    history: ReadableHistory,
    period: Period,
    /// A row without steps for each Route that had traffic.
    pub(super) totals: Timeline,
}

impl RouteTraffic {
    pub(super) async fn fetch(client: &PageClient, period: Period) -> Result<Self, Status> {
        let history = client.service.readable_history(&client.authenticate().await?).await?;
        let totals = history.totals(period.seconds())?;
        Ok(Self {
            history,
            period,
            totals,
        })
    }

    /// The same requests in steps, only for `routes`. A history that is shorter than the period gets shorter steps.
    pub(super) fn steps_of(&self, routes: &[&ReportedObject]) -> Result<Timeline, Status> {
        let seconds = self.totals.seconds.max(MIN_ROW_SECONDS).min(self.period.seconds());
        self.history.steps_of(routes, seconds, ROW_STEPS)
    }
}

/// The rows of a timeline by the kind, namespace and name of their Route.
pub(super) struct SeriesByRoute<'t>(BTreeMap<[&'t str; 3], &'t TrafficSeries>);

impl<'t> SeriesByRoute<'t> {
    pub(super) fn new(rows: impl Iterator<Item = &'t TimelineRow>) -> Self {
        Self(rows.map(|row| (Self::key(&row.object), &row.series)).collect())
    }

    pub(super) fn get(&self, route: &ReportedObject) -> Option<&'t TrafficSeries> {
        self.0.get(&Self::key(route)).copied()
    }

    fn key(object: &ReportedObject) -> [&str; 3] {
        [&object.kind, &object.namespace, &object.name]
    }
}

/// `count` per second. A few requests in a long time aren't rounded to zero.
pub(super) fn rate(count: u64, seconds: u64) -> String {
    let per_second = count as f64 / seconds.max(1) as f64;
    if count > 0 && per_second < 0.1 {
        "< 0.1".to_owned()
    } else if per_second < 100.0 {
        format!("{per_second:.1}")
    } else {
        format!("{per_second:.0}")
    }
}

/// The history of `target`.
pub(super) async fn fetch(client: &PageClient, target: Target, period: Period, steps: u32) -> Result<Timeline, Status> {
    let request = TimelineRequest {
        target: Some(target),
        seconds: period.seconds(),
        by: RowKind::Route.name().to_owned(),
        steps,
    };
    client.service.timeline(client.request(request)).await
}

/// `Last 15 min`, and why the history is shorter than the `period`, if it is.
pub(super) fn coverage(timeline: &Timeline, period: Period) -> Markup {
    let start = timeline.to.unix_seconds().saturating_sub_unsigned(period.seconds());
    html! {
        "Last " (age(timeline.seconds))
        @if timeline.counted_from() < timeline.complete_since {
            ", incomplete before " (time(timeline.complete_since))
        } @else if timeline.complete_since.unix_seconds() > start {
            ", since the history began"
        }
        @if timeline.total.totals.estimated { ", estimated from a sample" }
        "."
    }
}

/// Why requests may be missing from `timeline`.
pub(super) fn gaps(timeline: &Timeline) -> Markup {
    html! { @for gap in &timeline.gaps { p { (badge("unknown", "?", "incomplete")) " " (gap) } } }
}

/// The charts of one object, and the list of its changes and incidents. `url` is that of its page, which already shows the
/// cause and the fix of the `leading` finding.
pub(super) fn section(timeline: &Timeline, period: Period, url: &str, leading: Option<&Finding>) -> Markup {
    let entries = entries(timeline, leading);
    let omitted = timeline.omitted_events + timeline.omitted_incidents;
    html! {
        section.timeline {
            h2 { "Traffic and changes" }
            p.faint { (coverage(timeline, period)) " " (period.switch(|other| format!("{url}&since={}", other.name()))) }
            (gaps(timeline))
            @if timeline.total.totals.requests > 0 {
                (charts(timeline))
            } @else {
                p.faint { "No request or connection ended in this period." }
            }
            @if !entries.is_empty() {
                ol.entries aria-label="Changes and incidents, the oldest first" {
                    @for (at, entry) in entries { li { (time(at)) span { (entry) } } }
                }
            }
            @if omitted > 0 { p.faint { (omitted) " earlier changes or smaller incidents are not shown." } }
        }
    }
}

fn charts(timeline: &Timeline) -> Markup {
    // The charts begin with the history.
    let unknown_steps = timeline.total.steps.iter().take_while(|step| step.is_none()).count();
    let steps = timeline.total.steps.get(unknown_steps..).unwrap_or_default();
    let mut changes = Vec::new();
    for event in &timeline.events {
        let seconds = (event.at.unix_milliseconds() - timeline.from.unix_milliseconds()) as f64 / 1000.0;
        let position = seconds / timeline.step_seconds.max(1) as f64 - unknown_steps as f64;
        changes.push(position.clamp(0.0, steps.len() as f64));
    }

    let axis = time_axis(timeline, unknown_steps, steps.len());
    let totals = &timeline.total.totals;
    let outcomes = describe(totals);
    html! {
        figure {
            figcaption {
                b { "Rate" } span { "up to " (format!("{:.1}", peak_rate(steps))) "/s" }
                span.key.all { "served" } span.key.doubt { "4xx or cancelled" } span.key.bad { "failed" }
                @if !changes.is_empty() { span.key.change { "change" } }
            }
            (rate_chart(steps, &changes, &outcomes))
            (axis)
        }
        @if let Some((peak, latency)) = peak_latency(steps).zip(totals.latency) {
            figure {
                figcaption {
                    b { "Latency" } span { "up to " (describe_milliseconds(peak)) }
                    span.key.p50 { "median" } span.key.p99 { "99th percentile" }
                }
                @let median = describe_milliseconds(latency.p50);
                @let label = format!("median {median}, 99th percentile {}", describe_milliseconds(latency.p99));
                (latency_chart(steps, &changes, &label))
                (axis)
            }
        }
    }
}

/// The times at equal distances along a chart that has `count` steps, after the `skipped` ones.
fn time_axis(timeline: &Timeline, skipped: usize, count: usize) -> Markup {
    let start = timeline.step_seconds * skipped as u64;
    let length = timeline.step_seconds * count as u64;
    let mut times = Vec::new();
    for part in 0..=AXIS_PARTS {
        let offset = start + length * part / AXIS_PARTS;
        let seconds = timeline.from.unix_seconds().saturating_add_unsigned(offset);
        // The first and the last step may be shorter than the others.
        if let Some(at) = Timestamp::from_unix_seconds(seconds) {
            times.push(at.max(timeline.counted_from()).min(timeline.to));
        }
    }
    html! { p.axis { @for at in times { (time(at)) } } }
}

/// `600 in all, 2.0 % failed`.
pub(super) fn describe(totals: &TrafficTotals) -> String {
    let mut text = format!("{} in all", totals.requests);
    for (count, what) in [
        (totals.failures, "failed"),
        (totals.unserved, "got 4xx or were cancelled"),
    ] {
        if count > 0 {
            text.push_str(&format!(", {} {what}", share(count, totals.requests)));
        }
    }
    text
}

/// Whether `finding` says what follows the first line of `incident`. Without a symptom, the cause is that first line.
fn is_explained_by(incident: &Incident, finding: &Finding) -> bool {
    let Some(StatedCause { finding: id, text }) = &incident.cause else {
        return false;
    };
    // The counts in a cause change while the incident continues.
    let has_code = id.as_ref().is_some_and(|id| id.code == finding.code);
    incident.kind != IncidentKind::Other && (quotes(text, &finding.cause) || (incident.ongoing && has_code))
}

/// The changes and incidents, the oldest first.
fn entries(timeline: &Timeline, leading: Option<&Finding>) -> Vec<(Timestamp, Markup)> {
    let mut entries = Vec::new();
    for event in &timeline.events {
        entries.push((event.at, html! { (event.text) }));
    }
    for incident in &timeline.incidents {
        let mark = match incident.kind {
            IncidentKind::Failed => badge("broken", "✗", "failed"),
            IncidentKind::Slow => badge("warning", "‼", "slow"),
            IncidentKind::Unserved | IncidentKind::Other => badge("warning", "‼", "not served"),
        };
        let is_own = timeline
            .object
            .as_ref()
            .is_some_and(|object| object.kind == incident.object.kind && object.key() == incident.object.key());
        let mut lines = incident.text.lines();
        let headline = lines.next().unwrap_or_default();
        let is_explained = leading.is_some_and(|finding| is_explained_by(incident, finding));
        let entry = html! {
            (mark) " "
            @if !is_own { (object_link(&incident.object)) ": " }
            (headline)
            @if incident.ongoing { ", and it continues" } @else { ", until " (time(incident.to)) }
            @if !is_explained { @for detail in lines { br; span.faint { (detail) } } }
        };
        entries.push((incident.from, entry));
    }
    entries.sort_by_key(|(at, _)| *at);
    entries
}
