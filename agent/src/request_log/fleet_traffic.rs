//! The recent traffic of one fleet's rules and listeners. What an earlier configuration served is dropped.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::Bound;
use std::sync::Arc;

use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::reports::facts::requests::{ListenerId, RecentRequests, RuleId, RuleRequests};
use gateway_shared::reports::traffic::cause::Cause;
use gateway_shared::translate::decision::RouteFragment;
use gateway_shared::translate::engine::assembly::RouteId;
use gateway_shared::xds::request_log::{ConnectionLine, LogClass, RequestLogLine};
use gateway_shared::xds::table::ResourceType;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::moment::Moment;
use super::proxy_clock::ProxyClock;
use super::sampling::Sampling;
use super::tally::{FinishedRequest, Tally};

/// For how long a rule or a proxy without requests is kept, in milliseconds.
pub(super) const IDLE_RETENTION: u64 = 10 * 60 * 1000;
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

    fn class(&self) -> LogClass {
        match self {
            Self::Request(line) => LogClass::of_request(line),
            Self::Connection(line) => LogClass::of_connection(line),
        }
    }
}

/// The latest translation of one fleet.
#[derive(Clone, Copy)]
pub(super) struct FleetTranslation<'t> {
    pub(super) outcome: &'t PipelineOutput,
    pub(super) ir_key: &'t Arc<str>,
    pub(super) published: Moment,
    pub(super) now: Moment,
}

impl<'t> FleetTranslation<'t> {
    /// The versions of the fleet's listeners and of its resources of `kind`, as one string.
    fn versions(&self, kind: ResourceType) -> String {
        let Some(snapshot) = self.outcome.snapshots.get(self.ir_key) else {
            return String::new();
        };
        let table = &snapshot.table;
        table.of(ResourceType::Listener).version_info() + &table.of(kind).version_info()
    }

    /// The Route that has the rule named `rule`, if there is one.
    fn route_with_rule(&self, rule: &str) -> Option<&'t Arc<RouteFragment>> {
        let route = self.outcome.translation.routes.get(&RuleId::route(rule)?)?;
        let has_rule = match RuleId::parse(rule) {
            Some((_, index)) => route.parents.iter().any(|parent| index < parent.rules),
            // A TCP or TLS route is counted as a whole.
            None => !route.kind.is_http() && rule == RuleId::of_route(route.kind.kind(), &route.key),
        };
        has_rule.then_some(route)
    }

    fn rule_id(&self, rule: Arc<str>) -> RuleId {
        RuleId {
            ir_key: Arc::clone(self.ir_key),
            rule,
        }
    }
}

/// A tally, and the configuration that it is about.
#[derive(Debug)]
struct TrackedTally {
    /// The configuration that served these requests.
    basis: ServedBy,
    /// When `basis` was last compared with the latest translation.
    compared: Moment,
    /// Requests that began earlier were served by another configuration.
    since: Moment,
    /// When the translation that last restarted the count was published, at the latest.
    restarted: Option<Moment>,
    tally: Tally,
}

#[derive(Debug)]
enum ServedBy {
    Route(Arc<RouteFragment>),
    /// The versions of the fleet's listeners, and of one more type: secrets for connections, and routes for requests.
    Versions(ResourceType, String),
}

impl TrackedTally {
    fn new(basis: ServedBy, now: Moment) -> Self {
        Self {
            basis,
            compared: now,
            since: Moment::default(),
            restarted: None,
            tally: Tally::default(),
        }
    }

    /// Restarts the count if the configuration has changed. Returns whether its Route still exists.
    fn sync_configuration(&mut self, current: FleetTranslation<'_>, sampling: &Sampling) -> bool {
        if self.compared > current.published {
            return true;
        }

        let has_changed = match &mut self.basis {
            ServedBy::Route(known) => {
                let id = RouteId {
                    kind: known.kind,
                    key: known.key.clone(),
                };
                let Some(route) = current.outcome.translation.routes.get(&id) else {
                    return false;
                };
                let previous = std::mem::replace(known, Arc::clone(route));
                !Arc::ptr_eq(&previous, route) && previous != *route
            }
            ServedBy::Versions(kind, known) => {
                let previous = std::mem::replace(known, current.versions(*kind));
                previous != *known
            }
        };

        if has_changed {
            self.tally.restart(sampling, current.now);
            self.restarted = Some(current.published);
            // A later, unrelated translation may have followed the change.
            self.since = current.published.min(self.compared.plus(1000));
        }
        self.compared = current.now;
        true
    }

    /// Counts `event`, if the current configuration served it.
    fn add(&mut self, current: FleetTranslation<'_>, sampling: &Sampling, event: &FinishedRequest<'_>) {
        let began = event.at.minus(event.line.milliseconds);
        if self.sync_configuration(current, sampling) && began >= self.since {
            self.tally.add(event, sampling);
        }
    }

    /// The requests under the current configuration; `None` if the Route is deleted.
    fn read(&mut self, current: FleetTranslation<'_>, sampling: &Sampling) -> Option<RuleRequests> {
        if !self.sync_configuration(current, sampling) {
            return None;
        }
        Some(RuleRequests {
            restarted: self.restarted.map(|restarted| restarted.age_at(current.now)),
            ..self.tally.read(sampling, current.now)
        })
    }

    fn is_idle(&self, now: Moment) -> bool {
        self.tally.last.plus(IDLE_RETENTION) <= now
    }
}

/// The recent traffic of one fleet.
#[derive(Debug, Default)]
pub(super) struct FleetTraffic {
    /// By [`RuleId::rule`].
    rules: BTreeMap<Arc<str>, TrackedTally>,
    /// By [`ListenerId::name`], or by the empty name if Envoy doesn't log the listener.
    listeners: BTreeMap<Arc<str>, TrackedTally>,
    sampling: Sampling,
    /// By the proxy's node ID.
    clocks: HashMap<Arc<str>, ProxyClock>,
}

impl FleetTraffic {
    /// Counts a batch of the proxy `node_id`, as [`RequestLog::record`](super::store::RequestLog::record) describes.
    pub(super) fn record(
        &mut self,
        current: FleetTranslation<'_>,
        node_id: &Arc<str>,
        entries: &[(u64, LogEntry<'_>)],
        is_sample: bool,
    ) {
        let Some(newest_end) = entries.iter().map(|(start, entry)| entry.end(*start)).max() else {
            return;
        };
        let clock = self.update_clock(node_id, newest_end, current.now);

        for (start, entry) in entries {
            let at = clock.convert(entry.end(*start));
            let class = entry.class();
            // It is the same for an entry of the log and its copy in the sample.
            let fingerprint = xxh3_64_with_seed(node_id.as_bytes(), *start ^ class as u64);
            if is_sample {
                self.sampling.sampled(fingerprint, class, at, current.now);
                continue;
            }
            self.sampling.logged(fingerprint, class, at);
            match entry {
                LogEntry::Request(line) => self.add_request(current, *line, at),
                LogEntry::Connection(line) => self.add_connection(current, line, at),
            }
        }
        self.sampling.settle(current.now);
    }

    fn update_clock(&mut self, node_id: &Arc<str>, newest_end: i64, now: Moment) -> ProxyClock {
        let clock = self.clocks.entry(Arc::clone(node_id)).or_insert(ProxyClock::new(now));
        clock.observe(newest_end, now);
        *clock
    }

    /// Counts a request for its rule, if it has one, and for its listener.
    fn add_request(&mut self, current: FleetTranslation<'_>, line: RequestLogLine<'_>, at: Moment) {
        let event = FinishedRequest {
            line,
            cause: Cause::of(&line),
            class: LogClass::of_request(&line),
            at,
        };
        let listener = ListenerId {
            counts_connections: false,
            port: line.port,
            chain: line.chain,
        };

        // The Envoy route for the Host of another listener has a name, but belongs to no Route.
        let has_rule = !line.route.is_empty() && event.cause != Some(Cause::NoRoute);
        if has_rule {
            self.add_to_rule(current, RuleId::prefix(line.route), &event);
            // For the listener, a request that reached a rule is a success, whatever its response.
            let success = FinishedRequest {
                line: RequestLogLine {
                    milliseconds: line.milliseconds,
                    ..RequestLogLine::default()
                },
                cause: None,
                ..event
            };
            self.add_to_listener(current, listener, &success);
        } else if !matches!(event.cause, None | Some(Cause::Cancelled)) {
            // Without a cause, it is a health check that a filter answers.
            self.add_to_listener(current, listener, &event);
        }
    }

    /// Counts a connection for its listener, and for its TCP or TLS route if it got that far.
    fn add_connection(&mut self, current: FleetTranslation<'_>, connection: &ConnectionLine<'_>, at: Moment) {
        let line = RequestLogLine {
            flags: connection.flags,
            milliseconds: connection.milliseconds,
            route: connection.chain,
            client: connection.client,
            details: connection.details,
            ..RequestLogLine::default()
        };
        let class = LogClass::of_connection(connection);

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
            class,
            at,
        };
        self.add_to_listener(current, listener, &at_listener);

        let Some(route) = RuleId::route(connection.chain).filter(|route| !route.kind.is_http()) else {
            return;
        };
        let at_route = FinishedRequest {
            line: RequestLogLine {
                cluster: connection.cluster,
                endpoint: connection.endpoint,
                reason: connection.upstream_reason,
                ..line
            },
            cause: Cause::at_route(connection),
            class,
            at,
        };
        if at_listener.cause.is_none() || at_route.cause == Some(Cause::Denied) {
            self.add_to_rule(current, &RuleId::of_route(route.kind.kind(), &route.key), &at_route);
        }
    }

    /// Counts `event` for `rule`, if a Route has that rule.
    fn add_to_rule(&mut self, current: FleetTranslation<'_>, rule: &str, event: &FinishedRequest<'_>) {
        if !self.rules.contains_key(rule)
            && let Some(route) = current.route_with_rule(rule)
        {
            let basis = ServedBy::Route(Arc::clone(route));
            self.rules.insert(rule.into(), TrackedTally::new(basis, current.now));
        }
        if let Some(tracked) = self.rules.get_mut(rule) {
            tracked.add(current, &self.sampling, event);
        }
    }

    /// Counts `event` for `listener`, within the limits on the number and the names of listeners.
    fn add_to_listener(
        &mut self,
        current: FleetTranslation<'_>,
        listener: ListenerId<'_>,
        event: &FinishedRequest<'_>,
    ) {
        let name = if listener.port == 0 {
            String::new()
        } else {
            listener.name()
        };

        let has_room = self.listeners.len() < MAX_FILTER_CHAINS && name.len() < LISTENER_NAME_LIMIT;
        if has_room && !self.listeners.contains_key(name.as_str()) {
            let kind = if listener.counts_connections {
                ResourceType::Secret
            } else {
                ResourceType::Route
            };
            let basis = ServedBy::Versions(kind, current.versions(kind));
            self.listeners
                .insert(name.as_str().into(), TrackedTally::new(basis, current.now));
        }

        if let Some(tracked) = self.listeners.get_mut(name.as_str()) {
            tracked.add(current, &self.sampling, event);
        }
    }

    /// Drops what has had no traffic for long, unless that ended with a failure, and the rules of deleted Routes.
    pub(super) fn sweep(&mut self, current: FleetTranslation<'_>) {
        let now = current.now;
        self.clocks.retain(|_, clock| clock.updated.plus(IDLE_RETENTION) > now);
        self.listeners.retain(|_, tracked| !tracked.is_idle(now));
        self.rules.retain(|_, tracked| {
            if tracked.is_idle(now) && !tracked.tally.ends_with_failure() {
                return false;
            }
            tracked.sync_configuration(current, &self.sampling)
        });
    }

    /// Whether its proxies send the logs without token buckets. Only those have entries that name no listener.
    pub(super) fn has_unlimited_log(&self) -> bool {
        self.listeners.contains_key("")
    }

    /// Adds the traffic of all listeners and of `routes` (`None` for all) to `found`. Ages are as of `current.now`,
    /// which may be earlier than `read_at`.
    pub(super) fn read(
        &mut self,
        current: FleetTranslation<'_>,
        routes: Option<&BTreeSet<String>>,
        read_at: Moment,
        found: &mut RecentRequests,
    ) {
        self.sampling.settle(read_at);

        for (name, tracked) in &mut self.listeners {
            if let Some(requests) = tracked.read(current, &self.sampling) {
                found.insert(current.rule_id(Arc::clone(name)), requests);
            }
        }

        match routes {
            Some(routes) => {
                for route in routes {
                    self.read_rules(current, route, found);
                }
            }
            None => self.read_rules(current, "", found),
        }

        // An entry shows that the fleet's proxies report their requests, even if none was for these Routes.
        let whole_fleet = found.entry(current.rule_id(Arc::default())).or_default();
        whole_fleet.sampling = self.sampling.factor(LogClass::Success, current.now, current.now);
    }

    /// Adds the traffic of the rules whose names begin with `prefix` to `found`.
    fn read_rules(&mut self, current: FleetTranslation<'_>, prefix: &str, found: &mut RecentRequests) {
        for (name, tracked) in self
            .rules
            .range_mut::<str, _>((Bound::Included(prefix), Bound::Unbounded))
        {
            if !name.starts_with(prefix) {
                break;
            }
            if let Some(requests) = tracked.read(current, &self.sampling) {
                found.insert(current.rule_id(Arc::clone(name)), requests);
            }
        }
    }
}
