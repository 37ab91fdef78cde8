//! The types have every field of the CRDs that they mirror: a manifest with all fields survives a round trip.
//!
//! The tests that need upstream's CRDs are ignored; `make score` runs them.

use std::error::Error;
use std::path::Path;
use std::str::FromStr;

use gateway_api::backend_traffic_policy::BackendTrafficPolicy;
use gateway_api::client_traffic_policy::ClientTrafficPolicy;
use gateway_api::duration::Duration;
use gateway_api::envoy_extension_policy::EnvoyExtensionPolicy;
use gateway_api::envoy_patch_policy::EnvoyPatchPolicy;
use gateway_api::kubernetes::metadata::{self, Object, Timestamp};
use gateway_api::security_policy::SecurityPolicy;
use gateway_documents::reading;
use gateway_resources::decode;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use crate::reference;

const CRDS: &[&str] = &[
    "gateway-api-v1.6.1/experimental/gateway.networking.k8s.io_gatewayclasses.yaml",
    "gateway-api-v1.6.1/experimental/gateway.networking.k8s.io_gateways.yaml",
    "gateway-api-v1.6.1/experimental/gateway.networking.k8s.io_httproutes.yaml",
    "gateway-api-v1.6.1/experimental/gateway.networking.k8s.io_tlsroutes.yaml",
    "gateway-api-v1.6.1/experimental/gateway.networking.k8s.io_tcproutes.yaml",
    "gateway-api-v1.6.1/experimental/gateway.networking.k8s.io_udproutes.yaml",
    "gateway-api-v1.6.1/experimental/gateway.networking.k8s.io_referencegrants.yaml",
    "envoy-gateway-v1.9.0/gateway.envoyproxy.io_backends.yaml",
    "envoy-gateway-v1.9.0/gateway.envoyproxy.io_envoyproxies.yaml",
    "envoy-gateway-v1.9.0/gateway.envoyproxy.io_httproutefilters.yaml",
];

/// A kind that has a type, but isn't among the objects that are translated.
struct PolicyKind {
    kind: &'static str,
    plural: &'static str,
    /// Reads an object and writes it again.
    round_trip: fn(&Value) -> Result<Value, Box<dyn Error>>,
}

const POLICIES: &[PolicyKind] = &[
    policy::<BackendTrafficPolicy>(),
    policy::<ClientTrafficPolicy>(),
    policy::<EnvoyExtensionPolicy>(),
    policy::<EnvoyPatchPolicy>(),
    policy::<SecurityPolicy>(),
];

const fn policy<T: Object + Serialize + DeserializeOwned>() -> PolicyKind {
    PolicyKind {
        kind: T::KIND,
        plural: T::PLURAL,
        round_trip: |object| Ok(metadata::manifest(&reading::read::<T>(object)?)?),
    }
}

impl PolicyKind {
    /// The schema of the kind in Envoy Gateway's CRDs.
    fn schema(&self, crds: &Path) -> Value {
        let file = crds.join(format!(
            "envoy-gateway-v1.9.0/gateway.envoyproxy.io_{}.yaml",
            self.plural
        ));
        let crd: Value = serde_yaml::from_str(&std::fs::read_to_string(file).unwrap()).unwrap();
        crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"].clone()
    }
}

/// Cases with policies an API server refuses, but a file may hold.
const INVALID_CASES: &[&str] = &[
    "backendtrafficpolicy-dns-lookup-family",
    "backendtrafficpolicy-with-loadbalancer-invalid-consistent-hash-table-size",
    "backendtrafficpolicy-with-timeout-error",
    "clienttrafficpolicy-connection-limit-error",
    "clienttrafficpolicy-idle-timeout-with-error",
    "clienttrafficpolicy-timeout-with-error",
    "httproute-and-backendtrafficpolicy-with-timeout-error",
];

/// The number of samples for each schema. No enum of these CRDs has more values.
const ROUNDS: usize = 40;

#[test]
#[ignore = "needs the golden cases: make score"]
fn every_field_of_the_crds_survives_decoding() {
    let crds = reference::folder("../reference/crds");
    let mut faults = Vec::new();
    for name in CRDS {
        let text = std::fs::read_to_string(crds.join(name)).unwrap();
        let crd: Value = serde_yaml::from_str(&text).unwrap();
        let spec = &crd["spec"];
        for version in spec["versions"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|version| version["served"] == true)
        {
            for round in 0..ROUNDS {
                let mut sample = sample(&version["schema"]["openAPIV3Schema"], "", round);
                sample["apiVersion"] = format!(
                    "{}/{}",
                    spec["group"].as_str().unwrap(),
                    version["name"].as_str().unwrap()
                )
                .into();
                sample["kind"] = spec["names"]["kind"].clone();
                sample["metadata"] = json!({"name": "sample", "namespace": "here"});
                let decoded = decode::manifests(name, &sample.to_string());
                for finding in decoded.errors.iter().chain(&decoded.warnings) {
                    faults.push(format!("{name}: {}: {}", finding.path, finding.message));
                }
                assert_eq!(decoded.objects.len(), 1, "{name}: {faults:?}");
                for object in &decoded.objects {
                    let mut found = object.object.manifest().unwrap();
                    // Whatever version is read, one is written.
                    found["apiVersion"] = sample["apiVersion"].clone();
                    compare(name, "", &sample, &found, &mut faults);
                }
            }
        }
    }
    faults.sort();
    faults.dedup();
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

#[test]
#[ignore = "needs the golden cases: make score"]
fn every_policy_field_survives_a_round_trip() {
    let crds = reference::folder("../reference/crds");
    let mut faults = Vec::new();
    for policy @ PolicyKind { kind, round_trip, .. } in POLICIES {
        let schema = policy.schema(&crds);
        for round in 0..ROUNDS {
            let mut sample = sample(&schema, "", round);
            sample["apiVersion"] = "gateway.envoyproxy.io/v1alpha1".into();
            sample["kind"] = (*kind).into();
            match round_trip(&sample) {
                Ok(found) => compare(kind, "", &sample, &found, &mut faults),
                Err(error) => faults.push(format!("{kind}: {error}")),
            }
        }
    }
    faults.sort();
    faults.dedup();
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

/// A value for every field of a schema. Each round uses the next value of an enum.
fn sample(schema: &Value, name: &str, round: usize) -> Value {
    let members = schema["allOf"]
        .as_array()
        .and_then(|all| all.iter().find_map(|part| part["enum"].as_array()));
    if let Some(members) = schema["enum"].as_array().or(members) {
        return members[round % members.len()].clone();
    }
    if schema["x-kubernetes-int-or-string"] == true {
        return "1".into();
    }
    match schema["type"].as_str() {
        Some("object") => match (schema["properties"].as_object(), &schema["additionalProperties"]) {
            (Some(fields), _) => fields
                .iter()
                .map(|(name, schema)| (name.clone(), sample(schema, name, round)))
                .collect::<Map<_, _>>()
                .into(),
            (None, Value::Object(_)) => json!({"key": sample(&schema["additionalProperties"], name, round)}),
            (None, _) if name == "metadata" => json!({"name": "x", "labels": {"a": "b"}}),
            (None, _) if schema["x-kubernetes-preserve-unknown-fields"] == true => json!({"anything": 1}),
            (None, _) => json!({}),
        },
        Some("array") => json!([sample(&schema["items"], name, round)]),
        Some("boolean") => true.into(),
        Some("integer") => schema["minimum"].as_i64().unwrap_or(1).max(1).into(),
        Some("number") => json!(1.5),
        Some("string") if schema["format"] == "date-time" => "2026-01-31T12:00:00Z".into(),
        Some("string") if schema["format"] == "byte" => "dmFsdWU=".into(),
        Some("string")
            if schema["pattern"]
                .as_str()
                .is_some_and(|pattern| pattern.contains("(h|m|s|ms)")) =>
        {
            "3s".into()
        }
        // The CRDs allow any string here, but only these values are valid.
        Some("string") if name == "onInvalidMessage" => ["TerminateConnection", "TerminateStream"][round % 2].into(),
        Some("string") if name == "routingType" => ["Service", "Endpoint"][round % 2].into(),
        Some("string") if name == "mergeType" => ["StrategicMerge", "JSONMerge"][round % 2].into(),
        Some("string") if name == "type" => ["StrategicMerge", "JSONMerge"][round % 2].into(),
        Some("string") => format!("some {name}").into(),
        _ => json!({"anything": 1}),
    }
}

/// Records the fields of `sample` that are missing or different in `found`.
fn compare(source: &str, path: &str, sample: &Value, found: &Value, faults: &mut Vec<String>) {
    match (sample, found) {
        (Value::Object(sample), Value::Object(found)) => {
            for (key, value) in sample {
                match found.get(key) {
                    Some(other) => compare(source, &format!("{path}.{key}"), value, other, faults),
                    None => faults.push(format!("{source}: {path}.{key} was lost: {value}")),
                }
            }
        }
        (Value::Array(sample), Value::Array(found)) if sample.len() == found.len() => {
            for (value, other) in sample.iter().zip(found) {
                compare(source, &format!("{path}[]"), value, other, faults);
            }
        }
        _ if sample == found => {}
        (Value::String(sample), Value::String(found)) if is_respelled(sample, found) => {}
        // Envoy Gateway's percentages have 32 bits, too.
        (Value::Number(sample), Value::Number(found)) if found.is_f64() && as_f32(sample) == as_f32(found) => {}
        // A quantity may be written as a number.
        (Value::Number(sample), Value::String(found)) if sample.to_string() == *found => {}
        _ => faults.push(format!("{source}: {path} was {sample} and became {found}")),
    }
}

fn as_f32(number: &serde_json::Number) -> Option<f32> {
    number.to_string().parse().ok()
}

/// Whether both are the same duration or the same time.
fn is_respelled(one: &str, other: &str) -> bool {
    fn same<T: FromStr + PartialEq>(one: &str, other: &str) -> bool {
        matches!((one.parse::<T>(), other.parse::<T>()), (Ok(one), Ok(other)) if one == other)
    }
    same::<Duration>(one, other) || same::<Timestamp>(one, other)
}

#[test]
fn comparison_reports_changed_values_but_not_equal_durations() {
    let mut faults = Vec::new();
    let found = json!({"same": "1m30s", "time": "1s", "text": "b", "number": 2});
    compare(
        "p",
        "",
        &json!({"same": "90s", "time": "2s", "text": "a", "number": 1}),
        &found,
        &mut faults,
    );
    assert_eq!(faults.len(), 3, "{faults:?}");
}

#[test]
#[ignore = "needs the golden cases: make score"]
fn golden_inputs_decode_without_errors() {
    let corpus = reference::folder("translate");
    let mut cases: Vec<_> = std::fs::read_dir(corpus)
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    cases.sort();
    let mut errors = Vec::new();
    for case in cases {
        let name = case.file_name().unwrap().to_string_lossy().into_owned();
        match decode::config(&name, &std::fs::read_to_string(case.join("config.yaml")).unwrap()) {
            Ok(decoded) => errors.extend(decoded.warnings),
            Err(found) => errors.extend(found),
        }
        errors.extend(decode::manifests(&name, &std::fs::read_to_string(case.join("in.yaml")).unwrap()).errors);
    }
    // One object there spells its fields with capitals, which only Go's JSON reads.
    errors.retain(|error| error.file != "accesslog-als-backend");
    let text: Vec<_> = errors.iter().map(ToString::to_string).collect();
    assert!(errors.is_empty(), "{} errors:\n{}", errors.len(), text.join("\n"));
}

#[test]
#[ignore = "needs the golden cases: make score"]
fn golden_policies_survive_a_round_trip() {
    let corpus = reference::folder("translate");
    let crds = reference::folder("../reference/crds");
    let policies: Vec<_> = POLICIES.iter().map(|policy| (policy, policy.schema(&crds))).collect();
    let mut faults = Vec::new();
    let mut compared = 0;
    for case in std::fs::read_dir(corpus).unwrap() {
        let case = case.unwrap();
        let case_name = case.file_name().to_string_lossy().into_owned();
        if INVALID_CASES.contains(&case_name.as_str()) {
            continue;
        }
        let text = std::fs::read_to_string(case.path().join("in.yaml")).unwrap();
        for object in serde_yaml::Deserializer::from_str(&text) {
            let mut object = Value::deserialize(object).unwrap();
            let Some((policy, schema)) = policies.iter().find(|(policy, _)| object["kind"] == policy.kind) else {
                continue;
            };
            compared += 1;
            normalize_field_case(&mut object, schema);
            let source = format!("{case_name} {}", object["metadata"]["name"]);
            match (policy.round_trip)(&object) {
                Ok(found) => compare(&source, "", &object, &found, &mut faults),
                Err(error) => faults.push(format!("{source}: {error}")),
            }
        }
    }
    assert!(compared > 100, "only {compared} policies were found");
    // An empty list, null and false mean the same as an absent field.
    let harmless = [" was lost: []", " was lost: null", " was lost: false"];
    faults.retain(|fault| !harmless.iter().any(|text| fault.ends_with(text)));
    assert!(faults.is_empty(), "{} faults:\n{}", faults.len(), faults.join("\n"));
}

/// Gives field names the case that they have in the schema. Go ignores the case, and so does our decoding.
fn normalize_field_case(value: &mut Value, schema: &Value) {
    match value {
        Value::Object(fields) => {
            let known = schema["properties"].as_object();
            *fields = std::mem::take(fields)
                .into_iter()
                .map(|(name, mut value)| {
                    let right = known
                        .into_iter()
                        .flatten()
                        .find(|(known, _)| known.eq_ignore_ascii_case(&name));
                    let inner = right.map_or(&schema["additionalProperties"], |(_, schema)| schema);
                    normalize_field_case(&mut value, inner);
                    (right.map_or(name, |(known, _)| known.clone()), value)
                })
                .collect();
        }
        Value::Array(items) => {
            for item in items {
                normalize_field_case(item, &schema["items"]);
            }
        }
        _ => {}
    }
}
