//! Circuit breakers.

use gateway_ir::traffic::circuit_breaker::{CircuitBreaker, RetryBudget};

use crate::message::pb::cluster::CircuitBreakers;
use crate::message::pb::cluster::circuit_breakers::{Thresholds, thresholds};
use crate::message::values::{percent, uint32};

/// The default limit on parallel retries. It equals the limit on requests, since restarting pods cause bursts of
/// retries.
const DEFAULT_RETRIES: u32 = 1024;
/// Envoy's default for a retry budget's `min_retry_concurrency`.
const DEFAULT_BUDGET_CONCURRENCY: u32 = 3;

/// The limits of a cluster. `track_remaining` adds gauges for the capacity that is left.
pub(super) fn circuit_breakers(source: Option<&CircuitBreaker>, track_remaining: bool) -> CircuitBreakers {
    let default = CircuitBreaker::default();
    // `max_requests_per_connection` is set in the protocol options.
    let CircuitBreaker {
        max_connections,
        max_pending_requests,
        max_parallel_requests,
        max_requests_per_connection: _,
        max_parallel_retries,
        per_endpoint,
        retry_budget,
    } = source.unwrap_or(&default);

    let limits = Thresholds {
        max_connections: max_connections.map(uint32),
        max_pending_requests: max_pending_requests.map(uint32),
        max_requests: max_parallel_requests.map(uint32),
        max_retries: Some(uint32(max_parallel_retries.unwrap_or(DEFAULT_RETRIES))),
        retry_budget: retry_budget.as_ref().map(budget),
        track_remaining,
        ..Thresholds::default()
    };

    let mut per_host_thresholds = Vec::new();
    if let Some(connections) = per_endpoint.as_ref().and_then(|limits| limits.max_connections) {
        per_host_thresholds.push(Thresholds {
            max_connections: Some(uint32(connections)),
            ..Thresholds::default()
        });
    }

    CircuitBreakers {
        thresholds: vec![limits],
        per_host_thresholds,
    }
}

fn budget(source: &RetryBudget) -> thresholds::RetryBudget {
    let RetryBudget {
        percent: share,
        min_retry_concurrency,
    } = source;
    let min_retry_concurrency = match *min_retry_concurrency {
        DEFAULT_BUDGET_CONCURRENCY => None,
        other => Some(uint32(other)),
    };
    thresholds::RetryBudget {
        budget_percent: Some(percent(*share)),
        min_retry_concurrency,
        ..thresholds::RetryBudget::default()
    }
}
