//! BackendTLSPolicy: TLS to a backend, and the names its certificate must match. A policy on the port takes precedence
//! over one on the whole backend; among policies with the same target, the oldest wins.

use gateway_api::backend::tls::WellKnownCaCertificatesType;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::backend_tls_policy::{
    BackendTlsPolicySpec, BackendTlsPolicyValidation, SubjectAltName as NameSpec, SubjectAltNameType,
};
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind, RawObject, TargetKind};
use gateway_ir::tls::{SubjectAltName, TlsConfig, TlsUpstreamConfig};
use serde_json::Value;

use crate::backends::referrer::Referrer;
use crate::engine::view::TrackedResources;
use crate::policies::attachment::attached::{AttachedPolicy, attached_by_name};
use crate::policies::attachment::decision::{PolicyDecision, reason};
use crate::policies::attachment::spec::{INVALID, ParsedSpec};
use crate::reference_grants::ReferenceFrom;
use crate::secrets::upstream_ca;

/// A referenced backend, as a policy target.
#[derive(Clone, Copy, Debug)]
pub struct BackendTlsTarget<'b> {
    /// Its kind.
    pub kind: TargetKind,
    /// Its namespace and name.
    pub key: &'b ObjectKey,
    /// The name of the port, where ports have names.
    pub port_name: Option<&'b str>,
    /// The port number, if the reference has one.
    pub port: Option<i32>,
}

impl BackendTlsTarget<'_> {
    fn is_at(&self, section: &str) -> bool {
        self.port_name == Some(section) || self.port.is_some_and(|port| port.to_string() == section)
    }
}

/// A policy that can't be enforced: no traffic may be sent to its targets.
#[derive(Clone, Debug, PartialEq)]
pub struct UnenforceablePolicy {
    /// The policy.
    pub policy: RawId,
    /// Why, with the path in the policy.
    pub fault: Diagnostic,
}

/// The TLS settings of the policy that applies to a backend; `None` if it has no policy. Records decisions in `view`,
/// for that policy and for those that lose a conflict with it.
///
/// # Errors
/// The policy can't be enforced.
pub fn validation(
    view: &TrackedResources<'_>,
    referrer: &Referrer<'_>,
    target: &BackendTlsTarget<'_>,
) -> Result<Option<TlsUpstreamConfig>, UnenforceablePolicy> {
    let mut attached = attached_by_name(view, target.kind, target.key);
    attached.retain(|it| it.policy.id.kind == RawKind::BackendTlsPolicy);
    let on_port = attached
        .iter()
        .find(|it| it.section.is_some_and(|section| target.is_at(section)));
    let Some(&AttachedPolicy { policy, section }) = on_port.or_else(|| attached.iter().find(|it| it.section.is_none()))
    else {
        return Ok(None);
    };
    let record = |policy: &RawObject, fault: Option<Diagnostic>| {
        let mut decision = PolicyDecision::accepted(policy.id.clone(), referrer.reference());
        decision.faults.extend(fault);
        view.record_decision(decision);
    };
    for rival in attached
        .iter()
        .filter(|it| it.section == section && it.policy.id != policy.id)
    {
        let message = format!("{} is older and has the same target", policy.id);
        let path = FieldPath::field("targetRefs").within("spec");
        record(rival.policy, Some(Diagnostic::new(path, reason::CONFLICTED, message)));
    }
    let translated = read(view, policy);
    record(policy, translated.as_ref().err().cloned());
    translated.map(Some).map_err(|fault| UnenforceablePolicy {
        policy: policy.id.clone(),
        fault,
    })
}

/// Whether policies provide CAs for a Backend: one policy on the whole Backend, or one on each of its ports.
pub fn provides_ca(view: &TrackedResources<'_>, backend: &ObjectKey, ports: &[i32]) -> bool {
    let attached = attached_by_name(view, TargetKind::Backend, backend);
    let has_ca = |it: &AttachedPolicy<'_>| {
        let refs = it
            .policy
            .spec
            .pointer("/validation/caCertificateRefs")
            .and_then(Value::as_array);
        let of_system = it.policy.spec.pointer("/validation/wellKnownCACertificates");
        it.policy.id.kind == RawKind::BackendTlsPolicy
            && (of_system.is_some() || refs.is_some_and(|refs| !refs.is_empty()))
    };
    let on = |section: Option<&str>| attached.iter().any(|it| it.section == section && has_ca(it));
    on(None) || (!ports.is_empty() && ports.iter().all(|port| on(Some(&port.to_string()))))
}

/// Translates the policy's own settings, leaving the other TLS settings unset.
fn read(view: &TrackedResources<'_>, policy: &RawObject) -> Result<TlsUpstreamConfig, Diagnostic> {
    let ParsedSpec { value, faults } = ParsedSpec::<BackendTlsPolicySpec>::of(policy);
    if let Some(fault) = faults.into_iter().next() {
        return Err(fault);
    }
    // `options` are for other implementations; `explain` reports them.
    let BackendTlsPolicySpec {
        target_refs: _,
        validation,
        options: _,
    } = value;
    let BackendTlsPolicyValidation {
        ca_certificate_refs,
        well_known_ca_certificates,
        hostname,
        subject_alt_names,
    } = validation;
    let invalid = |field: &str, message: String| {
        Err(Diagnostic::new(
            FieldPath::field(field).within("validation").within("spec"),
            INVALID,
            message,
        ))
    };
    if hostname.is_empty() {
        return invalid(
            "hostname",
            "is required: set the hostname that the backend's certificate must match".to_owned(),
        );
    }
    let owner = &policy.id.key;
    let use_system_trust_store = match &well_known_ca_certificates {
        None => false,
        Some(WellKnownCaCertificatesType::System) => true,
        Some(other) => {
            return invalid(
                "wellKnownCACertificates",
                format!("{other} is not supported: use System"),
            );
        }
    };
    let ca_certificate = if use_system_trust_store {
        upstream_ca::of_system(view, owner)
    } else {
        let names = policy.id.kind.names();
        let from = ReferenceFrom {
            group: names.group,
            kind: names.kind,
            namespace: &owner.namespace,
        };
        upstream_ca::referenced(view, from, owner, &ca_certificate_refs)
            .map_err(|fault| fault.within("validation").within("spec"))?
    };
    Ok(TlsUpstreamConfig {
        sni: Some(hostname),
        use_system_trust_store,
        tls: TlsConfig {
            ca_certificate: Some(ca_certificate),
            ..TlsConfig::default()
        },
        subject_alt_names: subject_alt_names.into_iter().map(subject_alt_name).collect(),
        ..TlsUpstreamConfig::default()
    })
}

fn subject_alt_name(NameSpec { r#type, hostname, uri }: NameSpec) -> SubjectAltName {
    match r#type {
        SubjectAltNameType::Hostname => SubjectAltName {
            hostname: hostname.or(Some(String::new())),
            uri: None,
        },
        SubjectAltNameType::Uri => SubjectAltName {
            hostname: None,
            uri: uri.or(Some(String::new())),
        },
    }
}
