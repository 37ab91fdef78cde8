//! Reads YAML as Helm reads values, and as kustomize reads a kustomization: `no` is false, and a key may repeat.

use granit_parser::{Parser, ScalarStyle};
use serde_json::Value;

use crate::budget::RenderBudget;
use crate::document::parse_within;

/// Parses one document; `None` if it isn't YAML. The result is spent from `budget`.
pub fn parse(text: &str, budget: &RenderBudget) -> Option<Value> {
    let text = with_plain_booleans(text.trim_start_matches('\u{feff}'));
    if let Some(value) = parse_within(&text, budget) {
        return Some(value);
    }
    if budget.is_spent() {
        return None;
    }
    // In a JSON value, the last of two equal keys replaces the first.
    let value: Value = gateway_documents::yaml::file(&text).ok()?;
    budget.spend_value(&value);
    Some(value)
}

/// The spelling in YAML 1.2 of `word`, if only YAML 1.1 reads it as a boolean.
fn boolean(word: &str) -> Option<&'static str> {
    match word {
        "y" | "Y" | "yes" | "Yes" | "YES" | "on" | "On" | "ON" => Some("true"),
        "n" | "N" | "no" | "No" | "NO" | "off" | "Off" | "OFF" => Some("false"),
        _ => None,
    }
}

/// `text` with `true` and `false` for the other booleans of YAML 1.1.
fn with_plain_booleans(text: &str) -> String {
    let mut result = String::new();
    let mut copied = 0;
    for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
        if let Some((word, ScalarStyle::Plain { .. })) = event.scalar()
            && event.tag().is_none()
            && let Some(replacement) = boolean(word)
            && let Some(range) = span.byte_range()
            && text.get(range.clone()) == Some(word)
            && let Some(before) = text.get(copied..range.start)
        {
            result.push_str(before);
            result.push_str(replacement);
            copied = range.end;
        }
    }
    result.push_str(text.get(copied..).unwrap_or_default());
    result
}
