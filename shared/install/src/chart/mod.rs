//! The values that have the keys of Envoy Gateway's Helm chart. They stay JSON, because they merge as Helm merges them:
//! maps key by key, and null removes a default.

pub mod keys;

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// The values of a file that aren't the agent's own keys, as written.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ChartValues(pub(crate) Map<String, Value>);

impl ChartValues {
    /// The value at a dotted path, which may be null.
    pub fn get(&self, path: &str) -> Option<&Value> {
        let mut names = path.split('.');
        let first = self.0.get(names.next()?)?;
        names.try_fold(first, |value, name| value.get(name))
    }

    /// The string at a dotted path, unless it is empty.
    pub fn non_empty_string(&self, path: &str) -> Option<&str> {
        self.get(path)?.as_str().filter(|text| !text.is_empty())
    }

    /// The boolean at a dotted path.
    pub fn flag(&self, path: &str) -> Option<bool> {
        self.get(path)?.as_bool()
    }

    /// The first value at one of these paths that isn't empty; else null.
    pub(crate) fn first_non_empty(&self, paths: &[&str]) -> Value {
        paths
            .iter()
            .filter_map(|path| self.get(path))
            .find(|value| !is_empty(value))
            .cloned()
            .unwrap_or_default()
    }

    /// Merges `over` into these values. Nulls are kept, because they apply to the defaults.
    pub(crate) fn overlay(&mut self, over: &Value) {
        merge_keeping_nulls(&mut self.0, over);
    }

    /// These values without the transient keys, and without sections that are empty.
    pub(crate) fn without_transient_keys(&self) -> Self {
        let mut kept = Self::default();
        for (path, key) in keys::KEYS.iter() {
            if !key.transient
                && let Some(value) = self.get(path)
            {
                kept.overlay(&nested(path, value.clone()));
            }
        }
        kept
    }
}

/// Merges the map `over` into `below`. Maps are merged key by key, and any other value replaces the one below.
fn merge_keeping_nulls(below: &mut Map<String, Value>, over: &Value) {
    let Some(over) = over.as_object() else { return };
    for (name, value) in over {
        if value.is_object()
            && let Some(Value::Object(inner)) = below.get_mut(name)
        {
            merge_keeping_nulls(inner, value);
        } else {
            below.insert(name.clone(), value.clone());
        }
    }
}

/// The values of the chart's keys, merged with their defaults and with the agent's own keys.
pub(crate) struct ResolvedValues(Value);

impl ResolvedValues {
    /// Resolves `chart`. `own_keys` is a document with the agent's own keys.
    pub(crate) fn new(chart: &ChartValues, own_keys: &Value) -> Self {
        let mut resolved = json!({});
        for (path, key) in keys::KEYS.iter() {
            put(&mut resolved, path, key.default.clone());
            if let Some(value) = chart.get(path) {
                put(&mut resolved, path, value.clone());
            }
        }

        for (name, key) in keys::KEYS.iter() {
            if let Some(value) = own_keys.get(name)
                && !is_empty(value)
            {
                for path in &key.sets {
                    put(&mut resolved, path, value.clone());
                }
            }
        }
        Self(resolved)
    }

    /// The value of a key or section; null if it has none.
    pub(crate) fn get(&self, path: &str) -> Value {
        find(&self.0, path).cloned().unwrap_or_default()
    }

    /// The items of a list.
    pub(crate) fn list(&self, path: &str) -> Vec<Value> {
        find(&self.0, path)
            .and_then(Value::as_array)
            .cloned()
            .unwrap_or_default()
    }

    /// Copies the keys `names` of a section into `object`, unless they are empty.
    pub(crate) fn copy(&self, section: &str, names: &[&str], object: &mut Value) {
        for name in names {
            put_unless_empty(object, name, self.get(&format!("{section}.{name}")));
        }
    }
}

/// Whether a Helm template treats the value as unset.
pub(crate) fn is_empty(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(flag) => !flag,
        Value::Number(number) => number.as_u64() == Some(0),
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(fields) => fields.is_empty(),
    }
}

/// The value at a dotted path.
pub(crate) fn find<'a>(document: &'a Value, path: &str) -> Option<&'a Value> {
    path.split('.').try_fold(document, |value, name| value.get(name))
}

/// A document that has only `value`, at a dotted path.
pub(crate) fn nested(path: &str, value: Value) -> Value {
    path.rsplit('.').fold(value, |value, name| json!({ name: value }))
}

/// Merges `value` into the document at a dotted path. Null removes the field.
pub(crate) fn put(document: &mut Value, path: &str, value: Value) {
    json_patch::merge(document, &nested(path, value));
}

/// Like [`put`], but does nothing if `value` is empty.
pub(crate) fn put_unless_empty(document: &mut Value, path: &str, value: Value) {
    if !is_empty(&value) {
        put(document, path, value);
    }
}

/// The maps as one. A later map takes precedence.
pub(crate) fn union<const N: usize>(maps: [Value; N]) -> Value {
    let mut union = json!({});
    for map in maps.iter().filter(|map| map.is_object()) {
        json_patch::merge(&mut union, map);
    }
    union
}
