//! Finds the objects that use a feature whose traffic differs on purpose from Envoy Gateway's.

use gateway_shared::api::kinds::ObjectKind;
use serde_json::Value;

/// A change of behavior, and the objects that it concerns.
#[derive(Clone, Debug)]
pub struct BehaviorNotice {
    /// The objects, as kind, namespace and name.
    pub objects: Vec<String>,
    /// What changes.
    pub change: &'static str,
}

/// A kind, whether an object's `spec` uses the feature, and what changes.
type BehaviorChange = (&'static str, fn(&Value) -> bool, &'static str);

const CHANGES: &[BehaviorChange] = &[
    (
        "HTTPRoute",
        |spec| values_at(spec, "rules.retry").next().is_some(),
        "`retry` also repeats idempotent requests after a reset or a per-try timeout",
    ),
    (
        "HTTPRoute",
        |spec| {
            values_at(spec, "rules.filters.requestRedirect")
                .any(|it| it.get("scheme").is_some() && it.get("hostname").is_none())
        },
        "a redirect to another scheme no longer keeps the port of the request's Host header",
    ),
    (
        "SecurityPolicy",
        |spec| {
            spec.get("oidc").is_some()
                && values_at(spec, "authorization.rules.principal.clientCIDRs")
                    .next()
                    .is_some()
        },
        "a denied address gets 403 before the OIDC login, not after it",
    ),
    (
        "BackendTrafficPolicy",
        |spec| {
            let mut rules = values_at(spec, "rateLimit.local.rules").chain(values_at(spec, "rateLimit.global.rules"));
            rules.any(|rule| {
                ["clientSelectors.sourceCIDR", "clientSelectors.path"]
                    .iter()
                    .any(|it| values_at(rule, it).count() > 1)
            })
        },
        "all `sourceCIDR` and `path` selectors of a rate limit rule must match, not only the last",
    ),
    (
        "BackendTrafficPolicy",
        |spec| values_at(spec, "healthCheck.active.http").next().is_some(),
        "HTTP health checks use HTTP/2 if the backend's protocol is HTTP/2 or gRPC",
    ),
    (
        "EnvoyProxy",
        |spec| {
            values_at(spec, "telemetry.accessLog.settings").any(|setting| {
                let has = |path| values_at(setting, path).next().is_some();
                has("format.text") && !has("format.json") && !(has("format.type") && has("sinks"))
            })
        },
        "an access log with `format.text` is written as that text, not as the default JSON",
    ),
];

/// The values at a dotted path, through any lists on the way.
fn values_at<'v>(value: &'v Value, path: &str) -> std::vec::IntoIter<&'v Value> {
    let items = |value: &'v Value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
    let step = |found: Vec<&'v Value>, field| {
        found
            .into_iter()
            .filter_map(|it| it.get(field))
            .flat_map(items)
            .collect()
    };
    path.split('.').fold(vec![value], step).into_iter()
}

/// The changes that concern any of `objects`.
pub fn notices(objects: &[(ObjectKind, Value)]) -> Vec<BehaviorNotice> {
    let notice = |(kind, uses, change): &BehaviorChange| {
        let using = objects
            .iter()
            .filter(|(of, it)| of.names().kind == *kind && it.get("spec").is_some_and(uses));
        let text = |object: &Value, pointer| {
            object
                .pointer(pointer)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let name = |(_, it): &(_, Value)| {
            format!(
                "{kind} {}/{}",
                text(it, "/metadata/namespace"),
                text(it, "/metadata/name")
            )
        };
        Some(BehaviorNotice {
            objects: using.map(name).collect(),
            change,
        })
        .filter(|notice| !notice.objects.is_empty())
    };
    CHANGES.iter().filter_map(notice).collect()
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
