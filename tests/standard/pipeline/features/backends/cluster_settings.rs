//! Cluster settings: health check protocols, HTTP versions, policies on backends and the rate limit service's cluster.

use gateway_api::config::Config;
use gateway_pipeline::{self as pipeline, Cache, PipelineOutput};
use gateway_pipeline_tests::contains::assert_contains;
use gateway_pipeline_tests::manifests::{GATEWAY, file, http_route, service};
use gateway_pipeline_tests::pipeline::proxy_config_for;
use gateway_resources::{Resources, decode};
use gateway_translate::status::object::object_statuses;
use gateway_xds::message::json::to_json;
use gateway_xds::table::ResourceType;
use serde_json::Value;

const OWN: &str = "httproute/shop/checkout/rule/0";
const SHARED: &str = "service/shop/cart/80/http";
const OPTIONS: &str = "envoy.extensions.upstreams.http.v3.HttpProtocolOptions";
const MERGING: &str = "envoyProxy: {mergeBackends: {}}";

const ROUTE: &str = "{group: gateway.networking.k8s.io, kind: HTTPRoute, name: checkout}";
const EDGE: &str = "{group: gateway.networking.k8s.io, kind: Gateway, name: edge}";
const CART: &str = "{group: '', kind: Service, name: cart}";

const TLS: &str = "
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: cart, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: cart}]
  validation: {hostname: cart.internal, wellKnownCACertificates: System}
";

/// The BackendTrafficPolicy `name`, in the namespace of its target.
fn policy(name: &str, target: &str, settings: &str) -> String {
    let namespace = if target == EDGE { "infra" } else { "shop" };
    format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: BackendTrafficPolicy\n\
         metadata: {{name: {name}, namespace: {namespace}}}\nspec: {{targetRefs: [{target}], {settings}}}"
    )
}

/// The HTTPRoute `shop/checkout` to the Service `cart`, translated with other objects.
struct TranslatedRoute(Config, PipelineOutput);

impl TranslatedRoute {
    /// `configuration` has the members of the agent's configuration.
    fn new(configuration: &str, more: &[&str]) -> Self {
        let decoded = decode::config("config", &format!("{{{configuration}}}")).expect("a configuration");
        let config = Config {
            running_on_host: decoded.config.rate_limit.is_some(),
            ..Config::new(&decoded.config)
        };
        let route = http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]");
        let [cart, stock] = ["cart", "stock"].map(|name| service("shop", name, &[("10.0.0.1", 8080)]));
        let decoded = decode::manifests(
            "objects",
            &file(&[&[GATEWAY, &cart, &stock, &route][..], more].concat()),
        );
        assert_eq!(decoded.errors, []);
        let resources: Resources = decoded.objects.into_iter().map(|found| found.object).collect();
        let outcome = pipeline::run(&resources, &config, &mut Cache::default());
        Self(config, outcome)
    }

    fn cluster(&self, name: &str) -> Option<Value> {
        let clusters = self
            .1
            .snapshots
            .get("infra/edge")
            .expect("a snapshot")
            .table
            .of(ResourceType::Cluster);
        Some(to_json(ResourceType::Cluster, clusters.get(name)?).expect("a cluster is JSON"))
    }

    #[track_caller]
    fn expect(&self, cluster: &str, expected: &str) {
        assert_contains(&self.cluster(cluster).expect("the cluster exists"), expected);
    }

    /// The types and reasons of a BackendTrafficPolicy's conditions, at all its ancestors.
    fn conditions(&self, name: &str) -> Vec<String> {
        let Self(config, outcome) = self;
        let statuses = object_statuses(
            &outcome.resources,
            config,
            &outcome.translation,
            None,
            &outcome.xds_build_report(),
        );
        let found = statuses.iter().find(|status| {
            status.kind == "BackendTrafficPolicy" && status.metadata.get("name").is_some_and(|found| **found == *name)
        });
        let list = |value: &Value, field: &str| value.get(field).and_then(Value::as_array).cloned().unwrap_or_default();
        let ancestors = list(&found.expect("a status").status, "ancestors");
        let text = |condition: &Value, field: &str| {
            condition
                .get(field)
                .and_then(Value::as_str)
                .unwrap_or_default()
                .to_owned()
        };
        let conditions = ancestors.iter().flat_map(|ancestor| list(ancestor, "conditions"));
        conditions
            .map(|condition| format!("{} {}", text(&condition, "type"), text(&condition, "reason")))
            .collect()
    }
}

#[test]
fn the_protocol_of_a_health_check_depends_on_behavior_unless_it_is_set() {
    let negotiated = "{httpHealthCheck: {useAlpnProtocol: true}, tlsOptions: {alpnProtocols: [h2, http/1.1]}}";
    let http1 =
        "{httpHealthCheck: {useAlpnProtocol: null, codecClientType: null}, tlsOptions: {alpnProtocols: [http/1.1]}}";
    for (behavior, protocol, more, expected) in [
        (
            "v1.9",
            "",
            "",
            "{httpHealthCheck: {useAlpnProtocol: null}, tlsOptions: null}",
        ),
        ("v1.9", "protocol: Auto", "", negotiated),
        ("v1.10", "", "", negotiated),
        ("v1.10", "", "http1: {}", http1),
        ("v1.10", "protocol: HTTP1", "", http1),
        (
            "v1.10",
            "protocol: HTTP2",
            "",
            "{httpHealthCheck: {codecClientType: HTTP2}, tlsOptions: {alpnProtocols: [h2]}}",
        ),
    ] {
        let check = format!("healthCheck: {{active: {{type: HTTP, http: {{path: /, {protocol}}}}}}}, {more}");
        let made = TranslatedRoute::new(&format!("behavior: {behavior}"), &[TLS, &policy("p", ROUTE, &check)]);
        made.expect(OWN, &format!("healthChecks: [{expected}]"));
    }
}

#[test]
fn a_health_check_keeps_its_interval_before_the_first_request() {
    for (setting, interval) in [("", "3s"), ("interval: 1s", "1s"), ("interval: 2m", "120s")] {
        let check = format!("healthCheck: {{active: {{type: HTTP, http: {{path: /}}, {setting}}}}}");
        let made = TranslatedRoute::new("behavior: v1.9", &[&policy("p", ROUTE, &check)]);
        let expected = format!("healthChecks: [{{interval: {interval}, noTrafficInterval: {interval}}}]");
        made.expect(OWN, &expected);
    }
}

#[test]
fn a_health_check_does_not_negotiate_on_envoy_1_39() {
    let old = "behavior: v1.10, envoyProxy: {provider: {type: Kubernetes, kubernetes: {envoyDeployment: \
               {container: {image: 'envoyproxy/envoy:distroless-v1.39.6'}}}}}";
    let check = policy(
        "p",
        ROUTE,
        "healthCheck: {active: {type: HTTP, http: {path: /, protocol: Auto}}}",
    );
    let made = TranslatedRoute::new(old, &[TLS, &check]);
    made.expect(OWN, "healthChecks: [{httpHealthCheck: {useAlpnProtocol: null}}]");
    assert_eq!(made.conditions("p"), ["Accepted Accepted"]);
}

#[test]
fn zero_max_ejection_percent_and_remaining_stats_reach_the_cluster() {
    let settings = "healthCheck: {passive: {maxEjectionPercent: 0}}";
    let metrics = "envoyProxy: {telemetry: {metrics: {enableCircuitBreakerRemainingStats: true}}}";
    let made = TranslatedRoute::new(metrics, &[&policy("p", ROUTE, settings)]);
    made.expect(
        OWN,
        "{outlierDetection: {maxEjectionPercent: 0}, circuitBreakers: {thresholds: [{trackRemaining: true}]}}",
    );
    assert_eq!(made.conditions("p"), ["Accepted Accepted"]);
}

#[test]
fn client_http1_settings_reach_clusters_unless_overridden_or_disabled() {
    let clients = format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: ClientTrafficPolicy\nmetadata: {{name: c, namespace: infra}}\n\
         spec: {{targetRefs: [{EDGE}], http1: {{enableTrailers: true}}}}"
    );
    let trailers = |value: &str| {
        let version = format!("explicitHttpConfig: {{httpProtocolOptions: {{enableTrailers: {value}}}}}");
        format!("typedExtensionProtocolOptions: {{{OPTIONS}: {{{version}}}}}")
    };
    TranslatedRoute::new("", &[&clients]).expect(OWN, &trailers("true"));
    TranslatedRoute::new("", &[&clients, &policy("p", ROUTE, "http1: {}")]).expect(OWN, &trailers("null"));
    let flag = "runtimeFlags: {enabled: [ApplyClientTrafficPolicyHTTP1SettingsToClientsOnly]}";
    TranslatedRoute::new(flag, &[&clients]).expect(OWN, "typedExtensionProtocolOptions: null");
}

#[test]
fn http3_is_left_off_with_a_warning_for_a_backend_without_tls() {
    for target in [ROUTE, EDGE] {
        let quic = policy("p", target, "http3: {}, timeout: {tcp: {connectTimeout: 3s}}");
        let plain = TranslatedRoute::new("", &[&quic]);
        plain.expect(OWN, "{connectTimeout: 3s, transportSocket: null}");
        assert_eq!(plain.conditions("p"), ["Accepted Accepted", "Warning HTTP3NotUsed"]);
        let encrypted = TranslatedRoute::new("", &[&quic, TLS]);
        encrypted.expect(
            OWN,
            "transportSocketMatches: [{transportSocket: {name: envoy.transport_sockets.quic}}]",
        );
        assert_eq!(encrypted.conditions("p"), ["Accepted Accepted"]);
    }
}

const LIMITED: &str = "mergeType: JSONMerge, circuitBreaker: {maxConnections: 7}";

#[test]
fn a_policy_on_a_backend_is_merged_with_that_of_the_gateway() {
    // A broken route setting doesn't withhold the cluster settings.
    let above = policy(
        "above",
        EDGE,
        "timeout: {tcp: {connectTimeout: 3s}}, retry: {numRetries: -1}",
    );
    TranslatedRoute::new(MERGING, &[&above]).expect(SHARED, "connectTimeout: 3s");
    let made = TranslatedRoute::new(MERGING, &[&above, &policy("p", CART, LIMITED)]);
    made.expect(
        SHARED,
        "{connectTimeout: 3s, circuitBreakers: {thresholds: [{maxConnections: 7}]}}",
    );
    assert_eq!(made.conditions("p"), ["Accepted Accepted", "Merged Merged"]);
    assert_eq!(made.conditions("above"), ["Accepted Invalid"], "no route overrides it");
}

#[test]
fn an_invalid_health_check_is_left_out_of_a_cluster_and_its_limits_stay() {
    for target in [ROUTE, EDGE, CART] {
        for check in ["{type: TCP, timeout: 0s}", "{type: GRPC}"] {
            let settings = format!("{LIMITED}, healthCheck: {{active: {check}}}");
            let made = TranslatedRoute::new(MERGING, &[&policy("p", target, &settings)]);
            let cluster = if made.cluster(OWN).is_some() { OWN } else { SHARED };
            made.expect(
                cluster,
                "{healthChecks: null, circuitBreakers: {thresholds: [{maxConnections: 7}]}}",
            );
            assert!(
                made.conditions("p").contains(&"Accepted Invalid".to_owned()),
                "{target}: {check}"
            );
        }
    }
}

#[test]
fn a_policy_on_a_backend_needs_a_shared_cluster_and_only_cluster_settings() {
    let unlimited = "circuitBreakers: {thresholds: [{maxConnections: null}]}";
    let limited = policy("p", CART, LIMITED);
    let unmerged = TranslatedRoute::new("", &[&limited]);
    unmerged.expect(OWN, unlimited);
    assert_eq!(unmerged.conditions("p"), ["Accepted NotMerged"]);

    let other = http_route(
        "other",
        "  hostnames: [a.example.com]\n  rules: [{backendRefs: [{name: cart, port: 80}]}]",
    );
    let partly = TranslatedRoute::new(MERGING, &[&limited, &other, &policy("own", ROUTE, "tcpKeepalive: {}")]);
    partly.expect(OWN, unlimited);
    assert_eq!(partly.conditions("p"), ["Accepted Accepted"]);

    for (target, settings) in [
        (CART, "circuitBreaker: {maxConnections: 7}".to_owned()),
        (CART, format!("{LIMITED}, retry: {{}}")),
        (CART, format!("{LIMITED}, timeout: {{http: {{requestTimeout: 1s}}}}")),
        (
            "{group: '', kind: Service, name: cart, sectionName: http}",
            LIMITED.to_owned(),
        ),
    ] {
        let made = TranslatedRoute::new(MERGING, &[&policy("p", target, &settings)]);
        made.expect(SHARED, unlimited);
        assert_eq!(made.conditions("p"), ["Accepted Invalid"], "{settings}");
    }
}

#[test]
fn consistent_hashing_keeps_backends_out_of_shared_clusters_only_in_1_9() {
    let hashed = policy(
        "p",
        EDGE,
        "loadBalancer: {type: ConsistentHash, consistentHash: {type: SourceIP}}",
    );
    let backends = "[{name: cart, port: 80}, {name: stock, port: 80}]";
    let split = http_route(
        "split",
        &format!("  hostnames: [a.example.com]\n  rules: [{{backendRefs: {backends}}}]"),
    );
    for (behavior, is_shared) in [("v1.9", false), ("v1.10", true)] {
        let made = TranslatedRoute::new(&format!("behavior: {behavior}, {MERGING}"), &[&hashed, &split]);
        assert_eq!(
            made.cluster("service/shop/stock/80/http").is_some(),
            is_shared,
            "{behavior}"
        );
    }
}

#[test]
fn service_settings_configure_the_cluster_of_the_rate_limit_service() {
    let configuration = "rateLimit: {backend: {type: Redis, redis: {url: 'redis.example:6379'}}, \
                         serviceSettings: {circuitBreaker: {maxParallelRequests: 7}, healthCheck: {passive: {}}}}";
    let limit = policy(
        "p",
        ROUTE,
        "rateLimit: {global: {rules: [{limit: {requests: 5, unit: Hour}}]}}",
    );
    TranslatedRoute::new(configuration, &[&limit]).expect(
        gateway_xds::rate_limit_service::CLUSTER,
        "{circuitBreakers: {thresholds: [{maxRequests: 7}]}, outlierDetection: {interval: 3s}}",
    );
}

#[test]
fn dns_name_is_checked_with_the_host_that_its_requests_have() {
    let backend = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {name: app, namespace: shop}
spec: {endpoints: [{fqdn: {hostname: app.example.net, port: 80}}]}
---
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: HTTPRouteFilter
metadata: {name: own-name, namespace: shop}
spec: {urlRewrite: {hostname: {type: Backend}}}";
    let check = policy("check", ROUTE, "healthCheck: {active: {type: HTTP, http: {path: /up}}}");
    let literal = "{type: URLRewrite, urlRewrite: {hostname: inner.example.com}}";
    let own_name =
        "{type: ExtensionRef, extensionRef: {group: gateway.envoyproxy.io, kind: HTTPRouteFilter, name: own-name}}";
    let of_backend = format!("{OWN}/backend/0");
    for (hostname, of_rule, of_reference, cluster, expected) in [
        ("shop.example.com", "", "", OWN, "shop.example.com"),
        ("shop.example.com", literal, "", OWN, "inner.example.com"),
        ("shop.example.com", "", literal, &of_backend, "inner.example.com"),
        ("shop.example.com", own_name, "", OWN, "app.example.net"),
        ("*.example.com", "", "", OWN, "app.example.net"),
        ("*.example.com", literal, "", OWN, "inner.example.com"),
    ] {
        let reference =
            format!("{{group: gateway.envoyproxy.io, kind: Backend, name: app, filters: [{of_reference}]}}");
        let spec =
            format!("  hostnames: ['{hostname}']\n  rules: [{{filters: [{of_rule}], backendRefs: [{reference}]}}]");
        let proxy = proxy_config_for(&[GATEWAY, backend, &check, &http_route("checkout", &spec)]);
        let cluster = proxy.cluster(cluster);
        let of_endpoint =
            cluster.pointer("/loadAssignment/endpoints/0/lbEndpoints/0/endpoint/healthCheckConfig/hostname");
        let host = of_endpoint.or(cluster.pointer("/healthChecks/0/httpHealthCheck/host"));
        assert_eq!(host.and_then(Value::as_str), Some(expected), "{spec}");
    }
}
