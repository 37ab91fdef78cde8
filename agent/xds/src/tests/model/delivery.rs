//! The second invariant: each wait has a deadline or is reported, and a proxy that counts as current is current.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use gateway_xds::kept_names::{KeptNames, ProxyListeners};
use gateway_xds::table::{ResourceType, XdsResources};

use super::serving::{Fault, fault};
use crate::fake_envoy::proxy::resource::Kind;
use crate::fake_envoy::proxy::state::Proxy;
use crate::protocol::slots::version::content_version;
use crate::protocol::stream::XdsStream;

const KINDS: [(ResourceType, Kind); 5] = [
    (ResourceType::Cluster, Kind::Cluster),
    (ResourceType::Endpoints, Kind::Endpoints),
    (ResourceType::Listener, Kind::Listener),
    (ResourceType::Route, Kind::Route),
    (ResourceType::Secret, Kind::Secret),
];

/// Checks a stream that has just sent all that it can. The ledger shows its holds, responses in flight and rejections.
pub(super) fn check_waits(stream: &XdsStream, now: Instant) -> Result<(), Fault> {
    let deadline = stream.next_deadline();
    if deadline.is_some_and(|deadline| deadline <= now) {
        return fault("a deadline has passed without an effect", held(stream));
    }
    for (_, name, hold) in stream.held() {
        if hold
            .until
            .is_some_and(|until| deadline.is_none_or(|deadline| until < deadline))
        {
            return fault("the stream would sleep through the end of a hold", name.to_string());
        }
    }
    for (kind, _) in KINDS {
        let is_behind = stream.subscribed(kind).is_some() && stream.settled(kind).is_none();
        if is_behind && !stream.is_rejecting(kind) && stream.held().all(|(held, _, _)| held != kind) {
            return fault("a change waits, and nothing reports why", kind.label().to_owned());
        }
    }
    Ok(())
}

/// Checks a stream and its proxy while no message is on its way. `table` is what the stream was last given.
pub(super) fn check_agreement(stream: &XdsStream, proxy: &Proxy, table: &XdsResources) -> Result<(), Fault> {
    let has_timer = stream.next_deadline().is_some() || proxy.next_timer().is_some();
    let has_rejection = KINDS.iter().any(|(kind, _)| stream.rejected(*kind).next().is_some());
    let is_waiting = |kind| stream.subscribed(kind).is_some() && stream.settled(kind).is_none();
    if !has_timer && !has_rejection && (KINDS.iter().any(|(kind, _)| is_waiting(*kind)) || proxy.has_paused_clusters())
    {
        return fault("a wait has no end, and no rejection explains it", held(stream));
    }

    for (kind, proxy_kind, name) in unreported(proxy) {
        // A limit in docs/operating/changes.md: after a truncated error, only the next version can be recorded.
        let is_excused = proxy.is_in_doubt(proxy_kind, name) && is_held_or_rejected(stream, kind, name);
        if !proxy.has_paused_clusters() && !is_excused {
            return fault("a proxy would hide a change from its next stream", name.to_owned());
        }
    }

    let table = under_names_of(proxy, table);
    for (kind, proxy_kind) in KINDS {
        if stream.settled(kind).is_none() {
            continue;
        }
        let has = versions(proxy, proxy_kind);
        for wanted in table.of(kind).iter() {
            let is_requested = proxy_kind.is_wildcard() || proxy.names(proxy_kind).any(|name| *name == wanted.name);
            if is_requested && has.get(&*wanted.name).copied() != Some(&wanted.version_info()) {
                return fault(
                    "a proxy counts as current, and lacks a change",
                    format!("{} {}", kind.label(), wanted.name),
                );
            }
        }
        let mut listeners = proxy
            .listeners
            .active
            .values()
            .filter(|listener| !listener.has_scoped_routes);
        if kind == ResourceType::Listener
            && let Some(removed) = listeners.find(|listener| table.of(kind).get(&listener.name).is_none())
        {
            return fault(
                "a proxy counts as current, and has a removed listener",
                removed.name.to_string(),
            );
        }
    }
    Ok(())
}

/// Checks that `proxy` has exactly `table`, when no timer is left.
pub(super) fn check_end(stream: &XdsStream, proxy: &Proxy, table: &XdsResources) -> Result<(), Fault> {
    if !proxy.clusters.warming.is_empty() || !proxy.listeners.warming.is_empty() {
        return fault("something is still warming at the end", held(stream));
    }
    let table = under_names_of(proxy, table);
    for (kind, proxy_kind) in KINDS {
        let has = versions(proxy, proxy_kind);
        let wanted: Vec<_> = table.of(kind).iter().collect();
        let is_equal = has.len() == wanted.len()
            && wanted
                .iter()
                .all(|wanted| has.get(&*wanted.name).copied() == Some(&wanted.version_info()));
        if !is_equal {
            let names: Vec<_> = wanted
                .iter()
                .map(|wanted| (&wanted.name, wanted.version_info()))
                .collect();
            return fault(
                "the proxy ends with other resources",
                format!("{has:?} instead of {names:?}"),
            );
        }
        if stream.subscribed(kind).is_some() && stream.settled(kind).is_none() {
            return fault(
                "the proxy ends up to date, and counts as behind",
                kind.label().to_owned(),
            );
        }
    }
    Ok(())
}

/// `table` under the names that `proxy` has for its sockets.
fn under_names_of(proxy: &Proxy, table: &XdsResources) -> XdsResources {
    let mut listeners = ProxyListeners::default();
    for listener in proxy.listeners.active.values().chain(proxy.listeners.warming.values()) {
        if !listener.has_scoped_routes {
            listeners.add_reported(&listener.name, &listener.version);
        }
    }
    KeptNames::new(table, &listeners).apply(table)
}

/// Whether `proxy` would report its clusters and listeners as they are. It leaves out what it has applied of a rejected response.
pub(super) fn reports_all(proxy: &Proxy) -> bool {
    unreported(proxy).is_empty()
}

/// The clusters and listeners that `proxy` would not report as they are.
fn unreported(proxy: &Proxy) -> Vec<(ResourceType, Kind, &str)> {
    let mut unreported = Vec::new();
    for (kind, proxy_kind) in KINDS {
        if !proxy_kind.is_wildcard() {
            continue;
        }
        let has = versions(proxy, proxy_kind);
        let mut names: BTreeSet<&str> = proxy.names(proxy_kind).map(|name| &**name).collect();
        names.extend(has.keys());
        for name in names {
            let reported = proxy
                .accepted(proxy_kind, name)
                .map(|resource| content_version(&resource.version));
            if reported != has.get(name).copied() {
                unreported.push((kind, proxy_kind, name));
            }
        }
    }
    unreported
}

/// The latest version that `proxy` has of each resource, without its slots.
fn versions(proxy: &Proxy, kind: Kind) -> BTreeMap<&str, &str> {
    let resources: Vec<_> = match kind {
        Kind::Cluster => {
            let names = proxy.clusters.active.keys().chain(proxy.clusters.warming.keys());
            names.filter_map(|name| proxy.clusters.latest(name)).collect()
        }
        Kind::Listener => proxy
            .listeners
            .active
            .values()
            .chain(proxy.listeners.warming.values())
            .collect(),
        _ => proxy
            .names(kind)
            .filter_map(|name| proxy.accepted(kind, name))
            .collect(),
    };
    resources
        .into_iter()
        .map(|resource| (&*resource.name, content_version(&resource.version)))
        .collect()
}

fn is_held_or_rejected(stream: &XdsStream, kind: ResourceType, name: &str) -> bool {
    let is_held = stream
        .held()
        .any(|(held_kind, held_name, _)| held_kind == kind && **held_name == *name);
    is_held || stream.rejected(kind).any(|(rejected, _)| **rejected == *name)
}

fn held(stream: &XdsStream) -> String {
    let lines: Vec<_> = stream
        .held()
        .map(|(_, name, hold)| format!("{name}: {}", hold.because))
        .collect();
    format!("held: {lines:?}")
}
