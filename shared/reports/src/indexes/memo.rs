//! Keeps values that are costly to compute, and that many objects need.

use std::any::{Any, TypeId};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::panic::{Location, UnwindSafe};
use std::rc::Rc;

/// The place of a call in the source, and the type of its table.
type TableId = (&'static Location<'static>, TypeId);

/// Computed values. Each call of [`Memo::get`] in the source has its own table, so its keys can't collide with others.
#[derive(Default)]
pub(crate) struct Memo {
    tables: RefCell<BTreeMap<TableId, Box<dyn Any>>>,
}

// A value is stored only when it is complete. `dyn Any` would take this trait from the exported `ExplainContext`.
impl UnwindSafe for Memo {}

impl Memo {
    pub(crate) const fn new() -> Self {
        Self {
            tables: RefCell::new(BTreeMap::new()),
        }
    }

    /// The value that `compute` gave for `key` first. It must depend only on `key` and on the owner of the memo.
    #[track_caller]
    pub(crate) fn get<K, V>(&self, key: &K, compute: impl FnOnce() -> V) -> Rc<V>
    where
        K: Ord + ToOwned + ?Sized,
        K::Owned: Ord + 'static,
        V: 'static,
    {
        let id = (Location::caller(), TypeId::of::<BTreeMap<K::Owned, Rc<V>>>());
        if let Some(table) = self.tables.borrow().get(&id)
            && let Some(table) = table.downcast_ref::<BTreeMap<K::Owned, Rc<V>>>()
            && let Some(known) = table.get(key)
        {
            return Rc::clone(known);
        }

        // No table is borrowed here, because `compute` may need other values.
        let value = Rc::new(compute());
        let mut tables = self.tables.borrow_mut();
        let table = tables
            .entry(id)
            .or_insert_with(|| Box::new(BTreeMap::<K::Owned, Rc<V>>::new()));
        if let Some(table) = table.downcast_mut::<BTreeMap<K::Owned, Rc<V>>>() {
            table.insert(key.to_owned(), Rc::clone(&value));
        }
        value
    }

    /// Like [`Memo::get`], for a value that needs no key.
    #[track_caller]
    pub(crate) fn once<V: 'static>(&self, compute: impl FnOnce() -> V) -> Rc<V> {
        self.get(&(), compute)
    }
}

/// A key for a part of a translation or of the live evidence. Both outlive the context, and never move.
pub(crate) fn address_of<T>(part: &T) -> usize {
    std::ptr::from_ref(part).addr()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn value_is_computed_once_for_each_key() {
        let memo = Memo::new();
        let mut calls = 0;
        for key in ["a", "bb", "a", "bb"] {
            let length = memo.get(key, || {
                calls += 1;
                key.len()
            });
            assert_eq!(*length, key.len());
        }
        assert_eq!(calls, 2);
    }

    #[test]
    fn nested_calls_with_the_same_types_have_separate_values() {
        let memo = Memo::new();
        let outer = memo.once(|| *memo.once(|| 1) + 1);
        let other = memo.once(|| 3);
        assert_eq!((*outer, *other), (2, 3));
    }
}
