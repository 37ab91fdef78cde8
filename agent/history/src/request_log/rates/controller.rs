//! Decides the weights of each proxy's log, from the entries that this replica receives and the wishes of the others.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_xds::request_log::{LogWeights, SamplingClass};

use super::meter::Meter;

/// The entries a second of one class and proxy that are logged completely.
const BUDGET: f64 = 100.0;
/// The same for all proxies together, so that the agent stays light.
const TOTAL_BUDGET: f64 = 5_000.0;
/// The least budget of a proxy.
const LEAST_BUDGET: f64 = 10.0;
/// How long a proxy without entries counts towards the total.
const IDLE: Duration = Duration::from_secs(30);
/// How long the wish of another replica applies, unless it is repeated.
pub(super) const WISH_LIFETIME: Duration = Duration::from_secs(15);
/// The most proxies that are tracked, whatever names they send.
const MAX_PROXIES: usize = 10_000;
/// A proxy is tracked only if its names are shorter than this, in bytes.
const NAME_LIMIT: usize = 1024;

/// A proxy's IR key and node ID.
pub(super) type ProxyId = (Arc<str>, Arc<str>);

/// The requests or connections that a batch stands for, by class.
pub type ClassCounts = BTreeMap<SamplingClass, u32>;

#[derive(Debug)]
struct ProxyLog {
    meters: BTreeMap<SamplingClass, Meter>,
    last_batch: Instant,
}

impl ProxyLog {
    fn weights(&self) -> LogWeights {
        let mut weights = LogWeights::default();
        for (class, meter) in &self.meters {
            weights.raise(*class, meter.weight());
        }
        weights
    }
}

/// The state machine. It has no IO and no clock.
#[derive(Debug, Default)]
pub(super) struct Controller {
    logs: HashMap<ProxyId, ProxyLog>,
    /// When each weight that another replica wants expires.
    wishes: HashMap<ProxyId, BTreeMap<(SamplingClass, u32), Instant>>,
}

fn has_room<T>(known: &HashMap<ProxyId, T>, proxy: &ProxyId) -> bool {
    let (ir_key, id) = proxy;
    known.contains_key(proxy) || (known.len() < MAX_PROXIES && ir_key.len() + id.len() < NAME_LIMIT)
}

impl Controller {
    /// Counts a batch. Returns whether that changed a weight.
    pub(super) fn record(&mut self, proxy: &ProxyId, counts: &ClassCounts, now: Instant) -> bool {
        if !has_room(&self.logs, proxy) {
            return false;
        }
        let budget = self.budget();
        let log = self.logs.entry(proxy.clone()).or_insert_with(|| ProxyLog {
            meters: BTreeMap::new(),
            last_batch: now,
        });
        log.last_batch = now;

        let mut has_changed = false;
        for (&class, &requests) in counts {
            let meter = log.meters.entry(class).or_insert_with(|| Meter::new(class, now));
            let before = meter.weight();
            meter.record(requests, budget, now);
            has_changed |= meter.weight() != before;
        }
        has_changed
    }

    /// Notes the `weights` that another replica needs.
    pub(super) fn wish(&mut self, proxy: &ProxyId, weights: &LogWeights, now: Instant) {
        if has_room(&self.wishes, proxy) {
            let wishes = self.wishes.entry(proxy.clone()).or_default();
            wishes.extend(weights.sampled().map(|wish| (wish, now + WISH_LIFETIME)));
        }
    }

    /// Lowers the weights of traffic that has fallen, and drops expired wishes and idle proxies.
    pub(super) fn advance(&mut self, now: Instant) {
        let budget = self.budget();
        self.logs.retain(|_, log| now < log.last_batch + IDLE);
        for meter in self.logs.values_mut().flat_map(|log| log.meters.values_mut()) {
            meter.advance(budget, now);
        }

        for wishes in self.wishes.values_mut() {
            wishes.retain(|_, expiry| now < *expiry);
        }
        self.wishes.retain(|_, wishes| !wishes.is_empty());
    }

    /// Whether [`Self::advance`] has nothing to do.
    pub(super) fn is_idle(&self) -> bool {
        self.logs.is_empty() && self.wishes.is_empty()
    }

    /// The weights for a proxy: the highest that any replica needs.
    pub(super) fn weights(&self, proxy: &ProxyId) -> LogWeights {
        let mut weights = self.logs.get(proxy).map(ProxyLog::weights).unwrap_or_default();
        for &(class, weight) in self.wishes.get(proxy).into_iter().flat_map(BTreeMap::keys) {
            weights.raise(class, weight);
        }
        weights
    }

    /// The proxies whose log this replica needs sampled. The wishes of others are left out, or they would never expire.
    pub(super) fn needs(&self) -> BTreeMap<ProxyId, LogWeights> {
        let mut needs = BTreeMap::new();
        for (proxy, log) in &self.logs {
            let weights = log.weights();
            if !weights.is_complete() {
                needs.insert(proxy.clone(), weights);
            }
        }
        needs
    }

    fn budget(&self) -> f64 {
        let proxies = u32::try_from(self.logs.len()).unwrap_or(u32::MAX).max(1);
        (TOTAL_BUDGET / f64::from(proxies)).clamp(LEAST_BUDGET, BUDGET)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy(id: &str) -> ProxyId {
        ("infra/edge".into(), id.into())
    }

    fn flooded(class: SamplingClass) -> LogWeights {
        let mut weights = LogWeights::default();
        weights.raise(class, 250);
        weights
    }

    #[test]
    fn a_flood_thins_out_only_its_own_class_and_proxy() {
        let mut controller = Controller::default();
        let now = Instant::now();
        let flood = [(SamplingClass::ClientError, 3_000), (SamplingClass::Failure, 20)].into();
        assert!(!controller.record(&proxy("quiet"), &[(SamplingClass::ClientError, 20)].into(), now));
        assert!(controller.record(&proxy("busy"), &flood, now));
        assert_eq!(
            controller.needs(),
            [(proxy("busy"), flooded(SamplingClass::ClientError))].into()
        );
    }

    #[test]
    fn a_proxy_that_falls_silent_after_a_flood_is_complete_and_then_forgotten() {
        let mut controller = Controller::default();
        let start = Instant::now();
        controller.record(&proxy("a"), &[(SamplingClass::Success, 3_000)].into(), start);
        controller.advance(start + Duration::from_secs(5));
        assert!(controller.weights(&proxy("a")).is_complete());
        controller.advance(start + IDLE);
        assert!(controller.is_idle());
    }

    #[test]
    fn the_budget_of_a_proxy_shrinks_with_very_many_proxies() {
        let is_sampled_among = |proxies: usize| {
            let mut controller = Controller::default();
            let now = Instant::now();
            for index in 0..proxies {
                controller.record(&proxy(&index.to_string()), &[(SamplingClass::Success, 1)].into(), now);
            }
            controller.record(&proxy("0"), &[(SamplingClass::Success, 1_000)].into(), now)
        };
        assert_eq!([50, 500].map(is_sampled_among), [false, true]);
    }

    #[test]
    fn the_wish_of_another_replica_applies_until_it_expires_and_is_not_passed_on() {
        let mut controller = Controller::default();
        let start = Instant::now();
        controller.wish(&proxy("a"), &flooded(SamplingClass::Success), start);
        controller.advance(start + WISH_LIFETIME / 2);
        assert_eq!(controller.weights(&proxy("a")), flooded(SamplingClass::Success));
        assert_eq!(controller.needs(), BTreeMap::new());

        controller.advance(start + WISH_LIFETIME);
        assert!(controller.weights(&proxy("a")).is_complete() && controller.is_idle());
    }
}
