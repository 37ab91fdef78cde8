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
use crate::decision::ParentDecision;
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
    let entries = ["ancestors", "parents"]
        .iter()
        .filter_map(|list| object.pointer(&format!("/status/{list}"))?.as_array());
    let entries: Vec<&Value> = entries.flatten().collect();
    let ours: Vec<&Value> = entries
        .iter()
        .copied()
        .filter(|entry| entry.get("controllerName").and_then(Value::as_str) == Some(controller))
        .collect();
    if ours.is_empty() && !entries.is_empty() || !ours.is_empty() && ours.iter().all(|entry| is_not_accepted(entry)) {
        return None;
    }
    let object = read::<Document>(object).ok()?.of(kind);
    let words = not_enforced(&object)?;
    let object = StatusSubject::new(StatusSubjectKind::Raw(kind), object.id.key);
    Some(Difference {
        closes: true,
        object,
        words,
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
    let held = HeldFleets::new();
    let statuses = Statuses {
        resources: &resources,
        config,
        translation: &translation,
        live: None,
        held: &held,
        served: &XdsBuildReport::default(),
    };
    let closing: BTreeSet<&RawId> = fail_closed_rules(&translation)
        .filter_map(|(_, closing)| closing.by.policy())
        .collect();
    let mut found = Vec::new();
    for object in statuses.subjects() {
        let Some(was) = before.get(&object) else { continue };
        let without_effect = without_effect(&resources, &object);
        if !without_effect.is_empty() {
            let words = format!("{}: no effect", without_effect.join(", "));
            found.push(Difference {
                closes: false,
                object: object.clone(),
                words,
            });
        }
        let status = statuses.of(&object).unwrap_or_default();
        let was = flat_conditions(was, &config.controller_name);
        let was_true = |now: &FlatCondition<'_>| {
            was.iter()
                .any(|it| (&it.place, it.about) == (&now.place, now.about) && it.is_true())
        };
        let mut words: Vec<&str> = Vec::new();
        let is_worse = |now: &&FlatCondition<'_>| match now.about {
            "Accepted" | "ResolvedRefs" => !now.is_true() && was_true(now),
            "PartiallyInvalid" => {
                now.is_true()
                    && !was_true(now)
                    && was_true(&FlatCondition {
                        about: "Accepted",
                        ..(*now).clone()
                    })
            }
            _ => false,
        };
        let now = flat_conditions(&status, &config.controller_name);
        for now in now.iter().filter(is_worse) {
            if !words.contains(&now.message) {
                words.push(now.message);
            }
        }
        if !words.is_empty() {
            let closes = closes(&resources, &translation, &closing, &object);
            found.push(Difference {
                closes,
                words: words.join("; "),
                object,
            });
        }
    }
    // Other controllers reject such a policy too, but leave its target open.
    for (route, closing) in fail_closed_rules(&translation).filter(|(route, _)| !is_http(route)) {
        let Some(policy) = closing.by.policy() else { continue };
        let policy = StatusSubject::new(StatusSubjectKind::Raw(policy.kind), policy.key.clone());
        let is_reported =
            |object: &StatusSubject| found.iter().any(|it: &Difference| it.closes && it.object == *object);
        if before.contains_key(&route) && !is_reported(&policy) && !is_reported(&route) {
            found.push(Difference {
                closes: true,
                object: route,
                words: closing.to_string(),
            });
        }
    }
    found
}

/// The cause of each rule that fails closed, with its route.
fn fail_closed_rules(translation: &Translation) -> impl Iterator<Item = (StatusSubject, &FailClosedCause)> {
    translation.routes.iter().flat_map(|(id, fragment)| {
        let closed = fragment
            .parents
            .iter()
            .flat_map(ParentDecision::listeners)
            .flat_map(|listener| &listener.closed);
        closed.map(move |closed| {
            (
                StatusSubject::new(StatusSubjectKind::Route(id.kind), id.key.clone()),
                &closed.because,
            )
        })
    })
}

const fn is_http(route: &StatusSubject) -> bool {
    matches!(route.kind, StatusSubjectKind::Route(kind) if kind.is_http())
}

/// Whether something is closed because `object` isn't accepted.
fn closes(
    resources: &Resources,
    translation: &Translation,
    closing: &BTreeSet<&RawId>,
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
    let has_faults = || decisions(translation, policy).any(|decision| !decision.faults.is_empty());
    closing.contains(&id) || !unknown_fields(policy).is_empty() || kind == RawKind::BackendTlsPolicy && has_faults()
}

/// The fields of an EnvoyProxy or Backend that have no effect here.
fn without_effect(resources: &Resources, object: &StatusSubject) -> Vec<String> {
    let fields = match object.kind {
        StatusSubjectKind::EnvoyProxy => {
            let proxy = resources.envoy_proxies().get(&object.key);
            proxy
                .map(|proxy| envoy_proxy::without_effect(&proxy.spec))
                .unwrap_or_default()
        }
        StatusSubjectKind::Backend => {
            let backend = resources.backends().get(&object.key);
            backend
                .and_then(|backend| backend::without_effect(&backend.spec))
                .into_iter()
                .collect()
        }
        _ => Vec::new(),
    };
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
    let list = |name: &str| status.get(name).and_then(Value::as_array).into_iter().flatten();
    let text = |value: &'s Value, field: &str| value.get(field).and_then(Value::as_str).unwrap_or_default();
    let listeners = list("listeners").map(|listener| (listener_place(text(listener, "name")), listener));
    let others = list("parents").chain(list("ancestors"));
    let is_ours = |entry: &&'s Value| text(entry, "controllerName") == controller;
    let others = others.filter(is_ours).map(|entry| {
        let place = entry
            .get("parentRef")
            .or_else(|| entry.get("ancestorRef"))
            .unwrap_or(&Value::Null);
        let port = place.get("port").and_then(Value::as_u64).map(|port| port.to_string());
        let [namespace, name, section] = ["namespace", "name", "sectionName"].map(|field| text(place, field));
        let key = ObjectKey::new(namespace, name).to_string();
        let parts = [&*key, section, port.as_deref().unwrap_or_default()];
        (
            parts
                .into_iter()
                .filter(|part| !part.is_empty())
                .collect::<Vec<_>>()
                .join(":"),
            entry,
        )
    });
    let mut found = Vec::new();
    for (place, entry) in std::iter::once((String::new(), status)).chain(listeners).chain(others) {
        for condition in entry.get("conditions").and_then(Value::as_array).into_iter().flatten() {
            let [about, status, reason, message] =
                ["type", "status", "reason", "message"].map(|field| text(condition, field));
            found.push(FlatCondition {
                place: place.clone(),
                about,
                status,
                reason,
                message,
            });
        }
    }
    found
}

/// Whether an entry of a status says that the object isn't accepted.
fn is_not_accepted(entry: &Value) -> bool {
    let conditions = entry.get("conditions").and_then(Value::as_array);
    conditions.into_iter().flatten().any(|condition| {
        let text = |field: &str| condition.get(field).and_then(Value::as_str);
        text("type") == Some("Accepted") && text("status") == Some("False")
    })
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
        let summary: Vec<_> = found.iter().map(|it| (it.closes, it.object.to_string())).collect();
        // OIDC discovery and Wasm downloads are assumed to succeed.
        assert_eq!(summary, [(true, "TCPRoute shop/queue".to_owned())], "{found:#?}");
    }
}
