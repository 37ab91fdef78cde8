//! Every object in one line, worst first.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Query;
use axum::response::Html;
use gateway_findings::report::ReportedObject;
use gateway_proto::v1::StatusRequest;
use gateway_proto::v1::agent_server::Agent as _;
use gateway_reports::grouped_status::GroupedStatus;
use gateway_reports::status::{ObjectState, StatusRow};
use maud::{Markup, html};
use serde::Deserialize;

use super::api_client::{ErrorPage, PageClient, read};
use super::layout::{Tab, code, hidden_note, layout, link, no_objects, object_url, state};

/// The maximum number of rows shown. The filter finds the others.
const MAX_ROWS: usize = 200;

/// The filter, from the query string.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct ObjectFilter {
    text: String,
    kind: String,
    state: String,
}

pub(super) async fn page(client: PageClient, Query(wanted): Query<ObjectFilter>) -> Result<Html<String>, ErrorPage> {
    let answer = client
        .service
        .status(client.request(StatusRequest::default()))
        .await?
        .into_inner();
    let status: GroupedStatus = read(&answer.list)?;
    Ok(layout("Objects", Tab::Objects, &content(&status, &wanted)))
}

fn content(status: &GroupedStatus, wanted: &ObjectFilter) -> Markup {
    let list = &status.list;
    let kinds: BTreeSet<&str> = list.items.iter().map(|row| row.object.kind.as_str()).collect();
    let matching: Vec<&StatusRow> = list.items.iter().filter(|row| wanted.matches(row)).collect();
    // A search shows each object by itself.
    let found = if wanted.text.is_empty() && wanted.kind.is_empty() {
        status.lines(&matching)
    } else {
        matching.into_iter().cloned().collect()
    };
    let shown = found.iter().take(MAX_ROWS);
    html! {
        h1 { "Objects" }
        (state_counts(&list.items, wanted))
        form.filter role="search" {
            label { span { "Find" } input type="search" name="text" value=(wanted.text) placeholder="name, namespace, reason"; }
            label { span { "Kind" } select name="kind" {
                option value="" { "all kinds" }
                @for kind in kinds { option value=(kind) selected[kind == wanted.kind] { (kind) } }
            } }
            @if !wanted.state.is_empty() { input type="hidden" name="state" value=(wanted.state); }
            button { "Find" }
        }
        (hidden_note(&list.hidden))
        @if found.is_empty() {
            p.nothing { @if list.items.is_empty() { (no_objects(&list.hidden)) } @else { "No objects match. " a href="./" { "Show all" } } }
        } @else {
            table role="table" {
                caption.unseen { "Objects, most severe first" }
                thead role="rowgroup" { tr role="row" {
                    @for name in ["State", "Object", "On", "Why"] { th scope="col" role="columnheader" { (name) } }
                } }
                tbody role="rowgroup" { @for row in shown { (line(row)) } }
            }
            @if found.len() > MAX_ROWS { p.more { (found.len() - MAX_ROWS) " more not shown, none more severe. Use the filter to find them." } }
        }
    }
}

fn line(row: &StatusRow) -> Markup {
    let StatusRow {
        object,
        parent,
        state: object_state,
        layer,
        why,
        code: finding_code,
    } = row;
    html! {
        tr role="row" {
            td role="cell" { (state(*object_state, *layer)) }
            th scope="row" role="rowheader" { (name_and_kind(object)) }
            td.faint role="cell" { (parent) }
            td role="cell" { (why) @if let Some(finding_code) = finding_code { " " (code(finding_code)) } }
        }
    }
}

/// An object by its name, with its kind beside it.
fn name_and_kind(object: &ReportedObject) -> Markup {
    html! {
        @if let Some(to) = object_url(object) { a href=(to) { (object.key()) } } @else { (object.key()) }
        " " span.kind { (object.kind) }
    }
}

/// The number of objects in each state, each a link that filters by that state.
fn state_counts(rows: &[StatusRow], wanted: &ObjectFilter) -> Markup {
    // An object has one row for each parent, and counts with the worst of them.
    let mut worst: BTreeMap<&ReportedObject, ObjectState> = BTreeMap::new();
    for row in rows {
        let state = worst.entry(&row.object).or_insert(row.state);
        *state = (*state).min(row.state);
    }
    let mut counts: BTreeMap<ObjectState, usize> = BTreeMap::new();
    for state in worst.into_values() {
        *counts.entry(state).or_default() += 1;
    }

    html! {
        ul.state_counts aria-label="Objects by state" {
            @for (state, count) in counts { li { (state_link(state, count, wanted)) } }
        }
    }
}

/// The link that filters by `state`, or removes that filter if it is set.
fn state_link(state: ObjectState, count: usize, wanted: &ObjectFilter) -> Markup {
    let is_selected = wanted.state == state.name();
    let next_state = if is_selected { "" } else { state.name() };
    let url = link(
        "./",
        &[("text", &wanted.text), ("kind", &wanted.kind), ("state", next_state)],
    );
    html! {
        a href=(url) aria-current=[is_selected.then_some("true")] {
            span class={ "state " (state.name()) } {
                span aria-hidden="true" { (state.sign()) } " " b { (count) } " " (state.name())
            }
        }
    }
}

impl ObjectFilter {
    fn matches(&self, row: &StatusRow) -> bool {
        let StatusRow {
            object,
            parent,
            state,
            layer: _,
            why,
            code,
        } = row;
        if !self.kind.is_empty() && self.kind != object.kind {
            return false;
        }
        if !self.state.is_empty() && self.state != state.name() {
            return false;
        }

        // Each word of the search text has to occur in one of these fields.
        let code = code.as_deref().unwrap_or_default();
        let searched = format!("{} {} {parent} {why} {code}", object.key(), object.kind).to_lowercase();
        self.text
            .to_lowercase()
            .split_whitespace()
            .all(|word| searched.contains(word))
    }
}
