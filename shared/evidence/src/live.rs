//! Live state from a running agent: its snapshots, what proxies ACKed, Envoy's admin data, and the infrastructure.
//!
//! Each part may be unknown, with a reason: an unresponsive proxy makes one value unknown and never fails the whole
//! answer.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::status::rollout::RolloutFailure;
use gateway_xds::table::{ResourceType, XdsResources};
use serde::{Deserialize, Serialize};

use crate::admin::load::ClusterLoad;
use crate::counters::Counters;
use crate::history::TrafficHistory;
use crate::processes::ProxyProcess;
use crate::requests::{EndpointProbe, ObjectChange, RecentRequests};
use crate::service::ServiceState;

/// The kind and key that identify an object.
pub type KindAndKey = (String, ObjectKey);

/// Something that may not be known.
#[derive(Clone, Debug, PartialEq)]
pub enum MaybeKnown<T> {
    /// It is known.
    Is(T),
    /// It is unknown, for this reason.
    Unknown(String),
}

impl<T> MaybeKnown<T> {
    /// Unknown, because of `reason`.
    pub fn unknown(reason: impl Into<String>) -> Self {
        Self::Unknown(reason.into())
    }
}

/// The agent's live state, beyond its last translation.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct LiveEvidence {
    /// The live state of each fleet, by IR key.
    pub fleets: BTreeMap<Arc<str>, FleetEvidence>,
    /// The rate limit service; `None` where none is configured.
    pub rate_limits: Option<RateLimitFacts>,
    /// The recent requests of the queried Routes; `None` if proxies don't report them.
    pub requests: Option<RecentRequests>,
    /// Why `requests` or `history` may lack some: the agent replicas that didn't respond or sent no history, one
    /// sentence each.
    pub request_gaps: Vec<String>,
    /// The last hour of the queried Routes; `None` if proxies don't report their requests.
    pub history: Option<TrafficHistory>,
    /// The latest changes of objects, for callers of this library that have no `history`. Only then `gateway-reports`
    /// reads it, for the fact `changed` of a finding on traffic. Neither program fills it: the agent has the events of
    /// `history`, and older agents and support bundles give the plugin finished reports.
    pub changes: Vec<ObjectChange>,
    /// What the agent found at failing endpoints, by address.
    pub probes: BTreeMap<String, EndpointProbe>,
    /// The time of the query, in seconds since 1970.
    pub now: Option<i64>,
    /// The queried objects whose status in the cluster is stale, each with its observed generation, if any.
    pub stale: BTreeMap<KindAndKey, Option<i64>>,
}

/// The state of the global rate limit service, as its control plane sees it.
#[derive(Clone, Debug, PartialEq)]
pub struct RateLimitFacts {
    /// How many of its processes are connected to receive their limits.
    pub connected: MaybeKnown<usize>,
    /// The error message with which a process rejected the latest limits.
    pub refused: Option<String>,
    /// Whether requests are rejected while the service is unavailable.
    pub fail_closed: bool,
}

/// The live state of one fleet.
#[derive(Clone, Debug, PartialEq)]
pub struct FleetEvidence {
    /// The snapshot that is being served.
    pub snapshot: MaybeKnown<SnapshotFacts>,
    /// The proxies that are connected, and those that get traffic without being connected.
    pub proxies: MaybeKnown<Vec<ProxyFacts>>,
    /// The infrastructure that runs the proxies.
    pub infra: MaybeKnown<InfraFacts>,
}

/// The snapshot of one fleet.
#[derive(Clone, Debug, PartialEq)]
pub struct SnapshotFacts {
    /// What is served.
    pub table: XdsResources,
    /// Why the last translation was not published, if an older snapshot is still being served.
    pub held_back: Option<String>,
}

/// One proxy. Agents exchange their proxies' state in this form.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ProxyFacts {
    /// Its node id: the pod's name in a cluster. Empty for a ready pod that is only known by count.
    pub node: String,
    /// The agent it is connected to: the name of its pod in a cluster, else empty.
    pub agent: String,
    /// The Envoy version it reports.
    pub envoy: Option<String>,
    /// Whether it has a stream open.
    pub connected: bool,
    /// For how many seconds.
    pub connected_seconds: u64,
    /// Since when, in milliseconds since 1970.
    pub connected_at: u64,
    /// The ledger: one row for each resource type it subscribed to.
    pub deliveries: Vec<Delivery>,
    /// The types of which an update is still in flight or incomplete; not reported by agents of earlier releases.
    #[serde(default)]
    pub unsettled: Vec<ResourceType>,
    /// Set if the plugin queried it without an agent, and no control plane is known to update it.
    #[serde(skip)]
    pub detached: Option<DetachedProxy>,
    /// Data from its Envoy admin interface; `None` when it wasn't queried because equivalent proxies of its fleet were.
    #[serde(skip)]
    pub admin: Option<MaybeKnown<AdminFacts>>,
}

impl ProxyFacts {
    /// When it last ACKed an update, in milliseconds since 1970; 0 for never.
    pub fn last_acknowledged(&self) -> u64 {
        let passages = self.deliveries.iter().flat_map(|row| &row.passages);
        passages.filter_map(|passage| passage.acked).max().unwrap_or_default()
    }
}

/// What a proxy was left with by its control plane.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DetachedProxy {
    /// Why it gets no updates, such as `the agent doesn't respond`.
    pub why: String,
    /// The addresses of its endpoints, with ports, by cluster.
    pub endpoints: BTreeMap<String, BTreeSet<String>>,
}

/// The xDS delivery state of one resource type at one proxy.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Delivery {
    /// The type.
    pub kind: ResourceType,
    /// The version of the snapshot that was sent last, as [`gateway_xds::table::ResourcesOfType::version_info`] gives it.
    pub sent: Option<String>,
    /// The last version it acknowledged.
    pub acked: Option<String>,
    /// How many seconds ago.
    pub acked_seconds: Option<u64>,
    /// The last rejection, until the proxy accepted a replacement of all it rejected.
    pub rejected: Option<ProxyRejection>,
    /// Updates that are held back until others have been applied.
    pub held: Vec<PendingUpdate>,
    /// The last responses, oldest first.
    pub passages: Vec<ResponseTiming>,
}

/// When one response was sent and ACKed, in milliseconds since 1970.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResponseTiming {
    /// The target version of the response; not reported by agents of earlier releases.
    #[serde(default)]
    pub version: String,
    /// When it was sent.
    pub sent: u64,
    /// When it was acknowledged; `None` where it wasn't, or was rejected.
    pub acked: Option<u64>,
}

/// A change that is not sent yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingUpdate {
    /// The resource.
    pub name: String,
    /// Why it is held back.
    pub because: String,
}

/// A rejection (NACK).
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ProxyRejection {
    /// The version that was rejected.
    pub version: String,
    /// Envoy's error message.
    pub error: String,
    /// How long ago, in seconds.
    pub seconds_ago: u64,
    /// The rejected resources that Envoy named, each with its error message.
    pub resources: Vec<RejectedResource>,
}

/// One resource that was rejected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RejectedResource {
    /// Its name.
    pub name: String,
    /// Envoy's error message for it.
    pub error: String,
}

/// Data from Envoy's admin interface.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AdminFacts {
    /// When it was queried, in milliseconds since 1970.
    pub asked_at: u64,
    /// Listeners that take traffic.
    pub active_listeners: Vec<String>,
    /// Listeners that wait for something, such as a certificate or a route configuration.
    pub warming_listeners: BTreeSet<String>,
    /// Route configurations that are loaded.
    pub routes: Vec<String>,
    /// Older routes still in effect, because their listener's replacement isn't active yet.
    pub older_routes: BTreeSet<String>,
    /// The rules that have a loaded route, as [`RuleId::prefix`](super::requests::RuleId::prefix) names them. Only the
    /// plugin queries these: the agent knows them from the versions that the proxy acknowledged.
    pub rules: BTreeSet<String>,
    /// Clusters that wait for something, such as endpoints.
    pub warming_clusters: BTreeSet<String>,
    /// The clusters that can be used, with their endpoints.
    pub endpoints: BTreeMap<String, EndpointCount>,
    /// The addresses of the healthy ones, with ports, by cluster.
    pub healthy_addresses: BTreeMap<String, Vec<String>>,
    /// The health of each region, for the clusters that have an unhealthy endpoint or a standby.
    pub regions: BTreeMap<String, BTreeMap<String, RegionHealth>>,
    /// The requests that haven't ended, by cluster. An idle cluster is left out.
    pub loads: BTreeMap<String, ClusterLoad>,
    /// Endpoints that are considered healthy but are failing, sorted by cluster name.
    pub ailing: Vec<FailingEndpoint>,
    /// Request counts for the clusters that were queried by name.
    pub requests: BTreeMap<String, ClusterRequestCount>,
    /// The counters that show what the request log can't.
    pub counters: Counters,
}

impl AdminFacts {
    /// Whether the cluster `name` is active or warming.
    pub fn has_cluster(&self, name: &str) -> bool {
        self.endpoints.contains_key(name) || self.warming_clusters.contains(name)
    }
}

/// The requests a cluster counted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterRequestCount {
    /// When the cluster was created and counting began, in milliseconds since 1970.
    pub since: u64,
    /// How many were sent to its endpoints.
    pub sent: u64,
}

/// An endpoint to which requests fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FailingEndpoint {
    /// The cluster it is in.
    pub cluster: String,
    /// Its address, with the port.
    pub address: String,
    /// Whether Envoy counts it as healthy and goes on sending to it.
    pub used: bool,
    /// What is wrong with it.
    pub what: EndpointFailure,
}

/// What is wrong with an endpoint, according to Envoy's counters.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EndpointFailure {
    /// It refuses connections.
    Refuses {
        /// How many attempts failed in that time.
        attempts: u64,
        /// For at least how many seconds; `None` if it never accepted a connection.
        seconds: Option<u64>,
    },
    /// Some connection attempts failed and others succeeded; which came last is unknown.
    MayRefuse {
        /// How many failed.
        attempts: u64,
    },
    /// It accepts connections, but no request succeeded.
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

/// The endpoints of one region of a cluster, which are those of one backend.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RegionHealth {
    /// How many there are, and how many are healthy.
    pub endpoints: EndpointCount,
    /// Whether they get requests only while too few others are healthy.
    pub is_standby: bool,
}

/// The infrastructure that runs a fleet's proxies.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct InfraFacts {
    /// The desired number of proxies.
    pub wanted: usize,
    /// How many are ready.
    pub ready: usize,
    /// Whether clients connect through a Service, which only routes to ready proxies.
    pub behind_service: bool,
    /// Where clients reach them.
    pub addresses: Vec<String>,
    /// Their Service, as it is in the cluster; `None` if they aren't pods that we know.
    pub service: Option<MaybeKnown<ServiceState>>,
    /// Why a change of their Kubernetes objects isn't applied.
    pub unapplied: Option<String>,
    /// The most recent error message.
    pub trouble: Option<String>,
    /// The command that fixes the error, if there is one.
    pub remedy: Option<String>,
    /// Why the pods of the current template don't run.
    pub rollout: Option<RolloutFailure>,
    /// The proxies that hang or keep restarting.
    pub processes: Vec<ProxyProcess>,
    /// Why `processes` may lack some, if it may.
    pub unread_processes: Option<String>,
}
