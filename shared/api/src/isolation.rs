//! What an EnvoyProxy must not reach when its pods run in the control plane's namespace: the control plane's Secrets,
//! ConfigMaps, ServiceAccounts and workloads, and the labels that Services select other pods by.
//!
//! The checks read JSON, so the same rules apply to an EnvoyProxy as written and to the objects rendered from it.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::diagnostic::{Diagnostic, FieldPath};
use crate::envoy_proxy::provider::EnvoyProxyKubernetesProvider;
use crate::names::{
    AUTHORITY_CONFIG_MAP, CERTGEN_SUFFIX, CONFIG_MAP, CONTROL_PLANE, CONTROL_PLANE_LABEL, DISCOVERY_CONFIG_MAP,
    FLEET_APP, OIDC_HMAC_SECRET, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, RATE_LIMIT,
    RATE_LIMIT_CONFIG_MAP, RATE_LIMIT_SECRET, REFUSED_CONFIG_MAP, TAKE_OVER_BACKUP,
};

/// The condition reason of every error found here.
const REASON: &str = "InvalidParameters";

/// The Secret `envoy` isn't among them: every proxy mounts it.
const SECRETS: [&str; 4] = [CONTROL_PLANE, OIDC_HMAC_SECRET, RATE_LIMIT_SECRET, TAKE_OVER_BACKUP];
/// Helm stores each release, with its values, in a Secret whose name begins with this.
const HELM_RELEASE: &str = "sh.helm.release.";
const CONFIG_MAPS: [&str; 6] = [
    CONTROL_PLANE,
    CONFIG_MAP,
    AUTHORITY_CONFIG_MAP,
    REFUSED_CONFIG_MAP,
    DISCOVERY_CONFIG_MAP,
    RATE_LIMIT_CONFIG_MAP,
];
/// The names of the control plane's Deployments, Services and ServiceAccounts.
const WORKLOADS: [&str; 2] = [CONTROL_PLANE, RATE_LIMIT];

/// The fields of the Kubernetes provider that configure an object, each of which has a `name` and a `patch`.
const OBJECTS: [&str; 5] = [
    "envoyDeployment",
    "envoyDaemonSet",
    "envoyService",
    "envoyHpa",
    "envoyPDB",
];

/// What the EnvoyProxies of a fleet may do.
#[derive(Clone, Copy, Debug)]
pub struct IsolationRules {
    /// Whether the fleet runs in the control plane's namespace.
    pub shares_namespace: bool,
    /// Whether `patch` fields are allowed (runtime flag `EnvoyProxyPatch`).
    pub allows_patches: bool,
}

/// The fields of an EnvoyProxy's Kubernetes provider that break `rules`. Paths are relative to the provider's
/// `kubernetes`.
pub fn provider_faults(provider: &EnvoyProxyKubernetesProvider, rules: IsolationRules) -> Vec<Diagnostic> {
    let IsolationRules {
        shares_namespace,
        allows_patches,
    } = rules;
    let provider = match serde_json::to_value(provider) {
        Ok(provider) => provider,
        Err(error) => {
            let message = format!("can't be checked: {error}");
            return vec![Diagnostic::new(FieldPath::root(), REASON, message)];
        }
    };

    let mut faults = Vec::new();
    if shares_namespace {
        faults.extend(reserved_references(&provider));
    }
    if !allows_patches {
        faults.extend(forbidden_patches(&provider));
    }
    faults
}

/// An error for each object of `provider` that has a patch.
fn forbidden_patches(provider: &Value) -> Vec<Diagnostic> {
    let message = "patches are disabled by runtimeFlags.disabled: [EnvoyProxyPatch] in the agent's configuration; \
                   remove the patch";
    let mut faults = Vec::new();
    for field in OBJECTS {
        if let Some(object) = provider.get(field)
            && object.get("patch").is_some()
        {
            faults.push(Diagnostic::new(
                FieldPath::field("patch").within(field),
                REASON,
                message,
            ));
        }
    }
    faults
}

/// The fields of `object` that name an object of the control plane.
pub fn reserved_references(object: &Value) -> Vec<Diagnostic> {
    references_in("", object)
}

/// `parent_field` is the name of the field that has `value`, or has a list with it.
fn references_in(parent_field: &str, value: &Value) -> Vec<Diagnostic> {
    let Value::Object(fields) = value else {
        return Vec::new();
    };
    // The keys of these maps are the user's, and refer to nothing.
    if matches!(parent_field, "labels" | "annotations" | "matchLabels" | "nodeSelector") {
        return Vec::new();
    }

    let mut faults = Vec::new();
    for (field, value) in fields {
        match value {
            Value::String(name) => {
                if let Some(kind) = reserved_kind(parent_field, field, name) {
                    let message = format!("{kind} {name:?} belongs to the control plane; use another name");
                    faults.push(Diagnostic::new(FieldPath::field(field), REASON, message));
                }
            }
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    for fault in references_in(field, item) {
                        faults.push(fault.within_item(field, index));
                    }
                }
            }
            _ => {
                for fault in references_in(field, value) {
                    faults.push(fault.within(field));
                }
            }
        }
    }
    faults
}

/// The kind of object that `parent_field.field` names, if `name` is one of the control plane's.
fn reserved_kind(parent_field: &str, field: &str, name: &str) -> Option<&'static str> {
    let (kind, is_reserved) = match (parent_field, field) {
        (_, "secretName")
        | ("secret" | "secretRef" | "secretKeyRef" | "nodePublishSecretRef" | "imagePullSecrets", "name") => {
            ("Secret", SECRETS.contains(&name) || name.starts_with(HELM_RELEASE))
        }
        ("configMap" | "configMapRef" | "configMapKeyRef", "name") => ("ConfigMap", CONFIG_MAPS.contains(&name)),
        (_, "serviceAccountName" | "serviceAccount") | ("envoyServiceAccount", "name") => (
            "ServiceAccount",
            WORKLOADS.contains(&name) || name.ends_with(CERTGEN_SUFFIX),
        ),
        (_, "name") if OBJECTS.contains(&parent_field) || matches!(parent_field, "metadata" | "scaleTargetRef") => {
            ("the name", WORKLOADS.contains(&name) || CONFIG_MAPS.contains(&name))
        }
        _ => return None,
    };
    is_reserved.then_some(kind)
}

/// Whether a Service of the control plane or of another fleet selects pods by this label. `owner_labels` are
/// those of the fleet itself.
pub fn is_foreign_label(owner_labels: &BTreeMap<String, String>, key: &str, value: &str) -> bool {
    let is_owner_label = [OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, OWNING_GATEWAY_CLASS].contains(&key);
    let selects_other_fleet = is_owner_label && owner_labels.get(key).is_none_or(|owner| owner != value);
    let selects_control_plane = [CONTROL_PLANE_LABEL, (FLEET_APP.0, RATE_LIMIT)].contains(&(key, value));
    selects_other_fleet || selects_control_plane
}

/// The error for a label for which [`is_foreign_label`] holds. Its path is relative to the map of labels.
pub fn foreign_label(key: &str, value: &str) -> Diagnostic {
    let message =
        format!("the label {key}={value} selects the pods of the control plane or of another Gateway; remove it");
    Diagnostic::new(FieldPath::root(), REASON, message)
}
