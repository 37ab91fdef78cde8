//! Fetches the xDS resources that proxies hold: names and versions of all, and content only for those that differ from
//! what is served.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use gateway_shared::api::kubernetes::metadata::Timestamp;
use gateway_shared::inspect::admin::clusters::ClusterStatuses;
use gateway_shared::inspect::parts::ResourcePart;
use gateway_shared::inspect::resources::ProxyResource;
use gateway_shared::inspect::stat_names::backends;
use gateway_shared::inspect::traffic::UnresponsiveProxy;
use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::xds::message::json::from_json;
use gateway_shared::xds::table::{ResourceType, ResourcesOfType, XdsResources};
use rustc_hash::FxHashMap;
use serde_json::Value;

use super::EvidenceSources;
use super::admin::{AdminConnection, MAX_NAMES_PER_QUERY, by_name};
use super::clusters;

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
    /// The resources of `kind` on the proxies of the fleet `ir_key`, or only on `proxy`, compared with `table`, which
    /// they are served.
    pub async fn resources(
        &self,
        outcome: &PipelineOutput,
        ir_key: &Arc<str>,
        table: &XdsResources,
        kind: ResourceType,
        proxy: Option<&str>,
    ) -> ResourceResponses {
        self.query_each(outcome, ir_key, proxy, |mut admin| async move {
            fetch_resources(&mut admin, table, kind).await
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
        let path = format!(
            "/config_dump?mask={}",
            FIELDS.map(|field| format!("bootstrap.{field}")).join(",")
        );
        let path = path.as_str();
        let ask = |mut admin: AdminConnection| async move {
            let dump: Value = admin.json(path).await?;
            Ok(dump.pointer("/configs/0/bootstrap").cloned().unwrap_or_default())
        };
        self.query_each(outcome, ir_key, proxy, ask).await
    }

    /// Runs `ask` on each proxy concurrently. Returns the results, and the proxies that failed.
    pub(super) async fn query_each<T, F, A>(
        &self,
        outcome: &PipelineOutput,
        ir_key: &Arc<str>,
        named: Option<&str>,
        ask: F,
    ) -> (Vec<(String, T)>, Vec<UnresponsiveProxy>)
    where
        F: Fn(AdminConnection) -> A,
        A: Future<Output = Result<T, String>>,
    {
        let mut proxies = match self.reachable(outcome, ir_key).await {
            Ok(proxies) => proxies,
            Err(why) => {
                return (
                    Vec::new(),
                    vec![UnresponsiveProxy {
                        proxy: format!("the proxies of {ir_key}"),
                        why,
                    }],
                );
            }
        };
        proxies.retain(|(name, _)| named.is_none_or(|wanted| wanted == name));
        let ask = &ask;
        let asked = proxies.into_iter().map(|(name, proxy)| async move {
            let answer = async {
                let _room = self.permits.acquire().await;
                ask(proxy.admin().await?).await
            };
            let answer = tokio::time::timeout(QUERY_TIMEOUT, answer)
                .await
                .unwrap_or_else(|_| Err(format!("Envoy did not respond within {} s", QUERY_TIMEOUT.as_secs())));
            (name, answer)
        });
        let mut responses = Vec::new();
        let mut silent = Vec::new();
        for (proxy, answer) in join_all(asked).await {
            match answer {
                Ok(answer) => responses.push((proxy, answer)),
                Err(why) => silent.push(UnresponsiveProxy { proxy, why }),
            }
        }
        (responses, silent)
    }
}

/// The resources of `kind` that one Envoy has.
async fn fetch_resources(
    admin: &mut AdminConnection,
    table: &XdsResources,
    kind: ResourceType,
) -> Result<Vec<ProxyResource>, String> {
    if kind == ResourceType::Endpoints {
        // Runs concurrently with the request to Envoy.
        let table = table.clone();
        let backend_names = tokio::task::spawn_blocking(move || {
            backends(
                &table,
                &table
                    .of(ResourceType::Cluster)
                    .iter()
                    .map(|it| Arc::clone(&it.name))
                    .collect::<Vec<_>>(),
            )
        });
        let statuses = clusters::all(admin).await?;
        return Ok(endpoints(
            statuses,
            &backend_names.await.map_err(|broken| broken.to_string())?,
        ));
    }
    let mut found = Vec::new();
    for section in dump_sections(kind) {
        let DumpSection {
            list,
            field,
            content: _,
            warming,
        } = &section;
        // To return a name, Envoy unpacks the whole resource, which takes eight times as long.
        if kind == ResourceType::Cluster {
            let path = format!("/config_dump?resource={list}&mask=version_info,last_updated,error_state.details");
            if let Some(loaded) = identify_by_version(&admin.json(&path).await?, &section, table.of(kind)) {
                found.extend(loaded);
                continue;
            }
        }
        let states = ["active_state", "warming_state"].map(|it| format!("{it}.version_info,{it}.last_updated"));
        let mask = if kind == ResourceType::Listener {
            format!("name,{}", states.join(","))
        } else if kind == ResourceType::Secret {
            "name,version_info,last_updated".to_owned()
        } else {
            format!("{field}.name,version_info,last_updated")
        };
        let dump: Value = admin
            .json(&format!("/config_dump?resource={list}&mask={mask},error_state.details"))
            .await?;
        let mut loaded: Vec<ProxyResource> = configs(&dump)
            .flat_map(|config| parse_entry(config, field, *warming))
            .collect();
        for one in &mut loaded {
            let served = table.of(kind).get(&one.name).map(|resource| resource.version_info());
            // With state-of-the-world xDS, all resources of a type share one version.
            one.as_served = served.as_ref() == Some(&one.version)
                || (served.is_some() && one.version == table.of(kind).version_info());
        }
        fetch_contents(admin, kind, &section, &mut loaded).await?;
        found.extend(loaded);
    }
    Ok(found)
}

/// Identifies the resources of a nameless dump by version, which is the hash of a resource including its name. `None`
/// unless all are `served`.
fn identify_by_version(dump: &Value, section: &DumpSection, served: &ResourcesOfType) -> Option<Vec<ProxyResource>> {
    let mut names: FxHashMap<u64, &str> = served.iter().map(|it| (it.version, &*it.name)).collect();
    let named = |loaded: ProxyResource| {
        let name = names.remove(&u64::from_str_radix(&loaded.version, 16).ok()?)?;
        Some(ProxyResource {
            name: name.to_owned(),
            as_served: true,
            ..loaded
        })
    };
    configs(dump)
        .flat_map(|config| parse_entry(config, section.field, section.warming))
        .map(named)
        .collect()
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
    let others: Vec<&str> = loaded
        .iter()
        .filter(|one| !one.as_served)
        .map(|one| one.name.as_str())
        .take(MAX_NAMES_PER_QUERY)
        .collect();
    if others.is_empty() {
        return Ok(());
    }
    let mask = if content.is_empty() {
        String::new()
    } else {
        format!("mask={content}&")
    };
    let path = by_name(
        &format!("/config_dump?resource={list}&{mask}name_regex="),
        others.into_iter(),
    );
    let dump: Value = admin.json(&path).await?;
    for config in configs(&dump) {
        let holder = config
            .get("active_state")
            .or_else(|| config.get("warming_state"))
            .unwrap_or(config);
        let Some(mut resource) = holder.get(*field).cloned() else {
            continue;
        };
        if let Some(fields) = resource.as_object_mut() {
            fields.remove("@type");
        }
        let Ok(resource) = from_json(kind, &resource) else {
            continue;
        };
        if let Some(one) = loaded
            .iter_mut()
            .find(|one| !one.as_served && *one.name == *resource.name)
        {
            one.content = Some(resource);
        }
    }
    Ok(())
}

fn configs(dump: &Value) -> impl Iterator<Item = &Value> {
    dump.get("configs").and_then(Value::as_array).into_iter().flatten()
}

/// Parses a dump entry into its active resource, its warming one, or both.
fn parse_entry(config: &Value, field: &str, warming: bool) -> Vec<ProxyResource> {
    let text = |of: &Value, name: &str| of.get(name).and_then(Value::as_str).unwrap_or_default().to_owned();
    let name = match text(config, "name") {
        name if name.is_empty() => config
            .get(field)
            .map(|resource| text(resource, "name"))
            .unwrap_or_default(),
        name => name,
    };
    let error = config
        .get("error_state")
        .map(|error| text(error, "details"))
        .unwrap_or_default();
    let one = |state: &Value, warming: bool| ProxyResource {
        name: name.clone(),
        version: text(state, "version_info"),
        updated: milliseconds(&text(state, "last_updated")),
        warming,
        error: error.clone(),
        ..ProxyResource::default()
    };
    let states = [("active_state", false), ("warming_state", true)];
    let states: Vec<ProxyResource> = states
        .iter()
        .filter_map(|(of, warming)| Some(one(config.get(*of)?, *warming)))
        .collect();
    if states.is_empty() {
        vec![one(config, warming)]
    } else {
        states
    }
}

fn milliseconds(time: &str) -> Option<u64> {
    u64::try_from(time.parse::<Timestamp>().ok()?.unix_milliseconds()).ok()
}

/// The endpoints of each dynamic cluster, with the backend that `backend_names` has for their cluster and region.
fn endpoints(
    statuses: ClusterStatuses,
    backend_names: &BTreeMap<(Arc<str>, String), impl ToString>,
) -> Vec<ProxyResource> {
    let one = |(name, hosts): (String, Vec<(String, String, String)>)| {
        let cluster: Arc<str> = Arc::from(name.as_str());
        let parts = hosts.into_iter().map(|(region, address, wrong)| ResourcePart {
            what: format!("{address} {wrong}").trim_end().to_owned(),
            leads_to: backend_names
                .get(&(Arc::clone(&cluster), region))
                .map(ToString::to_string)
                .into_iter()
                .collect(),
            ..ResourcePart::default()
        });
        ProxyResource {
            name,
            as_served: true,
            parts: parts.collect(),
            ..ProxyResource::default()
        }
    };
    statuses.endpoints().into_iter().map(one).collect()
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
            .map(|it| format!("{} {} {}", it.version, it.warming, it.error))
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
        let cart = Arc::new(gateway_shared::xds::table::Resource::new("cart", "content"));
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
            Some(loaded.into_iter().map(|it| it.name).collect::<String>())
        };
        assert_eq!(names(&[&version]).as_deref(), Some("cart"));
        assert_eq!((names(&[&version, "0123"]), names(&[&version, &version])), (None, None));
    }
}
