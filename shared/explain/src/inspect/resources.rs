//! Envoy resources as they are served and as the proxies have them, and the diff between the two.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_xds::message::json::to_json;
use gateway_xds::plain_name;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::parts::{ResourcePart, parts};
use super::traffic::UnresponsiveProxy;
use crate::redaction;
use crate::reports::facts::ExplainContext;
use crate::reports::facts::localities::localities;
use crate::reports::facts::provenance::source_object;
use crate::reports::report::{API_VERSION, ReportedObject};
use crate::reports::traffic::services::of_policies;

/// The maximum number of differences reported per resource.
const MAX_DIFFERENCES: usize = 20;

/// Envoy's placeholder for a redacted field, as text and as base64 bytes.
const ENVOY_REDACTION_MARKERS: [&str; 2] = ["[redacted]", "W3JlZGFjdGVkXQ=="];

/// Resources of some fleets.
#[apply(output_struct!)]
pub struct ResourceList {
    /// [`API_VERSION`].
    pub api_version: String,
    /// `ResourceList`.
    pub kind: String,
    /// One for each resource, and for each version that proxies have of it.
    #[serde_with(skip_apply)]
    pub items: Vec<ResourceItem>,
    /// Proxies that didn't respond.
    pub unknown: Vec<UnresponsiveProxy>,
    /// What was omitted because the caller may not read it, one sentence each.
    pub hidden: Vec<String>,
}

/// One resource, in one version.
#[apply(output_struct!)]
#[cfg_attr(test, schemars(rename = "Held"))]
pub struct ResourceItem {
    /// The fleet it is served to.
    pub fleet: String,
    /// The common Envoy name of its type.
    #[serde(rename = "type")]
    pub resource_type: String,
    /// Its name.
    pub name: String,
    /// The object it is named after.
    pub object: Option<ReportedObject>,
    /// Its version, as on the wire; absent for endpoints, which have none there.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub version: String,
    /// Its state at the proxies; absent if none was queried.
    pub state: Option<ResourceState>,
    /// Why it isn't in use, if Envoy reports an error.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub why: String,
    /// The proxies that have this version or, if it is missing, that lack it.
    pub proxies: Vec<String>,
    /// When the first of them got it, in milliseconds since 1970.
    pub updated: Option<u64>,
    /// What is in it.
    pub parts: Vec<ResourcePart>,
    /// How it differs from the served version.
    pub differences: Vec<Difference>,
}

/// The state of a resource at a proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[cfg_attr(test, schemars(rename = "HeldState"))]
pub enum ResourceState {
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
pub struct ProxyResource {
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
    pub parts: Vec<ResourcePart>,
}

impl ResourceList {
    /// A list of these.
    pub fn new(items: Vec<ResourceItem>, mut unknown: Vec<UnresponsiveProxy>) -> Self {
        // A proxy that doesn't respond is reported once for each type.
        unknown.sort();
        unknown.dedup();
        let api_version = API_VERSION.to_owned();
        let kind = "ResourceList".to_owned();
        Self {
            api_version,
            kind,
            items,
            unknown,
            hidden: Vec::new(),
        }
    }
}

/// The resources of `kind` in `table`, which is served to the fleet `ir_key`.
pub fn served(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    kind: ResourceType,
) -> Vec<ResourceItem> {
    let all = table.of(kind).iter();
    all.map(|resource| ResourceItem {
        parts: parts(context, kind, resource),
        version: resource.version_info(),
        ..item_without_contents(context, ir_key, kind, &resource.name)
    })
    .collect()
}

/// Compares the resources of `kind` that each proxy `by_proxy` with those served to the fleet. Proxies with the same version
/// share one item.
pub fn compare_with_proxies(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    kind: ResourceType,
    by_proxy: &[(String, Vec<ProxyResource>)],
) -> Vec<ResourceItem> {
    let mut found: BTreeMap<(String, ResourceState, String), ResourceItem> = BTreeMap::new();
    for (proxy, resources) in by_proxy {
        let mut seen: BTreeSet<&str> = BTreeSet::new();
        for proxy_resource in resources {
            seen.insert(&proxy_resource.name);
            let compared_item = compare_resource(context, ir_key, table, kind, proxy_resource);
            let Some(state) = compared_item.state else { continue };
            let item = found
                .entry((proxy_resource.name.clone(), state, compared_item.version.clone()))
                .or_insert(compared_item);
            item.proxies.push(proxy.clone());
            item.updated = item.updated.into_iter().chain(proxy_resource.updated).min();
        }
        for resource in table.of(kind).iter().filter(|resource| !seen.contains(&*resource.name)) {
            let key = (
                resource.name.to_string(),
                ResourceState::Missing,
                resource.version_info(),
            );
            let missing = || ResourceItem {
                state: Some(ResourceState::Missing),
                parts: parts(context, kind, resource),
                version: resource.version_info(),
                ..item_without_contents(context, ir_key, kind, &resource.name)
            };
            found.entry(key).or_insert_with(missing).proxies.push(proxy.clone());
        }
    }
    found.into_values().collect()
}

fn compare_resource(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    kind: ResourceType,
    proxy_resource: &ProxyResource,
) -> ResourceItem {
    let ProxyResource {
        name,
        version,
        updated,
        warming,
        error,
        as_served,
        content,
        parts: reported_parts,
    } = proxy_resource;
    let wanted = table.of(kind).get(name);
    let mut differences = Vec::new();
    let state = match (wanted, content) {
        // Envoy resolves the endpoints of some clusters itself.
        (None, _) if kind == ResourceType::Endpoints && table.of(ResourceType::Cluster).get(name).is_some() => {
            ResourceState::Current
        }
        (None, _) => ResourceState::Left,
        (Some(_), _) if *warming => ResourceState::Warming,
        // Private keys are never returned, so only the version shows that they differ.
        (Some(wanted), Some(actual)) if kind == ResourceType::Secret => {
            differences = differing_certificates(&parts(context, kind, wanted), &parts(context, kind, actual));
            ResourceState::Differs
        }
        (Some(wanted), Some(actual)) => {
            differences = differing_fields(kind, wanted, actual);
            if differences.is_empty() {
                ResourceState::Current
            } else {
                ResourceState::Differs
            }
        }
        (Some(wanted), None) if kind == ResourceType::Endpoints => {
            differences = differing_parts(&parts(context, kind, wanted), reported_parts);
            if differences.is_empty() {
                ResourceState::Current
            } else {
                ResourceState::Differs
            }
        }
        (Some(_), None) => {
            if *as_served {
                ResourceState::Current
            } else {
                ResourceState::Differs
            }
        }
    };
    ResourceItem {
        version: version.clone(),
        state: Some(state),
        why: error.clone(),
        updated: *updated,
        parts: match (content, wanted) {
            _ if !reported_parts.is_empty() => reported_parts.clone(),
            (Some(content), _) => parts(context, kind, content),
            (None, Some(wanted)) => parts(context, kind, wanted),
            (None, None) => Vec::new(),
        },
        differences,
        ..item_without_contents(context, ir_key, kind, name)
    }
}

/// An item without the resource's contents.
fn item_without_contents(context: &ExplainContext<'_>, ir_key: &str, kind: ResourceType, name: &str) -> ResourceItem {
    ResourceItem {
        fleet: ir_key.to_owned(),
        resource_type: kind.label().to_owned(),
        name: plain_name(name).to_owned(),
        object: source_object(context, name)
            .map(|(object, _)| object)
            .or_else(|| gateway_of_listener(context, name))
            .or_else(|| {
                matches!(kind, ResourceType::Cluster | ResourceType::Endpoints)
                    .then(|| cluster_owner(context, ir_key, name))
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
fn cluster_owner(context: &ExplainContext<'_>, ir_key: &str, cluster: &str) -> Option<ReportedObject> {
    let uses = |(key, name): &(std::sync::Arc<str>, String)| **key == *ir_key && name == cluster;
    let policy = of_policies(context)
        .iter()
        .find(|(_, clusters)| clusters.iter().any(uses))
        .map(|(policy, _)| policy.clone());
    policy
        .or_else(|| {
            localities(context.table(ir_key).ok()?, cluster)
                .into_iter()
                .next()
                .map(|it| it.object)
        })
        .or_else(|| gateway_of_listener(context, &format!("{ir_key}/")))
}

/// The Gateway that a listener or its route configuration is named after.
fn gateway_of_listener(context: &ExplainContext<'_>, name: &str) -> Option<ReportedObject> {
    let mut steps = plain_name(name).split('/');
    let key = ObjectKey::new(steps.next()?, steps.next()?);
    // A listener name must follow.
    steps.next()?;
    context
        .outcome
        .resources
        .gateways()
        .get(&key)
        .map(|_| context.subject("Gateway", &key))
}

/// The fields in which two resources differ, ignoring differences in encoding.
fn differing_fields(kind: ResourceType, wanted: &Resource, actual: &Resource) -> Vec<Difference> {
    let fields = |resource: &Resource| {
        let mut document = to_json(kind, resource).unwrap_or_default();
        redaction::redact_secret_data(&mut document);
        leaves(&document)
    };
    let mut wanted = fields(wanted);
    let actual = fields(actual);
    // Fields that Envoy redacts can't be compared, and our value isn't shown either.
    for (path, value) in &mut wanted {
        if let Some(kept) = actual
            .get(path)
            .filter(|actual| ENVOY_REDACTION_MARKERS.contains(&actual.as_str()))
        {
            value.clone_from(kept);
        }
    }
    diff_leaves(&wanted, &actual)
}

fn differing_parts(wanted: &[ResourcePart], actual: &[ResourcePart]) -> Vec<Difference> {
    let addresses = |parts: &[ResourcePart]| {
        let words = parts
            .iter()
            .map(|part| part.what.split_once(' ').unwrap_or((&part.what, "")));
        // Health check results aren't part of the served configuration.
        words
            .map(|(address, _)| (address.to_owned(), "there".to_owned()))
            .collect()
    };
    diff_leaves(&addresses(wanted), &addresses(actual))
}

fn differing_certificates(wanted: &[ResourcePart], actual: &[ResourcePart]) -> Vec<Difference> {
    let fingerprints = |parts: &[ResourcePart]| {
        let certificates = parts.iter().filter_map(|part| part.certificate.as_ref()).enumerate();
        certificates
            .map(|(index, it)| (format!("certificates[{index}].fingerprint"), it.fingerprint.clone()))
            .collect()
    };
    diff_leaves(&fingerprints(wanted), &fingerprints(actual))
}

fn diff_leaves(wanted: &BTreeMap<String, String>, actual: &BTreeMap<String, String>) -> Vec<Difference> {
    let mut paths: Vec<&String> = wanted
        .keys()
        .chain(actual.keys().filter(|path| !wanted.contains_key(*path)))
        .collect();
    paths.sort();
    let value = |leaves: &BTreeMap<String, String>, path| leaves.get(path).cloned().unwrap_or_default();
    let differences = paths
        .into_iter()
        .filter(|path| wanted.get(*path) != actual.get(*path))
        .map(|path| Difference {
            path: path.clone(),
            intended: value(wanted, path),
            actual: value(actual, path),
        });
    differences.take(MAX_DIFFERENCES).collect()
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
                open.extend(
                    items
                        .iter()
                        .enumerate()
                        .map(|(index, item)| (format!("{path}[{index}]"), item)),
                );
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
    use gateway_pipeline::PipelineOutput;

    fn cluster(name: &str, stat_name: &str) -> Resource {
        let cluster = Cluster {
            name: name.to_owned(),
            alt_stat_name: stat_name.to_owned(),
            ..Cluster::default()
        };
        Resource::new(name, cluster.encode_to_vec())
    }

    fn proxy_resource_of(resource: &Resource, content: bool) -> ProxyResource {
        let as_served = !content;
        let content = content.then(|| resource.clone());
        let name = resource.name.to_string();
        let version = resource.version_info();
        ProxyResource {
            name,
            version,
            as_served,
            content,
            ..ProxyResource::default()
        }
    }

    #[test]
    fn proxy_resources_are_marked_current_differing_missing_or_left_over() {
        let mut table = XdsResources::default();
        for name in ["a", "b", "c"] {
            table.of_mut(ResourceType::Cluster).insert(Arc::new(cluster(name, "")));
        }
        let has = vec![
            (
                "one".to_owned(),
                vec![
                    proxy_resource_of(&cluster("a", ""), false),
                    proxy_resource_of(&cluster("b", "older"), true),
                    proxy_resource_of(&cluster("x", ""), true),
                ],
            ),
            (
                "two".to_owned(),
                vec![
                    proxy_resource_of(&cluster("a", ""), false),
                    proxy_resource_of(&cluster("b", ""), false),
                    proxy_resource_of(&cluster("c", ""), false),
                ],
            ),
        ];
        let outcome = PipelineOutput::default();
        let sources = Sources::default();
        let list = compare_with_proxies(
            &ExplainContext::new(&outcome, &sources, None),
            "infra/edge",
            &table,
            ResourceType::Cluster,
            &has,
        );
        let lines: Vec<String> = list
            .iter()
            .map(|it| format!("{} {:?} {}", it.name, it.state.unwrap(), it.proxies.join(",")))
            .collect();
        let want = [
            "a Current one,two",
            "b Differs one",
            "b Current two",
            "c Missing one",
            "c Current two",
            "x Left one",
        ];
        assert_eq!(lines, want);
        let older = Difference {
            path: "altStatName".to_owned(),
            intended: String::new(),
            actual: "older".to_owned(),
        };
        assert_eq!(list[1].differences, [older]);
    }
}
