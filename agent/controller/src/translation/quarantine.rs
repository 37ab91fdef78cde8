//! The quarantine of objects that proxies reject. Each is served without the rejected part until it is changed, so that
//! everything else on its listener can still be updated.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{AdmissionError, ObjectKey};
use gateway_api::raw_object::RawKind;
use gateway_resources::Resources;
use gateway_translate::decision::RouteKind;
use serde_json::Value;
use tracing::{info, warn};

/// An object blamed for a NACK, and the reason.
#[derive(Clone, Debug, PartialEq)]
pub struct Suspect {
    /// The fleet whose proxies refuse it.
    pub ir_key: Arc<str>,
    /// Its kind.
    pub kind: ObjectKind,
    /// Its namespace and name.
    pub key: ObjectKey,
    /// Its content when it was rejected, without metadata and status.
    pub spec: Value,
    /// Its version in the last translation that proxies ACKed; `None` if it didn't exist then.
    pub last_acked: Option<AnyObject>,
    /// The field, if known, and Envoy's error message.
    pub refusal: AdmissionError,
}

/// What the proxies' NACKs and ACKs mean for the served objects.
#[derive(Clone, Debug, PartialEq)]
pub enum NackVerdict {
    /// This object caused a NACK.
    Quarantine(Box<Suspect>),
    /// The changes of these objects are taken back, to see whether proxies ACK the rest.
    Withhold(Vec<Suspect>),
    /// The objects that were withheld last are tried next.
    Release,
}

impl Suspect {
    /// Whether the object can be quarantined: it can be marked as rejected, or has an accepted version to fall back to.
    pub fn can_be_quarantined(&self) -> bool {
        can_be_marked(self.kind) || self.last_acked.is_some()
    }

    /// The object in `resources`, if it hasn't changed since it was rejected.
    fn unchanged(&self, resources: &Resources) -> Option<AnyObject> {
        let object = resources.get(self.kind.names().kind, &self.key)?;
        (spec_of(&object).as_ref() == Some(&self.spec)).then_some(object)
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
    held: BTreeMap<(ObjectKind, ObjectKey), Suspect>,
    /// A stack of groups withheld during bisection until the other candidates are ACKed. The last group is tried next.
    waiting: Vec<Vec<Suspect>>,
    verdicts: u64,
}

impl Quarantine {
    /// Carries out `verdict` from the next [`Self::apply`] on.
    pub(super) fn follow(&mut self, verdict: NackVerdict) {
        self.verdicts += 1;
        match verdict {
            NackVerdict::Quarantine(suspect) => self.hold(*suspect),
            NackVerdict::Withhold(group) => self.waiting.push(group),
            NackVerdict::Release => {
                self.waiting.pop();
            }
        }
    }

    /// How many verdicts it has followed.
    pub(super) const fn verdicts(&self) -> u64 {
        self.verdicts
    }

    /// Quarantines an object. If it is rejected again while quarantined, it loses all its rules.
    fn hold(&mut self, mut suspect: Suspect) {
        let Suspect {
            ir_key,
            kind,
            key,
            spec,
            last_acked: _,
            refusal,
        } = &mut suspect;
        let place = (*kind, key.clone());
        if self.held.get(&place).is_some_and(|held| held.spec == *spec) {
            "spec".clone_into(&mut refusal.path);
        }
        let kind = kind.names().kind;
        let AdmissionError { path, message } = refusal;
        warn!(%ir_key, kind, %key, path, message, "Envoy rejected this object: it is quarantined until it changes");
        self.held.insert(place, suspect);
    }

    /// Adds the objects quarantined by other or earlier agents. Those that have changed since are released by `apply`.
    pub(super) fn restore(&mut self, known: &[Suspect]) {
        for suspect in known {
            self.held
                .entry((suspect.kind, suspect.key.clone()))
                .or_insert_with(|| suspect.clone());
        }
    }

    /// The quarantined objects.
    pub(super) fn held(&self) -> Arc<[Suspect]> {
        self.held.values().cloned().collect()
    }

    /// Applies the quarantine to `resources`. Releases objects that have changed, or that are gone if `resources` is
    /// `complete`. Returns, by IR key, why a fleet is served the previous version of an object whose status can't
    /// report it.
    pub(super) fn apply(&mut self, resources: &mut Resources, complete: bool) -> BTreeMap<Arc<str>, String> {
        let rolled_back = self.apply_held(resources, complete);
        self.apply_withheld(resources);
        rolled_back
    }

    /// The part of [`Self::apply`] for the objects that are known to be rejected.
    fn apply_held(&mut self, resources: &mut Resources, complete: bool) -> BTreeMap<Arc<str>, String> {
        let mut rolled_back = BTreeMap::new();
        self.held.retain(|(kind, key), suspect| {
            if !complete && resources.get(kind.names().kind, key).is_none() {
                return true;
            }
            let Some(object) = suspect.unchanged(resources) else {
                info!(kind = kind.names().kind, %key, "the object changed and is released from quarantine");
                return false;
            };

            if !can_be_marked(*kind)
                && let Some(last_acked) = &suspect.last_acked
            {
                resources.insert(last_acked.clone());
                rolled_back
                    .entry(Arc::clone(&suspect.ir_key))
                    .or_insert_with(|| suspect.rollback_message());
            } else {
                resources.insert(marked(object, &suspect.refusal));
            }
            true
        });
        rolled_back
    }

    /// Takes back the changes of the candidates that a bisection withholds, and releases those that have changed again.
    fn apply_withheld(&mut self, resources: &mut Resources) {
        for group in &mut self.waiting {
            group.retain(|suspect| {
                let Some(object) = suspect.unchanged(resources) else {
                    return false;
                };
                if is_policy(suspect.kind) {
                    // Fail closed: omitting a policy or using its previous version could allow unauthorized access.
                    resources.insert(marked(object, &suspect.refusal));
                } else if let Some(last_acked) = &suspect.last_acked {
                    resources.insert(last_acked.clone());
                } else {
                    resources.remove(&object);
                }
                true
            });
        }
    }
}

/// Whether translation can handle objects of a kind that are marked as rejected: it fails closed for what they cover,
/// and reports that in their statuses. Everything else depends on the other kinds, so those fall back to their previous
/// version.
pub fn can_be_marked(kind: ObjectKind) -> bool {
    is_policy(kind) || RouteKind::of(kind).is_some()
}

/// Whether `kind` is that of a policy.
pub fn is_policy(kind: ObjectKind) -> bool {
    RawKind::named(kind.names().kind).is_some()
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

/// The object, marked as rejected by proxies.
fn marked(mut object: AnyObject, refusal: &AdmissionError) -> AnyObject {
    let refused = || Some(Box::new(refusal.clone()));
    match &mut object {
        AnyObject::HttpRoute(route) => Arc::make_mut(route).metadata.refused = refused(),
        AnyObject::GrpcRoute(route) => Arc::make_mut(route).metadata.refused = refused(),
        AnyObject::TlsRoute(route) => Arc::make_mut(route).metadata.refused = refused(),
        AnyObject::TcpRoute(route) => Arc::make_mut(route).metadata.refused = refused(),
        AnyObject::UdpRoute(route) => Arc::make_mut(route).metadata.refused = refused(),
        AnyObject::Raw(policy) => Arc::make_mut(policy).refusals.push(refusal.clone()),
        _ => {}
    }
    object
}

/// Whether the object is marked as rejected.
pub fn is_marked(object: &AnyObject) -> bool {
    match object {
        AnyObject::HttpRoute(route) => route.metadata.refused.is_some(),
        AnyObject::GrpcRoute(route) => route.metadata.refused.is_some(),
        AnyObject::TlsRoute(route) => route.metadata.refused.is_some(),
        AnyObject::TcpRoute(route) => route.metadata.refused.is_some(),
        AnyObject::UdpRoute(route) => route.metadata.refused.is_some(),
        AnyObject::Raw(policy) => !policy.refusals.is_empty(),
        _ => false,
    }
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

    fn route_suspect(resources: &Resources, path: &str) -> Suspect {
        let key = ObjectKey::new("shop", "cart");
        let spec = resources
            .get("HTTPRoute", &key)
            .and_then(|route| spec_of(&route))
            .unwrap();
        let refusal = AdmissionError {
            path: path.to_owned(),
            message: "no".to_owned(),
        };
        Suspect {
            ir_key: "shop/edge".into(),
            kind: ObjectKind::HttpRoute,
            key,
            spec,
            last_acked: None,
            refusal,
        }
    }

    /// For each route that is served: its prefix, and whether it answers 500.
    fn served(quarantine: &mut Quarantine, manifests: &str) -> Vec<(String, bool)> {
        let mut resources = resources(manifests);
        quarantine.apply(&mut resources, true);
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
        quarantine.hold(route_suspect(&resources(MANIFESTS), "spec.rules[1].filters[0]"));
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

        quarantine.hold(route_suspect(
            &resources(MANIFESTS),
            "spec.rules[0].matches[0].path.value",
        ));
        assert_eq!(served(&mut quarantine, MANIFESTS), [("/b".to_owned(), false)]);
        quarantine.hold(route_suspect(&resources(MANIFESTS), ""));
        assert_eq!(served(&mut quarantine, MANIFESTS), [], "it was refused once more");
    }
}
