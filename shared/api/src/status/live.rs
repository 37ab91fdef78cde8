//! The live state of fleets, from which a Gateway's `Programmed` condition and addresses are derived.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::Value;

use super::rollout::RolloutFailure;

/// The condition that a Gateway has, as `False`, only while a change of its fleet's objects isn't applied.
pub const INFRASTRUCTURE_APPLIED: &str = "InfrastructureApplied";

/// Why a change of the fleet's objects isn't applied, according to the `status` of one of its Gateways.
pub fn unapplied_change(status: &Value) -> Option<&str> {
    for condition in status.get("conditions")?.as_array()? {
        let field = |name: &str| condition.get(name).and_then(Value::as_str);
        if field("type") == Some(INFRASTRUCTURE_APPLIED) && field("status") == Some("False") {
            return field("message");
        }
    }
    None
}

/// The live state of every running fleet, by IR key. A fleet that is missing here has no objects yet.
pub type LiveFleets = BTreeMap<Arc<str>, LiveFleet>;

/// The live state of one fleet's objects.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LiveFleet {
    /// The Service clients come through; `None` while there is none.
    pub service: Option<LiveService>,
    /// The Deployment or DaemonSet; `None` while there is none.
    pub workload: Option<LiveWorkload>,
    /// Why an object of this fleet can't be created or updated, as a message: object, cause, remedy.
    pub problem: Option<String>,
    /// Why the pods of its current template don't run.
    pub rollout: Option<RolloutFailure>,
}

/// The Service of a fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LiveService {
    /// Where clients reach it, in the order the cluster gives. A Service of type ClusterIP has its cluster addresses
    /// here, one of type NodePort the addresses of the nodes, one of type LoadBalancer those of its balancer.
    pub addresses: Vec<LiveAddress>,
    /// The addresses that the Gateway requested: the Service's `spec.externalIPs`, or else its cluster IPs, excluding
    /// `None`. They are shown instead of `addresses` for a Gateway that requests addresses.
    pub fixed: Vec<String>,
}

/// One address of a fleet.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LiveAddress {
    /// An IP address.
    Ip(String),
    /// A DNS name.
    Hostname(String),
}

/// The Deployment or DaemonSet of a fleet.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LiveWorkload {
    /// The desired number of proxies.
    pub desired: i32,
    /// How many exist in any state.
    pub existing: i32,
    /// How many can serve.
    pub available: i32,
}
