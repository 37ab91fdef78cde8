//! Takes invalid telemetry and an invalid filter order out of a Gateway's EnvoyProxy, so that the rest of it applies.

use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::EnvoyProxySpec;

use super::envoy_proxy;
use super::fleet_gateway::FleetGateway;
use crate::engine::view::TrackedResources;
use crate::telemetry;

/// `member` without the invalid settings that may be ignored, and with a warning for each.
pub(super) fn without_invalid(view: &TrackedResources<'_>, mut member: FleetGateway, merged: bool) -> FleetGateway {
    let Some(proxy) = member.envoy_proxy.as_deref() else {
        return member;
    };
    let has_warnings = envoy_proxy::has_warnings(view.config());
    let mut faults = envoy_proxy::ignorable_faults(&proxy.spec, view.config()).into_iter();
    let translation_fault = |member: &FleetGateway| {
        if has_warnings {
            telemetry::fault(view, member, merged)
        } else {
            None
        }
    };
    // Translation stops at its first fault, so it runs again after each.
    while let Some(fault) = faults.next().or_else(|| translation_fault(&member)) {
        let Some(proxy) = &mut member.envoy_proxy else { break };
        let spec = &mut Arc::make_mut(proxy).spec;
        let warning = envoy_proxy::as_ignored_warning(fault);
        // If removing the setting didn't help, only this ends the loop.
        if member.warnings.contains(&warning) {
            spec.telemetry = None;
        } else {
            remove(spec, &warning);
            member.warnings.push(warning);
        }
    }
    if has_warnings {
        member.warnings.extend(
            member
                .own_envoy_proxy
                .iter()
                .flat_map(|own| envoy_proxy::deprecated(&own.spec)),
        );
    }
    member
}

/// Removes the setting that `fault` is in.
fn remove(spec: &mut EnvoyProxySpec, fault: &Diagnostic) {
    let path = fault.path.to_string();
    let Some(path) = path.strip_prefix("spec.telemetry.") else {
        return spec.filter_order.clear();
    };
    telemetry::invalid::remove(spec, path);
}
