//! Maps names between objects, the IR and Envoy resources.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener_set::ListenerSet;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_evidence::live::MaybeKnown;
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{GeneratedNames, ReportedObject};
use gateway_ir::destination::RouteDestination;
use gateway_ir::route::http::HttpRoute;
use gateway_translate::decision::{Layer4Route, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::routes::rules::rule_of;
use gateway_translate::status::places::PolicyAncestors;
use gateway_translate::status::policies::deciding_fleets;
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{EMPTY_CLUSTER, LOG_CLUSTER, rate_limit_service, without_hashes};

use super::ExplainContext;
use super::index::XdsIndex;

/// The names of the Envoy resources generated from an object in one fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GeneratedResources {
    /// Envoy listeners.
    pub listeners: BTreeSet<String>,
    /// Route configurations: one for each IR listener, or one for several on one port.
    pub route_configurations: BTreeSet<String>,
    /// Clusters; IR destinations go by the same names.
    pub clusters: BTreeSet<String>,
    /// Virtual hosts; named only for Routes.
    pub virtual_hosts: BTreeSet<String>,
    /// Envoy's routes; named only for Routes.
    pub routes: BTreeSet<String>,
    /// Whether the rate limit service counts requests for it.
    pub counted: bool,
    /// The index of the one rule that they are for, if a cluster's name doesn't show it.
    pub rule: Option<usize>,
}

/// The Envoy resources generated from an object, by the fleet's IR key.
pub type Provenance = BTreeMap<Arc<str>, GeneratedResources>;

/// The object and rule that an Envoy resource is named after.
pub fn source_object(context: &ExplainContext<'_>, name: &str) -> Option<(ReportedObject, Option<usize>)> {
    let mut steps = name.split('/');
    let kind = ExplainKind::parse(steps.next()?)?;
    let key = ObjectKey::new(steps.next()?, steps.next()?);
    Some((context.subject(kind.kind(), &key), rule_of(name)))
}

/// The Envoy resources generated from a Route for `parents`.
pub(crate) fn of_route(context: &ExplainContext<'_>, parents: &[&ParentDecision]) -> Provenance {
    let mut provenance = Provenance::new();
    for parent in parents {
        let ParentOutcome::Ours { ir_key, listeners, .. } = &parent.outcome else {
            continue;
        };
        let index = context.index(ir_key);
        for listener in listeners {
            let ListenerOutcome::Attached {
                routes,
                layer4,
                listener_ready: true,
                hostnames: _,
            } = &listener.outcome
            else {
                continue;
            };

            if let Some(destination) = layer4.as_ref().and_then(Layer4Route::destination) {
                let generated = provenance.entry(Arc::clone(ir_key)).or_default();
                generated.add_layer4_route(&index, &listener.ir_name, destination);
            }
            for route in routes {
                let generated = provenance.entry(Arc::clone(ir_key)).or_default();
                generated.add_http_route(&index, &listener.ir_name, route);
            }
        }
    }
    provenance
}

/// Everything in the snapshots of `fleets`.
pub(crate) fn of_fleets<'k>(
    context: &ExplainContext<'_>,
    fleets: impl IntoIterator<Item = &'k Arc<str>>,
) -> Provenance {
    let mut provenance = listeners_and_routes_of(context, fleets);
    for (ir_key, generated) in &mut provenance {
        if let Ok(table) = context.table(ir_key) {
            generated.clusters = names(table, ResourceType::Cluster);
        }
        // This cluster is meant to have no endpoints.
        generated.clusters.remove(EMPTY_CLUSTER);
        // No client's request depends on this one.
        generated.clusters.remove(LOG_CLUSTER);
        // The rate limit service's cluster is checked separately.
        generated.counted = generated.clusters.remove(rate_limit_service::CLUSTER);

        // Another controller has other clusters of its own. Those of Routes are judged with their Routes.
        if context.cluster_read().is_some() {
            for proxy in context.known_proxies(ir_key).unwrap_or_default() {
                if let Some(MaybeKnown::Is(admin)) = &proxy.admin {
                    generated.clusters.retain(|name| admin.has_cluster(name));
                }
            }
        }
    }
    provenance
}

/// The listeners and route configurations in the snapshots of `fleets`, without clusters.
pub(crate) fn listeners_and_routes_of<'k>(
    context: &ExplainContext<'_>,
    fleets: impl IntoIterator<Item = &'k Arc<str>>,
) -> Provenance {
    let mut provenance = Provenance::new();
    for ir_key in fleets {
        let mut generated = GeneratedResources::default();
        if let Ok(table) = context.table(ir_key) {
            generated.listeners = names(table, ResourceType::Listener);
            generated.route_configurations = names(table, ResourceType::Route);
        }
        provenance.insert(Arc::clone(ir_key), generated);
    }
    provenance
}

fn names(table: &XdsResources, kind: ResourceType) -> BTreeSet<String> {
    table
        .of(kind)
        .iter()
        .map(|resource| resource.name.to_string())
        .collect()
}

/// The fleets that a policy affects.
pub(crate) fn fleets_of(context: &ExplainContext<'_>, policy: &RawObject) -> BTreeSet<Arc<str>> {
    listeners_on_target_ports(context, policy).into_keys().collect()
}

/// The listeners and route configurations that a policy affects, without clusters.
pub(crate) fn of_policy(context: &ExplainContext<'_>, policy: &RawObject) -> Provenance {
    let affected = listeners_on_target_ports(context, policy);
    let mut provenance = listeners_and_routes_of(context, affected.keys());
    for (ir_key, generated) in &mut provenance {
        generated.counted = configures_global_rate_limit(policy);
        if let Some(AffectedListeners::Named(listeners)) = affected.get(ir_key) {
            generated.keep_ports_of(listeners);
        }
    }
    provenance
}

/// The listeners and route configurations on the port of `listener`, without clusters.
pub(crate) fn of_listener(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
) -> Provenance {
    let on_same_port = listeners_on_ports(gateway, &[listener.listener.port]);
    let mut provenance = listeners_and_routes_of(context, [&gateway.ir_key]);
    for generated in provenance.values_mut() {
        generated.keep_ports_of(&on_same_port);
    }
    provenance
}

/// The IR names of the listeners of `gateway` that are on one of `ports`.
fn listeners_on_ports(gateway: &GatewayContext, ports: &[i32]) -> BTreeSet<Arc<str>> {
    gateway
        .listeners
        .iter()
        .filter(|listener| ports.contains(&listener.listener.port))
        .map(|listener| Arc::clone(&listener.ir_name))
        .collect()
}

/// The clusters that one rule of a Route sends to, plus those of the external services it requires.
pub(crate) fn of_rule(route: &RouteFragment, rule: usize) -> Provenance {
    let mut provenance = Provenance::new();
    for parent in &route.parents {
        let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
            continue;
        };
        let generated = provenance.entry(Arc::clone(ir_key)).or_default();
        for http_route in routes_of(parent, rule) {
            generated.add_clusters_of(http_route);
            generated.rule = Some(rule);
        }
        // TLS, TCP and UDP Routes have a single rule.
        for (_, layer4_route) in parent.layer4_routes() {
            generated
                .clusters
                .extend(layer4_route.destination().and_then(only_cluster));
        }
    }
    provenance
}

/// The IR routes generated from one rule.
pub(crate) fn routes_of(parent: &ParentDecision, rule: usize) -> impl Iterator<Item = &Arc<HttpRoute>> {
    parent
        .attachments()
        .flat_map(|(_, _, routes)| routes)
        .filter(move |route| rule_of(&route.name) == Some(rule))
}

/// The listeners of one fleet that a policy affects.
enum AffectedListeners {
    /// Every listener, for example because the policy targets a GatewayClass.
    All,
    /// The listeners with these IR names.
    Named(BTreeSet<Arc<str>>),
}

/// The affected listeners, by the fleet's IR key.
type AffectedFleets = BTreeMap<Arc<str>, AffectedListeners>;

/// The listeners that share a port with a policy's targets.
fn listeners_on_target_ports(context: &ExplainContext<'_>, policy: &RawObject) -> AffectedFleets {
    let resources = &context.outcome.resources;
    let translation = &context.outcome.translation;
    let mut affected = AffectedFleets::new();

    let ancestors = PolicyAncestors { resources, translation }.of(policy);
    for ancestor in &ancestors {
        if ancestor.kind.as_deref() == Some(GatewayClass::KIND) {
            for fleet in translation
                .fleets
                .values()
                .filter(|fleet| *fleet.class == *ancestor.name)
            {
                affected.insert(Arc::clone(&fleet.ir_key), AffectedListeners::All);
            }
        } else if let Some((gateway, ports)) = ports_of_ancestor(context, ancestor) {
            add_listeners(&mut affected, &gateway.ir_key, listeners_on_ports(gateway, &ports));
        }
    }

    // The ancestor may be the policy or EnvoyProxy that calls the backend.
    if policy.id.kind == RawKind::BackendTlsPolicy {
        for ir_key in deciding_fleets(translation, policy) {
            affected.entry(ir_key).or_insert(AffectedListeners::All);
        }
    }

    if policy.id.kind == RawKind::Extension {
        let uses = context.extension_uses(policy);
        for reference in uses.references {
            add_listeners(&mut affected, &reference.ir_key, [reference.listener]);
        }
        for reference in uses.listeners {
            add_listeners(&mut affected, &reference.ir_key, [reference.listener]);
        }
    }
    affected
}

/// Adds the listeners with these IR `names` to those of the fleet `ir_key`.
fn add_listeners(affected: &mut AffectedFleets, ir_key: &Arc<str>, names: impl IntoIterator<Item = Arc<str>>) {
    let listeners = affected
        .entry(Arc::clone(ir_key))
        .or_insert(AffectedListeners::Named(BTreeSet::new()));
    if let AffectedListeners::Named(known) = listeners {
        known.extend(names);
    }
}

/// The Gateway behind `ancestor`, which is a Gateway or a ListenerSet, and the ports of the listeners that it selects.
fn ports_of_ancestor<'c>(
    context: &ExplainContext<'c>,
    ancestor: &ParentReference,
) -> Option<(&'c GatewayContext, Vec<i32>)> {
    let outcome = context.outcome;
    let key = ObjectKey::new(ancestor.namespace.as_deref().unwrap_or_default(), &ancestor.name);
    let listener_set = if ancestor.kind.as_deref() == Some(ListenerSet::KIND) {
        outcome.resources.listener_sets().get(&key)
    } else {
        None
    };
    let gateway = match listener_set {
        Some(set) => outcome.translation.gateway(&set.gateway()?)?,
        None => outcome.translation.gateway(&key)?,
    };

    let mut ports = Vec::new();
    for listener in &gateway.listeners {
        let is_in_parent = listener_set.is_none() || listener.parent.key == key;
        let is_in_section = ancestor
            .section_name
            .as_ref()
            .is_none_or(|section| listener.listener.name == *section);
        if is_in_parent && is_in_section {
            ports.push(listener.listener.port);
        }
    }
    Some((gateway, ports))
}

impl GeneratedResources {
    /// Adds the resources of a TCP, TLS or UDP route that sends to `destination`, at the IR listener `ir_name`.
    fn add_layer4_route(&mut self, index: &XdsIndex, ir_name: &str, destination: &RouteDestination) {
        let cluster = only_cluster(destination);
        // Without a valid backend, the listener still refers to a cluster with the destination's name.
        let cluster_name = cluster.as_deref().unwrap_or(&destination.name);
        if let Some(listeners) = index.proxied.get(cluster_name) {
            self.listeners.extend(listeners.iter().cloned());
        }
        if self.listeners.is_empty() {
            // If no listener is in the index, fall back to the IR listener's name.
            self.listeners.insert(ir_name.to_owned());
        }
        self.clusters.extend(cluster);
    }

    /// Adds the resources of an HTTP route at the IR listener `ir_name`.
    fn add_http_route(&mut self, index: &XdsIndex, ir_name: &str, route: &HttpRoute) {
        let configuration = match index.hosts.get(&*route.name) {
            Some((configuration, virtual_host)) => {
                self.virtual_hosts.insert(virtual_host.clone());
                configuration.as_str()
            }
            // If the route isn't in the index, fall back to its listener's name.
            None => ir_name,
        };
        if let Some(listener) = index.listeners.get(configuration) {
            self.listeners.insert(listener.clone());
        }
        self.route_configurations.insert(configuration.to_owned());
        self.routes.insert(route.name.to_string());
        self.add_clusters_of(route);
    }

    /// Adds the clusters of the backends of `route`, and the services that its requests depend on.
    fn add_clusters_of(&mut self, route: &HttpRoute) {
        self.clusters.extend(clusters(route));
        self.add_required_services(route);
        self.counted |= has_global_rate_limit(route);
    }

    /// Adds the clusters of the ext_authz and ext_proc services that must respond for a request to `route` to succeed.
    fn add_required_services(&mut self, route: &HttpRoute) {
        if let Some(security) = &route.security
            && let Some(auth) = &security.ext_auth
            && auth.fail_open != Some(true)
        {
            if let Some(http) = &auth.http {
                self.add_service(&http.destination);
            } else if let Some(grpc) = &auth.grpc {
                self.add_service(&grpc.destination);
            }
        }
        for auth in route.external_auth.iter() {
            self.add_service(&auth.destination);
        }
        if let Some(extensions) = &route.envoy_extensions {
            for processor in &extensions.ext_procs {
                if processor.fail_open != Some(true) && processor.shadow_mode != Some(true) {
                    self.add_service(&processor.destination);
                }
            }
        }
    }

    /// Adds the cluster of an external service, if it has backends.
    fn add_service(&mut self, service: &RouteDestination) {
        if !service.settings.is_empty() {
            self.clusters.insert(service.name.to_string());
        }
    }

    /// Keeps only the listeners and route configurations on the ports of these IR listeners.
    fn keep_ports_of(&mut self, listeners: &BTreeSet<Arc<str>>) {
        // A port's resources are named after one of its listeners.
        let is_on_port = |name: &String| {
            let name = without_hashes(name);
            listeners.contains(name) || name.strip_suffix("-quic").is_some_and(|name| listeners.contains(name))
        };
        for names in [&mut self.listeners, &mut self.route_configurations] {
            // Names in the V2 naming scheme don't identify the listener, so keep them all.
            if names.iter().any(is_on_port) {
                names.retain(is_on_port);
            }
        }
    }

    /// Every resource, by type and name, in the order that summaries list them.
    pub(crate) fn resources(&self) -> impl Iterator<Item = (ResourceType, &str)> {
        let Self {
            listeners,
            route_configurations,
            clusters,
            virtual_hosts: _,
            routes: _,
            counted: _,
            rule: _,
        } = self;
        let listeners = listeners.iter().map(|name| (ResourceType::Listener, name.as_str()));
        let routes = route_configurations
            .iter()
            .map(|name| (ResourceType::Route, name.as_str()));
        let clusters = clusters.iter().map(|name| (ResourceType::Cluster, name.as_str()));
        listeners.chain(routes).chain(clusters)
    }

    /// Whether the resource of `kind` called `name` is one of these.
    pub(crate) fn contains(&self, kind: ResourceType, name: &str) -> bool {
        match kind {
            ResourceType::Listener => self.listeners.contains(name),
            ResourceType::Route => self
                .route_configurations
                .iter()
                .any(|own| without_hashes(own) == without_hashes(name)),
            ResourceType::Cluster | ResourceType::Endpoints => self.clusters.contains(name),
            ResourceType::Secret | ResourceType::Runtime => false,
        }
    }
}

/// The destinations of an IR route: its own, and those of its mirrors and ExternalAuth filters.
pub(crate) fn destinations(route: &HttpRoute) -> impl Iterator<Item = &RouteDestination> {
    let mirrors = route.mirrors.iter().map(|mirror| &*mirror.destination);
    let auth = route.all_external_auth().map(|auth| &auth.destination);
    route.destination.as_deref().into_iter().chain(mirrors).chain(auth)
}

/// The clusters that `route` sends requests to.
pub(crate) fn clusters(route: &HttpRoute) -> impl Iterator<Item = String> {
    let of_backends = route
        .destination
        .iter()
        .flat_map(|destination| backend_clusters(route, destination));
    let of_mirrors = route
        .mirrors
        .iter()
        .filter_map(|mirror| only_cluster(&mirror.destination));
    of_backends.chain(of_mirrors)
}

/// The clusters of the backends of `route`: one for all of them, or one for each.
fn backend_clusters<'d>(
    route: &HttpRoute,
    destination: &'d RouteDestination,
) -> impl Iterator<Item = String> + use<'d> {
    let is_split = route.needs_cluster_per_setting() || !destination.backend_cluster_refs.is_empty();
    let for_all = if is_split { None } else { only_cluster(destination) };

    // For backends without endpoints, Envoy sends a direct response.
    let for_each = destination
        .settings
        .iter()
        .filter(move |setting| is_split && setting.is_usable())
        .map(|setting| setting.name.to_string());
    let shared_with_other_routes = destination
        .backend_cluster_refs
        .iter()
        .map(|shared| shared.name.to_string());
    for_all.into_iter().chain(for_each).chain(shared_with_other_routes)
}

/// Whether the rate limit service counts requests to `route`.
pub(super) fn has_global_rate_limit(route: &HttpRoute) -> bool {
    let limits = route.traffic.as_ref().and_then(|traffic| traffic.rate_limit.as_ref());
    limits.is_some_and(|limits| limits.global.is_some())
}

/// Whether a policy configures a global rate limit.
pub fn configures_global_rate_limit(policy: &RawObject) -> bool {
    policy.id.kind == RawKind::BackendTrafficPolicy && policy.spec.pointer("/rateLimit/global").is_some()
}

/// The cluster of a destination that has one for all its backends.
pub(crate) fn only_cluster(destination: &RouteDestination) -> Option<String> {
    if let Some(shared) = destination.backend_cluster_refs.first() {
        return Some(shared.name.to_string());
    }
    let has_valid_backend = destination.settings.iter().any(|setting| !setting.invalid);
    has_valid_backend.then(|| destination.name.to_string())
}

/// Converts `provenance` to its report form.
pub(crate) fn for_report(provenance: &Provenance) -> Vec<GeneratedNames> {
    let mut by_fleet = Vec::new();
    for (fleet, generated) in provenance {
        let GeneratedResources {
            listeners,
            route_configurations,
            clusters,
            virtual_hosts,
            routes: _,
            counted: _,
            rule: _,
        } = generated;
        by_fleet.push(GeneratedNames {
            fleet: fleet.to_string(),
            listeners: listeners.iter().cloned().collect(),
            route_configurations: route_configurations
                .iter()
                .map(|name| without_hashes(name).to_owned())
                .collect(),
            virtual_hosts: virtual_hosts.iter().cloned().collect(),
            clusters: clusters.iter().cloned().collect(),
        });
    }
    by_fleet
}
