//! The HTTP client for servers that policies name: trusted CAs, redirect rules and size limits.

use std::io;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Empty, Limited};
use hyper::body::{Body as _, Incoming};
use hyper::header::{AUTHORIZATION, HeaderMap, LOCATION};
use hyper::{Method, Request, Response, StatusCode, Uri};
use hyper_rustls::HttpsConnectorBuilder;
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::rt::TokioExecutor;
use ring::digest::{Context, SHA256};
use tokio::io::AsyncWriteExt as _;
use tokio_rustls::rustls::{self, ClientConfig, RootCertStore};

use super::Failure;
use super::reach::{Limits, Reach, Resolver, check};
use crate::tls::client::{Trust, authorities, cause, client};

/// How long connecting may take.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of redirects for one request.
const REDIRECTS: usize = 10;
/// The most that is read of a document, in bytes.
const DOCUMENT_LIMIT: usize = 1024 * 1024;

/// The CAs (PEM) that a policy names, if any.
#[derive(Clone, Copy, Debug)]
pub(super) enum Named<'p> {
    /// Trusted instead of the system's CAs.
    Instead(&'p str),
    /// Trusted in addition to the system's CAs.
    Besides(&'p str),
}

/// A client for what one policy refers to.
#[derive(Clone, Debug)]
pub(super) struct Http {
    tls: ClientConfig,
    /// The host that the policy names. Other hosts are only reached by redirect.
    host: String,
    named: Reach,
    redirects: Reach,
}

impl Http {
    /// A client for `host`, as written in a URL.
    pub(super) fn new(host: &str, authorities: Named<'_>, limits: &Limits) -> Result<Self, Failure> {
        let wrong = |error| Failure::Permanent(format!("the authorities that are named for it can't be used: {error}"));
        let tls = trusting(authorities).map_err(wrong)?;
        Ok(Self { tls, host: host.to_owned(), named: limits.named, redirects: limits.redirects })
    }

    /// Sends a GET, follows redirects, and returns the response whatever its status. Only its status and origin may be
    /// reported: the URL is user input, and may lead to a server that only the agent can reach. Credentials are only
    /// sent to the host in `uri`.
    pub(super) async fn get(&self, mut uri: Uri, mut headers: HeaderMap) -> Result<Response<Incoming>, Failure> {
        for _ in 0..=REDIRECTS {
            let response = self.ask(&uri, &headers, &[self.reach_of(&uri)]).await?;
            if !response.status().is_redirection() {
                return Ok(response);
            }
            let location = response.headers().get(LOCATION).and_then(|location| location.to_str().ok());
            let next = redirected(&uri, location.unwrap_or_default())?;
            if next.authority() != uri.authority() {
                headers.remove(AUTHORIZATION);
            }
            uri = next;
        }
        Err(Failure::Permanent(format!("it redirects more than {REDIRECTS} times")))
    }

    /// A plaintext GET, allowed only to addresses that are also within `reach`. Redirects aren't followed.
    pub(super) async fn get_plain(
        &self,
        uri: &Uri,
        headers: &HeaderMap,
        reach: Reach,
    ) -> Result<Response<Incoming>, Failure> {
        self.ask(uri, headers, &[self.reach_of(uri), reach]).await
    }

    fn reach_of(&self, uri: &Uri) -> Reach {
        if uri.host() == Some(&*self.host) { self.named } else { self.redirects }
    }

    async fn ask(&self, uri: &Uri, headers: &HeaderMap, reaches: &[Reach]) -> Result<Response<Incoming>, Failure> {
        // An IP literal bypasses the resolver, so it is checked here.
        let literal = uri.host().map(|host| host.trim_matches(['[', ']'])).and_then(|host| host.parse::<IpAddr>().ok());
        literal.map_or(Ok(()), |ip| check(reaches, ip)).map_err(Failure::Permanent)?;
        let mut connector = HttpConnector::new_with_resolver(Resolver::new(reaches));
        connector.enforce_http(false);
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let connector = HttpsConnectorBuilder::new()
            .with_tls_config(self.tls.clone())
            .https_or_http()
            .enable_http1()
            .wrap_connector(connector);
        let client: Client<_, Empty<Bytes>> = Client::builder(TokioExecutor::new()).build(connector);
        let mut request = Request::new(Empty::new());
        (*request.method_mut(), *request.uri_mut(), *request.headers_mut()) =
            (Method::GET, uri.clone(), headers.clone());
        client.request(request).await.map_err(|error| Failure::Transient(cause(&error)))
    }
}

/// The target of a redirect from `uri`. Redirects from HTTPS to HTTP are rejected.
fn redirected(uri: &Uri, location: &str) -> Result<Uri, Failure> {
    let wrong = || Failure::Permanent("it redirects to what is no URL".to_owned());
    let (scheme, authority) = (uri.scheme_str().unwrap_or_default(), uri.authority().map_or("", |it| it.as_str()));
    let whole = match location {
        path if path.starts_with("//") => format!("{scheme}:{path}"),
        path if path.starts_with('/') => format!("{scheme}://{authority}{path}"),
        whole => whole.to_owned(),
    };
    let next: Uri = whole.parse().map_err(|_| wrong())?;
    match next.scheme_str() {
        Some("https") => Ok(next),
        Some("http") if scheme == "http" => Ok(next),
        Some("http") => Err(Failure::Permanent("it redirects from https to http".to_owned())),
        _ => Err(wrong()),
    }
}

/// Whether the server replied to a TLS handshake in plaintext.
pub(super) fn speaks_plain_text(failure: &Failure) -> bool {
    matches!(failure, Failure::Transient(words) if words.contains(&rustls::Error::InvalidMessage(rustls::InvalidMessage::InvalidContentType).to_string()))
}

/// Fails unless the status is 200.
pub(super) fn expect_ok(response: &Response<Incoming>) -> Result<(), Failure> {
    let status = response.status();
    let words = || format!("it answers with status {}", status.as_u16());
    match status {
        StatusCode::OK => Ok(()),
        StatusCode::REQUEST_TIMEOUT | StatusCode::TOO_MANY_REQUESTS => Err(Failure::Transient(words())),
        status if status.is_server_error() => Err(Failure::Transient(words())),
        _ => Err(Failure::Permanent(words())),
    }
}

/// Reads a small response body into memory, up to the size limit.
pub(super) async fn document(response: Response<Incoming>) -> Result<Bytes, Failure> {
    let body = Limited::new(response.into_body(), DOCUMENT_LIMIT).collect().await;
    body.map(|body| body.to_bytes()).map_err(|error| Failure::Transient(format!("its answer broke off: {error}")))
}

/// Writes a body of at most `limit` bytes to a file, and returns its SHA-256.
pub(super) async fn save(response: Response<Incoming>, file: std::fs::File, limit: u64) -> Result<String, Failure> {
    let too_large = || Failure::Permanent(format!("it is larger than {} MiB", limit / 1024 / 1024));
    let cant_write =
        |error: io::Error| Failure::Transient(format!("it can't be written to a file of the agent: {error}"));
    let (mut body, mut file) = (response.into_body(), tokio::fs::File::from_std(file));
    // If the declared length is too large, fail without reading the body.
    if body.size_hint().lower() > limit {
        return Err(too_large());
    }
    let (mut digest, mut length) = (Context::new(&SHA256), 0_u64);
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|error| Failure::Transient(format!("its answer broke off: {error}")))?;
        let Ok(data) = frame.into_data() else { continue };
        length = length.saturating_add(data.len().try_into().unwrap_or(u64::MAX));
        if length > limit {
            return Err(too_large());
        }
        digest.update(&data);
        file.write_all(&data).await.map_err(cant_write)?;
    }
    file.flush().await.map_err(cant_write)?;
    Ok(hexadecimal(digest.finish().as_ref()))
}

/// Encodes bytes as lowercase hex.
pub(super) fn hexadecimal(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn trusting(named: Named<'_>) -> Result<ClientConfig, String> {
    let (Named::Instead(pem) | Named::Besides(pem)) = named;
    let mut trusted = if pem.is_empty() { RootCertStore::empty() } else { authorities(pem.as_bytes())? };
    if pem.is_empty() || matches!(named, Named::Besides(_)) {
        trusted.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
    }
    client(Trust::Authorities(trusted), None, &[])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_redirect_leads_to_a_url_and_never_out_of_tls() {
        let to =
            |from: &'static str, location| redirected(&Uri::from_static(from), location).map(|uri| uri.to_string());
        assert_eq!(to("https://a.com:8443/x", "/y?z=1").unwrap(), "https://a.com:8443/y?z=1");
        assert_eq!(to("http://a.com/x", "//b.com/y").unwrap(), "http://b.com/y");
        assert_eq!(to("http://a.com/x", "https://b.com/y").unwrap(), "https://b.com/y");
        for (from, location) in
            [("https://a.com/", "http://a.com/"), ("http://a.com/", "file:///x"), ("http://a.com/", "")]
        {
            assert!(matches!(to(from, location), Err(Failure::Permanent(_))), "{location}");
        }
    }
}
