//! Which kustomization, chart or file of a tree includes or deploys which other.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use gateway_documents::pointer::{items_at, string_at};
use serde_json::Value;

use super::guesses::is_example;
use crate::deploy::{is_declaration, sources_of};
use crate::document::Document;
use crate::files::Files;
use crate::gitops::source::{Repository, Target};

/// The fields of a kustomization that list files or directories.
const REFERENCE_FIELDS: [&str; 6] = [
    "/resources",
    "/bases",
    "/components",
    "/patches",
    "/patchesStrategicMerge",
    "/patchesJson6902",
];

/// The kustomizations, charts and other files of a tree, each with the paths that it includes or deploys.
pub(super) struct Graph<'t> {
    pub(super) files: &'t Files,
    edges: BTreeMap<PathBuf, Vec<PathBuf>>,
    /// The nodes that have an object of Flux or Argo CD.
    declaring: BTreeSet<PathBuf>,
    /// The paths that something includes or deploys.
    included: BTreeSet<PathBuf>,
}

impl<'t> Graph<'t> {
    pub(super) fn new(repository: &Repository<'t>) -> Self {
        let files = repository.files;
        let mut graph = Self {
            files,
            edges: BTreeMap::new(),
            declaring: BTreeSet::new(),
            included: BTreeSet::new(),
        };
        let charts: BTreeSet<&Path> = files.chart_directories().collect();
        for path in &files.listed {
            if files.budget.is_spent() {
                break;
            }
            graph.add_file(path, &charts, repository);
        }
        graph.ignore_inclusion_by_examples();
        graph
    }

    /// Adds the file `path`. Its node is its outermost chart, the directory of a kustomization, or the file itself.
    fn add_file(&mut self, path: &Path, charts: &BTreeSet<&Path>, repository: &Repository<'_>) {
        let files = self.files;
        let directory = path.parent().unwrap_or(path);
        let is_chart = |ancestor: &&Path| charts.contains(*ancestor) && files.kustomization_in(ancestor).is_none();
        let outermost_chart = path.ancestors().filter(is_chart).last();
        let documents = files.documents(path);

        let mut edges = Vec::new();
        let node = if let Some(chart) = outermost_chart {
            chart
        } else if Files::is_kustomization(path) && files.kustomization_in(directory).is_some() {
            for document in &documents {
                edges.extend(included_paths(files, directory, document.value()));
            }
            directory
        } else {
            for document in &documents {
                edges.extend(deployed_paths(document, repository));
            }
            path
        };
        files.budget.blame(&files.name(path));

        if documents.iter().any(is_declaration) {
            self.declaring.insert(node.to_path_buf());
        }
        self.edges.entry(node.to_path_buf()).or_default().extend(edges);
    }

    /// `start` and all that it leads to.
    pub(super) fn reachable<'g>(&'g self, start: &'g PathBuf) -> BTreeSet<&'g PathBuf> {
        let mut seen = BTreeSet::from([start]);
        let mut unvisited = vec![start];
        while let Some(node) = unvisited.pop() {
            if self.files.budget.is_spent() {
                break;
            }
            let Some(targets) = self.edges.get(node) else {
                continue;
            };
            for target in targets {
                if seen.insert(target) {
                    unvisited.push(target);
                }
            }
        }
        seen
    }

    /// Whether `root` has, or leads to, an object of Flux or Argo CD.
    pub(super) fn leads_to_declaration<'g>(&'g self, root: &'g PathBuf) -> bool {
        self.reachable(root).iter().any(|node| self.declaring.contains(*node))
    }

    /// The nodes that nothing includes, and one node of each cycle, such as that of Flux deploying itself. The roots that
    /// lead to the most nodes come first.
    pub(super) fn roots(&self) -> Vec<&PathBuf> {
        let nodes = self.edges.keys();
        let mut roots: Vec<&PathBuf> = nodes.filter(|node| !self.included.contains(*node)).collect();
        let mut reached: BTreeSet<&PathBuf> = roots.iter().flat_map(|root| self.reachable(root)).collect();

        // The other nodes are in or behind a cycle. Those with an object of Flux or Argo CD are preferred as its root.
        let mut preferred: Vec<&PathBuf> = self.declaring.iter().filter(|node| !reached.contains(node)).collect();
        preferred.sort_by_cached_key(|node| Reverse(self.reachable(node).len()));
        for node in preferred.into_iter().chain(self.edges.keys()) {
            if !reached.contains(node) {
                reached.extend(self.reachable(node));
                roots.push(node);
            }
        }

        roots.sort_by_cached_key(|root| Reverse(self.reachable(root).len()));
        roots
    }

    /// Whether `root` is in the directory of a kustomization or an Application, which leaves it out.
    pub(super) fn is_unlisted(&self, root: &Path) -> bool {
        if self.included.contains(root) {
            return false;
        }
        let ancestors = root.ancestors().skip(1);
        let mut parents = ancestors.take_while(|parent| parent.starts_with(&self.files.directory));
        parents.any(|parent| self.edges.contains_key(parent) || self.included.contains(parent))
    }

    /// Whether `root` is a file with an object of Flux or Argo CD that deploys this file itself.
    pub(super) fn deploys_itself(&self, root: &Path) -> bool {
        self.declaring.contains(root) && self.included.contains(root)
    }

    /// Forgets that an example or a test includes a Flux or Argo CD entry point, so that this one stays a root.
    fn ignore_inclusion_by_examples(&mut self) {
        let mut edges = self.edges.clone();
        for (node, targets) in &mut edges {
            if is_example(self.files, node) {
                targets.retain(|target| is_example(self.files, target) || !self.leads_to_declaration(target));
            }
        }
        self.included = edges.values().flatten().cloned().collect();
        self.edges = edges;
    }
}

/// The files and directories that a kustomization names. Rendering reports those that can't be resolved.
fn included_paths(files: &Files, directory: &Path, kustomization: &Value) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for pointer in REFERENCE_FIELDS {
        for entry in items_at(kustomization, pointer) {
            let reference = entry.as_str().unwrap_or_else(|| string_at(entry, "/path"));
            if !reference.is_empty()
                && let Ok(path) = files.resolve(directory, reference)
            {
                paths.push(path);
            }
        }
    }
    paths
}

/// The files and directories that `document` deploys. Rendering reports the sources that can't be followed.
fn deployed_paths(document: &Document, repository: &Repository<'_>) -> Vec<PathBuf> {
    let mut paths = Vec::new();
    for source in sources_of(document, repository).into_iter().flatten() {
        match source.target {
            Target::Directory { path, resources, added } => {
                paths.extend(included_paths(repository.files, &path, &added));
                paths.extend(resources);
                paths.push(path);
            }
            Target::Chart(release) => paths.extend(release.chart.directory),
            Target::Documents(_) => {}
        }
    }
    paths
}
