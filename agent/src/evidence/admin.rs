//! A connection to one Envoy's admin interface, reused for several requests.

use std::fmt::Write as _;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::header::HOST;
use hyper::{Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use kube::api::Portforwarder;
use serde::de::DeserializeOwned;

use crate::program::sockets::ByteStream;
use crate::program::tasks::spawn;

/// The maximum size of a response, in bytes.
const MAX_RESPONSE_BYTES: usize = 64 * 1024 * 1024;

/// The maximum size of a streamed response. Clusters with two endpoints take about 3 kB each.
const STREAMED_BYTES: usize = 2 * MAX_RESPONSE_BYTES;

/// The maximum number of resources to request by name, since the names must fit into the request. Above it, all
/// resources are requested.
pub(super) const MAX_NAMES_PER_QUERY: usize = 50;

/// A port-forward that ends when this is dropped.
pub(super) struct PortForward(Portforwarder);

impl PortForward {
    /// Ends `forwarder` when it is dropped.
    pub(super) const fn new(forwarder: Portforwarder) -> Self {
        Self(forwarder)
    }
}

impl Drop for PortForward {
    fn drop(&mut self) {
        self.0.abort();
    }
}

/// An open connection to an admin interface.
pub(super) struct AdminConnection {
    sender: SendRequest<Empty<Bytes>>,
    /// Keeps the port-forward alive as long as the connection.
    _forwarding: Option<PortForward>,
}

impl AdminConnection {
    /// Opens an HTTP connection to the Envoy at the other end of `stream`.
    ///
    /// # Errors
    /// Why the handshake failed.
    pub(super) async fn open(
        stream: impl ByteStream + 'static,
        forwarding: Option<PortForward>,
    ) -> Result<Self, String> {
        let stream: Box<dyn ByteStream> = Box::new(stream);
        let (sender, connection) = handshake(TokioIo::new(stream))
            .await
            .map_err(|error| connection_error(&error))?;
        // It ends when the sender is dropped.
        spawn(connection);
        Ok(Self {
            sender,
            _forwarding: forwarding,
        })
    }

    /// The JSON document at `path`.
    ///
    /// # Errors
    /// When the request fails, or the response can't be parsed.
    pub(super) async fn json<T: DeserializeOwned>(&mut self, path: &str) -> Result<T, String> {
        let response = self.send(Method::GET, path).await?;
        // Envoy doesn't know a kind of resource until it has created the first, such as routes while it starts.
        let is_empty = response.status() == StatusCode::NOT_FOUND && path.starts_with("/config_dump?resource=");
        let body = if is_empty {
            read_body(response.into_body())
                .await
                .map(|_| Bytes::from_static(b"{}"))?
        } else {
            read_body(successful(response, path).await?).await?
        };
        serde_json::from_slice(&body).map_err(|error| format!("invalid JSON from {path}: {error}"))
    }

    /// Streams the text at `path` to `each`, line by line.
    ///
    /// # Errors
    /// When the request fails, or the response is cut off.
    pub(super) async fn lines(&mut self, path: &str, mut each: impl FnMut(&str)) -> Result<(), String> {
        let mut body = Limited::new(self.request(Method::GET, path).await?, STREAMED_BYTES);
        let mut unread = Vec::new();
        while let Some(frame) = body.frame().await {
            unread.extend_from_slice(
                &frame
                    .map_err(|error| error.to_string())?
                    .into_data()
                    .unwrap_or_default(),
            );
            let end = unread
                .iter()
                .rposition(|byte| *byte == b'\n')
                .map_or(0, |last| last + 1);
            let complete = unread.drain(..end);
            let text =
                str::from_utf8(complete.as_slice()).map_err(|error| format!("invalid UTF-8 from {path}: {error}"))?;
            text.split_terminator('\n').for_each(&mut each);
        }
        Ok(())
    }

    /// Sends a POST to `path` and returns the response body.
    ///
    /// # Errors
    /// When the request fails, or Envoy rejects it.
    pub(super) async fn post(&mut self, path: &str) -> Result<String, String> {
        Ok(String::from_utf8_lossy(&read_body(self.request(Method::POST, path).await?).await?).into_owned())
    }

    async fn request(&mut self, method: Method, path: &str) -> Result<Incoming, String> {
        successful(self.send(method, path).await?, path).await
    }

    async fn send(&mut self, method: Method, path: &str) -> Result<Response<Incoming>, String> {
        self.sender.ready().await.map_err(|error| connection_error(&error))?;
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(HOST, "localhost")
            .body(Empty::new());
        let request = request.map_err(|error| error.to_string())?;
        self.sender
            .send_request(request)
            .await
            .map_err(|error| connection_error(&error))
    }
}

/// The body of the response for `path`, if its status is 200.
async fn successful(response: Response<Incoming>, path: &str) -> Result<Incoming, String> {
    let status = response.status();
    if status != StatusCode::OK {
        let body = read_body(response.into_body()).await?;
        let text = String::from_utf8_lossy(&body);
        return Err(format!(
            "status {status} for {path}: {}",
            text.lines().next().unwrap_or_default()
        ));
    }
    Ok(response.into_body())
}

async fn read_body(body: Incoming) -> Result<Bytes, String> {
    Ok(Limited::new(body, MAX_RESPONSE_BYTES)
        .collect()
        .await
        .map_err(|error| error.to_string())?
        .to_bytes())
}

fn connection_error(error: &hyper::Error) -> String {
    format!("the connection failed: {error}")
}

/// Appends to the path `question` a regex that matches exactly these names.
pub(super) fn by_name<'n>(question: &str, names: impl Iterator<Item = &'n str>) -> String {
    format!("{question}%5E({})%24", any_of(names))
}

/// A URL-encoded regex that matches any of these names.
pub(super) fn any_of<'n>(names: impl Iterator<Item = &'n str>) -> String {
    let mut path = String::new();
    for (index, name) in names.enumerate() {
        if index > 0 {
            path.push('|');
        }
        for byte in name.bytes() {
            match byte {
                b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'/' | b'-' | b'_' => path.push(char::from(byte)),
                _ => {
                    // Escape all other characters, so that the regex matches them literally.
                    let escape = if byte.is_ascii() { "%5C" } else { "" };
                    // Writing to a String never fails.
                    let _ = write!(path, "{escape}%{byte:02X}");
                }
            }
        }
    }
    path
}
