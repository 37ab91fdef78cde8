//! Finds the references to other objects in a manifest, each with its field.

use std::fmt::Write as _;

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::Value;

/// What counts as a reference.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReferenceMatching {
    /// The fields that translation reads as references.
    ByField,
    /// Also anything else with the shape of one, so that the Secret of a new field is fetched without a change here.
    Generous,
}

/// One reference.
#[derive(Clone, Debug, PartialEq)]
pub struct Reference<'v> {
    /// Its field path.
    pub path: String,
    /// The kind that it names, or else the default of its field.
    pub kind: &'v str,
    /// The name.
    pub name: &'v str,
    /// Its fields; a string for `gatewayClassName`.
    pub value: &'v Value,
}

impl<'v> Reference<'v> {
    /// The reference at or around `path` in `manifest`.
    pub fn around(manifest: &'v Value, mut path: &str) -> Option<Self> {
        loop {
            let pointer = format!("/{}", path.replace(['.', '['], "/").replace(']', ""));
            if let Some(value) = manifest.pointer(&pointer)
                && let Some(reference) = Self::read(path, value, ReferenceMatching::ByField)
            {
                return Some(reference);
            }
            (path, _) = path.rsplit_once(['.', '['])?;
        }
    }

    /// The references in and below `value`, which is the field at `path`.
    pub fn all_in(value: &'v Value, path: &str, matching: ReferenceMatching) -> Vec<Self> {
        let mut found = Vec::new();
        collect(value, &mut path.to_owned(), matching, &mut found);
        found
    }

    /// The references of an object of `kind`.
    pub fn all_of(kind: ObjectKind, manifest: &'v Value, matching: ReferenceMatching) -> Vec<Self> {
        // A ReferenceGrant only permits references; it makes none.
        let makes_references = kind.names().group.starts_with("gateway.") && kind != ObjectKind::ReferenceGrant;
        match manifest.get("spec") {
            Some(spec) if makes_references => Self::all_in(spec, "spec", matching),
            _ => Vec::new(),
        }
    }

    fn read(path: &str, value: &'v Value, matching: ReferenceMatching) -> Option<Self> {
        let last_step = path.rsplit('.').next()?;
        let field = last_step.split('[').next()?;
        let name = if field == "gatewayClassName" {
            value
        } else {
            value.get("name")?
        };
        let name = name.as_str().filter(|name| !name.is_empty())?;
        let default_kind = match default_kind(path, field) {
            None if matching == ReferenceMatching::Generous && has_shape_of_reference(value) => "Secret",
            kind => kind?,
        };
        Some(Self {
            path: path.to_owned(),
            kind: non_empty(value, "kind").unwrap_or(default_kind),
            name,
            value,
        })
    }

    /// Its group as it is written.
    pub fn group(&self) -> &'v str {
        non_empty(self.value, "group").unwrap_or_default()
    }

    /// Its namespace, if the object that has it is in `own_namespace`.
    pub fn namespace(&self, own_namespace: &'v str) -> &'v str {
        non_empty(self.value, "namespace").unwrap_or(own_namespace)
    }

    /// The key of the object that it names, if the object that has it is in `own_namespace`.
    pub fn key(&self, own_namespace: &str) -> ObjectKey {
        if ObjectKind::named(self.kind).is_some_and(|kind| !kind.names().namespaced) {
            return ObjectKey::cluster(self.name);
        }
        ObjectKey::new(self.namespace(own_namespace), self.name)
    }

    /// The port that it names.
    pub fn port(&self) -> Option<i64> {
        self.value.get("port")?.as_i64()
    }
}

fn non_empty<'v>(value: &'v Value, field: &str) -> Option<&'v str> {
    value.get(field)?.as_str().filter(|text| !text.is_empty())
}

fn collect<'v>(value: &'v Value, path: &mut String, matching: ReferenceMatching, found: &mut Vec<Reference<'v>>) {
    found.extend(Reference::read(path, value, matching));
    let length = path.len();
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        // Writing to a string can't fail.
        let _ = write!(path, "[{index}]");
        collect(item, path, matching, found);
        path.truncate(length);
    }
    for (name, field) in value.as_object().into_iter().flatten() {
        if length > 0 {
            path.push('.');
        }
        path.push_str(name);
        collect(field, path, matching, found);
        path.truncate(length);
    }
}

/// The kind that `field`, the last one of `path`, names by default; `None` if it is no reference.
fn default_kind(path: &str, field: &str) -> Option<&'static str> {
    match field {
        // The proxies' pod template names objects that translation doesn't read.
        _ if path.starts_with("spec.provider.") => None,
        "gatewayClassName" => Some("GatewayClass"),
        "backendRef" | "backendRefs" | "kubernetesService" => Some("Service"),
        "parentRef" | "parentRefs" => Some("Gateway"),
        "valueRef" if path.ends_with(".localJWKS.valueRef") => Some("ConfigMap"),
        "users" => Some("Secret"),
        _ => ["Ref", "Refs", "Secret"]
            .iter()
            .any(|end| field.ends_with(end))
            .then_some("Secret"),
    }
}

fn has_shape_of_reference(value: &Value) -> bool {
    // A reference has only scalars, except that a backendRef may have filters of its own.
    let mut fields = value.as_object().into_iter().flatten();
    let is_nested = fields.any(|(name, field)| field.is_object() || (field.is_array() && name != "filters"));
    // A name with a value is something like a header.
    !is_nested && (value.get("kind").is_some() || value.get("value").is_none())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn reference_without_a_kind_has_the_default_of_its_field() {
        let route = json!({"spec": {
            "parentRefs": [{"name": "edge", "namespace": "infra"}],
            "rules": [{"name": "all", "backendRefs": [{"name": "cart", "port": 80}]}],
        }});
        for matching in [ReferenceMatching::ByField, ReferenceMatching::Generous] {
            let found = Reference::all_of(ObjectKind::HttpRoute, &route, matching);
            let named: Vec<String> = found
                .iter()
                .map(|found| format!("{} {}", found.kind, found.key("shop")))
                .collect();
            assert_eq!(named, ["Gateway infra/edge", "Service shop/cart"]);
        }
    }

    #[test]
    fn reference_around_a_field_is_the_innermost_one_and_no_named_rule() {
        let backend = json!({"name": "cart", "filters": [{"extensionRef": {"name": "page"}}]});
        let route = json!({"spec": {"rules": [{"name": "all", "backendRefs": [backend]}]}});
        let around = |path| Reference::around(&route, path).map(|found| found.name);
        assert_eq!(around("spec.rules[0].backendRefs[0].port"), Some("cart"));
        assert_eq!(
            around("spec.rules[0].backendRefs[0].filters[0].extensionRef.name"),
            Some("page")
        );
        assert_eq!(around("spec.rules[0].name"), None);
    }
}
