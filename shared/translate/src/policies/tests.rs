//! Policy precedence, statuses and fail-closed behavior, for every kind of policy and target.

use std::sync::Arc;

use gateway_api::config::Config;
use gateway_ir::build_report::XdsBuildReport;
use gateway_resources::externals::Externals;
use gateway_resources::{Resources, decode};
use serde_json::Value;

use crate::status::object::object_statuses;
use crate::translate::{Translation, TranslationCache, translate};

const EDGE: &str = r#"
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: eg}
spec: {controllerName: gateway.envoyproxy.io/gatewayclass-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: shop, labels: {tier: front}}
spec:
  gatewayClassName: eg
  listeners:
  - {name: a, protocol: HTTP, port: 80}
  - {name: b, protocol: HTTP, port: 8080}
  - {name: tls, protocol: HTTPS, port: 443, tls: {certificateRefs: [{name: web}]}}
  - {name: tcp, protocol: TCP, port: 5000}
  - {name: udp, protocol: UDP, port: 53}
---
apiVersion: v1
kind: Secret
metadata: {name: web, namespace: shop}
type: gateway.envoyproxy.io/sds
stringData: {secretName: web, url: "unix:///run/sds.sock"}
---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {ports: [{name: http, port: 80}, {name: other, port: 81}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: cart-1, namespace: shop, labels: {kubernetes.io/service-name: cart}}
addressType: IPv4
ports: [{name: http, port: 8080, protocol: TCP}, {name: other, port: 8081, protocol: TCP}]
endpoints: [{addresses: [10.0.0.1]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: home, namespace: shop, labels: {team: x}}
spec:
  parentRefs: [{name: edge, sectionName: a}, {name: edge, sectionName: b}]
  rules:
  - {name: first, matches: [{path: {value: /first}}], backendRefs: [{name: cart, port: 80}]}
  - {matches: [{path: {value: /second}}], backendRefs: [{name: cart, port: 80}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: TCPRoute
metadata: {name: till, namespace: shop, labels: {team: x}}
spec:
  parentRefs: [{name: edge, sectionName: tcp}]
  rules: [{backendRefs: [{name: cart, port: 80}]}]
"#;

/// A policy of this kind and name with these targets and settings, in the namespace `shop`.
fn policy(kind: &str, name: &str, spec: &str) -> String {
    let group = if kind == "BackendTLSPolicy" {
        "gateway.networking.k8s.io/v1"
    } else {
        "gateway.envoyproxy.io/v1alpha1"
    };
    format!("---\napiVersion: {group}\nkind: {kind}\nmetadata: {{name: {name}, namespace: shop}}\nspec: {{{spec}}}\n")
}

/// Reference to an object: `HTTPRoute home first`.
fn target_refs(target: &str) -> String {
    let mut expected = target.split(' ');
    let kind = expected.next().unwrap();
    let name = expected.next().unwrap();
    let section = expected.next();
    let group = if kind == "Service" {
        "''"
    } else {
        "gateway.networking.k8s.io"
    };
    let section = section
        .map(|section| format!(", sectionName: {section}"))
        .unwrap_or_default();
    format!("targetRefs: [{{group: {group}, kind: {kind}, name: {name}{section}}}]")
}

struct Fixture {
    resources: Resources,
    config: Config,
    translation: Translation,
}

fn fixture(more: &str) -> Fixture {
    fixture_with_externals(more, Externals::default())
}

/// Like [`fixture`], with these results of OIDC discovery and Wasm downloads.
fn fixture_with_externals(more: &str, externals: Externals) -> Fixture {
    let decoded = decode::manifests("test.yaml", &format!("{EDGE}{more}"));
    assert_eq!(decoded.errors, []);
    let mut resources: Resources = decoded.objects.into_iter().map(|found| found.object).collect();
    resources.set_externals(Arc::new(externals));
    let config = Config {
        sds_secret_ref_enabled: true,
        envoy_patch_policy_enabled: true,
        ..Config::default()
    };
    let translation = translate(&resources, &config, &mut TranslationCache::default());
    Fixture {
        resources,
        config,
        translation,
    }
}

impl Fixture {
    /// What is served: `a1` is rule 1 of `home` on listener `a`, `tcp` the TCPRoute, `tls` a listener without routes.
    fn served_routes(&self) -> String {
        let xds = &self.translation.xds["shop/edge"];
        let mut open = Vec::new();
        for listener in &xds.http {
            let name = listener.core.name.rsplit('/').next().unwrap();
            let routes = listener.routes.iter().filter(|route| route.direct_response.is_none());
            open.extend(routes.map(|route| format!("{name}{}", if route.name.contains("/rule/0/") { 1 } else { 2 })));
            if listener.routes.is_empty() {
                open.push(name.to_owned());
            }
        }
        let tcp = xds.tcp.iter().flat_map(|listener| &listener.routes);
        let leads_somewhere =
            |route: &&gateway_ir::listener::tcp::TcpRoute| !route.destination.as_ref().unwrap().settings.is_empty();
        open.extend(tcp.filter(leads_somewhere).map(|_| "tcp".to_owned()));
        open.sort();
        open.join(" ")
    }

    /// The status of an object: the first condition of each parent or ancestor, one a line.
    fn status_summary(&self, kind: &str, name: &str) -> String {
        let statuses = object_statuses(
            &self.resources,
            &self.config,
            &self.translation,
            None,
            &XdsBuildReport::default(),
        );
        let found = statuses
            .iter()
            .find(|object| object.kind == kind && &*object.metadata["name"] == name);
        let Some(found) = found else {
            return "nothing".to_owned();
        };
        let text = |value: &Value, path: &str| {
            value
                .pointer(path)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let entries = ["ancestors", "parents"]
            .iter()
            .filter_map(|list| found.status.get(*list)?.as_array())
            .flatten();
        let entries = entries.map(|entry| {
            let reference = if entry.get("ancestorRef").is_some() {
                "/ancestorRef"
            } else {
                "/parentRef"
            };
            let section = text(entry, &format!("{reference}/sectionName"));
            let condition = "/conditions/0";
            format!(
                "{}:{section} {} {}: {}",
                text(entry, &format!("{reference}/name")),
                text(entry, &format!("{condition}/status")),
                text(entry, &format!("{condition}/reason")),
                text(entry, &format!("{condition}/message")),
            )
        });
        entries.collect::<Vec<_>>().join("\n")
    }
}

const ALL_SERVED: &str = "a1 a2 b1 b2 tcp tls";

#[test]
fn all_routes_are_served_without_policies() {
    assert_eq!(fixture("").served_routes(), ALL_SERVED);
}

#[test]
fn unenforceable_policy_fails_closed_for_exactly_its_targets() {
    for (kind, target, setting, open) in [
        (
            "SecurityPolicy",
            target_refs("HTTPRoute home"),
            "apiKeyAuth: {}",
            "tcp tls",
        ),
        (
            "SecurityPolicy",
            target_refs("HTTPRoute home first"),
            "jwt: {}",
            "a2 b2 tcp tls",
        ),
        (
            "SecurityPolicy",
            target_refs("Gateway edge"),
            "basicAuth: {}",
            "tcp tls",
        ),
        (
            "SecurityPolicy",
            target_refs("Gateway edge"),
            "authorization: {rules: [{action: Allow, cel: '('}]}",
            "tls",
        ),
        (
            "SecurityPolicy",
            target_refs("Gateway edge"),
            "jwt: {providers: [{name: a}]}, authorization: {rules: [{action: Allow, principal: {jwt: {provider: a, scopes: [b]}}}]}",
            "tls",
        ),
        (
            "SecurityPolicy",
            target_refs("Gateway edge a"),
            "oidc: {}",
            "b1 b2 tcp tls",
        ),
        (
            "SecurityPolicy",
            target_refs("TCPRoute till"),
            "jwt: {}",
            "a1 a2 b1 b2 tls",
        ),
        ("SecurityPolicy", target_refs("HTTPRoute other"), "jwt: {}", ALL_SERVED),
        ("SecurityPolicy", target_refs("HTTPRoute home"), "cors: {}", ALL_SERVED),
        (
            "SecurityPolicy",
            "targetSelectors: [{kind: HTTPRoute, matchLabels: {team: x}}]".to_owned(),
            "extAuth: {}",
            "tcp tls",
        ),
        (
            "SecurityPolicy",
            "targetSelectors: [{kind: HTTPRoute, matchLabels: {team: y}}]".to_owned(),
            "extAuth: {}",
            ALL_SERVED,
        ),
        (
            "SecurityPolicy",
            "targetSelectors: [{kind: Gateway, matchLabels: {tier: front}}]".to_owned(),
            "extAuth: {}",
            "tcp tls",
        ),
        (
            "SecurityPolicy",
            target_refs("HTTPRoute home")
                .replace("targetRefs: [", "targetRef: ")
                .replace(']', ""),
            "jwt: {}",
            "tcp tls",
        ),
        (
            "SecurityPolicy",
            target_refs("HTTPRoute home"),
            "unheardOf: {}",
            "tcp tls",
        ),
        (
            "BackendTrafficPolicy",
            target_refs("Gateway edge b"),
            "rateLimit: {type: Global, global: {rules: [{limit: {requests: 1, unit: Hour}}]}}",
            "a1 a2 tcp tls",
        ),
        (
            "BackendTrafficPolicy",
            target_refs("HTTPRoute home"),
            "retry: {}",
            ALL_SERVED,
        ),
        (
            "EnvoyExtensionPolicy",
            target_refs("HTTPRoute home"),
            "extProc: [{}]",
            "tcp tls",
        ),
        (
            "EnvoyExtensionPolicy",
            target_refs("HTTPRoute home first"),
            "wasm: [{code: {type: HTTP, http: {url: 'http://a/b'}}}]",
            "a2 b2 tcp tls",
        ),
        (
            "EnvoyExtensionPolicy",
            target_refs("HTTPRoute home"),
            "wasm: [{failOpen: true, code: {type: HTTP, http: {url: 'http://a/b'}}}]",
            ALL_SERVED,
        ),
        (
            "EnvoyExtensionPolicy",
            target_refs("Gateway edge"),
            "lua: [{inline: 'function envoy_on_request(h) end'}]",
            "tcp tls",
        ),
        (
            "EnvoyExtensionPolicy",
            target_refs("Gateway edge a"),
            "dynamicModule: [{name: unknown}]",
            "b1 b2 tcp tls",
        ),
        (
            "EnvoyExtensionPolicy",
            target_refs("TCPRoute till"),
            "extProc: [{}]",
            "a1 a2 b1 b2 tls",
        ),
        (
            "EnvoyPatchPolicy",
            target_refs("Gateway edge"),
            "type: JSONPatch, jsonPatches: [{}]",
            ALL_SERVED,
        ),
        (
            "EnvoyPatchPolicy",
            target_refs("GatewayClass eg"),
            "type: JSONPatch, jsonPatches: [{}]",
            ALL_SERVED,
        ),
        (
            "ClientTrafficPolicy",
            target_refs("Gateway edge a"),
            "headers: {earlyRequestHeaders: {}}",
            "b1 b2 tcp tls",
        ),
        (
            "ClientTrafficPolicy",
            target_refs("Gateway edge"),
            "headers: {earlyRequestHeaders: {}}",
            "tcp tls",
        ),
        (
            "ClientTrafficPolicy",
            target_refs("Gateway edge"),
            "connection: {bufferLimit: 500m}",
            "tls",
        ),
        (
            "ClientTrafficPolicy",
            target_refs("Gateway edge"),
            "connection: {connectionLimit: {value: 1}}",
            ALL_SERVED,
        ),
        (
            "ClientTrafficPolicy",
            target_refs("Gateway edge"),
            "timeout: {}",
            ALL_SERVED,
        ),
        (
            "BackendTLSPolicy",
            target_refs("Service cart"),
            "validation: {hostname: cart}",
            "tls",
        ),
        (
            "BackendTLSPolicy",
            target_refs("Service cart http"),
            "validation: {hostname: cart}",
            "tls",
        ),
        (
            "BackendTLSPolicy",
            target_refs("Service cart other"),
            "validation: {hostname: cart}",
            ALL_SERVED,
        ),
    ] {
        let spec = format!("{target}, {setting}");
        assert_eq!(
            fixture(&policy(kind, "p", &spec)).served_routes(),
            open,
            "{kind} {spec}"
        );
    }
}

#[test]
fn unavailable_wasm_module_fails_closed_unless_fail_open() {
    let down = "error: no route to host";
    for (fail_open, answer, runs, summary) in [
        (false, "sha256: '00'", Some((1, 1)), "edge:a True Accepted: "),
        (true, "sha256: '00'", Some((1, 1)), "edge:a True Accepted: "),
        (
            true,
            down,
            Some((1, 0)),
            "edge:a False Invalid: spec.wasm[0].code.http: ",
        ),
        (false, down, None, "edge:a False Invalid: spec.wasm[0].code.http: "),
    ] {
        let wasm = format!("wasm: [{{failOpen: {fail_open}, code: {{type: HTTP, http: {{url: 'http://a/b'}}}}}}]");
        let spec = format!(
            "{}, extProc: [{{backendRefs: [{{name: cart, port: 80}}]}}], {wasm}",
            target_refs("HTTPRoute home")
        );
        let externals = Externals::read(&format!("wasm: {{'http://a/b': {{{answer}}}}}")).unwrap();
        let world = fixture_with_externals(&policy("EnvoyExtensionPolicy", "p", &spec), externals);
        for route in world.translation.xds["shop/edge"]
            .http
            .iter()
            .flat_map(|listener| listener.routes.iter())
        {
            let extensions = match route.direct_response {
                Some(_) => None,
                None => route.envoy_extensions.as_ref(),
            };
            assert_eq!(
                extensions.map(|extensions| (extensions.ext_procs.len(), extensions.wasms.len())),
                runs,
                "{fail_open} {answer}"
            );
        }
        let status = world.status_summary("EnvoyExtensionPolicy", "p");
        assert!(status.starts_with(summary), "{status}");
    }
    // Before the first download, the status is pending and the routes fail closed.
    let spec = format!(
        "{}, wasm: [{{code: {{type: HTTP, http: {{url: 'http://a/b'}}}}}}]",
        target_refs("HTTPRoute home")
    );
    let world = fixture(&policy("EnvoyExtensionPolicy", "p", &spec));
    assert!(
        world
            .status_summary("EnvoyExtensionPolicy", "p")
            .starts_with("edge:a Unknown Pending: ")
    );
    assert_eq!(world.served_routes(), "tcp tls");
}

#[test]
fn most_specific_then_oldest_policy_takes_precedence() {
    let on_route = |spec: &str| {
        policy(
            "SecurityPolicy",
            "on-route",
            &format!("{}, {spec}", target_refs("HTTPRoute home")),
        )
    };
    let on_gateway = policy(
        "SecurityPolicy",
        "on-gateway",
        &format!("{}, jwt: {{}}", target_refs("Gateway edge")),
    );
    let on_listener = policy(
        "SecurityPolicy",
        "on-listener",
        &format!("{}, cors: {{}}", target_refs("Gateway edge a")),
    );
    let on_rule = policy(
        "SecurityPolicy",
        "on-rule",
        &format!("{}, cors: {{}}", target_refs("HTTPRoute home first")),
    );
    assert_eq!(
        fixture(&format!("{on_gateway}{on_listener}")).served_routes(),
        "a1 a2 tcp tls"
    );
    assert_eq!(
        fixture(&format!("{on_gateway}{}", on_route("cors: {}"))).served_routes(),
        ALL_SERVED
    );
    assert_eq!(
        fixture(&format!(
            "{on_gateway}{}",
            on_route("mergeType: StrategicMerge, cors: {}")
        ))
        .served_routes(),
        "tcp tls"
    );
    assert_eq!(
        fixture(&format!("{on_rule}{}", on_route("jwt: {}"))).served_routes(),
        "a1 b1 tcp tls"
    );
    let older = on_route("cors: {}").replace("name: on-route", "name: z, creationTimestamp: '2024-01-01T00:00:00Z'");
    let younger = on_route("jwt: {}").replace("name: on-route", "name: a, creationTimestamp: '2025-01-01T00:00:00Z'");
    assert_eq!(fixture(&format!("{younger}{older}")).served_routes(), ALL_SERVED);
    let rate_limit = policy(
        "BackendTrafficPolicy",
        "b",
        &format!(
            "{}, rateLimit: {{type: Global, global: {{rules: [{{limit: {{requests: 1, unit: Hour}}}}]}}}}",
            target_refs("Gateway edge")
        ),
    );
    assert_eq!(
        fixture(&format!("{rate_limit}{}", on_route("cors: {}"))).served_routes(),
        "tcp tls",
        "each kind for itself"
    );
}

#[test]
fn security_policy_with_failed_merge_fails_closed() {
    let extensions =
        |place: &str, summary: &str| format!("{}, extAuth: {{contextExtensions: [{summary}]}}", target_refs(place));
    let above = policy(
        "SecurityPolicy",
        "above",
        &extensions("Gateway edge b", "{name: a, type: Value, value: x}"),
    );
    let own = extensions("HTTPRoute home", "{value: x}") + ", mergeType: StrategicMerge";
    let world = fixture(&format!("{above}{}", policy("SecurityPolicy", "own", &own)));
    assert_eq!(world.served_routes(), "tcp tls");
    let summary = world.status_summary("SecurityPolicy", "own");
    assert!(
        summary.contains("edge:b False Invalid: spec.mergeType: can't be merged with SecurityPolicy shop/above"),
        "{summary}"
    );
}

#[test]
fn gateway_cidr_authorization_applies_to_tcp_and_fails_udp_closed() {
    let datagrams = "---\napiVersion: gateway.networking.k8s.io/v1\nkind: UDPRoute\nmetadata: {name: names, namespace: shop}\n\
                     spec: {parentRefs: [{name: edge, sectionName: udp}], rules: [{backendRefs: [{name: cart, port: 80}]}]}\n";
    let rules =
        "authorization: {defaultAction: Deny, rules: [{action: Allow, principal: {clientCIDRs: [10.1.2.3/8]}}]}";
    let guard = policy(
        "SecurityPolicy",
        "p",
        &format!("{}, {rules}", target_refs("Gateway edge")),
    );
    let world = fixture(&format!("{datagrams}{guard}"));
    let xds = &world.translation.xds["shop/edge"];
    let rules = xds.tcp[0].routes[0].authorization.as_ref().unwrap();
    assert_eq!(rules.rules[0].principal.client_cidrs[0].cidr, "10.0.0.0/8");
    assert_eq!(
        xds.udp[0]
            .route
            .as_ref()
            .unwrap()
            .destination
            .as_ref()
            .unwrap()
            .settings,
        []
    );
}

#[test]
fn a_policy_on_a_tcp_route_is_translated_although_its_listener_is_conflicted() {
    let conflicted = "---\napiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {name: edge, namespace: shop}\n\
                      spec: {gatewayClassName: eg, listeners: [{name: a, protocol: HTTP, port: 80}, \
                      {name: b, protocol: HTTP, port: 5000}, {name: tcp, protocol: TCP, port: 5000}]}\n";
    let spec = format!(
        "{}, authorization: {{defaultAction: Deny}}",
        target_refs("TCPRoute till")
    );
    let world = fixture(&format!("{conflicted}{}", policy("SecurityPolicy", "p", &spec)));
    let open = world.served_routes();
    assert!(open.starts_with("a1 a2") && !open.contains("tcp"), "{open}");
    assert!(
        world
            .status_summary("SecurityPolicy", "p")
            .starts_with("edge:tcp True Accepted")
    );
}

#[test]
fn cross_namespace_target_selector_requires_reference_grant() {
    let elsewhere = policy(
        "SecurityPolicy",
        "far",
        "targetSelectors: [{kind: HTTPRoute, matchLabels: {team: x}, namespaces: {from: All}}], jwt: {}",
    )
    .replace("namespace: shop", "namespace: security");
    assert_eq!(fixture(&elsewhere).served_routes(), ALL_SERVED);
    let grant = "---\napiVersion: gateway.networking.k8s.io/v1\nkind: ReferenceGrant\nmetadata: {name: g, namespace: shop}\n\
                 spec:\n  from: [{group: gateway.envoyproxy.io, kind: SecurityPolicy, namespace: security}]\n  \
                 to: [{group: gateway.networking.k8s.io, kind: HTTPRoute}]\n";
    assert_eq!(fixture(&format!("{elsewhere}{grant}")).served_routes(), "tcp tls");
}

#[test]
fn invalid_policy_status_names_the_field_at_each_ancestor() {
    let spec = format!(
        "{}, basicAuth: {{users: {{name: gone}}}}",
        target_refs("HTTPRoute home")
    );
    let expected =
        "False Invalid: spec.basicAuth.users: there is no Secret shop/gone; create it or correct the reference";
    let both = format!("edge:a {expected}\nedge:b {expected}");
    assert_eq!(
        fixture(&policy("SecurityPolicy", "p", &spec)).status_summary("SecurityPolicy", "p"),
        both
    );
    let tls = policy(
        "BackendTLSPolicy",
        "t",
        &format!("{}, validation: {{}}", target_refs("Service cart")),
    );
    let world_with_tls = fixture(&tls);
    let expected = "False Invalid: spec.validation.hostname: is required: set the hostname that the backend's certificate must match";
    let each = ["a", "b", "tcp"].map(|section| format!("edge:{section} {expected}"));
    assert_eq!(world_with_tls.status_summary("BackendTLSPolicy", "t"), each.join("\n"));
    assert!(
        world_with_tls
            .status_summary("HTTPRoute", "home")
            .contains("edge:a True Accepted")
    );
    let elsewhere = policy(
        "SecurityPolicy",
        "p",
        &format!("{}, jwt: {{}}", target_refs("HTTPRoute other")),
    );
    assert_eq!(
        fixture(&elsewhere).status_summary("SecurityPolicy", "p"),
        "",
        "its status is empty: it is attached to nothing"
    );
    let empty = policy("SecurityPolicy", "p", &target_refs("Gateway edge b"));
    assert!(
        fixture(&empty)
            .status_summary("SecurityPolicy", "p")
            .starts_with("edge:b True Accepted")
    );
}

/// A BackendTLSPolicy on `target` for this host name, from this year.
fn backend_tls_policy(target: &str, hostname: &str, year: u16) -> String {
    let spec = format!(
        "{}, validation: {{hostname: {hostname}, wellKnownCACertificates: System}}",
        target_refs(target)
    );
    let aged = format!("name: {hostname}, creationTimestamp: '{year}-01-01T00:00:00Z'");
    policy("BackendTLSPolicy", hostname, &spec)
        .replace(&format!("name: {hostname}, namespace"), &format!("{aged}, namespace"))
}

impl Fixture {
    /// The upstream SNIs on the first listener, one for each rule.
    fn server_names(&self) -> Vec<Option<&str>> {
        let routes = &self.translation.xds["shop/edge"].http[0].routes;
        let settings = routes
            .iter()
            .map(|route| &route.destination.as_ref().unwrap().settings[0]);
        settings
            .map(|setting| setting.tls.as_ref().and_then(|tls| tls.sni.as_deref()))
            .collect()
    }
}

#[test]
fn backend_tls_policy_on_port_overrides_older_one_on_service() {
    let whole = backend_tls_policy("Service cart", "whole", 2020);
    assert_eq!(fixture(&whole).server_names(), [Some("whole"); 2]);
    let both = fixture(&format!(
        "{whole}{}",
        backend_tls_policy("Service cart http", "port", 2025)
    ));
    assert_eq!(both.server_names(), [Some("port"); 2]);
    // No route uses the Service's other ports.
    assert_eq!(both.status_summary("BackendTLSPolicy", "whole"), "");
    let elsewhere = fixture(&format!(
        "{whole}{}",
        backend_tls_policy("Service cart other", "port", 2019)
    ));
    assert_eq!(elsewhere.server_names(), [Some("whole"); 2]);
    assert_eq!(
        fixture(&backend_tls_policy("Service cart other", "port", 2019)).server_names(),
        [None; 2]
    );
}

#[test]
fn newer_backend_tls_policy_on_same_port_is_conflicted() {
    let world = fixture(&format!(
        "{}{}",
        backend_tls_policy("Service cart http", "b", 2020),
        backend_tls_policy("Service cart http", "a", 2025)
    ));
    assert_eq!(world.server_names(), [Some("b"); 2]);
    let kept = world.status_summary("BackendTLSPolicy", "b");
    let refused = world.status_summary("BackendTLSPolicy", "a");
    for place in ["edge:a", "edge:b", "edge:tcp"] {
        assert!(kept.contains(&format!("{place} True ResolvedRefs")), "{kept}");
        assert!(refused.contains(&format!("{place} False Conflicted")), "{refused}");
    }
}

/// A Gateway of its own, with a route to the Service that all share. The order of the routes isn't that of the Gateways.
fn gateway_with_route(number: usize) -> String {
    let route = 100 - number;
    format!(
        "---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: g{number}, namespace: shop}}
spec: {{gatewayClassName: eg, listeners: [{{name: a, protocol: HTTP, port: 80}}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {{name: r{route}, namespace: shop}}
spec: {{parentRefs: [{{name: g{number}}}], rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]}}
"
    )
}

#[test]
fn policy_status_keeps_the_same_16_ancestors_in_any_input_order() {
    let mut edges: Vec<String> = (20..40).map(gateway_with_route).collect();
    let ancestors = |edges: &[String]| {
        let world = fixture(&format!(
            "{}{}",
            edges.concat(),
            backend_tls_policy("Service cart", "cart", 2020)
        ));
        let statuses = object_statuses(
            &world.resources,
            &world.config,
            &world.translation,
            None,
            &XdsBuildReport::default(),
        );
        let status = statuses
            .into_iter()
            .find(|object| object.kind == "BackendTLSPolicy")
            .unwrap()
            .status;
        status["ancestors"].as_array().unwrap().clone()
    };
    let summary = ancestors(&edges);
    let in_words = |ancestor: &Value| {
        let conditions = ancestor["conditions"].as_array().unwrap();
        let is_last = conditions.iter().any(|condition| condition["type"] == "Aggregated");
        format!(
            "{}{}",
            ancestor["ancestorRef"]["name"].as_str().unwrap(),
            if is_last { " and more" } else { "" }
        )
    };
    let expected: Vec<String> = summary.iter().map(in_words).collect();
    assert_eq!(
        expected.join(", "),
        "edge, edge, edge, g20, g21, g22, g23, g24, g25, g26, g27, g28, g29, g30, g31, g32 and more"
    );
    edges.reverse();
    assert_eq!(ancestors(&edges), summary);
}

#[test]
fn routing_type_comes_from_most_specific_backend_traffic_policy() {
    let on = |target: &str, spec: &str, name: &str| {
        policy(
            "BackendTrafficPolicy",
            name,
            &format!("{}, {spec}", target_refs(target)),
        )
    };
    let addresses = |policies: &[String]| {
        let made = fixture(&format!("{}{}", SERVICE_WITH_CLUSTER_IP, policies.concat()));
        let routes = &made.translation.xds["shop/edge"].http[0].routes;
        let hosts = routes
            .iter()
            .map(|route| &route.destination.as_ref().unwrap().settings[0].endpoints[0].host);
        hosts.cloned().collect::<Vec<_>>().join(" ")
    };
    let gateway = on("Gateway edge", "routingType: Service", "g");
    let pod = "10.0.0.1";
    let service = "10.96.0.1";
    assert_eq!(addresses(&[]), format!("{pod} {pod}"));
    assert_eq!(
        addresses(std::slice::from_ref(&gateway)),
        format!("{service} {service}")
    );
    // A route's policy inherits the Gateway's routing type only if it is merged.
    assert_eq!(
        addresses(&[gateway.clone(), on("HTTPRoute home", "retry: {}", "r")]),
        format!("{pod} {pod}")
    );
    let merged = on("HTTPRoute home", "mergeType: StrategicMerge, retry: {}", "r");
    assert_eq!(addresses(&[gateway.clone(), merged]), format!("{service} {service}"));
    let rule = on("HTTPRoute home first", "routingType: Endpoint", "r");
    // The longer path comes first: that of the second rule.
    assert_eq!(addresses(&[gateway, rule]), format!("{service} {pod}"));
    assert_eq!(
        addresses(&[on("Gateway edge a", "routingType: Service", "l")]),
        format!("{service} {service}")
    );
}

/// Replaces the Service in [`EDGE`] with one that has a ClusterIP.
const SERVICE_WITH_CLUSTER_IP: &str = "---
apiVersion: v1
kind: Service
metadata: {name: cart, namespace: shop}
spec: {clusterIP: 10.96.0.1, ports: [{name: http, port: 80}, {name: other, port: 81}]}
";

#[test]
fn traffic_policy_on_grpc_route_overrides_policy_on_gateway() {
    let route = "---\napiVersion: gateway.networking.k8s.io/v1\nkind: GRPCRoute\nmetadata: {name: calls, namespace: shop}\n\
                 spec: {parentRefs: [{name: edge, sectionName: b}], hostnames: [rpc.example.com], \
                 rules: [{backendRefs: [{name: cart, port: 80}]}]}\n";
    let above = policy(
        "BackendTrafficPolicy",
        "above",
        &format!("{}, tcpKeepalive: {{probes: 9}}", target_refs("Gateway edge")),
    );
    let own = policy(
        "BackendTrafficPolicy",
        "own",
        &format!("{}, tcpKeepalive: {{probes: 3}}", target_refs("GRPCRoute calls")),
    );
    let world = fixture(&format!("{route}{above}{own}"));
    let routes = &world.translation.xds["shop/edge"].http[1].routes;
    let route = routes
        .iter()
        .find(|route| &*route.hostname == "rpc.example.com")
        .unwrap();
    let keepalive = route.traffic.as_ref().unwrap().cluster.tcp_keepalive.as_ref().unwrap();
    assert_eq!(keepalive.probes, Some(3));
    assert!(
        world
            .status_summary("BackendTrafficPolicy", "own")
            .starts_with("edge:b True Accepted")
    );
}
