//! A cache that records each result's look-ups, so that a result is recomputed only when one of its inputs changed.

use std::cmp::Ordering;
use std::collections::BTreeSet;
use std::hash::Hash;
use std::sync::Arc;

use gateway_resources::LookupKey;
use rustc_hash::{FxHashMap, FxHashSet};

use super::dependency::Fingerprint;

/// Cached results of type `V`, keyed by `K`.
#[derive(Clone, Debug)]
pub struct Memo<K, V> {
    entries: FxHashMap<Arc<K>, Entry<V>>,
    /// Reverse index from look-ups to the results that made them, so that a change needs no full scan. Stored readers
    /// are always `Some`; `None` is only the lower bound of a range query.
    readers: BTreeSet<(Fingerprint, Option<Reader<K>>)>,
    /// The look-ups for external data rather than for objects, and how many results made each.
    external_reads: FxHashMap<LookupKey, usize>,
}

/// A key of `entries`, compared by pointer: thousands of routes read one Gateway, and comparing their names is slow.
#[derive(Clone, Debug)]
struct Reader<K>(Arc<K>);

impl<K> Ord for Reader<K> {
    fn cmp(&self, other: &Self) -> Ordering {
        Arc::as_ptr(&self.0).cmp(&Arc::as_ptr(&other.0))
    }
}

impl<K> PartialOrd for Reader<K> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<K> PartialEq for Reader<K> {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl<K> Eq for Reader<K> {}

#[derive(Clone, Debug)]
struct Entry<V> {
    value: Arc<V>,
    reads: Box<[Fingerprint]>,
    external_reads: Box<[LookupKey]>,
}

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Self {
            entries: FxHashMap::default(),
            readers: BTreeSet::new(),
            external_reads: FxHashMap::default(),
        }
    }
}

impl<K: Clone + Eq + Hash + Ord, V> Memo<K, V> {
    /// The cached result for `key`.
    pub fn get(&self, key: &K) -> Option<&Arc<V>> {
        self.entries.get(key).map(|entry| &entry.value)
    }

    /// The sorted keys of the results that made any of the `changed` look-ups.
    pub fn readers_of(&self, changed: &FxHashSet<LookupKey>) -> Vec<K> {
        self.readers_of_fingerprints(changed.iter().map(Fingerprint::new))
    }

    /// The sorted keys of the results that have any of the `changed` look-ups or dependencies.
    pub(crate) fn readers_of_fingerprints(&self, changed: impl Iterator<Item = Fingerprint>) -> Vec<K> {
        let mut keys = Vec::new();
        for fingerprint in changed {
            for (read, reader) in self.readers.range((fingerprint, None)..) {
                if *read != fingerprint {
                    break;
                }
                if let Some(Reader(key)) = reader {
                    keys.push(K::clone(key));
                }
            }
        }
        keys.sort_unstable();
        keys.dedup();
        keys
    }

    /// Caches `value` and its look-ups (`reads`), replacing any entry for `key`.
    pub fn put(&mut self, key: K, value: Arc<V>, reads: &[LookupKey]) {
        self.put_with_dependencies(key, value, reads, &[]);
    }

    /// Like [`Memo::put`], for a value that also has narrow `dependencies`.
    pub(crate) fn put_with_dependencies(
        &mut self,
        key: K,
        value: Arc<V>,
        reads: &[LookupKey],
        dependencies: &[Fingerprint],
    ) {
        let external_reads: Box<[LookupKey]> = reads.iter().filter(|read| read.kind.is_external()).cloned().collect();
        let of_lookups = reads.iter().map(Fingerprint::new);
        let reads: Box<[Fingerprint]> = of_lookups.chain(dependencies.iter().copied()).collect();

        // With the same look-ups, the indexes are still correct.
        if let Some(entry) = self.entries.get_mut(&key)
            && entry.reads == reads
            && entry.external_reads == external_reads
        {
            entry.value = value;
            return;
        }

        self.remove(&key);
        let key = Arc::new(key);
        for read in &reads {
            self.readers.insert((*read, Some(Reader(Arc::clone(&key)))));
        }
        for read in &external_reads {
            *self.external_reads.entry(read.clone()).or_default() += 1;
        }
        self.entries.insert(
            key,
            Entry {
                value,
                reads,
                external_reads,
            },
        );
    }

    /// Removes the entry for `key`.
    pub fn remove(&mut self, key: &K) {
        let Some((key, entry)) = self.entries.remove_entry(key) else {
            return;
        };
        for read in entry.reads {
            self.readers.remove(&(read, Some(Reader(Arc::clone(&key)))));
        }
        for read in &entry.external_reads {
            match self.external_reads.get_mut(read) {
                Some(readers) if *readers > 1 => *readers -= 1,
                _ => {
                    self.external_reads.remove(read);
                }
            }
        }
    }

    /// All cached keys, unordered.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.entries.keys().map(AsRef::as_ref)
    }

    /// The look-ups for external data, unordered.
    pub fn external_reads(&self) -> impl Iterator<Item = &LookupKey> {
        self.external_reads.keys()
    }
}

#[cfg(test)]
mod tests {
    use gateway_resources::fetch_requests::Issuer;

    use super::*;

    #[test]
    fn external_lookup_is_tracked_until_its_last_reader_is_removed() {
        let issuer_lookup = [LookupKey::issuer(&Arc::new(Issuer {
            url: "https://a".into(),
            authorities: "".into(),
        }))];
        let changed = issuer_lookup.iter().cloned().collect();
        let mut memo = Memo::default();
        for key in [2, 1, 1] {
            memo.put(key, Arc::new(()), &issuer_lookup);
        }
        assert_eq!(
            (memo.readers_of(&changed), memo.external_reads().count()),
            (vec![1, 2], 1)
        );
        memo.put(1, Arc::new(()), &[]);
        assert_eq!((memo.readers_of(&changed), memo.external_reads().count()), (vec![2], 1));
        memo.remove(&2);
        assert_eq!((memo.readers_of(&changed), memo.external_reads().count()), (vec![], 0));
    }
}
