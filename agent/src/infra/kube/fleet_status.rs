//! The live status of fleets: their addresses and pod counts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_shared::infra::object::InfraKind;
use gateway_shared::infra::rollout::UnfinishedWorkload;
use gateway_shared::status::live::{LiveAddress, LiveFleet, LiveService};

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

/// The live status of one fleet. `names` returns whether an object is one of the fleet's desired objects.
pub(super) fn fleet(
    key: &str,
    names: impl Fn(&InfraObjectId) -> bool,
    store: &LiveObjects,
    nodes: &Nodes,
) -> LiveFleet {
    let mut live = LiveFleet::default();
    let mut chosen = (false, false);
    for (id, existing) in store.of_fleet(key).filter(|(_, existing)| !existing.deleting) {
        let wanted = names(id);
        match &existing.facts {
            StatusFields::Service(facts) if live.service.is_none() || (wanted && !chosen.0) => {
                live.service = Some(service(id, facts, nodes));
                chosen.0 = wanted;
            }
            StatusFields::Workload(workload) if live.workload.is_none() || (wanted && !chosen.1) => {
                live.workload = Some(*workload);
                chosen.1 = wanted;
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
        let (Some((generation, progress)), Some(fleet)) = (object.unfinished.clone(), &object.fleet) else {
            continue;
        };
        if !found.contains_key(fleet) || claims.get(id) == Some(fleet) {
            let namespace = Arc::clone(&id.namespace);
            let uid = object.uid.clone();
            found.insert(
                Arc::clone(fleet),
                Unfinished {
                    namespace,
                    uid,
                    generation,
                    progress,
                },
            );
        }
    }
    found
}

/// A Service's addresses, chosen as Envoy Gateway does.
fn service(id: &InfraObjectId, facts: &ServiceFacts, nodes: &Nodes) -> LiveService {
    let ServiceFacts {
        r#type,
        cluster_ips,
        external_ips,
        families,
        local,
        ingress,
    } = facts;
    let ips = |ips: &[String]| ips.iter().cloned().map(LiveAddress::Ip).collect();
    let addresses = match &**r#type {
        "LoadBalancer" if ingress.is_empty() => ips(external_ips),
        "LoadBalancer" => ingress.clone(),
        "ClusterIP" => ips(cluster_ips),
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

fn node_addresses(id: &InfraObjectId, families: &[String], local: bool, nodes: &Nodes) -> Vec<LiveAddress> {
    let serving: BTreeSet<&String> = nodes
        .endpoints
        .iter()
        .filter(|((namespace, _), endpoints)| **namespace == *id.namespace && *endpoints.service == *id.name)
        .flat_map(|(_, endpoints)| &endpoints.nodes)
        .collect();
    let taking = || {
        nodes
            .nodes
            .iter()
            .filter(|(name, _)| !local || serving.contains(name))
            .map(|(_, node)| node)
    };
    let speaks = |family: &str| families.iter().any(|spoken| spoken == family);
    let v4 = taking().flat_map(|node| &node.v4).filter(|_| speaks("IPv4"));
    let v6 = taking().flat_map(|node| &node.v6).filter(|_| speaks("IPv6"));
    v4.chain(v6).cloned().map(LiveAddress::Ip).collect()
}

/// Whether any Service is a NodePort Service, which needs node addresses.
pub(super) fn needs_nodes(store: &LiveObjects) -> bool {
    store.ids().filter(|id| id.kind == InfraKind::Service).any(|id| {
        store.get(id).is_some_and(|existing| match &existing.facts {
            StatusFields::Service(facts) => &*facts.r#type == "NodePort",
            StatusFields::Nothing | StatusFields::Workload(_) => false,
        })
    })
}
