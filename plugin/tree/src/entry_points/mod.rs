//! Finds what is deployed first in a tree: the kustomizations, charts and files that nothing else includes.
//!
//! An entry point that may not be deployed at all, or not with these settings, is partial or isn't rendered.

mod graph;
mod guesses;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use self::graph::Graph;
use self::guesses::{Patches, are_environments, is_example};
use super::clusters::DeployedPart;
use super::clusters::references::{KindAndName, kind_and_name, references};
use super::content::{Chart, Content, Release};
use super::deploy::{Deployer, is_declaration};
use super::document::{Document, first_non_empty};
use super::files::Files;
use super::gitops::argo;
use super::gitops::source::{DeclaredPath, Source, Target};

/// Why an entry point is partial.
const IS_EXAMPLE: &str = "it is in a directory for examples, tests or archives";
const IS_UNDEPLOYED: &str = "no Flux or Argo CD object is known to deploy it";
const IS_UNLISTED: &str = "the kustomization or application of its directory leaves it out";
const HAS_DEFAULT_VALUES: &str = "nothing in the files sets the chart's values, so its defaults are a guess";

/// Renders all entry points of a tree. The last part has what nothing deploys.
pub(crate) fn render(deployer: &mut Deployer<'_>) -> Vec<DeployedPart> {
    let graph = Graph::new(deployer.repository);
    let files = graph.files;
    let (gitops_roots, plain_roots): (Vec<&PathBuf>, Vec<&PathBuf>) = graph
        .roots()
        .into_iter()
        .partition(|root| graph.leads_to_declaration(root));
    let mut rendered = Rendered {
        graph: &graph,
        patches: Patches::new(files),
        parts: Vec::new(),
        used: BTreeSet::new(),
        notes: Content::default(),
    };
    let is_listed = |root: &PathBuf| !graph.is_unlisted(root);
    let is_meant = |root: &PathBuf| is_listed(root) && !is_example(files, root);

    // Roots that a kustomization or an Application leaves out are rendered only if no Gateway is found without them.
    rendered.add_roots(&gitops_roots, is_meant, deployer);
    if !rendered.has_gateway() {
        let deploys_something = |root: &PathBuf| !is_example(files, root) && graph.reachable(root).len() > 1;
        rendered.add_roots(&gitops_roots, deploys_something, deployer);
    }

    // Where Flux or Argo CD deploys the Gateways, other files are examples, archives or a bootstrap.
    let declared = Declared::of(&rendered.parts);
    if !declared.has_gateway {
        rendered.add_roots(&gitops_roots, is_listed, deployer);
        rendered.add_roots(&plain_roots, is_listed, deployer);
    } else if declared.has_unknown_paths {
        rendered.add_roots(&plain_roots, is_meant, deployer);
    }
    if !rendered.has_gateway() {
        rendered.add_roots(&plain_roots, |root| root.is_dir(), deployer);
    }

    rendered.mark_guesses(&declared);
    rendered.into_parts()
}

/// The paths that the Argo CD objects of a tree name.
pub(crate) fn declared_paths(files: &Files) -> Vec<DeclaredPath> {
    let mut paths = Vec::new();
    for document in files.listed.iter().flat_map(|path| files.documents(path)) {
        if argo::is_application(&document) {
            paths.extend(argo::declared_paths(&document));
        }
    }
    paths
}

/// What the Flux and Argo CD objects of a tree deploy.
#[derive(Default)]
struct Declared {
    roots: BTreeSet<PathBuf>,
    has_gateway: bool,
    has_unknown_paths: bool,
    /// Their Gateways, Routes and policies.
    objects: BTreeSet<ObjectId>,
}

/// The kind, namespace and name of an object.
type ObjectId = [String; 3];

fn object_id(document: &Document) -> ObjectId {
    let namespace = first_non_empty([document.namespace(), "default"]);
    [&document.kind, namespace, document.name()].map(str::to_owned)
}

impl Declared {
    fn of(parts: &[(PathBuf, DeployedPart)]) -> Self {
        let mut declared = Self::default();
        for (root, DeployedPart { content, .. }) in parts {
            declared.roots.insert(root.clone());
            declared.has_unknown_paths |= content.has_unknown_paths;
            if content.is_gitops {
                declared.has_gateway |= content.has_gateway();
                let documents = content.documents.iter().filter(|document| document.is_of_gateway());
                declared.objects.extend(documents.map(object_id));
            }
        }
        declared
    }

    /// Whether Flux or Argo CD is how this tree's Gateways, Routes and policies are deployed.
    fn rules_the_tree(&self) -> bool {
        self.has_unknown_paths || !self.objects.is_empty()
    }
}

/// The parts that have been rendered.
struct Rendered<'g> {
    graph: &'g Graph<'g>,
    patches: Patches<'g>,
    /// Each part, with the root that it comes from.
    parts: Vec<(PathBuf, DeployedPart)>,
    used: BTreeSet<PathBuf>,
    /// The notes on the parts that were removed.
    notes: Content,
}

impl Rendered<'_> {
    /// Renders each of `roots` that `is_wanted`, and that no earlier root has used.
    fn add_roots(&mut self, roots: &[&PathBuf], is_wanted: impl Fn(&PathBuf) -> bool, deployer: &mut Deployer<'_>) {
        for &root in roots {
            if self.graph.files.budget.is_spent() {
                return;
            }
            if !self.used.contains(root) && is_wanted(root) {
                self.add_root(root, deployer);
            }
        }
    }

    fn add_root(&mut self, root: &Path, deployer: &mut Deployer<'_>) {
        let files = self.graph.files;
        let mut notes = Content::default();
        let Some(source) = self.source(root, &mut notes) else {
            return;
        };
        let mut deployed = deployer.deploy(source);
        deployed.entry(String::new()).or_default().extend(notes);
        files.budget.blame(&files.name(root));

        let used: BTreeSet<PathBuf> = deployed.values().flat_map(|content| content.used.clone()).collect();
        // A chart can deploy what seemed to be an entry point.
        if used.len() > 1 && !is_example(files, root) {
            self.parts.retain(|(earlier_root, _)| !used.contains(earlier_root));
        }
        self.used.extend(used);
        self.used.insert(root.to_path_buf());

        let relative_path = root.strip_prefix(&files.directory).unwrap_or(root);
        for (destination, content) in deployed {
            let part = DeployedPart {
                path: relative_path.to_path_buf(),
                is_file: root.is_file(),
                destination,
                content,
            };
            self.parts.push((root.to_path_buf(), part));
        }
    }

    /// What to render for `root`; `None` for a component or a library chart, which can't be rendered alone. The patches
    /// in a file are listed in `notes`.
    fn source(&self, root: &Path, notes: &mut Content) -> Option<Source> {
        let files = self.graph.files;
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
            let mut release = default_release(files, root)?;
            // `--values` and `--set` remove this reason.
            release.partial.push(HAS_DEFAULT_VALUES.to_owned());
            return Some(Source {
                // The namespace is chosen when the chart is installed.
                namespace: None,
                ..Source::plain(Target::Chart(Box::new(release)))
            });
        }

        let mut documents = files.documents(root);
        // The rest of a file that deploys itself is rendered with the settings of its own object.
        if self.graph.deploys_itself(root) {
            documents.retain(is_declaration);
        }
        for patch in documents.extract_if(.., |document| self.patches.is_patch(document)) {
            notes.leave_unchecked(patch.name_and_location(), "a patch that no kustomization applies");
        }
        Some(Source::plain(Target::Documents(documents)))
    }

    fn has_gateway(&self) -> bool {
        self.parts.iter().any(|(_, part)| part.content.has_gateway())
    }

    /// Marks the parts as partial that may not be deployed, and removes those that would replace a deployed object.
    fn mark_guesses(&mut self, declared: &Declared) {
        let files = self.graph.files;
        let needed_gateways = self.gateways_needed_by(declared);
        for (root, mut part) in std::mem::take(&mut self.parts) {
            let documents = &part.content.documents;
            let is_needed = |document: &Document| needed_gateways.contains(&kind_and_name(document));
            let why = if declared.roots.contains(&root) {
                None
            } else if is_example(files, &root) {
                Some(IS_EXAMPLE)
            } else if declared.rules_the_tree() && !documents.iter().any(|found| found.is_gateway() && is_needed(found))
            {
                Some(IS_UNDEPLOYED)
            } else if self.graph.is_unlisted(&root) && !part.content.has_gateway() {
                Some(IS_UNLISTED)
            } else {
                None
            };

            if let Some(why) = why {
                let is_deployed = |document: &Document| {
                    document.is_of_gateway()
                        && document.kind != "GatewayClass"
                        && declared.objects.contains(&object_id(document))
                };
                if documents.iter().any(is_deployed) {
                    // The inventory lists a file, but not a directory whose files are also deployed.
                    if !part.is_file {
                        let why = format!("{why}, and it has an object that is deployed from another path");
                        self.notes.leave_unchecked(files.name(&root), why);
                    }
                    continue;
                }
                mark_partial(&mut part, &files.name(&root), why);
            }
            self.parts.push((root, part));
        }
        self.set_aside_alternative_services();
        self.set_aside_repeated_guesses();
    }

    /// The Gateways that the `declared` parts refer to and lack. Their files are applied in another way.
    fn gateways_needed_by(&self, declared: &Declared) -> BTreeSet<KindAndName> {
        let mut needed = BTreeSet::new();
        if declared.has_gateway {
            return needed;
        }
        for (root, DeployedPart { content, .. }) in &self.parts {
            if !declared.roots.contains(root) {
                continue;
            }
            for document in content.documents.iter().filter(|document| document.is_of_gateway()) {
                needed.extend(references(&document.read_value()));
            }
            for release in &content.releases {
                needed.extend(references(&release.values));
            }
        }
        needed
    }

    /// Sets aside a partial Service that another entry point defines too, if its own has no Gateway, Route or policy.
    /// Such an alternative needs no cluster of its own.
    fn set_aside_alternative_services(&mut self) {
        let is_service = |document: &Document| document.is("", "Service");
        let (mut guesses, others): (Vec<&mut DeployedPart>, Vec<&mut DeployedPart>) =
            self.parts.iter_mut().map(|(_, part)| part).partition(|part| {
                let mut services = part.content.documents.iter().filter(|document| is_service(document));
                services.any(|service| service.partial.is_some()) && !part.content.is_gitops && !part.is_about_routing()
            });
        if guesses.is_empty() {
            return;
        }

        let documents = others.iter().flat_map(|part| &part.content.documents);
        let mut defined: BTreeSet<ObjectId> = documents.filter(|found| is_service(found)).map(object_id).collect();
        for DeployedPart { content, .. } in guesses.iter_mut().map(|part| &mut **part) {
            let is_repeated = |document: &mut Document| is_service(document) && !defined.insert(object_id(document));
            content.unchecked.extend(content.documents.extract_if(.., is_repeated));
        }
    }

    /// Lists a partial Route or policy as not checked if an earlier entry point has a partial one too, and the two
    /// don't look like environments. Two guesses about an application are no reason for two clusters.
    fn set_aside_repeated_guesses(&mut self) {
        let files = self.graph.files;
        let mut first_roots: BTreeMap<ObjectId, &Path> = BTreeMap::new();
        for (root, DeployedPart { content, .. }) in &mut self.parts {
            if content.is_gitops || content.has_gateway() {
                continue;
            }
            let root: &Path = root;
            for document in std::mem::take(&mut content.documents) {
                if document.partial.is_none() || !document.is_routing_object() {
                    content.documents.push(document);
                    continue;
                }
                let first = *first_roots.entry(object_id(&document)).or_insert(root);
                if first == root || are_environments(first, root) {
                    content.documents.push(document);
                    continue;
                }
                if document.is_of_gateway() {
                    let why = format!("{} defines the same object", files.name(first));
                    content.leave_unchecked(document.name_and_location(), why);
                }
                content.unchecked.push(document);
            }
        }
    }

    /// The parts in the order of their paths, and then one for the files that nothing deploys.
    fn into_parts(self) -> Vec<DeployedPart> {
        let mut parts: Vec<DeployedPart> = self.parts.into_iter().map(|(_, part)| part).collect();
        parts.sort_by(|a, b| a.path.cmp(&b.path));
        let mut rest = undeployed(self.graph.files, &self.used);
        rest.extend(self.notes);
        parts.push(DeployedPart::for_every_cluster(rest));
        parts
    }
}

/// Marks `part`, which is named `what`, as partial. It gets a line in the output only if it matters for routing.
fn mark_partial(part: &mut DeployedPart, what: &str, why: &str) {
    if part.is_about_routing() || !part.content.findings.is_empty() {
        part.content.mark_partial(what, why);
        return;
    }
    for document in &mut part.content.documents {
        if document.is("", "Service") || document.is_broken_manifest() {
            document.partial.get_or_insert_with(|| why.into());
        }
    }
}

/// A release of the chart in `directory` with its default values; `None` for a library chart.
fn default_release(files: &Files, directory: &Path) -> Option<Release> {
    let declaration = files.documents(&directory.join("Chart.yaml")).into_iter().next()?;
    if declaration.string_at("/type") == "library" {
        return None;
    }
    let name = declaration.string_at("/name");
    let chart = Chart {
        name: name.to_owned(),
        directory: Some(directory.to_path_buf()),
        ..Chart::default()
    };
    Some(Release::new(name, "", chart, &declaration))
}

/// The Secrets and GatewayClasses in the files that aren't `used`. These are often applied by hand, before the
/// deployment tool runs.
fn undeployed(files: &Files, used: &BTreeSet<PathBuf>) -> Content {
    let is_used_chart = |directory: &Path| used.contains(directory) && Files::is_chart(directory);
    let mut content = Content::default();
    for path in &files.listed {
        if used.contains(path) || path.ancestors().any(is_used_chart) {
            continue;
        }
        for document in files.documents(path) {
            if document.is("", "Secret") || document.kind == "GatewayClass" {
                content.unchecked.push(document);
            }
        }
    }
    content
}
