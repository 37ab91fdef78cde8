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
    let of_kind = DEPRECATED.iter().filter(|(kind, ..)| *kind == policy.id.kind);
    let fields = of_kind
        .map(|(_, field, instead)| (*field, *instead))
        .chain([("/targetRef", "targetRefs")]);
    let is_used = |field: &str| match policy.spec.pointer(field) {
        None | Some(Value::Null) => false,
        Some(Value::Array(items)) => !items.is_empty(),
        Some(Value::Bool(false)) => field != OPTIONAL,
        Some(_) => true,
    };
    let warning = |(field, instead): (&str, &str)| {
        let field = field.trim_start_matches('/').replace('/', ".");
        let message = format!("spec.{field} is deprecated: use spec.{instead}");
        Diagnostic::new(FieldPath::root(), reason::DEPRECATED_FIELD, message)
    };
    fields.filter(|(field, _)| is_used(field)).map(warning).collect()
}
