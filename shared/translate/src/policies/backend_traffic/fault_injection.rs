//! Fault injection: delays and aborts.

use gateway_api::backend_traffic_policy::fault_injection::{
    FaultInjection as Spec, FaultInjectionAbort as AbortSpec, FaultInjectionDelay as DelaySpec,
};
use gateway_api::duration::Duration;
use gateway_ir::traffic::fault_injection::{FaultInjection, FaultInjectionAbort, FaultInjectionDelay};

use crate::policies::cluster_settings::FaultCollector;

pub(super) fn fault_injection(spec: &Spec, faults: &mut FaultCollector<'_>) -> FaultInjection {
    let Spec { delay, abort } = spec;
    FaultInjection {
        delay: delay.as_ref().map(|spec| injected_delay(spec, faults)),
        abort: abort.as_ref().map(|spec| injected_abort(spec, faults)),
    }
}

fn injected_delay(spec: &DelaySpec, faults: &mut FaultCollector<'_>) -> FaultInjectionDelay {
    let &DelaySpec {
        fixed_delay,
        percentage,
    } = spec;
    // A missing delay is rejected like one of zero.
    let delay = fixed_delay.unwrap_or(Duration::ZERO);
    faults.check_positive(&["faultInjection", "delay", "fixedDelay"], Some(delay));
    check_percentage("delay", percentage, faults);
    FaultInjectionDelay {
        fixed_delay,
        percentage,
    }
}

fn injected_abort(spec: &AbortSpec, faults: &mut FaultCollector<'_>) -> FaultInjectionAbort {
    let &AbortSpec {
        http_status,
        grpc_status,
        percentage,
    } = spec;
    if http_status.is_some_and(|status| !(200..600).contains(&status)) {
        faults.reject(&["faultInjection", "abort", "httpStatus"], "must be from 200 to 599");
    }
    check_percentage("abort", percentage, faults);
    let grpc_status = faults.check_u32(&["faultInjection", "abort", "grpcStatus"], grpc_status.map(i64::from));
    FaultInjectionAbort {
        http_status,
        grpc_status,
        percentage,
    }
}

fn check_percentage(field: &str, percentage: Option<f32>, faults: &mut FaultCollector<'_>) {
    if percentage.is_some_and(|percentage| !(0.0..=100.0).contains(&percentage)) {
        faults.reject(&["faultInjection", field, "percentage"], "must be from 0 to 100");
    }
}
