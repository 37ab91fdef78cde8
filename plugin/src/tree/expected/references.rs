//! Lists the references in the objects of the Gateway API and of Envoy Gateway, each with its field.

use gateway_shared::api::any_object::AnyObject;
use gateway_shared::api::kinds::ObjectKind;
use gateway_shared::api::kubernetes::metadata::ObjectKey;
use gateway_shared::reports::facts::sources::KindAndKey;
use serde_json::Value;

use crate::tree::document::{field_name, first_set, text, walk};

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
pub(super) fn of(object: &AnyObject) -> Vec<Reference> {
    let mut found = Vec::new();
    let own = object.key();
    if !object.group().starts_with("gateway.") || object.row() == ObjectKind::ReferenceGrant {
        return found;
    }
    let manifest = object.manifest().unwrap_or_default();
    walk(
        manifest.get("spec").unwrap_or(&Value::Null),
        "spec",
        &mut |path, value| {
            let default_kind = match field_name(path) {
                "gatewayClassName" => "GatewayClass",
                // The proxies' pod template names objects that translation doesn't read.
                _ if path.starts_with("spec.provider") || !value.is_object() => return,
                "backendRef" | "backendRefs" | "kubernetesService" => "Service",
                "parentRef" | "parentRefs" => "Gateway",
                "users" | "clientSecret" => "Secret",
                field if field.ends_with("Ref") || field.ends_with("Refs") => "Secret",
                _ => return,
            };
            let name = value.as_str().unwrap_or_else(|| text(value, "/name"));
            let Some(kind) =
                ObjectKind::named(first_set([text(value, "/kind"), default_kind])).filter(|_| !name.is_empty())
            else {
                return;
            };
            let key = match kind.names().namespaced {
                true => ObjectKey::new(first_set([text(value, "/namespace"), &own.namespace]), name),
                false => ObjectKey::cluster(name),
            };
            found.push(Reference {
                from: (object.kind().to_owned(), own.clone()),
                path: path.to_owned(),
                kind,
                key,
                value: value.clone(),
            });
        },
    );
    found
}
