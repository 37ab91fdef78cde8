//! Circuit breakers for backends.

use gateway_api::backend::circuit_breaker::{
    CircuitBreaker as Spec, PerEndpointCircuitBreakers as PerEndpointSpec, RetryBudget as BudgetSpec,
};
use gateway_ir::traffic::circuit_breaker::{CircuitBreaker, PerEndpointCircuitBreakers, RetryBudget};

use crate::policies::setting_fault::FaultCollector;
use crate::policies::setting_fault::FaultEffect::Close;

/// The default `minRetryConcurrency`.
const DEFAULT_MIN_RETRY_CONCURRENCY: u32 = 3;

pub(super) fn circuit_breaker(spec: &Spec, faults: &mut FaultCollector) -> CircuitBreaker {
    let Spec {
        max_connections,
        max_pending_requests,
        max_parallel_requests,
        max_parallel_retries,
        max_requests_per_connection,
        per_endpoint,
        retry_budget,
    } = spec;
    let mut limit = |field: &str, value: Option<i64>| faults.check_u32(Close, &["circuitBreaker", field], value);
    CircuitBreaker {
        max_connections: limit("maxConnections", *max_connections),
        max_pending_requests: limit("maxPendingRequests", *max_pending_requests),
        max_parallel_requests: limit("maxParallelRequests", *max_parallel_requests),
        max_requests_per_connection: limit("maxRequestsPerConnection", *max_requests_per_connection),
        max_parallel_retries: limit("maxParallelRetries", *max_parallel_retries),
        per_endpoint: per_endpoint.as_ref().map(|spec| per_endpoint_limits(spec, faults)),
        retry_budget: retry_budget.as_ref().map(|spec| budget(spec, faults)),
    }
}

fn per_endpoint_limits(spec: &PerEndpointSpec, faults: &mut FaultCollector) -> PerEndpointCircuitBreakers {
    let PerEndpointSpec { max_connections } = spec;
    PerEndpointCircuitBreakers {
        max_connections: faults.check_u32(
            Close,
            &["circuitBreaker", "perEndpoint", "maxConnections"],
            *max_connections,
        ),
    }
}

fn budget(spec: &BudgetSpec, faults: &mut FaultCollector) -> RetryBudget {
    let BudgetSpec {
        percent,
        min_retry_concurrency,
    } = spec;
    let share = f64::from(percent.numerator) / f64::from(percent.denominator.unwrap_or(100)) * 100.0;
    if !(0.0..=100.0).contains(&share) {
        faults.reject(
            &["circuitBreaker", "retryBudget", "percent"],
            "must be from 0 to 100 percent",
        );
    }
    RetryBudget {
        percent: share,
        min_retry_concurrency: min_retry_concurrency.unwrap_or(DEFAULT_MIN_RETRY_CONCURRENCY),
    }
}
