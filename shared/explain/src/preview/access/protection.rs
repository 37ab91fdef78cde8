//! What protects the requests of a match, and what they lose if another match gets them.

use std::fmt;

use gateway_ir::protection::CertificateRequirement;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::SecurityFeatures;
use serde::{Deserialize, Serialize};

use super::served::ServedMatch;

/// Something that a request has to pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Protection {
    /// TLS from the client.
    Tls,
    /// A TLS client certificate.
    ClientCertificate,
    /// JWT, OIDC, basic auth or an API key.
    Authentication,
    /// Authorization rules or external authorization.
    Authorization,
    /// TLS to the backend.
    BackendTls,
    /// Another one, such as CSRF protection or an extension.
    #[serde(other)]
    Other,
}

impl fmt::Display for Protection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Tls => "TLS",
            Self::ClientCertificate => "client certificate validation",
            Self::Authentication => "authentication",
            Self::Authorization => "authorization",
            Self::BackendTls => "backend TLS",
            Self::Other => "a security filter or extension",
        })
    }
}

/// What a client needs for `served`.
pub(super) fn required(served: &ServedMatch<'_>) -> Vec<Protection> {
    let asks_a_service = served.security().is_some_and(|it| it.ext_auth.is_some()) || has_auth_filter(served);
    present([
        (Protection::Tls, served.has_tls()),
        (
            Protection::ClientCertificate,
            certificate_requirement(served) == CertificateRequirement::Verified,
        ),
        (
            Protection::Authentication,
            served.security().is_some_and(SecurityFeatures::authenticates),
        ),
        (
            Protection::Authorization,
            served.authorization().is_some() || asks_a_service,
        ),
    ])
}

/// What a request has to pass at `old`, and not at `new`, on its way to a backend.
pub(super) fn lost(old: &ServedMatch<'_>, new: &ServedMatch<'_>) -> Vec<Protection> {
    if !new.forwards() {
        return Vec::new();
    }
    let none = SecurityFeatures::default();
    let was = old.security().unwrap_or(&none);
    let is = new.security().unwrap_or(&none);
    // A policy may be corrected. Other settings from another policy may allow more.
    let is_replaced = !old.security_policies().is_subset(&new.security_policies());
    let loses_authentication = is_dropped(was.jwt.as_ref(), is.jwt.as_ref(), is_replaced)
        || (was.requires_token() && !is.requires_token())
        || is_dropped(was.oidc.as_ref(), is.oidc.as_ref(), is_replaced)
        || is_dropped(was.basic_auth.as_ref(), is.basic_auth.as_ref(), is_replaced)
        || is_dropped(was.api_key_auth.as_ref(), is.api_key_auth.as_ref(), is_replaced);
    let loses_authorization = is_dropped(old.authorization(), new.authorization(), is_replaced)
        || is_dropped(was.ext_auth.as_ref(), is.ext_auth.as_ref(), is_replaced)
        || (has_auth_filter(old) && !has_auth_filter(new))
        || (old.fails() && is_replaced)
        || trusts_other_addresses(old, new);
    let redirect = old.http().and_then(|route| route.redirect.as_ref());
    let had_tls = old.has_tls() || redirect.is_some_and(|it| it.scheme.as_deref() == Some("https"));
    let has_extensions = |served: &ServedMatch<'_>| served.http().is_some_and(HttpRoute::has_extensions);
    present([
        (Protection::Tls, had_tls && !new.has_tls()),
        (
            Protection::ClientCertificate,
            certificate_requirement(new) < certificate_requirement(old),
        ),
        (Protection::Authentication, loses_authentication),
        (Protection::Authorization, loses_authorization),
        (Protection::BackendTls, loses_backend_tls(old, new)),
        (
            Protection::Other,
            (was.csrf.is_some() && is.csrf.is_none()) || (has_extensions(old) && !has_extensions(new)),
        ),
    ])
}

fn present<const N: usize>(all: [(Protection, bool); N]) -> Vec<Protection> {
    all.into_iter()
        .filter(|(_, is_present)| *is_present)
        .map(|(protection, _)| protection)
        .collect()
}

fn is_dropped<T: PartialEq>(old: Option<&T>, new: Option<&T>, is_replaced: bool) -> bool {
    old.is_some() && (new.is_none() || (is_replaced && old != new))
}

fn certificate_requirement(served: &ServedMatch<'_>) -> CertificateRequirement {
    CertificateRequirement::of(served.terminated_tls())
}

fn has_auth_filter(served: &ServedMatch<'_>) -> bool {
    served.http().is_some_and(HttpRoute::has_auth_filter)
}

/// Whether rules check the client's address, and a header that wasn't trusted before now determines it.
fn trusts_other_addresses(old: &ServedMatch<'_>, new: &ServedMatch<'_>) -> bool {
    let (Some(was), Some(is), Some(authorization)) = (old.http_listener, new.http_listener, old.authorization()) else {
        return false;
    };
    let checks_addresses = authorization.uses_client_ip_geo_locations()
        || authorization
            .rules
            .iter()
            .any(|rule| !rule.principal.client_cidrs.is_empty());
    checks_addresses && is.client_ip_detection.is_some() && is.client_ip_detection != was.client_ip_detection
}

fn loses_backend_tls(old: &ServedMatch<'_>, new: &ServedMatch<'_>) -> bool {
    let verified = old
        .backends()
        .into_iter()
        .filter(|it| it.tls.as_ref().is_some_and(|tls| !tls.insecure_skip_verify));
    let verified: Vec<_> = verified.filter_map(|it| it.metadata.as_deref()).collect();
    let open = new
        .backends()
        .into_iter()
        .filter(|it| it.tls.as_ref().is_none_or(|tls| tls.insecure_skip_verify));
    open.filter(|it| !it.invalid)
        .filter_map(|it| it.metadata.as_deref())
        .any(|it| verified.contains(&it))
}
