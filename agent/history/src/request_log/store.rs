//! The traffic of all fleets. Each fleet has its own lock, so that a busy one doesn't hold up the others.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

use gateway_agent_controller::translation::{LatestTranslation, PublishedTranslation};
use gateway_agent_xds::node::NodeIdentity;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::Object as _;
use gateway_evidence::history::{EventDetail, FORMAT, HISTORY_SECONDS, HistoryEvent};
use gateway_evidence::requests::{RecentRequests, RequestScope, RuleId};
use gateway_xds::request_log::{COMPLETE_REQUESTS, OTHERS, flush_interval};

pub use super::fleet_traffic::LogEntry;
use super::fleet_traffic::{FleetTraffic, TrafficKey};
use super::metering::Metering;
use super::moment::Moment;
use super::own_requests::OwnRequests;
use super::replica_history::ReplicaHistory;
use super::route_traffic::CurrentTranslation;
use crate::changes::{ChangeLog, reported_object};
use crate::journal::{Journal, milliseconds};
use crate::locking::lock;
use crate::traffic_metrics::{Loss, LossScope, TrafficMetrics};

/// The most restarts of proxies that are kept.
const MAX_RESTARTS: usize = 1_000;
/// How often aged traffic is dropped, in milliseconds.
const SWEEP_INTERVAL: u64 = 10 * 1000;
/// The time that a batch of lines may take from Envoy's buffer to the store.
const TRANSIT: Duration = Duration::from_millis(40);
/// The longest time that a query waits for Envoy's buffers. Later entries are left to the next query.
const MAX_FLUSH_WAIT: Duration = Duration::from_millis(800);

/// How long a batch waits for the first translation.
const FIRST_TRANSLATION_WAIT: Duration = Duration::from_secs(20);

/// The most Routes and listeners that are read before their fleet is unlocked for the log's intake.
const READS_PER_LOCK: usize = 32;

/// The store. Clones share their content.
#[derive(Clone, Debug)]
pub struct RequestLog {
    /// Locked only to look up, add or remove fleets, and never together with one of them.
    fleets: Arc<Mutex<Fleets>>,
    latest: LatestTranslation,
    /// The changes of objects, and the clock.
    changes: ChangeLog,
    restarts: Arc<Mutex<Restarts>>,
    /// The requests of live traces, which aren't counted.
    pub own_requests: OwnRequests,
    /// The counts for Prometheus.
    pub metrics: TrafficMetrics,
}

/// By their time on the system clock, and their proxy.
type Restarts = BTreeMap<(u64, String), HistoryEvent>;

type SharedTraffic = Arc<Mutex<FleetTraffic>>;

#[derive(Debug, Default)]
struct Fleets {
    by_ir_key: HashMap<Arc<str>, SharedTraffic>,
    swept: Moment,
}

/// Calls `read` for each listener of a fleet, and for each of its Routes in `scope`. It locks the fleet for a few at a
/// time, so a batch of the log doesn't wait for thousands.
fn read_in_steps(
    traffic: &Mutex<FleetTraffic>,
    scope: &RequestScope,
    mut read: impl FnMut(&mut FleetTraffic, &TrafficKey),
) {
    let keys = lock(traffic).keys(scope.routes.as_ref());
    for (index, step) in keys.chunks(READS_PER_LOCK).enumerate() {
        if index > 0 {
            // The lock isn't fair: a thread that waits for it needs time to take it.
            std::thread::yield_now();
        }
        let mut locked = lock(traffic);
        for key in step {
            read(&mut locked, key);
        }
    }
}

/// A sentence if the log of a fleet in `requests` has been incomplete lately.
pub fn log_gap(requests: &RecentRequests) -> Option<String> {
    let is_incomplete = requests
        .values()
        .any(|rule| rule.sampling > 1 || rule.error_sampling > 1);
    is_incomplete.then(|| {
        "the request log is incomplete, so failures may be missing: an agent replica is overloaded or of an earlier \
         release, or Envoy is older than 1.39"
            .to_owned()
    })
}

impl RequestLog {
    /// An empty store for the Routes of `latest`.
    pub fn new(latest: LatestTranslation, journal: Journal) -> Self {
        Self {
            fleets: Arc::default(),
            latest,
            changes: journal.changes,
            restarts: Arc::default(),
            own_requests: OwnRequests::default(),
            metrics: TrafficMetrics::default(),
        }
    }

    /// The same store, which also counts in `metrics`.
    #[must_use]
    pub fn with_metrics(self, metrics: TrafficMetrics) -> Self {
        Self { metrics, ..self }
    }

    /// Waits until batches can be counted. After a reload, proxies send them before the first translation.
    pub(super) async fn await_translation(&self) {
        if self.latest.borrow().is_none() {
            let mut latest = self.latest.clone();
            // `record` counts a batch as lost if there is still none.
            let _ = tokio::time::timeout(FIRST_TRANSLATION_WAIT, latest.wait_for(Option::is_some)).await;
        }
    }

    /// Counts a batch that arrives from one proxy at `now`. Each entry comes with its start, in nanoseconds on the
    /// proxy's clock. Each stands for `weight` requests or connections.
    pub fn record(&self, node: &NodeIdentity, entries: &[(u64, LogEntry<'_>)], weight: u32, now: Instant) {
        let latest = self.latest.borrow().clone();
        let Some(translated) = latest.filter(|latest| latest.outcome.translation.fleets.contains_key(&node.ir_key))
        else {
            let fleet = LossScope::Fleet(Arc::clone(&node.ir_key));
            self.metrics
                .lock()
                .lose(Loss::UnknownRoute, Some(fleet), entries.len() as u64, now);
            return;
        };
        if entries.is_empty() {
            return;
        }

        let traffic = self.find_or_add_fleet(&node.ir_key);
        let current = self.current(&translated, self.moment(now));
        {
            let mut fleet = lock(&traffic);
            let mut metering = Metering {
                store: &mut self.metrics.lock(),
                ir_key: &node.ir_key,
                now,
            };
            metering.store.silent_fleets.note_entry(&node.ir_key);
            fleet.record(current, &node.id, entries, weight.max(1), &mut metering);
        }

        self.sweep_if_due(&translated, current.now);
    }

    /// Notes that a proxy of the fleet `ir_key` ended `at` this time for `reason`, and was started again. A repeated call
    /// has no effect.
    pub fn record_proxy_restart(&self, ir_key: &Arc<str>, proxy: &str, reason: &str, at: SystemTime) {
        let Some(translated) = self.latest.borrow().clone() else {
            return;
        };
        let fleet = translated.outcome.translation.fleets.get(ir_key);
        let Some(member) = fleet.and_then(|fleet| fleet.gateways.first()) else {
            return;
        };
        let event = HistoryEvent {
            at: milliseconds(at),
            object: reported_object(ObjectKind::Gateway, &member.gateway.key()),
            detail: EventDetail::restart(proxy.to_owned(), reason.to_owned()),
            fleets: vec![Arc::clone(ir_key)],
            routes: None,
        };

        let mut restarts = lock(&self.restarts);
        restarts.entry((event.at, format!("{ir_key} {proxy}"))).or_insert(event);
        if restarts.len() > MAX_RESTARTS {
            restarts.pop_first();
        }
    }

    /// The requests of `scope` that have ended by now. It waits for the entries that proxies still buffer.
    pub async fn read_after_flush(&self, scope: &RequestScope) -> RecentRequests {
        let asked = tokio::time::Instant::now();
        self.flush(scope).await;
        self.read(scope, asked.into_std())
    }

    /// Waits for the entries that the proxies of `scope` still buffer.
    pub async fn flush(&self, scope: &RequestScope) {
        if let Some(delay) = scope.fleets.iter().map(|ir_key| self.buffer_delay(ir_key)).max() {
            tokio::time::sleep(delay.min(MAX_FLUSH_WAIT) + TRANSIT).await;
        }
    }

    /// Notes that a batch of the fleet `ir_key` was refused.
    pub(super) fn record_loss(&self, ir_key: &Arc<str>, now: Instant) {
        let latest = self.latest.borrow().clone();
        if latest.is_some_and(|translated| translated.outcome.translation.fleets.contains_key(ir_key)) {
            lock(&self.find_or_add_fleet(ir_key)).last_loss = Some(self.moment(now));
        }
    }

    /// How long before `now` a batch of the fleets of `scope` was last refused.
    pub fn last_loss(&self, scope: &RequestScope, now: Instant) -> Option<Duration> {
        let fleets = scope.fleets.iter().filter_map(|ir_key| self.find_fleet(ir_key));
        let last = fleets.filter_map(|traffic| lock(&traffic).last_loss).max()?;
        Some(Duration::from_millis(last.age_at(self.moment(now))))
    }

    /// For how long no log entry of any Route has arrived at `now`; `None` if there is none.
    pub fn silence(&self, now: Instant) -> Option<Duration> {
        let all: Vec<SharedTraffic> = lock(&self.fleets).by_ir_key.values().cloned().collect();
        let last = all.iter().filter_map(|traffic| lock(traffic).last_route_entry).max()?;
        Some(Duration::from_millis(last.age_at(self.moment(now))))
    }

    /// The recent requests of the Routes of `scope`, and of all listeners of its fleets, with ages as of `asked`.
    pub fn read(&self, scope: &RequestScope, asked: Instant) -> RecentRequests {
        let mut found = RecentRequests::new();
        let Some(translated) = self.latest.borrow().clone() else {
            return found;
        };
        let current = self.current(&translated, self.moment(asked));
        for traffic in scope.fleets.iter().filter_map(|ir_key| self.find_fleet(ir_key)) {
            read_in_steps(&traffic, scope, |fleet, key| fleet.read(current, key, &mut found));
            lock(&traffic).read_whole_fleet(current.now, &mut found);
        }
        found
    }

    /// This replica's part of the history of `scope` at `now`, when the system clock shows `system_now`.
    pub fn history(&self, scope: &RequestScope, now: Instant, system_now: SystemTime) -> ReplicaHistory {
        let mut rules = Vec::new();
        let latest = self.latest.borrow().clone();
        if let Some(translated) = latest {
            self.sweep_if_due(&translated, self.moment(now));
            let current = self.current(&translated, self.moment(now));
            for traffic in scope.fleets.iter().filter_map(|ir_key| self.find_fleet(ir_key)) {
                read_in_steps(&traffic, scope, |fleet, key| {
                    fleet.read_history(current, key, &mut rules)
                });
            }
        }
        let mut part = ReplicaHistory {
            format: FORMAT,
            silence: self.silence(now),
            started: self.changes.clock.started_at,
            now: self.changes.clock.read(now),
            rules,
            changes: self.changes.read(scope, now),
            ..ReplicaHistory::default()
        };
        // The clocks differ after the system clock was set, or the host was suspended.
        part.align(milliseconds(system_now));

        let hour_ago = part.now.saturating_sub(HISTORY_SECONDS * 1000);
        for restart in lock(&self.restarts).values() {
            if restart.at >= hour_ago && restart.fleets.iter().any(|fleet| scope.fleets.contains(fleet)) {
                part.restarts.push(restart.clone());
            }
        }
        part
    }

    /// `scope`, with the fleets that its deleted Routes had.
    pub fn with_fleets_of_deleted_routes(&self, scope: &RequestScope) -> RequestScope {
        let mut widened = scope.clone();
        let Some(translated) = self.latest.borrow().clone() else {
            return widened;
        };
        for route in scope.routes.iter().flatten().filter_map(|name| RuleId::route(name)) {
            if !translated.outcome.translation.routes.contains_key(&route) {
                widened.fleets.extend(self.changes.last_fleets_of(&route));
            }
        }
        widened
    }

    /// Drops what has aged, and the deleted fleets of which nothing is left. It covers all fleets, since a silent one
    /// sends no batch that could start its own sweep.
    fn sweep_if_due(&self, translated: &PublishedTranslation, now: Moment) {
        let all = {
            let mut fleets = lock(&self.fleets);
            if now <= fleets.swept.plus(SWEEP_INTERVAL) {
                return;
            }
            fleets.swept = now;
            fleets.by_ir_key.clone()
        };
        for (ir_key, traffic) in &all {
            let has_traffic = lock(traffic).sweep(self.current(translated, now));
            if !has_traffic && !translated.outcome.translation.fleets.contains_key(ir_key) {
                lock(&self.fleets).by_ir_key.remove(ir_key);
            }
        }
    }

    fn find_fleet(&self, ir_key: &str) -> Option<SharedTraffic> {
        lock(&self.fleets).by_ir_key.get(ir_key).cloned()
    }

    fn find_or_add_fleet(&self, ir_key: &Arc<str>) -> SharedTraffic {
        let mut fleets = lock(&self.fleets);
        let entry = fleets.by_ir_key.entry(Arc::clone(ir_key));
        Arc::clone(entry.or_insert_with(|| Arc::new(Mutex::new(FleetTraffic::new(Arc::clone(ir_key))))))
    }

    /// The longest time that the proxies of a fleet buffer an entry.
    fn buffer_delay(&self, ir_key: &str) -> Duration {
        if self
            .find_fleet(ir_key)
            .is_some_and(|traffic| lock(&traffic).has_short_log())
        {
            return OTHERS.delay;
        }
        let latest = self.latest.borrow();
        let snapshot = latest
            .as_ref()
            .and_then(|translated| translated.outcome.snapshots.get(ir_key));
        snapshot.map_or(COMPLETE_REQUESTS.delay, |snapshot| flush_interval(&snapshot.table))
    }

    fn current<'t>(&self, translated: &'t PublishedTranslation, now: Moment) -> CurrentTranslation<'t> {
        CurrentTranslation {
            outcome: &translated.outcome,
            published: self.moment(translated.at),
            now,
        }
    }

    fn moment(&self, time: Instant) -> Moment {
        Moment::from_milliseconds(self.changes.clock.read(time))
    }
}

#[cfg(test)]
mod tests {
    use gateway_agent_provider::LoadedObjects;
    use gateway_agent_support::telemetry::trace::SpanScope;
    use gateway_api::config::Config;
    use gateway_evidence::history::{REMOVED_RULES, TrafficHistory};
    use gateway_evidence::requests::{RuleRequests, TrafficHealth};
    use gateway_pipeline as pipeline;
    use gateway_resources::decode;
    use gateway_xds::request_log::RequestLogLine;
    use tokio::sync::watch;

    use super::*;
    use crate::changes::Transition;
    use crate::changes::clock::HistoryClock;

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
    /// When the store starts: a full hour, in milliseconds since 1970.
    const START: u64 = 1_800_000_000_000;
    const FLEET: &str = "shop/edge";
    const OTHER_FLEET: &str = "shop/inner";
    const RULE: &str = "httproute/shop/cart/rule/0";

    /// A store with one rule. All times are seconds since its start.
    struct Fixture {
        log: RequestLog,
        translations: watch::Sender<Option<Arc<PublishedTranslation>>>,
    }

    impl Fixture {
        fn new() -> Self {
            Self::with(MANIFESTS)
        }

        fn with(manifests: &str) -> Self {
            let (translations, latest) = watch::channel(None);
            let journal = Journal::with_changes(ChangeLog::new(HistoryClock {
                started: Instant::now(),
                started_at: START,
            }));
            let fixture = Self {
                log: RequestLog::new(latest, journal),
                translations,
            };
            fixture.publish(manifests, 0);
            fixture
        }

        fn with_other_fleet() -> Self {
            let fixture = Self::new();
            let gateway = "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\n\
                           metadata: {name: inner, namespace: shop}\n\
                           spec: {gatewayClassName: eg, listeners: [{name: web, port: 8081, protocol: HTTP}]}";
            fixture.publish(&format!("{MANIFESTS}---\n{gateway}"), 0);
            fixture
        }

        fn at(&self, second: u64) -> Instant {
            self.log.changes.clock.started + Duration::from_secs(second)
        }

        fn publish(&self, manifests: &str, second: u64) {
            let resources = decode::manifests("test", manifests)
                .objects
                .into_iter()
                .map(|found| found.object)
                .collect();
            let mut cache = pipeline::Cache::default();
            let outcome = Arc::new(pipeline::run(&resources, &Config::default(), &mut cache));
            let loaded = Arc::new(LoadedObjects {
                resources: Arc::new(resources),
                ..LoadedObjects::default()
            });
            if let Some(before) = self.translations.borrow().as_ref() {
                let transition = Transition {
                    before: &before.outcome,
                    after: &outcome,
                    cache: &cache,
                };
                self.log
                    .changes
                    .record(&before.loaded.resources, &loaded, transition, self.at(second));
            }
            let published = PublishedTranslation {
                outcome,
                loaded,
                at: self.at(second),
                trace: SpanScope::default(),
            };
            self.translations.send_replace(Some(Arc::new(published)));
        }

        /// Records `count` requests to which the backend responded with `status`.
        fn record(&self, count: usize, status: u16, second: u64) {
            self.record_in(FLEET, count, status, second);
        }

        fn record_in(&self, fleet: &str, count: usize, status: u16, second: u64) {
            let text = format!("{status} - 0 {RULE}/match/0/* {RULE} 10.0.0.1:80 via_upstream -");
            self.record_line(fleet, &text, count, 1, second);
        }

        /// Records a successful request of a rule to an endpoint.
        fn record_at(&self, rule: usize, endpoint: &str, second: u64) {
            let rule = format!("httproute/shop/cart/rule/{rule}");
            let text = format!("200 - 0 {rule}/match/0/* {rule} {endpoint} via_upstream -");
            self.record_line(FLEET, &text, 1, 1, second);
        }

        fn record_line(&self, fleet: &str, text: &str, count: usize, weight: u32, second: u64) {
            let entry = (
                second * 1_000_000_000,
                LogEntry::Request(RequestLogLine::parse(text).unwrap()),
            );
            let node = NodeIdentity {
                id: "envoy".into(),
                ir_key: fleet.into(),
                envoy: None,
            };
            self.log.record(&node, &vec![entry; count], weight, self.at(second));
        }

        fn read(&self, second: u64) -> RuleRequests {
            of_rule(self.log.read(&scope(), self.at(second)))
        }

        fn part(&self, scope: &RequestScope, second: u64) -> ReplicaHistory {
            self.log.history(scope, self.at(second), system_time(second))
        }

        fn history(&self, second: u64) -> TrafficHistory {
            self.part(&scope(), second).merge(Vec::new())
        }
    }

    fn scope() -> RequestScope {
        RequestScope {
            fleets: [FLEET.into()].into(),
            routes: None,
        }
    }

    fn system_time(second: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_millis(START) + Duration::from_secs(second)
    }

    fn service(name: &str, address: &str) -> String {
        format!(
            "---\napiVersion: v1\nkind: Service\nmetadata: {{name: {name}, namespace: shop}}\n\
             spec: {{ports: [{{name: web, port: 80}}]}}\n\
             ---\napiVersion: discovery.k8s.io/v1\nkind: EndpointSlice\n\
             metadata: {{name: {name}, namespace: shop, labels: {{kubernetes.io/service-name: {name}}}}}\n\
             addressType: IPv4\nendpoints: [{{addresses: [{address}]}}]\nports: [{{name: web, port: 80, protocol: TCP}}]\n"
        )
    }

    /// The manifests with two Services in the rule, the first of which has an endpoint at `address`.
    fn with_services(address: &str) -> String {
        let backends = "rules: [{backendRefs: [{name: v1, port: 80}, {name: v2, port: 80}], ";
        MANIFESTS.replace("rules: [{", backends) + &service("v1", address) + &service("v2", "10.0.1.1")
    }

    /// The index of each rule in `history`, and the number of its requests.
    fn totals(history: &TrafficHistory) -> Vec<(usize, u64)> {
        let mut totals = Vec::new();
        for (id, rule) in &history.rules {
            if let Some((_, index)) = RuleId::parse(&id.rule) {
                let intervals = rule.intervals().into_iter();
                totals.push((index, intervals.map(|interval| interval.counts.total().estimated).sum()));
            }
        }
        totals
    }

    /// Each event as its second, its object, what happened, and how many Routes it concerned.
    fn events(history: &TrafficHistory) -> Vec<String> {
        let describe = |event: &HistoryEvent| {
            let routes = event
                .routes
                .as_ref()
                .map_or("all".to_owned(), |routes| routes.len().to_string());
            format!(
                "{} {} {:?} for {routes}",
                (event.at - START) / 1000,
                event.object,
                event.detail.kind()
            )
        };
        history.events.iter().map(describe).collect()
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
        let health = match requests.outage {
            Some(_) => TrafficHealth::Failing,
            None => TrafficHealth::Fine,
        };
        assert_eq!((requests.total(), requests.health()), (0, health));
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
    fn two_failures_after_a_silence_stay_stray_when_the_history_drops_the_success_before_them() {
        let fixture = Fixture::new();
        fixture.record(1, 200, 1);
        assert_eq!(totals(&fixture.history(1000)), [(0, 1)]);
        fixture.record(2, 500, 1800);
        let requests = fixture.read(4000);
        assert_eq!(totals(&fixture.history(4000)), [(0, 2)]);
        assert_eq!(
            (requests.health(), requests.last_success),
            (TrafficHealth::Fine, Some(4_000_000))
        );
    }

    #[test]
    fn a_change_of_the_route_erases_no_request_and_has_an_age() {
        let fixture = Fixture::new();
        fixture.record(20, 500, 1);
        fixture.publish(&MANIFESTS.replace("/cart", "/basket"), 2);
        let requests = fixture.read(3);
        assert_eq!((requests.failed(), requests.restarted), (20, Some(1000)));
        assert_eq!(totals(&fixture.history(3)), [(0, 20)]);
    }

    #[test]
    fn entries_count_with_their_weight_and_streaks_count_entries() {
        let fixture = Fixture::new();
        let success = format!("200 - 0 {RULE}/match/0/* {RULE} 10.0.0.1:80 via_upstream -");
        fixture.record_line(FLEET, &success, 3, 20, 1);
        let requests = fixture.read(1);
        assert_eq!(
            (requests.succeeded, requests.successes_in_a_row, requests.sampling),
            (60, 3, 20)
        );
        assert_eq!(totals(&fixture.history(1)), [(0, 60)]);
    }

    #[test]
    fn a_sample_or_a_refused_batch_is_a_gap_for_30_seconds_and_only_in_its_fleet() {
        let fixture = Fixture::with_other_fleet();
        let has_gap = |second| log_gap(&fixture.log.read(&scope(), fixture.at(second))).is_some();
        let error = "503 - 0 httproute/shop/busy/rule/0/match/0/* c 10.0.0.2:80 via_upstream -";
        fixture.record_line(FLEET, error, 1, 250, 1);
        assert_eq!([30, 31].map(has_gap), [true, false]);

        fixture.log.record_loss(&OTHER_FLEET.into(), fixture.at(40));
        assert!(!has_gap(41));
        fixture.log.record_loss(&FLEET.into(), fixture.at(50));
        assert_eq!([79, 80].map(has_gap), [true, false]);
    }

    #[test]
    fn mixed_batches_that_arrive_out_of_order_are_counted_for_their_endpoints_and_intervals() {
        let fixture = Fixture::with(&with_services("10.0.0.1"));
        let node = NodeIdentity {
            id: "envoy".into(),
            ir_key: FLEET.into(),
            envoy: None,
        };
        let texts = [(200, "10.0.0.1"), (500, "10.0.1.1")]
            .map(|(status, host)| format!("{status} - 0 {RULE}/match/0/* {RULE} {host}:80 via_upstream -"));
        for _worker in 0..64 {
            let mut entries = Vec::new();
            for second in [3, 4, 4, 5] {
                for text in &texts {
                    entries.push((
                        second * 1_000_000_000,
                        LogEntry::Request(RequestLogLine::parse(text).unwrap()),
                    ));
                }
            }
            fixture.log.record(&node, &entries, 1, fixture.at(5));
        }

        let history = fixture.history(6);
        let (_, rule) = history.rules.iter().find(|(id, _)| &*id.rule == RULE).unwrap();
        let intervals = rule.series().into_iter().flat_map(|series| series.intervals);
        let counts: Vec<_> = intervals
            .map(|interval| (interval.counts.succeeded.estimated, interval.counts.total().estimated))
            .collect();
        assert_eq!(counts, [(192, 192), (64, 64), (0, 192), (0, 64)]);
    }

    #[test]
    fn a_rule_keeps_its_past_when_it_moves_is_removed_and_returns() {
        let with_paths = |paths: &[&str]| {
            let rule = |path| format!("{{matches: [{{path: {{value: {path}}}}}]}}");
            let rules: Vec<String> = paths.iter().map(rule).collect();
            MANIFESTS.replace("{matches: [{path: {value: /cart}}]}", &rules.join(", "))
        };
        let fixture = Fixture::new();
        fixture.record(20, 200, 1);
        fixture.publish(&with_paths(&["/new", "/cart"]), 2);
        fixture.record(3, 404, 4);
        // This request began before the change, when `/cart` had the index 0.
        let slow = format!("200 - 4000 {RULE}/match/0/* {RULE} 10.0.0.1:80 via_upstream -");
        fixture.record_line(FLEET, &slow, 1, 1, 5);
        assert_eq!(totals(&fixture.history(5)), [(0, 3), (1, 21)]);

        fixture.publish(&with_paths(&["/new"]), 6);
        assert_eq!(totals(&fixture.history(7)), [(0, 3), (REMOVED_RULES, 21)]);
        fixture.publish(&with_paths(&["/cart", "/new"]), 8);
        assert_eq!(totals(&fixture.history(9)), [(0, 21), (1, 3)]);
    }

    #[test]
    fn a_deleted_route_keeps_its_history_and_its_event_for_an_hour() {
        let fixture = Fixture::new();
        fixture.record(20, 200, 1);
        let (without_route, _) = MANIFESTS.rsplit_once("---").unwrap();
        fixture.publish(without_route, 2);

        let of_route = RequestScope {
            fleets: [].into(),
            routes: Some(["httproute/shop/cart/".to_owned()].into()),
        };
        let of_route = fixture.log.with_fleets_of_deleted_routes(&of_route);
        let history = fixture.part(&of_route, 3000).merge(Vec::new());
        assert_eq!(totals(&history), [(0, 20)]);
        assert_eq!(events(&history), ["2 HTTPRoute shop/cart Deleted for 1"]);

        let later = fixture.history(3700);
        assert!(later.rules.is_empty() && later.events.is_empty());
    }

    #[test]
    fn a_request_is_counted_for_its_backend_also_after_its_endpoint_is_gone() {
        let fixture = Fixture::with(&with_services("10.0.0.1"));
        fixture.record_at(0, "10.0.1.1:80", 1);
        fixture.publish(&with_services("10.0.0.2"), 2);
        fixture.record_at(0, "10.0.0.1:80", 3);
        fixture.record_at(0, "10.0.0.2:80", 3);

        let history = fixture.history(4);
        let (_, rule) = history.rules.iter().find(|(id, _)| &*id.rule == RULE).unwrap();
        let series = rule.series().into_iter();
        let found: Vec<String> = series
            .map(|series| format!("{} {}", series.backend.unwrap().name, series.endpoint))
            .collect();
        assert_eq!(found, ["v1 10.0.0.1:80", "v1 10.0.0.2:80", "v2 10.0.1.1:80"]);
    }

    #[test]
    fn changes_of_used_objects_are_events_with_the_routes_that_they_concerned() {
        let policy = |timeout: &str| {
            format!(
                "---\napiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\n\
                 metadata: {{name: limits, namespace: shop}}\n\
                 spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: HTTPRoute, name: cart}}], \
                 timeout: {{http: {{requestTimeout: {timeout}}}}}}}\n"
            )
        };
        let fixture = Fixture::with(&with_services("10.0.0.1"));
        fixture.publish(
            &(with_services("10.0.0.1") + &policy("1s") + &service("unused", "10.0.2.1")),
            1,
        );
        fixture.publish(&(with_services("10.0.0.2") + &policy("2s")), 2);
        fixture.publish(&with_services("10.0.0.3"), 3);
        fixture.publish(&with_services("10.0.0.3").replace("8080", "8081"), 4);
        assert_eq!(
            events(&fixture.history(5)),
            [
                "1 BackendTrafficPolicy shop/limits Created { manager: None } for 1",
                r#"2 BackendTrafficPolicy shop/limits Changed { fields: ["spec.timeout.http.requestTimeout"], manager: None } for 1"#,
                "2 Service shop/v1 Endpoints { added: 2, removed: 2 } for 1",
                "3 BackendTrafficPolicy shop/limits Deleted for 1",
                r#"4 Gateway shop/edge Changed { fields: ["spec.listeners[0].port"], manager: None } for all"#,
                r#"4 Gateway shop/edge Drain { listeners: "listener web" } for 1"#,
            ]
        );
    }

    #[test]
    fn replicas_add_their_requests_and_report_each_event_once() {
        let replicas = [Fixture::new(), Fixture::new()];
        for replica in &replicas {
            replica.record(5, 200, 1);
            replica.publish(&MANIFESTS.replace("/cart", "/basket"), 2);
            for _ in 0..2 {
                replica
                    .log
                    .record_proxy_restart(&FLEET.into(), "envoy", "signal 9", system_time(3));
            }
        }
        let sent = serde_json::to_vec(&replicas[1].part(&scope(), 4)).unwrap();
        let merged = replicas[0]
            .part(&scope(), 4)
            .merge(vec![ReplicaHistory::decode(&sent).unwrap()]);
        assert_eq!((totals(&merged), merged.since), (vec![(0, 10)], START));
        assert_eq!(merged.events.len(), 2);
        assert_eq!(merged.events, replicas[1].history(4).events);
    }

    #[test]
    fn more_routes_than_are_read_under_one_lock_are_all_read_once() {
        let (_, route) = MANIFESTS.rsplit_once("---").unwrap();
        let names: Vec<String> = (0..=READS_PER_LOCK).map(|index| format!("cart-{index}")).collect();
        let routes: Vec<String> = names.iter().map(|name| route.replace("cart", name)).collect();
        let fixture = Fixture::with(&format!("{MANIFESTS}---{}", routes.join("---")));
        for name in &names {
            let text = format!("200 - 0 httproute/shop/{name}/rule/0/match/0/* c 10.0.0.1:80 via_upstream -");
            fixture.record_line(FLEET, &text, 1, 1, 1);
        }

        assert_eq!(totals(&fixture.history(2)), vec![(0, 1); names.len()]);
        let recent = fixture.log.read(&scope(), fixture.at(2));
        let rules = recent.keys().filter(|id| RuleId::route(&id.rule).is_some());
        assert_eq!(rules.count(), names.len());
    }

    #[test]
    fn a_part_without_a_fleet_tells_for_how_long_all_routes_have_been_silent() {
        let fixture = Fixture::new();
        let no_fleet = RequestScope {
            fleets: [].into(),
            routes: None,
        };
        let is_silent_at = |second| {
            let part = fixture.part(&no_fleet, second);
            part.has_been_silent_for(Duration::from_mins(1))
        };
        assert!(is_silent_at(1));
        fixture.record(1, 200, 5);
        assert_eq!([64, 65].map(is_silent_at), [false, true]);
    }

    #[test]
    fn the_history_follows_a_step_of_the_system_clock() {
        let fixture = Fixture::new();
        fixture.record(5, 200, 10);
        fixture.publish(&MANIFESTS.replace("/cart", "/basket"), 12);
        let history = fixture
            .log
            .history(&scope(), fixture.at(20), system_time(7220))
            .merge(Vec::new());
        assert_eq!(
            (history.since, history.events[0].at),
            (START + 7_200_000, START + 7_212_000)
        );
        for rule in history.rules.values() {
            assert_eq!(rule.intervals()[0].start, START / 1000 + 7210);
        }
        assert_eq!(totals(&history), [(0, 5)]);
    }

    #[test]
    fn successes_leave_no_outage_after_30_seconds_of_silence() {
        let fixture = Fixture::new();
        fixture.record(20, 200, 1);
        assert_eq!(fixture.read(30).succeeded, 20);
        assert_eq!(past_outage(&fixture.read(31)), None);
    }

    #[test]
    fn a_fleet_is_counted_and_read_while_another_is_locked() {
        let fixture = Fixture::with_other_fleet();
        // This batch also sweeps, so the next one doesn't.
        fixture.record_in(OTHER_FLEET, 1, 200, 1);
        let other = fixture.log.find_fleet(OTHER_FLEET).unwrap();

        let (sender, receiver) = std::sync::mpsc::channel();
        let succeeded = std::thread::scope(|threads| {
            let _locked = lock(&other);
            threads.spawn(|| {
                fixture.record(3, 200, 2);
                sender.send(fixture.read(2).succeeded).unwrap();
            });
            receiver.recv_timeout(Duration::from_secs(30))
        });
        assert_eq!(succeeded, Ok(3));
    }

    #[test]
    fn idle_rules_of_a_silent_fleet_are_dropped_when_another_fleet_sends_a_batch() {
        let fixture = Fixture::with_other_fleet();
        let has_rule = |second| {
            let found = fixture.log.read(&scope(), fixture.at(second));
            found.keys().any(|id| &*id.rule == RULE)
        };
        fixture.record(1, 200, 1);
        assert!(has_rule(700));
        fixture.record_in(OTHER_FLEET, 1, 200, 700);
        assert!(!has_rule(700));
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
