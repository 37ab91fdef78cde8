//! Finds the references in objects by their JSON shape. It errs towards finding too many, so that new fields need no
//! change here.

use std::collections::BTreeSet;

use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::Value;

/// The objects of the kind `wanted` that `object` may refer to. A reference without a kind may be to a Secret.
pub fn referenced_by_object(object: &AnyObject, wanted: ObjectKind) -> BTreeSet<ObjectKey> {
    let manifest = object.manifest().unwrap_or_default();
    referenced_by_manifest(object.row(), &manifest, wanted)
}

/// The objects of the kind `wanted` that the manifest of an object of `kind` may refer to.
pub fn referenced_by_manifest(kind: ObjectKind, manifest: &Value, wanted: ObjectKind) -> BTreeSet<ObjectKey> {
    let mut named = BTreeSet::new();
    // A ReferenceGrant only permits references; it makes none.
    let refers = kind.names().group.starts_with("gateway.") && kind != ObjectKind::ReferenceGrant;
    if let Some(spec) = manifest.get("spec").filter(|_| refers) {
        let namespace = manifest
            .pointer("/metadata/namespace")
            .and_then(Value::as_str)
            .unwrap_or("default");
        collect(spec, namespace, wanted, &mut named);
    }
    named
}

/// The objects of the kind `wanted` that `value`, a part of an object in `namespace`, may refer to.
pub fn referenced_by_value(value: &Value, namespace: &str, wanted: ObjectKind) -> BTreeSet<ObjectKey> {
    let mut named = BTreeSet::new();
    collect(value, namespace, wanted, &mut named);
    named
}

fn collect(value: &Value, namespace: &str, wanted: ObjectKind, named: &mut BTreeSet<ObjectKey>) {
    match value {
        Value::Array(items) => items.iter().for_each(|item| collect(item, namespace, wanted, named)),
        Value::Object(fields) => {
            let inner = fields.iter().filter(|(name, _)| *name != "kubernetesService");
            inner.for_each(|(_, field)| collect(field, namespace, wanted, named));
            // The Service of a Backend is named without a kind.
            let service = fields
                .get("kubernetesService")
                .filter(|_| wanted == ObjectKind::Service);
            named.extend(
                service
                    .and_then(|it| it.get("name")?.as_str())
                    .map(|name| ObjectKey::new(namespace, name)),
            );
            let text = |field| fields.get(field).and_then(Value::as_str);
            // A backendRef may have filters of its own.
            let is_flat = !fields
                .iter()
                .any(|(name, field)| field.is_object() || (field.is_array() && name != "filters"));
            let kind = text("kind").or_else(|| (!fields.contains_key("value")).then_some("Secret"));
            if let Some(name) = text("name").filter(|_| is_flat && kind == Some(wanted.names().kind)) {
                named.insert(ObjectKey::new(text("namespace").unwrap_or(namespace), name));
            }
        }
        _ => {}
    }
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
