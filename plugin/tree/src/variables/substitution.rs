//! Replaces the variables in the value of one document.

use serde_json::Value;

use super::definitions::{ProblemKind, SubstitutionMode, VariableProblem, Variables, VariablesRead, affects_routing};
use super::expression::{COPIES, Expression, Operation, SyntaxError, changed};
use super::placeholders::placeholder_at;
use super::scalar::{Reparsed, reparsed};
use crate::budget::{RenderBudget, VALUE_BYTES};
use crate::document::{Document, child_path, field_name};

/// How deeply defaults may be nested.
const MAX_DEPTH: usize = 8;

/// How many characters of an invalid expression are shown.
const SHOWN_CHARACTERS: usize = 40;

/// The substitution in one document.
pub(super) struct Substitution<'v> {
    pub(super) variables: &'v Variables,
    pub(super) document: &'v Document,
    pub(super) budget: &'v RenderBudget,
    /// The fields that an API server would reject as they are written.
    pub(super) rejected: Vec<String>,
    /// The fields whose value is unknown, each with its variable.
    pub(super) unknown: Vec<(String, String)>,
    pub(super) problems: Vec<VariableProblem>,
}

/// The string in which variables are replaced.
#[derive(Clone, Copy)]
struct Field<'f> {
    path: &'f str,
    written: &'f str,
}

/// Whether the field at `path` has any text, such as a script or a header value, in which `${…}` may be meant literally.
fn is_free_text(path: &str) -> bool {
    let is_text = matches!(field_name(path), "inline" | "text" | "substitution" | "value");
    let is_new_path = matches!(field_name(path), "replaceFullPath" | "replacePrefixMatch");
    (is_text || is_new_path) && !path.ends_with("path.value") && !path.starts_with("spec.addresses")
}

/// The name of the first variable in `written`.
fn first_variable(written: &str) -> Option<&str> {
    let (_, after) = written.split_once("${")?;
    let (expression, _) = Expression::parse(after).ok()?;
    Some(expression.name)
}

impl Substitution<'_> {
    /// Replaces the variables in all strings and keys of `value`, which is the field at `path`.
    pub(super) fn substitute_value(&mut self, value: &mut Value, path: &str) {
        match value {
            Value::String(written) if written.contains('$') => {
                *value = self.substitute_string(Field { path, written });
            }
            Value::Array(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.substitute_value(item, &format!("{path}[{index}]"));
                }
            }
            Value::Object(fields) => {
                for (name, mut field) in std::mem::take(fields) {
                    let name = self.substitute_text(&name, Field { path, written: &name }, 0);
                    self.substitute_value(&mut field, &child_path(path, &name));
                    fields.insert(name, field);
                }
            }
            _ => {}
        }
    }

    fn is_flux(&self) -> bool {
        self.variables.mode == SubstitutionMode::On
    }

    /// The value that the string of `field` becomes.
    fn substitute_string(&mut self, field: Field<'_>) -> Value {
        let unknown_before = self.unknown.len();
        let text = self.substitute_text(field.written, field, 0);
        let Some(name) = first_variable(field.written) else {
            return text.into();
        };
        if text == field.written || self.unknown.len() > unknown_before {
            return text.into();
        }

        match reparsed(field.written, &text, self.budget) {
            Reparsed::Value(value) => return value,
            Reparsed::Invalid if self.is_flux() => self.note(field, ProblemKind::InvalidYaml(name.to_owned())),
            Reparsed::Unknown if self.is_flux() => {
                self.note(field, ProblemKind::NotEvaluated(name.to_owned()));
                self.note_unknown(field, name);
            }
            Reparsed::Invalid | Reparsed::Unknown => {}
        }
        text.into()
    }

    /// `text` with each `${…}` replaced. `depth` is the number of defaults that it is nested in.
    fn substitute_text(&mut self, text: &str, field: Field<'_>, depth: usize) -> String {
        let mut result = String::new();
        let mut rest = text;
        while let Some((before, after_dollar)) = rest.split_once('$') {
            if self.budget.is_spent() {
                break;
            }
            result.push_str(before);
            rest = after_dollar;

            let Some(after_brace) = rest.strip_prefix('{') else {
                result.push('$');
                // For Flux, `$$` is one literal dollar sign, but not in a default.
                if self.is_flux() && depth == 0 {
                    rest = rest.strip_prefix('$').unwrap_or(rest);
                }
                continue;
            };
            match Expression::parse(after_brace) {
                Ok((expression, tail)) => {
                    let value = self.expand(&expression, field, depth);
                    result.push_str(&value.unwrap_or_else(|| format!("${{{}}}", expression.text)));
                    rest = tail;
                }
                Err(SyntaxError::Rejected) => {
                    result.push_str(&self.reject(after_brace, field));
                    if self.is_flux() {
                        rest = after_brace.split_once('}').map_or("", |(_, tail)| tail);
                    }
                }
                Err(SyntaxError::Unclosed) => {
                    result.push('$');
                    break;
                }
            }
        }
        result + rest
    }

    /// The text for a `${` that Flux fails on. `after_brace` follows it.
    fn reject(&mut self, after_brace: &str, field: Field<'_>) -> String {
        if !self.is_flux() {
            return "$".to_owned();
        }
        let start: String = after_brace.chars().take(SHOWN_CHARACTERS).collect();
        let shown = start.split_inclusive('}').next().unwrap_or_default();
        let name = shown
            .split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
            .next();
        let name = name.filter(|name| !name.is_empty()).unwrap_or("unnamed");
        self.note(field, ProblemKind::Syntax(format!("${{{shown}")));
        self.placeholder(field, name)
    }

    /// The value of `expression`; `None` if it is literal text.
    fn expand(&mut self, expression: &Expression<'_>, field: Field<'_>, depth: usize) -> Option<String> {
        let name = expression.name;
        let definition = self.variables.values.get(name);
        if definition.is_none() && self.may_be_literal(name, field) {
            return None;
        }
        if definition.is_none() && self.variables.mode == SubstitutionMode::Off {
            let is_rejected = self.is_rejected(field);
            let problem = ProblemKind::NotReplaced {
                name: name.to_owned(),
                is_rejected,
            };
            self.note(field, problem);
            return Some(self.placeholder(field, name));
        }

        let value = match (definition, expression.operation) {
            (Some(None), Operation::Default(_)) => return Some(self.placeholder(field, name)),
            (_, Operation::Default(default)) if depth < MAX_DEPTH => self.value_or_default(name, default, field, depth),
            (Some(Some(value)), Operation::Change(change)) => changed(value, change, self.budget),
            (None | Some(None), Operation::Change(change)) => {
                if definition.is_none() && self.variables.completeness != VariablesRead::Incomplete {
                    self.note(field, ProblemKind::Undefined(name.to_owned()));
                }
                let text = self.placeholder(field, name);
                Some(changed(&text, change, self.budget).unwrap_or(text))
            }
            (_, Operation::Default(_) | Operation::Other) => None,
        };
        if value.is_some() {
            return value;
        }
        self.note(field, ProblemKind::NotEvaluated(name.to_owned()));
        Some(self.placeholder(field, name))
    }

    /// The value of the variable `name`, or `default` if that is missing or empty.
    fn value_or_default(&mut self, name: &str, default: &str, field: Field<'_>, depth: usize) -> Option<String> {
        // Flux evaluates a default even if it doesn't use it, so an undefined variable in it is still a problem.
        let unknown_before = self.unknown.len();
        let default = self.substitute_text(default, field, depth + 1);
        match self.variables.values.get(name) {
            Some(Some(value)) if !value.is_empty() => {
                self.unknown.truncate(unknown_before);
                return changed(value, "", self.budget);
            }
            None if self.is_flux() && self.variables.completeness == VariablesRead::Incomplete => {
                self.note(field, ProblemKind::AssumedDefault(name.to_owned()));
            }
            _ => {}
        }
        self.budget.spend_bytes(default.len().saturating_mul(COPIES));
        Some(default)
    }

    /// Whether `${name}` may be meant as it is written.
    fn may_be_literal(&self, name: &str, field: Field<'_>) -> bool {
        if self.is_flux() || self.is_rejected(field) {
            return false;
        }
        if self.variables.mode == SubstitutionMode::Off && !affects_routing(self.document, field.path) {
            return true;
        }
        if field.path.starts_with("spec.patches") && self.may_define_itself(name) {
            return true;
        }
        is_free_text(field.path) || name != name.to_uppercase() || name.starts_with(char::is_numeric)
    }

    /// Whether the document is a Kustomization that may define the variable `name`. Flux then replaces it in the objects
    /// that the Kustomization patches.
    fn may_define_itself(&self, name: &str) -> bool {
        let has = |field: &str| {
            self.document
                .value()
                .pointer(&format!("/spec/postBuild/{field}"))
                .is_some()
        };
        has("substituteFrom") || has(&format!("substitute/{name}"))
    }

    fn is_rejected(&self, field: Field<'_>) -> bool {
        self.rejected.iter().any(|path| path == field.path)
    }

    /// The placeholder for the variable `name`, which makes `field` unknown.
    fn placeholder(&mut self, field: Field<'_>, name: &str) -> String {
        self.note_unknown(field, name);
        placeholder_at(name, field.path, field.written)
    }

    fn note_unknown(&mut self, field: Field<'_>, name: &str) {
        self.budget.spend_bytes(VALUE_BYTES + field.path.len());
        self.unknown.push((field.path.to_owned(), name.to_owned()));
    }

    fn note(&mut self, field: Field<'_>, kind: ProblemKind) {
        self.budget.spend_bytes(VALUE_BYTES + field.path.len());
        let path = field.path.to_owned();
        self.problems.push(VariableProblem { path, kind });
    }
}
