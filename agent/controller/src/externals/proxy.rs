//! Sends a request through an HTTP proxy: in a `CONNECT` tunnel for HTTPS, else with an absolute URL.

use std::time::Duration;

use bytes::Bytes;
use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::tls::client::root_cause;
use gateway_tls_client::ByteStream;
use http_body_util::Empty;
use hyper::body::Incoming;
use hyper::header::{HOST, HeaderValue, PROXY_AUTHORIZATION};
use hyper::{Request, Response};
use hyper_rustls::{HttpsConnector, HttpsConnectorBuilder};
use hyper_util::client::legacy::Client;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::{TokioExecutor, TokioIo};
use tokio_rustls::rustls::ClientConfig;
use tower::ServiceExt as _;

use super::FetchError;

/// How long connecting may take.
pub(super) const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// `connector`, with TLS for `https` URLs.
pub(super) fn secured<C>(connector: C, tls: &ClientConfig) -> HttpsConnector<C> {
    HttpsConnectorBuilder::new()
        .with_tls_config(tls.clone())
        .https_or_http()
        .enable_http1()
        .wrap_connector(connector)
}

/// Sends `request` through the proxy at `url`.
pub(super) async fn send(
    url: &str,
    tls: &ClientConfig,
    mut request: Request<Empty<Bytes>>,
) -> Result<Response<Incoming>, FetchError> {
    let proxy = Matcher::builder().all(url).build_lossy().intercept(request.uri());
    let Some(proxy) = proxy.filter(|proxy| matches!(proxy.uri().scheme_str(), Some("http" | "https"))) else {
        return Err(FetchError::Permanent(
            "the agent's HTTPS_PROXY or HTTP_PROXY is not an http or https URL".to_owned(),
        ));
    };
    let failed = |error: &(dyn std::error::Error + 'static)| {
        FetchError::Transient(format!(
            "{} (through the proxy {})",
            root_cause(error),
            proxy.uri().host().unwrap_or_default()
        ))
    };
    let mut connector = HttpConnector::new();
    connector.enforce_http(false);
    connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
    let connector = secured(connector, tls);
    if request.uri().scheme_str() == Some("https") {
        let mut tunnel = Tunnel::new(proxy.uri().clone(), connector);
        if let Some(login) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(login.clone());
        }
        let client = Client::builder(TokioExecutor::new()).build(secured(tunnel, tls));
        return client.request(request).await.map_err(|error| failed(&error));
    }
    // The authority of a parsed URL is always a valid header value.
    if let Some(authority) = request.uri().authority()
        && let Ok(host) = HeaderValue::from_str(authority.as_str())
    {
        request.headers_mut().insert(HOST, host);
    }
    if let Some(login) = proxy.basic_auth() {
        request.headers_mut().insert(PROXY_AUTHORIZATION, login.clone());
    }
    let stream = connector
        .oneshot(proxy.uri().clone())
        .await
        .map_err(|error| failed(&*error))?;
    let stream: Box<dyn ByteStream> = Box::new(TokioIo::new(stream));
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream))
        .await
        .map_err(|error| failed(&error))?;
    spawn(connection);
    sender.send_request(request).await.map_err(|error| failed(&error))
}

#[cfg(test)]
mod tests {
    use gateway_tls_client::{Trust, client};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::TcpListener;
    use tokio_rustls::rustls::RootCertStore;

    use super::*;

    #[tokio::test]
    async fn http_proxy_gets_the_target_and_basic_credentials() {
        let tls = client(Trust::Authorities(RootCertStore::empty()), None, &[]).unwrap();
        for (url, first_line) in [
            ("https://issuer.example/a", "connect issuer.example:443 "),
            ("http://issuer.example/a", "get http://issuer.example/a "),
        ] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let proxy = format!("http://ann:hush@{}", listener.local_addr().unwrap());
            let server = tokio::spawn(async move {
                let (mut stream, _) = listener.accept().await.unwrap();
                let mut head = Vec::new();
                while !head.ends_with(b"\r\n\r\n") {
                    head.push(stream.read_u8().await.unwrap());
                }
                stream
                    .write_all(b"HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n")
                    .await
                    .unwrap();
                String::from_utf8(head).unwrap().to_lowercase()
            });
            match send(&proxy, &tls, Request::get(url).body(Empty::new()).unwrap()).await {
                Ok(response) => assert_eq!(response.status(), 403),
                Err(failure) => assert!(failure.to_string().contains("through the proxy 127.0.0.1"), "{failure}"),
            }
            let head = server.await.unwrap();
            assert!(
                head.starts_with(first_line) && head.contains("proxy-authorization: basic yw5uomh1c2g="),
                "{head}"
            );
        }
    }
}
