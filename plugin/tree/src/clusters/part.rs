//! What one entry point deploys to one destination.

use std::path::{Path, PathBuf};

use crate::content::{Content, Release};
use crate::document::Document;

/// The name of the cluster that Argo CD runs in.
pub(super) const OWN_DESTINATION: &str = "in-cluster";

/// What one entry point deploys to one destination.
#[derive(Debug)]
pub(crate) struct DeployedPart {
    /// The entry point, below the directory that the user named.
    pub(crate) path: PathBuf,
    pub(crate) is_file: bool,
    /// The cluster that Argo CD deploys it to; empty for its own.
    pub(crate) destination: String,
    pub(crate) content: Content,
}

impl DeployedPart {
    /// A part without a path, which therefore belongs to every cluster of its destination.
    pub(crate) fn for_every_cluster(content: Content) -> Self {
        Self {
            path: PathBuf::new(),
            is_file: true,
            destination: String::new(),
            content,
        }
    }

    /// The names that its cluster could have: the steps of its path, and its destination.
    pub(crate) fn possible_cluster_names(&self) -> Vec<String> {
        let mut names = steps(&self.place());
        names.push(match self.destination.as_str() {
            "" => OWN_DESTINATION.to_owned(),
            other => other.to_owned(),
        });
        names
    }

    /// Whether it is a file that is applied as it is.
    pub(super) const fn is_plain_file(&self) -> bool {
        self.is_file && !self.content.is_gitops
    }

    /// The path that can identify its cluster. For a plain file that is its directory, since two such files of one
    /// cluster may repeat an object.
    pub(super) fn place(&self) -> PathBuf {
        if self.is_plain_file() {
            self.path.parent().map(Path::to_path_buf).unwrap_or_default()
        } else if self.is_file {
            self.path.with_extension("")
        } else {
            self.path.clone()
        }
    }

    /// Whether it has a Gateway, Route or policy, or a release whose values have one. In a conversion, only Ingresses do.
    pub(crate) fn is_about_routing(&self) -> bool {
        if self.content.is_for_ingresses {
            return self.content.has_ingress();
        }
        let has_routes = |release: &Release| release.values.to_string().contains("parentRefs");
        self.content.documents.iter().any(Document::is_of_gateway) || self.content.releases.iter().any(has_routes)
    }
}

/// The steps of `path`.
pub(super) fn steps(path: &Path) -> Vec<String> {
    path.iter().map(|step| step.to_string_lossy().into_owned()).collect()
}
