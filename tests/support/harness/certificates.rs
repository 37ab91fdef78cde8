//! Certificates for one test, and a server that uses them.

use std::net::SocketAddr;
use std::sync::Arc;

pub use gateway_pipeline_tests::certificates::{CertAndKey, TestCa, config_map, secret};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::ServerConfig;

/// Terminates TLS on a loopback port and forwards the plain text to the port `behind`, while the future runs.
///
/// # Panics
/// When loopback has no free port.
pub async fn tls_terminator(behind: u16, server: Arc<ServerConfig>) -> (SocketAddr, impl Future<Output = ()> + Send) {
    let listener = TcpListener::bind("127.0.0.1:0")
        .await
        .expect("loopback has a free port");
    let address = listener.local_addr().expect("a bound socket has an address");
    let acceptor = TlsAcceptor::from(server);
    let accepting = async move {
        while let Ok((stream, _)) = listener.accept().await {
            let acceptor = acceptor.clone();
            tokio::spawn(async move {
                let mut outside = acceptor.accept(stream).await?;
                let mut inside = TcpStream::connect(("127.0.0.1", behind)).await?;
                tokio::io::copy_bidirectional(&mut outside, &mut inside).await
            });
        }
    };
    (address, accepting)
}
