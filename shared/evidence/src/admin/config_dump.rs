//! The parts of Envoy's `/config_dump` that evidence needs: the paths that request them, and their content.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::Timestamp;
use gateway_xds::UsualName;
use gateway_xds::kept_names::{KeptNames, ProxyListeners};
use gateway_xds::table::{ResourceType, ResourcesOfType, XdsResources};
use serde::Deserialize;

use super::clusters::ClusterStatuses;
use crate::live::{AdminFacts, ClusterRequestCount};

/// The names and states of the listeners.
pub const LISTENERS: &str =
    "/config_dump?resource=dynamic_listeners&mask=name,active_state.version_info,warming_state.version_info";
/// The same for the listeners with certain names. Envoy copies every cluster for any dump, unless a name excludes it.
pub const LISTENERS_BY_NAME: &str = "/config_dump?resource=dynamic_listeners\
     &mask=name,active_state.version_info,warming_state.version_info&name_regex=";
/// The names of the clusters that are warming.
pub const WARMING_CLUSTERS: &str = "/config_dump?resource=dynamic_warming_clusters&mask=cluster.name";
/// The names of the route configurations.
pub const ROUTES: &str = "/config_dump?resource=dynamic_route_configs&mask=route_config.name";
/// To return a resource's name, Envoy unpacks the whole resource. Selecting by name and returning only the version
/// takes a tenth of the time.
pub const ROUTE_VERSIONS: &str = "/config_dump?resource=dynamic_route_configs&mask=version_info&name_regex=";
/// The full virtual hosts of route configurations. This is large, because a field mask can't select inside lists.
pub const ROUTES_BY_NAME: &str =
    "/config_dump?resource=dynamic_route_configs&mask=route_config.name,route_config.virtual_hosts&name_regex=";
/// When clusters were last updated, which is when their counters started.
pub const CLUSTER_UPDATE_TIMES: &str =
    "/config_dump?resource=dynamic_active_clusters&mask=cluster.name,last_updated&name_regex=";
/// The full virtual hosts of all route configurations.
pub const ALL_ROUTES: &str =
    "/config_dump?resource=dynamic_route_configs&mask=route_config.name,route_config.virtual_hosts";

/// A part of `/config_dump`.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ConfigDump {
    configs: Vec<DumpEntry>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct DumpEntry {
    name: Option<String>,
    active_state: Option<ListenerState>,
    warming_state: Option<ListenerState>,
    cluster: NameOnly,
    last_updated: Option<Timestamp>,
    route_config: RouteConfig,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct ListenerState {
    version_info: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct RouteConfig {
    name: Option<String>,
    virtual_hosts: Vec<VirtualHost>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct VirtualHost {
    routes: Vec<NameOnly>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NameOnly {
    name: Option<String>,
}

impl ConfigDump {
    /// How many resources it has.
    pub const fn count(&self) -> usize {
        self.configs.len()
    }

    /// Gives the clusters that are `sent` their usual names. Those that only drain keep their hashes.
    #[must_use]
    pub fn with_usual_cluster_names(mut self, sent: &ResourcesOfType) -> Self {
        for name in self
            .configs
            .iter_mut()
            .filter_map(|config| config.cluster.name.as_mut())
        {
            if sent.get(name).is_some() {
                name.truncate(UsualName::of(name).as_str().len());
            }
        }
        self
    }

    /// How many of its listeners are active.
    pub fn active_listeners(&self) -> usize {
        let listeners = self.configs.iter();
        listeners.filter(|listener| listener.active_state.is_some()).count()
    }

    /// The names under which a proxy with these listeners has the resources that it is `sent`.
    #[doc(hidden)]
    pub fn kept_names(&self, sent: &XdsResources) -> KeptNames {
        let mut proxy = ProxyListeners::default();
        for listener in &self.configs {
            if let Some(name) = &listener.name
                && let Some(state) = listener.warming_state.as_ref().or(listener.active_state.as_ref())
            {
                proxy.add_reported(name, &state.version_info);
            }
        }
        KeptNames::new(sent, &proxy)
    }

    /// Gives the listeners that have `kept` their names those of the table.
    #[doc(hidden)]
    #[must_use]
    pub fn with_listener_names_of_table(mut self, kept: &KeptNames) -> Self {
        for name in self.configs.iter_mut().filter_map(|config| config.name.as_mut()) {
            kept.restore(ResourceType::Listener, name);
        }
        self
    }

    /// The names of its route configurations.
    pub fn route_configurations(self) -> Vec<String> {
        self.configs
            .into_iter()
            .filter_map(|config| config.route_config.name)
            .collect()
    }

    /// The names of the routes in its route configurations.
    pub fn routes(self) -> impl Iterator<Item = String> {
        let hosts = self
            .configs
            .into_iter()
            .flat_map(|config| config.route_config.virtual_hosts);
        hosts.flat_map(|host| host.routes).filter_map(|route| route.name)
    }
}

/// The request count of each cluster that has an update time in `update_times`.
pub fn requests(statuses: &ClusterStatuses, update_times: ConfigDump) -> BTreeMap<String, ClusterRequestCount> {
    let request_count = |config: DumpEntry| {
        let name = config.cluster.name?;
        let since = u64::try_from(config.last_updated?.unix_milliseconds()).ok()?;
        let sent = statuses.requests(&name)?;
        Some((name, ClusterRequestCount { since, sent }))
    };
    update_times.configs.into_iter().filter_map(request_count).collect()
}

/// The evidence in the responses to [`LISTENERS`], [`WARMING_CLUSTERS`] and `/clusters`.
pub fn admin_facts(listeners: ConfigDump, warming: ConfigDump, statuses: &ClusterStatuses) -> AdminFacts {
    let mut admin = AdminFacts::default();
    for listener in listeners.configs {
        let Some(name) = listener.name else { continue };
        if listener.warming_state.is_some() {
            admin.warming_listeners.insert(name.clone());
        }
        if listener.active_state.is_some() {
            admin.active_listeners.push(name);
        }
    }
    admin.warming_clusters = warming
        .configs
        .into_iter()
        .filter_map(|config| Some(UsualName::of(&config.cluster.name?).as_str().to_owned()))
        .collect();
    admin.endpoints = statuses.endpoint_counts();
    admin.healthy_addresses = statuses.healthy_addresses();
    admin.regions = statuses.region_health();
    admin.loads = statuses.loads();
    admin
}
