//! The last step in rendering an object: applying the user's patch.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesPatchSpec, MergeType};
use gateway_documents::reading::{read, read_with_unknown_fields};
use gateway_ir::merge::merge;
use gateway_ir::merge::strategic::Shape;
use k8s_openapi::api::apps::v1::{DaemonSet, Deployment};
use k8s_openapi::api::autoscaling::v2::HorizontalPodAutoscaler;
use k8s_openapi::api::core::v1::Service;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::fleet::INVALID;
use crate::object::{InfraKind, InfraObject};

/// A patch and its location in the configuration.
pub(super) struct ObjectPatch<'a> {
    /// The patch.
    pub(super) configured: &'a KubernetesPatchSpec,
    /// The field of the Kubernetes provider that holds it.
    pub(super) field: &'static str,
    /// The fields that enclose that provider, innermost first.
    pub(super) provider_path: &'static [&'static str],
    /// The merge keys for a strategic merge.
    pub(super) shape: &'static Shape,
}

impl ObjectPatch<'_> {
    /// A fault of the patch itself.
    fn fault(&self, message: impl Into<String>) -> Diagnostic {
        let path = FieldPath::field("value")
            .within("patch")
            .within(self.field)
            .within("kubernetes")
            .within("provider");
        let path = self.provider_path.iter().fold(path, |path, field| path.within(*field));
        Diagnostic::new(path, INVALID, message)
    }
}

/// Patches the object and parses it again as its type, so that a patch can't add fields unknown to the API server.
///
/// # Errors
/// When the patch can't be applied, or the result isn't an object of this kind in this namespace.
pub(super) fn finish_object<T>(
    kind: InfraKind,
    object: &T,
    patch: Option<&ObjectPatch<'_>>,
) -> Result<InfraObject, Vec<Diagnostic>>
where
    T: Serialize + DeserializeOwned + k8s_openapi::Metadata<Ty = ObjectMeta>,
{
    patched(kind, object, patch).map_err(|fault| vec![fault])
}

fn patched<T>(kind: InfraKind, object: &T, patch: Option<&ObjectPatch<'_>>) -> Result<InfraObject, Diagnostic>
where
    T: Serialize + DeserializeOwned + k8s_openapi::Metadata<Ty = ObjectMeta>,
{
    let content = to_json(object)?;
    let Some(patch) = patch else {
        return Ok(infra_object(kind, object.metadata(), content));
    };

    let content = apply(content, patch)?;
    let patched: T = read(&content).map_err(|misfit| {
        patch.fault(format!(
            "after the patch, {} of the {} is invalid: {}",
            misfit.path(),
            T::KIND,
            misfit.message()
        ))
    })?;

    let before = object.metadata();
    let after = patched.metadata();
    if after.namespace != before.namespace {
        let here = before.namespace.as_deref().unwrap_or_default();
        return Err(patch.fault(format!("a patch can't move the {} out of namespace {here}", T::KIND)));
    }
    if after.name.as_deref().is_none_or(str::is_empty) {
        return Err(patch.fault(format!("after the patch, the {} has no name", T::KIND)));
    }
    Ok(infra_object(kind, after, to_json(&patched)?))
}

fn to_json<T: Serialize + k8s_openapi::Resource>(object: &T) -> Result<Value, Diagnostic> {
    serde_json::to_value(object).map_err(|error| {
        let message = format!("the {} can't be written as JSON: {error}", T::KIND);
        Diagnostic::new(FieldPath::root(), INVALID, message)
    })
}

fn infra_object(kind: InfraKind, metadata: &ObjectMeta, content: Value) -> InfraObject {
    let ObjectMeta { name, namespace, .. } = metadata;
    InfraObject {
        kind,
        namespace: namespace.clone().unwrap_or_default(),
        name: name.clone().unwrap_or_default(),
        content,
    }
}

fn apply(mut content: Value, patch: &ObjectPatch<'_>) -> Result<Value, Diagnostic> {
    let KubernetesPatchSpec { r#type, value } = patch.configured;
    let how = r#type.unwrap_or(MergeType::StrategicMerge);
    if how == MergeType::Replace {
        return Err(patch.fault("type Replace is for merging policies; use StrategicMerge or JSONMerge"));
    }
    merge(&mut content, value, how, patch.shape).map_err(|fault| patch.fault(fault))?;
    Ok(content)
}

/// The paths of the fields in an EnvoyProxy's patches that are dropped, because our Kubernetes types lack them.
pub fn dropped_patch_fields(spec: &EnvoyProxySpec) -> Vec<String> {
    let mut paths = Vec::new();
    let Some(kubernetes) = spec.provider.as_ref().and_then(|provider| provider.kubernetes.as_ref()) else {
        return paths;
    };
    if let Some(settings) = &kubernetes.envoy_deployment {
        paths.extend(unknown_fields::<Deployment>("envoyDeployment", settings.patch.as_ref()));
    }
    if let Some(settings) = &kubernetes.envoy_daemon_set {
        paths.extend(unknown_fields::<DaemonSet>("envoyDaemonSet", settings.patch.as_ref()));
    }
    if let Some(settings) = &kubernetes.envoy_service {
        paths.extend(unknown_fields::<Service>("envoyService", settings.patch.as_ref()));
    }
    if let Some(settings) = &kubernetes.envoy_hpa {
        paths.extend(unknown_fields::<HorizontalPodAutoscaler>(
            "envoyHpa",
            settings.patch.as_ref(),
        ));
    }
    if let Some(settings) = &kubernetes.envoy_pdb {
        paths.extend(unknown_fields::<PodDisruptionBudget>(
            "envoyPDB",
            settings.patch.as_ref(),
        ));
    }
    paths
}

fn unknown_fields<T: DeserializeOwned>(field: &str, patch: Option<&KubernetesPatchSpec>) -> Vec<String> {
    let Some(patch) = patch else { return Vec::new() };
    // Rendering reports a value of the wrong type.
    let (_, unknown) = read_with_unknown_fields::<T>(&without_directives(&patch.value));
    unknown
        .iter()
        .map(|path| format!("spec.provider.kubernetes.{field}.patch.value.{path}"))
        .collect()
}

/// What a patch sets: without its nulls, and without keys such as `$patch`.
fn without_directives(patch: &Value) -> Value {
    match patch {
        Value::Array(items) => items.iter().map(without_directives).collect(),
        Value::Object(fields) => {
            let set = fields
                .iter()
                .filter(|(key, value)| !key.starts_with('$') && !value.is_null());
            Value::Object(
                set.map(|(key, value)| (key.clone(), without_directives(value)))
                    .collect(),
            )
        }
        scalar => scalar.clone(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn unknown_field_of_a_patch_is_listed_but_directives_and_nulls_are_not() {
        let pod = json!({
            "containers": [{"name": "old", "$patch": "delete"}, {"name": "envoy", "resources": {"limits": {"cpu": 2}}}],
            "nodeSelector": {"disk": null},
            "volumes": [{"name": "cache", "emptyDir": {"future": 1}}],
        });
        let kubernetes = json!({"envoyDeployment": {"patch": {"value": {"spec": {"template": {"spec": pod}}}}}});
        let spec = read(&json!({"provider": {"type": "Kubernetes", "kubernetes": kubernetes}})).unwrap();
        assert_eq!(
            dropped_patch_fields(&spec),
            ["spec.provider.kubernetes.envoyDeployment.patch.value.spec.template.spec.volumes[0].emptyDir.future"]
        );
    }
}
