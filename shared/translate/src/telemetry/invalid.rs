//! Takes one invalid setting out of an EnvoyProxy's telemetry, so that the other settings apply.

use gateway_api::envoy_proxy::access_log::{ProxyAccessLogSetting, ProxyAccessLogSink};
use gateway_api::envoy_proxy::metrics::ProxyMetrics;
use gateway_api::envoy_proxy::{EnvoyProxySpec, ProxyTelemetry};
use gateway_ir::values::cel;

/// Removes the setting that contains `path`, which is relative to `spec.telemetry`. If no known setting contains it,
/// all telemetry is removed.
pub(crate) fn remove(spec: &mut EnvoyProxySpec, path: &str) {
    let Some(telemetry) = &mut spec.telemetry else {
        return;
    };
    if remove_from_telemetry(telemetry, path).is_none() {
        spec.telemetry = None;
    }
}

/// `None` if `path` is in no known setting. A sink is emptied, so that later paths keep their indexes.
fn remove_from_telemetry(telemetry: &mut ProxyTelemetry, path: &str) -> Option<()> {
    let steps: Vec<&str> = path.split(['.', '[', ']']).filter(|step| !step.is_empty()).collect();
    match steps.as_slice() {
        ["tracing", ..] => {
            telemetry.tracing = None;
            Some(())
        }
        ["metrics", steps @ ..] => remove_from_metrics(telemetry.metrics.as_mut()?, steps),
        ["accessLog", "settings", index, steps @ ..] => {
            let settings = &mut telemetry.access_log.as_mut()?.settings;
            remove_from_access_log(item_at(settings, index)?, steps)
        }
        _ => None,
    }
}

/// Like [`remove_from_telemetry`], for the `steps` of a path below `metrics`.
fn remove_from_metrics(metrics: &mut ProxyMetrics, steps: &[&str]) -> Option<()> {
    match steps {
        ["clusterStatName"] => metrics.cluster_stat_name = None,
        ["matches", ..] => metrics.matches.clear(),
        ["prometheus", ..] => metrics.prometheus.as_mut()?.compression = None,
        ["sinks", index, ..] => item_at(&mut metrics.sinks, index)?.open_telemetry = None,
        _ => return None,
    }
    Some(())
}

/// Like [`remove_from_telemetry`], for the `steps` of a path below an access log setting.
fn remove_from_access_log(setting: &mut ProxyAccessLogSetting, steps: &[&str]) -> Option<()> {
    match steps {
        ["format", ..] => setting.format = None,
        ["matches", ..] => remove_invalid_matches(setting),
        ["sinks", index, ..] => *item_at(&mut setting.sinks, index)? = ProxyAccessLogSink::default(),
        _ => return None,
    }
    Some(())
}

/// The item whose index is the step of a path.
fn item_at<'l, T>(list: &'l mut [T], index: &str) -> Option<&'l mut T> {
    list.get_mut(index.parse::<usize>().ok()?)
}

/// Keeps the valid expressions. If none is valid, the setting logs nothing, because it would log every request.
fn remove_invalid_matches(setting: &mut ProxyAccessLogSetting) {
    setting.matches.retain(|expression| cel::check(expression).is_ok());
    if setting.matches.is_empty() {
        // A setting without sinks logs to stdout.
        setting.sinks = vec![ProxyAccessLogSink::default(); setting.sinks.len().max(1)];
    }
}
