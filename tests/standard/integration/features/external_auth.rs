//! The ExternalAuth filter: its references, and the plugin's reports.

use gateway_pipeline_tests::checkout::route_policy;
use gateway_plugin_input::exit::Exit;
use gateway_tests::manifests::{GATEWAY, file, filter_ref, http_route, route_filter, service};

use crate::features::offline::{plugin_output, translated};

const GRANT: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {name: auth, namespace: infra}
spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}], to: [{group: '', kind: Service}]}";

const RESOLVER: &str = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyGateway
extensionApis: {enableBackend: true}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: any, namespace: shop}
spec: {type: DynamicResolver}";

const FAR: &str = "{name: auth, namespace: infra, port: 80}";

fn filter(backend: &str) -> String {
    format!("{{type: ExternalAuth, externalAuth: {{protocol: GRPC, grpc: {{}}, backendRef: {backend}}}}}")
}

/// A route whose only rule calls `backend`, and `more`.
fn objects(backend: &str, more: &str) -> String {
    let rules = format!(
        "  rules: [{{filters: [{}], backendRefs: [{{name: cart, port: 80}}]}}]",
        filter(backend)
    );
    file(&[
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &service("infra", "auth", &[("10.0.0.2", 8080)]),
        &service("shop", "empty", &[]),
        &http_route("home", &rules),
        more,
    ])
}

#[test]
fn external_auth_with_an_unusable_backend_fails_closed() {
    for (backend, reason) in [
        (FAR, "RefNotPermitted"),
        ("{name: gone, port: 80}", "BackendNotFound"),
        ("{name: empty, port: 80}", "EndpointsNotFound"),
        (
            "{group: gateway.envoyproxy.io, kind: Backend, name: any}",
            "UnsupportedValue",
        ),
    ] {
        let made = translated(&[], &objects(backend, RESOLVER));
        assert_eq!(made.responses(), [Some(500)], "{backend}");
        let problems = made.problems("HTTPRoute", "home");
        assert!(problems.contains(&format!("ResolvedRefs=False {reason}")), "{problems}");
    }
    let (exit, text) = plugin_output(&["explain", "httproute/home", "-n", "shop"], &objects(FAR, RESOLVER));
    assert!(
        exit == Exit::Problem && text.contains("filters[0].externalAuth.backendRef"),
        "{text}"
    );
}

#[test]
fn external_auth_across_namespaces_works_with_a_grant_and_is_traced() {
    let made = translated(&[], &objects(FAR, GRANT));
    assert_eq!(
        (made.responses(), made.problems("HTTPRoute", "home")),
        (vec![None], String::new())
    );
    let (_, text) = plugin_output(
        &["trace", "http://shop.example.com:8080/", "-o", "json"],
        &objects(FAR, GRANT),
    );
    assert!(
        text.contains("calls the service of the rule's ExternalAuth filter"),
        "{text}"
    );
}

/// A route with the backends `cart`, which has `filters`, and `stock`.
fn with_backend_filters(filters: &str) -> String {
    let backends = format!("{{name: cart, port: 80, weight: 3, filters: [{filters}]}}, {{name: stock, port: 80}}");
    file(&[
        GATEWAY,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &service("shop", "stock", &[("10.0.0.2", 8080)]),
        &service("infra", "auth", &[("10.0.0.3", 8080)]),
        &http_route("home", &format!("  rules: [{{backendRefs: [{backends}]}}]")),
    ])
}

#[test]
fn external_auth_on_a_backend_ref_needs_a_grant_for_another_namespace() {
    let problems = translated(&[], &with_backend_filters(&filter(FAR))).problems("HTTPRoute", "home");
    assert!(problems.contains("ResolvedRefs=False RefNotPermitted"), "{problems}");
    assert!(
        problems.contains("backendRefs[0].filters[0].externalAuth.backendRef"),
        "{problems}"
    );
}

#[test]
fn standby_does_not_replace_a_backend_whose_authorizer_is_missing() {
    let standby = format!("{{name: stock, port: 80, filters: [{}]}}", filter_ref("standby"));
    let objects = with_backend_filters(&filter("{name: gone, port: 80}")).replace("{name: stock, port: 80}", &standby);
    let made = translated(&[], &file(&[&objects, &route_filter("standby", "backendPriority: 1")]));
    assert_eq!(made.responses(), [Some(500)]);
}

#[test]
fn hash_does_not_choose_among_backends_if_one_has_an_authorizer() {
    let policy = route_policy(
        "BackendTrafficPolicy",
        "loadBalancer: {type: ConsistentHash, consistentHash: {type: SourceIP}}",
    );
    for (filters, is_hashed) in [(String::new(), true), (filter("{name: stock, port: 80}"), false)] {
        let headers = "{type: RequestHeaderModifier, requestHeaderModifier: {remove: [a]}}";
        let objects = file(&[
            &with_backend_filters(&format!("{headers}, {filters}")),
            &policy.replace("checkout", "home"),
        ]);
        assert_eq!(
            plugin_output(&["translate", "--to", "xds"], &objects)
                .1
                .contains("useHashPolicy"),
            is_hashed
        );
        assert_eq!(plugin_output(&["analyze"], &objects).1.contains("EGX-2220"), !is_hashed);
    }
}

#[test]
fn trace_shows_the_external_auth_and_path_rewrite_of_one_backend_ref() {
    let auth = "{type: ExternalAuth, externalAuth: {protocol: HTTP, backendRef: {name: stock, port: 80}, \
                http: {allowedResponseHeaders: [x-user, authorization]}}}";
    let rewrite = "{type: URLRewrite, urlRewrite: {path: {type: ReplaceFullPath, replaceFullPath: /v2}}}";
    let objects = with_backend_filters(&format!("{auth}, {rewrite}"));
    let (exit, text) = plugin_output(&["trace", "http://shop.example.com:8080/a", "-o", "json"], &objects);
    assert_eq!(exit, Exit::Success, "{text}");
    for wanted in [
        "removes x-user from the request (only for the backendRefs that have the filter)",
        "may deny the request (only for the backendRefs that have the filter)",
        "rewrites the path to /v2 for Service shop/cart:80",
        "\"percent\": 75",
        "\"percent\": 25",
    ] {
        assert_eq!(text.matches(wanted).count(), 1, "{wanted}: {text}");
    }
}
