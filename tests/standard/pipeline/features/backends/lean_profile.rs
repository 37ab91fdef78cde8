//! The lean profile: which fleets have it, and which rules share the cluster of their backend.

use gateway_api::envoy_proxy::profile::{PROFILE_ANNOTATION, ProxyProfile};
use gateway_pipeline_tests::manifests::{GATEWAY, http_route, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_xds::table::ResourceType;

const LEAN: &str = "proxyProfile: Lean\n";
const STATISTICS: &str = "proxyProfile: LeanStatistics\n";
const EDGE: &str = "infra/edge";
const TO_CART: &str = "  rules: [{backendRefs: [{name: cart, port: 80}]}]";

const SHARED: &str = "service/shop/cart/80/http";
const ONE: &str = "httproute/shop/one/rule/0";
const TWO: &str = "httproute/shop/two/rule/0";

/// The HTTPRoutes `one` and `two` to the Service `cart`, and `more` objects, which replace those of the same name.
fn two_routes(configuration: &str, more: &[&str]) -> Pipeline {
    let [one, two] = ["one", "two"].map(|name| http_route(name, &format!("  hostnames: [{name}.test]\n{TO_CART}")));
    let [cart, stock] = ["cart", "stock"].map(|name| service("shop", name, &[("10.0.0.1", 8080)]));
    let mut pipeline = Pipeline::with_config(configuration, &[GATEWAY, &cart, &stock, &one, &two]);
    pipeline.write("overrides.yaml", more);
    pipeline
}

/// The clusters of routes and backends in a fleet.
fn clusters(pipeline: &Pipeline, ir_key: &str) -> Vec<String> {
    let proxy = pipeline.proxy(ir_key);
    let mut names = proxy.names(ResourceType::Cluster);
    names.retain(|name| name.contains("/shop/"));
    names.into_iter().map(str::to_owned).collect()
}

fn profile(pipeline: &Pipeline, ir_key: &str) -> Option<ProxyProfile> {
    let infra = &pipeline.output().translation.fleets[ir_key].infra;
    infra.proxy.as_ref().map(|proxy| proxy.profile)
}

/// The GatewayClass with an EnvoyProxy that has this profile annotation, unless it is empty, and these members of `spec`.
fn class_with_proxy(annotation: &str, spec: &str) -> String {
    let annotations = if annotation.is_empty() {
        String::new()
    } else {
        format!("{PROFILE_ANNOTATION}: {annotation}")
    };
    format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {{name: eg}}
spec:
  controllerName: gateway.envoyproxy.io/gatewayclass-controller
  parametersRef: {{group: gateway.envoyproxy.io, kind: EnvoyProxy, name: proxy, namespace: infra}}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyProxy
metadata: {{name: proxy, namespace: infra, annotations: {{{annotations}}}}}
spec: {{{spec}}}"
    )
}

/// A policy on the Gateway `edge`, or on the HTTPRoute `target`.
fn policy(kind: &str, target: &str, settings: &str) -> String {
    let (namespace, target_kind) = if target == "edge" {
        ("infra", "Gateway")
    } else {
        ("shop", "HTTPRoute")
    };
    let reference = format!("{{group: gateway.networking.k8s.io, kind: {target_kind}, name: {target}}}");
    let targets = if kind == "EnvoyPatchPolicy" {
        format!("targetRef: {reference}")
    } else {
        format!("targetRefs: [{reference}]")
    };
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: {target}, namespace: {namespace}}}\n\
         spec: {{{targets}, {settings}}}"
    )
}

fn cluster_patch(cluster: &str) -> String {
    let patch = format!(
        "{{type: type.googleapis.com/envoy.config.cluster.v3.Cluster, name: {cluster}, \
         operation: {{op: add, path: /alt_stat_name, value: patched}}}}"
    );
    policy(
        "EnvoyPatchPolicy",
        "edge",
        &format!("type: JSONPatch, jsonPatches: [{patch}]"),
    )
}

#[test]
fn profile_of_the_installation_or_the_envoy_proxy_reaches_the_infra_ir_and_shares_clusters() {
    for (configuration, annotation, expected, expected_clusters) in [
        ("", None, ProxyProfile::Compatible, &[ONE, TWO][..]),
        (STATISTICS, None, ProxyProfile::Lean, &[ONE, TWO]),
        (STATISTICS, Some("Lean"), ProxyProfile::Lean, &[SHARED]),
        (STATISTICS, Some("Compatible"), ProxyProfile::Compatible, &[ONE, TWO]),
        (LEAN, Some("LeanStatistics"), ProxyProfile::Lean, &[ONE, TWO]),
        (LEAN, None, ProxyProfile::Lean, &[SHARED]),
        ("", Some("Lean"), ProxyProfile::Lean, &[SHARED]),
        (LEAN, Some("Compatible"), ProxyProfile::Compatible, &[ONE, TWO]),
    ] {
        let class = annotation.map(|value| class_with_proxy(value, "")).unwrap_or_default();
        let pipeline = two_routes(configuration, &[&class]);
        assert_eq!(profile(&pipeline, EDGE), Some(expected), "{annotation:?}");
        assert_eq!(clusters(&pipeline, EDGE), expected_clusters, "{annotation:?}");
    }
}

#[test]
fn misspelt_profile_is_reported_with_its_field_and_the_fleet_keeps_its_configuration() {
    let pipeline = two_routes("", &[&class_with_proxy("lean", "")]);
    let status = pipeline.status("GatewayClass", "eg").to_string();
    assert!(
        status.contains("metadata.annotations") && status.contains("InvalidParameters"),
        "{status}"
    );
    assert!(pipeline.output().translation.keeps_current_config(EDGE));
}

#[test]
fn merged_gateways_are_lean_with_a_cluster_for_each_rule() {
    let pipeline = two_routes(LEAN, &[&class_with_proxy("", "mergeGateways: true")]);
    assert_eq!(profile(&pipeline, "eg"), Some(ProxyProfile::Lean));
    assert_eq!(clusters(&pipeline, "eg"), [ONE, TWO]);
}

#[test]
fn envoy_proxy_that_selects_backends_or_relies_on_rule_names_ends_sharing() {
    for spec in [
        "mergeBackends: {selector: {matchLabels: {tier: none}}}",
        "telemetry: {metrics: {clusterStatName: '%ROUTE_NAME%'}}",
        "telemetry: {metrics: {matches: [{type: Prefix, value: cluster.httproute}]}}",
        "telemetry: {accessLog: {settings: [{format: {type: Text, text: '%UPSTREAM_CLUSTER%'}, \
         sinks: [{type: File, file: {path: /dev/stdout}}]}]}}",
    ] {
        let pipeline = two_routes(LEAN, &[&class_with_proxy("", spec)]);
        assert_eq!(clusters(&pipeline, EDGE), [ONE, TWO], "{spec}");
    }
}

#[test]
fn rule_keeps_its_cluster_only_if_a_policy_would_act_differently_in_a_shared_one() {
    let traffic = |target, settings| policy("BackendTrafficPolicy", target, settings);
    let check = "healthCheck: {active: {type: HTTP, http: {path: /healthz}}}";
    let header_case = policy("ClientTrafficPolicy", "edge", "http1: {preserveHeaderCase: true}");
    for (policy, expected) in [
        (traffic("one", "retry: {numRetries: 2}"), &[SHARED][..]),
        (traffic("one", "timeout: {http: {requestTimeout: 2s}}"), &[SHARED]),
        (traffic("edge", "timeout: {tcp: {connectTimeout: 1s}}"), &[SHARED]),
        (traffic("one", "timeout: {tcp: {connectTimeout: 1s}}"), &[ONE, SHARED]),
        (traffic("one", "circuitBreaker: {maxConnections: 2}"), &[ONE, SHARED]),
        (traffic("edge", "circuitBreaker: {maxConnections: 2}"), &[ONE, TWO]),
        (
            traffic("edge", "healthCheck: {passive: {consecutive5XxErrors: 3}}"),
            &[ONE, TWO],
        ),
        (traffic("edge", check), &[ONE, TWO]),
        (header_case, &[ONE, TWO]),
    ] {
        assert_eq!(clusters(&two_routes(LEAN, &[&policy]), EDGE), expected, "{policy}");
    }
}

#[test]
fn rule_that_overrides_the_connection_settings_of_its_gateway_does_not_get_them_by_sharing() {
    let of_gateway = policy("BackendTrafficPolicy", "edge", "timeout: {tcp: {connectTimeout: 1s}}");
    let of_route = policy("BackendTrafficPolicy", "one", "retry: {numRetries: 2}");
    let pipeline = two_routes(LEAN, &[&of_gateway, &of_route]);
    assert_eq!(clusters(&pipeline, EDGE), [ONE, SHARED]);
    pipeline.proxy(EDGE).expect_cluster(SHARED, "connectTimeout: 1s");
    pipeline.proxy(EDGE).expect_cluster(ONE, "connectTimeout: 10s");
}

#[test]
fn weights_missing_backends_and_statuses_are_those_of_the_compatible_profile() {
    let idle = service("shop", "idle", &[]);
    for references in [
        "{name: cart, port: 80, weight: 9}, {name: stock, port: 80, weight: 1}",
        "{name: cart, port: 80}, {name: idle, port: 80}",
        "{name: cart, port: 80}, {name: missing, port: 80}",
        "{name: idle, port: 80}",
    ] {
        let route = http_route(
            "one",
            &format!("  hostnames: [one.test]\n  rules: [{{backendRefs: [{references}]}}]"),
        );
        let [lean, compatible] = [LEAN, ""].map(|configuration| two_routes(configuration, &[&idle, &route]));
        assert_eq!(
            lean.proxy(EDGE).route("one.test"),
            compatible.proxy(EDGE).route("one.test")
        );
        assert_eq!(
            lean.status("HTTPRoute", "shop/one"),
            compatible.status("HTTPRoute", "shop/one")
        );
    }
}

#[test]
fn tcp_route_keeps_its_cluster_so_that_a_policy_changes_no_listener() {
    let gateway = GATEWAY.replace(
        "  listeners:\n",
        "  listeners:\n  - {name: tcp, protocol: TCP, port: 9000, allowedRoutes: {namespaces: {from: All}}}\n",
    );
    let route = http_route("stream", TO_CART).replace("HTTPRoute", "TCPRoute");
    let mut pipeline = two_routes(LEAN, &[&gateway, &route]);
    assert_eq!(clusters(&pipeline, EDGE), [SHARED, "tcproute/shop/stream/rule/-1"]);

    let listeners = pipeline.proxy(EDGE).text(ResourceType::Listener);
    let limit = policy("BackendTrafficPolicy", "edge", "circuitBreaker: {maxConnections: 2}");
    pipeline.write("policy.yaml", &[&limit]);
    assert_eq!(pipeline.proxy(EDGE).text(ResourceType::Listener), listeners);
}

#[test]
fn patch_applies_to_the_cluster_of_a_rule_or_of_a_backend() {
    for (cluster, expected) in [(ONE, &[ONE, SHARED][..]), (SHARED, &[SHARED])] {
        let pipeline = two_routes(LEAN, &[&cluster_patch(cluster)]);
        assert_eq!(clusters(&pipeline, EDGE), expected);
        pipeline.proxy(EDGE).expect_cluster(cluster, "altStatName: patched");
    }
}

#[test]
fn cluster_that_a_script_of_another_route_names_exists_as_long_as_the_script() {
    let script = format!("upstream = \"{TWO}\" function envoy_on_request(handle) end");
    let lua = policy(
        "EnvoyExtensionPolicy",
        "one",
        &format!("lua: [{{type: Inline, inline: '{script}'}}]"),
    );
    let mut pipeline = two_routes(LEAN, &[]);
    pipeline.write("lua.yaml", &[&lua]);
    assert_eq!(clusters(&pipeline, EDGE), [TWO, SHARED]);
    pipeline.remove("lua.yaml");
    assert_eq!(clusters(&pipeline, EDGE), [SHARED]);
}

#[test]
fn rule_whose_authorization_reads_xds_attributes_keeps_its_cluster() {
    let by_name = "xds.cluster_name == 'httproute/shop/one/rule/0'";
    for (target, cel, expected) in [
        ("edge", by_name, &[ONE, TWO][..]),
        ("one", by_name, &[ONE, SHARED]),
        ("one", "xds.cluster_name.startsWith('http')", &[ONE, SHARED]),
        ("one", "request.method == 'POST'", &[SHARED]),
    ] {
        let settings = format!("authorization: {{defaultAction: Allow, rules: [{{action: Deny, cel: \"{cel}\"}}]}}");
        let security = policy("SecurityPolicy", target, &settings);
        assert_eq!(clusters(&two_routes(LEAN, &[&security]), EDGE), expected, "{security}");
    }
}

#[test]
fn script_ends_sharing_only_from_the_namespace_of_the_route_or_the_gateway() {
    let settings = format!("lua: [{{type: Inline, inline: '-- {ONE}'}}]");
    for (namespace, expected) in [
        ("shop", &[ONE, SHARED][..]),
        ("infra", &[ONE, SHARED]),
        ("other", &[SHARED]),
    ] {
        let lua = policy("EnvoyExtensionPolicy", "none", &settings)
            .replace("namespace: shop", &format!("namespace: {namespace}"));
        assert_eq!(clusters(&two_routes(LEAN, &[&lua]), EDGE), expected, "{namespace}");
    }
}

#[test]
fn access_log_that_reads_the_cluster_without_the_route_name_ends_sharing() {
    for (text, expected) in [
        ("%CLUSTER_METADATA(envoy-gateway:resources)%", &[ONE, TWO][..]),
        ("%METADATA(CLUSTER:envoy-gateway:resources)%", &[ONE, TWO]),
        ("%CEL(xds.cluster_name)%", &[ONE, TWO]),
        ("%CEL(xds.cluster_name)% %ROUTE_NAME%", &[SHARED]),
    ] {
        let spec = format!(
            "telemetry: {{accessLog: {{settings: [{{format: {{type: Text, text: '{text}'}}, \
             sinks: [{{type: File, file: {{path: /dev/stdout}}}}]}}]}}}}"
        );
        let pipeline = two_routes(LEAN, &[&class_with_proxy("", &spec)]);
        assert_eq!(clusters(&pipeline, EDGE), expected, "{text}");
    }
}

/// A SecurityPolicy on `target` with a Deny rule for each of the `expressions`.
fn denying(target: &str, expressions: &[&str]) -> String {
    let rules: Vec<String> = expressions
        .iter()
        .map(|cel| format!("{{action: Deny, cel: \"{cel}\"}}"))
        .collect();
    let settings = format!("authorization: {{defaultAction: Allow, rules: [{}]}}", rules.join(", "));
    policy("SecurityPolicy", target, &settings)
}

#[test]
fn rule_with_merge_backends_keeps_its_cluster_only_if_authorization_names_the_cluster_of_a_rule() {
    let class = class_with_proxy("", "mergeBackends: {}");
    for (cel, expected) in [
        ("xds.cluster_name == 'httproute/shop/one/rule/0'", &[ONE, SHARED][..]),
        ("'httproute/shop/one/rule/0' == xds.cluster_name", &[ONE, SHARED]),
        ("xds['cluster_name'] != 'httproute/shop/one/rule/0'", &[ONE, SHARED]),
        ("xds.cluster_name in ['httproute/a', 'grpcroute/b']", &[ONE, SHARED]),
        ("xds.cluster_name.startsWith('httproute')", &[ONE, SHARED]),
        ("xds.cluster_name == 'service/shop/cart/80/http'", &[SHARED]),
        ("xds.cluster_name == 'service/shop/httproute/80/http'", &[SHARED]),
        ("xds.cluster_name.contains('/cart/')", &[SHARED]),
        ("xds.route_name.startsWith('httproute/shop/one/')", &[SHARED]),
        (
            "request.path == 'service/' && xds.cluster_name.matches('^httproute/')",
            &[ONE, SHARED],
        ),
    ] {
        let pipeline = two_routes("", &[&class, &denying("one", &[cel])]);
        assert_eq!(clusters(&pipeline, EDGE), expected, "{cel}");
        let status = pipeline.status("SecurityPolicy", "shop/one").to_string();
        assert!(!status.contains("mergeBackends"), "{cel}: {status}");
    }
}

#[test]
fn authorization_that_expects_no_single_cluster_fails_closed_only_with_merge_backends() {
    let class = class_with_proxy("", "mergeBackends: {}");
    let by_own = "xds.cluster_name == 'httproute/shop/one/rule/0'";
    let by_shared = "xds.cluster_name == 'service/shop/cart/80/http'";
    let by_both = format!("{by_own} || {by_shared}");
    for expressions in [
        &[by_own, by_shared][..],
        &[by_both.as_str()],
        &[by_own, "'envoy-gateway' in xds.cluster_metadata.filter_metadata"],
        &[by_own, "xds['cluster' + '_name'] == 'a'"],
        &["xds.cluster_name.matches('^httproute/|^service/')"],
        &["xds.cluster_name.contains('/cart/') && xds.route_name.startsWith('httproute/')"],
        &["size(xds.cluster_name) > 0 && xds.route_name.startsWith('httproute/')"],
    ] {
        for (target, key) in [("one", "shop/one"), ("edge", "infra/edge")] {
            let security = denying(target, expressions);
            let merged = two_routes("", &[&class, &security]);
            merged
                .proxy(EDGE)
                .expect_route("one.test", "{directResponse: {status: 500}, route: null}");
            let status = merged.status("SecurityPolicy", key).to_string();
            assert!(status.contains("use xds.route_name instead"), "{security}: {status}");

            let lean = two_routes(LEAN, &[&security]);
            assert!(clusters(&lean, EDGE).iter().any(|name| name == ONE), "{security}");
        }
    }
}

#[test]
fn rule_keeps_its_cluster_only_if_a_header_value_reads_the_cluster() {
    for (value, of_route, of_listener) in [
        ("%UPSTREAM_CLUSTER%", &[ONE, SHARED][..], &[ONE, TWO][..]),
        (
            "%CLUSTER_METADATA(envoy-gateway:resources)%",
            &[ONE, SHARED],
            &[ONE, TWO],
        ),
        ("%ROUTE_NAME%", &[SHARED], &[SHARED]),
    ] {
        let header = format!("{{name: x-via, value: '{value}'}}");
        let set = format!("{{set: [{header}]}}");
        let route = |filter: &str| {
            let rule = format!("{{filters: [{{{filter}: {set}}}], backendRefs: [{{name: cart, port: 80}}]}}");
            http_route("one", &format!("  hostnames: [one.test]\n  rules: [{rule}]"))
        };
        let late = |changes: &str| {
            let settings = format!("headers: {{lateResponseHeaders: {changes}}}");
            policy("ClientTrafficPolicy", "edge", &settings)
        };
        let mutations = format!("{{mutations: [{{write: {{header: {header}}}}}]}}");
        let custom = format!(
            "responseOverride: [{{match: {{statusCodes: [{{type: Value, value: 503}}]}}, response: {{header: {set}}}}}]"
        );
        for (object, expected) in [
            (route("type: RequestHeaderModifier, requestHeaderModifier"), of_route),
            (route("type: ResponseHeaderModifier, responseHeaderModifier"), of_route),
            (policy("BackendTrafficPolicy", "one", &custom), of_route),
            (late(&set), of_listener),
            (late(&mutations), of_listener),
        ] {
            assert_eq!(clusters(&two_routes(LEAN, &[&object]), EDGE), expected, "{object}");
        }
    }
}

/// A limit on the Service `cart`.
const ON_CART: &str = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: BackendTrafficPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: cart}]
  mergeType: StrategicMerge
  circuitBreaker: {maxConnections: 2}";

#[test]
fn shared_cluster_has_limits_for_many_rules_unless_a_policy_or_merge_backends_decides() {
    let raised = "maxConnections: 1048576, maxPendingRequests: 1048576, maxRequests: 1048576, maxRetries: 1048576";
    for (object, limits) in [
        (String::new(), raised),
        (policy("BackendTrafficPolicy", "edge", "tcpKeepalive: {}"), raised),
        (
            ON_CART.replace("circuitBreaker: {maxConnections: 2}", "tcpKeepalive: {}"),
            raised,
        ),
        (ON_CART.to_owned(), "maxConnections: 2"),
        (class_with_proxy("", "mergeBackends: {}"), "maxConnections: null"),
    ] {
        let expected = format!("circuitBreakers: {{thresholds: [{{{limits}}}]}}");
        two_routes(LEAN, &[&object])
            .proxy(EDGE)
            .expect_cluster(SHARED, &expected);
    }
}

#[test]
fn log_filter_or_tracing_that_reads_the_cluster_ends_sharing() {
    let filter = |cel: &str| {
        let log = format!("{{matches: [\"{cel}\"], sinks: [{{type: File, file: {{path: /dev/stdout}}}}]}}");
        class_with_proxy("", &format!("telemetry: {{accessLog: {{settings: [{log}]}}}}"))
    };
    let tracing = |settings: &str| {
        let provider = "provider: {type: OpenTelemetry, host: otel.test, port: 4317}";
        class_with_proxy("", &format!("telemetry: {{tracing: {{{provider}, {settings}}}}}"))
    };
    let tags = "tags: {owner: '%CLUSTER_METADATA(envoy-gateway:resources)%'}";
    let of_route = policy(
        "BackendTrafficPolicy",
        "one",
        &format!("telemetry: {{tracing: {{{tags}}}}}"),
    );
    for (object, expected) in [
        (filter("'a' in xds.cluster_metadata.filter_metadata"), &[ONE, TWO][..]),
        (filter("xds['cluster_name'].contains('/one/')"), &[ONE, TWO]),
        (filter("xds.route_name.contains('/one/')"), &[SHARED]),
        (tracing(tags), &[ONE, TWO]),
        (
            tracing("spanName: {client: '%UPSTREAM_CLUSTER%', server: a}"),
            &[ONE, TWO],
        ),
        (tracing("tags: {route: '%ROUTE_NAME%'}"), &[SHARED]),
        (of_route, &[ONE, SHARED]),
    ] {
        assert_eq!(clusters(&two_routes(LEAN, &[&object]), EDGE), expected, "{object}");
    }
}

#[test]
fn policy_on_a_service_names_the_object_that_ends_sharing_for_all_or_some_routes() {
    let limit = |target| policy("BackendTrafficPolicy", target, "circuitBreaker: {maxConnections: 9}");
    let trailers = policy("ClientTrafficPolicy", "edge", "http1: {enableTrailers: true}");
    let stat_name = class_with_proxy("", "telemetry: {metrics: {clusterStatName: '%ROUTE_NAME%'}}");
    let script = policy(
        "EnvoyExtensionPolicy",
        "none",
        &format!("lua: [{{type: Inline, inline: '-- {ONE}'}}]"),
    );
    let split = http_route(
        "one",
        "  rules: [{backendRefs: [{name: cart, port: 80}, {name: stock, port: 80}]}]",
    );
    for (object, condition, cause) in [
        (limit("edge"), "Accepted", "BackendTrafficPolicy infra/edge"),
        (trailers, "Accepted", "ClientTrafficPolicy infra/edge"),
        (stat_name, "Accepted", "EnvoyProxy infra/proxy"),
        (class_with_proxy("", "mergeGateways: true"), "Accepted", "mergeGateways"),
        (
            class_with_proxy("LeanStatistics", ""),
            "Accepted",
            "EnvoyProxy infra/proxy",
        ),
        (limit("one"), "Warning", "BackendTrafficPolicy shop/one"),
        (
            denying("one", &["xds.cluster_name == 'a'"]),
            "Warning",
            "SecurityPolicy shop/one",
        ),
        (cluster_patch(ONE), "Warning", "EnvoyPatchPolicy infra/edge"),
        (script, "Warning", "EnvoyExtensionPolicy shop/none"),
        (split, "Warning", "spec.rules[0] of HTTPRoute shop/one"),
    ] {
        let mut pipeline = two_routes(LEAN, &[ON_CART]);
        let before = pipeline.status("BackendTrafficPolicy", "shop/cart");
        pipeline.write("pushed.yaml", &[&object]);

        let status = pipeline.status("BackendTrafficPolicy", "shop/cart");
        let conditions = status["ancestors"][0]["conditions"].as_array().unwrap();
        let found: Vec<_> = conditions
            .iter()
            .filter(|found| found["reason"] == "NotMerged")
            .collect();
        assert_eq!(found.len(), 1, "{object}: {status}");
        assert_eq!(found[0]["type"], condition, "{status}");
        assert!(found[0]["message"].to_string().contains(cause), "{status}");

        pipeline.remove("pushed.yaml");
        assert_eq!(pipeline.status("BackendTrafficPolicy", "shop/cart"), before);
    }
}
