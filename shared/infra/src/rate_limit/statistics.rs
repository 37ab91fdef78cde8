//! Maps the metric names of the rate limit service. The service names metrics by descriptor path; Envoy Gateway
//! dashboards expect a few fixed names, with the domain and the first keys as labels.

use serde_json::{Value, json};

/// The counters of each limit.
const LIMIT_COUNTERS: [&str; 5] = ["near_limit", "over_limit", "total_hits", "within_limit", "shadow_mode"];

/// The mapping, as the exporter of the service reads it.
pub(super) fn mapping() -> Value {
    let mut mappings = Vec::new();
    mappings.extend(LIMIT_COUNTERS.map(limit_with_one_key));
    mappings.extend(LIMIT_COUNTERS.map(limit_with_more_keys));
    mappings.extend(service_metrics());
    json!({"mappings": mappings})
}

/// The mapping of `counter` for limits whose descriptor has one key.
fn limit_with_one_key(counter: &str) -> Value {
    json!({
        "match": format!("ratelimit.service.rate_limit.*.*.{counter}"),
        "name": format!("ratelimit_service_rate_limit_{counter}"),
        "timer_type": "histogram",
        "labels": {"domain": "$1", "key1": "$2"},
    })
}

/// The mapping of `counter` for limits whose descriptor has several keys. Only the first two become labels.
fn limit_with_more_keys(counter: &str) -> Value {
    let part = r"([^\.]*)";
    json!({
        "match": format!(r"ratelimit\.service\.rate_limit\.{part}\.{part}\.{part}(\..*)?\.{counter}"),
        "match_type": "regex",
        "name": format!("ratelimit_service_rate_limit_{counter}"),
        "timer_type": "histogram",
        "labels": {"domain": "$1", "key1": "$2", "key2": "$3"},
    })
}

/// The mapping of a counter of the service itself. `label` gets the text that the `*` of `path` matches.
fn counter(path: &str, name: &str, label: Option<&str>) -> Value {
    let labels = match label {
        Some(label) => json!({label: "$1"}),
        None => json!({}),
    };
    json!({"match": path, "match_metric_type": "counter", "name": format!("ratelimit_service_{name}"), "labels": labels})
}

/// The mappings of the metrics that belong to no limit.
fn service_metrics() -> Vec<Value> {
    vec![
        counter(
            "ratelimit.service.call.should_rate_limit.*",
            "should_rate_limit_error",
            Some("err_type"),
        ),
        counter(
            "ratelimit_server.*.total_requests",
            "total_requests",
            Some("grpc_method"),
        ),
        json!({
            "match": "ratelimit_server.*.response_time",
            "name": "ratelimit_service_response_time_seconds",
            "timer_type": "histogram",
            // The service measures milliseconds.
            "scale": 0.001,
            "labels": {"grpc_method": "$1"},
        }),
        counter("ratelimit.service.config_load_success", "config_load_success", None),
        counter("ratelimit.service.config_load_error", "config_load_error", None),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_time_is_converted_from_milliseconds_to_seconds() {
        let mapping = mapping();
        let mut entries = mapping["mappings"].as_array().unwrap().iter();
        let time = entries
            .find(|entry| entry["name"] == "ratelimit_service_response_time_seconds")
            .unwrap();
        assert_eq!(time["scale"], 0.001);
    }
}
