//! The fault of an EnvoyProxy's setting.

use gateway_api::diagnostic::{Diagnostic, FieldPath};

use crate::policies::attachment::decision::reason::DEPRECATED_FIELD;

/// The condition reason for a class, Gateway or EnvoyProxy whose parameters can't be used.
pub const INVALID_PARAMETERS: &str = "InvalidParameters";

/// A warning that `field` is deprecated.
pub(super) fn deprecated_field(field: &str, replacement: &str) -> Diagnostic {
    Diagnostic::new(
        FieldPath::field(field),
        DEPRECATED_FIELD,
        format!("is deprecated: use {replacement}"),
    )
}

pub(super) fn invalid(path: FieldPath, message: impl Into<String>) -> Diagnostic {
    Diagnostic::new(path, INVALID_PARAMETERS, message)
}
