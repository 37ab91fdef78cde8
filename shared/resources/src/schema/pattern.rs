//! A schema's `pattern`, interpreted as an API server does.

use std::sync::OnceLock;

use regex::Regex;

/// A regular expression, compiled on first use.
#[derive(Debug)]
pub(super) struct Pattern {
    pub(super) text: String,
    compiled: OnceLock<Option<Regex>>,
}

impl Pattern {
    pub(super) fn new(text: &str) -> Self {
        Self {
            text: text.to_owned(),
            compiled: OnceLock::new(),
        }
    }

    /// Whether `text` matches. An invalid pattern matches nothing; a test checks that there is none.
    pub(super) fn is_match(&self, text: &str) -> bool {
        let compiled = self.compiled.get_or_init(|| compile_regex(&self.text));
        compiled.as_ref().is_some_and(|regex| regex.is_match(text))
    }
}

/// Compiles a regular expression as an API server does: `\w` and `\d` match only ASCII.
pub(super) fn compile_regex(text: &str) -> Option<Regex> {
    Regex::new(&text.replace(r"\w", "[0-9A-Za-z_]").replace(r"\d", "[0-9]")).ok()
}
