//! Copies the patches and replacements of a kustomization or a transformer, so that no copy names a file of the tree.

use gateway_documents::pointer::{items_at, string_at, strings_at};
use gateway_resources::decode;
use serde_json::{Map, Value, json};

use super::job::KustomizeJob;
use super::original::{Original, pick_fields};
use crate::budget::{VALUE_BYTES, value_bytes};
use crate::content::merge_values;
use crate::document::parse;
use crate::render::go_yaml;

/// The three fields with patches for the copy. Kustomize applies each of them at another step.
pub(super) fn copy_patches(original: &Original<'_>, job: &mut KustomizeJob) -> std::io::Result<Map<String, Value>> {
    let mut merge_patches = Vec::new();
    let mut patches = Vec::new();
    for written in strings_at(original.fields, "/patchesStrategicMerge") {
        let is_inline = written.contains('\n') || written.starts_with('{');
        let entry = json!({if is_inline { "patch" } else { "path" }: written});
        if job.is_partial {
            // Only an entry of `patches` can have a target.
            patches.extend(inline_patches(original, &entry, job));
        } else if let Some(text) = text_of(original, &entry, job) {
            // Kustomize takes an inline text that it can't decode for a path or a URL, so each gets a file.
            merge_patches.push(job.add_file(if is_inline { "a patch" } else { written }, text)?);
        }
    }
    for entry in items_at(original.fields, "/patches") {
        patches.extend(inline_patches(original, entry, job));
    }
    let mut json_patches = Vec::new();
    for entry in items_at(original.fields, "/patchesJson6902") {
        json_patches.extend(inline_patches(original, entry, job));
    }

    let mut fields = Map::new();
    fields.insert("patchesStrategicMerge".to_owned(), merge_patches.into());
    fields.insert("patches".to_owned(), patches.into());
    fields.insert("patchesJson6902".to_owned(), json_patches.into());
    // Kustomize prints a warning for each deprecated field.
    fields.retain(|_, list| *list != json!([]));
    Ok(fields)
}

/// The text of the patch `entry`; `None` if its file can't be read.
fn text_of(original: &Original<'_>, entry: &Value, job: &mut KustomizeJob) -> Option<String> {
    let reference = string_at(entry, "/path");
    if reference.is_empty() {
        return Some(string_at(entry, "/patch").to_owned());
    }
    let file = original.read_file(reference, job)?;
    let text = file.text.clone();
    job.patches.insert(0, file);
    Some(text)
}

/// `entry` with its patch inline. Several patches without a target get an entry each, which older versions need.
fn inline_patches(original: &Original<'_>, entry: &Value, job: &mut KustomizeJob) -> Vec<Value> {
    let budget = &original.files.budget;
    let text = text_of(original, entry, job).unwrap_or_default();
    let mut texts: Vec<&str> = decode::documents(&text).iter().map(|document| document.text).collect();
    if texts.len() > 1 && entry.get("target").is_some() {
        texts = vec![&text];
    }

    let mut patches = Vec::new();
    for text in texts {
        budget.spend_bytes(copied_bytes(entry));
        if budget.is_spent() {
            break;
        }
        patches.push(inline_patch(entry, text, job.is_partial));
    }
    patches
}

/// Puts the contents of the files that the built-in `transformer` names into its fields. If a file can't be read, its
/// name stays, and the transformer isn't allowed.
pub(super) fn inline_transformer_files(original: &Original<'_>, transformer: &mut Value, job: &mut KustomizeJob) {
    if string_at(transformer, "/apiVersion") != "builtin" {
        return;
    }
    let (files_field, text_field) = match string_at(transformer, "/kind") {
        "PatchTransformer" => ("path", "patch"),
        "PatchJson6902Transformer" => ("path", "jsonOp"),
        "PatchStrategicMergeTransformer" => ("paths", "patches"),
        "ReplacementTransformer" => {
            let entries = items_at(transformer, "/replacements");
            let mut references = entries.iter().filter_map(|entry| entry.get("path"));
            if references.all(|reference| is_readable(original, reference)) {
                let replacements = replacements_of(original, transformer, job);
                merge_values(transformer, &json!({"replacements": replacements}));
            }
            return;
        }
        _ => return,
    };
    let references = match transformer.get(files_field) {
        Some(Value::Array(references)) => references.clone(),
        Some(reference) => vec![reference.clone()],
        None => return,
    };
    if transformer.get(text_field).is_some() || !references.iter().all(|reference| is_readable(original, reference)) {
        return;
    }

    let mut texts = Vec::new();
    for reference in references {
        texts.extend(text_of(original, &json!({"path": reference}), job));
    }
    if let Value::Object(fields) = transformer {
        fields.shift_remove(files_field);
        fields.insert(text_field.to_owned(), texts.join("\n---\n").into());
    }
}

fn is_readable(original: &Original<'_>, reference: &Value) -> bool {
    let path = reference
        .as_str()
        .and_then(|reference| original.resolve(reference).ok());
    path.is_some_and(|path| original.files.read(&path).is_ok())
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
        let target = json!({
            "kind": string_at(&object, "/kind"),
            "name": string_at(&object, "/metadata/name"),
            "namespace": string_at(&object, "/metadata/namespace"),
        });
        inline.insert("target".to_owned(), target);
    }
    inline.insert("patch".to_owned(), patch.into());
    Value::Object(inline)
}

/// All replacements, inline.
pub(super) fn inline_replacements(original: &Original<'_>, job: &mut KustomizeJob) -> Vec<Value> {
    replacements_of(original, original.fields, job)
}

/// The `replacements` of `owner`, which is a kustomization or a transformer.
fn replacements_of(original: &Original<'_>, owner: &Value, job: &mut KustomizeJob) -> Vec<Value> {
    let mut copies = Vec::new();
    for entry in items_at(owner, "/replacements") {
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
    match go_yaml::parse(&file.text, &original.files.budget) {
        Some(Value::Array(replacements)) => replacements,
        Some(replacement) => vec![replacement],
        None => {
            job.reject(reference, "it isn't YAML");
            Vec::new()
        }
    }
}
