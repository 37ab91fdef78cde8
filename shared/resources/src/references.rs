//! Finds the references in objects by their JSON shape. It errs towards finding too many, so that new fields need no
//! change here.

use std::collections::BTreeSet;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value};

/// The objects of the kind `wanted` that `object` may refer to. A reference without a kind may be to a Secret.
pub fn referenced_by_object(object: &AnyObject, wanted: ObjectKind) -> BTreeSet<ObjectKey> {
    let manifest = object.manifest().unwrap_or_default();
    referenced_by_manifest(object.row(), &manifest, wanted)
}

/// The objects of the kind `wanted` that the manifest of an object of `kind` may refer to.
pub fn referenced_by_manifest(kind: ObjectKind, manifest: &Value, wanted: ObjectKind) -> BTreeSet<ObjectKey> {
    // A ReferenceGrant only permits references; it makes none.
    if !kind.names().group.starts_with("gateway.") || kind == ObjectKind::ReferenceGrant {
        return BTreeSet::new();
    }
    let Some(spec) = manifest.get("spec") else {
        return BTreeSet::new();
    };
    let namespace = manifest.pointer("/metadata/namespace").and_then(Value::as_str);
    referenced_by_value(spec, namespace.unwrap_or("default"), wanted)
}

/// The objects of the kind `wanted` that `value`, a part of an object in `namespace`, may refer to.
pub fn referenced_by_value(value: &Value, namespace: &str, wanted: ObjectKind) -> BTreeSet<ObjectKey> {
    let mut found = BTreeSet::new();
    collect(value, namespace, wanted, &mut found);
    found
}

/// Adds the references to the kind `wanted` in `value` and below it.
fn collect(value: &Value, namespace: &str, wanted: ObjectKind, found: &mut BTreeSet<ObjectKey>) {
    match value {
        Value::Array(items) => {
            for item in items {
                collect(item, namespace, wanted, found);
            }
        }
        Value::Object(fields) => {
            if let Some(key) = as_reference(fields, namespace, wanted) {
                found.insert(key);
            }
            for (name, field) in fields {
                if name != "kubernetesService" {
                    collect(field, namespace, wanted, found);
                } else if wanted == ObjectKind::Service
                    && let Some(Value::String(service)) = field.get("name")
                {
                    // The Service of a Backend is named without a kind.
                    found.insert(ObjectKey::new(namespace, service));
                }
            }
        }
        _ => {}
    }
}

/// The object that a mapping with these `fields` refers to, if it has the shape of a reference to the kind `wanted`.
fn as_reference(fields: &Map<String, Value>, namespace: &str, wanted: ObjectKind) -> Option<ObjectKey> {
    // A reference has only scalars, except that a backendRef may have filters of its own.
    let is_nested = fields
        .iter()
        .any(|(name, field)| field.is_object() || (field.is_array() && name != "filters"));
    if is_nested {
        return None;
    }

    let string = |field: &str| fields.get(field).and_then(Value::as_str);
    let kind = match string("kind") {
        Some(kind) => kind,
        // A name with a value is something like a header.
        None if fields.contains_key("value") => return None,
        None => "Secret",
    };
    if kind != wanted.names().kind {
        return None;
    }
    let name = string("name")?;
    Some(ObjectKey::new(string("namespace").unwrap_or(namespace), name))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn references_are_found_by_json_shape_except_in_reference_grants() {
        let named = |kind: ObjectKind, wanted, spec: Value| {
            let named = referenced_by_manifest(
                kind,
                &json!({"metadata": {"name": "x", "namespace": "shop"}, "spec": spec}),
                wanted,
            );
            named.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        let listener = json!({
            "name": "https", "port": 443, "protocol": "HTTPS", "allowedRoutes": {"namespaces": {"from": "Same"}},
            "tls": {"certificateRefs": [{"group": "", "kind": "Secret", "name": "a"}, {"name": "b", "namespace": "certs"}]},
        });
        let secrets = |kind, spec| named(kind, ObjectKind::Secret, spec);
        assert_eq!(
            secrets(ObjectKind::Gateway, json!({"listeners": [listener]})),
            ["certs/b", "shop/a"]
        );
        let policy = json!({
            "targetRefs": [{"group": "gateway.networking.k8s.io", "kind": "HTTPRoute", "name": "checkout"}],
            "oidc": {"clientSecret": {"name": "oidc"}},
            "lua": [{"valueRef": {"kind": "ConfigMap", "name": "script"}}],
        });
        assert_eq!(secrets(ObjectKind::SecurityPolicy, policy.clone()), ["shop/oidc"]);
        assert_eq!(
            named(ObjectKind::SecurityPolicy, ObjectKind::ConfigMap, policy),
            ["shop/script"]
        );
        let rule = json!({
            "matches": [{"headers": [{"type": "Exact", "name": "x", "value": "y"}]}],
            "backendRefs": [{"group": "", "kind": "Service", "name": "cart", "port": 80}],
        });
        assert_eq!(secrets(ObjectKind::HttpRoute, json!({"rules": [rule]})), [""; 0]);
        let grant = json!({"to": [{"group": "", "kind": "Secret", "name": "a"}]});
        assert_eq!(secrets(ObjectKind::ReferenceGrant, grant), [""; 0]);
    }
}
