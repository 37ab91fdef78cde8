//! Substitutes `${NAME}` as Flux does. A variable without a value gets a placeholder, so that its object is still checked.

use std::collections::BTreeMap;

use gateway_shared::resources::decode;
use serde_json::{Value, json};

use super::budget::{RenderBudget, VALUE_BYTES};
use super::content::{Content, MissingVariable};
use super::document::{Document, child_path, field_name, parse_within, string_at};

/// The annotation or label with which an object turns substitution off.
const SWITCH: &str = "kustomize.toolkit.fluxcd.io~1substitute";

/// How deeply defaults may be nested.
const MAX_DEPTH: usize = 8;

/// How many copies of a substituted text exist at one time, while it is parsed and passed on.
const COPIES: usize = 8;

/// The variables of one Flux Kustomization, or of the command line alone.
#[derive(Clone, Debug, Default)]
pub(super) struct Variables {
    /// The values by name; `None` if the value is encrypted.
    pub(super) values: BTreeMap<String, Option<String>>,
    /// Whether Flux substitutes here. Otherwise `${…}` may be literal text.
    pub(super) is_post_build: bool,
    /// Whether all ConfigMaps and Secrets with variables were found.
    pub(super) is_complete: bool,
}

/// The text that stands for the variable `name`. It is a valid name, and a valid hostname if one is likely meant.
pub(super) fn placeholder(name: &str) -> String {
    let label = name.to_lowercase().replace('_', "-");
    let is_host = ["domain", "host", "fqdn", "zone", "url"]
        .iter()
        .any(|word| label.contains(word));
    if is_host {
        format!("{}.invalid", label.trim_matches('-'))
    } else {
        format!("var-{}", label.trim_matches('-'))
    }
}

/// The placeholder for `name` in the field at `path`, whose text is `written`.
fn placeholder_at(name: &str, path: &str, written: &str) -> String {
    if path.to_lowercase().contains("cidr") {
        let prefix_length = if written.contains('/') { "" } else { "/32" };
        return placeholder_address(name) + prefix_length;
    }

    let field = field_name(path).to_lowercase();
    let is_gateway_address = field == "value" && path.starts_with("spec.addresses");
    if is_gateway_address || matches!(field.as_str(), "address" | "loadbalancerip" | "clusterip") {
        return placeholder_address(name);
    }

    let is_url = ["issuer", "uri", "url", "endpoint"]
        .iter()
        .any(|ending| field.ends_with(ending));
    if is_url && written.starts_with("${") {
        return format!("https://{}", placeholder(name));
    }
    placeholder(name)
}

/// An address in the range for documentation. It comes from a hash of `name`, so that two variables rarely get the same.
fn placeholder_address(name: &str) -> String {
    let mut hash: u32 = 0;
    for byte in name.bytes() {
        hash = (hash * 31 + u32::from(byte)) % 251;
    }
    format!("192.0.2.{}", hash + 2)
}

/// The length of `text` up to the brace that closes a `${` before it.
fn closing_brace(text: &str) -> Option<usize> {
    let mut depth: usize = 1;
    for (index, byte) in text.bytes().enumerate() {
        match byte {
            b'{' => depth += 1,
            b'}' if depth == 1 => return Some(index),
            b'}' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// `value` after an operation of the shell's parameter expansion, such as `/./-`; `None` for one that Flux lacks.
fn transformed(value: &str, operation: &str, budget: &RenderBudget) -> Option<String> {
    budget.spend_bytes(value.len().saturating_mul(COPIES));
    if budget.is_spent() {
        return None;
    }
    let mut characters = operation.chars();
    let Some(operator) = characters.next() else {
        return Some(value.to_owned());
    };
    let after_operator = characters.as_str();
    let is_doubled = after_operator.starts_with(operator);
    let argument = after_operator.strip_prefix(operator).unwrap_or(after_operator);

    match operator {
        '/' => replaced(value, argument, is_doubled, budget),
        '^' if is_doubled => Some(value.to_uppercase()),
        ',' if is_doubled => Some(value.to_lowercase()),
        ':' => substring(value, argument),
        '%' => without_suffix(value, argument, is_doubled).map(str::to_owned),
        '#' => without_prefix(value, argument, is_doubled).map(str::to_owned),
        _ => None,
    }
}

/// `${NAME/FROM/TO}`, or `${NAME//FROM/TO}` for every match. `argument` is `FROM/TO`.
fn replaced(value: &str, argument: &str, replaces_all: bool, budget: &RenderBudget) -> Option<String> {
    let (from, to) = argument.split_once('/').unwrap_or((argument, ""));
    let count = if replaces_all { value.matches(from).count() } else { 1 };
    budget.spend_bytes(count.saturating_mul(to.len()).saturating_mul(COPIES));
    if budget.is_spent() {
        return None;
    }
    Some(value.replacen(from, to, count))
}

/// `${NAME:START}` or `${NAME:START:LENGTH}`. `argument` is what follows the first colon.
fn substring(value: &str, argument: &str) -> Option<String> {
    let (start, length) = match argument.split_once(':') {
        Some((start, length)) => (start, length.parse().ok()?),
        None => (argument, usize::MAX),
    };
    Some(value.chars().skip(start.parse().ok()?).take(length).collect())
}

/// `${NAME%PATTERN}`, or `${NAME%%PATTERN}` for the longest match. The pattern is `TEXT` or `TEXT*`.
fn without_suffix<'v>(value: &'v str, pattern: &str, is_longest: bool) -> Option<&'v str> {
    let rest = match pattern.split_once('*') {
        None => value.strip_suffix(pattern),
        Some((text, "")) if is_longest => value.split_once(text).map(|(before, _)| before),
        Some((text, "")) => value.rsplit_once(text).map(|(before, _)| before),
        Some(_) => return None,
    };
    Some(rest.unwrap_or(value))
}

/// `${NAME#PATTERN}`, or `${NAME##PATTERN}` for the longest match. The pattern is `TEXT` or `*TEXT`.
fn without_prefix<'v>(value: &'v str, pattern: &str, is_longest: bool) -> Option<&'v str> {
    let rest = match pattern.split_once('*') {
        None => value.strip_prefix(pattern),
        Some(("", text)) if is_longest => value.rsplit_once(text).map(|(_, after)| after),
        Some(("", text)) => value.split_once(text).map(|(_, after)| after),
        Some(_) => return None,
    };
    Some(rest.unwrap_or(value))
}

/// Splits the inside of `${…}` into the variable's name and the operation after it; `None` if it has no valid name.
fn split_name(expression: &str) -> Option<(&str, &str)> {
    if !expression.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_') {
        return None;
    }
    let end = expression
        .find(|character: char| !character.is_ascii_alphanumeric() && character != '_')
        .unwrap_or(expression.len());
    expression.split_at_checked(end)
}

/// Whether the field at `path` has any text, such as a script or a header value, in which `${…}` may be meant literally.
fn is_free_text(path: &str) -> bool {
    matches!(field_name(path), "inline" | "text" | "substitution" | "value")
        && !path.ends_with("path.value")
        && !path.starts_with("spec.addresses")
}

/// The substitution in one document.
struct Substitution<'v> {
    variables: &'v Variables,
    budget: &'v RenderBudget,
    /// The fields with a placeholder, each with its variable.
    unknown: Vec<(String, String)>,
}

impl Substitution<'_> {
    /// Replaces the variables in all strings and keys of `value`, which is the field at `path`.
    fn substitute_value(&mut self, value: &mut Value, path: &str) {
        match value {
            Value::String(written) if written.contains("${") => {
                *value = self.substitute_string(written, path);
            }
            Value::Array(items) => {
                for (index, item) in items.iter_mut().enumerate() {
                    self.substitute_value(item, &format!("{path}[{index}]"));
                }
            }
            Value::Object(fields) => {
                for (name, mut field) in std::mem::take(fields) {
                    let name = self.substitute_text(&name, path, 0);
                    self.substitute_value(&mut field, &child_path(path, &name));
                    fields.insert(name, field);
                }
            }
            _ => {}
        }
    }

    /// The value that the string `written` becomes.
    fn substitute_string(&mut self, written: &str, path: &str) -> Value {
        let text = self.substitute_text(written, path, 0);
        // Flux substitutes in YAML text. A string that starts with a variable has no quotes there, so its type can change.
        if written.starts_with("${")
            && text != written
            && let Some(typed) = parse_within(&text, self.budget)
            && (typed.is_number() || typed.is_boolean() || typed.is_array())
        {
            return typed;
        }
        Value::String(text)
    }

    /// `written` with each `${…}` replaced. `depth` is the number of defaults that it is nested in.
    fn substitute_text(&mut self, written: &str, path: &str, depth: usize) -> String {
        let mut result = String::new();
        let mut rest = written;
        while let Some((before, after)) = rest.split_once("${") {
            if self.budget.is_spent() {
                break;
            }
            let Some((expression, tail)) = closing_brace(after).and_then(|end| after.split_at_checked(end)) else {
                break;
            };

            // For Flux, `$${NAME}` is the literal text `${NAME}`.
            let value = if self.variables.is_post_build
                && let Some(before_escape) = before.strip_suffix('$')
            {
                result.push_str(before_escape);
                None
            } else {
                result.push_str(before);
                self.expand(expression, path, written, depth)
            };
            match value {
                Some(value) => result.push_str(&value),
                None => result.push_str(&format!("${{{expression}}}")),
            }
            rest = tail.strip_prefix('}').unwrap_or(tail);
        }
        result + rest
    }

    /// The value of `${expression}` in the text `written` at `path`; `None` if it is literal text.
    fn expand(&mut self, expression: &str, path: &str, written: &str, depth: usize) -> Option<String> {
        let (name, operation) = split_name(expression)?;
        let definition = self.variables.values.get(name);
        let may_be_literal = !self.variables.is_post_build && (is_free_text(path) || name != name.to_uppercase());
        if definition.is_none() && may_be_literal {
            return None;
        }

        let default = [":=", ":-", "=", "-"]
            .into_iter()
            .find_map(|operator| operation.strip_prefix(operator));
        let operation = if default.is_some() { "" } else { operation };

        // An empty value counts as unset if there is a default.
        if let Some(Some(value)) = definition
            && (!value.is_empty() || default.is_none())
        {
            return transformed(value, operation, self.budget);
        }
        let is_encrypted = matches!(definition, Some(None));
        if let Some(default) = default
            && !is_encrypted
            && depth < MAX_DEPTH
        {
            return Some(self.substitute_text(default, path, depth + 1));
        }

        self.budget.spend_bytes(VALUE_BYTES + path.len());
        self.unknown.push((path.to_owned(), name.to_owned()));
        let text = placeholder_at(name, path, written);
        Some(transformed(&text, operation, self.budget).unwrap_or(text))
    }
}

/// Gives the `fields` of `manifest` placeholders of the type that their schema requires. It tries one candidate after
/// the other in the fields that are still rejected.
fn fit_types(manifest: &mut Value, fields: &[(String, String)]) {
    let candidates = [
        json!(1),
        json!(true),
        json!("1s"),
        json!("var.invalid"),
        json!("var"),
        json!("192.0.2.2"),
        json!("192.0.2.0/24"),
        json!("https://var.invalid"),
        json!("/var"),
    ];
    for candidate in candidates {
        let rejected = rejected_paths(manifest, fields);
        if rejected.is_empty() {
            return;
        }
        for path in rejected {
            let pointer = format!("/{}", path.replace(['.', '['], "/").replace(']', ""));
            if let Some(value) = manifest.pointer_mut(&pointer) {
                candidate.clone_into(value);
            }
        }
    }
}

/// The paths of those `fields` whose value in `manifest` an API server would reject.
fn rejected_paths<'f>(manifest: &Value, fields: &'f [(String, String)]) -> Vec<&'f String> {
    let decoded = decode::applied("", &manifest.to_string());
    let refusals = decoded.objects.iter().flat_map(|object| &object.refused);
    let mut rejected = Vec::new();
    for error in decoded.errors.iter().chain(refusals) {
        if let Some((path, _)) = fields.iter().find(|(path, _)| *path == error.path) {
            rejected.push(path);
        }
    }
    rejected
}

fn may_have_variable(document: &Document) -> bool {
    document.kind != "CustomResourceDefinition"
        && (document.rendered.is_some() || document.source_text().contains("${"))
}

fn turns_substitution_off(object: &Value) -> bool {
    let is_disabled_in = |field: &str| string_at(object, &format!("/metadata/{field}/{SWITCH}")) == "disabled";
    is_disabled_in("annotations") || is_disabled_in("labels")
}

impl Variables {
    /// `document` with its variables replaced. Those without a value are noted in `content` if they affect the result.
    pub(super) fn substitute(&self, document: Document, content: &mut Content, budget: &RenderBudget) -> Document {
        if !may_have_variable(&document) {
            return document;
        }
        let original = document.read_value();
        if turns_substitution_off(&original) {
            return document;
        }

        let mut value = Value::clone(&original);
        let mut substitution = Substitution {
            variables: self,
            budget,
            unknown: Vec::new(),
        };
        substitution.substitute_value(&mut value, "");
        if value == *original || budget.is_spent() {
            return document;
        }
        budget.spend_value(&value);

        let unknown_fields = substitution.unknown;
        let affects_result = document.is_of_gateway() || document.is("", "Service");
        if affects_result && !unknown_fields.is_empty() {
            fit_types(&mut value, &unknown_fields);
        }
        let mut document = document.with_value(value);
        if affects_result {
            self.note_missing(&document, &unknown_fields, content);
        }
        document.unknown_fields.extend(unknown_fields);
        document
    }

    /// Notes in `content` the first use of each variable in the `unknown_fields` of `document`.
    fn note_missing(&self, document: &Document, unknown_fields: &[(String, String)], content: &mut Content) {
        for (path, name) in unknown_fields {
            if path.contains("annotations") || content.variables.contains_key(name) {
                continue;
            }
            let mut object = document.reported();
            object.origin = Some(document.location(path));
            let variable = MissingVariable {
                object,
                path: path.clone(),
                is_undefined: self.is_post_build && self.is_complete && !self.values.contains_key(name),
            };
            content.variables.insert(name.clone(), variable);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expansions_follow_the_shell_and_unknown_variables_get_a_placeholder() {
        let values = [("DOMAIN", Some("a.example.com")), ("EMPTY", Some("")), ("SEALED", None)];
        let values = values
            .into_iter()
            .map(|(name, value)| (name.to_owned(), value.map(str::to_owned)))
            .collect();
        let variables = Variables {
            values,
            is_post_build: true,
            is_complete: true,
        };
        let budget = RenderBudget::new(crate::tree::budget::TIME);
        for (written, expected) in [
            ("shop.${DOMAIN}", "shop.a.example.com"),
            ("${DOMAIN/./-}", "a-example.com"),
            ("${DOMAIN//./-}", "a-example-com"),
            ("${DOMAIN%%.*} ${DOMAIN#*.} ${DOMAIN:2:3}", "a example.com exa"),
            ("${OTHER:=${DOMAIN}} ${EMPTY:-b}", "a.example.com b"),
            ("$${DOMAIN} ${1} ${", "${DOMAIN} ${1} ${"),
            ("${SEALED:=b} ${MY_HOST}", "var-sealed my-host.invalid"),
        ] {
            assert_eq!(
                Substitution {
                    variables: &variables,
                    budget: &budget,
                    unknown: Vec::new()
                }
                .substitute_text(written, "spec.a", 0),
                expected
            );
        }
    }
}
