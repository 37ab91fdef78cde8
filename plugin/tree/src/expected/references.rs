//! Lists the references in the objects of the Gateway API and of Envoy Gateway, each with its field.

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_documents::pointer::string_at;
use gateway_evidence::live::KindAndKey;
use serde_json::Value;

use crate::document::{field_name, field_or_null, first_non_empty, walk};

/// One reference.
#[derive(Clone, Debug)]
pub(super) struct Reference {
    /// The object that has it.
    pub(super) from: KindAndKey,
    /// Its field path.
    pub(super) path: String,
    /// The kind that it names.
    pub(super) kind: ObjectKind,
    /// The object that it names.
    pub(super) key: ObjectKey,
    /// Its fields.
    pub(super) value: Value,
}

/// The references of `object`.
pub(super) fn references_in(object: &AnyObject) -> Vec<Reference> {
    let mut references = Vec::new();
    if !object.group().starts_with("gateway.") || object.row() == ObjectKind::ReferenceGrant {
        return references;
    }

    // A decoded object can always be encoded.
    let manifest = object.manifest().unwrap_or_default();
    walk(field_or_null(&manifest, "spec"), "spec", &mut |path, value| {
        references.extend(reference_at(object, path, value));
    });
    references
}

/// The reference that `value`, the field at `path` in `object`, is; `None` if it is none, or names an unknown kind.
fn reference_at(object: &AnyObject, path: &str, value: &Value) -> Option<Reference> {
    let default_kind = default_kind(path, value)?;
    let kind = ObjectKind::named(first_non_empty([string_at(value, "/kind"), default_kind]))?;
    let name = value.as_str().unwrap_or_else(|| string_at(value, "/name"));
    if name.is_empty() {
        return None;
    }

    let referrer = object.key();
    let key = if kind.names().namespaced {
        let namespace = first_non_empty([string_at(value, "/namespace"), &referrer.namespace]);
        ObjectKey::new(namespace, name)
    } else {
        ObjectKey::cluster(name)
    };
    Some(Reference {
        from: (object.kind().to_owned(), referrer),
        path: path.to_owned(),
        kind,
        key,
        value: value.clone(),
    })
}

/// The kind that a reference at `path` names unless it has a `kind`; `None` if that field is no reference.
fn default_kind(path: &str, value: &Value) -> Option<&'static str> {
    match field_name(path) {
        "gatewayClassName" => Some("GatewayClass"),
        // The proxies' pod template names objects that translation doesn't read.
        _ if path.starts_with("spec.provider") || !value.is_object() => None,
        "backendRef" | "backendRefs" | "kubernetesService" => Some("Service"),
        "parentRef" | "parentRefs" => Some("Gateway"),
        "users" | "clientSecret" => Some("Secret"),
        field if field.ends_with("Ref") || field.ends_with("Refs") => Some("Secret"),
        _ => None,
    }
}
