//! Every object in one line, worst first.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Query;
use axum::response::Html;
use gateway_shared::proto::v1::StatusRequest;
use gateway_shared::proto::v1::agent_server::Agent as _;
use gateway_shared::reports::report::ReportedObject;
use gateway_shared::reports::status::{ObjectState, StatusList, StatusRow};
use maud::{Markup, html};
use serde::Deserialize;

use super::api_client::{ErrorPage, PageClient, read};
use super::layout::{Tab, code, hidden_note, layout, link, object_url, state};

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
    let list: StatusList = read(&answer.list)?;
    Ok(layout("Objects", Tab::Objects, &content(&list, &wanted)))
}

fn content(list: &StatusList, wanted: &ObjectFilter) -> Markup {
    let kinds: BTreeSet<&str> = list.items.iter().map(|row| row.object.kind.as_str()).collect();
    let found: Vec<&StatusRow> = list.items.iter().filter(|row| wanted.matches(row)).collect();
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
            p.nothing { @if list.items.is_empty() { "No objects yet." } @else { "No objects match. " a href="./" { "Show all" } } }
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
        state: of,
        layer,
        why,
        code: found,
    } = row;
    html! {
        tr role="row" {
            td role="cell" { (state(*of, *layer)) }
            th scope="row" role="rowheader" { (name_and_kind(object)) }
            td.faint role="cell" { (parent) }
            td role="cell" { (why) @if let Some(found) = found { " " (code(found)) } }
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
    let mut worst: BTreeMap<&ReportedObject, ObjectState> = BTreeMap::new();
    for row in rows {
        let state = worst.entry(&row.object).or_insert(row.state);
        *state = (*state).min(row.state);
    }
    let mut counts: BTreeMap<ObjectState, usize> = BTreeMap::new();
    worst
        .into_values()
        .for_each(|state| *counts.entry(state).or_default() += 1);
    html! {
        ul.state_counts aria-label="Objects by state" {
            @for (of, count) in counts {
                @let (to, is_shown) = if wanted.state == of.name() { ("", true) } else { (of.name(), false) };
                @let to = link("./", &[("text", &wanted.text), ("kind", &wanted.kind), ("state", to)]);
                li { a href=(to) aria-current=[is_shown.then_some("true")] {
                    span class={ "state " (of.name()) } { span aria-hidden="true" { (of.sign()) } " " b { (count) } " " (of.name()) }
                } }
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
        let text = self.text.trim().to_lowercase();
        let fields = [
            &object.key(),
            &object.kind,
            parent,
            why,
            code.as_deref().unwrap_or_default(),
        ]
        .map(|it| it.to_lowercase());
        (self.kind.is_empty() || self.kind == object.kind)
            && (self.state.is_empty() || self.state == state.name())
            && text
                .split_whitespace()
                .all(|word| fields.iter().any(|fields| fields.contains(word)))
    }
}
