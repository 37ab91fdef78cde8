//! Flux Kustomizations and HelmReleases.

use std::sync::Arc;

use base64::Engine as _;
use serde_json::{Map, Value, json};

use super::source::{DeclaredPath, Repository, Source, Target, Unfollowed, last_step};
use crate::tree::budget::RenderBudget;
use crate::tree::content::{Chart, Content, Release, Unrendered, merge_values, set_value};
use crate::tree::document::{
    Document, field_or_null, first_non_empty, items_at, parse_within, string_at, strings_at, unquoted,
};
use crate::tree::files::{Files, Unreadable};
use crate::tree::variables::Variables;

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

/// Whether `document` is a HelmRelease.
pub(crate) fn is_release(document: &Document) -> bool {
    document.is("helm.toolkit.fluxcd.io", "HelmRelease")
}

/// The source and the path of a Kustomization.
pub(crate) fn declared_path(document: &Document) -> DeclaredPath {
    let kind = document.string_at("/spec/sourceRef/kind");
    let name = document.string_at("/spec/sourceRef/name");
    DeclaredPath {
        source: format!("{kind} {name}"),
        path: document.string_at("/spec/path").to_owned(),
    }
}

/// What a Kustomization deploys.
pub(crate) fn source(document: &Document, repository: &Repository<'_>) -> Result<Source, Unfollowed> {
    let declared = declared_path(document);
    let path = repository.find(&declared.source, &declared.path)?;
    let target = Target::Directory {
        resources: repository.resources_below(&path),
        path,
        added: added_fields(field_or_null(document.value(), "spec")),
    };
    Ok(Source {
        declaration: Some(document.clone()),
        ..Source::plain(target)
    })
}

/// The fields that a Kustomization with `spec` adds to the kustomization at its path.
fn added_fields(spec: &Value) -> Value {
    let mut added = Map::new();
    for (flux_name, kustomize_name) in KUSTOMIZE_FIELDS {
        if let Some(value) = spec.get(flux_name) {
            added.insert(kustomize_name.to_owned(), value.clone());
        }
    }
    if let Some(pairs) = spec.pointer("/commonMetadata/labels") {
        added.insert("labels".to_owned(), json!([{"pairs": pairs}]));
    }
    Value::Object(added)
}

/// One key of a ConfigMap or Secret.
struct DataEntry<'d> {
    document: &'d Document,
    /// `data` or `stringData`.
    field: &'static str,
    key: &'d str,
    written: &'d Value,
}

impl DataEntry<'_> {
    /// Its text; `None` if it is encrypted, isn't text, or has a variable without a value.
    fn value(&self) -> Option<String> {
        let Self {
            document,
            field,
            key,
            written,
        } = *self;
        let text = unquoted(written);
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
}

/// The entries of a ConfigMap or Secret.
fn data_entries(document: &Document) -> Vec<DataEntry<'_>> {
    let mut entries = Vec::new();
    for field in ["data", "stringData"] {
        let Some(Value::Object(data)) = document.value().get(field) else {
            continue;
        };
        for (key, written) in data {
            entries.push(DataEntry {
                document,
                field,
                key,
                written,
            });
        }
    }
    entries
}

/// The variables of a Kustomization. `find` looks up a ConfigMap or Secret by kind, namespace and name.
pub(crate) fn variables(document: &Document, find: impl Fn(&str, &str, &str) -> Option<Document>) -> Variables {
    let Some(post_build) = document.value().pointer("/spec/postBuild") else {
        return Variables::default();
    };
    let mut variables = Variables {
        is_post_build: true,
        is_complete: true,
        ..Variables::default()
    };

    for reference in items_at(post_build, "/substituteFrom") {
        let kind = string_at(reference, "/kind");
        let found = find(kind, document.namespace(), string_at(reference, "/name"));
        let entries = found.as_ref().map(data_entries).unwrap_or_default();
        // An object that is missing or empty gets its entries from outside the tree.
        if entries.is_empty() {
            variables.is_complete = false;
        }
        for entry in entries {
            variables.values.insert(entry.key.to_owned(), entry.value());
        }
    }

    if let Some(Value::Object(inline)) = post_build.get("substitute") {
        for (name, written) in inline {
            let is_unknown = document.is_unknown_field(&format!("spec.postBuild.substitute.{name}"));
            let value = if is_unknown { None } else { Some(unquoted(written)) };
            variables.values.insert(name.clone(), value);
        }
    }
    variables
}

/// What a HelmRelease deploys. The objects with its chart's source and its values are in `content`.
pub(crate) fn release(document: &Document, content: &Content, repository: &Repository<'_>) -> Source {
    let mut release = without_values(document, chart(document, content, Some(repository)));
    if release.chart.directory.is_some() {
        add_values_files(document, repository, &mut release);
    }
    add_values(document, content, &mut release, &repository.files.budget);
    Source {
        declaration: Some(document.clone()),
        ..Source::plain(Target::Chart(Box::new(release)))
    }
}

/// The release of a HelmRelease that is in no tree, so that its chart isn't looked for.
pub(crate) fn unrendered_release(document: &Document, content: &Content, budget: &RenderBudget) -> Release {
    let mut release = without_values(document, chart(document, content, None));
    release.unrendered = Some(Unrendered::Remote);
    add_values(document, content, &mut release, budget);
    release
}

/// The chart of a HelmRelease. Its source is among the objects of `content`.
fn chart(document: &Document, content: &Content, repository: Option<&Repository<'_>>) -> Chart {
    let spec = document.value().pointer("/spec/chart/spec").unwrap_or(&Value::Null);
    let reference = match document.value().pointer("/spec/chartRef") {
        Some(reference) => reference,
        None => field_or_null(spec, "sourceRef"),
    };
    let kind = string_at(reference, "/kind");
    let name = string_at(reference, "/name");
    let namespace = first_non_empty([string_at(reference, "/namespace"), document.namespace()]);
    let source = content
        .find(kind, namespace, name)
        .map_or(&Value::Null, Document::value);
    let url = string_at(source, "/spec/url");

    if kind == "OCIRepository"
        && let Some((registry, chart_name)) = url.rsplit_once('/')
    {
        let version = first_non_empty([
            string_at(source, "/spec/ref/tag"),
            string_at(source, "/spec/ref/semver"),
        ]);
        return published_chart(registry, chart_name, version);
    }
    if kind == "HelmRepository" {
        return published_chart(url, string_at(spec, "/chart"), string_at(spec, "/version"));
    }

    let path = first_non_empty([string_at(spec, "/chart"), name]);
    let mut chart = Chart {
        name: last_step(path).to_owned(),
        ..Chart::default()
    };
    // A chart that isn't found in the tree counts as remote.
    if kind == "GitRepository"
        && let Some(repository) = repository
        && let Ok(directory) = repository.find(&format!("{kind} {name}"), path)
        && Files::is_chart(&directory)
    {
        chart.directory = Some(directory);
    }
    chart
}

fn published_chart(repository: &str, name: &str, version: &str) -> Chart {
    Chart {
        name: last_step(name).to_owned(),
        version: version.to_owned(),
        repository: repository.to_owned(),
        directory: None,
    }
}

/// The release of `chart` that the HelmRelease `document` declares, with no values yet.
fn without_values(document: &Document, chart: Chart) -> Release {
    let target_namespace = document.string_at("/spec/targetNamespace");
    let default_name = if target_namespace.is_empty() {
        document.name().to_owned()
    } else {
        format!("{target_namespace}-{}", document.name())
    };
    Release {
        name: first_non_empty([document.string_at("/spec/releaseName"), &default_name]).to_owned(),
        namespace: first_non_empty([target_namespace, document.namespace()]).to_owned(),
        chart,
        values: json!({}),
        inputs: vec![Arc::clone(&document.file)],
        unread_values: Vec::new(),
        declaration: document.clone(),
        unrendered: None,
    }
}

/// Merges the `valuesFiles` of the HelmRelease `document` into `release`.
fn add_values_files(document: &Document, repository: &Repository<'_>, release: &mut Release) {
    let files = repository.files;
    let spec = document.value().pointer("/spec/chart/spec").unwrap_or(&Value::Null);
    let may_be_missing = spec.get("ignoreMissingValuesFiles") == Some(&Value::Bool(true));
    for reference in strings_at(spec, "/valuesFiles") {
        let path = files.resolve(&repository.base, reference);
        let file = match path.and_then(|path| files.read(&path)) {
            Ok(file) => file,
            Err(Unreadable::Missing) if may_be_missing => continue,
            Err(why) => {
                release.note_unread_values(reference, &why);
                continue;
            }
        };
        files.budget.spend_objects(file.documents.len());
        for values in &file.documents {
            if !files.budget.is_spent() && values.value().is_object() {
                merge_values(&mut release.values, values.value());
                release.inputs.push(Arc::clone(&values.file));
            }
        }
    }
}

/// Merges `valuesFrom` and then `values` of the HelmRelease `document` into `release`.
fn add_values(document: &Document, content: &Content, release: &mut Release, budget: &RenderBudget) {
    for reference in items_at(document.value(), "/spec/valuesFrom") {
        if budget.is_spent() {
            break;
        }
        let kind = string_at(reference, "/kind");
        if let Some(object) = content.find(kind, document.namespace(), string_at(reference, "/name")) {
            add_values_from(object, reference, release, budget);
        }
    }
    if let Some(inline @ Value::Object(_)) = document.value().pointer("/spec/values") {
        merge_values(&mut release.values, inline);
    }
    release.spend_copy(budget);
}

/// Merges the entry of the ConfigMap or Secret `object` that `reference` names into `release`, if it can be read.
fn add_values_from(object: &Document, reference: &Value, release: &mut Release, budget: &RenderBudget) {
    let key = first_non_empty([string_at(reference, "/valuesKey"), "values.yaml"]);
    let entries = data_entries(object);
    let entry = entries.iter().find(|entry| entry.key == key);
    let Some(text) = entry.and_then(DataEntry::value) else {
        return;
    };

    let target_path = string_at(reference, "/targetPath");
    if !target_path.is_empty() {
        set_value(&mut release.values, target_path, text.into(), budget);
    } else if let Some(values @ Value::Object(_)) = parse_within(&text, budget) {
        merge_values(&mut release.values, &values);
    }
    release.inputs.push(Arc::clone(&object.file));
}
