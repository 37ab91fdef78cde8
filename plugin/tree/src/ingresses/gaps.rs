//! What a conversion couldn't read, and which of the loader's notes matter for it.

use std::collections::{BTreeMap, BTreeSet};

use gateway_findings::catalogue::BUILD_FAILS;
use gateway_findings::words::list;

use crate::content::Content;
use crate::document::Document;

/// The files, objects and releases that weren't read as they are deployed.
#[derive(Default)]
pub struct InputGaps {
    by_reason: BTreeMap<String, BTreeSet<String>>,
    /// The variables without a value.
    variables: BTreeSet<String>,
    /// The objects that have one of `variables`.
    with_placeholders: BTreeSet<String>,
}

impl InputGaps {
    pub fn add(&mut self, what: impl Into<String>, why: impl Into<String>) {
        self.by_reason.entry(why.into()).or_default().insert(what.into());
    }

    /// Notes that the object `what` has a placeholder for `variable`.
    pub(super) fn add_variable(&mut self, what: String, variable: &str) {
        self.with_placeholders.insert(what);
        self.variables.insert(variable.to_owned());
    }

    /// One sentence for each reason. Unless it `lists_all`, the tail of a long list is only counted.
    pub fn sentences(&self, lists_all: bool) -> Vec<String> {
        let sentence = |subjects: &BTreeSet<String>, why: &str| {
            let subjects: Vec<&str> = subjects.iter().map(String::as_str).collect();
            if lists_all {
                format!("{}: {why}", subjects.join(", "))
            } else {
                format!("{}: {why}", list(subjects, "and"))
            }
        };

        let mut sentences = Vec::new();
        if !self.variables.is_empty() {
            let flags: Vec<String> = self
                .variables
                .iter()
                .map(|name| format!("--var {name}=VALUE"))
                .collect();
            let why = format!(
                "a placeholder stands for each variable without a value; pass {}",
                flags.join(" ")
            );
            sentences.push(sentence(&self.with_placeholders, &why));
        }
        for (why, subjects) in &self.by_reason {
            sentences.push(sentence(subjects, why));
        }
        sentences
    }

    /// Adds the sources that the loader couldn't follow or build for `content`.
    pub(super) fn add_notes_of(&mut self, content: &Content) {
        for (why, what) in &content.not_checked {
            self.add(what, why);
        }
        for finding in &content.findings {
            if finding.code == BUILD_FAILS.code() {
                self.add(finding.object.to_string(), &finding.cause);
            }
        }
        for source in &content.remote {
            if !has_only_crds(source) {
                let why = "not in this tree; pass --download for a remote base, or add a clone with -f";
                self.add(source, why);
            }
        }
    }
}

/// Whether the URL or path of the remote `source` says that it has only CRDs.
fn has_only_crds(source: &str) -> bool {
    let source = source.to_lowercase();
    let mut words = source.split(|character: char| !character.is_ascii_alphanumeric());
    words.any(|word| word == "crd" || word == "crds") || source.contains("kubernetes-sigs/gateway-api")
}

/// Whether `text` has one of the usual names of the controller.
pub(super) fn names_controller(text: &str) -> bool {
    let names = ["ingress-nginx", "nginx-ingress", "nginx-configuration"];
    names.iter().any(|name| text.contains(name))
}

/// Whether `document` is, or may deploy, an Ingress or an object of the controller.
pub(super) fn may_matter(document: &Document) -> bool {
    let text = document.source_text();
    let is_object = document.kind != "CustomResourceDefinition";
    document.has_ingress()
        || document.kind == "IngressClass"
        || document.is_of_gitops()
        || names_controller(document.name())
        || (is_object && names_controller(text))
}

/// Removes the notes on what wasn't built from the `content` of an entry point that is known to have nothing to convert.
pub(super) fn drop_irrelevant_notes(content: &mut Content) {
    let is_known = !content.is_gitops
        && !content.has_unknown_paths
        && !content.has_unread_parts
        && !content.leaves_tree
        && content.releases.is_empty();
    let has_objects = !content.documents.is_empty() || !content.unchecked.is_empty();
    if is_known && has_objects && !content.documents.iter().chain(&content.unchecked).any(may_matter) {
        content.not_checked.clear();
        content.findings.clear();
    }
}
