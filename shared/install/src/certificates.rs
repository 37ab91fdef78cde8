//! The certgen Job, which generates certificates and keys once.

use serde_json::{Value, json};
use x509_parser::pem::parse_x509_pem;

use super::chart::{ResolvedValues, put, put_unless_empty, union};
use super::object::{InstallKind, InstallObject, InstallStep};
use super::options::InstallOptions;
use super::{agent, labels};

/// The name of the Job, its account and its roles.
pub(super) fn name(options: &InstallOptions) -> String {
    labels::full_name(options) + gateway_api::names::CERTGEN_SUFFIX
}

/// The Job. It leaves existing certificates and keys unchanged.
pub(super) fn job(options: &InstallOptions) -> InstallObject {
    let values = options.values.resolved();
    let mut job = json!({
        "metadata": labels::metadata(options, &name(options)),
        "spec": {
            "backoffLimit": 1,
            "completions": 1,
            "parallelism": 1,
            "template": { "metadata": { "labels": pod_labels(&values) }, "spec": pod(options, &values) },
        },
    });

    put_unless_empty(&mut job, "metadata.annotations", values.get("certgen.job.annotations"));
    put_unless_empty(
        &mut job,
        "spec.template.metadata.annotations",
        values.get("certgen.job.pod.annotations"),
    );
    put(
        &mut job,
        "spec.ttlSecondsAfterFinished",
        values.get("certgen.job.ttlSecondsAfterFinished"),
    );
    InstallObject::new(InstallStep::Certificates, InstallKind::Job, job)
}

/// The labels of the Job's pod.
pub(super) fn pod_labels(values: &ResolvedValues) -> Value {
    union([json!({ "app": "certgen" }), values.get("certgen.job.pod.labels")])
}

fn pod(options: &InstallOptions, values: &ResolvedValues) -> Value {
    let mut pod = json!({
        "automountServiceAccountToken": true,
        "serviceAccountName": name(options),
        "restartPolicy": "Never",
        "containers": [container(options, values)],
    });
    agent::set_security_context(options, values.get("certgen.job.pod.securityContext"), &mut pod);
    agent::set_scheduling_and_pull_secrets(options, values, "certgen.job", &mut pod);
    pod
}

fn container(options: &InstallOptions, values: &ResolvedValues) -> Value {
    let mut args = vec![json!("certgen")];
    args.extend(values.list("certgen.job.args"));
    let without_webhook = json!("--disable-topology-injector");
    if !options.config.topology_injector() && !args.contains(&without_webhook) {
        args.push(without_webhook);
    }

    let mut container = agent::container(options, "envoy-gateway-certgen", json!(args), Vec::new());
    // A renamed copy of Envoy Gateway's image has no such binary, so it fails before the Deployment changes.
    put(&mut container, "command", json!(["gateway-agent"]));
    values.copy("certgen.job", &["resources"], &mut container);
    agent::set_security_context(options, values.get("certgen.job.securityContext"), &mut container);
    container
}

/// When a certificate expires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Validity {
    /// The last day: `2031-11-28`.
    pub day: String,
    /// The expiry time, in seconds since 1970.
    pub ends: u64,
}

/// When the first certificate of a PEM file expires.
pub fn validity(pem: &[u8]) -> Option<Validity> {
    let (_, block) = parse_x509_pem(pem).ok()?;
    let certificate = block.parse_x509().ok()?;
    let end = certificate.validity().not_after;
    let ends = u64::try_from(end.timestamp()).unwrap_or_default();
    let end = end.to_datetime();
    Some(Validity {
        day: format!("{}-{:02}-{:02}", end.year(), u8::from(end.month()), end.day()),
        ends,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn validity_returns_the_expiry_of_a_pem_certificate() {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let mut params = rcgen::CertificateParams::new(vec!["envoy-gateway".to_owned()]).unwrap();
        params.not_after = rcgen::date_time_ymd(2031, 11, 8);
        let pem = params.self_signed(&key).unwrap().pem();
        let ends = 1_951_862_400;
        assert_eq!(
            validity(pem.as_bytes()),
            Some(Validity {
                day: "2031-11-08".to_owned(),
                ends
            })
        );
        assert_eq!(validity(b"no certificate"), None);
    }
}
