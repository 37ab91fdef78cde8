//! Which denied connections concern a Gateway, a ListenerSet or a Route.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::ReportedObject;
use gateway_findings::words;
use gateway_translate::decision::RouteKind;
use serde_json::Value;

use super::denials::{Denial, GatewayNetwork};
use super::objects::{
    BackendReference, ClusterObject, NetworkObjects, ParentListener, PolicyType, RouteSpec, SubjectId, Transport,
    parent_id, reported,
};

/// The blocks of each subject that has some.
pub(in crate::client) type BlocksBySubject = BTreeMap<SubjectId, Vec<TrafficBlock>>;

/// A denial, as it concerns one subject.
#[derive(Clone, Debug)]
pub(in crate::client) struct TrafficBlock {
    pub(super) denial: Denial,
    pub(super) gateway: ObjectKey,
    /// For a Route: its parent, as `status` shows it.
    pub(in crate::client) parent: Option<String>,
    pub(in crate::client) hop: BlockedHop,
    /// The object whose recent traffic can't succeed if the denial is enforced.
    pub(super) witness: Option<SubjectId>,
    /// Whether that traffic succeeds.
    pub(super) is_contradicted: bool,
}

/// The part of a request's way that is blocked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::client) enum BlockedHop {
    /// From clients to the listeners with these names, which share a port.
    Listener {
        names: Vec<String>,
        port: i32,
        transport: Transport,
    },
    /// From the proxies to a backend of the rule with this index.
    Backend { rule: usize, object: ReportedObject },
    /// From the proxies to anything.
    AllBackends,
}

/// The blocks of `subjects`.
pub(super) fn find_blocks(objects: &NetworkObjects, subjects: &BTreeSet<SubjectId>) -> BlocksBySubject {
    let mut finder = BlockFinder {
        objects,
        networks: BTreeMap::new(),
    };
    let mut by_subject = BlocksBySubject::new();
    for subject in subjects {
        let mut blocks = match objects.routes.get(subject) {
            Some(route) => finder.of_route(subject, route),
            None => finder.of_parent(subject),
        };
        for block in &mut blocks {
            if is_suppressed(objects, subject, block) {
                block.denial.problem.acknowledge();
            }
        }
        if !blocks.is_empty() {
            by_subject.insert(subject.clone(), blocks);
        }
    }
    by_subject
}

/// Whether `subject` or the Gateway of `block` acknowledges it.
fn is_suppressed(objects: &NetworkObjects, subject: &SubjectId, block: &TrafficBlock) -> bool {
    let code = &block.denial.problem.code.code();
    let gateway = (ExplainKind::Gateway, block.gateway.clone());
    let mut parents = objects
        .parents
        .get(subject)
        .into_iter()
        .chain(objects.parents.get(&gateway));
    parents.any(|parent| parent.metadata.suppresses(code))
        || objects
            .routes
            .get(subject)
            .is_some_and(|route| route.metadata.suppresses(code))
}

struct BlockFinder<'o> {
    objects: &'o NetworkObjects,
    /// The Gateways so far, since many Routes share one.
    networks: BTreeMap<ObjectKey, GatewayNetwork<'o>>,
}

impl<'o> BlockFinder<'o> {
    fn network(&mut self, gateway: &ObjectKey) -> &GatewayNetwork<'o> {
        let objects = self.objects;
        self.networks
            .entry(gateway.clone())
            .or_insert_with(|| GatewayNetwork::new(objects, gateway))
    }

    /// The blocks of a Gateway or a ListenerSet.
    fn of_parent(&mut self, parent: &SubjectId) -> Vec<TrafficBlock> {
        let Some(gateway) = self.objects.gateway_of(parent) else {
            return Vec::new();
        };
        let mut blocks = self.of_listeners(parent, &gateway, &|_| true);
        if let Some(denial) = self.network(&gateway).all_backends() {
            blocks.push(TrafficBlock::new(
                denial,
                &gateway,
                BlockedHop::AllBackends,
                Some(parent),
            ));
        }
        blocks
    }

    /// The blocks of those listeners of `parent` that are `wanted`.
    fn of_listeners(
        &mut self,
        parent: &SubjectId,
        gateway: &ObjectKey,
        wanted: &dyn Fn(&ParentListener) -> bool,
    ) -> Vec<TrafficBlock> {
        let objects = self.objects;
        let Some(stored) = objects.parents.get(parent) else {
            return Vec::new();
        };
        let mut blocks = Vec::new();
        for listener in stored.spec.listeners.iter().filter(|listener| wanted(listener)) {
            let transport = if listener.protocol == "UDP" {
                Transport::Udp
            } else {
                Transport::Tcp
            };
            if let Some(denial) = self.network(gateway).clients(listener.port, transport) {
                let on_port = stored.spec.listeners.iter().filter(|other| other.port == listener.port);
                let hop = BlockedHop::Listener {
                    names: on_port.map(|other| other.name.clone()).collect(),
                    port: listener.port,
                    transport,
                };
                blocks.push(TrafficBlock::new(denial, gateway, hop, Some(parent)));
            }
        }
        blocks
    }

    /// The blocks of a Route, at each of its parents.
    fn of_route(&mut self, id: &SubjectId, route: &ClusterObject<RouteSpec>) -> Vec<TrafficBlock> {
        let Some(kind) = id.0.route() else { return Vec::new() };
        let namespace = &route.metadata.namespace;
        let mut blocks = Vec::new();
        let mut can_succeed = false;
        for reference in &route.spec.parent_refs {
            let Some(parent) = parent_id(reference, namespace) else {
                continue;
            };
            let Some(gateway) = self.objects.gateway_of(&parent) else {
                continue;
            };

            let is_attached = |listener: &ParentListener| may_attach(kind, route, reference, listener);
            let mut at_parent = self.of_listeners(&parent, &gateway, &is_attached);
            for (index, rule) in route.spec.rules.iter().enumerate() {
                can_succeed |= rule.backend_refs.is_empty();
                for backend in rule.backend_refs.iter().filter(|backend| backend.weight != Some(0)) {
                    let of_backend = self.of_backend(id, index, backend, &gateway);
                    can_succeed |= !of_backend.iter().any(|block| block.denial.is_total);
                    at_parent.extend(of_backend);
                }
            }
            for mut block in at_parent {
                block.parent = Some(words::parent(reference, namespace));
                blocks.push(block);
            }
        }

        // The counts of a Route don't say which backend has responded.
        for block in &mut blocks {
            if can_succeed && matches!(block.hop, BlockedHop::Backend { .. }) {
                block.witness = None;
            }
        }
        blocks
    }

    /// The blocks between the proxies of `gateway` and a backend of the rule `rule` of `route`.
    fn of_backend(
        &mut self,
        route: &SubjectId,
        rule: usize,
        reference: &BackendReference,
        gateway: &ObjectKey,
    ) -> Vec<TrafficBlock> {
        let (kind, key) = route;
        let transport = if kind.route() == Some(RouteKind::Udp) {
            Transport::Udp
        } else {
            Transport::Tcp
        };
        let object = reported(reference.kind(), &reference.key(&key.namespace));
        let endpoints = self.objects.endpoints(reference, &key.namespace, transport);

        let mut blocks = Vec::new();
        for direction in [PolicyType::Egress, PolicyType::Ingress] {
            if let Some(denial) = self.network(gateway).backend(&object, &endpoints, transport, direction) {
                let object = object.clone();
                blocks.push(TrafficBlock::new(
                    denial,
                    gateway,
                    BlockedHop::Backend { rule, object },
                    Some(route),
                ));
            }
        }
        blocks
    }
}

impl TrafficBlock {
    /// Whether it is neither acknowledged nor contradicted by traffic.
    pub(in crate::client) fn is_warning(&self) -> bool {
        !self.is_contradicted && self.denial.problem.acknowledged.is_none()
    }

    fn new(denial: Denial, gateway: &ObjectKey, hop: BlockedHop, witness: Option<&SubjectId>) -> Self {
        Self {
            denial,
            gateway: gateway.clone(),
            parent: None,
            hop,
            witness: witness.cloned(),
            is_contradicted: false,
        }
    }
}

/// Whether `reference` of a Route of this `kind` may attach it to `listener`. A namespace selector isn't evaluated.
fn may_attach(
    kind: RouteKind,
    route: &ClusterObject<RouteSpec>,
    reference: &ParentReference,
    listener: &ParentListener,
) -> bool {
    let protocols: &[&str] = match kind {
        RouteKind::Http | RouteKind::Grpc => &["HTTP", "HTTPS"],
        RouteKind::Tls => &["TLS"],
        RouteKind::Tcp => &["TCP", "TLS"],
        RouteKind::Udp => &["UDP"],
    };
    let is_named = reference
        .section_name
        .as_ref()
        .is_none_or(|name| *name == listener.name)
        && reference.port.is_none_or(|port| port == listener.port);

    let is_same_namespace = reference
        .namespace
        .as_ref()
        .is_none_or(|namespace| *namespace == route.metadata.namespace);
    let allowed = listener
        .allowed_routes
        .pointer("/namespaces/from")
        .and_then(Value::as_str);
    let is_allowed = is_same_namespace || allowed.is_some_and(|from| from != "Same");

    let hostnames = &route.spec.hostnames;
    let shares_hostname = match &listener.hostname {
        Some(served) if !hostnames.is_empty() => hostnames.iter().any(|own| covers(served, own) || covers(own, served)),
        _ => true,
    };
    protocols.contains(&listener.protocol.as_str()) && is_named && is_allowed && shares_hostname
}

/// Whether `pattern`, which may begin with a wildcard, includes `hostname`.
fn covers(pattern: &str, hostname: &str) -> bool {
    match pattern.strip_prefix('*') {
        Some(suffix) => hostname.ends_with(suffix),
        None => pattern == hostname,
    }
}
