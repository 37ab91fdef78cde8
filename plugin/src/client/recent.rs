//! Keeps what was read from the API server for a few seconds, so that a command that polls doesn't read it each time.

use std::cell::{Ref, RefCell};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// How long a result is reused.
const REUSE_PERIOD: Duration = Duration::from_secs(10);

/// The latest result `V` of reading some keys `K`.
#[derive(Debug)]
pub(super) struct RecentRead<K, V> {
    covered: RefCell<Option<(Instant, BTreeSet<K>)>>,
    result: RefCell<V>,
}

impl<K, V: Default> Default for RecentRead<K, V> {
    fn default() -> Self {
        Self {
            covered: RefCell::new(None),
            result: RefCell::default(),
        }
    }
}

impl<K: Ord, V> RecentRead<K, V> {
    /// A recent result that covers `keys`. Without keys, `read` isn't called.
    pub(super) fn covering(&self, keys: BTreeSet<K>, read: impl FnOnce(&BTreeSet<K>) -> V) -> Ref<'_, V> {
        let is_covered = match &*self.covered.borrow() {
            Some((at, covered)) => at.elapsed() < REUSE_PERIOD && keys.is_subset(covered),
            None => false,
        };
        if !is_covered && !keys.is_empty() {
            self.result.replace(read(&keys));
            self.covered.replace(Some((Instant::now(), keys)));
        }
        self.latest()
    }

    pub(super) fn latest(&self) -> Ref<'_, V> {
        self.result.borrow()
    }
}
