//! A client that makes one attempt on a new connection to loopback, and judges the result as its user would.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::{http1, http2};
use hyper::{Request, Response};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpSocket, UdpSocket};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

use super::websocket;
use crate::client::loopback;
use crate::wait::WAIT_TIMEOUT;

/// The body of a successful HTTP response. Any other body is an error page.
pub const BODY: &str = "ok";

/// How long a client with a shorter timeout waits for a TLS handshake.
const HANDSHAKE: Duration = Duration::from_secs(4);

/// What a client speaks, and so what it counts as success.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Protocol {
    /// Expects status 200 and [`BODY`].
    Http1,
    /// The same over HTTP/2.
    Http2,
    /// Expects a redirect.
    Redirected,
    /// A CORS preflight request for PUT. Expects that its origin is allowed.
    Preflight,
    /// Expects gRPC status 0.
    Grpc,
    /// Expects an echo and a clean close.
    WebSocket,
    /// Expects the echo of a line.
    Tcp,
    /// Expects the echo of a datagram.
    Udp,
    /// Sends bytes of no protocol, and expects an HTTP response with status 200.
    Junk,
}

/// What the client saw: `Ok` if the attempt succeeded.
pub type AttemptResult = Result<String, String>;

/// A client. Change its fields with the struct update syntax.
#[derive(Clone, Debug)]
pub struct Client {
    /// The port on 127.0.0.1 that it connects to.
    pub port: u16,
    /// Its own address, in 127.0.0.0/8.
    pub from: Ipv4Addr,
    /// Whether a connection starts with a PROXY protocol header.
    pub proxy_header: bool,
    /// Its TLS settings; `None` for plain text.
    pub tls: Option<Arc<ClientConfig>>,
    /// Whether it sends `host` as the TLS server name.
    pub sni: bool,
    /// What it speaks.
    pub protocol: Protocol,
    /// The hostname.
    pub host: &'static str,
    /// The path.
    pub path: &'static str,
    /// More request headers.
    pub headers: Vec<(&'static str, String)>,
    /// The size of the request body. With a body, the method is POST.
    pub body: usize,
    /// How long it waits on an open connection before it cancels the attempt.
    pub timeout: Duration,
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

impl Client {
    /// A client of `shop.example.com/cart` in plain text.
    pub fn new(protocol: Protocol, port: u16) -> Self {
        Self {
            port,
            from: Ipv4Addr::LOCALHOST,
            proxy_header: false,
            tls: None,
            sni: true,
            protocol,
            host: "shop.example.com",
            path: if protocol == Protocol::Grpc {
                "/shop.v1.Cart/Get"
            } else {
                "/cart"
            },
            headers: Vec::new(),
            body: 0,
            timeout: WAIT_TIMEOUT,
        }
    }

    /// The same with one more header.
    #[must_use]
    pub fn header(mut self, name: &'static str, value: &str) -> Self {
        self.headers.push((name, value.to_owned()));
        self
    }

    /// The same for a test in which no reply may come: it gives up after a few seconds.
    #[must_use]
    pub fn impatient(self) -> Self {
        let seconds = if matches!(self.protocol, Protocol::Tcp | Protocol::Udp) {
            2
        } else {
            5
        };
        Self {
            timeout: Duration::from_secs(seconds),
            ..self
        }
    }

    /// Makes one attempt.
    ///
    /// # Errors
    /// When the attempt fails, with what the client saw.
    pub async fn attempt(&self) -> AttemptResult {
        let result = if self.protocol == Protocol::Udp {
            self.datagram().await
        } else {
            self.connection().await
        };
        result.map_err(|error| format!("{error:#}"))
    }

    /// Starts an attempt every `pause`, without waiting for the earlier ones, and returns all outcomes.
    ///
    /// # Panics
    /// When an attempt panics.
    pub async fn attempts(&self, count: usize, pause: Duration) -> Vec<AttemptResult> {
        let mut running = Vec::new();
        let mut outcomes = Vec::new();
        for _ in 0..count {
            let client = self.clone();
            running.push(tokio::spawn(async move { client.attempt().await }));
            tokio::time::sleep(pause).await;
        }
        for attempt in running {
            outcomes.push(attempt.await.expect("an attempt doesn't panic"));
        }
        outcomes
    }

    async fn datagram(&self) -> anyhow::Result<String> {
        let socket = UdpSocket::bind((self.from, 0)).await?;
        socket.connect(loopback(self.port)).await?;
        socket.send(b"ping").await?;
        timeout(self.timeout, socket.recv(&mut [0; 64]))
            .await
            .context("no reply")??;
        Ok("echo".to_owned())
    }

    async fn connection(&self) -> anyhow::Result<String> {
        let mut stream = self.open().await?;
        let exchange = async {
            match self.protocol {
                Protocol::Tcp => expect_reply(&mut stream, b"ping\n", b"ping\n").await,
                Protocol::Junk => {
                    expect_reply(
                        &mut stream,
                        b"\x00\x01\xfe not a protocol \xff\r\n\r\n",
                        b"HTTP/1.1 200",
                    )
                    .await
                }
                _ => self.judge(self.request(stream).await?).await,
            }
        };
        timeout(self.timeout, exchange).await.context("cancelled")?
    }

    const fn is_http2(&self) -> bool {
        matches!(self.protocol, Protocol::Http2 | Protocol::Grpc)
    }

    async fn open(&self) -> anyhow::Result<Box<dyn Stream>> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((self.from, 0).into())?;
        let mut stream = socket.connect(loopback(self.port)).await.context("connect")?;
        stream.set_nodelay(true)?;
        if self.proxy_header {
            stream
                .write_all(format!("PROXY TCP4 {} 127.0.0.1 40000 {}\r\n", self.from, self.port).as_bytes())
                .await?;
        }
        let Some(config) = &self.tls else {
            return Ok(Box::new(stream));
        };
        let mut config = ClientConfig::clone(config);
        config.enable_sni = self.sni;
        config.alpn_protocols = if self.is_http2() {
            vec![b"h2".to_vec()]
        } else {
            Vec::new()
        };
        let handshake = TlsConnector::from(Arc::new(config)).connect(ServerName::try_from(self.host)?, stream);
        let limit = self.timeout.max(HANDSHAKE);
        let finished = timeout(limit, handshake).await.context("TLS handshake")?;
        Ok(Box::new(finished.context("TLS handshake")?))
    }

    /// The HTTP request of its protocol.
    fn build_request(&self) -> anyhow::Result<Request<Full<Bytes>>> {
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let mut head = if self.is_http2() {
            Request::builder().uri(format!("{scheme}://{}{}", self.host, self.path))
        } else {
            Request::builder().uri(self.path).header("host", self.host)
        };
        for (name, value) in &self.headers {
            head = head.header(*name, value);
        }
        let mut body = vec![0; self.body];
        head = match self.protocol {
            Protocol::Grpc => {
                // A gRPC message starts with a compression flag and its length.
                let length = u32::try_from(self.body)?.to_be_bytes();
                body = [&[0], length.as_slice(), &body].concat();
                head.method("POST")
                    .header("content-type", "application/grpc")
                    .header("te", "trailers")
            }
            Protocol::Preflight => head.method("OPTIONS").header("access-control-request-method", "PUT"),
            Protocol::WebSocket => head
                .header("connection", "upgrade")
                .header("upgrade", "websocket")
                .header("sec-websocket-version", "13")
                .header("sec-websocket-key", websocket::KEY),
            _ => head.method(if self.body == 0 { "GET" } else { "POST" }),
        };
        Ok(head.body(Full::new(Bytes::from(body)))?)
    }

    async fn request(&self, stream: Box<dyn Stream>) -> anyhow::Result<Response<Incoming>> {
        let request = self.build_request()?;
        let stream = TokioIo::new(stream);
        let response = if self.is_http2() {
            let (mut sender, connection) = http2::handshake(TokioExecutor::new(), stream).await?;
            tokio::spawn(connection);
            sender.send_request(request).await
        } else {
            let (mut sender, connection) = http1::handshake(stream).await?;
            tokio::spawn(connection.with_upgrades());
            sender.send_request(request).await
        };
        response.context("no response")
    }

    async fn judge(&self, response: Response<Incoming>) -> anyhow::Result<String> {
        let status = response.status().as_u16();
        if self.protocol == Protocol::WebSocket && status == 101 {
            let stream = TokioIo::new(hyper::upgrade::on(response).await?);
            websocket::converse(stream).await.context("101, then cut")?;
            return Ok("101".to_owned());
        }
        let (head, body) = response.into_parts();
        let body = body.collect().await.with_context(|| format!("{status}, then cut"))?;
        let grpc = body.trailers().unwrap_or(&head.headers).get("grpc-status");
        let grpc = grpc.and_then(|status| status.to_str().ok()).map(str::to_owned);
        let body = body.to_bytes();
        let seen = match &grpc {
            Some(grpc) => format!("{status} grpc-status {grpc}"),
            None => format!("{status} {}", String::from_utf8_lossy(&body).escape_debug()),
        };
        let is_success = match self.protocol {
            Protocol::Grpc => grpc.as_deref() == Some("0"),
            Protocol::Redirected => head.status.is_redirection(),
            Protocol::Preflight => head.status.is_success() && head.headers.contains_key("access-control-allow-origin"),
            Protocol::WebSocket => false,
            _ => status == 200 && body == BODY,
        };
        ensure!(is_success, seen);
        Ok(seen)
    }
}

async fn expect_reply(stream: &mut Box<dyn Stream>, sent: &[u8], expected: &[u8]) -> anyhow::Result<String> {
    stream.write_all(sent).await.context("send")?;
    stream.flush().await.context("send")?;
    let mut reply = vec![0; expected.len()];
    stream.read_exact(&mut reply).await.context("no reply")?;
    let _ = stream.shutdown().await;
    let seen = reply.escape_ascii().to_string();
    ensure!(reply == expected, seen);
    Ok(seen)
}

/// The distinct outcomes with their counts, such as `8 × failed: 503, 2 × succeeded: 200 ok`.
pub fn summary(outcomes: &[AttemptResult]) -> String {
    let mut counts = std::collections::BTreeMap::<&AttemptResult, usize>::new();
    for outcome in outcomes {
        *counts.entry(outcome).or_default() += 1;
    }
    let mut parts = Vec::new();
    for (outcome, count) in counts {
        match outcome {
            Ok(seen) => parts.push(format!("{count} × succeeded: {seen}")),
            Err(seen) => parts.push(format!("{count} × failed: {seen}")),
        }
    }
    parts.join(", ")
}
