//! Selects the objects of a graph and links them. Only the translation is used, so that the proxies to query are known
//! before any is queried.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawId, RawKind, RawObject, Target, TargetKind};
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment, RouteKind};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::engine::policy_index::Decider;
use gateway_translate::parent::{Parent, ParentKind};
use gateway_translate::policies::attachment::decision::about;
use gateway_translate::status::places::PolicyAncestors;

use super::links::Links;
use super::part::{Backend, Part};
use crate::reports::facts::{Facts, concern, provenance};
use crate::reports::filter::Filter;
use crate::reports::question::Kind;

/// The objects that the caller may read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Readable {
    /// All objects: the caller already has access to them.
    #[default]
    Everything,
    /// Only these objects. Others that they refer to are shown by name only.
    Only(BTreeSet<(Kind, ObjectKey)>),
}

impl Readable {
    /// Whether an object may be read.
    pub fn has(&self, kind: Kind, key: &ObjectKey) -> bool {
        match self {
            Self::Everything => true,
            Self::Only(objects) => objects.contains(&(kind, key.clone())),
        }
    }
}

/// The objects selected for a graph.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    links: Links,
    /// The policies on backends, by the backend's kind and key.
    on_backends: BTreeMap<(&'static str, ObjectKey), Vec<Part>>,
    readable: Readable,
}

impl Selection {
    /// The objects that match `filter`, with all their ancestors and descendants.
    pub fn new(facts: &Facts<'_>, filter: &Filter, readable: Readable) -> Self {
        let mut selection = Self { readable, ..Self::default() };
        let all = concern::objects(facts, &Filter::default());
        let known: Vec<(Kind, ObjectKey)> = all
            .into_iter()
            .filter(|(kind, key)| !matches!(kind, Kind::Used(_)) && selection.readable.has(*kind, key))
            .collect();
        for (kind, key) in &known {
            selection.hang(facts, *kind, key);
        }
        if *filter != Filter::default() {
            // Cluster-scoped objects match every namespace, and would pull in the whole graph.
            let is_meant =
                |kind: Kind| !filter.objects.is_empty() || kind.is_namespaced() && !matches!(kind, Kind::Used(_));
            let asked = concern::objects(facts, filter).into_iter().filter(|(kind, _)| is_meant(*kind));
            let start: Vec<Part> = asked
                .filter(|(kind, key)| selection.readable.has(*kind, key))
                .flat_map(|(kind, key)| selection.meant(facts, kind, &key))
                .collect();
            selection.links = selection.links.around(&start);
        }
        selection
    }

    /// The selected objects that the caller may read.
    pub fn objects(&self) -> impl Iterator<Item = (Kind, ObjectKey)> {
        self.links.parts().filter_map(|part| match part {
            Part::Object(kind, key) if self.readable.has(*kind, key) => Some((*kind, key.clone())),
            _ => None,
        })
    }

    /// The parts to start from for a queried object; for a policy, these include its targets.
    fn meant(&self, facts: &Facts<'_>, kind: Kind, key: &ObjectKey) -> Vec<Part> {
        let part = Part::Object(kind, key.clone());
        let kind = match kind {
            Kind::Raw(kind) => kind,
            // Start from the objects that use it.
            Kind::Used(kind) => {
                let usages = facts.usages(kind);
                let users = usages.get(key).into_iter().flat_map(|usage| &usage.users);
                let users = users.filter_map(|(kind, key)| Some(Part::Object(Kind::of(*kind)?, key.clone())));
                return users.filter(|part| self.links.has(part)).collect();
            }
            _ => return vec![part],
        };
        let routes = using(facts, &RawId { kind, key: key.clone() });
        let targets = self.links.above(&part).cloned().chain(routes).collect::<Vec<_>>();
        targets.into_iter().chain(Some(part).filter(|part| self.links.has(part))).collect()
    }

    pub(super) const fn links(&self) -> &Links {
        &self.links
    }

    pub(super) const fn readable(&self) -> &Readable {
        &self.readable
    }

    /// The policies on a backend.
    pub(super) fn policies_on(&self, backend: &Part) -> impl Iterator<Item = &Part> {
        let on = |(kind, key): &(&str, ObjectKey)| matches!(backend, Part::Backend(Backend { kind: of, key: it, .. }) if of == kind && it == key);
        self.on_backends.iter().filter(move |(target, _)| on(target)).flat_map(|(_, policies)| policies)
    }

    /// Adds an object and links it to the parents it declares.
    fn hang(&mut self, facts: &Facts<'_>, kind: Kind, key: &ObjectKey) {
        let part = Part::Object(kind, key.clone());
        let resources = &facts.outcome.resources;
        if !matches!(kind, Kind::Raw(kind) if !using(facts, &RawId { kind, key: key.clone() }).is_empty()) {
            self.links.put(&part);
        }
        match kind {
            Kind::GatewayClass | Kind::Used(_) => {}
            Kind::Gateway => {
                let Some(gateway) = resources.gateways().get(key) else { return };
                let class = ObjectKey::cluster(&gateway.spec.gateway_class_name);
                self.links.add(&Part::Object(Kind::GatewayClass, class), &part);
                self.listeners(facts, key, &Parent::gateway(key.clone()));
            }
            Kind::ListenerSet => {
                let Some(gateway) = resources.listener_sets().get(key).and_then(|set| set.gateway()) else { return };
                self.links.add(&Part::Object(Kind::Gateway, gateway.clone()), &part);
                self.listeners(facts, &gateway, &Parent::listener_set(key.clone()));
            }
            Kind::Route(kind) => {
                let fragment = facts.outcome.translation.routes.get(&RouteId { kind, key: key.clone() });
                fragment.into_iter().for_each(|fragment| self.route(facts, &part, fragment));
            }
            Kind::Raw(kind) => {
                let policy = resources.raw_objects().get(kind.names().kind, key).cloned();
                policy.iter().for_each(|policy| self.policy(facts, &part, policy));
            }
        }
    }

    fn listeners(&mut self, facts: &Facts<'_>, gateway: &ObjectKey, parent: &Parent) {
        let Some(context) = facts.outcome.translation.gateway(gateway) else { return };
        for listener in context.listeners_of(parent) {
            let listener = Part::Listener(parent.clone(), listener.listener.name.clone());
            self.links.add(&Part::parent(parent), &listener);
        }
    }

    /// Links a Route to the listeners that accept it, or else to the parent that rejects it.
    fn route(&mut self, facts: &Facts<'_>, part: &Part, fragment: &RouteFragment) {
        for reference in &fragment.parents {
            let Some(parent) = named(reference) else { continue };
            let upper = Part::parent(&parent);
            let mut taken = false;
            let is_known = parent.kind != ParentKind::Gateway || !facts.is_stand_in(Kind::Gateway.row(), &parent.key);
            for listener in reference.met().iter().filter(|listener| is_known && listener.is_attached()) {
                let listener = Part::Listener(parent.clone(), listener.listener.clone());
                self.links.add(&upper, &listener);
                self.links.add(&listener, part);
                taken = true;
            }
            if !taken {
                self.links.add(&upper, part);
            }
        }
    }

    /// Links a policy to its targets, and an extension resource to the Routes that refer to it.
    fn policy(&mut self, facts: &Facts<'_>, part: &Part, policy: &RawObject) {
        if policy.id.kind == RawKind::Extension {
            let references = facts.mentions(policy).references;
            let routes = references.iter().filter_map(|it| provenance::origin(facts, &it.route));
            for (route, _) in routes {
                let Some(kind) = Kind::parse(&route.kind) else { continue };
                self.links.add(&Part::Object(kind, ObjectKey::new(&route.namespace, &route.name)), part);
            }
        }
        for target in &policy.targets {
            let (kind, keys, section) = match target {
                Target::Named { kind, name, section } => {
                    let namespace = if kind.row().names().namespaced { &*policy.id.key.namespace } else { "" };
                    (*kind, vec![ObjectKey::new(namespace, name)], section.as_deref())
                }
                Target::Selected { kind, .. } => {
                    let places = PolicyAncestors {
                        resources: &facts.outcome.resources,
                        translation: &facts.outcome.translation,
                    };
                    (*kind, places.selected(policy, *kind), None)
                }
            };
            for key in keys {
                match attached_to(kind, &key, section) {
                    Some(target) => self.links.add(&target, part),
                    None => self.on_backends.entry((kind.names().1, key)).or_default().push(part.clone()),
                }
            }
        }
    }
}

/// The Routes that send to the backends that a policy targets: the policy is shown below their rules.
fn using(facts: &Facts<'_>, policy: &RawId) -> Vec<Part> {
    let translation = &facts.outcome.translation;
    let is_on_backend = |id: &RouteId| {
        let mut decisions = translation.routes.get(id).into_iter().flat_map(|route| about(&route.policies, policy));
        policy.kind == RawKind::BackendTlsPolicy || decisions.any(|it| it.is_about_backend && !it.is_partial)
    };
    let deciders = translation.policies.of(policy);
    let routes = deciders.filter_map(|decider| match decider {
        Decider::Route(id) => is_on_backend(id).then(|| Part::route(id)),
        Decider::Fleet(_) => None,
    });
    routes.collect()
}

/// The Gateway or ListenerSet that a parentRef names.
fn named(reference: &ParentDecision) -> Option<Parent> {
    match &reference.outcome {
        ParentOutcome::ForeignKind => None,
        ParentOutcome::UnattachedSet { set } => Some(Parent::listener_set(set.clone())),
        ParentOutcome::NoSuchGateway { gateway }
        | ParentOutcome::ForeignClass { gateway, class: _ }
        | ParentOutcome::FailedGateway { gateway } => Some(Parent::gateway(gateway.clone())),
        ParentOutcome::Ours { parent, .. } => Some(parent.clone()),
    }
}

/// The parent part for a policy with this target; `None` if the target is a backend.
fn attached_to(kind: TargetKind, key: &ObjectKey, section: Option<&str>) -> Option<Part> {
    let parent = |kind| {
        let parent = Parent { kind, key: key.clone() };
        match section {
            Some(section) => Part::Listener(parent, section.to_owned()),
            None => Part::parent(&parent),
        }
    };
    Some(match kind {
        TargetKind::GatewayClass => Part::Object(Kind::GatewayClass, key.clone()),
        TargetKind::Gateway => parent(ParentKind::Gateway),
        TargetKind::ListenerSet => parent(ParentKind::ListenerSet),
        TargetKind::Service | TargetKind::ServiceImport | TargetKind::Backend => return None,
        TargetKind::HttpRoute
        | TargetKind::GrpcRoute
        | TargetKind::TlsRoute
        | TargetKind::TcpRoute
        | TargetKind::UdpRoute => Part::Object(Kind::Route(RouteKind::of(kind.row())?), key.clone()),
    })
}
