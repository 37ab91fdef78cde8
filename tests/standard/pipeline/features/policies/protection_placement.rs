//! Protections on targets that can't enforce them. `make protections` tries all combinations with real clients.

use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::checkout::{TO_CART, checkout, gateway_policy, route_policy};
use gateway_pipeline_tests::manifests::{GATEWAY, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_pipeline_tests::samples::upstream_fixes::object;
use gateway_xds::table::ResourceType::Route;

const VALIDATION: &str = "tls: {clientValidation: {mode: RequireAny}}";
const DENY: &str = "authorization: {defaultAction: Deny}";
const LIMIT: &str = "rateLimit: {local: {rules: [{limit: {requests: 1, unit: Hour}}]}}";
const ALL: &str = "allowedRoutes: {namespaces: {from: All}}";
const ALLOWS_SETS: &str = "  allowedListeners: {namespaces: {from: All}}\n  listeners:";

fn pipeline(documents: &[&str]) -> Pipeline {
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let certificate = secret("infra", "web", &TestCa::new().certificate("*.example.com"));
    Pipeline::new(&[&[cart.as_str(), &certificate], documents].concat())
}

fn policy(kind: &str, namespace: &str, target: &str, spec: &str) -> String {
    object(
        kind,
        &format!("{namespace}/misplaced"),
        &format!("targetRefs: [{{{target}}}], {spec}"),
    )
}

fn gateway_api(kind: &str, name: &str, spec: &str) -> String {
    let metadata = format!("{{name: {name}, namespace: shop}}");
    format!("{{apiVersion: gateway.networking.k8s.io/v1, kind: {kind}, metadata: {metadata}, spec: {{{spec}}}}}")
}

fn is_closed(pipeline: &Pipeline) -> bool {
    pipeline.proxy("infra/edge").text(Route).contains("\"status\":500")
}

fn report(pipeline: &Pipeline, kind: &str, namespace: &str, name: &str) -> String {
    pipeline.explain(kind, namespace, name).to_string()
}

#[test]
fn protection_on_a_target_of_the_wrong_kind_closes_it_until_it_is_removed() {
    let route = "group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout";
    let backend = "group: '', kind: Service, name: cart";
    let class = "group: gateway.networking.k8s.io, kind: GatewayClass, name: eg";
    let mut pipeline = pipeline(&[GATEWAY, &checkout(TO_CART)]);
    for (kind, namespace, target, spec) in [
        ("ClientTrafficPolicy", "shop", route, VALIDATION),
        ("ClientTrafficPolicy", "shop", backend, VALIDATION),
        ("SecurityPolicy", "shop", backend, DENY),
        ("BackendTrafficPolicy", "shop", backend, LIMIT),
        ("SecurityPolicy", "infra", class, DENY),
    ] {
        pipeline.write("policy.yaml", &[&policy(kind, namespace, target, spec)]);
        assert!(is_closed(&pipeline), "{kind} on {target}");
        let status = pipeline.status(kind, &format!("{namespace}/misplaced"));
        assert_eq!(
            status["ancestors"][0]["conditions"][0]["status"], "False",
            "{kind} on {target}"
        );
        let report = report(&pipeline, kind, namespace, "misplaced");
        assert!(report.contains("EGX-2211") && !report.contains("in effect"), "{report}");

        pipeline.remove("policy.yaml");
        assert!(!is_closed(&pipeline), "{kind} on {target}");
    }
}

#[test]
fn protection_that_selects_objects_of_the_wrong_kind_closes_them_until_it_selects_others() {
    let mut pipeline = pipeline(&[GATEWAY, &checkout(TO_CART)]);
    for (kind, namespace, selector, spec) in [
        ("SecurityPolicy", "shop", "kind: Service", DENY),
        // The API server adds this group.
        (
            "SecurityPolicy",
            "shop",
            "group: gateway.networking.k8s.io, kind: Service",
            DENY,
        ),
        ("SecurityPolicy", "shop", "group: '', kind: Service", DENY),
        (
            "SecurityPolicy",
            "shop",
            "group: gateway.envoyproxy.io, kind: HTTPRoute",
            DENY,
        ),
        ("SecurityPolicy", "infra", "kind: GatewayClass", DENY),
        ("ClientTrafficPolicy", "shop", "kind: HTTPRoute", VALIDATION),
        ("ClientTrafficPolicy", "shop", "kind: Service", VALIDATION),
        ("BackendTrafficPolicy", "shop", "kind: Service", LIMIT),
        ("BackendTrafficPolicy", "infra", "kind: GatewayClass", LIMIT),
    ] {
        let name = format!("{namespace}/misplaced");
        let selecting = |labels: &str| {
            let spec = format!("targetSelectors: [{{{selector}, matchLabels: {{{labels}}}}}], {spec}");
            object(kind, &name, &spec)
        };
        pipeline.write("policy.yaml", &[&selecting("")]);
        assert!(is_closed(&pipeline), "{kind} on {selector}");
        let status = pipeline.status(kind, &name);
        assert_eq!(
            status["ancestors"][0]["conditions"][0]["status"], "False",
            "{kind} on {selector}"
        );
        let report = report(&pipeline, kind, namespace, "misplaced");
        assert!(report.contains("EGX-2211") && !report.contains("in effect"), "{report}");

        pipeline.write("policy.yaml", &[&selecting("team: other")]);
        assert!(!is_closed(&pipeline), "{kind} on {selector}");
        pipeline.remove("policy.yaml");
    }
}

#[test]
fn protection_that_selects_services_closes_a_service_while_it_has_the_labels() {
    let spec = format!("targetSelectors: [{{kind: Service, matchLabels: {{team: shop}}}}], {DENY}");
    let policy = object("SecurityPolicy", "shop/misplaced", &spec);
    let mut pipeline = Pipeline::new(&[GATEWAY, &checkout(TO_CART), &policy]);
    for (team, closes) in [("other", false), ("shop", true), ("other", false)] {
        let metadata = format!("{{name: cart, namespace: shop, labels: {{team: {team}}}}}");
        let cart = format!("{{apiVersion: v1, kind: Service, metadata: {metadata}, spec: {{ports: [{{port: 80}}]}}}}");
        pipeline.write("cart.yaml", &[&cart]);
        assert_eq!(is_closed(&pipeline), closes, "{team}");
    }
}

#[test]
fn misplaced_policy_without_a_protection_or_of_another_namespace_is_reported_and_closes_nothing() {
    let class = "group: gateway.networking.k8s.io, kind: GatewayClass, name: eg";
    let route = "group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout";
    for (kind, target, spec) in [
        ("SecurityPolicy", class, DENY),
        ("ClientTrafficPolicy", route, "path: {}"),
    ] {
        let pipeline = pipeline(&[GATEWAY, &checkout(TO_CART), &policy(kind, "shop", target, spec)]);
        assert!(!is_closed(&pipeline), "{kind}");
        let report = report(&pipeline, kind, "shop", "misplaced");
        assert!(
            report.contains("can't target") && !report.contains("in effect"),
            "{report}"
        );
    }
}

#[test]
fn client_validation_closes_a_gateway_only_if_no_listener_can_ever_terminate_tls() {
    let policy = gateway_policy("ClientTrafficPolicy", VALIDATION);
    let https = format!(
        "  listeners:\n  - {{name: https, protocol: HTTPS, port: 8443, tls: {{certificateRefs: [{{name: web}}]}}, {ALL}}}"
    );
    for (listeners, closes, code) in [
        ("  listeners:", true, "EGX-2211"),
        (&https, false, "EGX-2239"),
        (ALLOWS_SETS, false, "EGX-2218"),
    ] {
        let pipeline = pipeline(&[&GATEWAY.replace("  listeners:", listeners), &checkout(TO_CART), &policy]);
        assert_eq!(is_closed(&pipeline), closes, "{listeners}");
        let report = report(&pipeline, "ClientTrafficPolicy", "infra", "gateway");
        assert!(report.contains(code), "{report}");
    }
}

#[test]
fn client_validation_of_a_plain_http_port_closes_it_only_without_an_https_listener() {
    let validation = "validation: {caCertificateRefs: [{group: '', kind: ConfigMap, name: ca}]}";
    let frontend =
        format!("  tls: {{frontend: {{default: {{}}, perPort: [{{port: 8080, tls: {{{validation}}}}}]}}}}\n");
    let https = "\n  - {name: https, protocol: HTTPS, port: 8443, tls: {certificateRefs: [{name: web}]}}";
    for (more, closes) in [("", true), (https, false)] {
        let gateway = GATEWAY.replace("  listeners:", &format!("{frontend}  listeners:{more}"));
        let pipeline = pipeline(&[&gateway, &checkout(TO_CART)]);
        assert_eq!(is_closed(&pipeline), closes, "{more}");
        let report = report(&pipeline, "Gateway", "infra", "edge");
        assert_eq!(report.contains("EGX-2239"), !closes, "{report}");
    }
}

#[test]
fn tcp_listener_that_skips_authentication_is_reported_unless_an_allow_list_covers_it() {
    let tcp = format!("  listeners:\n  - {{name: tcp, protocol: TCP, port: 9000, {ALL}}}");
    let parent = "parentRefs: [{name: edge, namespace: infra, sectionName: tcp}]";
    let route = gateway_api(
        "TCPRoute",
        "db",
        &format!("{parent}, rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]"),
    );
    for (default, action, is_reported) in [("Allow", "Deny", true), ("Deny", "Allow", false)] {
        let spec = format!(
            "extAuth: {{http: {{backendRefs: [{{name: auth, port: 80}}]}}}}, authorization: {{defaultAction: {default}, \
             rules: [{{action: {action}, principal: {{clientCIDRs: [10.9.0.0/16]}}}}]}}"
        );
        let pipeline = pipeline(&[
            &GATEWAY.replace("  listeners:", &tcp),
            &checkout(TO_CART),
            &route,
            &service("infra", "auth", &[("10.0.0.2", 8080)]),
            &gateway_policy("SecurityPolicy", &spec),
        ]);
        let report = report(&pipeline, "SecurityPolicy", "infra", "gateway");
        assert_eq!(report.contains("EGX-2239"), is_reported, "{report}");
    }
}

#[test]
fn policy_whose_settings_all_have_no_effect_or_whose_route_is_detached_is_not_in_effect() {
    let ignored = gateway_policy("ClientTrafficPolicy", "tls: {minVersion: '1.3'}");
    let detached = checkout(TO_CART).replace("namespace: infra}", "namespace: infra, sectionName: other}");
    let pipeline = pipeline(&[GATEWAY, &ignored, &detached, &route_policy("SecurityPolicy", DENY)]);
    let of_gateway = report(&pipeline, "ClientTrafficPolicy", "infra", "gateway");
    assert!(
        of_gateway.contains("none of its settings has an effect"),
        "{of_gateway}"
    );
    let of_route = report(&pipeline, "SecurityPolicy", "shop", "route");
    assert!(
        of_route.contains("aren't served") && !of_route.contains("in effect"),
        "{of_route}"
    );
}

#[test]
fn policy_without_settings_is_in_effect_only_where_it_replaces_another() {
    let inherited = gateway_policy("BackendTrafficPolicy", LIMIT);
    for spec in ["", "compressor: []", "rateLimit: {local: {}}"] {
        let empty = route_policy("BackendTrafficPolicy", spec);
        let documents = [GATEWAY, &checkout(TO_CART), &empty, &inherited];
        let alone = report(&pipeline(&documents[..3]), "BackendTrafficPolicy", "shop", "route");
        assert!(
            alone.contains("has no settings") && !alone.contains("in effect"),
            "{alone}"
        );
        let replacing = report(&pipeline(&documents), "BackendTrafficPolicy", "shop", "route");
        assert!(!replacing.contains("has no settings"), "{replacing}");
    }
}

#[test]
fn authorization_that_no_route_of_its_gateway_can_inherit_is_not_in_effect() {
    let parent = "parentRefs: [{name: edge, namespace: infra}]";
    let pipeline = pipeline(&[
        &GATEWAY.replace("protocol: HTTP,", "protocol: UDP,"),
        &gateway_api("UDPRoute", "dns", &format!("{parent}, rules: [{{{TO_CART}}}]")),
        &gateway_policy("SecurityPolicy", DENY),
    ]);
    let report = report(&pipeline, "SecurityPolicy", "infra", "gateway");
    assert!(
        report.contains("UDPRoutes don't inherit") && !report.contains("it is in effect"),
        "{report}"
    );
}

/// A wildcard HTTPS listener, and a ListenerSet for `shop.example.com` whose certificate is missing.
fn without_certificate() -> [String; 2] {
    let https = "protocol: HTTPS, hostname: '*.example.com', tls: {certificateRefs: [{name: web}]},";
    let listener =
        "{name: own, protocol: HTTPS, port: 8080, hostname: shop.example.com, tls: {certificateRefs: [{name: web}]}}";
    [
        GATEWAY
            .replace("protocol: HTTP,", https)
            .replace("  listeners:", ALLOWS_SETS),
        gateway_api(
            "ListenerSet",
            "own",
            &format!("parentRef: {{name: edge, namespace: infra}}, listeners: [{listener}]"),
        ),
    ]
}

fn route(name: &str, parents: &str) -> String {
    gateway_api(
        "HTTPRoute",
        name,
        &format!("parentRefs: [{parents}], hostnames: [shop.example.com], rules: [{{{TO_CART}}}]"),
    )
}

/// The status with which the wildcard listener responds itself for `shop.example.com`.
fn direct_status(pipeline: &Pipeline) -> Option<u64> {
    pipeline.proxy("infra/edge").route("shop.example.com")["directResponse"]["status"].as_u64()
}

#[test]
fn listener_without_its_certificate_keeps_its_hostname_while_it_is_protected() {
    let [gateway, set] = without_certificate();
    let both = route(
        "checkout",
        "{name: edge, namespace: infra}, {kind: ListenerSet, name: own}",
    );
    let mut pipeline = pipeline(&[&gateway, &set, &both]);
    let on_set = "group: gateway.networking.k8s.io, kind: ListenerSet, name: own";
    for (kind, spec) in [
        ("ClientTrafficPolicy", VALIDATION),
        ("SecurityPolicy", DENY),
        ("BackendTrafficPolicy", LIMIT),
    ] {
        assert_eq!(direct_status(&pipeline), None, "{kind}");
        pipeline.write("policy.yaml", &[&policy(kind, "shop", on_set, spec)]);
        assert_eq!(direct_status(&pipeline), Some(421), "{kind}");
        pipeline.remove("policy.yaml");
    }

    // The Route takes its own policy to the wildcard listener.
    pipeline.write("policy.yaml", &[&route_policy("SecurityPolicy", DENY)]);
    assert_eq!(direct_status(&pipeline), None);
}

#[test]
fn open_route_does_not_get_the_hostname_of_a_protected_route_whose_listener_lacks_its_certificate() {
    let [gateway, set] = without_certificate();
    let protected = route("checkout", "{kind: ListenerSet, name: own}");
    let open = route("open", "{name: edge, namespace: infra}");
    let mut pipeline = pipeline(&[&gateway, &set, &protected, &open]);
    assert_eq!(direct_status(&pipeline), None);
    pipeline.write("policy.yaml", &[&route_policy("SecurityPolicy", DENY)]);
    assert_eq!(direct_status(&pipeline), Some(421));
    assert!(report(&pipeline, "HTTPRoute", "shop", "open").contains("EGX-2261"));
    pipeline.remove("policy.yaml");
    assert_eq!(direct_status(&pipeline), None);
}

#[test]
fn tcp_route_is_closed_by_its_own_rate_limit_or_auth_filter_and_not_by_those_of_a_mixed_gateway() {
    let gateway = GATEWAY.replace(
        "  listeners:",
        &format!("  listeners:\n  - {{name: tcp, protocol: TCP, port: 9000, {ALL}}}"),
    );
    let route = |rule: &str| {
        let parent = "{name: edge, namespace: infra, sectionName: tcp}";
        gateway_api(
            "TCPRoute",
            "db",
            &format!("parentRefs: [{parent}], rules: [{{{TO_CART}, {rule}}}]"),
        )
    };
    let forwards = |documents: &[&str]| {
        let pipeline = pipeline(&[&[gateway.as_str()], documents].concat());
        let routes = &pipeline.output().translation.xds["infra/edge"].tcp[0].routes;
        routes
            .iter()
            .flat_map(|route| &route.destination)
            .any(|destination| !destination.settings.is_empty())
    };
    let own = policy(
        "BackendTrafficPolicy",
        "shop",
        "group: gateway.networking.k8s.io, kind: TCPRoute, name: db",
        LIMIT,
    );
    let filter = "filters: [{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: cart, port: 80}}}]";
    assert!(!forwards(&[&route(""), &own]));
    assert!(!forwards(&[&route(filter)]));
    assert!(forwards(&[&route(""), &gateway_policy("BackendTrafficPolicy", LIMIT)]));
    assert!(forwards(&[&route("timeouts: {request: 1s}")]));
}
