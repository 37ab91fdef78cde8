//! Upstream TLS: how a backend's certificate is validated, and which client certificate the proxy presents.
//!
//! Both a BackendTLSPolicy and a Backend can configure validation; if both do, the policy takes precedence. TLS
//! parameters come from the Backend, or else from the EnvoyProxy's settings for all backends.

use gateway_api::backend::Backend;
use gateway_api::backend::tls::{BackendTlsSettings, TlsVersion, WellKnownCaCertificatesType};
use gateway_api::diagnostic::FieldPath;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::raw_object::TargetKind;
use gateway_ir::destination::AppProtocol;
use gateway_ir::tls::{TlsConfig, TlsUpstreamConfig};

use crate::backends::client_certificate;
use crate::backends::references::ResolvedBackend;
use crate::backends::referrer::Referrer;
use crate::decision::RouteFault;
use crate::engine::view::TrackedResources;
use crate::policies::backend_tls::{self, BackendTlsTarget, TargetPort, UnenforceablePolicy};
use crate::reference_grants::ReferenceFrom;
use crate::routes::reason;
use crate::secrets::upstream_ca;
use crate::tls_parameters;

/// The upstream TLS config for a resolved reference; `None` if TLS isn't configured. `port` is the reference's port.
///
/// # Errors
/// The configured TLS can't be set up, so no traffic may be sent to the backend. The path is relative to the
/// backendRef.
pub fn tls(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    found: ResolvedBackend<'_>,
    port: Option<i32>,
) -> Result<Option<TlsUpstreamConfig>, RouteFault> {
    match configured_tls(view, referrer, found, port) {
        // No TLS setting encrypts datagrams, so none can stop them. The object that has the setting reports its fault.
        Err(_) if referrer.speaks == AppProtocol::Udp => Ok(None),
        configured => configured,
    }
}

fn configured_tls(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    found: ResolvedBackend<'_>,
    port: Option<i32>,
) -> Result<Option<TlsUpstreamConfig>, RouteFault> {
    let backend_tls = backend_tls_settings(found);

    let from_policy = policy_validation(view, referrer, found, port)?;
    let from_backend = match &backend_tls {
        // A policy overrides the Backend's CA, so the Backend's CA references needn't resolve.
        Some((key, settings)) => Some(backend_validation(view, key, settings, from_policy.is_some())?),
        None => None,
    };
    let Some(validation) = combine_validation(from_backend, from_policy) else {
        return Ok(None);
    };

    let shared = client_certificate::gateway_backend_tls(view, referrer).map_err(|detail| {
        let message = format!("the client certificate for all backends can't be used: {detail}");
        RouteFault::reference(FieldPath::field("name"), reason::INVALID_BACKEND_TLS, message)
    })?;
    let mut tls = match &backend_tls {
        Some((key, settings)) => client_tls_config(view, key, settings, shared)?,
        None => shared,
    };

    tls.ca_certificate = validation.tls.ca_certificate;
    tls.min_version.get_or_insert(TlsVersion::V1_2);
    tls.max_version.get_or_insert(TlsVersion::V1_3);
    Ok(Some(TlsUpstreamConfig { tls, ..validation }))
}

/// The key and `spec.tls` of a Backend; `None` for other kinds, and for a Backend without `spec.tls`.
fn backend_tls_settings(found: ResolvedBackend<'_>) -> Option<(ObjectKey, &BackendTlsSettings)> {
    match found {
        ResolvedBackend::Backend(backend) => Some((backend.key(), backend.spec.tls.as_ref()?)),
        ResolvedBackend::Service(..) | ResolvedBackend::ServiceImport(..) | ResolvedBackend::Extension(_) => None,
    }
}

/// The validation settings of the BackendTLSPolicy that targets the backend.
fn policy_validation(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    found: ResolvedBackend<'_>,
    port: Option<i32>,
) -> Result<Option<TlsUpstreamConfig>, RouteFault> {
    let (kind, key, port_name) = match found {
        ResolvedBackend::Service(service, port) => (TargetKind::Service, service.key(), port.name.as_deref()),
        ResolvedBackend::ServiceImport(import, port) => (TargetKind::ServiceImport, import.key(), port.name.as_deref()),
        ResolvedBackend::Backend(backend) => (TargetKind::Backend, backend.key(), None),
        // The extension server that builds the cluster also configures its TLS.
        ResolvedBackend::Extension(_) => return Ok(None),
    };
    let target = BackendTlsTarget {
        kind,
        key: &key,
        port_name,
        port,
    };
    check_policy_ports(view, referrer, &target, found);
    backend_tls::validation(view, referrer, &target).map_err(|UnenforceablePolicy { policy, fault }| {
        let message = format!("{policy} has invalid TLS settings, so no traffic is sent to the backend: {fault}");
        let route_fault = RouteFault::reference(FieldPath::field("name"), reason::INVALID_BACKEND_TLS, message);
        route_fault.with_origin(policy.kind.names().kind, &policy.key, fault.path)
    })
}

/// Checks the BackendTLSPolicies of a Service or ServiceImport against its ports.
fn check_policy_ports(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    target: &BackendTlsTarget<'_>,
    found: ResolvedBackend<'_>,
) {
    match found {
        ResolvedBackend::Service(service, _) => {
            let ports = service.spec.ports.iter().flatten().map(|port| TargetPort {
                name: port.name.as_deref(),
                number: port.port,
                protocol: port.protocol.as_deref(),
            });
            backend_tls::check_ports(view, referrer, target, &ports);
        }
        ResolvedBackend::ServiceImport(import, _) => {
            let ports = import.spec.ports.iter().map(|port| TargetPort {
                name: port.name.as_deref(),
                number: port.port,
                protocol: port.protocol.as_deref(),
            });
            backend_tls::check_ports(view, referrer, target, &ports);
        }
        ResolvedBackend::Backend(_) | ResolvedBackend::Extension(_) => {}
    }
}

/// Combines the validation settings of a Backend and of a policy that targets it.
fn combine_validation(
    from_backend: Option<TlsUpstreamConfig>,
    from_policy: Option<TlsUpstreamConfig>,
) -> Option<TlsUpstreamConfig> {
    match (from_backend, from_policy) {
        // As in Envoy Gateway, the Backend's `insecureSkipVerify` still applies.
        (Some(from_backend), Some(from_policy)) => Some(TlsUpstreamConfig {
            insecure_skip_verify: from_backend.insecure_skip_verify,
            ..from_policy
        }),
        (from_backend, from_policy) => from_policy.or(from_backend),
    }
}

/// A fault of a field of `spec.tls` of a Backend.
fn fault(key: &ObjectKey, field: &'static str, detail: &str) -> RouteFault {
    let message = format!("Backend {key}, spec.tls.{field}: {detail}");
    let route_fault = RouteFault::reference(FieldPath::field("name"), reason::INVALID_BACKEND_TLS, message);
    route_fault.with_origin(Backend::KIND, key, FieldPath::field(field).within("tls").within("spec"))
}

/// A Backend's own certificate validation settings.
fn backend_validation(
    view: &TrackedResources<'_>,
    key: &ObjectKey,
    settings: &BackendTlsSettings,
    overridden: bool,
) -> Result<TlsUpstreamConfig, RouteFault> {
    let insecure_skip_verify = settings.insecure_skip_verify == Some(true);
    let use_system_trust_store =
        !insecure_skip_verify && settings.well_known_ca_certificates == Some(WellKnownCaCertificatesType::System);
    let ca_certificate = if insecure_skip_verify || overridden {
        None
    } else if use_system_trust_store {
        Some(upstream_ca::system_trust_store(view, key))
    } else {
        let from = ReferenceFrom {
            group: Backend::GROUP,
            kind: Backend::KIND,
            namespace: &key.namespace,
        };
        let trusted = upstream_ca::referenced(view, from, key, &settings.ca_certificate_refs)
            .map_err(|cause| fault(key, "caCertificateRefs", &cause.to_string()))?;
        // A Backend has no condition that could report an ignored reference.
        if let Some(cause) = trusted.unresolved {
            return Err(fault(key, "caCertificateRefs", &cause.to_string()));
        }
        Some(trusted.ca)
    };
    Ok(TlsUpstreamConfig {
        sni: settings.sni.clone(),
        auto_sni_from_endpoint_hostname: settings.auto_sni_from_endpoint_hostname == Some(true),
        use_system_trust_store,
        tls: TlsConfig {
            ca_certificate,
            ..TlsConfig::default()
        },
        subject_alt_names: Vec::new(),
        insecure_skip_verify,
    })
}

/// A Backend's TLS parameters and client certificate; unset fields fall back to `shared`.
fn client_tls_config(
    view: &TrackedResources<'_>,
    key: &ObjectKey,
    settings: &BackendTlsSettings,
    shared: TlsConfig,
) -> Result<TlsConfig, RouteFault> {
    let BackendTlsSettings {
        ca_certificate_refs: _,
        well_known_ca_certificates: _,
        insecure_skip_verify: _,
        sni: _,
        auto_sni_from_endpoint_hostname: _,
        client_certificate_ref,
        min_version,
        max_version,
        ciphers,
        ecdh_curves,
        signature_algorithms,
        alpn_protocols,
        fingerprints: _,
    } = settings;
    if let Some(unknown) =
        tls_parameters::fault(ciphers, ecdh_curves, signature_algorithms, reason::INVALID_BACKEND_TLS)
    {
        let message = format!("Backend {key}, spec.tls.{unknown}");
        let route_fault = RouteFault::reference(FieldPath::field("name"), unknown.reason, message);
        return Err(route_fault.with_origin(Backend::KIND, key, unknown.path.within("tls").within("spec")));
    }
    let client_certificates = match client_certificate_ref {
        Some(reference) => {
            let certificate = client_certificate::referenced_by(view, key, reference)
                .map_err(|detail| fault(key, "clientCertificateRef", &detail))?;
            vec![certificate]
        }
        None => shared.client_certificates,
    };
    let alpn_protocols = match alpn_protocols {
        Some(protocols) => Some(client_certificate::alpn_names(protocols)),
        None => shared.alpn_protocols,
    };

    Ok(TlsConfig {
        client_certificates,
        min_version: min_version.clone().or(shared.min_version),
        max_version: max_version.clone().or(shared.max_version),
        ciphers: list_or(ciphers, shared.ciphers),
        ecdh_curves: list_or(ecdh_curves, shared.ecdh_curves),
        signature_algorithms: list_or(signature_algorithms, shared.signature_algorithms),
        alpn_protocols,
        ..TlsConfig::default()
    })
}

/// A copy of `list`, or `fallback` if it is empty.
fn list_or(list: &[String], fallback: Vec<String>) -> Vec<String> {
    if list.is_empty() { fallback } else { list.to_vec() }
}
