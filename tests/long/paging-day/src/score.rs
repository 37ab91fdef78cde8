//! The results of a run, and their targets.

use std::fmt;

/// How often something was so.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Ratio {
    hits: u64,
    all: u64,
}

impl Ratio {
    pub(crate) fn add(&mut self, is_hit: bool) {
        self.hits += u64::from(is_hit);
        self.all += 1;
    }

    /// It is false if nothing was counted.
    const fn reaches(self, percent: u64) -> bool {
        self.all > 0 && 100 * self.hits >= percent * self.all
    }
}

impl fmt::Display for Ratio {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} of {}", self.hits, self.all)
    }
}

#[derive(Debug, Default)]
pub(crate) struct Score {
    pub(crate) requests: usize,
    pub(crate) false_pages: u64,
    pub(crate) false_warning_alerts: u64,
    pub(crate) false_queries: Ratio,
    pub(crate) paged_once: Ratio,
    pub(crate) warned: Ratio,
    pub(crate) harmless_passed: Ratio,
    pub(crate) harmful_stopped: Ratio,
    pub(crate) true_counts: Ratio,
}

impl Score {
    pub(crate) const fn meets_targets(&self) -> bool {
        self.false_pages == 0
            && !self.false_queries.reaches(2)
            && self.paged_once.reaches(100)
            && self.harmless_passed.reaches(95)
            && self.harmful_stopped.reaches(100)
            && self.true_counts.reaches(100)
    }
}

impl fmt::Display for Score {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows: [(&str, &dyn fmt::Display); 9] = [
            ("requests", &self.requests),
            ("false pages (target 0)", &self.false_pages),
            ("false alerts of severity warning", &self.false_warning_alerts),
            ("queries with a false warning (under 2 %)", &self.false_queries),
            ("outages that paged exactly once (all)", &self.paged_once),
            ("partial faults with a warning", &self.warned),
            ("harmless changes that passed (95 %)", &self.harmless_passed),
            ("harmful changes that were stopped (all)", &self.harmful_stopped),
            ("Routes counted within 2 % (all)", &self.true_counts),
        ];
        for (name, value) in rows {
            writeln!(formatter, "{name:<44}{value}")?;
        }
        Ok(())
    }
}
