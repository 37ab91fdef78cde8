//! What a Flux Kustomization tells kustomize to build.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use gateway_documents::pointer::string_at;
use serde_json::{Map, Value};

use super::fields::{KUSTOMIZATION_FIELDS, unused_field_reasons};
use super::place::Place;
use crate::document::{Document, field_or_null};
use crate::files::{Files, Unreadable, has_exact_extension};
use crate::gitops::flux_sources::catalog::{is_patch, source_reference};
use crate::gitops::source::{Repository, Source, Target, Unfollowed};

/// The fields of a Kustomization's `spec` that Flux adds to the kustomization, each with its name there.
const KUSTOMIZE_FIELDS: [(&str, &str); 5] = [
    ("targetNamespace", "namespace"),
    ("namePrefix", "namePrefix"),
    ("nameSuffix", "nameSuffix"),
    ("components", "components"),
    ("patches", "patches"),
];

/// Whether `document` is a Flux Kustomization.
pub(crate) fn is_kustomization(document: &Document) -> bool {
    document.is("kustomize.toolkit.fluxcd.io", "Kustomization")
}

/// Whether the files show that Flux reconciles the Kustomization `document` from the top of a main branch.
pub(crate) fn reads_main_branch(document: &Document, repository: &Repository<'_>) -> bool {
    let reference = document.value().pointer("/spec/sourceRef");
    reference.is_some_and(|reference| names_main_branch(reference, document, repository))
}

/// The same for the source that `source_reference` in `document` names.
pub(super) fn names_main_branch(source_reference: &Value, document: &Document, repository: &Repository<'_>) -> bool {
    let source = format!("GitRepository {}", string_at(source_reference, "/name"));
    let is_main_branch = |definition: &&Document| {
        let reference = definition.value().pointer("/spec/ref").and_then(Value::as_object);
        let mut fields = reference.into_iter().flatten();
        fields.all(|(field, name)| field == "branch" && (name == "main" || name == "master"))
            && definition.value().pointer("/spec/include").is_none()
    };
    let is_main_ref = |reference: &&str| matches!(*reference, "refs/heads/main" | "refs/heads/master");
    let definitions = repository.flux.definitions_of(&source, document);
    let synced_refs = repository.flux.synced_refs_of(&source, document);
    let is_defined = !definitions.is_empty() || !synced_refs.is_empty();

    string_at(source_reference, "/kind") == "GitRepository"
        && document.value().pointer("/spec/suspend") != Some(&Value::Bool(true))
        && repository.base_of(&source) == repository.base
        && is_defined
        && definitions.iter().all(is_main_branch)
        && synced_refs.iter().all(is_main_ref)
}

/// The directory that the Kustomization `document` builds.
pub(super) fn place(document: &Document, repository: &Repository<'_>) -> Result<Place, Unfollowed> {
    let reference = source_reference(document);
    Place::find(reference, document.string_at("/spec/path"), document, repository)
}

/// What a Kustomization deploys; `None` if it is only a patch for another one.
pub(crate) fn source(document: &Document, repository: &Repository<'_>) -> Option<Result<Source, Unfollowed>> {
    (!is_patch(document)).then(|| directory_source(document, repository))
}

fn directory_source(document: &Document, repository: &Repository<'_>) -> Result<Source, Unfollowed> {
    let place = place(document, repository)?;
    let target = Target::Directory {
        resources: resources_below(&place, repository),
        added: added_fields(
            field_or_null(document.value(), "spec"),
            &place.directory,
            repository.files,
        ),
        path: place.directory,
    };

    let mut partial = place.partial;
    if document.value().pointer("/spec/sourceRef").is_none() {
        partial.push("it has no `spec.sourceRef`".to_owned());
    }
    partial.extend(unused_field_reasons(document, KUSTOMIZATION_FIELDS));
    for (path, variable) in &document.unknown_fields {
        if matches!(
            path.as_str(),
            "spec.targetNamespace" | "spec.namePrefix" | "spec.nameSuffix"
        ) {
            partial.push(format!("the variable {variable} in `{path}` has no value"));
        }
    }
    Ok(Source {
        declaration: Some(document.clone()),
        partial,
        ..Source::plain(target)
    })
}

/// The fields that a Kustomization with `spec` adds to the kustomization in `directory`.
fn added_fields(spec: &Value, directory: &Path, files: &Files) -> Value {
    let mut added = Map::new();
    for (flux_name, kustomize_name) in KUSTOMIZE_FIELDS {
        if let Some(value) = spec.get(flux_name).filter(|value| !value.is_null()) {
            added.insert(kustomize_name.to_owned(), value.clone());
        }
    }
    if spec.get("ignoreMissingComponents") == Some(&Value::Bool(true))
        && let Some(Value::Array(components)) = added.get_mut("components")
    {
        let is_missing = |path: &str| files.resolve(directory, path) == Err(Unreadable::Missing);
        components.retain(|component| !component.as_str().is_some_and(is_missing));
    }
    Value::Object(added)
}

/// What Flux lists for a directory without a kustomization: its YAML files, also hidden ones. A kustomization further
/// down stands for its files, and `Chart.yaml` for those of its chart.
fn resources_below(place: &Place, repository: &Repository<'_>) -> Vec<PathBuf> {
    let files = repository.files;
    let directory = &place.directory;
    if files.kustomization_in(directory).is_some() {
        return Vec::new();
    }

    let mut resources = BTreeSet::new();
    for path in files.manifests_with_hidden_below(directory) {
        let is_read = has_exact_extension(&path, &["yaml", "yml"]) || Files::is_kustomization(&path);
        if !is_read || place.is_ignored(&path, repository) {
            continue;
        }
        let ancestors = path.ancestors().skip(1);
        let parents: Vec<&Path> = ancestors.take_while(|parent| parent.starts_with(directory)).collect();
        let outermost_kustomization = parents.iter().rfind(|parent| files.kustomization_in(parent).is_some());
        if let Some(kustomization) = outermost_kustomization {
            resources.insert(kustomization.to_path_buf());
        } else if path.ends_with("Chart.yaml") || !parents.iter().any(|parent| Files::is_chart(parent)) {
            resources.insert(path.clone());
        }
    }
    resources.into_iter().collect()
}
