//! The recent traffic of all fleets. Each fleet has its own lock, so that a busy one doesn't hold up the others.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use gateway_shared::reports::facts::requests::{RecentRequests, RequestScope};
use gateway_shared::xds::request_log::{OTHERS, REQUESTS};

pub use super::fleet_traffic::LogEntry;
use super::fleet_traffic::{FleetTraffic, FleetTranslation, IDLE_RETENTION};
use super::moment::Moment;
use crate::translation::journal::Journal;
use crate::translation::{LatestTranslation, PublishedTranslation};
use crate::xds::node::NodeIdentity;

/// How often idle rules and deleted fleets are dropped, in milliseconds.
const SWEEP_INTERVAL: u64 = 10 * 1000;
/// The time that a batch of lines may take from Envoy's buffer to the store.
const TRANSIT: Duration = Duration::from_millis(40);

/// The store. Clones share their content.
#[derive(Clone, Debug)]
pub struct RequestLog {
    /// Locked only to look up, add or remove fleets, and never together with one of them.
    fleets: Arc<Mutex<Fleets>>,
    latest: LatestTranslation,
    /// The changes that may have caused failures.
    pub journal: Journal,
    started: Instant,
}

type SharedTraffic = Arc<Mutex<FleetTraffic>>;

#[derive(Debug, Default)]
struct Fleets {
    by_ir_key: HashMap<Arc<str>, SharedTraffic>,
    swept: Moment,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl RequestLog {
    /// An empty store for the Routes of `latest`.
    pub fn new(latest: LatestTranslation, journal: Journal) -> Self {
        Self {
            fleets: Arc::default(),
            latest,
            journal,
            started: Instant::now(),
        }
    }

    /// Counts a batch that arrives from one proxy at `now`. Each entry comes with its start, in nanoseconds on the
    /// proxy's clock. Entries of a random sample only show how complete the others are.
    pub fn record(&self, node: &NodeIdentity, entries: &[(u64, LogEntry<'_>)], is_sample: bool, now: Instant) {
        let Some(translated) = self.latest.borrow().clone() else {
            return;
        };
        if entries.is_empty() || !translated.outcome.translation.fleets.contains_key(&node.ir_key) {
            return;
        }

        let now = self.moment(now);
        let current = self.fleet_translation(&translated, &node.ir_key, now);
        let traffic = self.find_or_add_fleet(&node.ir_key);
        lock(&traffic).record(current, &node.id, entries, is_sample);

        self.sweep_if_due(&translated, now);
    }

    /// The requests of `scope` that have ended by now. It waits for the entries that proxies still buffer.
    pub async fn read_after_flush(&self, scope: &RequestScope) -> RecentRequests {
        let started = tokio::time::Instant::now();
        if scope.fleets.is_empty() {
            return RecentRequests::new();
        }
        let delay = if scope.fleets.iter().any(|ir_key| self.has_unlimited_log(ir_key)) {
            OTHERS.delay
        } else {
            REQUESTS.delay
        };
        tokio::time::sleep_until(started + delay + TRANSIT).await;
        self.read(scope, started.into_std(), Instant::now())
    }

    /// The traffic of the Routes of `scope`, and of all listeners of its fleets, as of `asked`. It is read at `now`.
    pub fn read(&self, scope: &RequestScope, asked: Instant, now: Instant) -> RecentRequests {
        let mut found = RecentRequests::new();
        let Some(translated) = self.latest.borrow().clone() else {
            return found;
        };
        for ir_key in &scope.fleets {
            let Some(traffic) = self.find_fleet(ir_key) else {
                continue;
            };
            let current = self.fleet_translation(&translated, ir_key, self.moment(asked));
            lock(&traffic).read(current, scope.routes.as_ref(), self.moment(now), &mut found);
        }
        found
    }

    /// Drops deleted fleets, and what is idle in the others. It covers all fleets, since a silent one sends no batch
    /// that could start its own sweep.
    fn sweep_if_due(&self, translated: &PublishedTranslation, now: Moment) {
        let remaining = {
            let mut fleets = lock(&self.fleets);
            if now <= fleets.swept.plus(SWEEP_INTERVAL) {
                return;
            }
            fleets.swept = now;
            let existing = &translated.outcome.translation.fleets;
            fleets.by_ir_key.retain(|ir_key, _| existing.contains_key(ir_key));
            fleets.by_ir_key.clone()
        };
        for (ir_key, traffic) in &remaining {
            lock(traffic).sweep(self.fleet_translation(translated, ir_key, now));
        }
    }

    fn find_fleet(&self, ir_key: &str) -> Option<SharedTraffic> {
        lock(&self.fleets).by_ir_key.get(ir_key).cloned()
    }

    fn find_or_add_fleet(&self, ir_key: &Arc<str>) -> SharedTraffic {
        let mut fleets = lock(&self.fleets);
        Arc::clone(fleets.by_ir_key.entry(Arc::clone(ir_key)).or_default())
    }

    fn has_unlimited_log(&self, ir_key: &str) -> bool {
        self.find_fleet(ir_key)
            .is_some_and(|traffic| lock(&traffic).has_unlimited_log())
    }

    fn fleet_translation<'t>(
        &self,
        translated: &'t PublishedTranslation,
        ir_key: &'t Arc<str>,
        now: Moment,
    ) -> FleetTranslation<'t> {
        FleetTranslation {
            outcome: &translated.outcome,
            ir_key,
            published: self.moment(translated.at),
            now,
        }
    }

    /// `time` on the store's clock, which leaves room for requests that began before the agent did.
    fn moment(&self, time: Instant) -> Moment {
        let uptime = time.saturating_duration_since(self.started);
        // The conversion fails only after millions of years.
        let uptime = u64::try_from(uptime.as_millis()).unwrap_or_default();
        Moment::from_milliseconds(IDLE_RETENTION + uptime)
    }
}

#[cfg(test)]
mod tests {
    use gateway_shared::config::Config;
    use gateway_shared::pipeline;
    use gateway_shared::reports::facts::requests::{RuleId, RuleRequests, TrafficHealth};
    use gateway_shared::resources::decode;
    use gateway_shared::xds::request_log::RequestLogLine;
    use tokio::sync::watch;

    use super::*;
    use crate::telemetry::trace::Trace;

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
    const OTHER_FLEET: &str = "shop/inner";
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

        fn with_other_fleet() -> Self {
            let fixture = Self::new();
            let gateway = "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\n\
                           metadata: {name: inner, namespace: shop}\n\
                           spec: {gatewayClassName: eg, listeners: [{name: web, port: 8081, protocol: HTTP}]}";
            fixture.publish(&format!("{MANIFESTS}---\n{gateway}"), 0);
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
            self.record_in(FLEET, count, status, second);
        }

        fn record_in(&self, fleet: &str, count: usize, status: u16, second: u64) {
            let text = format!("{status} - 0 {RULE}/match/0/* {RULE} 10.0.0.1:80 via_upstream -");
            let entry = (
                second * 1_000_000_000,
                LogEntry::Request(RequestLogLine::parse(&text).unwrap()),
            );
            let node = NodeIdentity {
                id: "envoy".into(),
                ir_key: fleet.into(),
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
            let found = fixture.log.read(&scope(), fixture.at(second), fixture.at(second));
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
