//! The names of an Envoy resource as plain strings.

use gateway_xds::{PlainName, UsualName};

/// The name of a resource without its content hash. A route configuration keeps its filter hash.
pub fn without_content_hash(name: &str) -> &str {
    UsualName::of(name).as_str()
}

/// The name of a resource as Envoy Gateway has it: without its content hash and its filter hash.
pub fn without_hashes(name: &str) -> &str {
    PlainName::of(name).as_str()
}
