//! The simple values of annotations and manifests.

use std::collections::BTreeMap;

use serde_json::Value;

/// The largest number in a Gateway API duration.
const MAX_DURATION_NUMBER: u32 = 99_999;

/// Parses a boolean as Go does.
pub(crate) fn boolean(text: &str) -> Option<bool> {
    match text {
        "1" | "t" | "T" | "true" | "TRUE" | "True" => Some(true),
        "0" | "f" | "F" | "false" | "FALSE" | "False" => Some(false),
        _ => None,
    }
}

/// The map at `pointer` in `object`, with its numbers and booleans as text. A null removes its key, as in Helm.
pub(crate) fn texts_by_name(object: &Value, pointer: &str) -> BTreeMap<String, String> {
    let mut texts = BTreeMap::new();
    for (name, value) in object.pointer(pointer).and_then(Value::as_object).into_iter().flatten() {
        let text = match value {
            Value::Null => continue,
            Value::String(text) => text.clone(),
            other => other.to_string(),
        };
        texts.insert(name.clone(), text);
    }
    texts
}

/// Whether `name` is one of `names`, which are separated by whitespace.
pub(crate) fn is_one_of(name: &str, names: &str) -> bool {
    names.split_whitespace().any(|listed| listed == name)
}

/// Whether `text` contains one of `parts`, which are separated by whitespace.
pub(crate) fn contains_any(text: &str, parts: &str) -> bool {
    parts.split_whitespace().any(|part| text.contains(part))
}

/// The items of a list with commas.
pub(crate) fn list(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// Whether `name` starts with one of `beginnings`, which are separated by spaces.
pub(crate) fn starts_with_any(name: &str, beginnings: &str) -> bool {
    beginnings.split(' ').any(|beginning| name.starts_with(beginning))
}

/// The text in the first row of `table` that lists a beginning of `name`.
pub(crate) fn look_up_by_beginning(table: &[(&str, &'static str)], name: &str) -> Option<&'static str> {
    let (_, text) = table.iter().find(|(beginnings, _)| starts_with_any(name, beginnings))?;
    Some(*text)
}

/// Whether `name` is a header name that policies accept.
pub(crate) fn is_header_name(name: &str) -> bool {
    (1..=256).contains(&name.len()) && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c))
}

/// Whether Gateway API accepts `value` for a header: printable ASCII, with single spaces between words.
pub(crate) fn is_header_value(value: &str) -> bool {
    let is_word = |word: &str| !word.is_empty() && word.chars().all(|c| c.is_ascii_graphic());
    value.len() <= 4096 && value.split(' ').all(is_word)
}

/// A duration as Gateway API writes it, in the largest unit that fits.
pub(crate) fn duration(seconds: u32) -> String {
    let parts = [(seconds / 3600, 'h'), (seconds / 60 % 60, 'm'), (seconds % 60, 's')];
    let used = parts.into_iter().filter(|(number, _)| *number > 0);
    let text: String = used
        .map(|(number, unit)| format!("{}{unit}", number.min(MAX_DURATION_NUMBER)))
        .collect();
    if text.is_empty() { "0s".to_owned() } else { text }
}
