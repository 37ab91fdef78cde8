//! Keeps a request for a protected host away from a wildcard virtual host, which may lead to the same backend.
//!
//! Envoy selects the filter chain by server name and the virtual host by Host, and the client chooses both. A wildcard
//! would therefore serve the Host of a more specific listener, and spellings of a Host that Envoy treats as another name
//! and a backend doesn't. Such requests get 421. The names are in a virtual host, so changing them drains no listener.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use gateway_api::raw_object::RawId;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::listener::tcp::TcpListener;
use gateway_ir::protection::UnreadyListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::overlap::have_same_matches;
use gateway_ir::security::SecurityFeatures;
use gateway_ir::supplement::FleetOptions;
use regex::Regex;
use rustc_hash::FxHashMap;

use crate::hostname_index::HostnameIndex;

/// A host name or address with an optional port. Envoy also accepts `admin.example.com:1:2`, and selects another virtual
/// host for it.
pub(super) const WELL_FORMED_HOST: &str = r"(\[[0-9A-Za-z:.%]+\]|([0-9A-Za-z_-]+\.)*[0-9A-Za-z_-]*)(:[0-9]*)?";

/// The most listeners on a port that each know all the others' hostnames. The size of those lists is quadratic.
const MAX_LISTED_LISTENERS: usize = 64;

/// Whether a listener that rejects a malformed Host accepts `host`.
pub fn is_well_formed_host(host: &str) -> bool {
    static PATTERN: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(&format!("^(?:{WELL_FORMED_HOST})$")).ok());
    PATTERN.as_ref().is_some_and(|pattern| pattern.is_match(host))
}

/// The requests that the wildcard routes of one listener must not serve.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct HostGuards {
    /// The domains that get 421.
    pub(crate) domains: BTreeSet<String>,
    /// Whether a Host that isn't [`WELL_FORMED_HOST`] gets 421. That takes a filter, and a changed filter drains
    /// connections, so this doesn't depend on whether a route currently returns 500.
    pub(crate) rejects_malformed: bool,
    /// The listener's own hostnames, if one of the `domains` covers them. They get 404 if they have no route.
    pub(crate) own_hostnames: Vec<String>,
}

/// The hostnames of the protected listeners that aren't ready, each with its external port.
pub(crate) type UnreadyHostnames<'a> = HostnameIndex<'a, u32>;

/// Indexes the `unready` listeners of all ports.
pub(crate) fn unready_hostnames(unready: &[UnreadyListener]) -> UnreadyHostnames<'_> {
    let protected = unready.iter().filter(|listener| listener.is_protected);
    let entries = protected.map(|listener| (listener.hostname.as_str(), listener.external_port));
    HostnameIndex::new(entries.collect())
}

/// Everything on one port. What its listeners need to know about each other is found once, for all of them.
pub(crate) struct PortNeighbors<'a> {
    http: &'a [&'a HttpListener],
    hostnames: HostnameIndex<'a, &'a HttpListener>,
    /// The server names of its TLSRoutes.
    server_names: HostnameIndex<'a, ()>,
    has_tcp_routes: bool,
    unready: &'a UnreadyHostnames<'a>,
    /// The policies that protect any of its listeners.
    policies: BTreeSet<&'a RawId>,
    /// The results of the methods with these names.
    accept_clients_alike: OnceCell<bool>,
    protection_samples: OnceCell<Vec<&'a HttpRoute>>,
}

impl<'a> PortNeighbors<'a> {
    pub(crate) fn new(
        http: &'a [&'a HttpListener],
        tcp: &'a [&'a TcpListener],
        unready: &'a UnreadyHostnames<'a>,
    ) -> Self {
        let mut hostnames = Vec::with_capacity(http.len());
        let mut policies = BTreeSet::new();
        for &listener in http {
            hostnames.extend(listener.hostnames.iter().map(|name| (name.as_str(), listener)));
            policies.extend(&listener.protecting_policies);
        }

        let mut server_names = Vec::new();
        for route in tcp.iter().flat_map(|listener| &listener.routes) {
            if let Some(inspector) = route.tls.as_ref().and_then(|tls| tls.inspector.as_ref()) {
                server_names.extend(inspector.snis.iter().map(|name| (name.as_str(), ())));
            }
        }

        Self {
            http,
            hostnames: HostnameIndex::new(hostnames),
            server_names: HostnameIndex::new(server_names),
            has_tcp_routes: tcp.iter().any(|listener| !listener.routes.is_empty()),
            unready,
            policies,
            accept_clients_alike: OnceCell::new(),
            protection_samples: OnceCell::new(),
        }
    }

    fn routes(&self) -> impl Iterator<Item = &'a HttpRoute> + use<'a> {
        let listeners = self.http.iter();
        listeners.flat_map(|listener| listener.routes.iter().map(Arc::as_ref))
    }

    /// Whether all HTTP listeners accept the same TLS handshakes.
    fn accept_clients_alike(&self) -> bool {
        *self.accept_clients_alike.get_or_init(|| match self.http.split_first() {
            Some((first, others)) => others.iter().all(|other| other.accepts_clients_like(first)),
            None => true,
        })
    }

    /// The first protected route with a hostname, and the first that is protected differently. A route that is protected
    /// like all samples is protected like all such routes.
    fn protection_samples(&self) -> &[&'a HttpRoute] {
        self.protection_samples.get_or_init(|| {
            let mut protected = self
                .routes()
                .filter(|route| route.is_protected() && &*route.hostname != "*");
            let Some(first) = protected.next() else {
                return Vec::new();
            };
            let comparer = Comparer::default();
            match protected.find(|route| !comparer.are_protected_alike(first, route)) {
                Some(other) => vec![first, other],
                None => vec![first],
            }
        })
    }

    /// The hostnames below a wildcard of `listener` whose listeners are protected, and aren't ready.
    fn protected_unready_hostnames(&self, listener: &HttpListener) -> Vec<&'a str> {
        let mut names = Vec::new();
        for (name, external_port) in self.unready.more_specific_than(listener) {
            if external_port == listener.core.external_port {
                names.push(name);
            }
        }
        names
    }
}

/// The guards of `listener`, which is one of those on `port`.
pub(crate) fn host_guards(listener: &HttpListener, port: &PortNeighbors<'_>, options: FleetOptions) -> HostGuards {
    let mut guards = HostGuards::default();
    if options.follows_gateway_api && listener.tls.is_some() {
        guards.guard_other_listeners(listener, port);
    }
    if !listener.hostnames.iter().any(|name| name.starts_with('*')) {
        return guards;
    }

    let wildcards = WildcardRoutes::from_listener(listener);
    let accepts_every_host = listener.hostnames.iter().any(|name| name == "*");
    for name in hostnames_protected_differently(listener, &wildcards, port) {
        guards.domains.insert(name.to_owned());
        if accepts_every_host {
            guards.domains.insert(format!("{name}."));
        }
    }
    if wildcards.routes.is_empty() {
        return guards;
    }

    guards.rejects_malformed = has_protected_neighbor(listener, port);
    if wildcards.has_catch_all {
        for route in port.routes() {
            guards.guard_route(route, &wildcards);
        }
    } else {
        // No route adds a domain, so it only matters whether any is protected differently.
        for route in port.protection_samples() {
            guards.guard_route(route, &wildcards);
        }
    }
    guards
}

impl HostGuards {
    /// Refuses the hosts that another HTTPS listener of the port matches better than `listener`, or alone.
    fn guard_other_listeners(&mut self, listener: &HttpListener, port: &PortNeighbors<'_>) {
        for (name, other) in port.hostnames.more_specific_than(listener) {
            if other.tls.is_some() {
                self.domains.insert(name.to_owned());
            }
        }
        if port.http.len() > MAX_LISTED_LISTENERS {
            return;
        }
        for other in port.http.iter().filter(|other| other.tls.is_some()) {
            for name in &other.hostnames {
                if !listener.hostnames.contains(name) && !listener.covers(name) {
                    self.domains.insert(name.clone());
                }
            }
            if listener
                .hostnames
                .iter()
                .any(|own| !other.hostnames.contains(own) && other.covers(own))
            {
                self.own_hostnames.clone_from(&listener.hostnames);
            }
        }
    }

    /// Keeps other spellings of the hostname of `route` away from `wildcards`, if those would serve it with another
    /// protection, or while it is closed.
    fn guard_route(&mut self, route: &HttpRoute, wildcards: &WildcardRoutes<'_>) {
        if &*route.hostname == "*" {
            return;
        }
        let is_protected_differently = route.is_protected() && !wildcards.are_protected_like(route);
        if is_protected_differently {
            self.rejects_malformed = true;
        }
        // Only `*` matches a name with a trailing dot.
        if wildcards.has_catch_all && (is_protected_differently || route.may_be_closed()) {
            self.domains.insert(format!("{}.", route.hostname));
        }
    }
}

/// Whether another listener of the port has, or may have, a protection that `listener` lacks.
fn has_protected_neighbor(listener: &HttpListener, port: &PortNeighbors<'_>) -> bool {
    let mut policies = port.policies.iter().copied();
    port.has_tcp_routes
        || policies.any(|policy| !listener.protecting_policies.contains(policy))
        || !port.accept_clients_alike()
        || !port.protected_unready_hostnames(listener).is_empty()
}

/// Compares the protection of routes. The routes of one SecurityPolicy share its settings, so each pair of policies is
/// compared once.
#[derive(Default)]
struct Comparer {
    /// The results by the addresses of the settings. The routes outlive it, so no address is reused.
    securities: RefCell<FxHashMap<[Option<*const SecurityFeatures>; 2], bool>>,
}

impl Comparer {
    /// Whether both routes refuse the same requests.
    fn are_protected_alike(&self, route: &HttpRoute, other: &HttpRoute) -> bool {
        self.have_same_security(route, other) && route.has_other_protections_like(other)
    }

    fn have_same_security(&self, route: &HttpRoute, other: &HttpRoute) -> bool {
        let address = route.security.as_ref().map(Arc::as_ptr);
        let other_address = other.security.as_ref().map(Arc::as_ptr);
        if address == other_address {
            return true;
        }
        let mut results = self.securities.borrow_mut();
        *results
            .entry([address, other_address])
            .or_insert_with(|| route.has_security_like(other))
    }
}

/// The routes of a listener whose hostname is a wildcard.
struct WildcardRoutes<'a> {
    routes: Vec<&'a HttpRoute>,
    /// One of them, if all are protected alike.
    uniform: Option<&'a HttpRoute>,
    has_catch_all: bool,
    has_protection: bool,
    comparer: Comparer,
}

impl<'a> WildcardRoutes<'a> {
    fn from_listener(listener: &'a HttpListener) -> Self {
        let routes: Vec<&HttpRoute> = listener
            .routes
            .iter()
            .map(Arc::as_ref)
            .filter(|route| route.hostname.starts_with('*'))
            .collect();
        let comparer = Comparer::default();
        let uniform = match routes.first() {
            Some(&first) if routes.iter().all(|route| comparer.are_protected_alike(first, route)) => Some(first),
            _ => None,
        };
        let has_catch_all = routes.iter().any(|route| &*route.hostname == "*");
        let has_protection = routes.iter().any(|route| route.is_protected());
        Self {
            routes,
            uniform,
            has_catch_all,
            has_protection,
            comparer,
        }
    }

    fn are_protected_like(&self, route: &HttpRoute) -> bool {
        self.uniform
            .is_some_and(|wildcard| self.comparer.are_protected_alike(wildcard, route))
    }

    /// Whether a request meets the same protection here as among `others`.
    fn protect_like_all(&self, others: &[Arc<HttpRoute>]) -> bool {
        if self.have_same_rules_as(others) {
            return true;
        }
        if others.iter().any(|other| other.may_be_closed()) {
            return false;
        }
        if others.iter().any(|other| other.is_protected()) {
            return others.iter().all(|other| self.are_protected_like(other));
        }
        !self.has_protection
    }

    /// Whether `others` have one hostname and the same matches and protections, as when the same Routes are attached to
    /// both listeners.
    fn have_same_rules_as(&self, others: &[Arc<HttpRoute>]) -> bool {
        let Some(first) = self.routes.first() else { return false };
        let Some(other_first) = others.first() else {
            return false;
        };
        self.routes.len() == others.len()
            && self.routes.iter().zip(others).all(|(route, other)| {
                route.hostname == first.hostname
                    && other.hostname == other_first.hostname
                    && have_same_matches(route, other)
                    && route.may_be_closed() == other.may_be_closed()
                    && self.comparer.are_protected_alike(route, other)
            })
    }
}

/// The hostnames of the port's more specific listeners, except those that are protected like `listener`.
fn hostnames_protected_differently<'a>(
    listener: &HttpListener,
    wildcards: &WildcardRoutes<'_>,
    port: &PortNeighbors<'a>,
) -> Vec<&'a str> {
    let mut names = port.protected_unready_hostnames(listener);
    for (name, other) in port.hostnames.more_specific_than(listener) {
        let differs = match (&listener.tls, &other.tls) {
            (Some(_), Some(_)) => !is_protected_alike(listener, wildcards, other),
            // Plain listeners share their virtual hosts, so a wildcard only gets the hosts that have no route.
            (None, None) => has_other_policies(other, listener),
            (Some(_), None) | (None, Some(_)) => false,
        };
        if differs {
            names.push(name);
        }
    }

    // The backend of a TLSRoute may check its clients itself.
    if listener.tls.is_some() {
        for (name, ()) in port.server_names.more_specific_than(listener) {
            names.push(name);
        }
    }
    names
}

fn is_protected_alike(listener: &HttpListener, wildcards: &WildcardRoutes<'_>, other: &HttpListener) -> bool {
    if !listener.accepts_clients_like(other) || !wildcards.protect_like_all(&other.routes) {
        return false;
    }
    if other.routes.is_empty() {
        return !has_other_policies(other, listener);
    }
    let has_protection = other.requires_client_certificate() || other.routes.iter().any(|route| route.is_protected());
    !has_protection || listener.reads_requests_like(other)
}

/// Whether `specific` has a policy for its routes that `wide` lacks.
fn has_other_policies(specific: &HttpListener, wide: &HttpListener) -> bool {
    specific
        .protecting_policies
        .iter()
        .any(|policy| !wide.protecting_policies.contains(policy))
}
