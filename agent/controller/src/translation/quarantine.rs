//! The quarantine of objects that proxies reject. Each is served without the rejected part until it or something that it
//! refers to is changed, so that everything else on its listener can still be updated.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_agent_provider::LoadedObjects;
use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{AdmissionError, ObjectKey};
use gateway_api::raw_object::RawKind;
use gateway_resources::Resources;
use gateway_resources::references::{referenced_by_manifest, referenced_by_object};
use gateway_translate::decision::RouteKind;
use serde_json::Value;
use tracing::{info, warn};
use xxhash_rust::xxh3::Xxh3;

/// The kinds whose content becomes part of the configuration of an object that refers to them.
const REFERENCED_KINDS: [ObjectKind; 6] = [
    ObjectKind::EnvoyProxy,
    ObjectKind::Backend,
    ObjectKind::HttpRouteFilter,
    ObjectKind::Secret,
    ObjectKind::ConfigMap,
    ObjectKind::ClusterTrustBundle,
];

/// The kinds that have certificates and CAs. One that is marked as rejected is an invalid reference.
pub const TLS_KINDS: [ObjectKind; 3] = [
    ObjectKind::Secret,
    ObjectKind::ConfigMap,
    ObjectKind::ClusterTrustBundle,
];

/// An object that caused a NACK, and the reason.
#[derive(Clone, Debug, PartialEq)]
pub struct QuarantinedObject {
    /// The fleet whose proxies refuse it.
    pub ir_key: Arc<str>,
    /// Its kind.
    pub kind: ObjectKind,
    /// Its namespace and name.
    pub key: ObjectKey,
    /// Its content when it was rejected, without metadata and status.
    pub spec: Value,
    /// Its [`references_hash`] then; `None` in the record of an agent that stored none.
    pub references: Option<String>,
    /// The version that is served in its place, if it is a setting of a fleet.
    pub last_acked: Option<AnyObject>,
    /// The field, if known, and Envoy's error message.
    pub refusal: AdmissionError,
}

impl QuarantinedObject {
    /// Whether the object can be marked as rejected, or has an accepted version to fall back to.
    pub(super) fn can_be_quarantined(&self) -> bool {
        has_own_rules(self.kind) || TLS_KINDS.contains(&self.kind) || self.last_acked.is_some()
    }

    /// The object in `loaded`, unless it or its references have changed since it was rejected.
    fn unchanged(&self, loaded: &LoadedObjects) -> Option<AnyObject> {
        let object = loaded.resources.get(self.kind.names().kind, &self.key)?;
        if spec_of(&object).as_ref() != Some(&self.spec) {
            return None;
        }
        match &self.references {
            Some(hash) if loaded.complete && *hash != references_hash(&object, &self.ir_key, &loaded.resources) => None,
            _ => Some(object),
        }
    }

    /// The message that the fleet is served the object's previous version, for kinds whose status can't report it.
    fn rollback_message(&self) -> String {
        let kind = self.kind.names().kind;
        let key = &self.key;
        let words = &self.refusal.message;
        format!("still serving the previous version of {kind} {key}: {words}")
    }
}

/// The quarantined objects.
#[derive(Debug, Default)]
pub(super) struct Quarantine {
    held: BTreeMap<(ObjectKind, ObjectKey), QuarantinedObject>,
    verdicts: u64,
}

impl Quarantine {
    /// Quarantines the `culprits` of one verdict from the next [`Self::apply`] on.
    pub(super) fn follow(&mut self, culprits: Vec<QuarantinedObject>) {
        self.verdicts += 1;
        for culprit in culprits {
            let QuarantinedObject { ir_key, key, .. } = &culprit;
            let kind = culprit.kind.names().kind;
            let AdmissionError { path, message } = &culprit.refusal;
            warn!(%ir_key, kind, %key, path, message, "Envoy rejected this object: it is quarantined until it changes");
            self.held.insert((culprit.kind, key.clone()), culprit);
        }
    }

    /// How many verdicts it has followed.
    pub(super) const fn verdicts(&self) -> u64 {
        self.verdicts
    }

    /// Adds the objects quarantined by other or earlier agents. Those that have changed since are released by `apply`.
    pub(super) fn restore(&mut self, known: &[QuarantinedObject]) {
        for culprit in known {
            self.held
                .entry((culprit.kind, culprit.key.clone()))
                .or_insert_with(|| culprit.clone());
        }
    }

    /// The quarantined objects.
    pub(super) fn held(&self) -> Arc<[QuarantinedObject]> {
        self.held.values().cloned().collect()
    }

    /// Applies the quarantine to `resources`, which are made from `loaded`. Releases objects that have changed, or that
    /// are gone if `loaded` is complete. Returns, by IR key, why a fleet is served the previous version of an object
    /// whose status can't report it.
    pub(super) fn apply(&mut self, loaded: &LoadedObjects, resources: &mut Resources) -> BTreeMap<Arc<str>, String> {
        let mut rolled_back = BTreeMap::new();
        self.held.retain(|(kind, key), culprit| {
            if !loaded.complete && loaded.resources.get(kind.names().kind, key).is_none() {
                return true;
            }
            let Some(object) = culprit.unchanged(loaded) else {
                info!(kind = kind.names().kind, %key, "the object changed and is released from quarantine");
                return false;
            };

            if !has_own_rules(*kind)
                && let Some(last_acked) = &culprit.last_acked
            {
                resources.insert(last_acked.clone());
                rolled_back
                    .entry(Arc::clone(&culprit.ir_key))
                    .or_insert_with(|| culprit.rollback_message());
            } else {
                resources.insert(object.with_rejection(culprit.refusal.clone()));
            }
            true
        });
        rolled_back
    }
}

/// Whether objects of `kind` cover rules that can fail closed, and have a status that says so. They never fall back to a
/// previous version.
fn has_own_rules(kind: ObjectKind) -> bool {
    RawKind::named(kind.names().kind).is_some() || RouteKind::of(kind).is_some()
}

/// An object's manifest without `metadata` and `status`.
pub fn spec_of(object: &AnyObject) -> Option<Value> {
    // An object that was decoded from JSON can always be written as JSON.
    let mut manifest = object.manifest().ok()?;
    manifest
        .as_object_mut()?
        .retain(|name, _| !matches!(name.as_str(), "metadata" | "status"));
    Some(manifest)
}

/// A hash of what `object` refers to in `resources`, directly or not, and of the EnvoyProxies of the fleet `ir_key`. The
/// mistake may be in any of these.
pub fn references_hash(object: &AnyObject, ir_key: &str, resources: &Resources) -> String {
    let mut pending = references_of(object);
    pending.extend(fleet_settings(ir_key, resources));

    let mut hash = Xxh3::new();
    let mut seen = BTreeSet::new();
    while let Some((kind, key)) = pending.pop_first() {
        if seen.insert((kind, key.clone()))
            && let Some(referenced) = referenced_object(resources, kind, &key)
        {
            // The UID keeps a reader of the hash from guessing the content of a Secret.
            let uid = referenced.metadata().uid.as_deref().unwrap_or_default();
            let spec = spec_of(&referenced).unwrap_or_default();
            hash.update(format!("{key} {uid} {spec}").as_bytes());
            pending.extend(references_of(&referenced));
        }
    }
    format!("{:016x}", hash.digest())
}

/// The object of `kind` that a reference to `key` finds. That has a namespace even if the kind has none.
pub fn referenced_object(resources: &Resources, kind: ObjectKind, key: &ObjectKey) -> Option<AnyObject> {
    let names = kind.names();
    let namespace = if names.namespaced { &*key.namespace } else { "" };
    resources.get(names.kind, &ObjectKey::new(namespace, &key.name))
}

fn references_of(object: &AnyObject) -> BTreeSet<(ObjectKind, ObjectKey)> {
    // An object that was decoded from JSON can always be written as JSON.
    let manifest = object.manifest().unwrap_or_default();
    let mut references = BTreeSet::new();
    for kind in REFERENCED_KINDS {
        let keys = referenced_by_manifest(object.row(), &manifest, kind);
        references.extend(keys.into_iter().map(|key| (kind, key)));
    }
    references
}

/// The EnvoyProxies of the fleet `ir_key`: those of its Gateway and class, or of a class that merges its Gateways.
fn fleet_settings(ir_key: &str, resources: &Resources) -> Vec<(ObjectKind, ObjectKey)> {
    let gateway = ir_key
        .split_once('/')
        .and_then(|(namespace, name)| resources.gateways().get(&ObjectKey::new(namespace, name)));
    let class_name = gateway.map_or(ir_key, |gateway| &gateway.spec.gateway_class_name);
    let class = resources.gateway_classes().get(&ObjectKey::new("", class_name));

    let owners = [
        gateway.cloned().map(AnyObject::Gateway),
        class.cloned().map(AnyObject::GatewayClass),
    ];
    let mut settings = Vec::new();
    for owner in owners.iter().flatten() {
        let keys = referenced_by_object(owner, ObjectKind::EnvoyProxy);
        settings.extend(keys.into_iter().map(|key| (ObjectKind::EnvoyProxy, key)));
    }
    settings
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_pipeline as pipeline;
    use gateway_resources::decode;
    use gateway_xds::table::ResourceType;

    use super::*;

    const MANIFESTS: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop}
spec:
  parentRefs: [{name: edge}]
  rules:
  - matches: [{path: {value: /a}}]
    filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]
  - matches: [{path: {value: /b}}]
    filters: [{type: RequestRedirect, requestRedirect: {scheme: https}}]
";

    fn resources(manifests: &str) -> Resources {
        decode::manifests("test", manifests)
            .objects
            .into_iter()
            .map(|found| found.object)
            .collect()
    }

    /// A verdict on the Route in `manifests`.
    fn route_verdict(manifests: &str, path: &str) -> Vec<QuarantinedObject> {
        let resources = resources(manifests);
        let key = ObjectKey::new("shop", "cart");
        let route = resources.get("HTTPRoute", &key).unwrap();
        let refusal = AdmissionError {
            path: path.to_owned(),
            message: "no".to_owned(),
        };
        vec![QuarantinedObject {
            ir_key: "shop/edge".into(),
            kind: ObjectKind::HttpRoute,
            key,
            spec: spec_of(&route).unwrap(),
            references: Some(references_hash(&route, "shop/edge", &resources)),
            last_acked: None,
            refusal,
        }]
    }

    /// For each route that is served: its prefix, and whether it answers 500.
    fn served(quarantine: &mut Quarantine, manifests: &str) -> Vec<(String, bool)> {
        let mut resources = resources(manifests);
        let loaded = LoadedObjects {
            resources: Arc::new(resources.clone()),
            complete: true,
            ..LoadedObjects::default()
        };
        quarantine.apply(&loaded, &mut resources);
        let outcome = pipeline::run(&resources, &Config::default(), &mut pipeline::Cache::default());
        let listener = outcome
            .translation
            .xds
            .get("shop/edge")
            .and_then(|xds| xds.http.first())
            .unwrap();
        assert_eq!(
            outcome
                .snapshots
                .values()
                .next()
                .unwrap()
                .table
                .of(ResourceType::Listener)
                .iter()
                .count(),
            2
        );
        let route = |route: &Arc<gateway_ir::route::http::HttpRoute>| {
            let prefix = route.path_match.as_ref().and_then(|path| path.prefix.clone());
            (prefix.unwrap_or_default(), route.direct_response.is_some())
        };
        listener.routes.iter().map(route).collect()
    }

    #[test]
    fn quarantined_rule_returns_500_until_its_route_changes() {
        let pair = |a, b| [("/a".to_owned(), a), ("/b".to_owned(), b)];
        let mut quarantine = Quarantine::default();
        quarantine.follow(route_verdict(MANIFESTS, "spec.rules[1].filters[0]"));
        assert_eq!(served(&mut quarantine, MANIFESTS), pair(false, true));
        assert_eq!(
            served(&mut quarantine, MANIFESTS),
            pair(false, true),
            "it isn't tried again"
        );
        assert_eq!(
            served(&mut quarantine, &MANIFESTS.replace("https", "http")),
            pair(false, false)
        );
        assert_eq!(
            served(&mut quarantine, MANIFESTS),
            pair(false, false),
            "and is forgotten"
        );

        quarantine.follow(route_verdict(MANIFESTS, "spec.rules[0].matches[0].path.value"));
        assert_eq!(served(&mut quarantine, MANIFESTS), [("/b".to_owned(), false)]);
        quarantine.follow(route_verdict(MANIFESTS, "spec"));
        assert_eq!(served(&mut quarantine, MANIFESTS), []);
    }

    #[test]
    fn quarantined_route_is_released_when_an_object_behind_its_references_changes() {
        let filter =
            "{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: page}}";
        let manifests = |body: &str, unrelated: &str| {
            format!(
                "{MANIFESTS}  - {{matches: [{{path: {{value: /c}}}}], filters: [{filter}]}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {{name: page, namespace: shop}}
spec: {{directResponse: {{body: {{type: ValueRef, valueRef: {{group: '', kind: ConfigMap, name: page}}}}}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: page, namespace: shop}}, data: {{response.body: {body}}}}}
---
{{apiVersion: v1, kind: ConfigMap, metadata: {{name: other, namespace: shop}}, data: {{text: {unrelated}}}}}
"
            )
        };
        let mut quarantine = Quarantine::default();
        quarantine.follow(route_verdict(&manifests("bad", "a"), "spec.rules[2]"));
        served(&mut quarantine, &manifests("bad", "b"));
        assert_eq!(quarantine.held().len(), 1);
        served(&mut quarantine, &manifests("good", "b"));
        assert_eq!(quarantine.held().len(), 0);
    }
}
