//! Values with `{{…}}` or `${…}` that something will fill in. They are unknown, and the rest of the object is checked.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::document::{Document, child_path, field_name, walk};
use crate::variables::{fit_types, placeholder};

/// A longer name or hostname isn't searched for more expressions. No valid one is as long.
const LONGEST_COMPARED_TEXT: usize = 1000;

/// The expressions that were replaced in the documents of one cluster.
#[derive(Default)]
pub(crate) struct Templates {
    /// The expressions, as they are written.
    pub(crate) expressions: BTreeSet<String>,
    /// The texts that stand for them.
    pub(crate) placeholders: BTreeSet<String>,
}

/// The text before the first expression in `text`, the expression, and the text after it.
fn split_at_expression(text: &str) -> Option<(&str, &str, &str)> {
    let mut found = Vec::new();
    for (opening, closing) in [("{{", "}}"), ("${", "}")] {
        if let Some(start) = text.find(opening)
            && let Some(length) = text.get(start..)?.find(closing)
        {
            found.push((start, length + closing.len()));
        }
    }
    let (start, length) = found.into_iter().min()?;
    let (before, rest) = text.split_at_checked(start)?;
    let (expression, after) = rest.split_at_checked(length)?;
    Some((before, expression, after))
}

/// The name of the variable in `expression`: `Domain` for `{{ .Values.Domain | quote }}`.
fn variable_name(expression: &str) -> &str {
    let is_separator = |character: char| !character.is_ascii_alphanumeric() && !matches!(character, '_' | '.');
    let mut words = expression.split(is_separator).filter(|word| !word.is_empty());
    let word = words
        .clone()
        .find(|word| word.starts_with('.'))
        .or_else(|| words.next());
    let name = word.and_then(|word| word.rsplit('.').next()).unwrap_or_default();
    if name.trim_matches('_').is_empty() {
        "value"
    } else {
        name
    }
}

/// Whether the field at `path` is compared with another object. In other text, an expression may be meant literally.
fn is_compared(path: &str) -> bool {
    let is_name = matches!(
        field_name(path),
        "name" | "namespace" | "sectionName" | "gatewayClassName" | "hostname" | "hostnames"
    );
    is_name || path.starts_with("metadata.labels") || path.starts_with("spec.selector")
}

impl Templates {
    /// Gives the expressions in `document` placeholders where it needs them, and marks their fields as unknown.
    pub(crate) fn replace_in(&mut self, document: &mut Document) {
        let is_checked = document.is_routing_object() || document.is("", "Namespace");
        let text = document.source_text();
        let may_have_expression = document.rendered.is_some() || text.contains("{{") || text.contains("${");
        if document.is_final || !is_checked || !may_have_expression {
            return;
        }

        let mut value = document.read_value().into_owned();
        let mut fields = Vec::new();
        self.replace_in_value(&mut value, "", &mut fields);
        if fields.is_empty() {
            return;
        }
        fit_types(&mut value, &fields);

        // Text that is valid as it is written may be literal.
        let mut literal = BTreeSet::new();
        walk(&value, "", &mut |path, field| {
            if field.as_str().and_then(split_at_expression).is_some() {
                literal.insert(path.to_owned());
            }
        });
        fields.retain(|(path, _)| !literal.contains(path));
        if fields.is_empty() {
            return;
        }
        self.expressions
            .extend(fields.iter().map(|(_, expression)| expression.clone()));
        document.unknown_fields.extend(fields);
        *document = document.clone().with_value(value);
    }

    /// Adds to `fields` each string with an expression in `value`, which is the field at `path`.
    fn replace_in_value(&mut self, value: &mut Value, path: &str, fields: &mut Vec<(String, String)>) {
        match value {
            Value::String(text) => {
                if let Some((_, expression, _)) = split_at_expression(text) {
                    fields.push((path.to_owned(), expression.to_owned()));
                    if is_compared(path) && text.len() <= LONGEST_COMPARED_TEXT {
                        *text = self.with_placeholders(text);
                    }
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.replace_in_value(item, &format!("{path}[{index}]"), fields);
                }
            }
            Value::Object(entries) => {
                for (name, entry) in entries {
                    self.replace_in_value(entry, &child_path(path, name), fields);
                }
            }
            _ => {}
        }
    }

    fn with_placeholders(&mut self, text: &str) -> String {
        let mut result = String::new();
        let mut rest = text;
        while let Some((before, expression, after)) = split_at_expression(rest) {
            let placeholder = placeholder(variable_name(expression));
            result.push_str(before);
            result.push_str(&placeholder);
            self.placeholders.insert(placeholder);
            rest = after;
        }
        result + rest
    }
}

/// The hostnames of `document` that have one of the `placeholders`, each with `*` in its place.
pub(crate) fn unknown_hostnames(document: &Document, placeholders: &BTreeSet<String>) -> Vec<String> {
    let mut patterns = Vec::new();
    if document.unknown_fields.is_empty() || !document.is_of_gateway() {
        return patterns;
    }
    walk(document.value(), "", &mut |path, value| {
        let is_of_listener = path.starts_with("spec.listeners") && field_name(path) == "hostname";
        if (is_of_listener || path.starts_with("spec.hostnames"))
            && document.is_unknown_field(path)
            && let Some(hostname) = value.as_str()
        {
            let mut pattern = hostname.to_owned();
            // Of two placeholders with the same beginning, the longer one is replaced first.
            for placeholder in placeholders.iter().rev() {
                pattern = pattern.replace(placeholder, "*");
            }
            patterns.push(if pattern == hostname { "*".to_owned() } else { pattern });
        }
    });
    patterns
}
