//! How a listed filter is split, so that the state of one policy doesn't depend on another.

use crate::message::pb::wkt::Any;
use crate::table::slot_plan::PartKey;

/// A filter for some of the routes of a listed filter.
pub(super) struct SplitPart {
    pub(super) config: Any,
    /// What tells it from another part with an equal config.
    pub(super) identity: u64,
    /// Its routes, each with their config for it.
    pub(super) routes: Vec<(PartKey, Any)>,
}

/// What replaces a listed filter.
#[derive(Default)]
pub(super) struct SplitFilter {
    pub(super) parts: Vec<SplitPart>,
    /// Whether some routes still need the listed filter.
    pub(super) needs_whole: bool,
}

impl SplitFilter {
    /// How many slots it takes.
    pub(super) fn len(&self) -> usize {
        self.parts.len() + usize::from(self.needs_whole)
    }
}
