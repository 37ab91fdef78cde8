//! The copy of one kustomization: what it leaves out, and how kustomize is run on it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use gateway_findings::catalogue::BUILD_FAILS;
use gateway_findings::report::{Finding, ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_plugin_input::input::SourceFile;
use gateway_resources::decode;
use serde_json::Value;

use crate::budget::{RenderBudget, VALUE_BYTES};
use crate::content::Content;
use crate::document::parse_within;
use crate::files::Unreadable;
use crate::render::allowed::Reference;
use crate::render::tool::{NetworkAccess, Renderer, ToolError};

/// The annotation of a generated object that lacks some of its files.
pub(super) const UNKNOWN_CONTENTS: &str = "kubectl-gateway.io/unknown-contents";

/// A mistake in a kustomization that its copy doesn't have.
pub(super) struct Mistake {
    /// Its cause is completed with the message of kustomize, if there is a `sample`.
    pub(super) finding: Finding,
    /// A kustomization with only the mistake, if kustomize has to confirm it.
    pub(super) sample: Option<Value>,
}

/// A kustomization in the temporary directory.
#[derive(Clone, Default)]
pub(crate) struct KustomizeJob {
    pub(super) directory: PathBuf,
    /// Its number among the copies.
    pub(super) number: usize,
    /// Why its own objects, and those of its bases, may differ from the original's.
    pub(super) gap: Option<Arc<str>>,
    /// The numbers of it and of its bases, each with the gap that affects the objects of that kustomization.
    pub(super) members: BTreeMap<usize, Option<Arc<str>>>,
    /// The first mistake of each member that has one.
    pub(super) mistakes: BTreeMap<usize, Arc<Mistake>>,
    /// The warning about a file that kustomize reads only without its load restrictor.
    pub(super) file_above: Option<Arc<Finding>>,
    /// Whether it names a path that isn't built, and that has, or is named after, Gateways or Routes.
    pub(super) names_unbuilt_routing: bool,
    /// The reference that each file from [`Self::add_file`] is a copy of, by the file's name.
    pub(super) added_files: BTreeMap<String, Arc<str>>,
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
    /// The finding about `missing` for each member. It is an error if a deployment lacks one of them too.
    pub(super) missing_findings: BTreeMap<usize, Arc<Finding>>,
    /// Whether the user has named its directory.
    pub(super) is_named: bool,
    /// The names of the ConfigMaps and Secrets that it generates.
    pub(super) generated: BTreeSet<String>,
    /// The network is allowed only if it has a remote base to download.
    pub(super) network: NetworkAccess,
    /// Why kustomize isn't run: it, or one of its bases, has a field that isn't allowed.
    pub(super) refusal: Option<String>,
}

/// Runs `kubectl kustomize`, or `kustomize build` where there is no kubectl.
pub(crate) fn build(
    directory: &Path,
    network: NetworkAccess,
    renderer: Renderer,
    budget: &RenderBudget,
) -> Result<String, ToolError> {
    let run = |program, verb| renderer(Command::new(program).arg(verb).arg(directory), network, budget);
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
    pub(crate) fn run(&self, renderer: Renderer, budget: &RenderBudget) -> Result<Vec<Value>, ToolError> {
        if let Some(refusal) = &self.refusal {
            return Err(ToolError::Failed(refusal.clone()));
        }
        let output = build(&self.directory, self.network, renderer, budget)?;
        let documents = decode::documents(&output);
        budget.spend_objects(documents.len());
        // CRDs are large, and only their patches need them.
        let is_crd = |text: &str| text.lines().any(|line| line == "kind: CustomResourceDefinition");
        Ok(documents
            .iter()
            .filter(|document| !is_crd(document.text))
            .filter_map(|document| parse_within(document.text, budget))
            .collect())
    }

    /// Writes the copy of the file `reference` for this kustomization, and returns its name.
    pub(super) fn add_file(&mut self, reference: &str, bytes: impl AsRef<[u8]>) -> std::io::Result<String> {
        let name = format!("file-{}-{}.yaml", self.number, self.added_files.len());
        std::fs::write(self.directory.join(&name), bytes)?;
        self.added_files.insert(name.clone(), reference.into());
        Ok(name)
    }

    /// Spends what one more reference to this base costs.
    pub(super) fn spend_as_base(&self, budget: &RenderBudget) {
        self.content.spend_copy(budget);
        // Kustomize builds a base again for each reference, also one without objects.
        budget.spend_objects(self.patches.len());
        budget.spend_bytes(VALUE_BYTES * (self.members.len() + self.added_files.len()));
        budget.spend_bytes(self.generated.iter().map(|name| VALUE_BYTES + name.len()).sum());
    }

    /// Takes over the objects, notes and restrictions of one of its bases.
    pub(super) fn include(&mut self, base: Self) {
        let Self {
            directory: _,
            number: _,
            gap: _,
            members,
            mistakes,
            file_above,
            names_unbuilt_routing,
            added_files,
            file: _,
            content,
            patches,
            is_partial,
            missing: _,
            missing_findings,
            is_named: _,
            generated,
            network,
            refusal,
        } = base;
        self.content.extend(content);
        for (number, gap) in members {
            let known = self.members.entry(number).or_default();
            *known = known.take().or(gap);
        }
        self.mistakes.extend(mistakes);
        self.missing_findings.extend(missing_findings);
        self.file_above = self.file_above.take().or(file_above);
        self.names_unbuilt_routing |= names_unbuilt_routing;
        self.added_files.extend(added_files);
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
        let finding = self.finding(severity, cause, reference);
        self.content.findings.extend(finding);
    }

    /// Notes a mistake that the copy doesn't have, at the line that has `reference`.
    pub(super) fn note_mistake(&mut self, cause: String, reference: &str, sample: Option<Value>) {
        if let Some(finding) = self.finding(Severity::Error, cause, reference) {
            let mistake = Arc::new(Mistake { finding, sample });
            self.mistakes.entry(self.number).or_insert(mistake);
        }
    }

    /// Notes that its objects may differ from the original's, because the copy lacks `what`.
    pub(super) fn note_gap(&mut self, what: &str) {
        if self.gap.is_none() {
            self.gap = Some(format!("kustomize didn't get {}", self.describe(what)).into());
        }
    }

    /// Extends its own gap to its bases, once all of them are included.
    pub(super) fn spread_gap(&mut self) {
        self.members.insert(self.number, None);
        for gap in self.members.values_mut().filter(|gap| gap.is_none()) {
            gap.clone_from(&self.gap);
        }
    }

    /// The finding with `cause` at the line of the kustomization that has `reference`; `None` if it has no file.
    pub(super) fn finding(&self, severity: Severity, cause: String, reference: &str) -> Option<Finding> {
        let file = self.file.as_ref()?;
        let index = file.text.lines().position(|line| line.contains(reference));
        let line = index.unwrap_or_default() + 1;
        let object = ReportedObject {
            kind: "File".to_owned(),
            namespace: String::new(),
            name: file.name.clone(),
            generation: None,
            origin: Some(format!("{}:{line}", file.name)),
        };
        Some(Finding {
            severity,
            ..BUILD_FAILS.finding(object, cause).fix(BUILD_FAILS.fix)
        })
    }

    /// Notes one finding for all the files and directories that don't exist.
    pub(super) fn report_missing(&mut self, severity: Severity) {
        let Some(first) = self.missing.first().cloned() else {
            return;
        };
        let verb = if self.missing.len() == 1 { "doesn't" } else { "don't" };
        let cause = format!("{} {verb} exist", list(&self.missing, "and"));
        if let Some(finding) = self.finding(severity, cause, &first) {
            self.missing_findings.insert(self.number, Arc::new(finding));
        }
    }

    /// Notes that the copy lacks what `reference` names, because it can't be read.
    pub(super) fn leave_out(&mut self, reference: &str, why: &Unreadable) {
        self.is_partial = true;
        // A resource that is excluded or doesn't exist changes no other object.
        if !matches!(why, Unreadable::Excluded | Unreadable::Missing) {
            self.note_gap(reference);
        }
        match why {
            Unreadable::Missing => {
                let name = reference.to_lowercase();
                self.names_unbuilt_routing |= name.contains("route") || name.contains("gateway");
                self.missing.push(reference.to_owned());
            }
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

    /// `reference` with the name of the kustomization that has it.
    fn describe(&self, reference: &str) -> String {
        match &self.file {
            Some(file) => format!("{reference} of {}", file.name),
            None => reference.to_owned(),
        }
    }

    fn list_as_not_checked(&mut self, reference: &str, why: &Unreadable) {
        let what = self.describe(reference);
        self.content.leave_unchecked(what, why);
    }
}
