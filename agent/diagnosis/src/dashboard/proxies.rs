//! The proxies page: whether each proxy is up to date, per xDS resource type.

use gateway_findings::words::age;
use gateway_proto::v1::ProxiesRequest;
use gateway_reports::proxies::{ProxyFault, ProxyList, ProxyRow, ProxyState, ServedType};
use maud::{Markup, html};

use super::api_client::{ErrorPage, PageClient, read};
use super::layout::{Page, Tab, badge, hidden_note, object_link};

pub(super) async fn page(client: PageClient) -> Result<Page, ErrorPage> {
    let answer = client
        .service
        .proxies(client.request(ProxiesRequest::default()))
        .await?
        .into_inner();
    let list: ProxyList = read(&answer.list)?;
    let content = html! {
        h1 { "Proxies" }
        (hidden_note(&list.hidden))
        @if list.items.is_empty() && list.hidden.is_empty() { p.nothing { "No proxies, because there are no Gateways." } }
        @for fleet in list.items.chunk_by(|proxy, next| proxy.gateways == next.gateways) { (fleet_table(fleet)) }
    };
    Ok(Page::new("Proxies", Tab::Proxies, content))
}

/// The proxies of one fleet: a line each, and a column for each type.
fn fleet_table(proxies: &[ProxyRow]) -> Markup {
    let gateways = proxies
        .first()
        .map(|proxy| proxy.gateways.join(", "))
        .unwrap_or_default();
    let mut types: Vec<&str> = Vec::new();
    let mut problems: Vec<(&ProxyRow, &ServedType)> = Vec::new();
    for proxy in proxies {
        for served in &proxy.types {
            if !types.contains(&served.name.as_str()) {
                types.push(&served.name);
            }
            if !served.why.is_empty() {
                problems.push((proxy, served));
            }
        }
    }

    html! {
        section {
            h2 { (gateways) }
            table.matrix role="table" {
                caption.unseen { "Proxies of " (gateways) " and their state for each xDS resource type" }
                thead role="rowgroup" { tr role="row" {
                    th scope="col" role="columnheader" { "Proxy" }
                    th scope="col" role="columnheader" { "State" }
                    @for name in &types { th scope="col" role="columnheader" { (name) } }
                } }
                tbody role="rowgroup" { @for proxy in proxies { (line(proxy, &types)) } }
            }
            @for (proxy, served) in problems { (problem_details(proxy, served)) }
        }
    }
}

fn line(proxy: &ProxyRow, types: &[&str]) -> Markup {
    let ProxyRow {
        gateways: _,
        name,
        envoy,
        agent,
        connected_seconds,
        state,
        fault,
        why,
        types: served,
    } = proxy;
    let state = match fault {
        Some(ProxyFault::Hanging) => badge("broken", "✗", "hanging"),
        Some(ProxyFault::Restarting) => badge("warning", "‼", "restarting"),
        None => state_badge(*state),
    };
    let shows_why = (served.is_empty() || fault.is_some()) && !why.is_empty();
    html! {
        tr role="row" {
            th scope="row" role="rowheader" {
                @if name.is_empty() { "none" } @else { (name) }
                @if let Some(envoy) = envoy { " " span.kind { "Envoy " (envoy) } }
                @if !name.is_empty() { " " span.kind { "for " (age(*connected_seconds)) } }
                @if !agent.is_empty() { " " span.kind { "at " (agent) } }
            }
            td role="cell" { (state) @if shows_why { " " (why) } }
            @for name in types {
                td role="cell" data-label=(name) {
                    @if let Some(served) = served.iter().find(|served| served.name == *name) { (cell(served)) }
                }
            }
        }
    }
}

fn cell(served: &ServedType) -> Markup {
    let ServedType {
        name: _,
        resources,
        state,
        has,
        wants,
        acknowledged_seconds,
        ..
    } = served;
    let versions = format!(
        "current version: {}, expected version: {wants}",
        has.as_deref().unwrap_or("none")
    );
    html! {
        span title=(versions) { (state_badge(*state)) }
        " " span.faint { (resources) @if let Some(seconds) = acknowledged_seconds { " · " (age(*seconds)) } }
    }
}

/// What one type waits for, or why it was rejected.
fn problem_details(proxy: &ProxyRow, served: &ServedType) -> Markup {
    let ServedType {
        name,
        state: _,
        why,
        blame,
        effect,
        risk,
        ..
    } = served;
    html! {
        div.finding {
            p.cause { (proxy.name) ", " (name) ": " (why) }
            dl {
                @if let Some(object) = blame { div { dt { "object" } dd { (object_link(object)) } } }
                @if !effect.is_empty() { div { dt { "effect" } dd { (effect) } } }
                @if !risk.is_empty() { div { dt { "risk" } dd { (risk) } } }
            }
        }
    }
}

fn state_badge(state: ProxyState) -> Markup {
    let (class, sign, word) = match state {
        ProxyState::Missing => ("broken", "✗", "missing"),
        ProxyState::Rejecting => ("broken", "✗", "rejecting"),
        ProxyState::Warming => ("warning", "‼", "warming"),
        ProxyState::Behind => ("warning", "‼", "behind"),
        ProxyState::Unknown => ("unknown", "?", "unknown"),
        ProxyState::Current => ("serving", "✓", "current"),
    };
    badge(class, sign, word)
}
