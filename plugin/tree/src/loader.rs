//! Reads and renders the files, directories and kustomization that the command line names.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_documents::yaml::Budget;
use gateway_plugin_input::decoding::Configuration;
use gateway_plugin_input::exit::Failure;
use gateway_plugin_input::flags::{FileFlags, TreeFlags};
use gateway_plugin_input::input::{self, Reader, SourceFile};
use gateway_resources::decode;

use super::budget::{RenderBudget, parsed_bytes};
use super::clusters::DeployedPart;
use super::content::{Content, Release};
use super::deploy::{Deployer, is_declaration};
use super::document::Document;
use super::files::{self, Files};
use super::gitops::flux;
use super::gitops::source::{Repository, Source, Target};
use super::inventory::Inventory;
use super::render::helm::ChartRenderer;
use super::render::kustomize::{BuildCopy, Stage};
use super::render::tool::Renderer;
use super::variables::Variables;
use super::{entry_points, manifests};

/// What to read.
#[derive(Clone, Copy)]
pub struct TreeRequest<'a> {
    /// The paths.
    pub files: &'a FileFlags,
    /// How to render them.
    pub flags: &'a TreeFlags,
    /// The namespace of objects that have none.
    pub namespace: Option<&'a str>,
    /// The configuration from `--config`.
    pub configuration: Option<&'a Configuration>,
    /// The directory that references may not leave, if the files are a copy.
    pub root: Option<&'a Path>,
    /// The work tree that `root` is a revision of.
    pub work_tree: Option<&'a Path>,
    /// Texts to read instead of the files on disk, by canonical path.
    pub edited: &'a BTreeMap<PathBuf, String>,
    /// Runs kustomize and Helm.
    pub renderer: Renderer,
}

/// Collects what each path of a request deploys.
pub(crate) struct Loader<'a> {
    request: TreeRequest<'a>,
    /// The variables from `--var`.
    variables: Variables,
    budget: Arc<RenderBudget>,
    /// What the aliases in the files that are named directly may still expand to.
    aliases: Budget,
    pub(crate) parts: Vec<DeployedPart>,
    /// The files in directories that are no Kubernetes manifests, or can't be read.
    pub(crate) skipped: Vec<String>,
    /// All files that may have Routes or policies, also those that aren't loaded.
    pub(crate) inventory: Inventory,
    /// The input from stdin.
    pub(crate) piped: Option<Arc<SourceFile>>,
    /// See [`Content::is_for_ingresses`].
    pub(crate) is_for_ingresses: bool,
}

impl<'a> Loader<'a> {
    pub(crate) fn new(request: TreeRequest<'a>, budget: &Arc<RenderBudget>) -> Self {
        let mut variables = Variables::default();
        for (name, value) in &request.flags.var {
            variables.values.insert(name.clone(), Some(value.clone()));
        }
        Self {
            request,
            variables,
            budget: Arc::clone(budget),
            aliases: Budget::of_files(),
            parts: Vec::new(),
            skipped: Vec::new(),
            inventory: Inventory::new(request.root),
            piped: None,
            is_for_ingresses: false,
        }
    }

    /// Adds what one `-f` names: a directory, a file or stdin.
    pub(crate) fn add_path(&mut self, path: &Path, reader: &mut Reader<'_>) -> Result<(), Failure> {
        if input::names_directory(path) {
            return self.add_directory(path);
        }

        let mut file = reader.file(path)?;
        if let Some(path) = &file.path
            && let Some(text) = files::edited_text(self.request.edited, path)
        {
            text.clone_into(&mut file.text);
        }

        let file = Arc::new(file);
        self.inventory.add_file(&file);
        self.add_file(&file);
        if file.path.is_none() {
            self.piped = Some(file);
        }
        Ok(())
    }

    /// Adds a file that is named directly. Its paths aren't followed, since it is no tree.
    pub(crate) fn add_file(&mut self, file: &Arc<SourceFile>) {
        let mut content = Content {
            is_for_ingresses: self.is_for_ingresses,
            ..Content::default()
        };
        for mut document in self.split_named_file(file) {
            document.is_named = true;
            if !self.request.files.as_stored {
                document = self.variables.substitute(document, &mut content, &self.budget);
            }
            if is_declaration(&document) {
                content.leave_unchecked(document.reported(), "to follow paths, pass the directory of the tree");
            }
            content.documents.push(document);
        }

        let helm_releases = content.documents.iter().filter(|document| flux::is_release(document));
        content.releases = helm_releases
            .map(|document| flux::unrendered_release(document, &content, &self.budget))
            .collect();
        self.parts.push(DeployedPart::for_every_cluster(content));
    }

    /// The documents of `file`. One that is empty or too large stays whole, and the decoder reports why.
    fn split_named_file(&mut self, file: &Arc<SourceFile>) -> Vec<Document> {
        let documents = decode::documents(&file.text);
        let texts: Vec<&str> = documents.iter().map(|document| document.text).collect();
        if texts.is_empty() || self.aliases.admit(&texts).is_err() {
            vec![Document::unparsed(file)]
        } else {
            Document::split_file(file)
        }
    }

    fn add_directory(&mut self, path: &Path) -> Result<(), Failure> {
        let files = self.open(path)?;
        self.inventory.add_directory(&files, &files.directory);
        if files.listed.is_empty() && self.request.root.is_none() && !self.inventory.may_have_objects() {
            return Err(input::no_manifests_in(path));
        }
        let mut parts = self.with_deployer(&files, |deployer| Ok(entry_points::render(deployer)))?;

        if let Some(undeployed) = parts.last_mut() {
            super::expected::surroundings::note(&files, &mut undeployed.content);
        }

        let mut releases = parts.iter().flat_map(|part| &part.content.releases);
        if self.request.flags.has_chart_values()
            && !releases.any(Release::is_undeployed)
            && let Some(undeployed) = parts.last_mut()
        {
            let why = format!(
                "they apply only to charts that nothing deploys, and {} has none",
                path.display()
            );
            undeployed.content.leave_unchecked("--values and --set", why);
        }

        // The Gateways of one application's directory are elsewhere in its repository.
        let has_gateway = parts.iter().any(|part| part.content.has_gateway());
        let is_part_of_repository = files.directory != files.root && files.is_git_work_tree();
        if !has_gateway
            && is_part_of_repository
            && let Some(undeployed) = parts.last_mut()
        {
            undeployed.content.unchecked.extend(gateways_elsewhere(&files));
        }

        for part in &parts {
            self.search_charts(&files, &part.content);
        }
        self.skipped.extend(skipped_files(&files, &parts));
        self.parts.extend(parts);
        self.check_budget(path)
    }

    /// Adds the charts of `content` to the inventory. They may be outside the directory that the user named.
    fn search_charts(&mut self, files: &Files, content: &Content) {
        for release in &content.releases {
            if let Some(directory) = &release.chart.directory {
                self.inventory.add_directory(files, directory);
            }
        }
    }

    /// Adds what is known of the objects in Jsonnet, Terraform and other languages.
    pub(crate) fn add_objects_of_other_tools(&mut self) {
        let content = self.inventory.objects_of_other_tools();
        if content.has_unread_routes || !content.unchecked.is_empty() {
            self.parts.push(DeployedPart::for_every_cluster(content));
        }
    }

    /// Adds the kustomization of `-k`.
    pub(crate) fn add_kustomization(&mut self, path: &Path) -> Result<(), Failure> {
        let files = self.open(path)?;
        let deployed = self.with_deployer(&files, |deployer| {
            let target = self.kustomization_target(&files, path, deployer)?;
            Ok(deployer.deploy(Source::plain(target)))
        });
        // An exceeded limit takes precedence, since it makes the build fail too.
        self.check_budget(path)?;

        let mut surroundings = Content::default();
        super::expected::surroundings::note(&files, &mut surroundings);
        for (destination, mut content) in deployed? {
            content.extend(surroundings.clone());
            self.search_charts(&files, &content);
            self.parts.push(DeployedPart {
                path: PathBuf::new(),
                is_file: false,
                destination,
                content,
            });
        }
        Ok(())
    }

    /// What to deploy for `-k`: a copy of the directory if that suffices, or else the output for the directory itself.
    fn kustomization_target(
        &self,
        files: &Files,
        written: &Path,
        deployer: &mut Deployer<'_>,
    ) -> Result<Target, Failure> {
        let copy = Target::kustomization(files.directory.clone());
        let trial = deployer
            .render(&[Source::plain(copy.clone())])
            .pop()
            .unwrap_or_default();
        let copy_fails = !trial.findings.is_empty() || (trial.documents.is_empty() && trial.releases.is_empty());

        let needs_original = if trial.leaves_tree {
            // Without Git, a base may be outside the directory, as with kubectl.
            self.request.root.is_none() && !files.is_git_work_tree()
        } else {
            copy_fails && !trial.has_unread_parts
        };
        if !needs_original || !trial.remote.is_empty() {
            return Ok(copy);
        }

        match self.build_in_place(files, written) {
            Ok(output) => Ok(Target::Documents(Document::split_file(&Arc::new(output)))),
            Err(failure) if copy_fails => Err(failure),
            // The copy builds, and lists what it leaves out as not checked.
            Err(_) => Ok(copy),
        }
    }

    /// The output of kustomize for the directory `written` itself, instead of for a copy.
    fn build_in_place(&self, files: &Files, written: &Path) -> Result<SourceFile, Failure> {
        let output = manifests::build_in_place(
            &files.directory,
            written,
            self.request.flags.download,
            self.request.renderer,
            &self.budget,
        )?;
        self.budget.spend_bytes(parsed_bytes(&output.text));
        self.budget.check()?;
        Ok(output)
    }

    fn open(&self, path: &Path) -> Result<Files, Failure> {
        let TreeRequest {
            flags, root, edited, ..
        } = self.request;
        let mut files = Files::open(path, root, &flags.exclude, edited, self.request.renderer, &self.budget)?;
        files.copied_work_tree = self.request.work_tree.map(Path::to_path_buf);
        self.check_budget(path)?;
        Ok(files)
    }

    /// Refuses the tree if reading `path` has exceeded a limit.
    fn check_budget(&self, path: &Path) -> Result<(), Failure> {
        self.budget.blame(&path.display().to_string());
        self.budget.check()
    }

    /// Calls `work` with a deployer for `files`. Its temporary copies are removed afterwards.
    fn with_deployer<T>(
        &self,
        files: &Files,
        work: impl FnOnce(&mut Deployer<'_>) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let flags = self.request.flags;
        let (_temporary, root) = files::stage_directory()?;
        let repository = Repository::new(files, &entry_points::declared_paths(files));
        let charts = ChartRenderer::new(files, &root, flags);
        let purpose = BuildCopy { charts: &charts };
        let mut deployer = Deployer {
            repository: &repository,
            charts: &charts,
            stage: Stage::new(files, &purpose, &root, flags.download),
            variables: &self.variables,
            built: BTreeMap::new(),
            is_for_ingresses: self.is_for_ingresses,
        };
        work(&mut deployer)
    }
}

/// The Gateways that are in the repository, but outside the directory that the user named.
fn gateways_elsewhere(files: &Files) -> Vec<Document> {
    let mut gateways = Vec::new();
    for path in files.manifests_below(&files.root) {
        if !path.starts_with(&files.directory) {
            gateways.extend(files.documents(&path).into_iter().filter(Document::is_gateway));
        }
    }
    gateways
}

/// The names of the listed files that have no manifest, and that no tool has used for `parts`.
fn skipped_files(files: &Files, parts: &[DeployedPart]) -> Vec<String> {
    let used: BTreeSet<&PathBuf> = parts.iter().flat_map(|part| &part.content.used).collect();
    let applied_documents = parts.iter().flat_map(|part| &part.content.documents);
    let applied: BTreeSet<&PathBuf> = applied_documents
        .filter_map(|document| document.file.path.as_ref())
        .collect();

    let mut skipped = Vec::new();
    for path in &files.listed {
        let documents = files.documents(path);
        let has_manifest = documents
            .iter()
            .any(|document| document.is_applicable() || document.is_named);
        let is_patch_or_values = used.contains(path) && !applied.contains(path) && !documents.is_empty();
        if has_manifest || is_patch_or_values {
            continue;
        }
        if !Files::is_kustomization(path) && !path.ancestors().any(Files::is_chart) {
            skipped.push(files.name(path));
        }
    }
    for found in parts.iter().flat_map(|part| &part.content.surroundings) {
        skipped.retain(|name| !found.listener_patches.contains(name));
    }
    skipped
}
