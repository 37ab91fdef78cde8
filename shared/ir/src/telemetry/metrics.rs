//! Which statistics the proxies keep.

use crate::serialization::absence::is_default;

/// Which statistics the proxies keep.
#[apply(ir_struct!)]
pub struct Metrics {
    /// For each virtual host.
    pub enable_virtual_host_stats: bool,
    /// For each endpoint.
    pub enable_per_endpoint_stats: bool,
    /// The remaining capacity of circuit breakers.
    #[serde(skip_serializing_if = "is_default")]
    pub enable_circuit_breaker_remaining_stats: bool,
    /// Sizes of requests and responses.
    pub enable_request_response_sizes_stats: bool,
}
