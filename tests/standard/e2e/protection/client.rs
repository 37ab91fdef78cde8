//! A client that chooses the server name, the Host, the HTTP version and the path independently.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use anyhow::Context as _;
use gateway_tests::client::{TestResponse, loopback};
use gateway_tests::wait::WAIT_TIMEOUT;
use http_body_util::BodyExt as _;
use hyper::client::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpSocket;
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Version {
    Http10,
    Http11,
    /// HTTP/1.1 with the host in the request line, and another one in the Host header.
    Http11AbsoluteForm,
    Http2,
}

/// How a connection uses TLS.
#[derive(Clone, Debug)]
pub(super) struct Tls {
    pub(super) config: Arc<ClientConfig>,
    /// The name that the certificate must have.
    pub(super) name: &'static str,
    pub(super) sends_name: bool,
}

#[derive(Clone)]
pub(super) struct Probe {
    pub(super) source: IpAddr,
    pub(super) tls: Option<Tls>,
    pub(super) version: Version,
    pub(super) host: String,
    pub(super) path: &'static str,
    pub(super) headers: Vec<(&'static str, &'static str)>,
}

impl std::fmt::Display for Probe {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            source,
            tls,
            version,
            host,
            path,
            headers,
        } = self;
        let name = tls.as_ref().filter(|tls| tls.sends_name).map(|tls| tls.name);
        write!(
            formatter,
            "{version:?} from {source}, server name {name:?}, Host {host}, path {path}, {headers:?}"
        )
    }
}

impl Probe {
    /// A plain HTTP/1.1 request for `/`.
    pub(super) fn new(host: &str) -> Self {
        let source = IpAddr::from([127, 0, 0, 1]);
        Self {
            source,
            tls: None,
            version: Version::Http11,
            host: host.to_owned(),
            path: "/",
            headers: Vec::new(),
        }
    }

    pub(super) async fn send(&self, port: u16) -> anyhow::Result<TestResponse> {
        tokio::time::timeout(WAIT_TIMEOUT, self.connect_and_send(port))
            .await
            .expect("Envoy responds or disconnects")
    }

    async fn connect_and_send(&self, port: u16) -> anyhow::Result<TestResponse> {
        let socket = TcpSocket::new_v4()?;
        socket.bind(SocketAddr::new(self.source, 0))?;
        let stream = socket.connect(loopback(port)).await?;
        stream.set_nodelay(true)?;
        let Some(tls) = &self.tls else {
            return self.exchange(stream).await;
        };
        let mut config = (*tls.config).clone();
        config.enable_sni = tls.sends_name;
        config.alpn_protocols = vec![if self.version == Version::Http2 {
            b"h2".to_vec()
        } else {
            b"http/1.1".to_vec()
        }];
        let stream = TlsConnector::from(Arc::new(config))
            .connect(ServerName::try_from(tls.name)?, stream)
            .await?;
        self.exchange(stream).await
    }

    async fn exchange<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
        &self,
        stream: S,
    ) -> anyhow::Result<TestResponse> {
        let Self { host, path, .. } = self;
        match self.version {
            Version::Http10 => {
                self.over_http1(stream, format!("GET {path} HTTP/1.0\r\nHost: {host}\r\n"))
                    .await
            }
            Version::Http11 => {
                self.over_http1(stream, format!("GET {path} HTTP/1.1\r\nHost: {host}\r\n"))
                    .await
            }
            Version::Http11AbsoluteForm => {
                self.over_http1(
                    stream,
                    format!("GET http://{host}{path} HTTP/1.1\r\nHost: www.example.com\r\n"),
                )
                .await
            }
            Version::Http2 => self.over_http2(stream).await,
        }
    }

    /// Writes the bytes itself, because a library would correct them.
    async fn over_http1(
        &self,
        mut stream: impl AsyncRead + AsyncWrite + Unpin,
        mut head: String,
    ) -> anyhow::Result<TestResponse> {
        for (name, value) in &self.headers {
            head.push_str(&format!("{name}: {value}\r\n"));
        }
        head.push_str("Connection: close\r\n\r\n");
        stream.write_all(head.as_bytes()).await?;
        let mut received = Vec::new();
        loop {
            if let Some(response) = parse_response(&String::from_utf8_lossy(&received)) {
                return Ok(response);
            }
            anyhow::ensure!(
                stream.read_buf(&mut received).await? > 0,
                "the connection ended before the response"
            );
        }
    }

    async fn over_http2<S: AsyncRead + AsyncWrite + Send + Unpin + 'static>(
        &self,
        stream: S,
    ) -> anyhow::Result<TestResponse> {
        let (mut sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let scheme = if self.tls.is_some() { "https" } else { "http" };
        let mut request = hyper::Request::get(format!("{scheme}://{}{}", self.host, self.path));
        for (name, value) in &self.headers {
            request = request.header(*name, *value);
        }
        let response = sender
            .send_request(request.body(String::new()).context("hyper can't send this")?)
            .await?;
        let status = response.status().as_u16();
        let body = response.into_body().collect().await?.to_bytes();
        Ok(TestResponse {
            status,
            headers: Vec::new(),
            body: String::from_utf8_lossy(&body).into_owned(),
        })
    }
}

/// The status and the body, once all of the response is in `text`.
fn parse_response(text: &str) -> Option<TestResponse> {
    let (head, body) = text.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    let length = head
        .lines()
        .find_map(|line| line.strip_prefix("content-length: "))
        .map_or(Ok(0), str::parse)
        .ok()?;
    (body.len() >= length).then(|| TestResponse {
        status,
        headers: Vec::new(),
        body: body.to_owned(),
    })
}
