//! Groups the rules of all servers into routes, and attaches their policies.

use std::collections::BTreeMap;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::values::regular_expression::quoted;
use serde_json::{Map, Value, json};

use super::gateway::{Gateway, MAX_HOSTNAMES};
use super::objects::{Kind, Objects, suffixed, without_empty};
use super::ranking::PathMatch;
use super::route_policies::RoutePolicies;
use super::rules::{self, Purpose, Rule, RuleWriter, Schemes};
use super::{backends, shared_routes};
use crate::controller::NginxController;
use crate::input::services::ResolvedPort;
use crate::nginx::servers::Servers;
use crate::summary::Summary;

// The limits of the HTTPRoute CRD: a route has at most 128 matches.
const MAX_RULES: usize = 16;
const MAX_MATCHES: usize = 8;

const MAX_POLICY_TARGETS: usize = 16;

/// The rules of one Ingress that have the same listeners and policies.
#[derive(Debug, PartialEq)]
struct RouteBody {
    schemes: Schemes,
    policies: RoutePolicies,
    purposes: Vec<Purpose>,
    rules: Vec<RouteRule>,
}

/// A rule of an HTTPRoute.
#[derive(Debug, PartialEq)]
struct RouteRule {
    matches: Vec<Value>,
    /// `filters` and `backendRefs`.
    action: Value,
}

/// An HTTPRoute: its rules, and the hosts that have exactly these.
struct Route<'s> {
    body: RouteBody,
    hosts: Vec<&'s str>,
}

/// A policy, with all routes of one Ingress that need these fields.
struct Policy {
    kind: Kind,
    fields: Map<String, Value>,
    targets: Vec<Value>,
}

impl RouteBody {
    fn forwards(&self) -> bool {
        self.purposes.contains(&Purpose::Forward)
    }
}

impl RouteRule {
    fn to_json(&self) -> Value {
        let mut fields = Map::from_iter([("matches".to_owned(), json!(self.matches))]);
        if let Some(action) = self.action.as_object() {
            fields.extend(action.clone());
        }
        fields.into()
    }
}

/// Notes the `rules` that need a listener with TLS, on a Gateway that has none.
fn note_unreachable_rules(rules: &[Rule<'_>], summary: &mut Summary) {
    for rule in rules.iter().filter(|rule| rule.schemes == Schemes::Https) {
        summary.notes_for(&rule.source.ingress.key).not_converted(
            "redirect to HTTPS",
            "the load balancer terminates TLS, so every request is redirected and none reaches the backend; set \
             use-forwarded-headers or use-proxy-protocol, or pass TLS through if you need client certificates",
        );
    }
}

pub(super) fn write(
    gateway: &Gateway,
    servers: &Servers<'_>,
    controller: &NginxController,
    objects: &mut Objects,
    summary: &mut Summary,
) {
    let mut routes_by_ingress: BTreeMap<&ObjectKey, Vec<Route<'_>>> = BTreeMap::new();
    let mut redirected_hosts = Vec::new();
    for (host, server) in servers {
        let mut writer = RuleWriter {
            host,
            covers_other_listener: gateway.covers_other_listener(host),
            controller,
            objects,
            summary,
        };
        let mut rules = writer.rules(server);
        if gateway.is_plain_http {
            note_unreachable_rules(&rules, summary);
        }

        if let Some((source, endpoint)) = server.passthrough()
            && gateway.has_own_listener(host)
        {
            write_tls_route(gateway, host, &source.ingress.key, endpoint, objects, summary);
            keep_only_plain_http(&mut rules);
        }

        let is_plain_name = !host.is_empty() && !host.starts_with('*');
        if simplify_redirects(&mut rules, is_plain_name)
            && let Some(source) = server.sources.first()
        {
            redirected_hosts.push((host.as_str(), &source.ingress.key));
        }
        for rule in rules.iter_mut().filter(|rule| rule.purpose == Purpose::RedirectToTls) {
            let source = &rule.source.ingress.key;
            rule.action = rules::redirect_to_tls(controller, source, Some(source), objects);
        }
        if !server.is_alias {
            limit_to_one_label(host, &mut rules);
        }

        for (source, body) in bodies(rules) {
            add_to_routes(routes_by_ingress.entry(source).or_default(), host, body, servers);
        }
    }

    shared_routes::write(gateway, servers, &redirected_hosts, controller, objects);
    for (source, mut routes) in routes_by_ingress {
        // The route with the backends gets the name of the Ingress.
        routes.sort_by_key(|route| (!route.body.forwards(), route.body.schemes));
        write_routes(gateway, source, routes, objects, summary);
    }
}

/// Adds the TLSRoute that passes the connections of `host` through to `endpoint`.
fn write_tls_route(
    gateway: &Gateway,
    host: &str,
    source: &ObjectKey,
    endpoint: &ResolvedPort,
    objects: &mut Objects,
    summary: &mut Summary,
) {
    let backend = backends::reference(Kind::TlsRoute, source, endpoint, None, objects, summary);
    let parents = gateway.tls_parents(&[host], &source.namespace);
    let spec = json!({"parentRefs": parents, "hostnames": [host], "rules": [{"backendRefs": [backend]}]});
    objects.add(Kind::TlsRoute, source, Some(source), spec);
}

fn keep_only_plain_http(rules: &mut Vec<Rule<'_>>) {
    rules.retain(|rule| rule.schemes != Schemes::Https);
    for rule in rules {
        rule.schemes = Schemes::Http;
    }
}

/// Keeps the `rules` of a wildcard from the names with several labels in its place, which it doesn't cover in nginx.
fn limit_to_one_label(host: &str, rules: &mut [Rule<'_>]) {
    let Some(domain) = host.strip_prefix('*') else { return };
    let condition = rules::regex_header("Host", &format!("(?i)[^.]+{}(:[0-9]+)?", quoted(domain)));
    for rule in rules {
        if let Some(fields) = rule.matched.as_object_mut()
            && let Value::Array(headers) = fields.entry("headers").or_insert_with(|| json!([]))
        {
            headers.push(condition.clone());
        }
    }
}

/// Adds `host` to a route with an equal body, or else starts a new route.
fn add_to_routes<'s>(routes: &mut Vec<Route<'s>>, host: &'s str, body: RouteBody, servers: &Servers<'_>) {
    let can_join = |route: &Route<'_>| {
        route.body == body
            && route.hosts.len() < MAX_HOSTNAMES
            && !needs_own_route(host, servers)
            && !route.hosts.iter().any(|other| needs_own_route(other, servers))
    };
    match routes.iter_mut().find(|route| can_join(route)) {
        Some(route) => route.hosts.push(host),
        None => routes.push(Route {
            body,
            hosts: vec![host],
        }),
    }
}

/// Whether `host` must not share a route. While its listener is invalid, another listener of that route would serve it,
/// and not ask for a client certificate.
fn needs_own_route(host: &str, servers: &Servers<'_>) -> bool {
    host.is_empty()
        || servers
            .get(host)
            .is_some_and(|server| server.required_certificates().is_some())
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

/// Groups the rules of one host into as few routes as their order allows. Each comes with the key of its Ingress.
fn bodies<'a>(rules: Vec<Rule<'a>>) -> Vec<(&'a ObjectKey, RouteBody)> {
    let mut bodies: Vec<(&ObjectKey, RouteBody)> = Vec::new();
    for rule in rules {
        let Rule {
            source,
            purpose,
            schemes,
            policies,
            matched,
            action,
        } = rule;
        let key = &source.ingress.key;
        let latest = bodies
            .iter_mut()
            .rfind(|(owner, body)| *owner == key && body.schemes == schemes && body.policies == policies);

        if let Some((_, body)) = latest {
            // Among equal matches the earlier rule wins, so only the last rule is extended.
            if let Some(last) = body.rules.last_mut()
                && last.action == action
                && last.matches.len() < MAX_MATCHES
            {
                last.matches.push(matched);
                continue;
            }
            if body.rules.len() < MAX_RULES {
                body.purposes.push(purpose);
                body.rules.push(RouteRule {
                    matches: vec![matched],
                    action,
                });
                continue;
            }
        }

        let body = RouteBody {
            schemes,
            policies,
            purposes: vec![purpose],
            rules: vec![RouteRule {
                matches: vec![matched],
                action,
            }],
        };
        bodies.push((key, body));
    }
    bodies
}

/// Adds the HTTPRoutes of the Ingress `source`, and their policies.
fn write_routes(
    gateway: &Gateway,
    source: &ObjectKey,
    routes: Vec<Route<'_>>,
    objects: &mut Objects,
    summary: &mut Summary,
) {
    let ingress_forwards = routes.iter().any(|route| route.body.forwards());
    let mut policies = Vec::new();
    for route in routes {
        let Some(spec) = route_spec(gateway, &route, &source.namespace) else {
            continue;
        };
        let wanted = route_key(source, &route.body, ingress_forwards);
        let name = objects.add(Kind::HttpRoute, &wanted, Some(source), spec);
        if route.body.purposes.contains(&Purpose::Closed) {
            comment_on_closed_route(source, &name, objects, summary);
        }

        let RoutePolicies {
            security,
            extension,
            traffic,
        } = route.body.policies;
        attach_policy(&mut policies, Kind::EnvoyExtensionPolicy, extension, &name);
        attach_policy(&mut policies, Kind::SecurityPolicy, security, &name);
        attach_policy(&mut policies, Kind::BackendTrafficPolicy, traffic, &name);
    }

    for Policy { kind, fields, targets } in policies {
        let mut spec = Map::from_iter([("targetRefs".to_owned(), targets.into())]);
        if kind == Kind::BackendTrafficPolicy {
            // Otherwise it would replace the Gateway's defaults.
            spec.insert("mergeType".to_owned(), "StrategicMerge".into());
        }
        spec.extend(fields);
        objects.add(kind, source, Some(source), spec.into());
    }
}

/// The `spec` of `route` in `namespace`; `None` if no listener serves it.
fn route_spec(gateway: &Gateway, route: &Route<'_>, namespace: &str) -> Option<Value> {
    let mut parents = Vec::new();
    if route.body.schemes != Schemes::Https {
        parents.push(gateway.http_parent(namespace));
    }
    if route.body.schemes != Schemes::Http {
        parents.extend(gateway.tls_parents(&route.hosts, namespace));
    }
    if parents.is_empty() {
        return None;
    }

    let hostnames: Vec<_> = route.hosts.iter().filter(|host| !host.is_empty()).collect();
    let rules: Vec<_> = route.body.rules.iter().map(RouteRule::to_json).collect();
    Some(without_empty(
        json!({"parentRefs": parents, "hostnames": hostnames, "rules": rules}),
    ))
}

/// The name for a route of the Ingress `source`. A route without backends gets a suffix.
fn route_key(source: &ObjectKey, body: &RouteBody, ingress_forwards: bool) -> ObjectKey {
    if body.purposes.iter().all(|purpose| *purpose == Purpose::RedirectToTls) {
        suffixed(source, "to-https")
    } else if ingress_forwards && !body.forwards() {
        suffixed(source, "responses")
    } else {
        source.clone()
    }
}

/// Adds the reasons why the Ingress `source` returns 500 to the comment of its route.
fn comment_on_closed_route(source: &ObjectKey, route: &str, objects: &mut Objects, summary: &mut Summary) {
    for note in summary.notes_for(source).0.iter().filter(|note| note.returns_500) {
        for detail in &note.details {
            let line = format!("Returns 500: {}: {detail}", note.subject);
            objects.add_comment(Kind::HttpRoute, &source.namespace, route, line);
        }
    }
}

/// Makes `route` a target of the policy with these `fields`, or else of a new one.
fn attach_policy(policies: &mut Vec<Policy>, kind: Kind, fields: Map<String, Value>, route: &str) {
    if fields.is_empty() {
        return;
    }
    let target = Kind::HttpRoute.reference(route);
    let existing = policies
        .iter_mut()
        .find(|policy| policy.kind == kind && policy.fields == fields && policy.targets.len() < MAX_POLICY_TARGETS);
    match existing {
        Some(policy) => policy.targets.push(target),
        None => policies.push(Policy {
            kind,
            fields,
            targets: vec![target],
        }),
    }
}
