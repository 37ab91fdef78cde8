//! Keeps data from controlling a terminal or a CI system, while the plugin's own colours pass.
//!
//! An own colour sequence carries a random key as its first parameter, which no input can know. The printer removes the
//! key, and escapes every other sequence.

use std::hash::{BuildHasher, RandomState};
use std::sync::LazyLock;

use gateway_findings::escape::{is_printable, one_line};

/// How a control sequence starts.
const START: &str = "\x1b[";

/// How an own colour sequence starts.
static OWN_START: LazyLock<String> = LazyLock::new(|| format!("{START}{};", RandomState::new().hash_one(START)));

/// The colour sequence with the parameters `code`.
pub(super) fn color(code: &str) -> String {
    format!("{}{code}m", *OWN_START)
}

/// Lets the colours of `text` pass the printer. It is for the output of a library whose input was escaped.
pub(crate) fn with_own_colors(text: &str) -> String {
    let mut parts = text.split(START);
    let mut marked = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let after_parameters =
            part.trim_start_matches(|character: char| character.is_ascii_digit() || character == ';');
        let is_color = after_parameters.starts_with('m');
        marked.push_str(if is_color { OWN_START.as_str() } else { START });
        marked.push_str(part);
    }
    marked
}

/// `text` on one line, with everything escaped but own colours.
pub fn line(text: &str) -> String {
    text.split(OWN_START.as_str())
        .map(one_line)
        .collect::<Vec<_>>()
        .join(OWN_START.as_str())
}

/// Whether `line` can be printed as it is.
pub(super) fn is_safe(line: &str) -> bool {
    is_printable(line) && !is_ci_command(line)
}

/// Whether GitHub Actions would read `line` as a command, such as `::error::`.
pub(super) fn is_ci_command(line: &str) -> bool {
    line.trim_start().starts_with("::")
}

/// What is written for `text`, whose line breaks are the renderer's.
pub(super) fn output(text: &str) -> String {
    let mut written = String::with_capacity(text.len());
    for (index, part) in text.split('\n').enumerate() {
        if index > 0 {
            written.push('\n');
        }
        if is_safe(part) {
            written.push_str(part);
            continue;
        }
        // After everything else is escaped, the key is removed from own colours.
        let escaped = line(part).replace(OWN_START.as_str(), START);
        if is_ci_command(&escaped) {
            written.push_str(&escaped.replacen("::", "\\::", 1));
        } else {
            written.push_str(&escaped);
        }
    }
    written
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_own_colors_pass() {
        let text = format!("{}a\x1b[31m\r\n  ::error::b\n", color("31"));
        assert_eq!(output(&text), "\x1b[31ma\\u{1b}[31m\\r\n  \\::error::b\n");
        assert_eq!(output(&with_own_colors("\x1b[1ma\x1b[2J")), "\x1b[1ma\\u{1b}[2J");
    }
}
