//! The fleets and clusters that an answer covers. Only these have to be queried.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_translate::decision::{ParentDecision, ParentOutcome};
use gateway_translate::engine::assembly::RouteId;
use gateway_xds::rate_limit_service::CLUSTER;

use super::Facts;
use super::provenance::{clusters, fleets_of, has_counted, is_counted, only_cluster};
use super::requests::{RequestScope, RuleId};
use super::usage::Usage;
use crate::reports::filter::Filter;
use crate::reports::question::{Kind, Question};
use crate::reports::traffic::services;

/// The clusters that an answer covers, by IR key.
pub type Concern = BTreeMap<Arc<str>, Clusters>;

/// Clusters of one fleet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Clusters {
    /// The clusters with these names.
    Named(BTreeSet<String>),
    /// All clusters.
    All,
    /// None: the delivery state is enough, and no Envoy has to be queried.
    Unasked,
}

impl Clusters {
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
pub fn of_questions(facts: &Facts<'_>, questions: &[Question]) -> Concern {
    let objects =
        questions.iter().map(|question| (question.kind, crate::reports::resolve(facts, question.kind, &question.key)));
    of_objects(facts, objects)
}

/// The fleets and clusters needed to explain `objects`.
pub fn of_objects(facts: &Facts<'_>, objects: impl IntoIterator<Item = (Kind, ObjectKey)>) -> Concern {
    let translation = &facts.outcome.translation;
    let mut concern = Concern::new();
    let mut add = |ir_key: &Arc<str>, clusters: Clusters| match concern.get_mut(ir_key) {
        Some(known) => known.add(clusters),
        None => drop(concern.insert(Arc::clone(ir_key), clusters)),
    };
    for (kind, key) in objects {
        match kind {
            Kind::GatewayClass => {
                let fleets = translation.fleets.values().filter(|fleet| *fleet.class == *key.name);
                fleets.for_each(|fleet| add(&fleet.ir_key, Clusters::All));
            }
            Kind::Gateway | Kind::ListenerSet => {
                let gateway = match facts.outcome.resources.listener_sets().get(&key) {
                    Some(set) if kind == Kind::ListenerSet => set.gateway(),
                    _ => Some(key),
                };
                if let Some(context) = gateway.and_then(|gateway| translation.gateway(&gateway)) {
                    add(&context.ir_key, Clusters::All);
                }
            }
            Kind::Route(kind) => {
                let route = translation.routes.get(&RouteId { kind, key });
                for parent in route.into_iter().flat_map(|route| &route.parents) {
                    if let ParentOutcome::Ours { ir_key, .. } = &parent.outcome {
                        add(ir_key, Clusters::Named(clusters_of(parent)));
                    }
                }
            }
            // It applies to listeners and routes, and has no backends.
            Kind::Raw(kind) => {
                let object = facts.outcome.resources.raw_objects().get(kind.names().kind, &key);
                let fleets = object.map(|object| fleets_of(facts, object)).unwrap_or_default();
                let limiter = object.filter(|object| has_counted(object)).map(|_| CLUSTER.to_owned());
                fleets.iter().for_each(|ir_key| add(ir_key, Clusters::Named(limiter.iter().cloned().collect())));
                let of_policy = services::of_policies(facts).get(&facts.subject_of(Kind::Raw(kind), &key));
                for (ir_key, cluster) in of_policy.into_iter().flatten() {
                    add(ir_key, Clusters::Named([cluster.clone()].into()));
                }
            }
            Kind::Used(kind) => {
                let usages = facts.usages(kind);
                let Some(Usage { users, clusters, .. }) = usages.get(&key) else { continue };
                clusters.iter().for_each(|(ir_key, names)| add(ir_key, Clusters::Named(names.clone())));
                let users: Vec<(Kind, ObjectKey)> =
                    users.iter().filter_map(|(kind, key)| Some((Kind::of(*kind)?, key.clone()))).collect();
                let fleets = of_objects(facts, users).into_keys();
                fleets.for_each(|ir_key| add(&ir_key, Clusters::Named(BTreeSet::new())));
            }
        }
    }
    concern
}

/// The rules whose recent requests are needed to explain `objects`, or all of `concern` if none are given.
pub fn requests(concern: &Concern, objects: &[(Kind, ObjectKey)]) -> RequestScope {
    let asked = concern.iter().filter(|(_, clusters)| **clusters != Clusters::Unasked);
    let routes = objects.iter().map(|(kind, key)| kind.route().map(|kind| RuleId::of_route(kind.kind(), key)));
    let routes = routes.collect::<Option<BTreeSet<String>>>().filter(|routes| !routes.is_empty());
    RequestScope { fleets: asked.map(|(ir_key, _)| Arc::clone(ir_key)).collect(), routes }
}

/// The clusters a Route sends to through `parent`.
fn clusters_of(parent: &ParentDecision) -> BTreeSet<String> {
    let of_http = parent.attachments().flat_map(|(_, _, routes)| routes).flat_map(|route| {
        let limiter = is_counted(route).then(|| CLUSTER.to_owned());
        clusters(route).chain(services::of(route).into_iter().map(|service| service.cluster)).chain(limiter)
    });
    let below = parent.below_http().filter_map(|(_, route)| only_cluster(route.destination()?));
    of_http.chain(below).collect()
}

/// The objects that match `filter`.
pub fn objects(facts: &Facts<'_>, filter: &Filter) -> Vec<(Kind, ObjectKey)> {
    let resources = &facts.outcome.resources;
    let classes = resources.gateway_classes().iter().map(|it| (Kind::GatewayClass, it.key(), &it.metadata));
    let gateways = resources.gateways().iter().map(|it| (Kind::Gateway, it.key(), &it.metadata));
    let sets = resources.listener_sets().iter().map(|it| (Kind::ListenerSet, it.key(), &it.metadata));
    let routes = facts
        .outcome
        .translation
        .routes
        .keys()
        .filter_map(|id| Some((Kind::Route(id.kind), id.key.clone(), facts.route_metadata(id.kind, &id.key)?)));
    let written = resources.raw_objects().iter();
    let written = written.map(|it| (Kind::Raw(it.id.kind), it.id.key.clone(), &it.metadata));
    let used = filter.used().flat_map(|kind| {
        let keys = resources.keys(kind.names().kind).into_iter();
        keys.filter_map(move |key| Some((Kind::Used(kind), key.clone(), resources.metadata(kind.names().kind, &key)?)))
    });
    let all = classes.chain(gateways).chain(sets).chain(routes).chain(written).chain(used);
    let wanted = all.filter(|(kind, key, metadata)| {
        filter.wants_called(*kind, &key.name, metadata) && !facts.is_stand_in(kind.row(), key)
    });
    wanted.map(|(kind, key, _)| (kind, key)).collect()
}
