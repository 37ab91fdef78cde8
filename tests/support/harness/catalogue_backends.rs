//! The servers behind the proxy in the catalogue of mistakes. `tests/standard/mistakes/README.md` lists their ports.

use std::net::Ipv4Addr;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, UdpSocket};

use crate::backend::EchoBackend;
use crate::certificates::TestCa;
use crate::grpc::GrpcServices;
use crate::oidc;
use crate::ports::CLOSED;

/// The running servers.
#[derive(Debug)]
pub struct CatalogueBackends {
    /// Each port of the catalogue, with the loopback port that replaces it.
    pub ports: Vec<(u16, u16)>,
    _servers: ([EchoBackend; 4], GrpcServices),
}

impl CatalogueBackends {
    /// Starts them, with certificates that `authority` signs.
    pub async fn start(authority: &TestCa) -> Self {
        let name = "vault.example.com";
        let plain = EchoBackend::start("cart").await;
        let tls = EchoBackend::start_tls("cart", &authority.certificate(name), None).await;
        let expired_tls = EchoBackend::start_tls("cart", &authority.expired(name), None).await;
        let mutual_tls = EchoBackend::start_tls("cart", &authority.certificate(name), Some(authority)).await;
        let grpc = GrpcServices::start().await;
        let (oidc_port, _) = oidc::provider(Ipv4Addr::LOCALHOST.into()).await;

        let ok = empty_response("200 OK");
        let huge_cookie = empty_response(&format!("200 OK\r\nset-cookie: {}", "a".repeat(100_000)));
        let internal_error = empty_response("500 Internal Server Error");
        let unavailable = empty_response("503 Service Unavailable");
        let ports = vec![
            (3000, plain.port),
            (3443, tls.port),
            (3444, expired_tls.port),
            (3445, mutual_tls.port),
            (3001, fixed_response_server(&ok, 0).await),
            (3008, oidc_port),
            (3053, udp_echo_server().await),
            (3100, fixed_response_server(&ok, 150).await),
            (3200, grpc.port),
            (3300, fixed_response_server("", 0).await),
            (3301, fixed_response_server("-ERR unknown command\r\n", 0).await),
            (3302, fixed_response_server(&huge_cookie, 0).await),
            (3500, fixed_response_server(&internal_error, 0).await),
            // Envoy merges changes of health within a second.
            (3501, fixed_response_server(&internal_error, 1200).await),
            (3503, fixed_response_server(&unavailable, 0).await),
            (3999, CLOSED),
        ];
        Self {
            ports,
            _servers: ([plain, tls, expired_tls, mutual_tls], grpc),
        }
    }
}

/// An HTTP response without a body. `head` is its status, and any more headers.
fn empty_response(head: &str) -> String {
    format!("HTTP/1.1 {head}\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")
}

/// Starts a server that sends `response` some `milliseconds` after it has read anything. Returns its port.
async fn fixed_response_server(response: &str, milliseconds: u64) -> u16 {
    let response = response.to_owned();
    let listener = TcpListener::bind("127.0.0.1:0")
        .await
        .expect("loopback has a free port");
    let port = listener.local_addr().expect("a bound socket has an address").port();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let response = response.clone();
            tokio::spawn(async move {
                let _ = stream.read(&mut [0; 8192]).await?;
                tokio::time::sleep(Duration::from_millis(milliseconds)).await;
                stream.write_all(response.as_bytes()).await?;
                stream.shutdown().await?;
                // Closing with unread data would reset the connection.
                tokio::io::copy(&mut stream, &mut tokio::io::sink()).await
            });
        }
    });
    port
}

/// Starts an echo over UDP. Returns its port.
async fn udp_echo_server() -> u16 {
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let port = socket.local_addr().expect("a bound socket has an address").port();
    tokio::spawn(async move {
        let mut datagram = [0; 1024];
        while let Ok((length, from)) = socket.recv_from(&mut datagram).await {
            let _ = socket.send_to(datagram.get(..length).unwrap_or_default(), from).await;
        }
    });
    port
}
