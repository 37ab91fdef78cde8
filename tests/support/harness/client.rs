//! An HTTP/1.1 client for plain connections and TLS that returns each response unchanged.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::{Context as _, anyhow, bail};
use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

use crate::wait::{self, WAIT_TIMEOUT};

/// An HTTP request.
#[derive(Clone, Debug)]
pub struct TestRequest {
    method: String,
    host: String,
    path: String,
    headers: Vec<(String, String)>,
    body: Bytes,
}

/// An HTTP response.
#[derive(Clone, Debug)]
pub struct TestResponse {
    /// The status code.
    pub status: u16,
    /// The headers, names in lower case.
    pub headers: Vec<(String, String)>,
    /// The body, as text.
    pub body: String,
}

/// `GET path` of `host`, where `url` is `host/path`.
///
/// # Panics
/// When `url` has no path.
pub fn get(url: &str) -> TestRequest {
    let at = url.find('/').expect("a URL is host/path");
    let (host, path) = url.split_at(at);
    TestRequest {
        method: "GET".to_owned(),
        host: host.to_owned(),
        path: path.to_owned(),
        headers: Vec::new(),
        body: Bytes::new(),
    }
}

impl TestRequest {
    /// With another method.
    #[must_use]
    pub fn method(mut self, method: &str) -> Self {
        method.clone_into(&mut self.method);
        self
    }

    /// With one more header.
    #[must_use]
    pub fn header(mut self, name: &str, value: &str) -> Self {
        self.headers.push((name.to_owned(), value.to_owned()));
        self
    }

    /// The same with a body of this many bytes.
    #[must_use]
    pub fn body(self, bytes: usize) -> Self {
        Self {
            body: vec![b'x'; bytes].into(),
            ..self
        }
    }

    fn to_hyper(&self) -> hyper::http::Result<hyper::Request<Full<Bytes>>> {
        let Self {
            method,
            host,
            path,
            headers,
            body,
        } = self;
        let mut request = hyper::Request::builder()
            .method(method.as_str())
            .uri(path)
            .header("host", host);
        for (name, value) in headers {
            request = request.header(name, value);
        }
        request.body(Full::new(body.clone()))
    }

    /// Sends it to `port` on loopback, on a new connection.
    ///
    /// # Errors
    /// When no whole answer comes.
    pub async fn send(&self, port: u16) -> anyhow::Result<TestResponse> {
        self.send_to(loopback(port)).await
    }

    /// Sends it to `address`, on a new connection.
    ///
    /// # Errors
    /// When no whole answer comes.
    pub async fn send_to(&self, address: SocketAddr) -> anyhow::Result<TestResponse> {
        Connection::open(address).await?.send(self).await
    }

    /// Repeats the request until `holds` accepts the response, and returns that. A timeout shows the last one and
    /// `log`.
    pub async fn send_until(
        &self,
        port: u16,
        holds: impl Fn(&TestResponse) -> bool,
        log: impl Fn() -> String,
    ) -> TestResponse {
        wait::until("the answer", async || match self.send(port).await {
            Ok(answer) if holds(&answer) => Ok(answer),
            other => Err(format!("{other:?}\n{}", log())),
        })
        .await
    }

    /// Sends it over TLS, with the host as SNI.
    ///
    /// # Errors
    /// When the certificate isn't good for the host, or no whole answer comes.
    pub async fn over_tls(&self, port: u16, config: Arc<ClientConfig>) -> anyhow::Result<TestResponse> {
        self.over_tls_with_sni(&self.host, port, config).await
    }

    /// Sends it over TLS, with `name` as SNI.
    ///
    /// # Errors
    /// When the certificate isn't good for that name, or no whole answer comes.
    pub async fn over_tls_with_sni(
        &self,
        name: &str,
        port: u16,
        config: Arc<ClientConfig>,
    ) -> anyhow::Result<TestResponse> {
        Connection::open_tls([0, 0, 0, 0].into(), loopback(port), name, config)
            .await?
            .send(self)
            .await
    }
}

/// That port on loopback.
pub fn loopback(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

async fn connected(from: IpAddr, address: SocketAddr) -> anyhow::Result<TcpStream> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4().context("a socket")?
    } else {
        TcpSocket::new_v6().context("a socket")?
    };
    if !from.is_unspecified() {
        socket.bind(SocketAddr::new(from, 0)).context("bind")?;
    }
    let connect = tokio::time::timeout(WAIT_TIMEOUT, socket.connect(address));
    let stream = connect
        .await
        .map_err(|_| anyhow!("no connection within {WAIT_TIMEOUT:?}"))?
        .context("connect")?;
    stream.set_nodelay(true).context("TCP_NODELAY")?;
    Ok(stream)
}

/// Sends these bytes as they are, and gives what comes back until the other side closes the connection.
///
/// # Errors
/// When the connection fails, or stays open.
pub async fn raw(port: u16, sent: &str) -> anyhow::Result<String> {
    let mut stream = connected([0, 0, 0, 0].into(), loopback(port)).await?;
    stream.write_all(sent.as_bytes()).await.context("send")?;
    let mut answer = Vec::new();
    let finished = tokio::time::timeout(WAIT_TIMEOUT, stream.read_to_end(&mut answer)).await;
    let answer = String::from_utf8_lossy(&answer).into_owned();
    let Ok(read) = finished else {
        bail!("still open after {WAIT_TIMEOUT:?}: {answer}");
    };
    read.context("read")?;
    Ok(answer)
}

/// One connection, for many requests one after the other.
#[derive(Debug)]
pub struct Connection {
    sender: SendRequest<Full<Bytes>>,
}

impl Connection {
    /// Opens one.
    ///
    /// # Errors
    /// When the connection fails.
    pub async fn open(address: SocketAddr) -> anyhow::Result<Self> {
        Self::open_from([0, 0, 0, 0].into(), address).await
    }

    /// Opens one from an address of this machine, such as any in 127.0.0.0/8.
    ///
    /// # Errors
    /// When `from` isn't a local address, or the connection fails.
    pub async fn open_from(from: IpAddr, address: SocketAddr) -> anyhow::Result<Self> {
        Self::over(connected(from, address).await?).await
    }

    /// Opens one that begins with a PROXY protocol header for `client`.
    ///
    /// # Errors
    /// When the connection fails.
    pub async fn open_with_proxy_header(client: IpAddr, address: SocketAddr) -> anyhow::Result<Self> {
        let mut stream = connected([0, 0, 0, 0].into(), address).await?;
        let header = format!("PROXY TCP4 {client} {} 40000 {}\r\n", address.ip(), address.port());
        stream
            .write_all(header.as_bytes())
            .await
            .context("send the PROXY header")?;
        Self::over(stream).await
    }

    /// Opens one with TLS, and `name` as SNI.
    ///
    /// # Errors
    /// When the connection fails, or the certificate isn't valid for `name`.
    pub async fn open_tls(
        from: IpAddr,
        address: SocketAddr,
        name: &str,
        config: Arc<ClientConfig>,
    ) -> anyhow::Result<Self> {
        let stream = connected(from, address).await?;
        let name = ServerName::try_from(name.to_owned()).context("the host is no server name")?;
        let tls_handshake = TlsConnector::from(config).connect(name, stream);
        let Ok(tls) = tokio::time::timeout(WAIT_TIMEOUT, tls_handshake).await else {
            bail!("no TLS within {WAIT_TIMEOUT:?}");
        };
        Self::over(tls.context("TLS handshake")?).await
    }

    async fn over<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(stream: S) -> anyhow::Result<Self> {
        let (sender, connection) = handshake(TokioIo::new(stream)).await.context("HTTP handshake")?;
        tokio::spawn(connection);
        Ok(Self { sender })
    }

    /// Whether the other side has closed it, so that no request may be sent on it any more.
    pub fn is_closed(&self) -> bool {
        self.sender.is_closed()
    }

    /// Sends one request and waits for the whole answer.
    ///
    /// # Errors
    /// When no whole answer comes.
    pub async fn send(&mut self, request: &TestRequest) -> anyhow::Result<TestResponse> {
        tokio::time::timeout(WAIT_TIMEOUT, self.exchange(request))
            .await
            .map_err(|_| anyhow!("no answer within {WAIT_TIMEOUT:?}"))?
    }

    async fn exchange(&mut self, request: &TestRequest) -> anyhow::Result<TestResponse> {
        self.sender.ready().await.context("wait for the connection")?;
        let response = self
            .sender
            .send_request(request.to_hyper()?)
            .await
            .context("send the request")?;

        let (head, body) = response.into_parts();
        let body = body.collect().await.context("read the body")?.to_bytes();
        let mut headers = Vec::new();
        for (name, value) in &head.headers {
            headers.push((name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned()));
        }
        Ok(TestResponse {
            status: head.status.as_u16(),
            headers,
            body: String::from_utf8_lossy(&body).into_owned(),
        })
    }
}

impl TestResponse {
    /// The only value of a header (name in lower case).
    ///
    /// # Panics
    /// When the response has several.
    pub fn header(&self, name: &str) -> Option<&str> {
        let values = self.values(name);
        assert!(values.len() <= 1, "{name} has several values: {values:?}");
        values.first().copied()
    }

    /// All values of a header (name in lower case).
    pub fn values(&self, name: &str) -> Vec<&str> {
        let named = self.headers.iter().filter(|(found, _)| found == name);
        named.map(|(_, value)| value.as_str()).collect()
    }

    /// One field of the request as the backend echoed it (see [`crate::echo::serve`]); null if no echo backend
    /// responded.
    pub fn echoed(&self, what: &str) -> Value {
        let echo: Value = serde_json::from_str(&self.body).unwrap_or_default();
        echo.get(what).cloned().unwrap_or_default()
    }

    /// Which backend answered, or which pod of the conformance suite's echo server; empty for neither.
    pub fn backend(&self) -> String {
        for field in ["backend", "pod"] {
            if let Value::String(name) = self.echoed(field) {
                return name;
            }
        }
        String::new()
    }

    /// A header as the backend saw it, values joined by a comma; `None` where it saw none.
    pub fn seen_header(&self, name: &str) -> Option<String> {
        let headers = self.echoed("headers");
        let values = headers.get(name)?.as_array()?.iter().filter_map(Value::as_str);
        Some(values.collect::<Vec<_>>().join(","))
    }
}
