//! The identity of one watch.

use std::sync::Arc;

use gateway_api::kubernetes::metadata::ObjectKey;

/// One watch: the objects of a kind, everywhere or in one namespace.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub(super) struct WatchScope {
    /// Kind, as in a manifest.
    pub(super) kind: &'static str,
    /// For extension servers' kinds: the prefix of their objects' keys.
    pub(super) extension: Option<&'static str>,
    /// The namespace; `None` for all of them.
    pub(super) namespace: Option<Arc<str>>,
}

impl WatchScope {
    /// Whether this watch covers the object `key`, assuming it is of the watch's kind.
    pub(super) fn covers(&self, key: &ObjectKey) -> bool {
        self.namespace
            .as_ref()
            .is_none_or(|namespace| *namespace == key.namespace)
            && self.extension.is_none_or(|prefix| key.name.starts_with(prefix))
    }

    /// The kind's name for messages.
    pub(super) fn name(&self) -> &'static str {
        self.extension.map_or(self.kind, |prefix| prefix.trim_end_matches('/'))
    }
}
