//! The traffic of one fleet's rules and listeners.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use gateway_evidence::history::RuleHistory;
use gateway_evidence::requests::{ListenerId, ListenerScope, RecentRequests, RuleId, RuleRequests};
use gateway_translate::routes::rules::rule_of;
use gateway_xds::request_log::{ConnectionLine, RequestLogLine};
use gateway_xds::table::ResourceType;

use super::batch::Batch;
use super::metering::Metering;
use super::moment::Moment;
use super::proxy_clock::ProxyClock;
use super::route_traffic::{CurrentTranslation, RouteTraffic};
use super::tally::FinishedRequest;
use super::traffic::{IDLE_RETENTION, Traffic};
use super::window::WINDOW;

/// The most filter chains of a fleet that are counted, whatever names a proxy sends.
const MAX_FILTER_CHAINS: usize = 10_000;
/// A listener is counted only if its name is shorter than this, in bytes.
const LISTENER_NAME_LIMIT: usize = 1024;

/// One entry of a log.
#[derive(Clone, Copy, Debug)]
pub enum LogEntry<'l> {
    /// A request.
    Request(RequestLogLine<'l>),
    /// A connection.
    Connection(ConnectionLine<'l>),
}

impl LogEntry<'_> {
    /// When it ended, in milliseconds on the proxy's clock.
    const fn end(&self, start_nanoseconds: u64) -> i64 {
        let duration = match self {
            Self::Request(line) => line.milliseconds,
            Self::Connection(line) => line.milliseconds,
        };
        (start_nanoseconds / 1_000_000).saturating_add(duration).cast_signed()
    }
}

/// The connections or the requests at one filter chain.
#[derive(Debug)]
struct ListenerTraffic {
    counts_connections: bool,
    /// The versions of the resources that serve it.
    versions: String,
    /// When `versions` was last compared with the latest translation.
    compared: Moment,
    /// When the translation that last changed them was published, at the latest.
    changed: Option<Moment>,
    traffic: Traffic,
}

impl ListenerTraffic {
    fn new(counts_connections: bool, ir_key: &str, current: CurrentTranslation<'_>) -> Self {
        Self {
            counts_connections,
            versions: versions(counts_connections, ir_key, current),
            compared: current.now,
            changed: None,
            traffic: Traffic::default(),
        }
    }

    /// Notes whether its configuration has changed.
    fn sync(&mut self, ir_key: &str, current: CurrentTranslation<'_>) {
        if self.compared > current.published {
            return;
        }
        let latest = versions(self.counts_connections, ir_key, current);
        if self.versions != latest {
            self.versions = latest;
            self.changed = Some(current.published);
        }
        self.compared = current.now;
    }
}

/// The versions of a fleet's listeners, and of its secrets for connections or its routes for requests.
fn versions(counts_connections: bool, ir_key: &str, current: CurrentTranslation<'_>) -> String {
    let Some(snapshot) = current.outcome.snapshots.get(ir_key) else {
        return String::new();
    };
    let kind = if counts_connections {
        ResourceType::Secret
    } else {
        ResourceType::Route
    };
    snapshot.table.of(ResourceType::Listener).version_info() + &snapshot.table.of(kind).version_info()
}

/// The key of the traffic of a listener or a Route.
#[derive(Debug)]
pub(super) enum TrafficKey {
    Listener(Arc<str>),
    Route(Arc<str>),
}

/// The traffic of one fleet.
#[derive(Debug)]
pub(super) struct FleetTraffic {
    ir_key: Arc<str>,
    /// By [`RuleId::of_route`].
    routes: BTreeMap<Arc<str>, RouteTraffic>,
    /// By [`ListenerId::name`], or by the empty name if Envoy doesn't log the listener.
    listeners: BTreeMap<Arc<str>, ListenerTraffic>,
    /// When a batch was last refused.
    pub(super) last_loss: Option<Moment>,
    /// When a sample last arrived, and its weight.
    last_sample: Option<(Moment, u32)>,
    /// By the proxy's node ID.
    clocks: HashMap<Arc<str>, ProxyClock>,
    /// When the last entry without a listener arrived.
    last_short_entry: Option<Moment>,
    /// When the last entry of a Route arrived.
    pub(super) last_route_entry: Option<Moment>,
}

impl FleetTraffic {
    pub(super) fn new(ir_key: Arc<str>) -> Self {
        Self {
            ir_key,
            routes: BTreeMap::new(),
            listeners: BTreeMap::new(),
            last_loss: None,
            last_sample: None,
            clocks: HashMap::new(),
            last_short_entry: None,
            last_route_entry: None,
        }
    }

    /// Counts a batch of the proxy `node_id`, as [`RequestLog::record`](super::store::RequestLog::record) describes.
    pub(super) fn record(
        &mut self,
        current: CurrentTranslation<'_>,
        node_id: &Arc<str>,
        entries: &[(u64, LogEntry<'_>)],
        weight: u32,
        metering: &mut Metering<'_>,
    ) {
        let Some(newest_end) = entries.iter().map(|(start, entry)| entry.end(*start)).max() else {
            return;
        };
        let clock = self.update_clock(node_id, newest_end, current.now);

        if weight > 1 {
            self.last_sample = Some((current.now, weight));
        }

        let xds = current.outcome.translation.xds.get(&self.ir_key).map(Arc::as_ref);
        let mut batch = Batch::with_capacity(entries.len());
        for (start, entry) in entries {
            let at = clock.convert(entry.end(*start));
            match entry {
                LogEntry::Request(line) => batch.add_request(line, weight, at),
                LogEntry::Connection(line) => batch.add_connection(line, xds, weight, at),
            }
        }
        for (rule, mut events) in batch.by_rule() {
            if !self.add_to_rule(current, rule, &mut events, metering) {
                metering.count_unknown(RuleId::route(rule).as_ref(), &events);
            }
        }
        metering.count_unrouted(&current.outcome.translation, &batch.unrouted);
        for (listener, events) in batch.by_listener() {
            self.add_to_listener(current, listener, &events);
        }
    }

    fn update_clock(&mut self, node_id: &Arc<str>, newest_end: i64, now: Moment) -> ProxyClock {
        let clock = self.clocks.entry(Arc::clone(node_id)).or_insert(ProxyClock::new(now));
        clock.observe(newest_end, now);
        *clock
    }

    /// Counts `events` for `rule`, a [`RuleId::prefix`]. Returns whether its Route is known.
    fn add_to_rule(
        &mut self,
        current: CurrentTranslation<'_>,
        rule: &str,
        events: &mut [&FinishedRequest<'_>],
        metering: &mut Metering<'_>,
    ) -> bool {
        let Some(id) = RuleId::route(rule) else {
            return false;
        };
        let Some(index) = (if id.kind.is_http() { rule_of(rule) } else { Some(0) }) else {
            return false;
        };
        let name = RuleId::of_route(id.kind.kind(), &id.key);
        if !self.routes.contains_key(name.as_str())
            && let Some(route) = RouteTraffic::new(id, current)
        {
            self.routes.insert(name.as_str().into(), route);
        }
        let Some(route) = self.routes.get_mut(name.as_str()) else {
            return false;
        };
        route.add(current, index, events, metering);
        self.last_route_entry = Some(current.now);
        true
    }

    /// Counts `events` for `listener`, within the limits on the number and the names of listeners.
    fn add_to_listener(
        &mut self,
        current: CurrentTranslation<'_>,
        listener: ListenerId<'_>,
        events: &[&FinishedRequest<'_>],
    ) {
        let name = if listener.port == 0 {
            self.last_short_entry = Some(current.now);
            String::new()
        } else {
            listener.name()
        };

        let has_room = self.listeners.len() < MAX_FILTER_CHAINS && name.len() < LISTENER_NAME_LIMIT;
        if has_room && !self.listeners.contains_key(name.as_str()) {
            let traffic = ListenerTraffic::new(listener.counts_connections, &self.ir_key, current);
            self.listeners.insert(name.as_str().into(), traffic);
        }

        if let Some(known) = self.listeners.get_mut(name.as_str()) {
            known.sync(&self.ir_key, current);
            if listener.scope == ListenerScope::Routed {
                known.traffic.add_failures_without_5xx(events);
            } else {
                known.traffic.add_recent(events);
            }
            known.traffic.add_to_history(events, None, current.now);
        }
    }

    /// Drops what has aged. Returns whether anything is left.
    pub(super) fn sweep(&mut self, current: CurrentTranslation<'_>) -> bool {
        let now = current.now;
        self.clocks.retain(|_, clock| clock.updated.plus(IDLE_RETENTION) > now);
        self.last_short_entry.take_if(|last| last.plus(IDLE_RETENTION) <= now);
        self.listeners.retain(|_, listener| {
            listener.traffic.sweep(false, now);
            !listener.traffic.is_empty()
        });
        self.routes.retain(|_, route| route.sweep(current));
        !self.listeners.is_empty() || !self.routes.is_empty()
    }

    /// Whether its proxies send the logs in the short format. Only those have entries that name no listener.
    pub(super) const fn has_short_log(&self) -> bool {
        self.last_short_entry.is_some()
    }

    /// The keys of all listeners and of `routes` (`None` for all), as far as they have had traffic.
    pub(super) fn keys(&self, routes: Option<&BTreeSet<String>>) -> Vec<TrafficKey> {
        let mut keys: Vec<TrafficKey> = self.listeners.keys().cloned().map(TrafficKey::Listener).collect();
        for name in self.routes.keys() {
            if routes.is_none_or(|routes| routes.contains(&**name)) {
                keys.push(TrafficKey::Route(Arc::clone(name)));
            }
        }
        keys
    }

    /// Adds the recent requests of `key` to `found`.
    pub(super) fn read(&mut self, current: CurrentTranslation<'_>, key: &TrafficKey, found: &mut RecentRequests) {
        let sampling = self.sampling(current.now);
        let mut insert = |rule: &str, requests| {
            found.insert(
                rule_id(&self.ir_key, rule),
                RuleRequests {
                    sampling,
                    error_sampling: sampling,
                    ..requests
                },
            );
        };
        match key {
            TrafficKey::Listener(name) => {
                let Some(listener) = self.listeners.get_mut(name) else {
                    return;
                };
                listener.sync(&self.ir_key, current);
                if let Some(requests) = listener.traffic.recent(listener.changed, current.now) {
                    insert(name, requests);
                }
            }
            TrafficKey::Route(name) => {
                let Some(route) = self.routes.get_mut(name) else {
                    return;
                };
                for (index, requests) in route.recent(current) {
                    insert(&rule_name(name, route, index), requests);
                }
            }
        }
    }

    /// Adds the entry that shows that the fleet's proxies report their requests, even if none was for the queried Routes.
    pub(super) fn read_whole_fleet(&self, now: Moment, found: &mut RecentRequests) {
        let whole_fleet = found.entry(rule_id(&self.ir_key, "")).or_default();
        whole_fleet.sampling = self.sampling(now);
    }

    /// The value of [`RuleRequests::sampling`].
    fn sampling(&self, now: Moment) -> u64 {
        match (self.last_sample, self.last_loss) {
            (Some((at, weight)), _) if at.plus(WINDOW) > now => weight.into(),
            (_, Some(at)) if at.plus(WINDOW) > now => 2,
            _ => 1,
        }
    }

    /// Adds the history of `key` to `found`. A rule may be added several times.
    pub(super) fn read_history(
        &mut self,
        current: CurrentTranslation<'_>,
        key: &TrafficKey,
        found: &mut Vec<(RuleId, RuleHistory)>,
    ) {
        match key {
            TrafficKey::Listener(name) => {
                if let Some(listener) = self.listeners.get_mut(name)
                    && let Some(history) = listener.traffic.history(current.now)
                {
                    found.push((rule_id(&self.ir_key, name), history));
                }
            }
            TrafficKey::Route(name) => {
                let Some(route) = self.routes.get_mut(name) else {
                    return;
                };
                for (index, history) in route.histories(current) {
                    found.push((rule_id(&self.ir_key, &rule_name(name, route, index)), history));
                }
            }
        }
    }
}

/// The [`RuleId::rule`] of the rule with this `index`, where `name` is its Route's.
fn rule_name(name: &str, route: &RouteTraffic, index: usize) -> String {
    if route.is_http() {
        format!("{name}rule/{index}")
    } else {
        name.to_owned()
    }
}

fn rule_id(ir_key: &Arc<str>, rule: &str) -> RuleId {
    RuleId {
        ir_key: Arc::clone(ir_key),
        rule: rule.into(),
    }
}
