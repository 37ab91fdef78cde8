//! One `${…}` of Flux's envsubst. Only the forms that a test compares with Flux are evaluated.

use crate::budget::RenderBudget;

/// How many copies of a substituted text exist at one time, while it is parsed and passed on.
pub(super) const COPIES: usize = 8;

/// What is between `${` and `}`.
pub(super) struct Expression<'t> {
    pub(super) text: &'t str,
    pub(super) name: &'t str,
    pub(super) operation: Operation<'t>,
}

/// What an expression does with the value of its variable.
#[derive(Clone, Copy)]
pub(super) enum Operation<'t> {
    /// It uses this text if the value is missing or empty.
    Default(&'t str),
    /// It changes the value as this text says, such as `/./-`. An empty text keeps the value.
    Change(&'t str),
    /// A form that isn't evaluated.
    Other,
}

/// Why `${` begins no expression.
pub(super) enum SyntaxError {
    /// Flux fails on it.
    Rejected,
    /// It doesn't end in this text. Flux would go on in the next field.
    Unclosed,
}

impl<'t> Expression<'t> {
    /// The expression at the start of `after`, which follows a `${`, and the text behind its closing brace.
    pub(super) fn parse(after: &'t str) -> Result<(Self, &'t str), SyntaxError> {
        let from_name = after.strip_prefix('#').unwrap_or(after);
        let after_name = from_name.trim_start_matches(|letter: char| letter.is_alphanumeric() || letter == '_');
        let name = from_name.strip_suffix(after_name).unwrap_or_default();
        if name.is_empty() || !after_name.starts_with(['}', ':', '=', ',', '^', '/', '#', '%']) {
            return Err(SyntaxError::Rejected);
        }

        let (operation, tail) = split_at_closing_brace(after_name).ok_or(SyntaxError::Unclosed)?;
        let default = [":=", ":-", "="]
            .into_iter()
            .find_map(|operator| operation.strip_prefix(operator));
        let operation = match default {
            _ if after.starts_with('#') || operation.starts_with(":?") || operation.starts_with(":+") => {
                Operation::Other
            }
            Some(default) => Operation::Default(default),
            None => Operation::Change(operation),
        };
        let expression = Self {
            text: after.strip_suffix(tail).unwrap_or_default(),
            name,
            operation,
        };
        Ok((expression, tail.strip_prefix('}').unwrap_or(tail)))
    }
}

/// Splits `text` before the brace that closes a `${` in front of it.
fn split_at_closing_brace(text: &str) -> Option<(&str, &str)> {
    let mut depth: usize = 1;
    let mut previous = 0;
    for (index, byte) in text.bytes().enumerate() {
        match byte {
            b'{' if previous == b'$' => depth += 1,
            b'}' if depth == 1 => return text.split_at_checked(index),
            b'}' => depth -= 1,
            _ => {}
        }
        previous = byte;
    }
    None
}

/// `value` after the operation `change`; `None` for a form that isn't evaluated.
pub(super) fn changed(value: &str, change: &str, budget: &RenderBudget) -> Option<String> {
    budget.spend_bytes(value.len().saturating_mul(COPIES));
    if budget.is_spent() {
        return None;
    }
    let mut characters = change.chars();
    let Some(operator) = characters.next() else {
        return Some(value.to_owned());
    };
    // Flux has rules of its own for escapes and nested variables, and YAML may fold a line at a space.
    if !value.is_ascii() || change.contains(['$', '\\', ' ', '\'']) {
        return None;
    }
    let after_operator = characters.as_str();
    let is_doubled = after_operator.starts_with(operator);
    let argument = after_operator.strip_prefix(operator).unwrap_or(after_operator);

    match operator {
        '/' => replaced(value, after_operator, budget),
        '^' if change == "^^" => Some(value.to_ascii_uppercase()),
        ',' if change == ",," => Some(value.to_ascii_lowercase()),
        ':' => substring(value, after_operator),
        '%' => without_suffix(value, argument, is_doubled).map(str::to_owned),
        '#' => without_prefix(value, argument, is_doubled).map(str::to_owned),
        _ => None,
    }
}

/// `${NAME/FROM/TO}`. Before `FROM`, `/` selects every match, `#` the one at the start, and `%` the one at the end.
fn replaced(value: &str, argument: &str, budget: &RenderBudget) -> Option<String> {
    let (from, to) = argument
        .strip_prefix(['/', '#', '%'])
        .unwrap_or(argument)
        .split_once('/')?;
    if from.is_empty() || (to.is_empty() && argument.starts_with(['#', '%'])) || to.starts_with('/') {
        return None;
    }
    let count = if argument.starts_with('/') {
        value.matches(from).count()
    } else {
        1
    };
    budget.spend_bytes(count.saturating_mul(to.len()).saturating_mul(COPIES));
    if budget.is_spent() {
        return None;
    }

    let result = match argument.chars().next() {
        Some('#') => value.strip_prefix(from).map(|rest| format!("{to}{rest}")),
        Some('%') => value.strip_suffix(from).map(|rest| format!("{rest}{to}")),
        _ => Some(value.replacen(from, to, count)),
    };
    Some(result.unwrap_or_else(|| value.to_owned()))
}

/// `${NAME:START}` or `${NAME:START:LENGTH}`. `argument` is what follows the first colon.
fn substring(value: &str, argument: &str) -> Option<String> {
    let (start, length) = match argument.split_once(':') {
        Some((start, length)) => (start, length.parse().ok()?),
        None => (argument, usize::MAX),
    };
    Some(value.chars().skip(start.parse().ok()?).take(length).collect())
}

/// `pattern`, if it is a text without wildcards.
fn literal(pattern: &str) -> Option<&str> {
    if pattern.is_empty() || pattern.contains(['*', '?', '[', ']']) {
        return None;
    }
    Some(pattern)
}

/// `${NAME%PATTERN}`, or `${NAME%%PATTERN}` for the longest match. The pattern is `TEXT` or `TEXT*`.
fn without_suffix<'v>(value: &'v str, pattern: &str, is_longest: bool) -> Option<&'v str> {
    let rest = match pattern.strip_suffix('*') {
        None => value.strip_suffix(literal(pattern)?),
        Some(text) if is_longest => value.split_once(literal(text)?).map(|(before, _)| before),
        Some(text) => value.rsplit_once(literal(text)?).map(|(before, _)| before),
    };
    Some(rest.unwrap_or(value))
}

/// `${NAME#PATTERN}`, or `${NAME##PATTERN}` for the longest match. The pattern is `TEXT` or `*TEXT`.
fn without_prefix<'v>(value: &'v str, pattern: &str, is_longest: bool) -> Option<&'v str> {
    let rest = match pattern.strip_prefix('*') {
        None => value.strip_prefix(literal(pattern)?),
        Some(text) if is_longest => value.rsplit_once(literal(text)?).map(|(_, after)| after),
        Some(text) => value.split_once(literal(text)?).map(|(_, after)| after),
    };
    Some(rest.unwrap_or(value))
}
