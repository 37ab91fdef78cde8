//! The CustomResourceDefinitions of `gateway.envoyproxy.io`. `make generate` writes the files from the types.

use serde_json::{Value, json};

/// The annotation on every CRD here with the product version it shipped with, which the installer compares.
pub const VERSION_ANNOTATION: &str = "gateway.envoyproxy.io/crd-version";

/// The value of [`VERSION_ANNOTATION`] in this build.
pub const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Each kind and its CRD, ordered by name.
const FILES: [(&str, &str); 8] = [
    ("Backend", include_str!("backends.json")),
    ("BackendTrafficPolicy", include_str!("backendtrafficpolicies.json")),
    ("ClientTrafficPolicy", include_str!("clienttrafficpolicies.json")),
    ("EnvoyExtensionPolicy", include_str!("envoyextensionpolicies.json")),
    ("EnvoyPatchPolicy", include_str!("envoypatchpolicies.json")),
    ("EnvoyProxy", include_str!("envoyproxies.json")),
    ("HTTPRouteFilter", include_str!("httproutefilters.json")),
    ("SecurityPolicy", include_str!("securitypolicies.json")),
];

/// Every CRD, as an object of `apiextensions.k8s.io/v1`.
pub fn all() -> Vec<Value> {
    let mut crds: Vec<Value> = FILES
        .iter()
        .filter_map(|(_, text)| serde_json::from_str(text).ok())
        .collect();
    for crd in &mut crds {
        if let Some(Value::Object(metadata)) = crd.get_mut("metadata") {
            metadata.insert("annotations".to_owned(), json!({VERSION_ANNOTATION: VERSION}));
        }
    }
    crds
}

/// The schema of one kind of `gateway.envoyproxy.io`.
pub fn schema_of(kind: &str) -> Option<Value> {
    let (_, text) = FILES.iter().find(|(name, _)| *name == kind)?;
    let mut crd: Value = serde_json::from_str(text).ok()?;
    crd.pointer_mut("/spec/versions/0/schema/openAPIV3Schema")
        .map(Value::take)
}

#[cfg(test)]
mod tests {
    use gateway_api::kinds::{ENVOY_GATEWAY, ObjectKind};

    use super::*;

    #[test]
    fn every_envoy_gateway_kind_has_an_embedded_crd() {
        let ours = ObjectKind::ALL
            .iter()
            .map(|kind| kind.names())
            .filter(|names| names.group == ENVOY_GATEWAY);
        let without: Vec<_> = ours.filter(|names| schema_of(names.kind).is_none()).collect();
        assert_eq!((without, all().len()), (Vec::new(), FILES.len()));
    }
}
