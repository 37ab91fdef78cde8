//! Sends one HTTP request, gRPC call or WebSocket handshake, and keeps only a summary of the response.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use gateway_tls_client::ByteStream;
use gateway_trace::exchange::{HttpVersion, ResponseDetails};
use gateway_trace::live::Reply;
use gateway_trace::report::Response;
use gateway_trace::request::Request as Asked;
use http_body_util::{BodyExt as _, Full};
use hyper::body::{Bytes, Incoming};
use hyper::client::conn::{http1, http2};
use hyper::header::{
    CONTENT_ENCODING, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, HeaderMap, HeaderName, LOCATION, SET_COOKIE,
    TRANSFER_ENCODING, USER_AGENT,
};
use hyper::{Request, StatusCode};
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio::io::AsyncWriteExt as _;
use tokio::time::{Instant, timeout, timeout_at};
use tokio_util::io::InspectReader;
use tokio_util::task::AbortOnDropHandle;

use crate::client::failure;
use crate::links::{self, MAX_PAGE_BYTES, UPGRADE_DIRECTIVE};

/// How long to keep reading the response body.
const BODY_TIMEOUT: Duration = Duration::from_secs(1);

/// Envoy rejects a response whose headers are larger.
const MAX_HEADER_BYTES: usize = 80 * 1024;

/// An uncompressed gRPC message of length 0, which protobuf decodes as any message type.
const EMPTY_MESSAGE: &[u8] = &[0; 5];

/// A masked WebSocket close frame with the status 1000, normal closure (RFC 6455 section 5.5.1).
const CLOSE_FRAME: &[u8] = &[0x88, 0x82, 0, 0, 0, 0, 0x03, 0xe8];

/// How a request is written.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Framing {
    /// HTTP/1.1, with the names of headers in lower case.
    Http1,
    /// The same, with a capital at the start of each word of a name.
    Http1WithCapitals,
    /// HTTP/2, which has only lower case.
    Http2,
}

impl Framing {
    /// The one for these choices.
    pub const fn new(uses_http2: bool, has_capitals: bool) -> Self {
        match (uses_http2, has_capitals) {
            (true, _) => Self::Http2,
            (false, true) => Self::Http1WithCapitals,
            (false, false) => Self::Http1,
        }
    }
}

/// Sends `traced` with `mark` as its user agent, unless it has one. `None` if no response begins before `deadline`.
///
/// # Errors
/// The reply of a connection that ends without a response.
pub async fn exchange(
    stream: Box<dyn ByteStream>,
    traced: &Asked,
    framing: Framing,
    mark: &str,
    deadline: Instant,
) -> Result<Option<(Response, ResponseDetails)>, Reply> {
    let uses_http2 = framing == Framing::Http2;
    let request = request(traced, uses_http2, mark)?;
    let received = Arc::default();
    let stream = if uses_http2 {
        stream
    } else {
        recording_start(stream, Arc::clone(&received))
    };
    let started = Instant::now();
    let Ok(sent) = timeout_at(deadline, send(stream, request, framing)).await else {
        return Ok(None);
    };
    let (head, _connection) = sent.map_err(|error| failure("the connection closed without a response", &error))?;

    let location = head.headers().get(LOCATION);
    let mut response = Response {
        status: head.status().as_u16().into(),
        milliseconds: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
        location: location.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned()),
        grpc_status: grpc_status(head.headers()),
        ..Response::default()
    };

    let mut details = details(
        head.headers(),
        &received.lock().unwrap_or_else(PoisonError::into_inner),
        uses_http2,
    );
    if head.status() == StatusCode::SWITCHING_PROTOCOLS {
        // The handshake has succeeded, however the connection ends.
        let _ = timeout(BODY_TIMEOUT, close(head, traced.is_websocket())).await;
    } else {
        let is_upgraded =
            values(head.headers(), &CONTENT_SECURITY_POLICY).any(|policy| policy.contains(UPGRADE_DIRECTIVE));
        let is_readable_page =
            details.content_type.as_deref() == Some("text/html") && !head.headers().contains_key(CONTENT_ENCODING);
        let mut start = Vec::new();
        let drained = timeout(
            BODY_TIMEOUT,
            drain(head.into_body(), &mut start, &mut response.grpc_status),
        )
        .await;
        if is_readable_page {
            details.links = links::of_page(&start, is_upgraded);
        }
        response.unfinished = drained.is_err();
        details.is_cut = matches!(drained, Ok(Err(_)));
    }
    Ok(Some((response, details)))
}

fn details(headers: &HeaderMap, received: &[u8], uses_http2: bool) -> ResponseDetails {
    let mut cors_headers = Vec::new();
    for (name, value) in headers {
        if name.as_str().starts_with("access-control-allow-") {
            cors_headers.push((name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned()));
        }
    }
    let content_type = values(headers, &CONTENT_TYPE).next();
    let locations: BTreeSet<String> = values(headers, &LOCATION).collect();
    ResponseDetails {
        version: if uses_http2 {
            HttpVersion::Http2
        } else {
            HttpVersion::Http1
        },
        cors_headers,
        sets_cookie: headers.contains_key(SET_COOKIE),
        is_cut: false,
        content_type: content_type.and_then(|text| Some(text.split(';').next()?.trim().to_ascii_lowercase())),
        has_several_locations: locations.len() > 1,
        cookies: values(headers, &SET_COOKIE).collect(),
        header_fault: header_fault(headers, received),
        links: Vec::new(),
    }
}

/// `stream`, which stores the first bytes that are read from it in `received`.
fn recording_start(stream: Box<dyn ByteStream>, received: Arc<Mutex<Vec<u8>>>) -> Box<dyn ByteStream> {
    Box::new(InspectReader::new(stream, move |bytes: &[u8]| {
        let mut start = received.lock().unwrap_or_else(PoisonError::into_inner);
        if start.len() < MAX_HEADER_BYTES {
            start.extend_from_slice(bytes);
        }
    }))
}

/// Whether the final response in the `received` bytes of HTTP/1 has a Content-Length. hyper removes that header from a
/// response with a Transfer-Encoding.
fn has_content_length(received: &[u8]) -> bool {
    let mut is_final = false;
    for line in String::from_utf8_lossy(received).to_ascii_lowercase().lines() {
        if !is_final {
            let is_interim = line.split(' ').nth(1).is_some_and(|status| status.starts_with('1'));
            is_final = line.starts_with("http/") && !is_interim;
        } else if line.is_empty() {
            return false;
        } else if line.starts_with("content-length:") {
            return true;
        }
    }
    false
}

/// What Envoy rejects in the `headers` of a response, although other clients accept it. The response began with `received`.
fn header_fault(headers: &HeaderMap, received: &[u8]) -> Option<&'static str> {
    let encodings: Vec<String> = values(headers, &TRANSFER_ENCODING).collect();
    let bytes: usize = headers
        .iter()
        .map(|(name, value)| name.as_str().len() + value.len())
        .sum();
    match encodings.as_slice() {
        [_, _, ..] => Some("has Transfer-Encoding more than once"),
        [only] if !only.eq_ignore_ascii_case("chunked") => Some("has a Transfer-Encoding other than `chunked`"),
        [_] if has_content_length(received) => Some("has both Transfer-Encoding and Content-Length"),
        _ if bytes > MAX_HEADER_BYTES => Some("has more than 80 KiB of headers"),
        _ => None,
    }
}

fn values(headers: &HeaderMap, name: &HeaderName) -> impl Iterator<Item = String> {
    headers
        .get_all(name)
        .iter()
        .map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
}

/// The task that drives a connection. Dropping it closes the connection.
pub type ConnectionTask = AbortOnDropHandle<hyper::Result<()>>;

/// Sends `request`, and waits for the head of the response.
///
/// # Errors
/// Why the connection ended without one.
pub async fn send(
    stream: Box<dyn ByteStream>,
    request: Request<Full<Bytes>>,
    framing: Framing,
) -> hyper::Result<(hyper::Response<Incoming>, ConnectionTask)> {
    let io = TokioIo::new(stream);
    let (result, connection) = if framing == Framing::Http2 {
        let (mut sender, connection) = http2::handshake(TokioExecutor::new(), io).await?;
        let connection = AbortOnDropHandle::new(tokio::spawn(connection));
        (sender.send_request(request).await, connection)
    } else {
        let (mut sender, connection) = http1::Builder::new()
            .title_case_headers(framing == Framing::Http1WithCapitals)
            .handshake(io)
            .await?;
        let connection = AbortOnDropHandle::new(tokio::spawn(connection.with_upgrades()));
        (sender.send_request(request).await, connection)
    };
    match result {
        Ok(head) => Ok((head, connection)),
        // The request only learns that it was canceled. The connection has the reason.
        Err(request_error) => match timeout(BODY_TIMEOUT, connection).await {
            Ok(Ok(Err(connection_error))) => Err(connection_error),
            _ => Err(request_error),
        },
    }
}

/// Reads `body` to its end, so that the proxy doesn't see a client disconnect. Stores its `start`, and the gRPC `status` of
/// its trailers.
async fn drain(mut body: Incoming, start: &mut Vec<u8>, status: &mut Option<u32>) -> hyper::Result<()> {
    while let Some(frame) = body.frame().await {
        let frame = frame?;
        if let Some(data) = frame.data_ref() {
            start.extend(data.iter().take(MAX_PAGE_BYTES - start.len()));
        }
        if let Some(in_trailers) = frame.trailers_ref().and_then(grpc_status) {
            *status = Some(in_trailers);
        }
    }
    Ok(())
}

fn request(traced: &Asked, uses_http2: bool, mark: &str) -> Result<Request<Full<Bytes>>, Reply> {
    let request = Request::builder().method(traced.method.as_str());
    let mut request = if uses_http2 {
        let scheme = if traced.secure { "https" } else { "http" };
        request.uri(format!("{scheme}://{}{}", traced.authority, traced.path))
    } else {
        request.uri(&traced.path).header(HOST, &traced.authority)
    };
    let body = if traced.is_grpc() { EMPTY_MESSAGE } else { &[] };
    for (name, value) in &traced.headers {
        // Only as bytes may a value have characters beyond ASCII.
        request = request.header(name, value.as_bytes());
    }
    if !traced.headers.iter().any(|(name, _)| name == USER_AGENT.as_str()) {
        request = request.header(USER_AGENT, mark);
    }
    request
        .body(Full::from(body))
        .map_err(|error| Reply::Failed(format!("can't send the request: {error}")))
}

fn grpc_status(headers: &HeaderMap) -> Option<u32> {
    headers.get("grpc-status")?.to_str().ok()?.parse().ok()
}

/// Ends an upgraded connection. For a WebSocket, it waits for the server to close its side.
async fn close(answer: hyper::Response<Incoming>, is_websocket: bool) -> std::io::Result<()> {
    let mut stream = TokioIo::new(hyper::upgrade::on(answer).await.map_err(std::io::Error::other)?);
    if is_websocket {
        stream.write_all(CLOSE_FRAME).await?;
        tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncReadExt as _;

    use super::*;

    async fn header_fault_of(response: String) -> Option<&'static str> {
        let (ours, mut server) = tokio::io::duplex(1 << 20);
        let _serving = AbortOnDropHandle::new(tokio::spawn(async move {
            server.read_u8().await.unwrap();
            server.write_all(response.as_bytes()).await.unwrap();
            std::future::pending::<()>().await;
        }));
        let asked = Asked::parse("GET", "http://shop.test/", &[], None).unwrap();
        let deadline = Instant::now() + Duration::from_secs(30);
        let exchanged = exchange(Box::new(ours), &asked, Framing::Http1, "test", deadline).await;
        let (_, details) = exchanged.unwrap().unwrap();
        details.header_fault
    }

    #[tokio::test]
    async fn headers_that_envoy_rejects_are_a_fault_only_in_the_head_of_the_final_response() {
        const BOTH: Option<&str> = Some("has both Transfer-Encoding and Content-Length");
        let hints = "HTTP/1.1 103 Early Hints\r\nContent-Length: 0\r\n\r\n";
        let large = format!("X-Large: {}\r\n", "a".repeat(MAX_HEADER_BYTES));
        for (interim, header, fault) in [
            ("", "", None),
            (hints, "", None),
            ("", "Content-Length: 5\r\n", BOTH),
            (hints, "content-length: 5\r\n", BOTH),
            (
                "",
                "Transfer-Encoding: chunked\r\n",
                Some("has Transfer-Encoding more than once"),
            ),
            ("", &large, Some("has more than 80 KiB of headers")),
        ] {
            let body = "11\r\nContent-Length: 5\r\n0\r\n\r\n";
            let response = format!("{interim}HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n{header}\r\n{body}");
            assert_eq!(header_fault_of(response).await, fault, "{interim}{header:.40}");
        }
    }
}
