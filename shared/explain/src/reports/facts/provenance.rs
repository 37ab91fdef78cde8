//! Maps names between objects, the IR and Envoy resources.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener_set::ListenerSet;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_ir::destination::RouteDestination;
use gateway_ir::route::http::HttpRoute;
use gateway_translate::decision::{Layer4Route, ListenerOutcome, ParentDecision, ParentOutcome, RouteFragment};
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};
use gateway_translate::routes::rules::rule_of;
use gateway_translate::status::places::PolicyAncestors;
use gateway_translate::status::policies::deciding_fleets;
use gateway_xds::table::{ResourceType, XdsResources};
use gateway_xds::{EMPTY_CLUSTER, LOG_CLUSTER, plain_name, rate_limit_service};

use super::ExplainContext;
use super::evidence::MaybeKnown;
use super::extension_uses::RouteReference;
use crate::reports::question::ExplainKind;
use crate::reports::report::{GeneratedNames, ReportedObject};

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
}

/// The Envoy resources generated from an object, by the fleet's IR key.
pub type Provenance = BTreeMap<Arc<str>, GeneratedResources>;

/// The object and rule that an Envoy resource is named after.
pub(crate) fn source_object(context: &ExplainContext<'_>, name: &str) -> Option<(ReportedObject, Option<usize>)> {
    let mut steps = name.split('/');
    let kind = ExplainKind::parse(steps.next()?)?;
    let key = ObjectKey::new(steps.next()?, steps.next()?);
    Some((context.subject(kind.kind(), &key), rule_of(name)))
}

/// The Envoy resources generated from a Route for `parents`.
pub(in crate::reports) fn of_route(context: &ExplainContext<'_>, parents: &[&ParentDecision]) -> Provenance {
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
                let clusters = only_cluster(destination);
                // Without a valid backend, the listener still refers to a cluster with the destination's name.
                let listeners = index
                    .proxied
                    .get(clusters.as_deref().unwrap_or(&destination.name))
                    .into_iter()
                    .flatten();
                generated.listeners.extend(listeners.cloned());
                if generated.listeners.is_empty() {
                    // If no listener is in the index, fall back to the IR listener's name.
                    generated.listeners.insert(listener.ir_name.to_string());
                }
                generated.clusters.extend(clusters);
            }
            if routes.is_empty() {
                continue;
            }
            let generated = provenance.entry(Arc::clone(ir_key)).or_default();
            for route in routes {
                // If the route isn't in the index, fall back to its listener's name.
                let host = index.hosts.get(&*route.name);
                let configuration = host.map_or(&*listener.ir_name, |(configuration, _)| configuration);
                generated.listeners.extend(index.listeners.get(configuration).cloned());
                generated.route_configurations.insert(configuration.to_owned());
                generated.routes.insert(route.name.to_string());
                generated.virtual_hosts.extend(host.map(|(_, host)| host.clone()));
                generated
                    .clusters
                    .extend(clusters(route).chain(required_service_clusters(route)));
                generated.counted |= has_global_rate_limit(route);
            }
        }
    }
    provenance
}

/// Everything in the snapshots of `fleets`.
pub(in crate::reports) fn of_fleets<'k>(
    context: &ExplainContext<'_>,
    fleets: impl IntoIterator<Item = &'k Arc<str>>,
) -> Provenance {
    let mut provenance = listeners_and_routes_of(context, fleets);
    for (ir_key, generated) in &mut provenance {
        generated.clusters = context
            .table(ir_key)
            .map(|table| names(table, ResourceType::Cluster))
            .unwrap_or_default();
        // This cluster is meant to have no endpoints.
        generated.clusters.remove(EMPTY_CLUSTER);
        // No client's request depends on this one.
        generated.clusters.remove(LOG_CLUSTER);
        // The rate limit service's cluster is checked separately.
        generated.counted = generated.clusters.remove(rate_limit_service::CLUSTER);
        // Another controller has other clusters of its own. Those of Routes are judged with their Routes.
        if let (Some(_), Ok(MaybeKnown::Is(proxies))) = (
            context.cluster_read(),
            context.fleet(ir_key).map(|fleet| &fleet.proxies),
        ) {
            for proxy in proxies {
                if let Some(MaybeKnown::Is(admin)) = &proxy.admin {
                    generated.clusters.retain(|name| admin.has_cluster(name));
                }
            }
        }
    }
    provenance
}

/// The listeners and route configurations in the snapshots of `fleets`, without clusters.
pub(in crate::reports) fn listeners_and_routes_of<'k>(
    context: &ExplainContext<'_>,
    fleets: impl IntoIterator<Item = &'k Arc<str>>,
) -> Provenance {
    let entries = |ir_key: &'k Arc<str>| {
        let generated = context.table(ir_key).map(|table| GeneratedResources {
            listeners: names(table, ResourceType::Listener),
            route_configurations: names(table, ResourceType::Route),
            ..GeneratedResources::default()
        });
        (Arc::clone(ir_key), generated.unwrap_or_default())
    };
    fleets.into_iter().map(entries).collect()
}

fn names(table: &XdsResources, kind: ResourceType) -> BTreeSet<String> {
    table
        .of(kind)
        .iter()
        .map(|resource| resource.name.to_string())
        .collect()
}

/// The fleets that a policy affects.
pub(in crate::reports) fn fleets_of(context: &ExplainContext<'_>, policy: &RawObject) -> BTreeSet<Arc<str>> {
    listeners_on_target_ports(context, policy).into_keys().collect()
}

/// The listeners and route configurations that a policy affects, without clusters.
pub(in crate::reports) fn of_policy(context: &ExplainContext<'_>, policy: &RawObject) -> Provenance {
    let neighbours = listeners_on_target_ports(context, policy);
    let mut provenance = listeners_and_routes_of(context, neighbours.keys());
    for (ir_key, generated) in &mut provenance {
        generated.counted = configures_global_rate_limit(policy);
        if let Some(Some(listeners)) = neighbours.get(ir_key) {
            generated.keep_ports_of(listeners);
        }
    }
    provenance
}

/// The listeners and route configurations on the port of `listener`, without clusters.
pub(in crate::reports) fn of_listener(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    listener: &ListenerContext,
) -> Provenance {
    let of_port = gateway
        .listeners
        .iter()
        .filter(|other| other.listener.port == listener.listener.port);
    let names = of_port.map(|it| Arc::clone(&it.ir_name)).collect();
    let mut provenance = listeners_and_routes_of(context, [&gateway.ir_key]);
    provenance
        .values_mut()
        .for_each(|generated| generated.keep_ports_of(&names));
    provenance
}

/// The clusters that one rule of a Route sends to, plus those of the external services it requires.
pub(in crate::reports) fn of_rule(route: &RouteFragment, rule: usize) -> Provenance {
    let mut provenance = Provenance::new();
    for parent in &route.parents {
        let ParentOutcome::Ours { ir_key, .. } = &parent.outcome else {
            continue;
        };
        let of_http = routes_of(parent, rule).flat_map(|route| clusters(route).chain(required_service_clusters(route)));
        // TLS, TCP and UDP Routes have a single rule.
        let below = parent
            .layer4_routes()
            .filter_map(|(_, route)| only_cluster(route.destination()?));
        let generated = provenance.entry(Arc::clone(ir_key)).or_default();
        generated.clusters.extend(of_http.chain(below));
        generated.counted |= routes_of(parent, rule).any(|route| has_global_rate_limit(route));
    }
    provenance
}

/// The IR routes generated from one rule.
pub(in crate::reports) fn routes_of(parent: &ParentDecision, rule: usize) -> impl Iterator<Item = &Arc<HttpRoute>> {
    parent
        .attachments()
        .flat_map(|(_, _, routes)| routes)
        .filter(move |route| rule_of(&route.name) == Some(rule))
}

/// By fleet: the IR names of the listeners that share a port with a policy's targets; `None` if it targets a whole
/// GatewayClass.
fn listeners_on_target_ports(
    context: &ExplainContext<'_>,
    policy: &RawObject,
) -> BTreeMap<Arc<str>, Option<BTreeSet<Arc<str>>>> {
    let resources = &context.outcome.resources;
    let translation = &context.outcome.translation;
    let mut found: BTreeMap<Arc<str>, Option<BTreeSet<Arc<str>>>> = BTreeMap::new();
    for place in (PolicyAncestors { resources, translation }).of(policy) {
        let key = ObjectKey::new(place.namespace.as_deref().unwrap_or_default(), &place.name);
        if place.kind.as_deref() == Some(GatewayClass::KIND) {
            let fleets = translation.fleets.values().filter(|fleet| *fleet.class == *place.name);
            found.extend(fleets.map(|fleet| (Arc::clone(&fleet.ir_key), None)));
            continue;
        }
        let set = resources
            .listener_sets()
            .get(&key)
            .filter(|_| place.kind.as_deref() == Some(ListenerSet::KIND));
        let gateway = set.map_or_else(|| Some(key.clone()), |set| set.gateway());
        let Some(gateway_context) = gateway.and_then(|gateway| translation.gateway(&gateway)) else {
            continue;
        };
        let is_meant = |listener: &&ListenerContext| {
            (set.is_none() || listener.parent.key == key)
                && place
                    .section_name
                    .as_ref()
                    .is_none_or(|section| listener.listener.name == *section)
        };
        let ports: BTreeSet<i32> = gateway_context
            .listeners
            .iter()
            .filter(is_meant)
            .map(|it| it.listener.port)
            .collect();
        let near = gateway_context
            .listeners
            .iter()
            .filter(|it| ports.contains(&it.listener.port));
        if let Some(names) = found
            .entry(Arc::clone(&gateway_context.ir_key))
            .or_insert_with(|| Some(BTreeSet::new()))
        {
            names.extend(near.map(|it| Arc::clone(&it.ir_name)));
        }
    }
    // The ancestor may be the policy or EnvoyProxy that calls the backend.
    if policy.id.kind == RawKind::BackendTlsPolicy {
        for ir_key in deciding_fleets(translation, policy) {
            found.entry(ir_key).or_default();
        }
    }
    if policy.id.kind == RawKind::Extension {
        let uses = context.extension_uses(policy);
        let of_routes = uses.references.into_iter().map(
            |RouteReference {
                 ir_key,
                 listener,
                 route: _,
             }| (ir_key, listener),
        );
        for (ir_key, listener) in of_routes.chain(uses.listeners.into_iter().map(|it| (it.ir_key, it.listener))) {
            if let Some(names) = found.entry(ir_key).or_insert_with(|| Some(BTreeSet::new())) {
                names.insert(listener);
            }
        }
    }
    found
}

impl GeneratedResources {
    /// Keeps only the listeners and route configurations on the ports of these IR listeners.
    fn keep_ports_of(&mut self, listeners: &BTreeSet<Arc<str>>) {
        // A port's resources are named after one of its listeners.
        let is_of_port = |name: &String| {
            let name = plain_name(name);
            listeners.contains(name) || name.strip_suffix("-quic").is_some_and(|name| listeners.contains(name))
        };
        for names in [&mut self.listeners, &mut self.route_configurations] {
            let near: BTreeSet<String> = names.iter().filter(|name| is_of_port(name)).cloned().collect();
            // Names in the V2 naming scheme don't identify the listener, so keep them all.
            if !near.is_empty() {
                *names = near;
            }
        }
    }

    /// Every resource, by type and name, in the order that summaries list them.
    pub(in crate::reports) fn resources(&self) -> impl Iterator<Item = (ResourceType, &str)> {
        let Self {
            listeners,
            route_configurations,
            clusters,
            virtual_hosts: _,
            routes: _,
            counted: _,
        } = self;
        let listeners = listeners.iter().map(|name| (ResourceType::Listener, name.as_str()));
        let routes = route_configurations
            .iter()
            .map(|name| (ResourceType::Route, name.as_str()));
        let clusters = clusters.iter().map(|name| (ResourceType::Cluster, name.as_str()));
        listeners.chain(routes).chain(clusters)
    }

    /// Whether the resource of `kind` called `name` is one of these.
    pub(in crate::reports) fn contains(&self, kind: ResourceType, name: &str) -> bool {
        match kind {
            ResourceType::Listener => self.listeners.contains(name),
            ResourceType::Route => self.route_configurations.contains(name),
            ResourceType::Cluster | ResourceType::Endpoints => self.clusters.contains(name),
            ResourceType::Secret | ResourceType::Runtime => false,
        }
    }
}

/// The destinations of an IR route: its own, and those of its mirrors and ExternalAuth filters.
pub(in crate::reports) fn destinations(route: &HttpRoute) -> impl Iterator<Item = &RouteDestination> {
    let mirrors = route.mirrors.iter().map(|mirror| &*mirror.destination);
    let auth = route.all_external_auth().map(|auth| &auth.destination);
    route.destination.as_deref().into_iter().chain(mirrors).chain(auth)
}

/// The clusters that `route` sends requests to.
pub(in crate::reports) fn clusters(route: &HttpRoute) -> impl Iterator<Item = String> {
    let own = route.destination.as_deref().into_iter().flat_map(|destination| {
        let shared = destination
            .backend_cluster_refs
            .iter()
            .map(|shared| shared.name.to_string());
        let splits = route.needs_cluster_per_setting() || !destination.backend_cluster_refs.is_empty();
        // For backends without endpoints, Envoy sends a direct response.
        let used = destination
            .settings
            .iter()
            .filter(|it| !it.endpoints.is_empty() || it.is_dynamic_resolver);
        let each = used.filter(move |_| splits).map(|setting| setting.name.to_string());
        (!splits)
            .then(|| only_cluster(destination))
            .flatten()
            .into_iter()
            .chain(each)
            .chain(shared)
    });
    own.chain(
        route
            .mirrors
            .iter()
            .filter_map(|mirror| only_cluster(&mirror.destination)),
    )
}

/// The clusters of the ext_authz and ext_proc services that must respond for a request to `route` to succeed.
pub(super) fn required_service_clusters(route: &HttpRoute) -> impl Iterator<Item = String> {
    let auth = route
        .security
        .as_ref()
        .and_then(|security| security.ext_auth.as_deref());
    let auth = auth.filter(|auth| auth.fail_open != Some(true)).and_then(|auth| {
        let http = auth.http.as_ref().map(|http| &http.destination);
        http.or_else(|| auth.grpc.as_ref().map(|grpc| &grpc.destination))
    });
    let processors = route
        .envoy_extensions
        .iter()
        .flat_map(|extensions| &extensions.ext_procs);
    let needed = processors.filter(|it| it.fail_open != Some(true) && it.shadow_mode != Some(true));
    let own = route.external_auth.iter().map(|auth| &auth.destination);
    let destinations = auth.into_iter().chain(own).chain(needed.map(|it| &it.destination));
    destinations
        .filter(|it| !it.settings.is_empty())
        .map(|it| it.name.to_string())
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
pub(in crate::reports) fn only_cluster(destination: &RouteDestination) -> Option<String> {
    let shared = destination
        .backend_cluster_refs
        .first()
        .map(|shared| shared.name.to_string());
    shared.or_else(|| {
        destination
            .settings
            .iter()
            .any(|it| !it.invalid)
            .then(|| destination.name.to_string())
    })
}

/// Converts `provenance` to its report form.
pub(in crate::reports) fn for_report(provenance: &Provenance) -> Vec<GeneratedNames> {
    let list = |names: &BTreeSet<String>| names.iter().cloned().collect();
    let became = provenance.iter().map(|(fleet, generated)| {
        let GeneratedResources {
            listeners,
            route_configurations,
            clusters,
            virtual_hosts,
            routes: _,
            counted: _,
        } = generated;
        GeneratedNames {
            fleet: fleet.to_string(),
            listeners: list(listeners),
            route_configurations: route_configurations
                .iter()
                .map(|name| plain_name(name).to_owned())
                .collect(),
            virtual_hosts: list(virtual_hosts),
            clusters: list(clusters),
        }
    });
    became.collect()
}
