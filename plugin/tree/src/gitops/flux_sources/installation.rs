//! Which version of Flux a repository installs, and what in it may change a Kustomization before Flux reads that.

use gateway_documents::pointer::string_at;
use serde_json::Value;

use super::nearest::shared_steps;
use crate::document::{Document, field_or_null};

/// The first minor version of Flux 2, and of kustomize-controller 1, in which an undefined variable is an error.
const FIRST_STRICT_MINOR: u32 = 9;

/// Where a FluxInstance, the HelmRelease of its chart, and a values file for that chart have its settings.
const INSTANCE_POINTERS: [&str; 3] = ["/spec", "/spec/values/instance", "/instance"];

/// Texts that a document has if it says something about the installation.
pub(super) const KEYWORDS: [&str; 5] = ["flux", "postBuild", "targetNamespace", "instance:", "StrictPostBuild"];

/// What Flux does with an undefined variable, from the mildest to the strictest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum UndefinedVariablePolicy {
    /// It uses an empty text.
    Lenient,
    /// The files pin a version, but don't show which. It may be an older one.
    Unknown,
    /// The files pin no version. A current one fails.
    Unstated,
    Strict,
}

/// What the files say about the installation of Flux.
#[derive(Default)]
pub(crate) struct FluxInstallation {
    /// The documents that pin a version.
    versions: Vec<(Document, UndefinedVariablePolicy)>,
    /// Whether a feature gate turns strict substitution off.
    is_strictness_disabled: bool,
    /// Whether a patch may add variables or a namespace to a Kustomization.
    pub(crate) has_kustomization_patches: bool,
    /// Whether an admission webhook or policy may do that.
    pub(crate) has_admission_changes: bool,
    /// Whether a patch may add ignore rules to a source.
    pub(crate) has_source_patches: bool,
}

/// The settings of the FluxInstance that `document` is or configures.
pub(super) fn instance_settings(document: &Document) -> Option<&Value> {
    if document.kind != "FluxInstance" && !document.source_text().contains("instance:") {
        return None;
    }
    if !matches!(document.kind.as_str(), "FluxInstance" | "HelmRelease" | "") {
        return None;
    }
    let mut candidates = INSTANCE_POINTERS
        .iter()
        .filter_map(|pointer| document.value().pointer(pointer));
    candidates.find(|settings| settings.get("sync").is_some() || settings.get("distribution").is_some())
}

/// The strictness of `version`, such as `v2.8.1` or `2.8.x`; `None` if it leaves the minor version open.
fn strictness_of(version: &str) -> Option<UndefinedVariablePolicy> {
    let mut numbers = version.trim_start_matches(['v', '~', '=']).split('.');
    let major: u32 = numbers.next()?.parse().ok()?;
    let minor: u32 = numbers.next()?.parse().ok()?;
    let is_strict = major > 0 && minor >= FIRST_STRICT_MINOR;
    Some(if is_strict {
        UndefinedVariablePolicy::Strict
    } else {
        UndefinedVariablePolicy::Lenient
    })
}

/// The strictness of the version that `document` installs.
fn pinned_strictness(document: &Document) -> Option<UndefinedVariablePolicy> {
    let text = document.source_text();
    if let Some(settings) = instance_settings(document) {
        return strictness_of(string_at(settings, "/distribution/version"));
    }
    if document.kind == "HelmRelease" && text.contains("chart: flux2") {
        // The versions of this chart don't follow those of Flux.
        return Some(UndefinedVariablePolicy::Unknown);
    }
    if document.kind == "OCIRepository" && text.contains("/flux-manifests") {
        return strictness_of(document.string_at("/spec/ref/tag"));
    }
    if let Some((_, version)) = text.split_once("/kustomize-controller:") {
        return strictness_of(version);
    }
    let mut markers = [
        "# Flux Version: ",
        "fluxcd/flux2/releases/download/",
        "flux2/manifests/install?ref=",
    ]
    .into_iter();
    let (_, version) = markers.find_map(|marker| text.split_once(marker))?;
    strictness_of(version)
}

/// Whether `document` may be or have a patch that adds variables or a namespace to a Kustomization.
fn may_patch_kustomizations(document: &Document) -> bool {
    let mentions_settings = |text: &str| text.contains("postBuild") || text.contains("targetNamespace");
    let text = document.source_text();
    if !mentions_settings(text) {
        return false;
    }
    if document.kind == "HelmRelease" {
        return text.contains("postBuild");
    }
    if !document.is("kustomize.toolkit.fluxcd.io", "Kustomization") {
        return true;
    }
    let spec = field_or_null(document.value(), "spec");
    spec.get("sourceRef").is_none() || mentions_settings(&field_or_null(spec, "patches").to_string())
}

impl FluxInstallation {
    /// Adds what `document` says.
    pub(super) fn read(&mut self, document: &Document) {
        let text = document.source_text();
        if let Some(strictness) = pinned_strictness(document) {
            self.versions.push((document.clone(), strictness));
        }
        self.is_strictness_disabled |= text.contains("StrictPostBuildSubstitutions=false");
        self.has_kustomization_patches |= may_patch_kustomizations(document);

        let is_admission_policy = document.group().contains("kyverno") || document.kind.starts_with("Mutating");
        self.has_admission_changes |= text.contains("kustomize-mutating-webhook")
            || (is_admission_policy && text.contains("kustomize.toolkit.fluxcd.io"));

        let sets_ignore = text.contains("/spec/ignore") || (text.contains("GitRepository") && text.contains("ignore:"));
        self.has_source_patches |= sets_ignore && text.contains("patch");
    }

    /// What the Flux that reads `kustomization` does with an undefined variable. The nearest pinned version decides.
    pub(crate) fn strictness(&self, kustomization: &Document) -> UndefinedVariablePolicy {
        // The beta versions of the API were removed before substitution became strict.
        if self.is_strictness_disabled || kustomization.api_version.contains("beta") {
            return UndefinedVariablePolicy::Lenient;
        }
        let by_distance = |(document, strictness): &(Document, UndefinedVariablePolicy)| {
            (std::cmp::Reverse(shared_steps(document, kustomization)), *strictness)
        };
        let nearest = self.versions.iter().map(by_distance).min();
        nearest.map_or(UndefinedVariablePolicy::Unstated, |(_, strictness)| strictness)
    }
}
