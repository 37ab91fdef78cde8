//! Which fleet, and which socket of its proxies, a request is sent to.

use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::xds::Xds;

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

/// Finds the listener for `request`, only on `gateway` if one is given.
pub(super) fn find_entry_point(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<ListenerLookup, AmbiguousGateway> {
    let translation = &context.outcome.translation;
    let all: Vec<Candidate<'_>> =
        translation.xds.iter().flat_map(|(ir_key, ir)| candidates(ir_key, ir, request)).collect();
    let meant = |it: &&Candidate<'_>| gateway.is_none_or(|gateway| it.entry.gateway == *gateway);
    let on_port: Vec<&Candidate<'_>> = all.iter().filter(meant).filter(|it| it.external == request.port).collect();
    if on_port.is_empty() {
        let listening = all.iter().filter(meant).map(|it| format!("{} on {}", it.entry.gateway, it.external));
        let mut listening: Vec<String> = listening.collect();
        listening.dedup();
        return Ok(ListenerLookup::NoListener(listening));
    }
    // The best match wins: by TLS and protocol, then the fleet's address, then the server name, then the host.
    let rank = |it: &&Candidate<'_>| {
        let closest =
            |name: &str| it.hostnames.iter().filter_map(|hostname| hostname_specificity(hostname, name)).max();
        let by_name = request.secure.then(|| closest(request.sni()));
        let fits = (it.secure == request.secure, request.protocol.is_http() || !it.is_http);
        (fits, has_address(context, &it.entry.ir_key, &request.address), by_name, closest(request.host()), it.is_http)
    };
    let best = on_port.iter().map(&rank).max();
    let mut best = on_port.into_iter().filter(|it| Some(rank(it)) == best);
    let Some(first) = best.next().map(|it| &it.entry) else { return Ok(ListenerLookup::NoListener(Vec::new())) };
    let mut others: Vec<ObjectKey> =
        best.filter(|it| it.entry.ir_key != first.ir_key).map(|it| it.entry.gateway.clone()).collect();
    if others.is_empty() {
        return Ok(ListenerLookup::Found(first.clone()));
    }
    others.insert(0, first.gateway.clone());
    others.dedup();
    Err(AmbiguousGateway(others))
}

/// The listeners of one fleet that have the transport of `request`.
fn candidates<'a>(ir_key: &Arc<str>, ir: &'a Xds, request: &Request) -> Vec<Candidate<'a>> {
    let host = request.host();
    let http = ir.http.iter().map(|it| (&it.core, it.tls.is_some(), true, it.hostnames.iter().collect()));
    let tcp = ir.tcp.iter().map(|it| {
        let inspectors = it.routes.iter().filter_map(|route| route.tls.as_ref()?.inspector.as_ref());
        let names: Vec<&String> = inspectors.flat_map(|inspector| &inspector.snis).collect();
        (&it.core, it.tls.is_some() || !names.is_empty(), false, names)
    });
    let udp = ir.udp.iter().map(|it| (&it.core, false, false, Vec::new()));
    let candidate = |(core, secure, is_http, hostnames): (&'a CoreListenerDetails, bool, bool, Vec<&'a String>)| {
        // `namespace/gateway/listener`.
        let mut name = core.name.splitn(3, '/');
        let gateway = ObjectKey::new(name.next()?, name.next()?);
        let listener = name.next().unwrap_or_default().to_owned();
        let external = if core.external_port == 0 { core.port } else { core.external_port };
        let is_for_it =
            hostnames.is_empty() || hostnames.iter().any(|hostname| hostname_specificity(hostname, host).is_some());
        let unmatched_hostnames =
            if is_for_it || !is_http { Vec::new() } else { hostnames.iter().copied().cloned().collect() };
        let entry = EntryPoint { ir_key: Arc::clone(ir_key), port: core.port, gateway, listener, unmatched_hostnames };
        Some(Candidate { entry, external, secure, is_http, hostnames })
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
    let gateways = context.outcome.translation.fleets.values().flat_map(|fleet| &fleet.gateways);
    let gateways = gateways.filter(|it| meant.is_none_or(|meant| *meant == it.gateway.key()));
    let mut listeners = gateways.flat_map(|gateway| gateway.listeners.iter().map(move |it| (gateway, it)));
    let (gateway, invalid) = listeners.find(|(_, it)| {
        !it.ready
            && u32::try_from(it.listener.port) == Ok(request.port)
            && (it.listener.protocol == ProtocolType::Udp) == (request.protocol == Protocol::Udp)
            && it.listener.hostname.as_deref().is_none_or(|hostname| hostname_specificity(hostname, name).is_some())
    })?;
    Some(EntryPoint {
        ir_key: Arc::clone(&gateway.ir_key),
        port: request.port,
        gateway: gateway.gateway.key(),
        listener: invalid.ir_name.splitn(3, '/').nth(2)?.to_owned(),
        unmatched_hostnames: Vec::new(),
    })
}

/// A Gateway with a listener on `port` that isn't served, such as one whose class is mistyped.
pub(super) fn unserved_gateway(
    context: &ExplainContext<'_>,
    port: u32,
    meant: Option<&ObjectKey>,
) -> Option<ObjectKey> {
    let gateways = context.outcome.resources.gateways().iter();
    let on_port =
        gateways.filter(|it| it.spec.listeners.iter().any(|listener| u32::try_from(listener.port) == Ok(port)));
    let idle = on_port
        .map(|it| it.key())
        .filter(|key| meant.is_none_or(|meant| meant == key) && context.outcome.translation.gateway(key).is_none());
    context.visible("gateways", idle).into_iter().next()
}

/// How specific a listener's hostname match is: its length, with `*` lowest; `None` if it doesn't match.
fn hostname_specificity(hostname: &str, host: &str) -> Option<usize> {
    let (hostname, host) = (hostname.to_ascii_lowercase(), host.to_ascii_lowercase());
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
        gateway.is_some_and(|gateway| gateway.spec.addresses.iter().any(|it| it.value.as_deref() == Some(address)))
    };
    let fleet = context.outcome.translation.fleets.get(ir_key);
    let by_spec = fleet.is_some_and(|fleet| fleet.gateways.iter().any(|gateway| named(&gateway.gateway.key())));
    let live = context.fleet(ir_key).ok().map(|fleet| &fleet.infra);
    by_spec || matches!(live, Some(MaybeKnown::Is(infra)) if infra.addresses.iter().any(|it| it == address))
}
