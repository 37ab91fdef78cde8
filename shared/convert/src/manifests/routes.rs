//! Groups the rules of all servers into routes, and attaches their policies.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use serde_json::{Map, Value, json};

use super::backends;
use super::gateway::Gateway;
use super::objects::{Kind, Objects, suffixed, without_empty};
use super::ranking::PathMatch;
use super::route_policies::RoutePolicies;
use super::rules::{self, Purpose, Rule, RuleWriter, Schemes};
use crate::controller::Controller;
use crate::nginx::servers::{Servers, is_below_wildcard};
use crate::summary::Summary;

// The limits of the HTTPRoute CRD: a route has at most 128 matches.
const MAX_HOSTNAMES: usize = 16;
const MAX_RULES: usize = 16;
const MAX_MATCHES: usize = 8;

const MAX_POLICY_TARGETS: usize = 16;

/// The rules of one Ingress that have the same listeners and policies.
#[derive(Debug, PartialEq)]
struct RouteBody {
    schemes: Schemes,
    policies: RoutePolicies,
    purposes: Vec<Purpose>,
    /// The matches and the action of each rule.
    rules: Vec<(Vec<Value>, Value)>,
}

pub(super) fn write(
    gateway: &Gateway,
    servers: &Servers<'_>,
    controller: &Controller,
    objects: &mut Objects,
    summary: &mut Summary,
) {
    let mut routes: BTreeMap<&ObjectKey, Vec<(RouteBody, Vec<&str>)>> = BTreeMap::new();
    let mut has_shared_redirect = false;
    for (host, server) in servers {
        let mut rules = RuleWriter {
            controller,
            objects,
            summary,
        }
        .rules(server);
        if let Some((source, endpoint)) = server.passthrough().filter(|_| gateway.listeners.contains_key(host)) {
            let key = &source.ingress.key;
            let backend = backends::reference(Kind::TlsRoute, key, endpoint, None, objects, summary);
            let parents = [gateway.tls_parent(host, &key.namespace)];
            objects.add(
                Kind::TlsRoute,
                key,
                Some(key),
                json!({"parentRefs": parents, "hostnames": [host], "rules": [{"backendRefs": [backend]}]}),
            );
            rules.retain(|rule| rule.schemes != Schemes::Https);
            rules.iter_mut().for_each(|rule| rule.schemes = Schemes::Http);
        }
        // The routes of a wildcard, or those without a host, would take the requests of a host that has none.
        let may_share = !servers.contains_key("") && !is_below_wildcard(host, servers);
        has_shared_redirect |= simplify_redirects(&mut rules, may_share);
        for (source, body) in bodies(rules) {
            let of_source = routes.entry(source).or_default();
            let fits = |(other, hosts): &&mut (RouteBody, Vec<&str>)| {
                *other == body
                    && hosts.len() < MAX_HOSTNAMES
                    && !hosts
                        .iter()
                        .chain([&host.as_str()])
                        .any(|it| needs_own_route(it, servers))
            };
            match of_source.iter_mut().find(fits) {
                Some((_, hosts)) => hosts.push(host),
                None => of_source.push((body, vec![host])),
            }
        }
    }
    if has_shared_redirect {
        let spec = json!({"parentRefs": [gateway.http_parent(&gateway.key.namespace)], "rules": [rules::redirect_to_tls(controller)]});
        let name = objects.add(Kind::HttpRoute, &suffixed(&gateway.key, "to-https"), None, spec);
        let comment = "Redirects the hosts that have no other route on port 80".to_owned();
        objects.edit(Kind::HttpRoute, &gateway.key.namespace, &name, |it| {
            it.comments.push(comment)
        });
    }
    for (source, mut routes) in routes {
        // The route with the backends gets the name of the Ingress.
        routes.sort_by_key(|(body, _)| (!body.purposes.contains(&Purpose::Forward), body.schemes));
        write_routes(gateway, source, routes, objects, summary);
    }
}

/// Whether `host` must not share a route. While its listener is invalid, another listener of that route would serve it,
/// and not ask for a client certificate.
fn needs_own_route(host: &str, servers: &Servers<'_>) -> bool {
    host.is_empty()
        || servers
            .get(host)
            .is_some_and(|server| server.client_certificates().is_some())
}

/// Replaces the redirects of a host that does nothing else on port 80 by one, or by none if it `may_share` the
/// Gateway's. Returns whether it shares that.
fn simplify_redirects(rules: &mut Vec<Rule<'_>>, may_share: bool) -> bool {
    let is_redirect = |rule: &Rule<'_>| rule.purpose == Purpose::RedirectToTls && rule.matched.get("headers").is_none();
    let root = rules::matched(&PathMatch::root(), None);
    let only_redirects = rules
        .iter()
        .all(|rule| is_redirect(rule) || rule.schemes == Schemes::Https);
    if !only_redirects || !rules.iter().any(|rule| is_redirect(rule) && rule.matched == root) {
        return false;
    }
    rules.retain(|rule| !is_redirect(rule) || (!may_share && rule.matched == root));
    may_share
}

fn bodies<'a>(rules: Vec<Rule<'a>>) -> Vec<(&'a ObjectKey, RouteBody)> {
    let mut bodies: Vec<(&ObjectKey, RouteBody)> = Vec::new();
    for Rule {
        source,
        purpose,
        schemes,
        policies,
        matched,
        action,
    } in rules
    {
        let key = &source.ingress.key;
        let fits = |(other, body): &&mut (&ObjectKey, RouteBody)| {
            *other == key && body.schemes == schemes && body.policies == policies
        };
        // Among equal matches the earlier rule wins, so only the last rule is extended.
        match bodies.iter_mut().rev().find(fits).map(|(_, body)| body) {
            Some(body)
                if body
                    .rules
                    .last()
                    .is_some_and(|(matches, last)| *last == action && matches.len() < MAX_MATCHES) =>
            {
                if let Some((matches, _)) = body.rules.last_mut() {
                    matches.push(matched);
                }
            }
            Some(body) if body.rules.len() < MAX_RULES => {
                body.purposes.push(purpose);
                body.rules.push((vec![matched], action));
            }
            _ => bodies.push((
                key,
                RouteBody {
                    schemes,
                    policies,
                    purposes: vec![purpose],
                    rules: vec![(vec![matched], action)],
                },
            )),
        }
    }
    bodies
}

fn write_routes(
    gateway: &Gateway,
    source: &ObjectKey,
    routes: Vec<(RouteBody, Vec<&str>)>,
    objects: &mut Objects,
    summary: &mut Summary,
) {
    let namespace = &*source.namespace;
    let mut policies: Vec<(Kind, Map<String, Value>, Vec<Value>)> = Vec::new();
    let forwards = routes.iter().any(|(body, _)| body.purposes.contains(&Purpose::Forward));
    for (
        RouteBody {
            schemes,
            policies: RoutePolicies { security, traffic },
            purposes,
            rules,
        },
        hosts,
    ) in routes
    {
        let mut parents = Vec::from_iter((schemes != Schemes::Https).then(|| gateway.http_parent(namespace)));
        for parent in hosts
            .iter()
            .filter(|_| schemes != Schemes::Http)
            .filter_map(|host| gateway.tls_parent(host, namespace))
        {
            if !parents.contains(&parent) {
                parents.push(parent);
            }
        }
        if parents.is_empty() {
            continue;
        }
        let rule = |(matches, action): (Vec<Value>, Value)| {
            let action = action.as_object().cloned().unwrap_or_default();
            Value::Object(
                [("matches".to_owned(), matches.into())]
                    .into_iter()
                    .chain(action)
                    .collect(),
            )
        };
        let hostnames: Vec<_> = hosts.into_iter().filter(|host| !host.is_empty()).collect();
        let spec = json!({"parentRefs": parents, "hostnames": hostnames, "rules": rules.into_iter().map(rule).collect::<Vec<_>>()});
        let wanted = match purposes.as_slice() {
            all if all.iter().all(|it| *it == Purpose::RedirectToTls) => suffixed(source, "to-https"),
            all if forwards && !all.contains(&Purpose::Forward) => suffixed(source, "responses"),
            _ => source.clone(),
        };
        let name = objects.add(Kind::HttpRoute, &wanted, Some(source), without_empty(spec));
        if purposes.contains(&Purpose::Closed) {
            let causes = summary.of(source).0.iter().filter(|note| note.returns_500);
            let lines = causes.flat_map(|note| {
                note.details
                    .iter()
                    .map(|detail| format!("Returns 500: {}: {detail}", note.subject))
            });
            objects.edit(Kind::HttpRoute, namespace, &name, |it| it.comments.extend(lines));
        }
        for (kind, fields) in [(Kind::SecurityPolicy, security), (Kind::BackendTrafficPolicy, traffic)] {
            let target = Kind::HttpRoute.reference(&name);
            match policies
                .iter_mut()
                .find(|(other, same, targets)| *other == kind && *same == fields && targets.len() < MAX_POLICY_TARGETS)
            {
                _ if fields.is_empty() => {}
                Some((_, _, targets)) => targets.push(target),
                None => policies.push((kind, fields, vec![target])),
            }
        }
    }
    for (kind, fields, targets) in policies {
        let mut spec = Map::from_iter([("targetRefs".to_owned(), targets.into())]);
        // Otherwise it would replace the Gateway's defaults.
        spec.extend((kind == Kind::BackendTrafficPolicy).then(|| ("mergeType".to_owned(), "StrategicMerge".into())));
        spec.extend(fields);
        objects.add(kind, source, Some(source), spec.into());
    }
}
