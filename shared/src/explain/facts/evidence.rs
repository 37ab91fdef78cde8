//! What only a running agent knows: its snapshots, what proxies took, what Envoy says of itself, what runs.
//!
//! Every part may be unknown, with the reason: a proxy that doesn't answer is one unknown, never a failed answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::origins::Identity;
use crate::xds::table::{ResourceType, Table};

/// Something that may not be known.
#[derive(Clone, Debug, PartialEq)]
pub enum Known<T> {
    /// It is known.
    Is(T),
    /// It isn't, because of this.
    Unknown(String),
}

impl<T> Known<T> {
    /// Unknown, because of `reason`.
    #[must_use]
    pub fn unknown(reason: impl Into<String>) -> Self {
        Self::Unknown(reason.into())
    }
}

/// What the agent knows beyond its last translation.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LiveEvidence {
    /// By IR key: what the agent serves that fleet.
    pub fleets: BTreeMap<Arc<str>, FleetEvidence>,
    /// The rate limit service; `None` where none is configured.
    pub rate_limits: Option<RateLimitFacts>,
    /// The objects asked about whose status in the cluster is behind, with the generation that it is about where there is one.
    pub stale: BTreeMap<Identity, Option<i64>>,
}

/// The service that counts requests for all proxies, as its control plane knows it.
#[derive(Clone, Debug, PartialEq)]
pub struct RateLimitFacts {
    /// How many of its processes are connected to be told their limits.
    pub connected: Known<usize>,
    /// Why one refused the limits it was told last, in its own words.
    pub refused: Option<String>,
    /// Whether requests are refused while nobody counts them.
    pub fail_closed: bool,
}

/// What the agent knows about one fleet.
#[derive(Clone, Debug, PartialEq)]
pub struct FleetEvidence {
    /// The snapshot that is being served.
    pub snapshot: Known<SnapshotFacts>,
    /// The proxies that are, or lately were, connected.
    pub proxies: Known<Vec<ProxyFacts>>,
    /// What runs the proxies.
    pub infra: Known<InfraFacts>,
}

/// The snapshot of one fleet.
#[derive(Clone, Debug, PartialEq)]
pub struct SnapshotFacts {
    /// What is served.
    pub table: Table,
    /// Set when the last translation was not published and an older snapshot stays: the reason.
    pub held_back: Option<String>,
}

/// One proxy. Agents tell each other of theirs in this form.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ProxyFacts {
    /// Its node id: the pod's name in a cluster.
    pub node: String,
    /// The agent it is connected to: the name of its pod in a cluster, else empty.
    pub agent: String,
    /// The version of its Envoy, as it says itself.
    pub envoy: Option<String>,
    /// Whether it has a stream open.
    pub connected: bool,
    /// For how many seconds.
    pub connected_seconds: u64,
    /// Since when, in milliseconds since 1970.
    pub connected_at: u64,
    /// The ledger: one row for each type it asked for.
    pub deliveries: Vec<Delivery>,
    /// What its Envoy says of itself; `None` when it wasn't asked, since others of its fleet were, which are alike.
    #[serde(skip)]
    pub admin: Option<Known<AdminFacts>>,
}

impl ProxyFacts {
    /// When it last took something new, in milliseconds since 1970; 0 for never.
    #[must_use]
    pub fn last_acknowledged(&self) -> u64 {
        let passages = self.deliveries.iter().flat_map(|row| &row.passages);
        passages.filter_map(|passage| passage.acked).max().unwrap_or_default()
    }
}

/// What happened to one type of resource at one proxy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Delivery {
    /// The type.
    pub kind: ResourceType,
    /// The version of the snapshot that was sent last, as [`crate::xds::table::TypeTable::version_info`] gives it.
    pub sent: Option<String>,
    /// The last version it acknowledged.
    pub acked: Option<String>,
    /// How many seconds ago.
    pub acked_seconds: Option<u64>,
    /// The last rejection, until the proxy accepted a replacement of all it rejected.
    pub rejected: Option<Rejection>,
    /// Changes that wait for others to be made first.
    pub held: Vec<Held>,
    /// The last responses, oldest first.
    pub passages: Vec<Passage>,
}

/// When one response went out and was accepted, in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Passage {
    /// The version it was on the way to; an agent of an earlier release doesn't tell.
    #[serde(default)]
    pub version: String,
    /// When it was sent.
    pub sent: u64,
    /// When it was acknowledged; `None` where it wasn't, or was rejected.
    pub acked: Option<u64>,
}

/// A change that is not sent yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Held {
    /// The resource.
    pub name: String,
    /// Why it waits, in words.
    pub because: String,
}

/// A rejection (NACK).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Rejection {
    /// The version that was rejected.
    pub version: String,
    /// Envoy's own words.
    pub error: String,
    /// How long ago, in seconds.
    pub seconds_ago: u64,
    /// The resources that were rejected, each with Envoy's words on it, as far as Envoy named them.
    pub resources: Vec<RejectedResource>,
}

/// One resource that was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RejectedResource {
    /// Its name.
    pub name: String,
    /// Envoy's words on it.
    pub error: String,
}

/// What Envoy's admin interface says.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AdminFacts {
    /// When it said so, in milliseconds since 1970.
    pub asked_at: u64,
    /// Listeners that take traffic.
    pub active_listeners: Vec<String>,
    /// Listeners that wait for something, such as a certificate or a route configuration.
    pub warming_listeners: BTreeSet<String>,
    /// Route configurations that are loaded.
    pub routes: Vec<String>,
    /// Routes that count in the place of newer ones: those of a listener whose successor isn't there yet.
    pub older_routes: BTreeSet<String>,
    /// Clusters that wait for something, such as endpoints.
    pub warming_clusters: BTreeSet<String>,
    /// The clusters that can be used, with their endpoints.
    pub endpoints: BTreeMap<String, EndpointCount>,
    /// Endpoints that count as healthy and are of no use all the same, in the order of their clusters' names.
    pub ailing: Vec<Ailing>,
    /// What was sent to the clusters that were asked for by name.
    pub requests: BTreeMap<String, Requests>,
}

/// The requests a cluster counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Requests {
    /// Since when, in milliseconds since 1970: then it was made.
    pub since: u64,
    /// How many were sent to its endpoints.
    pub sent: u64,
}

/// An endpoint that requests are sent to in vain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Ailing {
    /// The cluster it is in.
    pub cluster: String,
    /// Its address, with the port.
    pub address: String,
    /// Whether Envoy counts it as healthy and goes on sending to it.
    pub used: bool,
    /// What is wrong with it.
    pub what: Ailment,
}

/// What is wrong with an endpoint, by what Envoy counted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ailment {
    /// It takes no connection.
    Refuses {
        /// How many attempts failed in that time.
        attempts: u64,
        /// For how long at least; `None`: it never took one.
        seconds: Option<u64>,
    },
    /// Attempts to connect failed, and others went well: which came last isn't known.
    MayRefuse {
        /// How many failed.
        attempts: u64,
    },
    /// It takes connections, and answered no request well.
    Fails {
        /// How many failed.
        requests: u64,
    },
}

/// The endpoints of one cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EndpointCount {
    /// How many Envoy would send to.
    pub healthy: usize,
    /// How many there are.
    pub total: usize,
}

/// What runs the proxies of a fleet.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InfraFacts {
    /// How many proxies are wanted.
    pub wanted: usize,
    /// How many are ready.
    pub ready: usize,
    /// Whether clients come through a Service, which sends them to those that are ready alone.
    pub behind_service: bool,
    /// Where clients reach them.
    pub addresses: Vec<String>,
    /// What went wrong last, in words.
    pub trouble: Option<String>,
    /// The command that ends that, where there is one.
    pub remedy: Option<String>,
}
