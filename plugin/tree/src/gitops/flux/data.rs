//! The entries of the ConfigMaps and Secrets that hold variables and Helm values.

use std::collections::BTreeMap;

use base64::Engine as _;
use serde_json::Value;

use crate::document::{Document, unquoted};

/// The entries of a ConfigMap or Secret. A value is `None` if it is encrypted, isn't text, or has an unknown variable.
pub(super) fn data_entries(document: &Document) -> BTreeMap<&str, Option<String>> {
    let mut entries = BTreeMap::new();
    for field in ["data", "stringData"] {
        let Some(Value::Object(data)) = document.value().get(field) else {
            continue;
        };
        for (key, written) in data {
            entries.insert(key.as_str(), entry_text(document, field, key, written));
        }
    }
    entries
}

fn entry_text(document: &Document, field: &str, key: &str, written: &Value) -> Option<String> {
    let text = if written.is_null() {
        String::new()
    } else {
        unquoted(written)
    };
    // Several lines are a file, such as Helm values, which is still of use with a placeholder in it.
    let is_placeholder = document.is_unknown_field(&format!("{field}.{key}")) && !text.contains('\n');
    if is_placeholder || document.is_encrypted() {
        return None;
    }

    if document.kind == "Secret" && field == "data" {
        let bytes = base64::engine::general_purpose::STANDARD.decode(&text).ok()?;
        return String::from_utf8(bytes).ok();
    }
    Some(text)
}

/// Whether the object may have other entries in the cluster: it is empty, partial, or left to another writer.
pub(super) fn may_have_other_entries(document: &Document) -> bool {
    let apply_policy = document.string_at("/metadata/annotations/kustomize.toolkit.fluxcd.io~1ssa");
    let is_left_to_others = !matches!(apply_policy.to_lowercase().as_str(), "" | "override");
    is_left_to_others || document.partial.is_some() || data_entries(document).is_empty()
}

/// Whether a controller copies the object to other namespaces.
pub(super) fn is_replicated(document: &Document) -> bool {
    let Some(Value::Object(annotations)) = document.value().pointer("/metadata/annotations") else {
        return false;
    };
    let is_of_replicator = |name: &String| ["reflect", "replicat", "sync"].iter().any(|word| name.contains(word));
    annotations.keys().any(is_of_replicator)
}
