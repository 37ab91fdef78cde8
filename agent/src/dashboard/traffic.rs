//! Traffic and errors over the last minutes, by Gateway and Route.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::sync::Arc;

use axum::Extension;
use axum::response::Html;
use gateway_shared::inspect::traffic::{Flow, Traffic, TrafficPoint, Unit, UnresponsiveProxy, share};
use gateway_shared::proto::v1::StatusRequest;
use gateway_shared::proto::v1::agent_server::Agent as _;
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::reports::status::StatusList;
use gateway_shared::reports::words::age;
use maud::{Markup, PreEscaped, html};

use super::api_client::{ErrorPage, PageClient, read};
use super::layout::{Tab, badge, hidden_note, layout, object_link, state};
use super::recorder::TrafficRecorder;
use crate::access::{inspection, listing};
use crate::evidence::traffic::traffic_filter;

/// The size of a chart.
const WIDTH: usize = 180;
const HEIGHT: u64 = 24;

/// The traffic of one place, as a time series.
struct TimeSeries<'t> {
    unit: Unit,
    steps: Vec<Option<&'t Flow>>,
}

pub(super) async fn page(
    client: PageClient,
    Extension(recorder): Extension<TrafficRecorder>,
) -> Result<Html<String>, ErrorPage> {
    let requester = client.authenticate().await?;
    let steps = recorder.view(&client.service);
    let objects: BTreeSet<&ReportedObject> = steps
        .iter()
        .flat_map(|step| step.flows())
        .map(|flow| &flow.place.object)
        .collect();
    let mut seen = BTreeSet::new();
    for object in objects {
        if inspection::may_see_object(&requester, object, None).await? {
            seen.insert(object);
        }
    }
    let left_out = listing::omission_notes(&traffic_filter(), &[], &requester).await?;
    let answer = client
        .service
        .status(client.request(StatusRequest::default()))
        .await?
        .into_inner();
    let list: StatusList = read(&answer.list)?;
    // The verdict is that of now, so it belongs to the last step.
    let mut judged = steps.clone();
    judged
        .last_mut()
        .into_iter()
        .for_each(|step| Arc::make_mut(step).add_states(&list.items));
    let with_problem = judged
        .last()
        .into_iter()
        .flat_map(|step| step.flows())
        .filter(|flow| flow.state.is_some());
    seen.extend(with_problem.map(|flow| &flow.place.object));
    Ok(layout("Traffic", Tab::Traffic, &content(&judged, &seen, &left_out)))
}

fn content(steps: &[Arc<Traffic>], seen: &BTreeSet<&ReportedObject>, left_out: &[String]) -> Markup {
    let seconds = steps.iter().map(|step| step.milliseconds).sum::<u64>() / 1000;
    // Unresponsive proxies may belong to any Gateway, so they are only listed if nothing is hidden from the user.
    let unknown: Vec<&UnresponsiveProxy> = steps
        .last()
        .filter(|_| left_out.is_empty())
        .map(|step| step.unknown.iter().collect())
        .unwrap_or_default();
    html! {
        h1 { "Traffic" }
        (hidden_note(left_out))
        @if steps.is_empty() {
            p.nothing { "Traffic is recorded while this page is open. The first data appears in a few seconds." }
        } @else {
            p.faint { "Last " (age(seconds)) ", most errors first." }
            (table("Gateways", &time_series(steps, seen, |traffic| &traffic.gateways)))
            (table("Routes", &time_series(steps, seen, |traffic| &traffic.routes)))
        }
        @for UnresponsiveProxy { proxy, why } in unknown { p { (badge("unknown", "?", proxy)) " " (why) } }
    }
}

/// The time series of each place whose object is in `seen`, most errors first.
fn time_series<'t>(
    steps: &'t [Arc<Traffic>],
    seen: &BTreeSet<&ReportedObject>,
    flows: fn(&Traffic) -> &Vec<Flow>,
) -> Vec<(&'t TrafficPoint, TimeSeries<'t>)> {
    let mut courses: BTreeMap<&TrafficPoint, TimeSeries<'_>> = BTreeMap::new();
    for (index, step) in steps.iter().enumerate() {
        for flow in flows(step).iter().filter(|flow| seen.contains(&flow.place.object)) {
            let empty = || TimeSeries {
                unit: flow.unit,
                steps: vec![None; steps.len()],
            };
            if let Some(place) = courses.entry(&flow.place).or_insert_with(empty).steps.get_mut(index) {
                *place = Some(flow);
            }
        }
    }
    let mut courses: Vec<_> = courses.into_iter().collect();
    courses.sort_by_key(|(_, course)| std::cmp::Reverse(course.sum(|flow| flow.errors)));
    courses
}

impl TimeSeries<'_> {
    fn sum(&self, what: fn(&Flow) -> u64) -> u64 {
        self.steps.iter().flatten().map(|flow| what(flow)).sum()
    }
}

fn table(name: &str, courses: &[(&TrafficPoint, TimeSeries<'_>)]) -> Markup {
    html! {
        @if !courses.is_empty() {
            table.traffic role="table" {
                caption { (name) }
                thead role="rowgroup" { tr role="row" {
                    @for name in ["Object", "State", "Rate", "Errors", "p50 latency", "p99 latency", "History"] {
                        th scope="col" role="columnheader" { (name) }
                    }
                } }
                tbody role="rowgroup" { @for (place, course) in courses { (line(place, course)) } }
            }
        }
    }
}

fn line(place: &TrafficPoint, course: &TimeSeries<'_>) -> Markup {
    let now = course.steps.last().copied().flatten();
    let latency = course.steps.iter().rev().flatten().find_map(|flow| flow.latency);
    let count = course.sum(|flow| flow.count);
    let errors = course.sum(|flow| flow.errors);
    let unit = match course.unit {
        Unit::Requests => "requests",
        Unit::Connections => "connections",
        Unit::Datagrams => "datagrams",
    };
    html! {
        tr role="row" {
            th scope="row" role="rowheader" { (object_link(&place.object)) @if let Some(port) = &place.port { ", port " (port) } }
            td role="cell" title=[now.and_then(|flow| flow.why.as_ref())] { @if let Some(it) = now.and_then(|flow| flow.state) { (state(it, None)) } }
            td role="cell" data-label="rate" { (now.map_or(0.0, |flow| flow.per_second)) " " span.faint { (unit) "/s" } }
            td role="cell" data-label="errors" {
                @if errors > 0 { (share(errors, count)) } @else if count > 0 { "none" } @else { span.faint { "idle" } }
            }
            td role="cell" data-label="p50" { @if let Some(latency) = latency { (latency.p50) " ms" } }
            td role="cell" data-label="p99" { @if let Some(latency) = latency { (latency.p99) " ms" } }
            td role="cell" { (PreEscaped(chart(course, &format!("{count} {unit}, {errors} errors")))) }
        }
    }
}

/// A bar chart with one bar per step: successes, with errors stacked on top.
fn chart(course: &TimeSeries<'_>, words: &str) -> String {
    let highest = course
        .steps
        .iter()
        .flatten()
        .map(|flow| flow.count)
        .max()
        .unwrap_or_default()
        .max(1);
    let height = |count: u64| (count.saturating_mul(HEIGHT)).div_ceil(highest).min(HEIGHT);
    let width = (WIDTH / course.steps.len().max(18)).max(2);
    let mut text = format!(
        "<svg class=\"chart\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" width=\"{WIDTH}\" height=\"{HEIGHT}\" role=\"img\" aria-label=\"{words}\">"
    );
    for (index, flow) in course.steps.iter().enumerate() {
        let Some(flow) = flow.filter(|flow| flow.count > 0) else {
            continue;
        };
        let all = height(flow.count);
        let bad = height(flow.errors);
        let x = index * width;
        let bar = width - 1;
        // Writing into a String never fails.
        let _ = write!(
            text,
            "<rect x=\"{x}\" y=\"{}\" width=\"{bar}\" height=\"{all}\"/>",
            HEIGHT - all
        );
        if bad > 0 {
            let _ = write!(
                text,
                "<rect class=\"bad\" x=\"{x}\" y=\"{}\" width=\"{bar}\" height=\"{bad}\"/>",
                HEIGHT - all
            );
        }
    }
    text + "</svg>"
}
