//! Detects endpoints that are dead although EDS reports them as healthy, from Envoy's per-host counters.
//!
//! Counters have no timestamps. So the previous values are kept, and the change since then decides.

use std::collections::HashMap;
use std::hash::{BuildHasher as _, RandomState};
use std::time::{Duration, Instant};

use gateway_evidence::admin::clusters::EndpointCounters;
use gateway_evidence::live::EndpointFailure;

/// How long previous counters are kept. An endpoint that isn't queried for this long starts over.
const RETENTION: Duration = Duration::from_secs(60 * 60);

/// The maximum number of endpoints kept, over all proxies. Beyond it, the least recently seen are evicted.
const MAX_ENTRIES: usize = 100_000;

/// The previous counters of endpoints.
#[derive(Debug, Default)]
pub(super) struct EndpointHistory {
    hasher: RandomState,
    samples: HashMap<u64, EndpointSample>,
    /// The previous values of other counters.
    pub(super) counters: super::counters::CounterHistory,
}

#[derive(Clone, Copy, Debug)]
struct EndpointSample {
    at: Instant,
    counts: EndpointCounters,
    /// When the current run of connection failures began, and the failure count at that time.
    refusing_since: Option<(Instant, u64)>,
    /// Whether connections have failed, and it is unknown whether the last request came before or after that.
    may_refuse: bool,
    /// The number of failed requests when the last one succeeded, as far as samples show.
    bad_before: u64,
    /// Whether requests both succeeded and failed since the sample before, in unknown order.
    is_mixed: bool,
}

impl EndpointSample {
    /// The sample of an endpoint that has no earlier one.
    const fn first(counts: EndpointCounters, now: Instant) -> Self {
        let bad_before = if counts.good == 0 { 0 } else { counts.bad };
        Self {
            at: now,
            counts,
            refusing_since: None,
            may_refuse: counts.refused > 0 && counts.requests > 0 && counts.open == 0,
            bad_before,
            is_mixed: bad_before > 0,
        }
    }

    /// Whether `counts` continue this sample: it hasn't expired, and Envoy hasn't restarted, which resets its counters.
    fn is_continued_by(&self, counts: EndpointCounters, now: Instant) -> bool {
        self.counts.requests <= counts.requests && self.counts.refused <= counts.refused && self.at + RETENTION > now
    }

    /// The sample that follows this one.
    fn next(&self, counts: EndpointCounters, now: Instant) -> Self {
        let has_new_requests = counts.requests > self.counts.requests;
        let has_new_refusals = counts.refused > self.counts.refused;
        let has_only_new_failures = counts.good == self.counts.good && counts.bad > self.counts.bad;
        let has_no_connection = counts.open == 0;
        let run_start = self.refusing_since.unwrap_or((self.at, self.counts.refused));

        let (refusing_since, may_refuse) = match (has_new_requests, has_new_refusals) {
            (false, false) => (self.refusing_since, self.may_refuse && has_no_connection),
            (false, true) => (Some(run_start), false),
            // Requests on connections that broke, and no new connection after them.
            (true, true) if has_no_connection && has_only_new_failures => (Some(run_start), false),
            // Both successes and failures, in unknown order.
            (true, true) => (None, has_no_connection),
            (true, false) => (None, false),
        };

        let bad_before = if counts.good == self.counts.good {
            self.bad_before
        } else if counts.good == 0 {
            0
        } else {
            counts.bad
        };
        Self {
            at: now,
            counts,
            refusing_since,
            may_refuse,
            bad_before,
            is_mixed: bad_before > self.counts.bad,
        }
    }

    /// How the endpoint fails at the time of this sample, if it does.
    fn failure(&self) -> Option<EndpointFailure> {
        let EndpointCounters {
            refused,
            open: _,
            requests,
            good: _,
            bad,
        } = self.counts;
        if refused > 0 && requests == 0 {
            return Some(EndpointFailure::Refuses {
                attempts: refused,
                seconds: None,
            });
        }
        if let Some((since, refused_before)) = self.refusing_since {
            return Some(EndpointFailure::Refuses {
                attempts: refused.saturating_sub(refused_before),
                seconds: Some(self.at.saturating_duration_since(since).as_secs()),
            });
        }
        if self.may_refuse {
            return Some(EndpointFailure::MayRefuse { attempts: refused });
        }
        if bad > self.bad_before {
            return Some(EndpointFailure::Fails {
                requests: bad - self.bad_before,
            });
        }
        None
    }
}

impl EndpointHistory {
    /// Diagnoses the endpoint `address` of `cluster` from the counters of the proxy `node`.
    pub(super) fn diagnose(
        &mut self,
        (node, cluster, address): (&str, &str, &str),
        counts: EndpointCounters,
        now: Instant,
    ) -> Option<EndpointFailure> {
        let key = self.hasher.hash_one((node, cluster, address));
        let sample = match self.samples.get(&key) {
            Some(earlier) if earlier.is_continued_by(counts, now) => earlier.next(counts, now),
            _ => EndpointSample::first(counts, now),
        };
        self.samples.insert(key, sample);
        sample.failure()
    }

    /// Whether the last sample of an endpoint, given as for [`Self::diagnose`], had new successes and new failures.
    pub(super) fn is_mixed(&self, endpoint: (&str, &str, &str)) -> bool {
        self.samples
            .get(&self.hasher.hash_one(endpoint))
            .is_some_and(|sample| sample.is_mixed)
    }

    /// Evicts expired entries, and the oldest ones over the limit.
    pub(super) fn evict(&mut self, now: Instant) {
        self.samples.retain(|_, sample| sample.at + RETENTION > now);
        if self.samples.len() <= MAX_ENTRIES {
            return;
        }
        let excess = self.samples.len() - MAX_ENTRIES;
        let mut times: Vec<Instant> = self.samples.values().map(|sample| sample.at).collect();
        let (_, &mut newest_evicted, _) = times.select_nth_unstable(excess - 1);
        self.samples.retain(|_, sample| sample.at > newest_evicted);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Endpoint {
        memory: EndpointHistory,
        now: Instant,
    }

    impl Endpoint {
        fn new() -> Self {
            Self {
                memory: EndpointHistory::default(),
                now: Instant::now(),
            }
        }

        /// The diagnosis `seconds` later, for these counts: refused, open, requests, good.
        fn after(&mut self, seconds: u64, [refused, open, requests, good]: [u64; 4]) -> Option<EndpointFailure> {
            self.now += Duration::from_secs(seconds);
            let counts = EndpointCounters {
                refused,
                open,
                requests,
                good,
                bad: requests - good,
            };
            self.memory.diagnose(("proxy", "cart", "10.0.0.1:80"), counts, self.now)
        }
    }

    #[test]
    fn endpoint_with_only_connect_failures_is_refusing() {
        let mut endpoint = Endpoint::new();
        assert_eq!(endpoint.after(0, [0, 0, 0, 0]), None);
        assert_eq!(
            endpoint.after(5, [3, 0, 0, 0]),
            Some(EndpointFailure::Refuses {
                attempts: 3,
                seconds: None
            })
        );
        assert_eq!(endpoint.after(5, [3, 1, 1, 1]), None);
    }

    #[test]
    fn endpoint_is_refusing_since_its_last_healthy_sample() {
        let mut endpoint = Endpoint::new();
        assert_eq!(endpoint.after(0, [1, 2, 50, 50]), None);
        assert_eq!(
            endpoint.after(10, [4, 0, 50, 50]),
            Some(EndpointFailure::Refuses {
                attempts: 3,
                seconds: Some(10)
            })
        );
        assert_eq!(
            endpoint.after(10, [4, 0, 50, 50]),
            Some(EndpointFailure::Refuses {
                attempts: 3,
                seconds: Some(20)
            })
        );
        assert_eq!(
            endpoint.after(10, [5, 0, 50, 50]),
            Some(EndpointFailure::Refuses {
                attempts: 4,
                seconds: Some(30)
            })
        );
        assert_eq!(endpoint.after(10, [5, 0, 51, 51]), None);
    }

    #[test]
    fn mixed_first_sample_is_inconclusive_until_the_next_change() {
        let mut endpoint = Endpoint::new();
        assert_eq!(
            endpoint.after(0, [2, 0, 9, 9]),
            Some(EndpointFailure::MayRefuse { attempts: 2 })
        );
        assert_eq!(
            endpoint.after(1, [2, 0, 9, 9]),
            Some(EndpointFailure::MayRefuse { attempts: 2 })
        );
        assert_eq!(
            endpoint.after(1, [3, 0, 9, 9]),
            Some(EndpointFailure::Refuses {
                attempts: 1,
                seconds: Some(1)
            })
        );
        let mut other = Endpoint::new();
        assert_eq!(
            other.after(0, [2, 0, 9, 9]),
            Some(EndpointFailure::MayRefuse { attempts: 2 })
        );
        assert_eq!(other.after(1, [2, 1, 10, 10]), None);
    }

    #[test]
    fn requests_between_samples_do_not_hide_a_refusing_endpoint() {
        let mut endpoint = Endpoint::new();
        assert_eq!(endpoint.after(0, [0, 1, 9, 9]), None);
        // One more request succeeded before the endpoint failed.
        assert_eq!(
            endpoint.after(5, [2, 0, 10, 10]),
            Some(EndpointFailure::MayRefuse { attempts: 2 })
        );
        assert_eq!(
            endpoint.after(5, [3, 0, 10, 10]),
            Some(EndpointFailure::Refuses {
                attempts: 1,
                seconds: Some(5)
            })
        );
        let mut other = Endpoint::new();
        assert_eq!(other.after(0, [0, 1, 9, 9]), None);
        // The last request was lost with its connection.
        assert_eq!(
            other.after(5, [2, 0, 10, 9]),
            Some(EndpointFailure::Refuses {
                attempts: 2,
                seconds: Some(5)
            })
        );
        assert_eq!(other.after(5, [2, 1, 11, 10]), None);
    }

    #[test]
    fn counter_reset_after_envoy_restart_clears_the_failure() {
        let mut endpoint = Endpoint::new();
        endpoint.after(0, [0, 1, 50, 50]);
        endpoint.after(1, [5, 0, 50, 50]);
        assert_eq!(endpoint.after(1, [0, 1, 3, 3]), None);
    }

    #[test]
    fn endpoint_with_only_failed_requests_is_failing_not_refusing() {
        assert_eq!(
            Endpoint::new().after(0, [0, 1, 12, 0]),
            Some(EndpointFailure::Fails { requests: 12 })
        );
    }

    #[test]
    fn endpoint_history_evicts_excess_and_expired_entries() {
        let mut memory = EndpointHistory::default();
        let now = Instant::now();
        for index in 0..MAX_ENTRIES + 10 {
            let at = now + Duration::from_nanos(u64::try_from(index).unwrap());
            memory.diagnose(("proxy", "cart", &index.to_string()), EndpointCounters::default(), at);
        }
        memory.evict(now);
        assert_eq!(memory.samples.len(), MAX_ENTRIES);
        memory.evict(now + RETENTION * 2);
        assert!(memory.samples.is_empty());
    }
}
