//! Finds `apiVersion` and `kind` in a text that can't be parsed, so that a broken manifest isn't taken for another file.

/// The value of `field` at the top of the broken JSON or YAML `text`.
pub(super) fn in_broken_text<'t>(text: &'t str, field: &str) -> Option<&'t str> {
    let text = text.trim_start_matches('\u{feff}');
    let first_line = text.lines().find(|line| has_content(line))?;
    if first_line.trim_start().starts_with('{') {
        return in_braces(text, field);
    }

    // The slip may be in the indentation of the field itself.
    let mut entries = text
        .lines()
        .filter(|line| indentation(line) <= indentation(first_line) + 1);
    entries.find_map(|line| value_of(line, field))
}

fn has_content(line: &str) -> bool {
    let line = line.trim();
    !line.is_empty() && !line.starts_with('#') && !line.starts_with("---")
}

fn indentation(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// The value of `field` directly inside the outermost braces.
fn in_braces<'t>(text: &'t str, field: &str) -> Option<&'t str> {
    let mut depth: usize = 0;
    for entry in text.split_inclusive(['{', '}', ',', '\n']) {
        if depth == 1
            && let Some(value) = value_of(entry, field)
        {
            return Some(value);
        }
        if entry.ends_with('{') {
            depth += 1;
        } else if entry.ends_with('}') {
            depth = depth.saturating_sub(1);
        }
    }
    None
}

/// The first word after the colon, if `entry` has the key `field`.
fn value_of<'t>(entry: &'t str, field: &str) -> Option<&'t str> {
    let (key, rest) = entry.split_once(':')?;
    if key.trim().trim_matches(['"', '\'']) != field {
        return None;
    }
    let word = rest.split_whitespace().next()?;
    Some(word.trim_matches(['"', '\'', ',', '}']))
}

/// Whether `text` gives a field `kind` this value, at any depth and in any language for configuration.
pub(crate) fn names_kind(text: &str, kind: &str) -> bool {
    for (start, _) in text.match_indices(kind) {
        let Some((before, rest)) = text.split_at_checked(start) else {
            continue;
        };
        let is_whole_word = !rest.trim_start_matches(kind).starts_with(char::is_alphanumeric);
        if is_whole_word && before.trim_end_matches([' ', ':', '=', '"', '\'']).ends_with("kind") {
            return true;
        }
    }
    false
}
