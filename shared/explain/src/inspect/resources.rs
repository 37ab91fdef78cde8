//! Envoy resources as they are served and as the proxies have them, and the diff between the two.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_xds::message::json::to_json;
use gateway_xds::plain_name;
use gateway_xds::table::{Resource, ResourceType, Table};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::parts::{Part, parts};
use super::traffic::Silent;
use crate::redaction;
use crate::reports::facts::Facts;
use crate::reports::facts::localities::localities;
use crate::reports::facts::provenance::origin;
use crate::reports::report::{API_VERSION, Subject};
use crate::reports::traffic::services::of_policies;

/// The maximum number of differences reported per resource.
const DIFFERENCES: usize = 20;

/// Envoy's placeholder for a redacted field, as text and as base64 bytes.
const KEPT_BY_ENVOY: [&str; 2] = ["[redacted]", "W3JlZGFjdGVkXQ=="];

/// Resources of some fleets.
#[apply(output_struct!)]
pub struct ResourceList {
    /// [`API_VERSION`].
    pub api_version: String,
    /// `ResourceList`.
    pub kind: String,
    /// One for each resource, and for each version that proxies have of it.
    #[serde_with(skip_apply)]
    pub items: Vec<Held>,
    /// Proxies that didn't respond.
    pub unknown: Vec<Silent>,
    /// What was omitted because the caller may not read it, one sentence each.
    pub hidden: Vec<String>,
}

/// One resource, in one version.
#[apply(output_struct!)]
pub struct Held {
    /// The fleet it is served to.
    pub fleet: String,
    /// The common Envoy name of its type.
    #[serde(rename = "type")]
    pub resource_type: String,
    /// Its name.
    pub name: String,
    /// The object it is named after.
    pub object: Option<Subject>,
    /// Its version, as on the wire; absent for endpoints, which have none there.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub version: String,
    /// Its state at the proxies; absent if none was queried.
    pub state: Option<HeldState>,
    /// Why it isn't in use, if Envoy reports an error.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// The proxies that have this version or, if it is missing, that lack it.
    pub proxies: Vec<String>,
    /// When the first of them got it, in milliseconds since 1970.
    pub updated: Option<u64>,
    /// What is in it.
    pub parts: Vec<Part>,
    /// How it differs from the served version.
    pub differences: Vec<Difference>,
}

/// The state of a resource at a proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum HeldState {
    /// It is served, and the proxy doesn't have it.
    Missing,
    /// The proxy's version differs from the served one.
    Differs,
    /// The proxy has it, and it isn't served any more.
    Left,
    /// The proxy has it, but it is still warming.
    Warming,
    /// The proxy has the served version.
    Current,
}

/// A field that differs.
#[apply(output_struct!)]
pub struct Difference {
    /// The path of the field.
    pub path: String,
    /// What is served, as JSON; empty where it isn't there.
    pub intended: String,
    /// What the proxy has.
    pub actual: String,
}

/// One resource as one proxy has it.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Had {
    /// Its name.
    pub name: String,
    /// Its version; empty for endpoints.
    pub version: String,
    /// When it was last updated, in milliseconds since 1970.
    pub updated: Option<u64>,
    /// Whether it is still warming.
    pub warming: bool,
    /// The last error that Envoy reported for it.
    pub error: String,
    /// Whether its version is the served one; endpoints are compared by `parts` instead.
    pub as_served: bool,
    /// The resource itself, if it isn't the served version and could be read.
    pub content: Option<Resource>,
    /// Its parts, if only those are known.
    pub parts: Vec<Part>,
}

impl ResourceList {
    /// A list of these.
    pub fn new(items: Vec<Held>, mut unknown: Vec<Silent>) -> Self {
        // A proxy that doesn't respond is reported once for each type.
        unknown.sort();
        unknown.dedup();
        let (api_version, kind) = (API_VERSION.to_owned(), "ResourceList".to_owned());
        Self { api_version, kind, items, unknown, hidden: Vec::new() }
    }
}

/// The resources of `kind` in `table`, which is served to the fleet `ir_key`.
pub fn served(facts: &Facts<'_>, ir_key: &str, table: &Table, kind: ResourceType) -> Vec<Held> {
    let all = table.of(kind).iter();
    all.map(|resource| Held {
        parts: parts(facts, kind, resource),
        version: resource.version_info(),
        ..bare(facts, ir_key, kind, &resource.name)
    })
    .collect()
}

/// Compares the resources of `kind` that each proxy `has` with those served to the fleet. Proxies with the same version
/// share one item.
pub fn held(
    facts: &Facts<'_>,
    ir_key: &str,
    table: &Table,
    kind: ResourceType,
    has: &[(String, Vec<Had>)],
) -> Vec<Held> {
    let mut found: BTreeMap<(String, HeldState, String), Held> = BTreeMap::new();
    for (proxy, resources) in has {
        let mut seen: BTreeSet<&str> = BTreeSet::new();
        for had in resources {
            seen.insert(&had.name);
            let one = one(facts, ir_key, table, kind, had);
            let Some(state) = one.state else { continue };
            let item = found.entry((had.name.clone(), state, one.version.clone())).or_insert(one);
            item.proxies.push(proxy.clone());
            item.updated = item.updated.into_iter().chain(had.updated).min();
        }
        for resource in table.of(kind).iter().filter(|resource| !seen.contains(&*resource.name)) {
            let key = (resource.name.to_string(), HeldState::Missing, resource.version_info());
            let missing = || Held {
                state: Some(HeldState::Missing),
                parts: parts(facts, kind, resource),
                version: resource.version_info(),
                ..bare(facts, ir_key, kind, &resource.name)
            };
            found.entry(key).or_insert_with(missing).proxies.push(proxy.clone());
        }
    }
    found.into_values().collect()
}

fn one(facts: &Facts<'_>, ir_key: &str, table: &Table, kind: ResourceType, had: &Had) -> Held {
    let Had { name, version, updated, warming, error, as_served, content, parts: told } = had;
    let wanted = table.of(kind).get(name);
    let mut differences = Vec::new();
    let state = match (wanted, content) {
        // Envoy resolves the endpoints of some clusters itself.
        (None, _) if kind == ResourceType::Endpoints && table.of(ResourceType::Cluster).get(name).is_some() => {
            HeldState::Current
        }
        (None, _) => HeldState::Left,
        (Some(_), _) if *warming => HeldState::Warming,
        // Private keys are never returned, so only the version shows that they differ.
        (Some(wanted), Some(actual)) if kind == ResourceType::Secret => {
            differences = differing_certificates(&parts(facts, kind, wanted), &parts(facts, kind, actual));
            HeldState::Differs
        }
        (Some(wanted), Some(actual)) => {
            differences = differing(kind, wanted, actual);
            if differences.is_empty() { HeldState::Current } else { HeldState::Differs }
        }
        (Some(wanted), None) if kind == ResourceType::Endpoints => {
            differences = differing_parts(&parts(facts, kind, wanted), told);
            if differences.is_empty() { HeldState::Current } else { HeldState::Differs }
        }
        (Some(_), None) => {
            if *as_served {
                HeldState::Current
            } else {
                HeldState::Differs
            }
        }
    };
    Held {
        version: version.clone(),
        state: Some(state),
        why: error.clone(),
        updated: *updated,
        parts: match (content, wanted) {
            _ if !told.is_empty() => told.clone(),
            (Some(content), _) => parts(facts, kind, content),
            (None, Some(wanted)) => parts(facts, kind, wanted),
            (None, None) => Vec::new(),
        },
        differences,
        ..bare(facts, ir_key, kind, name)
    }
}

/// An item without the resource's contents.
fn bare(facts: &Facts<'_>, ir_key: &str, kind: ResourceType, name: &str) -> Held {
    Held {
        fleet: ir_key.to_owned(),
        resource_type: kind.label().to_owned(),
        name: plain_name(name).to_owned(),
        object: origin(facts, name).map(|(object, _)| object).or_else(|| gateway(facts, name)).or_else(|| {
            matches!(kind, ResourceType::Cluster | ResourceType::Endpoints)
                .then(|| user_of(facts, ir_key, name))
                .flatten()
        }),
        version: String::new(),
        state: None,
        why: String::new(),
        proxies: Vec::new(),
        updated: None,
        parts: Vec::new(),
        differences: Vec::new(),
    }
}

/// The object that needs a cluster that isn't named after one: a policy, a shared backend, or else the fleet's Gateway.
fn user_of(facts: &Facts<'_>, ir_key: &str, cluster: &str) -> Option<Subject> {
    let uses = |(key, name): &(std::sync::Arc<str>, String)| **key == *ir_key && name == cluster;
    let policy =
        of_policies(facts).iter().find(|(_, clusters)| clusters.iter().any(uses)).map(|(policy, _)| policy.clone());
    policy
        .or_else(|| localities(facts.table(ir_key).ok()?, cluster).into_iter().next().map(|it| it.object))
        .or_else(|| gateway(facts, &format!("{ir_key}/")))
}

/// The Gateway that a listener or its route configuration is named after.
fn gateway(facts: &Facts<'_>, name: &str) -> Option<Subject> {
    let mut steps = plain_name(name).split('/');
    let key = ObjectKey::new(steps.next()?, steps.next()?);
    // A listener name must follow.
    steps.next()?;
    facts.outcome.resources.gateways().get(&key).map(|_| facts.subject("Gateway", &key))
}

/// The fields in which two resources differ, ignoring differences in encoding.
fn differing(kind: ResourceType, wanted: &Resource, actual: &Resource) -> Vec<Difference> {
    let fields = |resource: &Resource| {
        let mut document = to_json(kind, resource).unwrap_or_default();
        redaction::translated(&mut document);
        leaves(&document)
    };
    let (mut wanted, actual) = (fields(wanted), fields(actual));
    // Fields that Envoy redacts can't be compared, and our value isn't shown either.
    for (path, value) in &mut wanted {
        if let Some(kept) = actual.get(path).filter(|actual| KEPT_BY_ENVOY.contains(&actual.as_str())) {
            value.clone_from(kept);
        }
    }
    compared(&wanted, &actual)
}

fn differing_parts(wanted: &[Part], actual: &[Part]) -> Vec<Difference> {
    let addresses = |parts: &[Part]| {
        let words = parts.iter().map(|part| part.what.split_once(' ').unwrap_or((&part.what, "")));
        // Health check results aren't part of the served configuration.
        words.map(|(address, _)| (address.to_owned(), "there".to_owned())).collect()
    };
    compared(&addresses(wanted), &addresses(actual))
}

fn differing_certificates(wanted: &[Part], actual: &[Part]) -> Vec<Difference> {
    let fingerprints = |parts: &[Part]| {
        let certificates = parts.iter().filter_map(|part| part.certificate.as_ref()).enumerate();
        certificates.map(|(index, it)| (format!("certificates[{index}].fingerprint"), it.fingerprint.clone())).collect()
    };
    compared(&fingerprints(wanted), &fingerprints(actual))
}

fn compared(wanted: &BTreeMap<String, String>, actual: &BTreeMap<String, String>) -> Vec<Difference> {
    let mut paths: Vec<&String> =
        wanted.keys().chain(actual.keys().filter(|path| !wanted.contains_key(*path))).collect();
    paths.sort();
    let value = |leaves: &BTreeMap<String, String>, path| leaves.get(path).cloned().unwrap_or_default();
    let differences = paths.into_iter().filter(|path| wanted.get(*path) != actual.get(*path)).map(|path| Difference {
        path: path.clone(),
        intended: value(wanted, path),
        actual: value(actual, path),
    });
    differences.take(DIFFERENCES).collect()
}

/// Every value of a document, by its path.
pub fn leaves(document: &Value) -> BTreeMap<String, String> {
    let mut found = BTreeMap::new();
    let mut open = vec![(String::new(), document)];
    while let Some((path, value)) = open.pop() {
        match value {
            Value::Object(fields) if !fields.is_empty() => {
                let dot = if path.is_empty() { "" } else { "." };
                open.extend(fields.iter().map(|(name, value)| (format!("{path}{dot}{name}"), value)));
            }
            Value::Array(items) if !items.is_empty() => {
                open.extend(items.iter().enumerate().map(|(index, item)| (format!("{path}[{index}]"), item)));
            }
            Value::String(text) => drop(found.insert(path, text.clone())),
            other => drop(found.insert(path, other.to_string())),
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use envoy_types::pb::envoy::config::cluster::v3::Cluster;
    use prost::Message as _;

    use super::*;
    use crate::reports::facts::sources::Sources;
    use gateway_pipeline::Outcome;

    fn cluster(name: &str, stat_name: &str) -> Resource {
        let cluster = Cluster { name: name.to_owned(), alt_stat_name: stat_name.to_owned(), ..Cluster::default() };
        Resource::new(name, cluster.encode_to_vec())
    }

    fn had(resource: &Resource, content: bool) -> Had {
        let (as_served, content) = (!content, content.then(|| resource.clone()));
        let (name, version) = (resource.name.to_string(), resource.version_info());
        Had { name, version, as_served, content, ..Had::default() }
    }

    #[test]
    fn what_a_proxy_has_stands_beside_what_it_is_served() {
        let mut table = Table::default();
        for name in ["a", "b", "c"] {
            table.of_mut(ResourceType::Cluster).insert(Arc::new(cluster(name, "")));
        }
        let has = vec![
            (
                "one".to_owned(),
                vec![had(&cluster("a", ""), false), had(&cluster("b", "older"), true), had(&cluster("x", ""), true)],
            ),
            (
                "two".to_owned(),
                vec![had(&cluster("a", ""), false), had(&cluster("b", ""), false), had(&cluster("c", ""), false)],
            ),
        ];
        let (outcome, sources) = (Outcome::default(), Sources::default());
        let list = held(&Facts::new(&outcome, &sources, None), "infra/edge", &table, ResourceType::Cluster, &has);
        let told: Vec<String> =
            list.iter().map(|it| format!("{} {:?} {}", it.name, it.state.unwrap(), it.proxies.join(","))).collect();
        let want =
            ["a Current one,two", "b Differs one", "b Current two", "c Missing one", "c Current two", "x Left one"];
        assert_eq!(told, want);
        let older = Difference { path: "altStatName".to_owned(), intended: String::new(), actual: "older".to_owned() };
        assert_eq!(list[1].differences, [older]);
    }
}
