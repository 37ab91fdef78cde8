//! Gathers live evidence for API responses: snapshots, the ledger, and data from each Envoy's admin interface.

mod causes;
mod clusters;
mod counters;
mod endpoints;
mod envoy;
pub(crate) mod history;
pub mod levels;
pub mod live;
pub mod logs;
mod name_filter;
pub mod peers;
pub mod pods;
pub(crate) mod processes;
mod proxy;
pub mod rate_limits;
pub mod resources;
pub mod traffic;
pub mod write_time;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use gateway_agent_history::journal::milliseconds;
use gateway_agent_history::keeper::HistoryKeeper;
use gateway_agent_history::request_log::store::RequestLog;
use gateway_agent_infra::admin_client::AdminAddress;
use gateway_agent_infra::host::guard_protocol::Phase;
use gateway_agent_infra::host::{FleetStatus, HostStatus};
use gateway_agent_infra::remote::status::{RemoteResults, RemoteStatus, UNCONFIRMED};
use gateway_agent_provider::kube::StatusCache;
use gateway_agent_support::program::clock::Clock;
use gateway_agent_xds::cache::{ServedSnapshot, SnapshotCache};
use gateway_agent_xds::ledger::{Ledger, NodeDelivery, TypeDelivery};
use gateway_evidence::live::{
    AdminFacts, Delivery, FleetEvidence, InfraFacts, LiveEvidence, MaybeKnown, PendingUpdate, ProxyFacts,
    ProxyRejection, RejectedResource, ResponseTiming, SnapshotFacts,
};
use gateway_evidence::requests::RequestScope;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_reports::facts::evidence_scope::{ClusterSelection, EvidenceScope};
use gateway_xds::table::ResourceType;
use tokio::sync::{Semaphore, watch};

use self::counters::CounterNeed;
use self::endpoints::EndpointHistory;
use self::envoy::{AdminQuery, MAX_CONCURRENT_QUERIES};
use self::peers::{FleetProxy, PeerResponses, Peers};
use self::pods::{ListedFleets, ProxyPods};
use self::rate_limits::RateLimitStatus;

/// How long a query waits for the proxies to acknowledge an update that is in flight, and how often it checks.
const ACK_TIMEOUT: Duration = Duration::from_secs(1);
const ACK_POLL: Duration = Duration::from_millis(50);

/// An update that is this many seconds old is overdue, so no query waits for it.
const OVERDUE_SECONDS: u64 = 2;

/// How long proxies may take to reconnect after the agent restarts: the backoff in their bootstrap on this host,
/// elsewhere Envoy's default maximum of 30 seconds, plus a moment to connect.
const STANDALONE_RECONNECT_TIME: Duration = Duration::from_secs(5);
const CLUSTER_RECONNECT_TIME: Duration = Duration::from_secs(32);

/// The sources of live evidence.
#[derive(Clone, Debug)]
pub struct EvidenceSources {
    /// What is served.
    pub cache: SnapshotCache,
    /// What was delivered.
    ledger: Ledger,
    /// The Envoys on this host; `None` when the agent doesn't run them.
    host: Option<watch::Receiver<HostStatus>>,
    /// The proxy pods; `None` outside a cluster.
    pods: Option<ProxyPods>,
    /// The statuses in the cluster; `None` outside a cluster.
    statuses: Option<StatusCache>,
    /// The results of the remote infrastructure provider, if one runs the proxies.
    remote: Option<RemoteStatus>,
    /// The other agents of our control plane, where there may be any.
    peers: Option<Peers>,
    /// The state of the rate limit service; `None` if there is none.
    pub rate_limits: Option<RateLimitStatus>,
    /// The recent requests and the history; `None` if proxies don't report their requests.
    pub keeper: Option<HistoryKeeper>,
    /// The agent's pod name; empty outside a cluster.
    name: String,
    /// The previous endpoint counters of Envoys on this host.
    endpoint_history: Arc<Mutex<EndpointHistory>>,
    permits: Arc<Semaphore>,
    started: Instant,
}

/// What fleets are served and what their proxies have, at one moment.
struct DeliveryState {
    /// By IR key.
    snapshots: BTreeMap<Arc<str>, Arc<ServedSnapshot>>,
    /// The proxies that are connected to any agent.
    proxies: Vec<FleetProxy>,
    /// A sentence for each agent whose proxies are missing.
    gaps: Vec<String>,
}

impl DeliveryState {
    /// Whether a proxy has yet to respond to an update that isn't overdue at `now`.
    fn has_update_in_flight(&self, now: SystemTime) -> bool {
        for (key, proxy) in &self.proxies {
            let Some(snapshot) = self.snapshots.get(key) else {
                continue;
            };
            for delivery in &proxy.deliveries {
                let resources = snapshot.table.of(delivery.kind);
                if delivery.kind == ResourceType::Runtime || resources.is_empty() || delivery.rejected.is_some() {
                    continue;
                }
                let is_current =
                    delivery.acked == Some(resources.version_info()) && !proxy.unsettled.contains(&delivery.kind);

                // Another replica may have sent a change that this one is still translating.
                let last_sent = delivery.passages.last().map_or(0, |timing| timing.sent);
                let changed = last_sent.max(milliseconds(snapshot.published_at));
                if !is_current && milliseconds(now).saturating_sub(changed) < OVERDUE_SECONDS * 1000 {
                    return true;
                }
            }
        }
        false
    }
}

/// What is gathered once for all fleets of a query.
struct FleetInputs {
    delivery: DeliveryState,
    listed: ListedFleets,
    host: Option<HostStatus>,
}

/// The proxies of one fleet, and what runs them.
struct FleetState {
    proxies: Vec<ProxyFacts>,
    infra: MaybeKnown<InfraFacts>,
    /// Why `proxies` may lack some, if it may.
    incomplete: Option<String>,
}

impl EvidenceSources {
    /// The sources of an agent that starts now, without access to a cluster.
    pub fn new(cache: SnapshotCache, ledger: Ledger, host: Option<watch::Receiver<HostStatus>>) -> Self {
        let permits = Arc::new(Semaphore::new(MAX_CONCURRENT_QUERIES));
        Self {
            cache,
            ledger,
            host,
            pods: None,
            statuses: None,
            remote: None,
            peers: None,
            rate_limits: None,
            keeper: None,
            name: String::new(),
            endpoint_history: Arc::default(),
            permits,
            started: Instant::now(),
        }
    }

    /// Adds the sources in a cluster, for the agent whose pod is `name`.
    #[must_use]
    pub fn in_cluster(self, name: String, pods: ProxyPods, peers: Option<Peers>) -> Self {
        Self {
            pods: Some(pods),
            peers,
            name,
            ..self
        }
    }

    /// Adds the sources for proxies that a remote infrastructure provider runs, for the agent whose pod is `name`.
    #[must_use]
    pub fn with_remote_provider(self, name: String, remote: RemoteStatus, peers: Option<Peers>) -> Self {
        Self {
            remote: Some(remote),
            peers,
            name,
            ..self
        }
    }

    /// Adds the statuses in the cluster.
    #[must_use]
    pub fn with_statuses(self, statuses: Option<StatusCache>) -> Self {
        Self { statuses, ..self }
    }

    /// Adds the state of the rate limit service.
    #[must_use]
    pub fn with_rate_limits(self, rate_limits: Option<RateLimitStatus>) -> Self {
        Self { rate_limits, ..self }
    }

    /// Adds the recent requests and the history.
    #[must_use]
    pub fn with_history(self, keeper: Option<HistoryKeeper>) -> Self {
        Self { keeper, ..self }
    }

    /// This replica's request log; `None` if proxies don't report their requests.
    pub fn request_log(&self) -> Option<&RequestLog> {
        self.keeper.as_ref().map(|keeper| &keeper.log)
    }

    /// The proxies that are connected to us.
    pub fn connected(&self) -> Vec<FleetProxy> {
        let now = SystemTime::now();
        self.ledger
            .read()
            .iter()
            .map(|node| (Arc::clone(&node.node.ir_key), proxy_facts(node, &self.name, now)))
            .collect()
    }

    /// The IR key of each proxy of this agent that can't use filter slots, and why.
    pub(crate) fn proxies_without_slots(&self) -> Vec<(Arc<str>, &'static str)> {
        let proxies = self.ledger.read().into_iter();
        proxies
            .filter_map(|proxy| Some((proxy.node.ir_key, proxy.without_slots?)))
            .collect()
    }

    /// The proxies connected to any agent, and a sentence for each agent whose proxies are missing. Other agents are
    /// only queried if `concern` has a fleet.
    async fn proxies_and_gaps(&self, concern: &EvidenceScope) -> (Vec<FleetProxy>, Vec<String>) {
        let PeerResponses { mut proxies, gaps, .. } = match &self.peers {
            Some(peers) if !concern.is_empty() => peers.query_all(None).await,
            _ => PeerResponses::default(),
        };
        proxies.extend(self.connected());

        // A proxy that has just switched agents is reported by both. Its newer stream is the one that it uses.
        proxies.sort_by(|(fleet_a, a), (fleet_b, b)| {
            let newest_first = b.connected_at.cmp(&a.connected_at);
            (fleet_a, &a.node).cmp(&(fleet_b, &b.node)).then(newest_first)
        });
        proxies.dedup_by(|(fleet_a, a), (fleet_b, b)| fleet_a == fleet_b && a.node == b.node);
        (proxies, gaps)
    }

    /// The delivery to the fleets in `concern`, after a short wait for the updates that are in flight. Snapshots and
    /// ACKs are read together: a snapshot that is published later would make every proxy look late.
    async fn settled_delivery(&self, concern: &EvidenceScope) -> DeliveryState {
        let started = tokio::time::Instant::now();
        loop {
            let (mut proxies, gaps) = self.proxies_and_gaps(concern).await;
            let mut snapshots = BTreeMap::new();
            for key in concern.keys() {
                if let Some(snapshot) = self.cache.get(key) {
                    snapshots.insert(Arc::clone(key), snapshot);
                }
            }
            for (key, proxy) in &mut proxies {
                if let Some(snapshot) = snapshots.get(key) {
                    ignore_unread_metadata(proxy, snapshot);
                }
            }
            let state = DeliveryState {
                snapshots,
                proxies,
                gaps,
            };
            if started.elapsed() >= ACK_TIMEOUT || !state.has_update_in_flight(SystemTime::now()) {
                return state;
            }
            tokio::time::sleep(ACK_POLL).await;
        }
    }

    /// Gathers evidence on the fleets in `concern`. Queries their Envoys concurrently, and only for what `concern`
    /// names. Recent requests are gathered for `scope`.
    pub async fn gather(
        &self,
        outcome: &PipelineOutput,
        concern: &EvidenceScope,
        scope: &RequestScope,
    ) -> LiveEvidence {
        let rate_limits = async {
            match &self.rate_limits {
                Some(status) => Some(status.facts().await),
                None => None,
            }
        };
        let (fleets, rate_limits, traffic) =
            tokio::join!(self.fleets(outcome, concern), rate_limits, self.traffic_only(scope));
        let live = LiveEvidence {
            now: history::unix_seconds(),
            fleets,
            rate_limits,
            ..traffic
        };
        self.with_causes(outcome, live).await
    }

    /// The evidence on each fleet in `concern`.
    async fn fleets(&self, outcome: &PipelineOutput, concern: &EvidenceScope) -> BTreeMap<Arc<str>, FleetEvidence> {
        let host = self.host.as_ref().map(|host| host.borrow().clone());
        let list_fleets = async {
            match &self.pods {
                Some(pods) => pods.list(outcome, concern.keys()).await,
                None => ListedFleets::new(),
            }
        };
        let (delivery, listed) = tokio::join!(self.settled_delivery(concern), list_fleets);
        let containers = Self::containers(&listed, concern);
        self.record_last_exits(&containers);
        let inputs = FleetInputs { delivery, listed, host };

        let mut queries = Vec::new();
        for (key, snapshot) in &outcome.snapshots {
            if let Some(clusters) = concern.get(key) {
                queries.push(self.fleet(outcome, key, snapshot, clusters, &inputs));
            }
        }
        let mut fleets = futures::future::join_all(queries).await.into_iter().collect();
        self.add_processes(&mut fleets, &containers).await;
        fleets
    }

    /// The evidence on the fleet `key`, with that key.
    async fn fleet(
        &self,
        outcome: &PipelineOutput,
        key: &Arc<str>,
        snapshot: &pipeline::Snapshot,
        clusters: &ClusterSelection,
        inputs: &FleetInputs,
    ) -> (Arc<str>, FleetEvidence) {
        let mut connected = Vec::new();
        for (fleet, proxy) in &inputs.delivery.proxies {
            if fleet == key {
                connected.push(proxy.clone());
            }
        }
        let connected_count = connected.len();
        let routes = snapshot.wire.of(ResourceType::Route);
        let cluster_count = snapshot.table.of(ResourceType::Cluster).len();
        let query = AdminQuery {
            clusters: clusters.clone(),
            wire: Arc::clone(&snapshot.wire),
            routes: routes.iter().map(|route| Arc::clone(&route.name)).collect(),
            listeners: listener_names(&inputs.delivery, key, snapshot),
            counters: CounterNeed::of_fleet(outcome, key, cluster_count, self.keeper.is_some()),
        };

        let statuses = self.statuses.as_ref();
        let unapplied = statuses.and_then(|statuses| pods::why_unapplied(statuses, outcome, key));
        let FleetState {
            proxies,
            infra,
            incomplete,
        } = match (&self.remote, &self.pods) {
            // In a cluster, only the leader gets the provider's responses.
            (Some(_), _) if statuses.is_some() => {
                let results = RemoteResults::from([(Arc::clone(key), unapplied.map_or(Ok(()), Err))]);
                remote_fleet(Some(&results), key, connected, &inputs.delivery.gaps)
            }
            (Some(remote), _) => remote_fleet(remote.borrow().as_deref(), key, connected, &inputs.delivery.gaps),
            (None, Some(pods)) => pod_fleet(pods, outcome, key, connected, unapplied, &query, inputs).await,
            (None, None) => self.host_fleet(inputs.host.as_ref(), key, connected, &query).await,
        };

        let proxies = match self.reconnect_note(connected_count, &infra).or(incomplete) {
            Some(why) => MaybeKnown::Unknown(why),
            None => MaybeKnown::Is(proxies),
        };
        let evidence = FleetEvidence {
            snapshot: snapshot_facts(&inputs.delivery, key, snapshot),
            proxies,
            infra,
        };
        (Arc::clone(key), evidence)
    }

    /// The state of a fleet outside a cluster, given its connected `proxies`.
    async fn host_fleet(
        &self,
        host: Option<&HostStatus>,
        key: &str,
        mut proxies: Vec<ProxyFacts>,
        query: &AdminQuery,
    ) -> FleetState {
        let admin = match host {
            Some(host) if query.clusters != ClusterSelection::Unasked => self.query_local_envoy(host, key, query).await,
            _ => None,
        };
        if proxies.is_empty() {
            if let Some(admin) = admin {
                proxies.push(disconnected_local_envoy(admin));
            }
        } else {
            let admin = admin
                .unwrap_or_else(|| MaybeKnown::unknown("the agent does not manage this proxy, so it can't query it"));
            for proxy in &mut proxies {
                proxy.admin = Some(admin.clone());
            }
        }
        FleetState {
            proxies,
            infra: host_infra(key, host),
            incomplete: None,
        }
    }

    /// Why having no connected proxy is inconclusive: the agent has just started, and proxies are still reconnecting.
    fn reconnect_note(&self, connected: usize, infra: &MaybeKnown<InfraFacts>) -> Option<String> {
        let reconnect_time = if self.pods.is_some() || self.remote.is_some() {
            CLUSTER_RECONNECT_TIME
        } else {
            STANDALONE_RECONNECT_TIME
        };
        reconnect_explanation(connected, infra, self.started.elapsed(), reconnect_time)
    }

    /// Queries an Envoy of the fleet on this host: the ready one, or else any with an admin address.
    async fn query_local_envoy(
        &self,
        host: &HostStatus,
        key: &str,
        query: &AdminQuery,
    ) -> Option<MaybeKnown<AdminFacts>> {
        let Some(address) = local_admin_address(host.fleets.get(key)?) else {
            return Some(MaybeKnown::unknown("Envoy is not running yet"));
        };
        let response = async {
            let _permit = self.permits.acquire().await;
            let stream = address.connect().await.map_err(|error| error.to_string())?;
            envoy::query_admin(stream, key, query, &self.endpoint_history, &Clock::System).await
        };
        let facts = match tokio::time::timeout(query.timeout(), response).await {
            Ok(Ok(facts)) => MaybeKnown::Is(facts),
            Ok(Err(why)) => MaybeKnown::unknown(format!("can't query Envoy's admin interface at {address}: {why}")),
            Err(_) => MaybeKnown::unknown(format!(
                "Envoy's admin interface at {address} did not respond within {} s",
                query.timeout().as_secs()
            )),
        };
        Some(facts)
    }
}

/// The names of the listeners that the fleet `key` is served, and of those that the last translation `made` for it.
fn listener_names(delivery: &DeliveryState, key: &str, made: &pipeline::Snapshot) -> BTreeSet<Arc<str>> {
    let mut listeners: Vec<_> = made.table.of(ResourceType::Listener).iter().collect();
    if let Some(served) = delivery.snapshots.get(key) {
        listeners.extend(served.table.of(ResourceType::Listener).iter());
    }
    listeners
        .into_iter()
        .map(|listener| Arc::clone(&listener.name))
        .collect()
}

/// What the fleet `key` is served, for which the last translation `made` a snapshot.
fn snapshot_facts(delivery: &DeliveryState, key: &str, made: &pipeline::Snapshot) -> MaybeKnown<SnapshotFacts> {
    let Some(served) = delivery.snapshots.get(key) else {
        return match made.stale_reason().or_else(|| made.pending_reason()) {
            Some(reason) => MaybeKnown::unknown(format!(
                "the agent has published no snapshot since it started: {reason}"
            )),
            None => MaybeKnown::unknown("the snapshot is not in the cache yet"),
        };
    };
    MaybeKnown::Is(SnapshotFacts {
        table: served.annotated().clone(),
        held_back: made.stale_reason(),
    })
}

/// Gives `proxy` the versions of `snapshot` where it has the same resources with metadata that nothing reads. An agent
/// of an earlier release sends those.
fn ignore_unread_metadata(proxy: &mut ProxyFacts, snapshot: &ServedSnapshot) {
    for delivery in &mut proxy.deliveries {
        let with_metadata = snapshot.metadata.translated.of(delivery.kind).version_info();
        let reported = delivery.sent.iter_mut().chain(&mut delivery.acked);
        let passages = delivery.passages.iter_mut().map(|timing| &mut timing.version);
        for version in reported.chain(passages) {
            if *version == with_metadata {
                *version = snapshot.table.of(delivery.kind).version_info();
            }
        }
    }
}

/// The state of a fleet that a remote provider runs, given its connected `proxies`.
fn remote_fleet(
    results: Option<&RemoteResults>,
    key: &str,
    mut proxies: Vec<ProxyFacts>,
    gaps: &[String],
) -> FleetState {
    let infra = remote_infra(key, results, &mut proxies);
    // The number of remote proxies is unknown, so any agent that didn't respond may have more.
    let incomplete = gaps.first().cloned();
    FleetState {
        proxies,
        infra,
        incomplete,
    }
}

/// The state of a fleet of pods, given its connected `proxies`. It adds the ready pods that aren't connected.
async fn pod_fleet(
    pods: &ProxyPods,
    outcome: &PipelineOutput,
    key: &str,
    mut proxies: Vec<ProxyFacts>,
    unapplied: Option<String>,
    query: &AdminQuery,
    inputs: &FleetInputs,
) -> FleetState {
    let mut admin_facts = pods.query_fleet(outcome, key, &proxies, query).await;
    for proxy in &mut proxies {
        proxy.admin = admin_facts.remove(&proxy.node);
    }

    let connected = proxies.len();
    let listed = inputs.listed.get(key);
    let ready = listed.and_then(|listed| listed.ready_pods.as_ref());
    let infra = pods.infra_with_service(outcome, key, unapplied, listed);
    proxies.extend(pods::not_connected(ready, &infra, &proxies));

    let incomplete = match &infra {
        // Neither the names of the ready pods nor their number is known.
        MaybeKnown::Unknown(why) if ready.is_none() && connected > 0 => Some(why.clone()),
        _ => none_connected(connected, proxies.len(), &inputs.delivery.gaps),
    };
    FleetState {
        proxies,
        infra,
        incomplete,
    }
}

/// The admin address of the fleet's ready Envoy on this host, or else of any that has one.
fn local_admin_address(fleet: &FleetStatus) -> Option<&AdminAddress> {
    let mut not_ready = None;
    for instance in fleet.values() {
        let Some(address) = &instance.state.admin else { continue };
        if instance.ready {
            return Some(address);
        }
        not_ready = not_ready.or(Some(address));
    }
    not_ready
}

/// The ledger's facts about a proxy that is connected to the agent named `agent`.
fn proxy_facts(delivery: &NodeDelivery, agent: &str, now: SystemTime) -> ProxyFacts {
    let NodeDelivery {
        node,
        connected_since,
        delta: _,
        without_slots: _,
        snapshot: _,
        types,
    } = delivery;
    ProxyFacts {
        node: node.id.to_string(),
        agent: agent.to_owned(),
        envoy: node.envoy.as_deref().map(str::to_owned),
        connected: true,
        connected_seconds: seconds_since(*connected_since, now),
        connected_at: milliseconds(*connected_since),
        deliveries: types
            .iter()
            .map(|(kind, delivery)| delivery_facts(*kind, delivery, now))
            .collect(),
        unsettled: types
            .iter()
            .filter(|(_, delivery)| delivery.is_unsettled)
            .map(|(kind, _)| *kind)
            .collect(),
        detached: None,
        admin: None,
    }
}

/// The age of `then`; 0 if the clock was set back since.
fn seconds_since(then: SystemTime, now: SystemTime) -> u64 {
    now.duration_since(then).map(|age| age.as_secs()).unwrap_or_default()
}

/// Explains why no proxy is connected yet, when the agent has been up for `running` and proxies take up to
/// `reconnect_time` to reconnect. `None` if one is connected, or none can be.
fn reconnect_explanation(
    connected: usize,
    infra: &MaybeKnown<InfraFacts>,
    running: Duration,
    reconnect_time: Duration,
) -> Option<String> {
    let no_proxy_can_run = matches!(
        infra,
        MaybeKnown::Is(InfraFacts {
            trouble: Some(_),
            ready: 0,
            ..
        })
    );
    if connected > 0 || running >= reconnect_time || no_proxy_can_run {
        return None;
    }
    let remaining = reconnect_time.saturating_sub(running).as_secs().max(1);
    Some(format!(
        "the agent started {} s ago and its proxies should reconnect within {remaining} s: try again then",
        running.as_secs()
    ))
}

/// Why nothing is known about a fleet that has `ready` proxies, if none is `connected`. `gaps` are the agents that
/// didn't respond.
fn none_connected(connected: usize, ready: usize, gaps: &[String]) -> Option<String> {
    if connected > 0 || ready == 0 {
        return None;
    }
    let proxies = if ready == 1 {
        "1 proxy is ready and not".to_owned()
    } else {
        format!("{ready} proxies are ready and none is")
    };
    let next = gaps
        .first()
        .map_or("check that proxies can reach the agent's xDS port", String::as_str);
    Some(format!("{proxies} connected to an agent replica that responds: {next}"))
}

/// An Envoy that runs on this host and isn't connected.
fn disconnected_local_envoy(admin: MaybeKnown<AdminFacts>) -> ProxyFacts {
    ProxyFacts {
        node: "the local Envoy".to_owned(),
        admin: Some(admin),
        ..ProxyFacts::default()
    }
}

/// The ledger's facts about the resources of one `kind` at one proxy.
fn delivery_facts(kind: ResourceType, delivery: &TypeDelivery, now: SystemTime) -> Delivery {
    let acknowledged = delivery.acknowledged.as_ref();
    let rejected = delivery.rejected.as_ref().map(|rejected| {
        let resources = rejected.resources.iter().map(|resource| RejectedResource {
            name: resource.name.to_string(),
            error: resource.text.to_string(),
        });
        ProxyRejection {
            version: rejected.version.clone(),
            error: rejected.text.clone(),
            seconds_ago: seconds_since(rejected.at, now),
            resources: resources.collect(),
        }
    });
    let held = delivery.held.iter().map(|held| PendingUpdate {
        name: held.name.to_string(),
        because: held.because.clone(),
    });
    let timings = delivery.timings.iter().map(|timing| ResponseTiming {
        version: timing.version.clone(),
        sent: milliseconds(timing.sent),
        acked: timing.acknowledged.map(milliseconds),
    });

    Delivery {
        kind,
        sent: delivery.sent.as_ref().map(|sent| sent.version.clone()),
        acked: acknowledged.map(|ack| ack.version.clone()),
        acked_seconds: acknowledged.map(|ack| seconds_since(ack.at, now)),
        rejected,
        held: held.collect(),
        passages: timings.collect(),
    }
}

/// The problem of one of the fleet's Envoys on this host, or else why one of them keeps exiting.
fn host_trouble(fleet: &FleetStatus) -> Option<String> {
    if let Some(problem) = fleet.values().find_map(|instance| instance.problem.clone()) {
        return Some(problem);
    }
    let failing = fleet
        .values()
        .find(|instance| instance.state.phase == Phase::BackingOff)?;
    failing.state.last_exit.clone()
}

fn host_infra(key: &str, host: Option<&HostStatus>) -> MaybeKnown<InfraFacts> {
    let Some(host) = host else {
        return MaybeKnown::unknown("the agent does not manage these proxies");
    };
    let no_instances = FleetStatus::new();
    let fleet = host.fleets.get(key).unwrap_or(&no_instances);
    let trouble = host_trouble(fleet);
    MaybeKnown::Is(InfraFacts {
        wanted: 1,
        ready: fleet.values().filter(|instance| instance.ready).count().min(1),
        behind_service: false,
        addresses: vec!["127.0.0.1".to_owned()],
        service: None,
        unapplied: None,
        trouble,
        remedy: None,
        rollout: None,
        processes: Vec::new(),
        unread_processes: None,
    })
}

/// The state of a fleet that a remote provider runs. The agent can't query its `proxies`, and notes the reason on each.
fn remote_infra(key: &str, results: Option<&RemoteResults>, proxies: &mut [ProxyFacts]) -> MaybeKnown<InfraFacts> {
    let why = match results {
        Some(results) => match results.get(key) {
            Some(Err(error)) if proxies.is_empty() => {
                return MaybeKnown::Is(InfraFacts {
                    wanted: 1,
                    trouble: Some(error.clone()),
                    ..InfraFacts::default()
                });
            }
            Some(Err(error)) => error.as_str(),
            Some(Ok(())) => "a remote infrastructure provider manages this proxy, so the agent can't query it",
            None => UNCONFIRMED,
        },
        None => UNCONFIRMED,
    };
    for proxy in proxies {
        proxy.admin = Some(MaybeKnown::unknown(why));
    }
    MaybeKnown::unknown(why)
}

#[cfg(test)]
mod tests {
    use gateway_agent_xds::node::NodeIdentity;
    use gateway_xds::table::{Resource, XdsResources};

    use super::*;

    #[tokio::test]
    async fn query_waits_for_the_ack_of_an_update_unless_that_is_overdue() {
        let key: Arc<str> = Arc::from("infra/edge");
        let kind = ResourceType::Endpoints;
        let mut table = XdsResources::default();
        table.of_mut(kind).insert(Arc::new(Resource::new("cart", &b"new"[..])));
        let version = table.of(kind).version_info();
        let concern = EvidenceScope::from([(Arc::clone(&key), ClusterSelection::Unasked)]);
        let long_ago = SystemTime::UNIX_EPOCH;
        // A time in the future stays recent, however slow the test is.
        let recently = SystemTime::now() + Duration::from_secs(600);

        for (published, expected) in [(recently, version.as_str()), (long_ago, "old")] {
            let sources = EvidenceSources::new(SnapshotCache::new(), Ledger::new(), None);
            let node = NodeIdentity {
                id: Arc::from("edge-1"),
                ir_key: Arc::clone(&key),
                envoy: None,
            };
            let stream = sources.ledger.connect(node, true, long_ago);
            stream.update(kind, |delivery| delivery.acknowledge("old".to_owned(), long_ago));
            sources.cache.publish(&key, Arc::new(table.clone()), published);

            let acknowledge = async {
                tokio::task::yield_now().await;
                stream.update(kind, |delivery| delivery.acknowledge(version.clone(), long_ago));
            };
            let (state, ()) = tokio::join!(sources.settled_delivery(&concern), acknowledge);
            assert_eq!(state.proxies[0].1.deliveries[0].acked.as_deref(), Some(expected));
        }
    }

    #[test]
    fn ready_proxies_are_unknown_if_a_replica_does_not_respond() {
        let why = none_connected(0, 2, &["agent replica b did not respond within 2 s".to_owned()]).unwrap();
        assert!(
            why.contains("2 proxies are ready and none is connected") && why.contains("replica b"),
            "{why}"
        );
        assert_eq!(none_connected(1, 2, &[]), None);
        assert_eq!(none_connected(0, 0, &[]), None);
    }

    #[test]
    fn missing_proxies_count_as_reconnecting_just_after_agent_start() {
        let infra = |ready, trouble: Option<&str>| {
            MaybeKnown::Is(InfraFacts {
                wanted: 1,
                ready,
                trouble: trouble.map(str::to_owned),
                ..InfraFacts::default()
            })
        };
        let after = |seconds, here, infra| {
            reconnect_explanation(here, &infra, Duration::from_secs(seconds), Duration::from_secs(32))
        };
        let message = after(3, 0, infra(1, None)).unwrap();
        assert!(
            message.contains("started 3 s ago") && message.contains("within 29 s"),
            "{message}"
        );
        assert!(after(3, 0, MaybeKnown::unknown("?")).is_some());
        assert_eq!(after(3, 1, infra(1, None)), None);
        assert_eq!(after(40, 0, infra(1, None)), None);
        assert_eq!(after(3, 0, infra(0, Some("port 80 is taken"))), None);
    }
}
