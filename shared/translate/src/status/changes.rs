//! Finds the objects whose status may have changed by diffing the inputs, without recomputing every status.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::raw_object::{PolicyTarget, RawId, RawKind, TargetKind};
use imbl::ordmap::DiffItem;
use rustc_hash::FxHashSet;

use super::gateways::named_envoy_proxies;
use super::object::{Statuses, live_of};
use super::refused_rules;
use super::subjects::{StatusSubject, StatusSubjectKind};
use crate::decision::ParentOutcome;
use crate::engine::assembly::{ListenerSummary, RouteId};
use crate::fleets::fleet::{Fleet, GatewayContext};
use crate::translate::Translation;

impl Statuses<'_> {
    /// The objects whose status may have changed since `before`, in write order. Includes objects that no longer get a
    /// status. Takes time proportional to the diff.
    pub fn changed_since(&self, before: &Statuses<'_>) -> BTreeSet<StatusSubject> {
        if self.config != before.config {
            return self.subjects().into_iter().chain(before.subjects()).collect();
        }
        let mut changed = BTreeSet::new();
        self.routes(before, &mut changed);
        self.gateways(before, &mut changed);
        self.listener_sets(before, &mut changed);
        self.classes(before, &mut changed);
        self.backends(before, &mut changed);
        self.changed_policies(before, &mut changed);
        changed
    }

    /// Backends that changed, and Backends targeted by a BackendTLSPolicy that changed.
    fn backends(&self, before: &Statuses<'_>, changed: &mut BTreeSet<StatusSubject>) {
        let backends = before.resources.backends().changes(self.resources.backends());
        changed.extend(backends.map(|change| StatusSubject::new(StatusSubjectKind::Backend, change.key.clone())));
        let old = before.resources.raw_objects();
        let new = self.resources.raw_objects();
        for id in old.changed(new).filter(|id| id.kind == RawKind::BackendTlsPolicy) {
            let targets = [old, new]
                .into_iter()
                .filter_map(|objects| objects.with_id(id))
                .flat_map(|it| &it.targets);
            changed.extend(targets.filter_map(|target| match target {
                PolicyTarget::Named {
                    kind: TargetKind::Backend,
                    name,
                    section: _,
                } => {
                    let key = ObjectKey {
                        namespace: Arc::clone(&id.key.namespace),
                        name: Arc::clone(name),
                    };
                    Some(StatusSubject::new(StatusSubjectKind::Backend, key))
                }
                _ => None,
            }));
        }
    }

    /// Policies that changed, and policies with a decision in a fleet or route that was retranslated.
    fn changed_policies(&self, before: &Statuses<'_>, changed: &mut BTreeSet<StatusSubject>) {
        let old = before.resources.raw_objects();
        let new = self.resources.raw_objects();
        if old.is_empty() && new.is_empty() {
            return;
        }
        let subject = |id: &RawId| StatusSubject::new(StatusSubjectKind::Raw(id.kind), id.key.clone());
        changed.extend(old.changed(new).map(subject));
        // Patches are few.
        if before.served.patched != self.served.patched {
            let patches = new.iter().filter(|object| object.id.kind == RawKind::EnvoyPatchPolicy);
            changed.extend(patches.map(|object| subject(&object.id)));
        }
        let old = before.translation;
        let new = self.translation;
        let mut fleets: BTreeMap<&str, &Fleet> = BTreeMap::new();
        for item in old.routes.diff(&new.routes) {
            let fragments = match item {
                DiffItem::Add(_, it) | DiffItem::Remove(_, it) => [Some(it), None],
                DiffItem::Update {
                    old: (_, old),
                    new: (_, new),
                } => [Some(old), Some(new)],
            };
            for fragment in fragments
                .into_iter()
                .flatten()
                .filter(|fragment| !fragment.policies.is_empty())
            {
                changed.extend(fragment.policies.iter().map(|decision| subject(&decision.policy)));
                // The statuses of parent policies list the routes that have their own policies.
                let above = fragment.parents.iter().filter_map(|parent| match &parent.outcome {
                    ParentOutcome::Ours { ir_key, .. } => new.fleets.get_key_value(ir_key),
                    _ => None,
                });
                fleets.extend(above.map(|(key, fleet)| (&**key, &**fleet)));
            }
        }
        let fleets = fleets
            .into_values()
            .chain(retranslated_fleets(old, new))
            .chain(retranslated_fleets(new, old));
        changed.extend(
            fleets
                .flat_map(|fleet| &fleet.policies)
                .map(|decision| subject(&decision.policy)),
        );
    }

    /// Routes that were retranslated, and routes that began or ceased to overlap with another route.
    fn routes(&self, before: &Statuses<'_>, changed: &mut BTreeSet<StatusSubject>) {
        let subject = |id: &RouteId| StatusSubject::new(StatusSubjectKind::Route(id.kind), id.key.clone());
        for item in before.translation.routes.diff(&self.translation.routes) {
            match item {
                DiffItem::Add(id, _) | DiffItem::Remove(id, _) => drop(changed.insert(subject(id))),
                DiffItem::Update {
                    old: (_, old),
                    new: (id, new),
                } => {
                    if !Arc::ptr_eq(old, new) {
                        changed.insert(subject(id));
                    }
                }
            }
        }
        if before.served.refused != self.served.refused {
            let refused = before.served.refused.iter().chain(&self.served.refused);
            changed.extend(refused.filter_map(refused_rules::owner).map(|id| subject(&id)));
        }
        let old = &before.translation.listeners;
        let new = &self.translation.listeners;
        let nothing = ListenerSummary::default();
        for (name, summary) in new {
            let earlier = old.get(name).unwrap_or(&nothing);
            changed.extend(summary.overlaps_changed_since(earlier).map(subject));
        }
        for (_, gone) in old.iter().filter(|(name, _)| !new.contains_key(*name)) {
            changed.extend(nothing.overlaps_changed_since(gone).map(subject));
        }
    }

    /// Gateways whose fleet was retranslated or changed its live state, or whose listeners' attached route counts
    /// changed.
    fn gateways(&self, before: &Statuses<'_>, changed: &mut BTreeSet<StatusSubject>) {
        let counted = self.listeners_with_changed_route_count(before);
        let old = &before.translation.fleets;
        let new = &self.translation.fleets;
        let nothing_new = |fleet: &Fleet, key: &str| {
            let same_live = match (before.live, self.live) {
                (Some(old), Some(new)) => {
                    let same = |context: &Arc<GatewayContext>| live_of(old, context) == live_of(new, context);
                    std::ptr::eq(old, new) || fleet.gateways.iter().all(same)
                }
                (old, new) => old.is_none() && new.is_none(),
            };
            let same_live = same_live && before.held.get(key) == self.held.get(key);
            let mut listeners = fleet.gateways.iter().flat_map(|context| &context.listeners);
            same_live && (counted.is_empty() || !listeners.any(|listener| counted.contains(&listener.ir_name)))
        };
        for (key, fleet) in new {
            match old.get(key) {
                Some(earlier) if Arc::ptr_eq(earlier, fleet) => {
                    if !nothing_new(fleet, key) {
                        changed.extend(gateways_of(fleet));
                    }
                }
                Some(earlier) => changed.extend(gateways_of(earlier).chain(gateways_of(fleet))),
                None => changed.extend(gateways_of(fleet)),
            }
        }
        changed.extend(
            old.iter()
                .filter(|(key, _)| !new.contains_key(*key))
                .flat_map(|(_, gone)| gateways_of(gone)),
        );
    }

    /// ListenerSets that changed, or whose Gateway did.
    fn listener_sets(&self, before: &Statuses<'_>, changed: &mut BTreeSet<StatusSubject>) {
        let old = before.resources.listener_sets();
        let new = self.resources.listener_sets();
        let subject = |key: ObjectKey| StatusSubject::new(StatusSubjectKind::ListenerSet, key);
        let gateways = changed
            .iter()
            .filter(|subject| subject.kind == StatusSubjectKind::Gateway);
        let of_gateways = gateways.flat_map(|gateway| self.resources.listener_sets_of(&gateway.key));
        let of_gateways: Vec<ObjectKey> = of_gateways.map(|set| set.key()).collect();
        changed.extend(of_gateways.into_iter().map(subject));
        changed.extend(old.changes(new).map(|change| subject(change.key.clone())));
    }

    fn listeners_with_changed_route_count(&self, before: &Statuses<'_>) -> FxHashSet<Arc<str>> {
        let old = &before.translation.listeners;
        let new = &self.translation.listeners;
        let count = |statuses: &Translation, name: &Arc<str>| statuses.listeners.get(name).map_or(0, |it| it.attached);
        old.keys()
            .chain(new.keys())
            .filter(|name| count(before.translation, name) != count(self.translation, name))
            .cloned()
            .collect()
    }

    /// GatewayClasses (few, so all are compared), and the EnvoyProxies that a changed class or fleet may reference.
    fn classes(&self, before: &Statuses<'_>, changed: &mut BTreeSet<StatusSubject>) {
        let old = before.translation;
        let new = self.translation;
        let subject = |name: &Arc<str>| StatusSubject::new(StatusSubjectKind::GatewayClass, ObjectKey::cluster(name));
        let shows_features = |statuses: &Statuses<'_>| statuses.live.is_some();
        for name in old.classes.keys().chain(new.classes.keys()) {
            if old.classes.get(name) != new.classes.get(name)
                || before.class_is_used(name) != self.class_is_used(name)
                || shows_features(before) != shows_features(self)
            {
                changed.insert(subject(name));
            }
        }
        if same_fleets(old, new) && old.classes == new.classes {
            return;
        }
        let differing = |ours: &Translation, theirs: &Translation| -> Vec<ObjectKey> {
            let gateways = retranslated_fleets(ours, theirs).flat_map(|fleet| &fleet.gateways);
            named_envoy_proxies(ours.classes.values(), gateways).collect()
        };
        let proxies = differing(old, new).into_iter().chain(differing(new, old));
        changed.extend(proxies.map(|key| StatusSubject::new(StatusSubjectKind::EnvoyProxy, key)));
    }
}

/// Whether no fleet was retranslated.
fn same_fleets(old: &Translation, new: &Translation) -> bool {
    old.fleets.len() == new.fleets.len()
        && old
            .fleets
            .values()
            .zip(new.fleets.values())
            .all(|(old, new)| Arc::ptr_eq(old, new))
}

/// The fleets of `ours` that are missing from `theirs` or were retranslated.
fn retranslated_fleets<'t>(ours: &'t Translation, theirs: &'t Translation) -> impl Iterator<Item = &'t Fleet> {
    let is_kept = |key: &Arc<str>, fleet: &Arc<Fleet>| theirs.fleets.get(key).is_some_and(|it| Arc::ptr_eq(it, fleet));
    ours.fleets
        .iter()
        .filter(move |(key, fleet)| !is_kept(key, fleet))
        .map(|(_, fleet)| &**fleet)
}

fn gateways_of(fleet: &Fleet) -> impl Iterator<Item = StatusSubject> {
    fleet
        .gateways
        .iter()
        .map(|context| StatusSubject::new(StatusSubjectKind::Gateway, context.gateway.key()))
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;
    use gateway_api::config::Config;
    use gateway_api::status::live::{LiveAddress, LiveFleet, LiveFleets, LiveService};
    use gateway_ir::build_report::XdsBuildReport;
    use gateway_resources::Resources;

    use super::*;
    use crate::status::object::HeldFleets;
    use crate::translate::{TranslationCache, translate};

    fn object<T: Object + serde::de::DeserializeOwned + Into<AnyObject>>(json: &str) -> AnyObject {
        serde_json::from_str::<T>(json).unwrap().into()
    }

    fn gateway(name: &str) -> AnyObject {
        object::<gateway_api::gateway_api::gateway::Gateway>(&format!(
            r#"{{"metadata":{{"name":"{name}","namespace":"infra"}},"spec":{{"gatewayClassName":"eg",
                "listeners":[{{"name":"http","port":80,"protocol":"HTTP"}}]}}}}"#
        ))
    }

    fn route(name: &str, gateway: &str, path: &str) -> AnyObject {
        object::<gateway_api::gateway_api::http_route::HttpRoute>(&format!(
            r#"{{"metadata":{{"name":"{name}","namespace":"infra"}},"spec":{{"parentRefs":[{{"name":"{gateway}"}}],
                "rules":[{{"matches":[{{"path":{{"type":"PathPrefix","value":"{path}"}}}}]}}]}}}}"#
        ))
    }

    /// Two Gateways with three routes, translated incrementally.
    struct Fixture {
        resources: Resources,
        config: Config,
        cache: TranslationCache,
        translation: Translation,
        live: LiveFleets,
    }

    impl Fixture {
        fn new() -> Self {
            let class = object::<gateway_api::gateway_api::gateway_class::GatewayClass>(&format!(
                r#"{{"metadata":{{"name":"eg"}},"spec":{{"controllerName":"{}"}}}}"#,
                gateway_api::envoy_gateway::defaults::CONTROLLER_NAME
            ));
            let objects = vec![
                class,
                gateway("a"),
                gateway("b"),
                route("one", "a", "/one"),
                route("two", "a", "/two"),
                route("three", "b", "/three"),
            ];
            let resources: Resources = objects.into_iter().collect();
            let config = Config::default();
            let mut cache = TranslationCache::default();
            let translation = translate(&resources, &config, &mut cache);
            Self {
                resources,
                config,
                cache,
                translation,
                live: LiveFleets::new(),
            }
        }

        /// Applies `change` and returns the objects reported as changed. Asserts that no other status differs.
        fn change(&mut self, change: impl FnOnce(&mut Resources, &mut LiveFleets)) -> Vec<String> {
            let resources = self.resources.clone();
            let live = self.live.clone();
            let translation = self.translation.clone();
            change(&mut self.resources, &mut self.live);
            self.translation = translate(&self.resources, &self.config, &mut self.cache);
            let held = HeldFleets::new();
            let before = Statuses {
                resources: &resources,
                config: &self.config,
                translation: &translation,
                live: Some(&live),
                held: &held,
                served: &XdsBuildReport::default(),
            };
            let after = Statuses {
                resources: &self.resources,
                config: &self.config,
                translation: &self.translation,
                live: Some(&self.live),
                held: &held,
                served: &XdsBuildReport::default(),
            };
            let found = after.changed_since(&before);
            for subject in before.subjects().into_iter().chain(after.subjects()) {
                let differs = before.of(&subject) != after.of(&subject);
                assert!(!differs || found.contains(&subject), "{subject} was overlooked");
            }
            found.iter().map(ToString::to_string).collect()
        }
    }

    #[test]
    fn no_status_changes_without_input_change() {
        assert!(Fixture::new().change(|_, _| {}).is_empty());
    }

    #[test]
    fn editing_a_route_changes_only_its_own_status() {
        let changed = Fixture::new().change(|resources, _| resources.insert(route("one", "a", "/1")));
        assert_eq!(changed, ["HTTPRoute infra/one"]);
    }

    #[test]
    fn route_overlap_change_marks_both_routes_as_changed() {
        let mut fixture = Fixture::new();
        let changed = fixture.change(|resources, _| resources.insert(route("one", "a", "/two")));
        assert_eq!(changed, ["HTTPRoute infra/one", "HTTPRoute infra/two"]);
        let changed = fixture.change(|resources, _| resources.insert(route("one", "a", "/one")));
        assert_eq!(changed, ["HTTPRoute infra/one", "HTTPRoute infra/two"]);
    }

    #[test]
    fn moving_a_route_changes_the_status_of_both_gateways() {
        let changed = Fixture::new().change(|resources, _| resources.insert(route("one", "b", "/one")));
        assert_eq!(changed, ["Gateway infra/a", "Gateway infra/b", "HTTPRoute infra/one"]);
    }

    #[test]
    fn deleting_a_route_marks_it_and_its_gateway_as_changed() {
        let changed = Fixture::new().change(|resources, _| {
            resources.remove(&route("three", "b", "/three"));
        });
        assert_eq!(changed, ["Gateway infra/b", "HTTPRoute infra/three"]);
    }

    #[test]
    fn gateways_of_rejected_class_keep_addresses_of_running_fleets() {
        let mut fixture = Fixture::new();
        let unreadable = format!(
            r#"{{"metadata":{{"name":"eg"}},"spec":{{"controllerName":"{}","parametersRef":
                {{"group":"gateway.envoyproxy.io","kind":"EnvoyProxy","name":"p","namespace":"n"}}}}}}"#,
            gateway_api::envoy_gateway::defaults::CONTROLLER_NAME
        );
        let unreadable = object::<gateway_api::gateway_api::gateway_class::GatewayClass>(&unreadable);
        fixture.change(|resources, _| resources.insert(unreadable));
        let address = |ip: &str| LiveFleet {
            service: Some(LiveService {
                addresses: vec![LiveAddress::Ip(ip.to_owned())],
                fixed: Vec::new(),
            }),
            ..LiveFleet::default()
        };
        let changed = fixture.change(|_, live| {
            live.insert("infra/a".into(), LiveFleet::default());
            live.insert("infra/b".into(), address("10.0.0.2"));
            live.insert("eg".into(), address("10.0.0.1"));
        });
        assert_eq!(changed, ["Gateway infra/a", "Gateway infra/b"]);
        let held = HeldFleets::new();
        let statuses = Statuses {
            resources: &fixture.resources,
            config: &fixture.config,
            translation: &fixture.translation,
            live: Some(&fixture.live),
            held: &held,
            served: &XdsBuildReport::default(),
        };
        let shown = |name| {
            let status = statuses
                .of(&StatusSubject::new(
                    StatusSubjectKind::Gateway,
                    ObjectKey::new("infra", name),
                ))
                .unwrap();
            status.pointer("/addresses/0/value").cloned()
        };
        assert_eq!(
            (shown("a"), shown("b")),
            (Some("10.0.0.1".into()), Some("10.0.0.2".into()))
        );
    }

    #[test]
    fn live_fleet_change_affects_only_its_own_gateway_status() {
        let changed = Fixture::new().change(|_, live| {
            live.insert(
                "infra/b".into(),
                LiveFleet {
                    problem: Some("no".to_owned()),
                    ..LiveFleet::default()
                },
            );
        });
        assert_eq!(changed, ["Gateway infra/b"]);
    }
}
