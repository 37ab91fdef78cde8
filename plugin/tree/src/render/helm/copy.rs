//! Copies a chart of the tree, with its dependencies, to the temporary directory.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use gateway_documents::pointer::{items_at, string_at};
use gateway_findings::words::list;
use serde_json::Value;

use super::download::{paths_in, spend_file};
use super::find::{Finder, LocalChart, is_archive_of};
use crate::budget::{FILE_BYTES, RenderBudget, RenderLimit};
use crate::content::{Chart, Unrendered};
use crate::files::Unreadable;

/// How deeply the dependencies of a chart are followed.
const MAX_DEPTH: usize = 5;

/// The copy of a chart of the tree.
pub(super) struct StagedChart {
    pub(super) path: PathBuf,
    /// The entries of `dependencies` that the copy lacks, each with the reason.
    pub(super) missing_dependencies: Vec<(Value, Unrendered)>,
    /// The names of the files that the copy lacks, each with the reason.
    pub(super) unread_files: Vec<(String, Unreadable)>,
    /// The other reasons why the copy may differ from the chart that is deployed.
    pub(super) doubts: BTreeSet<String>,
}

impl Finder<'_> {
    /// Copies the chart in `directory` to `target` with its dependencies. `dependents` are the canonical directories of
    /// the charts that lead to it.
    pub(super) fn copy_chart(
        &self,
        directory: &Path,
        target: PathBuf,
        dependents: &[PathBuf],
    ) -> std::io::Result<StagedChart> {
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
            doubts: BTreeSet::new(),
        };
        let vendored = self.vendored_dependencies(directory);
        let mut paths = BTreeSet::new();
        self.collect_files(directory, &[], &mut paths);
        for entry in &vendored {
            // Git usually ignores dependencies, so the listing lacks them.
            if entry.is_dir() && self.files.resolve(entry, "").is_ok() {
                self.collect_files(entry, &[], &mut paths);
            } else {
                paths.insert(entry.clone());
            }
        }
        // Helm applies the `.helmignore` of the chart that it renders. That of a dependency applies when it is packaged.
        if !dependents.is_empty() {
            paths.retain(|path| vendored.contains(path) || !self.files.is_ignored_by_helm(directory, path));
        }

        self.copy_files(directory, &paths, &mut staged)?;
        self.copy_dependencies(directory, &vendored, &chain, &mut staged)?;
        Ok(staged)
    }

    /// Adds the files below `directory` that Git doesn't ignore, also hidden ones and those in linked directories.
    /// `entered` are the canonical directories of the earlier calls. A link that isn't followed is added itself.
    fn collect_files(&self, directory: &Path, entered: &[PathBuf], paths: &mut BTreeSet<PathBuf>) {
        let files = self.files;
        let mut entered = entered.to_vec();
        entered.extend(directory.canonicalize());
        let listed = files.below(directory);
        let mut directories = BTreeSet::from([directory.to_path_buf(), directory.join("templates")]);
        for path in &listed {
            let parents = path.ancestors().skip(1).take_while(|parent| *parent != directory);
            directories.extend(parents.map(Path::to_path_buf));
        }
        directories.retain(|parent| parent == directory || !parent.is_symlink());
        files.budget.spend_bytes(FILE_BYTES * (listed.len() + 1));
        paths.extend(listed);

        for path in directories.iter().flat_map(|parent| paths_in(parent)) {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let is_hidden = name.starts_with('.');
            if files.budget.is_spent() || name == ".git" || (!is_hidden && !path.is_symlink()) {
                continue;
            }
            let is_cycle = path.canonicalize().is_ok_and(|target| entered.contains(&target));
            if !path.is_dir() || is_cycle || files.resolve(&path, "").is_err() {
                paths.insert(path);
            } else if !is_hidden || directory != files.root {
                // The hidden directories at the top of a repository belong to other tools, and can be large.
                self.collect_files(&path, &entered, paths);
            }
        }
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
    fn copy_files(&self, directory: &Path, paths: &BTreeSet<PathBuf>, staged: &mut StagedChart) -> std::io::Result<()> {
        for path in paths {
            let mut bytes = match self.files.bytes(path) {
                Ok(bytes) => bytes,
                Err(Unreadable::Excluded) => {
                    staged.doubts.insert("--exclude matches a part of its chart".to_owned());
                    continue;
                }
                Err(_) if self.files.is_ignored_by_helm(directory, path) => continue,
                Err(why) => {
                    staged.unread_files.push((self.files.name(path), why));
                    continue;
                }
            };

            let relative = path.strip_prefix(directory).map_err(std::io::Error::other)?;
            if relative == Path::new(".helmignore") {
                bytes = without_dependency_patterns(&bytes);
            }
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

        let has_requirements = directory.join("requirements.yaml").is_file();
        let list_name = if has_requirements {
            "requirements.yaml"
        } else {
            "Chart.yaml"
        };
        let mut declared = self.read_yaml(directory, list_name);
        for (index, dependency) in items_at(&declared, "/dependencies").iter().enumerate() {
            if self.files.budget.is_spent() {
                break;
            }
            let chart = dependency_chart(dependency);
            let is_unpacked = |path: &Path| string_at(&self.read_yaml(path, "Chart.yaml"), "/name") == chart.name;
            if vendored
                .iter()
                .any(|path| is_archive_of(path, &chart) || is_unpacked(path))
            {
                continue;
            }
            let target = charts_directory.join(format!("kubectl-gateway-dependency-{index}"));
            match self.find_dependency(chart, directory, chain.len(), staged) {
                Ok(found) => self.copy_dependency(found, target, chain, staged)?,
                Err(why) => staged.missing_dependencies.push((dependency.clone(), why)),
            }
        }

        // Helm refuses a chart that lacks a dependency.
        if !staged.missing_dependencies.is_empty()
            && let Some(Value::Array(dependencies)) = declared.get_mut("dependencies")
        {
            let missing: Vec<&Value> = staged.missing_dependencies.iter().map(|(entry, _)| entry).collect();
            dependencies.retain(|dependency| !missing.contains(&dependency));
            std::fs::write(staged.path.join(list_name), declared.to_string())?;
        }
        Ok(())
    }

    /// A local copy of `chart`, which the chart in `directory` depends on. `depth` is 1 for a direct dependency.
    fn find_dependency(
        &self,
        mut chart: Chart,
        directory: &Path,
        depth: usize,
        parent: &mut StagedChart,
    ) -> Result<LocalChart, Unrendered> {
        if depth > MAX_DEPTH {
            return Err(Unrendered::Remote);
        }
        // A path that doesn't lead to a directory of the tree is searched for by name, like a remote chart.
        if let Some(path) = chart.repository.strip_prefix("file://") {
            chart.directory = self.files.resolve(directory, path).ok();
        }
        let found = self.find(&chart)?;
        parent.doubts.extend(self.doubt_about(&chart, &found));
        Ok(found)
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
                parent.doubts.extend(staged.doubts);
                let missing = staged.missing_dependencies.iter();
                parent
                    .doubts
                    .extend(missing.map(|(entry, why)| lacks(&[string_at(entry, "/name")], why)));
            }
            LocalChart::Ready(archive) if archive.is_file() => {
                spend_file(&archive, budget)?;
                std::fs::copy(archive, target.with_extension("tgz"))?;
            }
            LocalChart::Ready(directory) => copy_directory(&directory, &target, budget)?,
        }
        Ok(())
    }
}

/// The reason for the partial result of a chart whose dependencies `names` aren't on this machine.
pub(super) fn lacks(names: &[&str], why: &Unrendered) -> String {
    let names = list(names.iter().copied(), "and");
    if *why == Unrendered::Remote {
        format!("its chart needs {names}; pass --download or --chart-dir DIR")
    } else {
        format!("its chart needs {names}, which can't be read")
    }
}

/// A `.helmignore` that doesn't hide dependencies. A deployment tool adds those after it has applied the file.
fn without_dependency_patterns(helmignore: &[u8]) -> Vec<u8> {
    let mut kept = String::new();
    for line in String::from_utf8_lossy(helmignore).lines() {
        let pattern = line.trim().trim_matches('/');
        if !matches!(pattern, "*.tgz" | "charts" | "charts/*" | "charts/*.tgz") {
            kept.push_str(line);
            kept.push('\n');
        }
    }
    kept.into_bytes()
}

pub(super) fn dependency_chart(dependency: &Value) -> Chart {
    Chart {
        name: string_at(dependency, "/name").to_owned(),
        version: string_at(dependency, "/version").to_owned(),
        repository: string_at(dependency, "/repository").to_owned(),
        directory: None,
    }
}

/// Copies the files in a directory that the user named, or in a copy.
pub(super) fn copy_directory(from: &Path, to: &Path, budget: &RenderBudget) -> std::io::Result<()> {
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
