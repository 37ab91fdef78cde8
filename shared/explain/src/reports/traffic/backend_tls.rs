//! Findings for TLS handshakes with a backend that fail, and the BackendTLSPolicy that a backend needs.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{PolicyTarget, RawKind};
use serde_json::{Value, json};
use x509_parser::pem::Pem;

use super::rule::{RuleBackend, ServedRule};
use crate::reports::certificate::Certificate;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::requests::{EndpointProbe, OutcomeGroup};
use crate::reports::findings::BACKEND_TLS_FAILS;
use crate::reports::fix::Fix;
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, ReportedObject};
use crate::reports::words::list;

/// A name that `certificate` is valid for.
fn hostname(certificate: &Certificate, backend: &ReportedObject) -> String {
    certificate
        .names
        .first()
        .map_or_else(|| backend.name.clone(), |name| name.replacen('*', &backend.name, 1))
}

/// A reference to the ConfigMap in `namespace` that has the CA of `certificate`.
fn ca_reference(context: &ExplainContext<'_>, namespace: &str, certificate: &Certificate) -> Option<Value> {
    let is_issuer = |pem: &str| {
        let mut blocks = Pem::iter_from_buffer(pem.as_bytes()).map_while(Result::ok);
        blocks.any(|block| {
            block
                .parse_x509()
                .is_ok_and(|ca| ca.subject().to_string() == certificate.issuer)
        })
    };
    let maps = context.outcome.resources.config_maps().in_namespace(namespace);
    let maps: Vec<_> = maps
        .filter(|map| context.may_name(ObjectKind::ConfigMap, &map.key()))
        .filter_map(|map| Some((&map.metadata.name, map.data.get("ca.crt")?)))
        .collect();
    // In a cluster, the agent keeps only the keys of a ConfigMap that nothing refers to.
    let only = || maps.first().filter(|(_, pem)| pem.is_empty() && maps.len() == 1);
    let (name, _) = maps.iter().find(|(_, pem)| is_issuer(pem)).or_else(only)?;
    Some(json!([{"group": "", "kind": "ConfigMap", "name": name}]))
}

/// The fix that creates a BackendTLSPolicy for a backend that presents `certificate`.
pub(super) fn create_policy_fix(
    context: &ExplainContext<'_>,
    backend: &RuleBackend<'_>,
    certificate: &Certificate,
) -> Fix {
    let ReportedObject {
        kind, namespace, name, ..
    } = &backend.object;
    let hostname = hostname(certificate, &backend.object);
    let ca = ca_reference(context, namespace, certificate);
    let validation = match &ca {
        Some(ca) => json!({"hostname": hostname, "caCertificateRefs": ca}),
        None => json!({"hostname": hostname, "wellKnownCACertificates": "System"}),
    };
    let group = ObjectKind::named(kind).map(|kind| kind.names().group);
    let mut target = json!({"group": group, "kind": kind, "name": name});
    // Other ports of the Service may be plain.
    let port = backend
        .port_path()
        .and_then(|port| crate::reports::facts::value_at(&backend.manifest, &format!("{port}.name")));
    target
        .as_object_mut()
        .into_iter()
        .zip(port)
        .for_each(|(target, port)| drop(target.insert("sectionName".to_owned(), port.clone())));
    let names = RawKind::BackendTlsPolicy.names();
    let fix = Fix::create(json!({
        "apiVersion": names.api_version(),
        "kind": names.kind,
        "metadata": {"name": name, "namespace": namespace},
        "spec": {"targetRefs": [target], "validation": validation},
    }));
    if ca.is_some() {
        fix
    } else {
        fix.with("or with `caCertificateRefs` if the issuer is a private CA")
    }
}

/// The BackendTLSPolicy of `backend`.
fn policy(rule: &ServedRule<'_>, backend: &ReportedObject) -> Option<ReportedObject> {
    let policies = rule.policies(RawKind::BackendTlsPolicy);
    let is_it = |target: &PolicyTarget| matches!(target, PolicyTarget::Named { name, .. } if **name == *backend.name);
    let mut policies = policies
        .iter()
        .filter_map(|id| rule.context.outcome.resources.raw_objects().with_id(id));
    let policy = policies.find(|it| *it.id.key.namespace == *backend.namespace && it.targets.iter().any(is_it))?;
    let key: &ObjectKey = &policy.id.key;
    Some(rule.context.subject_of(ExplainKind::Raw(policy.id.kind), key))
}

/// The finding for a backend that closes connections because Envoy has no client certificate for it.
pub(super) fn lacks_certificate(
    rule: &ServedRule<'_>,
    backend: &RuleBackend<'_>,
    probe: &EndpointProbe,
) -> Option<Finding> {
    backend
        .setting
        .tls
        .as_deref()
        .filter(|tls| probe.wants_certificate && tls.tls.client_certificates.is_empty())?;
    let owner = policy(rule, &backend.object).unwrap_or_else(|| backend.object.clone());
    Some(requires_client_certificate(owner, &backend.object.to_string()))
}

/// The finding on `owner` that the backend `name` rejects Envoy as a client.
fn requires_client_certificate(owner: ReportedObject, name: &str) -> Finding {
    BACKEND_TLS_FAILS.found(owner, format!("{name} requires a client certificate that it trusts")).fix(
        "set `spec.tls.backend.clientCertificateRef` of the Gateway, or `spec.backendTLS.clientCertificateRef` of its \
         EnvoyProxy",
    )
}

/// The finding for a handshake that fails. `certificate` is the one that the backend presents, if the agent saw it.
pub(super) fn handshake_failure(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    responses: &OutcomeGroup,
    certificate: Option<&Certificate>,
) -> Finding {
    let name = backend.map_or_else(|| "a backend".to_owned(), |it| it.object.to_string());
    let policy = backend.and_then(|it| policy(rule, &it.object));
    // Without a policy, the settings are those of a Backend.
    let (block, name_field) = if policy.is_some() {
        ("spec.validation", "hostname")
    } else {
        ("spec.tls", "sni")
    };
    let owner = policy
        .or_else(|| backend.map(|it| it.object.clone()))
        .unwrap_or_else(|| rule.subject());
    let found = |cause: String| BACKEND_TLS_FAILS.found(owner.clone(), cause);
    let reason = format!("{} {}", responses.outcome.reason, responses.outcome.details)
        .replace('_', " ")
        .to_lowercase();
    let says = |parts: &[&str]| parts.iter().any(|part| reason.contains(part));
    let tls = backend.and_then(|it| it.setting.tls.as_deref());
    if says(&["wrong version number", "http request"]) {
        found(format!("{name} speaks plain HTTP, and Envoy connects with TLS")).fix(format!(
            "remove the TLS settings in {owner}, or use the backend's TLS port"
        ))
    } else if says(&["expired"]) {
        let when = certificate
            .map(|it| format!(" on {}", it.not_after))
            .unwrap_or_default();
        found(format!("the certificate of {name} expired{when}"))
            .fix("renew the backend's certificate, and reload the backend")
    } else if says(&["san list", "san matcher", "subject alt"]) {
        let has_names = tls.is_some_and(|tls| !tls.subject_alt_names.is_empty());
        let path = format!("{block}.{}", if has_names { "subjectAltNames" } else { name_field });
        let wanted = tls
            .and_then(|tls| tls.sni.clone())
            .filter(|_| !has_names)
            .unwrap_or_else(|| format!("a name in {path}"));
        let has = certificate
            .map(|it| format!("; it is for {}", list(&it.names, "and")))
            .unwrap_or_default();
        let meant = certificate
            .zip(backend)
            .filter(|_| !has_names)
            .map(|(it, backend)| hostname(it, &backend.object));
        found(format!("the certificate of {name} isn't valid for {wanted}{has}"))
            .fixes(meant.map(|meant| Fix::set(&owner, &path, meant)))
            .fix(format!(
                "make `{path}` and the names (SANs) of the backend's certificate agree"
            ))
            .at(path)
    } else if says(&["certificate verify failed"]) {
        let is_system = tls.is_some_and(|tls| tls.use_system_trust_store);
        let path = format!(
            "{block}.{}",
            if is_system {
                "wellKnownCACertificates"
            } else {
                "caCertificateRefs"
            }
        );
        let issuer = certificate
            .map(|it| format!("; its issuer is {}", it.issuer))
            .unwrap_or_default();
        let ca = certificate.and_then(|it| ca_reference(rule.context, &owner.namespace, it));
        let patch = ca.map(|ca| {
            let remove = is_system.then(|| crate::reports::fix::remove(&path));
            let set = crate::reports::fix::set(&format!("{block}.caCertificateRefs"), ca);
            Fix::patch(&owner, remove.into_iter().chain([set]).collect())
        });
        found(format!(
            "the certificate of {name} isn't signed by a CA that {owner} trusts{issuer}"
        ))
        .fixes(patch)
        .fix(format!(
            "put the issuer's certificate into a ConfigMap as `ca.crt`, and name it in `{block}.caCertificateRefs`"
        ))
        .at(path)
    } else if says(&["certificate required", "alert bad certificate", "alert unknown ca"]) {
        requires_client_certificate(owner.clone(), &name)
    } else if says(&[
        "protocol version",
        "unsupported protocol",
        "handshake failure",
        "no shared cipher",
    ]) {
        found(format!(
            "{name} and Envoy have no TLS version or cipher in common, or it requires a client certificate"
        ))
        .fix("set `spec.backendTLS.maxVersion: \"1.3\"` or `ciphers` in the Gateway's EnvoyProxy")
    } else {
        found(format!("the TLS handshake with {name} fails"))
            .fix("read the backend's log; Envoy's own error is in the evidence")
    }
}
