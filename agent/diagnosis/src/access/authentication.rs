//! Authenticates callers the way the API server does: by client certificate, whose key never leaves its owner, or by
//! bearer token, checked with a TokenReview.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gateway_agent_support::cluster::replicas::SERVICE_ACCOUNT_TOKEN_PATH;
use gateway_agent_support::cluster::requests::{SERVICE_ACCOUNT_PREFIX, review_token};
use gateway_agent_support::serving::connection;
use k8s_openapi::api::authentication::v1::{TokenReviewStatus, UserInfo};
use kube::Client;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tonic::metadata::MetadataMap;
use tonic::{Extensions, Status};
use x509_parser::prelude::{FromDer as _, X509Certificate};

use super::authorization::{Authorizer, RbacPermission};
use super::caller::Caller;

/// How long a TokenReview result is cached.
const CACHE_TTL: Duration = Duration::from_secs(10);

/// The maximum number of cached results. When the cache is full, other tokens are reviewed on every request.
const CACHE_CAPACITY: usize = 1024;

/// The group of all authenticated users.
const AUTHENTICATED: &str = "system:authenticated";

/// The group of anonymous users.
const UNAUTHENTICATED: &str = "system:unauthenticated";

/// The API server's header for the user to impersonate.
const IMPERSONATE_USER: &str = "impersonate-user";

/// Its header for each of that user's groups.
const IMPERSONATE_GROUP: &str = "impersonate-group";

/// Authenticates callers.
#[derive(Clone)]
pub struct Authenticator {
    client: Client,
    cached: Arc<Mutex<HashMap<String, (Instant, Caller)>>>,
}

impl std::fmt::Debug for Authenticator {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Authenticator").finish_non_exhaustive()
    }
}

impl Authenticator {
    /// Reviews tokens with the API server of `client`.
    pub fn new(client: Client) -> Self {
        Self {
            client,
            cached: Arc::default(),
        }
    }

    /// The user who sent a request, or the user they impersonate.
    ///
    /// # Errors
    /// `UNAUTHENTICATED` without valid credentials, `PERMISSION_DENIED` when the impersonation isn't allowed.
    pub async fn identify(
        &self,
        metadata: &MetadataMap,
        extensions: &Extensions,
        authorizer: &Authorizer,
    ) -> Result<Caller, Status> {
        let certificate = connection::peer(extensions).and_then(|peer| peer.certificate.as_ref());
        let caller = match (certificate, token(metadata)) {
            (Some(certificate), _) => by_certificate(certificate).map_err(Status::unauthenticated)?,
            (None, Some(token)) => self.by_token(token).await?,
            (None, None) => {
                return Err(Status::unauthenticated(
                    "not authenticated: the request has neither a client certificate for this cluster nor a token",
                ));
            }
        };
        let Some((impersonated, needed)) = impersonation(metadata)? else {
            return Ok(caller);
        };
        for permission in needed {
            if !authorizer.is_allowed(&caller, &permission).await? {
                return Err(Status::permission_denied(format!(
                    "{} is not allowed to {permission}",
                    caller.user
                )));
            }
        }
        Ok(impersonated)
    }

    async fn by_token(&self, token: &str) -> Result<Caller, Status> {
        if let Some(caller) = self.cached(token) {
            return Ok(caller);
        }
        let status = review_token(self.client.clone(), token.to_owned(), None)
            .await
            .map_err(|why| {
                Status::unavailable(format!(
                    "can't verify your token: the TokenReview request to the API server failed: {why}"
                ))
            })?;
        let caller = caller_from_review(status).map_err(Status::unauthenticated)?;
        let mut cache = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        cache.retain(|_, (at, _)| at.elapsed() < CACHE_TTL);
        if cache.len() < CACHE_CAPACITY {
            cache.insert(token.to_owned(), (Instant::now(), caller.clone()));
        }
        Ok(caller)
    }

    /// The agent's own identity; `None` if it has no service account token.
    ///
    /// # Errors
    /// `UNAVAILABLE` when the token can't be read or verified.
    pub async fn own_identity(&self) -> Result<Option<Caller>, Status> {
        let unavailable =
            |why: &str| Status::unavailable(format!("the agent can't verify its own service account token: {why}"));
        let token = match tokio::fs::read_to_string(SERVICE_ACCOUNT_TOKEN_PATH).await {
            Ok(token) => token,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(None),
            Err(error) => return Err(unavailable(&error.to_string())),
        };
        match self.by_token(token.trim()).await {
            Ok(caller) => Ok(Some(caller)),
            Err(status) => Err(unavailable(status.message())),
        }
    }

    fn cached(&self, token: &str) -> Option<Caller> {
        let cache = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        let (at, caller) = cache.get(token)?;
        (at.elapsed() < CACHE_TTL).then(|| caller.clone())
    }
}

/// The user that a TokenReview returned.
fn caller_from_review(status: Option<TokenReviewStatus>) -> Result<Caller, String> {
    let TokenReviewStatus {
        authenticated,
        error,
        user,
        audiences: _,
    } = status.unwrap_or_default();
    if let Some(error) = error.filter(|error| !error.is_empty()) {
        return Err(format!("the API server rejected your token: {error}"));
    }
    let UserInfo {
        username,
        uid,
        groups,
        extra,
    } = user.unwrap_or_default();
    let username = username.unwrap_or_default();
    if authenticated != Some(true) || username.is_empty() {
        return Err("the API server rejected your token".to_owned());
    }
    Ok(Caller {
        user: username,
        uid: uid.unwrap_or_default(),
        groups: groups.unwrap_or_default(),
        extra: extra.unwrap_or_default().into_iter().collect(),
    })
}

/// The user of a client certificate, as the API server reads it: the common name is the user, organizations are groups.
fn by_certificate(certificate: &CertificateDer<'_>) -> Result<Caller, String> {
    let (_, parsed) = X509Certificate::from_der(certificate)
        .map_err(|error| format!("can't parse your client certificate: {error}"))?;
    let subject = parsed.subject();
    // An attribute that isn't text counts as absent, so it names no user and grants no group.
    let user = subject
        .iter_common_name()
        .next()
        .and_then(|name| name.as_str().ok())
        .unwrap_or_default();
    if user.is_empty() {
        return Err("your client certificate has no user name: its subject has no common name (CN)".to_owned());
    }
    let organizations = subject.iter_organization().filter_map(|name| name.as_str().ok());
    let groups = organizations.chain([AUTHENTICATED]).map(str::to_owned);
    Ok(Caller {
        user: user.to_owned(),
        groups: groups.collect(),
        ..Caller::default()
    })
}

/// The token of a request.
fn token(metadata: &MetadataMap) -> Option<&str> {
    let (scheme, token) = metadata.get("authorization")?.to_str().ok()?.split_once(' ')?;
    let token = token.trim();
    if !scheme.eq_ignore_ascii_case("bearer") || token.is_empty() {
        return None;
    }
    Some(token)
}

/// The user that a caller impersonates, and the permissions that requires. Follows the API server's rules for `kubectl
/// --as`.
fn impersonation(metadata: &MetadataMap) -> Result<Option<(Caller, Vec<RbacPermission>)>, Status> {
    let mut groups = header_values(metadata, IMPERSONATE_GROUP)?;
    let Some(user) = header_values(metadata, IMPERSONATE_USER)?.into_iter().next() else {
        if groups.is_empty() {
            return Ok(None);
        }
        return Err(Status::invalid_argument(
            "impersonating a group requires a user to impersonate",
        ));
    };

    let mut needed = Vec::new();
    match service_account(&user) {
        Some((namespace, name)) => needed.push(impersonate_permission("serviceaccounts", namespace, name)),
        None => needed.push(impersonate_permission("users", "", &user)),
    }
    for group in &groups {
        needed.push(impersonate_permission("groups", "", group));
    }

    add_implied_groups(&user, &mut groups);
    let caller = Caller {
        user,
        groups,
        ..Caller::default()
    };
    Ok(Some((caller, needed)))
}

/// All values of an impersonation header.
fn header_values(metadata: &MetadataMap, header: &str) -> Result<Vec<String>, Status> {
    let mut values = Vec::new();
    for value in metadata.get_all(header).iter() {
        let Ok(value) = value.to_str() else {
            return Err(Status::invalid_argument(
                "the user or group to impersonate is not valid text",
            ));
        };
        values.push(value.to_owned());
    }
    Ok(values)
}

/// The namespace and the name of `user`, if that is a service account.
fn service_account(user: &str) -> Option<(&str, &str)> {
    user.strip_prefix(SERVICE_ACCOUNT_PREFIX)?.split_once(':')
}

fn impersonate_permission(resource: &'static str, namespace: &str, name: &str) -> RbacPermission {
    RbacPermission {
        verb: "impersonate",
        group: "".into(),
        resource: resource.into(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
    }
}

/// Adds the groups that the API server gives an impersonated `user` without being asked.
fn add_implied_groups(user: &str, groups: &mut Vec<String>) {
    if groups.is_empty()
        && let Some((namespace, _)) = service_account(user)
    {
        groups.push("system:serviceaccounts".to_owned());
        groups.push(format!("system:serviceaccounts:{namespace}"));
    }
    let has_authentication_group = groups
        .iter()
        .any(|group| group == AUTHENTICATED || group == UNAUTHENTICATED);
    if user != "system:anonymous" && !has_authentication_group {
        groups.push(AUTHENTICATED.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, DistinguishedName, DnType, KeyPair};

    use super::*;

    fn certificate(parts: &[(DnType, &str)]) -> CertificateDer<'static> {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        for (kind, value) in parts {
            params.distinguished_name.push(kind.clone(), *value);
        }
        params
            .self_signed(&KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
            .unwrap()
            .der()
            .clone()
    }

    #[test]
    fn client_certificate_subject_gives_user_and_groups() {
        let admin = certificate(&[
            (DnType::OrganizationName, "system:masters"),
            (DnType::CommonName, "kubernetes-admin"),
        ]);
        let caller = by_certificate(&admin).unwrap();
        assert_eq!(caller.user, "kubernetes-admin");
        assert_eq!(caller.groups, ["system:masters", AUTHENTICATED]);
        assert!(
            by_certificate(&certificate(&[(DnType::OrganizationName, "o")]))
                .unwrap_err()
                .contains("no common name")
        );
    }

    #[test]
    fn token_is_accepted_only_if_review_is_authenticated_without_error() {
        let known = UserInfo {
            username: Some("eve".into()),
            ..UserInfo::default()
        };
        let status = |authenticated, error: Option<&str>| {
            let error = error.map(str::to_owned);
            Some(TokenReviewStatus {
                authenticated,
                error,
                user: Some(known.clone()),
                audiences: None,
            })
        };
        assert_eq!(caller_from_review(status(Some(true), None)).unwrap().user, "eve");
        assert!(caller_from_review(status(Some(false), None)).is_err());
        assert!(caller_from_review(status(None, None)).is_err());
        assert!(
            caller_from_review(status(Some(true), Some("expired")))
                .unwrap_err()
                .contains("expired")
        );
        assert!(caller_from_review(None).is_err());
    }

    fn metadata(headers: &[(&'static str, &str)]) -> MetadataMap {
        let mut metadata = MetadataMap::new();
        for (name, value) in headers {
            metadata.append(*name, value.parse().unwrap());
        }
        metadata
    }

    #[test]
    fn impersonation_needs_permission_for_the_user_and_each_group() {
        assert_eq!(impersonation(&metadata(&[])).unwrap(), None);
        let (caller, needed) = impersonation(&metadata(&[
            ("impersonate-user", "eve"),
            ("impersonate-group", "shop"),
            ("impersonate-group", "bank"),
        ]))
        .unwrap()
        .unwrap();
        assert_eq!((caller.user.as_str(), caller.groups.len()), ("eve", 3));
        let permissions: Vec<String> = needed
            .iter()
            .map(|permission| format!("{} {}", permission.resource, permission.name))
            .collect();
        assert_eq!(permissions, ["users eve", "groups shop", "groups bank"]);
        let (account, needed) = impersonation(&metadata(&[(
            "impersonate-user",
            "system:serviceaccount:shop:deployer",
        )]))
        .unwrap()
        .unwrap();
        assert!(account.groups.contains(&"system:serviceaccounts:shop".to_owned()));
        assert_eq!(
            (&*needed[0].resource, needed[0].namespace.as_str()),
            ("serviceaccounts", "shop")
        );
        assert!(impersonation(&metadata(&[("impersonate-group", "system:masters")])).is_err());
    }

    #[test]
    fn only_a_non_empty_bearer_token_is_read_from_the_authorization_header() {
        for (header, expected) in [
            ("Bearer abc", Some("abc")),
            ("bearer  abc ", Some("abc")),
            ("Bearer  ", None),
            ("Basic abc", None),
        ] {
            assert_eq!(token(&metadata(&[("authorization", header)])), expected, "{header:?}");
        }
        assert_eq!(token(&metadata(&[])), None);
    }
}
