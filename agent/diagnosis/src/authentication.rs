//! Finds the routes that required authentication in an earlier translation, and serve requests without it now. No IO.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_ir::protection::{CertificateRequirement, ProtectionKind, ProtectionStrength, protections_in};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::tls::TlsConfig;
use gateway_pipeline::PipelineOutput;
use gateway_resources::Resources;
use gateway_translate::decision::{ListenerDecision, RouteFragment};
use gateway_translate::engine::assembly::RouteId;
use gateway_translate::policies::forward_auth;
use gateway_translate::translate::Translation;
use imbl::OrdMap;
use imbl::ordmap::DiffItem;
use xxhash_rust::xxh3::xxh3_64;

use crate::outranking::OutrankedRoutes;

/// A route that stopped requiring authentication.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnprotectedRoute {
    /// The route.
    pub id: RouteId,
    /// Its UID, in a cluster.
    pub uid: Option<String>,
    /// What it required, on which listener, and what to check.
    pub message: String,
}

/// The message for a route that has lost the authentication `kind` on `listener`.
fn loss_message(kind: ProtectionKind, listener: &str) -> String {
    let (what, check) = match kind {
        ProtectionKind::ExternalAuthFilter => ("an ExternalAuth filter".to_owned(), "restore the filter"),
        ProtectionKind::ForwardAuth => (
            "forward authentication".to_owned(),
            "check that the EnvoyExtensionPolicy exists, targets the route and has the script",
        ),
        ProtectionKind::ClientValidation => (
            "a client certificate".to_owned(),
            "check spec.tls.frontend of the Gateway, and tls.clientValidation of its ClientTrafficPolicy",
        ),
        _ => (
            format!("spec.{} of a SecurityPolicy", kind.field()),
            "check that the SecurityPolicy and its CRD exist, and that the policy still targets the route and \
             requires credentials",
        ),
    };
    format!(
        "The route no longer requires authentication on listener {listener}. It required {what} before. If this is \
         not intended, {check}"
    )
}

/// What happens to a client without credentials.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Access {
    Protected(ProtectionKind),
    Open,
    /// The route fails, or its listener isn't served. That says nothing about its authentication.
    Unavailable,
}

/// One match of a route on one listener, or all connections of a TCP or TLS route on it.
struct Entry<'a> {
    listener: &'a str,
    route: Option<&'a HttpRoute>,
    access: Access,
}

impl Entry<'_> {
    /// Identifies the requests that it matches. The index of a rule would change when another rule is inserted.
    fn id(&self) -> u64 {
        let matches = self.route.map(|route| {
            (
                &route.hostname,
                &route.path_match,
                &route.header_matches,
                &route.query_param_matches,
                &route.cookie_matches,
            )
        });
        xxh3_64(format!("{:?}", (self.listener, matches)).as_bytes())
    }
}

/// What each protected entry of a route requires, by [`Entry::id`].
type Requirements = BTreeMap<u64, ProtectionKind>;

/// A requirement that a route has lost on a listener.
struct Loss<'a> {
    listener: &'a str,
    requirement: ProtectionKind,
}

/// Whether each served listener requires a client certificate, by IR name.
type ClientCertificates = BTreeMap<String, bool>;

/// What differs from the previous translation.
#[derive(Default)]
struct Changes {
    /// The routes that changed, and those of the listeners that did.
    routes: BTreeSet<RouteId>,
    /// The IR names of the listeners whose routes changed.
    listeners: BTreeSet<Arc<str>>,
}

/// Which routes required authentication in the translations so far.
#[derive(Debug, Default)]
pub(crate) struct AuthenticationHistory {
    routes: OrdMap<RouteId, Arc<RouteFragment>>,
    listeners: ClientCertificates,
    /// The routes that are attached to each listener, by its IR name.
    attached: BTreeMap<Arc<str>, BTreeSet<RouteId>>,
    /// The protected entries of each route that has any.
    protected: BTreeMap<RouteId, Requirements>,
    outranked: OutrankedRoutes,
}

impl AuthenticationHistory {
    /// Records a translation, and returns the routes that it leaves unprotected.
    pub(crate) fn update(&mut self, outcome: &PipelineOutput) -> Vec<UnprotectedRoute> {
        let Changes { routes, listeners } = self.record_changes(&outcome.translation);
        let mut messages = self.outranked.update(&listeners, outcome);
        for id in routes {
            if let Some(route) = outcome.translation.routes.get(&id)
                && let Some(message) = self.update_route(&id, route, &outcome.resources)
            {
                messages.insert(id, message);
            }
        }

        let mut unprotected = Vec::new();
        for (id, message) in messages {
            let metadata = outcome.resources.metadata(id.kind.kind(), &id.key);
            let uid = metadata.and_then(|metadata| metadata.uid.as_deref()).map(str::to_owned);
            unprotected.push(UnprotectedRoute { id, uid, message });
        }
        unprotected
    }

    /// Takes in the routes and listeners of `translation`.
    fn record_changes(&mut self, translation: &Translation) -> Changes {
        let before = std::mem::replace(&mut self.routes, translation.routes.clone());
        let mut changed = Changes::default();
        for item in before.diff(&translation.routes) {
            match item {
                DiffItem::Add(id, route) => {
                    self.attach(id, route, &mut changed);
                    changed.routes.insert(id.clone());
                }
                DiffItem::Update {
                    old: (_, old),
                    new: (id, new),
                } => {
                    self.detach(id, old, &mut changed);
                    self.attach(id, new, &mut changed);
                    changed.routes.insert(id.clone());
                }
                DiffItem::Remove(id, route) => {
                    self.detach(id, route, &mut changed);
                    self.protected.remove(id);
                }
            }
        }

        let earlier = std::mem::replace(&mut self.listeners, listeners(translation));
        for (listener, routes) in &self.attached {
            if earlier.get(&**listener) != self.listeners.get(&**listener) {
                changed.routes.extend(routes.iter().cloned());
            }
        }
        changed
    }

    fn attach(&mut self, id: &RouteId, route: &RouteFragment, changed: &mut Changes) {
        for (listener, _, _) in route.parents.iter().flat_map(|parent| parent.attachments()) {
            let routes = self.attached.entry(Arc::clone(&listener.ir_name)).or_default();
            routes.insert(id.clone());
            changed.listeners.insert(Arc::clone(&listener.ir_name));
        }
    }

    fn detach(&mut self, id: &RouteId, route: &RouteFragment, changed: &mut Changes) {
        for (listener, _, _) in route.parents.iter().flat_map(|parent| parent.attachments()) {
            let Some(routes) = self.attached.get_mut(&listener.ir_name) else {
                continue;
            };
            routes.remove(id);
            changed.listeners.insert(Arc::clone(&listener.ir_name));
            if routes.is_empty() {
                self.attached.remove(&listener.ir_name);
            }
        }
    }

    /// Records what `route` requires, and returns a message if it has lost a requirement.
    fn update_route(&mut self, id: &RouteId, route: &RouteFragment, resources: &Resources) -> Option<String> {
        let entries = entries(route, &self.listeners, resources);
        let current = requirements(&entries);
        let mut remembered = self.protected.remove(id).unwrap_or_default();
        let mut loss = take_lost_requirements(&entries, &current, &mut remembered);

        let is_fully_served = !entries.is_empty() && entries.iter().all(|entry| entry.access != Access::Unavailable);
        if is_fully_served {
            // Its matches or listeners may have changed together with its authentication.
            if loss.is_none()
                && current.is_empty()
                && let Some(open) = entries.iter().find(|entry| entry.access == Access::Open)
                && let Some(&requirement) = remembered.values().next()
            {
                loss = Some(Loss {
                    listener: open.listener,
                    requirement,
                });
            }
            remembered = current;
        } else {
            // The route may come back without authentication, so its earlier requirements are kept.
            remembered.extend(current);
        }
        if !remembered.is_empty() {
            self.protected.insert(id.clone(), remembered);
        }

        let Loss { listener, requirement } = loss?;
        Some(loss_message(requirement, listener))
    }
}

fn requirements(entries: &[Entry<'_>]) -> Requirements {
    let mut requirements = Requirements::new();
    for entry in entries {
        if let Access::Protected(requirement) = entry.access {
            requirements.insert(entry.id(), requirement);
        }
    }
    requirements
}

/// Removes from `remembered` the entries that have become open, and returns the first of these losses.
fn take_lost_requirements<'a>(
    entries: &[Entry<'a>],
    current: &Requirements,
    remembered: &mut Requirements,
) -> Option<Loss<'a>> {
    if remembered.is_empty() {
        return None;
    }
    let mut first_loss = None;
    for entry in entries.iter().filter(|entry| entry.access == Access::Open) {
        let id = entry.id();
        if !current.contains_key(&id)
            && let Some(requirement) = remembered.remove(&id)
        {
            first_loss.get_or_insert(Loss {
                listener: entry.listener,
                requirement,
            });
        }
    }
    first_loss
}

fn listeners(translation: &Translation) -> ClientCertificates {
    let requires = |tls: Option<&TlsConfig>| CertificateRequirement::from_tls(tls) == CertificateRequirement::Verified;
    let mut listeners = ClientCertificates::new();
    for fleet in translation.fleets.values() {
        for listener in &fleet.frame.http {
            listeners.insert(listener.core.name.clone(), requires(listener.tls.as_ref()));
        }
        for listener in &fleet.frame.tcp {
            listeners.insert(listener.core.name.clone(), requires(listener.tls.as_ref()));
        }
    }
    listeners
}

/// The entries of `route` on all listeners that it is attached to.
fn entries<'a>(route: &'a RouteFragment, listeners: &ClientCertificates, resources: &Resources) -> Vec<Entry<'a>> {
    let mut entries = Vec::new();
    for (decision, _, routes) in route.parents.iter().flat_map(|parent| parent.attachments()) {
        let listener = &*decision.ir_name;
        let listener_access = match listeners.get(listener) {
            Some(true) => Access::Protected(ProtectionKind::ClientValidation),
            Some(false) => Access::Open,
            None => Access::Unavailable,
        };

        if routes.is_empty() {
            // A TCP or TLS route has no IR routes, and has only the protection of its listener.
            let is_served = !route.kind.is_http() && decision.closed.is_empty();
            entries.push(Entry {
                listener,
                route: None,
                access: if is_served {
                    listener_access
                } else {
                    Access::Unavailable
                },
            });
        }
        for route in routes {
            entries.push(Entry {
                listener,
                route: Some(route),
                access: route_access(route, decision, resources).unwrap_or(listener_access),
            });
        }
    }
    entries
}

/// The access that `route` itself decides; `None` if it leaves that to its listener.
fn route_access(route: &HttpRoute, decision: &ListenerDecision, resources: &Resources) -> Option<Access> {
    if let Some(requirement) = requirement(route) {
        return Some(Access::Protected(requirement));
    }
    let fails = route
        .direct_response
        .as_ref()
        .is_some_and(|response| response.status_code >= Some(500));
    if !fails {
        return None;
    }
    match unenforced_requirement(decision, resources) {
        Some(requirement) => Some(Access::Protected(requirement)),
        None => Some(Access::Unavailable),
    }
}

/// The protection that makes `route` require authentication.
fn requirement(route: &HttpRoute) -> Option<ProtectionKind> {
    let mut kinds = ProtectionKind::ALL.iter().copied();
    kinds.find(|kind| {
        kind.on_route(route)
            .is_some_and(|strength| authenticates_all(*kind, strength))
    })
}

/// Whether `kind` asks each client who it is. Anyone can make a certificate that isn't verified.
fn authenticates_all(kind: ProtectionKind, strength: ProtectionStrength) -> bool {
    let is_unverified = kind == ProtectionKind::ClientValidation && strength != ProtectionStrength::Strict;
    kind.role().authenticates() && strength.is_required() && !is_unverified
}

/// The authentication of a policy that makes rules fail closed on this listener. Deleting it opens them.
fn unenforced_requirement(decision: &ListenerDecision, resources: &Resources) -> Option<ProtectionKind> {
    for rule in decision.closed.iter() {
        let Some(policy) = rule
            .because
            .by
            .policy()
            .and_then(|id| resources.raw_objects().with_id(id))
        else {
            continue;
        };
        if !forward_auth::entries(policy, resources).is_empty() {
            return Some(ProtectionKind::ForwardAuth);
        }
        let mut protections = protections_in(policy.id.kind, &policy.spec);
        if let Some((kind, _)) = protections.find(|(kind, strength)| authenticates_all(*kind, *strength)) {
            return Some(kind);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_pipeline as pipeline;
    use gateway_resources::decode;
    use serde_json::json;

    use super::*;

    const BASE: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: v1
kind: Secret
metadata: {name: keys, namespace: shop}
stringData: {partner: sesame}
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {clusterIP: 10.0.0.1, ports: [{port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{port: 80, protocol: TCP}]
endpoints: [{addresses: [10.1.0.1], conditions: {ready: true}}]";
    const GATEWAY: &str = "\
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop}
spec: {gatewayClassName: eg, listeners: [{name: http, port: 80, protocol: HTTP}]}";
    const API_KEY: &str = "apiKeyAuth: {credentialRefs: [{name: keys}], extractFrom: [{headers: [x-api-key]}]}";
    const JWT: &str = "jwt: {providers: [{name: a, remoteJWKS: {uri: 'https://example.com/keys'}}]}";
    const ON_ROUTE: &str = "kind: HTTPRoute, name: cart";

    /// An HTTPRoute with one rule for each name. A rule matches the path `/NAME`.
    fn route(rules: &[&str]) -> String {
        let rule = |name| {
            format!(
                "{{name: {name}, matches: [{{path: {{value: /{name}}}}}], backendRefs: [{{name: cart, port: 80}}]}}"
            )
        };
        format!(
            "apiVersion: gateway.networking.k8s.io/v1\nkind: HTTPRoute\nmetadata: {{name: cart, namespace: shop}}\n\
             spec: {{parentRefs: [{{name: edge}}], rules: [{}]}}",
            rules.iter().map(rule).collect::<Vec<_>>().join(", ")
        )
    }

    fn policy(target: &str, settings: &str) -> String {
        format!(
            "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: SecurityPolicy\nmetadata: {{name: p, namespace: shop}}\n\
             spec: {{targetRefs: [{{group: gateway.networking.k8s.io, {target}}}], {settings}}}"
        )
    }

    /// Translates each state in turn. Returns the index of each state that causes a report, with the message.
    fn reports(states: &[&[&str]]) -> Vec<(usize, String)> {
        let mut history = AuthenticationHistory::default();
        let mut cache = pipeline::Cache::default();
        let config = Config {
            lua_enabled: true,
            ..Config::default()
        };
        let mut found = Vec::new();
        for (index, documents) in states.iter().enumerate() {
            let objects = decode::manifests("test", &[&[BASE], *documents].concat().join("\n---\n")).objects;
            let resources = objects.into_iter().map(|found| found.object).collect();
            let outcome = pipeline::run(&resources, &config, &mut cache);
            found.extend(history.update(&outcome).into_iter().map(|route| (index, route.message)));
        }
        found
    }

    #[track_caller]
    fn assert_reported_once(states: &[&[&str]], index: usize, text: &str) {
        let found = reports(states);
        assert!(
            matches!(found.as_slice(), [(at, message)] if *at == index && message.contains(text)),
            "{found:?}"
        );
    }

    #[test]
    fn route_is_reported_once_when_its_policy_is_deleted_retargeted_or_weakened() {
        let cart = route(&["a", "b"]);
        let keys = policy(ON_ROUTE, API_KEY);
        let jwt = policy(ON_ROUTE, JWT);
        let open: &[&str] = &[GATEWAY, &cart];
        let text = "on listener shop/edge/http. It required spec.apiKeyAuth of a SecurityPolicy";
        assert_reported_once(&[open, &[GATEWAY, &cart, &keys], open, open], 2, text);
        assert_reported_once(
            &[&[GATEWAY, &cart, &policy("kind: Gateway, name: edge", API_KEY)], open],
            1,
            text,
        );
        for after in [
            policy("kind: HTTPRoute, name: typo", JWT),
            policy("kind: HTTPRoute, name: cart, sectionName: a", JWT),
            policy(ON_ROUTE, "cors: {allowOrigins: ['*']}"),
            jwt.replace("jwt: {", "jwt: {optional: true, "),
        ] {
            assert_reported_once(&[&[GATEWAY, &cart, &jwt], &[GATEWAY, &cart, &after]], 1, "spec.jwt");
        }
        assert_reported_once(&[&[GATEWAY, &cart, &keys], &[GATEWAY, &route(&["c"])]], 1, text);
    }

    #[test]
    fn route_that_fails_closed_or_is_detached_is_reported_when_it_serves_again() {
        let cart = route(&["a"]);
        let keys = policy(ON_ROUTE, API_KEY);
        let broken = keys.replace("{name: keys}", "{name: missing}");
        let protected: &[&str] = &[GATEWAY, &cart, &keys];
        let open: &[&str] = &[GATEWAY, &cart];
        assert_reported_once(&[protected, &[GATEWAY, &cart, &broken], open], 2, "spec.apiKeyAuth");
        assert_reported_once(&[&[GATEWAY, &cart, &broken], open], 1, "spec.apiKeyAuth");
        assert_reported_once(&[protected, &[&cart], open], 2, "spec.apiKeyAuth");
    }

    #[test]
    fn new_listener_makes_only_its_own_routes_be_examined() {
        let cart = route(&["a"]);
        let other_gateway = GATEWAY.replace("name: edge", "name: other");
        let other_route = cart
            .replace("name: edge", "name: other")
            .replacen("name: cart", "name: new", 1);
        let mut history = AuthenticationHistory::default();
        let mut cache = pipeline::Cache::default();
        let mut examined = |documents: &[&str]| -> Vec<String> {
            let objects = decode::manifests("test", &documents.join("\n---\n")).objects;
            let resources = objects.into_iter().map(|found| found.object).collect();
            let outcome = pipeline::run(&resources, &Config::default(), &mut cache);
            let routes = history.record_changes(&outcome.translation).routes;
            routes.iter().map(|id| id.key.to_string()).collect()
        };
        assert_eq!(examined(&[BASE, GATEWAY, &cart]), ["shop/cart"]);
        assert_eq!(
            examined(&[BASE, GATEWAY, &cart, &other_gateway, &other_route]),
            ["shop/new"]
        );
        assert!(examined(&[BASE, GATEWAY, &cart]).is_empty());
        assert_eq!(history.attached.len(), 1);
    }

    #[test]
    fn route_is_not_reported_for_another_method_a_new_rule_or_its_deletion() {
        let cart = route(&["a"]);
        let keys = policy("kind: HTTPRoute, name: cart, sectionName: a", API_KEY);
        let states: [&[&str]; 6] = [
            &[GATEWAY, &cart, &policy(ON_ROUTE, JWT)],
            &[GATEWAY, &cart, &keys],
            &[GATEWAY, &route(&["new", "a"]), &keys],
            &[GATEWAY, &route(&["a", "new"]), &keys],
            &[GATEWAY],
            &[GATEWAY, &cart],
        ];
        assert_eq!(reports(&states), []);
    }

    #[test]
    fn route_is_reported_each_time_a_header_of_its_own_or_another_route_opens_it() {
        let cart = route(&["a"]);
        let keys = policy("kind: HTTPRoute, name: cart, sectionName: a", API_KEY);
        let add_header = |text: &str, path: &str| text.replace(path, "/a}, headers: [{name: x-canary, value: x}]");
        let protected: &[&str] = &[GATEWAY, &cart, &keys];

        let with_copy = add_header(&route(&["a", "copy"]), "/copy}");
        let opened: &[&str] = &[GATEWAY, &with_copy, &keys];
        assert_reported_once(&[protected, opened, opened], 1, "x-canary matches the open rule 1");

        let other = add_header(&cart, "/a}").replacen("name: cart", "name: other", 1);
        let opened: &[&str] = &[GATEWAY, &cart, &keys, &other];
        assert_reported_once(&[protected, opened, opened], 1, "an open rule of another Route");
        assert_eq!(reports(&[protected, opened, protected, opened]).len(), 2);

        let annotation = "annotations: {explain.kubectl-gateway.io/suppress: EGX-2238}, name: cart";
        let acknowledged = cart.replacen("name: cart", annotation, 1);
        assert_eq!(reports(&[&[GATEWAY, &acknowledged, &keys, &other]]), []);
    }

    #[test]
    fn route_is_reported_when_its_external_auth_filter_is_removed() {
        let cart = route(&["a"]);
        let filter = "filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, http: {}, backendRef: {name: cart, port: 80}}}]";
        for checked in [
            cart.replace("backendRefs:", &format!("{filter}, backendRefs:")),
            cart.replace("port: 80}", &format!("port: 80, {filter}}}")),
        ] {
            assert_reported_once(&[&[GATEWAY, &checked], &[GATEWAY, &cart]], 1, "an ExternalAuth filter");
        }
    }

    #[test]
    fn route_is_reported_when_its_forward_authentication_is_removed_or_replaced() {
        let cart = route(&["a"]);
        let with_script = |code: &str| {
            let lua = json!([{"type": "Inline", "inline": code}]);
            policy(ON_ROUTE, &format!("lua: {lua}")).replace("SecurityPolicy", "EnvoyExtensionPolicy")
        };
        let script = include_str!("../../../shared/convert/src/manifests/forward_auth.lua");
        let other: &[&str] = &[GATEWAY, &cart, &with_script("function envoy_on_request(handle) end")];
        let open: &[&str] = &[GATEWAY, &cart];
        for before in [with_script(script), with_script(&format!("{script} syntax error"))] {
            for after in [open, other] {
                assert_reported_once(&[&[GATEWAY, &cart, &before], after], 1, "forward authentication");
            }
        }
        assert_eq!(reports(&[other, open]), []);
    }

    #[test]
    fn http_and_tcp_routes_are_reported_when_their_listener_stops_requiring_client_certificates() {
        let pair = rcgen::generate_simple_self_signed(["example.com".to_owned()]).unwrap();
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/tls",
            "metadata": {"name": "tls", "namespace": "shop"},
            "stringData": {"tls.crt": pair.cert.pem(), "ca.crt": pair.cert.pem(), "tls.key": pair.signing_key.serialize_pem()},
        })
        .to_string();
        let required = "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: ClientTrafficPolicy\n\
                        metadata: {name: p, namespace: shop}\n\
                        spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}], \
                        tls: {clientValidation: {caCertificateRefs: [{kind: Secret, name: tls}]}}}";
        let tcp = "apiVersion: gateway.networking.k8s.io/v1alpha2\nkind: TCPRoute\n\
                   metadata: {name: cart, namespace: shop}\n\
                   spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: cart, port: 80}]}]}";
        for (protocol, route) in [("HTTPS", route(&["a"]).as_str()), ("TLS", tcp)] {
            let tls = format!("protocol: {protocol}, tls: {{mode: Terminate, certificateRefs: [{{name: tls}}]}}");
            let gateway = GATEWAY.replace("protocol: HTTP", &tls);
            let states: [&[&str]; 2] = [&[&gateway, &secret, route, required], &[&gateway, &secret, route]];
            assert_reported_once(&states, 1, "a client certificate");
        }
    }
}
