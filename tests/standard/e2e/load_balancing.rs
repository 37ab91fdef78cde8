//! BackendTrafficPolicy: load balancing, health checks, zones and the PROXY protocol.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use axum::Router;
use axum::http::StatusCode;
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, config_map};
use gateway_tests::client::{TestRequest, get};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::manifests::{http_route, service};
use tokio::net::TcpListener;

use crate::{GatewayFixture, policy};

/// A route to these backends, and its BackendTrafficPolicy.
fn route_with_traffic_policy(name: &str, backends: &str, policy_spec: &str) -> String {
    let spec = format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{backends}]}}]");
    format!(
        "{}---{}",
        http_route(name, &spec),
        policy("BackendTrafficPolicy", name, policy_spec)
    )
}

/// The Service `shop/name` with an endpoint on each port of loopback, each in a zone.
pub(crate) fn service_with_zones(name: &str, endpoints: &[(u16, &str)]) -> String {
    let addresses: Vec<_> = endpoints.iter().map(|(port, _)| ("127.0.0.1", *port)).collect();
    endpoints
        .iter()
        .fold(service("shop", name, &addresses), |text, (port, zone)| {
            let end = format!("port: {port}, protocol: TCP}}]\nendpoints: [{{");
            text.replace(&end, &format!("{end}zone: {zone}, "))
        })
}

/// How many of so many answers came from each backend.
async fn shares(port: u16, request: &TestRequest, times: usize) -> BTreeMap<String, usize> {
    let mut shares = BTreeMap::new();
    for _ in 0..times {
        let response = request.send(port).await.expect("an answer");
        assert_eq!(response.status, 200, "{response:?}");
        *shares.entry(response.backend()).or_default() += 1;
    }
    shares
}

/// A backend that fails every request.
async fn start_failing_backend() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0")
        .await
        .expect("loopback has a free port");
    let port = listener.local_addr().expect("a bound socket has an address").port();
    let app = Router::new().fallback(async || StatusCode::INTERNAL_SERVER_ERROR);
    tokio::spawn(async move { axum::serve(listener, app).await });
    port
}

#[tokio::test]
async fn consistent_hash_keeps_a_client_on_one_backend_and_respects_weights() {
    let by_user = "  loadBalancer: {type: ConsistentHash, consistentHash: {type: Headers, headers: [{name: x-user}]}}";
    let marked = "filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-own, value: '1'}]}}]";
    let documents = [
        // One cluster with weights of localities, and one for each backend, since they have filters of their own.
        route_with_traffic_policy(
            "one",
            "{name: cart, port: 80, weight: 5}, {name: stock, port: 80, weight: 95}",
            by_user,
        ),
        route_with_traffic_policy(
            "each",
            &format!("{{name: cart, port: 80, weight: 5, {marked}}}, {{name: stock, port: 80, weight: 95, {marked}}}"),
            by_user,
        ),
        route_with_traffic_policy(
            "cookie",
            "{name: cart, port: 80}, {name: stock, port: 80}",
            "  loadBalancer: {type: ConsistentHash, consistentHash: {type: Cookie, cookie: {name: sticky, ttl: 60s}}}",
        ),
    ];
    let fixture = GatewayFixture::start(&documents.each_ref().map(String::as_str)).await;
    for host in ["one.example.com/", "each.example.com/"] {
        fixture.wait_for_success(&get(host)).await;
        let mut shares: BTreeMap<String, usize> = BTreeMap::new();
        for user in 0..200 {
            let request = get(host).header("x-user", &format!("user-{user}"));
            let backend = request.send(fixture.port).await.unwrap().backend();
            for _ in 0..3 {
                assert_eq!(
                    request.send(fixture.port).await.unwrap().backend(),
                    backend,
                    "{host} {user}"
                );
            }
            *shares.entry(backend).or_default() += 1;
        }
        // Ten are expected of `cart`, with a standard deviation of three.
        let cart = shares.get("cart").copied().unwrap_or_default();
        assert!(
            (1..=25).contains(&cart) && shares.get("stock") == Some(&(200 - cart)),
            "{host}: {shares:?}"
        );
    }
    let first = fixture.wait_for_success(&get("cookie.example.com/")).await;
    let cookie = first
        .header("set-cookie")
        .and_then(|cookie| cookie.split(';').next())
        .unwrap();
    let again = get("cookie.example.com/").header("cookie", cookie);
    assert_eq!(
        shares(fixture.port, &again, 20).await,
        BTreeMap::from([(first.backend(), 20)])
    );
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn load_balancing_health_checks_and_fallbacks_select_the_expected_endpoints() {
    let authority = TestCa::new();
    let pair = authority.certificate("vault.internal");
    let proxied = EchoBackend::start_with_proxy_protocol("told", None).await;
    let proxied_tls = EchoBackend::start_with_proxy_protocol("vault", Some(&pair)).await;
    let broken = start_failing_backend().await;
    let fixture = GatewayFixture::start(&[]).await;
    let cart = fixture.cart.port;
    let stock = fixture.stock.port;
    let backend = |name: &str, port: u16, more: &str| {
        format!(
            "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: Backend
metadata: {{name: {name}, namespace: shop}}
spec: {{endpoints: [{{fqdn: {{hostname: {name}.localhost, port: {port}}}}}]{more}}}
"
        )
    };
    let by_backend = |name: &str| format!("{{group: gateway.envoyproxy.io, kind: Backend, name: {name}}}");
    // Only the backend with this name passes the health check.
    let health_check_for = |name: &str| {
        format!(
            "  healthCheck: {{panicThreshold: 0, active: {{type: HTTP, interval: 1s, timeout: 20s, unhealthyThreshold: 1, \
             http: {{path: /, expectedResponse: {{type: Text, text: '\"backend\":\"{name}\"'}}}}}}}}"
        )
    };
    let both = "{name: cart, port: 80}, {name: stock, port: 80}";
    let documents = [
        route_with_traffic_policy("named", both, "  loadBalancer: {type: RoundRobin, endpointOverride: {extractFrom: [{header: x-endpoint}]}}"),
        route_with_traffic_policy("checked", both, &health_check_for("stock")),
        service("shop", "mixed", &[("127.0.0.1", cart), ("127.0.0.1", broken)]),
        route_with_traffic_policy(
            "ejected",
            "{name: mixed, port: 80}",
            "  loadBalancer: {type: RoundRobin}
  healthCheck: {panicThreshold: 0, passive: {consecutive5XxErrors: 1, baseEjectionTime: 60s, interval: 1s, maxEjectionPercent: 50}}",
        ),
        service_with_zones("zoned", &[(cart, "a"), (stock, "b")]),
        route_with_traffic_policy(
            "weighted",
            "{name: zoned, port: 80}",
            "  loadBalancer: {type: RoundRobin, zoneAware: {weightedZones: [{zone: a, weight: 9}, {zone: b, weight: 1}]}}",
        ),
        route_with_traffic_policy(
            "drained",
            "{name: zoned, port: 80}",
            "  loadBalancer: {type: RoundRobin, zoneAware: {weightedZones: [{zone: a, weight: 0}]}}",
        ),
        backend("first", cart, ""),
        backend("spare", stock, ", fallback: true"),
        route_with_traffic_policy("spared", &[by_backend("first"), by_backend("spare")].join(", "), &health_check_for("stock")),
        route_with_traffic_policy("unspared", &[by_backend("first"), by_backend("spare")].join(", "), &health_check_for("cart")),
        service("shop", "told", &[("127.0.0.1", proxied.port)]),
        route_with_traffic_policy("told", "{name: told, port: 80}", "  proxyProtocol: {version: V2}"),
        service("shop", "vault", &[("127.0.0.1", proxied_tls.port)]),
        route_with_traffic_policy(
            "vault",
            "{name: vault, port: 80}",
            "  proxyProtocol: {version: V2}\n  circuitBreaker: {maxRequestsPerConnection: 2}",
        ),
        config_map("shop", "ours", &authority),
        "
apiVersion: gateway.networking.k8s.io/v1
kind: BackendTLSPolicy
metadata: {name: vault, namespace: shop}
spec:
  targetRefs: [{group: '', kind: Service, name: vault}]
  validation: {hostname: vault.internal, caCertificateRefs: [{group: '', kind: ConfigMap, name: ours}]}
"
        .to_owned(),
    ];
    fixture
        .agent
        .write("all.yaml", &documents.each_ref().map(String::as_str));
    let port = fixture.port;

    let named = get("named.example.com/").header("x-endpoint", &format!("127.0.0.1:{stock}"));
    fixture.wait_for_success(&named).await;
    assert_eq!(
        shares(port, &named, 10).await,
        BTreeMap::from([("stock".to_owned(), 10)])
    );
    for (host, wanted) in [
        ("checked", "stock"),
        ("drained", "stock"),
        ("spared", "stock"),
        ("unspared", "cart"),
    ] {
        let request = get(&format!("{host}.example.com/"));
        fixture.wait_for_success(&request).await;
        assert_eq!(
            shares(port, &request, 10).await,
            BTreeMap::from([(wanted.to_owned(), 10)]),
            "{host}"
        );
    }
    let ejected = get("ejected.example.com/");
    fixture
        .wait_for_response(&ejected, |response| response.status == 500)
        .await;
    fixture.wait_for_success(&ejected).await;
    assert_eq!(
        shares(port, &ejected, 10).await,
        BTreeMap::from([("cart".to_owned(), 10)]),
        "the broken one is left out"
    );
    let by_zone = shares(port, &get("weighted.example.com/"), 200).await;
    // 20 are expected of the other zone.
    assert!((5..=45).contains(&by_zone["stock"]), "{by_zone:?}");
    for (host, name) in [("told.example.com/", "told"), ("vault.example.com/", "vault")] {
        assert_eq!(fixture.wait_for_success(&get(host)).await.backend(), name);
    }
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

/// Envoy's clock decides the weights, so this test has to wait for real time.
#[tokio::test]
async fn slow_start_gives_a_new_endpoint_its_full_share_only_after_the_window() {
    const WINDOW: Duration = Duration::from_secs(5);
    let balancer = format!(
        "  loadBalancer: {{type: RoundRobin, slowStart: {{window: {}s}}}}",
        WINDOW.as_secs()
    );
    let route = route_with_traffic_policy("eased", "{name: new, port: 80}", &balancer);
    let fixture = GatewayFixture::start(&[]).await;
    let port = fixture.port;
    let old = ("127.0.0.1", fixture.cart.port);
    let new = ("127.0.0.1", fixture.stock.port);
    let eased = get("eased.example.com/");
    fixture
        .agent
        .write("all.yaml", &[&service("shop", "new", &[old]), &route]);
    assert_eq!(fixture.wait_for_success(&eased).await.backend(), "cart");
    tokio::time::sleep(WINDOW).await;

    // An endpoint that comes late gets a tenth of its share at first.
    let written = Instant::now();
    fixture
        .agent
        .write("all.yaml", &[&service("shop", "new", &[old, new]), &route]);
    fixture
        .wait_for_response(&eased, |response| response.backend() == "stock")
        .await;
    let came = Instant::now();
    let early = shares(port, &eased, 50).await;
    // Its weight grows with time, so a slow machine sees a larger share. The margin is 8 requests.
    let age = written.elapsed().clamp(WINDOW / 4, WINDOW).as_millis();
    let most = usize::try_from(8 + 50 * age / (age + WINDOW.as_millis())).unwrap();
    assert!(
        early.get("stock").is_none_or(|stock| *stock <= most),
        "more than {most}: {early:?}"
    );
    tokio::time::sleep(WINDOW.saturating_sub(came.elapsed())).await;
    let late = shares(port, &eased, 50).await;
    assert!((20..=30).contains(&late["stock"]), "{late:?}");
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}

#[tokio::test]
async fn prefer_local_sends_requests_to_the_zone_of_the_proxy() {
    let program = envoy::binary();
    let mut fixture = GatewayFixture::start(&[]).await;
    // The Service in front of the proxies: by it Envoy knows which zones there are.
    let proxies = service_with_zones("proxies", &[(fixture.port, "b")]).replace("namespace: shop", "namespace: envoy-gateway-system").replace(
        "metadata: {name: proxies, ",
        "metadata: {name: proxies, labels: {gateway.envoyproxy.io/owning-gateway-name: edge, gateway.envoyproxy.io/owning-gateway-namespace: infra}, ",
    );
    let near = "preferLocal: {minEndpointsThreshold: 1, force: {minEndpointsInZoneThreshold: 1}}";
    let documents = [
        proxies,
        service_with_zones("zoned", &[(fixture.cart.port, "a"), (fixture.stock.port, "b")]),
        route_with_traffic_policy("any", "{name: zoned, port: 80}", "  loadBalancer: {type: RoundRobin}"),
        route_with_traffic_policy(
            "near",
            "{name: zoned, port: 80}",
            &format!("  loadBalancer: {{type: RoundRobin, zoneAware: {{{near}}}}}"),
        ),
    ];
    fixture
        .agent
        .write("all.yaml", &documents.each_ref().map(String::as_str));
    fixture.envoy.stop();
    // The new Envoy must get the zones before its first request.
    fixture
        .agent
        .expect_status("HTTPRoute", "shop/near", "parents: [{}]")
        .await;
    fixture.envoy = Envoy::start_in_zone(&program, "infra/edge", fixture.agent.xds(), "b");
    fixture.wait_for_success(&get("near.example.com/")).await;
    assert_eq!(
        shares(fixture.port, &get("near.example.com/"), 40).await,
        BTreeMap::from([("stock".to_owned(), 40)])
    );
    assert_eq!(
        shares(fixture.port, &get("any.example.com/"), 40).await.len(),
        2,
        "that route doesn't prefer the nearest zone"
    );
    assert_eq!(fixture.nacks(), [] as [&str; 0]);
}
