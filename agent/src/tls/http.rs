//! HTTP over TLS, for servers other than gRPC.

use std::io;
use std::net::SocketAddr;

use axum::serve::Listener;
use tokio::net::{TcpListener, TcpStream};
use tokio_stream::StreamExt as _;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use super::connection::Connection;
use super::incoming::{incoming, open};
use super::material::Current;

/// A listener that yields established TLS connections.
pub struct Encrypted {
    address: SocketAddr,
    connections: ReceiverStream<io::Result<Connection<TcpStream>>>,
}

impl Encrypted {
    /// Accepts TLS connections on `listener` until `stop`.
    ///
    /// # Errors
    /// When it has no address.
    pub fn new(listener: TcpListener, current: Current, stop: &CancellationToken) -> io::Result<Self> {
        let address = listener.local_addr()?;
        Ok(Self { address, connections: incoming(listener, open(current), || {}, stop.clone()) })
    }
}

impl Listener for Encrypted {
    type Io = Connection<TcpStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            match self.connections.next().await {
                Some(Ok(connection)) => return (connection, self.address),
                Some(Err(_)) => {}
                None => std::future::pending().await,
            }
        }
    }

    fn local_addr(&self) -> io::Result<Self::Addr> {
        Ok(self.address)
    }
}
