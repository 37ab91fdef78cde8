//! Fills in the few template actions in values whose result is known without the chart, such as `{{ .Release.Name }}`.

use serde_json::Value;

use super::names::full_name;
use crate::content::Release;
use crate::document::unquoted;

/// The length of the longest name or hostname.
const LONGEST_VALUE: usize = 253;

/// Whether `text` has a part that a template, a variable or a plugin of Argo CD fills in.
pub(super) fn has_template(text: &str) -> bool {
    ["{{", "${", "<path:"].iter().any(|start| text.contains(start))
}

/// `text` with the known actions filled in. The others stay.
pub(super) fn resolve_text(text: &str, release: &Release) -> String {
    let mut result = String::new();
    let mut rest = text;
    while let Some((before, after)) = rest.split_once("{{")
        && let Some((action, tail)) = after.split_once("}}")
    {
        result.push_str(before);
        match evaluate(action, release) {
            Some(value) if !value.is_empty() && value.len() <= LONGEST_VALUE => result.push_str(&value),
            _ => result.push_str(&format!("{{{{{action}}}}}")),
        }
        rest = tail;
    }
    result + rest
}

/// Fills in the known actions in each string of `value`.
pub(super) fn resolve(value: &mut Value, release: &Release) {
    match value {
        Value::String(text) => *text = resolve_text(text, release),
        Value::Array(items) => {
            for item in items {
                resolve(item, release);
            }
        }
        Value::Object(fields) => {
            for field in fields.values_mut() {
                resolve(field, release);
            }
        }
        _ => {}
    }
}

fn evaluate(action: &str, release: &Release) -> Option<String> {
    let expression = action.trim_matches(['-', ' ']).trim_start_matches('$');
    match expression {
        ".Release.Name" => return Some(release.name.clone()),
        ".Release.Namespace" => return Some(release.namespace.clone()),
        _ => {}
    }

    let words: Vec<&str> = expression.split_whitespace().collect();
    match words.as_slice() {
        ["include" | "template", name, "." | "$"] if name.ends_with(".fullname\"") => Some(full_name(release)),
        [path] => {
            let pointer = path.strip_prefix(".Values")?.replace('.', "/");
            let value = release.values.pointer(&pointer)?;
            (value.is_string() || value.is_number()).then(|| unquoted(value))
        }
        _ => None,
    }
}
