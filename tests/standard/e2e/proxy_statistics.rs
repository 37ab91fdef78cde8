//! The Prometheus series of both profiles, and the settings that make a proxy cheaper.

use std::collections::BTreeSet;
use std::path::Path;

use gateway_infra::bootstrap::{AdminListener, BootstrapOptions, bootstrap, to_yaml};
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, config_map, secret};
use gateway_tests::client::get;
use gateway_tests::envoy::{Envoy, tuned_bootstrap};
use gateway_tests::host::StandaloneAgent;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::policies::referenced_objects;
use gateway_tests::{host_admin, ports, wait};

use crate::client_traffic_policy::HTTPS;
use crate::cluster_settings::tls_service;
use crate::load_balancing::service_with_zones;
use crate::trace::commands::run_plugin;
use crate::{GatewayFixture, policy, route_with_traffic_policy};

const AGENT: &str = env!("CARGO_BIN_EXE_agent_under_test");

/// The metrics of Envoy Gateway's dashboards that a plain HTTP route with outlier detection has.
const DASHBOARD_METRICS: [&str; 22] = [
    "cluster_membership_degraded",
    "cluster_membership_excluded",
    "cluster_membership_healthy",
    "cluster_membership_total",
    "cluster_outlier_detection_ejections_active",
    "cluster_upstream_cx_active",
    "cluster_upstream_cx_rx_bytes_total",
    "cluster_upstream_cx_total",
    "cluster_upstream_cx_tx_bytes_total",
    "cluster_upstream_rq_time_bucket",
    "cluster_upstream_rq_total",
    "cluster_upstream_rq_xx",
    "http_downstream_cx_rx_bytes_total",
    "http_downstream_cx_total",
    "http_downstream_cx_tx_bytes_total",
    "http_downstream_rq_time_bucket",
    "http_downstream_rq_total",
    "listener_downstream_cx_active",
    "server_live",
    "server_memory_allocated",
    "server_memory_heap_size",
    "server_uptime",
];

/// The HTTPRoute `name` for `name.example.com`, to the Service of the same name.
fn route(name: &str) -> String {
    let rules = format!("[{{backendRefs: [{{name: {name}, port: 80}}]}}]");
    http_route(name, &format!("  hostnames: [{name}.example.com]\n  rules: {rules}"))
}

/// The name and labels of each series of an Envoy with this bootstrap, after requests to each route.
async fn series_after_traffic(program: &Path, bootstrap_text: &str) -> BTreeSet<String> {
    let envoy = Envoy::start_with_bootstrap(program, "infra/edge", bootstrap_text);
    get("admin/ready")
        .send_until(ports::ENVOY_ADMIN, |response| response.status == 200, || envoy.log())
        .await;
    // The one worker has counted a request by the time it serves the next.
    for name in ["zoned", "vault", "limited", "limited"] {
        get(&format!("{name}.example.com/"))
            .send_until(ports::HTTP, |response| response.status == 200, || envoy.log())
            .await;
    }

    let scrape = get("admin/stats/prometheus").send(ports::ENVOY_ADMIN).await;
    let text = scrape.expect("Envoy serves its statistics").body;
    let samples = text.lines().filter(|line| !line.starts_with('#'));
    samples.map(series_of).collect()
}

/// The series of a `sample`. As in Prometheus, the order of its labels doesn't matter.
fn series_of(sample: &str) -> String {
    let (name, rest) = sample.split_once('{').expect("labels");
    let (labels, _value) = rest.rsplit_once('}').expect("a value");
    let mut labels: Vec<&str> = labels.split(',').collect();
    labels.sort_unstable();
    format!("{name}{{{}}}", labels.join(","))
}

/// Removes the series of route configurations, and returns their number.
fn remove_route_series(series: &mut BTreeSet<String>) -> usize {
    let count = series.len();
    series.retain(|series| !series.starts_with("envoy_http_rds_"));
    count - series.len()
}

test_on_both_envoys!(the_tuned_bootstrap_has_the_series_of_the_rendered_one);
async fn the_tuned_bootstrap_has_the_series_of_the_rendered_one(program: &Path) {
    let authority = TestCa::new();
    let vault = EchoBackend::start_tls("vault", &authority.certificate("vault.internal"), None).await;
    // The request log's cluster gets its series at a time of its own.
    let gateway = GATEWAY.replace("port: 8080", "port: PORT");
    let mut fixture = GatewayFixture::configured("runtimeFlags: {disabled: [RequestLog]}\n", &gateway, &[]).await;
    fixture.envoy.stop();

    let owner =
        "gateway.envoyproxy.io/owning-gateway-name: edge, gateway.envoyproxy.io/owning-gateway-namespace: infra";
    let proxies = service_with_zones("proxies", &[(fixture.port, "b")])
        .replace("namespace: shop", "namespace: envoy-gateway-system")
        .replace("{name: proxies, ", &format!("{{name: proxies, labels: {{{owner}}}, "));
    let prefer_local = "  loadBalancer: {type: RoundRobin, zoneAware: {preferLocal: {minEndpointsThreshold: 1}}}";
    let documents = [
        proxies,
        service_with_zones("zoned", &[(fixture.cart.port, "b")]),
        route("zoned"),
        policy("BackendTrafficPolicy", "zoned", prefer_local),
        config_map("shop", "ours", &authority),
        tls_service("vault", vault.port),
        route("vault"),
        route_with_traffic_policy("limited", "  circuitBreaker: {maxParallelRequests: 7}"),
    ];
    fixture
        .agent
        .write("all.yaml", &documents.each_ref().map(String::as_str));
    fixture
        .agent
        .expect_status("HTTPRoute", "shop/limited", "parents: [{}]")
        .await;

    for zone in [Some("b"), None] {
        let options = BootstrapOptions {
            admin: AdminListener::Port(ports::ENVOY_ADMIN),
            local_cluster: zone.map(|_| "infra/edge".to_owned()),
            zone: zone.map(str::to_owned),
            ..BootstrapOptions::standalone("127.0.0.1", fixture.agent.xds().port())
        };
        let mut rendered = series_after_traffic(program, &to_yaml(&bootstrap(&options))).await;
        let mut tuned = series_after_traffic(program, &tuned_bootstrap(&options)).await;
        rendered.retain(|series| !series.contains("_http_filter_slot_") && !series.contains("preload"));
        // The series of route configurations get other names and labels, but none is lost.
        assert_eq!(remove_route_series(&mut rendered), remove_route_series(&mut tuned));
        let different: Vec<&String> = rendered.symmetric_difference(&tuned).collect();
        assert!(different.is_empty(), "zone {zone:?}: {different:#?}");

        let has = |part: &str| tuned.iter().any(|series| series.contains(part));
        for part in [
            "priority=\"default\"",
            "socket_match_name=",
            "envoy_cluster_ssl_handshake",
        ] {
            assert!(has(part), "no series has {part}");
        }
        assert_eq!(has("to_zone=\"b\""), zone.is_some());
    }
}

/// Starts a standalone agent without patch policies, and waits until its Envoy serves the route `cart`.
async fn serving_host(program: &Path, settings: &str, cart: &EchoBackend, more: &str) -> StandaloneAgent {
    let documents = [
        GATEWAY.replace("port: 8080", &format!("port: {}", ports::HTTP)),
        service("shop", "cart", &[("127.0.0.1", cart.port)]),
        route("cart"),
        more.to_owned(),
    ];
    let documents = documents.each_ref().map(String::as_str);
    let host = StandaloneAgent::start_without_field_search(AGENT, program, settings, &documents);
    get("cart.example.com/")
        .send_until(ports::HTTP, |response| response.status == 200, || host.log())
        .await;
    host
}

async fn admin_text(host: &StandaloneAgent, path: &str) -> String {
    host_admin::get(&host.state(), path).await.expect("Envoy responds")
}

test_on_both_envoys!(a_lean_proxy_has_the_metrics_of_the_dashboards_and_of_its_matches);
async fn a_lean_proxy_has_the_metrics_of_the_dashboards_and_of_its_matches(program: &Path) {
    let cart = EchoBackend::start("cart").await;
    let settings = "proxyProfile: Lean
envoyProxy: {telemetry: {metrics: {matches: [{type: Suffix, value: .upstream_cx_http1_total}]}}}
";
    let outliers = policy(
        "BackendTrafficPolicy",
        "cart",
        "  healthCheck: {passive: {consecutive5XxErrors: 9}}",
    );
    let host = serving_host(program, settings, &cart, &outliers).await;

    let text = wait::until("the metrics of the dashboards", async || {
        let text = admin_text(&host, "/stats/prometheus").await;
        let mut missing = DASHBOARD_METRICS.to_vec();
        missing.retain(|name| !text.contains(&format!("\nenvoy_{name}{{")));
        if missing.is_empty() { Ok(text) } else { Err(missing) }
    })
    .await;
    for kept in [
        "envoy_cluster_upstream_cx_http1_total{",
        "envoy_cluster_upstream_rq_completed{",
        "envoy_cluster_circuit_breakers_default_cx_open{",
    ] {
        assert!(text.contains(kept), "{kept}");
    }
    for dropped in ["envoy_cluster_external_", "upstream_cx_connect_ms", "total_match_count"] {
        assert!(!text.contains(dropped), "{dropped}");
    }
}

test_on_both_envoys!(a_default_proxy_skips_the_field_search_and_keeps_running_when_a_policy_is_added);
async fn a_default_proxy_skips_the_field_search_and_keeps_running_when_a_policy_is_added(program: &Path) {
    let cart = EchoBackend::start("cart").await;
    let host = serving_host(program, "", &cart, "").await;
    let process = host_admin::process_id(&host.state()).await.expect("Envoy runs");
    let info = admin_text(&host, "/server_info").await;
    assert!(info.contains("\"ignore_unknown_dynamic_fields\": true"), "{info}");

    let denied = policy("SecurityPolicy", "cart", "  authorization: {defaultAction: Deny}");
    host.write("policy.yaml", &[&denied]);
    get("cart.example.com/")
        .send_until(ports::HTTP, |response| response.status == 403, || host.log())
        .await;
    assert_eq!(
        host_admin::process_id(&host.state()).await.expect("Envoy runs"),
        process
    );
    expect_no_new_metric_name_after_a_listener_edit(&host).await;
}

async fn expect_no_new_metric_name_after_a_listener_edit(host: &StandaloneAgent) {
    let route_series = |text: &str| -> BTreeSet<String> {
        let lines = text
            .lines()
            .filter(|line| line.starts_with("envoy_http_rds_update_success{"));
        lines
            .filter_map(|line| Some(line.rsplit_once(' ')?.0.to_owned()))
            .collect()
    };
    // Envoy creates some statistics of clusters at their first use.
    let names = |text: &str| -> BTreeSet<String> {
        let types = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
        types
            .filter(|name| !name.starts_with("envoy_cluster_"))
            .map(str::to_owned)
            .collect()
    };

    let before = admin_text(host, "/stats/prometheus").await;
    let client_settings = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: edge, namespace: infra}
spec: {targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}], path: {disableMergeSlashes: true}}";
    host.write("clients.yaml", &[client_settings]);
    let after = wait::until("the series of another route configuration", async || {
        let text = admin_text(host, "/stats/prometheus").await;
        let series = route_series(&text);
        if series.is_subset(&route_series(&before)) {
            Err(series)
        } else {
            Ok(text)
        }
    })
    .await;

    let new_names: Vec<String> = names(&after).difference(&names(&before)).cloned().collect();
    assert!(new_names.is_empty(), "{new_names:#?}");
    for series in route_series(&after) {
        assert!(
            series.contains("envoy_rds_route_config=\"infra/edge/http\""),
            "{series}"
        );
    }
    assert!(!after.contains("slot_"), "{after}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn envoy_starts_if_extra_arguments_have_the_flag_that_the_agent_would_add() {
    let cart = EchoBackend::start("cart").await;
    let settings = "envoyProxy: {extraArgs: [--ignore-unknown-dynamic-fields]}\n";
    let host = serving_host(&gateway_tests::envoy::binary(), settings, &cart, "").await;
    let info = admin_text(&host, "/server_info").await;
    assert!(info.contains("\"ignore_unknown_dynamic_fields\": true"), "{info}");
}

test_on_both_envoys!(hash_of_a_client_ca_is_only_in_the_label_name_hash);
async fn hash_of_a_client_ca_is_only_in_the_label_name_hash(program: &Path) {
    let authority = TestCa::new();
    let gateway = GATEWAY
        .replace("port: 8080", &format!("port: {}", ports::HTTP))
        .replace("protocol: HTTP", HTTPS);
    let validation = "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: ClientTrafficPolicy
metadata: {name: edge, namespace: infra}
spec:
  targetRefs: [{group: gateway.networking.k8s.io, kind: Gateway, name: edge}]
  tls: {clientValidation: {caCertificateRefs: [{name: authority}], subjectAltNames: {dnsNames: [{value: ann.test}]}}}";
    let documents = [gateway.as_str(), validation, &referenced_objects(&authority, &[])];
    let host = StandaloneAgent::start_without_field_search(AGENT, program, "", &documents);

    let text = wait::until("the expiry of the CA", async || {
        let text = host_admin::get(&host.state(), "/stats/prometheus").await?;
        anyhow::ensure!(text.contains(r#"envoy_tls_certificate="infra/edge/ca.crt"#), "{text}");
        Ok(text)
    })
    .await;
    let of_ca: Vec<&str> = text.lines().filter(|line| line.contains("infra/edge/ca.crt")).collect();
    for line in of_ca {
        assert!(line.contains(r#"="infra/edge/ca.crt",name_hash=""#), "{line}");
    }
    assert!(!text.contains("ca_crt"), "{text}");
}

test_on_both_envoys!(dots_in_the_names_of_objects_stay_out_of_the_names_of_metrics);
async fn dots_in_the_names_of_objects_stay_out_of_the_names_of_metrics(program: &Path) {
    let authority = TestCa::new();
    let documents = [
        include_str!("dotted_names.yaml"),
        &secret("default", "certificate.dotted", &authority.certificate("shop.test")),
        &config_map("default", "ca.dotted", &authority),
    ];
    let host = StandaloneAgent::start_without_field_search(AGENT, program, "", &documents);
    get("shop.test/")
        .send_until(ports::HTTP, |response| response.status == 503, || host.log())
        .await;

    let text = admin_text(&host, "/stats/prometheus").await;
    let names = text.lines().filter_map(|line| line.strip_prefix("# TYPE "));
    // The metrics of a login are named after their policy, also without a dot.
    let corrupted: Vec<&str> = names
        .filter(|name| name.contains("dotted") && !name.contains("_oauth_"))
        .collect();
    assert!(corrupted.is_empty(), "{corrupted:#?}");
    for label in [
        r#"envoy_cluster_name="httproute/default/shop_dotted/rule/0""#,
        r#"envoy_cluster_name="securitypolicy/default/login_dotted/extauth/0""#,
        r#"envoy_tcp_prefix="db_dotted/-""#,
        r#"envoy_route="shop_dotted/rule_dotted""#,
        r#"envoy_virtual_host="default/edge.dotted/http.dotted/shop_test""#,
        r#"envoy_tls_certificate="default/certificate.dotted""#,
    ] {
        assert!(text.contains(label), "{label}");
    }

    let (_, output) = run_plugin(host.api(), "explain xds httproute/default/shop_dotted/rule/0").await;
    assert!(output.contains("HTTPRoute default/shop.dotted"), "{output}");
}
