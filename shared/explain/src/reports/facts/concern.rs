//! The fleets and clusters that an answer covers. Only these have to be queried.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_translate::decision::{ParentDecision, ParentOutcome};
use gateway_translate::engine::assembly::RouteId;
use gateway_xds::rate_limit_service::CLUSTER;

use super::ExplainContext;
use super::provenance::{clusters, configures_global_rate_limit, fleets_of, has_global_rate_limit, only_cluster};
use super::requests::{RequestScope, RuleId};
use super::usage::Usage;
use crate::reports::filter::Filter;
use crate::reports::question::{ExplainKind, ExplainQuery};
use crate::reports::traffic::services;

/// The clusters that an answer covers, by IR key.
pub type EvidenceScope = BTreeMap<Arc<str>, ClusterSelection>;

/// Clusters of one fleet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClusterSelection {
    /// The clusters with these names.
    Named(BTreeSet<String>),
    /// All clusters.
    All,
    /// None: the delivery state is enough, and no Envoy has to be queried.
    Unasked,
}

impl ClusterSelection {
    /// Whether this selection includes all of `others`.
    pub fn cover(&self, others: &Self) -> bool {
        match (self, others) {
            (Self::All, _) | (_, Self::Unasked) => true,
            (Self::Named(_), Self::All) | (Self::Unasked, _) => false,
            (Self::Named(names), Self::Named(others)) => others.is_subset(names),
        }
    }

    fn add(&mut self, others: Self) {
        match (self, others) {
            (Self::Named(names), Self::Named(others)) => names.extend(others),
            (_, Self::Unasked) => {}
            (unasked @ Self::Unasked, others) => *unasked = others,
            (all, _) => *all = Self::All,
        }
    }
}

/// The fleets and clusters needed to answer `questions`.
pub fn of_questions(context: &ExplainContext<'_>, questions: &[ExplainQuery]) -> EvidenceScope {
    let objects = questions.iter().map(|question| {
        (
            question.kind,
            crate::reports::resolve(context, question.kind, &question.key),
        )
    });
    of_objects(context, objects)
}

/// The fleets and clusters needed to explain `objects`.
pub fn of_objects(
    context: &ExplainContext<'_>,
    objects: impl IntoIterator<Item = (ExplainKind, ObjectKey)>,
) -> EvidenceScope {
    let translation = &context.outcome.translation;
    let mut scope = EvidenceScope::new();
    let mut add = |ir_key: &Arc<str>, clusters: ClusterSelection| match scope.get_mut(ir_key) {
        Some(known) => known.add(clusters),
        None => drop(scope.insert(Arc::clone(ir_key), clusters)),
    };
    for (kind, key) in objects {
        match kind {
            ExplainKind::GatewayClass => {
                let fleets = translation.fleets.values().filter(|fleet| *fleet.class == *key.name);
                fleets.for_each(|fleet| add(&fleet.ir_key, ClusterSelection::All));
            }
            ExplainKind::Gateway | ExplainKind::ListenerSet => {
                let gateway = match context.outcome.resources.listener_sets().get(&key) {
                    Some(set) if kind == ExplainKind::ListenerSet => set.gateway(),
                    _ => Some(key),
                };
                if let Some(gateway_context) = gateway.and_then(|gateway| translation.gateway(&gateway)) {
                    add(&gateway_context.ir_key, ClusterSelection::All);
                }
            }
            ExplainKind::Route(kind) => {
                let route = translation.routes.get(&RouteId { kind, key });
                for parent in route.into_iter().flat_map(|route| &route.parents) {
                    if let ParentOutcome::Ours { ir_key, .. } = &parent.outcome {
                        add(ir_key, ClusterSelection::Named(clusters_of(parent)));
                    }
                }
            }
            // It applies to listeners and routes, and has no backends.
            ExplainKind::Raw(kind) => {
                let object = context.outcome.resources.raw_objects().get(kind.names().kind, &key);
                let fleets = object.map(|object| fleets_of(context, object)).unwrap_or_default();
                let limiter = object
                    .filter(|object| configures_global_rate_limit(object))
                    .map(|_| CLUSTER.to_owned());
                fleets
                    .iter()
                    .for_each(|ir_key| add(ir_key, ClusterSelection::Named(limiter.iter().cloned().collect())));
                let of_policy = services::of_policies(context).get(&context.subject_of(ExplainKind::Raw(kind), &key));
                for (ir_key, cluster) in of_policy.into_iter().flatten() {
                    add(ir_key, ClusterSelection::Named([cluster.clone()].into()));
                }
            }
            ExplainKind::Used(kind) => {
                let usages = context.usages(kind);
                let Some(Usage { users, clusters, .. }) = usages.get(&key) else {
                    continue;
                };
                clusters
                    .iter()
                    .for_each(|(ir_key, names)| add(ir_key, ClusterSelection::Named(names.clone())));
                let users: Vec<(ExplainKind, ObjectKey)> = users
                    .iter()
                    .filter_map(|(kind, key)| Some((ExplainKind::of(*kind)?, key.clone())))
                    .collect();
                let fleets = of_objects(context, users).into_keys();
                fleets.for_each(|ir_key| add(&ir_key, ClusterSelection::Named(BTreeSet::new())));
            }
        }
    }
    scope
}

/// The rules whose recent requests are needed to explain `objects`, or all of `scope` if none are given.
pub fn requests(scope: &EvidenceScope, objects: &[(ExplainKind, ObjectKey)]) -> RequestScope {
    let queried = scope
        .iter()
        .filter(|(_, clusters)| **clusters != ClusterSelection::Unasked);
    let routes = objects
        .iter()
        .map(|(kind, key)| kind.route().map(|kind| RuleId::of_route(kind.kind(), key)));
    let routes = routes
        .collect::<Option<BTreeSet<String>>>()
        .filter(|routes| !routes.is_empty());
    RequestScope {
        fleets: queried.map(|(ir_key, _)| Arc::clone(ir_key)).collect(),
        routes,
    }
}

/// The clusters a Route sends to through `parent`.
fn clusters_of(parent: &ParentDecision) -> BTreeSet<String> {
    let of_http = parent
        .attachments()
        .flat_map(|(_, _, routes)| routes)
        .flat_map(|route| {
            let limiter = has_global_rate_limit(route).then(|| CLUSTER.to_owned());
            clusters(route)
                .chain(services::of(route).into_iter().map(|service| service.cluster))
                .chain(limiter)
        });
    let below = parent
        .layer4_routes()
        .filter_map(|(_, route)| only_cluster(route.destination()?));
    of_http.chain(below).collect()
}

/// The objects that match `filter`.
pub fn objects(context: &ExplainContext<'_>, filter: &Filter) -> Vec<(ExplainKind, ObjectKey)> {
    let resources = &context.outcome.resources;
    let classes = resources
        .gateway_classes()
        .iter()
        .map(|it| (ExplainKind::GatewayClass, it.key(), &it.metadata));
    let gateways = resources
        .gateways()
        .iter()
        .map(|it| (ExplainKind::Gateway, it.key(), &it.metadata));
    let sets = resources
        .listener_sets()
        .iter()
        .map(|it| (ExplainKind::ListenerSet, it.key(), &it.metadata));
    let routes = context.outcome.translation.routes.keys().filter_map(|id| {
        Some((
            ExplainKind::Route(id.kind),
            id.key.clone(),
            context.route_metadata(id.kind, &id.key)?,
        ))
    });
    let written = resources.raw_objects().iter();
    let written = written.map(|it| (ExplainKind::Raw(it.id.kind), it.id.key.clone(), &it.metadata));
    let used = filter.referenced_kinds().flat_map(|kind| {
        let keys = resources.keys(kind.names().kind).into_iter();
        keys.filter_map(move |key| {
            Some((
                ExplainKind::Used(kind),
                key.clone(),
                resources.metadata(kind.names().kind, &key)?,
            ))
        })
    });
    let all = classes
        .chain(gateways)
        .chain(sets)
        .chain(routes)
        .chain(written)
        .chain(used);
    let wanted = all.filter(|(kind, key, metadata)| {
        filter.matches_named(*kind, &key.name, metadata) && !context.is_stand_in(kind.row(), key)
    });
    wanted.map(|(kind, key, _)| (kind, key)).collect()
}
