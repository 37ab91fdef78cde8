//! Checks a fleet's rendered objects against the rules of [`gateway_api::isolation`], so that no patch or merge gets around
//! them.

use std::collections::BTreeMap;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_gateway::RuntimeFlag;
use gateway_api::isolation::{IsolationRules, foreign_label, is_foreign_label, provider_faults, reserved_references};

use crate::fleet::{FleetSpec, INVALID, within_proxy_spec};
use crate::object::{InfraKind, InfraObject};

/// Where objects have the labels of pods, or select pods by labels.
const POD_LABELS: [&str; 3] = [
    "spec.template.metadata.labels",
    "spec.selector",
    "spec.selector.matchLabels",
];

/// What the fleet's EnvoyProxy, or else the `objects` rendered from it, may not do. Paths begin at the InfraIR.
pub(super) fn violations(fleet: &FleetSpec<'_>, objects: &[InfraObject]) -> Vec<Diagnostic> {
    let rules = IsolationRules {
        shares_namespace: fleet.namespace == fleet.settings.controller_namespace,
        allows_patches: fleet.settings.file.runtime_flag(&RuntimeFlag::EnvoyProxyPatch),
    };
    let mut faults = provider_faults(&fleet.kubernetes, rules);
    if faults.is_empty() && rules.shares_namespace {
        faults.extend(objects.iter().filter_map(|object| object_violation(fleet, object)));
    }

    let in_spec = faults
        .into_iter()
        .map(|fault| fault.within("kubernetes").within("provider"));
    within_proxy_spec(in_spec.collect())
}

/// The first error in a rendered object, at the field of the Kubernetes provider that configures the object.
fn object_violation(fleet: &FleetSpec<'_>, object: &InfraObject) -> Option<Diagnostic> {
    let own_labels = fleet.selector_labels();
    let fault = match reserved_references(&object.content).into_iter().next() {
        Some(reference) => reference,
        None => POD_LABELS
            .into_iter()
            .find_map(|path| foreign_label_at(object, path, &own_labels))?,
    };

    let path = match object.kind {
        InfraKind::ConfigMap => FieldPath::root(),
        InfraKind::ServiceAccount => FieldPath::field("envoyServiceAccount"),
        InfraKind::Deployment => FieldPath::field("envoyDeployment"),
        InfraKind::DaemonSet => FieldPath::field("envoyDaemonSet"),
        InfraKind::Service => FieldPath::field("envoyService"),
        InfraKind::HorizontalPodAutoscaler => FieldPath::field("envoyHpa"),
        InfraKind::PodDisruptionBudget => FieldPath::field("envoyPDB"),
    };
    Some(Diagnostic::new(
        path,
        INVALID,
        format!("in the rendered {:?}, {fault}", object.kind),
    ))
}

/// The error for the first label at the dotted `path` of `object` that belongs to other pods than the fleet's.
fn foreign_label_at(
    object: &InfraObject,
    path: &'static str,
    own_labels: &BTreeMap<String, String>,
) -> Option<Diagnostic> {
    let mut labels = &object.content;
    for field in path.split('.') {
        labels = labels.get(field)?;
    }
    for (key, value) in labels.as_object()? {
        if let Some(value) = value.as_str()
            && is_foreign_label(own_labels, key, value)
        {
            return Some(foreign_label(key, value).within(path));
        }
    }
    None
}
