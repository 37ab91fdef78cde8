//! Connects to a failing endpoint to find out which protocol it speaks, or what its health check gets.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use gateway_shared::reports::certificate::{Certificate, certificate};
use gateway_shared::reports::facts::requests::EndpointProbe;
use gateway_shared::reports::traffic::probes::HealthRequest;
use gateway_shared::values::local_address::{is_loopback, is_metadata};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::timeout;
use tokio_rustls::{TlsConnector, rustls};

use crate::tls::client::{Trust, client};

/// How long one attempt may take. A user is waiting.
const PROBE_TIMEOUT: Duration = Duration::from_millis(500);

/// The connection preface of HTTP/2, and an empty SETTINGS frame.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

/// Probes `wanted`. It never connects to a cloud metadata address, nor to loopback if that isn't the proxies' own.
pub async fn all(
    wanted: BTreeMap<String, Option<HealthRequest>>,
    shares_host: bool,
) -> BTreeMap<String, EndpointProbe> {
    let probes = wanted.into_iter().filter_map(|(name, health)| {
        let address: SocketAddr = name.parse().ok()?;
        let is_allowed = !is_metadata(address.ip()) && (shares_host || !is_loopback(address.ip()));
        is_allowed.then_some(async move { (name, probe(address, health).await) })
    });
    futures::future::join_all(probes).await.into_iter().collect()
}

async fn probe(address: SocketAddr, health: Option<HealthRequest>) -> EndpointProbe {
    if let Some(health) = health {
        return EndpointProbe {
            health: health_check(address, &health).await,
            ..EndpointProbe::default()
        };
    }
    let options = b"OPTIONS * HTTP/1.1\r\nhost: gateway-agent\r\nconnection: close\r\n\r\n";
    let (tls, http2, http1) = tokio::join!(
        timeout(PROBE_TIMEOUT, handshake(address)),
        exchange(address, PREFACE),
        exchange(address, options)
    );
    let (certificate, wants_certificate) = tls.ok().flatten().unzip();
    EndpointProbe {
        certificate,
        wants_certificate: wants_certificate.unwrap_or_default(),
        // The fourth byte of a frame is its type.
        h2c: http2.is_some_and(|it| it.is_ok_and(|response| matches!(response, [0, _, _, 4, ..]))),
        http1: http1.is_some_and(|it| it.is_ok_and(|response| response.starts_with(b"HTTP/1."))),
        health: None,
    }
}

async fn health_check(address: SocketAddr, HealthRequest { host, path }: &HealthRequest) -> Option<String> {
    if !host.bytes().chain(path.bytes()).all(|byte| byte.is_ascii_graphic()) {
        return None;
    }
    let request =
        format!("GET {path} HTTP/1.1\r\nhost: {host}\r\nuser-agent: gateway-agent\r\nconnection: close\r\n\r\n");
    match exchange(address, request.as_bytes()).await? {
        Ok(response) => {
            let status: u16 = std::str::from_utf8(response.strip_prefix(b"HTTP/1.")?.get(2..)?)
                .ok()?
                .parse()
                .ok()?;
            Some(format!("status {status}"))
        }
        Err(error) => (error.kind() == std::io::ErrorKind::ConnectionRefused).then(|| "connection refused".to_owned()),
    }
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
/// the connection.
async fn handshake(address: SocketAddr) -> Option<(Certificate, bool)> {
    let connector = TlsConnector::from(Arc::new(client(Trust::AnyCertificate, None, &[]).ok()?));
    let mut tls = connector
        .connect(address.ip().into(), TcpStream::connect(address).await.ok()?)
        .await
        .ok()?;
    let certificate = certificate(tls.get_ref().1.peer_certificates()?.first()?)?;
    // With TLS 1.3 the alert comes after the client has finished the handshake.
    let alert = timeout(PROBE_TIMEOUT / 4, tls.read(&mut [0]))
        .await
        .ok()
        .and_then(Result::err);
    let alert = alert.as_ref().and_then(|error| error.get_ref()?.downcast_ref());
    Some((certificate, matches!(alert, Some(rustls::Error::AlertReceived(_)))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn loopback_is_only_probed_where_the_proxies_share_it() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        listener.set_nonblocking(true).unwrap();
        let wanted = BTreeMap::from([(listener.local_addr().unwrap().to_string(), None)]);
        assert!(all(wanted.clone(), false).await.is_empty() && listener.accept().is_err());
        assert!(all(wanted, true).await.len() == 1 && listener.accept().is_ok());
    }
}
