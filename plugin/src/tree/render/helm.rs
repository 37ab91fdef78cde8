//! Renders charts with Helm. Helm gets a copy of the chart, so no link in it leads out of the tree.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use gateway_shared::resources::decode;
use serde_json::{Value, json};

use super::sandbox::NetworkAccess;
use super::tool::{self, ToolError};
use crate::input::SourceFile;
use crate::tree::budget::{FILE_BYTES, RenderBudget, RenderLimit};
use crate::tree::content::{Chart, Content, Release, Unrendered, merge_values};
use crate::tree::document::{Document, first_set, items, parse_within, text};
use crate::tree::files::{Files, Unreadable, normalized};

/// The API versions that charts look for before they render a Route.
const API_VERSIONS: &str = "gateway.networking.k8s.io/v1,gateway.networking.k8s.io/v1/HTTPRoute,\
    gateway.networking.k8s.io/v1/GRPCRoute,gateway.networking.k8s.io/v1/Gateway,gateway.envoyproxy.io/v1alpha1,\
    cert-manager.io/v1,monitoring.coreos.com/v1,monitoring.coreos.com/v1/ServiceMonitor";

/// How deeply the dependencies of a chart are followed.
const MAX_DEPTH: usize = 5;

/// Finds charts, and prepares them for Helm.
pub(crate) struct Charts<'t> {
    files: &'t Files,
    stage: &'t Path,
    /// The directories from `--chart-dir`.
    directories: &'t [PathBuf],
    may_download: bool,
    /// The copy of each chart directory, and the dependencies that it lacks.
    staged: RefCell<BTreeMap<PathBuf, (PathBuf, Vec<Value>)>>,
    /// The downloads by repository, name and version.
    downloads: RefCell<BTreeMap<[String; 3], Result<PathBuf, Unrendered>>>,
    count: Cell<usize>,
}

/// A release that is ready for Helm.
pub(crate) struct HelmJob {
    release: Release,
    /// The chart and the values file.
    paths: Result<[PathBuf; 2], Unrendered>,
    /// The releases of the dependencies that couldn't be found.
    missing: Vec<Release>,
}

/// A copy of a chart.
enum Copy {
    /// A directory in the tree.
    InTree(PathBuf),
    /// An archive, or a directory that the user named.
    Ready(PathBuf),
}

fn failed(error: impl std::fmt::Display) -> Unrendered {
    Unrendered::Failed(error.to_string())
}

fn helm(
    network: NetworkAccess,
    budget: &RenderBudget,
    arguments: impl FnOnce(&mut Command) -> &mut Command,
) -> Result<String, Unrendered> {
    tool::render(arguments(&mut Command::new("helm")), network, budget).map_err(|error| match error {
        ToolError::NotInstalled => failed("helm isn't in the PATH"),
        ToolError::Failed(message) => failed(format!("helm fails: {message}")),
    })
}

/// Whether `version` is what `wanted` names. A range allows any version.
fn is_version(version: &str, wanted: &str) -> bool {
    let is_range = wanted.is_empty() || wanted.contains(['*', '^', '~', '<', '>', ' ']) || wanted.ends_with(".x");
    is_range || version.trim_start_matches('v') == wanted.trim_start_matches('v')
}

/// Whether `path` is the archive that `helm pull` writes for `chart`.
fn is_archive_of(path: &Path, chart: &Chart) -> bool {
    let name = path
        .file_name()
        .and_then(|it| it.to_str())
        .and_then(|it| it.strip_suffix(".tgz"));
    let version = name.and_then(|it| it.strip_prefix(&chart.name)?.strip_prefix('-'));
    version.is_some_and(|it| {
        it.trim_start_matches('v')
            .starts_with(|first: char| first.is_ascii_digit())
            && is_version(it, &chart.version)
    })
}

impl<'t> Charts<'t> {
    pub(crate) fn new(files: &'t Files, stage: &'t Path, directories: &'t [PathBuf], may_download: bool) -> Self {
        let (staged, downloads, count) = Default::default();
        Self {
            files,
            stage,
            directories,
            may_download,
            staged,
            downloads,
            count,
        }
    }

    fn new_path(&self) -> PathBuf {
        self.stage
            .join(format!("helm-{}", self.count.replace(self.count.get() + 1)))
    }

    /// The content of the YAML file `name` of the chart in `directory`.
    pub(crate) fn read(&self, directory: &Path, name: &str) -> Value {
        self.files
            .documents(&directory.join(name))
            .first()
            .map(|it| it.value().clone())
            .unwrap_or_default()
    }

    /// A local copy of `chart`: in `--chart-dir`, in the tree, or else a download.
    fn find(&self, chart: &Chart) -> Result<Copy, Unrendered> {
        if let Some(directory) = &chart.directory {
            return Ok(Copy::InTree(directory.clone()));
        }
        for directory in self.directories {
            let mut entries: Vec<_> = directory
                .read_dir()
                .into_iter()
                .flatten()
                .flatten()
                .map(|it| it.path())
                .collect();
            entries.sort();
            let is_unpacked =
                |it: &&PathBuf| it.file_name().is_some_and(|it| *it == *chart.name) && Files::is_chart(it);
            if let Some(path) = entries
                .iter()
                .find(|it| is_archive_of(it, chart))
                .or(entries.iter().find(is_unpacked))
            {
                // The user chose the directory. If that is in the tree, the tree chose what it has.
                if self.is_in_tree(directory) && !self.stays_in_tree(path) {
                    return Err(failed(format!("{} has a link that isn't followed", path.display())));
                }
                return Ok(Copy::Ready(path.clone()));
            }
        }
        let directories = self
            .files
            .listed
            .iter()
            .filter(|it| it.ends_with("Chart.yaml"))
            .filter_map(|it| it.parent());
        for directory in directories {
            let metadata = self.read(directory, "Chart.yaml");
            // A wrapper often has the name of the chart that it depends on.
            let is_wrapper = items(&metadata, "/dependencies")
                .iter()
                .any(|it| text(it, "/name") == chart.name);
            if text(&metadata, "/name") == chart.name
                && is_version(text(&metadata, "/version"), &chart.version)
                && !is_wrapper
            {
                return Ok(Copy::InTree(directory.to_path_buf()));
            }
        }
        if !self.may_download || chart.repository.is_empty() {
            return Err(Unrendered::Remote);
        }
        let key = [&chart.repository, &chart.name, &chart.version].map(String::clone);
        self.downloads
            .borrow_mut()
            .entry(key)
            .or_insert_with(|| self.download(chart))
            .clone()
            .map(Copy::Ready)
    }

    /// Whether `directory`, or a link to it, is in the tree.
    fn is_in_tree(&self, directory: &Path) -> bool {
        let is_in = |path: &Path| path.canonicalize().is_ok_and(|it| it.starts_with(&self.files.root));
        let written = normalized(&std::path::absolute(directory).unwrap_or_default());
        written.ancestors().any(is_in)
    }

    /// Whether all that Helm would read at `path` is a regular file in the tree.
    fn stays_in_tree(&self, path: &Path) -> bool {
        if !path.canonicalize().is_ok_and(|target| self.files.contains(&target)) {
            return false;
        }
        if path.is_symlink() || !path.is_dir() {
            return path.is_file();
        }
        let mut entries = path.read_dir().into_iter().flatten().flatten();
        entries.all(|entry| self.stays_in_tree(&entry.path()))
    }

    fn download(
        &self,
        Chart {
            name,
            version,
            repository,
            directory: _,
        }: &Chart,
    ) -> Result<PathBuf, Unrendered> {
        let destination = self.new_path();
        std::fs::create_dir_all(&destination).map_err(failed)?;
        let source = match repository.split_once("://") {
            Some(("http" | "https", _)) => vec![format!("--repo={repository}"), "--".to_owned(), name.clone()],
            // Other schemes would start a Helm plugin.
            Some(("oci", _)) | None => {
                let registry = repository.trim_start_matches("oci://").trim_end_matches('/');
                vec!["--".to_owned(), format!("oci://{registry}/{name}")]
            }
            Some(_) => return Err(Unrendered::Remote),
        };
        let version = (!version.is_empty()).then(|| format!("--version={version}"));
        helm(NetworkAccess::Allowed, &self.files.budget, |command| {
            command
                .args(["pull", "--destination"])
                .arg(&destination)
                .args(version)
                .args(source)
        })?;
        let archive = destination.read_dir().map_err(failed)?.flatten().next();
        let archive = archive.ok_or_else(|| failed("helm pull wrote no archive"))?.path();
        spend_file(&archive, &self.files.budget).map_err(failed)?;
        Ok(archive)
    }

    /// Copies the chart in `directory` to `target` with its dependencies. Returns those that can't be found, which are
    /// removed from the copy. `dependents` are the canonical directories of the charts that lead to it.
    fn copy(&self, directory: &Path, target: &Path, dependents: &[PathBuf]) -> std::io::Result<Vec<Value>> {
        let canonical = directory.canonicalize()?;
        if dependents.contains(&canonical) {
            self.files.budget.exceed(RenderLimit::ChartCycle);
            self.files.budget.blame(&self.files.name(&canonical));
            return Err(std::io::Error::other(RenderLimit::ChartCycle.to_string()));
        }
        let chain = [dependents, &[canonical]].concat();
        let budget = &self.files.budget;
        let vendored = directory.join("charts");
        let mut vendored_entries = Vec::new();
        if self.files.resolve(directory, "charts") != Err(Unreadable::Outside) {
            vendored_entries.extend(vendored.read_dir().into_iter().flatten().flatten().map(|it| it.path()));
        }
        budget.spend_bytes(FILE_BYTES);
        // Git usually ignores the archives of dependencies.
        for path in self.files.below(directory).into_iter().chain(vendored_entries.clone()) {
            let (Ok(bytes), Ok(relative)) = (self.files.bytes(&path), path.strip_prefix(directory)) else {
                continue;
            };
            budget.spend_bytes(FILE_BYTES);
            let copy = target.join(relative);
            copy.parent().map(std::fs::create_dir_all).transpose()?;
            std::fs::write(copy, bytes)?;
        }
        let mut metadata = self.read(directory, "Chart.yaml");
        let mut missing = Vec::new();
        std::fs::create_dir_all(target.join("charts"))?;
        for dependency in items(&metadata, "/dependencies") {
            if budget.is_spent() {
                break;
            }
            let mut chart = dependency_chart(dependency);
            let is_vendored = |it: &PathBuf| *it == vendored.join(&chart.name) || is_archive_of(it, &chart);
            if vendored_entries.iter().any(is_vendored) {
                continue;
            }
            let local = chart.repository.strip_prefix("file://");
            chart.directory = local.and_then(|path| self.files.resolve(directory, path).ok());
            let place = target
                .join("charts")
                .join(self.new_path().file_name().unwrap_or_default());
            let found = if dependents.len() < MAX_DEPTH {
                self.find(&chart).ok()
            } else {
                None
            };
            match found {
                Some(Copy::InTree(path)) => drop(self.copy(&path, &place, &chain)?),
                Some(Copy::Ready(path)) if path.is_file() => {
                    spend_file(&path, budget)?;
                    std::fs::copy(path, place.with_extension("tgz"))?;
                }
                Some(Copy::Ready(path)) => copy_directory(&path, &place, budget)?,
                None => missing.push(dependency.clone()),
            }
        }
        if let Some(Value::Array(dependencies)) = metadata.get_mut("dependencies").filter(|_| !missing.is_empty()) {
            dependencies.retain(|it| !missing.contains(it));
            std::fs::write(target.join("Chart.yaml"), metadata.to_string())?;
        }
        Ok(missing)
    }

    /// Finds the chart of `release`, and writes its values.
    pub(crate) fn prepare(&self, mut release: Release) -> HelmJob {
        let budget = &self.files.budget;
        let mut missing = Vec::new();
        let chart = self.find(&release.chart).and_then(|copy| match copy {
            Copy::Ready(path) => Ok(path),
            Copy::InTree(directory) => {
                let known = self.staged.borrow().get(&directory).cloned();
                let (path, dependencies) = known.map_or_else(|| self.stage_chart(&directory), Ok)?;
                let mut values = self.read(&directory, "values.yaml");
                merge_values(&mut values, &release.values);
                release.inputs.extend(
                    self.files
                        .read(&directory.join("values.yaml"))
                        .map(|it| Arc::clone(&it.source)),
                );
                release.chart.directory = Some(directory);
                for dependency in dependencies.iter().take_while(|_| !budget.is_spent()) {
                    if let Some(unrendered) = dependency_release(&release, dependency, &values) {
                        unrendered.spend_copy(budget);
                        missing.push(unrendered);
                    }
                }
                Ok(path)
            }
        });
        let paths = chart.and_then(|chart| {
            let values = self.new_path();
            std::fs::write(&values, release.values.to_string())
                .map(|()| [chart, values])
                .map_err(failed)
        });
        HelmJob {
            release,
            paths,
            missing,
        }
    }

    fn stage_chart(&self, directory: &Path) -> Result<(PathBuf, Vec<Value>), Unrendered> {
        let path = self.new_path();
        let staged = (path.clone(), self.copy(directory, &path, &[]).map_err(failed)?);
        self.staged.borrow_mut().insert(directory.to_path_buf(), staged.clone());
        Ok(staged)
    }

    /// The objects in the `output` of `job`.
    pub(crate) fn finish(&self, job: HelmJob, output: Result<Vec<(String, Value)>, Unrendered>) -> Content {
        let HelmJob {
            mut release,
            paths: _,
            missing,
        } = job;
        let mut content = Content {
            releases: missing,
            ..Content::default()
        };
        content.used.extend(release.chart.directory.clone());
        content
            .used
            .extend(release.inputs.iter().filter_map(|file| file.path.clone()));
        let inputs: Arc<[Arc<SourceFile>]> = release.inputs.clone().into();
        let budget = &self.files.budget;
        release.unrendered = output.as_ref().err().cloned();
        for (template, value) in output.unwrap_or_default() {
            if budget.is_spent() {
                break;
            }
            let template = release.chart.directory.as_ref().zip(template.split_once('/'));
            let template = template.and_then(|(directory, (_, name))| self.files.read(&directory.join(name)).ok());
            let (file, line) = match &template {
                Some(template) => {
                    let kind = format!("kind: {}", text(&value, "/kind"));
                    (
                        &template.source,
                        1 + template
                            .source
                            .text
                            .lines()
                            .position(|it| it.trim_end() == kind)
                            .unwrap_or_default(),
                    )
                }
                None => (&release.declaration.file, release.declaration.file_and_line("").1),
            };
            let document = Document {
                inputs: Arc::clone(&inputs),
                ..Document::generated(file, line, value)
            };
            content
                .documents
                .push(document.with_default_namespace(&release.namespace, budget));
        }
        content.releases.push(release);
        content
    }
}

impl HelmJob {
    /// Runs `helm template`. Returns each object with the path of its template.
    pub(crate) fn run(&self, budget: &RenderBudget) -> Result<Vec<(String, Value)>, Unrendered> {
        let [chart, values] = self.paths.as_ref().map_err(Clone::clone)?;
        let Release { name, namespace, .. } = &self.release;
        let output = helm(NetworkAccess::Blocked, budget, |command| {
            // A schema can refer to any file or URL.
            command.args([
                "template",
                "--skip-schema-validation",
                "--skip-tests",
                "--api-versions",
                API_VERSIONS,
            ]);
            command.arg(format!("--namespace={}", first_set([namespace, "default"])));
            command.arg("--values").arg(values).arg("--").arg(name).arg(chart)
        })?;
        let mut objects = Vec::new();
        for document in decode::documents(&output) {
            if document
                .text
                .lines()
                .any(|line| line == "kind: CustomResourceDefinition")
            {
                continue;
            }
            let template = document
                .text
                .lines()
                .find_map(|line| line.strip_prefix("# Source: "))
                .unwrap_or_default();
            if let Some(object) = parse_within(document.text, budget).filter(Value::is_object) {
                budget.spend_objects(1);
                objects.push((template.to_owned(), object));
            }
        }
        Ok(objects)
    }
}

fn dependency_chart(dependency: &Value) -> Chart {
    let [name, version, repository] = ["/name", "/version", "/repository"].map(|it| text(dependency, it).to_owned());
    Chart {
        name,
        version,
        repository,
        directory: None,
    }
}

/// The part of `parent` that its `dependency` would render; `None` if the `values` disable it.
fn dependency_release(parent: &Release, dependency: &Value, values: &Value) -> Option<Release> {
    let condition = format!("/{}", text(dependency, "/condition").replace('.', "/"));
    let own = values.get(first_set([text(dependency, "/alias"), text(dependency, "/name")]));
    (values.pointer(&condition) != Some(&Value::Bool(false))).then(|| Release {
        chart: dependency_chart(dependency),
        values: own.cloned().unwrap_or_else(|| json!({})),
        unrendered: Some(Unrendered::Remote),
        ..parent.clone()
    })
}

/// Spends the size of the file `path`, which isn't in the tree.
fn spend_file(path: &Path, budget: &RenderBudget) -> std::io::Result<()> {
    let length = usize::try_from(path.metadata()?.len()).unwrap_or(usize::MAX);
    budget.spend_bytes(length.saturating_add(FILE_BYTES));
    match budget.exceeded() {
        Some(limit) => Err(std::io::Error::other(limit.to_string())),
        None => Ok(()),
    }
}

/// Copies the files in a directory that the user named.
fn copy_directory(from: &Path, to: &Path, budget: &RenderBudget) -> std::io::Result<()> {
    std::fs::create_dir_all(to)?;
    for entry in from.read_dir()? {
        let entry = entry?;
        spend_file(&entry.path(), budget)?;
        if entry.file_type()?.is_dir() {
            copy_directory(&entry.path(), &to.join(entry.file_name()), budget)?;
        } else {
            std::fs::copy(entry.path(), to.join(entry.file_name()))?;
        }
    }
    Ok(())
}
