//! The accept loop. Each handshake runs in its own task with a timeout, and the oldest is dropped when too many are
//! pending, so that no peer can block another.

use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::AbortHandle;
use tokio_rustls::TlsAcceptor;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use super::connection::TlsConnection;
use super::server_config::ServerConfigWatch;
use crate::program::tasks::spawn;

/// How long opening a connection may take, its handshake included.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of pending handshakes. One more drops the oldest: legitimate peers take milliseconds, so this
/// hits peers that send nothing.
pub(super) const MAX_PENDING_HANDSHAKES: usize = 256;

/// The pause after `accept` fails, such as when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Accepts connections, runs `open` on each, and yields the results as a stream for a gRPC server. Calls `failed` for
/// each that couldn't be opened.
pub fn incoming<C, F>(
    listener: TcpListener,
    open: impl Fn(TcpStream, SocketAddr) -> F + Clone + Send + 'static,
    failed: impl Fn() + Clone + Send + 'static,
    stop: CancellationToken,
) -> ReceiverStream<io::Result<C>>
where
    C: Send + 'static,
    F: Future<Output = Result<C, String>> + Send + 'static,
{
    let (ready, connections) = mpsc::channel(MAX_PENDING_HANDSHAKES);
    spawn(async move {
        let mut pending: VecDeque<AbortHandle> = VecDeque::new();
        loop {
            let accepted = tokio::select! {
                () = stop.cancelled() => return,
                () = ready.closed() => return,
                accepted = listener.accept() => accepted,
            };
            let (stream, address) = match accepted {
                // A dual-stack socket shows an IPv4 peer as `::ffff:a.b.c.d`.
                Ok((stream, peer)) => (stream, SocketAddr::new(peer.ip().to_canonical(), peer.port())),
                Err(error) => {
                    tracing::debug!(%error, "can't accept a connection");
                    tokio::time::sleep(ACCEPT_RETRY_DELAY).await;
                    continue;
                }
            };
            // If `TCP_NODELAY` can't be set, small messages are only slightly delayed.
            let _ = stream.set_nodelay(true);
            pending.retain(|opening| !opening.is_finished());
            if pending.len() >= MAX_PENDING_HANDSHAKES
                && let Some(oldest) = pending.pop_front()
            {
                oldest.abort();
                failed();
            }
            let task = spawn(deliver(open(stream, address), address, ready.clone(), failed.clone()));
            pending.push_back(task.abort_handle());
        }
    });
    ReceiverStream::new(connections)
}

/// Waits for `opening` within the timeout, and sends the connection to `ready`, or else calls `failed`.
async fn deliver<C>(
    opening: impl Future<Output = Result<C, String>>,
    address: SocketAddr,
    ready: mpsc::Sender<io::Result<C>>,
    failed: impl Fn(),
) {
    let why = match tokio::time::timeout(HANDSHAKE_TIMEOUT, opening).await {
        Ok(Ok(connection)) => {
            // Sending only fails if the server has stopped.
            let _ = ready.send(Ok(connection)).await;
            return;
        }
        Ok(Err(why)) => why,
        Err(_) => format!("timed out after {} s", HANDSHAKE_TIMEOUT.as_secs()),
    };
    tracing::debug!(%address, why, "connection handshake failed");
    failed();
}

/// Opens connections with just a TLS handshake.
pub fn open(
    current: ServerConfigWatch,
) -> impl Fn(TcpStream, SocketAddr) -> HandshakeOf<TcpStream> + Clone + Send + 'static {
    move |stream, address| {
        let current = current.clone();
        Box::pin(async move { handshake(stream, address, &current).await })
    }
}

/// A handshake under way.
pub type HandshakeOf<S> = Pin<Box<dyn Future<Output = Result<TlsConnection<S>, String>> + Send>>;

/// Performs the server side of a TLS handshake on `stream`.
///
/// # Errors
/// Why the handshake failed.
pub async fn handshake<S: AsyncRead + AsyncWrite + Unpin>(
    stream: S,
    address: SocketAddr,
    current: &ServerConfigWatch,
) -> Result<TlsConnection<S>, String> {
    let acceptor = TlsAcceptor::from(Arc::clone(&current.borrow()));
    let stream = acceptor.accept(stream).await.map_err(|error| error.to_string())?;
    Ok(TlsConnection::new(stream, address))
}
