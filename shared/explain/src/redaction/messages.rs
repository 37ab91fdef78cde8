//! Redacts the values that messages quote: in the agent's responses, in conditions, in Events and in logs.

use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::Value;

use super::allowed::{Treatment, is_in, is_kept_header};
use super::placeholders::{Placeholders, is_placeholder, words};
use super::{REDACTED, fields, text};

/// Words of our own that a message may quote although no kept field has them.
const OWN_WORDS: &str = "backend keys match redacted rule";

/// Redacts a response of the agent, or any other JSON with messages in it.
pub fn redact(document: &mut Value, placeholders: &mut Placeholders) {
    redact_embedded_objects(document, placeholders);
    redact_sentences(document, false, placeholders);
}

/// Applies the allow-list to the parts of objects that a response contains.
fn redact_embedded_objects(value: &mut Value, placeholders: &mut Placeholders) {
    match value {
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| redact_embedded_objects(item, placeholders)),
        Value::Object(parts) => {
            // A fix must not write a placeholder, so it is only described.
            for action in ["patch", "create"] {
                let Some(whole) = parts.get(action).filter(|_| parts.contains_key("text")) else {
                    continue;
                };
                let mut redacted = whole.clone();
                fields::redact(&mut redacted, placeholders);
                if redacted != *whole {
                    parts.shift_remove(action);
                }
            }
            for (name, part) in parts {
                match (name.as_str(), part) {
                    ("settings", settings) => fields::redact(settings, placeholders),
                    ("what", Value::String(what)) => *what = redact_route_match(what, placeholders),
                    ("name" | "namespace" | "fleet", Value::String(name)) => placeholders.keep(name),
                    (_, part) => redact_embedded_objects(part, placeholders),
                }
            }
        }
        _ => {}
    }
}

/// Redacts a route match as we print it: `PathPrefix /, header x-key VALUE, query id ~ REGEX`.
fn redact_route_match(what: &str, placeholders: &mut Placeholders) -> String {
    static CONDITION: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r", (header|query|cookie) ([^ ,]+)(?: ~)? ?|, (method) ").ok());
    let Some(condition) = CONDITION.as_ref() else {
        return REDACTED.to_owned();
    };
    let mut values = condition.split(what);
    let mut redacted = values.next().unwrap_or_default().to_owned();
    for (found, value) in condition.captures_iter(what).zip(values) {
        let group = |index| found.get(index).map_or("", |group| group.as_str());
        let is_kept = group(3) == "method" || (group(1) == "header" && is_kept_header(group(2)));
        let treatment = if is_kept {
            Treatment::Kept
        } else {
            Treatment::HeaderValue
        };
        redacted.extend([group(0), &fields::apply_treatment(value, treatment, placeholders)]);
    }
    redacted
}

/// Redacts every string that has a space: the others are names and enum values.
fn redact_sentences(value: &mut Value, is_fix: bool, placeholders: &Placeholders) {
    match value {
        Value::Array(items) => items
            .iter_mut()
            .for_each(|item| redact_sentences(item, is_fix, placeholders)),
        Value::Object(parts) => {
            for (name, part) in parts
                .iter_mut()
                .filter(|(name, _)| !matches!(name.as_str(), "settings" | "what"))
            {
                redact_sentences(part, is_fix || name == "fix", placeholders);
            }
        }
        // A fix quotes what to write, and has the user's values only where `redact_embedded_objects` has seen them.
        Value::String(sentence) if is_fix && sentence.contains(' ') => {
            *sentence = text(&placeholders.replace_in(sentence))
        }
        Value::String(sentence) if sentence.contains(' ') => *sentence = message(sentence, placeholders),
        _ => {}
    }
}

/// `sentence` without redacted values, and without quoted text that no kept field has. The agent may know objects that
/// the bundle lacks, and a log quotes earlier versions of them.
pub fn message(sentence: &str, placeholders: &Placeholders) -> String {
    // In `data.password: must be a string`, no password follows the field name.
    const RULE: &str = ": must ";
    without_quotes(&placeholders.replace_in(sentence), placeholders)
        .split(RULE)
        .map(text)
        .collect::<Vec<_>>()
        .join(RULE)
}

fn without_quotes(sentence: &str, placeholders: &Placeholders) -> String {
    static QUOTED: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r#"(=?)"((?:[^"\\]|\\.)*)"|near '(.*)'"#).ok());
    let Some(quoted) = QUOTED.as_ref() else {
        return REDACTED.to_owned();
    };
    let shown = |quote: &str| {
        let is_known = |(_, word): (usize, &str)| {
            word.parse::<u16>().is_ok() || is_in(OWN_WORDS, word) || placeholders.is_kept(word)
        };
        let is_envoy_name = !quote.contains(' ')
            && ["envoy.", "type.googleapis.com/"]
                .iter()
                .any(|it| quote.starts_with(it));
        let is_public = words(quote).all(|(_, word)| placeholders.is_kept(word));
        match placeholders.lookup(quote) {
            Some(placeholder) if !is_public && !is_placeholder(quote) => placeholder,
            _ if is_envoy_name || words(quote).all(is_known) => quote.to_owned(),
            _ => REDACTED.to_owned(),
        }
    };
    let replaced = quoted.replace_all(sentence, |found: &Captures<'_>| {
        match [1, 2, 3].map(|index| found.get(index).map(|group| group.as_str())) {
            // A field of a log line, `problem="…"`, holds a sentence of its own.
            [Some("="), Some(field), _] => {
                let inner = without_quotes(&field.replace("\\\"", "\""), placeholders);
                format!("=\"{}\"", inner.replace('"', "\\\""))
            }
            [_, Some(quote), _] => format!("\"{}\"", shown(quote)),
            [.., token] => format!("near '{}'", shown(token.unwrap_or_default())),
        }
    });
    replaced.into_owned()
}
