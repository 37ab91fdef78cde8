//! Checks whether kustomize may get a directory of the tree itself. It may if a copy would leave nothing out.

use std::path::{Path, PathBuf};

use gateway_findings::report::Severity;
use serde_json::Value;

use super::job::KustomizeJob;
use super::original::Original;
use super::stage::{Purpose, Stage};
use crate::document::Document;
use crate::files::{Files, Unreadable};
use crate::render::allowed::{self, Reference};
use crate::render::ambiguous::first_ambiguity;

/// Why kustomize may not get a directory of the tree itself.
pub(crate) enum Violation {
    NoKustomization,
    /// It needs a download from this URL.
    Remote(String),
    /// It leaves the tree, or has a part that isn't allowed.
    NotAllowed(String),
}

/// Checks the kustomization in the named directory of `files`, with a copy in the temporary directory `root`. Runs no tool.
pub(crate) fn check_original(files: &Files, root: &Path, may_download: bool) -> Result<(), Violation> {
    if files.kustomization_in(&files.directory).is_none() {
        return Err(Violation::NoKustomization);
    }
    let mut stage = Stage::new(files, &CheckOriginal, root, may_download);
    let KustomizeJob { content, refusal, .. } = stage.prepare(&files.directory, &[], &Value::Null);

    if let Some((why, what)) = content.not_checked.first() {
        return Err(Violation::NotAllowed(format!("{what}: {why}")));
    }
    if let Some(why) = refusal {
        return Err(Violation::NotAllowed(why));
    }
    // Every other unread part is listed as not checked.
    if content.has_unread_parts {
        return Err(Violation::NotAllowed("validators aren't run".to_owned()));
    }
    let mut findings = content.findings.iter();
    if let Some(error) = findings.find(|finding| finding.severity == Severity::Error) {
        return Err(Violation::NotAllowed(format!("{}: {}", error.object.name, error.cause)));
    }
    match content.remote.first() {
        Some(url) => Err(Violation::Remote(url.clone())),
        None => Ok(()),
    }
}

/// The copies are written only to find what kustomize would read for their originals.
struct CheckOriginal;

impl Purpose for CheckOriginal {
    fn note_unreadable(&self, name: &str, why: &Unreadable, job: &mut KustomizeJob) {
        job.leave_out(name, why);
    }

    fn note_ambiguity(&self, name: &str, what: &str, job: &mut KustomizeJob) {
        let why = format!("it has {what}, which kustomize may read differently");
        job.content.leave_unchecked(name, why);
    }

    fn classify(&self, original: &Original<'_>, reference: &str) -> Reference {
        match Reference::classify(reference) {
            // Kustomize reads a local path for a URL that it can't parse.
            Reference::Remote if original.directory.join(reference).exists() => Reference::Path,
            other => other,
        }
    }

    /// In the original, the references of a linked directory start at the link's target.
    fn base_directory(&self, path: PathBuf) -> PathBuf {
        // The path has just been resolved, so it has a target.
        path.canonicalize().unwrap_or(path)
    }

    fn generate(
        &self,
        _stage: &mut Stage<'_>,
        original: &Original<'_>,
        reference: &str,
        job: &mut KustomizeJob,
    ) -> Vec<Document> {
        self.check_built_in(original, reference, job);
        Vec::new()
    }

    /// Kustomize itself refuses charts.
    fn render_charts(&self, _original: &Original<'_>, _job: &mut KustomizeJob) -> Vec<Document> {
        Vec::new()
    }

    fn note_data_file_outside(&self, reference: &str, job: &mut KustomizeJob) {
        job.leave_out(reference, &Unreadable::Outside);
    }

    fn transformer(&self, original: &Original<'_>, reference: &str, job: &mut KustomizeJob) -> Option<String> {
        self.check_built_in(original, reference, job);
        None
    }
}

impl CheckOriginal {
    /// Checks that the generators or transformers in `reference` are built in, and name only files of the tree.
    fn check_built_in(&self, original: &Original<'_>, reference: &str, job: &mut KustomizeJob) {
        let Some(entry) = original.read_plugin_entry(reference, job) else {
            return;
        };
        if let Some(what) = first_ambiguity(&entry.text) {
            job.content.has_unread_parts = true;
            self.note_ambiguity(entry.name, what, job);
        }

        for configuration in entry.configurations(&original.files.budget) {
            let paths = match configuration.and_then(|written| allowed::files_of_built_in(&written)) {
                Ok(paths) => paths,
                Err(why) => {
                    job.reject(entry.name, why);
                    return;
                }
            };
            for path in paths {
                if let Err(why) = original.resolve(&path) {
                    job.reject(entry.name, format!("it names {path}: {why}"));
                }
            }
        }
    }
}
