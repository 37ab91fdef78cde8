//! The live status of fleets: their addresses and pod counts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::status::live::{LiveAddress, LiveFleet, LiveService};
use gateway_infra::rollout::UnfinishedWorkload;

use super::kinds::InfraObjectId;
use super::live_objects::{LiveObjects, ServiceFacts, StatusFields};
use super::nodes::{NodeAddresses, ServiceNodes};

/// Nodes, and the EndpointSlices of fleets' Services.
#[derive(Debug, Default)]
pub(super) struct Nodes {
    /// Nodes by name.
    pub(super) nodes: BTreeMap<String, NodeAddresses>,
    /// EndpointSlices by namespace and name.
    pub(super) endpoints: BTreeMap<(String, String), ServiceNodes>,
}

impl Nodes {
    /// Groups the EndpointSlices by Service.
    pub(super) fn by_service(&self) -> NodesByService<'_> {
        let mut with_pod: BTreeMap<(&str, &str), BTreeSet<&str>> = BTreeMap::new();
        for ((namespace, _), endpoints) in &self.endpoints {
            let of_service = with_pod
                .entry((namespace.as_str(), endpoints.service.as_str()))
                .or_default();
            of_service.extend(endpoints.nodes.iter().map(String::as_str));
        }
        NodesByService {
            all: &self.nodes,
            with_pod,
        }
    }
}

/// All nodes, and those with a ready pod of each Service.
pub(super) struct NodesByService<'n> {
    all: &'n BTreeMap<String, NodeAddresses>,
    /// By the namespace and name of the Service.
    with_pod: BTreeMap<(&'n str, &'n str), BTreeSet<&'n str>>,
}

/// The live status of one fleet. While an object is being replaced, the one that `is_desired` takes precedence.
pub(super) fn fleet(
    key: &str,
    is_desired: impl Fn(&InfraObjectId) -> bool,
    store: &LiveObjects,
    nodes: &NodesByService<'_>,
) -> LiveFleet {
    let mut live = LiveFleet::default();
    let mut has_desired_service = false;
    let mut has_desired_workload = false;
    for (id, existing) in store.of_fleet(key) {
        if existing.deleting {
            continue;
        }
        let desired = is_desired(id);
        match &existing.facts {
            StatusFields::Service(facts) if live.service.is_none() || (desired && !has_desired_service) => {
                live.service = Some(service(id, facts, nodes));
                has_desired_service = desired;
            }
            StatusFields::Workload(workload) if live.workload.is_none() || (desired && !has_desired_workload) => {
                live.workload = Some(*workload);
                has_desired_workload = desired;
            }
            _ => {}
        }
    }
    live
}

/// A fleet's workload that lacks available pods of its current template.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Unfinished {
    pub(super) namespace: Arc<str>,
    pub(super) uid: Box<str>,
    pub(super) generation: i64,
    pub(super) progress: Arc<UnfinishedWorkload>,
}

impl Unfinished {
    /// What identifies the workload and its spec.
    pub(super) fn revision(&self) -> (&str, i64) {
        (&self.uid, self.generation)
    }
}

/// The unfinished workloads by IR key. One whose name a fleet `claims` takes precedence over the one that it replaces.
pub(super) fn unfinished(
    store: &LiveObjects,
    claims: &BTreeMap<InfraObjectId, Arc<str>>,
) -> BTreeMap<Arc<str>, Unfinished> {
    let mut found = BTreeMap::new();
    for (id, object) in store.iter().filter(|(_, object)| !object.deleting) {
        let (Some((generation, progress)), Some(fleet)) = (&object.unfinished, &object.fleet) else {
            continue;
        };
        if !found.contains_key(fleet) || claims.get(id) == Some(fleet) {
            let workload = Unfinished {
                namespace: Arc::clone(&id.namespace),
                uid: object.uid.clone(),
                generation: *generation,
                progress: Arc::clone(progress),
            };
            found.insert(Arc::clone(fleet), workload);
        }
    }
    found
}

/// A Service's addresses, chosen as Envoy Gateway does.
fn service(id: &InfraObjectId, facts: &ServiceFacts, nodes: &NodesByService<'_>) -> LiveService {
    let ServiceFacts {
        r#type,
        cluster_ips,
        external_ips,
        families,
        local,
        ingress,
    } = facts;
    let addresses = match &**r#type {
        "LoadBalancer" if ingress.is_empty() => ip_addresses(external_ips),
        "LoadBalancer" => ingress.clone(),
        "ClusterIP" => ip_addresses(cluster_ips),
        "NodePort" => node_addresses(id, families, *local, nodes),
        _ => Vec::new(),
    };
    let fixed = if external_ips.is_empty() {
        cluster_ips
    } else {
        external_ips
    };
    LiveService {
        addresses,
        fixed: fixed.clone(),
    }
}

fn ip_addresses(ips: &[String]) -> Vec<LiveAddress> {
    ips.iter().cloned().map(LiveAddress::Ip).collect()
}

/// The addresses of the nodes that accept a NodePort Service's traffic, IPv4 first. If it is `local`, only nodes with a
/// ready pod do.
fn node_addresses(
    id: &InfraObjectId,
    families: &[String],
    local: bool,
    nodes: &NodesByService<'_>,
) -> Vec<LiveAddress> {
    let nodes_with_pod = nodes.with_pod.get(&(&*id.namespace, &*id.name));

    let has_v4 = families.iter().any(|family| family == "IPv4");
    let has_v6 = families.iter().any(|family| family == "IPv6");
    let mut v4 = Vec::new();
    let mut v6 = Vec::new();
    for (name, node) in nodes.all {
        if local && !nodes_with_pod.is_some_and(|names| names.contains(name.as_str())) {
            continue;
        }
        if has_v4 {
            v4.extend_from_slice(&node.v4);
        }
        if has_v6 {
            v6.extend_from_slice(&node.v6);
        }
    }
    v4.into_iter().chain(v6).map(LiveAddress::Ip).collect()
}

/// Whether any Service is a NodePort Service, which needs node addresses.
pub(super) fn needs_nodes(store: &LiveObjects) -> bool {
    store.iter().any(|(_, existing)| match &existing.facts {
        StatusFields::Service(facts) => &*facts.r#type == "NodePort",
        StatusFields::Nothing | StatusFields::Workload(_) => false,
    })
}
