//! Selects the listener, filter chain and HTTP connection manager for a connection.

use envoy_types::pb::envoy::config::core::v3::address::Address;
use envoy_types::pb::envoy::config::core::v3::socket_address::{PortSpecifier, Protocol};
use envoy_types::pb::envoy::config::core::v3::transport_socket;
use envoy_types::pb::envoy::config::listener::v3::filter::ConfigType;
use envoy_types::pb::envoy::config::listener::v3::{FilterChain, Listener, listener_filter};
use envoy_types::pb::envoy::extensions::filters::listener::proxy_protocol::v3::ProxyProtocol;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::DownstreamTlsContext;
use envoy_types::pb::google::protobuf::Any;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

use super::report::{Requirement, RequirementKind, Trace};
use super::request::{self, Request};
use crate::reports::facts::index::{tcp_clusters, udp_clusters};

/// The listener and filter chain that handle a connection.
#[derive(Debug)]
pub(super) struct MatchedListener {
    /// The listener's name.
    pub(super) listener: String,
    pub(super) requires: Vec<Requirement>,
    pub(super) handler: Handler,
}

/// What a filter chain does with a connection.
#[derive(Debug)]
pub(super) enum Handler {
    /// It parses HTTP requests.
    Http(Box<HttpConnectionManager>),
    /// It forwards bytes or datagrams.
    Forward {
        /// The name of the filter chain, which is that of its IR route; empty for UDP.
        chain: String,
        clusters: Vec<String>,
        terminates_tls: bool,
    },
}

/// Why nothing can be sent over a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConnectionFailure {
    /// No listener has the port.
    NoListener,
    /// No filter chain matches the server name.
    NoFilterChain,
    /// One side speaks TLS, and the other doesn't.
    TlsMismatch {
        /// Whether the filter chain parses HTTP.
        is_http: bool,
    },
    /// The filter chain parses HTTP, and the URL is for a TCP or TLS route.
    OnlyHttp,
    /// The connection begins with a PROXY header, and the listener doesn't expect one.
    UnexpectedProxyHeader,
}

/// Finds where `request` arrives on `port`, the proxy's own port, which may differ from the one clients use.
pub(super) fn match_listener(
    table: &XdsResources,
    port: u32,
    request: &Request,
) -> Result<MatchedListener, ConnectionFailure> {
    let is_udp = request.protocol == request::Protocol::Udp;
    let listeners = table.of(ResourceType::Listener);
    let listener = listeners
        .iter()
        .filter_map(|resource| Listener::decode(resource.body.as_ref()).ok())
        .find(|listener| socket(listener) == Some((if is_udp { Protocol::Udp } else { Protocol::Tcp }, port)))
        .ok_or(ConnectionFailure::NoListener)?;
    let proxy_protocol = listener_filters(&listener).find(|config| config.type_url.ends_with(".ProxyProtocol"));
    let proxy_protocol = proxy_protocol.and_then(|config| ProxyProtocol::decode(config.value.as_slice()).ok());
    if request.proxy_header && proxy_protocol.is_none() {
        return Err(ConnectionFailure::UnexpectedProxyHeader);
    }
    if is_udp {
        let clusters = listener_filters(&listener).filter_map(udp_clusters).collect();
        let handler = Handler::Forward {
            chain: String::new(),
            clusters,
            terminates_tls: false,
        };
        return Ok(MatchedListener {
            listener: listener.name,
            requires: Vec::new(),
            handler,
        });
    }
    let inspects_tls = listener_filters(&listener).any(|config| config.type_url.ends_with(".TlsInspector"));
    let Some(chain) = chain(&listener, request.sni()) else {
        let is_http = listener.filter_chains.iter().all(|chain| manager(chain).is_some());
        return Err(if request.secure {
            ConnectionFailure::NoFilterChain
        } else {
            ConnectionFailure::TlsMismatch { is_http }
        });
    };
    let terminates_tls = chain.transport_socket.is_some();
    let handler = match manager(chain) {
        Some(_) if !request.protocol.is_http() => return Err(ConnectionFailure::OnlyHttp),
        Some(_) if terminates_tls != request.secure => return Err(ConnectionFailure::TlsMismatch { is_http: true }),
        Some(manager) => Handler::Http(manager),
        // A TCP route forwards TLS like any other bytes.
        None if (terminates_tls || inspects_tls) && !request.secure => {
            return Err(ConnectionFailure::TlsMismatch { is_http: false });
        }
        None => {
            let clusters = chain.filters.iter().flat_map(tcp_clusters).collect();
            Handler::Forward {
                chain: chain.name.clone(),
                clusters,
                terminates_tls,
            }
        }
    };
    let needs_proxy_header = proxy_protocol.is_some_and(|config| !config.allow_requests_without_proxy_protocol);
    let requires = requirements(chain, needs_proxy_header, request);
    Ok(MatchedListener {
        listener: listener.name.clone(),
        requires,
        handler,
    })
}

/// What a connection needs to get through `chain`, in the order in which Envoy checks it.
fn requirements(chain: &FilterChain, needs_proxy_header: bool, request: &Request) -> Vec<Requirement> {
    let has_names = chain
        .filter_chain_match
        .as_ref()
        .is_some_and(|it| !it.server_names.is_empty());
    let tls = chain
        .transport_socket
        .as_ref()
        .and_then(|socket| match socket.config_type.as_ref()? {
            transport_socket::ConfigType::TypedConfig(config) => DownstreamTlsContext::decode(&*config.value).ok(),
        });
    let needs_certificate = tls
        .and_then(|tls| tls.require_client_certificate)
        .is_some_and(|it| it.value);
    let proxy_header = needs_proxy_header.then(|| Requirement {
        kind: RequirementKind::ProxyHeader,
        text: "a PROXY protocol header, which a load balancer sends (`proxyProtocol` of a ClientTrafficPolicy)"
            .to_owned(),
        met: request.proxy_header,
    });
    let server_name = has_names.then(|| Requirement {
        kind: RequirementKind::ServerName,
        text: format!("a matching server name (SNI), here {}", request.sni()),
        met: true,
    });
    let certificate = needs_certificate.then(|| Requirement {
        kind: RequirementKind::ClientCertificate,
        text:
            "a client certificate (`tls.clientValidation` of a ClientTrafficPolicy, or `tls.frontend` of the Gateway)"
                .to_owned(),
        met: request.client_certificate,
    });
    [proxy_header, server_name, certificate].into_iter().flatten().collect()
}

impl ConnectionFailure {
    /// `trace`, ending before any request is read.
    pub(super) fn end_trace(self, trace: Trace) -> Trace {
        let Request {
            port, secure, protocol, ..
        } = trace.request;
        let name = trace.request.sni();
        let closed = "the connection is closed";
        let speaks = |what: &str| format!("the listener on port {port} speaks {what}");
        let (answer, cause, fixes): (_, _, &[&str]) = match self {
            Self::NoListener => (
                "no connection",
                format!("no proxy listens on port {port}: run `kubectl gateway explain` on the Gateway to see why"),
                &[],
            ),
            Self::NoFilterChain if name.is_empty() => (
                closed,
                format!("port {port} requires a server name (SNI), and clients send none to an IP address"),
                &[
                    "connect by name, or pass --tls-sni NAME",
                    "remove the listener's `hostname` if a load balancer connects without a server name",
                ],
            ),
            Self::NoFilterChain => (
                closed,
                format!("no listener on port {port} matches the server name {name}"),
                &[],
            ),
            Self::TlsMismatch { .. } if secure => ("TLS fails", speaks("plain HTTP; use http://"), &[]),
            Self::TlsMismatch { is_http } if is_http || protocol.is_http() => {
                (closed, speaks("TLS; use https://"), &[])
            }
            Self::TlsMismatch { .. } => (closed, speaks("TLS; use tls://"), &[]),
            Self::OnlyHttp => ("no Route is selected", speaks("HTTP; use http:// or https://"), &[]),
            Self::UnexpectedProxyHeader => (
                "the PROXY header is taken for the client's data",
                format!("the listener on port {port} doesn't accept the PROXY protocol"),
                &["disable the PROXY protocol on the load balancer, or set `proxyProtocol` in a ClientTrafficPolicy"],
            ),
        };
        Trace {
            fix: fixes.iter().map(|&fix| fix.into()).collect(),
            ..trace.without_answer(answer, cause)
        }
    }
}

fn listener_filters(listener: &Listener) -> impl Iterator<Item = &Any> {
    listener
        .listener_filters
        .iter()
        .filter_map(|filter| match &filter.config_type {
            Some(listener_filter::ConfigType::TypedConfig(config)) => Some(config),
            _ => None,
        })
}

/// The protocol and the port of a listener.
fn socket(listener: &Listener) -> Option<(Protocol, u32)> {
    let Address::SocketAddress(socket) = listener.address.as_ref()?.address.as_ref()? else {
        return None;
    };
    match socket.port_specifier.as_ref()? {
        PortSpecifier::PortValue(port) => Some((socket.protocol(), *port)),
        PortSpecifier::NamedPort(_) => None,
    }
}

/// The filter chain for a server name: the one that names it, the one with the closest wildcard, one for every name, or the
/// default one (Envoy, `FilterChainMatch`).
fn chain<'l>(listener: &'l Listener, server_name: &str) -> Option<&'l FilterChain> {
    let names = |chain: &'l FilterChain| {
        chain
            .filter_chain_match
            .as_ref()
            .map(|it| it.server_names.as_slice())
            .unwrap_or_default()
    };
    let named = |wanted: &str| {
        listener
            .filter_chains
            .iter()
            .find(|chain| names(chain).iter().any(|name| name.eq_ignore_ascii_case(wanted)))
    };
    let wildcards = server_name
        .match_indices('.')
        .map(|(at, _)| format!("*{}", server_name.get(at..).unwrap_or_default()));
    named(server_name)
        .filter(|_| !server_name.is_empty())
        .or_else(|| wildcards.filter_map(|wildcard| named(&wildcard)).next())
        .or_else(|| listener.filter_chains.iter().find(|chain| names(chain).is_empty()))
        .or(listener.default_filter_chain.as_ref())
}

/// The connection manager of a filter chain, if it has one.
fn manager(chain: &FilterChain) -> Option<Box<HttpConnectionManager>> {
    chain.filters.iter().find_map(|filter| match &filter.config_type {
        Some(ConfigType::TypedConfig(config)) if config.type_url.ends_with(".HttpConnectionManager") => {
            HttpConnectionManager::decode(config.value.as_slice())
                .ok()
                .map(Box::new)
        }
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::listener::v3::FilterChainMatch;

    use super::*;

    #[test]
    fn filter_chain_with_the_most_specific_server_name_is_selected() {
        let chain_for = |names: &[&str]| FilterChain {
            name: names.join(","),
            filter_chain_match: Some(FilterChainMatch {
                server_names: names.iter().map(|&name| name.to_owned()).collect(),
                ..FilterChainMatch::default()
            }),
            ..FilterChain::default()
        };
        let mut listener = Listener {
            filter_chains: vec![
                chain_for(&["*.com"]),
                chain_for(&["*.b.com"]),
                chain_for(&["a.b.com", "c.com"]),
            ],
            ..Listener::default()
        };
        let found = |listener: &Listener, name: &str| chain(listener, name).map(|chain| chain.name.clone());
        for (name, want) in [
            ("a.b.com", "a.b.com,c.com"),
            ("x.b.com", "*.b.com"),
            ("x.y.b.com", "*.b.com"),
            ("b.com", "*.com"),
        ] {
            assert_eq!(found(&listener, name).as_deref(), Some(want), "{name}");
        }
        assert_eq!(found(&listener, "a.org"), None);
        listener.default_filter_chain = Some(FilterChain {
            name: "rest".to_owned(),
            ..FilterChain::default()
        });
        assert_eq!(found(&listener, "a.org").as_deref(), Some("rest"));
    }
}
