//! Translates one fleet's IR to its xDS table incrementally: only what changed is rebuilt.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::extension_server::HookResponses;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::patch::PatchResult;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::compression::Compression;
use gateway_ir::xds::Xds;
use rustc_hash::FxHashMap;

use super::extension_hooks::{self, HookResults, ValidationCache};
use super::filter_hash::{ListenerAdditions, add_filter_hashes};
use super::global::{add_global, add_shared_cluster};
use super::listener::sockets::{PortKey, PortListeners, build_port_listeners, listeners_by_port, serves_http3};
use super::listener::source::ChainListener;
use super::message::encode::{encode, put_field};
use super::options::XdsBuildOptions;
use super::patches;
use super::problem::XdsProblem;
use super::route::alt_svc;
use super::route::host_guards::{PortNeighbors, host_guards};
use super::route::misdirected::{self, misdirected_hostnames};
use super::route::virtual_host::VirtualHostTemplate;
use super::table::cache::{
    BuiltResources, FleetWideSettings, ListenerState, PortState, RouteConfig, SharedCluster, XdsBuildCache,
};
use super::table::fragment::RouteContext;
use super::table::resources::{Contribution, ResourceCollector};
use super::table::route_configuration::{config_head, config_tail};
use super::table::slots::{common_ends, update_slots};
use super::table::virtual_hosts::{VIRTUAL_HOSTS, VirtualHosts};
use super::table::{Resource, ResourceType, XdsResources};
use super::telemetry::log_cluster;
use super::tls::{sds, secrets};
use crate::http_filters::compression::{compressions, first_of_each_type};
use crate::http_filters::security::geo_ip;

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
    let mut changes = ContributionChanges::default();
    let ports = listeners_by_port(ir);
    let fleet = FleetWideSettings::of(ir);
    let same_fleet = cache.fleet_settings == fleet;
    let same_routes_context =
        update_shared_clusters(ir, cache, &mut changes) && cache.fleet_settings.has_same_route_inputs(ir);
    let updated = update_listeners(ir, &ports, options, same_routes_context, cache, &mut changes);
    join_route_configs(&updated, cache, &mut changes);
    update_ports(ir, &ports, options, same_fleet, &updated, cache, &mut changes);
    if !same_fleet {
        update_global(ir, options, cache, &mut changes);
        cache.fleet_settings = fleet;
    }
    changes.apply(cache);
    let strict = cache.listeners.iter().filter(|state| state.guards.rejects_malformed);
    Ok(DraftXds {
        ir: Arc::clone(ir),
        table: cache.registry.table().clone(),
        problems: problems(cache),
        strict_route_configs: strict.map(|state| Arc::clone(&state.route_config)).collect(),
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
        let patch = |table: &mut XdsResources| patched = patches::apply(&ir.envoy_patch_policies, table);
        let mut heard = extension_hooks::apply(ir, options, responses, validation_cache, &mut table, patch);
        let mut additions = ListenerAdditions::default();
        if options.request_log {
            additions.add_request_log(options.is_envoy_outdated, log_cluster::add(options, &mut table));
        }
        for port in listeners_by_port(ir).values() {
            for listener in &port.http {
                if let Some(filter) = misdirected::filter(listener, &port.http) {
                    additions.first_filters.insert(listener.core.name.clone(), filter);
                }
            }
        }
        // Health checks with an unusual Host are answered by an earlier filter.
        for name in strict_route_configs {
            additions
                .last_filters
                .insert(name.to_string(), misdirected::malformed_host_filter());
        }
        add_filter_hashes(&mut table, &additions);
        let problems = problems
            .iter()
            .cloned()
            .chain(std::mem::take(&mut heard.problems))
            .collect();
        TranslatedXds {
            table,
            problems,
            patched,
            heard,
        }
    }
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

/// The contributions removed and added in one run. Removals are applied first, so that content that only moved doesn't
/// look like a conflict.
#[derive(Debug, Default)]
struct ContributionChanges {
    removed: Vec<Contribution>,
    added: Vec<Contribution>,
}

impl ContributionChanges {
    /// Replaces `old` with `new`.
    fn replace(&mut self, old: BuiltResources, new: &BuiltResources) {
        self.removed.extend(old.contributions);
        self.added.extend(new.contributions.iter().cloned());
    }

    fn apply(self, cache: &mut XdsBuildCache) {
        let XdsBuildCache {
            registry,
            listeners,
            shared_clusters,
            global,
            ..
        } = cache;
        for contribution in &self.removed {
            registry.remove(contribution);
        }
        for contribution in &self.added {
            registry.add(contribution);
        }
        let of_listeners = listeners.iter().flat_map(|listener| {
            let own = listener.secrets.contributions.iter();
            own.chain(
                listener
                    .slots
                    .iter()
                    .flat_map(|slot| slot.fragment.contributions.iter()),
            )
        });
        let of_shared = shared_clusters
            .values()
            .flat_map(|shared| shared.built.contributions.iter());
        registry.resolve_conflicts(of_listeners.chain(of_shared).chain(global.contributions.iter()));
    }
}

/// Updates the shared clusters, and returns whether their names are unchanged.
fn update_shared_clusters(ir: &Xds, cache: &mut XdsBuildCache, changes: &mut ContributionChanges) -> bool {
    let same_context = cache.fleet_settings.has_same_route_inputs(ir);
    let mut old = std::mem::take(&mut cache.shared_clusters);
    for source in &ir.backend_clusters {
        if cache.shared_clusters.contains_key(&source.name) {
            continue;
        }
        let previous = old.remove(&source.name);
        if let Some(previous) = &previous
            && same_context
            && previous.source == *source
        {
            cache.shared_clusters.insert(Arc::clone(&source.name), previous.clone());
            continue;
        }
        let mut resources = ResourceCollector::default();
        let result = add_shared_cluster(
            source,
            ir.metrics.as_ref(),
            ir.health_check_log.as_ref(),
            &mut resources,
        );
        let problems = result.err().map(|invalid| invalid.into_problem(&source.name));
        let problems = problems.into_iter().chain(resources.take_problems()).collect();
        let built = BuiltResources {
            contributions: resources.into_contributions(),
            problems,
        };
        changes.replace(previous.map(|previous| previous.built).unwrap_or_default(), &built);
        cache.shared_clusters.insert(
            Arc::clone(&source.name),
            SharedCluster {
                source: source.clone(),
                built,
            },
        );
    }
    for gone in old.into_values() {
        changes.removed.extend(gone.built.contributions);
    }
    let same_names = cache.shared_names.iter().eq(cache.shared_clusters.keys());
    if !same_names {
        cache.shared_names = cache.shared_clusters.keys().map(Arc::clone).collect();
    }
    same_names
}

/// How an HTTP listener changed in this run.
#[derive(Debug)]
struct ListenerUpdate {
    /// Whether its virtual hosts may differ.
    hosts: bool,
    /// Whether its filter chain may differ.
    chain: bool,
}

/// Brings the HTTP listeners up to date, in the IR's order.
fn update_listeners(
    ir: &Xds,
    ports: &BTreeMap<PortKey<'_>, PortListeners<'_>>,
    options: &XdsBuildOptions,
    same_routes_context: bool,
    cache: &mut XdsBuildCache,
    changes: &mut ContributionChanges,
) -> Vec<ListenerUpdate> {
    let mut old: FxHashMap<String, ListenerState> = std::mem::take(&mut cache.listeners)
        .into_iter()
        .map(|state| (state.header.core.name.clone(), state))
        .collect();
    let mut updated = Vec::with_capacity(ir.http.len());
    let has_host_stats = ir
        .metrics
        .as_ref()
        .is_some_and(|metrics| metrics.enable_virtual_host_stats);
    let compressors = compressors(ir, &old);
    let location_headers = location_headers(ir, &old);
    for ((listener, compressors), location_headers) in ir.http.iter().zip(compressors).zip(location_headers) {
        let port = ports.get(&(listener.core.address.as_str(), listener.core.port));
        let route_config: Arc<str> = port
            .map_or_else(
                || listener.core.name.clone(),
                |port| port.route_config(listener, options),
            )
            .into();
        let mut previous = old.remove(&listener.core.name);
        let header = HttpListener {
            routes: Arc::default(),
            ..listener.clone()
        };
        let same_header = previous.as_ref().is_some_and(|state| state.header == header);
        let keeps_fragments = (same_header
            || previous
                .as_ref()
                .is_some_and(|it| only_secrets_differ(&it.header, &header)))
            && same_routes_context
            && previous
                .as_ref()
                .is_some_and(|state| state.location_headers == location_headers && state.compressors == compressors);
        if !keeps_fragments && let Some(previous) = &mut previous {
            for slot in std::mem::take(&mut previous.slots) {
                changes.removed.extend(slot.fragment.contributions);
            }
        }
        let misdirected = port
            .map(|port| misdirected_hostnames(listener, &port.http))
            .unwrap_or_default();
        let neighbors = port.map(|port| PortNeighbors {
            http: &port.http,
            tcp: &port.tcp,
            unready: &ir.unready_listeners,
        });
        let guards = neighbors
            .map(|neighbors| host_guards(listener, neighbors))
            .unwrap_or_default();
        let same_misdirected = previous
            .as_ref()
            .is_some_and(|state| state.misdirected == misdirected && state.guards == guards);
        let secrets = match &mut previous {
            Some(state) if same_header => std::mem::take(&mut state.secrets),
            previous => {
                let secrets = listener_secrets(listener);
                changes.replace(
                    previous
                        .as_mut()
                        .map(|state| std::mem::take(&mut state.secrets))
                        .unwrap_or_default(),
                    &secrets,
                );
                secrets
            }
        };
        let (before, mut slots, mut hosts, mut problems) = previous
            .map(|state| (state.routes, state.slots, state.hosts, state.problems))
            .unwrap_or_default();
        let advertised = listener.http3.and_then(|http3| http3.advertised_port);
        let alt_svc = serves_http3(listener).then(|| alt_svc(advertised.unwrap_or(listener.core.external_port)));
        let context = RouteContext {
            listener,
            alt_svc: alt_svc.as_ref(),
            metrics: ir.metrics.as_ref(),
            health_check_log: ir.health_check_log.as_ref(),
            shared: &cache.shared_names,
            location_headers: &location_headers,
            compressors: &compressors,
            dynamic_resolver_protection: options.dynamic_resolver_protection,
        };
        let routes = update_slots(&mut slots, &before, &listener.routes, &context);
        if routes.problems || !keeps_fragments {
            problems = slots.iter().flat_map(|slot| &slot.fragment.problems).cloned().collect();
        }
        changes.removed.extend(routes.removed);
        changes.added.extend(routes.added);
        if !keeps_fragments {
            hosts = VirtualHosts::default();
        }
        let hosts_differ = !routes.hosts.is_empty();
        if hosts_differ {
            hosts.refresh(
                routes.hosts,
                &mut slots,
                &VirtualHostTemplate::new(&header, has_host_stats, options),
            );
        }
        updated.push(ListenerUpdate {
            hosts: hosts_differ || !keeps_fragments || !same_misdirected,
            // If all fragments were rebuilt, it is unknown which filters the old ones needed.
            chain: routes.chain || !same_header || !keeps_fragments,
        });
        cache.listeners.push(ListenerState {
            header,
            location_headers,
            compressors,
            secrets,
            routes: Arc::clone(&listener.routes),
            slots,
            problems,
            hosts,
            misdirected,
            guards,
            route_config,
        });
    }
    let mut gone: Vec<ListenerState> = old.into_values().collect();
    gone.sort_by(|a, b| a.header.core.name.cmp(&b.header.core.name));
    for state in gone {
        changes.removed.extend(state.secrets.contributions);
        changes
            .removed
            .extend(state.slots.into_iter().flat_map(|slot| slot.fragment.contributions));
    }
    updated
}

/// Whether two listeners differ in nothing but certificates, CA certificates and revocation lists. Routes don't use those.
fn only_secrets_differ(old: &HttpListener, new: &HttpListener) -> bool {
    let without_secrets = |listener: &HttpListener| {
        let mut listener = listener.clone();
        if let Some(tls) = &mut listener.tls {
            (tls.certificates, tls.ca_certificate, tls.crl) = Default::default();
        }
        listener
    };
    without_secrets(old) == without_secrets(new)
}

/// For each HTTP listener, the geolocation headers that the routes of its filter chain match on.
fn location_headers(ir: &Xds, old: &FxHashMap<String, ListenerState>) -> Vec<Vec<&'static str>> {
    let mut used = Vec::new();
    for listener in &ir.http {
        let without = old
            .get(&listener.core.name)
            .filter(|previous| previous.location_headers.is_empty());
        used.extend(
            geo_ip::headers(candidate_routes(listener, without))
                .into_iter()
                .map(|name| (listener, name)),
        );
    }
    let of_chain = |listener: &HttpListener| {
        let mut names = Vec::new();
        for (other, name) in &used {
            if share_filter_chain(listener, other) && !names.contains(name) {
                names.push(*name);
            }
        }
        names
    };
    ir.http.iter().map(of_chain).collect()
}

/// Whether they are the same listener, or plain HTTP listeners on one port.
fn share_filter_chain(one: &HttpListener, other: &HttpListener) -> bool {
    match (&one.tls, &other.tls) {
        (None, None) => (&one.core.address, one.core.port) == (&other.core.address, other.core.port),
        _ => one.core.name == other.core.name,
    }
}

/// For each HTTP listener, the compressors of its filter chain that have plain names.
fn compressors(ir: &Xds, old: &FxHashMap<String, ListenerState>) -> Vec<Vec<Compression>> {
    let own = |listener: &HttpListener| {
        let without = old
            .get(&listener.core.name)
            .filter(|previous| previous.compressors.is_empty());
        first_of_each_type(candidate_routes(listener, without).flat_map(compressions))
    };
    let with_some: Vec<_> = ir
        .http
        .iter()
        .map(|it| (it, own(it)))
        .filter(|(_, own)| !own.is_empty())
        .collect();
    let of_chain = |listener: &HttpListener| {
        first_of_each_type(
            with_some
                .iter()
                .filter(|(other, _)| share_filter_chain(listener, other))
                .flat_map(|(_, own)| own),
        )
    };
    ir.http.iter().map(of_chain).collect()
}

/// The listener's routes that may have a feature. `without` is an earlier state in which no route had it.
fn candidate_routes<'a>(
    listener: &'a HttpListener,
    without: Option<&'a ListenerState>,
) -> impl Iterator<Item = &'a HttpRoute> + Clone {
    let before = without.map_or(&[][..], |state| &state.routes);
    let is_known = move |index: usize, route| before.get(index).is_some_and(|previous| Arc::ptr_eq(previous, route));
    let (start, end) = common_ends(before, &listener.routes);
    let between = listener
        .routes
        .iter()
        .enumerate()
        .take(listener.routes.len() - end)
        .skip(start);
    between
        .filter(move |(index, route)| !is_known(*index, route))
        .map(|(_, route)| &**route)
}

/// Secrets that a listener's own TLS needs.
fn listener_secrets(listener: &HttpListener) -> BuiltResources {
    let mut resources = ResourceCollector::default();
    let mut problems = Vec::new();
    if let Some(tls) = &listener.tls {
        for certificate in &tls.certificates {
            resources.optional_secret(secrets::certificate(certificate));
        }
        if let Some(ca) = &tls.ca_certificate {
            resources.optional_secret(secrets::ca_certificate(ca, tls.crl.as_ref()));
        }
        for url in sds::servers(&tls.certificates, tls.ca_certificate.as_ref()) {
            match sds::server_cluster(&url) {
                Ok(cluster) => resources.cluster(&cluster),
                Err(invalid) => problems.push(invalid.into_problem(&listener.core.name)),
            }
        }
    }
    problems.extend(resources.take_problems());
    BuiltResources {
        contributions: resources.into_contributions(),
        problems,
    }
}

/// Rebuilds the route configurations in which something changed.
fn join_route_configs(updated: &[ListenerUpdate], cache: &mut XdsBuildCache, changes: &mut ContributionChanges) {
    let mut members: BTreeMap<Arc<str>, Vec<(&ListenerState, &ListenerUpdate)>> = BTreeMap::new();
    for (state, updated) in cache.listeners.iter().zip(updated) {
        members
            .entry(Arc::clone(&state.route_config))
            .or_default()
            .push((state, updated));
    }
    let mut old = std::mem::take(&mut cache.route_configs);
    for (name, members) in members {
        let names: Vec<String> = members
            .iter()
            .map(|(state, _)| state.header.core.name.clone())
            .collect();
        let previous = old.remove(&name);
        if let Some(previous) = &previous
            && previous.members == names
            && members.iter().all(|(_, updated)| !updated.hosts)
        {
            cache.route_configs.insert(name, previous.clone());
            continue;
        }
        let mut body = Vec::with_capacity(members.iter().map(|(state, _)| state.hosts.bytes()).sum::<usize>() + 4096);
        body.extend(config_head(&name));
        for (state, _) in &members {
            state.hosts.append_to(&mut body);
            let foreign = state.hosts.unserved_domains(&state.misdirected);
            if !foreign.is_empty() {
                put_field(
                    &mut body,
                    VIRTUAL_HOSTS,
                    &encode(&misdirected::host(&state.header, foreign)),
                );
            }
        }
        let guarded = guarded_domains(&members);
        if !guarded.is_empty() {
            put_field(
                &mut body,
                VIRTUAL_HOSTS,
                &encode(&misdirected::guard_host(&name, guarded)),
            );
        }
        let longest_response = members.iter().map(|(state, _)| state.hosts.longest_response()).max();
        body.extend(config_tail(longest_response.unwrap_or_default()));
        let resource = Arc::new(Resource::new(Arc::clone(&name), body));
        changes
            .removed
            .extend(previous.map(|previous| (ResourceType::Route, previous.resource)));
        changes.added.push((ResourceType::Route, Arc::clone(&resource)));
        cache.route_configs.insert(
            name,
            RouteConfig {
                members: names,
                resource,
            },
        );
    }
    changes
        .removed
        .extend(old.into_values().map(|gone| (ResourceType::Route, gone.resource)));
}

/// The domains that get 421 in the route configuration of `members`. Envoy rejects a domain that occurs twice.
fn guarded_domains(members: &[(&ListenerState, &ListenerUpdate)]) -> Vec<String> {
    let mut domains: BTreeSet<&String> = members.iter().flat_map(|(state, _)| &state.guards.domains).collect();
    for (state, _) in members {
        domains.retain(|domain| !state.hosts.has_domain(domain));
    }
    domains.into_iter().cloned().collect()
}

/// Makes Envoy's listeners on ports where something changed.
fn update_ports(
    ir: &Xds,
    ports: &BTreeMap<PortKey<'_>, PortListeners<'_>>,
    options: &XdsBuildOptions,
    same_fleet: bool,
    updated: &[ListenerUpdate],
    cache: &mut XdsBuildCache,
    changes: &mut ContributionChanges,
) {
    let by_name: FxHashMap<&str, usize> = ir
        .http
        .iter()
        .enumerate()
        .map(|(index, listener)| (listener.core.name.as_str(), index))
        .collect();
    let index_of = |listener: &HttpListener| by_name.get(listener.core.name.as_str()).copied();
    let mut old = std::mem::take(&mut cache.ports);
    for ((address, number), port) in ports {
        let key = ((*address).to_owned(), *number);
        let previous = old.remove(&key);
        let members: Vec<String> = port.http.iter().map(|listener| listener.core.name.clone()).collect();
        let chains_same = port.http.iter().all(|listener| {
            index_of(listener)
                .and_then(|index| updated.get(index))
                .is_some_and(|one| !one.chain)
        });
        if let Some(previous) = &previous
            && same_fleet
            && chains_same
            && previous.members == members
        {
            cache.ports.insert(key, previous.clone());
            continue;
        }
        let mut problems = Vec::new();
        let chain_listener = |listener| ChainListener {
            listener,
            routes: index_of(listener)
                .and_then(|index| cache.listeners.get(index))
                .map(|state| {
                    let concerned = state
                        .slots
                        .iter()
                        .zip(listener.routes.iter())
                        .filter(|(slot, _)| slot.fragment.needs_http_filters);
                    concerned.map(|(_, route)| route.as_ref()).collect()
                })
                .unwrap_or_default(),
        };
        let contributions = build_port_listeners(port, ir, options, chain_listener, &mut problems);
        let built = BuiltResources {
            contributions,
            problems,
        };
        changes.replace(previous.map(|previous| previous.built).unwrap_or_default(), &built);
        cache.ports.insert(key, PortState { members, built });
    }
    for gone in old.into_values() {
        changes.removed.extend(gone.built.contributions);
    }
}

/// Rebuilds the fleet-wide resources.
fn update_global(ir: &Xds, options: &XdsBuildOptions, cache: &mut XdsBuildCache, changes: &mut ContributionChanges) {
    let mut resources = ResourceCollector::default();
    let mut problems = Vec::new();
    add_global(ir, options, &mut resources, &mut problems);
    problems.extend(resources.take_problems());
    let built = BuiltResources {
        contributions: resources.into_contributions(),
        problems,
    };
    changes.replace(std::mem::take(&mut cache.global), &built);
    cache.global = built;
}

/// All problems: those of ports, listeners, shared clusters and fleet-wide resources, in that order.
fn problems(cache: &XdsBuildCache) -> Vec<XdsProblem> {
    let of_listeners = cache
        .listeners
        .iter()
        .flat_map(|state| state.secrets.problems.iter().chain(&state.problems));
    let of_ports = cache.ports.values().flat_map(|port| &port.built.problems);
    let of_shared = cache.shared_clusters.values().flat_map(|shared| &shared.built.problems);
    of_ports
        .chain(of_listeners)
        .chain(of_shared)
        .chain(&cache.global.problems)
        .cloned()
        .collect()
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
                    .any(|it| it.name.starts_with("sds_")),
                "{ir:?}"
            );
        }
    }
}
