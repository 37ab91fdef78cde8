//! Inlines the patches and replacements of a kustomization, so that its copy names no file for them.

use gateway_shared::resources::decode;
use serde_json::{Value, json};

use super::job::KustomizeJob;
use super::original::{Original, pick_fields};
use crate::tree::budget::{VALUE_BYTES, value_bytes};
use crate::tree::document::{items_at, parse, parse_within, string_at, strings_at};

/// All patches, inline. A file with several patches gives one entry for each.
pub(super) fn inline_patches(original: &Original<'_>, job: &mut KustomizeJob) -> Vec<Value> {
    let budget = &original.files.budget;
    let legacy = legacy_entries(original.fields);
    let entries = legacy
        .iter()
        .chain(items_at(original.fields, "/patches"))
        .chain(items_at(original.fields, "/patchesJson6902"));

    let mut patches = Vec::new();
    for entry in entries {
        let path = entry.get("path").and_then(Value::as_str);
        let file = path.and_then(|path| original.read_file(path, job));
        let text = match &file {
            Some(file) => file.text.as_str(),
            None => string_at(entry, "/patch"),
        };

        for document in decode::documents(text) {
            budget.spend_bytes(copied_bytes(entry));
            if budget.is_spent() {
                return patches;
            }
            patches.push(inline_patch(entry, document.text, job.is_partial));
        }
        if let Some(file) = file {
            job.patches.insert(0, file);
        }
    }
    patches
}

/// The patches that are given as a string, which is a path or the patch itself, in the form of an entry of `patches`.
fn legacy_entries(kustomization: &Value) -> Vec<Value> {
    let mut entries = Vec::new();
    for text in strings_at(kustomization, "/patchesStrategicMerge").chain(strings_at(kustomization, "/patches")) {
        let field = if text.contains('\n') { "patch" } else { "path" };
        entries.push(json!({field: text}));
    }
    entries
}

/// The memory of the fields that each patch of `entry` gets a copy of.
fn copied_bytes(entry: &Value) -> usize {
    let target_bytes = entry.get("target").map_or(0, value_bytes);
    let options_bytes = entry.get("options").map_or(0, value_bytes);
    VALUE_BYTES + target_bytes + options_bytes
}

/// An entry with the one `patch`, and the target and options of `entry`. `is_partial` is whether objects were left out.
fn inline_patch(entry: &Value, patch: &str, is_partial: bool) -> Value {
    let mut inline = pick_fields(entry, &["target", "options"]);
    // Without a target, kustomize fails if the object is one of those that were left out.
    if is_partial
        && !inline.contains_key("target")
        && let Some(object) = parse(patch)
    {
        let target = json!({"kind": string_at(&object, "/kind"), "name": string_at(&object, "/metadata/name")});
        inline.insert("target".to_owned(), target);
    }
    inline.insert("patch".to_owned(), patch.into());
    Value::Object(inline)
}

/// All replacements, inline.
pub(super) fn inline_replacements(original: &Original<'_>, job: &mut KustomizeJob) -> Vec<Value> {
    let mut copies = Vec::new();
    for entry in items_at(original.fields, "/replacements") {
        let replacements = match entry.get("path").and_then(Value::as_str) {
            Some(path) => replacements_in_file(original, path, job),
            None => vec![entry.clone()],
        };
        for replacement in &replacements {
            let copy = pick_fields(replacement, &["source", "sourceValue", "targets"]);
            copies.push(Value::Object(copy));
        }
    }
    copies
}

/// The replacements in the file `reference`, which has one or a list.
fn replacements_in_file(original: &Original<'_>, reference: &str, job: &mut KustomizeJob) -> Vec<Value> {
    let Some(file) = original.read_file(reference, job) else {
        return Vec::new();
    };
    match parse_within(&file.text, &original.files.budget) {
        Some(Value::Array(replacements)) => replacements,
        Some(replacement) => vec![replacement],
        None => {
            job.reject(reference, "it isn't YAML");
            Vec::new()
        }
    }
}
