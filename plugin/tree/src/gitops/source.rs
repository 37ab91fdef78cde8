//! What a deployment tool is told to deploy, and how its paths are found in the tree.

use std::cell::OnceCell;
use std::path::{Path, PathBuf};

use gateway_findings::catalogue::BUILD_FAILS;
use gateway_findings::report::Finding;
use serde_json::Value;

use super::flux_sources::catalog::FluxCatalog;
pub(crate) use super::ownership::DeclaredPath;
use super::ownership::{Ownership, Sources, is_top};
use crate::content::Release;
use crate::document::Document;
use crate::files::{Files, Unreadable, normalized};

/// Why a source is partial whose objects depend on a namespace that only Argo CD knows.
pub(crate) const HAS_UNKNOWN_NAMESPACE: &str = "its namespace has a parameter whose value is unknown";

/// One thing to render.
#[derive(Clone, Debug)]
pub(crate) struct Source {
    pub(crate) target: Target,
    /// The namespace of objects that have none; `None` if there is one, but it is unknown.
    pub(crate) namespace: Option<String>,
    /// The Flux Kustomization or Application that deploys it.
    pub(crate) declaration: Option<Document>,
    /// The cluster that Argo CD deploys it to; empty for its own.
    pub(crate) destination: String,
    /// Why the real tool may make other objects of it.
    pub(crate) partial: Vec<String>,
}

/// What is rendered.
#[derive(Clone, Debug)]
pub(crate) enum Target {
    /// Objects as they are written.
    Documents(Vec<Document>),
    /// A directory.
    Directory {
        path: PathBuf,
        /// What it consists of if it has no kustomization: files, and directories that have one.
        resources: Vec<PathBuf>,
        /// The fields that are added to its kustomization.
        added: Value,
    },
    /// A chart.
    Chart(Box<Release>),
}

impl Target {
    /// The kustomization in the directory `path`, as it is written.
    pub(crate) const fn kustomization(path: PathBuf) -> Self {
        Self::Directory {
            path,
            resources: Vec::new(),
            added: Value::Null,
        }
    }
}

impl Source {
    /// `target`, which no tool's object deploys.
    pub(crate) const fn plain(target: Target) -> Self {
        Self {
            target,
            namespace: Some(String::new()),
            declaration: None,
            destination: String::new(),
            partial: Vec::new(),
        }
    }
}

/// Why a declaration, or one of its sources, leads to nothing in the tree.
#[derive(Clone, Debug)]
pub(crate) enum Unfollowed {
    /// It names another repository.
    Remote(String),
    /// Its path doesn't exist.
    Missing(String),
    /// The repository certainly lacks this file with values of its chart.
    MissingValues(String),
    /// Its paths come from somewhere that can't be read.
    Unknown(String),
}

impl From<globset::Error> for Unfollowed {
    fn from(error: globset::Error) -> Self {
        let pattern = error.glob().unwrap_or_default();
        Self::Unknown(format!("the pattern {pattern} is invalid: {}", error.kind()))
    }
}

/// Whether `declaration` names a path or a values file with a variable that has no value.
pub(crate) fn has_unknown_file(declaration: &Document) -> bool {
    let mut fields = declaration.unknown_fields.iter();
    fields.any(|(field, _)| field.ends_with(".path") || field.contains(".valueFiles") || field.contains(".valuesFiles"))
}

/// The error for a `declaration` whose values `file` the repository lacks.
pub(crate) fn missing_values_finding(declaration: &Document, file: &str) -> Finding {
    let cause = format!("its chart can't be rendered, because the values file {file} doesn't exist");
    let finding = BUILD_FAILS.finding(declaration.reported_at("spec"), cause);
    finding.fix("correct the path, or add the file")
}

/// The Git repository that the tree is.
pub(crate) struct Repository<'t> {
    pub(crate) files: &'t Files,
    /// The directory that paths begin at.
    pub(crate) base: PathBuf,
    pub(super) flux: FluxCatalog,
    sources: Sources,
    manifests: OnceCell<Vec<PathBuf>>,
}

/// `app` for `charts/app/`.
pub(super) fn last_step(path: &str) -> &str {
    let path = path.trim_end_matches('/');
    path.rsplit_once('/').map_or(path, |(_, step)| step)
}

impl<'t> Repository<'t> {
    /// Finds the repository's top and its sources, from Flux's objects and the `paths` that those of Argo CD name.
    pub(crate) fn new(files: &'t Files, paths: &[DeclaredPath]) -> Self {
        let flux = FluxCatalog::read(files);
        let sources = Sources::new(files, paths, &flux.named);
        Self {
            files,
            base: sources.base.clone(),
            flux,
            sources,
            manifests: OnceCell::new(),
        }
    }

    /// The paths of all its YAML and JSON files, from its top.
    pub(crate) fn manifests(&self) -> impl Iterator<Item = &Path> {
        let manifests = self.manifests.get_or_init(|| self.files.manifests_below(&self.base));
        manifests.iter().filter_map(|file| file.strip_prefix(&self.base).ok())
    }

    /// The place of `path` of `source` in the tree.
    pub(crate) fn find(&self, source: &str, path: &str) -> Result<PathBuf, Unfollowed> {
        self.find_below(self.base_of(source), source, path)
    }

    /// The same, if the paths of `source` begin at `base`.
    pub(super) fn find_below(&self, base: &Path, source: &str, path: &str) -> Result<PathBuf, Unfollowed> {
        let ownership = self.sources.ownership(source);
        let may_be_this_repository = matches!(ownership, Ownership::Own | Ownership::Undecided);
        match self.files.resolve(base, path.trim_start_matches('/')) {
            Ok(found) if may_be_this_repository || (ownership == Ownership::Guessed && !is_top(path)) => Ok(found),
            _ if path.contains("${") || path.contains("{{") => {
                Err(Unfollowed::Unknown(format!("the path {path} has a variable")))
            }
            Err(Unreadable::Missing) if ownership == Ownership::Own => Err(Unfollowed::Missing(path.to_owned())),
            Err(why) if may_be_this_repository => Err(Unfollowed::Unknown(format!("{path} isn't read, because {why}"))),
            _ if path.is_empty() => Err(Unfollowed::Remote(source.to_owned())),
            _ => Err(Unfollowed::Remote(format!("{path} of {source}"))),
        }
    }

    /// Whether the repository lacks the missing `path` in `directory` too, and not only this copy of it.
    pub(crate) fn certainly_lacks(&self, directory: &Path, path: &str) -> bool {
        let files = self.files;
        let path = normalized(&directory.join(path.trim_start_matches('/')));
        // A submodule that isn't checked out is an empty directory.
        let nearest_parent = path.ancestors().find(|parent| parent.is_dir());
        let is_in_submodule = nearest_parent.is_none_or(|parent| files.below(parent).is_empty());
        let work_tree = files.copied_work_tree.as_ref().unwrap_or(&files.root);
        let is_sparse = work_tree.join(".git/info/sparse-checkout").exists();
        self.sources.is_confirmed()
            && !is_in_submodule
            && !is_sparse
            && !files.is_left_out(&path.join("kustomization.yaml"))
    }

    /// The directory that the paths of `source` begin at.
    pub(super) fn base_of(&self, source: &str) -> &Path {
        self.sources.base_of(source)
    }

    /// The directory that `path` of `source` begins at. If overlays or variables set all paths of the source, that is
    /// the highest parent of the file of `referrer` that has `path`.
    pub(super) fn base_of_path<'b>(&'b self, source: &str, path: &str, referrer: &'b Document) -> &'b Path {
        let base = self.base_of(source);
        let has_path = |directory: &Path| {
            directory.starts_with(&self.files.root)
                && self.files.resolve(directory, path.trim_start_matches('/')).is_ok()
        };
        if self.sources.has_known_base(source) || has_path(base) {
            return base;
        }
        let parents = referrer.file.path.iter().flat_map(|file| file.ancestors().skip(1));
        parents.filter(|parent| has_path(parent)).last().unwrap_or(base)
    }

    /// Why what is [found](Self::find) for `source` is partial, if it is.
    pub(crate) fn doubt(&self, source: &str) -> Option<String> {
        let is_guessed = self.sources.ownership(source) == Ownership::Guessed;
        is_guessed.then(|| format!("{source} may be another repository"))
    }
}
