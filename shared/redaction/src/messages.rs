//! Redacts the values that messages quote: in the agent's responses, in conditions, in Events and in logs.

use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::{Map, Value};

use crate::allowed::{Treatment, is_in, is_kept_header};
use crate::placeholders::{Placeholders, is_placeholder, words};
use crate::{REDACTED, fields, redact_text};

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
        Value::Array(items) => {
            for item in items {
                redact_embedded_objects(item, placeholders);
            }
        }
        Value::Object(parts) => {
            let is_fix = parts.contains_key("text");
            if is_fix {
                remove_sensitive_actions(parts, placeholders);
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

/// Removes the actions of `fix` that have a value to redact. A fix must not write a placeholder, so only its text stays.
fn remove_sensitive_actions(fix: &mut Map<String, Value>, placeholders: &mut Placeholders) {
    for name in ["patch", "create"] {
        let Some(action) = fix.get(name) else { continue };
        let mut redacted = action.clone();
        fields::redact(&mut redacted, placeholders);
        if redacted != *action {
            fix.shift_remove(name);
        }
    }
}

/// Redacts a route match as we print it: `PathPrefix /, header x-key VALUE, query id ~ REGEX`.
fn redact_route_match(what: &str, placeholders: &mut Placeholders) -> String {
    static CONDITION_START: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r", (header|query|cookie) ([^ ,]+)(?: ~)? ?|, (method) ").ok());
    let Some(condition_start) = CONDITION_START.as_ref() else {
        return REDACTED.to_owned();
    };

    // The text before the first condition is the path. Each later piece is the value of one condition.
    let mut pieces = condition_start.split(what);
    let mut redacted = pieces.next().unwrap_or_default().to_owned();
    for (start, value) in condition_start.captures_iter(what).zip(pieces) {
        let group = |index| start.get(index).map_or("", |group| group.as_str());
        let is_method = group(3) == "method";
        let is_harmless_header = group(1) == "header" && is_kept_header(group(2));
        let treatment = if is_method || is_harmless_header {
            Treatment::Kept
        } else {
            Treatment::HeaderValue
        };
        redacted.push_str(group(0));
        redacted.push_str(&fields::apply_treatment(value, treatment, placeholders));
    }
    redacted
}

/// Redacts every string that has a space: the others are names and enum values.
fn redact_sentences(value: &mut Value, is_fix: bool, placeholders: &Placeholders) {
    match value {
        Value::Array(items) => {
            for item in items {
                redact_sentences(item, is_fix, placeholders);
            }
        }
        Value::Object(parts) => {
            for (name, part) in parts {
                let is_already_redacted = matches!(name.as_str(), "settings" | "what");
                if !is_already_redacted {
                    redact_sentences(part, is_fix || name == "fix", placeholders);
                }
            }
        }
        // A fix quotes what to write, and has the user's values only where `redact_embedded_objects` has seen them.
        Value::String(sentence) if is_fix && sentence.contains(' ') => {
            *sentence = redact_text(&placeholders.replace_in(sentence));
        }
        Value::String(sentence) if sentence.contains(' ') => *sentence = message(sentence, placeholders),
        _ => {}
    }
}

/// `sentence` without redacted values, and without quoted text that no kept field has. The agent may know objects that
/// the bundle lacks, and a log quotes earlier versions of them.
pub fn message(sentence: &str, placeholders: &Placeholders) -> String {
    const RULE: &str = ": must ";

    let sentence = without_quotes(&placeholders.replace_in(sentence), placeholders);
    // The parts are redacted separately: in `data.password: must be a string`, no password follows the field name.
    let parts: Vec<String> = sentence.split(RULE).map(redact_text).collect();
    parts.join(RULE)
}

/// Redacts each `"quote"` in `sentence`, and the token in Lua's `near 'token'`.
fn without_quotes(sentence: &str, placeholders: &Placeholders) -> String {
    static QUOTED: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r#"(=?)"((?:[^"\\]|\\.)*)"|near '(.*)'"#).ok());
    let Some(quoted) = QUOTED.as_ref() else {
        return REDACTED.to_owned();
    };

    let replaced = quoted.replace_all(sentence, |found: &Captures<'_>| {
        let group = |index| found.get(index).map(|group| group.as_str());
        let follows_equals_sign = group(1) == Some("=");
        match group(2) {
            // A field of a log line, `problem="…"`, holds a sentence of its own.
            Some(field) if follows_equals_sign => {
                let inner = without_quotes(&field.replace("\\\"", "\""), placeholders);
                format!("=\"{}\"", inner.replace('"', "\\\""))
            }
            Some(quote) => format!("\"{}\"", redact_quote(quote, placeholders)),
            None => format!("near '{}'", redact_quote(group(3).unwrap_or_default(), placeholders)),
        }
    });
    replaced.into_owned()
}

/// What the bundle has for quoted text: its placeholder, the text itself if it reveals nothing, or else `redacted`.
fn redact_quote(quote: &str, placeholders: &Placeholders) -> String {
    let is_public = words(quote).all(|(_, word)| placeholders.is_kept(word));
    if !is_public
        && !is_placeholder(quote)
        && let Some(placeholder) = placeholders.lookup(quote)
    {
        return placeholder;
    }

    let is_envoy_name =
        !quote.contains(' ') && (quote.starts_with("envoy.") || quote.starts_with("type.googleapis.com/"));
    if is_envoy_name || words(quote).all(|(_, word)| is_harmless_word(word, placeholders)) {
        quote.to_owned()
    } else {
        REDACTED.to_owned()
    }
}

/// Whether `word` is a small number, one of our own words, or in the bundle in clear.
fn is_harmless_word(word: &str, placeholders: &Placeholders) -> bool {
    word.parse::<u16>().is_ok() || is_in(OWN_WORDS, word) || placeholders.is_kept(word)
}
