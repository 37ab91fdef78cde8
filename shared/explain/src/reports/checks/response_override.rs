//! Redirects of a `responseOverride` that Envoy can't follow. It follows them itself, with the routes of the request's
//! connection, as a GET request with the headers that its filters left.

use gateway_api::raw_object::RawKind::BackendTrafficPolicy;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::redirect::Redirect;
use gateway_ir::security::api_key_auth::{ApiKeyAuth, ExtractFrom};

use super::paths::{has_conditions, matches_path, routes_of_host};
use crate::reports::findings::USELESS_REDIRECT;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

pub(super) fn findings(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Finding> {
    let overrides = rule
        .ir
        .traffic
        .iter()
        .flat_map(|it| &it.response_override)
        .flat_map(|it| &it.rules);
    overrides
        .enumerate()
        .filter_map(|(index, it)| finding(rule, ir_key, index, it.redirect.as_ref()?))
        .collect()
}

fn finding(rule: &ServedRule<'_>, ir_key: &str, index: usize, redirect: &Redirect) -> Option<Finding> {
    let Redirect {
        scheme: _,
        hostname,
        path,
        port: _,
        status_code: _,
    } = redirect;
    let full_path = path.as_ref().and_then(|it| it.full_replace.as_deref());
    let path = full_path.and_then(|it| it.split('?').next());
    let mut routes = routes_of_target(rule, ir_key, hostname.as_deref().unwrap_or(&rule.ir.hostname))?;
    routes.retain(|route| path.is_none_or(|path| matches_path(route, path) != Some(false)));
    // The request's own hostname may belong to another namespace than the policy.
    let target = format!(
        "{}{}",
        hostname.as_deref().unwrap_or_default(),
        path.unwrap_or_default()
    );
    let target = if target.is_empty() {
        "the target".to_owned()
    } else {
        target
    };
    let is_certain = |it: &HttpRoute| path.is_some_and(|path| matches_path(it, path).is_some()) && !has_conditions(it);
    let for_get: Vec<&HttpRoute> = routes.iter().copied().filter(|it| takes_get(it)).collect();
    let reachable = for_get
        .iter()
        .position(|it| is_certain(it))
        .map_or(for_get.len(), |last| last + 1);
    let (problem, fix) = if routes.is_empty() {
        (
            format!("no route there matches {target}: clients get the original response"),
            format!("attach a Route for {target} to that listener"),
        )
    } else if for_get.is_empty() {
        (
            format!("sends a GET request, but the routes for {target} match only other methods"),
            format!("add a match for {target} with `method: GET`"),
        )
    } else if path == full_path && for_get.iter().take(reachable).all(|it| needs_removed_key(rule.ir, it)) {
        (
            format!("`apiKeyAuth.sanitize` has removed the API key that {target} requires: authentication fails"),
            format!("serve {target} from a rule without `apiKeyAuth`, or turn off `sanitize`"),
        )
    } else if for_get
        .iter()
        .take(reachable)
        .all(|it| needs_removed_session(rule.ir, it))
    {
        (
            format!("the OIDC filter has removed the session cookies that {target} requires: authentication fails"),
            format!("serve {target} from a rule without `oidc`"),
        )
    } else {
        return None;
    };
    let cause = format!(
        "Envoy follows the redirect itself, inside listener {}, and {problem}",
        rule.listener.listener
    );
    let setting = rule.setting(
        BackendTrafficPolicy,
        &format!("spec.responseOverride[{index}].redirect"),
    )?;
    let finding = USELESS_REDIRECT.found(setting.object, cause).at(setting.path);
    Some(finding.fix(fix).fix(
        "to redirect the client instead, replace `redirect` with a `response` that has `statusCode: 302` and sets the \
         header Location",
    ))
}

fn takes_get(route: &HttpRoute) -> bool {
    let methods = route.header_matches.iter().filter(|it| it.name == ":method");
    methods
        .filter_map(|it| it.exact.as_deref())
        .all(|method| method == "GET")
}

/// Whether both routes have one OIDC login. Its filter removes the session's signature from a request that it accepts.
fn needs_removed_session(origin: &HttpRoute, target: &HttpRoute) -> bool {
    let [origin, target] = [origin, target].map(|route| route.security.as_ref()?.oidc.as_deref());
    origin
        .zip(target)
        .is_some_and(|(origin, target)| origin.name == target.name && !target.pass_through_auth_header)
}

/// Whether `target` requires an API key, and `origin` removes it from every place where `target` looks for it.
fn needs_removed_key(origin: &HttpRoute, target: &HttpRoute) -> bool {
    fn auth(route: &HttpRoute) -> Option<&ApiKeyAuth> {
        route.security.as_ref()?.api_key_auth.as_deref()
    }
    let (Some(removed), Some(needed)) = (auth(origin).filter(|it| it.sanitize == Some(true)), auth(target)) else {
        return false;
    };
    let places: [fn(&ExtractFrom) -> &Vec<String>; 3] = [|it| &it.headers, |it| &it.params, |it| &it.cookies];
    places.into_iter().all(|names| {
        let is_removed = |name: &String| removed.extract_from.iter().flat_map(names).any(|it| it == name);
        needed.extract_from.iter().flat_map(names).all(is_removed)
    })
}

/// The routes that Envoy searches for `host`, in order of precedence.
fn routes_of_target<'f>(rule: &ServedRule<'f>, ir_key: &str, host: &str) -> Option<Vec<&'f HttpRoute>> {
    let all = &rule.context.outcome.translation.xds.get(ir_key)?.http;
    let own = all.iter().find(|it| *it.core.name == *rule.listener.ir_name)?;
    // The plain HTTP listeners of a port share their routes.
    let shares_routes = |it: &&HttpListener| {
        it.core.name == own.core.name || (own.tls.is_none() && it.tls.is_none() && it.core.port == own.core.port)
    };
    // Envoy only searches the most specific virtual host.
    let wildcards = host
        .match_indices('.')
        .filter_map(|(dot, _)| Some(format!("*{}", host.get(dot..)?)));
    for domain in [host.to_owned()].into_iter().chain(wildcards).chain(["*".to_owned()]) {
        let names = all.iter().filter(shares_routes).map(|it| it.core.name.as_str());
        let routes: Vec<_> = names
            .flat_map(|name| routes_of_host(rule.context, ir_key, name, &domain))
            .collect();
        if !routes.is_empty() {
            return Some(routes);
        }
    }
    Some(Vec::new())
}
