//! Renders one entry point, and then all that its Flux and Argo CD objects deploy.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use gateway_shared::reports::findings::BUILD_FAILS;
use gateway_shared::reports::report::{Finding, ReportedObject, Severity};
use serde_json::Value;

use super::budget::{RenderBudget, VALUE_BYTES};
use super::content::{Content, Unrendered};
use super::document::Document;
use super::gitops::source::{Repository, Source, Target, Unfollowed};
use super::gitops::{argo, flux};
use super::render::helm::{Charts, HelmJob};
use super::render::kustomize::{KustomizeJob, Stage};
use super::render::tool::{ToolError, in_parallel};
use super::variables::Variables;

/// How long a chain of Flux and Argo CD objects may be. One that deploys itself with a name prefix never ends.
const MAX_DEPTH: usize = 16;

/// Renders the entry points of one tree.
pub(super) struct Deployer<'t> {
    pub(super) repository: &'t Repository<'t>,
    pub(super) charts: &'t Charts<'t>,
    pub(super) stage: Stage<'t>,
    /// The variables from `--var`.
    pub(super) variables: &'t Variables,
    /// The result for each directory with the fields that were added to it, since clusters often share those.
    pub(super) built: BTreeMap<(PathBuf, String), Content>,
}

/// What an entry point deploys, by the cluster that Argo CD sends it to. Its own cluster has the empty name.
pub(super) type Deployed = BTreeMap<String, Content>;

enum Job {
    Done(Content),
    Kustomize(KustomizeJob),
    Helm(HelmJob),
}

enum Output {
    None,
    Kustomize(Result<Vec<Value>, ToolError>),
    Helm(Result<Vec<(String, Value)>, Unrendered>),
}

/// Whether `document` makes Flux or Argo CD deploy a path.
pub(super) fn is_declaration(document: &Document) -> bool {
    flux::is_kustomization(document) || argo::is_application(document)
}

/// What `document` deploys, unless it is a HelmRelease.
pub(super) fn sources_of(document: &Document, repository: &Repository<'_>) -> Vec<Result<Source, Unfollowed>> {
    match document {
        _ if repository.files.budget.is_spent() => Vec::new(),
        _ if flux::is_kustomization(document) => vec![flux::source(document, repository)],
        _ if argo::is_application(document) => argo::sources(document, repository),
        _ => Vec::new(),
    }
}

/// The job for `documents` that no tool changes.
fn as_written(documents: Vec<Document>, budget: &RenderBudget) -> Job {
    let applied = documents.iter().filter(|it| it.is_manifest() || it.is_of_gateway());
    let used = applied.filter_map(|it| it.file.path.clone()).collect();
    let content = Content {
        used,
        documents,
        ..Content::default()
    };
    content.spend_copy(budget);
    Job::Done(content)
}

/// The namespace that most objects of `content` name.
fn likely_namespace(content: &Content) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let named = content
        .documents
        .iter()
        .map(Document::namespace)
        .filter(|it| !matches!(*it, "" | "default"));
    named.for_each(|namespace| *counts.entry(namespace).or_default() += 1);
    counts
        .into_iter()
        .max_by_key(|(_, count)| *count)
        .map(|(namespace, _)| namespace.to_owned())
        .unwrap_or_default()
}

/// The one of `documents` whose file shares the longest path with that of `user`; `None` if two are as near.
fn nearest(mut documents: Vec<Document>, user: &Document) -> Option<Document> {
    let shared = |it: &Document| {
        let [own, other] = [user, it].map(|it| it.file.path.iter().flat_map(|path| path.components()));
        own.zip(other).take_while(|(a, b)| a == b).count()
    };
    documents.sort_by_key(shared);
    let last = documents.pop()?;
    documents
        .last()
        .is_none_or(|next| shared(next) < shared(&last))
        .then_some(last)
}

fn note_unfollowed(document: &Document, why: Unfollowed, content: &mut Content) {
    match why {
        Unfollowed::Remote(what) => drop(content.remote.insert(what)),
        Unfollowed::Missing(path)
            if document
                .unknown_fields
                .iter()
                .any(|(field, _)| field.ends_with(".path")) =>
        {
            note_unfollowed(
                document,
                Unfollowed::Unknown(format!("the path {path} has a variable without a value")),
                content,
            );
        }
        Unfollowed::Missing(path) => {
            let object = ReportedObject {
                origin: Some(document.location("spec.path")),
                ..document.reported()
            };
            let finding = BUILD_FAILS.found(object, format!("the path {path} doesn't exist"));
            let finding = finding.fix(format!("correct the path, or remove {}", document.reported()));
            content.findings.push(Finding {
                severity: Severity::Warning,
                ..finding
            });
        }
        Unfollowed::Unknown(why) => {
            content.has_unknown_paths = true;
            content.leave_unchecked(format!("{} ({})", document.reported(), document.location("")), why);
        }
    }
}

impl Deployer<'_> {
    /// Renders `first`, and all that it deploys.
    pub(super) fn deploy(&mut self, first: Source) -> Deployed {
        let budget = &*self.repository.files.budget;
        let mut deployed = Deployed::new();
        let mut followed = BTreeSet::new();
        let mut queue = vec![first];
        let mut releases = Vec::<(String, Document)>::new();
        for _ in 0..MAX_DEPTH {
            // A HelmRelease comes last, because its source and its values may be deployed by any Kustomization.
            if queue.is_empty() {
                let each = releases.drain(..).filter_map(|(destination, document)| {
                    let source = flux::release(&document, deployed.get(&destination)?, self.repository);
                    Some(Source { destination, ..source })
                });
                queue.extend(each);
            }
            if queue.is_empty() || budget.is_spent() {
                break;
            }
            let rendered = self.render(&queue);
            let mut next = Vec::new();
            let variables: Vec<_> = queue
                .iter()
                .map(|source| self.variables_of(source, &deployed, &rendered))
                .collect();
            for ((source, mut content), variables) in queue.into_iter().zip(rendered).zip(variables) {
                let namespace = source.namespace.unwrap_or_else(|| likely_namespace(&content));
                for document in std::mem::take(&mut content.documents) {
                    if budget.is_spent() {
                        return deployed;
                    }
                    let document = variables.substitute(document, &mut content, budget);
                    let document = document.with_default_namespace(&namespace, budget);
                    let is_followed = is_declaration(&document) || flux::is_release(&document);
                    let identity = || {
                        (
                            source.destination.clone(),
                            document.kind.clone(),
                            document.reported().key(),
                        )
                    };
                    if is_followed && followed.insert((identity(), document.location(""))) {
                        releases.extend(
                            flux::is_release(&document).then(|| (source.destination.clone(), document.clone())),
                        );
                        for found in sources_of(&document, self.repository) {
                            match found {
                                Ok(found) if found.destination.is_empty() => next.push(Source {
                                    destination: source.destination.clone(),
                                    ..found
                                }),
                                Ok(found) => next.push(found),
                                Err(why) => note_unfollowed(&document, why, &mut content),
                            }
                        }
                    }
                    content.documents.push(document);
                }
                content.is_gitops = source.declaration.as_ref().is_some_and(is_declaration);
                deployed.entry(source.destination).or_default().extend(content);
            }
            queue = next;
        }
        for Source {
            declaration,
            destination,
            ..
        } in queue
        {
            let why = Unfollowed::Unknown(format!("it is nested more than {MAX_DEPTH} levels deep"));
            declaration
                .iter()
                .zip([why])
                .for_each(|(it, why)| note_unfollowed(it, why, deployed.entry(destination.clone()).or_default()));
        }
        deployed
    }

    /// Renders `sources` alone.
    pub(super) fn render(&mut self, sources: &[Source]) -> Vec<Content> {
        let budget = &*self.repository.files.budget;
        let jobs: Vec<Job> = sources.iter().map(|source| self.prepare(&source.target)).collect();
        let outputs = in_parallel(&jobs, |job| match job {
            Job::Done(_) => Output::None,
            Job::Kustomize(job) => Output::Kustomize(job.run(budget)),
            Job::Helm(job) => Output::Helm(job.run(budget)),
        });
        let each = jobs
            .into_iter()
            .zip(outputs)
            .zip(sources)
            .map(|(result, source)| match result {
                (Job::Kustomize(job), Output::Kustomize(output)) => {
                    let content = self.stage.finish(job, output, source.declaration.as_ref());
                    if let Target::Directory {
                        path,
                        resources: _,
                        added,
                    } = &source.target
                    {
                        self.built.insert((path.clone(), added.to_string()), content.clone());
                    }
                    content
                }
                (Job::Helm(job), Output::Helm(output)) => self.charts.finish(job, output),
                (Job::Done(content), _) => content,
                (Job::Kustomize(_) | Job::Helm(_), _) => Content::default(),
            });
        each.collect()
    }

    fn prepare(&mut self, target: &Target) -> Job {
        let files = self.repository.files;
        let budget = &*files.budget;
        match target {
            _ if budget.is_spent() => Job::Done(Content::default()),
            Target::Documents(documents) => as_written(documents.clone(), budget),
            Target::Chart(release) => Job::Helm(self.charts.prepare((**release).clone())),
            Target::Directory { path, resources, added } => {
                if let Some(content) = self.built.get(&(path.clone(), added.to_string())) {
                    content.spend_copy(budget);
                    return Job::Done(content.clone());
                }
                let is_changed = added.as_object().is_some_and(|it| !it.is_empty());
                if is_changed || files.kustomization_in(path).is_some() || resources.iter().any(|it| it.is_dir()) {
                    let is_used = |it: &&PathBuf| {
                        it.is_dir()
                            || files
                                .documents(it)
                                .iter()
                                .any(|it| it.is_manifest() || it.is_of_gateway())
                    };
                    let resources: Vec<PathBuf> = resources.iter().filter(is_used).cloned().collect();
                    return Job::Kustomize(self.stage.prepare(path, &resources, added));
                }
                as_written(
                    resources.iter().flat_map(|file| files.documents(file)).collect(),
                    budget,
                )
            }
        }
    }

    /// The variables for `source`. Their ConfigMap may be deployed already, beside it, or only be in the tree.
    fn variables_of(&self, source: &Source, deployed: &Deployed, rendered: &[Content]) -> Variables {
        let files = self.repository.files;
        if files.budget.is_spent() {
            return Variables::default();
        }
        let find = |kind: &str, namespace: &str, name: &str| {
            if files.budget.is_spent() {
                return None;
            }
            let mut contents = deployed.get(&source.destination).into_iter().chain(rendered);
            contents
                .find_map(|content| content.find(kind, namespace, name))
                .cloned()
                .or_else(|| {
                    let written = files.listed.iter().filter_map(|path| files.read(path).ok());
                    let is_it = |it: &&Document| it.kind == kind && it.name() == name;
                    let all: Vec<Document> = written
                        .flat_map(|it| it.documents.iter().filter(is_it).cloned().collect::<Vec<_>>())
                        .collect();
                    nearest(all, source.declaration.as_ref()?)
                })
        };
        let of_flux = source.declaration.as_ref().and_then(|it| flux::variables(it, find));
        let mut variables = of_flux.unwrap_or_default();
        for (name, value) in &variables.values {
            files
                .budget
                .spend_bytes(VALUE_BYTES + name.len() + value.as_ref().map_or(0, String::len));
        }
        variables.values.extend(self.variables.values.clone());
        variables
    }
}
