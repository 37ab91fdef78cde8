//! Fetches the xDS resources that proxies hold: names and versions of all, and content only for those that differ from
//! what is served.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use futures::future::join_all;
use gateway_agent_infra::admin_client::AdminConnection;
use gateway_agent_xds::cache::ServedSnapshot;
use gateway_agent_xds::protocol::slots::version::published_version;
use gateway_api::kubernetes::metadata::Timestamp;
use gateway_evidence::admin::clusters::ClusterStatuses;
use gateway_evidence::admin::config_dump::{ConfigDump, LISTENERS};
use gateway_inspect::parts::ResourcePart;
use gateway_inspect::resources::ProxyResource;
use gateway_inspect::stat_names::backends;
use gateway_inspect::traffic::UnresponsiveProxy;
use gateway_pipeline::PipelineOutput;
use gateway_xds::UsualName;
use gateway_xds::filter_slots::{Renewals, latest_renewals, with_renewals};
use gateway_xds::kept_names::KeptNames;
use gateway_xds::message::json::from_json;
use gateway_xds::table::{ResourceType, ResourcesOfType};
use rustc_hash::FxHashMap;
use serde_json::Value;

use super::name_filter::{MAX_NAMES_PER_QUERY, by_name};
use super::proxy::{FleetProxies, ReachableProxy};
use super::{EvidenceSources, clusters};

/// The timeout for all requests to one proxy, including the wait for a free slot.
const QUERY_TIMEOUT: Duration = Duration::from_secs(8);

/// Each proxy's resources by proxy name, and the proxies that didn't respond.
pub type ResourceResponses = (Vec<(String, Vec<ProxyResource>)>, Vec<UnresponsiveProxy>);

/// Where Envoy's dump has resources of one type.
struct DumpSection {
    /// The list.
    list: &'static str,
    /// The field with the resource.
    field: &'static str,
    /// The field mask for fetching content; empty for all fields. It never includes private keys.
    content: &'static str,
    /// Whether these resources are warming.
    warming: bool,
}

/// The places of `kind`. Endpoints aren't in the dump, or have no version there.
fn dump_sections(kind: ResourceType) -> Vec<DumpSection> {
    const CERTIFICATES: &str =
        "name,secret.name,secret.tls_certificate.certificate_chain,secret.validation_context.trusted_ca";
    let section = |list, field, content, warming| DumpSection {
        list,
        field,
        content,
        warming,
    };
    match kind {
        ResourceType::Listener => vec![section("dynamic_listeners", "listener", "", false)],
        ResourceType::Route => vec![section("dynamic_route_configs", "route_config", "", false)],
        ResourceType::Cluster => vec![
            section("dynamic_active_clusters", "cluster", "", false),
            section("dynamic_warming_clusters", "cluster", "", true),
        ],
        ResourceType::Secret => vec![
            section("dynamic_active_secrets", "secret", CERTIFICATES, false),
            section("dynamic_warming_secrets", "secret", CERTIFICATES, true),
        ],
        ResourceType::Endpoints | ResourceType::Runtime => Vec::new(),
    }
}

impl EvidenceSources {
    /// The resources of `kind` on the proxies of a fleet, or only on `proxy`, compared with the fleet's `snapshot`.
    pub async fn resources(
        &self,
        outcome: &PipelineOutput,
        snapshot: &ServedSnapshot,
        kind: ResourceType,
        proxy: Option<&str>,
    ) -> ResourceResponses {
        self.query_each(outcome, &snapshot.ir_key, proxy, |mut admin| async move {
            fetch_resources(&mut admin, snapshot, kind).await
        })
        .await
    }

    /// The bootstrap of each proxy, without Envoy's list of extensions.
    pub async fn bootstraps(
        &self,
        outcome: &PipelineOutput,
        ir_key: &Arc<str>,
        proxy: Option<&str>,
    ) -> (Vec<(String, Value)>, Vec<UnresponsiveProxy>) {
        const FIELDS: [&str; 11] = [
            "admin",
            "cluster_manager",
            "default_regex_engine",
            "dynamic_resources",
            "layered_runtime",
            "overload_manager",
            "static_resources",
            "stats_config",
            "stats_flush_interval",
            "stats_sinks",
            "node.locality",
        ];
        let mask = FIELDS.map(|field| format!("bootstrap.{field}")).join(",");
        // Without a filter that matches no name, Envoy first copies every cluster and route configuration.
        let path = &format!("/config_dump?mask={mask}&name_regex=%5E%24");
        let fetch_bootstrap = |mut admin: AdminConnection| async move {
            let dump: Value = admin.json(path).await?;
            Ok(dump.pointer("/configs/0/bootstrap").cloned().unwrap_or_default())
        };
        self.query_each(outcome, ir_key, proxy, fetch_bootstrap).await
    }

    /// Runs `query` concurrently on each proxy of a fleet, or on `only_proxy`. Returns the results, and the proxies
    /// that failed.
    pub(super) async fn query_each<T, F, A>(
        &self,
        outcome: &PipelineOutput,
        ir_key: &Arc<str>,
        only_proxy: Option<&str>,
        query: F,
    ) -> (Vec<(String, T)>, Vec<UnresponsiveProxy>)
    where
        F: Fn(AdminConnection) -> A,
        A: Future<Output = Result<T, String>>,
    {
        let FleetProxies { found, incomplete } = match self.reachable(outcome, ir_key).await {
            Ok(proxies) => proxies,
            Err(why) => {
                let proxy = format!("the proxies of {ir_key}");
                return (Vec::new(), vec![UnresponsiveProxy { proxy, why }]);
            }
        };

        let mut queries = Vec::new();
        for (name, proxy) in found {
            if only_proxy.is_none_or(|only| only == name) {
                let result = self.query_proxy(proxy, &query);
                queries.push(async move { (name, result.await) });
            }
        }

        let has_requested_proxy = only_proxy.is_some() && !queries.is_empty();
        let mut responses = Vec::new();
        let mut unresponsive = Vec::new();
        for (proxy, result) in join_all(queries).await {
            match result {
                Ok(response) => responses.push((proxy, response)),
                Err(why) => unresponsive.push(UnresponsiveProxy { proxy, why }),
            }
        }
        if !has_requested_proxy && let Some(why) = incomplete {
            let proxy = format!("other proxies of {ir_key}");
            unresponsive.push(UnresponsiveProxy { proxy, why });
        }
        (responses, unresponsive)
    }

    /// Runs `query` on a new connection to one proxy, within the timeout.
    async fn query_proxy<T, F, A>(&self, proxy: ReachableProxy<'_>, query: &F) -> Result<T, String>
    where
        F: Fn(AdminConnection) -> A,
        A: Future<Output = Result<T, String>>,
    {
        let response = async {
            let _permit = self.permits.acquire().await;
            query(proxy.admin().await?).await
        };
        match tokio::time::timeout(QUERY_TIMEOUT, response).await {
            Ok(result) => result,
            Err(_) => Err(format!("Envoy did not respond within {} s", QUERY_TIMEOUT.as_secs())),
        }
    }
}

/// The resources of `kind` that one Envoy has.
async fn fetch_resources(
    admin: &mut AdminConnection,
    snapshot: &ServedSnapshot,
    kind: ResourceType,
) -> Result<Vec<ProxyResource>, String> {
    let mut resources = Vec::new();
    if kind == ResourceType::Endpoints {
        resources = fetch_endpoints(admin, snapshot).await?;
    }
    for section in dump_sections(kind) {
        resources.extend(fetch_section(admin, kind, &section, snapshot).await?);
    }
    if kind == ResourceType::Cluster {
        let from_bootstrap = fetch_bootstrap_clusters(admin, snapshot.table.of(kind), &resources).await?;
        resources.extend(from_bootstrap);
    }
    for resource in &mut resources {
        resource.name.truncate(UsualName::of(&resource.name).as_str().len());
    }
    Ok(resources)
}

/// The `sent` clusters that aren't among the `loaded` ones because the bootstrap has them, such as the local cluster.
/// Envoy ignores a dynamic cluster with the name of a static one.
async fn fetch_bootstrap_clusters(
    admin: &mut AdminConnection,
    sent: &ResourcesOfType,
    loaded: &[ProxyResource],
) -> Result<Vec<ProxyResource>, String> {
    const PATH: &str = "/config_dump?resource=static_clusters&mask=cluster.name,last_updated&name_regex=";
    let present: BTreeSet<&str> = loaded.iter().map(|resource| resource.name.as_str()).collect();
    let mut absent: Vec<&str> = sent.iter().map(|cluster| &*cluster.name).collect();
    // A name with a hash can't be in a bootstrap.
    absent.retain(|name| !present.contains(name) && UsualName::of(name).as_str() == *name);
    absent.truncate(MAX_NAMES_PER_QUERY);
    if absent.is_empty() {
        return Ok(Vec::new());
    }

    let path = by_name(PATH, absent.into_iter());
    let dump: Value = admin.json(&path).await?;
    let mut clusters = Vec::new();
    for entry in entries(&dump) {
        clusters.extend(parse_entry(entry, "cluster", false));
    }
    for cluster in &mut clusters {
        cluster.as_served = true;
    }
    Ok(clusters)
}

/// The endpoints that one Envoy has, by cluster.
async fn fetch_endpoints(admin: &mut AdminConnection, snapshot: &ServedSnapshot) -> Result<Vec<ProxyResource>, String> {
    let statuses = clusters::fetch_all(admin, &snapshot.table).await?;
    let statuses = statuses.with_bootstrap_clusters(snapshot.table.of(ResourceType::Endpoints));
    let table = &snapshot.metadata.translated;
    let clusters = table.of(ResourceType::Cluster);
    let names: Vec<Arc<str>> = clusters.iter().map(|cluster| Arc::clone(&cluster.name)).collect();
    Ok(endpoints(statuses, &backends(table, &names)))
}

/// The resources in one `section` of Envoy's dump, compared with those of its `snapshot`.
async fn fetch_section(
    admin: &mut AdminConnection,
    kind: ResourceType,
    section: &DumpSection,
    snapshot: &ServedSnapshot,
) -> Result<Vec<ProxyResource>, String> {
    let DumpSection {
        list,
        field,
        content: _,
        warming: _,
    } = section;

    // To return a name, Envoy unpacks the whole resource, which takes eight times as long.
    if kind == ResourceType::Cluster {
        let path = format!("/config_dump?resource={list}&mask=version_info,last_updated,error_state.details");
        let dump: Value = admin.json(&path).await?;
        if let Some(loaded) = identify_by_version(&dump, section, snapshot.table.of(kind)) {
            return Ok(loaded);
        }
    }

    let mask = name_and_version_mask(kind, field);
    let dump: Value = admin
        .json(&format!("/config_dump?resource={list}&mask={mask},error_state.details"))
        .await?;
    let mut loaded = parse_dump(&dump, section);
    let mut kept = KeptNames::default();
    if matches!(kind, ResourceType::Listener | ResourceType::Route) {
        kept = admin.json::<ConfigDump>(LISTENERS).await?.kept_names(&snapshot.table);
    }
    let table = kept.apply(&snapshot.table);
    // A proxy whose filter slots were renewed has other names for its route configurations.
    let mut renewals = Renewals::new();
    if kind == ResourceType::Route {
        let names = loaded.iter().map(|resource| resource.name.as_str().into()).collect();
        renewals = latest_renewals(&table, &names);
    }
    let table = with_renewals(&table, &renewals);
    let sent = table.of(kind);
    drop_replaced(&mut loaded, sent);
    // A proxy keeps the metadata for a while after the last reader has gone.
    let with_metadata = LazyLock::new(|| kept.apply(&snapshot.table_with_metadata()));
    for resource in loaded.iter_mut().filter(|resource| sent.get(&resource.name).is_some()) {
        resource.as_served = has_served_version(resource, sent) || has_served_version(resource, with_metadata.of(kind));
    }
    fetch_contents(admin, kind, section, &mut loaded).await?;
    for resource in &mut loaded {
        kept.restore(kind, &mut resource.name);
        if let Some(content) = resource.content.take() {
            resource.content = Some(kept.restored(kind, content, &table));
        }
    }
    Ok(loaded)
}

/// Leaves out the resources that only drain. Of those with one usual name, the one that is `sent` stays, or else the newest.
fn drop_replaced(loaded: &mut Vec<ProxyResource>, sent: &ResourcesOfType) {
    loaded.retain(|resource| !sent.has_no_successor(&resource.name));
    loaded.sort_by_cached_key(|resource| (sent.get(&resource.name).is_none(), std::cmp::Reverse(resource.updated)));
    let mut seen = BTreeSet::new();
    loaded.retain(|resource| seen.insert((UsualName::of(&resource.name).as_str().to_owned(), resource.warming)));
}

/// The field mask for the name, the version and the update time of resources that the dump has under `field`.
fn name_and_version_mask(kind: ResourceType, field: &str) -> String {
    match kind {
        ResourceType::Listener => "name,active_state.version_info,active_state.last_updated,\
                                   warming_state.version_info,warming_state.last_updated"
            .to_owned(),
        ResourceType::Secret => "name,version_info,last_updated".to_owned(),
        _ => format!("{field}.name,version_info,last_updated"),
    }
}

/// Whether the `loaded` resource is `served`, and in the version that the proxy has.
fn has_served_version(loaded: &ProxyResource, served: &ResourcesOfType) -> bool {
    let Some(resource) = served.get(&loaded.name) else {
        return false;
    };
    // With state-of-the-world xDS, all resources of a type share one version.
    loaded.version == resource.version_info() || loaded.version == served.version_info()
}

/// Identifies the resources of a nameless dump by version, which is the hash of a resource including its name. `None`
/// unless all are `served`.
fn identify_by_version(dump: &Value, section: &DumpSection, served: &ResourcesOfType) -> Option<Vec<ProxyResource>> {
    let mut names: FxHashMap<u64, &str> = served
        .iter()
        .map(|resource| (resource.version, &*resource.name))
        .collect();
    let mut loaded = parse_dump(dump, section);
    for resource in &mut loaded {
        let version = u64::from_str_radix(&resource.version, 16).ok()?;
        resource.name = names.remove(&version)?.to_owned();
        resource.as_served = true;
    }
    Some(loaded)
}

/// Fetches the content of the resources in `loaded` that differ from what is served.
async fn fetch_contents(
    admin: &mut AdminConnection,
    kind: ResourceType,
    section: &DumpSection,
    loaded: &mut [ProxyResource],
) -> Result<(), String> {
    let DumpSection {
        list,
        field,
        content,
        warming: _,
    } = section;
    let differing: Vec<&str> = loaded
        .iter()
        .filter(|resource| !resource.as_served)
        .map(|resource| resource.name.as_str())
        .take(MAX_NAMES_PER_QUERY)
        .collect();
    if differing.is_empty() {
        return Ok(());
    }

    let path = if content.is_empty() {
        format!("/config_dump?resource={list}&name_regex=")
    } else {
        format!("/config_dump?resource={list}&mask={content}&name_regex=")
    };
    let dump: Value = admin.json(&by_name(&path, differing.into_iter())).await?;

    for entry in entries(&dump) {
        let Some(json) = resource_json(entry, field) else {
            continue;
        };
        let fetched = match from_json(kind, &json) {
            Ok(fetched) => fetched,
            // The resource is still reported as different, only without its fields.
            Err(error) => {
                tracing::debug!(%error, "can't parse a resource in a proxy's configuration dump");
                continue;
            }
        };
        let listed = loaded
            .iter_mut()
            .find(|resource| !resource.as_served && *resource.name == *fetched.name);
        if let Some(listed) = listed {
            listed.content = Some(fetched);
        }
    }
    Ok(())
}

/// The resource under `field` of a dump's entry, without its `@type`. For a listener, the active one is preferred.
fn resource_json(entry: &Value, field: &str) -> Option<Value> {
    let state = entry
        .get("active_state")
        .or(entry.get("warming_state"))
        .unwrap_or(entry);
    let mut resource = state.get(field)?.clone();
    if let Some(fields) = resource.as_object_mut() {
        fields.remove("@type");
    }
    Some(resource)
}

fn entries(dump: &Value) -> impl Iterator<Item = &Value> {
    dump.get("configs").and_then(Value::as_array).into_iter().flatten()
}

/// The resources in the dump of one `section`, without their content.
fn parse_dump(dump: &Value, section: &DumpSection) -> Vec<ProxyResource> {
    entries(dump)
        .flat_map(|entry| parse_entry(entry, section.field, section.warming))
        .collect()
}

/// Parses a dump entry into its active resource, its warming one, or both.
fn parse_entry(entry: &Value, field: &str, warming: bool) -> Vec<ProxyResource> {
    let mut name = string_field(entry, "name");
    if name.is_empty()
        && let Some(resource) = entry.get(field)
    {
        name = string_field(resource, "name");
    }
    let error = entry
        .pointer("/error_state/details")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let resource_in = |state: &Value, warming: bool| ProxyResource {
        name: name.to_owned(),
        version: published_version(string_field(state, "version_info")).to_owned(),
        updated: milliseconds(string_field(state, "last_updated")),
        warming,
        error: error.to_owned(),
        ..ProxyResource::default()
    };

    // Only listeners have states. Other entries have the version and the time themselves.
    let mut resources = Vec::new();
    if let Some(state) = entry.get("active_state") {
        resources.push(resource_in(state, false));
    }
    if let Some(state) = entry.get("warming_state") {
        resources.push(resource_in(state, true));
    }
    if resources.is_empty() {
        resources.push(resource_in(entry, warming));
    }
    resources
}

/// A string in a JSON object; empty if it is absent.
fn string_field<'v>(object: &'v Value, field: &str) -> &'v str {
    object.get(field).and_then(Value::as_str).unwrap_or_default()
}

/// A timestamp in milliseconds since 1970; `None` if the dump has none.
fn milliseconds(time: &str) -> Option<u64> {
    u64::try_from(time.parse::<Timestamp>().ok()?.unix_milliseconds()).ok()
}

/// The endpoints of each dynamic cluster, with the backend that `backend_names` has for their cluster and region.
fn endpoints(
    statuses: ClusterStatuses,
    backend_names: &BTreeMap<(Arc<str>, String), impl ToString>,
) -> Vec<ProxyResource> {
    let mut resources = Vec::new();
    for (name, hosts) in statuses.endpoints() {
        let cluster: Arc<str> = Arc::from(name.as_str());
        let mut parts = Vec::with_capacity(hosts.len());
        for (region, address, health_problem) in hosts {
            let backend = backend_names.get(&(Arc::clone(&cluster), region));
            parts.push(ResourcePart {
                what: format!("{address} {health_problem}").trim_end().to_owned(),
                leads_to: backend.into_iter().map(ToString::to_string).collect(),
                ..ResourcePart::default()
            });
        }
        resources.push(ProxyResource {
            name,
            as_served: true,
            parts,
            ..ProxyResource::default()
        });
    }
    resources
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn config_dump_entry_yields_active_and_warming_versions() {
        let config = json!({"name": "tcp-80",
            "active_state": {"version_info": "1", "last_updated": "2026-01-31T12:00:05.123Z"},
            "warming_state": {"version_info": "2"}, "error_state": {"details": "no such port"}});
        let responses: Vec<String> = parse_entry(&config, "listener", false)
            .iter()
            .map(|resource| format!("{} {} {}", resource.version, resource.warming, resource.error))
            .collect();
        assert_eq!(responses, ["1 false no such port", "2 true no such port"]);
        let cluster =
            json!({"version_info": "3", "cluster": {"name": "cart"}, "last_updated": "2026-01-31T12:00:05.123Z"});
        let read = parse_entry(&cluster, "cluster", true);
        assert_eq!(
            (read[0].name.as_str(), read[0].warming, read[0].updated),
            ("cart", true, Some(1_769_860_805_123))
        );
    }

    #[test]
    fn versions_identify_resources_only_if_all_are_served() {
        let cart = Arc::new(gateway_xds::table::Resource::new("cart", "content"));
        let mut served = ResourcesOfType::default();
        let version = cart.version_info();
        served.insert(cart);
        let names = |versions: &[&str]| {
            let configs: Vec<Value> = versions
                .iter()
                .map(|version| json!({"version_info": version}))
                .collect();
            let loaded = identify_by_version(
                &json!({"configs": configs}),
                &dump_sections(ResourceType::Cluster)[0],
                &served,
            )?;
            Some(loaded.into_iter().map(|resource| resource.name).collect::<String>())
        };
        assert_eq!(names(&[&version]).as_deref(), Some("cart"));
        assert_eq!((names(&[&version, "0123"]), names(&[&version, &version])), (None, None));
    }
}
