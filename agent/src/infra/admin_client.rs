//! A client for one Envoy's admin interface: plain HTTP, with a timeout per request.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::time::Duration;
use std::{fmt, io};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::header::HOST;
use hyper::{Method, Request, StatusCode};
use hyper_util::rt::TokioIo;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::net::{TcpStream, UnixStream};
use tokio_util::either::Either;

use crate::program::private_files;
use crate::program::sockets::ByteStream;

/// The maximum size of a response body, in bytes. A configuration of 20,000 routes is about 60 MB of JSON.
const MAX_RESPONSE_BYTES: usize = 256 * 1024 * 1024;

/// Where one Envoy's admin interface listens: `127.0.0.1:19000`, or the path of a socket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum AdminAddress {
    /// On a port.
    Port(SocketAddr),
    /// On a Unix socket.
    Socket(PathBuf),
}

impl AdminAddress {
    /// Opens a connection.
    ///
    /// # Errors
    /// When nothing listens on the address.
    pub async fn connect(&self) -> io::Result<Either<TcpStream, UnixStream>> {
        match self {
            Self::Port(address) => TcpStream::connect(address).await.map(Either::Left),
            Self::Socket(path) => private_files::connect(path).await.map(Either::Right),
        }
    }
}

impl fmt::Display for AdminAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Port(address) => write!(f, "{address}"),
            Self::Socket(path) => write!(f, "{}", path.display()),
        }
    }
}

/// One Envoy's admin interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AdminClient {
    address: AdminAddress,
    time_limit: Duration,
}

/// Why a request to the admin interface failed.
#[derive(Debug, thiserror::Error)]
pub enum AdminError {
    /// The connection failed or broke.
    #[error("Envoy's admin interface at {address} did not respond to {request}: {cause}")]
    Unreachable {
        /// The admin address.
        address: AdminAddress,
        /// Method and path.
        request: String,
        /// What went wrong.
        cause: String,
    },
    /// The request timed out.
    #[error("Envoy's admin interface at {address} did not respond to {request} within {} ms", limit.as_millis())]
    TimedOut {
        /// The admin address.
        address: AdminAddress,
        /// Method and path.
        request: String,
        /// The limit that was reached.
        limit: Duration,
    },
    /// The response has an unexpected status or body.
    #[error("Envoy's admin interface at {address} responded to {request} with {what}")]
    Unexpected {
        /// The admin address.
        address: AdminAddress,
        /// Method and path.
        request: String,
        /// A description of the response.
        what: String,
    },
}

impl AdminClient {
    /// A client for the admin interface at `address`, with `time_limit` as the request timeout.
    pub const fn new(address: AdminAddress, time_limit: Duration) -> Self {
        Self { address, time_limit }
    }

    /// Sends a GET to `path` and returns the response, whatever its status.
    ///
    /// # Errors
    /// When there is no response in time.
    pub async fn get(&self, path: &str) -> Result<(StatusCode, Bytes), AdminError> {
        self.request(Method::GET, path).await
    }

    /// Sends an empty POST to `path` and returns the response, whatever its status.
    ///
    /// # Errors
    /// When there is no response in time.
    pub async fn post(&self, path: &str) -> Result<(StatusCode, Bytes), AdminError> {
        self.request(Method::POST, path).await
    }

    /// The JSON document at `path`.
    ///
    /// # Errors
    /// When there is no answer in time, or it isn't a success with JSON in it.
    pub async fn json(&self, path: &str) -> Result<Value, AdminError> {
        let (status, body) = self.get(path).await?;
        let unexpected = |what: String| AdminError::Unexpected {
            address: self.address.clone(),
            request: format!("GET {path}"),
            what,
        };
        if status != StatusCode::OK {
            return Err(unexpected(format!("status {status}")));
        }
        serde_json::from_slice(&body).map_err(|error| unexpected(format!("invalid JSON: {error}")))
    }

    /// Whether Envoy says it is ready for traffic (`/ready`).
    ///
    /// # Errors
    /// When there is no answer in time.
    pub async fn ready(&self) -> Result<bool, AdminError> {
        Ok(self.get("/ready").await?.0 == StatusCode::OK)
    }

    /// The value of one counter or gauge, if Envoy has it.
    ///
    /// # Errors
    /// When there is no answer in time.
    pub async fn stat(&self, name: &str) -> Result<Option<u64>, AdminError> {
        let filter = name.replace('.', "%5C.");
        let (_, body) = self.get(&format!("/stats?filter=%5E{filter}%24")).await?;
        Ok(String::from_utf8_lossy(&body)
            .lines()
            .find_map(|line| line.strip_prefix(name)?.strip_prefix(": ")?.trim().parse().ok()))
    }

    async fn request(&self, method: Method, path: &str) -> Result<(StatusCode, Bytes), AdminError> {
        let request = format!("{method} {path}");
        match tokio::time::timeout(self.time_limit, self.exchange(method, path)).await {
            Ok(Ok(response)) => Ok(response),
            Ok(Err(cause)) => Err(AdminError::Unreachable {
                address: self.address.clone(),
                request,
                cause: Causes(&*cause).to_string(),
            }),
            Err(_) => Err(AdminError::TimedOut {
                address: self.address.clone(),
                request,
                limit: self.time_limit,
            }),
        }
    }

    async fn exchange(
        &self,
        method: Method,
        path: &str,
    ) -> Result<(StatusCode, Bytes), Box<dyn std::error::Error + Send + Sync>> {
        let stream: Box<dyn ByteStream> = Box::new(self.address.connect().await?);
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(HOST, "localhost")
            .body(Empty::<Bytes>::new())?;
        let exchange = async {
            let response = sender.send_request(request).await?;
            let status = response.status();
            let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES)
                .collect()
                .await?
                .to_bytes();
            // Dropping the sender ends the connection.
            drop(sender);
            Ok((status, body))
        };
        let (_, answer) = tokio::join!(connection, exchange);
        answer
    }
}

/// Displays an error and its chain of causes on one line.
struct Causes<'a>(&'a (dyn std::error::Error + 'static));

impl fmt::Display for Causes<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)?;
        let mut cause = self.0.source();
        while let Some(error) = cause {
            write!(f, ": {error}")?;
            cause = error.source();
        }
        Ok(())
    }
}
