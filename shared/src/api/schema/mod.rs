//! Schema constraints and validation rules for the CRDs generated from the API types.

pub(super) mod constraints;
pub(super) mod rules;
pub mod string_enum;
