//! Checks a fleet's rendered objects against the rules of [`gateway_api::isolation`], so that no patch or merge gets around
//! them.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_gateway::RuntimeFlag;
use gateway_api::isolation::{IsolationRules, foreign_label, is_foreign_label, provider_faults, reserved_references};

use crate::fleet::{FleetSpec, INVALID};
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
    let enclosing = ["kubernetes", "provider", "spec", "config", "proxy"];
    faults
        .into_iter()
        .map(|fault| enclosing.into_iter().fold(fault, Diagnostic::within))
        .collect()
}

/// The first error in a rendered object, at the field of the Kubernetes provider that configures the object.
fn object_violation(fleet: &FleetSpec<'_>, object: &InfraObject) -> Option<Diagnostic> {
    let own = fleet.selector_labels();
    let label = |path: &str| {
        let labels = path
            .split('.')
            .try_fold(&object.content, |value, field| value.get(field))?
            .as_object()?;
        let mut labels = labels.iter().filter_map(|(key, value)| Some((key, value.as_str()?)));
        let (key, value) = labels.find(|(key, value)| is_foreign_label(&own, key, value))?;
        Some(foreign_label(key, value).within(path))
    };
    let reference = reserved_references(&object.content).into_iter().next();
    let fault = reference.or_else(|| POD_LABELS.into_iter().find_map(label))?;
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
