//! Translates one fleet's IR to its xDS table incrementally: only what changed is rebuilt.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::extension_server::HookResponses;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::patch::PatchResult;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::xds::Xds;
use rustc_hash::FxHashMap;

use super::extension_hooks::{self, HookResults, ValidationCache};
use super::filter_hash::{ListenerAdditions, add_filter_hashes};
use super::global::add_global;
use super::listener::sockets::{PortKey, PortListeners, build_port_listeners, listeners_by_port};
use super::listener::source::ChainListener;
use super::message::encode::{encode, put_field};
use super::options::XdsBuildOptions;
use super::problem::XdsProblem;
use super::route::misdirected;
use super::table::cache::{BuiltResources, FleetWideSettings, ListenerState, PortState, RouteConfig, XdsBuildCache};
use super::table::changes::ContributionChanges;
use super::table::listeners::{ListenerUpdate, update_listeners};
use super::table::resources::ResourceCollector;
use super::table::route_configuration::{config_head, config_tail};
use super::table::shared_clusters::{has_cached_route_to, update_shared_clusters};
use super::table::virtual_hosts::VIRTUAL_HOSTS;
use super::table::{Resource, ResourceType, XdsResources};
use super::telemetry::log_cluster;
use super::{patches, unused_endpoints};

/// The translation of an IR, before extension server hooks and patches.
#[derive(Clone, Debug, Default)]
pub struct DraftXds {
    ir: Arc<Xds>,
    table: XdsResources,
    problems: Vec<XdsProblem>,
    /// The route configurations whose connection managers reject a malformed Host.
    strict_route_configs: BTreeSet<Arc<str>>,
}

/// What a fleet is served.
#[derive(Clone, Debug, Default)]
pub struct TranslatedXds {
    /// The resources.
    pub table: XdsResources,
    /// The parts of the IR that couldn't be translated. Everything else is in the table.
    pub problems: Vec<XdsProblem>,
    /// The result of each patch policy.
    pub patched: Vec<PatchResult>,
    /// The result of the extension server hooks.
    pub heard: HookResults,
}

/// Translates `ir`. `cache` is from the last translation of this fleet with the same `options`; the result doesn't
/// depend on it.
///
/// # Errors
/// When the IR is so inconsistent that no table could represent it. Then nothing is built, the cache is unchanged, and
/// the fleet should keep its current configuration.
pub fn translate(
    ir: &Arc<Xds>,
    options: &XdsBuildOptions,
    cache: &mut XdsBuildCache,
) -> Result<DraftXds, Vec<Diagnostic>> {
    let faults = listener_name_errors(ir);
    if !faults.is_empty() {
        return Err(faults);
    }

    let ports = listeners_by_port(ir);
    let fleet_settings = FleetWideSettings::from_ir(ir);
    let same_fleet = cache.fleet_settings == fleet_settings;
    let mut changes = ContributionChanges::default();

    let added_or_removed = update_shared_clusters(ir, cache, &mut changes);
    let same_route_inputs =
        cache.fleet_settings.has_same_route_inputs(ir) && !has_cached_route_to(&added_or_removed, ir, cache);
    let updates = update_listeners(ir, &ports, options, same_route_inputs, cache, &mut changes);
    update_route_configs(&updates, cache, &mut changes);
    update_ports(ir, &ports, options, same_fleet, &updates, cache, &mut changes);
    if !same_fleet {
        update_global(ir, options, cache, &mut changes);
        cache.fleet_settings = fleet_settings;
    }
    changes.apply(cache);

    let strict_listeners = cache.listeners.iter().filter(|state| state.guards.rejects_malformed);
    Ok(DraftXds {
        ir: Arc::clone(ir),
        table: cache.registry.table().clone(),
        problems: problems(cache),
        strict_route_configs: strict_listeners.map(|state| Arc::clone(&state.route_config)).collect(),
    })
}

impl DraftXds {
    /// Applies extension server hooks, using the `responses` received so far, and patches. `validation_cache` caches the validation
    /// of these answers; the result doesn't depend on it.
    pub fn finish(
        &self,
        options: &XdsBuildOptions,
        responses: &HookResponses,
        validation_cache: &mut ValidationCache,
    ) -> TranslatedXds {
        let Self {
            ir,
            table,
            problems,
            strict_route_configs,
        } = self;
        let mut table = table.clone();

        let mut patched = Vec::new();
        let apply_patches = |table: &mut XdsResources| patched = patches::apply(&ir.envoy_patch_policies, table);
        let mut hook_results =
            extension_hooks::apply(ir, options, responses, validation_cache, &mut table, apply_patches);
        unused_endpoints::remove(ir, &self.table, &mut table);

        let mut additions = host_check_filters(ir, strict_route_configs);
        if options.request_log {
            let cluster = log_cluster::add(options, &mut table);
            additions.add_request_log(options.is_envoy_outdated, cluster, log_cluster::flush_interval(&table));
        }
        add_filter_hashes(&mut table, &additions);

        let mut problems = problems.clone();
        problems.append(&mut hook_results.problems);
        TranslatedXds {
            table,
            problems,
            patched,
            heard: hook_results,
        }
    }
}

/// The filters that return 421 for misdirected requests, and for requests with a malformed Host.
fn host_check_filters(ir: &Xds, strict_route_configs: &BTreeSet<Arc<str>>) -> ListenerAdditions {
    let mut additions = ListenerAdditions::default();
    for port in listeners_by_port(ir).values() {
        for listener in &port.http {
            if let Some(filter) = misdirected::filter(listener, &port.http) {
                additions.first_filters.insert(listener.core.name.clone(), filter);
            }
        }
    }

    // This filter comes last, so that an earlier one can answer health checks with an unusual Host.
    for name in strict_route_configs {
        additions
            .last_filters
            .insert(name.to_string(), misdirected::malformed_host_filter());
    }
    additions
}

/// Checks that HTTP listener names are set and unique: they identify listeners in Envoy, in statuses and in the cache.
fn listener_name_errors(ir: &Xds) -> Vec<Diagnostic> {
    let mut seen: BTreeMap<&str, usize> = BTreeMap::new();
    let mut faults = Vec::new();
    for (index, listener) in ir.http.iter().enumerate() {
        let name = listener.core.name.as_str();
        let message = if name.is_empty() {
            "the listener has no name".to_owned()
        } else if let Some(first) = seen.insert(name, index) {
            format!("the listener has the same name, {name}, as listener {first}")
        } else {
            continue;
        };
        faults.push(Diagnostic::new(
            FieldPath::field("name").within_item("http", index),
            "InvalidListener",
            message,
        ));
    }
    faults
}

/// An HTTP listener, with how it changed in this run.
#[derive(Clone, Copy)]
struct UpdatedListener<'a> {
    state: &'a ListenerState,
    update: &'a ListenerUpdate,
}

/// Pairs each listener's state with its update. Both are in the IR's order.
fn updated_listeners<'a>(
    states: &'a [ListenerState],
    updates: &'a [ListenerUpdate],
) -> impl Iterator<Item = UpdatedListener<'a>> {
    states
        .iter()
        .zip(updates)
        .map(|(state, update)| UpdatedListener { state, update })
}

/// Rebuilds the route configurations in which something changed.
fn update_route_configs(updates: &[ListenerUpdate], cache: &mut XdsBuildCache, changes: &mut ContributionChanges) {
    let mut members_by_config: BTreeMap<Arc<str>, Vec<UpdatedListener<'_>>> = BTreeMap::new();
    for listener in updated_listeners(&cache.listeners, updates) {
        let name = Arc::clone(&listener.state.route_config);
        members_by_config.entry(name).or_default().push(listener);
    }

    let mut old_configs = std::mem::take(&mut cache.route_configs);
    for (name, members) in members_by_config {
        let member_names: Vec<String> = members
            .iter()
            .map(|member| member.state.header.core.name.clone())
            .collect();
        let hosts_changed = members.iter().any(|member| member.update.hosts_changed);
        if let Some(previous) = old_configs.remove(&name) {
            if previous.members == member_names && !hosts_changed {
                cache.route_configs.insert(name, previous);
                continue;
            }
            changes.removed.push((ResourceType::Route, previous.resource));
        }

        let resource = Arc::new(Resource::new(Arc::clone(&name), encode_route_config(&name, &members)));
        changes.added.push((ResourceType::Route, Arc::clone(&resource)));
        let config = RouteConfig {
            members: member_names,
            resource,
        };
        cache.route_configs.insert(name, config);
    }

    for deleted in old_configs.into_values() {
        changes.removed.push((ResourceType::Route, deleted.resource));
    }
}

/// Joins the encoded virtual hosts of `members`, and adds the hosts that refuse requests.
fn encode_route_config(name: &str, members: &[UpdatedListener<'_>]) -> Vec<u8> {
    let hosts_size: usize = members.iter().map(|member| member.state.hosts.bytes()).sum();
    let mut body = Vec::with_capacity(hosts_size + 4096);
    body.extend(config_head(name));

    for UpdatedListener { state, update: _ } in members {
        state.hosts.append_to(&mut body);
        let misdirected_domains = state.hosts.unserved_domains(&state.misdirected);
        if !misdirected_domains.is_empty() {
            let host = misdirected::host(&state.header, misdirected_domains);
            put_field(&mut body, VIRTUAL_HOSTS, &encode(&host));
        }
    }

    let guarded = guarded_domains(members);
    if !guarded.is_empty() {
        let host = misdirected::guard_host(name, guarded);
        put_field(&mut body, VIRTUAL_HOSTS, &encode(&host));
    }

    let longest_response = members.iter().map(|member| member.state.hosts.longest_response()).max();
    body.extend(config_tail(longest_response.unwrap_or_default()));
    body
}

/// The domains that get 421 in the route configuration of `members`. Envoy rejects a domain that occurs twice.
fn guarded_domains(members: &[UpdatedListener<'_>]) -> Vec<String> {
    let mut domains: BTreeSet<&String> = members.iter().flat_map(|member| &member.state.guards.domains).collect();
    for member in members {
        domains.retain(|domain| !member.state.hosts.has_domain(domain));
    }
    domains.into_iter().cloned().collect()
}

/// The HTTP listeners of this run, by name.
type ListenersByName<'a> = FxHashMap<&'a str, UpdatedListener<'a>>;

/// Makes Envoy's listeners on ports where something changed.
fn update_ports(
    ir: &Xds,
    ports: &BTreeMap<PortKey<'_>, PortListeners<'_>>,
    options: &XdsBuildOptions,
    same_fleet: bool,
    updates: &[ListenerUpdate],
    cache: &mut XdsBuildCache,
    changes: &mut ContributionChanges,
) {
    let listeners: ListenersByName<'_> = updated_listeners(&cache.listeners, updates)
        .map(|listener| (listener.state.header.core.name.as_str(), listener))
        .collect();

    let mut old_ports = std::mem::take(&mut cache.ports);
    for ((address, number), port) in ports {
        let key = ((*address).to_owned(), *number);
        let members: Vec<String> = port.http.iter().map(|listener| listener.core.name.clone()).collect();
        let same_inputs = same_fleet && members.iter().all(|name| has_same_chain(name, &listeners));
        let state = match old_ports.remove(&key) {
            Some(previous) if same_inputs && previous.members == members => previous,
            previous => {
                let built = build_port(port, ir, options, &listeners);
                let old_resources = previous.map(|previous| previous.built).unwrap_or_default();
                changes.replace(old_resources, &built);
                PortState { members, built }
            }
        };
        cache.ports.insert(key, state);
    }

    for deleted in old_ports.into_values() {
        changes.removed.extend(deleted.built.contributions);
    }
}

/// Whether the filter chain of the HTTP listener `name` is that of the previous run.
fn has_same_chain(name: &str, listeners: &ListenersByName<'_>) -> bool {
    listeners
        .get(name)
        .is_some_and(|listener| !listener.update.chain_changed)
}

/// Builds Envoy's listeners on one port.
fn build_port(
    port: &PortListeners<'_>,
    ir: &Xds,
    options: &XdsBuildOptions,
    listeners: &ListenersByName<'_>,
) -> BuiltResources {
    let route_guard = |listener: &HttpListener| listeners.get(listener.core.name.as_str())?.state.route_guard;
    let chain_listener = |listener| ChainListener {
        listener,
        routes: routes_with_filters(listener, listeners),
        route_guard: route_guard(listener),
    };
    let mut problems = Vec::new();
    let contributions = build_port_listeners(port, ir, options, chain_listener, &mut problems);
    BuiltResources {
        contributions,
        problems,
    }
}

/// The routes of `listener` that its connection manager depends on.
fn routes_with_filters<'a>(listener: &'a HttpListener, listeners: &ListenersByName<'_>) -> Vec<&'a HttpRoute> {
    let Some(updated) = listeners.get(listener.core.name.as_str()) else {
        return Vec::new();
    };
    let mut routes = Vec::new();
    for (slot, route) in updated.state.slots.iter().zip(listener.routes.iter()) {
        if slot.fragment.needs_http_filters {
            routes.push(route.as_ref());
        }
    }
    routes
}

/// Rebuilds the fleet-wide resources.
fn update_global(ir: &Xds, options: &XdsBuildOptions, cache: &mut XdsBuildCache, changes: &mut ContributionChanges) {
    let mut resources = ResourceCollector::default();
    let mut problems = Vec::new();
    add_global(ir, options, &mut resources, &mut problems);

    let built = BuiltResources::new(resources, problems);
    changes.replace(std::mem::take(&mut cache.global), &built);
    cache.global = built;
}

/// All problems: those of ports, listeners, shared clusters and fleet-wide resources, in that order.
fn problems(cache: &XdsBuildCache) -> Vec<XdsProblem> {
    let mut problems = Vec::new();
    for port in cache.ports.values() {
        problems.extend_from_slice(&port.built.problems);
    }
    for listener in &cache.listeners {
        problems.extend_from_slice(&listener.secrets.problems);
        problems.extend_from_slice(&listener.problems);
    }
    for shared in cache.shared_clusters.values() {
        problems.extend_from_slice(&shared.built.problems);
    }
    problems.extend_from_slice(&cache.global.problems);
    problems
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn client_ca_from_an_sds_server_adds_that_servers_cluster() {
        let sds = serde_json::json!({"secretName": "ca", "scheme": "unix", "address": "/run/sds.sock"});
        let tls = serde_json::json!({"caCertificate": {"name": "ca", "sds": sds}});
        let http = serde_json::json!({"http": [{"name": "l", "address": "::", "port": 443, "tls": tls}]});
        let routes = serde_json::json!([{"name": "r", "destination": {"name": "d"}, "tls": {"terminate": tls}}]);
        let tcp = serde_json::json!({"tcp": [{"name": "l", "address": "::", "port": 443, "routes": routes}]});
        for ir in [http, tcp] {
            let ir = Arc::new(serde_json::from_value(ir).unwrap());
            let draft = translate(&ir, &XdsBuildOptions::default(), &mut XdsBuildCache::default()).unwrap();
            assert!(
                draft
                    .table
                    .of(ResourceType::Cluster)
                    .iter()
                    .any(|cluster| cluster.name.starts_with("sds_")),
                "{ir:?}"
            );
        }
    }
}
