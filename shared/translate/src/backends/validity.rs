//! Validates a Backend. The same rules determine its `Accepted` condition.

use gateway_api::backend::{Backend, BackendEndpoint, BackendSpec, BackendType};
use gateway_api::config::Config;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::kubernetes::metadata::Object;
use gateway_api::unknown_fields;
use gateway_ir::values::local_address;

use crate::engine::view::TrackedResources;
use crate::policies::backend_tls;
use crate::routes::hostname::{ip_address, is_ip_address, is_subdomain};
use crate::routes::reason;
use crate::secrets::ca_certificates;

/// Why `backend` is invalid, if it is. Loopback addresses and single-label hostnames are allowed when proxies run on
/// this host.
pub fn fault(view: &TrackedResources<'_>, backend: &Backend) -> Option<Diagnostic> {
    if let Some(field) = backend.metadata.unknown_fields.first() {
        let path = FieldPath::field(field);
        let message = unknown_fields::message("the Backend gets no traffic");
        return Some(Diagnostic::new(path, reason::UNSUPPORTED_VALUE, message));
    }
    if let Some(fault) = type_fault(&backend.spec) {
        return Some(fault);
    }
    if let Some(fault) = tls_fault(view, backend) {
        return Some(fault);
    }
    let mut endpoints = backend.spec.endpoints.iter().enumerate();
    endpoints.find_map(|(index, endpoint)| endpoint_fault(index, endpoint, view.config()))
}

/// The fault for a field that doesn't fit the Backend's type.
fn type_fault(spec: &BackendSpec) -> Option<Diagnostic> {
    let has_endpoints = !spec.endpoints.is_empty();
    if spec.r#type == Some(BackendType::DynamicResolver) && has_endpoints {
        let path = FieldPath::field("endpoints");
        let message = "a DynamicResolver resolves its endpoints at run time: remove the endpoints, or the type";
        return Some(spec_fault(path, reason::INVALID_BACKEND_REF, message));
    }

    let is_service = spec.r#type == Some(BackendType::KubernetesService);
    if is_service != spec.kubernetes_service.is_some() || (is_service && has_endpoints) {
        let path = FieldPath::field("kubernetesService");
        let message = "set kubernetesService when type is KubernetesService, and only then, and without endpoints";
        return Some(spec_fault(path, reason::INVALID_BACKEND_REF, message));
    }
    None
}

fn spec_fault(path: FieldPath, reason: &'static str, message: impl Into<String>) -> Diagnostic {
    Diagnostic::new(path.within("spec"), reason, message)
}

/// TLS needs a CA to validate certificates with, and the client certificate must be in the Backend's own namespace.
fn tls_fault(view: &TrackedResources<'_>, backend: &Backend) -> Option<Diagnostic> {
    let tls = backend.spec.tls.as_ref()?;
    for (index, reference) in tls.ca_certificate_refs.iter().enumerate() {
        if let Err(fault) = ca_certificates::check_kind(&reference.group, &reference.kind) {
            let path = fault.path.within_item("caCertificateRefs", index).within("tls");
            return Some(spec_fault(path, reason::INVALID_BACKEND_TLS, fault.message));
        }
    }

    let needs_ca = tls.insecure_skip_verify != Some(true);
    let has_ca = tls.well_known_ca_certificates.is_some() || !tls.ca_certificate_refs.is_empty();
    if needs_ca && !has_ca && !backend_tls::provides_ca(view, &backend.key(), &ports(backend)) {
        let path = FieldPath::field("tls");
        let message = "no trusted CA is configured: set caCertificateRefs or wellKnownCACertificates here or in a \
             BackendTLSPolicy, or set insecureSkipVerify";
        return Some(spec_fault(path, reason::INVALID_BACKEND_REF, message));
    }

    let backend_namespace = backend.metadata.namespace.as_deref().unwrap_or("default");
    if let Some(reference) = &tls.client_certificate_ref
        && let Some(namespace) = reference.namespace.as_deref()
        && !namespace.is_empty()
        && namespace != backend_namespace
    {
        let path = FieldPath::field("namespace")
            .within("clientCertificateRef")
            .within("tls");
        let message = format!(
            "the Secret with the client certificate must be in namespace {backend_namespace}, not in {namespace}"
        );
        return Some(spec_fault(path, reason::INVALID_BACKEND_REF, message));
    }
    None
}

fn ports(backend: &Backend) -> Vec<i32> {
    backend.spec.endpoints.iter().filter_map(port).collect()
}

/// The port of an endpoint; `None` for a Unix socket.
fn port(endpoint: &BackendEndpoint) -> Option<i32> {
    let BackendEndpoint {
        hostname: _,
        fqdn,
        ip,
        unix: _,
        zone: _,
    } = endpoint;
    match (fqdn, ip) {
        (Some(fqdn), _) => Some(fqdn.port),
        (None, Some(ip)) => Some(ip.port),
        (None, None) => None,
    }
}

fn endpoint_fault(index: usize, endpoint: &BackendEndpoint, config: &Config) -> Option<Diagnostic> {
    let BackendEndpoint {
        hostname,
        fqdn,
        ip,
        unix: _,
        zone: _,
    } = endpoint;
    let fault =
        |path: FieldPath, message| spec_fault(path.within_item("endpoints", index), reason::INVALID_ADDRESS, message);
    if let Some(hostname) = hostname
        && let Some(message) = hostname_fault(hostname, config)
    {
        return Some(fault(FieldPath::field("hostname"), message));
    }
    if let Some(fqdn) = fqdn
        && let Some(message) = hostname_fault(&fqdn.hostname, config)
    {
        return Some(fault(FieldPath::field("hostname").within("fqdn"), message));
    }
    if let Some(ip) = ip
        && let Some(message) = address_fault(&ip.address, config.running_on_host)
    {
        return Some(fault(FieldPath::field("address").within("ip"), message));
    }
    None
}

fn hostname_fault(name: &str, config: &Config) -> Option<String> {
    if !is_subdomain(name.strip_suffix('.').unwrap_or(name)) {
        Some(format!("{name:?} is not a valid hostname"))
    } else if config.mode().refuses_loopback()
        && name.contains('.')
        && local_address::is_loopback_host(name)
        && !is_ip_address(name)
    {
        Some(format!(
            "{name:?} is a loopback hostname, which points to the proxy itself"
        ))
    } else if !config.running_on_host && !name.contains('.') {
        Some(format!("{name:?} must have at least two labels separated by a dot"))
    } else if is_ip_address(name) {
        Some(format!("{name:?} is an IP address: write it as ip.address"))
    } else {
        None
    }
}

fn address_fault(text: &str, running_on_host: bool) -> Option<String> {
    match ip_address(text) {
        None => Some(format!("{text:?} is not an IP address")),
        Some(address) if local_address::is_loopback(address) && !running_on_host => Some(format!(
            "{text} is a loopback address, which points to the proxy itself; it is allowed only in standalone mode"
        )),
        Some(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use gateway_resources::{Resources, decode};

    use super::*;
    use crate::engine::view::Attachments;
    use crate::test_json::read_json;

    /// Where a Backend with this `spec` is at fault.
    fn fault_path(spec: &str, running_on_host: bool, policy: &str) -> Option<String> {
        let backend: Backend = read_json(&format!(
            r#"{{"metadata":{{"name":"b","namespace":"shop"}},"spec":{spec}}}"#
        ))
        .unwrap();
        let decoded = decode::manifests("test.yaml", policy);
        let resources: Resources = decoded.objects.into_iter().map(|found| found.object).collect();
        let attachments = Attachments::default();
        let config = Config {
            running_on_host,
            protects_loopback: !running_on_host,
            ..Config::default()
        };
        fault(&TrackedResources::new(&resources, &attachments, &config), &backend).map(|fault| fault.path.to_string())
    }

    #[test]
    fn invalid_backend_spec_is_reported_at_its_field() {
        for (spec, path) in [
            (
                r#"{"endpoints":[{"fqdn":{"hostname":"a.example.com","port":80}},{"ip":{"address":"10.0.0.1","port":80}}]}"#,
                None,
            ),
            (
                r#"{"endpoints":[{"fqdn":{"hostname":"a.example.com.","port":80}}]}"#,
                None,
            ),
            (
                r#"{"endpoints":[{"fqdn":{"hostname":"jaeger","port":80}}]}"#,
                Some("spec.endpoints[0].fqdn.hostname"),
            ),
            (
                r#"{"endpoints":[{"fqdn":{"hostname":"10.0.0.1","port":80}}]}"#,
                Some("spec.endpoints[0].fqdn.hostname"),
            ),
            (
                r#"{"endpoints":[{"ip":{"address":"127.0.0.1","port":80}}]}"#,
                Some("spec.endpoints[0].ip.address"),
            ),
            (
                r#"{"endpoints":[{"ip":{"address":"a","port":80}}]}"#,
                Some("spec.endpoints[0].ip.address"),
            ),
            (
                r#"{"endpoints":[{"hostname":"A","ip":{"address":"10.0.0.1","port":80}}]}"#,
                Some("spec.endpoints[0].hostname"),
            ),
            (
                r#"{"type":"DynamicResolver","endpoints":[{"ip":{"address":"10.0.0.1","port":80}}]}"#,
                Some("spec.endpoints"),
            ),
            (
                r#"{"type":"KubernetesService","kubernetesService":{"name":"cart","port":80}}"#,
                None,
            ),
            (r#"{"type":"KubernetesService"}"#, Some("spec.kubernetesService")),
            (
                r#"{"kubernetesService":{"name":"cart","port":80}}"#,
                Some("spec.kubernetesService"),
            ),
            (r#"{"tls":{}}"#, Some("spec.tls")),
            (r#"{"tls":{"insecureSkipVerify":true}}"#, None),
            (
                r#"{"tls":{"wellKnownCACertificates":"System","clientCertificateRef":{"name":"c","namespace":"x"}}}"#,
                Some("spec.tls.clientCertificateRef.namespace"),
            ),
        ] {
            assert_eq!(fault_path(spec, false, "").as_deref(), path, "{spec}");
        }
    }

    #[test]
    fn standalone_mode_allows_loopback_and_single_label_hostnames() {
        let spec = r#"{"endpoints":[{"fqdn":{"hostname":"jaeger","port":80}},{"ip":{"address":"::1","port":80}}]}"#;
        assert_eq!(fault_path(spec, true, ""), None);
    }

    #[test]
    fn backend_tls_policy_can_supply_the_ca_of_a_backend() {
        let spec = r#"{"tls":{},"endpoints":[{"ip":{"address":"10.0.0.1","port":443}}]}"#;
        let policy = |section: &str| {
            format!(
                "apiVersion: gateway.networking.k8s.io/v1\nkind: BackendTLSPolicy\nmetadata: {{name: p, namespace: shop}}\n\
                 spec: {{targetRefs: [{{group: gateway.envoyproxy.io, kind: Backend, name: b{section}}}], \
                 validation: {{hostname: b, wellKnownCACertificates: System}}}}\n"
            )
        };
        assert_eq!(fault_path(spec, false, "").as_deref(), Some("spec.tls"));
        assert_eq!(fault_path(spec, false, &policy("")), None);
        assert_eq!(fault_path(spec, false, &policy(", sectionName: '443'")), None);
        assert_eq!(
            fault_path(spec, false, &policy(", sectionName: '80'")).as_deref(),
            Some("spec.tls")
        );
    }
}
