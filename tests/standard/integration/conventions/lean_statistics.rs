//! The lean profile keeps every statistic of Envoy that our programs, dashboard and alerts name.

use std::collections::BTreeSet;

use gateway_api::envoy_proxy::metrics::ProxyMetrics;
use gateway_infra::bootstrap::{StatsMatcher, lean};

use crate::conventions::{code_lines, is_identifier, root, sources};

/// The folders with code that queries or parses statistics.
const READERS: [&str; 5] = [
    "agent",
    "plugin",
    "shared/envoy-process/src",
    "shared/evidence/src",
    "shared/inspect/src",
];

/// How the names of statistics begin in that code, each with what precedes it in a full name.
const BEGINNINGS: [(&str, &str); 11] = [
    ("upstream_rq_", "cluster.a."),
    ("upstream_cx_", "cluster.a."),
    ("membership_", "cluster.a."),
    ("cx_open", "cluster.a.circuit_breakers.default."),
    ("ejections_", "cluster.a.outlier_detection."),
    ("sess_tx_", "cluster.a.udp."),
    ("sess_rx_", "cluster.a.udp."),
    ("downstream_rq_", "http.http-80."),
    ("downstream_cx_", "listener.0.0.0.0_80."),
    ("downstream_sess_", "udp.service."),
    ("logs_written", "access_logs.open_telemetry_access_log.gateway_agent."),
];

/// The statistics that are read by names of other forms.
const OTHERS: [&str; 6] = [
    "access_logs.open_telemetry_access_log.gateway_agent.logs_dropped",
    "control_plane.connected_state",
    "http.http-80.lua.errors",
    "listener.admin.downstream_cx_active",
    "proxy_proto.not_found_disallowed",
    "server.total_connections",
];

/// The list for `clusterStatName`, which has no regular expression. `tests/standard/e2e/proxy_statistics.rs` checks the other.
fn lean_list() -> StatsMatcher {
    lean::stats_matcher(&ProxyMetrics {
        cluster_stat_name: Some("a".to_owned()),
        ..ProxyMetrics::default()
    })
}

fn is_kept(list: &StatsMatcher, name: &str) -> bool {
    list.prefix.iter().any(|prefix| name.starts_with(prefix.as_str()))
        || list.suffix.iter().any(|suffix| name.ends_with(suffix.as_str()))
}

/// The identifiers in `line` that start with `beginning`. `beginning(a|b)` stands for two.
fn names_in(line: &str, beginning: &str) -> Vec<String> {
    let mut names = Vec::new();
    for (start, _) in line.match_indices(beginning) {
        let (before, found) = line.split_at(start);
        if before.ends_with(is_identifier) {
            continue;
        }
        let rest = found.trim_start_matches(beginning);
        let endings = match rest.strip_prefix('(') {
            Some(group) => group.split(')').next(),
            None => rest.split(|sign| !is_identifier(sign)).next(),
        };
        for ending in endings.unwrap_or_default().split('|') {
            names.push(format!("{beginning}{ending}"));
        }
    }
    // What is left of a pattern with a character class names nothing.
    names.retain(|name| name.chars().all(is_identifier) && !name.ends_with('_'));
    names
}

#[test]
fn the_lean_profile_keeps_the_statistics_that_our_programs_read() {
    let mut read = BTreeSet::from(OTHERS.map(str::to_owned));
    for (_, text) in READERS.into_iter().flat_map(sources) {
        for line in code_lines(&text) {
            for (beginning, scope) in BEGINNINGS {
                read.extend(names_in(line, beginning).iter().map(|name| format!("{scope}{name}")));
            }
        }
    }
    assert!(
        read.contains("cluster.a.upstream_rq_pending_active"),
        "the test finds no queries: {read:?}"
    );

    let list = lean_list();
    read.retain(|name| !is_kept(&list, name));
    assert!(
        read.is_empty(),
        "add these to shared/infra/src/bootstrap/lean.rs: {read:?}"
    );
    assert!(!is_kept(&list, "cluster.a.upstream_cx_connect_ms"));
}

#[test]
fn the_lean_profile_keeps_the_counters_that_are_the_only_result_of_a_setting() {
    for name in [
        "http_local_rate_limiter.http_local_rate_limit.shadow_mode",
        "http.http-80.csrf.request_invalid",
        "cluster.a.ratelimit.failure_mode_allowed",
        "wasmcustom.logins",
    ] {
        assert!(is_kept(&lean_list(), name), "{name}");
    }
}

/// Whether the lean profile has the Prometheus metric `envoy_NAME`.
fn has_metric(list: &StatsMatcher, name: &str) -> bool {
    let name = name.replace("_xx", "_5xx");
    let mut forms = vec![name.as_str()];
    forms.extend(
        ["_bucket", "_sum", "_count"]
            .iter()
            .filter_map(|part| name.strip_suffix(part)),
    );
    forms.into_iter().any(|form| {
        list.prefix
            .iter()
            .any(|prefix| form.starts_with(&prefix.replace('.', "_")))
            || list
                .suffix
                .iter()
                .any(|suffix| form == format!("cluster{}", suffix.replace('.', "_")))
    })
}

#[test]
fn the_lean_profile_keeps_the_metrics_of_our_dashboard_and_alerts() {
    const LABELS: [&str; 3] = ["cluster_name", "response_code_class", "tls_certificate"];
    let list = lean_list();
    for file in ["alerts.yaml", "dashboard.json"] {
        let text = std::fs::read_to_string(root().join("agent/monitoring").join(file)).expect("the file is shipped");
        for metric in names_in(&text, "envoy_") {
            let name = metric.trim_start_matches("envoy_");
            assert!(
                LABELS.contains(&name) || has_metric(&list, name),
                "{file} reads {metric}"
            );
        }
    }

    assert!(has_metric(&list, "cluster_upstream_rq_time_bucket"));
    assert!(!has_metric(&list, "cluster_external_upstream_rq_time_bucket"));
}
