//! Redirects of a `responseOverride` that Envoy can't follow, or that hide a challenge. Envoy follows them itself, with the
//! routes of the request's connection, as a GET request with the headers that its filters left.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use gateway_api::backend_traffic_policy::response_override::ResponseOverrideSource;
use gateway_api::raw_object::RawKind::BackendTrafficPolicy;
use gateway_findings::catalogue::{UNREACHABLE_SETTING, USELESS_REDIRECT};
use gateway_findings::problem::Problem;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::redirect::Redirect;
use gateway_ir::security::api_key_auth::{ApiKeyAuth, ExtractFrom};
use gateway_ir::security::oidc::Oidc;
use gateway_ir::traffic::response_override::{ResponseOverride, ResponseOverrideRule};

use super::paths::{all_routes, has_conditions, matches_path, matching_domains};
use crate::facts::ExplainContext;
use crate::indexes::host_routes::RankedRoute;
use crate::indexes::values::RedirectObstacle;
use crate::traffic::rule::ServedRule;

/// A problem for each redirect in the rule's `responseOverride` that Envoy can't follow, or that hides a challenge.
pub(super) fn problems(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Problem> {
    let Some(overrides) = rule
        .ir
        .traffic
        .as_ref()
        .and_then(|traffic| traffic.response_override.as_ref())
    else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    for (index, entry) in overrides.rules.iter().enumerate() {
        if let Some(redirect) = &entry.redirect {
            problems.extend(problem(rule, ir_key, index, redirect));
        }
    }
    problems.extend(hidden_challenge(rule, overrides));
    problems
}

/// The problem for a redirect that replaces the 401 of basic auth. A fetched page can only have the status 301 or 302.
fn hidden_challenge(rule: &ServedRule<'_>, overrides: &ResponseOverride) -> Option<Problem> {
    rule.ir.security.as_ref()?.basic_auth.as_ref()?;
    let index = overrides.rules.iter().position(replaces_challenge)?;
    overrides.rules.get(index)?.redirect.as_ref()?;

    let setting = rule.setting(
        BackendTrafficPolicy,
        &format!("spec.responseOverride[{index}].redirect"),
    )?;
    let cause =
        "the redirect replaces the 401 of `basicAuth` with its own status, so browsers never ask for the password";
    Some(
        UNREACHABLE_SETTING
            .problem(setting.object, cause)
            .at(setting.path)
            .fix("remove 401 from `match`, or put an entry for 401 with a `response` before this one"),
    )
}

/// Whether `entry` matches every 401 that Envoy generates.
fn replaces_challenge(entry: &ResponseOverrideRule) -> bool {
    let conditions = &entry.r#match;
    conditions.includes_status(401)
        && conditions.request_headers.is_empty()
        && conditions.response_headers.is_empty()
        && !matches!(entry.source, Some(ResponseOverrideSource::Backend))
}

impl RedirectObstacle {
    /// The end of the problem's cause.
    fn describe(self, target: &str) -> String {
        match self {
            Self::NoRoute => format!("no route there matches {target}: clients get the original response"),
            Self::NoRouteForGet => format!("sends a GET request, but the routes for {target} match only other methods"),
            Self::ApiKeyRemoved => {
                format!("`apiKeyAuth.sanitize` has removed the API key that {target} requires: authentication fails")
            }
            Self::SessionRemoved => {
                format!("the OIDC filter has removed the session cookies that {target} requires: authentication fails")
            }
        }
    }

    fn fix(self, target: &str) -> String {
        match self {
            Self::NoRoute => format!("attach a Route for {target} to that listener"),
            Self::NoRouteForGet => format!("add a match for {target} with `method: GET`"),
            Self::ApiKeyRemoved => format!("serve {target} from a rule without `apiKeyAuth`, or turn off `sanitize`"),
            Self::SessionRemoved => format!("serve {target} from a rule without `oidc`"),
        }
    }
}

/// The problem for the `redirect` of the override at `index`.
fn problem(rule: &ServedRule<'_>, ir_key: &str, index: usize, redirect: &Redirect) -> Option<Problem> {
    let Redirect {
        scheme: _,
        hostname,
        path,
        port: _,
        status_code: _,
    } = redirect;
    let hostname = hostname.as_deref();
    let path_and_query = path.as_ref().and_then(|path| path.full_replace.as_deref());
    let path = path_and_query.and_then(|path| path.split('?').next());
    let has_query = path != path_and_query;

    let targets = routes_of_target(rule, ir_key, hostname.unwrap_or(&rule.ir.hostname), path)?;
    let obstacle = match &*targets {
        Ok(routes) => missing_credentials(rule.ir, routes, has_query)?,
        Err(obstacle) => *obstacle,
    };
    let field = format!("spec.responseOverride[{index}].redirect");
    let setting = rule.setting(BackendTrafficPolicy, &field)?;

    // The request's own hostname isn't shown: it may belong to another namespace than the policy.
    let mut target = format!("{}{}", hostname.unwrap_or_default(), path.unwrap_or_default());
    if target.is_empty() {
        target.push_str("the target");
    }
    let cause = format!(
        "Envoy follows the redirect itself, inside listener {}, and {}",
        rule.listener.listener,
        obstacle.describe(&target)
    );
    let problem = USELESS_REDIRECT.problem(setting.object, cause).at(setting.path);
    Some(problem.fix(obstacle.fix(&target)).fix(
        "to redirect the client instead, replace `redirect` with a `response` that has `statusCode: 302` and sets the \
         header Location",
    ))
}

/// The routes that may get a redirected request, in order of precedence, or why there is none.
type Targets = Result<Vec<Arc<HttpRoute>>, RedirectObstacle>;

/// The `routes` that a GET request may reach. They may match `path`, which is the redirect's path if it sets one.
fn reachable(mut routes: Vec<Arc<HttpRoute>>, path: Option<&str>) -> Targets {
    if routes.is_empty() {
        return Err(RedirectObstacle::NoRoute);
    }
    routes.retain(|route| takes_get(route));
    if routes.is_empty() {
        return Err(RedirectObstacle::NoRouteForGet);
    }
    // The request never gets past the first route that certainly matches it.
    if let Some(path) = path
        && let Some(last) = routes
            .iter()
            .position(|route| matches_path(route, path).is_some() && !has_conditions(route))
    {
        routes.truncate(last + 1);
    }
    Ok(routes)
}

/// What a request that passed `origin` lacks for all of `routes`.
fn missing_credentials(origin: &HttpRoute, routes: &[Arc<HttpRoute>], has_query: bool) -> Option<RedirectObstacle> {
    // The redirect's own query may supply an API key.
    if !has_query && routes.iter().all(|target| needs_removed_key(origin, target)) {
        return Some(RedirectObstacle::ApiKeyRemoved);
    }
    if routes.iter().all(|target| needs_removed_session(origin, target)) {
        return Some(RedirectObstacle::SessionRemoved);
    }
    None
}

fn takes_get(route: &HttpRoute) -> bool {
    let method_matches = route.header_matches.iter().filter(|header| header.name == ":method");
    method_matches
        .filter_map(|header| header.exact.as_deref())
        .all(|method| method == "GET")
}

/// Whether both routes have one OIDC login. Its filter removes the session's signature from a request that it accepts.
fn needs_removed_session(origin: &HttpRoute, target: &HttpRoute) -> bool {
    let (Some(origin), Some(target)) = (oidc(origin), oidc(target)) else {
        return false;
    };
    origin.name == target.name && !target.pass_through_auth_header
}

fn oidc(route: &HttpRoute) -> Option<&Oidc> {
    route.security.as_ref()?.oidc.as_deref()
}

/// Whether `target` requires an API key, and `origin` removes it from every place where `target` looks for it.
fn needs_removed_key(origin: &HttpRoute, target: &HttpRoute) -> bool {
    let (Some(origin), Some(target)) = (api_key_auth(origin), api_key_auth(target)) else {
        return false;
    };
    origin.sanitize == Some(true)
        && reads_all_names_of(origin, target, |source| &source.headers)
        && reads_all_names_of(origin, target, |source| &source.params)
        && reads_all_names_of(origin, target, |source| &source.cookies)
}

fn api_key_auth(route: &HttpRoute) -> Option<&ApiKeyAuth> {
    route.security.as_ref()?.api_key_auth.as_deref()
}

/// Whether `origin` reads a key from every header, parameter or cookie that `target` reads. `names` selects which.
fn reads_all_names_of(origin: &ApiKeyAuth, target: &ApiKeyAuth, names: fn(&ExtractFrom) -> &Vec<String>) -> bool {
    let is_read_by_origin = |name: &String| origin.extract_from.iter().any(|source| names(source).contains(name));
    target.extract_from.iter().flat_map(names).all(is_read_by_origin)
}

/// The routes that may get a request for `host` and `path`, which Envoy redirects at the listener of `rule`.
fn routes_of_target(rule: &ServedRule<'_>, ir_key: &str, host: &str, path: Option<&str>) -> Option<Rc<Targets>> {
    let context = rule.context;
    let entered = context.http_listener(ir_key, &rule.listener.ir_name)?;
    // Envoy only searches the most specific virtual host.
    for domain in matching_domains(host) {
        let listeners = listeners_with_host(context, ir_key, entered, &domain);
        let Some(first) = listeners.first() else { continue };
        let target = (first.core.name.clone(), domain.clone(), path.map(str::to_owned));
        return Some(context.indexes.redirect_targets.get(&target, || {
            let routes = listeners
                .iter()
                .flat_map(|listener| routes_for(context, listener, &domain, path));
            reachable(routes.collect(), path)
        }));
    }
    Some(Rc::new(Err(RedirectObstacle::NoRoute)))
}

/// The listeners that have routes for `domain`, of those whose routes Envoy searches at the listener `entered`.
fn listeners_with_host<'c>(
    context: &ExplainContext<'c>,
    ir_key: &str,
    entered: &'c HttpListener,
    domain: &str,
) -> Vec<&'c HttpListener> {
    if entered.tls.is_some() {
        let has_routes = all_routes(context, entered).contains_key(domain);
        return if has_routes { vec![entered] } else { Vec::new() };
    }

    // The plain HTTP listeners of a port share their routes.
    let Some(xds) = context.outcome.translation.xds.get(ir_key) else {
        return Vec::new();
    };
    let by_host = context.indexes.listeners_by_port_and_host.get(ir_key, || {
        let mut by_host: BTreeMap<(u32, Arc<str>), BTreeSet<usize>> = BTreeMap::new();
        for (position, listener) in xds
            .http
            .iter()
            .enumerate()
            .filter(|(_, listener)| listener.tls.is_none())
        {
            for route in listener.routes.iter() {
                let host = (listener.core.port, Arc::clone(&route.hostname));
                by_host.entry(host).or_default().insert(position);
            }
        }
        by_host
    });
    let positions = by_host
        .get(&(entered.core.port, Arc::from(domain)))
        .into_iter()
        .flatten();
    positions.filter_map(|position| xds.http.get(*position)).collect()
}

/// The routes of `listener` for `domain` that may match `path`, in order of precedence.
fn routes_for(
    context: &ExplainContext<'_>,
    listener: &HttpListener,
    domain: &str,
    path: Option<&str>,
) -> Vec<Arc<HttpRoute>> {
    let by_host = all_routes(context, listener);
    let Some(of_host) = by_host.get(domain) else {
        return Vec::new();
    };
    let groups = match path {
        Some(path) => [of_host.groups_for("", path), vec![of_host.patterns("")]].concat(),
        None => vec![of_host.all()],
    };
    let mut routes: Vec<&RankedRoute> = groups.into_iter().flatten().collect();
    routes.sort_by_key(|ranked| ranked.rank);
    routes.into_iter().map(|ranked| Arc::clone(&ranked.route)).collect()
}
