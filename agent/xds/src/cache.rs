//! The snapshot cache: one snapshot for each IR key, one writer, many readers.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_xds::filter_slots::{Renewals, SlotPlan, with_renewals};
use gateway_xds::kept_names::KeptNames;
use gateway_xds::message::decode::may_mention;
use gateway_xds::table::{Resource, ResourceType, ResourcesOfType, XdsResources};
use gateway_xds::{MetadataScope, UsualName, WireCache, with_plain_names};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::protocol::references::mentioned;

/// What one fleet is served, from one publication until the next.
#[derive(Debug)]
pub struct ServedSnapshot {
    /// The IR key of the fleet.
    pub ir_key: Arc<str>,
    /// The hash of the content, shortened for display ([`XdsResources::version`]).
    pub version: String,
    /// When it was published.
    pub published_at: SystemTime,
    /// The resources as proxies get them. Reports need [`Self::annotated`].
    pub table: Arc<XdsResources>,
    /// The metadata of the resources, and whether proxies need it.
    pub metadata: FleetMetadata,
    /// The oldest Envoy that may be sent them; `None` for any.
    pub envoy: Option<EnvoyVersion>,
    /// Set if it uses rules that the rate limit service may lack. Proxies get it once this is cancelled.
    pub rate_limit_wait: Option<CancellationToken>,
    /// The results of [`Self::clusters_of`] and [`Self::clusters_using`].
    references: Mutex<HashMap<(ResourceType, Arc<str>), Names>>,
    /// The results of [`Self::clusters_using_any`].
    users: Mutex<HashMap<ResourceType, Names>>,
    /// Set once any proxy has replied to everything that this snapshot changed for it.
    applied: CancellationToken,
    /// The results of [`Self::annotated`] and [`Self::with_metadata`].
    annotated: OnceLock<XdsResources>,
    with_route_metadata: OnceLock<Arc<Self>>,
    with_all_metadata: OnceLock<Arc<Self>>,
    /// The result of [`Self::metadata_wire`]. All snapshots of a fleet share it.
    metadata_wire: Arc<Mutex<Weak<Mutex<WireCache>>>>,
    /// The last result of [`Self::bound_routes`] for each route configuration. Proxies with one history share it.
    bound_routes: Mutex<HashMap<Arc<str>, BoundRoutes>>,
    /// The results of [`Self::with_renewals`].
    renewed: Mutex<BTreeMap<Renewals, Arc<Self>>>,
    /// The results of [`Self::with_kept_names`].
    renamed: Mutex<BTreeMap<KeptNames, Arc<Self>>>,
}

/// The metadata that names the objects behind a fleet's routes, clusters and endpoints.
#[derive(Clone, Debug)]
pub struct FleetMetadata {
    /// The resources as they were translated, with all metadata.
    pub translated: Arc<XdsResources>,
    /// How much of it the fleet can read, so that proxies get it.
    pub scope: MetadataScope,
    /// How long a replaced listener drains, if the fleet sets that.
    pub drain_time: Option<Duration>,
    /// What else the names on the wire depend on ([`WireCache::set_service_backends`]).
    pub service_backends: Arc<BTreeSet<ObjectKey>>,
}

impl FleetMetadata {
    /// That of a `table` that is sent as it is, and has no known reader.
    fn within(table: &Arc<XdsResources>) -> Self {
        Self {
            translated: Arc::clone(table),
            scope: MetadataScope::None,
            drain_time: None,
            service_backends: Arc::default(),
        }
    }

    fn equals(&self, other: &Self) -> bool {
        let Self {
            translated,
            scope,
            drain_time,
            service_backends: _,
        } = other;
        self.translated.has_versions_of(translated) && self.scope == *scope && self.drain_time == *drain_time
    }
}

/// An assignment of slots, and the route configuration for it.
type BoundRoutes = (Vec<usize>, Bytes);

/// The cache with which the snapshots of a fleet get metadata that they no longer need.
pub(crate) type MetadataWire = Arc<Mutex<WireCache>>;

/// Names of resources, shared between streams.
pub type Names = Arc<[Arc<str>]>;

impl ServedSnapshot {
    /// The snapshot of `table` for the fleet `ir_key`.
    pub fn new(ir_key: Arc<str>, table: Arc<XdsResources>, published_at: SystemTime) -> Self {
        Self {
            ir_key,
            version: table.version(),
            published_at,
            metadata: FleetMetadata::within(&table),
            table,
            envoy: None,
            rate_limit_wait: None,
            references: Mutex::default(),
            users: Mutex::default(),
            applied: CancellationToken::new(),
            annotated: OnceLock::new(),
            with_route_metadata: OnceLock::new(),
            with_all_metadata: OnceLock::new(),
            metadata_wire: Arc::default(),
            bound_routes: Mutex::default(),
            renewed: Mutex::default(),
            renamed: Mutex::default(),
        }
    }

    /// The resources for reports: with their usual names and all metadata, and with the versions that proxies get and
    /// acknowledge.
    pub fn annotated(&self) -> &XdsResources {
        self.annotated.get_or_init(|| {
            let mut sources = XdsResources::clone(&self.metadata.translated);
            let lacks_filter_hash = |sent: &Arc<Resource>| {
                let translated = self.metadata.translated.of(ResourceType::Route);
                translated.get(UsualName::of(&sent.name).as_str()).is_none()
            };
            if self.table.of(ResourceType::Route).iter().any(lacks_filter_hash) {
                sources = with_plain_names(&sources);
            }
            let mut annotated = XdsResources::default();
            for kind in ResourceType::ALL {
                for sent in self.table.of(kind).iter() {
                    let translated = sources.of(kind).get(UsualName::of(&sent.name).as_str());
                    annotated.of_mut(kind).insert(Arc::new(Resource {
                        version: sent.version,
                        ..Resource::clone(translated.unwrap_or(sent))
                    }));
                }
                // Several route configurations have one usual name if the TCP and QUIC listeners of a port differ.
                annotated.of_mut(kind).take_version_of(self.table.of(kind));
            }
            annotated
        })
    }

    /// The resources as proxies get them while they need the metadata. The first call may copy all of them.
    pub fn table_with_metadata(&self) -> Arc<XdsResources> {
        Arc::clone(&self.with_metadata(MetadataScope::Everything).table)
    }

    /// This snapshot for a proxy that still needs the metadata. Applying it counts as applying this one.
    pub(crate) fn with_metadata(&self, scope: MetadataScope) -> Arc<Self> {
        let cached = match scope {
            MetadataScope::None | MetadataScope::Routes => &self.with_route_metadata,
            MetadataScope::Everything => &self.with_all_metadata,
        };
        let with_metadata = cached.get_or_init(|| {
            if self.metadata.scope >= scope {
                return self.variant(Arc::clone(&self.table));
            }
            let wire = self.metadata_wire();
            let mut wire = wire.lock().unwrap_or_else(PoisonError::into_inner);
            wire.set_service_backends(&self.metadata.service_backends);
            wire.set_credential_recipients(self.table.credential_recipients());
            wire.set_slot_inputs(self.table.slot_inputs().cloned());
            // A fleet that changes its bootstrap has all metadata.
            self.variant(wire.update_with(&self.metadata.translated, scope, "").resources)
        });
        Arc::clone(with_metadata)
    }

    /// The cache of [`Self::with_metadata`]. It lives while a stream holds it.
    pub(crate) fn metadata_wire(&self) -> MetadataWire {
        let mut shared = self.metadata_wire.lock().unwrap_or_else(PoisonError::into_inner);
        let wire = shared.upgrade().unwrap_or_default();
        *shared = Arc::downgrade(&wire);
        wire
    }

    /// This snapshot for the proxies that get it as `table`.
    pub(crate) fn variant(&self, table: Arc<XdsResources>) -> Arc<Self> {
        Arc::new(Self {
            applied: self.applied.clone(),
            ..self.with_tables(table, Arc::clone(&self.metadata.translated))
        })
    }

    /// This snapshot for the proxies with these `renewals` of their slots.
    pub(crate) fn with_renewals(&self, renewals: &Renewals) -> Arc<Self> {
        let mut renewed = self.renewed.lock().unwrap_or_else(PoisonError::into_inner);
        let variant = renewed
            .entry(renewals.clone())
            .or_insert_with(|| self.variant(Arc::new(with_renewals(&self.table, renewals))));
        Arc::clone(variant)
    }

    /// This snapshot for the proxies that keep these `names`.
    pub(crate) fn with_kept_names(&self, names: &KeptNames) -> Arc<Self> {
        let mut renamed = self.renamed.lock().unwrap_or_else(PoisonError::into_inner);
        let variant = renamed
            .entry(names.clone())
            .or_insert_with(|| self.variant(Arc::new(names.apply(&self.table))));
        Arc::clone(variant)
    }

    /// The body of `routes` for a proxy with this `assignment` of the slots in their `plan`.
    pub(crate) fn bound_routes(&self, routes: &Resource, plan: &SlotPlan, assignment: &[usize]) -> Bytes {
        let mut bound = self.bound_routes.lock().unwrap_or_else(PoisonError::into_inner);
        let (last_assignment, body) = bound.entry(Arc::clone(&routes.name)).or_default();
        if last_assignment != assignment {
            *body = plan.bind(&routes.body, assignment).into();
            *last_assignment = assignment.to_vec();
        }
        body.clone()
    }

    /// A snapshot like this one, which sends `table` for the resources `translated`.
    pub(crate) fn with_tables(&self, table: Arc<XdsResources>, translated: Arc<XdsResources>) -> Self {
        Self {
            envoy: self.envoy,
            metadata_wire: Arc::clone(&self.metadata_wire),
            metadata: FleetMetadata {
                translated,
                ..self.metadata.clone()
            },
            ..Self::new(Arc::clone(&self.ir_key), table, self.published_at)
        }
    }

    /// Records that a proxy has nothing left to receive, ACK or NACK of this snapshot.
    pub fn mark_applied(&self) {
        self.applied.cancel();
    }

    /// The clusters of this snapshot that `resource`, one of its own, mentions. Computed once, for all streams.
    pub fn clusters_of(&self, kind: ResourceType, resource: &Resource) -> Names {
        let key = (kind, Arc::clone(&resource.name));
        let mut references = self.references.lock().unwrap_or_else(PoisonError::into_inner);
        let clusters = self.table.of(ResourceType::Cluster);
        let found = references
            .entry(key)
            .or_insert_with(|| mentioned_names(resource, clusters).into());
        Arc::clone(found)
    }

    /// The clusters of this snapshot that use the endpoints or the secret `name`. Computed once, for all streams.
    pub(crate) fn clusters_using(&self, kind: ResourceType, name: &Arc<str>) -> Names {
        let mut references = self.references.lock().unwrap_or_else(PoisonError::into_inner);
        let clusters = self.table.of(ResourceType::Cluster);
        let found = references.entry((kind, Arc::clone(name))).or_insert_with(|| {
            let users: Vec<_> = if kind == ResourceType::Endpoints {
                clusters.with_usual_name(UsualName::of(name)).collect()
            } else {
                clusters
                    .iter()
                    .filter(|cluster| may_mention(&cluster.body, name))
                    .collect()
            };
            users.into_iter().map(|cluster| Arc::clone(&cluster.name)).collect()
        });
        Arc::clone(found)
    }

    /// The clusters of this snapshot that use any of its endpoints, or any of its secrets. Computed once, for all streams.
    pub(crate) fn clusters_using_any(&self, kind: ResourceType) -> Names {
        let mut users = self.users.lock().unwrap_or_else(PoisonError::into_inner);
        let found = users.entry(kind).or_insert_with(|| {
            let mut names = Vec::new();
            for cluster in self.table.of(ResourceType::Cluster).iter() {
                if !mentioned_names(cluster, self.table.of(kind)).is_empty() {
                    names.push(Arc::clone(&cluster.name));
                }
            }
            names.into()
        });
        Arc::clone(found)
    }
}

/// The names of the `candidates` that `resource` mentions.
fn mentioned_names(resource: &Resource, candidates: &ResourcesOfType) -> Vec<Arc<str>> {
    mentioned(&resource.body, |name| Some(Arc::clone(&candidates.get(name)?.name)))
}

/// What a publication did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PublishResult {
    /// What proxies get is unchanged.
    Unchanged,
    /// Every follower of this key sees the new snapshot.
    Replaced,
    /// The key had no snapshot before.
    Created,
}

impl PublishResult {
    const fn new(had_snapshot: bool, is_changed: bool) -> Self {
        if !had_snapshot {
            Self::Created
        } else if is_changed {
            Self::Replaced
        } else {
            Self::Unchanged
        }
    }
}

/// The snapshots of all fleets. Clones share their content.
#[derive(Clone, Debug, Default)]
pub struct SnapshotCache {
    fleets: Arc<Mutex<BTreeMap<Arc<str>, FleetEntry>>>,
}

#[derive(Debug)]
struct FleetEntry {
    sender: watch::Sender<Option<Arc<ServedSnapshot>>>,
    /// False when the key was removed (or never published) and only its followers keep the fleet alive.
    live: bool,
}

/// One reader's view of one key: `None` until the first snapshot, afterwards the latest one.
pub type SnapshotWatch = watch::Receiver<Option<Arc<ServedSnapshot>>>;

impl SnapshotCache {
    /// An empty cache.
    pub fn new() -> Self {
        Self::default()
    }

    /// Replaces the snapshot of `ir_key`, if `table` differs from it; `at` is the time of publication.
    pub fn publish(&self, ir_key: &Arc<str>, table: Arc<XdsResources>, at: SystemTime) -> PublishResult {
        self.publish_snapshot(ServedSnapshot::new(Arc::clone(ir_key), table, at))
    }

    /// Replaces the snapshot of a fleet, if `snapshot` differs from it.
    pub fn publish_snapshot(&self, mut snapshot: ServedSnapshot) -> PublishResult {
        self.with_fleets(|fleets| {
            let fleet = fleets
                .entry(Arc::clone(&snapshot.ir_key))
                .or_insert_with(FleetEntry::empty);
            let was_live = std::mem::replace(&mut fleet.live, true);

            if let Some(current) = fleet.snapshot() {
                snapshot.metadata_wire = Arc::clone(&current.metadata_wire);
            }
            let equal = fleet.snapshot().filter(|current| current.table == snapshot.table);
            let is_changed = equal.is_none();
            if let Some(current) = equal {
                // An equal table is published again only for its metadata, or for older proxies that may wait for it.
                if snapshot.envoy >= current.envoy && snapshot.metadata.equals(&current.metadata) {
                    return PublishResult::new(was_live, false);
                }
                snapshot.envoy = snapshot.envoy.min(current.envoy);
                snapshot.published_at = current.published_at;
            }
            fleet.sender.send_replace(Some(Arc::new(snapshot)));
            PublishResult::new(was_live, is_changed)
        })
    }

    /// Forgets `ir_key`: proxies that are connected get an empty snapshot, so that they stop serving. New ones wait.
    /// Returns whether there was something to forget.
    pub fn remove(&self, ir_key: &str, at: SystemTime) -> bool {
        self.with_fleets(|fleets| {
            let Some(fleet) = fleets.get_mut(ir_key) else {
                return false;
            };
            let was_live = std::mem::replace(&mut fleet.live, false);
            if fleet.sender.receiver_count() == 0 {
                fleets.remove(ir_key);
            } else if was_live {
                let empty = ServedSnapshot::new(Arc::from(ir_key), Arc::new(XdsResources::default()), at);
                fleet.sender.send_replace(Some(Arc::new(empty)));
            }
            was_live
        })
    }

    /// The current snapshot of `ir_key`.
    pub fn get(&self, ir_key: &str) -> Option<Arc<ServedSnapshot>> {
        self.with_fleets(|fleets| {
            fleets
                .get(ir_key)
                .filter(|fleet| fleet.live)
                .and_then(FleetEntry::snapshot)
        })
    }

    /// Completes when a proxy has applied the current snapshot of `ir_key`, or at once if none is connected.
    pub async fn applied(&self, ir_key: &str) {
        let followed = self.with_fleets(|fleets| {
            let fleet = fleets.get(ir_key).filter(|fleet| fleet.sender.receiver_count() > 0)?;
            fleet.sender.borrow().as_ref().map(|snapshot| snapshot.applied.clone())
        });
        if let Some(applied) = followed {
            applied.cancelled().await;
        }
    }

    /// All keys that have a snapshot, in order.
    pub fn keys(&self) -> Vec<Arc<str>> {
        self.with_fleets(|fleets| {
            fleets
                .iter()
                .filter(|(_, fleet)| fleet.live)
                .map(|(key, _)| Arc::clone(key))
                .collect()
        })
    }

    /// Follows `ir_key`, which need not exist yet. A slow follower misses snapshots, never the latest.
    pub fn follow(&self, ir_key: &Arc<str>) -> SnapshotWatch {
        self.with_fleets(|fleets| {
            fleets.retain(|_, fleet| fleet.live || fleet.sender.receiver_count() > 0);
            fleets
                .entry(Arc::clone(ir_key))
                .or_insert_with(FleetEntry::empty)
                .sender
                .subscribe()
        })
    }

    fn with_fleets<T>(&self, work: impl FnOnce(&mut BTreeMap<Arc<str>, FleetEntry>) -> T) -> T {
        work(&mut self.fleets.lock().unwrap_or_else(PoisonError::into_inner))
    }
}

impl FleetEntry {
    fn empty() -> Self {
        Self {
            sender: watch::Sender::new(None),
            live: false,
        }
    }

    fn snapshot(&self) -> Option<Arc<ServedSnapshot>> {
        self.sender.borrow().clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(body: &'static [u8]) -> Arc<XdsResources> {
        let mut table = XdsResources::default();
        table
            .of_mut(ResourceType::Cluster)
            .insert(Arc::new(Resource::new("a", body)));
        Arc::new(table)
    }

    fn key() -> Arc<str> {
        Arc::from("infra/edge")
    }

    const AT: SystemTime = SystemTime::UNIX_EPOCH;

    #[test]
    fn snapshot_watch_gets_the_latest_and_skips_equal_content() {
        let cache = SnapshotCache::new();
        let mut follower = cache.follow(&key());
        assert!(follower.borrow_and_update().is_none());
        assert_eq!(cache.publish(&key(), table(b"1"), AT), PublishResult::Created);
        assert_eq!(cache.publish(&key(), table(b"2"), AT), PublishResult::Replaced);
        assert_eq!(follower.has_changed().ok(), Some(true));
        assert_eq!(
            follower
                .borrow_and_update()
                .as_ref()
                .map(|snapshot| snapshot.table.clone()),
            Some(table(b"2"))
        );
        assert_eq!(cache.publish(&key(), table(b"2"), AT), PublishResult::Unchanged);
        assert_eq!(follower.has_changed().ok(), Some(false));
    }

    #[test]
    fn unchanged_snapshot_keeps_its_oldest_envoy_version() {
        let cache = SnapshotCache::new();
        let old = Some(EnvoyVersion::OLDEST);
        let new = Some(EnvoyVersion::DEFAULT);
        let snapshot = |envoy, body| ServedSnapshot {
            envoy,
            ..ServedSnapshot::new(key(), table(body), AT)
        };
        cache.publish_snapshot(snapshot(new, b"1"));
        let mut follower = cache.follow(&key());
        let mut publish = |envoy, body| {
            let published = cache.publish_snapshot(snapshot(envoy, body));
            let is_notified = follower.has_changed().unwrap();
            (
                published,
                is_notified,
                follower.borrow_and_update().as_ref().unwrap().envoy,
            )
        };
        assert_eq!(publish(old, b"1"), (PublishResult::Unchanged, true, old));
        assert_eq!(publish(new, b"1"), (PublishResult::Unchanged, false, old));
        assert_eq!(publish(new, b"2"), (PublishResult::Replaced, true, new));
    }

    #[test]
    fn change_of_unsent_metadata_reaches_reports_and_keeps_all_versions() {
        let cache = SnapshotCache::new();
        let publish = |translated, at| {
            let mut snapshot = ServedSnapshot::new(key(), table(b"1"), at);
            snapshot.metadata.translated = table(translated);
            cache.publish_snapshot(snapshot)
        };
        assert_eq!(publish(b"1 old", AT), PublishResult::Created);
        assert_eq!(publish(b"1 new", SystemTime::now()), PublishResult::Unchanged);

        let snapshot = cache.get(&key()).unwrap();
        let cluster = snapshot.annotated().of(ResourceType::Cluster).get("a").unwrap();
        assert_eq!(&*cluster.body, b"1 new");
        assert!(snapshot.annotated().has_versions_of(&table(b"1")));
        assert_eq!(snapshot.published_at, AT);
    }

    fn with_routes(names: &[&str]) -> Arc<XdsResources> {
        let mut table = XdsResources::default();
        for name in names {
            let routes = Resource::new(*name, name.as_bytes().to_vec());
            table.of_mut(ResourceType::Route).insert(Arc::new(routes));
        }
        Arc::new(table)
    }

    #[test]
    fn reports_have_the_acknowledged_version_of_routes_that_share_a_usual_name() {
        let mut snapshot = ServedSnapshot::new(key(), with_routes(&["r~~00000000000a", "r~~00000000000b"]), AT);
        snapshot.metadata.translated = with_routes(&["r"]);
        assert!(snapshot.annotated().has_versions_of(&snapshot.table));
        assert_eq!(snapshot.annotated().of(ResourceType::Route).len(), 1);
    }

    #[test]
    fn reports_have_the_plain_name_of_routes_that_are_sent_with_it() {
        let mut snapshot = ServedSnapshot::new(key(), with_routes(&["r"]), AT);
        snapshot.metadata.translated = with_routes(&["r~0123abcd"]);
        assert_eq!(snapshot.annotated(), &*snapshot.table);
    }

    #[test]
    fn metadata_of_a_later_snapshot_reuses_unchanged_resources_only_while_a_stream_needs_it() {
        const CLUSTER: &str = "httproute/shop/cart/rule/0";
        let cache = SnapshotCache::new();
        let publish = |other: &'static [u8]| {
            let mut resources = XdsResources::clone(&table(other));
            let body = [&[10, 26], CLUSTER.as_bytes()].concat();
            let cluster = Arc::new(Resource::new(CLUSTER, body));
            resources.of_mut(ResourceType::Cluster).insert(cluster);
            cache.publish(&key(), Arc::new(resources), AT);
            cache.get(&key()).unwrap()
        };
        let rewritten = |snapshot: &ServedSnapshot| {
            let table = snapshot.table_with_metadata();
            Arc::clone(
                table
                    .of(ResourceType::Cluster)
                    .with_usual_name(UsualName::of(CLUSTER))
                    .next()
                    .unwrap(),
            )
        };

        let first = publish(b"\x0a\x011");
        let wire = first.metadata_wire();
        let cluster = rewritten(&first);
        assert!(Arc::ptr_eq(&cluster, &rewritten(&publish(b"\x0a\x012"))));
        drop(wire);
        assert!(!Arc::ptr_eq(&cluster, &rewritten(&publish(b"\x0a\x013"))));
    }

    #[test]
    fn removal_empties_connected_proxies_and_new_ones_wait() {
        let cache = SnapshotCache::new();
        cache.publish(&key(), table(b"1"), AT);
        let connected = cache.follow(&key());
        assert!(cache.remove("infra/edge", AT));
        assert!(!cache.remove("infra/edge", AT));
        assert_eq!(
            connected
                .borrow()
                .as_ref()
                .map(|snapshot| XdsResources::clone(&snapshot.table)),
            Some(XdsResources::default())
        );
        assert!(cache.get("infra/edge").is_none());
        assert!(cache.keys().is_empty());
        drop(connected);
        assert!(cache.follow(&key()).borrow().is_none());
    }

    #[test]
    fn a_removed_key_can_come_back_with_the_same_content() {
        let cache = SnapshotCache::new();
        let connected = cache.follow(&key());
        cache.publish(&key(), table(b"1"), AT);
        cache.remove("infra/edge", AT);
        assert_eq!(cache.publish(&key(), table(b"1"), AT), PublishResult::Created);
        assert_eq!(
            connected.borrow().as_ref().map(|snapshot| snapshot.table.clone()),
            Some(table(b"1"))
        );
    }
}
