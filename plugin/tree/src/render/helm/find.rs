//! Finds a chart on this machine: in the tree, in a directory of `--chart-dir`, or as a download.

use std::path::{Path, PathBuf};

use gateway_documents::pointer::{items_at, string_at};
use gateway_plugin_input::input;
use serde_json::Value;

use super::download::{Downloads, is_exact, paths_in};
use super::program::failed;
use crate::content::{Chart, Unrendered};
use crate::document::unquoted;
use crate::files::{Files, normalized};
use crate::render::go_yaml;

/// The places where charts are searched for.
pub(super) struct Finder<'t> {
    pub(super) files: &'t Files,
    /// The directories from `--chart-dir`.
    pub(super) directories: &'t [PathBuf],
    /// `None` without `--download`.
    pub(super) downloads: Option<Downloads<'t>>,
}

/// Where a chart is on this machine.
pub(super) enum LocalChart {
    /// A directory in the tree. Helm gets a copy of it.
    InTree(PathBuf),
    /// An archive, or a directory that the user named. Helm may read it.
    Ready(PathBuf),
}

/// Whether `version` is what `wanted` names. A range allows any version.
fn is_version(version: &str, wanted: &str) -> bool {
    let is_digest = wanted.contains("sha256:");
    (!is_exact(wanted) && !is_digest) || version.trim_start_matches('v') == wanted.trim_start_matches('v')
}

/// Whether `path` is the archive that `helm pull` writes for `chart`.
pub(super) fn is_archive_of(path: &Path, chart: &Chart) -> bool {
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

/// The archive of `chart` in `directory`, or else an unpacked chart with its name.
fn find_in_directory(directory: &Path, chart: &Chart) -> Option<PathBuf> {
    let paths = paths_in(directory);
    let archive = paths.iter().find(|path| is_archive_of(path, chart));
    let is_unpacked =
        |path: &&PathBuf| path.file_name().is_some_and(|name| *name == *chart.name) && Files::is_chart(path);
    archive.or_else(|| paths.iter().find(is_unpacked)).cloned()
}

impl Finder<'_> {
    /// The content of the YAML file `name` of the chart in `directory`; null if there is none.
    pub(super) fn read_yaml(&self, directory: &Path, name: &str) -> Value {
        match self.files.documents(&directory.join(name)).first() {
            Some(document) => document.value().clone(),
            None => Value::Null,
        }
    }

    /// The default values of the chart in `directory`; null if it has none.
    pub(super) fn default_values(&self, directory: &Path) -> Value {
        let documents = self.files.documents(&directory.join("values.yaml"));
        let parsed = documents
            .first()
            .and_then(|document| go_yaml::parse(document.source_text(), &self.files.budget));
        parsed.unwrap_or_default()
    }

    /// A local copy of `chart`: in `--chart-dir`, in the tree, or else a download.
    pub(super) fn find(&self, chart: &Chart) -> Result<LocalChart, Unrendered> {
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
        match &self.downloads {
            Some(downloads) if !chart.repository.is_empty() => downloads
                .archive(chart, self.files.renderer, &self.files.budget)
                .map(LocalChart::Ready),
            _ => Err(Unrendered::Remote),
        }
    }

    /// Why `found` may be another chart than `wanted`, if it may.
    pub(super) fn doubt_about(&self, wanted: &Chart, found: &LocalChart) -> Option<String> {
        match found {
            LocalChart::InTree(directory) if wanted.directory.is_none() => Some(format!(
                "{} is used for the remote chart {}",
                self.files.name(directory),
                wanted.name
            )),
            LocalChart::Ready(directory) if directory.is_dir() => {
                let version = self.unpacked_version(directory);
                let is_wanted = is_version(version.as_deref().unwrap_or_default(), &wanted.version);
                (!is_wanted).then(|| {
                    format!(
                        "{} has version {} of the chart, and not {}",
                        directory.display(),
                        version.as_deref().unwrap_or("unknown"),
                        wanted.version
                    )
                })
            }
            LocalChart::InTree(_) | LocalChart::Ready(_) => None,
        }
    }

    /// The version of the chart in `directory`, which may be outside the tree; `None` if it can't be read.
    fn unpacked_version(&self, directory: &Path) -> Option<String> {
        let bytes = input::read_bytes(&directory.join("Chart.yaml")).ok()?;
        let metadata = go_yaml::parse(&input::decode_text(&bytes).ok()?, &self.files.budget)?;
        metadata.get("version").map(unquoted)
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
}
