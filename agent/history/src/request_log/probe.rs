//! Connects to a failing endpoint to find out which protocol it speaks, or what its health check gets.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use gateway_evidence::certificate::{Certificate, certificate};
use gateway_evidence::requests::EndpointProbe;
use gateway_ir::values::local_address::{is_loopback, is_metadata};
use gateway_reports::traffic::probes::HealthRequest;
use gateway_tls_client::{Trust, client};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsConnector, rustls};

/// How long one attempt may take. A user is waiting.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// The connection preface of HTTP/2, and an empty SETTINGS frame.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// Probes `wanted`. It never connects to a cloud metadata address, nor to loopback if that isn't the proxies' own.
pub async fn probe_endpoints(
    wanted: BTreeMap<String, Option<HealthRequest>>,
    shares_host: bool,
) -> BTreeMap<String, EndpointProbe> {
    let mut probes = Vec::new();
    for (name, health) in wanted {
        // An endpoint without an IP address and a port, such as a Unix socket, isn't probed.
        let Ok(address) = name.parse::<SocketAddr>() else {
            continue;
        };
        let is_allowed = !is_metadata(address.ip()) && (shares_host || !is_loopback(address.ip()));
        if is_allowed {
            probes.push(async move { (name, probe(address, health).await) });
        }
    }
    futures::future::join_all(probes).await.into_iter().collect()
}

/// Sends the health check if there is one, and otherwise tries each protocol.
async fn probe(address: SocketAddr, health: Option<HealthRequest>) -> EndpointProbe {
    if let Some(health) = health {
        return EndpointProbe {
            health: health_check(address, &health).await,
            ..EndpointProbe::default()
        };
    }

    // An attempt that fails or times out is a result, too: it doesn't show that the endpoint speaks that protocol.
    let (tls, h2c, http1) = tokio::join!(
        timeout(PROBE_TIMEOUT, handshake(address)),
        speaks_h2c(address),
        speaks_http1(address)
    );
    let (certificate, wants_certificate) = match tls {
        Ok(Some((certificate, wants_certificate))) => (Some(certificate), wants_certificate),
        Ok(None) | Err(_) => (None, false),
    };
    EndpointProbe {
        certificate,
        wants_certificate,
        h2c,
        http1,
        health: None,
    }
}

/// Whether the endpoint responds to the preface of HTTP/2 with a SETTINGS frame.
async fn speaks_h2c(address: SocketAddr) -> bool {
    // A frame begins with three bytes of length, and its type.
    const SETTINGS: u8 = 4;
    matches!(exchange(address, PREFACE).await, Some(Ok([0, _, _, SETTINGS, ..])))
}

async fn speaks_http1(address: SocketAddr) -> bool {
    let request = b"OPTIONS * HTTP/1.1\r\nhost: gateway-agent\r\nconnection: close\r\n\r\n";
    matches!(exchange(address, request).await, Some(Ok(response)) if response.starts_with(b"HTTP/1."))
}

/// What the health check gets: a status or a refused connection. Any other result explains nothing, and is `None`.
async fn health_check(address: SocketAddr, HealthRequest { host, path }: &HealthRequest) -> Option<String> {
    if !host.bytes().chain(path.bytes()).all(|byte| byte.is_ascii_graphic()) {
        return None;
    }
    let request =
        format!("GET {path} HTTP/1.1\r\nhost: {host}\r\nuser-agent: gateway-agent\r\nconnection: close\r\n\r\n");
    match exchange(address, request.as_bytes()).await? {
        Ok(response) => Some(format!("status {}", http1_status(&response)?)),
        Err(error) if error.kind() == std::io::ErrorKind::ConnectionRefused => Some("connection refused".to_owned()),
        Err(_) => None,
    }
}

/// The status in the start of a response, such as `HTTP/1.1 404`; `None` if it has another form.
fn http1_status(start: &[u8]) -> Option<u16> {
    let [_minor_version, _space, status @ ..] = start.strip_prefix(b"HTTP/1.")? else {
        return None;
    };
    std::str::from_utf8(status).ok()?.parse().ok()
}

/// The first bytes of the response to `request`; `None` if there are none in time.
async fn exchange(address: SocketAddr, request: &[u8]) -> Option<std::io::Result<[u8; 12]>> {
    let exchange = async {
        let mut stream = TcpStream::connect(address).await?;
        let mut response = [0; 12];
        stream.write_all(request).await?;
        // An HTTP/2 server may send nothing but a frame of nine bytes.
        let (head, rest) = response.split_at_mut(9);
        stream.read_exact(head).await?;
        if head.starts_with(b"HTTP/") {
            stream.read_exact(rest).await?;
        }
        Ok(response)
    };
    timeout(PROBE_TIMEOUT, exchange).await.ok()
}

/// The certificate that the endpoint presents, and whether it requires one. It isn't verified, and nothing is sent over
/// the connection. `None` if there is no TLS handshake, for whatever reason.
async fn handshake(address: SocketAddr) -> Option<(Certificate, bool)> {
    let config = client(Trust::AnyCertificate, None, &[]).ok()?;
    let connector = TlsConnector::from(Arc::new(config));
    let tcp = TcpStream::connect(address).await.ok()?;
    let mut tls = connector.connect(address.ip().into(), tcp).await.ok()?;

    let (_, session) = tls.get_ref();
    let certificate = certificate(session.peer_certificates()?.first()?)?;

    // With TLS 1.3 the alert comes after the client has finished the handshake.
    let wants_certificate = match timeout(PROBE_TIMEOUT / 4, tls.read(&mut [0])).await {
        Ok(Err(error)) => is_tls_alert(&error),
        Ok(Ok(_)) | Err(_) => false,
    };
    Some((certificate, wants_certificate))
}

fn is_tls_alert(error: &std::io::Error) -> bool {
    let tls_error = error.get_ref().and_then(|inner| inner.downcast_ref::<rustls::Error>());
    matches!(tls_error, Some(rustls::Error::AlertReceived(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn loopback_is_only_probed_where_the_proxies_share_it() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let wanted = BTreeMap::from([(listener.local_addr().unwrap().to_string(), None)]);
        assert!(probe_endpoints(wanted.clone(), false).await.is_empty() && listener.accept().is_err());
        assert!(probe_endpoints(wanted, true).await.len() == 1 && listener.accept().is_ok());
    }
}
