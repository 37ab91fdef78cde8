//! Bugs that Envoy Gateway fixed after 1.9.0, or has a pending fix for. Each is fixed with every `behavior`,
//! except where `v1.9` users rely on the old result: the path of session cookies, and the layout of Lua filters.

use gateway_pipeline_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_pipeline_tests::samples::upstream_fixes::{ON_ROUTE, TO_CART, object};
use gateway_pipeline_tests::translated::{TranslatedManifests, translated};
use serde_json::{Value, json};

const BEHAVIORS: [&str; 2] = ["behavior: v1.9", "behavior: v1.10"];

/// The Gateway `infra/edge` with an EnvoyProxy of this `spec`.
fn gateway_with_proxy(spec: &str) -> String {
    let reference = "  infrastructure: {parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: edge}}";
    let gateway = GATEWAY.replace("  listeners:", &format!("{reference}\n  listeners:"));
    file(&[&gateway, &object("EnvoyProxy", "infra/edge", spec)])
}

/// The Gateway `infra/edge` with a second listener, `other`, on port 9090.
fn gateway_with_listener(protocol: &str) -> String {
    let other =
        format!("{{name: other, protocol: {protocol}, port: 9090, allowedRoutes: {{namespaces: {{from: All}}}}}}");
    GATEWAY.replace("  listeners:", &format!("  listeners:\n  - {other}"))
}

/// Translates the documents and the Service `shop/cart` with this configuration.
fn translate(configuration: &str, documents: &[&str]) -> TranslatedManifests {
    let configuration = format!("apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: EnvoyGateway\n{configuration}");
    translated(&file(&[
        &configuration,
        &service("shop", "cart", &[("10.0.0.1", 8080)]),
        &file(documents),
    ]))
}

fn status<'t>(translated: &'t TranslatedManifests, kind: &str) -> &'t Value {
    &translated.document["status"]
        .as_array()
        .unwrap()
        .iter()
        .find(|object| object["kind"] == kind)
        .unwrap()["status"]
}

fn infra_objects<'t>(translated: &'t TranslatedManifests, kind: &str) -> Vec<&'t Value> {
    translated.document["infra"]
        .as_array()
        .unwrap()
        .iter()
        .filter(|object| object["kind"] == kind)
        .collect()
}

#[test]
fn invalid_access_log_setting_leaves_the_other_telemetry_in_place() {
    let to_file = |path: &str| format!("{{type: File, file: {{path: {path}}}}}");
    let missing = "{type: OpenTelemetry, openTelemetry: {backendRefs: [{name: none, port: 4317}]}}";
    let settings = [
        format!("{{sinks: [{missing}, {}]}}", to_file("/all")),
        format!(
            "{{matches: [')+', 'response.code >= 400'], sinks: [{}]}}",
            to_file("/errors")
        ),
        format!("{{matches: [')+'], sinks: [{}]}}", to_file("/none")),
    ];
    let tracing = "tracing: {provider: {type: OpenTelemetry, host: otel.example.com, port: 4317}}";
    let gateway = gateway_with_proxy(&format!(
        "telemetry: {{accessLog: {{settings: [{}]}}, {tracing}}}",
        settings.join(", ")
    ));
    for behavior in BEHAVIORS {
        let translated = translate(behavior, &[&gateway]);
        let ir = &translated.document["xdsIR"]["infra/edge"];
        let logs: Vec<Value> = ir["accessLog"]["json"]
            .as_array()
            .unwrap()
            .iter()
            .map(|log| json!([log["path"], log["celMatches"]]))
            .collect();
        assert_eq!(
            logs,
            [json!(["/all", null]), json!(["/errors", ["response.code >= 400"]])],
            "{behavior}"
        );
        assert_eq!(ir["tracing"]["authority"], "otel.example.com", "{behavior}");
        assert!(
            translated.document["status"]
                .to_string()
                .contains("settings[0].sinks[0]"),
            "{behavior}"
        );
    }
}

#[test]
fn merged_envoy_proxy_has_only_the_workload_kind_of_the_more_specific_one() {
    let reference = "parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: class, namespace: infra}";
    for (above, own) in [("Deployment", "DaemonSet"), ("DaemonSet", "Deployment")] {
        let provider =
            |kind: &str, spec: &str| format!("provider: {{type: Kubernetes, kubernetes: {{envoy{kind}: {spec}}}}}");
        let gateway = gateway_with_proxy(&format!("mergeType: StrategicMerge, {}", provider(own, "{}"))).replace(
            "gatewayclass-controller}",
            &format!("gatewayclass-controller, {reference}}}"),
        );
        let class = object(
            "EnvoyProxy",
            "infra/class",
            &provider(above, "{pod: {nodeSelector: {pool: edge}}}"),
        );
        let translated = translate("", &[&gateway, &class]);
        assert_eq!(infra_objects(&translated, above).len(), 0, "{above}");
        assert_eq!(
            infra_objects(&translated, own)[0]["spec"]["template"]["spec"]["nodeSelector"],
            json!({"pool": "edge"})
        );
    }
}

#[test]
fn gateway_with_a_name_of_more_than_63_characters_gets_valid_labels() {
    let name = "edge".repeat(20);
    let gateway = GATEWAY.replace("name: edge", &format!("name: {name}"));
    for configuration in [
        "",
        "provider: {type: Kubernetes, kubernetes: {deploy: {type: GatewayNamespace}}}",
    ] {
        let translated = translate(configuration, &[&gateway]);
        for kind in ["ServiceAccount", "ConfigMap", "Deployment", "Service"] {
            let metadata = &infra_objects(&translated, kind)[0]["metadata"];
            for value in metadata["labels"].as_object().unwrap().values() {
                assert!(value.as_str().unwrap().len() <= 63, "{kind}: {value}");
            }
            assert_eq!(
                metadata["annotations"]["gateway.envoyproxy.io/owning-gateway-name"], name,
                "{kind}"
            );
        }
        assert!(
            infra_objects(&translated, "Service")[0]["metadata"]["name"]
                .as_str()
                .unwrap()
                .len()
                <= 63
        );
    }
}

#[test]
fn routing_type_of_a_listener_applies_to_a_route_without_a_section_name() {
    let target = "targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge, sectionName: other}]";
    let policy = object(
        "BackendTrafficPolicy",
        "infra/other",
        &format!("{target}, routingType: Service"),
    );
    let translated = translate(
        "",
        &[
            &gateway_with_listener("HTTP"),
            &policy,
            &http_route("checkout", TO_CART),
        ],
    );
    for (listener, address) in [("infra/edge/http", "10.0.0.1"), ("infra/edge/other", "10.96.0.10")] {
        let routes = translated
            .xds("routes")
            .iter()
            .find(|routes| routes["name"] == listener)
            .unwrap();
        let cluster = &routes["virtualHosts"][0]["routes"][0]["route"]["cluster"];
        let endpoints = translated
            .xds("endpoints")
            .iter()
            .find(|assignment| assignment["clusterName"] == *cluster)
            .unwrap();
        assert_eq!(
            endpoints["endpoints"][0]["lbEndpoints"][0]["endpoint"]["address"]["socketAddress"]["address"],
            address
        );
    }
}

#[test]
fn route_policy_has_one_ancestor_for_each_port_of_a_gateway() {
    let parents = "[{name: edge, namespace: infra, port: 8080}, {name: edge, namespace: infra, port: 9090}]";
    let route = http_route("checkout", TO_CART).replace("[{name: edge, namespace: infra}]", parents);
    let policy = object("SecurityPolicy", "shop/own", &format!("{ON_ROUTE}, cors: {{}}"));
    let translated = translate("", &[&gateway_with_listener("HTTP"), &route, &policy]);
    let ancestors = status(&translated, "SecurityPolicy")["ancestors"].as_array().unwrap();
    assert_eq!(
        ancestors
            .iter()
            .map(|ancestor| ancestor["ancestorRef"]["port"].as_u64())
            .collect::<Vec<_>>(),
        [Some(8080), Some(9090)]
    );
}

#[test]
fn tcp_route_without_endpoints_has_resolved_references_and_no_available_backends() {
    let route =
        http_route("database", "  rules: [{backendRefs: [{name: empty, port: 80}]}]").replace("HTTPRoute", "TCPRoute");
    let translated = translate(
        "",
        &[&gateway_with_listener("TCP"), &route, &service("shop", "empty", &[])],
    );
    let conditions = status(&translated, "TCPRoute")["parents"][0]["conditions"]
        .as_array()
        .unwrap();
    let of = |kind: &str| {
        conditions
            .iter()
            .find(|condition| condition["type"] == kind)
            .map(|condition| condition["status"].clone())
    };
    assert_eq!(
        (of("ResolvedRefs"), of("BackendsAvailable")),
        (Some(json!("True")), Some(json!("False")))
    );
}

#[test]
fn shared_cluster_has_the_stat_name_of_its_backend_with_cluster_stat_name() {
    let gateway = gateway_with_proxy("mergeBackends: {}, telemetry: {metrics: {clusterStatName: '%ROUTE_NAME%'}}");
    let translated = translate("", &[&gateway, &http_route("checkout", TO_CART)]);
    let cluster = translated
        .xds("clusters")
        .iter()
        .find(|cluster| cluster["name"] == "service/shop/cart/80/http")
        .unwrap();
    assert_eq!(cluster["altStatName"], "shop/cart");
}

#[test]
fn grpc_route_shares_its_cluster_if_its_policy_only_sets_http1() {
    let route = http_route("checkout", TO_CART).replace("HTTPRoute", "GRPCRoute");
    let spec = format!(
        "{}, mergeType: JSONMerge, http1: {{}}",
        ON_ROUTE.replace("HTTPRoute", "GRPCRoute")
    );
    let policy = object("BackendTrafficPolicy", "shop/own", &spec);
    let translated = translate("", &[&gateway_with_proxy("mergeBackends: {}"), &route, &policy]);
    assert_eq!(
        translated.xds("routes")[0]["virtualHosts"][0]["routes"][0]["route"]["cluster"],
        "service/shop/cart/80/grpc"
    );
}

#[test]
fn route_with_an_invalid_extension_policy_does_not_run_the_gateways_extensions() {
    let script = "lua: [{type: Inline, inline: 'function envoy_on_request(handle) end'}]";
    let target = "targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]";
    let above = object("EnvoyExtensionPolicy", "infra/above", &format!("{target}, {script}"));
    let broken = format!("{ON_ROUTE}, extProc: [{{backendRefs: [{{name: none, port: 80}}]}}]");
    let route = http_route("checkout", TO_CART);
    let own = object("EnvoyExtensionPolicy", "shop/own", &broken);
    let outcome = |documents: &[&str]| {
        let translated = translate("extensionApis: {enableLua: true}", documents);
        (
            translated.responses(),
            translated.xds("routes")[0]
                .to_string()
                .contains("envoy.filters.http.lua"),
        )
    };
    assert_eq!(outcome(&[GATEWAY, &route, &above]), (vec![None], true));
    assert_eq!(outcome(&[GATEWAY, &route, &above, &own]), (vec![Some(500)], false));
}

#[test]
fn authorization_actions_have_the_name_of_their_rule() {
    let rules = "authorization: {rules: [{name: office, action: Allow, principal: {clientCIDRs: [10.0.0.0/8]}}]}";
    let policy = object("SecurityPolicy", "shop/own", &format!("{ON_ROUTE}, {rules}"));
    let translated = translate("", &[GATEWAY, &http_route("checkout", TO_CART), &policy]);
    let route = &translated.xds("routes")[0]["virtualHosts"][0]["routes"][0];
    let matcher = &route["typedPerFilterConfig"]["envoy.filters.http.rbac"]["rbac"]["matcher"];
    assert_eq!(
        matcher["matcherList"]["matchers"][0]["onMatch"]["action"]["typedConfig"]["name"],
        "office"
    );
    assert_eq!(matcher["onNoMatch"]["action"]["typedConfig"]["name"], "default");
}

#[test]
fn conflicted_listener_does_not_displace_a_listener_of_a_merged_gateway() {
    let reference = "parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: class, namespace: infra}";
    let gateway = GATEWAY.replace(
        "gatewayclass-controller}",
        &format!("gatewayclass-controller, {reference}}}"),
    );
    let broken = "apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: broken, namespace: infra}
spec:
  gatewayClassName: eg
  listeners: [{name: http, protocol: HTTP, port: 8080}, {name: tcp, protocol: TCP, port: 8080}]";
    let translated = translate(
        "",
        &[
            &gateway,
            broken,
            &object("EnvoyProxy", "infra/class", "mergeGateways: true"),
        ],
    );
    assert_eq!(translated.problems("Gateway", "edge"), "");
    assert!(translated.problems("Gateway", "broken").contains("ListenersNotValid"));
}

#[test]
fn invalid_cluster_stat_name_is_ignored_and_the_rest_of_the_envoy_proxy_applies() {
    let gateway = gateway_with_proxy("concurrency: 7, telemetry: {metrics: {clusterStatName: '%NOPE%'}}");
    for behavior in BEHAVIORS {
        let translated = translate(behavior, &[&gateway, &http_route("checkout", TO_CART)]);
        assert_eq!(
            translated.problems("Gateway", "edge") + &translated.problems("EnvoyProxy", "edge"),
            ""
        );
        let warning = &status(&translated, "EnvoyProxy")["ancestors"][0]["conditions"][1];
        assert_eq!(warning["reason"], "InvalidField", "{behavior}");
        assert!(
            warning["message"]
                .as_str()
                .unwrap()
                .starts_with("spec.telemetry.metrics.clusterStatName")
        );
        assert!(
            translated.pod().unwrap().to_string().contains("--concurrency"),
            "{behavior}"
        );
        assert_eq!(translated.responses(), [None], "{behavior}");
        assert!(
            translated
                .xds("clusters")
                .iter()
                .all(|cluster| cluster["altStatName"].is_null()),
            "{behavior}"
        );
    }
}

#[test]
fn tracing_provider_without_a_collector_inherits_that_of_the_class() {
    let reference = "parametersRef: {group: gateway.envoyproxy.io, kind: EnvoyProxy, name: class, namespace: shop}";
    for (collector, host, port) in [
        ("host: traces.example.com, port: 8126", "traces.example.com", 8126),
        ("backendRefs: [{name: cart, port: 80}]", "10.0.0.1", 8080),
    ] {
        let above = format!("telemetry: {{tracing: {{provider: {{type: Datadog, {collector}}}}}}}");
        let class = object("EnvoyProxy", "shop/class", &above);
        for merge_type in ["StrategicMerge", "JSONMerge"] {
            let own = format!("mergeType: {merge_type}, telemetry: {{tracing: {{provider: {{serviceName: own}}}}}}");
            let gateway = gateway_with_proxy(&own).replace(
                "gatewayclass-controller}",
                &format!("gatewayclass-controller, {reference}}}"),
            );
            let translated = translate("", &[&gateway, &class]);
            assert_eq!(translated.problems("Gateway", "edge"), "", "{collector}");
            let tracing = &translated.document["xdsIR"]["infra/edge"]["tracing"];
            assert_eq!(tracing["serviceName"], "own");
            assert_eq!(tracing["provider"]["type"], "Datadog");
            let endpoint = &tracing["destination"]["settings"][0]["endpoints"][0];
            assert_eq!((&endpoint["host"], &endpoint["port"]), (&json!(host), &json!(port)));
        }
    }
}

#[test]
fn tracing_provider_without_a_collector_to_inherit_is_reported_and_not_used() {
    let gateway = gateway_with_proxy("telemetry: {tracing: {provider: {serviceName: own}}}");
    for behavior in BEHAVIORS {
        let translated = translate(behavior, &[&gateway, &http_route("checkout", TO_CART)]);
        let statuses = translated.document["status"].to_string();
        assert!(
            statuses.contains("spec.telemetry.tracing.provider: names no collector"),
            "{statuses}"
        );
        assert_eq!(
            translated.document["xdsIR"]["infra/edge"]["tracing"],
            Value::Null,
            "{behavior}"
        );
        assert_eq!(translated.responses(), [None], "{behavior}");
    }
}

#[test]
fn envoy_proxy_with_an_invalid_label_is_rejected_with_the_field_path() {
    let problems = |kubernetes: &str| {
        let gateway = gateway_with_proxy(&format!("provider: {{type: Kubernetes, kubernetes: {{{kubernetes}}}}}"));
        translate("", &[&gateway]).problems("EnvoyProxy", "edge")
    };
    let too_long = format!("envoyService: {{labels: {{team: {}}}}}", "a".repeat(64));
    for (kubernetes, path) in [
        (
            "envoyDeployment: {pod: {labels: {team: 'a, b'}}}",
            "envoyDeployment.pod.labels.team",
        ),
        (
            "envoyDaemonSet: {pod: {labels: {team-: a}}}",
            "envoyDaemonSet.pod.labels.team-",
        ),
        (
            "envoyDeployment: {pod: {nodeSelector: {Example/pool: a}}}",
            "envoyDeployment.pod.nodeSelector",
        ),
        (too_long.as_str(), "envoyService.labels.team"),
    ] {
        let problems = problems(kubernetes);
        let expected = format!("Accepted=False InvalidParameters: spec.provider.kubernetes.{path}");
        assert!(problems.starts_with(&expected), "{problems}");
    }
    assert_eq!(
        problems("envoyDeployment: {pod: {labels: {example.com/Team_1: A-b_c.1, empty: ''}}}"),
        ""
    );
}

#[test]
fn session_cookie_has_the_root_path_with_the_cookie_field_or_the_behavior_of_1_10() {
    for (behavior, session, path) in [
        ("behavior: v1.9", "sessionName: s", "/cart"),
        ("behavior: v1.9", "cookie: {name: s}", "/"),
        ("behavior: v1.10", "sessionName: s", "/"),
    ] {
        let settings = format!("matches: [{{path: {{value: /cart}}}}], sessionPersistence: {{{session}}}, backendRefs");
        let route = http_route("checkout", &TO_CART.replace("backendRefs", &settings));
        let translated = translate(behavior, &[GATEWAY, &route]);
        let filters = &translated.xds("routes")[0]["virtualHosts"][0]["routes"][0]["typedPerFilterConfig"];
        let state = &filters["envoy.filters.http.stateful_session"]["statefulSession"]["sessionState"];
        assert_eq!(state["typedConfig"]["cookie"]["path"], path, "{behavior}, {session}");
    }
}

#[test]
fn edited_lua_script_leaves_the_listener_unchanged_with_the_behavior_of_1_10() {
    let listeners = |behavior: &str, comment: &str| {
        let script = format!("lua: [{{type: Inline, inline: 'function envoy_on_request(handle) end -- {comment}'}}]");
        let policy = object("EnvoyExtensionPolicy", "shop/own", &format!("{ON_ROUTE}, {script}"));
        let configuration = format!("{behavior}\nextensionApis: {{enableLua: true}}");
        let translated = translate(&configuration, &[GATEWAY, &http_route("checkout", TO_CART), &policy]);
        assert!(translated.document["xds"].to_string().contains(comment), "{behavior}");
        translated.xds("listeners").to_vec()
    };
    assert_eq!(
        listeners("behavior: v1.10", "first edit"),
        listeners("behavior: v1.10", "second edit")
    );
    assert_ne!(
        listeners("behavior: v1.9", "first edit"),
        listeners("behavior: v1.9", "second edit")
    );
}
