//! Keeps an edit that removes objects in one piece. Removals are delayed, so the rest of that edit waits for them.
//! Otherwise a renamed policy would exist under both names for a moment, and the old one would apply to the new routes.

use std::time::Instant;

use super::store::{FileStore, REMOVAL_DELAY};
use crate::LoadedObjects;

/// Decides whether the objects of a scan are published, or still the earlier ones.
#[derive(Debug, Default)]
pub(super) struct WholeEdit {
    published: Option<LoadedObjects>,
    /// The count of edits in `published`.
    edits: u64,
    /// While an edit waits: when it is published at the latest, even if further removals follow.
    deadline: Option<Instant>,
}

impl WholeEdit {
    /// Whether an edit waits.
    pub(super) const fn is_waiting(&self) -> bool {
        self.deadline.is_some()
    }

    /// What to publish for `loaded`, which a scan at `now` has made from `store`. Errors and warnings never wait.
    pub(super) fn publish(&mut self, loaded: LoadedObjects, store: &FileStore, now: Instant) -> LoadedObjects {
        let last_removal = store.last_removal();
        if last_removal == Some(now + REMOVAL_DELAY) && store.edits() != self.edits {
            self.deadline.get_or_insert(now + REMOVAL_DELAY * 2);
        }
        if let Some(earlier) = &self.published
            && self.deadline.is_some_and(|deadline| now < deadline)
            && last_removal.is_some_and(|due| now < due)
        {
            return LoadedObjects {
                errors: loaded.errors,
                warnings: loaded.warnings,
                ..earlier.clone()
            };
        }

        *self = Self {
            published: Some(loaded.clone()),
            edits: store.edits(),
            deadline: None,
        };
        loaded
    }
}
