//! Takes invalid telemetry and an invalid filter order out of a Gateway's EnvoyProxy, so that the rest of it applies.

use std::sync::Arc;

use gateway_api::diagnostic::Diagnostic;
use gateway_api::envoy_proxy::access_log::ProxyAccessLogSink;
use gateway_api::envoy_proxy::{EnvoyProxySpec, ProxyTelemetry};

use super::envoy_proxy;
use super::fleet_gateway::FleetGateway;
use crate::engine::view::TrackedResources;
use crate::telemetry;

/// `member` without the invalid settings that may be ignored, and with a warning for each.
pub(super) fn without_invalid(view: &TrackedResources<'_>, mut member: FleetGateway, merged: bool) -> FleetGateway {
    let Some(proxy) = member.envoy_proxy.as_deref().filter(|_| envoy_proxy::has_warnings(view.config())) else {
        return member;
    };
    let mut faults = envoy_proxy::ignorable_faults(&proxy.spec).into_iter();
    // Translation stops at its first fault, so it runs again after each.
    while let Some(fault) = faults.next().or_else(|| telemetry::fault(view, &member, merged)) {
        let Some(proxy) = &mut member.envoy_proxy else { break };
        let (spec, warning) = (&mut Arc::make_mut(proxy).spec, envoy_proxy::as_ignored_warning(fault));
        // If removing the setting didn't help, only this ends the loop.
        if member.warnings.contains(&warning) {
            spec.telemetry = None;
        } else {
            remove(spec, &warning);
            member.warnings.push(warning);
        }
    }
    member.warnings.extend(member.own_envoy_proxy.iter().flat_map(|own| envoy_proxy::deprecated(&own.spec)));
    member
}

/// Removes the setting that `fault` is in.
fn remove(spec: &mut EnvoyProxySpec, fault: &Diagnostic) {
    let path = fault.path.to_string();
    let Some(path) = path.strip_prefix("spec.telemetry.") else { return spec.filter_order.clear() };
    if spec.telemetry.as_mut().and_then(|telemetry| remove_from_telemetry(telemetry, path)).is_none() {
        spec.telemetry = None;
    }
}

/// `None` if `path` is in no known setting. A sink is emptied, so that later paths keep their indexes.
fn remove_from_telemetry(telemetry: &mut ProxyTelemetry, path: &str) -> Option<()> {
    let index = |text: &str| text.parse::<usize>().ok();
    let steps: Vec<&str> = path.split(['.', '[', ']']).filter(|step| !step.is_empty()).collect();
    match steps.as_slice() {
        ["tracing", ..] => telemetry.tracing = None,
        ["metrics", "clusterStatName"] => telemetry.metrics.as_mut()?.cluster_stat_name = None,
        ["metrics", "matches", ..] => telemetry.metrics.as_mut()?.matches.clear(),
        ["metrics", "prometheus", ..] => telemetry.metrics.as_mut()?.prometheus.as_mut()?.compression = None,
        ["metrics", "sinks", sink, ..] => {
            telemetry.metrics.as_mut()?.sinks.get_mut(index(sink)?)?.open_telemetry = None
        }
        ["accessLog", "settings", setting, inside @ ..] => {
            let setting = telemetry.access_log.as_mut()?.settings.get_mut(index(setting)?)?;
            match inside {
                ["format", ..] => setting.format = None,
                ["matches", ..] => setting.matches.clear(),
                ["sinks", sink, ..] => *setting.sinks.get_mut(index(sink)?)? = ProxyAccessLogSink::default(),
                _ => return None,
            }
        }
        _ => return None,
    }
    Some(())
}
