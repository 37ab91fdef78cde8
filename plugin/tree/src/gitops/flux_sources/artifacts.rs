//! Follows the `copy` rules of an ArtifactGenerator back to the source that a path is copied from.

use std::path::{Path, PathBuf};

use gateway_documents::pointer::{items_at, string_at};
use serde_json::Value;

use crate::document::{Document, unused_fields};
use crate::files::normalized;

/// The fields of an artifact that are used, and those that don't change its files.
const ARTIFACT_FIELDS: [&str; 6] = [
    "name",
    "revision",
    "originRevision",
    "copy[].from",
    "copy[].to",
    "copy[].optional",
];

/// A path in a source of Flux.
pub(crate) struct SourcePath {
    pub(crate) kind: String,
    pub(crate) name: String,
    pub(crate) path: String,
    /// Why Flux may see other files there.
    pub(crate) partial: Option<String>,
}

impl SourcePath {
    /// The `path` in the source that `reference` names.
    pub(crate) fn new(reference: &Value, path: &str) -> Self {
        Self {
            kind: string_at(reference, "/kind").to_owned(),
            name: string_at(reference, "/name").to_owned(),
            path: path.to_owned(),
            partial: None,
        }
    }

    /// `GitRepository flux-system`.
    pub(crate) fn source(&self) -> String {
        format!("{} {}", self.kind, self.name)
    }
}

/// A rule that copies a whole directory.
struct DirectoryCopy<'r> {
    alias: &'r str,
    from: PathBuf,
    to: PathBuf,
}

impl<'r> DirectoryCopy<'r> {
    /// `None` for a rule with another pattern than `DIRECTORY/**`. `path` is what is read from the artifact.
    fn parse(rule: &'r Value, path: &Path) -> Option<Self> {
        let (alias, pattern) = string_at(rule, "/from").strip_prefix('@')?.split_once('/')?;
        let directory = pattern.strip_suffix("**").unwrap_or(pattern);
        if directory.contains(['*', '?', '[']) {
            return None;
        }
        let from = relative(directory);
        let mut to = relative(string_at(rule, "/to").strip_prefix("@artifact/")?);
        // Without `**`, the directory itself is copied into `to`. Reading `to` then finds the same objects.
        if directory == pattern && to != path {
            to.extend(from.file_name());
        }
        Some(Self { alias, from, to })
    }

    /// The source, and its directory that is the top of the artifact; `None` if the rule renames a directory.
    fn origin(&self) -> Option<(&str, &Path)> {
        let top = self.from.ancestors().nth(self.to.components().count())?;
        self.from.ends_with(&self.to).then_some((self.alias, top))
    }
}

fn relative(path: &str) -> PathBuf {
    normalized(Path::new(path.trim_start_matches('/')))
}

/// The places that `path` of the artifact `name` of `generator` may be copied from, the last rule first.
pub(super) fn copied_from(generator: &Document, name: &str, path: &str) -> Vec<SourcePath> {
    let mut artifacts = items_at(generator.value(), "/spec/artifacts").iter();
    let Some(artifact) = artifacts.find(|artifact| string_at(artifact, "/name") == name) else {
        return Vec::new();
    };
    let path = relative(path);
    let rules = items_at(artifact, "/copy");
    let copies: Vec<DirectoryCopy<'_>> = rules
        .iter()
        .filter_map(|rule| DirectoryCopy::parse(rule, &path))
        .collect();

    // The source can stand for the artifact only if all directories keep their places relative to each other.
    let first_origin = copies.first().and_then(DirectoryCopy::origin);
    let keeps_layout = copies.len() == 1
        || copies
            .iter()
            .all(|copy| copy.origin().is_some() && copy.origin() == first_origin);
    let is_exact = keeps_layout && copies.len() == rules.len() && unused_fields(artifact, &ARTIFACT_FIELDS).is_empty();

    let mut places = Vec::new();
    for copy in copies.iter().rev() {
        let mut sources = items_at(generator.value(), "/spec/sources").iter();
        if let Ok(below) = path.strip_prefix(&copy.to)
            && let Some(source) = sources.find(|source| string_at(source, "/alias") == copy.alias)
        {
            let mut place = SourcePath::new(source, &normalized(&copy.from.join(below)).to_string_lossy());
            if !is_exact {
                place.partial = Some(format!("{} combines or filters its files", generator.reported()));
            }
            places.push(place);
        }
    }
    places
}
