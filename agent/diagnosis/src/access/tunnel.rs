//! End-to-end TLS for the API in a cluster: either direct (through a port-forward), or tunneled in an upgraded HTTP
//! connection, which the API server's proxy lets through.
//!
//! Neither the API server nor the network behind it has to be trusted with the caller's credentials: in both cases TLS
//! terminates in this process, with a certificate that the caller verifies.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::tls::connection::TlsConnection;
use gateway_agent_support::tls::incoming::handshake;
use gateway_agent_support::tls::server_config::ServerConfigWatch;
use gateway_tls_client::ByteStream;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::header::{CONNECTION, HeaderName, HeaderValue, UPGRADE};
use hyper::service::service_fn;
use hyper::upgrade::{OnUpgrade, Upgraded};
use hyper::{HeaderMap, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::sync::oneshot;
use tokio_util::task::AbortOnDropHandle;

/// The protocol an HTTP connection is upgraded to.
pub const PROTOCOL: &str = "gateway-agent";

/// The first byte of a TLS connection.
pub const TLS_HANDSHAKE: u8 = 0x16;

/// A connection to the API, direct or tunneled.
pub type ApiConnection = TlsConnection<Box<dyn ByteStream>>;

/// Accepts a direct or tunneled TLS connection on `stream`.
///
/// # Errors
/// Why the upgrade or the handshake failed.
pub async fn open(stream: TcpStream, address: SocketAddr, current: ServerConfigWatch) -> Result<ApiConnection, String> {
    let mut first = [0];
    let inner: Box<dyn ByteStream> = match stream.peek(&mut first).await {
        Ok(1) if first == [TLS_HANDSHAKE] => Box::new(stream),
        Ok(1) => Box::new(TokioIo::new(upgraded(stream).await?)),
        Ok(_) => return Err("the client closed the connection without sending data".to_owned()),
        Err(error) => return Err(error.to_string()),
    };
    handshake(inner, address, &current).await
}

/// Answers HTTP until the connection is upgraded.
async fn upgraded(stream: TcpStream) -> Result<Upgraded, String> {
    let (sender, requested) = oneshot::channel::<OnUpgrade>();
    // Only the first request for a tunnel gets the sender.
    let sender = Mutex::new(Some(sender));
    let service = service_fn(move |mut request: Request<Incoming>| {
        let mut is_upgrading = false;
        if wants_tunnel(request.headers())
            && let Some(sender) = sender.lock().unwrap_or_else(PoisonError::into_inner).take()
        {
            is_upgrading = sender.send(hyper::upgrade::on(&mut request)).is_ok();
        }
        std::future::ready(Ok::<_, Infallible>(upgrade_response(is_upgrading)))
    });
    let connection = hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(stream), service);
    // The task ends on upgrade, when the connection closes, or when this future is dropped.
    let _serving = AbortOnDropHandle::new(spawn(connection.with_upgrades()));
    let upgrade = requested
        .await
        .map_err(|_| "the client sent an HTTP request without a tunnel upgrade".to_owned())?;
    upgrade.await.map_err(|error| error.to_string())
}

fn wants_tunnel(headers: &HeaderMap) -> bool {
    has_token(headers, UPGRADE, PROTOCOL) && has_token(headers, CONNECTION, "upgrade")
}

/// Whether the comma-separated values of the header `name` include `token`. A value that isn't text includes none.
fn has_token(headers: &HeaderMap, name: HeaderName, token: &str) -> bool {
    let values = headers.get_all(name).iter().filter_map(|value| value.to_str().ok());
    values
        .flat_map(|value| value.split(','))
        .any(|value| value.trim().eq_ignore_ascii_case(token))
}

fn upgrade_response(is_upgrading: bool) -> Response<Full<Bytes>> {
    if !is_upgrading {
        let mut response = Response::new(Full::from("This port serves the API for `kubectl gateway`\n"));
        *response.status_mut() = StatusCode::NOT_FOUND;
        return response;
    }
    let mut response = Response::new(Full::new(Bytes::new()));
    *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
    let headers = response.headers_mut();
    headers.insert(CONNECTION, HeaderValue::from_static("Upgrade"));
    headers.insert(UPGRADE, HeaderValue::from_static(PROTOCOL));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tunnel_needs_upgrade_header_with_the_agent_protocol() {
        let headers = |upgrade: &'static str, connection: &'static str| {
            let mut headers = HeaderMap::new();
            headers.insert(UPGRADE, upgrade.parse().unwrap());
            headers.insert(CONNECTION, connection.parse().unwrap());
            headers
        };
        assert!(wants_tunnel(&headers("gateway-agent", "keep-alive, Upgrade")));
        assert!(!wants_tunnel(&headers("websocket", "Upgrade")));
        assert!(!wants_tunnel(&headers("gateway-agent", "close")));
        assert!(!wants_tunnel(&HeaderMap::new()));
    }
}
