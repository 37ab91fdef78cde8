//! What changes for objects when we replace their current controller, judged from each object alone and from
//! translating all of them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{Document, RawId, RawKind};
use gateway_documents::reading::read;
use gateway_ir::build_report::XdsBuildReport;
use gateway_resources::Resources;
use gateway_resources::externals::Externals;
use serde_json::Value;

use super::object::{HeldFleets, Statuses};
use super::policies::decisions;
use super::subjects::{StatusSubject, StatusSubjectKind};
use super::unenforced::not_enforced;
use crate::backends::backend;
use crate::fleets::envoy_proxy;
use crate::policies::enforcement::{FailClosedCause, unknown_fields};
use crate::translate::{Translation, TranslationCache, translate};

/// An object that would be served differently.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Difference {
    /// Whether something is closed because of it; otherwise something is left out.
    pub closes: bool,
    /// The object.
    pub object: StatusSubject,
    /// A message saying what isn't enforced, and the consequence.
    pub words: String,
}

/// What changes for an object of `kind` under the controller name `controller`. `None` if nothing changes, if the
/// object belongs to another controller, or if its status already says it isn't accepted.
pub fn difference(kind: RawKind, object: &Value, controller: &str) -> Option<Difference> {
    if !is_served_by(object, controller) {
        return None;
    }
    let object = read::<Document>(object).ok()?.into_object(kind);
    let words = not_enforced(&object)?;
    Some(Difference {
        closes: true,
        object: StatusSubject::new(StatusSubjectKind::Raw(kind), object.id.key),
        words,
    })
}

/// Whether `controller` may be serving the object: its status has no entries yet, or one of that controller which
/// doesn't reject it.
fn is_served_by(object: &Value, controller: &str) -> bool {
    let status = object.get("status").unwrap_or(&Value::Null);
    let ancestors = list_field(status, "ancestors");
    let parents = list_field(status, "parents");
    if ancestors.is_empty() && parents.is_empty() {
        return true;
    }
    ancestors.iter().chain(parents).any(|entry| {
        let entry_controller = entry.get("controllerName").and_then(Value::as_str);
        entry_controller == Some(controller) && !is_not_accepted(entry)
    })
}

/// The objects that are accepted now but won't be after translating all resources. `before` has the statuses written
/// for `config`'s controller. Look-ups of external data are assumed to succeed.
pub fn takeover_differences(
    mut resources: Resources,
    before: &BTreeMap<StatusSubject, Value>,
    config: &Config,
) -> Vec<Difference> {
    let mut cache = TranslationCache::default();
    let wanted = translate(&resources, config, &mut cache).wanted;
    resources.set_externals(Arc::new(Externals::default().with_placeholders_for(&wanted)));
    let translation = translate(&resources, config, &mut cache);
    let statuses = Statuses {
        resources: &resources,
        config,
        translation: &translation,
        live: None,
        held: &HeldFleets::new(),
        served: &XdsBuildReport::default(),
    };
    let closing_policies: BTreeSet<&RawId> = fail_closed_rules(&translation)
        .filter_map(|(_, cause)| cause.by.policy())
        .collect();

    let mut found = Vec::new();
    for object in statuses.subjects() {
        let Some(old_status) = before.get(&object) else {
            continue;
        };

        let ignored_fields = without_effect(&resources, &object);
        if !ignored_fields.is_empty() {
            found.push(Difference {
                closes: false,
                object: object.clone(),
                words: format!("{}: no effect", ignored_fields.join(", ")),
            });
        }

        let new_status = statuses.of(&object).unwrap_or_default();
        let messages = worsened_messages(old_status, &new_status, &config.controller_name);
        if !messages.is_empty() {
            found.push(Difference {
                closes: closes(&resources, &translation, &closing_policies, &object),
                words: messages.join("; "),
                object,
            });
        }
    }

    add_closed_layer4_routes(&translation, before, &mut found);
    found
}

/// The distinct messages of the conditions that are worse in the `new` status than in the `old` one.
fn worsened_messages<'s>(old: &Value, new: &'s Value, controller: &str) -> Vec<&'s str> {
    let old_conditions = flat_conditions(old, controller);
    let mut messages = Vec::new();
    for condition in flat_conditions(new, controller) {
        if is_worse(&condition, &old_conditions) && !messages.contains(&condition.message) {
            messages.push(condition.message);
        }
    }
    messages
}

/// Whether `condition` reports a problem at a listener, parent or ancestor that didn't have it in `old_conditions`.
fn is_worse(condition: &FlatCondition<'_>, old_conditions: &[FlatCondition<'_>]) -> bool {
    let was_true = |about: &str| {
        old_conditions
            .iter()
            .any(|old| old.place == condition.place && old.about == about && old.is_true())
    };
    match condition.about {
        "Accepted" | "ResolvedRefs" => !condition.is_true() && was_true(condition.about),
        "PartiallyInvalid" => condition.is_true() && !was_true("PartiallyInvalid") && was_true("Accepted"),
        _ => false,
    }
}

/// Adds the TLS, TCP and UDP routes that a policy closes, unless `found` already reports that. Other controllers reject
/// such a policy too, so its status doesn't get worse, but they leave its target open.
fn add_closed_layer4_routes(
    translation: &Translation,
    before: &BTreeMap<StatusSubject, Value>,
    found: &mut Vec<Difference>,
) {
    for (route, cause) in fail_closed_rules(translation) {
        if is_http(&route) || !before.contains_key(&route) {
            continue;
        }
        let Some(policy) = cause.by.policy() else {
            continue;
        };
        let policy = StatusSubject::new(StatusSubjectKind::Raw(policy.kind), policy.key.clone());
        let is_reported = found
            .iter()
            .any(|difference| difference.closes && (difference.object == policy || difference.object == route));
        if !is_reported {
            found.push(Difference {
                closes: true,
                object: route,
                words: cause.to_string(),
            });
        }
    }
}

/// The cause of each rule that fails closed, with its route.
fn fail_closed_rules(translation: &Translation) -> impl Iterator<Item = (StatusSubject, &FailClosedCause)> {
    translation.routes.iter().flat_map(|(id, fragment)| {
        let route = StatusSubject::new(StatusSubjectKind::Route(id.kind), id.key.clone());
        fragment.closed_rules().map(move |rule| (route.clone(), &rule.because))
    })
}

const fn is_http(route: &StatusSubject) -> bool {
    matches!(route.kind, StatusSubjectKind::Route(kind) if kind.is_http())
}

/// Whether something is closed because `object` isn't accepted.
fn closes(
    resources: &Resources,
    translation: &Translation,
    closing_policies: &BTreeSet<&RawId>,
    object: &StatusSubject,
) -> bool {
    let StatusSubjectKind::Raw(kind) = object.kind else {
        return true;
    };
    let id = RawId {
        kind,
        key: object.key.clone(),
    };
    let Some(policy) = resources.raw_objects().with_id(&id) else {
        return false;
    };
    if closing_policies.contains(&id) || !unknown_fields(policy).is_empty() {
        return true;
    }
    kind == RawKind::BackendTlsPolicy && decisions(translation, policy).any(|decision| !decision.faults.is_empty())
}

/// The fields of an EnvoyProxy or Backend that have no effect here.
fn without_effect(resources: &Resources, object: &StatusSubject) -> Vec<String> {
    let mut fields = Vec::new();
    if object.kind == StatusSubjectKind::EnvoyProxy
        && let Some(proxy) = resources.envoy_proxies().get(&object.key)
    {
        fields = envoy_proxy::without_effect(&proxy.spec);
    }
    if object.kind == StatusSubjectKind::Backend
        && let Some(backend) = resources.backends().get(&object.key)
        && let Some(field) = backend::without_effect(&backend.spec)
    {
        fields.push(field);
    }
    fields.into_iter().map(|field| format!("spec.{field}")).collect()
}

/// One condition of a status.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FlatCondition<'s> {
    /// The listener, parent or ancestor it is about, `infra/edge:https`; empty for the object as a whole.
    pub place: String,
    /// Its type.
    pub about: &'s str,
    /// `True`, `False` or `Unknown`.
    pub status: &'s str,
    /// Why, in a word.
    pub reason: &'s str,
    /// Why, in a sentence.
    pub message: &'s str,
}

impl FlatCondition<'_> {
    fn is_true(&self) -> bool {
        self.status == "True"
    }
}

/// The conditions of a status, excluding parent and ancestor entries of controllers other than `controller`.
pub fn flat_conditions<'s>(status: &'s Value, controller: &str) -> Vec<FlatCondition<'s>> {
    let mut found = Vec::new();
    add_conditions(status, "", &mut found);
    for listener in list_field(status, "listeners") {
        add_conditions(listener, &listener_place(string_field(listener, "name")), &mut found);
    }
    for entry in list_field(status, "parents")
        .iter()
        .chain(list_field(status, "ancestors"))
    {
        if string_field(entry, "controllerName") == controller {
            add_conditions(entry, &parent_place(entry), &mut found);
        }
    }
    found
}

/// Adds the conditions of a status, or of one of its entries, to `found`.
fn add_conditions<'s>(entry: &'s Value, place: &str, found: &mut Vec<FlatCondition<'s>>) {
    for condition in list_field(entry, "conditions") {
        found.push(FlatCondition {
            place: place.to_owned(),
            about: string_field(condition, "type"),
            status: string_field(condition, "status"),
            reason: string_field(condition, "reason"),
            message: string_field(condition, "message"),
        });
    }
}

/// The `place` of the conditions of a parent or ancestor entry: `namespace/name:section:port`, without missing parts.
fn parent_place(entry: &Value) -> String {
    let Some(reference) = entry.get("parentRef").or(entry.get("ancestorRef")) else {
        return String::new();
    };
    let key = ObjectKey::new(string_field(reference, "namespace"), string_field(reference, "name"));
    let mut parts = vec![key.to_string(), string_field(reference, "sectionName").to_owned()];
    if let Some(port) = reference.get("port").and_then(Value::as_u64) {
        parts.push(port.to_string());
    }
    parts.retain(|part| !part.is_empty());
    parts.join(":")
}

/// Whether an entry of a status says that the object isn't accepted.
fn is_not_accepted(entry: &Value) -> bool {
    list_field(entry, "conditions")
        .iter()
        .any(|condition| string_field(condition, "type") == "Accepted" && string_field(condition, "status") == "False")
}

/// The list in `field`; empty if there is none.
fn list_field<'v>(value: &'v Value, field: &str) -> &'v [Value] {
    match value.get(field) {
        Some(Value::Array(items)) => items,
        _ => &[],
    }
}

/// The string in `field`; empty if there is none.
fn string_field<'v>(value: &'v Value, field: &str) -> &'v str {
    value.get(field).and_then(Value::as_str).unwrap_or_default()
}

/// The `place` of the conditions of the listener `name`.
pub fn listener_place(name: &str) -> String {
    format!("listener {name}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::decision::RouteKind;

    const US: &str = "gateway.envoyproxy.io/gatewayclass-controller";

    fn policy_difference(kind: RawKind, spec: Value, controller: &str, accepted: &str) -> Option<(bool, String)> {
        let conditions = json!([{"type": "Accepted", "status": accepted}]);
        let status = json!({"ancestors": [{"controllerName": controller, "conditions": conditions}]});
        let object = json!({"metadata": {"name": "p", "namespace": "shop"}, "spec": spec, "status": status});
        difference(kind, &object, US).map(|found| (found.closes, found.words))
    }

    #[test]
    fn takeover_reports_only_our_accepted_policies_with_unknown_fields() {
        let policy = |spec: Value, controller, accepted| {
            policy_difference(RawKind::BackendTrafficPolicy, spec, controller, accepted)
        };
        let newer = || json!({"newLimit": {}});
        let (closes, words) = policy(newer(), US, "True").unwrap();
        assert!(
            closes && words.starts_with("spec.newLimit: unknown to this version"),
            "{words}"
        );
        assert_eq!(
            policy_difference(RawKind::BackendTlsPolicy, json!({"options": {"a": "b"}}), US, "True"),
            None
        );
        assert_eq!(policy(json!({"targetRefs": []}), US, "True"), None);
        assert_eq!(policy(newer(), US, "False"), None, "it is said already");
        assert_eq!(policy(newer(), "example.com/other", "True"), None, "it is none of ours");
    }

    const MANIFESTS: &str = r#"
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec:
  gatewayClassName: eg
  listeners: [{name: http, port: 80, protocol: HTTP}, {name: tcp, port: 9000, protocol: TCP}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: home, namespace: shop}
spec: {parentRefs: [{name: edge, sectionName: http}], rules: [{backendRefs: [{name: home, port: 80}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: queue, namespace: shop}
spec: {parentRefs: [{name: edge, sectionName: tcp}], rules: [{backendRefs: [{name: home, port: 80}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: home, namespace: shop}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: Secret
metadata: {name: login, namespace: shop}
stringData: {client-secret: hush}
---
apiVersion: v1
kind: Secret
metadata: {name: envoy-oidc-hmac, namespace: envoy-gateway-system}
stringData: {hmac-secret: hush}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: login, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: home}]
  oidc: {provider: {issuer: "https://login.example.com"}, clientID: shop, clientSecret: {name: login}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: SecurityPolicy
metadata: {name: tokens, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: TCPRoute, name: queue}]
  jwt: {providers: [{name: ours, remoteJWKS: {uri: "https://login.example.com/keys"}}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyExtensionPolicy
metadata: {name: module, namespace: shop}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: HTTPRoute, name: home}]
  wasm: [{name: guard, code: {type: HTTP, http: {url: "https://example.com/guard.wasm"}}}]
"#;

    #[test]
    fn takeover_reports_tcp_route_that_would_fail_closed() {
        let decoded = gateway_resources::decode::manifests("f", MANIFESTS);
        assert_eq!(decoded.errors, []);
        let resources: Resources = decoded.objects.into_iter().map(|found| found.object).collect();
        let status = |list: &str, reference: &str, section: Option<&str>, accepted: &str| {
            let conditions = json!([{"type": "Accepted", "status": accepted}]);
            let mut place = json!({"namespace": "shop", "name": "edge"});
            if let Some(section) = section {
                place["sectionName"] = section.into();
            }
            json!({list: [{"controllerName": US, reference: place, "conditions": conditions}]})
        };
        let of_policy = |section, accepted| status("ancestors", "ancestorRef", Some(section), accepted);
        let written = |kind, name: &str| StatusSubject::new(StatusSubjectKind::Raw(kind), ObjectKey::new("shop", name));
        let route = |kind, name: &str| StatusSubject::new(StatusSubjectKind::Route(kind), ObjectKey::new("shop", name));
        let before = BTreeMap::from([
            (written(RawKind::SecurityPolicy, "login"), of_policy("http", "True")),
            (written(RawKind::SecurityPolicy, "tokens"), of_policy("tcp", "False")),
            (
                written(RawKind::EnvoyExtensionPolicy, "module"),
                of_policy("http", "True"),
            ),
            (
                route(RouteKind::Http, "home"),
                status("parents", "parentRef", Some("http"), "True"),
            ),
            (
                route(RouteKind::Tcp, "queue"),
                status("parents", "parentRef", Some("tcp"), "True"),
            ),
        ]);
        let found = takeover_differences(resources, &before, &Config::default());
        let summary: Vec<_> = found
            .iter()
            .map(|difference| (difference.closes, difference.object.to_string()))
            .collect();
        // OIDC discovery and Wasm downloads are assumed to succeed.
        assert_eq!(summary, [(true, "TCPRoute shop/queue".to_owned())], "{found:#?}");
    }
}
