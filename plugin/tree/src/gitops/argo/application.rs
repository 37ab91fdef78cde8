//! What one Application deploys: the tool, the path and the settings of each source.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_documents::pointer::{items_at, string_at};
use gateway_plugin_input::input::SourceFile;
use globset::GlobSet;
use serde_json::{Map, Value};

use super::helm::HelmSource;
use super::paths;
use super::template::{UNKNOWN_PARAMETER, has_placeholder, is_empty, is_unknown};
use crate::content::{Chart, Release, merge_values};
use crate::document::{Document, field_or_null, first_non_empty, unused_fields};
use crate::files::{Files, Unreadable, has_exact_extension};
use crate::gitops::source::{HAS_UNKNOWN_NAMESPACE, Repository, Source, Target, Unfollowed, last_step};

/// The destination of an Application whose cluster is unknown. Its objects belong to every cluster.
pub(crate) const EVERY_DESTINATION: &str = "*";

/// Argo CD doesn't read a file in a plain directory that has this text.
const SKIP_MARKER: &str = "+argocd:skip-file-rendering";

/// The fields of an Application that are used, or that don't change the objects.
const APPLICATION_FIELDS: [&str; 14] = [
    "apiVersion",
    "kind",
    "metadata",
    "operation",
    "status",
    "spec.destination",
    "spec.ignoreDifferences",
    "spec.info",
    "spec.project",
    "spec.revisionHistoryLimit",
    "spec.source",
    "spec.sourceHydrator",
    "spec.sources",
    "spec.syncPolicy",
];

/// The same for one source. `plugin` and Jsonnet files have reasons of their own.
const SOURCE_FIELDS: [&str; 40] = [
    "chart",
    "name",
    "path",
    "plugin",
    "ref",
    "repoURL",
    "targetRevision",
    "directory.exclude",
    "directory.include",
    "directory.jsonnet",
    "directory.recurse",
    "helm.apiVersions",
    "helm.fileParameters",
    "helm.ignoreMissingValueFiles",
    "helm.kubeVersion",
    "helm.namespace",
    "helm.parameters",
    "helm.passCredentials",
    "helm.releaseName",
    "helm.skipCrds",
    "helm.skipSchemaValidation",
    "helm.skipTests",
    "helm.valueFiles",
    "helm.values",
    "helm.valuesObject",
    "helm.version",
    "kustomize.commonAnnotations",
    "kustomize.commonLabels",
    "kustomize.components",
    "kustomize.forceCommonAnnotations",
    "kustomize.forceCommonLabels",
    "kustomize.images",
    "kustomize.labelIncludeTemplates",
    "kustomize.labelWithoutSelector",
    "kustomize.namePrefix",
    "kustomize.nameSuffix",
    "kustomize.namespace",
    "kustomize.patches",
    "kustomize.replicas",
    "kustomize.version",
];

/// The fields in `kustomize` of a source that are added to the kustomization.
const KUSTOMIZE_FIELDS: [&str; 7] = [
    "namespace",
    "namePrefix",
    "nameSuffix",
    "commonAnnotations",
    "commonLabels",
    "components",
    "patches",
];

/// One Application, as it is written or as an ApplicationSet generates it.
pub(super) struct Application<'a> {
    /// The Application or ApplicationSet in the tree.
    declaration: &'a Document,
    manifest: &'a Value,
    /// Why all its sources are partial.
    partial: Vec<String>,
    repository: &'a Repository<'a>,
}

/// One source while it is read.
struct Reading {
    /// Its fields, with those of `.argocd-source.yaml`.
    source: Value,
    /// The files that override its fields.
    overrides: Vec<Arc<SourceFile>>,
    partial: Vec<String>,
    /// What it names and the tree lacks, although the rest of it is rendered.
    unfollowed: Vec<Unfollowed>,
}

impl Reading {
    /// Whether the source has settings for `tool`. Argo CD drops those whose fields are all empty.
    fn names_tool(&self, tool: &str) -> bool {
        has_setting(field_or_null(&self.source, tool))
    }
}

fn has_setting(settings: &Value) -> bool {
    match settings {
        Value::Object(fields) => fields.values().any(has_setting),
        other => !is_empty(other),
    }
}

fn unapplied(field: &str) -> String {
    format!("the plugin doesn't apply `{field}`")
}

impl<'a> Application<'a> {
    pub(super) fn new(
        declaration: &'a Document,
        manifest: &'a Value,
        mut partial: Vec<String>,
        repository: &'a Repository<'a>,
    ) -> Self {
        for field in unused_fields(manifest, &APPLICATION_FIELDS) {
            partial.push(unapplied(&field));
        }
        Self {
            declaration,
            manifest,
            partial,
            repository,
        }
    }

    /// The sources that Argo CD renders. A hydrator takes precedence over `sources`, and those over `source`.
    fn written_sources(&self) -> &[Value] {
        let listed = items_at(self.manifest, "/spec/sources");
        let dry = self.manifest.pointer("/spec/sourceHydrator/drySource");
        match (dry, self.manifest.pointer("/spec/source")) {
            (Some(source), _) => std::slice::from_ref(source),
            (None, Some(source)) if listed.is_empty() => std::slice::from_ref(source),
            (None, _) => listed,
        }
    }

    pub(super) fn sources(&self) -> Vec<Result<Source, Unfollowed>> {
        let budget = &self.repository.files.budget;
        let written = self.written_sources();
        if written.is_empty() {
            return vec![Err(Unfollowed::Unknown("it has no source".to_owned()))];
        }

        let mut sources = Vec::new();
        for source in written {
            let has_content = !string_at(source, "/chart").is_empty() || !string_at(source, "/path").is_empty();
            if !has_content {
                // A source with a `ref` only provides values files.
                if source.get("ref").is_none() {
                    sources.push(Err(Unfollowed::Unknown("its source has no path or chart".to_owned())));
                }
                continue;
            }
            budget.spend_objects(1);
            budget.spend_value(source);
            if budget.is_spent() {
                break;
            }

            let mut reading = Reading {
                source: source.clone(),
                overrides: Vec::new(),
                partial: self.partial.clone(),
                unfollowed: Vec::new(),
            };
            let target = self.target(&mut reading);
            sources.extend(std::mem::take(&mut reading.unfollowed).into_iter().map(Err));
            sources.push(target.map(|target| self.source(target, reading)));
        }
        sources
    }

    fn source(&self, mut target: Target, reading: Reading) -> Source {
        let Reading {
            source,
            overrides,
            mut partial,
            unfollowed: _,
        } = reading;
        for field in unused_fields(&source, &SOURCE_FIELDS) {
            partial.push(unapplied(&field));
        }
        if source.get("plugin").is_some_and(Value::is_object) {
            partial.push("an Argo CD plugin renders it".to_owned());
        }
        if has_placeholder(&source) {
            partial.push("its source has a parameter or template function whose value is unknown".to_owned());
        }
        let namespace = string_at(self.manifest, "/spec/destination/namespace");
        if let Target::Chart(release) = &mut target {
            if is_unknown(namespace) {
                release.partial.push(HAS_UNKNOWN_NAMESPACE.to_owned());
            }
            release.partial.append(&mut partial);
            release.inputs.splice(0..0, overrides);
        }

        let destination = first_non_empty([
            string_at(self.manifest, "/spec/destination/name"),
            string_at(self.manifest, "/spec/destination/server"),
        ]);
        let text_bytes: usize = partial.iter().map(String::len).sum();
        let budget = &self.repository.files.budget;
        budget.spend_bytes(size_of::<Source>() + namespace.len() + destination.len() + text_bytes);
        Source {
            namespace: if_known(namespace).map(str::to_owned),
            declaration: Some(self.declaration.clone()),
            destination: cluster_name(destination).to_owned(),
            partial,
            ..Source::plain(target)
        }
    }

    /// The chart or directory that the source of `reading` names.
    fn target(&self, reading: &mut Reading) -> Result<Target, Unfollowed> {
        if let Some(chart) = published_chart(&reading.source) {
            return Ok(self.chart_target(reading, chart));
        }
        let path = string_at(&reading.source, "/path");
        match paths::find(self.repository, &reading.source, path) {
            Ok(directory) => self.local_target(reading, directory),
            // The chart is in another Git repository.
            Err(Unfollowed::Remote(_)) if reading.source.get("helm").is_some() => {
                let chart = Chart {
                    name: last_step(path).to_owned(),
                    version: string_at(&reading.source, "/targetRevision").to_owned(),
                    ..Chart::default()
                };
                Ok(self.chart_target(reading, chart))
            }
            Err(why) => Err(why),
        }
    }

    /// What to render in `directory`: with the tool that the source has settings for, or else the one that it has files for.
    fn local_target(&self, reading: &mut Reading, directory: PathBuf) -> Result<Target, Unfollowed> {
        let files = self.repository.files;
        let lacks = |name: &str| {
            let path = string_at(&reading.source, "/path").trim_end_matches('/');
            paths::missing(&reading.source, format!("{path}/{name}"))
        };
        let no_chart = lacks("Chart.yaml");
        let no_kustomization = lacks("kustomization.yaml");
        let url = string_at(&reading.source, "/repoURL");
        reading.partial.extend(self.repository.doubt(url));
        reading.partial.extend(paths::pinned_revision(&reading.source));
        self.apply_overrides(reading, &directory);

        let mut tools = vec!["helm", "kustomize", "directory"];
        tools.retain(|tool| reading.names_tool(tool));
        if let [first, second, ..] = tools.as_slice() {
            let why = format!("its source has both `{first}` and `{second}`, which Argo CD refuses");
            reading.partial.push(why);
        }

        let is_chart = Files::is_chart(&directory);
        let is_kustomization = files.kustomization_in(&directory).is_some();
        match tools.as_slice() {
            ["helm"] if !is_chart => reading.refuse(no_chart),
            ["kustomize"] if !is_kustomization => reading.refuse(no_kustomization),
            ["directory"] if is_chart || is_kustomization => {
                let why = "`directory` makes Argo CD read the chart or kustomization as plain files";
                reading.partial.push(why.to_owned());
            }
            _ => {}
        }

        if is_chart && (!is_kustomization || reading.names_tool("helm")) {
            let chart = Chart {
                name: directory.file_name().unwrap_or_default().display().to_string(),
                directory: Some(directory),
                ..Chart::default()
            };
            Ok(self.chart_target(reading, chart))
        } else if is_kustomization {
            Ok(kustomization_target(&reading.source, directory))
        } else {
            plain_directory_target(reading, directory, files)
        }
    }

    /// Merges the files in `directory` into the source that override it for all Applications, and for this one.
    fn apply_overrides(&self, reading: &mut Reading, directory: &Path) {
        let files = self.repository.files;
        let own_file = format!(".argocd-source-{}.yaml", string_at(self.manifest, "/metadata/name"));
        for name in [".argocd-source.yaml", &own_file] {
            let file = match files.resolve(directory, name).and_then(|path| files.read(&path)) {
                Ok(file) => file,
                Err(Unreadable::Missing) => continue,
                Err(why) => {
                    reading.partial.push(format!("{name} isn't read: {why}"));
                    continue;
                }
            };
            match file.documents.first().map(Document::source) {
                Some(Some(fields @ Value::Object(_))) => {
                    files.budget.spend_value(fields);
                    merge_values(&mut reading.source, fields);
                    reading.overrides.insert(0, Arc::clone(&file.source));
                }
                Some(None) => reading.partial.push(format!("{name} isn't valid YAML")),
                _ => {}
            }
        }
    }

    /// A release of `chart` with the Helm settings of the source.
    fn chart_target(&self, reading: &mut Reading, chart: Chart) -> Target {
        let name = first_non_empty([
            string_at(&reading.source, "/helm/releaseName"),
            string_at(self.manifest, "/metadata/name"),
        ]);
        let namespace = first_non_empty([
            string_at(&reading.source, "/helm/namespace"),
            string_at(self.manifest, "/spec/destination/namespace"),
        ]);
        if name.contains(UNKNOWN_PARAMETER) {
            let why = "the name of its release has a parameter whose value is unknown";
            reading.partial.push(why.to_owned());
        }

        let mut release = Release::new(name, if_known(namespace).unwrap_or_default(), chart, self.declaration);
        let helm = HelmSource {
            application: self.manifest,
            source: &reading.source,
            is_partial: !reading.partial.is_empty() || reading.source.get("plugin").is_some_and(Value::is_object),
            repository: self.repository,
        };
        reading.unfollowed.extend(helm.configure(&mut release));
        release.spend_copy(&self.repository.files.budget);
        Target::Chart(Box::new(release))
    }
}

impl Reading {
    /// Notes that Argo CD fails on the source. Its files are still checked.
    fn refuse(&mut self, why: Unfollowed) {
        self.unfollowed.push(why);
        let why = "its source has settings for another tool than its files are for";
        self.partial.push(why.to_owned());
    }
}

fn if_known(text: &str) -> Option<&str> {
    if is_unknown(text) { None } else { Some(text) }
}

/// The name of the cluster at `destination`; empty for the one that Argo CD runs in.
fn cluster_name(destination: &str) -> &str {
    if destination == "in-cluster" || destination.contains("kubernetes.default") {
        ""
    } else if is_unknown(destination) {
        EVERY_DESTINATION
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
        ..Chart::default()
    })
}

fn kustomization_target(source: &Value, path: PathBuf) -> Target {
    let settings = field_or_null(source, "kustomize");
    let mut added = Map::new();
    for name in KUSTOMIZE_FIELDS {
        if let Some(value) = settings.get(name).filter(|value| !is_empty(value)) {
            added.insert(name.to_owned(), value.clone());
        }
    }
    Target::Directory {
        path,
        resources: Vec::new(),
        added: added.into(),
    }
}

/// The manifests in `path` that the `directory` settings of the source select.
fn plain_directory_target(reading: &mut Reading, path: PathBuf, files: &Files) -> Result<Target, Unfollowed> {
    let include = file_pattern(&reading.source, "/directory/include")?;
    let exclude = file_pattern(&reading.source, "/directory/exclude")?;
    let is_recursive = reading.source.pointer("/directory/recurse") == Some(&Value::Bool(true));
    let is_selected = |file: &PathBuf| {
        let relative = file.strip_prefix(&path).unwrap_or(file);
        (is_recursive || relative.components().count() == 1)
            && include.as_ref().is_none_or(|pattern| pattern.is_match(relative))
            && !exclude.as_ref().is_some_and(|pattern| pattern.is_match(relative))
    };
    let is_skipped = |file: &PathBuf| {
        files
            .read(file)
            .is_ok_and(|file| file.source.text.contains(SKIP_MARKER))
    };

    let mut resources = files.manifests_below(&path);
    resources.retain(|file| has_exact_extension(file, &["yaml", "yml", "json"]));
    resources.retain(|file| is_selected(file) && !Files::is_kustomization(file) && !is_skipped(file));

    let is_jsonnet = |file: &PathBuf| has_exact_extension(file, &["jsonnet"]);
    if files
        .below(&path)
        .iter()
        .any(|file| is_jsonnet(file) && is_selected(file))
    {
        let why = "the plugin doesn't evaluate its Jsonnet files";
        reading.unfollowed.push(Unfollowed::Unknown(why.to_owned()));
    }
    Ok(Target::Directory {
        path,
        resources,
        added: Value::Null,
    })
}

/// The pattern at `pointer` in `source`, if it has one.
fn file_pattern(source: &Value, pointer: &str) -> Result<Option<GlobSet>, Unfollowed> {
    let pattern = string_at(source, pointer);
    if pattern.is_empty() {
        return Ok(None);
    }
    paths::compile_pattern(pattern, false).map(Some)
}
