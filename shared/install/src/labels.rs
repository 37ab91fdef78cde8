//! The labels of installed objects. They match Envoy Gateway's chart, so that either can replace the other.

use serde_json::{Value, json};

use super::chart::union;
use super::options::InstallOptions;

/// The label for the tool that manages an object.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";

/// Our value of that label, and our field manager name.
pub const MANAGER: &str = "kubectl-gateway";

/// The label for the installation an object belongs to.
pub const INSTANCE: &str = "app.kubernetes.io/instance";

/// The label for the agent's version.
pub const VERSION: &str = "app.kubernetes.io/version";

/// The name of Envoy Gateway's chart, which its labels and names carry.
pub const CHART: &str = "gateway-helm";

/// The labels that name the installation.
fn identity(options: &InstallOptions) -> Value {
    json!({ "app.kubernetes.io/name": shortened(name(options)), INSTANCE: options.instance })
}

/// The selector labels of the agent's pods. A Deployment's selector is immutable, so they match the chart's.
pub(super) fn selector(options: &InstallOptions) -> Value {
    union([identity(options), json!({ "control-plane": super::NAME })])
}

/// Labels of every object.
pub(super) fn common(options: &InstallOptions) -> Value {
    let extra = options.values.chart.first_non_empty(&["commonLabels"]);
    union([
        extra,
        identity(options),
        json!({ VERSION: options.version, MANAGED_BY: MANAGER }),
    ])
}

/// Metadata of an object in the namespace of the control plane.
pub(super) fn metadata(options: &InstallOptions, name: &str) -> Value {
    json!({ "name": name, "namespace": options.namespace, "labels": common(options) })
}

/// The name prefix of cluster-scoped objects, as the chart computes it.
pub(super) fn full_name(options: &InstallOptions) -> String {
    let instance = &options.instance;
    let name = name(options);
    match options.values.chart.non_empty_string("fullnameOverride") {
        Some(full_name) => shortened(full_name),
        None if instance.contains(name) => shortened(instance),
        None => shortened(&format!("{instance}-{name}")),
    }
}

fn name(options: &InstallOptions) -> &str {
    options.values.chart.non_empty_string("nameOverride").unwrap_or(CHART)
}

/// At most 63 characters of a name, without a `-` at the end.
fn shortened(name: &str) -> String {
    let name: String = name.chars().take(63).collect();
    name.strip_suffix('-').unwrap_or(&name).to_owned()
}
