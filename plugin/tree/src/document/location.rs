//! Finds the file and line that set a field of a document: in its source, its template, a patch or a values file.

use std::borrow::Cow;

use gateway_findings::report::ReportedObject;
use gateway_yaml_edit as edit;
use serde_json::Value;

use super::Document;
use super::fields::{field_name, first_non_empty, unquoted, value_at, walk};

/// A string or number that rendering has set or changed.
struct ChangedField {
    name: String,
    value: String,
}

impl Document {
    /// The object as reports name it.
    pub fn reported(&self) -> ReportedObject {
        self.reported_at("")
    }

    /// Like [`Self::reported`], with the line of the field at `path`.
    pub(crate) fn reported_at(&self, path: &str) -> ReportedObject {
        ReportedObject {
            kind: self.kind.clone(),
            namespace: self.namespace().to_owned(),
            name: self.name().to_owned(),
            generation: None,
            origin: Some(self.location(path)),
        }
    }

    /// `HTTPRoute shop/cart (apps/cart.yaml:1)`.
    pub(crate) fn name_and_location(&self) -> String {
        format!("{} ({})", self.reported(), self.location(""))
    }

    /// The object as its file names it, before kustomize changed its name or namespace.
    pub fn as_written(&self) -> Option<ReportedObject> {
        let identity = self.written_identity()?;
        Some(ReportedObject {
            kind: identity.kind.to_string(),
            namespace: first_non_empty([&identity.namespace, "default"]).to_owned(),
            name: identity.name.to_string(),
            generation: None,
            origin: None,
        })
    }

    /// `file:line` of the field at `path`, or of the object if that is empty.
    pub fn location(&self, path: &str) -> String {
        let (file, line) = self.file_and_line(path);
        format!("{file}:{line}")
    }

    /// Where the field at `path` is set. That is a patch or a values file if one has the value and the source hasn't.
    pub(crate) fn file_and_line(&self, path: &str) -> (&str, usize) {
        if let Some(origin) = &self.values_origin
            && !path.is_empty()
        {
            let scalar = value_at(self.value(), path).filter(|value| value.is_string() || value.is_number());
            let (file, line) = origin.locate(path, &scalar.map(unquoted).unwrap_or_default());
            return (&file.name, line);
        }
        if let Some(found) = self.line_in_inputs(path) {
            return found;
        }
        let line = if self.is_generated {
            self.line_in_template(path)
        } else {
            self.line_in_source(path)
        };
        (&self.file.name, line)
    }

    /// The line of the field at `path`, or else the first line of the document that isn't blank or a comment.
    fn line_in_source(&self, path: &str) -> usize {
        if !path.is_empty()
            && !self.is_written_as_list()
            && let Some(object) = self.as_written()
            && let Some(line) = edit::line_of(self.source_text(), &object, path)
        {
            return self.line + (line - 1);
        }
        self.line + lines_before_content(self.source_text())
    }

    /// The line of the template that most likely writes the field at `path`. Each key of the path is searched for below
    /// the line of the key before it.
    fn line_in_template(&self, path: &str) -> usize {
        let numbered_lines = self.file.text.lines().zip(1_usize..);
        let document_lines = numbered_lines
            .skip(self.line)
            .take_while(|(line, _)| !line.starts_with("---"));

        let mut found = self.line;
        for key in path.split('.').map(field_name) {
            let next = document_lines
                .clone()
                .find(|(line, number)| *number > found && starts_with_key(line, key));
            if let Some((_, number)) = next {
                found = number;
            }
        }
        found
    }

    /// The line of a patch or values file that sets a value at or below `path`.
    fn line_in_inputs(&self, path: &str) -> Option<(&str, usize)> {
        if path.is_empty() {
            return None;
        }
        let rendered = value_at(self.rendered.as_deref()?, path)?;
        let mut changed = self.changed_fields(rendered, path);
        // The name of a reference identifies it best, so it is searched for first.
        changed.sort_by_key(|field| field.name != "name");

        for field in &changed {
            // A JSON patch has the value at the key `value`, and a list has it after a dash.
            for key in [field.name.as_str(), "value", "-"] {
                for file in self.inputs.iter() {
                    if let Some(index) = file.text.lines().position(|line| sets_value(line, key, &field.value)) {
                        return Some((&file.name, index + 1));
                    }
                }
            }
        }
        None
    }

    /// The strings and numbers in `rendered`, the value at `path`, that are neither in the source nor from a variable.
    fn changed_fields(&self, rendered: &Value, path: &str) -> Vec<ChangedField> {
        let source = if self.is_written_as_list() {
            self.source().map(Cow::Borrowed)
        } else {
            self.read_source()
        };
        let mut changed = Vec::new();
        walk(rendered, path, &mut |path, value| {
            let written = source.as_deref().and_then(|source| value_at(source, path));
            let is_variable = written.and_then(Value::as_str).is_some_and(|text| text.contains("${"));
            if written != Some(value) && !is_variable && (value.is_string() || value.is_number()) {
                changed.push(ChangedField {
                    name: field_name(path).to_owned(),
                    value: unquoted(value),
                });
            }
        });
        changed
    }
}

/// How many blank lines and comments `text` begins with. It reads no further: the next line may be a whole JSON list.
fn lines_before_content(text: &str) -> usize {
    let mut count = 0;
    let mut is_in_comment = false;
    for character in text.chars() {
        if character == '\n' {
            count += 1;
            is_in_comment = false;
        } else if character == '#' {
            is_in_comment = true;
        } else if !is_in_comment && !character.is_whitespace() {
            break;
        }
    }
    count
}

/// Whether the YAML `line` starts with `key`, possibly as the first key of a list item.
fn starts_with_key(line: &str, key: &str) -> bool {
    let entry = line.trim_start_matches([' ', '-']);
    entry.split_once(':').is_some_and(|(name, _)| name == key)
}

/// Whether the YAML or JSON `line` has `value` after `key`. The key `-` stands for an item of a list.
fn sets_value(line: &str, key: &str, value: &str) -> bool {
    let without_comment = line.split_once('#').map_or(line, |(code, _)| code);
    let mut words = without_comment
        .split([' ', ',', '"', '\'', '[', ']', '{', '}'])
        .filter(|word| !word.is_empty());

    let is_list_item = key == "-" && line.trim_start().starts_with('-') && !line.contains(": ");
    let is_key = |word: &str| word.strip_suffix(':') == Some(key) || (word == key && key != "-");
    // The search for the key consumes the words up to it, so the value has to follow the key.
    let has_key = is_list_item || words.any(is_key);
    has_key && words.any(|word| word == value)
}
