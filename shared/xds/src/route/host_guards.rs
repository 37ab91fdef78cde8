//! Keeps a request for a protected host away from a wildcard virtual host, which may lead to the same backend.
//!
//! Envoy selects the filter chain by server name and the virtual host by Host, and the client chooses both. A wildcard
//! would therefore serve the Host of a more specific listener, and spellings of a Host that Envoy treats as another name
//! and a backend doesn't. Such requests get 421. The names are in a virtual host, so changing them drains no listener.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::{Arc, LazyLock};

use gateway_ir::listener::http::HttpListener;
use gateway_ir::listener::tcp::TcpListener;
use gateway_ir::protection::UnreadyListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::SecurityFeatures;
use regex::Regex;
use rustc_hash::FxHashMap;

/// A host name or address with an optional port. Envoy also accepts `admin.example.com:1:2`, and selects another virtual
/// host for it.
pub(super) const WELL_FORMED_HOST: &str = r"(\[[0-9A-Za-z:.%]+\]|([0-9A-Za-z_-]+\.)*[0-9A-Za-z_-]*)(:[0-9]*)?";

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
}

/// Everything on the port of a listener, including itself.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PortNeighbors<'a> {
    pub(crate) http: &'a [&'a HttpListener],
    pub(crate) tcp: &'a [&'a TcpListener],
    /// Those of all ports.
    pub(crate) unready: &'a [UnreadyListener],
}

/// The guards of `listener`.
pub(crate) fn host_guards(listener: &HttpListener, port: PortNeighbors<'_>) -> HostGuards {
    let mut guards = HostGuards::default();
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
    for neighbor in port.http {
        for route in neighbor.routes.iter() {
            guards.guard_route(route, &wildcards);
        }
    }
    guards
}

impl HostGuards {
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
fn has_protected_neighbor(listener: &HttpListener, port: PortNeighbors<'_>) -> bool {
    let differs = |other: &HttpListener| !other.accepts_clients_like(listener) || has_other_policies(other, listener);
    port.http.iter().any(|other| differs(other))
        || port.tcp.iter().any(|other| !other.routes.is_empty())
        || protected_unready_hostnames(listener, port.unready).next().is_some()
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
        Self {
            routes,
            uniform,
            has_catch_all,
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
        !self.routes.iter().any(|route| route.is_protected())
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

fn have_same_matches(route: &HttpRoute, other: &HttpRoute) -> bool {
    route.path_match == other.path_match
        && route.header_matches == other.header_matches
        && route.query_param_matches == other.query_param_matches
        && route.cookie_matches == other.cookie_matches
}

/// The hostnames of the port's more specific listeners, except those that are protected like `listener`.
fn hostnames_protected_differently<'a>(
    listener: &'a HttpListener,
    wildcards: &WildcardRoutes<'_>,
    port: PortNeighbors<'a>,
) -> Vec<&'a str> {
    let mut names: Vec<&str> = protected_unready_hostnames(listener, port.unready).collect();
    for other in port.http {
        for name in other.hostnames.iter().filter(|name| is_more_specific(name, listener)) {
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
    }
    if listener.tls.is_none() {
        return names;
    }

    // The backend of a TLSRoute may check its clients itself.
    for route in port.tcp.iter().flat_map(|other| &other.routes) {
        let Some(inspector) = route.tls.as_ref().and_then(|tls| tls.inspector.as_ref()) else {
            continue;
        };
        for name in &inspector.snis {
            if is_more_specific(name, listener) {
                names.push(name);
            }
        }
    }
    names
}

fn protected_unready_hostnames<'a>(
    listener: &'a HttpListener,
    unready: &'a [UnreadyListener],
) -> impl Iterator<Item = &'a str> {
    unready
        .iter()
        .filter(|other| other.is_protected && other.external_port == listener.core.external_port)
        .map(|other| other.hostname.as_str())
        .filter(|name| is_more_specific(name, listener))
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

/// Whether a wildcard of `listener` matches the narrower hostname `name`.
fn is_more_specific(name: &str, listener: &HttpListener) -> bool {
    listener.covers(name) && !listener.hostnames.iter().any(|hostname| hostname == name)
}
