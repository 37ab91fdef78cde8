//! Fault injection: delays and aborts.

use gateway_api::backend_traffic_policy::fault_injection::{
    FaultInjection as Spec, FaultInjectionAbort as AbortSpec, FaultInjectionDelay as DelaySpec,
};
use gateway_api::duration::Duration;
use gateway_ir::traffic::fault_injection::{FaultInjection, FaultInjectionAbort, FaultInjectionDelay};

use crate::policies::setting_fault::FaultEffect::Close;
use crate::policies::setting_fault::{FaultCollector, SettingFault, field_path};

const PERCENT_RANGE: &str = "must be from 0 to 100";

pub(super) fn fault_injection(spec: &Spec, faults: &mut FaultCollector) -> FaultInjection {
    let Spec { delay, abort } = spec;
    FaultInjection {
        delay: delay.as_ref().map(|spec| injected_delay(spec, faults)),
        abort: abort.as_ref().map(|spec| injected_abort(spec, faults)),
    }
}

fn injected_delay(spec: &DelaySpec, faults: &mut FaultCollector) -> FaultInjectionDelay {
    let &DelaySpec {
        fixed_delay,
        percentage,
    } = spec;
    let delay = field_path(&["faultInjection", "delay"]);
    if fixed_delay.is_none_or(|time| time <= Duration::ZERO) {
        let path = delay.clone().child("fixedDelay");
        let candidates = vec![path.clone(), delay.clone()];
        faults.push(SettingFault::leaving_out(candidates, path, "must be longer than 0s"));
    }
    if is_out_of_range(percentage) {
        // Without a percentage, Envoy delays every request, which a negative one didn't ask for.
        let path = delay.clone().child("percentage");
        let is_negative = percentage.is_some_and(|percentage| percentage < 0.0);
        let setting = if is_negative { delay } else { path.clone() };
        faults.push(SettingFault::leaving_out(vec![setting], path, PERCENT_RANGE));
    }
    FaultInjectionDelay {
        fixed_delay,
        percentage,
    }
}

/// An abort may block a route on purpose, so its faults close.
fn injected_abort(spec: &AbortSpec, faults: &mut FaultCollector) -> FaultInjectionAbort {
    let &AbortSpec {
        http_status,
        grpc_status,
        percentage,
    } = spec;
    if http_status.is_some_and(|status| !(200..600).contains(&status)) {
        faults.reject(&["faultInjection", "abort", "httpStatus"], "must be from 200 to 599");
    }
    if is_out_of_range(percentage) {
        faults.reject(&["faultInjection", "abort", "percentage"], PERCENT_RANGE);
    }
    let grpc_status = faults.check_u32(
        Close,
        &["faultInjection", "abort", "grpcStatus"],
        grpc_status.map(i64::from),
    );
    FaultInjectionAbort {
        http_status,
        grpc_status,
        percentage,
    }
}

fn is_out_of_range(percentage: Option<f32>) -> bool {
    percentage.is_some_and(|percentage| !(0.0..=100.0).contains(&percentage))
}
