//! Finds the fields of an object's `spec` that a NACK message may be about.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::nack::mentions_name;

/// Shorter values match too many messages to prove anything.
const MIN_EVIDENCE_LENGTH: usize = 2;

/// The paths of the fields that `error` may be about, the most likely first.
pub fn likely(spec: &Value, error: &str) -> Vec<String> {
    let mut quotes = quoted(spec, error);
    quotes.sort_by_key(|(length, _)| *length);
    let mut paths: Vec<String> = quotes.into_iter().rev().map(|(_, path)| path).collect();
    for (word, path) in by_word(spec, error) {
        if looks_user_defined(&word) {
            paths.push(path);
        }
    }
    paths.extend(named_patch(spec, error));
    paths
}

/// The length and the path of each value that occurs in `error` as a whole.
pub fn quoted(spec: &Value, error: &str) -> Vec<(usize, String)> {
    let mut found = Vec::new();
    for (path, text) in texts(spec) {
        if text.len() >= MIN_EVIDENCE_LENGTH && contains_word(error, text) {
            found.push((text.len(), path));
        }
    }
    found
}

/// The words of `error` that occur in `spec`, each with the path of the first field that contains it.
pub fn by_word(spec: &Value, error: &str) -> BTreeMap<String, String> {
    let error_words: BTreeSet<&str> = words(error).collect();
    let mut found = BTreeMap::new();
    for (path, text) in texts(spec) {
        for word in words(text).filter(|word| error_words.contains(word)) {
            found.entry(word.to_owned()).or_insert_with(|| path.clone());
        }
    }
    found
}

/// The path of the first JSON patch for a resource that `error` names.
pub fn named_patch(spec: &Value, error: &str) -> Option<String> {
    let is_named = |patch: &Value| {
        let target = patch.get("name").and_then(Value::as_str);
        target.is_some_and(|name| mentions_name(error, name))
    };
    let index = spec.get("jsonPatches")?.as_array()?.iter().position(is_named)?;
    Some(format!("spec.jsonPatches[{index}]"))
}

/// The strings that Envoy may get, with their paths: those of the whole `spec`, or those that its JSON patches insert.
fn texts(spec: &Value) -> Vec<(String, &str)> {
    let mut found = Vec::new();
    let Some(patches) = spec.get("jsonPatches").and_then(Value::as_array) else {
        add_texts(spec, "spec".to_owned(), &mut found);
        return found;
    };
    for (index, patch) in patches.iter().enumerate() {
        if let Some(value) = patch.pointer("/operation/value") {
            add_texts(value, format!("spec.jsonPatches[{index}].operation.value"), &mut found);
        }
    }
    found
}

fn add_texts<'v>(value: &'v Value, path: String, found: &mut Vec<(String, &'v str)>) {
    match value {
        Value::String(text) => found.push((path, text)),
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                add_texts(item, format!("{path}[{index}]"), found);
            }
        }
        Value::Object(fields) => {
            for (name, item) in fields.iter().filter(|(name, _)| holds_user_text(name)) {
                add_texts(item, format!("{path}.{name}"), found);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}

/// The words of a text that are long enough to be significant.
fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_' && c != '-')
        .filter(|word| word.len() > MIN_EVIDENCE_LENGTH)
}

/// Whether a word looks user-defined rather than like Envoy's own wording: it has a digit, underscore or capital after
/// its first character.
pub fn looks_user_defined(word: &str) -> bool {
    word.chars()
        .skip(1)
        .any(|c| c.is_uppercase() || c.is_ascii_digit() || c == '_')
}

/// Whether a field holds user-defined text that can appear in Envoy's errors.
fn holds_user_text(field: &str) -> bool {
    const OTHERS: [&str; 10] = [
        "parentRefs",
        "targetRef",
        "targetRefs",
        "targetSelectors",
        "kind",
        "group",
        "type",
        "method",
        "sectionName",
        "namespace",
    ];
    !OTHERS.contains(&field)
}

/// Whether `text` occurs in `error` on word boundaries.
fn contains_word(error: &str, text: &str) -> bool {
    let is_word_character = |character: char| character.is_alphanumeric() || character == '-' || character == '_';
    for (start, _) in error.match_indices(text) {
        let before = error.get(..start).unwrap_or_default();
        let after = error.get(start + text.len()..).unwrap_or_default();
        let continues_a_word = text.starts_with(char::is_alphanumeric) && before.ends_with(is_word_character);
        let is_continued = text.ends_with(char::is_alphanumeric) && after.starts_with(is_word_character);
        if !continues_a_word && !is_continued {
            return true;
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_with_the_longest_value_in_the_nack_is_blamed() {
        let spec = serde_json::json!({
            "parentRefs": [{"name": "a("}],
            "rules": [
                {"matches": [{"path": {"type": "PathPrefix", "value": "/"}}]},
                {"matches": [{"path": {"type": "RegularExpression", "value": "a("}}]},
            ],
        });
        assert_eq!(
            likely(&spec, "missing closing ): a("),
            ["spec.rules[1].matches[0].path.value"]
        );
        assert_eq!(likely(&spec, "Only unique names are supported"), [""; 0]);
    }

    #[test]
    fn words_of_a_nack_are_located_in_the_spec_and_user_defined_ones_marked() {
        let error = "Not supported field in StreamInfo: NOSUCH";
        let spec =
            serde_json::json!({"type": "NOSUCH", "accessLog": [{"format": "a field"}, {"format": "%NOSUCH(x)%"}]});
        let found = by_word(&spec, error);
        let found: Vec<_> = found
            .iter()
            .map(|(word, path)| (word.as_str(), path.as_str(), looks_user_defined(word)))
            .collect();
        assert_eq!(
            found,
            [
                ("NOSUCH", "spec.accessLog[1].format", true),
                ("field", "spec.accessLog[0].format", false)
            ]
        );
    }

    #[test]
    fn value_matches_a_nack_only_on_word_boundaries() {
        assert!(contains_word("invalid domain shop.example.com", "shop.example.com"));
        assert!(!contains_word("invalid domain workshop", "shop"));
        assert!(!contains_word("cluster cart-v2 is unknown", "cart"));
    }
}
