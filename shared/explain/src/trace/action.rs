//! Evaluates a route's action: a direct response, a redirect, or forwarding to clusters.

use envoy_types::pb::envoy::config::core::v3::{HeaderValue, HeaderValueOption};
use envoy_types::pb::envoy::config::route::v3::redirect_action::{
    PathRewriteSpecifier, RedirectResponseCode, SchemeRewriteSpecifier,
};
use envoy_types::pb::envoy::config::route::v3::route::Action;
use envoy_types::pb::envoy::config::route::v3::route_action::UpgradeConfig;
use envoy_types::pb::envoy::config::route::v3::route_action::{
    ClusterNotFoundResponseCode, ClusterSpecifier, HostRewriteSpecifier,
};
use envoy_types::pb::envoy::config::route::v3::route_match::PathSpecifier;
use envoy_types::pb::envoy::config::route::v3::{RedirectAction, Route, RouteAction, VirtualHost, weighted_cluster};
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use gateway_xds::{MISSING_CLUSTER, RETRY_ON_HEADER};

use super::request::Request;
use super::string_match::{regex_replace, string_matches};

/// What happens to a request that matched a route.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum ActionOutcome {
    /// Envoy responds directly with this status.
    DirectResponse(u32),
    /// The client is redirected.
    Redirect(u32, String),
    /// The request is forwarded, possibly rewritten.
    Forward(Forward),
    /// The outcome can't be computed outside Envoy.
    Unknown,
}

/// A request on its way to a backend.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Forward {
    /// The clusters it may go to.
    pub(super) clusters: Vec<ClusterShare>,
    /// The response status if the cluster doesn't exist.
    pub(super) not_found: u32,
    /// The host the backend sees; `None` if it is the endpoint's own hostname.
    pub(super) host: Option<String>,
    /// The path the backend sees. If backends see different paths, it is that of the largest share.
    pub(super) path: String,
    /// Whether backends see different paths. Each cluster's changes then have its rewrite.
    pub(super) paths_differ: bool,
}

/// A cluster that gets some of the requests.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct ClusterShare {
    pub(super) name: String,
    pub(super) weight: u32,
    /// The header changes for this cluster.
    pub(super) changes: Vec<String>,
    /// The host rewrite for this cluster.
    host: Option<String>,
}

impl ClusterShare {
    fn of(cluster: &weighted_cluster::ClusterWeight) -> Self {
        let host = match &cluster.host_rewrite_specifier {
            Some(weighted_cluster::cluster_weight::HostRewriteSpecifier::HostRewriteLiteral(host)) => {
                Some(host.clone()).filter(|host| !host.is_empty())
            }
            None => None,
        };
        let changes = header_changes(&HeaderChanges {
            to_request: &cluster.request_headers_to_add,
            from_request: &cluster.request_headers_to_remove,
            to_response: &cluster.response_headers_to_add,
            from_response: &cluster.response_headers_to_remove,
        });
        Self {
            name: cluster.name.clone(),
            weight: cluster.weight.map_or(0, |it| it.value),
            changes,
            host,
        }
    }
}

/// What `route` does with `request`.
pub(super) fn evaluate(route: &Route, request: &Request) -> ActionOutcome {
    match &route.action {
        Some(Action::DirectResponse(response)) => ActionOutcome::DirectResponse(response.status),
        Some(Action::Redirect(action)) => ActionOutcome::Redirect(status_of(action), location(route, action, request)),
        Some(Action::Route(RouteAction {
            cluster_specifier: Some(ClusterSpecifier::Cluster(name)),
            ..
        })) if name == MISSING_CLUSTER => ActionOutcome::DirectResponse(503),
        Some(Action::Route(action)) => {
            forward(route, action, request).map_or(ActionOutcome::Unknown, ActionOutcome::Forward)
        }
        _ => ActionOutcome::Unknown,
    }
}

fn forward(route: &Route, action: &RouteAction, request: &Request) -> Option<Forward> {
    let clusters = match action.cluster_specifier.as_ref()? {
        ClusterSpecifier::Cluster(name) => {
            vec![ClusterShare {
                name: name.clone(),
                weight: 1,
                ..ClusterShare::default()
            }]
        }
        ClusterSpecifier::WeightedClusters(weighted) => weighted
            .clusters
            .iter()
            .map(ClusterShare::of)
            .filter(|share| share.weight > 0)
            .collect(),
        _ => return None,
    };
    let not_found = match action.cluster_not_found_response_code() {
        ClusterNotFoundResponseCode::ServiceUnavailable => 503,
        ClusterNotFoundResponseCode::NotFound => 404,
        ClusterNotFoundResponseCode::InternalServerError => 500,
    };
    let own = Some(request.authority.clone());
    let host = match &action.host_rewrite_specifier {
        Some(HostRewriteSpecifier::HostRewriteLiteral(host)) => Some(host.clone()),
        Some(HostRewriteSpecifier::HostRewriteHeader(name)) => request.header(name).or(own),
        Some(HostRewriteSpecifier::HostRewritePathRegex(rewrite)) => regex_replace(rewrite, request.bare_path())
            .filter(|host| !host.is_empty())
            .or(own),
        Some(HostRewriteSpecifier::AutoHostRewrite(auto)) if auto.value => None,
        _ => own,
    };
    let host = match clusters.as_slice() {
        [ClusterShare { host: Some(host), .. }] => Some(host.clone()),
        _ => host,
    };
    let by_expression = || {
        let new = regex_replace(action.regex_rewrite.as_ref()?, request.bare_path()).filter(|path| !path.is_empty())?;
        Some(new + query_suffix(request))
    };
    let path = with_prefix(route, request, &action.prefix_rewrite).or_else(by_expression);
    Some(Forward {
        clusters,
        not_found,
        host,
        path: path.unwrap_or_else(|| request.path.clone()),
        paths_differ: false,
    })
}

/// The weighted clusters of `route`.
pub(super) fn weighted_clusters(route: &Route) -> &[weighted_cluster::ClusterWeight] {
    match &route.action {
        Some(Action::Route(RouteAction {
            cluster_specifier: Some(ClusterSpecifier::WeightedClusters(all)),
            ..
        })) => &all.clusters,
        _ => &[],
    }
}

/// Whether `route` takes only one backend's share of the requests, and leaves the others to `next`. Such routes exist
/// where backends rewrite the path differently.
pub(super) fn is_backend_route(route: &Route, next: &Route) -> bool {
    route.name == next.name && route.r#match.as_ref().is_some_and(|it| it.runtime_fraction.is_some())
}

/// The routes of `host` that take a share of the requests of `route`.
pub(super) fn backend_routes<'h>(host: &'h VirtualHost, route: &Route) -> Vec<&'h Route> {
    host.routes
        .iter()
        .filter(|other| is_backend_route(other, route))
        .collect()
}

/// `route`, with the clusters of its `backend_routes` too.
pub(super) fn with_all_clusters(route: &Route, backend_routes: &[&Route]) -> Route {
    let mut joined = route.clone();
    if let Some(Action::Route(action)) = &mut joined.action
        && let Some(ClusterSpecifier::WeightedClusters(all)) = &mut action.cluster_specifier
    {
        all.clusters
            .extend(backend_routes.iter().flat_map(|it| weighted_clusters(it)).cloned());
    }
    joined
}

/// Combines `last`, the outcome of a route, with those of its `backend_routes`.
pub(super) fn with_backend_routes(last: Forward, backend_routes: &[&Route], request: &Request) -> Forward {
    let of_route = |route: &&Route| match evaluate(route, request) {
        ActionOutcome::Forward(forward) => Some(forward),
        _ => None,
    };
    let all: Vec<Forward> = backend_routes
        .iter()
        .filter_map(of_route)
        .chain([last.clone()])
        .collect();
    let paths_differ = all.iter().any(|it| it.path != last.path);
    let hosts_differ = all.iter().any(|it| it.host != last.host);
    let largest = all
        .iter()
        .max_by_key(|it| it.clusters.iter().map(|share| u64::from(share.weight)).sum::<u64>());
    let path = largest.map_or(last.path, |it| it.path.clone());
    let mut clusters = Vec::new();
    for Forward {
        clusters: shares,
        not_found: _,
        host,
        path,
        paths_differ: _,
    } in all
    {
        let path = (paths_differ && path != request.path).then(|| format!("rewrites the path to {path}"));
        let host = host.filter(|host| hosts_differ && *host != request.authority);
        let rewrites: Vec<String> = path
            .into_iter()
            .chain(host.map(|it| format!("rewrites the host to {it}")))
            .collect();
        for mut share in shares {
            share.changes.extend(rewrites.iter().cloned());
            clusters.push(share);
        }
    }
    let host = if hosts_differ {
        Some(request.authority.clone())
    } else {
        last.host
    };
    Forward {
        clusters,
        not_found: last.not_found,
        host,
        path,
        paths_differ,
    }
}

/// The query string that follows the path.
fn query_suffix(request: &Request) -> &str {
    request.path.get(request.bare_path().len()..).unwrap_or_default()
}

/// The path with the part that the route matched replaced by `prefix`.
fn with_prefix(route: &Route, request: &Request, prefix: &str) -> Option<String> {
    let path = &request.path;
    let matched = match route.r#match.as_ref()?.path_specifier.as_ref()? {
        PathSpecifier::Prefix(text) | PathSpecifier::Path(text) | PathSpecifier::PathSeparatedPrefix(text) => {
            text.len()
        }
        _ => request.bare_path().len(),
    };
    (!prefix.is_empty()).then(|| format!("{prefix}{}", path.get(matched..).unwrap_or_default()))
}

fn status_of(action: &RedirectAction) -> u32 {
    match action.response_code() {
        RedirectResponseCode::MovedPermanently => 301,
        RedirectResponseCode::Found => 302,
        RedirectResponseCode::SeeOther => 303,
        RedirectResponseCode::TemporaryRedirect => 307,
        RedirectResponseCode::PermanentRedirect => 308,
    }
}

/// The redirect's location. The request's port is kept, unless the scheme changes and it is the old scheme's default.
fn location(route: &Route, action: &RedirectAction, request: &Request) -> String {
    let old_scheme = if request.secure { "https" } else { "http" };
    let scheme = match &action.scheme_rewrite_specifier {
        Some(SchemeRewriteSpecifier::SchemeRedirect(scheme)) => scheme.as_str(),
        Some(SchemeRewriteSpecifier::HttpsRedirect(true)) => "https",
        _ => old_scheme,
    };
    let port = if action.port_redirect == 0 {
        String::new()
    } else {
        format!(":{}", action.port_redirect)
    };
    let usual = if request.secure { ":443" } else { ":80" };
    let own = request.authority.as_str();
    let without_usual = if scheme == old_scheme {
        own
    } else {
        own.strip_suffix(usual).unwrap_or(own)
    };
    let host = match action.host_redirect.as_str() {
        "" if port.is_empty() => without_usual,
        "" => request.host(),
        host => host,
    };
    let mut path = match &action.path_rewrite_specifier {
        Some(PathRewriteSpecifier::PathRedirect(path)) if path.contains('?') => path.clone(),
        Some(PathRewriteSpecifier::PathRedirect(path)) => format!("{path}{}", query_suffix(request)),
        Some(PathRewriteSpecifier::PrefixRewrite(prefix)) => {
            with_prefix(route, request, prefix).unwrap_or_else(|| request.path.clone())
        }
        Some(PathRewriteSpecifier::RegexRewrite(rewrite)) => regex_replace(rewrite, request.bare_path())
            .filter(|path| !path.is_empty())
            .map_or_else(|| request.path.clone(), |path| path + query_suffix(request)),
        // We never send a formatter.
        Some(PathRewriteSpecifier::PathRewrite(_)) | None => request.path.clone(),
    };
    if action.strip_query {
        path.truncate(path.find('?').unwrap_or(path.len()));
    }
    let slash = if path.starts_with('/') { "" } else { "/" };
    format!("{scheme}://{host}{port}{slash}{path}")
}

/// Headers to add and remove.
struct HeaderChanges<'a> {
    to_request: &'a [HeaderValueOption],
    from_request: &'a [String],
    to_response: &'a [HeaderValueOption],
    from_response: &'a [String],
}

/// Descriptions of a route's header changes.
pub(super) fn changes(route: &Route) -> Vec<String> {
    header_changes(&HeaderChanges {
        to_request: &route.request_headers_to_add,
        from_request: &route.request_headers_to_remove,
        to_response: &route.response_headers_to_add,
        from_response: &route.response_headers_to_remove,
    })
}

fn header_changes(headers: &HeaderChanges<'_>) -> Vec<String> {
    let added = |what: &str, headers: &[HeaderValueOption]| {
        let headers = headers.iter().filter_map(|option| option.header.as_ref());
        let words = |header: &HeaderValue| match header.key.as_str() {
            RETRY_ON_HEADER if header.value.starts_with("%CEL(") => {
                "retries idempotent requests after a reset or per-try timeout".to_owned()
            }
            key => format!("adds {key} {}{what}", header.value),
        };
        headers.map(words).collect::<Vec<_>>()
    };
    let removed = |what: &str, names: &[String]| {
        names
            .iter()
            .map(|name| format!("removes {name}{what}"))
            .collect::<Vec<_>>()
    };
    [
        added("", headers.to_request),
        removed("", headers.from_request),
        added(" to the response", headers.to_response),
        removed(" from the response", headers.from_response),
    ]
    .concat()
}

/// The protocol that `request` asks to upgrade to, if `route` doesn't allow it. Envoy ignores an upgrade to h2c,
/// and to the protocols that `manager` lists.
pub(super) fn refused_upgrade(manager: &HttpConnectionManager, route: &Route, request: &Request) -> Option<String> {
    let connection = request.header("connection")?;
    connection
        .split(',')
        .find(|word| word.trim().eq_ignore_ascii_case("upgrade"))?;
    let ignored = || {
        manager
            .http_protocol_options
            .iter()
            .flat_map(|it| &it.ignore_http_11_upgrade)
    };
    let is_kept = |protocol: &&str| !ignored().any(|matcher| string_matches(matcher, protocol) == Some(true));
    let wanted = request
        .header("upgrade")?
        .split(',')
        .map(str::trim)
        .filter(is_kept)
        .collect::<Vec<_>>()
        .join(",");
    let wanted = Some(wanted).filter(|it| !it.is_empty() && !it.eq_ignore_ascii_case("h2c"))?;
    let allowed = if let Some(Action::Route(action)) = &route.action {
        action.upgrade_configs.as_slice()
    } else {
        &[]
    };
    let is_it =
        |it: &UpgradeConfig| it.upgrade_type.eq_ignore_ascii_case(&wanted) && it.enabled.is_none_or(|it| it.value);
    (!allowed.iter().any(is_it)).then_some(wanted)
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::route::v3::RouteMatch;

    use super::*;

    fn request(url: &str) -> Request {
        Request::parse("GET", url, &[], None).unwrap()
    }

    fn route(prefix: &str, action: Action) -> Route {
        let specifier = Some(PathSpecifier::PathSeparatedPrefix(prefix.to_owned()));
        let r#match = Some(RouteMatch {
            path_specifier: specifier,
            ..RouteMatch::default()
        });
        Route {
            r#match,
            action: Some(action),
            ..Route::default()
        }
    }

    #[test]
    fn redirect_keeps_the_url_parts_that_it_does_not_replace() {
        let to =
            |url: &str, action: RedirectAction| match evaluate(&route("/a", Action::Redirect(action)), &request(url)) {
                ActionOutcome::Redirect(status, location) => format!("{status} {location}"),
                other => format!("{other:?}"),
            };
        let https = || Some(SchemeRewriteSpecifier::SchemeRedirect("https".to_owned()));
        let secure = RedirectAction {
            scheme_rewrite_specifier: https(),
            ..RedirectAction::default()
        };
        assert_eq!(to("http://h/a?b", secure.clone()), "301 https://h/a?b");
        assert_eq!(to("http://h:8080/a", secure.clone()), "301 https://h:8080/a");
        assert_eq!(
            to(
                "http://h:8080/a",
                RedirectAction {
                    port_redirect: 8443,
                    ..secure
                }
            ),
            "301 https://h:8443/a"
        );
        let moved = RedirectAction {
            path_rewrite_specifier: Some(PathRewriteSpecifier::PrefixRewrite("/new".to_owned())),
            host_redirect: "other".to_owned(),
            response_code: RedirectResponseCode::Found.into(),
            ..RedirectAction::default()
        };
        assert_eq!(to("http://h/a/b?c", moved), "302 http://other/new/b?c");
    }

    #[test]
    fn forwarded_request_gets_the_prefix_and_host_rewrite() {
        let action = RouteAction {
            cluster_specifier: Some(ClusterSpecifier::Cluster("c".to_owned())),
            prefix_rewrite: "/b".to_owned(),
            host_rewrite_specifier: Some(HostRewriteSpecifier::HostRewriteLiteral("in".to_owned())),
            ..RouteAction::default()
        };
        let ActionOutcome::Forward(forward) = evaluate(&route("/a", Action::Route(action)), &request("h/a/x?y")) else {
            panic!()
        };
        assert_eq!(
            (forward.path.as_str(), forward.host.as_deref(), forward.not_found),
            ("/b/x?y", Some("in"), 503)
        );
    }
}
