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

/// The Git repository that the tree is.
pub(crate) struct Repository<'t> {
    pub(crate) files: &'t Files,
    /// The directory that paths begin at.
    pub(crate) base: PathBuf,
    /// The names or URLs of the sources that are this repository.
    own: BTreeSet<String>,
    manifests: OnceCell<Vec<PathBuf>>,
}

fn is_whole(path: &str) -> bool {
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

impl<'t> Repository<'t> {
    /// Finds the repository's top from the `paths` that the tree's objects name, each with its source. It is the
    /// directory at or above the named one in which most of them exist.
    pub(crate) fn new(files: &'t Files, paths: &[(String, String)]) -> Self {
        let found = |base: &'t Path| {
            paths
                .iter()
                .filter(move |(_, path)| !is_whole(path) && files.resolve(base, path.trim_start_matches('/')).is_ok())
        };
        let candidates = files.directory.ancestors().take_while(|it| it.starts_with(&files.root));
        let best = candidates
            .map(|base| (found(base).count(), base))
            .filter(|(count, _)| *count > 0)
            .max_by_key(|it| it.0);
        let base = best.map_or(files.directory.as_path(), |(_, base)| base);
        Self {
            files,
            base: base.to_path_buf(),
            own: found(base).map(|(source, _)| identity(source)).collect(),
            manifests: OnceCell::new(),
        }
    }

    /// The paths of all its YAML and JSON files, from its top.
    pub(crate) fn manifests(&self) -> impl Iterator<Item = &Path> + Clone {
        let all = self.manifests.get_or_init(|| self.files.manifests_below(&self.base));
        all.iter().filter_map(|file| file.strip_prefix(&self.base).ok())
    }

    /// The place of `path` of `source` in the tree.
    pub(crate) fn find(&self, source: &str, path: &str) -> Result<PathBuf, Unfollowed> {
        let is_own = self.own.is_empty() || self.own.contains(&identity(source));
        match self.files.resolve(&self.base, path.trim_start_matches('/')) {
            Ok(found) if is_own || !is_whole(path) => Ok(found),
            _ if path.contains("${") || path.contains("{{") => {
                Err(Unfollowed::Unknown(format!("the path {path} has a variable")))
            }
            Err(Unreadable::Missing) if is_own && !self.own.is_empty() => Err(Unfollowed::Missing(path.to_owned())),
            Err(why) if is_own => Err(Unfollowed::Unknown(format!("{path} isn't read, because {why}"))),
            _ => Err(Unfollowed::Remote(
                format!("{path} of {source}").trim_start_matches(" of ").to_owned(),
            )),
        }
    }

    /// The manifests below `directory`, and the kustomizations in the place of their files, as Flux lists them.
    pub(crate) fn resources_below(&self, directory: &Path) -> Vec<PathBuf> {
        if self.files.kustomization_in(directory).is_some() {
            return Vec::new();
        }
        let each = self.files.manifests_below(directory).into_iter().filter_map(|path| {
            let between = || path.ancestors().skip(1).take_while(|it| it.starts_with(directory));
            let kustomization = between().filter(|it| self.files.kustomization_in(it).is_some()).last();
            (!between().any(Files::is_chart)).then(|| kustomization.unwrap_or(&path).to_path_buf())
        });
        each.collect::<BTreeSet<_>>().into_iter().collect()
    }
}
