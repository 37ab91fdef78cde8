//! The top level of translation: finds what changed, translates classes, fleets and routes, and assembles the result.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_ir as ir;
use gateway_ir::destination::BackendCluster;
use gateway_ir::xds::GlobalResources;
use gateway_resources::externals::FetchRequests;
use gateway_resources::{LookupKey, LookupKind, Resources};
use imbl::OrdMap;
use rustc_hash::FxHashSet;

use super::decision::{RouteFragment, RouteKind};
use super::engine::assembly::{Assembly, ListenerSummary, RouteId};
use super::engine::memo::Memo;
use super::engine::policy_index::{Decider, PolicyIndex};
use super::engine::view::{Attachments, TrackedResources};
use super::fleets::classes::{self, ClassDecision};
use super::fleets::fleet::{Fleet, GatewayContext};
use super::fleets::{self, FleetPlan};
use super::listeners::grpc;
use super::policies::client_traffic::default_host;
use super::policies::security::geo_ip;
use super::routes::http::request_route;
use super::routes::tcp::tcp_route;
use super::routes::tls::tls_route;
use super::routes::udp::udp_route;

/// The result of translating all objects. Cloning is cheap.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Translation {
    /// Every GatewayClass that names our controller, by name.
    pub classes: BTreeMap<Arc<str>, ClassDecision>,
    /// Every fleet, by IR key.
    pub fleets: BTreeMap<Arc<str>, Arc<Fleet>>,
    /// Every route, ours or not, with all that was decided about it.
    pub routes: OrdMap<RouteId, Arc<RouteFragment>>,
    /// Which fleets and routes decided about each policy.
    pub policies: PolicyIndex,
    /// The summary of each listener, by its IR name.
    pub listeners: BTreeMap<Arc<str>, ListenerSummary>,
    /// The XdsIR of every fleet, by IR key.
    pub xds: BTreeMap<Arc<str>, Arc<ir::xds::Xds>>,
    /// The keys under which Gateways without a class may have had a fleet.
    pub unclassed: BTreeSet<Arc<str>>,
    /// The OIDC discovery documents and Wasm modules that have to be fetched. The results are part of the next input.
    pub wanted: FetchRequests,
}

impl Translation {
    /// The InfraIR of every fleet, by IR key.
    pub fn infra(&self) -> impl Iterator<Item = (&Arc<str>, &Arc<ir::infra::Infra>)> {
        self.fleets.iter().map(|(key, fleet)| (key, &fleet.infra))
    }

    /// Whether the fleet `key` keeps its current configuration. It does if none of its
    /// Gateways can be used, or one's EnvoyProxy is missing. A fleet that is no longer planned is also kept if a fault
    /// may be the cause: its Gateway has no class, or it is unknown whether the class merges Gateways, which determines
    /// fleet names.
    pub fn keeps_current_config(&self, key: &str) -> bool {
        if let Some(fleet) = self.fleets.get(key) {
            return fleet.keeps_current_config();
        }
        if self.unclassed.contains(key) {
            return true;
        }
        match key.split_once('/') {
            Some((namespace, name)) => self
                .gateway(&ObjectKey::new(namespace, name))
                .is_some_and(|context| context.failed.is_some()),
            None => self.classes.get(key).is_some_and(|class| class.fault.is_some()),
        }
    }

    /// The fleets that are in no plan and that [`Translation::keeps_current_config`] would keep.
    pub fn kept_unplanned(&self) -> impl Iterator<Item = String> {
        let classes = self
            .classes
            .values()
            .filter(|class| class.fault.is_some())
            .map(|class| class.name.to_string());
        let contexts = self.fleets.values().flat_map(|fleet| &fleet.gateways);
        let gateways = contexts
            .filter(|context| context.failed.is_some())
            .map(|it| it.gateway.key().to_string());
        let unclassed = self.unclassed.iter().map(ToString::to_string);
        classes
            .chain(gateways)
            .chain(unclassed)
            .filter(|key| !self.fleets.contains_key(key.as_str()))
    }

    /// One Gateway of ours.
    pub fn gateway(&self, key: &ObjectKey) -> Option<&Arc<GatewayContext>> {
        let own = self.fleets.get(key.to_string().as_str());
        own.into_iter()
            .chain(self.fleets.values())
            .flat_map(|fleet| &fleet.gateways)
            .find(|context| context.gateway.key() == *key)
    }
}

/// The state kept between translations, for one [`Config`].
#[derive(Clone, Debug, Default)]
pub struct TranslationCache {
    resources: Resources,
    fleets: Memo<Arc<str>, Fleet>,
    routes: Memo<RouteId, RouteFragment>,
    attachments: Attachments,
    assembly: Assembly,
    last: Translation,
}

/// Translates `resources`, recomputing only what depends on something that changed since the last call with `cache`.
/// The result is the same as with an empty cache.
pub fn translate(resources: &Resources, config: &Config, cache: &mut TranslationCache) -> Translation {
    let mut changed = cache.resources.changed_lookups(resources);
    let mut touched = FxHashSet::default();
    let classes = classes::decide(resources, config);
    update_fleets(resources, config, &classes, &mut changed, cache);
    update_routes(resources, config, &changed, &mut touched, cache);
    let unclassed = fleets::orphaned_ir_keys(resources, config, &classes);
    let translation = assemble(classes, unclassed, &touched, cache);
    cache.resources = resources.clone();
    cache.last = translation.clone();
    translation
}

/// Translates the fleets that are new or have changed inputs. A Gateway whose context changed is added to `changed`, so
/// that its routes are translated again.
fn update_fleets(
    resources: &Resources,
    config: &Config,
    classes: &BTreeMap<Arc<str>, ClassDecision>,
    changed: &mut FxHashSet<LookupKey>,
    cache: &mut TranslationCache,
) {
    let plans = fleets::plan(resources, classes);
    let stale: FxHashSet<Arc<str>> = cache.fleets.readers_of(changed).into_iter().collect();
    let no_attachments = Attachments::default();
    for plan in &plans {
        let is_unexpired = cache
            .fleets
            .get(&plan.ir_key)
            .is_some_and(|fleet| fleet.is_valid_at(resources.now()));
        if is_unexpired && !stale.contains(&plan.ir_key) {
            continue;
        }
        let view = TrackedResources::new(resources, &no_attachments, config);
        let mut fleet = fleets::fleet(&view, plan);
        let mut reads = view.into_reads();
        reads.extend(plan_reads(plan));
        for context in &mut fleet.gateways {
            let key = context.gateway.key();
            match cache.attachments.get(&key) {
                Some(old) if **old == **context => *context = Arc::clone(old),
                _ => {
                    cache.attachments.insert(key.clone(), Arc::clone(context));
                    changed.insert(LookupKey::new(LookupKind::Attachment, key));
                }
            }
        }
        let decider = Decider::Fleet(Arc::clone(&plan.ir_key));
        if let Some(old) = cache.fleets.get(&plan.ir_key) {
            fleet.reuse_unchanged_ir(old);
            cache.last.policies.remove(&decider, &old.policies);
        }
        cache.last.policies.add(&decider, &fleet.policies);
        for listener in &fleet.frame.http {
            cache
                .assembly
                .set_keep_order(&listener.core.name, listener.preserve_route_order);
        }
        cache.fleets.put(Arc::clone(&plan.ir_key), Arc::new(fleet), &reads);
    }
    forget_gone_fleets(&plans, changed, cache);
}

/// The look-ups that the plan itself depends on.
fn plan_reads(plan: &FleetPlan) -> impl Iterator<Item = LookupKey> {
    let gateways = plan
        .gateways
        .iter()
        .map(|gateway| LookupKey::new(LookupKind::Object(Gateway::ROW), gateway.key()));
    let parameters = plan
        .class
        .parameters()
        .map(|key| LookupKey::new(LookupKind::Object(EnvoyProxy::ROW), key));
    let class = [LookupKind::Object(GatewayClass::ROW), LookupKind::GatewaysOfClass]
        .map(|kind| LookupKey::named(kind, &plan.class.name));
    // An unmerged fleet doesn't depend on the other Gateways of its class.
    let merged = plan.class.merge_gateways;
    gateways.chain(parameters).chain(
        class
            .into_iter()
            .filter(move |read| merged || read.kind != LookupKind::GatewaysOfClass),
    )
}

/// Forgets fleets that are no longer planned, and Gateways that are in no fleet any more.
fn forget_gone_fleets(plans: &[FleetPlan], changed: &mut FxHashSet<LookupKey>, cache: &mut TranslationCache) {
    let planned: FxHashSet<&Arc<str>> = plans.iter().map(|plan| &plan.ir_key).collect();
    let gone: Vec<Arc<str>> = cache
        .fleets
        .keys()
        .filter(|key| !planned.contains(key))
        .cloned()
        .collect();
    for key in &gone {
        if let Some(fleet) = cache.fleets.get(key) {
            cache
                .last
                .policies
                .remove(&Decider::Fleet(Arc::clone(key)), &fleet.policies);
        }
        cache.fleets.remove(key);
    }
    let served: FxHashSet<ObjectKey> = plans
        .iter()
        .flat_map(|plan| &plan.gateways)
        .map(|gateway| gateway.key())
        .collect();
    cache.attachments.retain(|key, _| {
        let stays = served.contains(key);
        if !stays {
            changed.insert(LookupKey::new(LookupKind::Attachment, key.clone()));
        }
        stays
    });
}

/// Translates the routes that are new, changed, or have changed inputs, and updates their entries in the assembly.
fn update_routes(
    resources: &Resources,
    config: &Config,
    changed: &FxHashSet<LookupKey>,
    touched: &mut FxHashSet<Arc<str>>,
    cache: &mut TranslationCache,
) {
    let mut stale = cache.routes.readers_of(changed);
    stale.extend(changed.iter().filter_map(|read| {
        let LookupKind::Object(kind) = read.kind else {
            return None;
        };
        Some(RouteId {
            kind: RouteKind::of(kind)?,
            key: read.key.clone(),
        })
    }));
    stale.sort_unstable();
    stale.dedup();
    for id in stale {
        let old = cache.routes.get(&id).cloned();
        let view = TrackedResources::new(resources, &cache.attachments, config);
        let Some(mut fragment) = route_fragment(&view, resources, &id) else {
            if let Some(old) = old {
                cache.assembly.remove(&old, touched);
                cache.last.policies.remove_route(&id, &old);
                cache.routes.remove(&id);
                cache.last.routes.remove(&id);
            }
            continue;
        };
        let reads = view.into_reads();
        // The keys are equal; this shares the allocation with everything else stored under this key.
        fragment.key = id.key.clone();
        if let Some(old) = old {
            if *old == fragment {
                cache.routes.put(id, old, &reads);
                continue;
            }
            fragment.reuse_unchanged_routes(&old);
            cache.assembly.remove(&old, touched);
            cache.last.policies.remove_route(&id, &old);
        }
        let fragment = Arc::new(fragment);
        let attachments = &cache.attachments;
        cache.assembly.insert(
            &fragment,
            |listener| keeps_order(attachments, &fragment, listener),
            touched,
        );
        cache.last.policies.add_route(&id, &fragment);
        cache.last.routes.insert(id.clone(), Arc::clone(&fragment));
        cache.routes.put(id, fragment, &reads);
    }
}

/// Translates one route; `None` if it no longer exists.
fn route_fragment(view: &TrackedResources<'_>, resources: &Resources, id: &RouteId) -> Option<RouteFragment> {
    let RouteId { kind, key } = id;
    match kind {
        RouteKind::Http => resources
            .http_routes()
            .get(key)
            .map(|route| request_route(view, *kind, route)),
        RouteKind::Grpc => resources
            .grpc_routes()
            .get(key)
            .map(|route| request_route(view, *kind, route)),
        RouteKind::Tls => resources.tls_routes().get(key).map(|route| tls_route(view, route)),
        RouteKind::Tcp => resources.tcp_routes().get(key).map(|route| tcp_route(view, route)),
        RouteKind::Udp => resources.udp_routes().get(key).map(|route| udp_route(view, route)),
    }
}

/// Whether a listener that `fragment` is attached to keeps its routes in the order of their objects.
fn keeps_order(attachments: &Attachments, fragment: &RouteFragment, listener: &str) -> bool {
    fragment
        .gateways()
        .filter_map(|gateway| attachments.get(gateway))
        .filter(|context| {
            context
                .listeners
                .iter()
                .any(|candidate| &*candidate.ir_name == listener)
        })
        .any(|context| context.preserves_route_order())
}

/// Adds the routes to their fleets' XdsIR. An unchanged fleet keeps its previous XdsIR.
fn assemble(
    classes: BTreeMap<Arc<str>, ClassDecision>,
    unclassed: BTreeSet<Arc<str>>,
    touched: &FxHashSet<Arc<str>>,
    cache: &TranslationCache,
) -> Translation {
    let last = &cache.last;
    let mut listeners = last.listeners.clone();
    for listener in touched {
        listeners.insert(Arc::clone(listener), cache.assembly.summary(listener));
    }
    let mut fleets = BTreeMap::new();
    let mut xds = BTreeMap::new();
    let mut keys: Vec<&Arc<str>> = cache.fleets.keys().collect();
    keys.sort_unstable();
    for key in keys {
        let Some(fleet) = cache.fleets.get(key) else { continue };
        let unchanged = last.fleets.get(key).is_some_and(|old| {
            let traffic = |fleet: &Fleet| fleet.gateways.first().and_then(|gateway| gateway.traffic.clone());
            Arc::ptr_eq(&old.frame, &fleet.frame) && (Arc::ptr_eq(old, fleet) || traffic(old) == traffic(fleet))
        });
        let untouched = || {
            fleet
                .frame
                .listeners()
                .all(|listener| !touched.contains(listener.name.as_str()))
                && fleet
                    .frame
                    .unready_listeners
                    .iter()
                    .all(|listener| !touched.contains(listener.name.as_str()))
        };
        let assembled = match last.xds.get(key) {
            Some(old) if unchanged && untouched() => Arc::clone(old),
            _ => Arc::new(with_routes(fleet, &cache.assembly)),
        };
        let fleet = match default_host::with_faults(&fleet.policies, &assembled) {
            None => Arc::clone(fleet),
            Some(policies) => {
                let fleet = Fleet {
                    policies,
                    ..Fleet::clone(fleet)
                };
                last.fleets
                    .get(key)
                    .filter(|old| ***old == fleet)
                    .map_or_else(|| Arc::new(fleet), Arc::clone)
            }
        };
        xds.insert(Arc::clone(key), assembled);
        fleets.insert(Arc::clone(key), fleet);
    }
    listeners.retain(|_, summary| summary.attached > 0);
    let wanted = cache
        .fleets
        .external_reads()
        .chain(cache.routes.external_reads())
        .collect();
    let routes = last.routes.clone();
    let policies = last.policies.clone();
    Translation {
        classes,
        fleets,
        routes,
        policies,
        listeners,
        xds,
        unclassed,
        wanted,
    }
}

/// The XdsIR of a fleet with its listeners' routes added.
fn with_routes(fleet: &Fleet, assembly: &Assembly) -> ir::xds::Xds {
    let mut xds = (*fleet.frame).clone();
    for listener in &mut xds.http {
        listener.routes = assembly.routes(&listener.core.name);
        geo_ip::remove_unused_provider(listener);
        default_host::take_from_routes(listener);
    }
    grpc::enable_filters(&mut xds.http, |listener| assembly.has_grpc(listener));
    for listener in &mut xds.unready_listeners {
        listener.is_protected |= assembly.has_unserved_protection(&listener.name);
    }
    keep_client_certificate_if_used(&mut xds, assembly);
    for listener in &mut xds.tcp {
        listener.routes = assembly.tcp_routes(&listener.core.name);
        if let Some(tls) = &listener.tls {
            for route in &mut listener.routes {
                route.tls.get_or_insert_default().terminate = Some(tls.clone());
            }
        }
    }
    for listener in &mut xds.udp {
        listener.route = assembly.udp_route(&listener.core.name);
    }
    xds.backend_clusters = shared_clusters(fleet, assembly, &xds);
    xds
}

/// Removes the proxies' client certificate from a fleet that calls no control plane service.
fn keep_client_certificate_if_used(xds: &mut ir::xds::Xds, assembly: &Assembly) {
    let Some(global) = &mut xds.global_resources else {
        return;
    };
    if !xds
        .http
        .iter()
        .any(|listener| assembly.calls_control_plane(&listener.core.name))
    {
        global.envoy_client_certificate = None;
    }
    if *global == GlobalResources::default() {
        xds.global_resources = None;
    }
}

/// The shared clusters that served routes refer to, with the Gateway's BackendTrafficPolicy applied.
fn shared_clusters(fleet: &Fleet, assembly: &Assembly, xds: &ir::xds::Xds) -> Vec<BackendCluster> {
    let clusters = assembly.clusters(xds.listeners().map(|listener| listener.name.as_str()));
    if clusters.is_empty() {
        return Vec::new();
    }
    let http = xds
        .http
        .iter()
        .flat_map(|listener| listener.routes.iter())
        .filter_map(|route| route.destination.as_ref());
    let tcp = xds
        .tcp
        .iter()
        .flat_map(|listener| &listener.routes)
        .filter_map(|route| route.destination.as_ref());
    let udp = xds
        .udp
        .iter()
        .filter_map(|listener| listener.route.as_ref()?.destination.as_ref());
    let destinations = http.chain(tcp).chain(udp);
    let used: FxHashSet<&Arc<str>> = destinations
        .flat_map(|destination| &destination.backend_cluster_refs)
        .map(|shared| &shared.name)
        .collect();
    // `mergeBackends` excludes `mergeGateways`, so the fleet has only one Gateway.
    let traffic = fleet.gateways.first().and_then(|gateway| gateway.traffic.as_ref());
    let served = clusters.into_iter().filter(|cluster| used.contains(&cluster.name));
    let with_traffic = served.map(|cluster| {
        let mut cluster = Arc::unwrap_or_clone(cluster);
        // A policy on the backend is already merged with it.
        if let Some(above) = traffic.filter(|_| cluster.traffic.is_none()) {
            above.applied.apply_to_cluster(&mut cluster);
        }
        cluster
    });
    with_traffic.collect()
}
