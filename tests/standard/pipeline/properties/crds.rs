//! Proof that every object that Envoy Gateway v1.9.0's CustomResourceDefinitions accept stays valid with ours, and gets the
//! same defaults. Ours may add optional fields and enum values, and relax bounds and rules.
//!
//! The tests that need upstream's CRDs are ignored; `make score` runs them.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Write as _;

use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use gateway_api::envoy_proxy::kubernetes_infra::MergeType;
use gateway_ir::merge::{merge, strategic};
use gateway_resources::crds;
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use crate::reference;

/// The API server stores an object, with its last applied configuration, in one etcd record.
const MAX_CRD_BYTES: usize = 1 << 20;

/// Changes that were reviewed by hand: a part of the changed rule, and why objects of v1.9.0 are unaffected.
const REVIEWED: &[(&str, &str)] = &[
    (
        "|| has(self.requestHeaders)",
        "a response override has one more way to match",
    ),
    (
        "'Service', 'ServiceImport', 'Backend']",
        "a BackendTrafficPolicy has more kinds of targets",
    ),
    (
        "kind == 'Service' ? '' :",
        "only the new kinds of targets have other groups",
    ),
    ("!has(self.http3) ||", "it applies only with the new field"),
    (
        "self.requestBuffer.mode == 'LimitOnly'",
        "the new mode is an exception to the old rule",
    ),
    ("has(self.code) || has(self.name)", "`code` was required"),
    (
        "'GRPCRoute', 'TCPRoute', 'UDPRoute']",
        "a SecurityPolicy has one more kind of target",
    ),
];

#[test]
#[ignore = "needs the golden cases: make score"]
fn crds_accept_every_object_that_envoy_gateway_crds_accept() {
    let folder = reference::folder("../reference/crds/envoy-gateway-v1.9.0");
    let mut theirs = BTreeMap::new();
    for entry in std::fs::read_dir(folder).unwrap() {
        let text = std::fs::read_to_string(entry.unwrap().path()).unwrap();
        let crd: Value = serde_yaml::from_str(&text).unwrap();
        theirs.insert(crd["metadata"]["name"].as_str().unwrap().to_owned(), crd);
    }
    let mut differences = Vec::new();
    let mut changes = Vec::new();
    let mut ours = BTreeSet::new();
    for crd in crds::all() {
        let name = crd["metadata"]["name"].as_str().unwrap().to_owned();
        let Some(reference) = theirs.get(&name) else {
            differences.push(format!("{name}: only ours"));
            continue;
        };
        let (frame, schemas) = split(&crd);
        let (their_frame, their_schemas) = split(reference);
        if frame != their_frame {
            differences.push(format!("{name}: ours {frame}, theirs {their_frame}"));
        }
        for (our_schema, their_schema) in schemas.iter().zip(&their_schemas) {
            find_stricter_constraints(&name, our_schema, their_schema, &mut changes);
        }
        ours.insert(name);
    }
    differences.extend(
        theirs
            .keys()
            .filter(|name| !ours.contains(*name))
            .map(|name| format!("{name}: missing")),
    );
    let unused = REVIEWED
        .iter()
        .filter(|(part, _)| !changes.iter().any(|(_, change)| change.contains(part)));
    differences.extend(unused.map(|(part, _)| format!("{part} is in REVIEWED, but has not changed")));
    changes.retain(|(_, change)| !REVIEWED.iter().any(|(part, _)| change.contains(part)));
    differences.extend(changes.iter().map(|(path, change)| format!("{path} {change}")));
    assert!(
        differences.is_empty(),
        "{} differences:\n{}",
        differences.len(),
        differences.join("\n")
    );
}

/// A CRD's spec without its schemas, and the schemas.
fn split(crd: &Value) -> (Value, Vec<Value>) {
    let mut spec = normalized(&crd["spec"]);
    let versions = spec["versions"].as_array_mut().unwrap().iter_mut();
    let schemas = versions
        .map(|version| version["schema"]["openAPIV3Schema"].take())
        .collect();
    (spec, schemas)
}

/// Notes where `ours` may reject or default an object that `theirs` accepts: each as a path, and what is found there.
fn find_stricter_constraints(path: &str, ours: &Value, theirs: &Value, found: &mut Vec<(String, String)>) {
    let list = |value: &Value| value.as_array().cloned().unwrap_or_default();
    let is_within = |some: &Value, all: &Value| list(some).iter().all(|item| list(all).contains(item));
    let keywords: BTreeSet<&String> = [ours, theirs]
        .into_iter()
        .filter_map(Value::as_object)
        .flat_map(Map::keys)
        .collect();
    for keyword in keywords {
        let our = &ours[keyword];
        let their = &theirs[keyword];
        let bounds = our.as_f64().zip(their.as_f64());
        let holds = match keyword.as_str() {
            "properties" => {
                for (field, schema) in their.as_object().into_iter().flatten() {
                    match our.get(field) {
                        Some(our) => find_stricter_constraints(&format!("{path}.{field}"), our, schema, found),
                        None => found.push((format!("{path}.{field}"), "is missing".to_owned())),
                    }
                }
                let added = our
                    .as_object()
                    .into_iter()
                    .flatten()
                    .filter(|(field, _)| their.get(*field).is_none());
                let defaulted = added.filter(|(_, schema)| schema.get("default").is_some());
                found.extend(
                    defaulted.map(|(field, _)| (format!("{path}.{field}"), "is new and has a default".to_owned())),
                );
                true
            }
            "items" | "additionalProperties" if our.is_object() && their.is_object() => {
                find_stricter_constraints(&format!("{path}[]"), our, their, found);
                true
            }
            "x-kubernetes-validations" => {
                // An added rule about a new field or value is assumed to hold for old objects. A replaced rule is not.
                let news = new_names(ours, theirs);
                let only_adds = is_within(their, our);
                let is_about_news = |rule: &Value| {
                    let mut words = rule.as_str().unwrap().split(|sign: char| !sign.is_alphanumeric());
                    only_adds && words.any(|word| news.contains(word))
                };
                let changed = list(our)
                    .into_iter()
                    .filter(|rule| !list(their).contains(rule) && !is_about_news(rule));
                found.extend(changed.map(|rule| (path.to_owned(), format!("has the rule {rule}"))));
                true
            }
            "required" => is_within(our, their),
            "enum" => our.is_null() || (!their.is_null() && is_within(their, our)),
            "maximum" | "maxLength" | "maxItems" | "maxProperties" => {
                our.is_null() || bounds.is_some_and(|(our, their)| our >= their)
            }
            "minimum" | "minLength" | "minItems" | "minProperties" => {
                our.is_null() || bounds.is_some_and(|(our, their)| our <= their)
            }
            "pattern" => our.is_null() || our == their,
            _ => our == their,
        };
        if !holds {
            found.push((path.to_owned(), format!("has {keyword} {our} instead of {their}")));
        }
    }
}

/// The field names and enum values that only `ours` has, at any depth.
fn new_names(ours: &Value, theirs: &Value) -> BTreeSet<String> {
    let values = ours["enum"].as_array().into_iter().flatten();
    let values = values.filter(|value| theirs["enum"].as_array().is_some_and(|known| !known.contains(value)));
    let mut words: BTreeSet<String> = values.filter_map(Value::as_str).map(str::to_owned).collect();
    for (field, schema) in ours["properties"].as_object().into_iter().flatten() {
        match theirs["properties"].get(field) {
            Some(known) => words.extend(new_names(schema, known)),
            None => words.extend([field.clone()]),
        }
    }
    if ours["items"].is_object() {
        words.extend(new_names(&ours["items"], &theirs["items"]));
    }
    words
}

#[test]
fn schema_comparison_flags_tightened_but_not_relaxed_constraints() {
    let old = json!({
        "properties": {"a": {"enum": ["A"], "maxLength": 5, "default": "A"}},
        "required": ["a"],
        "x-kubernetes-validations": ["self.a != ''"],
    });
    let found = |change: Value| {
        let mut new = old.clone();
        let mut found = Vec::new();
        merge(&mut new, &change, MergeType::JsonMerge, &strategic::ENVOY_PROXY).unwrap();
        find_stricter_constraints("", &new, &old, &mut found);
        found.len()
    };
    let rules = |rules: &[&str]| json!({"properties": {"b": {}}, "x-kubernetes-validations": rules});
    for relaxed in [
        json!({"properties": {"a": {"enum": ["A", "B"], "maxLength": 6}}, "required": null}),
        rules(&[]),
        rules(&["self.a != ''", "!has(self.b) || self.a == 'A'"]),
    ] {
        assert_eq!(found(relaxed.clone()), 0, "{relaxed}");
    }
    for tightened in [
        json!({"properties": {"a": null}}),
        json!({"properties": {"a": {"enum": ["B"]}}}),
        json!({"properties": {"a": {"maxLength": 4}}}),
        json!({"properties": {"a": {"minLength": 1}}}),
        json!({"properties": {"a": {"default": null}}}),
        json!({"properties": {"b": {"default": 1}}}),
        json!({"properties": {"b": {}}, "required": ["a", "b"]}),
        rules(&["self.a != ''", "self.a != 'A'"]),
        rules(&["self.a != '' && has(self.b)"]),
    ] {
        assert_eq!(found(tightened.clone()), 1, "{tightened}");
    }
}

/// A CRD, or a part of one, without descriptions and empty lists, and with sorted lists.
fn normalized(part: &Value) -> Value {
    match part {
        Value::Object(fields) => {
            let mut fields: Map<_, _> = fields
                .iter()
                .map(|(key, value)| (key.clone(), normalized(value)))
                .filter(|(_, value)| !empty(value))
                .collect();
            if fields.get("description").is_some_and(Value::is_string) {
                fields.remove("description");
            }
            for key in ["required", "enum"] {
                sort(fields.get_mut(key));
            }
            if let Some(Value::Array(rules)) = fields.get_mut("x-kubernetes-validations") {
                for rule in rules.iter_mut() {
                    *rule = rule["rule"].as_str().unwrap().trim().into();
                }
            }
            sort(fields.get_mut("x-kubernetes-validations"));
            intersect_all_of_enums(&mut fields);
            fields.into()
        }
        Value::Array(items) => items.iter().map(normalized).collect(),
        other => other.clone(),
    }
}

fn empty(value: &Value) -> bool {
    value.as_array().is_some_and(Vec::is_empty)
}

fn sort(list: Option<&mut Value>) {
    if let Some(Value::Array(items)) = list {
        items.sort_by_key(ToString::to_string);
    }
}

/// Upstream declares some enums on the type and again on the field: `allOf: [{enum: …}, {enum: …}]`. This replaces them
/// with their intersection.
fn intersect_all_of_enums(fields: &mut Map<String, Value>) {
    let Some(Value::Array(parts)) = fields.get("allOf") else {
        return;
    };
    let lists: Option<Vec<_>> = parts.iter().map(|part| part["enum"].as_array()).collect();
    let Some([first, more @ ..]) = lists.as_deref() else {
        return;
    };
    let allowed = first
        .iter()
        .filter(|value| more.iter().all(|list| list.contains(value)))
        .cloned()
        .collect();
    fields.remove("allOf");
    fields.insert("enum".to_owned(), allowed);
}

#[test]
fn crd_schemas_are_structural_and_every_cel_rule_has_a_message() {
    for crd in crds::all() {
        let name = crd["metadata"]["name"].as_str().unwrap();
        let mut faults = Vec::new();
        check_structural(
            name,
            &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"],
            &mut faults,
        );
        assert!(faults.is_empty(), "{}", faults.join("\n"));
    }
}

/// Checks the API server's requirements for a structural schema.
fn check_structural(path: &str, schema: &Value, faults: &mut Vec<String>) {
    let open = schema["x-kubernetes-preserve-unknown-fields"] == true || schema["x-kubernetes-int-or-string"] == true;
    if !schema["type"].is_string() && !open {
        faults.push(format!("{path} has no type"));
    }
    for keyword in ["$ref", "oneOf", "nullable", "$defs", "title"] {
        if schema.get(keyword).is_some() {
            faults.push(format!("{path} has {keyword}"));
        }
    }
    for rule in schema["x-kubernetes-validations"].as_array().into_iter().flatten() {
        if rule["message"].as_str().is_none_or(str::is_empty) {
            faults.push(format!("{path}: {rule} says nothing when it is broken"));
        }
    }
    for (field, schema) in schema["properties"].as_object().into_iter().flatten() {
        check_structural(&format!("{path}.{field}"), schema, faults);
    }
    for keyword in ["items", "additionalProperties"] {
        if schema[keyword].is_object() {
            check_structural(&format!("{path}[]"), &schema[keyword], faults);
        }
    }
}

#[test]
fn crd_schemas_declare_metadata_as_a_plain_object() {
    for definition in crds::all() {
        let schema = &definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"];
        assert_eq!(
            schema["properties"]["metadata"],
            json!({"type": "object"}),
            "{}",
            definition["metadata"]["name"]
        );
    }
}

#[test]
fn crds_are_below_the_size_limit_and_have_the_version_annotation() {
    for crd in crds::all() {
        let size = crd.to_string().len();
        assert!(size < MAX_CRD_BYTES, "{} takes {size} bytes", crd["metadata"]["name"]);
        assert_eq!(crd["metadata"]["annotations"][crds::VERSION_ANNOTATION], crds::VERSION);
    }
}

fn packed(text: &str) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::best());
    packed.write_all(text.as_bytes()).unwrap();
    packed.finish().unwrap()
}

/// The compressed Gateway API schemas of `shared/resources/src/schema`.
const PACKED: &str = concat!(
    env!("CARGO_MANIFEST_DIR"),
    "/../../../shared/resources/src/schema/gateway_api/schemas.json.gz"
);

/// `BLESS=1 GATEWAY_API=experimental-install.yaml cargo test --workspace --test properties -- --ignored of_gateway_api`
/// writes the file from a release. It holds v1.6.1, which `schema/gateway_api_changes.rs` builds on.
#[test]
#[ignore = "needs the golden cases: make score"]
fn embedded_schemas_of_gateway_api_match_its_release() {
    let given = std::env::var_os("GATEWAY_API").map(std::path::PathBuf::from);
    let text = match &given {
        Some(file) => std::fs::read_to_string(file).unwrap(),
        None => {
            let folder = reference::folder("../reference/crds/gateway-api-v1.6.1/experimental");
            let files = std::fs::read_dir(folder)
                .unwrap()
                .map(|file| std::fs::read_to_string(file.unwrap().path()).unwrap());
            files.collect::<Vec<_>>().join("\n---\n")
        }
    };
    let schemas = Value::Object(schemas(&text));
    if given.is_some() && gateway_bless::is_requested() {
        std::fs::write(PACKED, packed(&schemas.to_string())).unwrap();
    }
    let packed: Value = serde_json::from_reader(GzDecoder::new(std::fs::File::open(PACKED).unwrap())).unwrap();
    assert!(packed == schemas, "{PACKED} is not current");
}

/// The schemas of all CRDs in the Gateway API group, by `Kind/version`, without descriptions and status.
fn schemas(text: &str) -> Map<String, Value> {
    let mut found = BTreeMap::new();
    for document in serde_yaml::Deserializer::from_str(text) {
        let definition = Value::deserialize(document).unwrap();
        let spec = &definition["spec"];
        let kind = &spec["names"]["kind"];
        if definition["kind"] != "CustomResourceDefinition" || spec["group"] != "gateway.networking.k8s.io" {
            continue;
        }
        for version in spec["versions"].as_array().unwrap() {
            let mut schema = without_descriptions(&version["schema"]["openAPIV3Schema"]);
            schema["properties"]
                .as_object_mut()
                .unwrap()
                .retain(|field, _| field == "spec");
            found.insert(
                format!("{}/{}", kind.as_str().unwrap(), version["name"].as_str().unwrap()),
                schema,
            );
        }
    }
    assert!(found.len() > 10, "{:?}", found.keys());
    found.into_iter().collect()
}

fn without_descriptions(schema: &Value) -> Value {
    match schema {
        Value::Object(keywords) => keywords
            .iter()
            // A field may have that name, too.
            .filter(|(keyword, value)| *keyword != "description" || !value.is_string())
            .map(|(keyword, value)| (keyword.clone(), without_descriptions(value)))
            .collect(),
        Value::Array(items) => items.iter().map(without_descriptions).collect(),
        other => other.clone(),
    }
}
