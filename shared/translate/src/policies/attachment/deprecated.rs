//! The single table of deprecated fields, and the warnings for policies that use them.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::raw_object::{RawKind, RawObject};
use serde_json::Value;

use crate::policies::attachment::decision::reason;

/// Policy kind, deprecated field (a JSON pointer below `spec`), and its replacement.
const DEPRECATED: &[(RawKind, &str, &str)] = &[
    (RawKind::ClientTrafficPolicy, "/enableProxyProtocol", "proxyProtocol"),
    (
        RawKind::ClientTrafficPolicy,
        "/headers/preserveXRequestID",
        "headers.requestID",
    ),
    (RawKind::ClientTrafficPolicy, OPTIONAL, "tls.clientValidation.mode"),
    (RawKind::BackendTrafficPolicy, "/compression", "compressor"),
    (
        RawKind::SecurityPolicy,
        "/extAuth/grpc/backendRef",
        "extAuth.grpc.backendRefs",
    ),
    (
        RawKind::SecurityPolicy,
        "/extAuth/http/backendRef",
        "extAuth.http.backendRefs",
    ),
];

/// `false` is its default, which an API server may have filled in.
const OPTIONAL: &str = "/tls/clientValidation/optional";

/// Warnings about the deprecated fields that an accepted policy uses.
pub(in crate::policies) fn warnings(policy: &RawObject) -> Vec<Diagnostic> {
    let mut warnings = Vec::new();
    for (kind, field, replacement) in DEPRECATED {
        if *kind == policy.id.kind && is_used(policy, field) {
            warnings.push(warning(field, replacement));
        }
    }
    // This one is deprecated in all kinds.
    if is_used(policy, "/targetRef") {
        warnings.push(warning("/targetRef", "targetRefs"));
    }
    warnings
}

/// Whether the policy sets the field at `pointer` below `spec`.
fn is_used(policy: &RawObject, pointer: &str) -> bool {
    match policy.spec.pointer(pointer) {
        None | Some(Value::Null) => false,
        Some(Value::Array(items)) => !items.is_empty(),
        Some(Value::Bool(false)) => pointer != OPTIONAL,
        Some(_) => true,
    }
}

fn warning(pointer: &str, replacement: &str) -> Diagnostic {
    let field = pointer.trim_start_matches('/').replace('/', ".");
    let message = format!("spec.{field} is deprecated: use spec.{replacement}");
    Diagnostic::new(FieldPath::root(), reason::DEPRECATED_FIELD, message)
}
