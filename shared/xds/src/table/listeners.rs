//! Brings the cached state of each HTTP listener up to date: its secrets, the fragments of its routes, and its virtual
//! hosts.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::compression::Compression;
use gateway_ir::xds::Xds;
use rustc_hash::FxHashMap;

use super::cache::{BuiltResources, ListenerState, XdsBuildCache};
use super::changes::ContributionChanges;
use super::fragment::RouteContext;
use super::resources::ResourceCollector;
use super::slots::{SlotChanges, common_ends, update_slots};
use super::virtual_hosts::VirtualHosts;
use crate::http_filters::compression::{compressions, first_of_each_type};
use crate::http_filters::route_guard::plan::RouteGuard;
use crate::http_filters::security::geo_ip;
use crate::listener::sockets::{PortKey, PortListeners, serves_http3};
use crate::message::pb::core::HeaderValueOption;
use crate::options::XdsBuildOptions;
use crate::route::action::SharedClusters;
use crate::route::alt_svc;
use crate::route::host_guards::{HostGuards, PortNeighbors, host_guards};
use crate::route::misdirected::misdirected_hostnames;
use crate::route::virtual_host::VirtualHostTemplate;
use crate::tls::{sds, secrets};

/// How an HTTP listener changed in this run.
#[derive(Debug)]
pub(crate) struct ListenerUpdate {
    /// Whether its virtual hosts may differ.
    pub(crate) hosts_changed: bool,
    /// Whether its filter chain may differ.
    pub(crate) chain_changed: bool,
}

/// The listeners of the previous run, by name.
type PreviousStates = FxHashMap<String, ListenerState>;

/// The inputs that all listeners of the fleet share.
struct FleetContext<'a> {
    ir: &'a Xds,
    options: &'a XdsBuildOptions,
    shared_names: &'a SharedClusters,
    /// Whether the fleet-wide inputs of routes are those of the previous run.
    same_route_inputs: bool,
}

/// Brings the HTTP listeners up to date, in the IR's order.
pub(crate) fn update_listeners(
    ir: &Xds,
    ports: &BTreeMap<PortKey<'_>, PortListeners<'_>>,
    options: &XdsBuildOptions,
    same_route_inputs: bool,
    cache: &mut XdsBuildCache,
    changes: &mut ContributionChanges,
) -> Vec<ListenerUpdate> {
    let mut previous_states: PreviousStates = std::mem::take(&mut cache.listeners)
        .into_iter()
        .map(|state| (state.header.core.name.clone(), state))
        .collect();
    let compressors = compressors(ir, &previous_states);
    let location_headers = location_headers(ir, &previous_states);
    let own_guards = own_route_guards(ir, &previous_states);
    let fleet = FleetContext {
        ir,
        options,
        shared_names: &cache.shared_names,
        same_route_inputs,
    };

    let mut updates = Vec::with_capacity(ir.http.len());
    for ((listener, compressors), location_headers) in ir.http.iter().zip(compressors).zip(location_headers) {
        let port = ports.get(&(listener.core.address.as_str(), listener.core.port));
        let mut state = unbuilt_state(listener, port, &fleet);
        state.compressors = compressors;
        state.location_headers = location_headers;
        state.route_guard = own_guards
            .iter()
            .filter_map(|(owner, guard)| share_filter_chain(listener, owner).then_some(*guard))
            .reduce(RouteGuard::with);

        let previous = previous_states.remove(&listener.core.name);
        updates.push(build_state(&mut state, listener, previous, &fleet, changes));
        cache.listeners.push(state);
    }

    remove_deleted_listeners(previous_states, changes);
    updates
}

/// The state of `listener` without secrets, fragments and virtual hosts.
fn unbuilt_state(listener: &HttpListener, port: Option<&PortListeners<'_>>, fleet: &FleetContext<'_>) -> ListenerState {
    let route_config = match port {
        Some(port) => port.route_config(listener, fleet.options),
        None => listener.core.name.clone(),
    };

    let mut misdirected = Vec::new();
    let mut guards = HostGuards::default();
    if let Some(port) = port {
        let neighbors = PortNeighbors {
            http: &port.http,
            tcp: &port.tcp,
            unready: &fleet.ir.unready_listeners,
        };
        misdirected = misdirected_hostnames(listener, &port.http);
        guards = host_guards(listener, neighbors);
    }

    ListenerState {
        header: HttpListener {
            routes: Arc::default(),
            ..listener.clone()
        },
        location_headers: Vec::new(),
        compressors: Vec::new(),
        route_guard: None,
        secrets: BuiltResources::default(),
        routes: Arc::clone(&listener.routes),
        slots: Vec::new(),
        problems: Vec::new(),
        hosts: VirtualHosts::default(),
        misdirected,
        guards,
        route_config: route_config.into(),
    }
}

/// Fills `state` with secrets, fragments and virtual hosts. What is still valid in `previous` is reused.
fn build_state(
    state: &mut ListenerState,
    listener: &HttpListener,
    previous: Option<ListenerState>,
    fleet: &FleetContext<'_>,
    changes: &mut ContributionChanges,
) -> ListenerUpdate {
    let unchanged = match &previous {
        Some(previous) => Unchanged::between(previous, state, fleet),
        None => Unchanged::default(),
    };
    let previous = previous.unwrap_or_default();

    if unchanged.fragment_inputs {
        state.slots = previous.slots;
        state.hosts = previous.hosts;
        state.problems = previous.problems;
    } else {
        changes.remove_slots(previous.slots);
        // Free the old hosts before the new ones are encoded.
        drop(previous.hosts);
    }

    if unchanged.header {
        state.secrets = previous.secrets;
    } else {
        state.secrets = listener_secrets(listener);
        changes.replace(previous.secrets, &state.secrets);
    }

    let slot_changes = update_fragments(state, listener, &previous.routes, fleet);
    changes.removed.extend(slot_changes.removed);
    changes.added.extend(slot_changes.added);
    if slot_changes.problems || !unchanged.fragment_inputs {
        state.problems = state
            .slots
            .iter()
            .flat_map(|slot| &slot.fragment.problems)
            .cloned()
            .collect();
    }

    let has_stale_hosts = !slot_changes.hosts.is_empty();
    if has_stale_hosts {
        refresh_virtual_hosts(state, slot_changes.hosts, fleet);
    }

    ListenerUpdate {
        hosts_changed: has_stale_hosts || !unchanged.fragment_inputs || !unchanged.refused_hosts,
        // If all fragments were rebuilt, it is unknown which filters the old ones needed.
        chain_changed: slot_changes.chain || !unchanged.header || !unchanged.fragment_inputs,
    }
}

/// Which inputs of a listener are those of the previous run. For a new listener, none is.
#[derive(Default)]
struct Unchanged {
    /// The listener without its routes.
    header: bool,
    /// Everything that a fragment depends on, besides its route.
    fragment_inputs: bool,
    /// The misdirected and guarded hostnames.
    refused_hosts: bool,
}

impl Unchanged {
    fn between(previous: &ListenerState, current: &ListenerState, fleet: &FleetContext<'_>) -> Self {
        let header = previous.header == current.header;
        let fragment_inputs = (header || only_secrets_differ(&previous.header, &current.header))
            && fleet.same_route_inputs
            && previous.location_headers == current.location_headers
            && previous.compressors == current.compressors
            && previous.route_guard == current.route_guard;
        Self {
            header,
            fragment_inputs,
            refused_hosts: previous.misdirected == current.misdirected && previous.guards == current.guards,
        }
    }
}

/// Whether two listeners differ in nothing but certificates, CA certificates and revocation lists. Routes don't use those.
fn only_secrets_differ(old: &HttpListener, new: &HttpListener) -> bool {
    without_secrets(old) == without_secrets(new)
}

fn without_secrets(listener: &HttpListener) -> HttpListener {
    let mut listener = listener.clone();
    if let Some(tls) = &mut listener.tls {
        tls.certificates.clear();
        tls.ca_certificate = None;
        tls.crl = None;
    }
    listener
}

/// Builds the fragments of the routes of `listener` that have no slot in `state`.
fn update_fragments(
    state: &mut ListenerState,
    listener: &HttpListener,
    previous_routes: &[Arc<HttpRoute>],
    fleet: &FleetContext<'_>,
) -> SlotChanges {
    let alt_svc = alt_svc_header(listener);
    let context = RouteContext {
        listener,
        alt_svc: alt_svc.as_ref(),
        metrics: fleet.ir.metrics.as_ref(),
        health_check_log: fleet.ir.health_check_log.as_ref(),
        shared: fleet.shared_names,
        location_headers: &state.location_headers,
        compressors: &state.compressors,
        route_guard: state.route_guard,
        dynamic_resolver_protection: fleet.options.dynamic_resolver_protection,
    };
    update_slots(&mut state.slots, previous_routes, &listener.routes, &context)
}

/// The header that advertises HTTP/3, if `listener` serves it.
fn alt_svc_header(listener: &HttpListener) -> Option<HeaderValueOption> {
    if !serves_http3(listener) {
        return None;
    }
    let advertised_port = listener.http3.and_then(|http3| http3.advertised_port);
    Some(alt_svc(advertised_port.unwrap_or(listener.core.external_port)))
}

/// Encodes the virtual hosts of `domains` again.
fn refresh_virtual_hosts(state: &mut ListenerState, domains: Vec<Arc<str>>, fleet: &FleetContext<'_>) {
    let metrics = fleet.ir.metrics.as_ref();
    let has_stats = metrics.is_some_and(|metrics| metrics.enable_virtual_host_stats);
    let template = VirtualHostTemplate::new(&state.header, has_stats, fleet.options);
    state.hosts.refresh(domains, &mut state.slots, &template);
}

/// Removes the contributions of the listeners that the IR lacks, in the order of their names.
fn remove_deleted_listeners(deleted: PreviousStates, changes: &mut ContributionChanges) {
    let mut deleted: Vec<ListenerState> = deleted.into_values().collect();
    deleted.sort_by(|a, b| a.header.core.name.cmp(&b.header.core.name));
    for state in deleted {
        changes.removed.extend(state.secrets.contributions);
        changes.remove_slots(state.slots);
    }
}

/// Secrets that a listener's own TLS needs.
fn listener_secrets(listener: &HttpListener) -> BuiltResources {
    let Some(tls) = &listener.tls else {
        return BuiltResources::default();
    };

    let mut resources = ResourceCollector::default();
    for certificate in &tls.certificates {
        resources.optional_secret(secrets::certificate(certificate));
    }
    if let Some(ca) = &tls.ca_certificate {
        resources.optional_secret(secrets::ca_certificate(ca, tls.crl.as_ref()));
    }

    let mut problems = Vec::new();
    for url in sds::servers(&tls.certificates, tls.ca_certificate.as_ref()) {
        match sds::server_cluster(&url) {
            Ok(cluster) => resources.cluster(&cluster),
            Err(invalid) => problems.push(invalid.into_problem(&listener.core.name)),
        }
    }
    BuiltResources::new(resources, problems)
}

/// For each HTTP listener, the geolocation headers that the routes of its filter chain match on.
fn location_headers(ir: &Xds, previous_states: &PreviousStates) -> Vec<Vec<&'static str>> {
    let mut used = Vec::new();
    for listener in &ir.http {
        let previous = previous_states.get(&listener.core.name);
        let without_headers = previous.filter(|state| state.location_headers.is_empty());
        for header in geo_ip::headers(candidate_routes(listener, without_headers)) {
            used.push((listener, header));
        }
    }

    let mut by_listener = Vec::with_capacity(ir.http.len());
    for listener in &ir.http {
        let mut headers = Vec::new();
        for (user, header) in &used {
            if share_filter_chain(listener, user) && !headers.contains(header) {
                headers.push(*header);
            }
        }
        by_listener.push(headers);
    }
    by_listener
}

/// For each HTTP listener, the compressors of its filter chain that have plain names.
fn compressors(ir: &Xds, previous_states: &PreviousStates) -> Vec<Vec<Compression>> {
    let mut used = Vec::new();
    for listener in &ir.http {
        let previous = previous_states.get(&listener.core.name);
        let without_compressors = previous.filter(|state| state.compressors.is_empty());
        let routes = candidate_routes(listener, without_compressors);
        for compression in first_of_each_type(routes.flat_map(compressions)) {
            used.push((listener, compression));
        }
    }

    let mut by_listener = Vec::with_capacity(ir.http.len());
    for listener in &ir.http {
        let in_chain = used.iter().filter(|(user, _)| share_filter_chain(listener, user));
        by_listener.push(first_of_each_type(in_chain.map(|(_, compression)| compression)));
    }
    by_listener
}

/// The HTTP listeners with a route that can be recomputed, each with the guard that its own routes need.
fn own_route_guards<'a>(ir: &'a Xds, previous_states: &PreviousStates) -> Vec<(&'a HttpListener, RouteGuard)> {
    let mut guards = Vec::new();
    for listener in &ir.http {
        let previous = previous_states.get(&listener.core.name);
        let without_guard = previous.filter(|state| state.route_guard.is_none());
        if let Some(guard) = RouteGuard::of(candidate_routes(listener, without_guard), &ir.filter_order) {
            guards.push((listener, guard));
        }
    }
    guards
}

/// Whether they are the same listener, or plain HTTP listeners on one port.
fn share_filter_chain(listener: &HttpListener, other: &HttpListener) -> bool {
    if listener.tls.is_none() && other.tls.is_none() {
        listener.core.address == other.core.address && listener.core.port == other.core.port
    } else {
        listener.core.name == other.core.name
    }
}

/// The listener's routes that may have a feature. `without_feature` is an earlier state in which no route had it, so the
/// routes that are unchanged since then are skipped.
fn candidate_routes<'a>(
    listener: &'a HttpListener,
    without_feature: Option<&'a ListenerState>,
) -> impl Iterator<Item = &'a HttpRoute> + Clone {
    let checked: &[Arc<HttpRoute>] = match without_feature {
        Some(state) => &state.routes,
        None => &[],
    };
    let was_checked = move |index: usize, route| checked.get(index).is_some_and(|old| Arc::ptr_eq(old, route));

    let common = common_ends(checked, &listener.routes);
    let end = listener.routes.len() - common.at_end;
    let between = listener.routes.iter().enumerate().take(end).skip(common.at_start);
    between
        .filter(move |(index, route)| !was_checked(*index, route))
        .map(|(_, route)| &**route)
}
