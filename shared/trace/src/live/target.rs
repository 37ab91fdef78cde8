//! Where a live trace connects, what it sends there, and what it refuses to send.

use std::sync::Arc;

use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::http_connection_manager::CodecType;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_evidence::counters::stat_name;
use gateway_reports::facts::ExplainContext;
use gateway_xds::table::XdsResources;
use http::uri::{Authority, PathAndQuery};
use http::{HeaderName, HeaderValue};

use super::access_log::AccessLog;
use crate::connection::{self, ConnectionFailure, ForwardingChain, Handler, MatchedListener};
use crate::entry_point::{self, EntryPoint, ListenerLookup};
use crate::report::RequirementKind;
use crate::request::{Protocol, Request};

/// Headers that relate to a body; a live request has none.
const BODY_HEADERS: [&str; 4] = ["content-length", "transfer-encoding", "trailer", "expect"];
/// The values of `Connection` that remove no header by which a request is routed.
const CONNECTION_OPTIONS: [&str; 3] = ["close", "keep-alive", "upgrade"];
/// Headers that HTTP/2 doesn't have.
const HTTP1_ONLY_HEADERS: [&str; 4] = ["connection", "keep-alive", "proxy-connection", "upgrade"];

/// Where to send a request, and where the proxy logs it.
#[derive(Clone, Debug)]
pub struct LiveTarget {
    /// The fleet.
    pub ir_key: Arc<str>,
    /// The port in the proxy's container.
    pub port: u16,
    /// What to send.
    pub probe: LiveProbe,
    /// Whether a request uses HTTP/2: it is a gRPC call, or the listener serves no other version.
    pub uses_http2: bool,
    /// The access log, or why none can identify a request.
    pub log: Result<AccessLog, String>,
}

/// What a live trace sends. The protocol behind a TCP or TLS route is unknown, so its backend gets no application data.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LiveProbe {
    /// The HTTP request, gRPC call or WebSocket handshake.
    Request,
    /// A TLS handshake, which the backend completes.
    Handshake,
    /// A connection, which the proxy forwards. It has the prefix of the cluster's statistics.
    Connection(String),
    /// A datagram. It has the prefix of the cluster's statistics.
    Datagram(String),
}

/// Where to send `request`; `gateway` as for [`trace`](crate::trace).
///
/// # Errors
/// A message on why it can't be sent.
pub fn target(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<LiveTarget, String> {
    check_sendable(request)?;
    let entry = served_entry_point(context, request, gateway)?;
    let port = u16::try_from(entry.port).map_err(|_| format!("{} is not a valid port", entry.port))?;
    let table = context.table(&entry.ir_key)?;
    let listeners = context.traces.listeners(&entry.ir_key, table);

    let mut target = LiveTarget {
        ir_key: entry.ir_key,
        port,
        probe: LiveProbe::Request,
        uses_http2: request.is_grpc(),
        log: Err("the connection closes before a request is sent".to_owned()),
    };
    let matched = match connection::match_listener(&listeners, entry.port, request) {
        Ok(matched) => matched,
        Err(failure) => {
            target.probe = probe_despite_failure(failure, request)?;
            return Ok(target);
        }
    };

    check_listener_accepts(&matched, request)?;
    target.uses_http2 |= is_http2_only(&matched);
    match &matched.handler {
        Handler::Http(manager) => {
            if matched.requires.iter().all(|requirement| requirement.met) {
                target.log = AccessLog::from_manager(manager);
            }
        }
        Handler::Forward(chain) => target.probe = layer4_probe(table, chain, request),
    }
    Ok(target)
}

/// Where `request` arrives, or a message if the proxies have no listener for it.
fn served_entry_point(
    context: &ExplainContext<'_>,
    request: &Request,
    gateway: Option<&ObjectKey>,
) -> Result<EntryPoint, String> {
    match entry_point::find_entry_point(context, request, gateway) {
        Ok(ListenerLookup::Found(entry)) => Ok(entry),
        Ok(ListenerLookup::Invalid(entry)) => Err(format!("the listener {} is invalid", entry.listener)),
        Ok(ListenerLookup::Unserved(parent)) => Err(format!("the {} can't be served as written", parent.kind.kind())),
        Ok(ListenerLookup::NoListener(_)) => Err(format!("no Gateway listens on port {}", request.port)),
        Err(_) => Err("several Gateways match the request".to_owned()),
    }
}

/// Whether `request` has a header that HTTP/2 doesn't allow.
pub fn needs_http1(request: &Request) -> bool {
    let mut headers = request.headers.iter();
    headers.any(|(name, value)| is_invalid_in_http2(name, value))
}

fn is_invalid_in_http2(name: &str, value: &str) -> bool {
    HTTP1_ONLY_HEADERS.contains(&name) || (name == "te" && value != "trailers")
}

fn is_http2_only(matched: &MatchedListener) -> bool {
    matches!(&matched.handler, Handler::Http(manager) if manager.codec_type() == CodecType::Http2)
}

/// Checks that the listener can read what is sent for `request`.
fn check_listener_accepts(matched: &MatchedListener, request: &Request) -> Result<(), String> {
    if is_http2_only(matched)
        && let Some(name) = HTTP1_ONLY_HEADERS
            .into_iter()
            .find(|name| request.header(name).is_some())
    {
        return Err(format!(
            "the listener serves only HTTP/2 (`tls.alpnProtocols`), which has no {name} header"
        ));
    }

    let mut unmet = matched.requires.iter().filter(|requirement| !requirement.met);
    if unmet.any(|requirement| requirement.kind == RequirementKind::ProxyHeader) {
        return Err("the listener requires a PROXY protocol header; pass --haproxy-protocol".to_owned());
    }
    Ok(())
}

/// What to send to a TCP, TLS or UDP route.
fn layer4_probe(table: &XdsResources, chain: &ForwardingChain, request: &Request) -> LiveProbe {
    if request.secure && !chain.terminates_tls {
        return LiveProbe::Handshake;
    }
    let cluster = chain.clusters.first().map_or("", String::as_str);
    let stat_prefix = format!("cluster.{}", stat_name(table, cluster));
    if request.protocol == Protocol::Udp {
        LiveProbe::Datagram(stat_prefix)
    } else {
        LiveProbe::Connection(stat_prefix)
    }
}

/// What to send to confirm that the connection fails, or a message if nothing may be sent.
fn probe_despite_failure(failure: ConnectionFailure, request: &Request) -> Result<LiveProbe, String> {
    let is_http = request.protocol.is_http();
    match failure {
        ConnectionFailure::NoListener => Err(format!("no proxy listens on port {}", request.port)),
        ConnectionFailure::NoFilterChain | ConnectionFailure::TlsMismatch { is_http: true } if is_http => {
            Ok(LiveProbe::Request)
        }
        ConnectionFailure::NoFilterChain => Ok(LiveProbe::Handshake),
        // The bytes could reach a Route other than the predicted one.
        ConnectionFailure::TlsMismatch { .. }
        | ConnectionFailure::OnlyHttp
        | ConnectionFailure::UnexpectedProxyHeader => Err(format!(
            "the listener on port {} expects another protocol",
            request.port
        )),
    }
}

/// Checks that a request can be sent unchanged and that a proxy will parse it as we do, since authorization to send it
/// is based on its predicted destination.
///
/// # Errors
/// A message on why it can't be sent.
pub fn check_sendable(request: &Request) -> Result<(), String> {
    check_connection(request)?;
    if !request.protocol.is_http() {
        return Ok(());
    }
    check_method_and_url(request)?;
    for (name, value) in &request.headers {
        check_header(request, name, value)?;
    }
    Ok(())
}

fn check_connection(request: &Request) -> Result<(), String> {
    if request.from.is_some() && !request.proxy_header {
        return Err("a live request can't use another source address; omit --client".to_owned());
    }
    let server_name = &request.server_name;
    if server_name.ends_with('.') || (!request.secure && !server_name.is_empty()) {
        return Err(format!("{server_name:?} can't be sent as the server name (SNI)"));
    }
    if request.protocol == Protocol::Udp && request.secure {
        return Err("UDP traffic can't be sent with TLS".to_owned());
    }
    Ok(())
}

fn check_method_and_url(request: &Request) -> Result<(), String> {
    if request.method == "CONNECT" {
        return Err("CONNECT opens a tunnel, which a live trace doesn't support".to_owned());
    }
    if http::Method::from_bytes(request.method.as_bytes()).is_err() {
        return Err(format!("{:?} is not a valid method", request.method));
    }

    // A client cuts a path at `#`.
    let is_sent_whole = request
        .path
        .parse::<PathAndQuery>()
        .is_ok_and(|path| path == *request.path);
    if !request.path.starts_with('/') || !is_sent_whole {
        return Err(format!("{:?} is not a valid path", request.path));
    }
    if request.authority.parse::<Authority>().is_err() {
        return Err(format!("{:?} is not a valid host", request.authority));
    }

    if request.is_grpc() && request.method != "POST" {
        return Err("a gRPC call needs the method POST".to_owned());
    }
    Ok(())
}

fn check_header(request: &Request, name: &str, value: &str) -> Result<(), String> {
    if BODY_HEADERS.contains(&name) {
        return Err(format!("the header {name} isn't allowed, because no body is sent"));
    }
    if request.is_grpc() && is_invalid_in_http2(name, value) {
        return Err(format!("a gRPC call can't have the header {name}: {value}"));
    }
    let is_valid_name = HeaderName::from_lowercase(name.as_bytes()).is_ok_and(|name| name != http::header::HOST);
    if !is_valid_name {
        return Err(format!("{name:?} is not a valid name for an additional header"));
    }

    if HeaderValue::from_bytes(value.as_bytes()).is_err() {
        return Err(format!("the header {name} has a character that can't be sent"));
    }
    if value.trim() != value {
        return Err(format!(
            "the value of the header {name} has leading or trailing whitespace, which a proxy strips"
        ));
    }
    if name == "connection" && !value.split(',').all(is_connection_option) {
        return Err("a proxy removes the headers listed in the Connection header; omit them".to_owned());
    }
    Ok(())
}

fn is_connection_option(word: &str) -> bool {
    CONNECTION_OPTIONS
        .iter()
        .any(|option| option.eq_ignore_ascii_case(word.trim()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn live_request_with_an_invalid_method_header_or_client_is_refused() {
        let ask = |method: &str, headers: &[&str]| {
            let headers: Vec<String> = headers.iter().map(|&header| header.to_owned()).collect();
            check_sendable(&Request::parse(method, "h", &headers, None).unwrap())
        };
        assert_eq!(ask("DELETE", &["X-A: 1", "X-User: Jürgen"]), Ok(()));
        for (method, headers) in [
            ("CONNECT", &[][..]),
            ("POST", &["Content-Length: 5"]),
            ("GET", &["Content-Type: application/grpc"]),
            ("POST", &["Content-Type: application/grpc", "Upgrade: websocket"]),
            ("GET", &["a: b\r\nc: d"]),
            ("GET", &["a b: c"]),
            ("GET", &["Host: a\r\nb: c"]),
        ] {
            assert!(ask(method, headers).is_err(), "{method} {headers:?}");
        }
        let plain = Request::parse("GET", "h", &[], None).unwrap();
        let more = |name: &str| Request {
            headers: vec![(name.to_owned(), "other".to_owned())],
            ..plain.clone()
        };
        let elsewhere = Request {
            path: "http://other/".to_owned(),
            ..plain.clone()
        };
        let unreadable = Request {
            method: "GE T".to_owned(),
            ..plain.clone()
        };
        for odd in [
            unreadable,
            more("host"),
            more("X-Forwarded-For"),
            more(":path"),
            elsewhere,
        ] {
            assert!(check_sendable(&odd).is_err(), "{odd:?}");
        }
        let from = Request::parse("GET", "h", &[], None)
            .unwrap()
            .from(Some([10, 0, 0, 1].into()));
        assert!(check_sendable(&from).unwrap_err().contains("--client"));
    }

    #[test]
    fn live_request_that_envoy_would_route_differently_is_refused() {
        let upgrade = ["Connection: keep-alive, Upgrade".to_owned()];
        let good = Request::parse("GET", "https://shop.example.com./a?b", &upgrade, None).unwrap();
        assert_eq!(check_sendable(&good), Ok(()));
        let with = |name: &str, value: &str| Request {
            headers: vec![(name.into(), value.into())],
            ..good.clone()
        };
        for odd in [
            Request {
                path: "/bank#/../shop".to_owned(),
                ..good.clone()
            },
            Request {
                authority: "bank.example.com ".to_owned(),
                ..good.clone()
            },
            Request {
                server_name: "bank.example.com.".to_owned(),
                ..good.clone()
            },
            Request {
                secure: false,
                ..good.clone()
            },
            with("x-tenant", " bank"),
            with("connection", "close, x-tenant"),
        ] {
            assert!(check_sendable(&odd).is_err(), "{odd:?}");
        }
    }
}
