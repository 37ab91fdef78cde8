//! Misdirected requests, which arrive on another listener's connection. Clients reuse an HTTP/2 connection for every
//! name in its certificate; a 421 makes them open a new one (Gateway API, GEP-3567). HTTP/1.1 clients don't share
//! connections, so their requests are routed as usual, unless `host_guards` forbids that.
//!
//! Routes can't match on the protocol, so a filter answers the 421. A changed filter drains the listener's connections.
//! Therefore most names of other listeners are in a virtual host, and the filter only lists those that the listener's own
//! wildcard covers.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::LazyLock;

use gateway_ir::listener::http::HttpListener;

use super::host_guards::WELL_FORMED_HOST;
use crate::http_filters::kind;
use crate::message::encode::pack;
use crate::message::pb::cncf::r#type::matcher::v3::Matcher;
use crate::message::pb::cncf::r#type::matcher::v3::matcher::matcher_list::{FieldMatcher, Predicate};
use crate::message::pb::cncf::r#type::matcher::v3::matcher::{MatcherList, MatcherType};
use crate::message::pb::extensions::common::matching::v3::ExtensionWithMatcher;
use crate::message::pb::extensions::filters::common::matcher::action::v3::SkipFilter;
use crate::message::pb::extensions::filters::http::fault::v3::fault_abort::ErrorType;
use crate::message::pb::extensions::filters::http::fault::v3::{FaultAbort, HttpFault};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::route_match::PathSpecifier;
use crate::message::pb::route::{DirectResponseAction, Route, RouteMatch, VirtualHost, route};
use crate::message::predicate::{action, all_of, any_of, cel_predicate, header_matches_regex, not};
use crate::message::values::{extension, hundredths};
use crate::telemetry::request_log::MISDIRECTED_ROUTE;

pub(crate) const FILTER: &str = "envoy.filters.http.misdirected";
pub(crate) const MALFORMED_HOST_FILTER: &str = "envoy.filters.http.malformed_host";
/// The most hostnames of one parent domain that are listed singly. Each listener has the list, so the sum is quadratic.
const MAX_LISTED_SIBLINGS: usize = 64;

/// The hostnames of the TLS listeners on one port.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct TlsHostnames {
    all: BTreeSet<String>,
    /// The same, with one wildcard in place of too many siblings.
    listed: BTreeSet<String>,
}

fn all_tls_hostnames<'a>(listeners: impl Iterator<Item = &'a HttpListener>) -> BTreeSet<String> {
    let with_tls = listeners.filter(|listener| listener.tls.is_some());
    with_tls.flat_map(|listener| &listener.hostnames).cloned().collect()
}

/// The hostnames of the TLS listeners among those of a `port`.
pub(crate) fn tls_hostnames(port: &[&HttpListener]) -> TlsHostnames {
    let all = all_tls_hostnames(port.iter().copied());

    let mut by_parent: BTreeMap<Option<&str>, Vec<&String>> = BTreeMap::new();
    for name in &all {
        let parent = name.trim_start_matches("*.").split_once('.').map(|(_, parent)| parent);
        by_parent.entry(parent).or_default().push(name);
    }
    let mut listed = BTreeSet::new();
    for (parent, siblings) in by_parent {
        if let Some(parent) = parent
            && siblings.len() > MAX_LISTED_SIBLINGS
        {
            listed.insert(format!("*.{parent}"));
        } else {
            listed.extend(siblings.into_iter().cloned());
        }
    }
    TlsHostnames { all, listed }
}

/// Those names of a `port` that are other listeners', if the certificates of `listener` overlap with theirs.
fn overlapping_hostnames<'a>(
    listener: &'a HttpListener,
    port: &'a BTreeSet<String>,
) -> impl Iterator<Item = &'a String> {
    port.iter()
        .filter(|name| listener.tls_overlaps && !listener.hostnames.contains(name))
}

/// The names of other listeners for which `listener` can have no routes.
pub(crate) fn misdirected_hostnames(listener: &HttpListener, port: &TlsHostnames) -> Vec<String> {
    overlapping_hostnames(listener, &port.listed)
        .filter(|name| !listener.covers(name))
        .cloned()
        .collect()
}

/// The virtual host for `domains`. Only HTTP/1.1 requests get as far as its 404.
pub(crate) fn host(listener: &HttpListener, domains: Vec<String>) -> VirtualHost {
    refusing_host(format!("{}/misdirected", listener.core.name), domains, 404)
}

/// The virtual host of the route configuration `route_config` for the `domains` that get 421 in every HTTP version.
pub(crate) fn guard_host(route_config: &str, domains: Vec<String>) -> VirtualHost {
    refusing_host(format!("{route_config}/guarded"), domains, 421)
}

/// The virtual host of `route_config` for the `domains` of listeners that have no route for them.
pub(crate) fn unrouted_host(route_config: &str, domains: Vec<String>) -> VirtualHost {
    refusing_host(format!("{route_config}/unrouted"), domains, 404)
}

fn refusing_host(name: String, domains: Vec<String>, status: u32) -> VirtualHost {
    let everything = RouteMatch {
        path_specifier: Some(PathSpecifier::Prefix("/".to_owned())),
        ..RouteMatch::default()
    };
    let refusal = DirectResponseAction {
        status,
        ..DirectResponseAction::default()
    };
    VirtualHost {
        name,
        domains,
        routes: vec![Route {
            name: MISDIRECTED_ROUTE.to_owned(),
            r#match: Some(everything),
            action: Some(route::Action::DirectResponse(refusal)),
            ..Route::default()
        }],
        ..VirtualHost::default()
    }
}

/// Whether `host` is a virtual host for misdirected requests.
pub fn is_misdirected_host(host: &VirtualHost) -> bool {
    host.routes.first().is_some_and(|route| route.name == MISDIRECTED_ROUTE)
}

/// The filter that answers misdirected HTTP/2 and HTTP/3 requests; `None` if `listener` can't get any.
pub(crate) fn filter(listener: &HttpListener, port: &TlsHostnames) -> Option<HttpFilter> {
    static HAS_MISDIRECTED_ROUTE: LazyLock<Option<Predicate>> =
        LazyLock::new(|| cel_predicate(&format!("xds.route_name == '{MISDIRECTED_ROUTE}'")).ok());
    static SHARES_CONNECTIONS: LazyLock<Option<Predicate>> =
        LazyLock::new(|| cel_predicate("request.protocol in ['HTTP/2', 'HTTP/3']").ok());

    let mut other_hostnames = overlapping_hostnames(listener, &port.all).peekable();
    other_hostnames.peek()?;

    // The request was routed to the virtual host for other listeners' names, and its host isn't one of this listener.
    let mut is_foreign = vec![HAS_MISDIRECTED_ROUTE.clone()?];
    if let Some(is_own_host) = host_is(listener.hostnames.iter()) {
        is_foreign.push(not(is_own_host));
    }
    let mut is_for_other_listener = vec![all_of(is_foreign)?];

    // Or its host belongs to another listener, although a wildcard of this listener matches it.
    let has_wildcard = listener.hostnames.iter().any(|name| name.starts_with('*'));
    if has_wildcard && let Some(is_covered) = host_is(other_hostnames.filter(|name| listener.covers(name))) {
        is_for_other_listener.push(is_covered);
    }

    let is_misdirected = all_of(vec![SHARES_CONNECTIONS.clone()?, any_of(is_for_other_listener)?])?;
    Some(refusing_filter(FILTER, not(is_misdirected)))
}

/// Whether [`filter`] refuses an HTTP/2 request for `host` at `listener`, which is one of the `listeners` of its fleet.
/// `has_misdirected_route` says whether the request got the route of a virtual host for misdirected requests.
pub fn is_misdirected_over_http2(
    listener: &HttpListener,
    listeners: &[HttpListener],
    host: &str,
    has_misdirected_route: bool,
) -> bool {
    let host = host.to_ascii_lowercase();
    let matches_host = |name: &String| match name.strip_prefix('*') {
        Some(suffix) => host.len() > suffix.len() && host.ends_with(suffix),
        None => *name == host,
    };
    if has_misdirected_route && !listener.hostnames.iter().any(matches_host) {
        return true;
    }

    let on_same_port = listeners.iter().filter(|other| other.core.port == listener.core.port);
    overlapping_hostnames(listener, &all_tls_hostnames(on_same_port))
        .any(|name| listener.covers(name) && matches_host(name))
}

/// The filter that answers requests with a malformed Host.
pub(crate) fn malformed_host_filter() -> HttpFilter {
    refusing_filter(
        MALFORMED_HOST_FILTER,
        header_matches_regex(":authority", WELL_FORMED_HOST.to_owned()),
    )
}

/// A filter that returns 421, except to the requests that match `passes`.
fn refusing_filter(name: &str, passes: Predicate) -> HttpFilter {
    let skip = action("skip", pack(&SkipFilter {}));
    let matchers = vec![FieldMatcher {
        predicate: Some(passes),
        on_match: Some(skip),
    }];
    let fault = HttpFault {
        abort: Some(FaultAbort {
            percentage: Some(hundredths(100)),
            error_type: Some(ErrorType::HttpStatus(421)),
            ..FaultAbort::default()
        }),
        ..HttpFault::default()
    };
    let config = ExtensionWithMatcher {
        xds_matcher: Some(Matcher {
            matcher_type: Some(MatcherType::MatcherList(MatcherList { matchers })),
            on_no_match: None,
        }),
        extension_config: Some(extension(name, &fault)),
        ..ExtensionWithMatcher::default()
    };
    kind::filter(name, &config)
}

/// Whether the request's host, with any port, is one of these hostnames.
fn host_is<'a>(names: impl Iterator<Item = &'a String>) -> Option<Predicate> {
    let patterns: Vec<String> = names.map(|name| name.replace('.', r"\.").replace('*', ".+")).collect();
    if patterns.is_empty() {
        return None;
    }
    let regex = format!(r"(?i)({})(:\d+)?", patterns.join("|"));
    Some(header_matches_regex(":authority", regex))
}

#[cfg(test)]
mod tests {
    use gateway_ir::tls::TlsConfig;

    use super::*;

    fn listener(hostname: &str, tls_overlaps: bool) -> HttpListener {
        let mut listener = HttpListener {
            hostnames: vec![hostname.to_owned()],
            tls: Some(TlsConfig::default()),
            tls_overlaps,
            ..HttpListener::default()
        };
        hostname.clone_into(&mut listener.core.name);
        listener
    }

    #[test]
    fn overlapping_certificates_add_a_misdirected_host_and_filter() {
        let [any, exact, apart] = [
            listener("*", true),
            listener("a.example.com", true),
            listener("b.example.com", false),
        ];
        let plain = HttpListener {
            tls: None,
            ..listener("c.example.com", false)
        };
        let port = tls_hostnames(&[&any, &exact, &apart, &plain]);
        assert_eq!(
            misdirected_hostnames(&any, &port),
            [] as [&str; 0],
            "its own wildcard routes serve HTTP/1.1"
        );
        assert_eq!(
            misdirected_hostnames(&exact, &port),
            ["*", "b.example.com"],
            "whoever isn't known here is the other's"
        );
        assert_eq!(misdirected_hostnames(&apart, &port), [] as [&str; 0]);
        assert!(filter(&any, &port).is_some() && filter(&exact, &port).is_some() && filter(&apart, &port).is_none());
        let host = host(&any, vec!["a.example.com".to_owned()]);
        assert!(is_misdirected_host(&host) && !is_misdirected_host(&VirtualHost::default()));
        assert!(matches!(&host.routes[0].action, Some(route::Action::DirectResponse(away)) if away.status == 404));
    }
}
