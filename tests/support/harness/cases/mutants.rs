//! A case with one value replaced by an unusual one of its type.

use std::collections::BTreeSet;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_pipeline::PipelineOutput;
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::status::object::ObjectStatus;
use gateway_translate::translate::Translation;
use serde::Deserialize as _;
use serde_json::Value;

use crate::cases::TranslationCase;
use crate::rng::SeededRng;

/// Kinds whose errors must not affect the status of other routes.
const ISOLATED_KINDS: [&str; 8] = [
    "HTTPRoute",
    "GRPCRoute",
    "TLSRoute",
    "TCPRoute",
    "UDPRoute",
    "SecurityPolicy",
    "BackendTrafficPolicy",
    "EnvoyExtensionPolicy",
];

/// A changed case.
#[derive(Debug)]
pub struct Mutant {
    /// The manifests, with the change.
    pub manifests: String,
    /// What was changed: object, field, value.
    pub change: String,
    kind: String,
    key: ObjectKey,
}

impl Mutant {
    /// The other routes whose status the mutation changes. `outcome` is the mutant's translation.
    pub fn affected_other_routes(&self, case: &TranslationCase, outcome: &PipelineOutput) -> Vec<String> {
        // A policy that goes from one route to another changes both.
        if !ISOLATED_KINDS.contains(&self.kind.as_str()) || self.change.contains(" spec.target") {
            return Vec::new();
        }
        let original = case.applied(&case.manifests);
        let mut overlapping = self.overlapping_routes(&original.translation);
        overlapping.extend(self.overlapping_routes(&outcome.translation));

        let after = case.statuses(outcome);
        let mut affected = Vec::new();
        for old in &case.statuses(&original) {
            let Some(route) = original
                .translation
                .routes
                .keys()
                .find(|route| is_status_of(old, route))
            else {
                continue;
            };
            if self.is_mutated(route) || after.contains(old) {
                continue;
            }
            // An overlap with the mutated route may begin or end.
            let differs_in_overlaps = after.iter().any(|new| without_overlaps(new) == without_overlaps(old));
            if !(differs_in_overlaps && overlapping.contains(route)) {
                affected.push(format!("{} {}", old.kind, route.key));
            }
        }
        affected
    }

    fn is_mutated(&self, route: &RouteId) -> bool {
        route.kind.kind() == self.kind && route.key == self.key
    }

    /// The routes that have the same match as the mutated object on some listener.
    fn overlapping_routes<'t>(&self, translation: &'t Translation) -> BTreeSet<&'t RouteId> {
        let mut others = BTreeSet::new();
        let Some((mutated, fragment)) = translation.routes.iter().find(|(route, _)| self.is_mutated(route)) else {
            return others;
        };
        for (listener, _, routes) in fragment.parents.iter().flat_map(|parent| parent.attachments()) {
            if let Some(summary) = translation.listeners.get(&listener.ir_name) {
                others.extend(routes.iter().flat_map(|route| summary.conflicts(mutated, route)));
            }
        }
        others
    }
}

fn is_status_of(status: &ObjectStatus, route: &RouteId) -> bool {
    status.kind == route.kind.kind()
        && status.metadata.get("namespace") == Some(&route.key.namespace)
        && status.metadata.get("name") == Some(&route.key.name)
}

/// A route's `status` without its `RouteRulesOverlap` conditions.
fn without_overlaps(status: &ObjectStatus) -> ObjectStatus {
    let mut rest = status.clone();
    let parents = rest.status.get_mut("parents").and_then(Value::as_array_mut);
    for parent in parents.into_iter().flatten() {
        if let Some(conditions) = parent.get_mut("conditions").and_then(Value::as_array_mut) {
            conditions.retain(|condition| condition["type"] != "RouteRulesOverlap");
        }
    }
    rest
}

/// Strings that some parser may treat specially: as an address, path, expression, format, duration, name or
/// certificate.
const TEXTS: &[&str] = &[
    "",
    " ",
    "a b",
    "é",
    "a\nb",
    "\u{1}",
    "%",
    "%%",
    "%NOPE%",
    "%REQ(A?B?C)%",
    "%START_TIME(%n)%",
    "(",
    "[a-",
    "(?x)a",
    "[[:foo:]]",
    "(a{500}){3}",
    "^/a/(b|c)$",
    "\\1",
    "*",
    "*.example.com",
    "*.EXAMPLE.com",
    "a.*.com",
    "example.com.",
    "example.com:80",
    "..",
    "/",
    "//",
    "/../a",
    "/a?b",
    "/a#b",
    "/a%2fb",
    "/%zz",
    "http://example.com/a",
    "https://[::1]:99999/",
    ":authority",
    ":path",
    "host",
    "x_under",
    "X-Upper",
    "a:b",
    "0",
    "-1",
    "0s",
    "1ns",
    "999us",
    "1ms",
    "24h",
    "1000000h",
    "0.5",
    "1Ki",
    "0Ki",
    "9Ei",
    "1m",
    "127.0.0.1",
    "0.0.0.0",
    "255.255.255.255",
    "10.0.0.0/33",
    "10.0.0.1/8",
    "::1",
    "::/0",
    "fe80::1%eth0",
    "::ffff:1.2.3.4",
    "/var/run/a.sock",
    "TLS_AES_128_GCM_SHA256",
    "ECDHE-RSA-AES128-GCM-SHA256",
    "NOPE",
    "h2",
    "spiffe://example.com/a",
    "size(request.path) > 1",
    "nope(1)",
    "{}",
    "[]",
    "null",
    "true",
    "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----",
    "MIIB",
    "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa",
];
/// Numbers at the edges of what fields hold.
const NUMBERS: &[i64] = &[
    0,
    1,
    -1,
    2,
    7,
    100,
    101,
    199,
    599,
    600,
    1_000,
    19_001,
    19_003,
    65_535,
    65_536,
    16_777_215,
    16_777_216,
    2_147_483_647,
    2_147_483_648,
    4_294_967_295,
    4_294_967_296,
    9_007_199_254_740_993,
];

/// The API groups whose objects are mutated.
const GROUPS: [&str; 3] = ["gateway.networking.k8s.io/", "gateway.envoyproxy.io/", "v1"];

/// `manifests` with one value changed, if there is one that may be.
pub fn mutant(manifests: &str, rng: &mut SeededRng) -> Option<Mutant> {
    let documents = serde_yaml::Deserializer::from_str(manifests);
    let mut objects: Vec<Value> = documents
        .filter_map(|document| Value::deserialize(document).ok())
        .collect();
    let mut candidates = Vec::new();
    for (index, object) in objects.iter().enumerate() {
        if may_be_mutated(object) {
            candidates.push(index);
        }
    }
    let object = objects.get_mut(*rng.pick(&candidates)?)?;
    let kind = object["kind"].as_str()?.to_owned();
    let name = object.pointer("/metadata/name")?.as_str()?.to_owned();
    let key = ObjectKey::new(object["metadata"]["namespace"].as_str().unwrap_or("default"), &name);

    let pointer = rng.pick(&mutable_fields(object))?.clone();
    let value = object.pointer_mut(&pointer)?;
    *value = unusual_value(value, rng)?;

    let field = pointer.trim_start_matches('/').replace('/', ".");
    let change = format!("{kind} {name} {field} = {value}");
    let documents: Vec<String> = objects.iter().map(|object| format!("{object}\n")).collect();
    Some(Mutant {
        manifests: documents.join("---\n"),
        change,
        kind,
        key,
    })
}

fn may_be_mutated(object: &Value) -> bool {
    let version = object["apiVersion"].as_str().unwrap_or_default();
    GROUPS.iter().any(|group| version.starts_with(group)) && object["kind"] != "Namespace"
}

/// The JSON pointers of the values of `object` that may be replaced.
fn mutable_fields(object: &Value) -> Vec<String> {
    let mut pointers = Vec::new();
    for part in ["spec", "data", "stringData", "endpoints", "ports"] {
        if let Some(value) = object.get(part) {
            collect_leaves(value, &format!("/{part}"), &mut pointers);
        }
    }
    pointers
}

/// A replacement for `value`, of the same type.
fn unusual_value(value: &Value, rng: &mut SeededRng) -> Option<Value> {
    Some(match value {
        Value::Bool(flag) => Value::Bool(!*flag),
        Value::Number(_) => Value::from(*rng.pick(NUMBERS)?),
        _ => Value::from(*rng.pick(TEXTS)?),
    })
}

/// Adds the JSON pointers of all scalars below `value`, which is at `path`.
fn collect_leaves(value: &Value, path: &str, found: &mut Vec<String>) {
    match value {
        Value::Object(fields) => {
            for (name, field) in fields {
                let escaped = name.replace('~', "~0").replace('/', "~1");
                collect_leaves(field, &format!("{path}/{escaped}"), found);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect_leaves(item, &format!("{path}/{index}"), found);
            }
        }
        Value::Null => {}
        Value::Bool(_) | Value::Number(_) | Value::String(_) => found.push(path.to_owned()),
    }
}
