//! Finds what is deployed first in a tree: the kustomizations, charts and files that nothing else includes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::clusters::Part;
use super::content::{Chart, Content, Release};
use super::deploy::{Deployer, is_declaration, sources_of};
use super::document::{Document, items_at, string_at};
use super::files::Files;
use super::gitops::source::{DeclaredPath, Repository, Source, Target};
use super::gitops::{argo, flux};

/// The fields of a kustomization that list files or directories.
const REFERENCE_FIELDS: [&str; 6] = [
    "/resources",
    "/bases",
    "/components",
    "/patches",
    "/patchesStrategicMerge",
    "/patchesJson6902",
];

/// Renders all entry points of a tree. The last part has what nothing deploys.
pub(super) fn render(deployer: &mut Deployer<'_>) -> Vec<Part> {
    let graph = Graph::new(deployer.repository);
    let (gitops_roots, plain_roots): (Vec<&PathBuf>, Vec<&PathBuf>) = graph
        .roots()
        .into_iter()
        .partition(|root| graph.leads_to_declaration(root));
    let mut rendered = Rendered::default();

    // Roots that a kustomization or an Application leaves out are rendered only if no Gateway is found without them.
    let listed_roots = gitops_roots.iter().filter(|root| !graph.is_unlisted(root));
    rendered.add_roots(listed_roots, &graph, deployer);
    if !rendered.has_gateway() {
        let deploying_roots = gitops_roots.iter().filter(|root| graph.reachable(root).len() > 1);
        rendered.add_roots(deploying_roots, &graph, deployer);
    }

    // Where Flux or Argo CD deploys the Gateways, other files are examples, archives or a bootstrap.
    let gitops_deploys_gateway = rendered
        .contents()
        .any(|content| content.is_gitops && content.has_gateway());
    let has_unknown_paths = rendered.contents().any(|content| content.has_unknown_paths);
    if !gitops_deploys_gateway || has_unknown_paths {
        let listed_roots = plain_roots.iter().filter(|root| !graph.is_unlisted(root));
        rendered.add_roots(listed_roots, &graph, deployer);
    }
    if !rendered.has_gateway() {
        let directories = plain_roots.iter().filter(|root| root.is_dir());
        rendered.add_roots(directories, &graph, deployer);
    }

    rendered.into_parts(graph.files)
}

/// The paths that the Flux and Argo CD objects of a tree name.
pub(super) fn declared_paths(files: &Files) -> Vec<DeclaredPath> {
    let mut paths = Vec::new();
    for document in files.listed.iter().flat_map(|path| files.documents(path)) {
        if flux::is_kustomization(&document) {
            paths.push(flux::declared_path(&document));
        } else if argo::is_application(&document) {
            paths.extend(argo::declared_paths(&document));
        }
    }
    paths
}

/// The kustomizations, charts and other files of a tree, each with the paths that it includes or deploys.
struct Graph<'t> {
    files: &'t Files,
    edges: BTreeMap<PathBuf, Vec<PathBuf>>,
    /// The nodes that have an object of Flux or Argo CD.
    declaring: BTreeSet<PathBuf>,
    /// The paths that something includes or deploys.
    included: BTreeSet<PathBuf>,
}

impl<'t> Graph<'t> {
    fn new(repository: &Repository<'t>) -> Self {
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
        self.included.extend(edges.clone());
        self.edges.entry(node.to_path_buf()).or_default().extend(edges);
    }

    /// `start` and all that it leads to.
    fn reachable<'g>(&'g self, start: &'g PathBuf) -> BTreeSet<&'g PathBuf> {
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
    fn leads_to_declaration<'g>(&'g self, root: &'g PathBuf) -> bool {
        self.reachable(root).iter().any(|node| self.declaring.contains(*node))
    }

    /// The nodes that nothing includes, and one node of each cycle, such as that of Flux deploying itself. The roots that
    /// lead to the most nodes come first.
    fn roots(&self) -> Vec<&PathBuf> {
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
    fn is_unlisted(&self, root: &Path) -> bool {
        if self.included.contains(root) {
            return false;
        }
        let ancestors = root.ancestors().skip(1);
        let mut parents = ancestors.take_while(|parent| parent.starts_with(&self.files.directory));
        parents.any(|parent| self.edges.contains_key(parent) || self.included.contains(parent))
    }

    /// What to render for `root`; `None` for a component or a library chart, which can't be rendered alone.
    fn source(&self, root: &Path) -> Option<Source> {
        let files = self.files;
        if let Some(file) = files.kustomization_in(root) {
            if files
                .documents(&file)
                .iter()
                .any(|document| document.kind == "Component")
            {
                return None;
            }
            return Some(Source::plain(Target::kustomization(root.to_path_buf())));
        }

        if root.is_dir() {
            let release = default_release(files, root)?;
            return Some(Source {
                // The namespace is chosen when the chart is installed.
                namespace: None,
                ..Source::plain(Target::Chart(Box::new(release)))
            });
        }

        let mut documents = files.documents(root);
        // The rest of a file that deploys itself is rendered with the settings of its own object.
        if self.declaring.contains(root) && self.included.contains(root) {
            documents.retain(is_declaration);
        }
        Some(Source::plain(Target::Documents(documents)))
    }
}

/// A release of the chart in `directory` with its default values; `None` for a library chart.
fn default_release(files: &Files, directory: &Path) -> Option<Release> {
    let declaration = files.documents(&directory.join("Chart.yaml")).into_iter().next()?;
    if declaration.string_at("/type") == "library" {
        return None;
    }
    let name = declaration.string_at("/name").to_owned();
    Some(Release {
        name: name.clone(),
        namespace: String::new(),
        chart: Chart {
            name,
            directory: Some(directory.to_path_buf()),
            ..Chart::default()
        },
        values: json!({}),
        inputs: Vec::new(),
        unread_values: Vec::new(),
        declaration,
        unrendered: None,
    })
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

/// The parts that have been rendered.
#[derive(Default)]
struct Rendered {
    /// Each part, with the root that it comes from.
    parts: Vec<(PathBuf, Part)>,
    used: BTreeSet<PathBuf>,
}

impl Rendered {
    /// Renders those of `roots` that no earlier root has used.
    fn add_roots<'r>(
        &mut self,
        roots: impl Iterator<Item = &'r &'r PathBuf>,
        graph: &Graph<'_>,
        deployer: &mut Deployer<'_>,
    ) {
        for &root in roots {
            if graph.files.budget.is_spent() {
                return;
            }
            if !self.used.contains(root) {
                self.add_root(root, graph, deployer);
            }
        }
    }

    fn add_root(&mut self, root: &Path, graph: &Graph<'_>, deployer: &mut Deployer<'_>) {
        let files = graph.files;
        let Some(source) = graph.source(root) else { return };
        let deployed = deployer.deploy(source);
        files.budget.blame(&files.name(root));

        let used: BTreeSet<PathBuf> = deployed.values().flat_map(|content| content.used.clone()).collect();
        // A chart can deploy what seemed to be an entry point.
        if used.len() > 1 {
            self.parts.retain(|(earlier_root, _)| !used.contains(earlier_root));
        }
        self.used.extend(used);

        let relative_path = root.strip_prefix(&files.directory).unwrap_or(root);
        for (destination, content) in deployed {
            let part = Part {
                path: relative_path.to_path_buf(),
                is_file: root.is_file(),
                destination,
                content,
            };
            self.parts.push((root.to_path_buf(), part));
        }
    }

    fn contents(&self) -> impl Iterator<Item = &Content> {
        self.parts.iter().map(|(_, part)| &part.content)
    }

    fn has_gateway(&self) -> bool {
        self.contents().any(Content::has_gateway)
    }

    /// The parts in the order of their paths, and then one for the files that nothing deploys.
    fn into_parts(self, files: &Files) -> Vec<Part> {
        let mut parts: Vec<Part> = self.parts.into_iter().map(|(_, part)| part).collect();
        parts.sort_by(|a, b| a.path.cmp(&b.path));
        parts.push(Part::for_every_cluster(undeployed(files, &self.used)));
        parts
    }
}

/// What is in the files that aren't `used`, and the directories that couldn't be listed.
fn undeployed(files: &Files, used: &BTreeSet<PathBuf>) -> Content {
    let is_used_chart = |directory: &Path| used.contains(directory) && Files::is_chart(directory);
    let is_about_routing =
        |document: &Document| document.is_of_gateway() || document.source_text().contains("parentRefs:");

    let mut content = Content::default();
    for path in &files.listed {
        if used.contains(path) || path.ancestors().any(is_used_chart) {
            continue;
        }
        let documents = files.documents(path);
        if documents.iter().any(is_about_routing) {
            content.leave_unchecked(files.name(path), "not deployed by any kustomization or application");
        }
        for document in documents {
            // These are often applied by hand, before the deployment tool runs.
            if document.is("", "Secret") || document.kind == "GatewayClass" {
                content.unchecked.push(document);
            }
        }
    }

    for (directory, why) in files.unlisted_directories() {
        content.leave_unchecked(files.name(&directory), why);
    }
    content
}
