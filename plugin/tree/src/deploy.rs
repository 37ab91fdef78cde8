//! Renders one entry point, and then all that its Flux and Argo CD objects deploy.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use gateway_findings::catalogue::BUILD_FAILS;
use gateway_findings::report::{Finding, Severity};
use serde_json::Value;

use super::budget::{RenderBudget, VALUE_BYTES};
use super::content::Content;
use super::document::Document;
use super::gitops::flux::{KustomizationChecks, PostBuild};
use super::gitops::source::{
    HAS_UNKNOWN_NAMESPACE, Repository, Source, Target, Unfollowed, has_unknown_file, missing_values_finding,
};
use super::gitops::{argo, flux};
use super::render::helm::{ChartRenderer, HelmJob, HelmOutput};
use super::render::kustomize::{KustomizeJob, Stage};
use super::render::tool::{ToolError, in_parallel};
use super::variables::Variables;
use crate::render::tool::Renderer;

/// How long a chain of Flux and Argo CD objects may be. One that deploys itself with a name prefix never ends.
const MAX_DEPTH: usize = 16;

/// Renders the entry points of one tree.
pub(crate) struct Deployer<'t> {
    pub(crate) repository: &'t Repository<'t>,
    pub(crate) charts: &'t ChartRenderer<'t>,
    pub(crate) stage: Stage<'t>,
    /// The variables from `--var`.
    pub(crate) variables: &'t Variables,
    /// The result for each directory with the fields that were added to it, since clusters often share those.
    pub(crate) built: BTreeMap<(PathBuf, String), Content>,
    /// See [`Content::is_for_ingresses`].
    pub(crate) is_for_ingresses: bool,
}

/// What an entry point deploys, by the cluster that Argo CD sends it to. Its own cluster has the empty name.
pub(crate) type Deployed = BTreeMap<String, Content>;

/// What has to run to render one source.
enum Job {
    Done(Box<Content>),
    Kustomize(Box<KustomizeJob>),
    Helm(Box<HelmJob>),
}

/// The result of running a [`Job`].
enum Output {
    None,
    Kustomize(Result<Vec<Value>, ToolError>),
    Helm(HelmOutput),
}

impl Job {
    fn run(&self, renderer: Renderer, budget: &RenderBudget) -> Output {
        match self {
            Self::Done(_) => Output::None,
            Self::Kustomize(job) => Output::Kustomize(job.run(renderer, budget)),
            Self::Helm(job) => Output::Helm(job.run(renderer, budget)),
        }
    }
}

/// Whether `document` makes Flux or Argo CD deploy a path.
pub(crate) fn is_declaration(document: &Document) -> bool {
    flux::is_kustomization(document) || argo::is_application(document)
}

/// What `document` deploys, unless it is a HelmRelease.
pub(crate) fn sources_of(document: &Document, repository: &Repository<'_>) -> Vec<Result<Source, Unfollowed>> {
    if repository.files.budget.is_spent() {
        Vec::new()
    } else if flux::is_kustomization(document) {
        Vec::from_iter(flux::source(document, repository))
    } else if argo::is_application(document) {
        argo::sources(document, repository)
    } else {
        Vec::new()
    }
}

impl Deployer<'_> {
    /// Renders `first`, and all that it deploys. The sources of one level are rendered in parallel.
    pub(crate) fn deploy(&mut self, first: Source) -> Deployed {
        let repository = self.repository;
        let budget = &*repository.files.budget;
        let mut progress = Progress::starting_at(first.clone(), BTreeMap::new());
        while progress.depth < MAX_DEPTH {
            // A HelmRelease comes last, because its source and its values may be deployed by any Kustomization.
            if progress.queue.is_empty() {
                progress.queue_releases(repository);
            }
            if progress.queue.is_empty() || budget.is_spent() {
                break;
            }
            self.deploy_level(&mut progress);
            progress.depth += 1;

            // Flux deploys its first Kustomizations again, with patches. All that follows depends on that version.
            if progress.replacements.is_empty() && !progress.redefined.is_empty() {
                progress = Progress::starting_at(first.clone(), progress.redefined);
            }
        }

        // A spent budget refuses the whole tree.
        if !budget.is_spent() {
            progress.note_depth_limit();
        }
        for content in progress.deployed.values_mut() {
            content.is_for_ingresses = self.is_for_ingresses;
        }
        progress.deployed
    }

    /// Renders the sources in the queue, and queues those that they deploy.
    fn deploy_level(&mut self, progress: &mut Progress) {
        let sources = std::mem::take(&mut progress.queue);
        let rendered = self.render(&sources);
        let post_builds: Vec<PostBuild> = sources
            .iter()
            .map(|source| self.post_build_of(source, &progress.deployed, &rendered))
            .collect();
        for ((source, content), post_build) in sources.into_iter().zip(rendered).zip(post_builds) {
            progress.add(source, content, post_build, self.repository);
        }
    }

    /// Renders `sources` alone, without what they deploy.
    pub(crate) fn render(&mut self, sources: &[Source]) -> Vec<Content> {
        let budget = &*self.repository.files.budget;
        let jobs: Vec<Job> = sources.iter().map(|source| self.prepare(&source.target)).collect();
        let renderer = self.repository.files.renderer;
        let outputs = in_parallel(&jobs, |job| job.run(renderer, budget));

        let mut contents = Vec::new();
        for ((job, output), source) in jobs.into_iter().zip(outputs).zip(sources) {
            contents.push(self.finish(job, output, source));
        }
        contents
    }

    fn prepare(&mut self, target: &Target) -> Job {
        let budget = &*self.repository.files.budget;
        if budget.is_spent() {
            return Job::Done(Box::default());
        }
        match target {
            Target::Documents(documents) => as_written(documents.clone(), budget),
            Target::Chart(release) => Job::Helm(Box::new(self.charts.prepare((**release).clone()))),
            Target::Directory { path, resources, added } => self.prepare_directory(path, resources, added),
        }
    }

    fn prepare_directory(&mut self, path: &Path, resources: &[PathBuf], added: &Value) -> Job {
        let files = self.repository.files;
        if let Some(content) = self.built.get(&(path.to_path_buf(), added.to_string())) {
            content.spend_copy(&files.budget);
            return Job::Done(Box::new(content.clone()));
        }

        let has_added_fields = added.as_object().is_some_and(|fields| !fields.is_empty());
        let needs_kustomize = has_added_fields
            || files.kustomization_in(path).is_some()
            || resources.iter().any(|resource| resource.is_dir());
        if !needs_kustomize {
            let documents = resources.iter().flat_map(|file| files.documents(file)).collect();
            return as_written(documents, &files.budget);
        }

        let mut resources = resources.to_vec();
        resources.retain(|resource| resource.is_dir() || files.documents(resource).iter().any(Document::is_applicable));
        Job::Kustomize(Box::new(self.stage.prepare(path, &resources, added)))
    }

    /// The content that `job` has rendered for `source`.
    fn finish(&mut self, job: Job, output: Output, source: &Source) -> Content {
        match (job, output) {
            (Job::Done(content), _) => *content,
            (Job::Helm(job), Output::Helm(output)) => self.charts.finish(*job, output),
            (Job::Kustomize(job), Output::Kustomize(output)) => {
                let content = self.stage.finish(*job, output, source.declaration.as_ref());
                if let Target::Directory { path, added, .. } = &source.target {
                    self.built.insert((path.clone(), added.to_string()), content.clone());
                }
                content
            }
            // `Job::run` never returns the output of another tool.
            (Job::Kustomize(_) | Job::Helm(_), _) => Content::default(),
        }
    }

    /// The variables for `source`. Their ConfigMap may be `deployed` already, `rendered` beside it, or only be in the tree.
    fn post_build_of(&self, source: &Source, deployed: &Deployed, rendered: &[Content]) -> PostBuild {
        let budget = &self.repository.files.budget;
        let mut post_build = match &source.declaration {
            Some(declaration) if flux::is_kustomization(declaration) && !budget.is_spent() => PostBuild::read(
                declaration,
                deployed.get(&source.destination),
                rendered,
                self.repository,
            ),
            _ => PostBuild::default(),
        };

        for (name, value) in &post_build.variables.values {
            let value_bytes = value.as_ref().map_or(0, String::len);
            budget.spend_bytes(VALUE_BYTES + name.len() + value_bytes);
        }
        post_build.variables.values.extend(self.variables.values.clone());
        post_build
    }
}

/// Identifies a Flux or Argo CD object, so that each is followed once.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct DeclarationId {
    destination: String,
    kind: String,
    key: String,
    location: String,
}

impl DeclarationId {
    fn of(document: &Document, destination: &str) -> Self {
        Self {
            destination: destination.to_owned(),
            kind: document.kind.clone(),
            key: document.reported().key(),
            location: document.location(""),
        }
    }
}

/// Flux Kustomizations by their identity.
type Kustomizations = BTreeMap<DeclarationId, Document>;

/// How far the deployment of one entry point has come.
#[derive(Default)]
struct Progress {
    deployed: Deployed,
    followed: BTreeSet<DeclarationId>,
    /// The sources of the next level.
    queue: Vec<Source>,
    /// The HelmReleases that aren't queued yet, each with its destination.
    releases: Vec<(String, Document)>,
    /// The level that is being rendered. That of the entry point is 0.
    depth: usize,
    /// The Kustomizations of the entry point.
    first_kustomizations: Kustomizations,
    /// Those of them that a later level deploys with other settings.
    redefined: Kustomizations,
    /// What is used in place of the Kustomizations of the entry point.
    replacements: Kustomizations,
}

impl Progress {
    fn starting_at(first: Source, replacements: Kustomizations) -> Self {
        Self {
            queue: vec![first],
            replacements,
            ..Self::default()
        }
    }

    fn queue_releases(&mut self, repository: &Repository<'_>) {
        for (destination, document) in std::mem::take(&mut self.releases) {
            if let Some(content) = self.deployed.get_mut(&destination) {
                let (source, findings) = flux::release(&document, content, repository);
                content.findings.extend(findings);
                self.queue.push(Source { destination, ..source });
            }
        }
    }

    /// Adds the rendered `content` of `source`, with its variables and namespace, and follows its Flux and Argo CD objects.
    fn add(
        &mut self,
        mut source: Source,
        mut content: Content,
        mut post_build: PostBuild,
        repository: &Repository<'_>,
    ) {
        let budget = &*repository.files.budget;
        if source.namespace.is_none() && matches!(source.target, Target::Directory { .. }) {
            if needs_default_namespace(&content) {
                source.partial.push(HAS_UNKNOWN_NAMESPACE.to_owned());
            } else {
                source.namespace = Some(String::new());
            }
        }
        let mut reconciliation = KustomizationChecks::new(&source, self.depth == 1, repository);
        if let Some(reconciliation) = &mut reconciliation {
            reconciliation.check_post_build(&mut post_build);
            reconciliation.check_files(&source.target, &content);
        }
        mark_partial(&source, &post_build.partial, &mut content);

        let variables = &post_build.variables;
        let guessed_namespace = likely_namespace(&content);
        for document in std::mem::take(&mut content.documents) {
            if budget.is_spent() {
                return;
            }
            let (mut document, problems) = variables.substitute_and_check(document, &mut content, budget);
            document = match &source.namespace {
                Some(namespace) => document.with_default_namespace(namespace, budget),
                None => document.with_assumed_namespace(&guessed_namespace, budget),
            };
            if let Some(declaration) = &source.declaration {
                document = flux::with_common_metadata(document, declaration, budget);
            }
            if let Some(reconciliation) = &mut reconciliation {
                reconciliation.check_object(&mut document, &problems, variables);
            }

            if (is_declaration(&document) || flux::is_release(&document)) && !document.is_unparsable() {
                document = self.latest_definition(document, &source.destination);
                self.follow(&document, &source.destination, &mut content, repository);
            }
            content.documents.push(document);
        }
        if let Some(reconciliation) = reconciliation {
            reconciliation.finish(&mut content);
        }

        content.is_gitops = source.declaration.as_ref().is_some_and(is_declaration);
        self.deployed.entry(source.destination).or_default().extend(content);
    }

    /// `document`, or its replacement if it is a Kustomization of the entry point. A new definition of one is noted.
    fn latest_definition(&mut self, document: Document, destination: &str) -> Document {
        if !flux::is_kustomization(&document) {
            return document;
        }
        let id = DeclarationId::of(&document, destination);
        if self.depth == 0 {
            let document = self.replacements.get(&id).cloned().unwrap_or(document);
            self.first_kustomizations.insert(id, document.clone());
            return document;
        }
        if let Some(first) = self.first_kustomizations.get(&id)
            && first.value().get("spec") != document.value().get("spec")
        {
            self.redefined.insert(id, document.clone());
        }
        document
    }

    /// Queues what `document` deploys, unless it was followed before. What can't be followed is noted in `content`.
    fn follow(&mut self, document: &Document, destination: &str, content: &mut Content, repository: &Repository<'_>) {
        if !self.followed.insert(DeclarationId::of(document, destination)) {
            return;
        }

        if flux::is_release(document) {
            self.releases.push((destination.to_owned(), document.clone()));
        }
        for result in sources_of(document, repository) {
            match result {
                Ok(mut source) => {
                    // Without a destination of its own, it goes to the cluster that `document` is in.
                    if source.destination.is_empty() {
                        destination.clone_into(&mut source.destination);
                    }
                    self.queue.push(source);
                }
                Err(Unfollowed::Missing(path))
                    if self.depth > 0 && is_certainly_missing(document, &path, repository) =>
                {
                    content
                        .findings
                        .push(missing_path_finding(document, &path, Severity::Error));
                }
                Err(why) => note_unfollowed(document, why, content),
            }
        }
    }

    /// Lists what is left after [`MAX_DEPTH`] levels as not checked.
    fn note_depth_limit(&mut self) {
        for source in std::mem::take(&mut self.queue) {
            if let Some(declaration) = &source.declaration {
                let why = Unfollowed::Unknown(format!("it is nested more than {MAX_DEPTH} levels deep"));
                note_unfollowed(declaration, why, self.deployed.entry(source.destination).or_default());
            }
        }
        for (destination, release) in std::mem::take(&mut self.releases) {
            let why = format!("it is rendered after objects that are nested {MAX_DEPTH} or more levels deep");
            note_unknown_paths(&release, why, self.deployed.entry(destination).or_default());
        }
    }
}

/// The job for `documents` that no tool changes.
fn as_written(documents: Vec<Document>, budget: &RenderBudget) -> Job {
    let applied = documents.iter().filter(|document| document.is_applicable());
    let content = Content {
        used: applied.filter_map(|document| document.file.path.clone()).collect(),
        documents,
        ..Content::default()
    };
    content.spend_copy(budget);
    Job::Done(Box::new(content))
}

/// Whether the namespace that `content` is deployed to may affect routing, since not all its objects name their own.
fn needs_default_namespace(content: &Content) -> bool {
    let lacks_namespace = |document: &Document| {
        let is_cluster_scoped = matches!(
            document.kind.as_str(),
            "Namespace" | "GatewayClass" | "CustomResourceDefinition"
        );
        document.is_applicable() && document.namespace().is_empty() && !is_cluster_scoped
    };
    let is_complete = content.releases.is_empty() && content.remote.is_empty() && !content.has_unread_parts;
    !is_complete || content.documents.iter().chain(&content.unchecked).any(lacks_namespace)
}

/// The namespace that most objects of `content` name.
fn likely_namespace(content: &Content) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for namespace in content.documents.iter().map(Document::namespace) {
        if !matches!(namespace, "" | "default") {
            *counts.entry(namespace).or_default() += 1;
        }
    }
    match counts.into_iter().max_by_key(|(_, count)| *count) {
        Some((namespace, _)) => namespace.to_owned(),
        None => String::new(),
    }
}

/// Marks the `content` of `source` as partial: for the source's reasons, for `more_reasons`, and if its declaration is.
fn mark_partial(source: &Source, more_reasons: &[String], content: &mut Content) {
    let what = match (&source.declaration, &source.target) {
        (Some(declaration), _) => declaration.reported().to_string(),
        (None, _) => content
            .documents
            .first()
            .map(|document| document.file.name.clone())
            .unwrap_or_default(),
    };
    for why in source.partial.iter().chain(more_reasons) {
        content.mark_partial(&what, why);
    }
    if let Some(why) = source
        .declaration
        .as_ref()
        .and_then(|declaration| declaration.partial.as_deref())
    {
        content.mark_partial(&what, why);
    }
}

/// Notes in `content` why a source of `document` isn't rendered.
fn note_unfollowed(document: &Document, why: Unfollowed, content: &mut Content) {
    match why {
        Unfollowed::Remote(source) => {
            content.remote.insert(source);
        }
        Unfollowed::Missing(path) | Unfollowed::MissingValues(path) if has_unknown_file(document) => {
            let why = format!("the path {path} has a variable without a value");
            note_unknown_paths(document, why, content);
        }
        Unfollowed::MissingValues(file) if document.partial.is_none() => {
            content.findings.push(missing_values_finding(document, &file));
        }
        Unfollowed::Missing(path) | Unfollowed::MissingValues(path) => {
            content
                .findings
                .push(missing_path_finding(document, &path, Severity::Warning));
        }
        Unfollowed::Unknown(why) => note_unknown_paths(document, why, content),
    }
}

fn note_unknown_paths(document: &Document, why: String, content: &mut Content) {
    content.has_unknown_paths = true;
    content.leave_unchecked(document.name_and_location(), why);
}

/// Whether `document` is a deployed Kustomization that Flux fails on, because the tree lacks its `path`. Working
/// repositories keep Applications for removed directories, so for Argo CD this is only a warning.
fn is_certainly_missing(document: &Document, path: &str, repository: &Repository<'_>) -> bool {
    let reads_this_revision = flux::is_kustomization(document) && flux::reads_main_branch(document, repository);
    reads_this_revision
        && document.partial.is_none()
        && !has_unknown_file(document)
        && repository.certainly_lacks(&repository.base, path)
}

fn missing_path_finding(document: &Document, path: &str, severity: Severity) -> Finding {
    let object = document.reported_at("spec.path");
    let finding = BUILD_FAILS
        .finding(object, format!("the path {path} doesn't exist"))
        .fix(format!("correct the path, or remove {}", document.reported()));
    Finding { severity, ..finding }
}
