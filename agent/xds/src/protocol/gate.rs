//! Which changes of one type have to wait on an ordered stream (ADS), and until when.
//!
//! Clusters and endpoints are never held. A listener or route configuration that mentions a cluster which was sent and
//! is not acknowledged waits for the acknowledgement: Envoy gives it once the cluster is warm. The crate's README lists
//! each wait and its limit. `retention` says when resources are removed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_xds::message::decode::{contents, may_mention};
use gateway_xds::table::{Resource, ResourceType, ResourcesOfType, XdsResourceChange};
use gateway_xds::{HASH_MARK, UsualName, without_dns_wait};

use crate::cache::ServedSnapshot;
use crate::protocol::filter_chain::{requested_routes, routes_of_chain, without_shared_chains};
use crate::protocol::hold::{Hold, HoldReason};
use crate::protocol::proxy::known::KnownResource;
use crate::protocol::proxy::type_state::{SentChange, SentTimes, TypeState};
use crate::protocol::proxy::{ProxyState, RESUME_PAUSE};
use crate::protocol::references::{SEARCHES, mentioned};

/// The field numbers of `Cluster`.
const EDS_CLUSTER_CONFIG: u32 = 3;
const HEALTH_CHECKS: u32 = 8;

/// How long a first health check or DNS lookup delays the changes that don't need its cluster.
const SLOW_CLUSTER_LIMIT: Duration = Duration::from_secs(1);

/// How long a busy proxy may take to ask for clusters or their endpoints. Until it has, routes to them can only fail.
pub(super) const BUSY_LIMIT: Duration = Duration::from_mins(2);

/// The waits that apply to one type right now. The default holds nothing.
#[derive(Default)]
pub(crate) struct PushGate {
    /// Whether the proxy keeps what the snapshot no longer has.
    pub(super) retains: bool,
    /// What the snapshot no longer has, and the proxy may still request.
    pub(super) departed: ResourcesOfType,
    /// Clusters that listeners and routes must not rely on yet, each with the hold on an update that mentions it.
    unready: BTreeMap<Arc<str>, Hold>,
    /// A hold on all updates.
    pub(super) updates: Option<Hold>,
    /// While it is unknown which clusters the proxy has: a hold on the updates that may need one, and the snapshot's.
    unreported_clusters: Option<(Hold, ResourcesOfType)>,
    /// Route configurations that the proxy has in an older version, each with the hold on a listener that returns to it.
    outdated_routes: BTreeMap<Arc<str>, Hold>,
    /// Route configurations that the proxy lacks and that mention an unready cluster, each with the hold for that cluster.
    unready_routes: BTreeMap<Arc<str>, Hold>,
    /// By name: the route configurations whose filters aren't in their slots yet, and what isn't preloaded.
    pub(super) unprepared: BTreeMap<Arc<str>, Hold>,
}

impl ProxyState {
    /// The waits for `kind` that follow from what the proxy has. The stream adds those of its parts.
    pub(super) fn gate(&self, kind: ResourceType, snapshot: &ServedSnapshot, now: Instant) -> PushGate {
        let mut gate = PushGate {
            retains: self.retains(kind),
            ..PushGate::default()
        };
        if matches!(kind, ResourceType::Listener | ResourceType::Route) {
            gate.unready = self.unready_clusters(snapshot, now);
            gate.updates = self.wait_for_new_resources(now);
            if !self.types.contains_key(&ResourceType::Cluster) {
                // Envoy doesn't ask for clusters while one is warming.
                let hold = self.after_reconnect(BUSY_LIMIT, now);
                gate.unreported_clusters = hold.map(|hold| (hold, snapshot.table.of(ResourceType::Cluster).clone()));
            }
        }
        if kind == ResourceType::Listener {
            gate.outdated_routes = self.outdated_routes(snapshot, now);
            if let Some(routes) = self.types.get(&ResourceType::Route) {
                gate.unready_routes = gate.new_routes_that_wait(snapshot, routes.known.all());
            }
        }
        gate
    }

    /// Whether resources of `kind` are retained.
    fn retains(&self, kind: ResourceType) -> bool {
        match kind {
            ResourceType::Cluster => true,
            ResourceType::Endpoints | ResourceType::Secret | ResourceType::Route => self
                .types
                .get(&kind)
                .is_some_and(|state| !state.subscription.is_wildcard()),
            ResourceType::Listener | ResourceType::Runtime => false,
        }
    }

    /// A hold until the proxy has replied to the first versions of endpoints and secrets. If it rejects one of them, it
    /// stops waiting for all the others: it acknowledges their clusters without them, until they are resent.
    fn wait_for_new_resources(&self, now: Instant) -> Option<Hold> {
        for kind in [ResourceType::Endpoints, ResourceType::Secret] {
            let Some(state) = self.types.get(&kind) else { continue };
            for flight in &state.in_flight {
                let until = flight.sent_at + self.hold_limit;
                if now < until && flight.items.iter().any(SentChange::is_first_try) {
                    let because = HoldReason::NewResourcesNotAcknowledged(kind);
                    return Some(Hold::on_update(because, Some(until)));
                }
            }
        }
        None
    }

    /// A hold for the time `limit` after the proxy has reconnected.
    fn after_reconnect(&self, limit: Duration, now: Instant) -> Option<Hold> {
        let until = self.resumed_at? + limit;
        (now < until).then_some(Hold::on_update(HoldReason::JustReconnected, Some(until)))
    }

    /// The route configurations that a listener must not begin to use yet. The preload listener or a draining one has
    /// requested them, and a new listener that names them serves them at once, however old or incomplete they are.
    fn outdated_routes(&self, snapshot: &ServedSnapshot, now: Instant) -> BTreeMap<Arc<str>, Hold> {
        let table = snapshot.table.of(ResourceType::Route);
        let in_flight = self.sent_times(ResourceType::Route);
        let mut unsettled: Vec<_> = in_flight.keys().filter_map(|name| table.get(name)).collect();
        if let Some(routes) = self.types.get(&ResourceType::Route) {
            for change in routes.known.all().changes(table) {
                if let XdsResourceChange::Updated(wanted) = change {
                    unsettled.push(wanted);
                }
            }
            unsettled.extend(routes.requested.iter().filter_map(|name| table.get(name)));
        } else {
            unsettled.extend(table.iter());
        }

        let mut outdated = BTreeMap::new();
        for wanted in unsettled {
            if let Some(hold) = self.wait_for_routes(wanted, &in_flight, now) {
                outdated.insert(Arc::clone(&wanted.name), hold);
            }
        }
        outdated
    }

    fn sent_times(&self, kind: ResourceType) -> SentTimes<'_> {
        self.types.get(&kind).map(TypeState::sent_times).unwrap_or_default()
    }

    fn wait_for_routes(&self, wanted: &Resource, in_flight: &SentTimes<'_>, now: Instant) -> Option<Hold> {
        if self.has_unreported_routes() {
            return self.after_reconnect(RESUME_PAUSE, now);
        }
        let routes = self.types.get(&ResourceType::Route)?;
        if !routes.subscription.wants(&wanted.name) {
            return None;
        }
        let because = HoldReason::RoutesNotAcknowledged(Arc::clone(&wanted.name));
        if routes.known.version(&wanted.name) != Some(wanted.version) || routes.requested.contains(&wanted.name) {
            // They are sent next, perhaps only with other slots, have their own wait, or were rejected.
            return Some(Hold::on_update(because, None));
        }
        let until = *in_flight.get(&*wanted.name)? + BUSY_LIMIT;
        (now < until).then_some(Hold::on_update(because, Some(until)))
    }

    /// From when on a cluster counts as slow, if an unacknowledged one waits for its backend.
    pub(super) fn slow_cluster_from(&self) -> Option<Instant> {
        for flight in &self.types.get(&ResourceType::Cluster)?.in_flight {
            let mut updates = flight.items.iter().filter_map(|item| item.after.as_deref());
            if updates.any(waits_for_backend) {
                return Some(flight.sent_at + SLOW_CLUSTER_LIMIT);
            }
        }
        None
    }

    /// The clusters that traffic must not be routed to yet.
    fn unready_clusters(&self, snapshot: &ServedSnapshot, now: Instant) -> BTreeMap<Arc<str>, Hold> {
        let mut unready = BTreeMap::new();
        let Some(clusters) = self.types.get(&ResourceType::Cluster) else {
            return unready;
        };
        let limit = self.hold_limit;

        if let Some(hold) = self.after_reconnect(RESUME_PAUSE, now) {
            for name in self.clusters_with_unreported_parts(snapshot, clusters) {
                unready.insert(name, hold.clone());
            }
        }

        // Envoy ACKs no cluster while any is warming. Once one is slow, a missing ACK proves nothing about the others,
        // so the ACK of their endpoints is used instead. Nothing shows the end of a first health check or DNS lookup.
        let is_any_slow = self.slow_cluster_from().is_some_and(|from| from <= now);
        let is_any_stuck = clusters.in_flight.iter().any(|flight| now >= flight.sent_at + limit);
        let mut sent_endpoints = SentTimes::new();
        if is_any_slow || is_any_stuck {
            sent_endpoints = self.sent_times(ResourceType::Endpoints);
        }
        for flight in &clusters.in_flight {
            let is_overdue = now >= flight.sent_at + limit;
            let until = flight.sent_at + if is_overdue { BUSY_LIMIT } else { limit };
            if now >= until {
                continue;
            }
            for update in flight.items.iter().filter_map(|item| item.after.as_ref()) {
                let is_given_up = is_overdue && !self.has_namesake(&update.name);
                // A cluster without endpoints of its own may be rejected, and its NACK is delayed like an ACK.
                let lacks_ack = is_any_stuck || (is_any_slow && uses_eds(update));
                let trusts_endpoints = is_overdue || (lacks_ack && !waits_for_backend(update));
                if is_given_up || (trusts_endpoints && self.has_endpoints(snapshot, &update.name, &sent_endpoints)) {
                    continue;
                }
                let because = HoldReason::ClusterNotAcknowledged(Arc::clone(&update.name));
                unready.insert(Arc::clone(&update.name), Hold::on_update(because, Some(until)));
            }
        }

        // The proxy keeps its last good routes while it rejects the replacement of a cluster. A new cluster is not waited
        // for: requests to it fail, but all other changes to the route configuration take effect.
        for name in clusters.rejected.keys() {
            if !clusters.known.has(name) && self.has_namesake(name) {
                let because = HoldReason::ClusterRejected(Arc::clone(name));
                unready.insert(Arc::clone(name), Hold::on_update(because, None));
            }
        }

        // It acknowledges a cluster whose first endpoints or secrets it has rejected, and fails its requests.
        for kind in [ResourceType::Endpoints, ResourceType::Secret] {
            for part in self.never_accepted(kind) {
                for name in snapshot.clusters_using(kind, part).iter() {
                    if self.has_namesake(name) {
                        let because = HoldReason::ClusterPartRejected(Arc::clone(name), kind);
                        unready.insert(Arc::clone(name), Hold::on_update(because, None));
                    }
                }
            }
        }

        // One of these suspects was rejected, and the others are resent shortly.
        for group in &clusters.suspects {
            let until = group.since + limit;
            for name in &group.names {
                if now < until && !clusters.known.has(name) {
                    let because = HoldReason::ClusterRejected(Arc::clone(name));
                    unready.insert(Arc::clone(name), Hold::on_update(because, Some(until)));
                }
            }
        }
        unready
    }

    /// The `clusters` of a reconnected proxy whose endpoints or secrets it hasn't reported yet. It may lack those: a cluster
    /// also stops warming if an earlier stream says that they don't exist.
    fn clusters_with_unreported_parts(&self, snapshot: &ServedSnapshot, clusters: &TypeState) -> Vec<Arc<str>> {
        let mut names = Vec::new();
        for kind in [ResourceType::Endpoints, ResourceType::Secret] {
            if self.types.contains_key(&kind) || snapshot.table.of(kind).is_empty() {
                continue;
            }
            for name in snapshot.clusters_using_any(kind).iter() {
                if clusters.known.has(name) {
                    names.push(Arc::clone(name));
                }
            }
        }
        names
    }

    /// The resources of `kind` that the proxy has rejected, and has in no other version.
    fn never_accepted(&self, kind: ResourceType) -> impl Iterator<Item = &Arc<str>> {
        self.types.get(&kind).into_iter().flat_map(|state| {
            let rejected = state.rejected.keys();
            rejected.filter(|name| !state.known.has(name))
        })
    }

    /// Whether the proxy acknowledged the endpoints of the cluster `name`, or it has none to wait for.
    fn has_endpoints(&self, snapshot: &ServedSnapshot, name: &str, in_flight: &SentTimes<'_>) -> bool {
        let assignments = snapshot.table.of(ResourceType::Endpoints);
        let Some(Resource { name, .. }) = assignments.with_usual_name(UsualName::of(name)).next().map(Arc::as_ref)
        else {
            return true;
        };
        let Some(endpoints) = self.types.get(&ResourceType::Endpoints) else {
            return false;
        };
        endpoints.known.has(name) && !endpoints.requested.contains(name) && !in_flight.contains_key(&**name)
    }
}

impl PushGate {
    /// The hold on an update, if any. `older` is the version that the proxy has, which serves until this one can.
    pub(super) fn holds_update(
        &self,
        snapshot: &ServedSnapshot,
        kind: ResourceType,
        resource: &Resource,
        older: Option<&KnownResource>,
    ) -> Option<Hold> {
        if let Some(hold) = self.updates.as_ref().or(self.unprepared.get(&resource.name)) {
            return Some(hold.clone());
        }
        if let Some((hold, _)) = &self.unreported_clusters
            && memchr::memmem::find(&resource.body, HASH_MARK.as_bytes()).is_some()
            && (kind != ResourceType::Route || may_add_cluster(snapshot, resource, older))
        {
            return Some(hold.clone());
        }
        if let Some(hold) = wait_for_added_routes(&self.outdated_routes, resource, older) {
            return Some(hold.clone());
        }
        if self.unready.is_empty() {
            return None;
        }
        let for_cluster = if kind == ResourceType::Listener
            && let Some(KnownResource::Sent(older)) = older
            && let Some(changed) = without_shared_chains(&resource.body, &older.body)
        {
            // The other filter chains already serve, and may be those of thousands of tenants.
            self.wait_for_clusters_in(&changed)
        } else {
            self.wait_for_clusters(snapshot, kind, resource)
        };
        if let Some(hold) = for_cluster {
            return Some(hold.clone());
        }

        // A listener that refers to a new route configuration times out waiting for it, and then has no routes.
        older?;
        wait_for_added_routes(&self.unready_routes, resource, None).cloned()
    }

    /// The route configurations of `snapshot` that aren't `known` and mention an unready cluster, with their holds.
    fn new_routes_that_wait(&self, snapshot: &ServedSnapshot, known: &ResourcesOfType) -> BTreeMap<Arc<str>, Hold> {
        let mut holds = BTreeMap::new();
        if self.unready.is_empty() {
            return holds;
        }
        for change in known.changes(snapshot.table.of(ResourceType::Route)) {
            if let XdsResourceChange::Updated(routes) = change
                && known.get(&routes.name).is_none()
                && let Some(hold) = self.wait_for_clusters(snapshot, ResourceType::Route, routes)
            {
                holds.insert(Arc::clone(&routes.name), hold.clone());
            }
        }
        holds
    }

    /// The hold on a filter with this `config`, if it calls a cluster that isn't ready.
    pub(super) fn holds_filter(&self, config: &[u8]) -> Option<&Hold> {
        if let Some((hold, clusters)) = &self.unreported_clusters {
            let called = mentioned(config, |name| Some(Arc::clone(&clusters.get(name)?.name)));
            return if called.is_empty() { None } else { Some(hold) };
        }
        self.wait_for_clusters_in(config)
    }

    /// Whether a changed filter `chain` needs a cluster or routes that aren't ready.
    pub(super) fn holds_chain(&self, chain: &[u8]) -> bool {
        let is_awaited = |routes| self.outdated_routes.contains_key(routes) || self.unready_routes.contains_key(routes);
        self.holds_filter(chain).is_some() || routes_of_chain(chain).any(is_awaited)
    }

    /// The clusters and route configurations that updates wait for.
    pub(super) fn awaited(&self) -> impl Iterator<Item = &Arc<str>> {
        let routes = self.outdated_routes.keys().chain(self.unready_routes.keys());
        self.unready.keys().chain(routes)
    }

    /// The hold for one of the first few unready clusters, if the `encoded` message mentions it.
    fn search(&self, encoded: &[u8]) -> Option<&Hold> {
        let mut first_few = self.unready.iter().take(SEARCHES);
        let (_, hold) = first_few.find(|(cluster, _)| may_mention(encoded, cluster))?;
        Some(hold)
    }

    /// The hold on the `encoded` message, if it mentions an unready cluster.
    fn wait_for_clusters_in(&self, encoded: &[u8]) -> Option<&Hold> {
        let found = self.search(encoded);
        if found.is_some() || self.unready.len() <= SEARCHES {
            return found;
        }
        let clusters = mentioned(encoded, |name| Some(Arc::clone(self.unready.get_key_value(name)?.0)));
        self.unready.get(clusters.first()?)
    }

    /// The same for a `resource` of `snapshot`, whose references all streams share.
    fn wait_for_clusters(&self, snapshot: &ServedSnapshot, kind: ResourceType, resource: &Resource) -> Option<&Hold> {
        let found = self.search(&resource.body);
        if found.is_some() || self.unready.len() <= SEARCHES {
            return found;
        }
        let clusters = snapshot.clusters_of(kind, resource);
        clusters.iter().find_map(|cluster| self.unready.get(cluster))
    }
}

/// Whether `routes` may need a cluster that their `older` version doesn't. The proxy has those of the routes that it serves.
fn may_add_cluster(snapshot: &ServedSnapshot, routes: &Resource, older: Option<&KnownResource>) -> bool {
    let Some(KnownResource::Sent(older)) = older else {
        return true;
    };
    let clusters = snapshot.table.of(ResourceType::Cluster);
    let present = mentioned(&older.body, |name| Some(Arc::clone(&clusters.get(name)?.name)));
    let needed = snapshot.clusters_of(ResourceType::Route, routes);
    needed.iter().any(|cluster| present.binary_search(cluster).is_err())
}

fn uses_eds(cluster: &Resource) -> bool {
    contents(&cluster.body, EDS_CLUSTER_CONFIG).next().is_some()
}

/// Whether `cluster` warms until its first health check or DNS lookup has ended.
fn waits_for_backend(cluster: &Resource) -> bool {
    let has_health_check = contents(&cluster.body, HEALTH_CHECKS).next().is_some();
    has_health_check || (!uses_eds(cluster) && without_dns_wait(cluster).is_some())
}

/// The hold among `holds` for a route configuration that `listener` requests, and that its `older` version doesn't.
fn wait_for_added_routes<'h>(
    holds: &'h BTreeMap<Arc<str>, Hold>,
    listener: &Resource,
    older: Option<&KnownResource>,
) -> Option<&'h Hold> {
    if holds.len() <= SEARCHES {
        let is_added =
            |routes: &str| may_mention(&listener.body, routes) && !older.is_some_and(|older| has_routes(older, routes));
        return holds.iter().find(|(routes, _)| is_added(routes)).map(|(_, hold)| hold);
    }
    let mut of_older = BTreeSet::new();
    if let Some(KnownResource::Sent(older)) = older {
        of_older.extend(requested_routes(&older.body));
    }
    let mut added = requested_routes(&listener.body).filter(|routes| !of_older.contains(routes));
    added.find_map(|routes| holds.get(routes))
}

/// Whether `listener` is known to request the route configuration `routes`.
fn has_routes(listener: &KnownResource, routes: &str) -> bool {
    let KnownResource::Sent(listener) = listener else {
        return false;
    };
    // A plain name is also that of the listener or its filter chain, which may request the routes with a hash.
    let with_hash = format!("{routes}~");
    may_mention(&listener.body, routes) && memchr::memmem::find(&listener.body, with_hash.as_bytes()).is_none()
}
