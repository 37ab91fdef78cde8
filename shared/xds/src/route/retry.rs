//! Retry policies.

use gateway_api::backend::retry::TriggerEnum;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::retry::{BackOffPolicy, PerRetryPolicy, Retry, RetryOn};

use crate::message::encode::pack;
use crate::message::pb::core;
use crate::message::pb::extensions::retry::host::previous_hosts::v3::PreviousHostsPredicate;
use crate::message::pb::extensions::retry::priority::previous_priorities::v3::PreviousPrioritiesConfig;
use crate::message::pb::route::{RetryPolicy, retry_policy};
use crate::message::values::{duration, uint32};
use crate::problem::BuildError;

const DEFAULT_RETRY_ON: &str = "connect-failure,refused-stream,unavailable,cancelled,retriable-status-codes";
/// How often Envoy looks for a host that was not tried yet.
const HOST_SELECTION_ATTEMPTS: i64 = 5;

/// The route's own retry policy, or else that of its traffic policy.
pub(crate) fn retry(source: &HttpRoute) -> Result<Option<RetryPolicy>, BuildError> {
    source.effective_retry().map(policy).transpose()
}

/// The header with which a route adds retry conditions for one request. The router removes it.
pub const RETRY_ON_HEADER: &str = "x-envoy-retry-on";
const ON_RESET: &str =
    "%CEL(request.method in ['GET', 'HEAD', 'OPTIONS', 'TRACE', 'PUT', 'DELETE'] ? 'reset' : 'reset-before-request')%";

/// Makes a rule's own `retry` cover resets and per-try timeouts, as the Gateway API asks. A request that isn't idempotent
/// is only retried if the backend can't have seen it.
pub(super) fn retry_on_reset_header(source: &HttpRoute) -> Option<core::HeaderValueOption> {
    source.retry.as_ref()?;
    Some(core::HeaderValueOption {
        header: Some(core::HeaderValue {
            key: RETRY_ON_HEADER.to_owned(),
            value: ON_RESET.to_owned(),
            ..core::HeaderValue::default()
        }),
        ..core::HeaderValueOption::default()
    })
}

fn policy(source: &Retry) -> Result<RetryPolicy, BuildError> {
    let Retry {
        num_retries: _,
        num_attempts_per_priority,
        retry_on,
        per_retry,
    } = source;
    let mut policy = RetryPolicy {
        retry_on: DEFAULT_RETRY_ON.to_owned(),
        retriable_status_codes: vec![503],
        num_retries: Some(uint32(source.retries())),
        retry_host_predicate: vec![avoid_previous_hosts()],
        host_selection_retry_max_attempts: HOST_SELECTION_ATTEMPTS,
        ..RetryPolicy::default()
    };

    if let Some(attempts) = *num_attempts_per_priority
        && attempts > 0
    {
        policy.retry_priority = Some(avoid_previous_priorities(attempts));
    }
    if let Some(RetryOn {
        triggers,
        http_status_codes,
    }) = retry_on
    {
        if !triggers.is_empty() {
            policy.retry_on = conditions(triggers)?;
        }
        policy.retriable_status_codes = http_status_codes.iter().copied().map(u32::from).collect();
    }
    if let Some(PerRetryPolicy { timeout, back_off }) = per_retry {
        policy.per_try_timeout = timeout.map(duration);
        policy.retry_back_off = back_off.as_ref().and_then(route_back_off);
    }
    Ok(policy)
}

/// Makes a retry prefer a host that wasn't tried yet.
fn avoid_previous_hosts() -> retry_policy::RetryHostPredicate {
    let config = pack(&PreviousHostsPredicate::default());
    retry_policy::RetryHostPredicate {
        name: "envoy.retry_host_predicates.previous_hosts".to_owned(),
        config_type: Some(retry_policy::retry_host_predicate::ConfigType::TypedConfig(config)),
    }
}

/// Makes retries move to another priority after this many `attempts`.
fn avoid_previous_priorities(attempts: i32) -> retry_policy::RetryPriority {
    let config = pack(&PreviousPrioritiesConfig {
        update_frequency: attempts,
    });
    retry_policy::RetryPriority {
        name: "envoy.retry_priorities.previous_priorities".to_owned(),
        config_type: Some(retry_policy::retry_priority::ConfigType::TypedConfig(config)),
    }
}

fn route_back_off(source: &BackOffPolicy) -> Option<retry_policy::RetryBackOff> {
    let BackOffPolicy {
        base_interval,
        max_interval,
    } = source;
    if base_interval.is_none() && max_interval.is_none() {
        return None;
    }
    Some(retry_policy::RetryBackOff {
        base_interval: base_interval.map(duration),
        max_interval: max_interval.map(duration),
    })
}

/// The retry policy for a filter's calls to an external service.
pub(crate) fn service_retry(source: &Retry) -> Result<core::RetryPolicy, BuildError> {
    // Status codes and per-try timeouts only apply to routes.
    let Retry {
        num_retries,
        num_attempts_per_priority: _,
        retry_on,
        per_retry,
    } = source;
    let retry_on = match retry_on {
        Some(retry_on) if !retry_on.triggers.is_empty() => conditions(&retry_on.triggers)?,
        _ => DEFAULT_RETRY_ON.to_owned(),
    };
    let back_off = per_retry.as_ref().and_then(|per_retry| per_retry.back_off.as_ref());
    Ok(core::RetryPolicy {
        retry_on,
        num_retries: num_retries.map(uint32),
        retry_back_off: back_off.and_then(service_back_off),
        ..core::RetryPolicy::default()
    })
}

/// Envoy requires a base interval here, and it must not exceed the maximum.
fn service_back_off(source: &BackOffPolicy) -> Option<core::BackoffStrategy> {
    let BackOffPolicy {
        base_interval,
        max_interval,
    } = source;
    Some(core::BackoffStrategy {
        base_interval: Some(duration((*base_interval).or(*max_interval)?)),
        max_interval: max_interval.map(duration),
    })
}

/// The `retry_on` string. Envoy spells the conditions like the API does.
fn conditions(triggers: &[TriggerEnum]) -> Result<String, BuildError> {
    let mut names = Vec::with_capacity(triggers.len());
    for trigger in triggers {
        if let TriggerEnum::Other(name) = trigger {
            let message =
                format!("{name:?} is not a retry condition that Envoy supports; remove it from retryOn.triggers");
            return Err(BuildError::new("retry", message));
        }
        names.push(trigger.as_str());
    }
    Ok(names.join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn empty_retry_status_codes_replace_the_default_503() {
        let on = RetryOn {
            triggers: vec![TriggerEnum::Reset],
            http_status_codes: Vec::new(),
        };
        let made = policy(&Retry {
            retry_on: Some(on),
            ..Retry::default()
        })
        .unwrap();
        assert_eq!(
            (made.retry_on.as_str(), made.retriable_status_codes.len()),
            ("reset", 0)
        );
        assert_eq!(policy(&Retry::default()).unwrap().retriable_status_codes, [503]);
    }

    #[test]
    fn unknown_retry_trigger_is_rejected() {
        assert!(conditions(&[TriggerEnum::Reset, TriggerEnum::Other("full-moon".to_owned())]).is_err());
    }
}
