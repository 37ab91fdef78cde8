//! Chooses the weight of one class of one proxy from its traffic.

use std::time::{Duration, Instant};

use gateway_xds::request_log::SamplingClass;

/// For how many seconds' worth of its budget a complete log may be ahead: 2,000 entries, with the full budget.
const COMPLETE_BURST_SECONDS: f64 = 20.0;
/// The same for a sample.
const SAMPLE_BURST_SECONDS: f64 = 4.0;
/// The part of the budget that a sample gets. An entry costs Envoy the same, and a sample gains little from more.
const SAMPLE_SHARE: f64 = 0.5;
/// The weight is lowered once the traffic would use less than this part of the lower weight's budget.
const STEP_DOWN_SHARE: f64 = 0.7;
/// The time over which that is measured.
const STEP_DOWN_PERIOD: Duration = Duration::from_secs(5);
/// The least time that a burst is taken to have lasted, since Envoy buffers entries for that long.
const SHORTEST_BURST: Duration = Duration::from_millis(200);

/// The requests since a point in time.
#[derive(Clone, Copy, Debug)]
struct Stretch {
    since: Instant,
    requests: f64,
}

impl Stretch {
    const fn new(since: Instant) -> Self {
        Self { since, requests: 0.0 }
    }

    fn seconds(self, now: Instant) -> f64 {
        now.saturating_duration_since(self.since).as_secs_f64()
    }

    fn per_second(self, now: Instant) -> f64 {
        self.requests / self.seconds(now).max(SHORTEST_BURST.as_secs_f64())
    }
}

/// The traffic and the weight of one class. `budget` is always the entries a second of a complete log.
#[derive(Debug)]
pub(super) struct Meter {
    class: SamplingClass,
    weight: u32,
    /// The traffic since the log was last within its budget.
    burst: Stretch,
    /// The traffic since a lower weight was last considered.
    period: Stretch,
}

/// The requests a second that a log with `weight` can take.
fn capacity(weight: u32, budget: f64) -> f64 {
    if weight == 1 {
        budget
    } else {
        budget * SAMPLE_SHARE * f64::from(weight)
    }
}

impl Meter {
    /// A meter for a complete log.
    pub(super) const fn new(class: SamplingClass, now: Instant) -> Self {
        Self {
            class,
            weight: 1,
            burst: Stretch::new(now),
            period: Stretch::new(now),
        }
    }

    pub(super) const fn weight(&self) -> u32 {
        self.weight
    }

    /// Counts `requests`, and raises the weight if they exceed the burst.
    pub(super) fn record(&mut self, requests: u32, budget: f64, now: Instant) {
        if self.excess_seconds(budget, now) <= 0.0 {
            self.burst = Stretch::new(now);
        }
        self.burst.requests += f64::from(requests);
        self.period.requests += f64::from(requests);

        let tolerated = if self.weight == 1 {
            COMPLETE_BURST_SECONDS
        } else {
            SAMPLE_BURST_SECONDS
        };
        if self.excess_seconds(budget, now) > tolerated {
            self.change(self.weight_for(self.burst.per_second(now), budget), now);
        }
    }

    /// Lowers the weight if the traffic has fallen.
    pub(super) fn advance(&mut self, budget: f64, now: Instant) {
        if now < self.period.since + STEP_DOWN_PERIOD {
            return;
        }
        let sufficient = self.weight_for(self.period.per_second(now) / STEP_DOWN_SHARE, budget);
        if sufficient < self.weight {
            self.change(sufficient, now);
        }
        self.period = Stretch::new(now);
    }

    /// For how many seconds' worth of its budget the log is ahead.
    fn excess_seconds(&self, budget: f64, now: Instant) -> f64 {
        self.burst.requests / capacity(self.weight, budget) - self.burst.seconds(now)
    }

    /// The lowest weight that keeps `per_second` requests within the budget, or else the highest.
    fn weight_for(&self, per_second: f64, budget: f64) -> u32 {
        let weights = self.class.weights();
        let sufficient = weights.iter().find(|weight| per_second <= capacity(**weight, budget));
        sufficient.or(weights.last()).copied().unwrap_or(1)
    }

    const fn change(&mut self, weight: u32, now: Instant) {
        self.weight = weight;
        self.burst = Stretch::new(now);
        self.period = Stretch::new(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The weight at the end of each second, for phases of some seconds with some requests a second.
    fn weights(phases: &[(u32, u32)]) -> Vec<u32> {
        let mut now = Instant::now();
        let mut meter = Meter::new(SamplingClass::Success, now);
        let mut weights = Vec::new();
        for &(seconds, per_second) in phases {
            for _ in 0..seconds {
                for _ in 0..5 {
                    now += Duration::from_millis(200);
                    meter.record(per_second / 5, 100.0, now);
                }
                meter.advance(100.0, now);
                weights.push(meter.weight());
            }
        }
        weights
    }

    #[test]
    fn the_log_stays_complete_within_its_budget_and_through_one_burst() {
        assert_eq!(weights(&[(600, 95), (1, 1_900), (600, 50)]), [1; 1_201]);
    }

    #[test]
    fn a_flood_after_a_quiet_hour_gets_its_weight_within_a_second() {
        assert_eq!(weights(&[(3_600, 10), (1, 4_000)]).last(), Some(&250));
    }

    #[test]
    fn steady_traffic_gets_the_lowest_sufficient_weight_and_keeps_it() {
        for (per_second, expected) in [(150, 20), (900, 20), (1_500, 250), (100_000, 250)] {
            let mut seen = weights(&[(600, per_second)]);
            seen.dedup();
            seen.retain(|weight| *weight != 1);
            assert_eq!(seen, [expected], "{per_second}");
        }
    }

    #[test]
    fn a_flood_that_grows_gets_the_next_weight_within_two_seconds() {
        let seen = weights(&[(60, 500), (2, 4_000)]);
        assert_eq!([seen[59], seen[61]], [20, 250]);
    }

    #[test]
    fn the_log_is_complete_within_ten_seconds_after_a_flood() {
        assert_eq!(weights(&[(12, 4_000), (10, 20)]).last(), Some(&1));
    }

    #[test]
    fn traffic_just_below_the_budget_does_not_lower_the_weight() {
        assert_eq!(weights(&[(60, 500), (60, 90)]).last(), Some(&20));
    }
}
