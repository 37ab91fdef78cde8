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
    if !listener.hostnames.iter().any(|name| name.starts_with('*')) {
        return HostGuards::default();
    }
    let wildcards = WildcardRoutes::of(listener);
    let mut guards = HostGuards::default();
    let mut has_protected_host = false;
    for name in hostnames_protected_differently(listener, &wildcards, port) {
        guards.domains.insert(name.to_owned());
        if listener.hostnames.iter().any(|own| own == "*") {
            guards.domains.insert(format!("{name}."));
        }
    }
    if wildcards.routes.is_empty() {
        return guards;
    }
    for other in port.http {
        has_protected_host |= !other.accepts_clients_like(listener) || has_other_policies(other, listener);
        for route in other.routes.iter() {
            let is_protected = route.is_protected() && !wildcards.are_protected_like(route);
            if &*route.hostname == "*" || !(is_protected || route.may_be_closed()) {
                continue;
            }
            has_protected_host |= is_protected;
            // Only `*` matches a name with a trailing dot.
            if wildcards.has_catch_all {
                guards.domains.insert(format!("{}.", route.hostname));
            }
        }
    }
    has_protected_host |= port.tcp.iter().any(|other| !other.routes.is_empty());
    has_protected_host |= protected_unready_hostnames(listener, port.unready).next().is_some();
    guards.rejects_malformed = has_protected_host;
    guards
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
    fn are_protected_alike(&self, one: &HttpRoute, other: &HttpRoute) -> bool {
        self.have_same_security(one, other) && one.has_other_protections_like(other)
    }

    fn have_same_security(&self, one: &HttpRoute, other: &HttpRoute) -> bool {
        let addresses = [one, other].map(|route| route.security.as_ref().map(Arc::as_ptr));
        if addresses[0] == addresses[1] {
            return true;
        }
        *self
            .securities
            .borrow_mut()
            .entry(addresses)
            .or_insert_with(|| one.has_security_like(other))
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
    fn of(listener: &'a HttpListener) -> Self {
        let all = listener.routes.iter().map(Arc::as_ref);
        let routes: Vec<&HttpRoute> = all.filter(|route| route.hostname.starts_with('*')).collect();
        let comparer = Comparer::default();
        let is_like_all = |first: &&HttpRoute| routes.iter().all(|route| comparer.are_protected_alike(first, route));
        let uniform = routes.first().copied().filter(is_like_all);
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
    fn stand_in_for(&self, others: &[Arc<HttpRoute>]) -> bool {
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
        let (Some(first), Some(other_first)) = (self.routes.first(), others.first()) else {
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

fn have_same_matches(one: &HttpRoute, other: &HttpRoute) -> bool {
    one.path_match == other.path_match
        && one.header_matches == other.header_matches
        && one.query_param_matches == other.query_param_matches
        && one.cookie_matches == other.cookie_matches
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
        names.extend(
            inspector
                .snis
                .iter()
                .map(String::as_str)
                .filter(|name| is_more_specific(name, listener)),
        );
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
    if !listener.accepts_clients_like(other) || !wildcards.stand_in_for(&other.routes) {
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
    listener.covers(name) && !listener.hostnames.iter().any(|own| own == name)
}
