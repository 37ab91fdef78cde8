//! Selects the objects of a graph and links them. Only the translation is used, so that the proxies to query are known
//! before any is queried.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{PolicyTarget, RawId, RawKind, RawObject, TargetKind};
use gateway_findings::query::ExplainKind;
use gateway_reports::facts::{ExplainContext, evidence_scope, provenance};
use gateway_reports::filter::Filter;
use gateway_reports::foreign::layers::adopted_route;
use gateway_translate::decision::{ParentDecision, ParentOutcome, RouteFragment, RouteKind};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::engine::policy_index::Decider;
use gateway_translate::parent::{Parent, ParentKind};
use gateway_translate::policies::attachment::decision::decisions_for;
use gateway_translate::status::places::PolicyAncestors;

use crate::links::Links;
use crate::part::{BackendTarget, GraphPart};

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
    on_backends: BTreeMap<(String, ObjectKey), Vec<GraphPart>>,
    readable: ReadableObjects,
}

impl Selection {
    /// The objects that match `filter`, with all their ancestors and descendants.
    pub fn new(context: &ExplainContext<'_>, filter: &Filter, readable: ReadableObjects) -> Self {
        let mut selection = Self {
            readable,
            ..Self::default()
        };
        for (kind, key) in evidence_scope::objects(context, &Filter::default()) {
            if !matches!(kind, ExplainKind::Used(_)) && selection.readable.has(kind, &key) {
                selection.add_object(context, kind, &key);
            }
        }

        if *filter != Filter::default() {
            let start = selection.matching_parts(context, filter);
            selection.links = selection.links.connected_to(&start);
        }
        selection
    }

    /// The parts to start from for the readable objects that match `filter`.
    fn matching_parts(&self, context: &ExplainContext<'_>, filter: &Filter) -> Vec<GraphPart> {
        let mut parts = Vec::new();
        for (kind, key) in evidence_scope::objects(context, filter) {
            // Cluster-scoped objects match every namespace, and would pull in the whole graph.
            let needs_explicit_request = !kind.is_namespaced() || matches!(kind, ExplainKind::Used(_));
            if needs_explicit_request && filter.objects.is_empty() {
                continue;
            }
            if self.readable.has(kind, &key) {
                parts.extend(self.start_parts(context, kind, &key));
            }
        }
        // A stand-in is no object, but it can be asked for.
        for gateway in context.outcome.resources.gateways().iter() {
            let part = GraphPart::Object(ExplainKind::Gateway, gateway.key());
            if context.is_stand_in(ObjectKind::Gateway, &gateway.key())
                && filter.matches(ExplainKind::Gateway, &gateway.metadata)
                && self.links.has(&part)
            {
                parts.push(part);
            }
        }
        parts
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
        match kind {
            ExplainKind::Raw(kind) => {
                let mut parts: Vec<GraphPart> = self.links.parents(&part).cloned().collect();
                parts.extend(routes_to_target_backends(context, &RawId { kind, key: key.clone() }));
                if self.links.has(&part) {
                    parts.push(part);
                }
                parts
            }
            ExplainKind::Used(kind) => self.user_parts(context, kind, key),
            _ => vec![part],
        }
    }

    /// The parts in the graph that refer to an object such as a Service.
    fn user_parts(&self, context: &ExplainContext<'_>, kind: ObjectKind, key: &ObjectKey) -> Vec<GraphPart> {
        let usages = context.usages(kind);
        let Some(usage) = usages.get(key) else {
            return Vec::new();
        };
        let mut parts = Vec::new();
        for (user_kind, user_key) in &usage.users {
            if let Some(user_kind) = ExplainKind::of(*user_kind) {
                parts.push(GraphPart::Object(user_kind, user_key.clone()));
            }
        }
        parts.retain(|part| self.links.has(part));
        parts
    }

    pub(crate) const fn links(&self) -> &Links {
        &self.links
    }

    pub(crate) const fn readable(&self) -> &ReadableObjects {
        &self.readable
    }

    /// The policies on a backend.
    pub(crate) fn policies_on(&self, backend: &GraphPart) -> &[GraphPart] {
        let GraphPart::Backend(BackendTarget { kind, key, port: _ }) = backend else {
            return &[];
        };
        let policies = self.on_backends.get(&(kind.clone(), key.clone()));
        policies.map(Vec::as_slice).unwrap_or_default()
    }

    /// Adds an object and links it to the parents it declares.
    fn add_object(&mut self, context: &ExplainContext<'_>, kind: ExplainKind, key: &ObjectKey) {
        let part = GraphPart::Object(kind, key.clone());
        // A policy on the backend of a rule is added later, with that backend.
        let is_shown_below_backend = match kind {
            ExplainKind::Raw(kind) => !routes_to_target_backends(context, &RawId { kind, key: key.clone() }).is_empty(),
            _ => false,
        };
        if !is_shown_below_backend {
            self.links.insert(&part);
        }

        match kind {
            ExplainKind::GatewayClass | ExplainKind::Used(_) => {}
            ExplainKind::Gateway => self.link_gateway(context, &part, key),
            ExplainKind::ListenerSet => self.link_listener_set(context, &part, key),
            ExplainKind::Route(kind) => {
                let id = RouteId { kind, key: key.clone() };
                if let Some(fragment) = context.outcome.translation.routes.get(&id) {
                    self.link_route(context, &part, fragment);
                }
            }
            ExplainKind::Raw(kind) => {
                if let Some(policy) = context.outcome.resources.raw_objects().get(kind.names().kind, key) {
                    self.link_policy(context, &part, policy);
                }
            }
        }
    }

    /// Links a Gateway to its class and its listeners.
    fn link_gateway(&mut self, context: &ExplainContext<'_>, part: &GraphPart, key: &ObjectKey) {
        let Some(gateway) = context.outcome.resources.gateways().get(key) else {
            return;
        };
        let class = ObjectKey::cluster(&gateway.spec.gateway_class_name);
        self.links
            .link(&GraphPart::Object(ExplainKind::GatewayClass, class), part);
        self.link_listeners(context, key, &Parent::gateway(key.clone()));
    }

    /// Links a ListenerSet to its Gateway and its listeners.
    fn link_listener_set(&mut self, context: &ExplainContext<'_>, part: &GraphPart, key: &ObjectKey) {
        let set = context.outcome.resources.listener_sets().get(key);
        let Some(gateway) = set.and_then(|set| set.gateway()) else {
            return;
        };
        self.links
            .link(&GraphPart::Object(ExplainKind::Gateway, gateway.clone()), part);
        self.link_listeners(context, &gateway, &Parent::listener_set(key.clone()));
    }

    /// Links `parent` to the listeners that it adds to `gateway`.
    fn link_listeners(&mut self, context: &ExplainContext<'_>, gateway: &ObjectKey, parent: &Parent) {
        let mut translations = std::iter::once(context).chain(context.adopted());
        let Some(gateway_context) = translations.find_map(|context| context.gateway(gateway)) else {
            return;
        };
        for listener in context.listeners_of(gateway_context, parent) {
            let listener = GraphPart::Listener(parent.clone(), listener.listener.name.clone());
            self.links.link(&GraphPart::parent(parent), &listener);
        }
    }

    /// Links a Route to the listeners that accept it, or else to the parent that rejects it.
    fn link_route(&mut self, context: &ExplainContext<'_>, part: &GraphPart, fragment: &RouteFragment) {
        let adopted = adopted_route(context, fragment);
        for reference in &fragment.parents {
            let reference = match adopted.and_then(|route| route.parents.get(reference.index)) {
                Some(theirs) if matches!(theirs.outcome, ParentOutcome::Ours { .. }) => theirs,
                _ => reference,
            };
            let Some(parent) = parent_of(reference) else { continue };
            let parent_part = GraphPart::parent(&parent);

            // The listeners of a placeholder Gateway don't exist, so they aren't shown.
            let is_stand_in =
                parent.kind == ParentKind::Gateway && context.is_stand_in(ExplainKind::Gateway.row(), &parent.key);
            let is_attached = reference.listeners().iter().any(|listener| listener.is_attached());
            if is_stand_in || !is_attached {
                self.links.link(&parent_part, part);
                continue;
            }

            for listener in reference.listeners().iter().filter(|listener| listener.is_attached()) {
                let listener_part = GraphPart::Listener(parent.clone(), listener.listener.clone());
                self.links.link(&parent_part, &listener_part);
                self.links.link(&listener_part, part);
            }
        }
    }

    /// Links a policy to its targets, and an extension resource to the Routes that refer to it.
    fn link_policy(&mut self, context: &ExplainContext<'_>, part: &GraphPart, policy: &RawObject) {
        if policy.id.kind == RawKind::Extension {
            self.link_referring_routes(context, part, policy);
        }

        let ancestors = PolicyAncestors {
            resources: &context.outcome.resources,
            translation: &context.outcome.translation,
        };
        for target in &policy.targets {
            match target {
                PolicyTarget::Named { kind, name, section } => {
                    let namespace = if kind.row().names().namespaced {
                        &*policy.id.key.namespace
                    } else {
                        ""
                    };
                    self.link_to_target(part, *kind, ObjectKey::new(namespace, name), section.as_deref());
                }
                PolicyTarget::Selected { kind, .. } => {
                    for key in ancestors.selected(policy, *kind) {
                        self.link_to_target(part, *kind, key, None);
                    }
                }
            }
        }
    }

    fn link_referring_routes(&mut self, context: &ExplainContext<'_>, part: &GraphPart, extension: &RawObject) {
        for reference in context.extension_uses(extension).references {
            if let Some((route, _rule)) = provenance::source_object(context, &reference.route)
                && let Some(kind) = ExplainKind::parse(&route.kind)
            {
                self.links.link(&GraphPart::Object(kind, route.object_key()), part);
            }
        }
    }

    /// Links `policy` to one target. Backends aren't in the graph yet, so a policy on one is only recorded.
    fn link_to_target(&mut self, policy: &GraphPart, kind: TargetKind, key: ObjectKey, section: Option<&str>) {
        if let Some(target) = attached_to(kind, &key, section) {
            self.links.link(&target, policy);
        } else {
            let policies = self.on_backends.entry((kind.names().1.to_owned(), key)).or_default();
            policies.push(policy.clone());
        }
    }
}

/// The Routes that send to the backends that a policy targets: the policy is shown below their rules.
fn routes_to_target_backends(context: &ExplainContext<'_>, policy: &RawId) -> Vec<GraphPart> {
    let mut routes = Vec::new();
    for decider in context.outcome.translation.policies.deciders_of(policy) {
        if let Decider::Route(id) = decider
            && applies_to_backend_of(context, policy, id)
        {
            routes.push(GraphPart::route(id));
        }
    }
    routes
}

/// Whether `policy`, which the Route `id` decided about, applies to a backend of that Route.
fn applies_to_backend_of(context: &ExplainContext<'_>, policy: &RawId, id: &RouteId) -> bool {
    if policy.kind == RawKind::BackendTlsPolicy {
        return true;
    }
    let Some(route) = context.outcome.translation.routes.get(id) else {
        return false;
    };
    let decisions = decisions_for(&route.policies, policy);
    decisions
        .iter()
        .any(|decision| decision.is_about_backend && !decision.is_partial)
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
    let parent_or_listener = |kind| {
        let parent = Parent { kind, key: key.clone() };
        match section {
            Some(section) => GraphPart::Listener(parent, section.to_owned()),
            None => GraphPart::parent(&parent),
        }
    };
    Some(match kind {
        TargetKind::GatewayClass => GraphPart::Object(ExplainKind::GatewayClass, key.clone()),
        TargetKind::Gateway => parent_or_listener(ParentKind::Gateway),
        TargetKind::ListenerSet => parent_or_listener(ParentKind::ListenerSet),
        TargetKind::Service | TargetKind::ServiceImport | TargetKind::Backend => return None,
        TargetKind::HttpRoute
        | TargetKind::GrpcRoute
        | TargetKind::TlsRoute
        | TargetKind::TcpRoute
        | TargetKind::UdpRoute => GraphPart::Object(ExplainKind::Route(RouteKind::of(kind.row())?), key.clone()),
    })
}
