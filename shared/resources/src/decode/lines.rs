//! Finds the line of a field. Only used when there is a finding to report.

use std::collections::HashMap;

use granit_parser::{Event, Parser};
use xxhash_rust::xxh3::xxh3_64;

/// The length of the longest path that has a line. Every field below a key repeats that key in its path.
const MAX_PATH_LENGTH: usize = 1024;

/// The lines of the fields of one document, by path.
pub(super) struct LineIndex {
    /// By the hash of the path.
    by_path: HashMap<u64, usize>,
    first: usize,
}

/// A mapping or sequence that the walk is currently in.
enum Frame {
    Mapping { path: String, key: Option<String> },
    Sequence { path: String, next: usize },
}

impl LineIndex {
    /// Walks a document whose text begins on line `first` of its file. Stops where the text stops being YAML.
    pub(super) fn of(text: &str, first: usize) -> Self {
        let mut by_path = HashMap::new();
        let mut stack: Vec<Frame> = Vec::new();
        for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
            let line = first + span.start.line().saturating_sub(1);
            let opens = match event {
                Event::MappingStart(..) => Some(true),
                Event::SequenceStart(..) => Some(false),
                Event::MappingEnd | Event::SequenceEnd => {
                    stack.pop();
                    continue;
                }
                Event::Scalar(..) | Event::Alias(..) => None,
                _ => continue,
            };
            let path = match stack.last_mut() {
                None => String::new(),
                Some(Frame::Sequence { path, next }) => {
                    let item = format!("{path}[{next}]");
                    *next += 1;
                    by_path.insert(xxh3_64(item.as_bytes()), line);
                    item
                }
                Some(Frame::Mapping { path, key }) => match key.take() {
                    Some(key) => join(path, &key),
                    None => {
                        let name = if let Event::Scalar(text, ..) = &event {
                            text.to_string()
                        } else {
                            String::new()
                        };
                        by_path.insert(xxh3_64(join(path, &name).as_bytes()), line);
                        *key = Some(name);
                        if opens.is_none() {
                            continue;
                        }
                        // A collection as a key: nothing below it can be named.
                        String::from("?")
                    }
                },
            };
            let path = if path.len() > MAX_PATH_LENGTH {
                String::from("?")
            } else {
                path
            };
            match opens {
                Some(true) => stack.push(Frame::Mapping { path, key: None }),
                Some(false) => stack.push(Frame::Sequence { path, next: 0 }),
                None => {}
            }
        }
        Self { by_path, first }
    }

    /// The line of a field, or of its nearest ancestor that appears in the text.
    pub(super) fn line(&self, path: &str) -> usize {
        let mut path = path;
        loop {
            if let Some(line) = self.by_path.get(&xxh3_64(path.as_bytes())) {
                return *line;
            }
            match path.rfind(['.', '[']).and_then(|end| path.get(..end)) {
                Some(shorter) => path = shorter,
                None => break,
            }
        }
        self.by_path.values().min().copied().unwrap_or(self.first)
    }
}

/// Appends a field to a path.
pub(super) fn join(path: &str, field: &str) -> String {
    if path.is_empty() {
        field.to_owned()
    } else {
        format!("{path}.{field}")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn field_path_maps_to_line_of_its_key_or_nearest_ancestor() {
        let text = "\nkind: A\nspec:\n  rules:\n  - name: x\n    value: |\n      text\n  - {name: y,\n     value: z}\n";
        let lines = LineIndex::of(text, 10);
        for (path, line) in [
            ("kind", 11),
            ("spec", 12),
            ("spec.rules", 13),
            ("spec.rules[0]", 14),
            ("spec.rules[0].value", 15),
            ("spec.rules[1].value", 18),
            ("spec.rules[1].missing.deep", 17),
            ("", 11),
        ] {
            assert_eq!(lines.line(path), line, "{path}");
        }
    }
}
