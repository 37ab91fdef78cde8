//! Checks the finished manifests against the cluster's CRDs and the agent's configuration.

use std::collections::BTreeSet;

use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_documents::pointer::{items_at, string_at};
use serde_json::Value;

use crate::input::Input;
use crate::manifests::objects::Manifest;
use crate::options::Options;
use crate::summary::{AGENT_CONFIGURATION, CRDS, Summary, UNREAD_INPUT};

/// Notes what `manifests` need and don't have. Returns the subjects whose decisions no review can settle.
pub(crate) fn note(
    manifests: &[Manifest],
    input: &Input,
    options: &Options,
    summary: &mut Summary,
) -> Vec<&'static str> {
    note_crds(manifests, input, summary);
    note_backends(manifests, input, summary);
    if let Some((file, _)) = &input.agent {
        note_watched_namespaces(manifests, file, input, summary);
    }

    let mut required = vec![CRDS, AGENT_CONFIGURATION, UNREAD_INPUT];
    if !options.is_lua_enabled
        && manifests
            .iter()
            .any(|manifest| has_kind(manifest, "EnvoyExtensionPolicy"))
    {
        required.extend(["auth-url", "global-auth-url"]);
    }
    required
}

fn has_kind(manifest: &Manifest, kind: &str) -> bool {
    string_at(&manifest.object, "/kind") == kind
}

fn note_crds(manifests: &[Manifest], input: &Input, summary: &mut Summary) {
    for refusal in input.crds.refusals(manifests.iter().map(|manifest| &manifest.object)) {
        let advice = "the cluster's CRDs don't accept the manifests; apply none of them until it has CRDs that do";
        summary.input.not_converted(CRDS, advice);
        summary.input.not_converted(CRDS, &refusal);
    }
    if input.crds.is_assumed() && manifests.iter().any(needs_gateway_api_1_5) {
        let prerequisite =
            "The manifests need the CRDs of Gateway API 1.5 or newer. For older ones, pass --gateway-api-version";
        summary.prerequisites.push(prerequisite.to_owned());
    }
}

fn needs_gateway_api_1_5(manifest: &Manifest) -> bool {
    for rule in items_at(&manifest.object, "/spec/rules") {
        for filter in items_at(rule, "/filters") {
            if let Some(303..) = filter.pointer("/requestRedirect/statusCode").and_then(Value::as_u64) {
                return true;
            }
        }
    }
    has_kind(manifest, "ListenerSet") || has_kind(manifest, "TLSRoute")
}

fn note_backends(manifests: &[Manifest], input: &Input, summary: &mut Summary) {
    let why = match &input.agent {
        Some((_, settings)) if settings.backend_enabled => return,
        Some(_) => "it needs a Backend, and extensionApis.enableBackend is off; turn it on, and convert again",
        None => {
            "it needs a Backend, and extensionApis.enableBackend is off by default; turn it on, and pass that \
             configuration with --config"
        }
    };
    for backend in manifests.iter().filter(|manifest| has_kind(manifest, "Backend")) {
        for source in &backend.sources {
            summary.notes_for(source).closed(AGENT_CONFIGURATION, why);
        }
    }
}

fn note_watched_namespaces(manifests: &[Manifest], file: &EnvoyGateway, input: &Input, summary: &mut Summary) {
    let mut namespaces = BTreeSet::from_iter(
        manifests
            .iter()
            .map(|manifest| string_at(&manifest.object, "/metadata/namespace")),
    );
    namespaces.remove("");
    for namespace in namespaces {
        let why = match is_watched(namespace, file, input) {
            Some(true) => continue,
            Some(false) => format!("the agent doesn't watch the namespace {namespace}; see provider.kubernetes.watch"),
            None => format!("the agent watches namespaces by their labels; add Namespace {namespace} to the input"),
        };
        summary.input.not_converted(AGENT_CONFIGURATION, &why);
    }
}

/// `None` if it depends on labels that are unknown.
fn is_watched(namespace: &str, file: &EnvoyGateway, input: &Input) -> Option<bool> {
    if let Some(selector) = file.watched_labels() {
        return Some(selector.matches(&input.labels_of_namespace(namespace)?.into_iter().collect()));
    }
    let listed = file.watched_namespaces();
    Some(listed.is_empty() || listed.iter().any(|name| name == namespace))
}
