//! Reads untyped documents by JSON pointer, such as `/metadata/name`.

use serde_json::Value;

/// The string at `pointer`, if there is one.
pub fn optional_string_at<'v>(value: &'v Value, pointer: &str) -> Option<&'v str> {
    value.pointer(pointer)?.as_str()
}

/// The string at `pointer`; empty if there is none.
pub fn string_at<'v>(value: &'v Value, pointer: &str) -> &'v str {
    optional_string_at(value, pointer).unwrap_or_default()
}

/// The items of the list at `pointer`; none if there is no list.
pub fn items_at<'v>(value: &'v Value, pointer: &str) -> &'v [Value] {
    match value.pointer(pointer) {
        Some(Value::Array(items)) => items,
        _ => &[],
    }
}

/// The strings in the list at `pointer`.
pub fn strings_at<'v>(value: &'v Value, pointer: &str) -> impl Iterator<Item = &'v str> + use<'v> {
    items_at(value, pointer).iter().filter_map(Value::as_str)
}
