//! Other releases of Envoy Gateway and of the APIs.

mod envoy_gateway_compatibility;
mod unknown_fields;
mod upstream_fixes;
