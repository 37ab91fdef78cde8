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
    for fault in envoy_proxy::ignorable_faults(&proxy.spec, view.config()) {
        ignore_setting(&mut member, fault);
    }
    if !has_warnings {
        return member;
    }

    // The translation of telemetry stops at its first fault, so it runs again after each.
    while let Some(fault) = telemetry::fault(view, &member, merged) {
        ignore_setting(&mut member, fault);
    }
    if let Some(own_proxy) = &member.own_envoy_proxy {
        member.warnings.extend(envoy_proxy::deprecated(&own_proxy.spec));
    }
    member
}

/// Removes the setting with this fault from the effective EnvoyProxy, and adds a warning.
fn ignore_setting(member: &mut FleetGateway, fault: Diagnostic) {
    let Some(proxy) = &mut member.envoy_proxy else {
        return;
    };
    let spec = &mut Arc::make_mut(proxy).spec;
    let warning = envoy_proxy::as_ignored_warning(fault);
    if member.warnings.contains(&warning) {
        // Removing the setting didn't help. Without any telemetry, the fault can't occur a third time.
        spec.telemetry = None;
    } else {
        remove(spec, &warning);
        member.warnings.push(warning);
    }
}

/// Removes the setting that `fault` is in.
fn remove(spec: &mut EnvoyProxySpec, fault: &Diagnostic) {
    let path = fault.path.to_string();
    match path.strip_prefix("spec.telemetry.") {
        Some(path) => telemetry::invalid::remove(spec, path),
        None => spec.filter_order.clear(),
    }
}
