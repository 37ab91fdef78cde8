//! Queries the agent's history, and draws the traffic and the changes of one object.

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_evidence::questions::describe_milliseconds;
use gateway_findings::words::age;
use gateway_inspect::timeline::{IncidentKind, RowKind, Timeline, TrafficTotals};
use gateway_inspect::traffic::share;
use gateway_proto::v1::{Target, TimelineRequest};
use maud::{Markup, html};
use serde::Deserialize;
use tonic::Status;

use super::api_client::PageClient;
use super::charts::{latency_chart, peak_latency, peak_rate, rate_chart};
use super::layout::{badge, object_link, time};

/// How far back a page looks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
pub(super) enum Period {
    #[default]
    #[serde(rename = "15m")]
    Quarter,
    #[serde(rename = "1h")]
    Hour,
}

impl Period {
    const fn seconds(self) -> u64 {
        match self {
            Self::Quarter => 15 * 60,
            Self::Hour => 60 * 60,
        }
    }

    /// A link to the other period. `url` ends with `?` or `&`.
    pub(super) fn switch(self, url: &str) -> Markup {
        match self {
            Self::Quarter => html! { a href={ (url) "since=1h" } { "Show the last hour" } },
            Self::Hour => html! { a href={ (url) "since=15m" } { "Show the last 15 minutes" } },
        }
    }
}

/// The history of `target`, or of all Gateways and Routes that the caller may list.
pub(super) async fn fetch(
    client: &PageClient,
    target: Option<Target>,
    period: Period,
    steps: u32,
) -> Result<Timeline, Status> {
    let request = TimelineRequest {
        target,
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

/// The charts of one object, and the list of its changes and incidents. `url` is that of its page.
pub(super) fn section(timeline: &Timeline, period: Period, url: &str) -> Markup {
    let entries = entries(timeline);
    let omitted = timeline.omitted_events + timeline.omitted_incidents;
    html! {
        section.timeline {
            h2 { "Traffic and changes" }
            p.faint { (coverage(timeline, period)) " " (period.switch(&format!("{url}&"))) }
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
            }
        }
        p.axis { (time(timeline.counted_from())) (time(timeline.to)) }
    }
}

/// `600 in all, 2.0 % failed`.
fn describe(totals: &TrafficTotals) -> String {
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

/// The changes and incidents, the oldest first.
fn entries(timeline: &Timeline) -> Vec<(Timestamp, Markup)> {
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
        let (headline, details) = incident.text.split_once('\n').unwrap_or((&incident.text, ""));
        let entry = html! {
            (mark) " "
            @if !is_own { (object_link(&incident.object)) ": " }
            (headline)
            @if incident.ongoing { ", and it continues" } @else { ", until " (time(incident.to)) }
            @for detail in details.lines() { br; span.faint { (detail) } }
        };
        entries.push((incident.from, entry));
    }
    entries.sort_by_key(|(at, _)| *at);
    entries
}
