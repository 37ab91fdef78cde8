//! Envoy's listeners, each made from all listeners of the IR that share its address and port.

use std::collections::BTreeMap;

use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::listener::client_connection::{ClientConnection, ClientTimeout, TcpKeepalive};
use gateway_ir::listener::client_settings::ProxyProtocolSettings;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::listener::tcp::TcpListener;
use gateway_ir::xds::Xds;

use super::filter_chain::{add_http_chain, route_config_name};
use super::source::{ChainListener, HcmSource};
use super::tcp::{TcpContext, add_tcp_chains};
use super::{quic_listener, tcp_listener};
use crate::cluster::control_plane::add_control_plane_clusters;
use crate::cluster::proxy_protocol::expect_proxy_protocol;
use crate::message::pb::listener::Listener;
use crate::options::XdsBuildOptions;
use crate::problem::{BuildError, XdsProblem};
use crate::table::ResourceType;
use crate::table::resources::{Contribution, ResourceCollector};

/// The listeners on one address and port, in the IR's order.
#[derive(Debug, Default)]
pub(crate) struct PortListeners<'a> {
    pub(crate) http: Vec<&'a HttpListener>,
    pub(crate) tcp: Vec<&'a TcpListener>,
}

/// Whether `listener` has a QUIC filter chain. Another listener's HTTP/3 doesn't extend to it: Envoy may be unable to
/// enforce its TLS settings over QUIC.
pub(crate) const fn serves_http3(listener: &HttpListener) -> bool {
    listener.http3.is_some() && listener.tls.is_some()
}

/// An address and a port.
pub(crate) type PortKey<'a> = (&'a str, u32);

/// Groups the listeners of `ir` by where they listen.
pub(crate) fn listeners_by_port(ir: &Xds) -> BTreeMap<PortKey<'_>, PortListeners<'_>> {
    let mut ports: BTreeMap<PortKey<'_>, PortListeners<'_>> = BTreeMap::new();
    for listener in &ir.http {
        ports
            .entry((&listener.core.address, listener.core.port))
            .or_default()
            .http
            .push(listener);
    }
    for listener in &ir.tcp {
        ports
            .entry((&listener.core.address, listener.core.port))
            .or_default()
            .tcp
            .push(listener);
    }
    ports
}

impl<'a> PortListeners<'a> {
    /// Whether any listener of the port serves HTTP/3.
    fn serves_http3(&self) -> bool {
        self.http.iter().any(|listener| serves_http3(listener))
    }

    /// The plaintext listeners. Their connections can't be distinguished, so they share one connection manager.
    fn plaintext_listeners(&self) -> impl Iterator<Item = &'a HttpListener> {
        self.http.iter().copied().filter(|listener| listener.tls.is_none())
    }

    /// The route configuration name of `listener`: its own with TLS, otherwise that of the port's first plaintext
    /// listener.
    pub(crate) fn route_config(&self, listener: &HttpListener, options: &XdsBuildOptions) -> String {
        let named_after = match (&listener.tls, self.plaintext_listeners().next()) {
            (None, Some(first)) => first,
            _ => listener,
        };
        route_config_name(named_after, options)
    }
}

/// Builds the Envoy listeners of one port. `chain_listener` returns the routes of an HTTP listener that its filter chain
/// depends on.
pub(crate) fn build_port_listeners<'a>(
    port: &PortListeners<'a>,
    ir: &'a Xds,
    options: &'a XdsBuildOptions,
    chain_listener: impl Fn(&'a HttpListener) -> ChainListener<'a>,
    problems: &mut Vec<XdsProblem>,
) -> Box<[Contribution]> {
    let mut resources = ResourceCollector::default();
    let (mut tcp, mut quic) = match listeners_without_chains(port, ir, options) {
        Ok(opened) => opened,
        Err((name, invalid)) => {
            problems.push(invalid.into_problem(name));
            return resources.into_contributions();
        }
    };
    let mut shared_chain_made = false;
    for listener in &port.http {
        let listeners: Vec<ChainListener<'a>> = if listener.tls.is_some() {
            vec![chain_listener(listener)]
        } else if shared_chain_made {
            continue;
        } else {
            shared_chain_made = true;
            port.plaintext_listeners().map(&chain_listener).collect()
        };
        let source = HcmSource {
            listener,
            listeners: &listeners,
            route_config: &port.route_config(listener, options),
            access_log: ir.access_log.as_ref(),
            tracing: ir.tracing.as_ref(),
            filter_order: &ir.filter_order,
            options,
        };
        let mut made = add_http_chain(&mut tcp, &source, false);
        if let Some(quic) = quic.as_mut().filter(|_| serves_http3(listener)) {
            made = made.and_then(|()| add_http_chain(quic, &source, true));
        }
        for chained in &listeners {
            made = made.and_then(|()| add_control_plane_clusters(&chained.routes, ir, options, &mut resources));
        }
        problems.extend(made.err().map(|invalid| invalid.into_problem(&listener.core.name)));
    }
    let context = TcpContext {
        access_log: ir.access_log.as_ref(),
        metrics: ir.metrics.as_ref(),
        health_check_log: ir.health_check_log.as_ref(),
        dynamic_resolver_protection: options.dynamic_resolver_protection,
    };
    // Listeners without routes come last: whether they need a chain depends on all the others.
    let (idle, serving): (Vec<&TcpListener>, Vec<_>) = port.tcp.iter().partition(|listener| listener.routes.is_empty());
    for listener in serving.into_iter().chain(idle) {
        add_tcp_chains(&mut tcp, listener, &context, problems);
    }
    // Envoy refuses a listener without chains.
    for listener in std::iter::once(tcp).chain(quic) {
        if listener.default_filter_chain.is_some() || !listener.filter_chains.is_empty() {
            resources.add(ResourceType::Listener, &listener.name, &listener);
        }
    }
    problems.extend(resources.take_problems());
    resources.into_contributions()
}

/// The socket settings of an IR listener.
struct SocketSettings<'a> {
    core: &'a CoreListenerDetails,
    keepalive: Option<&'a TcpKeepalive>,
    connection: Option<&'a ClientConnection>,
    timeout: Option<&'a ClientTimeout>,
    proxy_protocol: Option<&'a ProxyProtocolSettings>,
}

/// A port's TCP and QUIC listeners, without chains. They are named after its first IR listener, as is the error. The
/// order of listeners must not change behavior, so each setting comes from the first listener by name that has it, and
/// the PROXY header is required if any listener requires it.
fn listeners_without_chains<'a>(
    port: &PortListeners<'a>,
    ir: &Xds,
    options: &XdsBuildOptions,
) -> Result<(Listener, Option<Listener>), (&'a str, BuildError)> {
    macro_rules! socket {
        ($listener:expr) => {
            SocketSettings {
                core: &$listener.core,
                keepalive: $listener.tcp_keepalive.as_ref(),
                connection: $listener.connection.as_ref(),
                timeout: $listener.timeout.as_ref(),
                proxy_protocol: $listener.proxy_protocol.as_ref(),
            }
        };
    }
    let mut all: Vec<SocketSettings<'a>> = port
        .http
        .iter()
        .map(|it| socket!(it))
        .chain(port.tcp.iter().map(|it| socket!(it)))
        .collect();
    let Some(core) = all.first().map(|first| first.core) else {
        return Ok((Listener::default(), None));
    };
    all.sort_by_key(|socket| &socket.core.name);
    let connection = ClientConnection {
        buffer_limit: all.iter().find_map(|it| it.connection?.buffer_limit),
        max_accept_per_socket_event: all.iter().find_map(|it| it.connection?.max_accept_per_socket_event),
        ..ClientConnection::default()
    };
    let inspects = |timeout: &&ClientTimeout| {
        timeout
            .tcp
            .as_ref()
            .is_some_and(|it| it.connection_inspection_timeout.is_some())
    };
    let timeout = all.iter().filter_map(|it| it.timeout).find(inspects);
    let keepalive = all.iter().find_map(|it| it.keepalive);
    let access_log = ir.access_log.as_ref();
    let named = |invalid| (core.name.as_str(), invalid);
    let mut tcp = tcp_listener(core, keepalive, Some(&connection), timeout, access_log, options).map_err(named)?;
    expect_proxy_protocol(
        &mut tcp,
        all.iter()
            .filter_map(|it| it.proxy_protocol)
            .min_by_key(|it| it.optional),
    );
    let quic = port
        .serves_http3()
        .then(|| quic_listener(core, access_log, options))
        .transpose()
        .map_err(named)?;
    Ok((tcp, quic))
}
