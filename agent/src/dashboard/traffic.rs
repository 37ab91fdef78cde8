//! Traffic and errors over the last minutes, by Gateway and Route.

use std::collections::{BTreeMap, BTreeSet};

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
use crate::access::{Requester, inspection, listing};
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
    let mut steps = recorder.view(&client.service);
    let mut visible = visible_objects(&steps, &requester).await?;
    let left_out = listing::omission_notes(&traffic_filter(), &[], &requester).await?;

    // The states are the current ones, so they belong to the last step. The list has only objects that the user may see.
    let response = client
        .service
        .status(client.request(StatusRequest::default()))
        .await?
        .into_inner();
    let list: StatusList = read(&response.list)?;
    if let Some(last) = steps.last_mut() {
        Arc::make_mut(last).add_states(&list.items);
        for flow in last.flows().filter(|flow| flow.state.is_some()) {
            visible.insert(flow.place.object.clone());
        }
    }
    Ok(layout("Traffic", Tab::Traffic, &content(&steps, &visible, &left_out)))
}

/// The objects with traffic in `steps` that `requester` may see.
async fn visible_objects(steps: &[Arc<Traffic>], requester: &Requester) -> Result<BTreeSet<ReportedObject>, ErrorPage> {
    let mut objects = BTreeSet::new();
    for step in steps {
        objects.extend(step.flows().map(|flow| &flow.place.object));
    }
    let mut visible = BTreeSet::new();
    for object in objects {
        if inspection::may_see_object(requester, object, None).await? {
            visible.insert(object.clone());
        }
    }
    Ok(visible)
}

fn content(steps: &[Arc<Traffic>], visible: &BTreeSet<ReportedObject>, left_out: &[String]) -> Markup {
    let seconds = steps.iter().map(|step| step.milliseconds).sum::<u64>() / 1000;
    // Unresponsive proxies may belong to any Gateway, so they are only listed if nothing is hidden from the user.
    let unknown: &[UnresponsiveProxy] = match steps.last() {
        Some(last) if left_out.is_empty() => &last.unknown,
        _ => &[],
    };
    html! {
        h1 { "Traffic" }
        (hidden_note(left_out))
        @if steps.is_empty() {
            p.nothing { "Traffic is recorded while this page is open. The first data appears in a few seconds." }
        } @else {
            p.faint { "Last " (age(seconds)) ", most errors first." }
            (table("Gateways", &time_series(steps, visible, |traffic| &traffic.gateways)))
            (table("Routes", &time_series(steps, visible, |traffic| &traffic.routes)))
        }
        @for UnresponsiveProxy { proxy, why } in unknown { p { (badge("unknown", "?", proxy)) " " (why) } }
    }
}

/// The time series of each place whose object is `visible`, most errors first.
fn time_series<'t>(
    steps: &'t [Arc<Traffic>],
    visible: &BTreeSet<ReportedObject>,
    flows: fn(&Traffic) -> &Vec<Flow>,
) -> Vec<(&'t TrafficPoint, TimeSeries<'t>)> {
    let mut by_place: BTreeMap<&TrafficPoint, TimeSeries<'_>> = BTreeMap::new();
    for (index, step) in steps.iter().enumerate() {
        for flow in flows(step).iter().filter(|flow| visible.contains(&flow.place.object)) {
            let series = by_place.entry(&flow.place).or_insert_with(|| TimeSeries {
                unit: flow.unit,
                steps: vec![None; steps.len()],
            });
            if let Some(slot) = series.steps.get_mut(index) {
                *slot = Some(flow);
            }
        }
    }
    let mut rows: Vec<_> = by_place.into_iter().collect();
    rows.sort_by_key(|(_, series)| std::cmp::Reverse(series.sum(|flow| flow.errors)));
    rows
}

impl TimeSeries<'_> {
    fn sum(&self, what: fn(&Flow) -> u64) -> u64 {
        self.steps.iter().flatten().map(|flow| what(flow)).sum()
    }
}

fn table(name: &str, rows: &[(&TrafficPoint, TimeSeries<'_>)]) -> Markup {
    html! {
        @if !rows.is_empty() {
            table.traffic role="table" {
                caption { (name) }
                thead role="rowgroup" { tr role="row" {
                    @for name in ["Object", "State", "Rate", "Errors", "p50 latency", "p99 latency", "History"] {
                        th scope="col" role="columnheader" { (name) }
                    }
                } }
                tbody role="rowgroup" { @for (place, series) in rows { (line(place, series)) } }
            }
        }
    }
}

fn line(place: &TrafficPoint, series: &TimeSeries<'_>) -> Markup {
    let now = series.steps.last().copied().flatten();
    let latency = series.steps.iter().rev().flatten().find_map(|flow| flow.latency);
    let count = series.sum(|flow| flow.count);
    let errors = series.sum(|flow| flow.errors);
    let unit = match series.unit {
        Unit::Requests => "requests",
        Unit::Connections => "connections",
        Unit::Datagrams => "datagrams",
    };
    html! {
        tr role="row" {
            th scope="row" role="rowheader" { (object_link(&place.object)) @if let Some(port) = &place.port { ", port " (port) } }
            td role="cell" title=[now.and_then(|flow| flow.why.as_ref())] {
                @if let Some(current) = now.and_then(|flow| flow.state) { (state(current, None)) }
            }
            td role="cell" data-label="rate" { (now.map_or(0.0, |flow| flow.per_second)) " " span.faint { (unit) "/s" } }
            td role="cell" data-label="errors" {
                @if errors > 0 { (share(errors, count)) } @else if count > 0 { "none" } @else { span.faint { "idle" } }
            }
            td role="cell" data-label="p50" { @if let Some(latency) = latency { (latency.p50) " ms" } }
            td role="cell" data-label="p99" { @if let Some(latency) = latency { (latency.p99) " ms" } }
            td role="cell" { (PreEscaped(chart(series, &format!("{count} {unit}, {errors} errors")))) }
        }
    }
}

/// A bar chart with one bar per step: successes, with errors stacked on top.
fn chart(series: &TimeSeries<'_>, label: &str) -> String {
    let highest_count = series
        .steps
        .iter()
        .flatten()
        .map(|flow| flow.count)
        .max()
        .unwrap_or_default();
    let height_for = |count: u64| count.saturating_mul(HEIGHT).div_ceil(highest_count.max(1)).min(HEIGHT);
    // With few steps, the bars are as wide as if there were 18. One unit of each step is the gap.
    let step_width = (WIDTH / series.steps.len().max(18)).max(2);
    let bar_width = step_width - 1;

    let mut svg = format!(
        r#"<svg class="chart" viewBox="0 0 {WIDTH} {HEIGHT}" width="{WIDTH}" height="{HEIGHT}" role="img" aria-label="{label}">"#
    );
    for (index, flow) in series.steps.iter().enumerate() {
        let Some(flow) = flow.filter(|flow| flow.count > 0) else {
            continue;
        };
        let bar_height = height_for(flow.count);
        let error_height = height_for(flow.errors);
        let position = format!(
            r#"x="{}" y="{}" width="{bar_width}""#,
            index * step_width,
            HEIGHT - bar_height
        );
        svg.push_str(&format!(r#"<rect {position} height="{bar_height}"/>"#));
        if error_height > 0 {
            svg.push_str(&format!(r#"<rect class="bad" {position} height="{error_height}"/>"#));
        }
    }
    svg + "</svg>"
}
