//! Client certificates. They apply to a whole host.

use gateway_api::kubernetes::metadata::ObjectKey;

use super::reader::{Annotations, Closure};
use crate::input::Input;

const SECRET: &str = "auth-tls-secret";

/// The header in which a backend gets the client's certificate.
pub(crate) const CERTIFICATE_HEADER: &str = "ssl-client-cert";

/// The header in which a listener lists the client's chain for the rule that limits its length.
pub(crate) const CHAIN_HEADER: &str = "ssl-client-chain";

/// The most intermediate certificates that a limit can allow.
const MAX_DEPTH: u32 = 100;

#[derive(Debug)]
pub(crate) struct ClientCertificates {
    /// The Secret with the CA.
    pub(crate) secret: ObjectKey,
    /// Whether it also has a revocation list.
    pub(crate) has_crl: bool,
    /// If not, no certificate is requested, and backends are told so.
    pub(crate) is_required: bool,
    /// How many intermediate certificates a chain may have.
    pub(crate) depth: u32,
    /// Whether backends get the certificate.
    pub(crate) is_passed_on: bool,
}

pub(super) fn read(annotations: &mut Annotations<'_>, input: &Input) -> Option<ClientCertificates> {
    let Some(secret) = annotations.reference(SECRET, Closure::Hosts) else {
        annotations.ignore("auth-tls-", "it has no effect without auth-tls-secret");
        return None;
    };
    let data = input.secrets.get(&secret);
    let verification = annotations.take("auth-tls-verify-client");
    let is_required = verification != Some("off");

    let rules = &annotations.ingress.rules;
    let refusal = if data.is_some_and(|data| !data.contains_key("ca.crt")) {
        Some((SECRET, "its Secret has no ca.crt; add that"))
    } else if matches!(verification, Some("optional" | "optional_no_ca")) {
        let why = "the backend decides by ssl-client-verify, which Envoy can't set for an optional certificate; use \
                   tls.clientValidation.mode and headers.xForwardedClientCert of a ClientTrafficPolicy";
        Some(("auth-tls-verify-client", why))
    } else if is_required && (rules.is_empty() || rules.iter().any(|rule| rule.host.is_empty())) {
        Some((
            SECRET,
            "rules without a host share their listener with other hosts; give each rule a host",
        ))
    } else {
        None
    };
    if let Some((subject, why)) = refusal {
        annotations.close_scope(Closure::Hosts, subject, why);
        annotations.ignore("auth-tls-", "client certificates aren't converted");
        return None;
    }

    if annotations.take("auth-tls-match-cn").is_some() {
        let why = "Envoy doesn't match the subject; use tls.clientValidation.subjectAltNames of a ClientTrafficPolicy";
        annotations.close_scope(Closure::Hosts, "auth-tls-match-cn", why);
    }
    if is_required {
        note_differences(annotations, &secret, data.is_some());
    } else {
        annotations.ignore("auth-tls-error-page", "verification is off");
        annotations.notes.approximated(
            SECRET,
            "verification is off, and no ssl-client-* header of a client reaches the backend",
        );
    }
    Some(ClientCertificates {
        has_crl: data.is_some_and(|data| data.contains_key("ca.crl")),
        secret,
        is_required,
        depth: annotations
            .number("auth-tls-verify-depth")
            .unwrap_or(1)
            .clamp(1, MAX_DEPTH),
        is_passed_on: annotations.flag("auth-tls-pass-certificate-to-upstream", false),
    })
}

/// Notes how Envoy's verification differs from nginx's.
fn note_differences(annotations: &mut Annotations<'_>, secret: &ObjectKey, is_secret_known: bool) {
    if !is_secret_known {
        let unknown = format!(
            "Secret {secret} isn't in the input; if it has ca.crl, revoked certificates are accepted; add it, and convert again"
        );
        annotations.notes.not_converted(SECRET, &unknown);
    }
    if annotations.take("auth-tls-error-page").is_some() {
        annotations.notes.approximated(
            "auth-tls-error-page",
            "the TLS handshake fails, so the client gets no page",
        );
    }
    let handshake = "a client without a valid certificate fails in the handshake, and plain HTTP is always redirected";
    annotations.notes.approximated(SECRET, handshake);
    let depth = "the depth limits the chain that the client sends, even a root certificate in it, but not the intermediate \
                 certificates in ca.crt; a longer chain gets 403";
    annotations.notes.approximated(SECRET, depth);
}
