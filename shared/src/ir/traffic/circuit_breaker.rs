//! Circuit breakers.

use serde::Deserialize;
use serde::Serialize;

/// Limits of one cluster.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct CircuitBreaker {
    /// Connections.
    pub max_connections: Option<u32>,
    /// Requests waiting for a connection.
    pub max_pending_requests: Option<u32>,
    /// Requests in flight.
    pub max_parallel_requests: Option<u32>,
    /// Requests one connection carries.
    pub max_requests_per_connection: Option<u32>,
    /// Retries in flight.
    pub max_parallel_retries: Option<u32>,
    /// Limits of each endpoint.
    pub per_endpoint: Option<PerEndpointCircuitBreakers>,
    /// Limits retries to a percentage instead of a fixed number.
    pub retry_budget: Option<RetryBudget>,
}

/// Limits of one endpoint.
#[apply(serde_object!)]
#[derive(Clone, Debug, Default, PartialEq)]
pub struct PerEndpointCircuitBreakers {
    /// Connections.
    pub max_connections: Option<u32>,
}

/// Retries limited to a share of active requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RetryBudget {
    /// The share, in percent.
    #[serde(default)]
    pub percent: f64,
    /// Retries always allowed.
    #[serde(default)]
    pub min_retry_concurrency: u32,
}
