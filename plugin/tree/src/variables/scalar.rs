//! What a string becomes when Flux substitutes in the YAML text of its object, and parses that text again.

use serde_json::Value;

use crate::budget::RenderBudget;
use crate::render::go_yaml;

/// The result of parsing a substituted string.
pub(super) enum Reparsed {
    Value(Value),
    /// The object's text is no YAML.
    Invalid,
    Unknown,
}

/// What the string `written` becomes, if substitution makes `text` of it.
pub(super) fn reparsed(written: &str, text: &str, budget: &RenderBudget) -> Reparsed {
    if is_plain(written) {
        return plain_value(text.trim_matches(' '), budget);
    }

    // The string is in quotes or in a block, where only a quote or a backslash can have a meaning.
    let has_new = |mark: char| text.matches(mark).count() != written.matches(mark).count();
    if ['\'', '"', '\\'].into_iter().any(has_new) {
        return Reparsed::Unknown;
    }
    Reparsed::Value(text.into())
}

/// Whether YAML has `text` without quotes, whatever quotes it has in its source file.
fn is_plain(text: &str) -> bool {
    let starts_with_mark = text.starts_with(|first: char| " #,[]{}&*!|>'\"%@`".contains(first))
        || ["- ", "? ", "---", "..."].iter().any(|start| text.starts_with(start))
        || matches!(text, "-" | "?");
    let has_mark = text.contains(": ") || text.contains(" #") || text.ends_with([':', ' ']);
    let is_printable = text.chars().all(|letter| !letter.is_control() && letter.len_utf8() < 4);
    !starts_with_mark && !has_mark && is_printable
}

/// The value of `text`, which has no quotes around it.
fn plain_value(text: &str, budget: &RenderBudget) -> Reparsed {
    if text.starts_with(['*', '@', '`', '%']) {
        return Reparsed::Invalid;
    }
    if text.starts_with(['"', '\'', '[', '{']) {
        return go_yaml::parse(text, budget).map_or(Reparsed::Unknown, Reparsed::Value);
    }
    if !is_plain(text) {
        return Reparsed::Unknown;
    }

    if text.is_empty() {
        return Reparsed::Value(Value::Null);
    }
    // The words for null and the booleans are short.
    if text.len() <= "false".len() && !may_be_number(text) {
        return go_yaml::parse(text, budget).map_or(Reparsed::Unknown, Reparsed::Value);
    }
    if !may_be_number(text) {
        return Reparsed::Value(text.into());
    }
    match text.parse::<serde_json::Number>() {
        Ok(number) if number.to_string() == text && !text.ends_with(".0") => Reparsed::Value(number.into()),
        _ => Reparsed::Unknown,
    }
}

/// Whether some version of YAML reads `text` as a number.
fn may_be_number(text: &str) -> bool {
    let digits = text.trim_start_matches(['+', '-']).replace('_', "").to_lowercase();
    let is_decimal = digits.contains(|letter: char| letter.is_ascii_digit()) && digits.parse::<f64>().is_ok();
    is_decimal
        || ["0x", "0o", "0b", ".inf", ".nan"]
            .iter()
            .any(|start| digits.starts_with(start))
}
