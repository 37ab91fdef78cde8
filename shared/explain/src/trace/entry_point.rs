//! Which fleet, and which socket of its proxies, a request is sent to.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener::{Listener, ProtocolType};
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::xds::Xds;
use gateway_translate::decision::{ParentOutcome, RouteKind};

use super::request::{Protocol, Request};
use crate::reports::facts::ExplainContext;
use crate::reports::facts::evidence::MaybeKnown;

/// Where a request arrives.
#[derive(Clone, Debug)]
pub(super) struct EntryPoint {
    pub(super) ir_key: Arc<str>,
    /// The port in the proxy's container.
    pub(super) port: u32,
    pub(super) gateway: ObjectKey,
    /// The Gateway's listener, by name.
    pub(super) listener: String,
    /// The listener's hostnames, if none of them matches the request's host.
    pub(super) unmatched_hostnames: Vec<String>,
}

/// The Gateways that match, when there is more than one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AmbiguousGateway(pub Vec<ObjectKey>);

/// The result of looking for a request's listener.
pub(super) enum ListenerLookup {
    Found(EntryPoint),
    /// The listener is invalid, so the proxies lack it.
    Invalid(EntryPoint),
    /// The listener's Gateway isn't served.
    Unserved(ObjectKey),
    /// No selected Gateway listens on the port. Lists the selected Gateways with their ports.
    NoListener(Vec<String>),
}

/// A listener of one Gateway.
struct Candidate<'a> {
    entry: EntryPoint,
    external: u32,
    secure: bool,
    is_http: bool,
    hostnames: Vec<&'a String>,
}

/// How well a Route fits a request's host. An attached Route takes precedence, then the more specific hostname.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RouteFit {
    is_attached: bool,
    specificity: usize,
}

/// The Gateways whose addresses are needed to choose among them; `None` if the Routes and listeners decide.
pub fn gateways_to_tell_by_address(context: &ExplainContext<'_>, request: &Request) -> Option<AmbiguousGateway> {
    let all = context
        .outcome
        .translation
        .xds
        .iter()
        .flat_map(|(ir_key, ir)| candidates(ir_key, ir, request));
    let on_port = all.filter(|it| it.external == request.port && it.entry.unmatched_hostnames.is_empty());
    let by_fleet: BTreeMap<_, _> = on_port.map(|it| (it.entry.ir_key, it.entry.gateway)).collect();
    let is_named =
        || request.address == request.host() && routed_gateways(context, request).values().any(|it| it.specificity > 0);
    (by_fleet.len() > 1 && !is_named()).then(|| AmbiguousGateway(by_fleet.into_values().collect()))
}

/// Finds the listener for `request`, only on `gateway` if one is given.
pub(super) fn find_entry_point(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<ListenerLookup, AmbiguousGateway> {
    let translation = &context.outcome.translation;
    let all: Vec<Candidate<'_>> = translation
        .xds
        .iter()
        .flat_map(|(ir_key, ir)| candidates(ir_key, ir, request))
        .collect();
    let meant = |it: &&Candidate<'_>| gateway.is_none_or(|gateway| it.entry.gateway == *gateway);
    let on_port: Vec<&Candidate<'_>> = all
        .iter()
        .filter(meant)
        .filter(|it| it.external == request.port)
        .collect();
    let routed = if gateway.is_none() {
        routed_gateways(context, request)
    } else {
        BTreeMap::new()
    };
    let mut routed: Vec<(ObjectKey, RouteFit)> = routed.into_iter().collect();
    routed.sort_by_key(|(_, fit)| Reverse(*fit));
    // In reverse, so that each fleet keeps its best fit.
    let fleets = routed
        .iter()
        .rev()
        .filter_map(|(key, fit)| Some((&*translation.gateway(key)?.ir_key, *fit)));
    let mut by_fleet = BTreeMap::new();
    by_fleet.extend(fleets);
    let route_fit = |it: &Candidate<'_>| by_fleet.get(&*it.entry.ir_key).copied();
    // The Gateway that has the Route is the one to report, even if only others listen on the port.
    if !on_port
        .iter()
        .any(|it| has_address(context, &it.entry.ir_key, &request.address))
    {
        let served = on_port.iter().filter_map(|it| route_fit(it)).max();
        let mut closer = routed.iter().take_while(|(_, fit)| Some(*fit) > served);
        if let Some(missing) = closer.find_map(|(key, _)| missing_listener(context, request, Some(key))) {
            return Ok(missing);
        }
    }
    if on_port.is_empty() {
        if let Some(missing) = missing_listener(context, request, gateway) {
            return Ok(missing);
        }
        let listening = all
            .iter()
            .filter(meant)
            .map(|it| format!("{} on {}", it.entry.gateway, it.external));
        let mut listening: Vec<String> = listening.collect();
        listening.dedup();
        return Ok(ListenerLookup::NoListener(listening));
    }
    // The best match wins: by TLS and protocol, then the fleet's address, its Routes, the server name, and the host.
    let rank = |it: &&Candidate<'_>| {
        let closest = |name: &str| {
            it.hostnames
                .iter()
                .filter_map(|hostname| hostname_specificity(hostname, name))
                .max()
        };
        let by_name = request.secure.then(|| closest(request.sni()));
        let fits = (it.secure == request.secure, request.protocol.is_http() || !it.is_http);
        let is_addressed = has_address(context, &it.entry.ir_key, &request.address);
        (
            fits,
            is_addressed,
            route_fit(it),
            by_name,
            closest(request.host()),
            it.is_http,
        )
    };
    let best = on_port.iter().map(&rank).max();
    let mut best = on_port.into_iter().filter(|it| Some(rank(it)) == best);
    let Some(first) = best.next() else {
        return Ok(ListenerLookup::NoListener(Vec::new()));
    };
    let has_route = route_fit(first).is_some_and(|fit| fit.is_attached);
    let first = &first.entry;
    let mut others: Vec<ObjectKey> = best
        .filter(|it| it.entry.ir_key != first.ir_key)
        .map(|it| it.entry.gateway.clone())
        .collect();
    // Without a Route for the host, the request fails at each of them.
    if others.is_empty() || !has_route {
        return Ok(ListenerLookup::Found(first.clone()));
    }
    others.insert(0, first.gateway.clone());
    others.dedup();
    Err(AmbiguousGateway(others))
}

/// The Gateways that a Route for the request's host and port refers to, each with its best Route.
fn routed_gateways(context: &ExplainContext<'_>, request: &Request) -> BTreeMap<ObjectKey, RouteFit> {
    let mut found = BTreeMap::new();
    let routes = context.outcome.translation.routes.values();
    for route in routes.filter(|it| (it.kind == RouteKind::Udp) == (request.protocol == Protocol::Udp)) {
        let closest = |hostnames: &[String]| {
            let name = match route.kind {
                RouteKind::Http | RouteKind::Grpc => request.host(),
                RouteKind::Tls => request.sni(),
                RouteKind::Tcp | RouteKind::Udp => return Some(0),
            };
            hostnames
                .iter()
                .filter_map(|hostname| hostname_specificity(hostname, name))
                .max()
        };
        let as_written = || {
            let object = context.outcome.resources.http_routes().get(&route.key);
            let specificity = closest(&object.filter(|_| route.kind == RouteKind::Http)?.spec.hostnames)?;
            Some(RouteFit {
                is_attached: false,
                specificity,
            })
        };
        for parent in &route.parents {
            let (ParentOutcome::Ours { gateway, .. }
            | ParentOutcome::ForeignClass { gateway, .. }
            | ParentOutcome::FailedGateway { gateway }) = &parent.outcome
            else {
                continue;
            };
            let on_port = parent
                .attachments()
                .filter(|(it, _, _)| u32::try_from(it.port) == Ok(request.port));
            let attached = on_port.filter_map(|(_, hostnames, _)| closest(hostnames)).max();
            let attached = attached.map(|specificity| RouteFit {
                is_attached: true,
                specificity,
            });
            if let Some(fit) = attached.or_else(as_written) {
                let best = found.entry(gateway.clone()).or_insert(fit);
                *best = fit.max(*best);
            }
        }
    }
    found
}

/// Why the proxies lack a listener that a Gateway declares for `request`.
fn missing_listener(
    context: &ExplainContext<'_>,
    request: &Request,
    meant: Option<&ObjectKey>,
) -> Option<ListenerLookup> {
    let invalid = invalid_listener(context, request, meant).map(ListenerLookup::Invalid);
    invalid.or_else(|| unserved_gateway(context, request, meant).map(ListenerLookup::Unserved))
}

/// The listeners of one fleet that have the transport of `request`.
fn candidates<'a>(ir_key: &Arc<str>, ir: &'a Xds, request: &Request) -> Vec<Candidate<'a>> {
    let host = request.host();
    let http = ir
        .http
        .iter()
        .map(|it| (&it.core, it.tls.is_some(), true, it.hostnames.iter().collect()));
    let tcp = ir.tcp.iter().map(|it| {
        let inspectors = it
            .routes
            .iter()
            .filter_map(|route| route.tls.as_ref()?.inspector.as_ref());
        let names: Vec<&String> = inspectors.flat_map(|inspector| &inspector.snis).collect();
        (&it.core, it.tls.is_some() || !names.is_empty(), false, names)
    });
    let udp = ir.udp.iter().map(|it| (&it.core, false, false, Vec::new()));
    let candidate = |(core, secure, is_http, hostnames): (&'a CoreListenerDetails, bool, bool, Vec<&'a String>)| {
        // `namespace/gateway/listener`.
        let mut name = core.name.splitn(3, '/');
        let gateway = ObjectKey::new(name.next()?, name.next()?);
        let listener = name.next().unwrap_or_default().to_owned();
        let external = if core.external_port == 0 {
            core.port
        } else {
            core.external_port
        };
        let is_for_it = hostnames.is_empty()
            || hostnames
                .iter()
                .any(|hostname| hostname_specificity(hostname, host).is_some());
        let unmatched_hostnames = if is_for_it || !is_http {
            Vec::new()
        } else {
            hostnames.iter().copied().cloned().collect()
        };
        let entry = EntryPoint {
            ir_key: Arc::clone(ir_key),
            port: core.port,
            gateway,
            listener,
            unmatched_hostnames,
        };
        Some(Candidate {
            entry,
            external,
            secure,
            is_http,
            hostnames,
        })
    };
    match request.protocol {
        Protocol::Udp => udp.filter_map(candidate).collect(),
        Protocol::Http | Protocol::Tcp => http.chain(tcp).filter_map(candidate).collect(),
    }
}

/// A listener for `request` that the proxies lack, such as one whose certificate has expired.
pub(super) fn invalid_listener(
    context: &ExplainContext<'_>,
    request: &Request,
    meant: Option<&ObjectKey>,
) -> Option<EntryPoint> {
    let name = if request.secure { request.sni() } else { request.host() };
    let gateways = context
        .outcome
        .translation
        .fleets
        .values()
        .flat_map(|fleet| &fleet.gateways);
    let gateways = gateways.filter(|it| meant.is_none_or(|meant| *meant == it.gateway.key()));
    let mut listeners = gateways.flat_map(|gateway| gateway.listeners.iter().map(move |it| (gateway, it)));
    let (gateway, invalid) = listeners.find(|(_, it)| {
        !it.ready
            && u32::try_from(it.listener.port) == Ok(request.port)
            && (it.listener.protocol == ProtocolType::Udp) == (request.protocol == Protocol::Udp)
            && it
                .listener
                .hostname
                .as_deref()
                .is_none_or(|hostname| hostname_specificity(hostname, name).is_some())
    })?;
    Some(EntryPoint {
        ir_key: Arc::clone(&gateway.ir_key),
        port: request.port,
        gateway: gateway.gateway.key(),
        listener: invalid.ir_name.splitn(3, '/').nth(2)?.to_owned(),
        unmatched_hostnames: Vec::new(),
    })
}

/// A Gateway with a listener for `request` that isn't served, such as one whose class is mistyped.
fn unserved_gateway(context: &ExplainContext<'_>, request: &Request, meant: Option<&ObjectKey>) -> Option<ObjectKey> {
    let name = if request.secure { request.sni() } else { request.host() };
    let fits = |listener: &Listener| {
        let has_name = listener
            .hostname
            .as_deref()
            .is_none_or(|hostname| hostname_specificity(hostname, name).is_some());
        u32::try_from(listener.port) == Ok(request.port) && (has_name || meant.is_some())
    };
    let on_port = context
        .outcome
        .resources
        .gateways()
        .iter()
        .filter(|it| it.spec.listeners.iter().any(fits));
    let idle = on_port
        .map(|it| it.key())
        .filter(|key| meant.is_none_or(|meant| meant == key) && context.outcome.translation.gateway(key).is_none());
    context.visible("gateways", idle).into_iter().next()
}

/// How specific a listener's hostname match is: its length, with `*` lowest; `None` if it doesn't match.
fn hostname_specificity(hostname: &str, host: &str) -> Option<usize> {
    let hostname = hostname.to_ascii_lowercase();
    let host = host.to_ascii_lowercase();
    match hostname.strip_prefix('*') {
        _ if hostname == host => Some(usize::MAX),
        Some("") => Some(0),
        Some(domain) => (host.len() > domain.len() && host.ends_with(domain)).then_some(domain.len()),
        None => None,
    }
}

/// Whether clients reach the fleet at this address.
fn has_address(context: &ExplainContext<'_>, ir_key: &str, address: &str) -> bool {
    let named = |gateway: &ObjectKey| {
        let gateway = context.outcome.resources.gateways().get(gateway);
        gateway.is_some_and(|gateway| {
            gateway
                .spec
                .addresses
                .iter()
                .any(|it| it.value.as_deref() == Some(address))
        })
    };
    let fleet = context.outcome.translation.fleets.get(ir_key);
    let by_spec = fleet.is_some_and(|fleet| fleet.gateways.iter().any(|gateway| named(&gateway.gateway.key())));
    let live = context.fleet(ir_key).ok().map(|fleet| &fleet.infra);
    by_spec || matches!(live, Some(MaybeKnown::Is(infra)) if infra.addresses.iter().any(|it| it == address))
}
