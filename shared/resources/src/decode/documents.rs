//! Splits a file into YAML documents, so that a broken one doesn't affect the others.

/// One document of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct YamlDocument<'a> {
    /// Which one, from 0; documents without content don't count.
    pub index: usize,
    /// The line of the file its text begins on, from 1.
    pub line: usize,
    /// Where in the file its text begins, in bytes.
    pub start: usize,
    /// Its text.
    pub text: &'a str,
}

/// Splits at YAML document markers: `---` or `...` in the first column, where YAML allows them only as markers.
pub fn documents(text: &str) -> Vec<YamlDocument<'_>> {
    let mut found = Vec::new();
    let mut section = Section {
        start: 0,
        line: 1,
        has_content: false,
    };
    let mut offset = 0;
    for (index, line) in split_lines(text).enumerate() {
        if let Some(rest) = after_marker(line) {
            section.add_documents(text, offset, &mut found);
            // The rest of the marker's line belongs to the new section.
            section = Section {
                start: offset + MARKER_LENGTH,
                line: index + 1,
                has_content: is_content(rest),
            };
        } else {
            section.has_content |= is_content(line);
        }
        offset += line.len();
    }
    section.add_documents(text, text.len(), &mut found);
    found
}

/// The length of `---` and of `...`.
const MARKER_LENGTH: usize = 3;

/// The rest of `line`, if it begins with a document marker.
fn after_marker(line: &str) -> Option<&str> {
    let rest = line.strip_prefix("---").or_else(|| line.strip_prefix("..."))?;
    let is_marker = rest.is_empty() || rest.starts_with(char::is_whitespace);
    is_marker.then_some(rest)
}

/// The part of a file between two document markers.
struct Section {
    /// Where in the file it begins, in bytes.
    start: usize,
    /// The line it begins on, from 1.
    line: usize,
    has_content: bool,
}

impl Section {
    /// Adds the section, which ends at the byte `end` of `file`, as one document, or as several if it is a stream of
    /// JSON objects.
    fn add_documents<'t>(&self, file: &'t str, end: usize, found: &mut Vec<YamlDocument<'t>>) {
        if !self.has_content {
            return;
        }
        let Some(text) = file.get(self.start..end) else { return };

        let parts = json_values(text).unwrap_or_else(|| vec![(0, text)]);
        let mut line = self.line;
        for (offset, part) in parts {
            found.push(YamlDocument {
                index: found.len(),
                line,
                start: self.start + offset,
                text: part,
            });
            line += line_breaks(part);
        }
    }
}

/// The lines of `text`, each with its line break: LF, CRLF or CR, as in YAML.
pub(super) fn split_lines(mut text: &str) -> impl Iterator<Item = &str> {
    std::iter::from_fn(move || {
        let end = match text.bytes().position(|byte| matches!(byte, b'\n' | b'\r')) {
            Some(at) if text.get(at..at + 2) == Some("\r\n") => at + 2,
            Some(at) => at + 1,
            None => text.len(),
        };
        let (line, rest) = text.split_at_checked(end)?;
        text = rest;
        (!line.is_empty()).then_some(line)
    })
}

/// How many line breaks `text` has.
pub(super) fn line_breaks(text: &str) -> usize {
    split_lines(text).filter(|line| line.ends_with(['\n', '\r'])).count()
}

/// The parts of `text` with their offsets, if it is a stream of several JSON objects.
fn json_values(text: &str) -> Option<Vec<(usize, &str)>> {
    if !text.trim_start().starts_with('{') {
        return None;
    }

    let mut stream = serde_json::Deserializer::from_str(text).into_iter::<serde::de::IgnoredAny>();
    let mut parts = Vec::new();
    let mut start = 0;
    while let Some(Ok(_)) = stream.next() {
        parts.push((start, text.get(start..stream.byte_offset())?));
        start = stream.byte_offset();
    }

    let rest = text.get(start..)?;
    if rest.trim_start().starts_with('{') {
        // This object is broken, and gets its own error.
        parts.push((start, rest));
    } else if !rest.trim().is_empty() {
        return None;
    }
    (parts.len() > 1).then_some(parts)
}

/// Whether a line has content: it isn't blank, a comment or a directive.
fn is_content(line: &str) -> bool {
    let line = line.trim_start();
    !line.is_empty() && !line.starts_with('#') && !line.starts_with('%')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_records_start_lines_and_skips_empty_documents() {
        let text = "# licence\n---\na: 1\n--- # next\nb: |\n  ---\n  text\n---\n\n...\n--- {c: 1}\n";
        let found: Vec<_> = documents(text).into_iter().map(|d| (d.index, d.line, d.text)).collect();
        assert_eq!(
            found,
            [
                (0, 2, "\na: 1\n"),
                (1, 4, " # next\nb: |\n  ---\n  text\n"),
                (2, 11, " {c: 1}\n")
            ]
        );
    }

    #[test]
    fn every_kind_of_line_break_counts_once() {
        let found: Vec<_> = documents("# a\ra: 1\r\n---\rb: 2\n")
            .into_iter()
            .map(|d| (d.line, d.text))
            .collect();
        assert_eq!(found, [(1, "# a\ra: 1\r\n"), (3, "\rb: 2\n")]);
    }

    #[test]
    fn empty_or_comment_only_file_has_no_documents() {
        assert!(documents("").is_empty());
        assert!(documents("---\n# only a comment\n---\n").is_empty());
    }
}
