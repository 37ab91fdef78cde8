//! Authenticates proxies by their service account token (GatewayNamespaceMode).
//!
//! A token identifies a namespace, a service account and a pod. The stream claims a proxy (`node.id`) and a fleet
//! (`node.cluster`). Nothing is sent unless the two match, so a proxy of one Gateway never sees another's certificates.

use std::future::Future;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gateway_agent_support::cluster::requests::{SERVICE_ACCOUNT_PREFIX, review_token};
use gateway_agent_support::tls::generate::SERVICE;
use gateway_api::config::Config;
use gateway_translate::translate::Translation;
use k8s_openapi::api::authentication::v1::{TokenReviewStatus, UserInfo};
use kube::Client;
use tokio::sync::watch;
use tonic::Status;
use tonic::metadata::MetadataMap;

use super::node::NodeIdentity;
use super::token_cache::{LONGEST_USE, Pending, TokenCache};

/// How long a TokenReview result is used.
#[derive(Clone, Copy)]
struct Lifetimes {
    accepted: Duration,
    /// For a token that was rejected, or couldn't be reviewed.
    failed: Duration,
}

/// For xDS streams. A revoked token is refused on new streams after this time.
const FOR_STREAMS: Lifetimes = Lifetimes {
    accepted: Duration::from_secs(30),
    failed: Duration::ZERO,
};

/// For batches of the request log. They come many times a second, also after an error, and are answered with no data.
const FOR_LOGS: Lifetimes = Lifetimes {
    accepted: LONGEST_USE,
    failed: Duration::from_secs(10),
};

/// The key in the TokenReview's `user.extra` that holds the token's pod.
const POD_NAME: &str = "authentication.kubernetes.io/pod-name";

/// A token's identity, according to the TokenReview.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TokenIdentity {
    /// The namespace of the service account, which is the pod's, too.
    pub namespace: String,
    /// The name of the service account.
    pub account: String,
    /// The pod the token was made for.
    pub pod: Option<String>,
}

/// The account the proxies of a fleet run with.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FleetAccount {
    /// Its namespace.
    pub namespace: String,
    /// Its name.
    pub name: String,
}

/// Why a stream is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum TokenError {
    /// There is no token.
    #[error("the stream has no token: send `authorization: Bearer …` with the proxy's service account token")]
    NoToken,
    /// The API server doesn't accept it.
    #[error("the API server rejected the token: {0}")]
    Invalid(String),
    /// It doesn't belong to a service account.
    #[error("the token belongs to {0}, which is not a service account")]
    NoAccount(String),
    /// It is not bound to a pod, so it doesn't identify a proxy.
    #[error("the token is not bound to a pod: use a projected volume with serviceAccountToken")]
    NoPod,
    /// The token is for a different pod than the stream claims.
    #[error("the token belongs to pod {pod}, but the stream identifies as {claimed}")]
    OtherPod {
        /// The token's pod.
        pod: String,
        /// The stream's `node.id`.
        claimed: String,
    },
    /// The token's service account doesn't run the requested fleet.
    #[error("the token belongs to service account {namespace}/{account}, which doesn't run the proxies of {claimed}")]
    OtherFleet {
        /// The token's namespace.
        namespace: String,
        /// The token's account.
        account: String,
        /// The IR key the stream asks for.
        claimed: String,
    },
}

/// The required token audience: the control plane's Service, as requested in the proxies' bootstrap.
pub fn audience(config: &Config) -> String {
    format!("{SERVICE}.{}.svc.{}", config.controller_namespace, config.dns_domain)
}

/// The account of the fleet `ir_key`, where it runs in the namespace of its Gateway.
pub fn account(translation: &Translation, ir_key: &str) -> Option<FleetAccount> {
    let (_, infra) = translation.infra().find(|(key, _)| ***key == *ir_key)?;
    let proxy = infra.proxy.as_ref()?;
    let configured_name = proxy.config.as_ref().and_then(|config| {
        let kubernetes = config.spec.provider.as_ref()?.kubernetes.as_ref()?;
        kubernetes.envoy_service_account.as_ref()?.name.clone()
    });
    Some(FleetAccount {
        namespace: proxy.namespace.clone(),
        name: configured_name.unwrap_or_else(|| proxy.name.clone()),
    })
}

/// Reads the TokenReview status of a token for `audience`.
///
/// # Errors
/// When it is not a valid service account token for that audience.
pub fn token_identity(status: Option<TokenReviewStatus>, audience: &str) -> Result<TokenIdentity, TokenError> {
    let TokenReviewStatus {
        authenticated,
        error,
        user,
        audiences,
    } = status.unwrap_or_default();
    if let Some(error) = error
        && !error.is_empty()
    {
        return Err(TokenError::Invalid(error));
    }
    if authenticated != Some(true) {
        return Err(TokenError::Invalid("it is not valid".to_owned()));
    }
    // An API server without audience support returns none; the token could then be meant for anyone.
    if !audiences.unwrap_or_default().iter().any(|granted| granted == audience) {
        return Err(TokenError::Invalid(format!("its audience is not {audience}")));
    }
    service_account_identity(user.unwrap_or_default())
}

/// The service account and the pod of an authenticated `user`.
fn service_account_identity(user: UserInfo) -> Result<TokenIdentity, TokenError> {
    let UserInfo {
        username,
        groups: _,
        uid: _,
        extra,
    } = user;
    let username = username.unwrap_or_default();
    let account = username
        .strip_prefix(SERVICE_ACCOUNT_PREFIX)
        .and_then(|rest| rest.split_once(':'));
    let Some((namespace, account)) = account else {
        return Err(TokenError::NoAccount(username));
    };
    let pod = extra
        .unwrap_or_default()
        .remove(POD_NAME)
        .and_then(|names| names.into_iter().next());
    Ok(TokenIdentity {
        namespace: namespace.to_owned(),
        account: account.to_owned(),
        pod,
    })
}

/// Authorizes `bearer` for the proxy and fleet that `node` claims. `fleet` is the fleet's account, if known; before the
/// first translation, the Gateway's default account (without EnvoyProxy overrides) is assumed.
///
/// # Errors
/// The reason for refusing.
pub fn admit(bearer: &TokenIdentity, node: &NodeIdentity, fleet: Option<&FleetAccount>) -> Result<(), TokenError> {
    let TokenIdentity {
        namespace,
        account,
        pod,
    } = bearer;
    let pod = pod.as_deref().filter(|pod| !pod.is_empty()).ok_or(TokenError::NoPod)?;
    if pod != &*node.id {
        return Err(TokenError::OtherPod {
            pod: pod.to_owned(),
            claimed: node.id.to_string(),
        });
    }
    let runs_fleet = match fleet {
        Some(fleet) => fleet.namespace == *namespace && fleet.name == *account,
        // The default account has the namespace and the name of the Gateway, as the IR key does.
        None => node.ir_key.split_once('/') == Some((namespace.as_str(), account.as_str())),
    };
    if !runs_fleet {
        return Err(TokenError::OtherFleet {
            namespace: namespace.clone(),
            account: account.clone(),
            claimed: node.ir_key.to_string(),
        });
    }
    Ok(())
}

/// The token of a request. Envoy's credential injector sends the content of the token's file as it is, without a
/// scheme.
fn token(metadata: &MetadataMap) -> Option<&str> {
    let header = metadata.get("authorization")?.to_str().ok()?;
    let token = match header.split_once(' ') {
        Some((scheme, token)) if scheme.eq_ignore_ascii_case("bearer") => token.trim(),
        Some(_) => return None,
        None => header.trim(),
    };
    (!token.is_empty()).then_some(token)
}

/// A boxed future.
pub type BoxedFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Reviews a token. The outer `Err` is a message that the review could not be performed.
pub type TokenReviewer = dyn Fn(String) -> BoxedFuture<Result<Result<TokenIdentity, TokenError>, String>> + Send + Sync;

/// Looks up a fleet's account by its IR key.
pub type FleetAccounts = dyn Fn(&str) -> Option<FleetAccount> + Send + Sync;

/// Checks the token of every stream.
#[derive(Clone)]
pub struct ProxyAuthenticator {
    review: Arc<TokenReviewer>,
    fleets: Arc<FleetAccounts>,
    reviews: Arc<Mutex<TokenCache<TokenIdentity, Status>>>,
}

impl std::fmt::Debug for ProxyAuthenticator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ProxyAuthenticator").finish_non_exhaustive()
    }
}

impl ProxyAuthenticator {
    /// Uses `review` to verify tokens and `fleets` to look up accounts.
    pub fn new(review: Arc<TokenReviewer>, fleets: Arc<FleetAccounts>) -> Self {
        Self {
            review,
            fleets,
            reviews: Arc::default(),
        }
    }

    /// Verifies tokens for `audience` with the API server's TokenReview API.
    pub fn by_api_server(client: Client, audience: String, fleets: Arc<FleetAccounts>) -> Self {
        let review = move |token: String| -> BoxedFuture<Result<Result<TokenIdentity, TokenError>, String>> {
            let client = client.clone();
            let audience = audience.clone();
            Box::pin(async move {
                let status = review_token(client, token, Some(audience.clone())).await?;
                Ok(token_identity(status, &audience))
            })
        };
        Self::new(Arc::new(review), fleets)
    }

    /// Authenticates the stream with the request headers `metadata`, and authorizes it for what `node` claims.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` when it is refused, `UNAVAILABLE` when the token couldn't be reviewed.
    pub async fn check(&self, metadata: &MetadataMap, node: &NodeIdentity) -> Result<(), Status> {
        self.check_with(FOR_STREAMS, metadata, node).await
    }

    /// Like [`Self::check`], for a batch of the request log. It uses the result of a review for longer.
    ///
    /// # Errors
    /// As for [`Self::check`].
    pub async fn check_log(&self, metadata: &MetadataMap, node: &NodeIdentity) -> Result<(), Status> {
        self.check_with(FOR_LOGS, metadata, node).await
    }

    async fn check_with(
        &self,
        lifetimes: Lifetimes,
        metadata: &MetadataMap,
        node: &NodeIdentity,
    ) -> Result<(), Status> {
        let token = token(metadata).ok_or_else(|| unauthenticated(TokenError::NoToken))?;
        let identity = self.identify(token, lifetimes).await?;
        let fleet_account = (self.fleets)(&node.ir_key);
        admit(&identity, node, fleet_account.as_ref()).map_err(unauthenticated)
    }

    /// The identity of `token`, from a cached review or a new one.
    async fn identify(&self, token: &str, lifetimes: Lifetimes) -> Result<TokenIdentity, Status> {
        let lifetime = |result: &Result<TokenIdentity, Status>| match result {
            Ok(_) => lifetimes.accepted,
            Err(_) => lifetimes.failed,
        };
        let mut review = {
            let mut reviews = self.reviews.lock().unwrap_or_else(PoisonError::into_inner);
            reviews.review(token, Instant::now(), lifetime, || self.start_review(token))
        };

        match review.wait_for(Option::is_some).await.as_deref() {
            Ok(Some(result)) => result.clone(),
            Ok(None) | Err(_) => Err(unverified("it was cancelled")),
        }
    }

    /// Reviews `token` in a task, so that the result is cached even if the proxy's call times out first.
    fn start_review(&self, token: &str) -> Pending<TokenIdentity, Status> {
        let review = (self.review)(token.to_owned());
        let (sender, pending) = watch::channel(None);
        tokio::spawn(async move {
            let result = match review.await {
                Ok(Ok(identity)) => Ok(identity),
                Ok(Err(refusal)) => Err(unauthenticated(refusal)),
                Err(why) => Err(unverified(&why)),
            };
            sender.send_replace(Some(result));
        });
        pending
    }
}

fn unauthenticated(refusal: TokenError) -> Status {
    Status::unauthenticated(refusal.to_string())
}

fn unverified(why: &str) -> Status {
    Status::unavailable(format!(
        "can't verify the token: the TokenReview request to the API server failed: {why}"
    ))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const AUDIENCE: &str = "envoy-gateway.envoy-gateway-system.svc.cluster.local";

    fn review_status(username: &str, pod: Option<&str>, audience: &str) -> TokenReviewStatus {
        let extra = pod.map(|pod| BTreeMap::from([(POD_NAME.to_owned(), vec![pod.to_owned()])]));
        TokenReviewStatus {
            authenticated: Some(true),
            audiences: Some(vec![audience.to_owned()]),
            user: Some(UserInfo {
                username: Some(username.to_owned()),
                extra,
                ..UserInfo::default()
            }),
            error: None,
        }
    }

    fn node(id: &str, ir_key: &str) -> NodeIdentity {
        NodeIdentity {
            id: id.into(),
            ir_key: ir_key.into(),
            envoy: None,
        }
    }

    fn verdict(status: TokenReviewStatus, id: &str, ir_key: &str, fleet: Option<(&str, &str)>) -> String {
        let fleet = fleet.map(|(namespace, name)| FleetAccount {
            namespace: namespace.into(),
            name: name.into(),
        });
        match token_identity(Some(status), AUDIENCE)
            .and_then(|bearer| admit(&bearer, &node(id, ir_key), fleet.as_ref()))
        {
            Ok(()) => "admitted".to_owned(),
            Err(refusal) => refusal.to_string(),
        }
    }

    #[test]
    fn token_is_read_with_or_without_the_bearer_scheme() {
        let of = |header: &str| {
            let mut metadata = MetadataMap::new();
            metadata.insert("authorization", header.parse().unwrap());
            token(&metadata).map(str::to_owned)
        };
        assert_eq!(of("abc.def.ghi").as_deref(), Some("abc.def.ghi"));
        assert_eq!(of("Bearer abc.def.ghi").as_deref(), Some("abc.def.ghi"));
        assert_eq!(of("bearer  abc").as_deref(), Some("abc"));
        assert_eq!(of("Basic dXNlcjpwYXNz"), None);
        assert_eq!(of("Bearer "), None);
    }

    #[test]
    fn a_proxy_gets_the_configuration_of_its_own_gateway_and_no_other() {
        let edge = || review_status("system:serviceaccount:shop:edge", Some("edge-1"), AUDIENCE);
        assert_eq!(verdict(edge(), "edge-1", "shop/edge", None), "admitted");
        assert_eq!(
            verdict(edge(), "edge-1", "shop/edge", Some(("shop", "edge"))),
            "admitted"
        );
        assert!(verdict(edge(), "edge-1", "shop/inner", None).contains("doesn't run the proxies of shop/inner"));
        assert!(verdict(edge(), "edge-1", "bank/edge", None).contains("shop/edge, which doesn't run"));
        assert!(verdict(edge(), "edge-1", "shop/edge", Some(("shop", "own"))).contains("doesn't run"));
        assert!(verdict(edge(), "edge-1", "eg", None).contains("doesn't run"));
        assert!(verdict(edge(), "edge-2", "shop/edge", None).contains("belongs to pod edge-1"));
    }

    #[test]
    fn token_without_pod_audience_or_service_account_is_rejected() {
        let account = "system:serviceaccount:shop:edge";
        assert!(
            verdict(review_status(account, None, AUDIENCE), "edge-1", "shop/edge", None).contains("not bound to a pod")
        );
        assert!(
            verdict(review_status(account, Some(""), AUDIENCE), "", "shop/edge", None).contains("not bound to a pod")
        );
        let elsewhere = review_status(account, Some("edge-1"), "https://kubernetes.default.svc");
        assert!(verdict(elsewhere, "edge-1", "shop/edge", None).contains("its audience is not envoy-gateway"));
        let person = review_status("eve", Some("edge-1"), AUDIENCE);
        assert!(verdict(person, "edge-1", "shop/edge", None).contains("belongs to eve"));
        let mut forged = review_status(account, Some("edge-1"), AUDIENCE);
        forged.authenticated = Some(false);
        assert!(verdict(forged, "edge-1", "shop/edge", None).contains("not valid"));
        assert!(verdict(TokenReviewStatus::default(), "edge-1", "shop/edge", None).contains("not valid"));
    }

    fn authorization_header(header: &str) -> MetadataMap {
        let mut metadata = MetadataMap::new();
        metadata.insert("authorization", header.parse().unwrap());
        metadata
    }

    #[tokio::test]
    async fn token_review_is_cached_and_a_failed_review_rejects_the_stream() {
        let review_count = Arc::new(Mutex::new(0));
        let count = Arc::clone(&review_count);
        let review = move |token: String| -> BoxedFuture<Result<Result<TokenIdentity, TokenError>, String>> {
            *count.lock().unwrap() += 1;
            Box::pin(async move {
                match token.as_str() {
                    "good" => Ok(Ok(TokenIdentity {
                        namespace: "shop".into(),
                        account: "edge".into(),
                        pod: Some("edge-1".into()),
                    })),
                    "forged" => Ok(Err(TokenError::Invalid("signature".into()))),
                    _ => Err("connection refused".to_owned()),
                }
            })
        };
        let authentication = ProxyAuthenticator::new(Arc::new(review), Arc::new(|_: &str| None));
        let node = node("edge-1", "shop/edge");
        for _ in 0..3 {
            authentication
                .check(&authorization_header("Bearer good"), &node)
                .await
                .unwrap();
        }
        assert_eq!(*review_count.lock().unwrap(), 1);
        for (header, code) in [
            ("Bearer forged", tonic::Code::Unauthenticated),
            ("Bearer other", tonic::Code::Unavailable),
            ("Basic good", tonic::Code::Unauthenticated),
            ("Bearer ", tonic::Code::Unauthenticated),
        ] {
            let status = authentication
                .check(&authorization_header(header), &node)
                .await
                .unwrap_err();
            assert_eq!(status.code(), code, "{header}: {status}");
        }
        assert!(authentication.check(&MetadataMap::new(), &node).await.is_err());
    }

    #[tokio::test]
    async fn log_batches_share_one_review_whatever_its_result() {
        let bearer = TokenIdentity {
            namespace: "shop".into(),
            account: "edge".into(),
            pod: Some("edge-1".into()),
        };
        let rejected = TokenError::Invalid("expired".into());
        for result in [Ok(Ok(bearer)), Ok(Err(rejected)), Err("connection refused".to_owned())] {
            let is_accepted = matches!(result, Ok(Ok(_)));
            let reviews = Arc::new(Mutex::new(0));
            let (respond, responds) = watch::channel(false);
            let count = Arc::clone(&reviews);
            let review = move |_: String| -> BoxedFuture<Result<Result<TokenIdentity, TokenError>, String>> {
                *count.lock().unwrap() += 1;
                let result = result.clone();
                let mut responds = responds.clone();
                Box::pin(async move { responds.wait_for(|responds| *responds).await.map(|_| result).unwrap() })
            };
            let authentication = ProxyAuthenticator::new(Arc::new(review), Arc::new(|_: &str| None));
            let token = authorization_header("token");
            let edge = node("edge-1", "shop/edge");
            let batch = || authentication.check_log(&token, &edge);
            // The proxy gives up on its first batch, and sends more while the review runs.
            assert!(futures::FutureExt::now_or_never(batch()).is_none());
            let concurrent = futures::future::join5(batch(), batch(), batch(), batch(), async { respond.send(true) });
            let (a, b, c, d, _) = concurrent.await;
            assert_eq!(
                [a, b, c, d, batch().await].map(|checked| checked.is_ok()),
                [is_accepted; 5]
            );
            assert!(
                authentication
                    .check_log(&token, &node("edge-1", "bank/vault"))
                    .await
                    .is_err()
            );
            assert_eq!(*reviews.lock().unwrap(), 1);
            // A stream doesn't wait for a cached failure to expire.
            assert_eq!(authentication.check(&token, &edge).await.is_ok(), is_accepted);
            assert_eq!(*reviews.lock().unwrap(), if is_accepted { 1 } else { 2 });
        }
    }
}
