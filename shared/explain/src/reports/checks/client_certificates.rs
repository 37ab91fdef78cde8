//! Client certificates that a ClientTrafficPolicy calls optional, and that Envoy requires anyway.

use gateway_api::raw_object::RawObject;
use serde_json::Value;

use crate::reports::facts::value_at;
use crate::reports::findings::CERTIFICATE_NOT_OPTIONAL;
use crate::reports::fix::Fix;
use crate::reports::report::{Finding, ReportedObject};

/// The fields of `clientValidation` with which Envoy rejects clients that have no certificate.
const FIELDS_REQUIRING_CERTIFICATE: [&str; 3] = ["subjectAltNames", "certificateHashes", "spkiHashes"];

/// A finding for each field of `policy` that contradicts mode `VerifyIfGiven`.
pub(super) fn not_optional(subject: &ReportedObject, policy: &RawObject) -> Vec<Finding> {
    let field = |name: &str| value_at(&policy.spec, &format!("tls.clientValidation.{name}"));
    let optional = match (
        field("mode").and_then(Value::as_str),
        field("optional").and_then(Value::as_bool),
    ) {
        (Some("VerifyIfGiven"), _) => "mode: VerifyIfGiven",
        (None, Some(true)) => "optional: true",
        _ => return Vec::new(),
    };
    let finding = |name: &str| {
        let path = format!("spec.tls.clientValidation.{name}");
        let cause = format!("Envoy rejects clients without a certificate despite `{optional}`, because {name} is set");
        let required = Fix::set(subject, "spec.tls.clientValidation.mode", "RequireAndVerify");
        let removed = Fix::remove(subject, &path).with("to accept clients without a certificate");
        CERTIFICATE_NOT_OPTIONAL
            .found(subject.clone(), cause)
            .fix(required)
            .fix(removed)
            .at(path)
    };
    FIELDS_REQUIRING_CERTIFICATE
        .into_iter()
        .filter(|name| field(name).is_some_and(has_entries))
        .map(finding)
        .collect()
}

/// Whether `value` is a list with entries, or has one.
fn has_entries(value: &Value) -> bool {
    match value {
        Value::Array(entries) => !entries.is_empty(),
        Value::Object(lists) => lists.values().any(has_entries),
        _ => false,
    }
}
