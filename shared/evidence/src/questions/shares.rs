//! Shares of requests, the tests for whether they differ by more than chance, and the words for them.

use crate::history::SampledCount;

/// The share of requests, in percent, that is nearly all of them.
pub const NEARLY_ALL_PERCENT: u64 = 80;

/// The share of requests, in percent, that is more than a few.
pub const NOTABLE_PERCENT: u64 = 2;

/// A run of this many equal results is more than one client that repeats one request.
pub(crate) const LONG_RUN: u64 = 20;

/// The chance below which a run of equal results is no accident.
pub(crate) const UNLIKELY: f64 = 0.001;

/// Whether `part` is at least `percent` of `whole`.
pub const fn is_at_least_percent(part: u64, whole: u64, percent: u64) -> bool {
    part.saturating_mul(100) >= whole.saturating_mul(percent)
}

/// The chance of a `run` of equal results, after `alike` such results and `others` of the opposite kind. It uses
/// Laplace's rule of succession.
pub(crate) fn chance_of_run(run: u64, alike: u64, others: u64) -> f64 {
    let chance_of_one = (alike as f64 + 1.0) / (alike as f64 + others as f64 + 2.0);
    chance_of_one.powf(run as f64)
}

/// How surprising `seen` events are if `expected` were, as the log-likelihood ratio of a Poisson distribution.
pub(super) fn surprise(seen: f64, expected: f64) -> f64 {
    if seen <= 0.0 {
        return expected;
    }
    seen * (seen / expected).ln() - seen + expected
}

/// An upper bound of the chance of `seen` or more events if `expected` were, in a Poisson distribution.
pub(super) fn chance_of_at_least(seen: u64, expected: f64) -> f64 {
    let seen = seen as f64;
    if seen <= expected {
        return 1.0;
    }
    // Stirling's formula gives the first term, and a geometric series bounds the others.
    let first = (-surprise(seen, expected)).exp() / (std::f64::consts::TAU * seen).sqrt();
    first / (1.0 - expected / (seen + 1.0))
}

/// How many requests each entry of `count` stands for.
fn weight(count: SampledCount) -> f64 {
    (count.estimated as f64 / count.logged.max(1) as f64).max(1.0)
}

/// Some requests, divided into those that a question is about and the rest.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Share {
    pub(super) part: SampledCount,
    pub(super) rest: SampledCount,
}

impl Share {
    pub(super) const fn add(&mut self, other: Self) {
        self.part.add(other.part);
        self.rest.add(other.rest);
    }

    /// It without `other`, which is among its requests.
    pub(super) const fn without(self, other: Self) -> Self {
        const fn subtract(all: SampledCount, some: SampledCount) -> SampledCount {
            SampledCount {
                estimated: all.estimated.saturating_sub(some.estimated),
                logged: all.logged.saturating_sub(some.logged),
            }
        }
        Self {
            part: subtract(self.part, other.part),
            rest: subtract(self.rest, other.rest),
        }
    }

    pub(super) const fn total(self) -> u64 {
        self.part.estimated.saturating_add(self.rest.estimated)
    }

    pub(super) const fn logged(self) -> u64 {
        self.part.logged.saturating_add(self.rest.logged)
    }

    pub(super) fn fraction(self) -> f64 {
        self.part.estimated as f64 / self.total().max(1) as f64
    }

    /// The part divided by the rest. Half a request on each side keeps it finite.
    pub(super) fn odds(self) -> f64 {
        (self.part.estimated as f64 + 0.5) / (self.rest.estimated as f64 + 0.5)
    }

    /// The log-likelihood of its requests at its own fraction.
    fn log_likelihood(self) -> f64 {
        let term = |count: u64| match count {
            0 => 0.0,
            _ => count as f64 * (count as f64 / self.total() as f64).ln(),
        };
        term(self.part.estimated) + term(self.rest.estimated)
    }

    /// The evidence that its fraction is above that of `lower`, as a log-likelihood ratio. Chance gives 7 once in
    /// 10,000 times.
    pub(super) fn evidence_above(self, lower: Self) -> f64 {
        if lower.total() == 0 || self.fraction() <= lower.fraction() {
            return 0.0;
        }
        let mut both = self;
        both.add(lower);
        let as_if_complete = self.log_likelihood() + lower.log_likelihood() - both.log_likelihood();

        // A sample multiplies the variance. The weight of the rarer side matters more.
        let part_weight = weight(self.part).max(weight(lower.part));
        let rest_weight = weight(self.rest).max(weight(lower.rest));
        as_if_complete / (part_weight * (1.0 - both.fraction()) + rest_weight * both.fraction())
    }
}

/// `part` of `whole`: `none`, `1.3 %`, `48 %` or `all`.
pub fn describe_percent(part: u64, whole: u64) -> String {
    let percent = 100.0 * part as f64 / whole.max(1) as f64;
    if part == 0 {
        "none".to_owned()
    } else if part >= whole {
        "all".to_owned()
    } else if percent < 9.95 {
        format!("{:.1} %", percent.max(0.1))
    } else {
        format!("{:.0} %", percent.min(99.0))
    }
}

/// `< 1 ms`, `12 ms` or `4.1 s`, rounded down.
pub fn describe_milliseconds(milliseconds: u64) -> String {
    match milliseconds {
        0 => "< 1 ms".to_owned(),
        1..1000 => format!("{milliseconds} ms"),
        _ => format!("{}.{} s", milliseconds / 1000, milliseconds % 1000 / 100),
    }
}

/// `12 a second` or `3 a minute`.
pub fn describe_rate(per_second: f64) -> String {
    if per_second >= 0.95 {
        format!("{per_second:.0} a second")
    } else {
        format!("{:.0} a minute", (per_second * 60.0).max(1.0))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn share(part: u64, rest: u64, rest_weight: u64) -> Share {
        Share {
            part: SampledCount {
                estimated: part,
                logged: part,
            },
            rest: SampledCount {
                estimated: rest,
                logged: rest / rest_weight,
            },
        }
    }

    #[test]
    fn the_chance_of_many_events_is_close_to_the_exact_poisson_tail() {
        for (seen, expected, exact) in [(3, 0.3, 0.003_599), (4, 1.0, 0.018_99), (20, 10.0, 0.003_454)] {
            let ratio = chance_of_at_least(seen, expected) / exact;
            assert!((1.0..1.1).contains(&ratio), "{seen} for {expected}: {ratio}");
        }
    }

    #[test]
    fn a_few_weighted_entries_are_little_evidence_of_a_higher_share() {
        assert!(share(250, 250, 1).evidence_above(share(50, 750, 1)) > 100.0);
        assert!(share(250, 250, 250).evidence_above(share(50, 750, 250)) < 3.0);
    }
}
