//! Assembles route fragments per listener: the routes in precedence order, how many are attached, and which overlap.
//!
//! The assembly is kept between runs and updated incrementally: a changed route's old entries are removed and its new
//! ones inserted. The order is total, so the result doesn't depend on the order of updates.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::kubernetes::metadata::{ObjectKey, Timestamp};
use gateway_ir as ir;
use gateway_ir::destination::BackendCluster;
use gateway_ir::listener::tcp::TcpRoute;
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use rustc_hash::FxHashSet;

use super::overlaps::{OverlapKey, overlap_key};
use super::precedence::Precedence;
use crate::attachment::hostnames::{Closeness, closeness};
use crate::decision::{Layer4Route, ListenerOutcome, RouteFragment, RouteKind};

/// Identifies a route of any kind.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct RouteId {
    /// What kind of route it is.
    pub kind: RouteKind,
    /// Its namespace and name.
    pub key: ObjectKey,
}

/// The sort key of one IR route on its listener.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Position {
    /// The route with the closer hostname first. Equal for all routes unless their hostnames are ranked.
    hostname: Closeness,
    /// The more specific match first; `None` if the listener preserves route order.
    precedence: Option<Precedence>,
    /// Kinds are translated one after the other.
    kind: RouteKind,
    /// Older routes first. An object from a file has no creation timestamp and sorts first, as it does for API server
    /// clients.
    created: Option<Timestamp>,
    key: ObjectKey,
    /// The index of the parentRef it is attached by, then its index among that parentRef's IR routes on this listener.
    parent: usize,
    index: usize,
}

/// The routes of one listener.
#[derive(Clone, Debug, Default)]
struct ListenerRoutes {
    entries: BTreeMap<Position, Arc<ir::route::http::HttpRoute>>,
    /// TLS, TCP and UDP routes, by kind and then oldest first.
    layer4: BTreeMap<Position, Layer4Route>,
    /// The ranked hostnames of those that have any.
    layer4_hostnames: BTreeMap<Position, Vec<String>>,
    /// The clusters that routes share, keyed by the position of the referring route.
    clusters: BTreeMap<Position, Arc<BackendCluster>>,
    /// Whether routes stay in object order instead of being sorted by precedence (`preserveRouteOrder`).
    keep_order: bool,
    attached: i32,
    /// How many of the attached ones are GRPCRoutes.
    grpc_routes: i32,
    /// How many of the attached ones would be protected, if the listener isn't ready.
    unserved_protections: i32,
    /// How many of the entries call a service of the control plane.
    control_plane_callers: i32,
    /// The routes grouped by identical matches, with one element for each IR route.
    overlaps: OrdMap<OverlapKey, Vec<RouteId>>,
}

/// The routes of all listeners of all fleets.
#[derive(Clone, Debug, Default)]
pub(crate) struct Assembly {
    /// By the listener's IR name, which is unique across fleets.
    listeners: BTreeMap<Arc<str>, ListenerRoutes>,
}

/// The attached route count and the overlapping routes of one listener.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ListenerSummary {
    /// How many times a route is attached: once for each parentRef that led here (GatewayAPI `attachedRoutes`).
    pub attached: i32,
    /// The routes that match exactly the same requests.
    overlaps: OrdMap<OverlapKey, Vec<RouteId>>,
}

impl ListenerSummary {
    /// The other routes that match exactly what `route`, which belongs to `owner`, matches.
    pub fn conflicts<'a>(
        &'a self,
        owner: &'a RouteId,
        route: &ir::route::http::HttpRoute,
    ) -> impl Iterator<Item = &'a RouteId> {
        self.overlaps
            .get(&overlap_key(route))
            .into_iter()
            .flatten()
            .filter(move |other| *other != owner)
    }

    /// The routes in overlap groups that changed since `earlier` and that have or had more than one member. Takes time
    /// proportional to the diff.
    pub fn overlaps_changed_since<'a>(&'a self, earlier: &'a Self) -> impl Iterator<Item = &'a RouteId> {
        earlier.overlaps.diff(&self.overlaps).flat_map(|item| {
            let (old, new): (&[RouteId], &[RouteId]) = match item {
                DiffItem::Add(_, new) => (&[], new),
                DiffItem::Update {
                    old: (_, old),
                    new: (_, new),
                } => (old, new),
                DiffItem::Remove(_, old) => (old, &[]),
            };
            old.iter().chain(new).filter(move |_| old.len() > 1 || new.len() > 1)
        })
    }
}

impl Assembly {
    /// Removes the entries of `fragment`, and adds the affected listeners to `touched`.
    pub(crate) fn remove(&mut self, fragment: &RouteFragment, touched: &mut FxHashSet<Arc<str>>) {
        for contribution in contributions(fragment) {
            let Some(listener) = self.listeners.get_mut(contribution.listener) else {
                continue;
            };
            listener.attached -= 1;
            listener.unserved_protections -= i32::from(contribution.has_unserved_protection);
            listener.grpc_routes -= i32::from(fragment.kind == RouteKind::Grpc);
            for (index, route) in contribution.routes.iter().enumerate() {
                if listener
                    .entries
                    .remove(&contribution.position(index, route, listener.keep_order))
                    .is_some()
                {
                    listener.control_plane_callers -= i32::from(calls_control_plane(route));
                    listener.forget_overlap(&contribution.owner(), route);
                }
            }
            if contribution.layer4.is_some() {
                listener.layer4.remove(&contribution.position_at(0, None));
                listener.layer4_hostnames.remove(&contribution.position_at(0, None));
            }
            for index in 0..contribution.clusters.len() {
                listener.clusters.remove(&contribution.position_at(index, None));
            }
            if listener.attached <= 0 && listener.entries.is_empty() && listener.layer4.is_empty() {
                self.listeners.remove(contribution.listener);
            }
            touched.insert(Arc::clone(contribution.listener));
        }
    }

    /// Inserts the entries of `fragment`, and adds the affected listeners to `touched`.
    pub(crate) fn insert(
        &mut self,
        fragment: &RouteFragment,
        keeps_order: impl Fn(&str) -> bool,
        touched: &mut FxHashSet<Arc<str>>,
    ) {
        for contribution in contributions(fragment) {
            let listener = self
                .listeners
                .entry(Arc::clone(contribution.listener))
                .or_insert_with(|| ListenerRoutes {
                    keep_order: keeps_order(contribution.listener),
                    ..ListenerRoutes::default()
                });
            listener.attached += 1;
            listener.unserved_protections += i32::from(contribution.has_unserved_protection);
            listener.grpc_routes += i32::from(fragment.kind == RouteKind::Grpc);
            for (index, route) in contribution.routes.iter().enumerate() {
                listener.entries.insert(
                    contribution.position(index, route, listener.keep_order),
                    Arc::clone(route),
                );
                listener.control_plane_callers += i32::from(calls_control_plane(route));
                // There is nearly always just one owner.
                let owners = listener
                    .overlaps
                    .entry(overlap_key(route))
                    .or_insert_with(|| Vec::with_capacity(1));
                // Keep the owners sorted regardless of insertion order, so that full and incremental runs agree.
                let owner = contribution.owner();
                owners.insert(owners.partition_point(|other| *other <= owner), owner);
            }
            if let Some(route) = contribution.layer4 {
                listener.layer4.insert(contribution.position_at(0, None), route.clone());
                if !fragment.ranked_hostnames.is_empty() {
                    listener
                        .layer4_hostnames
                        .insert(contribution.position_at(0, None), fragment.ranked_hostnames.clone());
                }
            }
            for (index, cluster) in contribution.clusters.iter().enumerate() {
                listener
                    .clusters
                    .insert(contribution.position_at(index, None), Arc::clone(cluster));
            }
            touched.insert(Arc::clone(contribution.listener));
        }
    }

    /// Sets whether `listener` preserves route order, and re-sorts its routes if that changed.
    pub(crate) fn set_keep_order(&mut self, listener: &str, keep_order: bool) {
        let Some(listener) = self.listeners.get_mut(listener) else {
            return;
        };
        if listener.keep_order != keep_order {
            listener.keep_order = keep_order;
            listener.entries = std::mem::take(&mut listener.entries)
                .into_iter()
                .map(|(position, route)| {
                    let precedence = (!keep_order).then(|| Precedence::of(&route));
                    (Position { precedence, ..position }, route)
                })
                .collect();
        }
    }

    /// The routes of one listener, in order.
    pub(crate) fn routes(&self, listener: &str) -> Arc<[Arc<ir::route::http::HttpRoute>]> {
        self.listeners
            .get(listener)
            .map(|listener| listener.entries.values().cloned().collect())
            .unwrap_or_default()
    }

    /// The clusters that routes of these listeners share, each once, in the order of the routes.
    pub(crate) fn clusters<'l>(&self, listeners: impl Iterator<Item = &'l str>) -> Vec<Arc<BackendCluster>> {
        let found = listeners
            .filter_map(|name| self.listeners.get(name))
            .flat_map(|listener| &listener.clusters);
        let mut found: Vec<_> = found.collect();
        found.sort_by_key(|(position, _)| *position);
        let mut seen = FxHashSet::default();
        found
            .into_iter()
            .filter(|(_, it)| seen.insert(&it.name))
            .map(|(_, cluster)| Arc::clone(cluster))
            .collect()
    }

    /// Whether GRPCRoutes are attached to the listener.
    pub(crate) fn has_grpc(&self, listener: &str) -> bool {
        self.listeners
            .get(listener)
            .is_some_and(|listener| listener.grpc_routes > 0)
    }

    /// Whether the listener isn't ready, and one of its routes would be protected.
    pub(crate) fn has_unserved_protection(&self, listener: &str) -> bool {
        self.listeners
            .get(listener)
            .is_some_and(|listener| listener.unserved_protections > 0)
    }

    /// Whether a route of the listener calls a service of the control plane.
    pub(crate) fn calls_control_plane(&self, listener: &str) -> bool {
        self.listeners
            .get(listener)
            .is_some_and(|listener| listener.control_plane_callers > 0)
    }

    /// The routes one TCP or TLS listener serves: every TLSRoute, since SNI distinguishes them, or else the first
    /// TCPRoute, since nothing distinguishes those. If several TLSRoutes have the same server name, the first of those with
    /// the closest hostname wins. All count as attached.
    pub(crate) fn tcp_routes(&self, listener: &str) -> Vec<TcpRoute> {
        let Some(listener) = self.listeners.get(listener) else {
            return Vec::new();
        };
        let tcp = |(position, route): (&Position, &Layer4Route)| match route {
            Layer4Route::Tcp(route) => Some((
                position.kind,
                listener.without_more_specific_snis(position, (**route).clone()),
            )),
            Layer4Route::Udp(_) => None,
        };
        let mut routes = listener.layer4.iter().filter_map(tcp).peekable();
        match routes.peek() {
            Some((RouteKind::Tls, _)) => {
                let mut taken = FxHashSet::default();
                let routes = routes.take_while(|(kind, _)| *kind == RouteKind::Tls);
                routes
                    .filter_map(|(_, route)| without_duplicate_snis(route, &mut taken))
                    .collect()
            }
            _ => routes.take(1).map(|(_, route)| route).collect(),
        }
    }

    /// The route one UDP listener serves: the first UDPRoute. All count as attached.
    pub(crate) fn udp_route(&self, listener: &str) -> Option<ir::listener::udp::UdpRoute> {
        self.listeners
            .get(listener)?
            .layer4
            .values()
            .find_map(|route| match route {
                Layer4Route::Udp(route) => Some((**route).clone()),
                Layer4Route::Tcp(_) => None,
            })
    }

    /// The summary of one listener.
    pub(crate) fn summary(&self, listener: &str) -> ListenerSummary {
        self.listeners
            .get(listener)
            .map_or_else(ListenerSummary::default, |listener| ListenerSummary {
                attached: listener.attached,
                overlaps: listener.overlaps.clone(),
            })
    }
}

impl ListenerRoutes {
    /// The route at `position`, without the server names that another route's hostnames match more closely.
    fn without_more_specific_snis(&self, position: &Position, mut route: TcpRoute) -> TcpRoute {
        let own = self
            .layer4_hostnames
            .get(position)
            .map(Vec::as_slice)
            .unwrap_or_default();
        if let Some(inspector) = route.tls.as_mut().and_then(|tls| tls.inspector.as_mut()) {
            // No route can match more closely than one that lists the name itself.
            inspector.snis.retain(|name| {
                let is_closer = |other: &Vec<String>| closeness(other, name) < closeness(own, name);
                own.contains(name) || !self.layer4_hostnames.values().any(is_closer)
            });
        }
        route
    }

    fn forget_overlap(&mut self, owner: &RouteId, route: &ir::route::http::HttpRoute) {
        let key = overlap_key(route);
        let Some(owners) = self.overlaps.get_mut(&key) else {
            return;
        };
        if let Some(at) = owners.iter().position(|other| other == owner) {
            owners.remove(at);
        }
        if owners.is_empty() {
            self.overlaps.remove(&key);
        }
    }
}

/// Whether the route makes proxies call the rate limit service or fetch a Wasm module from the agent.
fn calls_control_plane(route: &ir::route::http::HttpRoute) -> bool {
    let limit = route.traffic.as_ref().and_then(|traffic| traffic.rate_limit.as_ref());
    limit.is_some_and(|limit| limit.global.is_some())
        || route
            .envoy_extensions
            .as_ref()
            .is_some_and(|it| it.wasms.iter().any(|wasm| wasm.http_wasm_code.is_some()))
}

/// The route without the server names that are already `taken`; `None` if none is left. Envoy rejects a listener with
/// two filter chains for the same server name.
fn without_duplicate_snis(mut route: TcpRoute, taken: &mut FxHashSet<String>) -> Option<TcpRoute> {
    let names = &mut route.tls.as_mut()?.inspector.as_mut()?.snis;
    names.retain(|name| taken.insert(name.clone()));
    if names.is_empty() { None } else { Some(route) }
}

/// The IR that one parentRef of a route contributes to one listener.
struct ListenerContribution<'a> {
    fragment: &'a RouteFragment,
    parent: usize,
    listener: &'a Arc<str>,
    routes: &'a [Arc<ir::route::http::HttpRoute>],
    layer4: Option<&'a Layer4Route>,
    clusters: &'a [Arc<BackendCluster>],
    has_unserved_protection: bool,
}

impl ListenerContribution<'_> {
    fn owner(&self) -> RouteId {
        RouteId {
            kind: self.fragment.kind,
            key: self.fragment.key.clone(),
        }
    }

    fn position(&self, index: usize, route: &ir::route::http::HttpRoute, keep_order: bool) -> Position {
        let hostname = closeness(&self.fragment.ranked_hostnames, &route.hostname);
        Position {
            hostname,
            ..self.position_at(index, (!keep_order).then(|| Precedence::of(route)))
        }
    }

    fn position_at(&self, index: usize, precedence: Option<Precedence>) -> Position {
        Position {
            hostname: Closeness::default(),
            precedence,
            kind: self.fragment.kind,
            created: self.fragment.created,
            key: self.fragment.key.clone(),
            parent: self.parent,
            index,
        }
    }
}

fn contributions(fragment: &RouteFragment) -> impl Iterator<Item = ListenerContribution<'_>> {
    fragment.parents.iter().flat_map(move |parent| {
        parent
            .listeners()
            .iter()
            .filter_map(move |decision| match &decision.outcome {
                ListenerOutcome::Attached {
                    routes,
                    layer4,
                    hostnames: _,
                    listener_ready: _,
                } => Some(ListenerContribution {
                    fragment,
                    parent: parent.index,
                    listener: &decision.ir_name,
                    routes,
                    layer4: layer4.as_ref(),
                    clusters: &decision.clusters,
                    has_unserved_protection: decision.has_unserved_protection,
                }),
                _ => None,
            })
    })
}
