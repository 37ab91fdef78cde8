//! The copy of one kustomization: what it leaves out, and how kustomize is run on it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use gateway_shared::reports::findings::BUILD_FAILS;
use gateway_shared::reports::report::{Finding, ReportedObject, Severity};
use gateway_shared::reports::words::list;
use gateway_shared::resources::decode;
use serde_json::Value;

use crate::input::SourceFile;
use crate::tree::budget::{RenderBudget, VALUE_BYTES};
use crate::tree::content::Content;
use crate::tree::document::parse_within;
use crate::tree::files::Unreadable;
use crate::tree::render::allowed::Reference;
use crate::tree::render::sandbox::NetworkAccess;
use crate::tree::render::tool::{self, ToolError};

/// The annotation with the index of an object's source. Any other value marks an object with unknown contents.
pub(super) const ORIGIN: &str = "kubectl-gateway.io/origin";

/// A kustomization in the temporary directory.
#[derive(Clone, Default)]
pub(crate) struct KustomizeJob {
    pub(super) directory: PathBuf,
    /// The file that a failure is reported at.
    pub(super) file: Option<Arc<SourceFile>>,
    /// The objects of its sources are in `unchecked`, and files that only the decoder can report on in `documents`.
    pub(super) content: Content,
    /// Its patches, the outermost first.
    pub(super) patches: Vec<Arc<SourceFile>>,
    /// Whether objects were left out, so that a failure may not be the kustomization's.
    pub(super) is_partial: bool,
    /// The files and directories that it names, and that don't exist.
    pub(super) missing: Vec<String>,
    /// The names of the ConfigMaps and Secrets that it generates.
    pub(super) generated: BTreeSet<String>,
    /// The network is allowed only if it has a remote base to download.
    pub(super) network: NetworkAccess,
    /// Why kustomize isn't run: it, or one of its bases, has a field that isn't allowed.
    pub(super) refusal: Option<String>,
}

/// Runs `kubectl kustomize`, or `kustomize build` where there is no kubectl.
pub(crate) fn build(directory: &Path, network: NetworkAccess, budget: &RenderBudget) -> Result<String, ToolError> {
    let run = |program, verb| tool::render(Command::new(program).arg(verb).arg(directory), network, budget);
    match run("kubectl", "kustomize") {
        Err(ToolError::NotInstalled) => run("kustomize", "build"),
        other => other,
    }
}

/// Whether `reference` is a URL that kustomize may download.
pub(crate) fn is_remote(reference: &str) -> bool {
    Reference::classify(reference) == Reference::Remote
}

impl KustomizeJob {
    /// Runs kustomize, and returns the objects that it prints.
    pub(crate) fn run(&self, budget: &RenderBudget) -> Result<Vec<Value>, ToolError> {
        if let Some(refusal) = &self.refusal {
            return Err(ToolError::Failed(refusal.clone()));
        }
        let output = build(&self.directory, self.network, budget)?;
        let documents = decode::documents(&output);
        budget.spend_objects(documents.len());
        Ok(documents
            .iter()
            .filter_map(|document| parse_within(document.text, budget))
            .collect())
    }

    /// Writes a file for this kustomization, and returns its name.
    pub(super) fn add_file(&self, bytes: impl AsRef<[u8]>) -> std::io::Result<String> {
        let name = format!("file-{}.yaml", self.directory.read_dir()?.count());
        std::fs::write(self.directory.join(&name), bytes)?;
        Ok(name)
    }

    /// Spends what one more reference to this base costs.
    pub(super) fn spend_as_base(&self, budget: &RenderBudget) {
        self.content.spend_copy(budget);
        // Kustomize builds a base again for each reference, also one without objects.
        budget.spend_objects(self.patches.len());
        budget.spend_bytes(self.generated.iter().map(|name| VALUE_BYTES + name.len()).sum());
    }

    /// Takes over the objects, notes and restrictions of one of its bases.
    pub(super) fn include(&mut self, base: Self) {
        let Self {
            directory: _,
            file: _,
            content,
            patches,
            is_partial,
            missing: _,
            generated,
            network,
            refusal,
        } = base;
        self.content.extend(content);
        self.patches.extend(patches);
        self.is_partial |= is_partial;
        self.generated.extend(generated);
        if network == NetworkAccess::Allowed {
            self.network = NetworkAccess::Allowed;
        }
        if self.refusal.is_none() {
            self.refusal = refusal;
        }
    }

    /// Reports `cause` at the line of the kustomization that has `reference`.
    pub(super) fn report(&mut self, severity: Severity, cause: String, reference: &str) {
        let Some(file) = &self.file else { return };
        let index = file.text.lines().position(|line| line.contains(reference));
        let line = index.unwrap_or_default() + 1;
        let object = ReportedObject {
            kind: "File".to_owned(),
            namespace: String::new(),
            name: file.name.clone(),
            generation: None,
            origin: Some(format!("{}:{line}", file.name)),
        };
        self.content.findings.push(Finding {
            severity,
            ..BUILD_FAILS.found(object, cause).fix(BUILD_FAILS.fix)
        });
    }

    /// Reports all the files and directories that don't exist in one warning.
    pub(super) fn report_missing(&mut self) {
        let Some(first) = self.missing.first().cloned() else {
            return;
        };
        let verb = if self.missing.len() == 1 { "doesn't" } else { "don't" };
        let cause = format!("{} {verb} exist", list(&self.missing, "and"));
        self.report(Severity::Warning, cause, &first);
    }

    /// Notes that the copy lacks what `reference` names, because it can't be read.
    pub(super) fn leave_out(&mut self, reference: &str, why: &Unreadable) {
        self.is_partial = true;
        match why {
            Unreadable::Missing => self.missing.push(reference.to_owned()),
            Unreadable::Excluded => self.content.has_unread_parts = true,
            Unreadable::Outside => {
                self.content.leaves_tree = true;
                self.list_as_not_checked(reference, why);
            }
            Unreadable::Invalid(_) => {
                self.content.has_unread_parts = true;
                self.list_as_not_checked(reference, why);
            }
        }
    }

    /// Notes that the copy lacks what `reference` names, because it is invalid or isn't allowed.
    pub(super) fn reject(&mut self, reference: &str, why: impl Into<String>) {
        self.leave_out(reference, &Unreadable::Invalid(why.into()));
    }

    fn list_as_not_checked(&mut self, reference: &str, why: &Unreadable) {
        let what = match &self.file {
            Some(file) => format!("{reference} of {}", file.name),
            None => reference.to_owned(),
        };
        self.content.leave_unchecked(what, why);
    }
}
