//! A loopback-only reverse proxy from a browser to the agent's dashboard, which adds the user's credentials to each
//! request.
//!
//! The credentials stay in this process and never reach the browser. Any client that is let in acts with the user's
//! permissions, so only the user's browser may be. It authenticates with a secret in the path of every page. Unlike a
//! cookie, that isn't sent automatically, so other sites can't forge requests, and servers on other local ports never
//! see it. Other users can see process arguments, so the browser is started with a one-time URL that redirects to the
//! secret one. Other host names that resolve to this machine (DNS rebinding) are refused.

use std::convert::Infallible;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::{Mutex, MutexGuard, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::StreamExt as _;
use gateway_errors::error_text;
use gateway_findings::escape::one_line;
use gateway_inspect::DASHBOARD_CLUSTER_HEADER;
use gateway_plugin_input::exit::{CommandResult, Exit, Failure};
use http_body_util::{BodyExt as _, Full, Limited};
use hyper::body::Incoming;
use hyper::header::{CONTENT_TYPE, HOST, HeaderName, HeaderValue, LOCATION};
use hyper::http::request::Parts;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{HeaderMap, Method, Request, Response, StatusCode};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpListener, TcpStream};
use tonic::body::Body;
use tonic::transport::Channel;
use tower::ServiceExt as _;

use crate::args::connection::ConnectionFlags;
use crate::client::{AgentLocation, QueryClient, is_socket};
use crate::cluster::display_name;

/// The path of the agent's dashboard.
const PAGES: &str = "/dashboard";

/// The maximum size of a forwarded form, in bytes.
const FORM_LIMIT: usize = 64 << 10;

/// The header in which a browser reports what initiated a request. It must be the user, or one of these pages.
const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// A reverse proxy from one browser to one agent.
pub struct DashboardProxy<'a> {
    client: &'a QueryClient<'a>,
    connection: &'a ConnectionFlags,
    listener: TcpListener,
    port: u16,
    secret: String,
    /// The one-time token that redirects to the secret URL.
    one_time_token: Mutex<Option<String>>,
    /// The channel to the agent, and the user's credentials. `None` before the first request; replaced after a failed
    /// one.
    agent: Mutex<Option<(Channel, HeaderMap)>>,
}

impl<'a> DashboardProxy<'a> {
    /// Starts listening on `port`, or on any free port for 0, to proxy to `client`.
    ///
    /// # Errors
    /// When the port is taken, or the agent can't be reached or has no dashboard.
    pub async fn open(
        client: &'a QueryClient<'a>,
        connection: &'a ConnectionFlags,
        port: u16,
    ) -> Result<Self, Failure> {
        let listen_error = |error| {
            Failure::new(Exit::Undetermined, format!("can't listen on port {port}: {error}"))
                .hint("choose another port, or omit --port to use a free one")
        };
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .await
            .map_err(listen_error)?;
        let port = listener.local_addr().map_err(listen_error)?.port();

        let proxy = Self {
            client,
            connection,
            listener,
            port,
            secret: secret()?,
            one_time_token: Mutex::new(Some(secret()?)),
            agent: Mutex::new(None),
        };
        proxy.require_dashboard().await?;
        Ok(proxy)
    }

    /// Fails unless the agent serves the dashboard's style sheet.
    async fn require_dashboard(&self) -> Result<(), Failure> {
        let request = Request::get(format!("{PAGES}/style.css"))
            .body(())
            .map_err(request_build_error)?;
        let (head, ()) = request.into_parts();
        let response = self.forward(&head, &[]).await?;

        let content_type = response.headers().get(CONTENT_TYPE);
        if content_type.is_some_and(|content_type| content_type == "text/css") {
            return Ok(());
        }
        let message = format!("{} has no dashboard", self.client.location());
        Err(Failure::new(Exit::Undetermined, message)
            .hint("the agent may be older than the plugin: check with `kubectl gateway version`"))
    }

    /// The address of the first page.
    pub fn address(&self) -> String {
        format!("http://127.0.0.1:{}/{}/", self.port, self.secret)
    }

    /// A one-time URL that redirects to the first page.
    pub fn one_time_address(&self) -> String {
        let token = lock(&self.one_time_token).clone().unwrap_or_default();
        format!("http://127.0.0.1:{}/{token}", self.port)
    }

    /// Serves the browser until the process ends.
    ///
    /// # Errors
    /// Never: failed connections are ignored.
    pub async fn serve(&self) -> CommandResult {
        let connections = futures::stream::unfold((), |()| async { Some((self.listener.accept().await, ())) });
        connections
            .for_each_concurrent(None, |accepted| self.serve_connection(accepted))
            .await;
        Ok(Exit::Success)
    }

    /// Serves one connection. If it fails, the browser shows the error or connects again.
    async fn serve_connection(&self, accepted: std::io::Result<(TcpStream, SocketAddr)>) {
        let Ok((stream, _)) = accepted else { return };
        let service = service_fn(|request| async move { Ok::<_, Infallible>(self.handle(request).await) });
        let _ = http1::Builder::new()
            .serve_connection(TokioIo::new(stream), service)
            .await;
    }

    /// Checks that a request comes from the user's browser, and then forwards it.
    async fn handle(&self, request: Request<Incoming>) -> Response<Body> {
        let (head, body) = request.into_parts();
        if !has_loopback_host(&head.headers) || !is_same_origin(&head.headers) {
            return text_response(StatusCode::FORBIDDEN, "Cross-site requests are not allowed.");
        }

        let path = head.uri.path().trim_start_matches('/').to_owned();
        let (key, page) = path.split_once('/').unwrap_or((&path, ""));
        if self.redeem_one_time_token(key) {
            return self.redirect_to_first_page();
        }
        if !constant_time_eq(&self.secret, key) {
            let words = "This URL is invalid or has expired: its command has exited, or it was a one-time URL.\nUse the URL \
                 that `kubectl gateway dashboard` prints.";
            return text_response(StatusCode::FORBIDDEN, words);
        }

        self.serve_page(page, head, body).await
    }

    /// Whether `key` is the one-time token. If so, the token is used up.
    fn redeem_one_time_token(&self, key: &str) -> bool {
        let redeemed = lock(&self.one_time_token).take_if(|token| constant_time_eq(token, key));
        redeemed.is_some()
    }

    fn redirect_to_first_page(&self) -> Response<Body> {
        let mut response = text_response(StatusCode::SEE_OTHER, "");
        // The secret is in Base64, which is always valid in a header.
        if let Ok(location) = HeaderValue::from_str(&format!("/{}/", self.secret)) {
            response.headers_mut().insert(LOCATION, location);
        }
        response
    }

    /// Answers an authenticated request with the agent's `page`.
    async fn serve_page(&self, page: &str, mut head: Parts, body: Incoming) -> Response<Body> {
        if ![Method::GET, Method::HEAD, Method::POST].contains(&head.method) {
            return text_response(StatusCode::METHOD_NOT_ALLOWED, "The dashboard is read-only.");
        }
        let query = head.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        let Ok(uri) = format!("{PAGES}/{page}{query}").parse() else {
            return text_response(StatusCode::BAD_REQUEST, "The URL is invalid.");
        };
        let Ok(form) = Limited::new(body, FORM_LIMIT).collect().await else {
            return text_response(StatusCode::PAYLOAD_TOO_LARGE, "The request body is too large.");
        };
        head.uri = uri;

        match self.forward(&head, &form.to_bytes()).await {
            Ok(response) => response,
            Err(Failure::Message { message, .. }) => text_response(StatusCode::BAD_GATEWAY, &message),
            Err(Failure::BrokenPipe) => text_response(StatusCode::BAD_GATEWAY, "The agent is unreachable."),
        }
    }

    /// What the header of the pages calls the agent's cluster.
    fn cluster_name(&self) -> Result<HeaderValue, Failure> {
        let name = match self.client.location() {
            AgentLocation::Cluster { namespace: _ } => {
                display_name(self.connection)?.unwrap_or_else(|| "in-cluster".to_owned())
            }
            AgentLocation::Local => "standalone".to_owned(),
            AgentLocation::Address(address) if is_socket(address) => "standalone".to_owned(),
            AgentLocation::Address(name) | AgentLocation::Bundle(name) => name.clone(),
        };
        HeaderValue::from_bytes(one_line(&name).as_bytes()).map_err(|error| request_build_error(error.into()))
    }

    /// Requests a page from the agent, reconnecting if the last connection has closed or its credentials have expired.
    async fn forward(&self, head: &Parts, form: &[u8]) -> Result<Response<Body>, Failure> {
        let last_connection = lock(&self.agent).clone();
        if let Some((channel, identity)) = last_connection
            && let Ok(response) = channel.oneshot(upstream_request(head, &identity, form)?).await
            && response.status() != StatusCode::UNAUTHORIZED
        {
            return Ok(response);
        }

        let (channel, identity) = self.client.agent()?.channel().await?;
        let mut identity = identity.into_headers();
        // A new connection reads the kubeconfig again, whose current context may have changed.
        identity.insert(DASHBOARD_CLUSTER_HEADER, self.cluster_name()?);
        *lock(&self.agent) = Some((channel.clone(), identity.clone()));

        let response = channel.oneshot(upstream_request(head, &identity, form)?).await;
        response.map_err(|error| {
            let message = format!("{} doesn't respond: {}", self.client.location(), error_text(&error));
            Failure::new(Exit::Undetermined, message)
        })
    }
}

/// Locks `mutex`. Its value is only ever replaced as a whole, so it is intact even after a panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The request to the agent: only the browser's method, URI and form, plus the user's credentials.
fn upstream_request(head: &Parts, identity: &HeaderMap, form: &[u8]) -> Result<Request<Body>, Failure> {
    let body = Body::new(Full::new(form.to_vec().into()));
    let mut request = Request::builder()
        .method(&head.method)
        .uri(&head.uri)
        .body(body)
        .map_err(request_build_error)?;
    request.headers_mut().extend(identity.clone());
    if let Some(kind) = head.headers.get(CONTENT_TYPE) {
        request.headers_mut().insert(CONTENT_TYPE, kind.clone());
    }
    Ok(request)
}

fn request_build_error(error: hyper::http::Error) -> Failure {
    Failure::new(
        Exit::Undetermined,
        format!("can't build the dashboard request: {error}"),
    )
}

/// Whether `Host` is a loopback name, rather than another name that resolves to this machine (DNS rebinding).
fn has_loopback_host(headers: &HeaderMap) -> bool {
    let Some(Ok(host)) = headers.get(HOST).map(HeaderValue::to_str) else {
        return false;
    };
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    ["127.0.0.1", "localhost"].contains(&name)
}

/// Whether the user or one of these pages initiated the request. Browsers that omit the header are let through.
fn is_same_origin(headers: &HeaderMap) -> bool {
    headers
        .get(SEC_FETCH_SITE)
        .is_none_or(|site| site == "none" || site == "same-origin")
}

/// Compares two secrets in constant time.
fn constant_time_eq(secret: &str, given: &str) -> bool {
    if secret.len() != given.len() {
        return false;
    }
    let mut differing_bits = 0;
    for (secret_byte, given_byte) in secret.bytes().zip(given.bytes()) {
        differing_bits |= secret_byte ^ given_byte;
    }
    differing_bits == 0
}

/// A random token.
fn secret() -> Result<String, Failure> {
    let mut bytes = [0; 18];
    let filled = gateway_tls_client::crypto_provider().secure_random.fill(&mut bytes);
    filled.map_err(|_| Failure::new(Exit::Undetermined, "the system's random number generator failed"))?;
    Ok(URL_SAFE_NO_PAD.encode(bytes))
}

/// A plain-text response from this proxy itself.
fn text_response(status: StatusCode, words: &str) -> Response<Body> {
    let mut response = Response::new(Body::new(Full::new(format!("{words}\n").into())));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(name: HeaderName, value: &'static str) -> HeaderMap {
        HeaderMap::from_iter([(name, HeaderValue::from_static(value))])
    }

    #[test]
    fn dashboard_rejects_non_loopback_host_header() {
        for host in ["127.0.0.1:4000", "localhost:4000", "localhost"] {
            assert!(has_loopback_host(&headers(HOST, host)), "{host}");
        }
        for host in [
            "evil.example:4000",
            "127.0.0.1.evil.example:4000",
            "localhost.evil.example",
            "[::1]:4000",
            "",
        ] {
            assert!(!has_loopback_host(&headers(HOST, host)), "{host}");
        }
        assert!(!has_loopback_host(&HeaderMap::new()));
    }

    #[test]
    fn dashboard_rejects_same_site_and_cross_site_requests() {
        assert!(
            is_same_origin(&headers(SEC_FETCH_SITE, "none")) && is_same_origin(&headers(SEC_FETCH_SITE, "same-origin"))
        );
        // Another port of this machine is the same site.
        assert!(
            !is_same_origin(&headers(SEC_FETCH_SITE, "same-site"))
                && !is_same_origin(&headers(SEC_FETCH_SITE, "cross-site"))
        );
    }

    #[test]
    fn dashboard_secret_is_random_and_compared_in_full() {
        let one = secret().unwrap();
        let other = secret().unwrap();
        assert_eq!(one.len(), 24);
        assert!(
            constant_time_eq(&one, &one)
                && !constant_time_eq(&one, &other)
                && !constant_time_eq(&one, "")
                && !constant_time_eq(&one, &format!("{one}x"))
        );
    }
}
