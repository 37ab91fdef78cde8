//! Checks the names from the input before they become part of a path, on disk or at the API server.

/// Whether `text` has only lowercase letters, digits and `-`, as a namespace does.
pub(super) fn is_dns_label(text: &str) -> bool {
    let is_allowed = |character: char| matches!(character, 'a'..='z' | '0'..='9' | '-');
    !text.is_empty() && text.chars().all(is_allowed)
}

/// Whether `text` is such labels with dots between them, as the name of an object is.
pub(super) fn is_dns_name(text: &str) -> bool {
    text.split('.').all(is_dns_label)
}

/// Whether `text` has only letters, digits, `-`, `_` and `.`, and starts with a letter or digit, as a label's value does.
pub(super) fn is_label_value(text: &str) -> bool {
    let is_allowed = |character: char| character.is_ascii_alphanumeric() || matches!(character, '-' | '_' | '.');
    text.starts_with(|first: char| first.is_ascii_alphanumeric()) && text.chars().all(is_allowed)
}
