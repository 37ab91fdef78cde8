//! Finds the virtual hosts or filter chains in which a name occurs, so that a patch doesn't read the names of all.

use std::collections::BTreeMap;

use serde_json::Value;

use super::parts::{LongList, OuterChange, Part, long_lists};
use crate::table::ResourceType;

/// For the name of each item of a long list, the positions in the outermost list of the items that have or contain it.
/// They are in ascending order, and include those that had the name before a patch.
pub(super) struct NameIndex(BTreeMap<String, Vec<usize>>);

impl NameIndex {
    /// The index of the `json` of a resource of this `kind`.
    pub(super) fn of(kind: ResourceType, json: &Value) -> Self {
        let mut index = Self(BTreeMap::new());
        if let Some((outermost, inner_lists)) = long_lists(kind).split_first() {
            for (position, item) in outermost.items_in(json).iter().enumerate() {
                index.add(position, item, inner_lists);
            }
        }
        index
    }

    pub(super) fn positions(&self, name: &str) -> &[usize] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }

    /// Follows a change after which `part` of a resource of this `kind` has this `content`, or none.
    pub(super) fn follow(&mut self, kind: ResourceType, part: &Part, content: Option<&Value>) {
        let Some((position, change)) = part.outer_change() else {
            return;
        };
        match change {
            OuterChange::Edit => {}
            OuterChange::Insertion => {
                for later in self.0.values_mut().flatten().filter(|other| **other >= position) {
                    *later += 1;
                }
            }
            OuterChange::Removal => {
                for positions in self.0.values_mut() {
                    positions.retain(|other| *other != position);
                    for later in positions.iter_mut().filter(|other| **other > position) {
                        *later -= 1;
                    }
                }
            }
        }
        if let Some(content) = content {
            self.add(position, content, part.long_lists(kind));
        }
    }

    /// Adds the name of `item`, and those in its `lists`.
    fn add(&mut self, position: usize, item: &Value, lists: &[LongList]) {
        if let Some(name) = item.get("name").and_then(Value::as_str) {
            let positions = self.0.entry(name.to_owned()).or_default();
            if let Err(at) = positions.binary_search(&position) {
                positions.insert(at, position);
            }
        }
        if let Some((list, inner_lists)) = lists.split_first() {
            for inner in list.items_in(item) {
                self.add(position, inner, inner_lists);
            }
        }
    }
}
