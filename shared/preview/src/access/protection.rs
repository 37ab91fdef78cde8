//! What protects the requests of a match, and what they lose if another match gets them.

use std::fmt;

use gateway_api::raw_object::RawKind;
use gateway_ir::destination::DestinationSetting;
use gateway_ir::protection::{ProtectionKind, ProtectionRole, ProtectionStrength, client_validation};
use gateway_ir::route::http::HttpRoute;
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
    /// Another one, such as CSRF protection, a rate limit or an extension.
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
            Self::Other => "a security filter, rate limit or extension",
        })
    }
}

impl Protection {
    /// How a change names `kind`.
    const fn from_kind(kind: ProtectionKind) -> Self {
        match (kind, kind.role()) {
            (ProtectionKind::ClientValidation, _) => Self::ClientCertificate,
            (_, ProtectionRole::Authentication) => Self::Authentication,
            (_, ProtectionRole::Authorization | ProtectionRole::ExternalAuthorization) => Self::Authorization,
            (_, ProtectionRole::BackendIdentity) => Self::BackendTls,
            (_, ProtectionRole::Origin | ProtectionRole::Extension | ProtectionRole::Limit) => Self::Other,
        }
    }
}

/// `found`, each once and in the order of the variants.
fn in_order(mut found: Vec<Protection>) -> Vec<Protection> {
    found.sort_by_key(|protection| *protection as u8);
    found.dedup();
    found
}

/// The strength of `kind` for the requests or connections of `served`.
fn strength(kind: ProtectionKind, served: &ServedMatch<'_>) -> Option<ProtectionStrength> {
    match kind {
        ProtectionKind::ClientValidation => client_validation(served.terminated_tls()),
        ProtectionKind::Authorization => served.authorization().map(ProtectionStrength::of_authorization),
        _ => kind.on_route(served.http()?),
    }
}

/// What a client needs for `served`.
pub(super) fn required(served: &ServedMatch<'_>) -> Vec<Protection> {
    let mut required = Vec::new();
    if served.has_tls() {
        required.push(Protection::Tls);
    }
    for &kind in ProtectionKind::ALL.iter().filter(|kind| kind.role().restricts_access()) {
        let least = match kind {
            // Anyone can make a certificate that isn't verified.
            ProtectionKind::ClientValidation => ProtectionStrength::Strict,
            ProtectionKind::Authorization => ProtectionStrength::Optional,
            _ => ProtectionStrength::Lenient,
        };
        if strength(kind, served) >= Some(least) {
            required.push(Protection::from_kind(kind));
        }
    }
    in_order(required)
}

/// What a request has to pass at `old`, and not at `new`, on its way to a backend.
pub(super) fn lost(old: &ServedMatch<'_>, new: &ServedMatch<'_>) -> Vec<Protection> {
    if !new.forwards() {
        return Vec::new();
    }
    let replaces_policy = !old.security_policies().is_subset(&new.security_policies());

    let mut lost = Vec::new();
    for &kind in ProtectionKind::ALL {
        let Some(before) = strength(kind, old).filter(|before| before.can_refuse()) else {
            continue;
        };
        if strength(kind, new) < Some(before) || may_allow_more(kind, old, new, replaces_policy) {
            lost.push(Protection::from_kind(kind));
        }
    }

    if (old.has_tls() || redirects_to_https(old)) && !new.has_tls() {
        lost.push(Protection::Tls);
    }
    // A match that fails closed has no settings that show what its policy requires.
    if (old.fails() && replaces_policy) || trusts_other_addresses(old, new) {
        lost.push(Protection::Authorization);
    }
    if loses_backend_tls(old, new) {
        lost.push(Protection::BackendTls);
    }
    if has_extensions(old) && !has_extensions(new) {
        lost.push(Protection::Other);
    }
    in_order(lost)
}

/// Whether `kind` has other settings from another policy. An edit of the same policy is taken as a correction.
fn may_allow_more(kind: ProtectionKind, old: &ServedMatch<'_>, new: &ServedMatch<'_>, replaces_policy: bool) -> bool {
    let (Some(old_route), Some(new_route)) = (old.http(), new.http()) else {
        return kind == ProtectionKind::Authorization && replaces_policy && old.authorization() != new.authorization();
    };
    let is_from_other_policy = if kind == ProtectionKind::ForwardAuth {
        old_route.forward_auth().map(|script| &script.name) != new_route.forward_auth().map(|script| &script.name)
    } else {
        replaces_policy && kind.policy() == Some(RawKind::SecurityPolicy) && kind.role().restricts_access()
    };
    is_from_other_policy && !kind.is_alike(old_route, new_route)
}

fn redirects_to_https(served: &ServedMatch<'_>) -> bool {
    let redirect = served.http().and_then(|route| route.redirect.as_ref());
    redirect.is_some_and(|redirect| redirect.scheme.as_deref() == Some("https"))
}

fn has_extensions(served: &ServedMatch<'_>) -> bool {
    served.http().is_some_and(HttpRoute::has_extensions)
}

/// Whether rules check the client's address, and a header that wasn't trusted before now determines it.
fn trusts_other_addresses(old: &ServedMatch<'_>, new: &ServedMatch<'_>) -> bool {
    let (Some(old_listener), Some(new_listener)) = (old.http_listener, new.http_listener) else {
        return false;
    };
    let Some(authorization) = old.authorization() else {
        return false;
    };
    let checks_addresses = authorization.uses_client_ip_geo_locations()
        || authorization
            .rules
            .iter()
            .any(|rule| !rule.principal.client_cidrs.is_empty());
    let detection = &new_listener.client_ip_detection;
    checks_addresses && detection.is_some() && *detection != old_listener.client_ip_detection
}

/// Whether a backend whose certificate is verified at `old` is reached without that at `new`.
fn loses_backend_tls(old: &ServedMatch<'_>, new: &ServedMatch<'_>) -> bool {
    let verified_before: Vec<_> = old
        .backends()
        .into_iter()
        .filter(|backend| verifies_tls(backend))
        .filter_map(|backend| backend.metadata.as_deref())
        .collect();
    new.backends()
        .into_iter()
        .filter(|backend| !backend.invalid && !verifies_tls(backend))
        .filter_map(|backend| backend.metadata.as_deref())
        .any(|object| verified_before.contains(&object))
}

fn verifies_tls(backend: &DestinationSetting) -> bool {
    backend.tls.as_ref().is_some_and(|tls| !tls.insecure_skip_verify)
}
