//! The first page: the problems, and the Routes with their traffic. It reads the status and the history once each.

use std::collections::BTreeSet;

use axum::extract::Query;
use gateway_evidence::questions::describe_milliseconds;
use gateway_inspect::timeline::{Timeline, TrafficTotals};
use gateway_inspect::traffic::{Unit, share};
use gateway_reports::grouped_status::GroupedStatus;
use gateway_reports::status::ObjectState;
use maud::{Markup, html};
use tonic::Status;

use super::problems;
use super::route_query::{RouteQuery, SortColumn};
use super::route_rows::{self, RouteRow};
use super::search::SearchWords;
use super::states::{row_badge, state_counts};
use crate::dashboard::api_client::{ErrorPage, PageClient};
use crate::dashboard::charts::{Steps, rate_chart};
use crate::dashboard::layout::{Page, Tab, badge, hidden_note, name_link};
use crate::dashboard::timeline::{self, RouteTraffic, SeriesByRoute};

const ROWS_PER_PAGE: usize = 50;

/// The most hostnames or backends that a row shows.
const MAX_NAMES: usize = 2;

pub(in crate::dashboard) async fn page(client: PageClient, Query(query): Query<RouteQuery>) -> Result<Page, ErrorPage> {
    let (listed, traffic) = tokio::join!(client.status(), RouteTraffic::fetch(&client, query.since));
    let status = listed?;
    let totals = traffic.as_ref().map(|known| &known.totals);

    let search = SearchWords::new(&query.text);
    let routes = route_rows::join(&status, totals.ok(), &search);
    let selected = route_rows::select(&status, &routes, &query, &search);
    let last_page = selected.len().div_ceil(ROWS_PER_PAGE).max(1);
    let number = query.page.unwrap_or(1).clamp(1, last_page);
    let shown = selected.chunks(ROWS_PER_PAGE).nth(number - 1).unwrap_or_default();

    let objects: Vec<_> = shown.iter().map(|route| &route.worst.object).collect();
    let charts = match &traffic {
        Ok(known) => Some(known.steps_of(&objects)?),
        Err(_) => None,
    };

    let distinct = status.distinct_problems();
    let url_for_state = |state: &str| query.url_with(|next| next.state = state.to_owned());
    let content = html! {
        div.heading {
            h1 { "Routes" }
            (state_counts(&status, routes.iter().map(|route| route.worst), &query.state, url_for_state))
        }
        (problems::section(&status, &distinct))
        div.toolbar { (search_form(&routes, &query)) (period_note(totals, &query)) }
        (hidden_note(&status.list.hidden))
        @if let Ok(known) = totals { (timeline::gaps(known)) }
        @if routes.is_empty() {
            p.nothing { @if status.list.hidden.is_empty() { "No Routes yet." } @else { "No Routes that you may list." } }
        } @else if shown.is_empty() {
            p.nothing { "No Routes match. " a href="./" { "Show all" } }
        } @else {
            (table(&status, shown, totals.ok(), &SeriesByRoute::new(charts.as_ref()), &query))
            @if last_page > 1 { (pager(&query, number, selected.len())) }
        }
    };
    let title = match distinct.len() {
        0 => "Routes".to_owned(),
        count => format!("({count}) Routes"),
    };
    Ok(Page::new(&title, Tab::Routes, content))
}

fn search_form(routes: &[RouteRow<'_>], query: &RouteQuery) -> Markup {
    let namespaces: BTreeSet<&str> = routes
        .iter()
        .map(|route| route.worst.object.namespace.as_str())
        .collect();
    html! {
        form.filter role="search" {
            label { span.unseen { "Find" } input type="search" name="text" value=(query.text) placeholder="hostname, URL, name or backend"; }
            @if namespaces.len() > 1 {
                label { span.unseen { "Namespace" } select name="namespace" {
                    option value="" { "all namespaces" }
                    @for namespace in namespaces { option selected[namespace == query.namespace] { (namespace) } }
                } }
            }
            input type="hidden" name="since" value=(query.since.name());
            input type="hidden" name="sort" value=(query.sort.heading().to_lowercase());
            @if query.reverse { input type="hidden" name="reverse" value="true"; }
            @if !query.state.is_empty() { input type="hidden" name="state" value=(query.state); }
            button { "Find" }
        }
    }
}

/// The period of all numbers in the table, or why there are none.
fn period_note(totals: Result<&Timeline, &Status>, query: &RouteQuery) -> Markup {
    match totals {
        Ok(known) => html! {
            p.faint { (timeline::coverage(known, query.since)) " " (query.since.switch(|period| query.url_with(|next| next.since = period))) }
        },
        Err(error) => html! {
            p { (badge("unknown", "?", "traffic")) " The agent reports: " (error.message()) ". See " a href="traffic" { "Traffic" } "." }
        },
    }
}

fn table(
    status: &GroupedStatus,
    routes: &[&RouteRow<'_>],
    totals: Option<&Timeline>,
    charts: &SeriesByRoute<'_>,
    query: &RouteQuery,
) -> Markup {
    html! {
        table.routes role="table" {
            caption.unseen { "Routes. p50 and p99 are percentiles of the latency." }
            thead role="rowgroup" { tr role="row" {
                @for column in SortColumn::ALL { (column_heading(column, query)) }
                th scope="col" role="columnheader" { "History" }
            } }
            tbody role="rowgroup" { @for route in routes {
                @let object = &route.worst.object;
                @let steps = charts.get(object).map(|series| series.steps.as_slice()).unwrap_or_default();
                tr role="row" {
                    td role="cell" { (row_badge(status, route.worst)) }
                    th scope="row" role="rowheader" {
                        (name_link(object)) @if object.kind != "HTTPRoute" { " " span.kind { (object.kind) } }
                    }
                    td.names role="cell" { (names(&route.hostnames)) }
                    td.names.faint role="cell" { (names(&route.backends)) }
                    @if let Some((own, all)) = route.totals.zip(totals) {
                        (traffic_cells(own, all.seconds, Unit::of(object), steps))
                    } @else {
                        td.number.faint role="cell" { (why_no_traffic(route, totals)) }
                        td role="cell" colspan="4" {}
                    }
                }
            } }
        }
    }
}

fn column_heading(column: SortColumn, query: &RouteQuery) -> Markup {
    let order = if column.is_numeric() == query.reverse {
        "ascending"
    } else {
        "descending"
    };
    html! {
        th.number[column.is_numeric()] scope="col" role="columnheader" aria-sort=[(query.sort == column).then_some(order)] {
            a href=(query.sorting_url(column)) { (column.heading()) }
        }
    }
}

fn names(all: &[String]) -> Markup {
    html! {
        @for name in all.iter().take(MAX_NAMES) { span title=(name) { (name) } " " }
        @if all.len() > MAX_NAMES { span.kind title=(all.join(", ")) { "and " (all.len() - MAX_NAMES) " more" } }
    }
}

fn traffic_cells(totals: &TrafficTotals, seconds: u64, unit: Unit, steps: Steps<'_>) -> Markup {
    html! {
        td.number role="cell" {
            (timeline::rate(totals.requests, seconds))
            span.faint { @if unit == Unit::Connections { " conn" } "/s" }
        }
        td.number role="cell" data-label="errors" {
            @if totals.failures > 0 { b.broken { (share(totals.failures, totals.requests)) } } @else { span.faint { "none" } }
        }
        td.number role="cell" data-label="p50" { @if let Some(latency) = totals.latency { (describe_milliseconds(latency.p50)) } }
        td.number role="cell" data-label="p99" { @if let Some(latency) = totals.latency { (describe_milliseconds(latency.p99)) } }
        td role="cell" { (rate_chart(steps, &[], &timeline::describe(totals))) }
    }
}

/// A Route is only idle if the history would have its traffic.
fn why_no_traffic(route: &RouteRow<'_>, totals: Option<&Timeline>) -> Markup {
    let is_recorded = route.worst.state != ObjectState::Foreign && totals.is_some_and(|known| known.gaps.is_empty());
    html! {
        @if Unit::of(&route.worst.object) == Unit::Datagrams { a href="traffic" { "see Traffic" } }
        @else if is_recorded { "idle" }
        @else { "unknown" }
    }
}

/// The links around the page with this `number`, in a list of `total` Routes.
fn pager(query: &RouteQuery, number: usize, total: usize) -> Markup {
    let end = total.min(number * ROWS_PER_PAGE);
    html! {
        p.pager {
            span.faint { ((number - 1) * ROWS_PER_PAGE + 1) " to " (end) " of " (total) }
            @if number > 1 { a rel="prev" href=(query.url_with(|next| next.page = Some(number - 1))) { "Previous" } }
            @if end < total { a rel="next" href=(query.url_with(|next| next.page = Some(number + 1))) { "Next" } }
        }
    }
}
