//! Seeds, and repeatable choices.

use std::env::VarError;
use std::ops::Range;

use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(super) struct Random(u64);

impl Random {
    pub(super) const fn new(seed: u64) -> Self {
        Self(seed)
    }

    pub(super) fn below(&mut self, limit: usize) -> usize {
        self.0 = xxh3_64_with_seed(b"next", self.0);
        (self.0 >> 32) as usize % limit
    }

    pub(super) fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())]
    }
}

/// As many seeds as the environment `variable` says, from `FIRST_SEED` on.
pub(super) fn seeds(variable: &str, default_count: u64) -> Range<u64> {
    let first = number("FIRST_SEED", 0);
    let count = number(variable, default_count);
    assert!(count > 0, "{variable} must be at least 1");
    first..first + count
}

fn number(variable: &str, default: u64) -> u64 {
    match std::env::var(variable) {
        Err(VarError::NotPresent) => default,
        text => text
            .unwrap()
            .parse()
            .unwrap_or_else(|error| panic!("{variable}: {error}")),
    }
}
