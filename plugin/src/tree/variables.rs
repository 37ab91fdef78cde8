//! Substitutes `${NAME}` as Flux does. A variable without a value gets a placeholder, so that its object is still checked.

use std::collections::BTreeMap;

use gateway_shared::resources::decode;
use serde_json::{Value, json};

use super::budget::{RenderBudget, VALUE_BYTES};
use super::content::{Content, MissingVariable};
use super::document::{Document, child_path, field_name, parse_within};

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
    let address = format!(
        "192.0.2.{}",
        2 + name.bytes().fold(0, |sum: u32, it| (sum * 31 + u32::from(it)) % 251)
    );
    let field = field_name(path).to_lowercase();
    let is_url = ["issuer", "uri", "url", "endpoint"]
        .iter()
        .any(|ending| field.ends_with(ending));
    match field.as_str() {
        _ if path.to_lowercase().contains("cidr") => address + if written.contains('/') { "" } else { "/32" },
        "address" | "loadbalancerip" | "clusterip" => address,
        "value" if path.starts_with("spec.addresses") => address,
        _ if is_url && written.starts_with("${") => format!("https://{}", placeholder(name)),
        _ => placeholder(name),
    }
}

/// The length of `text` up to the brace that closes a `${` before it.
fn closing_brace(text: &str) -> Option<usize> {
    let mut depth = 1;
    text.bytes().position(|byte| {
        depth += i32::from(byte == b'{') - i32::from(byte == b'}');
        depth == 0
    })
}

/// `value` after an operation of the shell's parameter expansion, such as `/./-`; `None` for one that Flux lacks.
fn transformed(value: &str, operation: &str, budget: &RenderBudget) -> Option<String> {
    budget.spend_bytes(value.len().saturating_mul(COPIES));
    if budget.is_spent() {
        return None;
    }
    let mut characters = operation.chars();
    let (Some(operator), rest) = (characters.next(), characters.as_str()) else {
        return Some(value.to_owned());
    };
    let (is_doubled, rest) = rest.strip_prefix(operator).map_or((false, rest), |rest| (true, rest));
    let kept = match (operator, rest.split_once('*')) {
        ('/', _) => {
            let (from, to) = rest.split_once('/').unwrap_or((rest, ""));
            let count = if is_doubled { value.matches(from).count() } else { 1 };
            budget.spend_bytes(count.saturating_mul(to.len()).saturating_mul(COPIES));
            return (!budget.is_spent()).then(|| value.replacen(from, to, count));
        }
        ('^', _) if is_doubled => return Some(value.to_uppercase()),
        (',', _) if is_doubled => return Some(value.to_lowercase()),
        (':', _) => {
            let (start, length) = rest
                .split_once(':')
                .map_or((rest, Some(usize::MAX)), |(a, b)| (a, b.parse().ok()));
            return Some(value.chars().skip(start.parse().ok()?).take(length?).collect());
        }
        ('%', None) => value.strip_suffix(rest),
        ('#', None) => value.strip_prefix(rest),
        ('%', Some((mark, ""))) => if is_doubled {
            value.split_once(mark)
        } else {
            value.rsplit_once(mark)
        }
        .map(|it| it.0),
        ('#', Some(("", mark))) => if is_doubled {
            value.rsplit_once(mark)
        } else {
            value.split_once(mark)
        }
        .map(|it| it.1),
        _ => return None,
    };
    Some(kept.unwrap_or(value).to_owned())
}

/// The substitution in one document.
struct Substitution<'v> {
    variables: &'v Variables,
    budget: &'v RenderBudget,
    /// The fields with a placeholder, each with its variable.
    unknown: Vec<(String, String)>,
}

impl Substitution<'_> {
    fn value(&mut self, value: &mut Value, path: &str) {
        match value {
            Value::String(written) if written.contains("${") => {
                let text = self.text(written, path, 0);
                // Flux substitutes in YAML text, where such a string has no quotes.
                let may_be_typed = written.starts_with("${") && text != *written;
                let typed = if may_be_typed {
                    parse_within(&text, self.budget)
                } else {
                    None
                };
                *value = typed
                    .filter(|it| it.is_number() || it.is_boolean() || it.is_array())
                    .unwrap_or(text.into());
            }
            Value::Array(all) => all
                .iter_mut()
                .enumerate()
                .for_each(|(at, it)| self.value(it, &format!("{path}[{at}]"))),
            Value::Object(fields) => {
                for (name, mut field) in std::mem::take(fields) {
                    let name = self.text(&name, path, 0);
                    self.value(&mut field, &child_path(path, &name));
                    fields.insert(name, field);
                }
            }
            _ => {}
        }
    }

    fn text(&mut self, written: &str, path: &str, depth: usize) -> String {
        let mut result = String::new();
        let mut rest = written;
        while let Some((before, after)) = rest.split_once("${") {
            if self.budget.is_spent() {
                break;
            }
            let Some((inside, tail)) = closing_brace(after).and_then(|end| after.split_at_checked(end)) else {
                break;
            };
            let escaped = before.strip_suffix('$').filter(|_| self.variables.is_post_build);
            let value = escaped
                .is_none()
                .then(|| self.expand(inside, path, written, depth))
                .flatten();
            result.push_str(escaped.unwrap_or(before));
            result.push_str(&value.unwrap_or_else(|| format!("${{{inside}}}")));
            rest = tail.strip_prefix('}').unwrap_or(tail);
        }
        result + rest
    }

    /// The value of `${inside}`; `None` if it is literal text.
    fn expand(&mut self, inside: &str, path: &str, written: &str, depth: usize) -> Option<String> {
        let end = inside
            .find(|it: char| !it.is_ascii_alphanumeric() && it != '_')
            .unwrap_or(inside.len());
        let (name, operation) = inside.split_at_checked(end)?;
        let known = self.variables.values.get(name);
        let is_free_text = matches!(field_name(path), "inline" | "text" | "substitution" | "value")
            && !path.ends_with("path.value")
            && !path.starts_with("spec.addresses");
        let may_be_literal = !self.variables.is_post_build && (is_free_text || name != name.to_uppercase());
        if !name.starts_with(|it: char| it.is_ascii_alphabetic() || it == '_') || (known.is_none() && may_be_literal) {
            return None;
        }
        let default = [":=", ":-", "=", "-"]
            .into_iter()
            .find_map(|it| operation.strip_prefix(it));
        let operation = if default.is_some() { "" } else { operation };
        match (known, default) {
            (Some(Some(value)), _) if !value.is_empty() || default.is_none() => {
                transformed(value, operation, self.budget)
            }
            (Some(Some(_)) | None, Some(default)) if depth < MAX_DEPTH => Some(self.text(default, path, depth + 1)),
            _ => {
                self.budget.spend_bytes(VALUE_BYTES + path.len());
                self.unknown.push((path.to_owned(), name.to_owned()));
                let text = placeholder_at(name, path, written);
                Some(transformed(&text, operation, self.budget).unwrap_or(text))
            }
        }
    }
}

/// Gives the `fields` of `manifest` placeholders of the type that their schema requires.
fn fit_types(manifest: &mut Value, fields: &[(String, String)]) {
    let texts = [
        "1s",
        "var.invalid",
        "var",
        "192.0.2.2",
        "192.0.2.0/24",
        "https://var.invalid",
        "/var",
    ];
    for candidate in [json!(1), json!(true)].into_iter().chain(texts.map(Value::from)) {
        let decoded = decode::applied("", &manifest.to_string());
        let errors = decoded
            .errors
            .iter()
            .chain(decoded.objects.iter().flat_map(|it| &it.refused));
        let wrong: Vec<&String> = errors
            .flat_map(|error| fields.iter().map(|(path, _)| path).filter(|path| **path == error.path))
            .collect();
        if wrong.is_empty() {
            return;
        }
        for path in wrong {
            let pointer = format!("/{}", path.replace(['.', '['], "/").replace(']', ""));
            manifest
                .pointer_mut(&pointer)
                .into_iter()
                .for_each(|value| candidate.clone_into(value));
        }
    }
}

impl Variables {
    /// `document` with its variables replaced. Those without a value are noted in `content` if they affect the result.
    pub(super) fn substitute(&self, document: Document, content: &mut Content, budget: &RenderBudget) -> Document {
        let may_have_any = document.rendered.is_some() || document.source_text().contains("${");
        let is_off = |place| document.text(&format!("/metadata/{place}/{SWITCH}")) == "disabled";
        if !may_have_any || document.kind == "CustomResourceDefinition" || is_off("annotations") || is_off("labels") {
            return document;
        }
        let mut value = document.value().clone();
        let mut substitution = Substitution {
            variables: self,
            budget,
            unknown: Vec::new(),
        };
        substitution.value(&mut value, "");
        if value == *document.value() || budget.is_spent() {
            return document;
        }
        budget.spend_value(&value);
        let Substitution {
            variables: _,
            budget: _,
            unknown,
        } = substitution;
        let is_checked = document.is_of_gateway() || document.is("", "Service");
        if is_checked && !unknown.is_empty() {
            fit_types(&mut value, &unknown);
        }
        let mut document = document.with_value(value);
        for (path, name) in unknown
            .iter()
            .filter(|(path, _)| is_checked && !path.contains("annotations"))
        {
            let is_undefined = self.is_post_build && self.is_complete && !self.values.contains_key(name);
            content.variables.entry(name.clone()).or_insert_with(|| {
                let mut object = document.reported();
                object.origin = Some(document.location(path));
                MissingVariable {
                    object,
                    path: path.clone(),
                    is_undefined,
                }
            });
        }
        document.unknown_fields.extend(unknown);
        document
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
                .text(written, "spec.a", 0),
                expected
            );
        }
    }
}
