//! Takes one invalid setting out of an EnvoyProxy's telemetry, so that the other settings apply.

use gateway_api::envoy_proxy::access_log::{ProxyAccessLogSetting, ProxyAccessLogSink};
use gateway_api::envoy_proxy::{EnvoyProxySpec, ProxyTelemetry};
use gateway_ir::values::cel;

/// Removes the setting that contains `path`, which is relative to `spec.telemetry`.
pub(crate) fn remove(spec: &mut EnvoyProxySpec, path: &str) {
    if spec
        .telemetry
        .as_mut()
        .and_then(|telemetry| remove_from_telemetry(telemetry, path))
        .is_none()
    {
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
                ["matches", ..] => remove_invalid_matches(setting),
                ["sinks", sink, ..] => *setting.sinks.get_mut(index(sink)?)? = ProxyAccessLogSink::default(),
                _ => return None,
            }
        }
        _ => return None,
    }
    Some(())
}

/// Keeps the valid expressions. If none is valid, the setting logs nothing, because it would log every request.
fn remove_invalid_matches(setting: &mut ProxyAccessLogSetting) {
    setting.matches.retain(|expression| cel::check(expression).is_ok());
    if setting.matches.is_empty() {
        // A setting without sinks logs to stdout.
        setting.sinks = vec![ProxyAccessLogSink::default(); setting.sinks.len().max(1)];
    }
}
