//! The parts of a large resource that one patch operation changes, such as one route of a route configuration. Only
//! these have to be validated afterwards, and restored if the policy fails.

use std::collections::BTreeSet;

use gateway_ir::patch::JsonPatchOp;
use serde_json::{Map, Value};

use crate::table::ResourceType;

/// The most locations of an operation that are followed one by one. Each needs a copy until its policy has applied.
const MAX_POINTERS: usize = 64;

/// A list that can have thousands of messages. Envoy's rules apply to its items, and none to the list as a whole.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LongList {
    pub(super) field: &'static str,
    /// The other name that a patch may use for the field.
    json_name: &'static str,
    item_message: &'static str,
}

impl LongList {
    pub(super) fn items_in<'j>(&self, message: &'j Value) -> &'j [Value] {
        let items = message.get(self.field).and_then(Value::as_array);
        items.map_or(&[], Vec::as_slice)
    }
}

/// The long lists of a resource. Each is a field of the items of the one before it.
pub(super) const fn long_lists(kind: ResourceType) -> &'static [LongList] {
    match kind {
        ResourceType::Route => &[
            LongList {
                field: "virtual_hosts",
                json_name: "virtualHosts",
                item_message: "envoy.config.route.v3.VirtualHost",
            },
            LongList {
                field: "routes",
                json_name: "routes",
                item_message: "envoy.config.route.v3.Route",
            },
        ],
        ResourceType::Listener => &[LongList {
            field: "filter_chains",
            json_name: "filterChains",
            item_message: "envoy.config.listener.v3.FilterChain",
        }],
        ResourceType::Cluster | ResourceType::Endpoints | ResourceType::Secret | ResourceType::Runtime => &[],
    }
}

/// One message in the JSON of a resource.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Part {
    /// The items that lead to it; none for the resource itself.
    items: Vec<(&'static LongList, usize)>,
    scope: Scope,
}

/// What an operation does to a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Scope {
    /// It may change any field.
    AllFields,
    /// It may change any field but this long list.
    FieldsExcept(&'static str),
    /// It inserts the part into its list, which had this length.
    Insertion(usize),
    /// It removes the part from its list, which had this length.
    Removal(usize),
}

/// What an operation does to an item of the outermost long list.
#[derive(Clone, Copy)]
pub(super) enum OuterChange {
    Edit,
    Insertion,
    Removal,
}

/// The parts of `json` that `op` changes at `pointers`; `None` if the whole resource has to be validated.
pub(super) fn changed_parts(
    kind: ResourceType,
    json: &Value,
    op: &JsonPatchOp,
    pointers: &[String],
) -> Option<BTreeSet<Part>> {
    // A move also changes its source.
    if *op == JsonPatchOp::Move || pointers.len() > MAX_POINTERS {
        return None;
    }
    let mut parts = BTreeSet::new();
    for pointer in pointers {
        let part = Part::at(kind, json, op, pointer)?;
        let shifts_items = matches!(part.scope, Scope::Insertion(_) | Scope::Removal(_));
        if shifts_items && pointers.len() > 1 {
            return None;
        }
        parts.insert(part);
    }
    Some(parts)
}

impl Part {
    /// The smallest part that contains the change at `pointer`; `None` if that is the whole resource.
    fn at(kind: ResourceType, json: &Value, op: &JsonPatchOp, pointer: &str) -> Option<Self> {
        let mut steps = pointer.strip_prefix('/')?.split('/').peekable();
        let mut items = Vec::new();
        let mut scope = Scope::AllFields;
        let mut message = json;
        for list in long_lists(kind) {
            let field = steps.next()?;
            if field != list.field {
                let renames_resource = items.is_empty() && field == "name";
                if !renames_resource && field != list.json_name {
                    scope = Scope::FieldsExcept(list.field);
                }
                break;
            }
            let Some(Value::Array(values)) = message.get(list.field) else {
                break;
            };
            let index: usize = match steps.next() {
                None => break,
                Some("-") => values.len(),
                Some(number) => number.parse().ok()?,
            };

            if steps.peek().is_none() {
                if let Some(of_item) = item_scope(op, index, values.len()) {
                    items.push((list, index));
                    scope = of_item;
                }
                break;
            }
            let Some(item) = values.get(index) else { break };
            items.push((list, index));
            message = item;
        }

        if items.is_empty() && scope == Scope::AllFields {
            return None;
        }
        Some(Self { items, scope })
    }

    /// The full name of its message, in a resource of this `kind`.
    pub(super) fn message(&self, kind: ResourceType) -> &'static str {
        match self.items.last() {
            Some((list, _)) => list.item_message,
            None => kind.message(),
        }
    }

    /// The long lists that are in it, in a resource of this `kind`.
    pub(super) fn long_lists(&self, kind: ResourceType) -> &'static [LongList] {
        long_lists(kind).get(self.items.len()..).unwrap_or_default()
    }

    /// The position in the outermost long list of the item that it is or is in, and what happens to that item.
    pub(super) fn outer_change(&self) -> Option<(usize, OuterChange)> {
        let ((_, position), inner_items) = self.items.split_first()?;
        let change = match (self.scope, inner_items) {
            (Scope::Insertion(_), []) => OuterChange::Insertion,
            (Scope::Removal(_), []) => OuterChange::Removal,
            _ => OuterChange::Edit,
        };
        Some((*position, change))
    }

    /// What the paths of its fields begin with, such as `virtual_hosts[3].`.
    pub(super) fn path_prefix(&self) -> String {
        let segments = self
            .items
            .iter()
            .map(|(list, index)| format!("{}[{index}].", list.field));
        segments.collect::<Vec<_>>().concat()
    }

    /// A copy of what the operation has left of it in `json`.
    pub(super) fn result(&self, json: &Value) -> Option<Value> {
        match self.scope {
            Scope::Removal(_) => None,
            Scope::AllFields | Scope::FieldsExcept(_) | Scope::Insertion(_) => self.copy(json),
        }
    }

    /// What [`Self::restore`] needs. It is taken before the operation.
    pub(super) fn original(&self, json: &Value) -> Option<Value> {
        match self.scope {
            Scope::Insertion(_) => None,
            Scope::AllFields | Scope::FieldsExcept(_) | Scope::Removal(_) => self.copy(json),
        }
    }

    fn copy(&self, json: &Value) -> Option<Value> {
        let mut message = json;
        for (list, index) in &self.items {
            message = message.get(list.field)?.get(*index)?;
        }
        let Scope::FieldsExcept(list) = self.scope else {
            return Some(message.clone());
        };
        let mut fields = Map::new();
        for (name, value) in message.as_object()? {
            if name != list {
                fields.insert(name.clone(), value.clone());
            }
        }
        Some(Value::Object(fields))
    }

    /// Puts `content` in the place of a copy.
    pub(super) fn set(&self, json: &mut Value, content: Value) {
        let Some(message) = message_mut(json, &self.items) else {
            return;
        };
        let mut old = std::mem::replace(message, content);
        if let Scope::FieldsExcept(list) = self.scope
            && let Some(items) = old.get_mut(list)
            && let Value::Object(fields) = message
        {
            fields.insert(list.to_owned(), items.take());
        }
    }

    /// Takes back the operation, which may have failed. Later ones must have been taken back.
    pub(super) fn restore(&self, json: &mut Value, original: Option<Value>) {
        match (self.scope, original) {
            (Scope::AllFields | Scope::FieldsExcept(_), Some(original)) => self.set(json, original),
            (Scope::Insertion(old_length), _) => {
                if let Some((items, index)) = self.list_and_index(json)
                    && items.len() > old_length
                {
                    items.remove(index);
                }
            }
            (Scope::Removal(old_length), Some(original)) => {
                if let Some((items, index)) = self.list_and_index(json)
                    && items.len() + 1 == old_length
                {
                    items.insert(index, original);
                }
            }
            (_, None) => {}
        }
    }

    fn list_and_index<'j>(&self, json: &'j mut Value) -> Option<(&'j mut Vec<Value>, usize)> {
        let ((list, index), parents) = self.items.split_last()?;
        let items = message_mut(json, parents)?.get_mut(list.field)?.as_array_mut()?;
        Some((items, *index))
    }
}

/// What `op` does to the item at `index` of a list with this `length`; `None` if it may do more to the list's message.
fn item_scope(op: &JsonPatchOp, index: usize, length: usize) -> Option<Scope> {
    match op {
        JsonPatchOp::Add | JsonPatchOp::Copy if index <= length => Some(Scope::Insertion(length)),
        // An empty list is left out of its message.
        JsonPatchOp::Remove if index < length && length > 1 => Some(Scope::Removal(length)),
        JsonPatchOp::Replace | JsonPatchOp::Test if index < length => Some(Scope::AllFields),
        _ => None,
    }
}

fn message_mut<'j>(json: &'j mut Value, items: &[(&LongList, usize)]) -> Option<&'j mut Value> {
    let mut message = json;
    for (list, index) in items {
        message = message.get_mut(list.field)?.get_mut(*index)?;
    }
    Some(message)
}
