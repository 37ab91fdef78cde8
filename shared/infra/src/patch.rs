//! The last step in rendering an object: applying the user's patch.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesPatchSpec, MergeType};
use gateway_documents::reading::read;
use gateway_ir::merge::merge;
use gateway_ir::merge::strategic::Shape;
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
