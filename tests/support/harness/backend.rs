//! A backend of one test.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use axum::serve::Listener;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_rustls::TlsAcceptor;

use crate::certificates::{CertAndKey, TestCa};
use crate::echo;

/// An [`echo`] server on loopback that counts its requests. It stops when it is dropped.
#[derive(Debug)]
pub struct EchoBackend {
    /// The port it listens on.
    pub port: u16,
    request_count: Arc<AtomicUsize>,
    task: JoinHandle<std::io::Result<()>>,
}

impl EchoBackend {
    /// Starts one that calls itself `name`.
    ///
    /// # Panics
    /// When loopback has no free port.
    pub async fn start(name: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("loopback has a free port");
        let port = listener.local_addr().expect("a bound socket has an address").port();
        let request_count = Arc::new(AtomicUsize::new(0));
        let task = tokio::spawn(echo::serve_counted(
            listener,
            name.to_owned(),
            Arc::clone(&request_count),
        ));
        Self {
            port,
            request_count,
            task,
        }
    }

    /// Starts one that serves TLS with this certificate. With a CA in `clients`, it requires a client certificate.
    ///
    /// # Panics
    /// When loopback has no free port, or the certificate is none.
    pub async fn start_tls(name: &str, pair: &CertAndKey, clients: Option<&TestCa>) -> Self {
        Self::start_with_handshake(name, false, Some(TlsAcceptor::from(pair.server_config(clients)))).await
    }

    /// Starts one that takes only connections on which version 2 of the PROXY protocol says first that the client is on loopback;
    /// then it speaks TLS where there is a certificate.
    ///
    /// # Panics
    /// When loopback has no free port, or the certificate is none.
    pub async fn start_with_proxy_protocol(name: &str, pair: Option<&CertAndKey>) -> Self {
        Self::start_with_handshake(name, true, pair.map(|pair| TlsAcceptor::from(pair.server_config(None)))).await
    }

    async fn start_with_handshake(name: &str, is_proxied: bool, tls: Option<TlsAcceptor>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("loopback has a free port");
        let port = listener.local_addr().expect("a bound socket has an address").port();
        let request_count = Arc::new(AtomicUsize::new(0));
        let listener = HandshakeListener {
            listener,
            is_proxied,
            tls,
        };
        let task = tokio::spawn(echo::serve_counted(
            listener,
            name.to_owned(),
            Arc::clone(&request_count),
        ));
        Self {
            port,
            request_count,
            task,
        }
    }

    /// How many requests it has received.
    pub fn request_count(&self) -> usize {
        self.request_count.load(Ordering::SeqCst)
    }
}

/// A connection after its handshake.
trait ByteStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> ByteStream for S {}

/// Accepts connections after their PROXY header and TLS handshake, and drops those that fail.
struct HandshakeListener {
    listener: TcpListener,
    is_proxied: bool,
    tls: Option<TlsAcceptor>,
}

impl HandshakeListener {
    async fn open(&self, mut stream: TcpStream) -> std::io::Result<Box<dyn ByteStream>> {
        if self.is_proxied {
            // The signature, "PROXY" over TCP with IPv4, twelve more bytes, and the client's address.
            let expected = b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c\x7f\0\0\x01";
            let mut header = [0; 28];
            stream.read_exact(&mut header).await?;
            if !header.starts_with(expected) {
                return Err(std::io::ErrorKind::InvalidData.into());
            }
        }
        Ok(match &self.tls {
            Some(acceptor) => Box::new(acceptor.accept(stream).await?),
            None => Box::new(stream),
        })
    }
}

impl Listener for HandshakeListener {
    type Io = Box<dyn ByteStream>;
    type Addr = SocketAddr;

    async fn accept(&mut self) -> (Self::Io, Self::Addr) {
        loop {
            if let Ok((stream, address)) = self.listener.accept().await
                && let Ok(stream) = self.open(stream).await
            {
                return (stream, address);
            }
        }
    }

    fn local_addr(&self) -> std::io::Result<SocketAddr> {
        self.listener.local_addr()
    }
}

impl Drop for EchoBackend {
    fn drop(&mut self) {
        self.task.abort();
    }
}
