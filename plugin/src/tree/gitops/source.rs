//! What a deployment tool is told to deploy, and how its paths are found in the tree.

use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::tree::content::Release;
use crate::tree::document::Document;
use crate::tree::files::{Files, Unreadable};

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
    /// Its paths come from somewhere that can't be read.
    Unknown(String),
}

impl From<globset::Error> for Unfollowed {
    fn from(error: globset::Error) -> Self {
        let pattern = error.glob().unwrap_or_default();
        Self::Unknown(format!("the pattern {pattern} is invalid: {}", error.kind()))
    }
}

/// A path that a Flux or Argo CD object names.
pub(crate) struct DeclaredPath {
    /// The name or URL of the repository that it is in.
    pub(crate) source: String,
    pub(crate) path: String,
}

/// The Git repository that the tree is.
pub(crate) struct Repository<'t> {
    pub(crate) files: &'t Files,
    /// The directory that paths begin at.
    pub(crate) base: PathBuf,
    /// The names or URLs of the sources that are this repository.
    own_sources: BTreeSet<String>,
    manifests: OnceCell<Vec<PathBuf>>,
}

/// `app` for `charts/app/`.
pub(super) fn last_step(path: &str) -> &str {
    let path = path.trim_end_matches('/');
    path.rsplit_once('/').map_or(path, |(_, step)| step)
}

/// Whether `path` names the top of a repository, which exists in every repository.
fn is_top(path: &str) -> bool {
    path.trim_matches(['.', '/']).is_empty()
}

/// The part of a repository's URL that is the same for HTTPS and SSH.
fn identity(source: &str) -> String {
    let parts: Vec<&str> = source
        .trim_end_matches('/')
        .trim_end_matches(".git")
        .rsplit(['/', ':'])
        .take(2)
        .collect();
    parts.join("/").to_lowercase()
}

/// Those of `paths` that exist below `base`.
fn existing_paths<'p>(files: &Files, base: &Path, paths: &'p [DeclaredPath]) -> Vec<&'p DeclaredPath> {
    let exists = |path: &str| !is_top(path) && files.resolve(base, path.trim_start_matches('/')).is_ok();
    paths.iter().filter(|declared| exists(&declared.path)).collect()
}

impl<'t> Repository<'t> {
    /// Finds the repository's top from the `paths` that the tree's objects name. It is the directory at or above the
    /// named one in which most of them exist.
    pub(crate) fn new(files: &'t Files, paths: &[DeclaredPath]) -> Self {
        let mut base = files.directory.as_path();
        let mut found_at_base = Vec::new();
        let ancestors = files.directory.ancestors();
        for candidate in ancestors.take_while(|ancestor| ancestor.starts_with(&files.root)) {
            let found = existing_paths(files, candidate, paths);
            // In a tie, the higher directory wins.
            if !found.is_empty() && found.len() >= found_at_base.len() {
                base = candidate;
                found_at_base = found;
            }
        }

        Self {
            files,
            base: base.to_path_buf(),
            own_sources: found_at_base
                .iter()
                .map(|declared| identity(&declared.source))
                .collect(),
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
        let is_this_repository = self.own_sources.contains(&identity(source));
        let may_be_this_repository = is_this_repository || self.own_sources.is_empty();
        match self.files.resolve(&self.base, path.trim_start_matches('/')) {
            Ok(found) if may_be_this_repository || !is_top(path) => Ok(found),
            _ if path.contains("${") || path.contains("{{") => {
                Err(Unfollowed::Unknown(format!("the path {path} has a variable")))
            }
            Err(Unreadable::Missing) if is_this_repository => Err(Unfollowed::Missing(path.to_owned())),
            Err(why) if may_be_this_repository => Err(Unfollowed::Unknown(format!("{path} isn't read, because {why}"))),
            _ if path.is_empty() => Err(Unfollowed::Remote(source.to_owned())),
            _ => Err(Unfollowed::Remote(format!("{path} of {source}"))),
        }
    }

    /// The manifests below `directory`, as Flux lists them: a kustomization stands for its files, and charts are left out.
    pub(crate) fn resources_below(&self, directory: &Path) -> Vec<PathBuf> {
        if self.files.kustomization_in(directory).is_some() {
            return Vec::new();
        }

        let mut resources = BTreeSet::new();
        for path in self.files.manifests_below(directory) {
            let ancestors = path.ancestors().skip(1);
            let parents: Vec<&Path> = ancestors.take_while(|parent| parent.starts_with(directory)).collect();
            if parents.iter().any(|parent| Files::is_chart(parent)) {
                continue;
            }
            let outermost_kustomization = parents
                .into_iter()
                .rfind(|parent| self.files.kustomization_in(parent).is_some());
            resources.insert(outermost_kustomization.unwrap_or(&path).to_path_buf());
        }
        resources.into_iter().collect()
    }
}
