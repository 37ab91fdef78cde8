//! The `envoy-gateway` metadata: proxies get it only if something in their fleet can read it.

use gateway_pipeline::Snapshot;
use gateway_pipeline_tests::certificates::{TestCa, secret};
use gateway_pipeline_tests::manifests::{GATEWAY, filter_ref, http_route, route_filter, service};
use gateway_pipeline_tests::pipeline::Pipeline;
use gateway_pipeline_tests::policies::JWKS;
use gateway_pipeline_tests::wire;
use gateway_xds::table::{ResourceType, XdsResources};

const ROUTE_METADATA: &str = "%METADATA(ROUTE:envoy-gateway:resources)%";
const HELPER: &str = "backendRefs: [{name: helper, port: 80}]";

/// The Gateway `infra/edge` with the route `shop/cart`, whose rule has these `filters`, and `more` objects. `settings`
/// are at the end of the agent's configuration.
fn pipeline(settings: &str, filters: &str, more: &[&str]) -> Pipeline {
    let rules = format!("  rules: [{{filters: [{filters}], backendRefs: [{{name: cart, port: 80}}]}}]");
    let route = http_route("cart", &rules);
    let cart = service("shop", "cart", &[("10.0.0.1", 8080)]);
    let helper = service("infra", "helper", &[("10.0.0.2", 8080)]);
    let documents = [&[GATEWAY, &route, &cart, &helper][..], more].concat();
    Pipeline::with_config(settings, &documents)
}

fn snapshot(pipeline: &Pipeline) -> Snapshot {
    let snapshot = pipeline.output().snapshots.get("infra/edge").expect("a snapshot");
    let wrong = wire::violations(
        &snapshot.table,
        &snapshot.wire.without_slots(),
        &snapshot.metadata_readers,
    );
    assert_eq!(wrong, [] as [&str; 0]);
    snapshot.clone()
}

/// A policy of this kind on the Gateway.
fn policy(kind: &str, spec: &str) -> String {
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: policy, namespace: infra}}\n\
         spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}], {spec}}}"
    )
}

fn with_policy(kind: &str, spec: &str) -> Pipeline {
    let pipeline = pipeline("", "", &[&policy(kind, spec)]);
    let accepted = "ancestors: [{conditions: [{type: Accepted, status: 'True'}]}]";
    pipeline.expect_status(kind, "infra/policy", accepted);
    pipeline
}

fn with_proxy(spec: &str) -> Pipeline {
    pipeline(&format!("envoyProxy: {{{spec}}}"), "", &[])
}

fn with_log(setting: &str) -> Pipeline {
    let sinks = "sinks: [{type: File, file: {path: /dev/stdout}}]";
    with_proxy(&format!(
        "telemetry: {{accessLog: {{settings: [{{{setting}, {sinks}}}]}}}}"
    ))
}

fn with_log_format(format: &str) -> Pipeline {
    with_log(&format!("format: {{type: Text, text: '{format}'}}"))
}

fn header_filter(value: &str) -> String {
    format!("{{type: ResponseHeaderModifier, responseHeaderModifier: {{set: [{{name: x-from, value: '{value}'}}]}}}}")
}

fn with_header(value: &str) -> Pipeline {
    pipeline("", &header_filter(value), &[])
}

fn with_authorization(expression: &str) -> Pipeline {
    let rules = format!("authorization: {{rules: [{{action: Allow, cel: \"{expression}\"}}]}}");
    with_policy("SecurityPolicy", &rules)
}

fn has_metadata(resources: &XdsResources, kind: ResourceType, name_prefix: &str) -> bool {
    let mut named = resources
        .of(kind)
        .iter()
        .filter(|resource| resource.name.starts_with(name_prefix));
    named.any(|resource| String::from_utf8_lossy(&resource.body).contains("envoy-gateway"))
}

/// Asserts that each pipeline's first reader begins with the text beside it.
#[track_caller]
fn expect_readers(cases: &[(Pipeline, &str)]) {
    for (index, (pipeline, expected)) in cases.iter().enumerate() {
        let reader = snapshot(pipeline).metadata_readers.first().map(ToString::to_string);
        let is_expected = reader.as_ref().is_some_and(|reader| reader.starts_with(expected));
        assert!(is_expected, "case {index} has {reader:?}, not {expected}");
    }
}

#[test]
fn fleet_without_a_reader_gets_no_metadata() {
    let jwt = format!("jwt: {{providers: [{{name: login, localJWKS: {{type: Inline, inline: '{JWKS}'}}}}]}}");
    let limit = "rateLimit: {local: {rules: [{limit: {requests: 5, unit: Minute}}]}}, retry: {numRetries: 2}";
    let cases = [
        pipeline("", "", &[]),
        with_policy("SecurityPolicy", &format!("{jwt}, cors: {{allowOrigins: ['*']}}")),
        with_policy("SecurityPolicy", &format!("extAuth: {{grpc: {{{HELPER}}}}}")),
        // Its cluster has a script of the agent.
        with_policy(
            "SecurityPolicy",
            &format!("extAuth: {{http: {{{HELPER}, headersToBackend: [x-user]}}}}"),
        ),
        with_policy("BackendTrafficPolicy", limit),
        with_authorization("xds.route_name != 'a'"),
        with_header("%REQ(x-user)% %DYNAMIC_METADATA(login:sub)%"),
        with_log_format("%METADATA(DYNAMIC:login)% %CEL(xds.cluster_name)%"),
        with_log("matches: ['response.code >= 400']"),
        with_proxy("extraArgs: [--concurrency, '2'], mergeBackends: {}"),
    ];
    for (index, case) in cases.iter().enumerate() {
        let snapshot = snapshot(case);
        assert_eq!(*snapshot.metadata_readers, [], "case {index}");
        for kind in [ResourceType::Route, ResourceType::Cluster, ResourceType::Endpoints] {
            assert!(has_metadata(&snapshot.table, kind, ""), "case {index}, {kind:?}");
        }
        assert!(!has_metadata(&snapshot.wire, ResourceType::Route, ""), "case {index}");
    }
}

#[test]
fn https_listeners_that_check_for_misdirected_requests_get_no_metadata() {
    let tls =
        "protocol: HTTPS, port: 8443, tls: {certificateRefs: [{name: edge}]}, allowedRoutes: {namespaces: {from: All}}";
    let gateway = format!(
        "apiVersion: gateway.networking.k8s.io/v1\nkind: Gateway\nmetadata: {{name: edge, namespace: infra}}\n\
         spec: {{gatewayClassName: eg, listeners: [{{name: any, {tls}}}, {{name: shop, hostname: shop.example.com, {tls}}}]}}"
    );
    let certificate = secret("infra", "edge", &TestCa::new().certificate("shop.example.com"));
    let mut pipeline = pipeline("", "", &[]);
    pipeline.write("tls.yaml", &[&gateway, &certificate]);
    assert!(
        pipeline
            .proxy("infra/edge")
            .text(ResourceType::Listener)
            .contains("CelMatcher")
    );
    assert_eq!(*snapshot(&pipeline).metadata_readers, []);
}

#[test]
fn format_strings_and_cel_that_reach_metadata_are_readers() {
    let in_listener = "a format string in listener";
    let in_route = "a format string in route httproute/shop/cart/rule/0";
    let header = format!("{{set: [{{name: x-from, value: '{ROUTE_METADATA}'}}]}}");
    let direct = route_filter(
        "direct",
        &format!("directResponse: {{statusCode: 200, header: {header}}}"),
    );
    let direct_rule = http_route("direct", &format!("  rules: [{{filters: [{}]}}]", filter_ref("direct")));
    let local_response = format!(
        "responseOverride: [{{match: {{statusCodes: [{{value: 404}}]}}, \
         response: {{body: {{type: Inline, inline: '{ROUTE_METADATA}'}}}}}}]"
    );
    let tracing = format!(
        "telemetry: {{tracing: {{provider: {{host: otel.example.com, port: 4317}}, tags: {{from: '{ROUTE_METADATA}'}}}}}}"
    );
    expect_readers(&[
        (with_log_format(ROUTE_METADATA), in_listener),
        (
            with_log_format("%CLUSTER_METADATA(envoy-gateway:resources)%"),
            in_listener,
        ),
        (with_log_format("%UPSTREAM_METADATA(envoy-gateway)%"), in_listener),
        (
            with_log("format: {type: JSON, json: {from: '%CEL(xds.upstream_host_locality_metadata)%'}}"),
            "a CEL expression in listener",
        ),
        (
            with_log("matches: ['xds.route_metadata != null']"),
            "a CEL expression in listener",
        ),
        (with_proxy(&tracing), in_listener),
        (with_header("%METADATA(VIRTUAL_HOST:envoy-gateway)%"), in_route),
        (pipeline("", "", &[&direct, &direct_rule]), "a format string in route"),
        (with_policy("BackendTrafficPolicy", &local_response), "a format string"),
        (
            with_policy(
                "ClientTrafficPolicy",
                &format!("headers: {{lateResponseHeaders: {header}}}"),
            ),
            "a format string",
        ),
        (with_authorization("xds.route_metadata != null"), "a CEL expression"),
    ]);
}

#[test]
fn extensions_and_authorizers_with_route_metadata_are_readers() {
    let lua = "lua: [{type: Inline, inline: 'function envoy_on_request(handle) end'}]";
    let authorizer = format!("extAuth: {{grpc: {{{HELPER}}}, includeRouteMetadata: true}}");
    expect_readers(&[
        (
            with_policy("EnvoyExtensionPolicy", lua),
            "the extension envoy.extensions.filters.http.lua.",
        ),
        (
            with_policy("EnvoyExtensionPolicy", &format!("extProc: [{{{HELPER}}}]")),
            "the extension envoy.extensions.filters.http.ext_proc.",
        ),
        (
            with_policy("SecurityPolicy", &authorizer),
            "a reference to the metadata namespace in listener",
        ),
    ]);
}

#[test]
fn patches_a_changed_bootstrap_and_the_runtime_flag_are_readers() {
    let patch = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: stats, namespace: infra}
spec:
  type: JSONPatch
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  jsonPatches:
  - type: type.googleapis.com/envoy.config.cluster.v3.Cluster
    name: httproute/shop/cart/rule/0
    operation: {op: add, path: /alt_stat_name, value: cart}";
    let workload =
        "provider: {type: Kubernetes, kubernetes: {envoyDeployment: {patch: {value: {spec: {paused: false}}}}}}";
    let server = "extensionManager: {hooks: {xdsTranslator: {post: [Route]}}, service: {fqdn: {hostname: a, port: 1}}}";
    expect_readers(&[
        (pipeline("", "", &[patch]), "EnvoyPatchPolicy infra/stats"),
        (
            with_proxy("bootstrap: {type: Merge, value: 'stats_flush_interval: 9s'}"),
            "spec.bootstrap",
        ),
        (with_proxy(workload), "spec.provider.kubernetes.envoyDeployment.patch"),
        (pipeline(server, "", &[]), "an extension server"),
        (
            pipeline("runtimeFlags: {enabled: [AlwaysSendMetadata]}", "", &[]),
            "the runtime flag",
        ),
    ]);
}

#[test]
fn reader_in_one_route_changes_no_listener_and_no_other_cluster() {
    let udp = "apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge, namespace: infra}
spec:
  gatewayClassName: eg
  listeners:
  - {name: http, protocol: HTTP, port: 8080, allowedRoutes: {namespaces: {from: All}}}
  - {name: dns, protocol: UDP, port: 5353}
---
apiVersion: gateway.networking.k8s.io/v1alpha2
kind: UDPRoute
metadata: {name: dns, namespace: infra}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: dns, port: 80}]}]}";
    let dns = service("infra", "dns", &[("10.0.0.3", 53)]).replace("TCP", "UDP");
    let mut pipeline = pipeline("", "", &[]);
    pipeline.write("udp.yaml", &[udp, &dns]);
    let before = snapshot(&pipeline).wire;
    assert!(has_metadata(&before, ResourceType::Cluster, "udproute/"));
    assert!(!has_metadata(&before, ResourceType::Cluster, "httproute/"));

    let filter = header_filter("%CLUSTER_METADATA(envoy-gateway:resources)%");
    let rules = format!("  rules: [{{filters: [{filter}], backendRefs: [{{name: cart, port: 80}}]}}]");
    pipeline.write("reader.yaml", &[&http_route("reader", &rules)]);
    let with_reader = snapshot(&pipeline).wire;
    assert!(has_metadata(
        &with_reader,
        ResourceType::Cluster,
        "httproute/shop/reader/"
    ));
    for kind in [ResourceType::Cluster, ResourceType::Endpoints] {
        assert_eq!(before.of(kind).changes(with_reader.of(kind)).count(), 1);
    }
    assert_eq!(
        with_reader.of(ResourceType::Listener),
        before.of(ResourceType::Listener)
    );

    pipeline.remove("reader.yaml");
    assert_eq!(snapshot(&pipeline).wire, before);
}
