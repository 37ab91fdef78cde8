//! What a proxy asked for, of one type, on one stream: everything, certain names, or both.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_xds::table::{ResourceType, ResourcesOfType};

use super::names::NameSet;

/// The name that stands for all resources of a type.
pub const WILDCARD: &str = "*";

/// The subscription of one stream to one type.
#[derive(Clone, Debug, Default)]
pub struct Subscription {
    wildcard: bool,
    names: NameSet,
    /// Whether any name, `*` included, was ever given: from then on an empty list subscribes to nothing (SotW).
    ever_named: bool,
}

/// How a subscription changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SubscriptionChange {
    /// Newly subscribed names; in Delta also names that were subscribed again.
    pub added: Vec<Arc<str>>,
    /// Names that were unsubscribed.
    pub removed: Vec<Arc<str>>,
    /// A wildcard subscription began.
    pub wildcard_began: bool,
    /// A wildcard subscription ended.
    pub wildcard_ended: bool,
}

impl Subscription {
    /// Whether the resource `name` is asked for.
    pub fn wants(&self, name: &str) -> bool {
        self.wildcard || self.names.contains(name)
    }

    /// Whether all resources are asked for.
    pub const fn is_wildcard(&self) -> bool {
        self.wildcard
    }

    /// How many resources are asked for by name.
    pub fn name_count(&self) -> usize {
        self.names.len()
    }

    /// Shares the memory of the names with `table`, the latest of this type.
    pub fn rebase(&mut self, table: &ResourcesOfType) {
        if !self.wildcard {
            self.names.rebase(table);
        }
    }

    /// Applies a Delta request. `first` is true for the stream's first request of this type; without names, that is a
    /// wildcard subscription for the types that have the legacy wildcard.
    pub fn change(
        &mut self,
        kind: ResourceType,
        first: bool,
        subscribe: &[String],
        unsubscribe: &[String],
    ) -> SubscriptionChange {
        let was_wildcard = self.wildcard;
        if first && subscribe.is_empty() && kind.is_wildcard_by_default() {
            self.wildcard = true;
        }

        let mut added = Vec::new();
        for name in subscribe {
            if name == WILDCARD {
                self.wildcard = true;
            } else {
                added.push(self.names.insert(name));
            }
        }

        let mut removed = Vec::new();
        for name in unsubscribe {
            if name == WILDCARD {
                self.wildcard = false;
            } else if let Some(name) = self.names.take(name.as_str()) {
                removed.push(name);
            }
        }

        SubscriptionChange {
            added,
            removed,
            wildcard_began: self.wildcard && !was_wildcard,
            wildcard_ended: was_wildcard && !self.wildcard,
        }
    }

    /// A SotW request: `names` is all that is asked for. An empty list means everything for listeners and clusters as
    /// long as the stream never gave a name, and nothing otherwise.
    pub fn replace(&mut self, kind: ResourceType, names: &[String]) -> SubscriptionChange {
        let was_wildcard = self.wildcard;
        self.ever_named |= !names.is_empty();
        self.wildcard = if names.is_empty() {
            kind.is_wildcard_by_default() && !self.ever_named
        } else {
            names.iter().any(|name| name == WILDCARD)
        };

        let wanted: BTreeSet<&str> = names
            .iter()
            .map(String::as_str)
            .filter(|name| *name != WILDCARD)
            .collect();
        let mut removed = Vec::new();
        for name in self.names.iter() {
            if !wanted.contains(&**name) {
                removed.push(Arc::clone(name));
            }
        }
        for name in &removed {
            self.names.take(name);
        }

        let mut added = Vec::new();
        for name in wanted {
            if !self.names.contains(name) {
                added.push(self.names.insert(name));
            }
        }

        SubscriptionChange {
            added,
            removed,
            wildcard_began: self.wildcard && !was_wildcard,
            wildcard_ended: was_wildcard && !self.wildcard,
        }
    }
}
