//! The statistics of the lean profile.
//!
//! Statistics of the process and of listeners are kept by family. Those of clusters, whose number grows with the routes,
//! are kept by name. `tests/standard/integration/conventions/lean_statistics.rs` holds the list against its readers.

use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::metrics::ProxyMetrics;
use gateway_api::envoy_proxy::profile::ProxyProfile;
use serde_json::Value;

use super::edit::{editable, field, message, remove_tags};
use super::metrics::{inclusion_list, stats_tags};
use super::options::StatsMatcher;
use super::{telemetry, to_yaml};

/// Envoy compares a prefix that ends in a dot without building the statistic's name.
const FAMILIES: [&str; 17] = [
    "server.",
    "control_plane.",
    // Envoy reads `warming_clusters` itself.
    "cluster_manager.",
    "listener_manager.",
    "overload.",
    "runtime.",
    "listener.",
    "http.",
    "tcp.",
    "udp.",
    "proxy_proto.",
    // These exist only with `enableVirtualHostStats` or a policy's `routeStatName`.
    "vhost.",
    // A rule in shadow mode has no effect but these counters. Their number doesn't grow with the routes.
    "http_local_rate_limiter.",
    "http_bandwidth_limiter.",
    "connection_limit.",
    // The metrics that extensions define.
    "wasmcustom.",
    "dynamicmodulescustom.",
];

/// What is kept of each cluster, and of the request log.
const SUFFIXES: [&str; 31] = [
    // Envoy's health check filter reads these.
    ".membership_degraded",
    ".membership_excluded",
    ".membership_healthy",
    ".membership_total",
    // Envoy reads it to choose between the intervals of active health checks.
    ".upstream_cx_total",
    ".upstream_cx_active",
    ".upstream_cx_connect_fail",
    ".upstream_cx_destroy_local_with_active_rq",
    ".upstream_cx_none_healthy",
    ".upstream_cx_overflow",
    ".upstream_cx_rx_bytes_total",
    ".upstream_cx_tx_bytes_total",
    ".upstream_rq_active",
    ".upstream_rq_active_overflow",
    ".upstream_rq_pending_active",
    ".upstream_rq_pending_failure_eject",
    ".upstream_rq_pending_overflow",
    ".upstream_rq_per_try_timeout",
    ".upstream_rq_retry",
    ".upstream_rq_timeout",
    ".upstream_rq_total",
    ".upstream_rq_tx_reset",
    ".circuit_breakers.default.cx_open",
    ".outlier_detection.ejections_active",
    // The only sign of requests that passed because the rate limit service failed.
    ".ratelimit.failure_mode_allowed",
    ".udp.sess_rx_datagrams",
    ".udp.sess_rx_errors",
    ".udp.sess_tx_datagrams",
    ".udp.sess_tx_errors",
    ".gateway_agent.logs_dropped",
    ".gateway_agent.logs_written",
];

/// The number, status classes and latency of a cluster's responses. Envoy repeats them under `external` and for each pair of
/// zones, and suffixes would keep those copies. Our cluster names have no dot after the last slash.
const RESPONSES: &str = r"cluster\.(.*/)?[^/.]+\.upstream_rq_(time|completed|[1-5]xx)";

/// The same for the names of `clusterStatName`, which may have dots anywhere.
const RESPONSE_SUFFIXES: [&str; 7] = [
    ".upstream_rq_completed",
    ".upstream_rq_time",
    ".upstream_rq_1xx",
    ".upstream_rq_2xx",
    ".upstream_rq_3xx",
    ".upstream_rq_4xx",
    ".upstream_rq_5xx",
];

const SIZE_SUFFIXES: [&str; 6] = [
    ".upstream_rq_body_size",
    ".upstream_rq_headers_count",
    ".upstream_rq_headers_size",
    ".upstream_rs_body_size",
    ".upstream_rs_headers_count",
    ".upstream_rs_headers_size",
];

const REMAINING_SUFFIXES: [&str; 5] = [
    ".remaining_cx",
    ".remaining_cx_pools",
    ".remaining_pending",
    ".remaining_retries",
    ".remaining_rq",
];

/// The statistics that a lean fleet keeps: those that are read, and those that its `metrics` ask for.
pub fn stats_matcher(metrics: &ProxyMetrics) -> StatsMatcher {
    let ProxyMetrics {
        prometheus: _,
        sinks: _,
        matches: _,
        enable_virtual_host_stats: _,
        enable_per_endpoint_stats,
        enable_request_response_sizes_stats,
        enable_circuit_breaker_remaining_stats,
        enable_grpc_stats,
        cluster_stat_name,
    } = metrics;
    let mut matcher = telemetry::stats_matcher(metrics).unwrap_or_default();
    matcher.prefix.extend(FAMILIES.map(str::to_owned));
    matcher.suffix.extend(SUFFIXES.map(str::to_owned));
    if cluster_stat_name.is_some() {
        matcher.suffix.extend(RESPONSE_SUFFIXES.map(str::to_owned));
    } else {
        matcher.regex.push(RESPONSES.to_owned());
    }

    if *enable_request_response_sizes_stats == Some(true) {
        matcher.suffix.extend(SIZE_SUFFIXES.map(str::to_owned));
    }
    if *enable_circuit_breaker_remaining_stats == Some(true) {
        matcher.suffix.extend(REMAINING_SUFFIXES.map(str::to_owned));
    }
    if *enable_per_endpoint_stats == Some(true) {
        matcher.regex.push(r"cluster\..+\.endpoint\..+".to_owned());
    }
    if *enable_grpc_stats == Some(true) {
        matcher.regex.push(r"cluster\..+\.grpc\..+".to_owned());
    }
    matcher
}

/// A fleet's bootstrap `text`, which has the overrides of its `spec`, with the statistics of its `profile`. `None` if
/// the profile changes nothing: it is the compatible one, or the bootstrap is the user's own.
pub fn with_profile(text: &str, profile: ProxyProfile, spec: &EnvoyProxySpec) -> Option<String> {
    if profile != ProxyProfile::Lean {
        return None;
    }
    let mut document = editable(text, spec)?;
    let stats = message(&mut document, "stats_config")?;
    remove_tags(stats, &stats_tags());

    let metrics = spec.telemetry.as_ref().and_then(|telemetry| telemetry.metrics.clone());
    let metrics = metrics.unwrap_or_default();
    // A matcher that an override has set or changed is the user's.
    let of_matches = telemetry::stats_matcher(&metrics).as_ref().map(inclusion_list);
    if field(stats, "stats_matcher") == of_matches.as_ref() {
        stats.insert("stats_matcher".to_owned(), inclusion_list(&stats_matcher(&metrics)));
    }
    Some(to_yaml(&Value::Object(document)))
}

#[cfg(test)]
mod tests {
    use gateway_documents::reading;
    use serde_json::json;

    use super::super::customize::customized;
    use super::super::{BootstrapOptions, bootstrap};
    use super::*;

    /// The `stats_config` of a lean fleet with this EnvoyProxy `spec`.
    fn lean_stats(spec: Value) -> Value {
        let spec: EnvoyProxySpec = reading::read(&spec).unwrap();
        let metrics = spec.telemetry.as_ref().and_then(|telemetry| telemetry.metrics.as_ref());
        let options = BootstrapOptions {
            stats_matcher: metrics.and_then(telemetry::stats_matcher),
            ..BootstrapOptions::in_container("agent", "infra/edge")
        };
        let text = customized(bootstrap(&options), spec.bootstrap.as_ref()).unwrap();
        assert_eq!(with_profile(&text, ProxyProfile::Compatible, &spec), None);

        let text = with_profile(&text, ProxyProfile::Lean, &spec).unwrap_or(text);
        serde_yaml::from_str::<Value>(&text).unwrap()["stats_config"].clone()
    }

    fn patterns(stats: &Value) -> &[Value] {
        stats["stats_matcher"]["inclusion_list"]["patterns"].as_array().unwrap()
    }

    fn patched(operation: &str, path: &str, value: &Value) -> Value {
        let patch = json!({"op": operation, "path": path, "value": value});
        lean_stats(json!({"bootstrap": {"type": "JSONPatch", "jsonPatches": [patch]}}))
    }

    #[test]
    fn a_lean_bootstrap_has_a_list_of_statistics_and_none_of_our_tags() {
        let stats = lean_stats(json!({}));
        assert_eq!(stats["stats_tags"], json!([]));
        assert_eq!(stats["use_all_default_tags"], true);
        assert!(patterns(&stats).contains(&json!({"suffix": ".membership_healthy"})));
    }

    #[test]
    fn matches_and_enabled_statistics_add_to_the_lean_list_also_with_a_merged_bootstrap() {
        let metrics = json!({
            "matches": [{"type": "RegularExpression", "value": ".*ssl.*"}, {"value": "a.b"}],
            "enableCircuitBreakerRemainingStats": true,
        });
        let merged = json!({"type": "Merge", "value": "stats_flush_interval: 9s"});
        let stats = lean_stats(json!({"telemetry": {"metrics": metrics}, "bootstrap": merged}));
        for expected in [
            json!({"safe_regex": {"google_re2": {}, "regex": ".*ssl.*"}}),
            json!({"exact": "a.b"}),
            json!({"suffix": ".remaining_rq"}),
            json!({"prefix": "server."}),
        ] {
            assert!(patterns(&stats).contains(&expected), "{expected}");
        }
        assert_eq!(stats["stats_tags"], json!([]));
    }

    #[test]
    fn tags_that_an_override_adds_or_sets_stay_in_a_lean_bootstrap() {
        let [.., priority] = stats_tags();
        for tag in [json!({"tag_name": "site", "fixed_value": "a"}), priority] {
            let only = json!([tag]);
            assert_eq!(patched("add", "/stats_config/stats_tags/-", &tag)["stats_tags"], only);
            assert_eq!(
                patched("replace", "/stats_config/stats_tags", &only)["stats_tags"],
                only
            );
        }
        let renamed = patched("replace", "/stats_config/stats_tags/3/tag_name", &json!("level"));
        assert_eq!(renamed["stats_tags"][3]["tag_name"], "level");
    }

    #[test]
    fn a_matcher_or_a_whole_bootstrap_of_the_user_is_not_made_lean() {
        let matcher = json!({"exclusion_list": {"patterns": [{"prefix": "http."}]}});
        assert_eq!(
            patched("add", "/stats_config/stats_matcher", &matcher)["stats_matcher"],
            matcher
        );
        assert_eq!(
            patched("add", "/stats_config/statsMatcher", &matcher).get("stats_matcher"),
            None
        );
        assert_eq!(lean_stats(json!({"bootstrap": {"value": "admin: {}"}})), Value::Null);
    }
}
