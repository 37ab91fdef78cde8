//! What an EnvoyProxy must not reach when its pods run in the control plane's namespace: the control plane's Secrets,
//! ConfigMaps, ServiceAccounts and workloads, and the labels that Services select other pods by.
//!
//! The checks read JSON, so the same rules apply to an EnvoyProxy as written and to the objects rendered from it.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::diagnostic::{Diagnostic, FieldPath};
use crate::envoy_proxy::provider::EnvoyProxyKubernetesProvider;
use crate::names::{
    AUTHORITY_CONFIG_MAP, CERTGEN_SUFFIX, CONFIG_MAP, CONTROL_PLANE, CONTROL_PLANE_LABEL, FLEET_APP, OIDC_HMAC_SECRET,
    OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, RATE_LIMIT, RATE_LIMIT_CONFIG_MAP,
    RATE_LIMIT_SECRET, REFUSED_CONFIG_MAP, TAKE_OVER_BACKUP,
};

/// The condition reason of every error found here.
const REASON: &str = "InvalidParameters";

/// The Secret `envoy` isn't among them: every proxy mounts it.
const SECRETS: [&str; 4] = [CONTROL_PLANE, OIDC_HMAC_SECRET, RATE_LIMIT_SECRET, TAKE_OVER_BACKUP];
/// Helm stores each release, with its values, in a Secret whose name begins with this.
const HELM_RELEASE: &str = "sh.helm.release.";
const CONFIG_MAPS: [&str; 5] = [
    CONTROL_PLANE,
    CONFIG_MAP,
    AUTHORITY_CONFIG_MAP,
    REFUSED_CONFIG_MAP,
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
            return vec![Diagnostic::new(
                FieldPath::root(),
                REASON,
                format!("can't be checked: {error}"),
            )];
        }
    };
    let mut faults = if shares_namespace {
        reserved_references(&provider)
    } else {
        Vec::new()
    };
    if !allows_patches {
        let is_patched = |field: &&str| provider.get(field).is_some_and(|object| object.get("patch").is_some());
        let message = "patches are disabled by runtimeFlags.disabled: [EnvoyProxyPatch] in the agent's configuration; \
                       remove the patch";
        let fault = |field| Diagnostic::new(FieldPath::field("patch").within(field), REASON, message);
        faults.extend(OBJECTS.into_iter().filter(is_patched).map(fault));
    }
    faults
}

/// The fields of `object` that name an object of the control plane.
pub fn reserved_references(object: &Value) -> Vec<Diagnostic> {
    references_in("", object)
}

/// `parent_field` is the name of the field that has `value`, or has a list with it.
fn references_in(parent_field: &str, value: &Value) -> Vec<Diagnostic> {
    // The keys of these maps are the user's, and refer to nothing.
    let is_map = matches!(parent_field, "labels" | "annotations" | "matchLabels" | "nodeSelector");
    let mut faults = Vec::new();
    for (field, value) in value.as_object().filter(|_| !is_map).into_iter().flatten() {
        match value {
            Value::String(name) => faults.extend(reserved_kind(parent_field, field, name).map(|kind| {
                let message = format!("{kind} {name:?} belongs to the control plane; use another name");
                Diagnostic::new(FieldPath::field(field), REASON, message)
            })),
            Value::Array(items) => {
                for (index, item) in items.iter().enumerate() {
                    faults.extend(
                        references_in(field, item)
                            .into_iter()
                            .map(|it| it.within_item(field, index)),
                    );
                }
            }
            _ => faults.extend(references_in(field, value).into_iter().map(|it| it.within(field))),
        }
    }
    faults
}

/// The kind of object that `holder.field` names, if `name` is one of the control plane's.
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

/// Whether a Service of the control plane or of another fleet selects pods by this label. `own` has the fleet's owner
/// labels.
pub fn is_foreign_label(own: &BTreeMap<String, String>, key: &str, value: &str) -> bool {
    let names_owner = [OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, OWNING_GATEWAY_CLASS].contains(&key);
    names_owner && own.get(key).is_none_or(|own| own != value)
        || [CONTROL_PLANE_LABEL, (FLEET_APP.0, RATE_LIMIT)].contains(&(key, value))
}

/// The error for a label for which [`is_foreign_label`] holds. Its path is relative to the map of labels.
pub fn foreign_label(key: &str, value: &str) -> Diagnostic {
    let message =
        format!("the label {key}={value} selects the pods of the control plane or of another Gateway; remove it");
    Diagnostic::new(FieldPath::root(), REASON, message)
}
