//! Argo CD Applications.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use globset::{Glob, GlobMatcher};
use serde_json::{Map, Value, json};

use super::application_set;
use super::source::{DeclaredPath, Repository, Source, Target, Unfollowed, last_step};
use crate::tree::budget::RenderBudget;
use crate::tree::content::{Chart, Release, merge_values, set_value};
use crate::tree::document::{
    Document, field_or_null, first_non_empty, items_at, parse_within, string_at, strings_at, walk,
};
use crate::tree::files::{Files, Unreadable};

/// The fields in `kustomize` of a source that Argo CD adds to the kustomization.
const KUSTOMIZE_FIELDS: [&str; 6] = [
    "namespace",
    "namePrefix",
    "nameSuffix",
    "commonLabels",
    "components",
    "patches",
];

/// Whether `document` is an Application or an ApplicationSet.
pub(crate) fn is_application(document: &Document) -> bool {
    document.group() == "argoproj.io" && matches!(document.kind.as_str(), "Application" | "ApplicationSet")
}

/// The paths that the sources and Git generators of `document` name, each up to its first pattern or parameter.
pub(crate) fn declared_paths(document: &Document) -> Vec<DeclaredPath> {
    let mut found = Vec::new();
    walk(document.value(), "", &mut |_, value| {
        if value.get("repoURL").is_none() {
            return;
        }
        let patterns = items_at(value, "/directories").iter().chain(items_at(value, "/files"));
        for entry in patterns.chain([value]) {
            found.push(DeclaredPath {
                source: string_at(value, "/repoURL").to_owned(),
                path: literal_prefix(string_at(entry, "/path")),
            });
        }
    });
    found
}

/// `apps` for `apps/*/base` or `apps/{{name}}`.
fn literal_prefix(path: &str) -> String {
    let steps: Vec<&str> = path.split('/').take_while(|step| !step.contains(['*', '{'])).collect();
    steps.join("/")
}

/// What an Application or ApplicationSet deploys.
pub(crate) fn sources(document: &Document, repository: &Repository<'_>) -> Vec<Result<Source, Unfollowed>> {
    let manifests = match document.kind.as_str() {
        "ApplicationSet" => application_set::applications(document.value(), repository),
        _ => vec![Ok(document.value().clone())],
    };

    let mut sources = Vec::new();
    for manifest in manifests {
        match manifest {
            Ok(manifest) => {
                let application = Application {
                    declaration: document,
                    manifest: &manifest,
                    repository,
                };
                sources.extend(application.sources());
            }
            Err(why) => sources.push(Err(why)),
        }
    }
    sources
}

/// One Application, as it is written or as an ApplicationSet generates it.
struct Application<'a> {
    /// The Application or ApplicationSet in the tree.
    declaration: &'a Document,
    manifest: &'a Value,
    repository: &'a Repository<'a>,
}

impl Application<'_> {
    fn sources(&self) -> Vec<Result<Source, Unfollowed>> {
        let budget = &self.repository.files.budget;
        let namespace = string_at(self.manifest, "/spec/destination/namespace");
        let destination = first_non_empty([
            string_at(self.manifest, "/spec/destination/name"),
            string_at(self.manifest, "/spec/destination/server"),
        ]);
        let listed = items_at(self.manifest, "/spec/sources").iter();

        let mut sources = Vec::new();
        for source in listed.chain(self.manifest.pointer("/spec/source")) {
            // A source without either only provides values files.
            if source.get("chart").is_none() && source.get("path").is_none() {
                continue;
            }
            if budget.is_spent() {
                break;
            }
            budget.spend_objects(1);
            budget.spend_bytes(size_of::<Source>() + namespace.len() + destination.len());

            sources.push(self.target(source).map(|target| Source {
                target,
                namespace: if_literal(namespace).map(str::to_owned),
                declaration: Some(self.declaration.clone()),
                destination: cluster_name(destination).to_owned(),
            }));
        }
        sources
    }

    /// The chart or directory that one `source` names.
    fn target(&self, source: &Value) -> Result<Target, Unfollowed> {
        if let Some(chart) = published_chart(source) {
            return Ok(self.chart_target(source, chart));
        }

        let files = self.repository.files;
        let path = string_at(source, "/path");
        match self.repository.find(string_at(source, "/repoURL"), path) {
            Ok(directory) if files.kustomization_in(&directory).is_some() => {
                Ok(kustomization_target(source, directory))
            }
            Ok(directory) if Files::is_chart(&directory) => {
                let chart = Chart {
                    name: directory.file_name().unwrap_or_default().display().to_string(),
                    directory: Some(directory),
                    ..Chart::default()
                };
                Ok(self.chart_target(source, chart))
            }
            Ok(directory) => plain_directory_target(source, directory, files),
            // The chart is in another Git repository.
            Err(Unfollowed::Remote(_)) if source.get("helm").is_some() => {
                let chart = Chart {
                    name: last_step(path).to_owned(),
                    version: string_at(source, "/targetRevision").to_owned(),
                    ..Chart::default()
                };
                Ok(self.chart_target(source, chart))
            }
            Err(why) => Err(why),
        }
    }

    /// A release of `chart` with the Helm settings of `source`.
    fn chart_target(&self, source: &Value, chart: Chart) -> Target {
        let budget = &self.repository.files.budget;
        let helm = field_or_null(source, "helm");
        let name = first_non_empty([
            string_at(helm, "/releaseName"),
            string_at(self.manifest, "/metadata/name"),
        ]);
        let namespace = first_non_empty([
            string_at(helm, "/namespace"),
            string_at(self.manifest, "/spec/destination/namespace"),
        ]);
        let mut release = Release {
            name: name.to_owned(),
            namespace: if_literal(namespace).unwrap_or_default().to_owned(),
            chart,
            values: json!({}),
            inputs: vec![Arc::clone(&self.declaration.file)],
            unread_values: Vec::new(),
            declaration: self.declaration.clone(),
            unrendered: None,
        };

        self.add_values_files(helm, &mut release);
        add_inline_values(helm, &mut release.values, budget);
        add_parameters(helm, &mut release.values, budget);
        release.spend_copy(budget);
        Target::Chart(Box::new(release))
    }

    fn add_values_files(&self, helm: &Value, release: &mut Release) {
        let files = self.repository.files;
        let may_be_missing = helm.get("ignoreMissingValueFiles") == Some(&Value::Bool(true));
        for reference in strings_at(helm, "/valueFiles") {
            let Some(path) = self.values_path(reference, &release.chart) else {
                continue;
            };
            let file = match path.and_then(|path| files.read(&path)) {
                Ok(file) => file,
                Err(Unreadable::Missing) if may_be_missing => continue,
                Err(why) => {
                    release.note_unread_values(reference, &why);
                    continue;
                }
            };
            for document in &file.documents {
                if !files.budget.is_spent() && document.value().is_object() {
                    merge_values(&mut release.values, document.value());
                    files.budget.spend_objects(1);
                    // A later file takes precedence, so it is searched first for the line of a value.
                    release.inputs.insert(0, Arc::clone(&document.file));
                }
            }
        }
    }

    /// The path of the values file `reference`; `None` if it is inside a chart that isn't in the tree.
    fn values_path(&self, reference: &str, chart: &Chart) -> Option<Result<PathBuf, Unreadable>> {
        let files = self.repository.files;
        // `$NAME/` and `/` begin at the top of a repository.
        if let Some((first_step, rest)) = reference.split_once('/')
            && (first_step.is_empty() || first_step.starts_with('$'))
        {
            return Some(files.resolve(&self.repository.base, rest));
        }
        let directory = chart.directory.as_ref()?;
        Some(files.resolve(directory, reference))
    }
}

/// `text`, unless it has a parameter of an ApplicationSet whose value is unknown.
fn if_literal(text: &str) -> Option<&str> {
    if text.contains("{{") { None } else { Some(text) }
}

/// The name of the cluster at `destination`; empty for the one that Argo CD runs in, and for an unknown one.
fn cluster_name(destination: &str) -> &str {
    if destination == "in-cluster" || destination.contains("kubernetes.default") || destination.contains("{{") {
        ""
    } else {
        destination.trim_start_matches("https://")
    }
}

/// The chart of a `source` that names a Helm repository or an OCI registry.
fn published_chart(source: &Value) -> Option<Chart> {
    let url = string_at(source, "/repoURL");
    let (repository, name) = match string_at(source, "/chart") {
        "" => url.strip_prefix("oci://")?.rsplit_once('/')?,
        name => (url, name),
    };
    Some(Chart {
        name: name.to_owned(),
        version: string_at(source, "/targetRevision").to_owned(),
        repository: repository.to_owned(),
        directory: None,
    })
}

fn kustomization_target(source: &Value, path: PathBuf) -> Target {
    let settings = field_or_null(source, "kustomize");
    let mut added = Map::new();
    for name in KUSTOMIZE_FIELDS {
        if let Some(value) = settings.get(name) {
            added.insert(name.to_owned(), value.clone());
        }
    }
    Target::Directory {
        path,
        resources: Vec::new(),
        added: added.into(),
    }
}

/// The manifests in `path` that the `directory` settings of `source` select.
fn plain_directory_target(source: &Value, path: PathBuf, files: &Files) -> Result<Target, Unfollowed> {
    let include = file_pattern(source, "/directory/include")?;
    let exclude = file_pattern(source, "/directory/exclude")?;
    let is_recursive = source.pointer("/directory/recurse") == Some(&Value::Bool(true));
    let is_selected = |relative: &Path| {
        (is_recursive || relative.components().count() == 1)
            && include.as_ref().is_none_or(|pattern| pattern.is_match(relative))
            && !exclude.as_ref().is_some_and(|pattern| pattern.is_match(relative))
    };

    let mut resources = files.manifests_below(&path);
    resources.retain(|file| file.strip_prefix(&path).is_ok_and(is_selected) && !Files::is_kustomization(file));
    Ok(Target::Directory {
        path,
        resources,
        added: Value::Null,
    })
}

/// The pattern at `pointer` in `source`, if it has one.
fn file_pattern(source: &Value, pointer: &str) -> Result<Option<GlobMatcher>, Unfollowed> {
    let pattern = string_at(source, pointer);
    if pattern.is_empty() {
        return Ok(None);
    }
    Ok(Some(Glob::new(pattern)?.compile_matcher()))
}

/// Merges `valuesObject` into `values`, or else the text `values`.
fn add_inline_values(helm: &Value, values: &mut Value, budget: &RenderBudget) {
    let inline = match helm.get("valuesObject") {
        Some(object) => Some(object.clone()),
        None => parse_within(string_at(helm, "/values"), budget),
    };
    if let Some(inline) = inline
        && inline.is_object()
    {
        merge_values(values, &inline);
    }
}

/// Sets the `parameters` in `values`. As with `helm --set`, only booleans and integers have a type.
fn add_parameters(helm: &Value, values: &mut Value, budget: &RenderBudget) {
    for parameter in items_at(helm, "/parameters") {
        let written = string_at(parameter, "/value");
        let may_have_type = parameter.get("forceString").is_none();
        let value = match parse_within(written, budget) {
            Some(typed) if may_have_type && (typed.is_boolean() || typed.is_i64()) => typed,
            _ => Value::from(written),
        };
        set_value(values, string_at(parameter, "/name"), value, budget);
    }
}
