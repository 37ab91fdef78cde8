//! Envoy's messages: their types, their encoding, and helpers for small common messages.

pub(super) mod address;
pub(super) mod cel;
pub mod decode;
pub(super) mod descriptors;
pub(super) mod edit;
pub mod encode;
pub mod json;
mod json_parser;
pub(super) mod metadata;
pub mod newer_fields;
pub(super) mod pb;
pub(super) mod predicate;
pub(super) mod rules;
pub(super) mod string_match;
pub(super) mod values;
