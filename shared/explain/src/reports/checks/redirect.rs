//! Redirects that lead back to themselves, or to where nothing responds.

use gateway_api::gateway_api::gateway::listener::ProtocolType;
use gateway_ir::route::redirect::Redirect;
use gateway_translate::fleets::fleet::{GatewayContext, ListenerContext};

use super::paths::{PathLookup, has_conditions, route_for_path};
use crate::reports::findings::USELESS_REDIRECT;
use crate::reports::fix::{Fix, candidates};
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

fn scheme_of(listener: &ListenerContext) -> &'static str {
    if listener.listener.protocol == ProtocolType::Http {
        "http"
    } else {
        "https"
    }
}

/// The finding for the redirect of `rule`, if it stays on the same host and can't work.
pub(super) fn finding(rule: &ServedRule<'_>, gateway: &GatewayContext) -> Option<Finding> {
    let Redirect {
        scheme,
        hostname,
        path,
        port,
        status_code: _,
    } = rule.ir.redirect.as_deref()?;
    if hostname.as_deref().is_some_and(|it| *it != *rule.ir.hostname) {
        return None;
    }
    let filters = rule.field("filters")?;
    let (index, written) = filters
        .value
        .as_array()?
        .iter()
        .enumerate()
        .find_map(|(index, it)| Some((index, it.get("requestRedirect")?)))?;
    let field = format!("{}[{index}].requestRedirect", filters.path);
    let found = |cause: String| USELESS_REDIRECT.found(rule.subject(), cause).at(&field);

    let here = gateway.listener(&rule.listener.ir_name)?;
    let default_port = scheme
        .as_deref()
        .map_or(here.listener.port, |it| if it == "https" { 443 } else { 80 });
    let port = port.and_then(|it| i32::try_from(it).ok()).unwrap_or(default_port);
    let scheme = scheme.as_deref().unwrap_or_else(|| scheme_of(here));
    let is_here = port == here.listener.port && scheme == scheme_of(here);
    if !is_here {
        // Another Gateway may serve the host on that port.
        let mut all = rule
            .context
            .outcome
            .resources
            .gateways()
            .iter()
            .flat_map(|it| &it.spec.listeners)
            .chain(gateway.listeners.iter().map(|it| &it.listener));
        let is_plain = scheme == "http";
        // A condition on a header suggests that a load balancer terminates TLS.
        if has_conditions(rule.ir) || all.any(|it| it.port == port && (it.protocol == ProtocolType::Http) == is_plain) {
            return None;
        }
        let is_http = |it: &&ListenerContext| matches!(it.listener.protocol, ProtocolType::Http | ProtocolType::Https);
        let meant = gateway
            .listeners
            .iter()
            .filter(is_http)
            .filter(|it| scheme_of(it) == scheme && it.ir_name != here.ir_name);
        let patch = meant.map(|it| Fix::set(&rule.subject(), &format!("{field}.port"), it.listener.port));
        let finding = found(format!(
            "the redirect leads to {scheme} on port {port}, and no Gateway has such a listener"
        ));
        return Some(finding.fixes(candidates::one_of(patch)).fix(format!(
            "add an {} listener, and set `{field}.port` to its port",
            scheme.to_uppercase()
        )));
    }

    let own = rule
        .ir
        .path_match
        .as_ref()
        .map_or(Some("/"), |it| it.exact.as_deref().or(it.prefix.as_deref()))?;
    let replaced = path
        .as_ref()
        .and_then(|it| it.full_replace.as_deref().or(it.prefix_match_replace.as_deref()));
    let target = replaced.unwrap_or(own).split('?').next()?;
    match route_for_path(rule.context, &gateway.ir_key, &here.ir_name, &rule.ir.hostname, target) {
        PathLookup::Route(route) if route.name == rule.ir.name => {
            let cause = format!(
                "the redirect loops: on listener {}, {target} is redirected by the same rule again",
                here.listener.name
            );
            Some(found(cause).fix(match (replaced, written.get("scheme")) {
                (None, Some(_)) => {
                    "attach the Route to the other listener only, with `sectionName` in its parentRef".to_owned()
                }
                _ => format!("narrow the rule's match (`type: Exact`), or add a rule that serves {target}"),
            }))
        }
        PathLookup::None if path.as_ref().is_some_and(|it| it.full_replace.is_some()) => Some(
            found(format!("the redirect leads to {target}, which no Route matches"))
                .fix(format!("correct the path, or add a rule for {target}")),
        ),
        PathLookup::Route(_) | PathLookup::None | PathLookup::Unknown => None,
    }
}
