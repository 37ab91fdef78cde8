//! Generates the CRDs from the types, each of which describes its fields fully in `schemars` attributes.

use gateway_api::backend::Backend;
use gateway_api::backend_traffic_policy::BackendTrafficPolicy;
use gateway_api::client_traffic_policy::ClientTrafficPolicy;
use gateway_api::envoy_extension_policy::EnvoyExtensionPolicy;
use gateway_api::envoy_patch_policy::EnvoyPatchPolicy;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::http_route_filter::HttpRouteFilterResource;
use gateway_api::kubernetes::metadata::Object;
use gateway_api::security_policy::SecurityPolicy;
use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use crate::{kubernetes, structural};

/// Every CRD, generated from the types, without the version annotation.
pub(crate) fn all_crds() -> Vec<Value> {
    vec![
        crd::<Backend>("be", CATEGORY, Status::Subresource, &[BACKEND_STATUS, AGE]),
        crd::<BackendTrafficPolicy>("btp", CATEGORY, Status::Subresource, &[AGE]),
        crd::<ClientTrafficPolicy>("ctp", CATEGORY, Status::Subresource, &[AGE]),
        crd::<EnvoyExtensionPolicy>("eep", &[], Status::Subresource, &[AGE]),
        crd::<EnvoyPatchPolicy>("epp", CATEGORY, Status::Subresource, &[ACCEPTED, PROGRAMMED, AGE]),
        crd::<EnvoyProxy>("eproxy", CATEGORY, Status::Subresource, &[]),
        crd::<HttpRouteFilterResource>("hrf", CATEGORY, Status::None, &[AGE]),
        crd::<SecurityPolicy>("sp", CATEGORY, Status::Subresource, &[AGE]),
    ]
}

/// The category of `kubectl get envoy-gateway`.
const CATEGORY: &[&str] = &["envoy-gateway"];

/// Whether the kind has a status subresource.
#[derive(Clone, Copy, PartialEq)]
enum Status {
    None,
    Subresource,
}

/// A column of `kubectl get`.
struct Column {
    name: &'static str,
    kind: &'static str,
    path: &'static str,
}

const AGE: Column = Column {
    name: "Age",
    kind: "date",
    path: ".metadata.creationTimestamp",
};
const BACKEND_STATUS: Column = Column {
    name: "Status",
    kind: "string",
    path: r#".status.conditions[?(@.type=="Accepted")].reason"#,
};
const ACCEPTED: Column = Column {
    name: "Accepted",
    kind: "string",
    path: r#".status.ancestors[0].conditions[?(@.type=="Accepted")].status"#,
};
const PROGRAMMED: Column = Column {
    name: "Programmed",
    kind: "string",
    path: r#".status.ancestors[0].conditions[?(@.type=="Programmed")].status"#,
};

/// The definition of one kind.
fn crd<T: Object + JsonSchema>(short_name: &str, categories: &[&str], status: Status, columns: &[Column]) -> Value {
    let mut definition = json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{}.{}", T::PLURAL, T::GROUP)},
        "spec": {
            "group": T::GROUP,
            "names": {
                "kind": T::KIND,
                "listKind": format!("{}List", T::KIND),
                "plural": T::PLURAL,
                "singular": T::KIND.to_lowercase(),
                "shortNames": [short_name],
                "categories": categories,
            },
            "scope": if T::NAMESPACED { "Namespaced" } else { "Cluster" },
            "versions": [{
                "name": T::VERSION,
                "served": true,
                "storage": true,
                "schema": {"openAPIV3Schema": schema::<T>()},
                "subresources": if status == Status::Subresource { json!({"status": {}}) } else { json!({}) },
                "additionalPrinterColumns": columns
                    .iter()
                    .map(|Column { name, kind, path }| json!({"name": name, "type": kind, "jsonPath": path}))
                    .collect::<Vec<_>>(),
            }],
        },
    });
    // The API server drops empty lists, so a second server-side apply, by Helm or Argo CD, would conflict on them.
    for (parent, list) in [
        ("/spec/names", "categories"),
        ("/spec/versions/0", "additionalPrinterColumns"),
    ] {
        if let Some(Value::Object(fields)) = definition.pointer_mut(parent) {
            fields.retain(|name, value| name != list || *value != json!([]));
        }
    }
    definition
}

/// The structural schema of a kind.
fn schema<T: Object + JsonSchema>() -> Value {
    // Uses the serialization schema: a field that is always serialized is required, one skipped when empty isn't.
    let root = SchemaSettings::draft2020_12()
        .for_serialize()
        .into_generator()
        .into_root_schema_for::<T>();
    let mut schema = structural::structural(root.to_value(), &kubernetes::complete);
    let mut properties = Map::from_iter([
        (
            "apiVersion".to_owned(),
            json!({"type": "string", "description": "Group and version of the kind."}),
        ),
        (
            "kind".to_owned(),
            json!({"type": "string", "description": "Kind of the object."}),
        ),
    ]);
    if let Some(Value::Object(fields)) = schema.get_mut("properties").map(Value::take) {
        properties.extend(fields);
    }
    // The API server validates metadata itself, and rejects a CRD that specifies more of it, even a description.
    properties.insert("metadata".to_owned(), json!({"type": "object"}));
    if let Value::Object(schema) = &mut schema {
        schema.insert("properties".to_owned(), properties.into());
        schema.insert("required".to_owned(), json!(["spec"]));
    }
    schema
}
