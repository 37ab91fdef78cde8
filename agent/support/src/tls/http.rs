//! HTTP over TLS, for servers other than gRPC.

use std::io;
use std::net::SocketAddr;

use axum::serve::Listener;
use tokio::net::{TcpListener, TcpStream};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use super::connection::TlsConnection;
use super::incoming::{incoming, open};
use super::server_config::ServerConfigWatch;

/// A listener that yields established TLS connections.
pub struct TlsListener {
    address: SocketAddr,
    connections: ReceiverStream<io::Result<TlsConnection<TcpStream>>>,
}

impl TlsListener {
    /// Accepts TLS connections on `listener` until `stop`.
    ///
    /// # Errors
    /// When it has no address.
    pub fn new(listener: TcpListener, current: ServerConfigWatch, stop: &CancellationToken) -> io::Result<Self> {
        let address = listener.local_addr()?;
        Ok(Self {
            address,
            connections: incoming(listener, open(current), || {}, stop.clone()),
        })
    }
}

impl Listener for TlsListener {
    type Io = TlsConnection<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            match self.connections.next().await {
                Some(Ok(connection)) => return (connection, self.address),
                // The accept loop logs its own errors, and sends only connections.
                Some(Err(_)) => {}
                None => std::future::pending().await,
            }
        }
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        Ok(self.address)
    }
}
