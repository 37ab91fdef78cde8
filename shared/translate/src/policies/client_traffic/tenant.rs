//! What a policy on a ListenerSet in another namespace can't take away from the Gateway's owner: client certificate
//! validation, restrictions of TLS, and the socket of a port that the owner's listeners use. The owner's own policy may
//! replace the Gateway's validation, with a warning.

use gateway_api::backend::tls::TlsVersion;
use gateway_api::client_traffic_policy::tls::ClientTlsSettings;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_ir::listener::client_connection::{ClientConnection, ClientTimeout};
use gateway_ir::tls::TlsConfig;

use super::connection::ConnectionSettings;

/// The reason of a setting that the Gateway's takes precedence over.
const OVERRIDDEN: &str = "OverriddenByGateway";

/// The reason of a setting that takes precedence over the Gateway's.
const OVERRIDES: &str = "OverridesGateway";

/// The path of a field below `spec`.
fn path(fields: &str) -> FieldPath {
    fields
        .rsplit('.')
        .fold(FieldPath::root(), FieldPath::within)
        .within("spec")
}

/// Keeps the client validation of `owner` in `config`, unless the tenant's is at least as strict. The tenant's
/// validation is a fault if it would reject clients that the owner's accepts, and otherwise a warning.
pub(super) fn keep_client_validation(
    listener: &str,
    owner: &TlsConfig,
    settings: Option<&ClientTlsSettings>,
    config: &mut TlsConfig,
    (faults, warnings): (&mut Vec<Diagnostic>, &mut Vec<Diagnostic>),
) {
    let is_set = settings.is_some_and(|it| it.client_validation.is_some());
    if !owner.client_validation_enabled || is_set && is_at_least_as_strict(config, owner) {
        return;
    }
    if is_set {
        let fact = format!("the Gateway's client certificate validation takes precedence on listener {listener}");
        let at = path("tls.clientValidation");
        if requires_certificate(config) && !is_at_least_as_strict(owner, config) {
            let message = format!(
                "{fact}, and accepts clients that this policy rejects; remove clientValidation, or use the Gateway's \
                 CA certificates and restrictions"
            );
            faults.push(Diagnostic::new(at, OVERRIDDEN, message));
        } else {
            warnings.push(Diagnostic::new(
                at,
                OVERRIDDEN,
                format!("{fact}; remove clientValidation"),
            ));
        }
    }
    let own = std::mem::take(config);
    *config = TlsConfig {
        ca_certificate: owner.ca_certificate.clone(),
        require_client_certificate: owner.require_client_certificate,
        client_validation_enabled: true,
        accept_untrusted: owner.accept_untrusted,
        allow_expired_certificate: owner.allow_expired_certificate,
        verify_certificate_spki: owner.verify_certificate_spki.clone(),
        verify_certificate_hash: owner.verify_certificate_hash.clone(),
        crl: owner.crl.clone(),
        match_typed_subject_alt_names: owner.match_typed_subject_alt_names.clone(),
        ..own
    };
}

/// The warning for a policy of the Gateway's owner whose validation, in `config`, is weaker than the Gateway's
/// `frontend` or has another CA.
pub(super) fn replaced_client_validation(
    listener: &str,
    frontend: &TlsConfig,
    config: &TlsConfig,
) -> Option<Diagnostic> {
    let effect = if requires_certificate(frontend) && !requires_certificate(config) {
        "accepts clients without a certificate"
    } else if !has_same_ca(frontend, config) {
        "trusts other CA certificates"
    } else if !is_at_least_as_strict(config, frontend) {
        "accepts certificates that the Gateway rejects"
    } else {
        return None;
    };
    let message = format!(
        "clientValidation replaces the Gateway's spec.tls.frontend on listener {listener}, and {effect}; remove one of \
         the two, or give both the same mode and CA certificates"
    );
    Some(Diagnostic::new(path("tls.clientValidation"), OVERRIDES, message))
}

fn has_same_ca(one: &TlsConfig, other: &TlsConfig) -> bool {
    let ca = |tls: &TlsConfig| {
        tls.ca_certificate
            .as_ref()
            .map(|ca| (ca.certificate.as_slice().trim_ascii().to_vec(), ca.sds.clone()))
    };
    ca(one) == ca(other)
}

const fn has_pins(tls: &TlsConfig) -> bool {
    !tls.verify_certificate_spki.is_empty() || !tls.verify_certificate_hash.is_empty()
}

/// Whether Envoy rejects clients without a certificate.
const fn requires_certificate(tls: &TlsConfig) -> bool {
    tls.require_client_certificate
        || !tls.accept_untrusted && (has_pins(tls) || !tls.match_typed_subject_alt_names.is_empty())
}

/// Whether `one` rejects every client that `other` rejects.
fn is_at_least_as_strict(one: &TlsConfig, other: &TlsConfig) -> bool {
    if requires_certificate(other) && !requires_certificate(one) {
        return false;
    }
    if other.accept_untrusted {
        return true;
    }
    let crl = |tls: &TlsConfig| {
        tls.crl
            .as_ref()
            .map(|crl| (crl.data.clone(), crl.only_verify_leaf_certificate))
    };
    let names = &one.match_typed_subject_alt_names;
    let allowed = &other.match_typed_subject_alt_names;
    let pins_are_among = has_pins(one)
        && is_subset(&one.verify_certificate_spki, &other.verify_certificate_spki)
        && is_subset(&one.verify_certificate_hash, &other.verify_certificate_hash);
    !one.accept_untrusted
        && has_same_ca(one, other)
        && (other.allow_expired_certificate || !one.allow_expired_certificate)
        && (other.crl.is_none() || crl(one) == crl(other))
        && (allowed.is_empty() || !names.is_empty() && is_subset(names, allowed))
        && (!has_pins(other) || pins_are_among)
}

fn is_subset<T: PartialEq>(some: &[T], all: &[T]) -> bool {
    some.iter().all(|it| all.contains(it))
}

/// Keeps the minimum version, ciphers, curves and signature algorithms that the owner's policy sets. The tenant's may
/// restrict them further.
pub(super) fn keep_tls_restrictions(
    listener: &str,
    owner: &ClientTlsSettings,
    settings: Option<&ClientTlsSettings>,
    config: &mut TlsConfig,
    warnings: &mut Vec<Diagnostic>,
) {
    let mut warn = |field: &str| {
        let message = format!(
            "the stricter value of the Gateway's ClientTrafficPolicy takes precedence on listener {listener}; remove {field}"
        );
        warnings.push(Diagnostic::new(path(&format!("tls.{field}")), OVERRIDDEN, message));
    };
    let lowest = |version: &Option<TlsVersion>| {
        version
            .clone()
            .filter(|it| *it != TlsVersion::Auto)
            .unwrap_or(TlsVersion::V1_2)
    };
    let floor = lowest(&owner.min_version);
    if owner.min_version.is_some() && lowest(&config.min_version) < floor {
        if settings.is_some_and(|it| it.min_version.is_some()) {
            warn("minVersion");
        }
        if config
            .max_version
            .as_ref()
            .is_some_and(|max| *max != TlsVersion::Auto && *max < floor)
        {
            warn("maxVersion");
            config.max_version = Some(floor.clone());
        }
        config.min_version = Some(floor);
    }
    for (field, allowed, own) in [
        ("ciphers", &owner.ciphers, &mut config.ciphers),
        ("ecdhCurves", &owner.ecdh_curves, &mut config.ecdh_curves),
        (
            "signatureAlgorithms",
            &owner.signature_algorithms,
            &mut config.signature_algorithms,
        ),
    ] {
        if allowed.is_empty() || !own.is_empty() && is_subset(own, allowed) {
            continue;
        }
        if !own.is_empty() {
            warn(field);
        }
        own.clone_from(allowed);
    }
}

/// Removes the settings from `own` that Envoy would also apply to the owner's listener `other` on the same port.
/// Values that the Gateway's policy has too, in `owner`, stay.
pub(super) fn keep_socket(
    other: &str,
    owner: &ConnectionSettings,
    own: &mut ConnectionSettings,
    warnings: &mut Vec<Diagnostic>,
) {
    /// Clears `own` if it is set to another value than `owner`, and returns whether it did.
    fn clear<T: PartialEq>(own: Option<&mut Option<T>>, owner: Option<&T>) -> bool {
        own.is_some_and(|own| own.take_if(|own| Some(&*own) != owner).is_some())
    }
    let connection: Option<&ClientConnection> = owner.connection.as_ref();
    let timeout = owner.timeout.as_ref().and_then(|it: &ClientTimeout| it.tcp.as_ref());
    let cleared = [
        (
            "proxyProtocol",
            clear(Some(&mut own.proxy_protocol), owner.proxy_protocol.as_ref()),
        ),
        (
            "tcpKeepalive",
            clear(Some(&mut own.keepalive), owner.keepalive.as_ref()),
        ),
        (
            "connection.bufferLimit",
            clear(
                own.connection.as_mut().map(|it| &mut it.buffer_limit),
                connection.and_then(|it| it.buffer_limit.as_ref()),
            ),
        ),
        (
            "connection.maxAcceptPerSocketEvent",
            clear(
                // An API server fills in the default, 1.
                own.connection
                    .as_mut()
                    .map(|it| &mut it.max_accept_per_socket_event)
                    .filter(|it| **it != Some(1)),
                connection.and_then(|it| it.max_accept_per_socket_event.as_ref()),
            ),
        ),
        (
            "timeout.tcp.connectionInspectionTimeout",
            clear(
                own.timeout
                    .as_mut()
                    .and_then(|it| it.tcp.as_mut())
                    .map(|it| &mut it.connection_inspection_timeout),
                timeout.and_then(|it| it.connection_inspection_timeout.as_ref()),
            ),
        ),
    ];
    for (field, _) in cleared.into_iter().filter(|(_, is_cleared)| *is_cleared) {
        let message = format!(
            "{field} is ignored, because it would also apply to the Gateway's listener {other} on the same port; \
             remove it, or move the listener to its own port"
        );
        warnings.push(Diagnostic::new(path(field), OVERRIDDEN, message));
    }
}
