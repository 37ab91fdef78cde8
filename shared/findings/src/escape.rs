//! Escapes for text from manifests, file names, Envoy and backends, so that a terminal or a CI system only shows it.

use std::borrow::Cow;

/// What starts a command to a CI system anywhere in a line: GitHub Actions and Azure Pipelines.
const CI_COMMANDS: [&str; 2] = ["##[", "##vso["];

/// Whether `character` is never printed: a control character, a line separator, a character that changes the direction
/// of text, or one that XML and YAML can't represent.
pub fn is_unprintable(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}' | '\u{fffe}' | '\u{ffff}'
        )
}

/// Whether [`one_line`] leaves `text` as it is.
pub fn is_printable(text: &str) -> bool {
    !text.contains(is_unprintable) && !CI_COMMANDS.iter().any(|start| text.contains(start))
}

/// `text` on one line, with escapes such as `\n` and `\u{1b}`. Escaping it again changes nothing.
pub fn one_line(text: &str) -> Cow<'_, str> {
    escaped(text, |character| match character {
        '#' => character.escape_unicode().to_string(),
        _ => character.escape_default().to_string(),
    })
}

/// The JSON text `json` with the same value, and with escapes for what a JSON encoder leaves in strings.
pub fn json(json: &str) -> Cow<'_, str> {
    escaped(json, |character| match character {
        // An encoder writes line breaks only between values.
        '\n' => character.to_string(),
        _ => format!("\\u{:04x}", u32::from(character)),
    })
}

/// `text`, with `escape` applied to each unprintable character and to each `#` that starts a CI command.
fn escaped(text: &str, escape: impl Fn(char) -> String) -> Cow<'_, str> {
    if is_printable(text) {
        return text.into();
    }
    let mut safe = String::with_capacity(text.len());
    for (index, character) in text.char_indices() {
        if is_unprintable(character) || (character == '#' && has_ci_command_at(text, index)) {
            safe.push_str(&escape(character));
        } else {
            safe.push(character);
        }
    }
    safe.into()
}

fn has_ci_command_at(text: &str, index: usize) -> bool {
    let rest = text.get(index..).unwrap_or_default();
    CI_COMMANDS.iter().any(|start| rest.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "é\n\x1b[1m\x7f\u{9b}\u{202e} ###[error]";

    #[test]
    fn one_line_shows_escapes_once() {
        assert_eq!(one_line(TEXT), r"é\n\u{1b}[1m\u{7f}\u{9b}\u{202e} #\u{23}#[error]");
        assert!(is_printable(&one_line(TEXT)));
    }

    #[test]
    fn json_keeps_its_value() {
        let encoded = serde_json::to_string(TEXT).unwrap();
        assert!(is_printable(&json(&encoded)));
        assert_eq!(serde_json::from_str::<String>(&json(&encoded)).unwrap(), TEXT);
    }
}
