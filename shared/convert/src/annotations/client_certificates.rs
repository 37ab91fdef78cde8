//! Client certificates. They apply to a whole host.

use gateway_api::kubernetes::metadata::ObjectKey;

use super::reader::{Annotations, Closure};
use crate::input::Input;

#[derive(Debug)]
pub(crate) struct ClientCertificates {
    /// The Secret with the CA.
    pub(crate) secret: ObjectKey,
    /// Whether it also has a revocation list.
    pub(crate) has_crl: bool,
}

pub(super) fn read(annotations: &mut Annotations<'_>, input: &Input) -> Option<ClientCertificates> {
    let Some(secret) = annotations.secret("auth-tls-secret", Closure::Hosts) else {
        annotations.ignore("auth-tls-", "it has no effect without auth-tls-secret");
        return None;
    };
    match annotations.take("auth-tls-verify-client") {
        Some("off") => {
            annotations.notes.not_needed("auth-tls-secret", "verification is off");
            annotations.ignore("auth-tls-", "verification is off");
            return None;
        }
        Some("optional" | "optional_no_ca") => {
            let why = "the backend decides by the ssl-client-* headers, which Envoy doesn't set; use tls.clientValidation.mode \
                       and headers.xForwardedClientCert of a ClientTrafficPolicy, and make the backend read that header";
            annotations.close_scope(Closure::Hosts, "auth-tls-verify-client", why);
            annotations.ignore("auth-tls-", "auth-tls-verify-client isn't converted");
            return None;
        }
        _ => {}
    }

    let rules = &annotations.ingress.rules;
    if rules.is_empty() || rules.iter().any(|rule| rule.host.is_empty()) {
        let why = "rules without a host share their listener with other hosts; give each rule a host";
        annotations.close_scope(Closure::Hosts, "auth-tls-secret", why);
        annotations.ignore("auth-tls-", "auth-tls-secret isn't converted");
        return None;
    }

    note_differences(annotations);
    let data = input.secrets.get(&secret);
    if data.is_none() {
        let unknown = format!("Secret {secret} isn't in the input; if it has ca.crl, add it and convert again");
        annotations.notes.approximated("auth-tls-secret", &unknown);
    }
    Some(ClientCertificates {
        has_crl: data.is_some_and(|data| data.contains_key("ca.crl")),
        secret,
    })
}

/// Notes how Envoy's verification differs from nginx's. A check of the subject closes the hosts.
fn note_differences(annotations: &mut Annotations<'_>) {
    if annotations.take("auth-tls-match-cn").is_some() {
        let why = "Envoy doesn't match the subject; use tls.clientValidation.subjectAltNames of a ClientTrafficPolicy";
        annotations.close_scope(Closure::Hosts, "auth-tls-match-cn", why);
    }
    if annotations.flag("auth-tls-pass-certificate-to-upstream", false) {
        let closest = "headers.xForwardedClientCert of a ClientTrafficPolicy sends it in another header";
        annotations
            .notes
            .not_converted("auth-tls-pass-certificate-to-upstream", closest);
    }
    for (name, difference) in [
        (
            "auth-tls-error-page",
            "the TLS handshake fails, so the client gets no page",
        ),
        ("auth-tls-verify-depth", "Envoy accepts a chain of any length to the CA"),
    ] {
        if annotations.take(name).is_some() {
            annotations.notes.approximated(name, difference);
        }
    }
    let difference = "a client without a valid certificate fails in the handshake, plain HTTP is always redirected, and the \
                      backend gets no ssl-client-* headers";
    annotations.notes.approximated("auth-tls-secret", difference);
}
