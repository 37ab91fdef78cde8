//! Redirects of a `responseOverride` that Envoy can't follow. It follows them itself, with the routes of the request's
//! connection, and keeps the original response if none matches.

use gateway_api::raw_object::RawKind::BackendTrafficPolicy;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::redirect::Redirect;

use super::paths::{PathLookup, route_for_path, routes_of_host};
use crate::reports::findings::USELESS_REDIRECT;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

pub(super) fn findings(rule: &ServedRule<'_>, ir_key: &str) -> Vec<Finding> {
    let overrides = rule.ir.traffic.iter().flat_map(|it| &it.response_override).flat_map(|it| &it.rules);
    overrides.enumerate().filter_map(|(index, it)| finding(rule, ir_key, index, it.redirect.as_ref()?)).collect()
}

fn finding(rule: &ServedRule<'_>, ir_key: &str, index: usize, redirect: &Redirect) -> Option<Finding> {
    let Redirect { scheme: _, hostname, path, port: _, status_code: _ } = redirect;
    let path = path.as_ref().and_then(|it| it.full_replace.as_deref()?.split('?').next());
    if is_routed(rule, ir_key, hostname.as_deref().unwrap_or(&rule.ir.hostname), path)? {
        return None;
    }
    // The request's own hostname may belong to another namespace than the policy.
    let target = format!("{}{}", hostname.as_deref().unwrap_or_default(), path.unwrap_or_default());
    let cause = format!(
        "Envoy follows the redirect itself, inside listener {}, and no route there matches {target}: clients get the \
         original response",
        rule.listener.listener
    );
    let setting = rule.setting(BackendTrafficPolicy, &format!("spec.responseOverride[{index}].redirect"))?;
    let finding = USELESS_REDIRECT.found(setting.object, cause).at(setting.path);
    Some(finding.fix(format!("attach a Route for {target} to that listener")).fix(
        "to redirect the client instead, replace `redirect` with a `response` that has `statusCode: 302` and sets the \
         header Location",
    ))
}

/// Whether a route may match `host` and `path`; without a `path`, any path.
fn is_routed(rule: &ServedRule<'_>, ir_key: &str, host: &str, path: Option<&str>) -> Option<bool> {
    let all = &rule.context.outcome.translation.xds.get(ir_key)?.http;
    let own = all.iter().find(|it| *it.core.name == *rule.listener.ir_name)?;
    // The plain HTTP listeners of a port share their routes.
    let shares_routes = |it: &&HttpListener| {
        it.core.name == own.core.name || (own.tls.is_none() && it.tls.is_none() && it.core.port == own.core.port)
    };
    // Envoy only searches the most specific virtual host.
    let wildcards = host.match_indices('.').filter_map(|(dot, _)| Some(format!("*{}", host.get(dot..)?)));
    for domain in [host.to_owned()].into_iter().chain(wildcards).chain(["*".to_owned()]) {
        let names = all.iter().filter(shares_routes).map(|it| it.core.name.as_str());
        let mut serving =
            names.filter(|name| !routes_of_host(rule.context, ir_key, name, &domain).is_empty()).peekable();
        if serving.peek().is_some() {
            let matches =
                |name, path| !matches!(route_for_path(rule.context, ir_key, name, &domain, path), PathLookup::None);
            return Some(path.is_none_or(|path| serving.any(|name| matches(name, path))));
        }
    }
    Some(false)
}
