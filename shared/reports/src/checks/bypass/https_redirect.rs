//! Routes that attach to all listeners of a Gateway, and so take plain HTTP requests away from its HTTPS redirect.

use std::sync::Arc;

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_findings::catalogue::HTTPS_REDIRECT_BYPASSED;
use gateway_findings::fix::proposal::ProposedFix;
use gateway_findings::problem::Problem;
use gateway_findings::words::list;
use gateway_ir::route::http::HttpRoute;
use gateway_translate::decision::{ListenerDecision, ParentDecision, RouteFragment};
use gateway_translate::fleets::fleet::GatewayContext;

use crate::checks::paths::{forwards, has_conditions, literal_path, matching_domains};
use crate::facts::ExplainContext;
use crate::facts::provenance::source_object;
use crate::indexes::host_routes::{first_of, routes_by_host};
use crate::traffic::rule::ServedRule;

/// Where a CA fetches the answer to an HTTP-01 challenge, over plain HTTP.
const ACME_PREFIX: &str = "/.well-known/acme-challenge";

/// The problem for `parent` of `route`. A parentRef that selects the HTTP listener is a deliberate exemption.
pub(crate) fn problem(
    context: &ExplainContext<'_>,
    route: &RouteFragment,
    parent: &ParentDecision,
    gateway: &GatewayContext,
) -> Option<Problem> {
    if parent.parent.section_name.is_some() || parent.parent.port.is_some() {
        return None;
    }
    // In a trace, `parent` has only the listener of the request.
    let whole_parent = route.parents.get(parent.index)?;
    for rule in ServedRule::at_parent(context, route, parent) {
        if is_https(context, gateway, rule.listener) || !forwards(rule.ir) || is_acme_challenge(rule.ir) {
            continue;
        }
        if let Some(redirect) = bypassed_redirect(&rule, &gateway.ir_key)
            && has_https_for(context, gateway, whole_parent, &rule.ir.hostname)
        {
            return Some(bypass_problem(&rule, &redirect, whole_parent, gateway));
        }
    }
    None
}

fn is_https(context: &ExplainContext<'_>, gateway: &GatewayContext, decision: &ListenerDecision) -> bool {
    let listener = context.listener(gateway, &decision.ir_name);
    listener.is_some_and(|listener| listener.listener.protocol == ProtocolType::Https)
}

pub(crate) fn is_acme_challenge(route: &HttpRoute) -> bool {
    literal_path(route).is_some_and(|path| path.starts_with(ACME_PREFIX))
}

/// Whether `parent` attaches the Route to an HTTPS listener for `hostname`, or for a part of that wildcard.
fn has_https_for(
    context: &ExplainContext<'_>,
    gateway: &GatewayContext,
    parent: &ParentDecision,
    hostname: &str,
) -> bool {
    let is_within = |name: &String| matching_domains(name).iter().any(|domain| domain == hostname);
    let overlaps = |name: &String| is_within(name) || matching_domains(hostname).contains(name);
    parent
        .attachments()
        .any(|(listener, hostnames, _)| is_https(context, gateway, listener) && hostnames.iter().any(overlaps))
}

/// The HTTPS redirect that matches the requests of `rule` too, unless it takes precedence.
fn bypassed_redirect(rule: &ServedRule<'_>, ir_key: &str) -> Option<Arc<HttpRoute>> {
    let indexes = &rule.context.indexes;
    let ir_name: &str = &rule.listener.ir_name;
    let listener = rule.context.http_listener(ir_key, ir_name)?;
    let redirects = indexes.https_redirects.get(ir_name, || {
        routes_by_host(listener, |route| redirects_to_https(route).then(String::new))
    });
    if redirects.is_empty() {
        return None;
    }
    let path = literal_path(rule.ir).unwrap_or("/");
    let domains = matching_domains(&rule.ir.hostname);
    let mut hosts = domains.iter().filter_map(|domain| redirects.get(domain.as_str()));
    let redirect = hosts.find_map(|routes| first_of(&routes.groups_for("", path)))?;

    let own_rank = rule.context.route_rank(listener, rule.ir)?;
    // The routes of a wider hostname come after all of the rule's.
    let is_after_rule = redirect.route.hostname != rule.ir.hostname || own_rank < redirect.rank;
    is_after_rule.then(|| Arc::clone(&redirect.route))
}

/// Whether `route` redirects all requests below a prefix to HTTPS, with the same host and path.
fn redirects_to_https(route: &HttpRoute) -> bool {
    let Some(redirect) = &route.redirect else {
        return false;
    };
    let keeps_host = redirect.hostname.as_deref().is_none_or(|host| *host == *route.hostname);
    let is_prefix = route.path_match.as_ref().is_none_or(|path| path.prefix.is_some());
    redirect.scheme.as_deref() == Some("https")
        && keeps_host
        && redirect.path.is_none()
        && is_prefix
        && !has_conditions(route)
}

fn bypass_problem(
    rule: &ServedRule<'_>,
    redirect: &HttpRoute,
    parent: &ParentDecision,
    gateway: &GatewayContext,
) -> Problem {
    let owner = match source_object(rule.context, &redirect.name) {
        Some((object, _)) if rule.context.may_name_object(&object) => object.to_string(),
        _ => "another Route".to_owned(),
    };
    let subject = rule.subject();
    let cause = format!(
        "{subject} bypasses the HTTPS redirect of {owner}: without `sectionName`, it also serves plain HTTP on listener {}",
        rule.listener.listener
    );
    let path = format!("spec.parentRefs[{}]", parent.index);
    let secure: Vec<_> = parent
        .attachments()
        .filter(|(listener, ..)| is_https(rule.context, gateway, listener))
        .collect();
    let fix = if let [(only, ..)] = secure.as_slice() {
        // It gives requests to another Route, and clients may not follow the redirect.
        ProposedFix::set(&subject, &format!("{path}.sectionName"), only.listener.as_str()).by_hand()
    } else {
        let names = list(
            secure
                .iter()
                .map(|(listener, ..)| format!("`sectionName: {}`", listener.listener)),
            "and",
        );
        format!("replace `{path}` with one parentRef for each HTTPS listener: {names}").into()
    };
    HTTPS_REDIRECT_BYPASSED
        .problem(subject, cause)
        .at(path)
        .fix(fix)
        .fix("to serve plain HTTP on purpose, name each listener in a parentRef of its own")
}
