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
use crate::tree::budget::{FILE_BYTES, RenderBudget, RenderLimit, VALUE_BYTES};
use crate::tree::content::{Chart, Content, Release, Unrendered, merge_values};
use crate::tree::document::{Document, first_non_empty, items_at, parse_within, string_at};
use crate::tree::files::{Files, Unreadable, has_known_kind, normalized};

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
    /// The copy of each chart directory.
    staged: RefCell<BTreeMap<PathBuf, StagedChart>>,
    /// The downloads by repository, name and version.
    downloads: RefCell<BTreeMap<[String; 3], Result<PathBuf, Unrendered>>>,
    /// How many names in the temporary directory are taken.
    count: Cell<usize>,
}

/// The copy of a chart of the tree.
#[derive(Clone)]
struct StagedChart {
    path: PathBuf,
    /// The entries of `dependencies` that the copy lacks, each with the reason.
    missing_dependencies: Vec<(Value, Unrendered)>,
    /// The names of the files that the copy lacks, each with the reason.
    unread_files: Vec<(String, Unreadable)>,
}

/// A release that is ready for Helm.
pub(crate) struct HelmJob {
    release: Release,
    paths: Result<HelmPaths, Unrendered>,
    /// What the chart's copy lacks: files, and the releases of dependencies that couldn't be found.
    left_out: Content,
}

/// What Helm reads for one release.
struct HelmPaths {
    chart: PathBuf,
    values: PathBuf,
}

/// An object that Helm has printed.
pub(crate) struct TemplatedObject {
    /// The path of its template, which starts with the chart's name.
    template: String,
    /// `None` if it isn't valid YAML. Helm is less strict, and accepts a repeated key.
    value: Option<Value>,
}

/// Where a chart is on this machine.
enum LocalChart {
    /// A directory in the tree. Helm gets a copy of it.
    InTree(PathBuf),
    /// An archive, or a directory that the user named. Helm may read it.
    Ready(PathBuf),
}

fn failed(error: impl std::fmt::Display) -> Unrendered {
    Unrendered::Failed(error.to_string())
}

fn run_helm(command: &Command, network: NetworkAccess, budget: &RenderBudget) -> Result<String, Unrendered> {
    tool::render(command, network, budget).map_err(|error| match error {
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
    archive_version(path, &chart.name).is_some_and(|version| is_version(version, &chart.version))
}

/// The version in the file name of `path`, if that is `NAME-VERSION.tgz` for the chart `name`.
fn archive_version<'p>(path: &'p Path, name: &str) -> Option<&'p str> {
    let stem = path.file_name()?.to_str()?.strip_suffix(".tgz")?;
    let version = stem.strip_prefix(name)?.strip_prefix('-')?;
    // `app-operator-1.0.0.tgz` is no archive of `app`.
    let is_number = version
        .trim_start_matches('v')
        .starts_with(|first: char| first.is_ascii_digit());
    is_number.then_some(version)
}

/// The paths in `directory`, sorted. One that can't be listed has none, so its charts count as missing.
fn paths_in(directory: &Path) -> Vec<PathBuf> {
    let Ok(entries) = directory.read_dir() else {
        return Vec::new();
    };
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();
    paths
}

/// The archive of `chart` in `directory`, or else an unpacked chart with its name.
fn find_in_directory(directory: &Path, chart: &Chart) -> Option<PathBuf> {
    let paths = paths_in(directory);
    let archive = paths.iter().find(|path| is_archive_of(path, chart));
    let is_unpacked =
        |path: &&PathBuf| path.file_name().is_some_and(|name| *name == *chart.name) && Files::is_chart(path);
    archive.or_else(|| paths.iter().find(is_unpacked)).cloned()
}

impl<'t> Charts<'t> {
    pub(crate) fn new(files: &'t Files, stage: &'t Path, directories: &'t [PathBuf], may_download: bool) -> Self {
        Self {
            files,
            stage,
            directories,
            may_download,
            staged: RefCell::default(),
            downloads: RefCell::default(),
            count: Cell::new(0),
        }
    }

    /// Finds the chart of `release`, and writes its values.
    pub(crate) fn prepare(&self, mut release: Release) -> HelmJob {
        let mut left_out = Content::default();
        let paths = self.prepare_paths(&mut release, &mut left_out);
        HelmJob {
            release,
            paths,
            left_out,
        }
    }

    /// Writes what Helm reads for `release`. What the chart's copy lacks is noted in `left_out`.
    fn prepare_paths(&self, release: &mut Release, left_out: &mut Content) -> Result<HelmPaths, Unrendered> {
        let chart = match self.find(&release.chart)? {
            LocalChart::Ready(path) => path,
            LocalChart::InTree(directory) => {
                let staged = self.stage_chart(&directory)?;
                // A chart needs no values file, and Helm reports an invalid one.
                if let Ok(defaults) = self.files.read(&directory.join("values.yaml")) {
                    release.inputs.push(Arc::clone(&defaults.source));
                }
                release.chart.directory = Some(directory.clone());
                left_out.releases = self.releases_of_missing(release, &directory, &staged);
                for (name, why) in staged.unread_files {
                    self.files.budget.spend_bytes(VALUE_BYTES + name.len());
                    left_out.leave_unchecked(name, why);
                }
                staged.path
            }
        };

        let values = self.stage.join(self.new_name());
        std::fs::write(&values, release.values.to_string()).map_err(failed)?;
        Ok(HelmPaths { chart, values })
    }

    /// An unrendered release for each enabled dependency that `staged`, the copy of `directory`, lacks.
    fn releases_of_missing(&self, parent: &Release, directory: &Path, staged: &StagedChart) -> Vec<Release> {
        let budget = &self.files.budget;
        let mut values = self.read_yaml(directory, "values.yaml");
        merge_values(&mut values, &parent.values);

        let mut releases = Vec::new();
        for (dependency, why) in &staged.missing_dependencies {
            if budget.is_spent() {
                break;
            }
            if let Some(release) = dependency_release(parent, dependency, &values, why) {
                release.spend_copy(budget);
                releases.push(release);
            }
        }
        releases
    }

    /// A file name that nothing in the temporary directory has.
    fn new_name(&self) -> String {
        let number = self.count.get();
        self.count.set(number + 1);
        format!("helm-{number}")
    }

    /// The content of the YAML file `name` of the chart in `directory`; null if there is none.
    fn read_yaml(&self, directory: &Path, name: &str) -> Value {
        match self.files.documents(&directory.join(name)).first() {
            Some(document) => document.value().clone(),
            None => Value::Null,
        }
    }

    /// A local copy of `chart`: in `--chart-dir`, in the tree, or else a download.
    fn find(&self, chart: &Chart) -> Result<LocalChart, Unrendered> {
        if let Some(directory) = &chart.directory {
            return Ok(LocalChart::InTree(directory.clone()));
        }
        if let Some(path) = self.find_in_chart_dirs(chart)? {
            return Ok(LocalChart::Ready(path));
        }
        let mut directories = self.files.chart_directories();
        if let Some(directory) = directories.find(|directory| self.is_directory_of(directory, chart)) {
            return Ok(LocalChart::InTree(directory.to_path_buf()));
        }
        if !self.may_download || chart.repository.is_empty() {
            return Err(Unrendered::Remote);
        }

        let key = [&chart.repository, &chart.name, &chart.version].map(String::clone);
        let mut downloads = self.downloads.borrow_mut();
        let archive = downloads.entry(key).or_insert_with(|| self.download(chart));
        archive.clone().map(LocalChart::Ready)
    }

    fn find_in_chart_dirs(&self, chart: &Chart) -> Result<Option<PathBuf>, Unrendered> {
        for directory in self.directories {
            let Some(path) = find_in_directory(directory, chart) else {
                continue;
            };
            // The user chose the directory. If it is in the tree, its contents are as untrusted as the tree.
            if self.is_in_tree(directory) && !self.stays_in_tree(&path) {
                return Err(failed(format!("{} has a link that isn't followed", path.display())));
            }
            return Ok(Some(path));
        }
        Ok(None)
    }

    /// Whether the chart in `directory` has the name and version of `chart`.
    fn is_directory_of(&self, directory: &Path, chart: &Chart) -> bool {
        let metadata = self.read_yaml(directory, "Chart.yaml");
        // A wrapper often has the name of the chart that it depends on.
        let is_wrapper = items_at(&metadata, "/dependencies")
            .iter()
            .any(|dependency| string_at(dependency, "/name") == chart.name);
        string_at(&metadata, "/name") == chart.name
            && is_version(string_at(&metadata, "/version"), &chart.version)
            && !is_wrapper
    }

    /// Whether `directory`, or a link to it, is in the tree. If that can't be determined, it counts as in the tree.
    fn is_in_tree(&self, directory: &Path) -> bool {
        let Ok(absolute) = std::path::absolute(directory) else {
            return true;
        };
        let root = &self.files.root;
        let leads_into_tree = |path: &Path| path.canonicalize().is_ok_and(|target| target.starts_with(root));
        normalized(&absolute).ancestors().any(leads_into_tree)
    }

    /// Whether all that Helm would read at `path` is a regular file in the tree.
    fn stays_in_tree(&self, path: &Path) -> bool {
        if !path.canonicalize().is_ok_and(|target| self.files.contains(&target)) {
            return false;
        }
        if path.is_symlink() || !path.is_dir() {
            return path.is_file();
        }
        // Helm can't read a directory that can't be listed either.
        paths_in(path).iter().all(|entry| self.stays_in_tree(entry))
    }

    /// Runs `helm pull`, and returns the path of the archive.
    fn download(&self, chart: &Chart) -> Result<PathBuf, Unrendered> {
        let Chart {
            name,
            version,
            repository,
            directory: _,
        } = chart;
        let destination = self.stage.join(self.new_name());
        std::fs::create_dir_all(&destination).map_err(failed)?;

        let mut command = Command::new("helm");
        command.args(["pull", "--destination"]).arg(&destination);
        if !version.is_empty() {
            command.arg(format!("--version={version}"));
        }
        match repository.split_once("://") {
            Some(("http" | "https", _)) => {
                command.arg(format!("--repo={repository}")).arg("--").arg(name);
            }
            Some(("oci", _)) | None => {
                let registry = repository.trim_start_matches("oci://").trim_end_matches('/');
                command.arg("--").arg(format!("oci://{registry}/{name}"));
            }
            // Other schemes would start a Helm plugin.
            Some(_) => return Err(Unrendered::Remote),
        }
        run_helm(&command, NetworkAccess::Allowed, &self.files.budget)?;

        let Some(archive) = paths_in(&destination).pop() else {
            return Err(failed("helm pull wrote no archive"));
        };
        spend_file(&archive, &self.files.budget).map_err(failed)?;
        Ok(archive)
    }

    /// The copy of the chart in `directory`. It is made once, for all releases.
    fn stage_chart(&self, directory: &Path) -> Result<StagedChart, Unrendered> {
        if let Some(staged) = self.staged.borrow().get(directory) {
            return Ok(staged.clone());
        }
        let target = self.stage.join(self.new_name());
        let staged = self.copy_chart(directory, target, &[]).map_err(failed)?;
        self.staged.borrow_mut().insert(directory.to_path_buf(), staged.clone());
        Ok(staged)
    }

    /// Copies the chart in `directory` to `target` with its dependencies. `dependents` are the canonical directories of
    /// the charts that lead to it.
    fn copy_chart(&self, directory: &Path, target: PathBuf, dependents: &[PathBuf]) -> std::io::Result<StagedChart> {
        let budget = &self.files.budget;
        let canonical = directory.canonicalize()?;
        if dependents.contains(&canonical) {
            budget.exceed(RenderLimit::ChartCycle);
            budget.blame(&self.files.name(&canonical));
            return Err(std::io::Error::other(RenderLimit::ChartCycle.to_string()));
        }
        let mut chain = dependents.to_vec();
        chain.push(canonical);

        let mut staged = StagedChart {
            path: target,
            missing_dependencies: Vec::new(),
            unread_files: Vec::new(),
        };
        let vendored = self.vendored_dependencies(directory);
        let mut paths = self.files.below(directory);
        paths.retain(|path| !self.files.is_ignored_by_helm(directory, path));
        // Git usually ignores the archives of dependencies, so the listing lacks them.
        paths.extend_from_slice(&vendored);

        self.copy_files(directory, &paths, &mut staged)?;
        self.copy_dependencies(directory, &vendored, &chain, &mut staged)?;
        Ok(staged)
    }

    /// The archives and directories in `charts/` of the chart in `directory`.
    fn vendored_dependencies(&self, directory: &Path) -> Vec<PathBuf> {
        if self.files.resolve(directory, "charts") == Err(Unreadable::Outside) {
            return Vec::new();
        }
        let mut paths = paths_in(&directory.join("charts"));
        // An archive counts even if `.helmignore` matches it, since it stands for what the deployment tool fetches.
        paths.retain(|path| !path.is_dir() || !self.files.is_ignored_by_helm(directory, path));
        paths
    }

    /// Copies the files at `paths`, which are below the chart's `directory`.
    fn copy_files(&self, directory: &Path, paths: &[PathBuf], staged: &mut StagedChart) -> std::io::Result<()> {
        let budget = &self.files.budget;
        budget.spend_bytes(FILE_BYTES);
        for path in paths {
            let bytes = match self.files.bytes(path) {
                Ok(bytes) => bytes,
                Err(Unreadable::Excluded) => continue,
                // The files of a vendored directory are among `paths` themselves.
                Err(_) if path.is_dir() && !path.is_symlink() => continue,
                Err(why) => {
                    staged.unread_files.push((self.files.name(path), why));
                    continue;
                }
            };
            budget.spend_bytes(FILE_BYTES);

            let relative = path.strip_prefix(directory).map_err(std::io::Error::other)?;
            let copy = staged.path.join(relative);
            if let Some(parent) = copy.parent() {
                std::fs::create_dir_all(parent)?;
            }
            std::fs::write(copy, bytes)?;
        }
        Ok(())
    }

    /// Copies those dependencies of the chart in `directory` that aren't among the `vendored` entries of its `charts/`.
    /// `chain` has the canonical directories of this chart and of those that lead to it.
    fn copy_dependencies(
        &self,
        directory: &Path,
        vendored: &[PathBuf],
        chain: &[PathBuf],
        staged: &mut StagedChart,
    ) -> std::io::Result<()> {
        let charts_directory = staged.path.join("charts");
        std::fs::create_dir_all(&charts_directory)?;

        let mut metadata = self.read_yaml(directory, "Chart.yaml");
        for dependency in items_at(&metadata, "/dependencies") {
            if self.files.budget.is_spent() {
                break;
            }
            let chart = dependency_chart(dependency);
            let unpacked = directory.join("charts").join(&chart.name);
            if vendored
                .iter()
                .any(|path| *path == unpacked || is_archive_of(path, &chart))
            {
                continue;
            }
            let target = charts_directory.join(self.new_name());
            match self.find_dependency(chart, directory, chain.len()) {
                Ok(found) => self.copy_dependency(found, target, chain, staged)?,
                Err(why) => staged.missing_dependencies.push((dependency.clone(), why)),
            }
        }

        // Helm refuses a chart that lacks a dependency.
        if !staged.missing_dependencies.is_empty()
            && let Some(Value::Array(dependencies)) = metadata.get_mut("dependencies")
        {
            let missing: Vec<&Value> = staged.missing_dependencies.iter().map(|(entry, _)| entry).collect();
            dependencies.retain(|dependency| !missing.contains(&dependency));
            std::fs::write(staged.path.join("Chart.yaml"), metadata.to_string())?;
        }
        Ok(())
    }

    /// A local copy of `chart`, which the chart in `directory` depends on. `depth` is 1 for a direct dependency.
    fn find_dependency(&self, mut chart: Chart, directory: &Path, depth: usize) -> Result<LocalChart, Unrendered> {
        if depth > MAX_DEPTH {
            return Err(Unrendered::Remote);
        }
        // A path that doesn't lead to a directory of the tree is searched for by name, like a remote chart.
        if let Some(path) = chart.repository.strip_prefix("file://") {
            chart.directory = self.files.resolve(directory, path).ok();
        }
        self.find(&chart)
    }

    fn copy_dependency(
        &self,
        chart: LocalChart,
        target: PathBuf,
        chain: &[PathBuf],
        parent: &mut StagedChart,
    ) -> std::io::Result<()> {
        let budget = &self.files.budget;
        match chart {
            LocalChart::InTree(directory) => {
                let staged = self.copy_chart(&directory, target, chain)?;
                parent.unread_files.extend(staged.unread_files);
            }
            LocalChart::Ready(archive) if archive.is_file() => {
                spend_file(&archive, budget)?;
                std::fs::copy(archive, target.with_extension("tgz"))?;
            }
            LocalChart::Ready(directory) => copy_directory(&directory, &target, budget)?,
        }
        Ok(())
    }

    /// The objects in the `output` of `job`.
    pub(crate) fn finish(&self, job: HelmJob, output: Result<Vec<TemplatedObject>, Unrendered>) -> Content {
        let HelmJob {
            mut release,
            paths: _,
            left_out: mut content,
        } = job;
        content.used.extend(release.chart.directory.clone());
        content
            .used
            .extend(release.inputs.iter().filter_map(|file| file.path.clone()));

        match output {
            Ok(objects) => {
                self.add_objects(objects, &release, &mut content);
                for (reference, why) in &release.unread_values {
                    content.leave_unchecked(format!("the values file {reference} of release {}", release.name), why);
                }
            }
            Err(why) => release.unrendered = Some(why),
        }
        content.releases.push(release);
        content
    }

    /// Adds the `objects` of `release`, each located at its template if that is in the tree, and else at the release.
    fn add_objects(&self, objects: Vec<TemplatedObject>, release: &Release, content: &mut Content) {
        let budget = &self.files.budget;
        let inputs: Arc<[Arc<SourceFile>]> = release.inputs.clone().into();

        for TemplatedObject { template, value } in objects {
            if budget.is_spent() {
                break;
            }
            let Some(value) = value else {
                let what = format!("an object from {template} of release {}", release.name);
                content.leave_unchecked(what, "it has a repeated key, or is no valid YAML");
                continue;
            };
            let mut document = match self.template_file(release, &template) {
                Some(file) => Document::generated(&file, line_of_kind(&file.text, &value), value),
                None => {
                    let (_, line) = release.declaration.file_and_line("");
                    Document::generated(&release.declaration.file, line, value)
                }
            };
            document.inputs = Arc::clone(&inputs);
            let document = document.with_default_namespace(&release.namespace, budget);
            content.documents.push(document);
        }
    }

    /// The file of the tree that Helm calls `template`; `None` for one of a remote chart or of a copied dependency.
    fn template_file(&self, release: &Release, template: &str) -> Option<Arc<SourceFile>> {
        let directory = release.chart.directory.as_ref()?;
        let (_chart_name, relative) = template.split_once('/')?;
        let file = self.files.read(&directory.join(relative)).ok()?;
        Some(Arc::clone(&file.source))
    }
}

/// The line of `template` that has the kind of `object`, or else the first line.
fn line_of_kind(template: &str, object: &Value) -> usize {
    let kind_line = format!("kind: {}", string_at(object, "/kind"));
    let index = template.lines().position(|line| line.trim_end() == kind_line);
    index.unwrap_or_default() + 1
}

impl HelmJob {
    /// Runs `helm template`.
    pub(crate) fn run(&self, budget: &RenderBudget) -> Result<Vec<TemplatedObject>, Unrendered> {
        let HelmPaths { chart, values } = self.paths.as_ref().map_err(Clone::clone)?;
        let Release { name, namespace, .. } = &self.release;

        let mut command = Command::new("helm");
        command.arg("template");
        // A schema can refer to any file or URL.
        command.arg("--skip-schema-validation");
        command.args(["--skip-tests", "--api-versions", API_VERSIONS]);
        command.arg(format!("--namespace={}", first_non_empty([namespace, "default"])));
        command.arg("--values").arg(values).arg("--").arg(name).arg(chart);

        let output = run_helm(&command, NetworkAccess::Blocked, budget)?;
        Ok(parse_output(&output, budget))
    }
}

/// The objects in the `output` of `helm template`, without CRDs.
fn parse_output(output: &str, budget: &RenderBudget) -> Vec<TemplatedObject> {
    let mut objects = Vec::new();
    for document in decode::documents(output) {
        let text = document.text;
        if text.lines().any(|line| line == "kind: CustomResourceDefinition") {
            continue;
        }
        let template = text.lines().find_map(|line| line.strip_prefix("# Source: "));
        let template = template.unwrap_or_default().to_owned();
        let value = parse_within(text, budget);
        let is_object = match &value {
            Some(value) => value.is_object(),
            None => has_known_kind(text),
        };
        if is_object {
            budget.spend_objects(1);
            objects.push(TemplatedObject { template, value });
        }
    }
    objects
}

fn dependency_chart(dependency: &Value) -> Chart {
    Chart {
        name: string_at(dependency, "/name").to_owned(),
        version: string_at(dependency, "/version").to_owned(),
        repository: string_at(dependency, "/repository").to_owned(),
        directory: None,
    }
}

/// The part of `parent` that its `dependency` would render; `None` if the `values` disable it.
fn dependency_release(parent: &Release, dependency: &Value, values: &Value, why: &Unrendered) -> Option<Release> {
    let condition = format!("/{}", string_at(dependency, "/condition").replace('.', "/"));
    if values.pointer(&condition) == Some(&Value::Bool(false)) {
        return None;
    }
    let section = first_non_empty([string_at(dependency, "/alias"), string_at(dependency, "/name")]);
    Some(Release {
        chart: dependency_chart(dependency),
        values: values.get(section).cloned().unwrap_or_else(|| json!({})),
        unrendered: Some(why.clone()),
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
