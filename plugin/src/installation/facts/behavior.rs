//! Finds the objects that use a feature whose traffic differs on purpose from Envoy Gateway's.

use gateway_api::kinds::ObjectKind;
use gateway_documents::pointer::optional_string_at;
use serde_json::Value;

/// A change of behavior, and the objects that it concerns.
#[derive(Clone, Debug)]
pub struct BehaviorNotice {
    /// The objects, as kind, namespace and name.
    pub objects: Vec<String>,
    /// What changes.
    pub change: &'static str,
}

/// A feature whose traffic differs.
struct BehaviorChange {
    /// The kind that has the feature.
    kind: &'static str,
    /// Whether an object's `spec` uses it.
    is_used: fn(&Value) -> bool,
    /// What changes.
    change: &'static str,
}

const CHANGES: &[BehaviorChange] = &[
    BehaviorChange {
        kind: "HTTPRoute",
        is_used: |spec| has_value_at(spec, "rules.retry"),
        change: "`retry` also repeats idempotent requests after a reset or a per-try timeout",
    },
    BehaviorChange {
        kind: "HTTPRoute",
        is_used: redirects_to_scheme_without_hostname,
        change: "a redirect to another scheme no longer keeps the port of the request's Host header",
    },
    BehaviorChange {
        kind: "SecurityPolicy",
        is_used: combines_oidc_with_client_cidrs,
        change: "a denied address gets 403 before the OIDC login, not after it",
    },
    BehaviorChange {
        kind: "BackendTrafficPolicy",
        is_used: repeats_rate_limit_selector,
        change: "all `sourceCIDR` and `path` selectors of a rate limit rule must match, not only the last",
    },
    BehaviorChange {
        kind: "BackendTrafficPolicy",
        is_used: |spec| has_value_at(spec, "healthCheck.active.http"),
        change: "HTTP health checks use HTTP/2 if the backend's protocol is HTTP/2 or gRPC",
    },
    BehaviorChange {
        kind: "EnvoyProxy",
        is_used: has_text_log_written_as_json,
        change: "an access log with `format.text` is written as that text, not as the default JSON",
    },
];

fn redirects_to_scheme_without_hostname(spec: &Value) -> bool {
    values_at(spec, "rules.filters.requestRedirect")
        .iter()
        .any(|redirect| redirect.get("scheme").is_some() && redirect.get("hostname").is_none())
}

fn combines_oidc_with_client_cidrs(spec: &Value) -> bool {
    spec.get("oidc").is_some() && has_value_at(spec, "authorization.rules.principal.clientCIDRs")
}

fn repeats_rate_limit_selector(spec: &Value) -> bool {
    let mut rules = values_at(spec, "rateLimit.local.rules");
    rules.extend(values_at(spec, "rateLimit.global.rules"));
    rules.iter().any(|rule| {
        values_at(rule, "clientSelectors.sourceCIDR").len() > 1 || values_at(rule, "clientSelectors.path").len() > 1
    })
}

/// Whether an access log has a text format that Envoy Gateway ignores, which it does without a `type` or `sinks`.
fn has_text_log_written_as_json(spec: &Value) -> bool {
    values_at(spec, "telemetry.accessLog.settings").iter().any(|setting| {
        let has_only_text = has_value_at(setting, "format.text") && !has_value_at(setting, "format.json");
        let is_complete = has_value_at(setting, "format.type") && has_value_at(setting, "sinks");
        has_only_text && !is_complete
    })
}

/// The values at a dotted path, through any lists on the way.
fn values_at<'v>(value: &'v Value, path: &str) -> Vec<&'v Value> {
    let mut values = vec![value];
    for field in path.split('.') {
        let mut children = Vec::new();
        for parent in values {
            match parent.get(field) {
                Some(Value::Array(items)) => children.extend(items),
                Some(child) => children.push(child),
                None => {}
            }
        }
        values = children;
    }
    values
}

fn has_value_at(value: &Value, path: &str) -> bool {
    !values_at(value, path).is_empty()
}

/// The changes that concern any of `objects`.
pub fn notices(objects: &[(ObjectKind, Value)]) -> Vec<BehaviorNotice> {
    let mut notices = Vec::new();
    for &BehaviorChange { kind, is_used, change } in CHANGES {
        let mut users = Vec::new();
        for (object_kind, object) in objects {
            if object_kind.names().kind == kind && object.get("spec").is_some_and(is_used) {
                let namespace = optional_string_at(object, "/metadata/namespace").unwrap_or_default();
                let name = optional_string_at(object, "/metadata/name").unwrap_or_default();
                users.push(format!("{kind} {namespace}/{name}"));
            }
        }
        if !users.is_empty() {
            notices.push(BehaviorNotice { objects: users, change });
        }
    }
    notices
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn behavior_notice_names_only_objects_using_the_changed_feature() {
        let route = |name: &str, rule: Value| {
            (
                ObjectKind::HttpRoute,
                json!({"metadata": {"namespace": "shop", "name": name}, "spec": {"rules": [{}, rule]}}),
            )
        };
        let redirect = |to: Value| json!({"filters": [{"requestRedirect": to}]});
        let found = notices(&[
            route("plain", json!({})),
            route("retried", json!({"retry": {}})),
            route("secured", redirect(json!({"scheme": "https"}))),
            route("moved", redirect(json!({"scheme": "https", "hostname": "a.example"}))),
        ]);
        let named: Vec<_> = found.into_iter().map(|notice| notice.objects).collect();
        assert_eq!(named, [["HTTPRoute shop/retried"], ["HTTPRoute shop/secured"]]);
    }
}
