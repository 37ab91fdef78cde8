//! The client certificate that proxies present to backends: the Gateway's, the EnvoyProxy's, or a Backend's own.

use std::sync::Arc;

use gateway_api::backend::tls::{AlpnProtocol, BackendTlsConfig};
use gateway_api::config::Config;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::references::SecretObjectReference;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::kubernetes::secret::Secret;
use gateway_api::names::PROXY_SECRET;
use gateway_ir::serialization::bytes::{Bytes, PrivateBytes};
use gateway_ir::tls::{TlsCertificate, TlsConfig};

use crate::backends::Referrer;
use crate::engine::view::TrackedResources;
use crate::fleets::envoy_proxy::INVALID_PARAMETERS;
use crate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};
use crate::secrets::certificates;
use crate::secrets::sds::{self, SDS_SECRET_TYPE};

const INVALID_CLIENT_CERTIFICATE_REF: &str = "InvalidClientCertificateRef";

/// Why an EnvoyProxy's backend client certificate can't be used, worded to follow the EnvoyProxy's name. This makes TLS
/// backends unreachable and affects nothing else.
pub fn fault_of_proxy<'a>(
    proxy: &EnvoyProxy,
    config: &Config,
    secret: impl FnOnce(&ObjectKey) -> Option<&'a Arc<Secret>>,
) -> Option<Diagnostic> {
    let reference = proxy.spec.backend_tls.as_ref()?.client_certificate_ref.as_ref()?;
    let fault = referenced(&proxy.key(), reference, config, secret).err()?;
    let path = FieldPath::field("clientCertificateRef")
        .within("backendTLS")
        .within("spec");
    Some(Diagnostic::new(path, INVALID_PARAMETERS, fault))
}

/// The TLS settings shared by all backends of a Gateway: `EnvoyProxy.spec.backendTLS`, whose client certificate
/// `Gateway.spec.tls.backend.clientCertificateRef` replaces.
///
/// # Errors
/// The EnvoyProxy's certificate is missing. (A missing Gateway certificate is reported on the Gateway.)
pub fn gateway_backend_tls(view: &TrackedResources<'_>, referrer: &Referrer<'_>) -> Result<TlsConfig, String> {
    let mut tls = TlsConfig::default();
    let mut of_proxy = None;
    if let Some(proxy) = referrer.envoy_proxy
        && let Some(settings) = &proxy.spec.backend_tls
    {
        tls = proxy_parameters(settings);
        of_proxy = settings
            .client_certificate_ref
            .as_ref()
            .map(|reference| (proxy, reference));
    }

    match referrer.gateway.and_then(|gateway| of_gateway(view, gateway)) {
        Some(Ok(certificate)) => tls.client_certificates.push(certificate),
        // Backends must not take the proxy for another client.
        Some(Err(_)) => {}
        None => {
            if let Some((proxy, reference)) = of_proxy {
                tls.client_certificates
                    .push(referenced_by(view, &proxy.key(), reference)?);
            }
        }
    }
    Ok(tls)
}

/// Why `spec.tls.backend.clientCertificateRef` of a Gateway can't be used.
#[derive(Clone, Debug, PartialEq)]
pub struct UnusableCertificate {
    /// The Secret that it names.
    pub secret: ObjectKey,
    /// The fault, with the reason of the Gateway's condition `ResolvedRefs`.
    pub fault: Diagnostic,
}

/// The client certificate that a Gateway refers to; `None` if it refers to none.
pub fn of_gateway(
    view: &TrackedResources<'_>,
    gateway: &Gateway,
) -> Option<Result<TlsCertificate, UnusableCertificate>> {
    let backend = gateway.spec.tls.as_ref()?.backend.as_ref()?;
    let SecretObjectReference {
        group,
        kind,
        name,
        namespace,
    } = backend.client_certificate_ref.as_ref()?;
    let gateway_namespace = gateway.key().namespace;
    let namespace = namespace.as_deref().unwrap_or(&gateway_namespace);
    let key = ObjectKey::new(namespace, name);
    let unusable = |reason: &'static str, message: String| {
        let path = FieldPath::field("clientCertificateRef")
            .within("backend")
            .within("tls")
            .within("spec");
        UnusableCertificate {
            secret: key.clone(),
            fault: Diagnostic::new(path, reason, message),
        }
    };

    let group = group.as_deref().unwrap_or_default();
    let kind = kind.as_deref().unwrap_or(Secret::KIND);
    if kind != Secret::KIND || !group.is_empty() {
        let message =
            format!("{group}/{kind} is not supported as a certificate reference; refer to a Secret of the core group");
        return Some(Err(unusable(INVALID_CLIENT_CERTIFICATE_REF, message)));
    }

    let from = ReferenceFrom {
        group: Gateway::GROUP,
        kind: Gateway::KIND,
        namespace: &gateway_namespace,
    };
    let to = ReferenceTo {
        group,
        kind,
        namespace,
        name,
    };
    if !permitted(view, from, to) {
        let message = format!(
            "Secret {key} is in another namespace; a ReferenceGrant in {namespace} must allow Gateways in \
             {gateway_namespace} to refer to it"
        );
        return Some(Err(unusable("RefNotPermitted", message)));
    }

    let result = match view.secret(&key) {
        None => Err(format!("there is no Secret {key}; create it or correct the reference")),
        secret => certificate(&key, secret, view.config()),
    };
    Some(result.map_err(|message| unusable(INVALID_CLIENT_CERTIFICATE_REF, message)))
}

/// Translates `spec.backendTLS` of an EnvoyProxy, without its client certificate.
fn proxy_parameters(settings: &BackendTlsConfig) -> TlsConfig {
    let BackendTlsConfig {
        client_certificate_ref: _,
        min_version,
        max_version,
        ciphers,
        ecdh_curves,
        signature_algorithms,
        alpn_protocols,
        fingerprints: _,
    } = settings;
    TlsConfig {
        min_version: min_version.clone(),
        max_version: max_version.clone(),
        ciphers: ciphers.clone(),
        ecdh_curves: ecdh_curves.clone(),
        signature_algorithms: signature_algorithms.clone(),
        alpn_protocols: alpn_protocols.as_deref().map(alpn_names),
        ..TlsConfig::default()
    }
}

/// The ALPN protocol names. An empty list is meaningful: it disables ALPN.
pub(super) fn alpn_names(protocols: &[AlpnProtocol]) -> Vec<String> {
    protocols.iter().map(|protocol| protocol.as_str().to_owned()).collect()
}

/// The certificate that `owner` (a Backend or an EnvoyProxy) refers to, in its own namespace.
///
/// # Errors
/// The Secret is in another namespace, or is missing.
pub fn referenced_by(
    view: &TrackedResources<'_>,
    owner: &ObjectKey,
    reference: &SecretObjectReference,
) -> Result<TlsCertificate, String> {
    referenced(owner, reference, view.config(), |key| view.secret(key))
}

/// The client certificate that proxies present to the control plane, if it exists.
pub fn for_control_plane(view: &TrackedResources<'_>) -> Option<TlsCertificate> {
    let key = ObjectKey::new(&view.config().controller_namespace, PROXY_SECRET);
    certificate(&key, view.secret(&key), view.config()).ok()
}

/// The certificate in the Secret that `owner` refers to, which must be in its namespace.
fn referenced<'a>(
    owner: &ObjectKey,
    reference: &SecretObjectReference,
    config: &Config,
    find_secret: impl FnOnce(&ObjectKey) -> Option<&'a Arc<Secret>>,
) -> Result<TlsCertificate, String> {
    if let Some(namespace) = reference.namespace.as_deref()
        && !namespace.is_empty()
        && *namespace != *owner.namespace
    {
        return Err(format!(
            "the Secret must be in namespace {}, not in {namespace}",
            owner.namespace
        ));
    }

    let key = ObjectKey::new(&owner.namespace, &reference.name);
    certificate(&key, find_secret(&key), config)
}

/// The certificate in the Secret `key`, or its reference to an SDS server.
fn certificate(key: &ObjectKey, secret: Option<&Arc<Secret>>, config: &Config) -> Result<TlsCertificate, String> {
    let secret = secret.ok_or_else(|| format!("there is no Secret {key}"))?;
    if secret.r#type.as_deref() == Some(SDS_SECRET_TYPE) {
        if !config.sds_secret_ref_enabled {
            return Err(format!(
                "Secret {key} is an SDS reference, and SDS references are disabled: set \
                 extensionApis.enableSDSSecretRef in the EnvoyGateway configuration"
            ));
        }
        let sds = sds::config(secret).map_err(|fault| format!("Secret {key} {fault}"))?;
        return Ok(TlsCertificate {
            sds: Some(sds),
            ..TlsCertificate::default()
        });
    }
    certificates::check_for_client(secret).map_err(|fault| format!("Secret {key}: {}", fault.message))?;
    let bytes = |name: &str| secret.value(name).unwrap_or_default().to_vec();
    Ok(TlsCertificate {
        name: key.to_string(),
        sds: None,
        extension: None,
        certificate: Bytes::from(bytes("tls.crt")),
        private_key: PrivateBytes::from(bytes("tls.key")),
        ocsp_staple: Bytes::from(bytes("tls.ocsp-staple")),
    })
}
