//! Finds the line of a field. Only used when there is a finding to report.

use std::collections::HashMap;

use granit_parser::{Event, Parser};
use xxhash_rust::xxh3::xxh3_64;

/// The length of the longest path that has a line. Every field below a key repeats that key in its path.
const MAX_PATH_LENGTH: usize = 1024;

/// The path of a collection whose fields can't be named: its own path is too long, or it is used as a key.
const UNNAMED: &str = "?";

/// The lines of the fields of one document, by path.
pub(super) struct LineIndex {
    /// By the hash of the path.
    by_path: HashMap<u64, usize>,
    first: usize,
}

/// A mapping or sequence that the walk is currently in.
enum Frame {
    Mapping {
        path: String,
        /// The key whose value comes next; `None` if a key comes next.
        key: Option<String>,
    },
    Sequence {
        path: String,
        /// The index of the next item.
        next: usize,
    },
}

impl LineIndex {
    /// Walks a document whose text begins on line `first` of its file. Stops where the text stops being YAML.
    pub(super) fn new(text: &str, first: usize) -> Self {
        let mut index = Self {
            by_path: HashMap::new(),
            first,
        };
        let mut stack: Vec<Frame> = Vec::new();
        for (event, span) in Parser::new_from_str(text).map_while(Result::ok) {
            let line = first + span.start.line().saturating_sub(1);
            match event {
                Event::Scalar { value: text, .. } => {
                    index.visit_node(stack.last_mut(), &text, line);
                }
                Event::Alias { .. } => {
                    index.visit_node(stack.last_mut(), "", line);
                }
                Event::MappingStart { .. } => {
                    let path = index.visit_collection(stack.last_mut(), line);
                    stack.push(Frame::Mapping { path, key: None });
                }
                Event::SequenceStart { .. } => {
                    let path = index.visit_collection(stack.last_mut(), line);
                    stack.push(Frame::Sequence { path, next: 0 });
                }
                Event::MappingEnd { .. } | Event::SequenceEnd { .. } => {
                    stack.pop();
                }
                _ => {}
            }
        }
        index
    }

    /// Visits the start of a mapping or sequence, and returns the path that its children begin with.
    fn visit_collection(&mut self, parent: Option<&mut Frame>, line: usize) -> String {
        match self.visit_node(parent, "", line) {
            Some(path) if path.len() <= MAX_PATH_LENGTH => path,
            _ => UNNAMED.to_owned(),
        }
    }

    /// Visits the next node of `parent`, and records its line if it is a list item or a key. Returns its path, or
    /// `None` for a key. `text` is that of a scalar.
    fn visit_node(&mut self, parent: Option<&mut Frame>, text: &str, line: usize) -> Option<String> {
        match parent {
            None => Some(String::new()),
            Some(Frame::Sequence { path, next }) => {
                let item_path = format!("{path}[{next}]");
                *next += 1;
                self.record(&item_path, line);
                Some(item_path)
            }
            Some(Frame::Mapping { path, key }) => {
                if let Some(key) = key.take() {
                    return Some(join(path, &key));
                }
                self.record(&join(path, text), line);
                *key = Some(text.to_owned());
                None
            }
        }
    }

    fn record(&mut self, path: &str, line: usize) {
        self.by_path.insert(xxh3_64(path.as_bytes()), line);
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
        let lines = LineIndex::new(text, 10);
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
