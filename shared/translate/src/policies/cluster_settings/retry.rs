//! Retry settings.

use std::collections::BTreeSet;

use gateway_api::backend::retry::{
    BackOffPolicy as BackOffSpec, PerRetryPolicy as PerRetrySpec, Retry as Spec, RetryOn as OnSpec, TriggerEnum,
};
use gateway_api::duration::Duration;
use gateway_ir::traffic::retry::{BackOffPolicy, PerRetryPolicy, Retry, RetryOn};

use crate::policies::setting_fault::FaultEffect::LeaveOut;
use crate::policies::setting_fault::{FaultCollector, SettingFault, field_path};

pub(super) fn retry(spec: &Spec, faults: &mut FaultCollector) -> Retry {
    let Spec {
        num_retries,
        num_attempts_per_priority,
        retry_on,
        per_retry,
    } = spec;
    Retry {
        num_retries: faults.check_u32(LeaveOut, &["retry", "numRetries"], num_retries.map(i64::from)),
        num_attempts_per_priority: *num_attempts_per_priority,
        retry_on: retry_on.as_ref().and_then(|spec| retry_conditions(spec, faults)),
        per_retry: per_retry.as_ref().and_then(|spec| per_attempt(spec, faults)),
    }
}

/// The retry triggers and status codes, sorted and deduplicated.
fn retry_conditions(spec: &OnSpec, faults: &mut FaultCollector) -> Option<RetryOn> {
    let OnSpec {
        triggers,
        http_status_codes,
    } = spec;
    for (index, trigger) in triggers.iter().enumerate() {
        if let TriggerEnum::Other(name) = trigger {
            let path = field_path(&["retry", "retryOn", "triggers"]).item(index);
            let message = format!("{name:?} is not a supported retry trigger");
            faults.push(SettingFault::new(LeaveOut, path, message));
        }
    }
    let mut triggers = triggers.clone();
    triggers.sort_by(|a, b| a.as_str().cmp(b.as_str()));
    triggers.dedup();
    let statuses: BTreeSet<u16> = http_status_codes
        .iter()
        .filter_map(|code| u16::try_from(*code).ok())
        .collect();
    if triggers.is_empty() && statuses.is_empty() {
        return None;
    }
    Some(RetryOn {
        triggers,
        http_status_codes: statuses.into_iter().collect(),
    })
}

fn per_attempt(spec: &PerRetrySpec, faults: &mut FaultCollector) -> Option<PerRetryPolicy> {
    let PerRetrySpec { timeout, back_off } = spec;
    let back_off = back_off.as_ref().and_then(|spec| back_off_policy(spec, faults));
    if timeout.is_none() && back_off.is_none() {
        return None;
    }
    Some(PerRetryPolicy {
        timeout: *timeout,
        back_off,
    })
}

fn back_off_policy(spec: &BackOffSpec, faults: &mut FaultCollector) -> Option<BackOffPolicy> {
    let BackOffSpec {
        base_interval,
        max_interval,
    } = spec;
    let base_interval = base_interval.map(shortest_for_zero);
    let max_interval = max_interval.map(shortest_for_zero);
    let path = |field| ["retry", "perRetry", "backOff", field];
    faults.check_positive(LeaveOut, &path("baseInterval"), base_interval);
    faults.check_positive(LeaveOut, &path("maxInterval"), max_interval);
    match (base_interval, max_interval) {
        (None, None) => return None,
        (None, Some(_)) => {
            let longest = vec![field_path(&path("maxInterval"))];
            let message = "is required when maxInterval is set";
            faults.push(SettingFault::leaving_out(
                longest,
                field_path(&path("baseInterval")),
                message,
            ));
        }
        // A negative one has its fault already.
        (Some(base), Some(longest)) if base > longest && longest > Duration::ZERO => {
            let in_conflict = vec![field_path(&path("maxInterval")), field_path(&path("baseInterval"))];
            let message = "maxInterval can't be less than baseInterval";
            faults.push(SettingFault::leaving_out(
                in_conflict,
                field_path(&path("maxInterval")),
                message,
            ));
        }
        _ => {}
    }
    Some(BackOffPolicy {
        base_interval,
        max_interval,
    })
}

/// Envoy rejects a backoff of zero, and counts in milliseconds.
const fn shortest_for_zero(interval: Duration) -> Duration {
    if interval.is_zero() {
        Duration::from_millis(1)
    } else {
        interval
    }
}
