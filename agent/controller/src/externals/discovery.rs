//! OpenID Connect discovery: fetches an issuer's endpoints.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use gateway_resources::externals::{Externals, FetchRequests, FetchResult, OidcEndpoints};
use gateway_resources::fetch_requests::Issuer;
use hyper::{HeaderMap, Uri};

use super::allowed_addresses::FetchLimits;
use super::http::{CustomCas, FetchClient, document, expect_ok};
use super::{FetchError, FetchRequest};

/// The timeout of a discovery request.
const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(5);

impl FetchRequest for Issuer {
    type Found = OidcEndpoints;
    const KIND: &'static str = "oidc";
    const MAX_CONCURRENT: usize = 8;

    fn url(&self) -> &str {
        &self.url
    }

    fn replaces(&self, before: &Self) -> bool {
        Self::replaces(self, before)
    }

    fn requests_in(wanted: &FetchRequests) -> &BTreeSet<Arc<Self>> {
        &wanted.issuers
    }

    fn results_in(externals: &mut Externals) -> &mut BTreeMap<Arc<Self>, FetchResult<OidcEndpoints>> {
        &mut externals.issuers
    }
}

/// Fetches an issuer's endpoints from its discovery document.
pub(super) async fn discover(issuer: &Issuer, limits: &FetchLimits) -> Result<OidcEndpoints, FetchError> {
    match tokio::time::timeout(DISCOVERY_TIMEOUT, fetch(issuer, limits)).await {
        Ok(result) => result,
        Err(_) => Err(FetchError::Transient(format!(
            "no response within {} s",
            DISCOVERY_TIMEOUT.as_secs()
        ))),
    }
}

async fn fetch(issuer: &Issuer, limits: &FetchLimits) -> Result<OidcEndpoints, FetchError> {
    let url = format!("{}/.well-known/openid-configuration", issuer.url.trim_end_matches('/'));
    let uri: Uri = url
        .parse()
        .map_err(|error| FetchError::Permanent(format!("invalid URL: {error}")))?;
    let http = FetchClient::new(
        uri.host().unwrap_or_default(),
        CustomCas::ReplaceSystem(&issuer.authorities),
        limits,
    )?;
    let response = http.get(uri, HeaderMap::new(), None).await?;
    expect_ok(&response)?;
    endpoints(&document(response).await?)
}

/// Parses a discovery document.
///
/// # Errors
/// When it is invalid, or lacks a required endpoint.
pub fn endpoints(document: &[u8]) -> Result<OidcEndpoints, FetchError> {
    match serde_json::from_slice::<OidcEndpoints>(document) {
        Ok(endpoints) if !endpoints.authorization_endpoint.is_empty() && !endpoints.token_endpoint.is_empty() => {
            Ok(endpoints)
        }
        _ => Err(FetchError::Permanent(
            "the response is not an OpenID configuration with authorization_endpoint and token_endpoint".to_owned(),
        )),
    }
}

#[cfg(test)]
mod tests {
    use gateway_ir::values::http_proxy::HttpProxies;
    use proptest::prelude::*;
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio::net::{TcpListener, TcpSocket};

    use super::*;
    use crate::externals::allowed_addresses::AllowedAddresses;

    static LIMITS: FetchLimits = FetchLimits {
        named: AllowedAddresses::Anywhere,
        redirects: AllowedAddresses::Public,
        insecure_registries: Vec::new(),
        proxies: HttpProxies::NONE,
    };

    /// Runs discovery against a server that sends `answer`. Returns the result and the request line.
    async fn discover_with_response(answer: &'static str) -> (Result<OidcEndpoints, FetchError>, String) {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/realm/", listener.local_addr().unwrap());
        let server = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut asked = vec![0; 4096];
            let length = stream.read(&mut asked).await.unwrap();
            stream.write_all(answer.as_bytes()).await.unwrap();
            String::from_utf8_lossy(&asked[..length])
                .lines()
                .next()
                .unwrap_or_default()
                .to_owned()
        });
        let made = discover(
            &Issuer {
                url: url.into(),
                authorities: "".into(),
            },
            &LIMITS,
        )
        .await;
        (made, server.await.unwrap())
    }

    #[tokio::test]
    async fn oidc_discovery_reads_endpoints_from_the_well_known_url() {
        let (made, asked) = discover_with_response(
            "HTTP/1.1 200 OK\r\nconnection: close\r\n\r\n{\"issuer\": \"x\", \"authorization_endpoint\": \"https://a/auth\", \
             \"token_endpoint\": \"https://a/token\"}",
        )
        .await;
        assert_eq!(asked, "GET /realm/.well-known/openid-configuration HTTP/1.1");
        let OidcEndpoints {
            authorization_endpoint,
            token_endpoint,
            end_session_endpoint,
        } = made.unwrap();
        assert_eq!(
            (&*authorization_endpoint, &*token_endpoint),
            ("https://a/auth", "https://a/token")
        );
        assert_eq!(end_session_endpoint, None);
    }

    #[tokio::test]
    async fn failed_oidc_discovery_reports_the_cause_without_the_body() {
        for (answer, wanted) in [
            (
                "HTTP/1.1 302 Found\r\nlocation: http://10.0.0.1/\r\ncontent-length: 0\r\n\r\n",
                "the server redirects to 10.0.0.1, a private address; the agent's --allow-private-redirects allows it",
            ),
            (
                "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n",
                "the server responded with status 404",
            ),
            (
                "HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nsecret",
                "the response is not an OpenID configuration with authorization_endpoint and token_endpoint",
            ),
        ] {
            assert_eq!(
                discover_with_response(answer).await.0,
                Err(FetchError::Permanent(wanted.to_owned()))
            );
        }
        // A socket that is bound and doesn't listen refuses connections.
        let closed = TcpSocket::new_v4().unwrap();
        closed.bind("127.0.0.1:0".parse().unwrap()).unwrap();
        let url = format!("http://{}", closed.local_addr().unwrap());
        let unreachable = Issuer {
            url: url.into(),
            authorities: "".into(),
        };
        assert!(matches!(
            discover(&unreachable, &LIMITS).await,
            Err(FetchError::Transient(_))
        ));
    }

    proptest! {
        #[test]
        fn arbitrary_discovery_document_yields_endpoints_or_error(bytes: Vec<u8>, url in ".{0,40}") {
            if let Ok(found) = endpoints(&bytes) {
                prop_assert!(!found.token_endpoint.is_empty());
            }
            let document = serde_json::json!({"authorization_endpoint": url, "token_endpoint": url}).to_string();
            prop_assert_eq!(endpoints(document.as_bytes()).is_ok(), !url.is_empty());
            prop_assert!(endpoints(document.get(1..).unwrap_or_default().as_bytes()).is_err());
        }
    }
}
