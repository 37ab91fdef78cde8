//! Envoy resources as they are served and as the proxies have them, and the diff between the two.

use std::collections::{BTreeMap, BTreeSet};

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_findings::report::{API_VERSION, ReportedObject};
use gateway_redaction as redaction;
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::localities::localities;
use gateway_reports::facts::provenance::source_object;
use gateway_reports::traffic::services::clusters_by_policy;
use gateway_xds::message::json::to_json;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use gateway_xds::{PlainName, UsualName, with_usual_names};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::parts::{ResourcePart, parts};
use crate::traffic::UnresponsiveProxy;

/// The maximum number of differences reported per resource.
const MAX_DIFFERENCES: usize = 20;

/// Envoy's placeholder for a redacted field, as text and as base64 bytes.
const ENVOY_REDACTION_MARKERS: [&str; 2] = ["[redacted]", "W3JlZGFjdGVkXQ=="];

/// What the paths of the metadata contain that names the objects behind a resource.
const OBJECT_METADATA: &str = "filterMetadata.envoy-gateway";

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
#[cfg_attr(feature = "schemas", schemars(rename = "Held"))]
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
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[cfg_attr(feature = "schemas", schemars(rename = "HeldState"))]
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
        Self {
            api_version: API_VERSION.to_owned(),
            kind: "ResourceList".to_owned(),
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
    table
        .of(kind)
        .iter()
        .map(|resource| served_item(context, ir_key, kind, resource))
        .collect()
}

fn served_item(context: &ExplainContext<'_>, ir_key: &str, kind: ResourceType, resource: &Resource) -> ResourceItem {
    ResourceItem {
        parts: parts(context, kind, resource),
        version: resource.version_info(),
        ..item_without_contents(context, ir_key, kind, &resource.name)
    }
}

/// What the proxies that share one item have in common. Items are listed in this order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ItemKey {
    name: String,
    state: ResourceState,
    version: String,
}

/// Compares the resources of `kind` that each proxy has with those served to the fleet. Proxies with the same version
/// share one item.
pub fn compare_with_proxies(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    kind: ResourceType,
    by_proxy: &[(String, Vec<ProxyResource>)],
) -> Vec<ResourceItem> {
    compare_with_sent(context, ir_key, table, table, kind, by_proxy)
}

/// Like [`compare_with_proxies`], for proxies that are sent `wire`, which may lack the metadata of `table`.
pub fn compare_with_sent(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    wire: &XdsResources,
    kind: ResourceType,
    by_proxy: &[(String, Vec<ProxyResource>)],
) -> Vec<ResourceItem> {
    let mut unrequested = None;
    if kind == ResourceType::Secret {
        unrequested = unused_client_certificate(context, ir_key, table);
    }
    let mut items: BTreeMap<ItemKey, ResourceItem> = BTreeMap::new();
    for (proxy, resources) in by_proxy {
        // What the proxy has.
        for resource in resources {
            let compared = compare_resource(context, ir_key, table, wire, kind, resource);
            let Some(state) = compared.state else { continue };
            let key = ItemKey {
                name: resource.name.clone(),
                state,
                version: resource.version.clone(),
            };
            let item = items.entry(key).or_insert(compared);
            item.proxies.push(proxy.clone());
            item.updated = earliest(item.updated, resource.updated);
        }

        // What it lacks.
        let present: BTreeSet<&str> = resources.iter().map(|resource| resource.name.as_str()).collect();
        for resource in table
            .of(kind)
            .iter()
            .filter(|resource| !present.contains(&*resource.name) && unrequested != Some(&*resource.name))
        {
            let key = ItemKey {
                name: resource.name.to_string(),
                state: ResourceState::Missing,
                version: resource.version_info(),
            };
            let item = items
                .entry(key)
                .or_insert_with(|| served_item(context, ir_key, kind, resource));
            item.state = Some(ResourceState::Missing);
            item.proxies.push(proxy.clone());
        }
    }
    items.into_values().collect()
}

/// The name of the proxies' certificate for the control plane, if no cluster of `table` uses it. It is always served,
/// but Envoy only requests the secrets that it needs.
fn unused_client_certificate<'c>(context: &ExplainContext<'c>, ir_key: &str, table: &XdsResources) -> Option<&'c str> {
    let global = context.outcome.translation.xds.get(ir_key)?.global_resources.as_ref()?;
    let name = global.envoy_client_certificate.as_ref()?.name.as_str();
    let mut clusters = table.of(ResourceType::Cluster).iter();
    let is_used = clusters.any(|cluster| String::from_utf8_lossy(&cluster.body).contains(name));
    (!is_used).then_some(name)
}

/// The earlier of the times that are known.
fn earliest(first: Option<u64>, second: Option<u64>) -> Option<u64> {
    match (first, second) {
        (Some(first), Some(second)) => Some(first.min(second)),
        _ => first.or(second),
    }
}

/// The item for one resource of one proxy.
fn compare_resource(
    context: &ExplainContext<'_>,
    ir_key: &str,
    table: &XdsResources,
    wire: &XdsResources,
    kind: ResourceType,
    proxy_resource: &ProxyResource,
) -> ResourceItem {
    let ProxyResource {
        name,
        version,
        updated,
        warming,
        error,
        as_served: _,
        content,
        parts: reported_parts,
    } = proxy_resource;
    let served = table.of(kind).get(name);

    let (state, differences) = match served {
        // Envoy resolves the endpoints of some clusters itself.
        None if kind == ResourceType::Endpoints && table.of(ResourceType::Cluster).get(name).is_some() => {
            (ResourceState::Current, Vec::new())
        }
        None => (ResourceState::Left, Vec::new()),
        Some(_) if *warming => (ResourceState::Warming, Vec::new()),
        Some(served) => {
            let sent = wire
                .of(kind)
                .with_usual_name(UsualName::of(name))
                .next()
                .unwrap_or(served);
            compare_contents(context, kind, served, sent, proxy_resource)
        }
    };

    let parts = match (content, served) {
        _ if !reported_parts.is_empty() => reported_parts.clone(),
        (Some(content), Some(served)) if kind == ResourceType::Cluster => cluster_parts(context, content, served),
        (Some(content), _) => parts(context, kind, content),
        (None, Some(served)) => parts(context, kind, served),
        (None, None) => Vec::new(),
    };
    ResourceItem {
        version: version.clone(),
        state: Some(state),
        why: error.clone(),
        updated: *updated,
        parts,
        differences,
        ..item_without_contents(context, ir_key, kind, name)
    }
}

/// The parts of a cluster that a proxy has. Without metadata it doesn't name its backends, but they are those of the
/// `served` cluster if it has the same endpoints.
fn cluster_parts(context: &ExplainContext<'_>, actual: &Resource, served: &Resource) -> Vec<ResourcePart> {
    let endpoint_fields = |cluster: &Resource| {
        let mut fields = leaves(&to_json(ResourceType::Cluster, cluster).unwrap_or_default());
        fields.retain(|path, _| path.starts_with("loadAssignment.") && path.contains(".endpoint.address."));
        fields
    };
    let mut actual_parts = parts(context, ResourceType::Cluster, actual);
    if let Some(part) = actual_parts.first_mut()
        && part.leads_to.is_empty()
        && endpoint_fields(actual) == endpoint_fields(served)
        && let Some(served_part) = parts(context, ResourceType::Cluster, served).pop()
    {
        part.leads_to = served_part.leads_to;
    }
    actual_parts
}

/// Whether the proxy's resource is the `served` one, which it gets as `sent`, and the differences that are known.
fn compare_contents(
    context: &ExplainContext<'_>,
    kind: ResourceType,
    served: &Resource,
    sent: &Resource,
    proxy_resource: &ProxyResource,
) -> (ResourceState, Vec<Difference>) {
    let differences = match &proxy_resource.content {
        // Private keys are never returned, so a secret with another version differs even if its certificates don't.
        Some(actual) if kind == ResourceType::Secret => {
            let differences = differing_certificates(&parts(context, kind, served), &parts(context, kind, actual));
            return (ResourceState::Differs, differences);
        }
        Some(actual) => {
            let differences = differing_fields(kind, sent, actual);
            // A proxy keeps the metadata for a while after the last reader has gone.
            if differences.iter().any(|field| field.path.contains(OBJECT_METADATA)) {
                differing_fields(kind, served, actual)
            } else {
                differences
            }
        }
        None if kind == ResourceType::Endpoints => {
            differing_addresses(&parts(context, kind, served), &proxy_resource.parts)
        }
        None if proxy_resource.as_served => return (ResourceState::Current, Vec::new()),
        None => return (ResourceState::Differs, Vec::new()),
    };
    let state = if differences.is_empty() {
        ResourceState::Current
    } else {
        ResourceState::Differs
    };
    (state, differences)
}

/// An item without the resource's contents.
fn item_without_contents(context: &ExplainContext<'_>, ir_key: &str, kind: ResourceType, name: &str) -> ResourceItem {
    ResourceItem {
        fleet: ir_key.to_owned(),
        resource_type: kind.label().to_owned(),
        name: PlainName::of(name).as_str().to_owned(),
        object: resource_owner(context, ir_key, kind, name),
        version: String::new(),
        state: None,
        why: String::new(),
        proxies: Vec::new(),
        updated: None,
        parts: Vec::new(),
        differences: Vec::new(),
    }
}

/// The object that the resource `name` is named after, or that needs it.
fn resource_owner(
    context: &ExplainContext<'_>,
    ir_key: &str,
    kind: ResourceType,
    name: &str,
) -> Option<ReportedObject> {
    if let Some((object, _)) = source_object(context, name) {
        return Some(object);
    }
    if let Some(gateway) = gateway_of_listener(context, name) {
        return Some(gateway);
    }
    match kind {
        ResourceType::Cluster | ResourceType::Endpoints => cluster_owner(context, ir_key, name),
        _ => None,
    }
}

/// The object that needs a cluster that isn't named after one: a policy, a shared backend, or else the fleet's Gateway.
fn cluster_owner(context: &ExplainContext<'_>, ir_key: &str, cluster: &str) -> Option<ReportedObject> {
    for (policy, clusters) in clusters_by_policy(context) {
        if clusters
            .iter()
            .any(|(fleet, name)| **fleet == *ir_key && name == cluster)
        {
            return Some(policy.clone());
        }
    }
    if let Ok(table) = context.table(ir_key)
        && let Some(locality) = localities(table, cluster).into_iter().next()
    {
        return Some(locality.object);
    }
    gateway_of_listener(context, &format!("{ir_key}/"))
}

/// The Gateway that a listener or its route configuration is named after.
fn gateway_of_listener(context: &ExplainContext<'_>, name: &str) -> Option<ReportedObject> {
    let mut steps = PlainName::of(name).as_str().split('/');
    let key = ObjectKey::new(steps.next()?, steps.next()?);
    let has_listener_name = steps.next().is_some();
    if !has_listener_name || context.outcome.resources.gateways().get(&key).is_none() {
        return None;
    }
    Some(context.subject("Gateway", &key))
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
        if let Some(actual_value) = actual.get(path)
            && ENVOY_REDACTION_MARKERS.contains(&actual_value.as_str())
        {
            value.clone_from(actual_value);
        }
    }

    // The hashes in names are only shown if nothing else differs.
    let differences = diff_leaves(&leaves_without_hashes(&wanted), &leaves_without_hashes(&actual));
    if differences.is_empty() {
        return diff_leaves(&wanted, &actual);
    }
    differences
}

fn leaves_without_hashes(leaves: &BTreeMap<String, String>) -> BTreeMap<String, String> {
    let mut leaves = leaves.clone();
    for value in leaves.values_mut() {
        *value = with_usual_names(value).into_owned();
    }
    leaves
}

fn differing_addresses(wanted: &[ResourcePart], actual: &[ResourcePart]) -> Vec<Difference> {
    diff_leaves(&addresses(wanted), &addresses(actual))
}

/// The addresses of endpoints, as leaves. Their health is left out, since health checks aren't served configuration.
fn addresses(endpoints: &[ResourcePart]) -> BTreeMap<String, String> {
    let mut leaves = BTreeMap::new();
    for endpoint in endpoints {
        let address = endpoint.what.split(' ').next().unwrap_or_default();
        leaves.insert(address.to_owned(), "there".to_owned());
    }
    leaves
}

fn differing_certificates(wanted: &[ResourcePart], actual: &[ResourcePart]) -> Vec<Difference> {
    diff_leaves(&fingerprints(wanted), &fingerprints(actual))
}

/// The fingerprints of certificates, as leaves.
fn fingerprints(parts: &[ResourcePart]) -> BTreeMap<String, String> {
    let mut leaves = BTreeMap::new();
    for (index, certificate) in parts.iter().filter_map(|part| part.certificate.as_ref()).enumerate() {
        leaves.insert(
            format!("certificates[{index}].fingerprint"),
            certificate.fingerprint.clone(),
        );
    }
    leaves
}

/// The first paths whose values differ.
fn diff_leaves(wanted: &BTreeMap<String, String>, actual: &BTreeMap<String, String>) -> Vec<Difference> {
    let paths: BTreeSet<&String> = wanted.keys().chain(actual.keys()).collect();
    paths
        .into_iter()
        .filter(|path| wanted.get(*path) != actual.get(*path))
        .take(MAX_DIFFERENCES)
        .map(|path| Difference {
            path: path.clone(),
            intended: wanted.get(path).cloned().unwrap_or_default(),
            actual: actual.get(path).cloned().unwrap_or_default(),
        })
        .collect()
}

/// Every value of a document, by its path.
pub fn leaves(document: &Value) -> BTreeMap<String, String> {
    let mut leaves = BTreeMap::new();
    let mut unvisited = vec![(String::new(), document)];
    while let Some((path, value)) = unvisited.pop() {
        match value {
            Value::Object(fields) if !fields.is_empty() => {
                let dot = if path.is_empty() { "" } else { "." };
                for (name, field) in fields {
                    unvisited.push((format!("{path}{dot}{name}"), field));
                }
            }
            Value::Array(items) if !items.is_empty() => {
                for (index, item) in items.iter().enumerate() {
                    unvisited.push((format!("{path}[{index}]"), item));
                }
            }
            Value::String(text) => {
                leaves.insert(path, text.clone());
            }
            other => {
                leaves.insert(path, other.to_string());
            }
        }
    }
    leaves
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use envoy_types::pb::envoy::config::cluster::v3::Cluster;
    use gateway_pipeline::PipelineOutput;
    use gateway_reports::facts::sources::Sources;
    use gateway_xds::message::json::from_json;
    use prost::Message as _;
    use serde_json::json;

    use super::*;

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

    /// The cluster `a` of the Backend `shop/cart`, with or without the metadata that says so.
    fn cluster_of_backend(stat_name: &str, has_metadata: bool) -> Resource {
        let address = json!({"socketAddress": {"address": "cart.example.com", "portValue": 80}});
        let mut locality = json!({"lbEndpoints": [{"endpoint": {"address": address}}]});
        if has_metadata {
            let backend = json!({"kind": "Backend", "namespace": "shop", "name": "cart"});
            locality["metadata"] = json!({"filterMetadata": {"envoy-gateway": {"resources": [backend]}}});
        }
        let cluster = json!({
            "name": "a", "altStatName": stat_name, "loadAssignment": {"clusterName": "a", "endpoints": [locality]},
        });
        from_json(ResourceType::Cluster, &cluster).unwrap()
    }

    #[test]
    fn unsent_metadata_is_no_difference_and_still_names_the_backend() {
        let table_of = |has_metadata| {
            let mut table = XdsResources::default();
            let cluster = cluster_of_backend("new", has_metadata);
            table.of_mut(ResourceType::Cluster).insert(Arc::new(cluster));
            table
        };
        let outcome = PipelineOutput::default();
        let sources = Sources::default();
        let context = ExplainContext::new(&outcome, &sources, None);
        let compare = |sends_metadata, has_metadata| {
            let loaded = proxy_resource_of(&cluster_of_backend("old", has_metadata), true);
            let by_proxy = [("one".to_owned(), vec![loaded])];
            let wire = table_of(sends_metadata);
            compare_with_sent(
                &context,
                "edge",
                &table_of(true),
                &wire,
                ResourceType::Cluster,
                &by_proxy,
            )
            .remove(0)
        };

        for has_metadata in [false, true] {
            let item = compare(false, has_metadata);
            let paths: Vec<&str> = item.differences.iter().map(|field| field.path.as_str()).collect();
            assert_eq!(paths, ["altStatName"]);
            assert!(item.parts[0].leads_to[0].contains("shop/cart"), "{item:?}");
        }
        let needed = compare(true, false).differences;
        assert!(needed.iter().any(|field| field.path.contains(OBJECT_METADATA)));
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
            .map(|item| format!("{} {:?} {}", item.name, item.state.unwrap(), item.proxies.join(",")))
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
