//! Finds the directory that a Kustomization or HelmRelease reads, and what its source leaves out or changes.

use std::path::{Path, PathBuf};

use serde_json::Value;

use super::fields::{SOURCE_FIELDS, unused_field_reasons};
use crate::document::{Document, first_non_empty};
use crate::gitops::flux_sources::artifacts::SourcePath;
use crate::gitops::source::{Repository, Unfollowed};

/// A directory of a Flux source that is this repository.
pub(super) struct Place {
    pub(super) directory: PathBuf,
    /// The top of the source.
    pub(super) base: PathBuf,
    /// Whether the source has the files as they are committed. A pipeline may change those of an OCI artifact.
    pub(super) is_git: bool,
    /// The source's `spec.ignore`.
    ignore_rules: String,
    /// Why Flux may see other files.
    pub(super) partial: Vec<String>,
}

impl Place {
    /// The place of `path` in the source that `reference` of `referrer` names.
    pub(super) fn find(
        reference: &Value,
        path: &str,
        referrer: &Document,
        repository: &Repository<'_>,
    ) -> Result<Self, Unfollowed> {
        let mut first_failure = None;
        for candidate in repository.flux.places(reference, path, referrer) {
            let source = candidate.source();
            let base = repository.base_of_path(&source, &candidate.path, referrer);
            match repository.find_below(base, &source, &candidate.path) {
                Ok(directory) => return Ok(Self::new(directory, base, candidate, referrer, repository)),
                Err(why) => first_failure = first_failure.or(Some(why)),
            }
        }
        Err(first_failure.unwrap_or_else(|| Unfollowed::Missing(path.to_owned())))
    }

    fn new(
        directory: PathBuf,
        base: &Path,
        found: SourcePath,
        referrer: &Document,
        repository: &Repository<'_>,
    ) -> Self {
        let source = found.source();
        let mut place = Self {
            directory,
            base: base.to_path_buf(),
            is_git: found.kind == "GitRepository",
            ignore_rules: String::new(),
            partial: found.partial.into_iter().chain(repository.doubt(&source)).collect(),
        };
        let Some(definition) = repository.flux.definitions_of(&source, referrer).pop() else {
            return place;
        };

        definition.string_at("/spec/ignore").clone_into(&mut place.ignore_rules);
        place.partial.extend(unused_field_reasons(definition, SOURCE_FIELDS));
        let pinned = first_non_empty([
            definition.string_at("/spec/ref/commit"),
            definition
                .string_at("/spec/ref/name")
                .strip_prefix("refs/tags/")
                .unwrap_or_default(),
            definition.string_at("/spec/ref/semver"),
            definition.string_at("/spec/ref/tag"),
        ]);
        if place.is_git && !pinned.is_empty() {
            place.partial.push(format!("{source} reads the revision {pinned}"));
        }
        place
    }

    /// Whether the source lacks the file `path`.
    pub(super) fn is_ignored(&self, path: &Path, repository: &Repository<'_>) -> bool {
        let ignores = &repository.flux.ignores;
        ignores.is_ignored(repository.files, &self.base, &self.ignore_rules, path)
    }
}
