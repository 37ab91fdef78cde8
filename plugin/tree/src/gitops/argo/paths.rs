//! Finds the paths that the sources and generators of Argo CD name.

use std::path::PathBuf;

use gateway_documents::pointer::string_at;
use globset::{GlobBuilder, GlobSet, GlobSetBuilder};
use serde_json::Value;

use super::template::is_unknown;
use crate::document::first_non_empty;
use crate::gitops::source::{Repository, Unfollowed};

/// The place in the tree of `path` in the repository of `source`.
pub(super) fn find(repository: &Repository<'_>, source: &Value, path: &str) -> Result<PathBuf, Unfollowed> {
    if is_unknown(path) {
        return Err(Unfollowed::Unknown(format!(
            "the path {path} has a parameter whose value is unknown"
        )));
    }
    let url = string_at(source, "/repoURL");
    if is_unknown(url) {
        let found = repository.files.resolve(&repository.base, path.trim_start_matches('/'));
        return found.map_err(|why| Unfollowed::Unknown(format!("{path} isn't read, because {why}")));
    }
    match repository.find(url, path) {
        Err(Unfollowed::Missing(path)) => Err(missing(source, path)),
        other => other,
    }
}

/// The result for a `path` of `source` that the tree lacks. Another branch or a tag may have it.
pub(super) fn missing(source: &Value, path: String) -> Unfollowed {
    match first_non_empty([string_at(source, "/targetRevision"), string_at(source, "/revision")]) {
        "" | "HEAD" | "main" | "master" => Unfollowed::Missing(path),
        revision => Unfollowed::Unknown(format!("{path} isn't in the tree, but may be in revision {revision}")),
    }
}

/// Why Argo CD may deploy other files than the tree has: `source` names a commit, a version or a range of versions.
pub(super) fn pinned_revision(source: &Value) -> Option<String> {
    const SHORTEST_COMMIT: usize = 7;
    let revision = string_at(source, "/targetRevision");
    let is_commit = revision.len() >= SHORTEST_COMMIT && revision.chars().all(|digit| digit.is_ascii_hexdigit());
    let is_version = revision
        .trim_start_matches('v')
        .starts_with(|first: char| first.is_ascii_digit() || "<>=^~*".contains(first));
    (is_commit || is_version).then(|| format!("Argo CD deploys revision {revision}, and not these files"))
}

/// For a values file `$NAME/PATH`: the one of `sources` with that `ref`, and the path.
pub(super) fn referenced_source<'v>(reference: &'v str, sources: &'v [Value]) -> Option<(&'v Value, &'v str)> {
    let (name, path) = reference.strip_prefix('$')?.split_once('/')?;
    let source = sources.iter().find(|source| string_at(source, "/ref") == name)?;
    Some((source, path))
}

/// Compiles `pattern`. `*` also matches `/`, unless the pattern `is_for_steps`.
pub(super) fn compile_pattern(pattern: &str, is_for_steps: bool) -> Result<GlobSet, Unfollowed> {
    const LONGEST_PATTERN: usize = 4096;
    if pattern.len() > LONGEST_PATTERN {
        return Err(Unfollowed::Unknown(format!(
            "a pattern is longer than the limit of {LONGEST_PATTERN} bytes"
        )));
    }
    let glob = GlobBuilder::new(pattern).literal_separator(is_for_steps).build()?;
    Ok(GlobSetBuilder::new().add(glob).build()?)
}

/// `apps` for `apps/*/base` or `apps/{{name}}`.
pub(super) fn literal_prefix(path: &str) -> String {
    let is_literal = |step: &&str| !step.contains(['*', '?', '[', '{']);
    let steps: Vec<&str> = path.split('/').take_while(is_literal).collect();
    steps.join("/")
}
