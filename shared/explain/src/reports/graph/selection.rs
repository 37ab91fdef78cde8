//! Selects the objects of a graph and links them. Only the translation is used, so that the proxies to query are known
//! before any is queried.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{PolicyTarget, RawId, RawKind, RawObject, TargetKind};
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment, RouteKind};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::engine::policy_index::Decider;
use gateway_translate::parent::{Parent, ParentKind};
use gateway_translate::policies::attachment::decision::decisions_for;
use gateway_translate::status::places::PolicyAncestors;

use super::links::Links;
use super::part::{BackendTarget, GraphPart};
use crate::reports::facts::{ExplainContext, concern, provenance};
use crate::reports::filter::Filter;
use crate::reports::question::ExplainKind;

/// The objects that the caller may read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum ReadableObjects {
    /// All objects: the caller already has access to them.
    #[default]
    Everything,
    /// Only these objects. Others that they refer to are shown by name only.
    Only(BTreeSet<(ExplainKind, ObjectKey)>),
}

impl ReadableObjects {
    /// Whether an object may be read.
    pub fn has(&self, kind: ExplainKind, key: &ObjectKey) -> bool {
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
    on_backends: BTreeMap<(&'static str, ObjectKey), Vec<GraphPart>>,
    readable: ReadableObjects,
}

impl Selection {
    /// The objects that match `filter`, with all their ancestors and descendants.
    pub fn new(context: &ExplainContext<'_>, filter: &Filter, readable: ReadableObjects) -> Self {
        let mut selection = Self {
            readable,
            ..Self::default()
        };
        let all = concern::objects(context, &Filter::default());
        let known: Vec<(ExplainKind, ObjectKey)> = all
            .into_iter()
            .filter(|(kind, key)| !matches!(kind, ExplainKind::Used(_)) && selection.readable.has(*kind, key))
            .collect();
        for (kind, key) in &known {
            selection.add_object(context, *kind, key);
        }
        if *filter != Filter::default() {
            // Cluster-scoped objects match every namespace, and would pull in the whole graph.
            let is_meant = |kind: ExplainKind| {
                !filter.objects.is_empty() || kind.is_namespaced() && !matches!(kind, ExplainKind::Used(_))
            };
            let queried = concern::objects(context, filter)
                .into_iter()
                .filter(|(kind, _)| is_meant(*kind));
            let start: Vec<GraphPart> = queried
                .filter(|(kind, key)| selection.readable.has(*kind, key))
                .flat_map(|(kind, key)| selection.start_parts(context, kind, &key))
                .collect();
            selection.links = selection.links.connected_to(&start);
        }
        selection
    }

    /// The selected objects that the caller may read.
    pub fn objects(&self) -> impl Iterator<Item = (ExplainKind, ObjectKey)> {
        self.links.parts().filter_map(|part| match part {
            GraphPart::Object(kind, key) if self.readable.has(*kind, key) => Some((*kind, key.clone())),
            _ => None,
        })
    }

    /// The parts to start from for a queried object; for a policy, these include its targets.
    fn start_parts(&self, context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) -> Vec<GraphPart> {
        let part = GraphPart::Object(kind, key.clone());
        let kind = match kind {
            ExplainKind::Raw(kind) => kind,
            // Start from the objects that use it.
            ExplainKind::Used(kind) => {
                let usages = context.usages(kind);
                let users = usages.get(key).into_iter().flat_map(|usage| &usage.users);
                let users =
                    users.filter_map(|(kind, key)| Some(GraphPart::Object(ExplainKind::of(*kind)?, key.clone())));
                return users.filter(|part| self.links.has(part)).collect();
            }
            _ => return vec![part],
        };
        let routes = routes_to_target_backends(context, &RawId { kind, key: key.clone() });
        let targets = self.links.parents(&part).cloned().chain(routes).collect::<Vec<_>>();
        targets
            .into_iter()
            .chain(Some(part).filter(|part| self.links.has(part)))
            .collect()
    }

    pub(super) const fn links(&self) -> &Links {
        &self.links
    }

    pub(super) const fn readable(&self) -> &ReadableObjects {
        &self.readable
    }

    /// The policies on a backend.
    pub(super) fn policies_on(&self, backend: &GraphPart) -> impl Iterator<Item = &GraphPart> {
        let on = |(kind, key): &(&str, ObjectKey)| matches!(backend, GraphPart::Backend(BackendTarget { kind: of, key: it, .. }) if of == kind && it == key);
        self.on_backends
            .iter()
            .filter(move |(target, _)| on(target))
            .flat_map(|(_, policies)| policies)
    }

    /// Adds an object and links it to the parents it declares.
    fn add_object(&mut self, context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) {
        let part = GraphPart::Object(kind, key.clone());
        let resources = &context.outcome.resources;
        if !matches!(kind, ExplainKind::Raw(kind) if !routes_to_target_backends(context, &RawId { kind, key: key.clone() }).is_empty())
        {
            self.links.insert(&part);
        }
        match kind {
            ExplainKind::GatewayClass | ExplainKind::Used(_) => {}
            ExplainKind::Gateway => {
                let Some(gateway) = resources.gateways().get(key) else {
                    return;
                };
                let class = ObjectKey::cluster(&gateway.spec.gateway_class_name);
                self.links
                    .link(&GraphPart::Object(ExplainKind::GatewayClass, class), &part);
                self.listeners(context, key, &Parent::gateway(key.clone()));
            }
            ExplainKind::ListenerSet => {
                let Some(gateway) = resources.listener_sets().get(key).and_then(|set| set.gateway()) else {
                    return;
                };
                self.links
                    .link(&GraphPart::Object(ExplainKind::Gateway, gateway.clone()), &part);
                self.listeners(context, &gateway, &Parent::listener_set(key.clone()));
            }
            ExplainKind::Route(kind) => {
                let fragment = context
                    .outcome
                    .translation
                    .routes
                    .get(&RouteId { kind, key: key.clone() });
                fragment
                    .into_iter()
                    .for_each(|fragment| self.route(context, &part, fragment));
            }
            ExplainKind::Raw(kind) => {
                let policy = resources.raw_objects().get(kind.names().kind, key).cloned();
                policy.iter().for_each(|policy| self.policy(context, &part, policy));
            }
        }
    }

    fn listeners(&mut self, context: &ExplainContext<'_>, gateway: &ObjectKey, parent: &Parent) {
        let Some(gateway_context) = context.outcome.translation.gateway(gateway) else {
            return;
        };
        for listener in gateway_context.listeners_of(parent) {
            let listener = GraphPart::Listener(parent.clone(), listener.listener.name.clone());
            self.links.link(&GraphPart::parent(parent), &listener);
        }
    }

    /// Links a Route to the listeners that accept it, or else to the parent that rejects it.
    fn route(&mut self, context: &ExplainContext<'_>, part: &GraphPart, fragment: &RouteFragment) {
        for reference in &fragment.parents {
            let Some(parent) = parent_of(reference) else { continue };
            let upper = GraphPart::parent(&parent);
            let mut taken = false;
            let is_known =
                parent.kind != ParentKind::Gateway || !context.is_stand_in(ExplainKind::Gateway.row(), &parent.key);
            for listener in reference
                .listeners()
                .iter()
                .filter(|listener| is_known && listener.is_attached())
            {
                let listener = GraphPart::Listener(parent.clone(), listener.listener.clone());
                self.links.link(&upper, &listener);
                self.links.link(&listener, part);
                taken = true;
            }
            if !taken {
                self.links.link(&upper, part);
            }
        }
    }

    /// Links a policy to its targets, and an extension resource to the Routes that refer to it.
    fn policy(&mut self, context: &ExplainContext<'_>, part: &GraphPart, policy: &RawObject) {
        if policy.id.kind == RawKind::Extension {
            let references = context.extension_uses(policy).references;
            let routes = references
                .iter()
                .filter_map(|it| provenance::source_object(context, &it.route));
            for (route, _) in routes {
                let Some(kind) = ExplainKind::parse(&route.kind) else {
                    continue;
                };
                self.links.link(&GraphPart::Object(kind, route.object_key()), part);
            }
        }
        for target in &policy.targets {
            let (kind, keys, section) = match target {
                PolicyTarget::Named { kind, name, section } => {
                    let namespace = if kind.row().names().namespaced {
                        &*policy.id.key.namespace
                    } else {
                        ""
                    };
                    (*kind, vec![ObjectKey::new(namespace, name)], section.as_deref())
                }
                PolicyTarget::Selected { kind, .. } => {
                    let places = PolicyAncestors {
                        resources: &context.outcome.resources,
                        translation: &context.outcome.translation,
                    };
                    (*kind, places.selected(policy, *kind), None)
                }
            };
            for key in keys {
                match attached_to(kind, &key, section) {
                    Some(target) => self.links.link(&target, part),
                    None => self
                        .on_backends
                        .entry((kind.names().1, key))
                        .or_default()
                        .push(part.clone()),
                }
            }
        }
    }
}

/// The Routes that send to the backends that a policy targets: the policy is shown below their rules.
fn routes_to_target_backends(context: &ExplainContext<'_>, policy: &RawId) -> Vec<GraphPart> {
    let translation = &context.outcome.translation;
    let is_on_backend = |id: &RouteId| {
        let mut decisions = translation
            .routes
            .get(id)
            .into_iter()
            .flat_map(|route| decisions_for(&route.policies, policy));
        policy.kind == RawKind::BackendTlsPolicy || decisions.any(|it| it.is_about_backend && !it.is_partial)
    };
    let deciders = translation.policies.of(policy);
    let routes = deciders.filter_map(|decider| match decider {
        Decider::Route(id) => is_on_backend(id).then(|| GraphPart::route(id)),
        Decider::Fleet(_) => None,
    });
    routes.collect()
}

/// The Gateway or ListenerSet that a parentRef names.
fn parent_of(reference: &ParentDecision) -> Option<Parent> {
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
fn attached_to(kind: TargetKind, key: &ObjectKey, section: Option<&str>) -> Option<GraphPart> {
    let parent = |kind| {
        let parent = Parent { kind, key: key.clone() };
        match section {
            Some(section) => GraphPart::Listener(parent, section.to_owned()),
            None => GraphPart::parent(&parent),
        }
    };
    Some(match kind {
        TargetKind::GatewayClass => GraphPart::Object(ExplainKind::GatewayClass, key.clone()),
        TargetKind::Gateway => parent(ParentKind::Gateway),
        TargetKind::ListenerSet => parent(ParentKind::ListenerSet),
        TargetKind::Service | TargetKind::ServiceImport | TargetKind::Backend => return None,
        TargetKind::HttpRoute
        | TargetKind::GrpcRoute
        | TargetKind::TlsRoute
        | TargetKind::TcpRoute
        | TargetKind::UdpRoute => GraphPart::Object(ExplainKind::Route(RouteKind::of(kind.row())?), key.clone()),
    })
}
