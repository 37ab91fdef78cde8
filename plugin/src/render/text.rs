//! Plain text: its width, wrapping and counts.

/// `1 object`, `3 objects`.
pub fn object_count(count: usize) -> String {
    if count == 1 { "1 object".to_owned() } else { format!("{count} objects") }
}

/// How many columns `text` takes; its colours take none.
pub fn width(text: &str) -> usize {
    let mut parts = text.split('\x1b');
    let plain = parts.next().map_or(0, |plain| plain.chars().count());
    // A colour escape sequence ends at the first `m`.
    let painted = parts.map(|part| part.split_once('m').map_or(0, |(_, text)| text.chars().count()));
    plain + painted.sum::<usize>()
}

/// `text` broken at spaces into lines of at most `columns`; a longer word gets a line of its own.
pub fn wrap(text: &str, columns: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for paragraph in text.lines() {
        let mut line = String::new();
        for word in paragraph.split(' ').filter(|word| !word.is_empty()) {
            if !line.is_empty() && width(&line) + 1 + width(word) > columns {
                lines.push(std::mem::take(&mut line));
            }
            if !line.is_empty() {
                line.push(' ');
            }
            line.push_str(word);
        }
        lines.push(line);
    }
    if lines.is_empty() {
        lines.push(String::new());
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrap_breaks_at_spaces_and_ignores_color_codes() {
        assert_eq!(wrap("a bb ccc", 4), ["a bb", "ccc"]);
        assert_eq!(wrap("a-long-word b", 4), ["a-long-word", "b"]);
        assert_eq!(wrap("", 4), [""]);
        assert_eq!(wrap("\x1b[32m✓\x1b[0m bb ccc", 4), ["\x1b[32m✓\x1b[0m bb", "ccc"]);
        assert_eq!(wrap("a\nb", 9), ["a", "b"]);
    }
}
