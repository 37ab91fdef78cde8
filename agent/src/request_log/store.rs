//! The recent traffic of all rules and listeners. What an earlier configuration served is dropped.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::reports::facts::requests::{ListenerId, RecentRequests, RequestScope, RuleId, RuleRequests};
use gateway_shared::reports::traffic::cause::Cause;
use gateway_shared::translate::decision::RouteFragment;
use gateway_shared::translate::engine::assembly::RouteId;
use gateway_shared::xds::request_log::{ConnectionLine, LogClass, OTHERS, REQUESTS, RequestLogLine};
use gateway_shared::xds::table::ResourceType;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::sampling::Sampling;
use super::tally::{FinishedRequest, Tally};
use crate::translation::LatestTranslation;
use crate::translation::journal::Journal;
use crate::xds::node::NodeIdentity;

/// For how long a rule or a proxy without requests is kept, in milliseconds.
const IDLE_RETENTION: u64 = 10 * 60 * 1000;
/// How often those are dropped, in milliseconds.
const SWEEP_INTERVAL: u64 = 10 * 1000;
/// The time that a batch of lines may take from Envoy's buffer to the store.
const TRANSIT: Duration = Duration::from_millis(40);
/// The most filter chains of a fleet that are counted, whatever names a proxy sends.
const MAX_FILTER_CHAINS: usize = 10_000;

/// One entry of a log.
#[derive(Clone, Copy, Debug)]
pub enum LogEntry<'l> {
    /// A request.
    Request(RequestLogLine<'l>),
    /// A connection.
    Connection(ConnectionLine<'l>),
}

/// The store. Clones share their content.
#[derive(Clone, Debug)]
pub struct RequestLog {
    state: Arc<Mutex<State>>,
    latest: LatestTranslation,
    /// The changes that may have caused failures.
    pub journal: Journal,
    started: Instant,
}

#[derive(Debug, Default)]
struct State {
    fleets: HashMap<Arc<str>, FleetTraffic>,
    /// By proxy: what to add to its clock to get ours, and when that was last updated.
    clocks: HashMap<Arc<str>, (i64, u64)>,
    swept: u64,
}

#[derive(Debug, Default)]
struct FleetTraffic {
    /// By [`RuleId::rule`].
    rules: BTreeMap<Arc<str>, TrackedTally>,
    /// By [`ListenerId::name`], or by the empty name if Envoy doesn't log the listener.
    listeners: BTreeMap<Arc<str>, TrackedTally>,
    sampling: Sampling,
}

#[derive(Debug)]
struct TrackedTally {
    /// The configuration that served these requests.
    basis: ServedBy,
    /// When `basis` was last compared with the latest translation.
    compared: u64,
    /// Requests that began earlier were served by another configuration.
    since: u64,
    /// When the translation that last restarted the count was published, at the latest.
    restarted: Option<u64>,
    tally: Tally,
}

#[derive(Debug)]
enum ServedBy {
    Route(Arc<RouteFragment>),
    /// The versions of the fleet's listeners, and of one more type: secrets for connections, and routes for requests.
    Versions(ResourceType, String),
}

/// The latest translation of one fleet.
#[derive(Clone, Copy)]
struct FleetTranslation<'t> {
    outcome: &'t PipelineOutput,
    ir_key: &'t str,
    /// When it was published.
    changed: u64,
    now: u64,
}

impl FleetTranslation<'_> {
    fn versions(&self, kind: ResourceType) -> String {
        let table = self.outcome.snapshots.get(self.ir_key).map(|snapshot| &snapshot.table);
        table
            .map(|it| it.of(ResourceType::Listener).version_info() + &it.of(kind).version_info())
            .unwrap_or_default()
    }
}

impl TrackedTally {
    fn new(basis: ServedBy, now: u64) -> Self {
        Self {
            basis,
            compared: now,
            since: 0,
            restarted: None,
            tally: Tally::default(),
        }
    }

    /// Restarts the count if the configuration has changed. Returns whether its Route still exists.
    fn sync_configuration(&mut self, current: FleetTranslation<'_>, sampling: &Sampling) -> bool {
        if self.compared > current.changed {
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
                let known = std::mem::replace(known, Arc::clone(route));
                !Arc::ptr_eq(&known, route) && known != *route
            }
            ServedBy::Versions(kind, known) => {
                let versions = current.versions(*kind);
                std::mem::replace(known, versions.clone()) != versions
            }
        };
        if has_changed {
            self.tally.restart(sampling, current.now);
            self.restarted = Some(current.changed);
            // A later, unrelated translation may have followed the change.
            self.since = current.changed.min(self.compared + 1000);
        }
        self.compared = current.now;
        true
    }

    fn add(&mut self, current: FleetTranslation<'_>, sampling: &Sampling, event: &FinishedRequest<'_>) {
        if self.sync_configuration(current, sampling) && event.at.saturating_sub(event.line.milliseconds) >= self.since
        {
            self.tally.add(event, sampling);
        }
    }
}

impl FleetTraffic {
    fn add_request(&mut self, current: FleetTranslation<'_>, line: RequestLogLine<'_>, at: u64) {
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
        // The route for the Host of another listener belongs to no Route.
        if !line.route.is_empty() && event.cause != Some(Cause::NoRoute) {
            self.add_to_rule(current, RuleId::prefix(line.route), &event);
            let line = RequestLogLine {
                milliseconds: line.milliseconds,
                ..RequestLogLine::default()
            };
            self.add_to_listener(
                current,
                listener,
                &FinishedRequest {
                    line,
                    cause: None,
                    ..event
                },
            );
        } else if !matches!(event.cause, None | Some(Cause::Cancelled)) {
            // Without a cause, it is a health check that a filter answers.
            self.add_to_listener(current, listener, &event);
        }
    }

    fn add_connection(&mut self, current: FleetTranslation<'_>, connection: &ConnectionLine<'_>, at: u64) {
        let &ConnectionLine {
            port,
            chain,
            client,
            flags,
            milliseconds,
            cluster,
            endpoint,
            details,
            ..
        } = connection;
        let line = RequestLogLine {
            flags,
            milliseconds,
            route: chain,
            client,
            details,
            ..RequestLogLine::default()
        };
        let class = LogClass::of_connection(connection);
        let cause = Cause::at_listener(connection);
        let event = FinishedRequest {
            line: RequestLogLine {
                reason: connection.downstream_reason,
                ..line
            },
            cause,
            class,
            at,
        };
        self.add_to_listener(
            current,
            ListenerId {
                counts_connections: true,
                port,
                chain,
            },
            &event,
        );
        let route = RuleId::route(chain).filter(|route| !route.kind.is_http());
        let at_route = Cause::at_route(connection);
        if let Some(route) = route.filter(|_| cause.is_none() || at_route == Some(Cause::Denied)) {
            let line = RequestLogLine {
                cluster,
                endpoint,
                reason: connection.upstream_reason,
                ..line
            };
            let event = FinishedRequest {
                line,
                cause: at_route,
                class,
                at,
            };
            self.add_to_rule(current, &RuleId::of_route(route.kind.kind(), &route.key), &event);
        }
    }

    fn add_to_rule(&mut self, current: FleetTranslation<'_>, rule: &str, event: &FinishedRequest<'_>) {
        if !self.rules.contains_key(rule) {
            let route = RuleId::route(rule).and_then(|id| current.outcome.translation.routes.get(&id));
            let index = RuleId::parse(rule).map(|(_, index)| index);
            let has_rule = |route: &&Arc<RouteFragment>| match index {
                Some(index) => route.parents.iter().any(|parent| index < parent.rules),
                None => !route.kind.is_http() && rule == RuleId::of_route(route.kind.kind(), &route.key),
            };
            let Some(route) = route.filter(has_rule) else { return };
            self.rules.insert(
                rule.into(),
                TrackedTally::new(ServedBy::Route(Arc::clone(route)), current.now),
            );
        }
        self.rules
            .get_mut(rule)
            .into_iter()
            .for_each(|counted| counted.add(current, &self.sampling, event));
    }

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
        if !self.listeners.contains_key(name.as_str()) && self.listeners.len() < MAX_FILTER_CHAINS && name.len() < 1024
        {
            let kind = if listener.counts_connections {
                ResourceType::Secret
            } else {
                ResourceType::Route
            };
            let counted = TrackedTally::new(ServedBy::Versions(kind, current.versions(kind)), current.now);
            self.listeners.insert(name.as_str().into(), counted);
        }
        let counted = self.listeners.get_mut(name.as_str());
        counted
            .into_iter()
            .for_each(|counted| counted.add(current, &self.sampling, event));
    }

    /// Drops what has had no traffic for long, unless that ended with a failure, and the rules of deleted Routes.
    fn sweep(&mut self, current: FleetTranslation<'_>) {
        let is_used = |counted: &TrackedTally| counted.tally.last + IDLE_RETENTION > current.now;
        self.listeners.retain(|_, counted| is_used(counted));
        self.rules.retain(|_, it| {
            (is_used(it) || it.tally.ends_with_failure()) && it.sync_configuration(current, &self.sampling)
        });
    }
}

impl LogEntry<'_> {
    const fn milliseconds(&self) -> u64 {
        match self {
            Self::Request(line) => line.milliseconds,
            Self::Connection(line) => line.milliseconds,
        }
    }

    fn class(&self) -> LogClass {
        match self {
            Self::Request(line) => LogClass::of_request(line),
            Self::Connection(line) => LogClass::of_connection(line),
        }
    }
}

impl RequestLog {
    /// An empty store for the Routes of `latest`.
    pub fn new(latest: LatestTranslation, journal: Journal) -> Self {
        Self {
            state: Arc::default(),
            latest,
            journal,
            started: Instant::now(),
        }
    }

    /// `time` on the store's clock, which leaves room for requests that began before the agent did.
    fn milliseconds(&self, time: Instant) -> u64 {
        IDLE_RETENTION + u64::try_from(time.saturating_duration_since(self.started).as_millis()).unwrap_or_default()
    }

    /// Counts a batch that arrives from one proxy at `now`. Each entry comes with its start, in nanoseconds on the
    /// proxy's clock. Entries of a random sample only show how complete the others are.
    pub fn record(&self, node: &NodeIdentity, entries: &[(u64, LogEntry<'_>)], is_sample: bool, now: Instant) {
        let Some(translated) = self.latest.borrow().clone() else {
            return;
        };
        let outcome = &*translated.outcome;
        let Some((ir_key, _)) = outcome.translation.fleets.get_key_value(&node.ir_key) else {
            return;
        };
        let now = self.milliseconds(now);
        let changed = self.milliseconds(translated.at);
        let end = |(start, entry): &(u64, LogEntry<'_>)| {
            (start / 1_000_000).saturating_add(entry.milliseconds()).cast_signed()
        };
        let Some(newest) = entries.iter().map(end).max() else {
            return;
        };

        let state = &mut *self.state.lock().unwrap_or_else(PoisonError::into_inner);
        // The line with the least delay shows the offset between the clocks best. It may drift by 1 ms a second.
        let (offset, updated) = state.clocks.entry(Arc::clone(&node.id)).or_insert((i64::MAX, now));
        let seen = now.cast_signed().saturating_sub(newest);
        let has_jumped = seen.saturating_sub(*offset) > 5_000;
        // Another batch of this proxy may have read the clock later, and got the lock first.
        let drift = (now / 1000).saturating_sub(*updated / 1000);
        (*offset, *updated) = (
            if has_jumped {
                seen
            } else {
                offset.saturating_add_unsigned(drift).min(seen)
            },
            now,
        );

        let fleet = state.fleets.entry(Arc::clone(ir_key)).or_default();
        let current = FleetTranslation {
            outcome,
            ir_key,
            changed,
            now,
        };
        for record @ (start, entry) in entries {
            let at = u64::try_from(end(record).saturating_add(*offset)).unwrap_or_default();
            let class = entry.class();
            let fingerprint = xxh3_64_with_seed(node.id.as_bytes(), *start ^ class as u64);
            if is_sample {
                fleet.sampling.sampled(fingerprint, class, at, now);
                continue;
            }
            fleet.sampling.logged(fingerprint, class, at);
            match entry {
                LogEntry::Request(line) => fleet.add_request(current, *line, at),
                LogEntry::Connection(line) => fleet.add_connection(current, line, at),
            }
        }
        fleet.sampling.settle(now);
        if now > state.swept + SWEEP_INTERVAL {
            state.swept = now;
            state.clocks.retain(|_, (_, updated)| *updated + IDLE_RETENTION > now);
            state
                .fleets
                .retain(|key, _| outcome.translation.fleets.contains_key(key));
            state
                .fleets
                .iter_mut()
                .for_each(|(ir_key, fleet)| fleet.sweep(FleetTranslation { ir_key, ..current }));
        }
    }

    /// The requests of `scope` that have ended by now. It waits for the entries that proxies still buffer.
    pub async fn read_after_flush(&self, scope: &RequestScope) -> RecentRequests {
        let started = tokio::time::Instant::now();
        if scope.fleets.is_empty() {
            return RecentRequests::new();
        }
        let is_unlimited = |ir_key| {
            self.state
                .lock()
                .is_ok_and(|it| it.fleets.get(ir_key).is_some_and(|it| it.listeners.contains_key("")))
        };
        let delay = if scope.fleets.iter().any(is_unlimited) {
            OTHERS.delay
        } else {
            REQUESTS.delay
        };
        tokio::time::sleep_until(started + delay + TRANSIT).await;
        self.read(scope, started.into_std(), Instant::now())
    }

    /// The traffic of the Routes of `scope`, and of all listeners of its fleets, as of `asked`. It is read at `now`.
    pub fn read(&self, scope: &RequestScope, asked: Instant, now: Instant) -> RecentRequests {
        let settled = self.milliseconds(now);
        let mut found = RecentRequests::new();
        let Some(translated) = self.latest.borrow().clone() else {
            return found;
        };
        let now = self.milliseconds(asked);
        let changed = self.milliseconds(translated.at);
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        for ir_key in &scope.fleets {
            let Some(FleetTraffic {
                rules,
                listeners,
                sampling,
            }) = state.fleets.get_mut(ir_key)
            else {
                continue;
            };
            sampling.settle(settled);
            let current = FleetTranslation {
                outcome: &translated.outcome,
                ir_key,
                changed,
                now,
            };
            let mut read = |(name, counted): (&Arc<str>, &mut TrackedTally)| {
                if counted.sync_configuration(current, sampling) {
                    let id = RuleId {
                        ir_key: Arc::clone(ir_key),
                        rule: Arc::clone(name),
                    };
                    let restarted = counted.restarted.map(|time| now.saturating_sub(time));
                    found.insert(
                        id,
                        RuleRequests {
                            restarted,
                            ..counted.tally.read(sampling, now)
                        },
                    );
                }
            };
            listeners.iter_mut().for_each(&mut read);
            for prefix in scope
                .routes
                .iter()
                .flatten()
                .map(String::as_str)
                .chain(scope.routes.is_none().then_some(""))
            {
                let after = rules.range_mut::<str, _>((Bound::Included(prefix), Bound::Unbounded));
                after
                    .take_while(|(rule, _)| rule.starts_with(prefix))
                    .for_each(&mut read);
            }
            // An entry shows that the fleet's proxies report their requests, even if none was for these Routes.
            let whole = found
                .entry(RuleId {
                    ir_key: Arc::clone(ir_key),
                    rule: Arc::default(),
                })
                .or_default();
            whole.sampling = sampling.factor(LogClass::Success, now, now);
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use gateway_shared::config::Config;
    use gateway_shared::pipeline;
    use gateway_shared::reports::facts::requests::TrafficHealth;
    use gateway_shared::resources::decode;
    use tokio::sync::watch;

    use super::*;
    use crate::telemetry::trace::Trace;
    use crate::translation::PublishedTranslation;

    const MANIFESTS: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: web, port: 8080, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: cart, namespace: shop}
spec: {parentRefs: [{name: edge}], rules: [{matches: [{path: {value: /cart}}]}]}
";
    const FLEET: &str = "shop/edge";
    const RULE: &str = "httproute/shop/cart/rule/0";

    /// A store with one rule. All times are seconds since its start.
    struct Fixture {
        log: RequestLog,
        translations: watch::Sender<Option<Arc<PublishedTranslation>>>,
    }

    impl Fixture {
        fn new() -> Self {
            let (translations, latest) = watch::channel(None);
            let fixture = Self {
                log: RequestLog::new(latest, Journal::default()),
                translations,
            };
            fixture.publish(MANIFESTS, 0);
            fixture
        }

        fn at(&self, second: u64) -> Instant {
            self.log.started + Duration::from_secs(second)
        }

        fn publish(&self, manifests: &str, second: u64) {
            let resources = decode::manifests("test", manifests)
                .objects
                .into_iter()
                .map(|found| found.object)
                .collect();
            let outcome = Arc::new(pipeline::run(
                &resources,
                &Config::default(),
                &mut pipeline::Cache::default(),
            ));
            let published = PublishedTranslation {
                outcome,
                loaded: Arc::default(),
                at: self.at(second),
                trace: Trace::default(),
            };
            self.translations.send_replace(Some(Arc::new(published)));
        }

        /// Records `count` requests to which the backend responded with `status`.
        fn record(&self, count: usize, status: u16, second: u64) {
            let text = format!("{status} - 0 {RULE}/match/0/* {RULE} 10.0.0.1:80 via_upstream -");
            let entry = (
                second * 1_000_000_000,
                LogEntry::Request(RequestLogLine::parse(&text).unwrap()),
            );
            let node = NodeIdentity {
                id: "envoy".into(),
                ir_key: FLEET.into(),
                envoy: None,
            };
            self.log.record(&node, &vec![entry; count], false, self.at(second));
        }

        fn read(&self, second: u64) -> RuleRequests {
            of_rule(self.log.read(&scope(), self.at(second), self.at(second)))
        }
    }

    fn scope() -> RequestScope {
        RequestScope {
            fleets: [FLEET.into()].into(),
            routes: None,
        }
    }

    fn of_rule(mut all: RecentRequests) -> RuleRequests {
        all.remove(&RuleId {
            ir_key: FLEET.into(),
            rule: RULE.into(),
        })
        .expect("the rule has had requests")
    }

    /// The status of the outage that is all that is left of `requests`.
    fn past_outage(requests: &RuleRequests) -> Option<u16> {
        assert_eq!((requests.total(), requests.health()), (0, TrafficHealth::Fine));
        requests.outage.as_ref().map(|outage| outage.outcome.status)
    }

    #[test]
    fn failures_become_a_past_outage_after_30_seconds_of_silence_until_one_request_succeeds() {
        let fixture = Fixture::new();
        fixture.record(20, 500, 1);
        assert_eq!(fixture.read(30).health(), TrafficHealth::Failing);
        assert_eq!(past_outage(&fixture.read(31)), Some(500));
        assert_eq!(fixture.read(37).outage.unwrap().last, 36_000);

        fixture.record(1, 200, 38);
        let recovered = fixture.read(38);
        assert_eq!(
            (recovered.total(), recovered.health(), recovered.outage),
            (1, TrafficHealth::Fine, None)
        );
    }

    #[test]
    fn failures_become_a_past_outage_when_the_route_changes() {
        let fixture = Fixture::new();
        fixture.record(20, 500, 1);
        fixture.publish(&MANIFESTS.replace("/cart", "/basket"), 2);
        assert_eq!(past_outage(&fixture.read(3)), Some(500));
    }

    #[test]
    fn successes_leave_no_outage_after_30_seconds_of_silence() {
        let fixture = Fixture::new();
        fixture.record(20, 200, 1);
        assert_eq!(fixture.read(30).succeeded, 20);
        assert_eq!(past_outage(&fixture.read(31)), None);
    }

    #[tokio::test]
    async fn a_query_counts_a_batch_that_arrives_while_it_waits() {
        let fixture = Fixture::new();
        let scope = scope();
        // `join` polls the query first.
        let (found, ()) = futures::future::join(fixture.log.read_after_flush(&scope), async {
            fixture.record(6, 500, 0)
        })
        .await;
        assert_eq!(of_rule(found).failed(), 6);
    }
}
