//! A kustomization as the tree has it, and the files that it names.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use gateway_findings::report::Severity;
use gateway_plugin_input::input::SourceFile;
use gateway_resources::decode;
use serde_json::{Map, Value};

use super::job::KustomizeJob;
use crate::budget::{RenderBudget, VALUE_BYTES};
use crate::document::{Document, parse_within};
use crate::files::{Files, Unreadable, normalized};

/// The kustomization that a copy is made of.
pub(crate) struct Original<'o> {
    pub(super) files: &'o Files,
    /// The directory that its references start at.
    pub(super) directory: &'o Path,
    /// Its fields, with those that Flux or Argo CD add.
    pub(super) fields: &'o Value,
    /// Its document; `None` if the directory has no kustomization file.
    pub(super) document: Option<&'o Document>,
}

/// One entry of `generators` or `transformers`.
pub(super) struct PluginEntry<'r> {
    /// Its name in messages: the path of its file, or its first line.
    pub(super) name: &'r str,
    /// The configurations of its generators or transformers, as YAML.
    pub(super) text: String,
}

impl PluginEntry<'_> {
    /// Parses each configuration when it is asked for. An error is the reason to leave the entry out.
    pub(super) fn configurations(&self, budget: &RenderBudget) -> impl Iterator<Item = Result<Value, String>> {
        let documents = decode::documents(&self.text).into_iter();
        documents.map(move |document| parse_within(document.text, budget).ok_or_else(|| "it isn't YAML".to_owned()))
    }
}

/// Those of the fields `names` that `value` has.
pub(super) fn pick_fields(value: &Value, names: &[&str]) -> Map<String, Value> {
    let mut picked = Map::new();
    for &name in names {
        if let Some(field) = value.get(name) {
            picked.insert(name.to_owned(), field.clone());
        }
    }
    picked
}

impl Original<'_> {
    /// The path that `reference` names, if it is in the tree.
    pub(super) fn resolve(&self, reference: &str) -> Result<PathBuf, Unreadable> {
        self.files.resolve(self.directory, reference)
    }

    /// The file that `reference` names. If it can't be read, that is noted in `job`.
    pub(super) fn read_file(&self, reference: &str, job: &mut KustomizeJob) -> Option<Arc<SourceFile>> {
        let source = match self.resolve(reference).and_then(|path| self.files.read(&path)) {
            Ok(file) => Arc::clone(&file.source),
            Err(why) => {
                job.leave_out(reference, &why);
                job.note_gap(reference);
                return None;
            }
        };
        job.content.used.extend(source.path.clone());
        if let Some(path) = &source.path {
            self.note_if_above(path, reference, job);
        }

        // Each reference makes a copy.
        let budget = &self.files.budget;
        budget.spend_bytes(VALUE_BYTES + source.text.len());
        if budget.is_spent() { None } else { Some(source) }
    }

    /// Whether every checkout lacks the missing `reference`: it is no URL, has no variable, isn't ignored by Git, and
    /// isn't in a submodule, which is an empty directory.
    pub(super) fn is_missing_everywhere(&self, reference: &str) -> bool {
        let path = normalized(&self.directory.join(reference));
        let parent = path.ancestors().find(|ancestor| ancestor.is_dir());
        let entries = parent.and_then(|parent| parent.read_dir().ok());
        !reference.contains([':', '$', '{'])
            && !path.is_symlink()
            && entries.is_some_and(|mut entries| entries.next().is_some())
            && !self.files.is_left_out(&path)
            && !self.files.is_left_out(&path.join("kustomization.yaml"))
    }

    /// Notes the file at `path` if kustomize refuses it by default, because it isn't below the kustomization.
    pub(super) fn note_if_above(&self, path: &Path, reference: &str, job: &mut KustomizeJob) {
        if self.document.is_some()
            && job.file_above.is_none()
            && let Ok(target) = path.canonicalize()
            && self
                .directory
                .canonicalize()
                .is_ok_and(|directory| !target.starts_with(directory))
        {
            let cause = format!(
                "{reference} isn't below the kustomization, so kustomize needs --load-restrictor LoadRestrictionsNone"
            );
            job.file_above = job.finding(Severity::Warning, cause, reference).map(Arc::new);
        }
    }

    /// Reads an entry of `generators` or `transformers`. `reference` is a path, or the YAML itself.
    pub(super) fn read_plugin_entry<'r>(&self, reference: &'r str, job: &mut KustomizeJob) -> Option<PluginEntry<'r>> {
        let is_inline = reference.contains('\n');
        let text = if is_inline {
            reference.to_owned()
        } else {
            self.read_file(reference, job)?.text.clone()
        };
        Some(PluginEntry {
            name: reference.lines().next().unwrap_or_default(),
            text,
        })
    }
}
