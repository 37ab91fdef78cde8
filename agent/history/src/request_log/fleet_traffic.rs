//! The traffic of one fleet's rules and listeners: which of them a log entry is counted for.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use gateway_evidence::cause::Cause;
use gateway_evidence::history::RuleHistory;
use gateway_evidence::requests::{ListenerId, RecentRequests, RuleId};
use gateway_translate::routes::rules::rule_of;
use gateway_xds::request_log::{ConnectionLine, RequestLogLine, SamplingClass};
use gateway_xds::table::ResourceType;

use super::moment::Moment;
use super::proxy_clock::ProxyClock;
use super::route_traffic::{CurrentTranslation, RouteTraffic};
use super::sampling::Sampling;
use super::tally::FinishedRequest;
use super::traffic::{IDLE_RETENTION, Traffic, time_spent};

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
    request_sampling: Sampling,
    connection_sampling: Sampling,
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
            request_sampling: Sampling::default(),
            connection_sampling: Sampling::default(),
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
    ) {
        let Some(newest_end) = entries.iter().map(|(start, entry)| entry.end(*start)).max() else {
            return;
        };
        let clock = self.update_clock(node_id, newest_end, current.now);

        for (start, entry) in entries {
            let at = clock.convert(entry.end(*start));
            match entry {
                LogEntry::Request(line) => self.add_request(current, *line, weight, at),
                LogEntry::Connection(line) => self.add_connection(current, line, weight, at),
            }
        }
    }

    fn update_clock(&mut self, node_id: &Arc<str>, newest_end: i64, now: Moment) -> ProxyClock {
        let clock = self.clocks.entry(Arc::clone(node_id)).or_insert(ProxyClock::new(now));
        clock.observe(newest_end, now);
        *clock
    }

    /// Counts a request for its rule, if it has one, and for its listener.
    fn add_request(&mut self, current: CurrentTranslation<'_>, line: RequestLogLine<'_>, weight: u32, at: Moment) {
        let cause = Cause::of(&line);
        let event = FinishedRequest {
            line,
            cause,
            weight,
            time: time_spent(&line, cause),
            at,
        };
        let is_failure = cause.is_some_and(Cause::is_failure);
        if (1..400).contains(&line.status) && !is_failure {
            self.request_sampling.successes.note(weight, at);
        }
        if is_failure || line.status >= 400 || !line.flags.is_empty() {
            self.request_sampling.errors.note(weight, at);
        }
        let listener = ListenerId {
            counts_connections: false,
            port: line.port,
            chain: line.chain,
        };

        // The Envoy route for the Host of another listener has a name, but belongs to no Route.
        let has_rule = !line.route.is_empty() && cause != Some(Cause::NoRoute);
        if has_rule {
            if let Some(index) = rule_of(line.route) {
                self.add_to_rule(current, index, &event);
            }
            // For the listener, a request that reached a rule is a success, whatever its response.
            let success = FinishedRequest {
                line: RequestLogLine {
                    client: line.client,
                    ..RequestLogLine::default()
                },
                cause: None,
                ..event
            };
            self.add_to_listener(current, listener, &success);
        } else if !matches!(cause, None | Some(Cause::Cancelled)) {
            // Without a cause, it is a health check that a filter answers.
            self.add_to_listener(current, listener, &event);
        }
    }

    /// Counts a connection for its listener, and for its TCP or TLS route if it got that far.
    fn add_connection(
        &mut self,
        current: CurrentTranslation<'_>,
        connection: &ConnectionLine<'_>,
        weight: u32,
        at: Moment,
    ) {
        let line = RequestLogLine {
            flags: connection.flags,
            milliseconds: connection.milliseconds,
            route: connection.chain,
            client: connection.client,
            details: connection.details,
            ..RequestLogLine::default()
        };
        if connection.flags.is_empty() {
            self.connection_sampling.successes.note(weight, at);
        } else if SamplingClass::FlaggedConnection.weights().contains(&weight) {
            // Any other weight is that of an HTTP listener, whose connections belong to no Route.
            self.connection_sampling.errors.note(weight, at);
        }

        let listener = ListenerId {
            counts_connections: true,
            port: connection.port,
            chain: connection.chain,
        };
        let at_listener = FinishedRequest {
            line: RequestLogLine {
                reason: connection.downstream_reason,
                ..line
            },
            cause: Cause::at_listener(connection),
            weight,
            time: None,
            at,
        };
        self.add_to_listener(current, listener, &at_listener);

        if RuleId::route(connection.chain).is_none_or(|route| route.kind.is_http()) {
            return;
        }
        let at_route = FinishedRequest {
            line: RequestLogLine {
                cluster: connection.cluster,
                endpoint: connection.endpoint,
                reason: connection.upstream_reason,
                ..line
            },
            cause: Cause::at_route(connection),
            ..at_listener
        };
        if at_listener.cause.is_none() || at_route.cause == Some(Cause::Denied) {
            if at_route.cause.is_some_and(Cause::is_failure) {
                self.connection_sampling.errors.note(weight, at);
            }
            self.add_to_rule(current, 0, &at_route);
        }
    }

    /// Counts `event` for the rule with this `index`, if its Route is known.
    fn add_to_rule(&mut self, current: CurrentTranslation<'_>, index: usize, event: &FinishedRequest<'_>) {
        let Some(id) = RuleId::route(event.line.route) else {
            return;
        };
        let name = RuleId::of_route(id.kind.kind(), &id.key);
        if !self.routes.contains_key(name.as_str())
            && let Some(route) = RouteTraffic::new(id, current)
        {
            self.routes.insert(name.as_str().into(), route);
        }
        if let Some(route) = self.routes.get_mut(name.as_str()) {
            route.add(current, index, event);
            self.last_route_entry = Some(current.now);
        }
    }

    /// Counts `event` for `listener`, within the limits on the number and the names of listeners.
    fn add_to_listener(
        &mut self,
        current: CurrentTranslation<'_>,
        listener: ListenerId<'_>,
        event: &FinishedRequest<'_>,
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

        if let Some(listener) = self.listeners.get_mut(name.as_str()) {
            listener.sync(&self.ir_key, current);
            listener.traffic.add(event, None, current.now);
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
    pub(super) const fn has_unlimited_log(&self) -> bool {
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
        let sampling = |counts_connections: bool| {
            if counts_connections {
                &self.connection_sampling
            } else {
                &self.request_sampling
            }
        };
        match key {
            TrafficKey::Listener(name) => {
                let Some(listener) = self.listeners.get_mut(name) else {
                    return;
                };
                listener.sync(&self.ir_key, current);
                let sampling = sampling(listener.counts_connections);
                if let Some(requests) = listener.traffic.recent(sampling, listener.changed, current.now) {
                    found.insert(rule_id(&self.ir_key, name), requests);
                }
            }
            TrafficKey::Route(name) => {
                let Some(route) = self.routes.get_mut(name) else {
                    return;
                };
                for (index, requests) in route.recent(current, sampling(!route.is_http())) {
                    found.insert(rule_id(&self.ir_key, &rule_name(name, route, index)), requests);
                }
            }
        }
    }

    /// Adds the entry that shows that the fleet's proxies report their requests, even if none was for the queried Routes.
    pub(super) fn read_sampling(&self, now: Moment, found: &mut RecentRequests) {
        let whole_fleet = found.entry(rule_id(&self.ir_key, "")).or_default();
        whole_fleet.sampling = self.request_sampling.successes.weight(now);
    }

    /// While errors are sampled, notes that in `found` for each rule of `routes` (`None` for all). A rule without any entry
    /// gets one, since all its requests may have failed.
    pub(super) fn read_error_sampling(
        &self,
        current: CurrentTranslation<'_>,
        routes: Option<&BTreeSet<String>>,
        found: &mut RecentRequests,
    ) {
        let Some(ir) = current.outcome.translation.xds.get(&self.ir_key) else {
            return;
        };
        let mut note = |name: &str, weight: u64| {
            let Some(id) = RuleId::route(name) else {
                return;
            };
            let route = RuleId::of_route(id.kind.kind(), &id.key);
            if routes.is_none_or(|routes| routes.contains(&route)) {
                let rule = if id.kind.is_http() {
                    RuleId::prefix(name)
                } else {
                    route.as_str()
                };
                let requests = found.entry(rule_id(&self.ir_key, rule)).or_default();
                requests.error_sampling = requests.error_sampling.max(weight);
            }
        };

        let request_weight = self.request_sampling.errors.weight(current.now);
        if request_weight > 1 {
            for route in ir.http.iter().flat_map(|listener| listener.routes.iter()) {
                note(&route.name, request_weight);
            }
        }
        let connection_weight = self.connection_sampling.errors.weight(current.now);
        if connection_weight > 1 {
            for route in ir.tcp.iter().flat_map(|listener| &listener.routes) {
                note(&route.name, connection_weight);
            }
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
