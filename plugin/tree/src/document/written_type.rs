//! Finds `apiVersion` and `kind` in a text that is no valid object, so that a broken manifest isn't taken for another file.

/// The `apiVersion` and `kind` at the top of the broken JSON or YAML `text`. One that it lacks is empty.
pub(super) fn in_broken_text(text: &str) -> [&str; 2] {
    let text = text.trim_start_matches('\u{feff}');
    let api_version = top_level_value(text, "apiVersion").unwrap_or_default();
    let mut kind = top_level_value(text, "kind").unwrap_or_default();
    // kubectl writes the kind of a list after its items, so a truncated one has none.
    if kind.is_empty() && api_version == "v1" && top_level_value(text, "items").is_some() {
        kind = "List";
    }
    [api_version, kind]
}

/// The first word of the value of `field`, unless that is below another key.
fn top_level_value<'t>(text: &'t str, field: &str) -> Option<&'t str> {
    let in_json = from_opening_brace(text).and_then(|json| in_braces(json, field));
    in_json.or_else(|| in_lines(text, field))
}

fn has_key(line: &str) -> bool {
    let is_comment = ["#", "//", "/*", "*"]
        .iter()
        .any(|start| line.trim_start().starts_with(start));
    line.contains(':') && !is_comment
}

/// `text` from the line with the outermost brace, without the comments or the title before it.
fn from_opening_brace(text: &str) -> Option<&str> {
    let mut offset = 0;
    let mut is_below_key = false;
    for line in text.split_inclusive('\n') {
        let after_comment = line.split_once("*/").map_or(line, |(_, rest)| rest);
        let opens = |part: &str| part.trim_start_matches([' ', '\t', '[', '"']).starts_with('{');
        if line.starts_with('{') || (!is_below_key && (opens(line) || opens(after_comment))) {
            return text.get(offset..);
        }
        is_below_key |= has_key(line);
        offset += line.len();
    }
    None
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

/// The value of `field` in the column of the first key. The slip may be in the indentation of the field itself.
fn in_lines<'t>(text: &'t str, field: &str) -> Option<&'t str> {
    let key_column = |line: &str| line.find(char::is_alphanumeric).unwrap_or_default();
    let mut lines = text.lines().filter(|line| has_key(line)).peekable();
    let first_column = key_column(lines.peek()?);
    let mut outermost = lines.filter(|line| key_column(line) <= first_column + 1 && !line.starts_with('{'));
    outermost.find_map(|line| value_of(line, field))
}

/// The first word after the colon, if `entry` has the key `field`. Any quotes or marks around both are ignored.
fn value_of<'t>(entry: &'t str, field: &str) -> Option<&'t str> {
    let is_mark = |character: char| !character.is_alphanumeric();
    let (key, rest) = entry.split_once(':')?;
    if !key.trim_matches(is_mark).eq_ignore_ascii_case(field) {
        return None;
    }
    let word = rest.split_whitespace().next().unwrap_or_default();
    Some(word.trim_matches(is_mark))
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
