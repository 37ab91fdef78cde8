//! Finds what is deployed first in a tree: the kustomizations, charts and files that nothing else includes.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::clusters::Part;
use super::content::{Chart, Content, Release};
use super::deploy::{Deployer, is_declaration, sources_of};
use super::document::{Document, items, text};
use super::files::Files;
use super::gitops::source::{Repository, Source, Target};
use super::gitops::{argo, flux};
use super::render::kustomize::RESOURCE_FIELDS;

/// The sources and paths that the Flux and Argo CD objects of a tree name.
pub(super) fn declared_paths(files: &Files) -> Vec<(String, String)> {
    let documents = files
        .listed
        .iter()
        .flat_map(|path| files.documents(path))
        .filter(is_declaration);
    documents
        .flat_map(|it| {
            if flux::is_kustomization(&it) {
                vec![flux::path(&it)]
            } else {
                argo::paths(&it)
            }
        })
        .collect()
}

/// The kustomizations, charts and other files of a tree, each with the paths that it includes or deploys.
struct Graph<'t> {
    files: &'t Files,
    edges: BTreeMap<PathBuf, Vec<PathBuf>>,
    /// Those that have an object of Flux or Argo CD.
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
        let charts: BTreeSet<&Path> = files
            .listed
            .iter()
            .filter(|it| it.ends_with("Chart.yaml"))
            .filter_map(|it| it.parent())
            .collect();
        for path in &files.listed {
            if files.budget.is_spent() {
                break;
            }
            let directory = path.parent().unwrap_or(path);
            let chart = path
                .ancestors()
                .filter(|it| charts.contains(it) && files.kustomization_in(it).is_none())
                .last();
            let documents = files.documents(path);
            let (node, edges) = match chart {
                Some(chart) => (chart, Vec::new()),
                None if Files::is_kustomization(path) && files.kustomization_in(directory).is_some() => (
                    directory,
                    documents
                        .iter()
                        .flat_map(|it| included(files, directory, it.value()))
                        .collect(),
                ),
                None => (
                    path.as_path(),
                    documents.iter().flat_map(|it| deployed(it, repository)).collect(),
                ),
            };
            files.budget.blame(&files.name(path));
            if documents.iter().any(is_declaration) {
                graph.declaring.insert(node.to_path_buf());
            }
            graph.included.extend(edges.clone());
            graph.edges.entry(node.to_path_buf()).or_default().extend(edges);
        }
        graph
    }

    /// `start` and all that it leads to.
    fn reach<'g>(&'g self, start: &'g PathBuf) -> BTreeSet<&'g PathBuf> {
        let mut seen = BTreeSet::from([start]);
        let mut open = vec![start];
        while let Some(node) = open.pop() {
            if self.files.budget.is_spent() {
                break;
            }
            open.extend(self.edges.get(node).into_iter().flatten().filter(|it| seen.insert(it)));
        }
        seen
    }

    /// The nodes that nothing includes, and one of each cycle, as Flux has that deploys itself. Those that lead to most
    /// come first.
    fn roots(&self) -> Vec<&PathBuf> {
        let mut roots: Vec<&PathBuf> = self.edges.keys().filter(|it| !self.included.contains(*it)).collect();
        let mut reached: BTreeSet<&PathBuf> = roots.iter().flat_map(|root| self.reach(root)).collect();
        let mut cyclic: Vec<&PathBuf> = self.declaring.iter().filter(|it| !reached.contains(it)).collect();
        cyclic.sort_by_cached_key(|it| Reverse(self.reach(it).len()));
        for node in cyclic.into_iter().chain(self.edges.keys()) {
            if !reached.contains(node) {
                reached.extend(self.reach(node));
                roots.push(node);
            }
        }
        roots.sort_by_cached_key(|it| Reverse(self.reach(it).len()));
        roots
    }

    /// Whether `root` is in the directory of a kustomization or an Application, which leaves it out.
    fn is_unlisted(&self, root: &Path) -> bool {
        let mut around = root
            .ancestors()
            .skip(1)
            .take_while(|it| it.starts_with(&self.files.directory));
        around.any(|it| self.edges.contains_key(it) || self.included.contains(it)) && !self.included.contains(root)
    }

    /// What to render for `root`; `None` if it can't have anything of use.
    fn source(&self, root: &Path) -> Option<Source> {
        let files = self.files;
        let target = if let Some(file) = files.kustomization_in(root) {
            let is_component = files.documents(&file).iter().any(|it| it.kind == "Component");
            (!is_component).then(|| Target::Directory {
                path: root.to_path_buf(),
                resources: Vec::new(),
                added: Value::Null,
            })?
        } else if root.is_dir() {
            let declaration = files
                .documents(&root.join("Chart.yaml"))
                .into_iter()
                .next()
                .filter(|it| it.text("/type") != "library")?;
            let name = declaration.text("/name").to_owned();
            let chart = Chart {
                name: name.clone(),
                directory: Some(root.to_path_buf()),
                ..Chart::default()
            };
            let namespace = String::new();
            let values = json!({});
            let inputs = Vec::new();
            Target::Chart(Box::new(Release {
                name,
                namespace,
                chart,
                values,
                inputs,
                declaration,
                unrendered: None,
            }))
        } else {
            let mut documents = files.documents(root);
            // The rest of a file that deploys itself is rendered with the settings of its own object.
            if self.declaring.contains(root) && self.included.contains(root) {
                documents.retain(is_declaration);
            }
            Target::Documents(documents)
        };
        // Whoever installs a chart chooses its namespace.
        let namespace = (!matches!(target, Target::Chart(_))).then(String::new);
        Some(Source {
            namespace,
            ..Source::plain(target)
        })
    }
}

/// The files and directories that a kustomization names.
fn included(files: &Files, directory: &Path, kustomization: &Value) -> Vec<PathBuf> {
    let lists = RESOURCE_FIELDS
        .into_iter()
        .chain(["/patches", "/patchesStrategicMerge", "/patchesJson6902"]);
    let entries = lists.flat_map(|pointer| items(kustomization, pointer));
    let references = entries
        .map(|it| it.as_str().unwrap_or_else(|| text(it, "/path")))
        .filter(|it| !it.is_empty());
    references
        .filter_map(|reference| files.resolve(directory, reference).ok())
        .collect()
}

/// The files and directories that `document` deploys.
fn deployed(document: &Document, repository: &Repository<'_>) -> Vec<PathBuf> {
    let each = sources_of(document, repository)
        .into_iter()
        .flatten()
        .flat_map(|source| match source.target {
            Target::Directory { path, resources, added } => {
                [included(repository.files, &path, &added), resources, vec![path]].concat()
            }
            Target::Chart(release) => release.chart.directory.into_iter().collect(),
            Target::Documents(_) => Vec::new(),
        });
    each.collect()
}

/// The parts that have been rendered.
#[derive(Default)]
struct Rendered {
    parts: Vec<(PathBuf, Part)>,
    used: BTreeSet<PathBuf>,
}

impl Rendered {
    fn add<'p>(&mut self, roots: impl Iterator<Item = &'p PathBuf>, graph: &Graph<'_>, deployer: &mut Deployer<'_>) {
        let budget = &graph.files.budget;
        for root in roots {
            if budget.is_spent() {
                return;
            }
            let Some(source) = (!self.used.contains(root)).then(|| graph.source(root)).flatten() else {
                continue;
            };
            let deployed = deployer.deploy(source);
            budget.blame(&graph.files.name(root));
            let used: BTreeSet<PathBuf> = deployed.values().flat_map(|it| it.used.clone()).collect();
            // A chart can deploy what seemed to be an entry point.
            if used.len() > 1 {
                self.parts.retain(|(other, _)| !used.contains(other));
            }
            self.used.extend(used);
            let path = root.strip_prefix(&graph.files.directory).unwrap_or(root);
            let part = |(destination, content)| {
                (
                    root.clone(),
                    Part {
                        path: path.to_path_buf(),
                        is_file: root.is_file(),
                        destination,
                        content,
                    },
                )
            };
            self.parts.extend(deployed.into_iter().map(part));
        }
    }

    fn any(&self, test: impl Fn(&Content) -> bool) -> bool {
        self.parts.iter().any(|(_, part)| test(&part.content))
    }
}

/// Renders all entry points of a tree. The last part has what nothing deploys.
pub(super) fn render(deployer: &mut Deployer<'_>) -> Vec<Part> {
    let graph = Graph::new(deployer.repository);
    let mut rendered = Rendered::default();
    let (gitops, plain): (Vec<_>, Vec<_>) = graph
        .roots()
        .into_iter()
        .partition(|it| graph.reach(it).iter().any(|it| graph.declaring.contains(*it)));
    let listed = |roots: &[&PathBuf]| {
        roots
            .iter()
            .filter(|it| !graph.is_unlisted(it))
            .map(|it| (*it).clone())
            .collect::<Vec<_>>()
    };
    rendered.add(listed(&gitops).iter(), &graph, deployer);
    if !rendered.any(Content::has_gateway) {
        rendered.add(
            gitops.iter().copied().filter(|it| graph.reach(it).len() > 1),
            &graph,
            deployer,
        );
    }
    // Where Flux or Argo CD deploys the Gateways, other files are examples, archives or a bootstrap.
    if !rendered.any(|it| it.is_gitops && it.has_gateway()) || rendered.any(|it| it.has_unknown_paths) {
        rendered.add(listed(&plain).iter(), &graph, deployer);
    }
    if !rendered.any(Content::has_gateway) {
        rendered.add(plain.iter().copied().filter(|it| it.is_dir()), &graph, deployer);
    }
    let rest = undeployed(graph.files, &rendered.used);
    let mut parts: Vec<Part> = rendered.parts.into_iter().map(|(_, part)| part).collect();
    parts.sort_by(|a, b| a.path.cmp(&b.path));
    parts.push(Part {
        path: PathBuf::new(),
        is_file: true,
        destination: String::new(),
        content: rest,
    });
    parts
}

/// What is in the files that aren't `used`.
fn undeployed(files: &Files, used: &BTreeSet<PathBuf>) -> Content {
    let mut content = Content::default();
    let is_used =
        |path: &PathBuf| used.contains(path) || path.ancestors().any(|it| used.contains(it) && Files::is_chart(it));
    for path in files.listed.iter().filter(|path| !is_used(path)) {
        let documents = files.documents(path);
        if documents
            .iter()
            .any(|it| it.is_of_gateway() || it.source_text().contains("parentRefs:"))
        {
            content.leave_unchecked(files.name(path), "not deployed by any kustomization or application");
        }
        // These are often applied by hand, before the deployment tool runs.
        content.unchecked.extend(
            documents
                .into_iter()
                .filter(|it| it.is("", "Secret") || it.kind == "GatewayClass"),
        );
    }
    content
}
