//! BackendTrafficPolicies: which endpoint gets a request, and what it is told with it.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use axum::Router;
use axum::http::StatusCode;
use gateway_tests::backend::Backend;
use gateway_tests::certificates::{Authority, config_map};
use gateway_tests::client::{Ask, get};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::manifests::{http_route, service};
use tokio::net::TcpListener;

use crate::{Serving, policy};

/// A route to these backends, and its BackendTrafficPolicy.
fn balanced(name: &str, backends: &str, asks: &str) -> String {
    let spec = format!("  hostnames: [{name}.example.com]\n  rules: [{{backendRefs: [{backends}]}}]");
    format!("{}---{}", http_route(name, &spec), policy("BackendTrafficPolicy", name, asks))
}

/// The Service `shop/name` with an endpoint on each port of loopback, each in a zone.
fn in_zones(name: &str, endpoints: &[(u16, &str)]) -> String {
    let addresses: Vec<_> = endpoints.iter().map(|(port, _)| ("127.0.0.1", *port)).collect();
    endpoints.iter().fold(service("shop", name, &addresses), |text, (port, zone)| {
        let end = format!("port: {port}, protocol: TCP}}]\nendpoints: [{{");
        text.replace(&end, &format!("{end}zone: {zone}, "))
    })
}

/// How many of so many answers came from each backend.
async fn shares(port: u16, ask: &Ask, times: usize) -> BTreeMap<String, usize> {
    let mut shares = BTreeMap::new();
    for _ in 0..times {
        let answer = ask.of(port).await.expect("an answer");
        assert_eq!(answer.status, 200, "{answer:?}");
        *shares.entry(answer.backend()).or_default() += 1;
    }
    shares
}

/// A backend that fails every request.
async fn failing() -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has a free port");
    let port = listener.local_addr().expect("a bound socket has an address").port();
    let app = Router::new().fallback(async || StatusCode::INTERNAL_SERVER_ERROR);
    tokio::spawn(async move { axum::serve(listener, app).await });
    port
}

#[tokio::test]
async fn requests_that_are_alike_stay_together_whatever_the_weights() {
    let by_user = "  loadBalancer: {type: ConsistentHash, consistentHash: {type: Headers, headers: [{name: x-user}]}}";
    let marked = "filters: [{type: RequestHeaderModifier, requestHeaderModifier: {set: [{name: x-own, value: '1'}]}}]";
    let documents = [
        // One cluster with weights of localities, and one for each backend, since they have filters of their own.
        balanced("one", "{name: cart, port: 80, weight: 5}, {name: stock, port: 80, weight: 95}", by_user),
        balanced(
            "each",
            &format!("{{name: cart, port: 80, weight: 5, {marked}}}, {{name: stock, port: 80, weight: 95, {marked}}}"),
            by_user,
        ),
        balanced(
            "cookie",
            "{name: cart, port: 80}, {name: stock, port: 80}",
            "  loadBalancer: {type: ConsistentHash, consistentHash: {type: Cookie, cookie: {name: sticky, ttl: 60s}}}",
        ),
    ];
    let serving = Serving::start(&documents.each_ref().map(String::as_str)).await;
    for host in ["one.example.com/", "each.example.com/"] {
        serving.ask(&get(host)).await;
        let mut shares: BTreeMap<String, usize> = BTreeMap::new();
        for user in 0..200 {
            let ask = get(host).header("x-user", &format!("user-{user}"));
            let backend = ask.of(serving.port).await.unwrap().backend();
            for _ in 0..3 {
                assert_eq!(ask.of(serving.port).await.unwrap().backend(), backend, "{host} {user}");
            }
            *shares.entry(backend).or_default() += 1;
        }
        // Ten are expected of `cart`, with a standard deviation of three.
        let cart = shares.get("cart").copied().unwrap_or_default();
        assert!((1..=25).contains(&cart) && shares.get("stock") == Some(&(200 - cart)), "{host}: {shares:?}");
    }
    let first = serving.ask(&get("cookie.example.com/")).await;
    let cookie = first.header("set-cookie").and_then(|cookie| cookie.split(';').next()).unwrap();
    let again = get("cookie.example.com/").header("cookie", cookie);
    assert_eq!(shares(serving.port, &again, 20).await, BTreeMap::from([(first.backend(), 20)]));
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn endpoints_get_what_they_can_take() {
    const WINDOW: Duration = Duration::from_secs(5);
    let authority = Authority::new();
    let pair = authority.certificate("vault.internal");
    let (told, told_first) =
        (Backend::start_proxied("told", None).await, Backend::start_proxied("vault", Some(&pair)).await);
    let broken = failing().await;
    let serving = Serving::start(&[]).await;
    let (cart, stock) = (serving.cart.port, serving.stock.port);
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
    // Only the backend that says so of itself is well.
    let well = |name: &str| {
        format!(
            "  healthCheck: {{panicThreshold: 0, active: {{type: HTTP, interval: 1s, unhealthyThreshold: 1, \
             http: {{path: /, expectedResponse: {{type: Text, text: '\"backend\":\"{name}\"'}}}}}}}}"
        )
    };
    let both = "{name: cart, port: 80}, {name: stock, port: 80}";
    let documents = [
        service("shop", "new", &[("127.0.0.1", cart)]),
        balanced("eased", "{name: new, port: 80}", &format!("  loadBalancer: {{type: RoundRobin, slowStart: {{window: {}s}}}}", WINDOW.as_secs())),
        balanced("named", both, "  loadBalancer: {type: RoundRobin, endpointOverride: {extractFrom: [{header: x-endpoint}]}}"),
        balanced("checked", both, &well("stock")),
        service("shop", "mixed", &[("127.0.0.1", cart), ("127.0.0.1", broken)]),
        balanced(
            "ejected",
            "{name: mixed, port: 80}",
            "  loadBalancer: {type: RoundRobin}
  healthCheck: {panicThreshold: 0, passive: {consecutive5XxErrors: 1, baseEjectionTime: 60s, interval: 1s, maxEjectionPercent: 50}}",
        ),
        in_zones("zoned", &[(cart, "a"), (stock, "b")]),
        balanced(
            "weighted",
            "{name: zoned, port: 80}",
            "  loadBalancer: {type: RoundRobin, zoneAware: {weightedZones: [{zone: a, weight: 9}, {zone: b, weight: 1}]}}",
        ),
        balanced(
            "drained",
            "{name: zoned, port: 80}",
            "  loadBalancer: {type: RoundRobin, zoneAware: {weightedZones: [{zone: a, weight: 0}]}}",
        ),
        backend("first", cart, ""),
        backend("spare", stock, ", fallback: true"),
        balanced("spared", &[by_backend("first"), by_backend("spare")].join(", "), &well("stock")),
        balanced("unspared", &[by_backend("first"), by_backend("spare")].join(", "), &well("cart")),
        service("shop", "told", &[("127.0.0.1", told.port)]),
        balanced("told", "{name: told, port: 80}", "  proxyProtocol: {version: V2}"),
        service("shop", "vault", &[("127.0.0.1", told_first.port)]),
        balanced(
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
    serving.agent.write("all.yaml", &documents.each_ref().map(String::as_str));
    let port = serving.port;
    assert_eq!(serving.ask(&get("eased.example.com/")).await.backend(), "cart");
    let began = Instant::now();

    let named = get("named.example.com/").header("x-endpoint", &format!("127.0.0.1:{stock}"));
    assert_eq!(shares(port, &named, 10).await, BTreeMap::from([("stock".to_owned(), 10)]));
    for (host, wanted) in [("checked", "stock"), ("drained", "stock"), ("spared", "stock"), ("unspared", "cart")] {
        let ask = get(&format!("{host}.example.com/"));
        serving.ask(&ask).await;
        assert_eq!(shares(port, &ask, 10).await, BTreeMap::from([(wanted.to_owned(), 10)]), "{host}");
    }
    let ejected = get("ejected.example.com/");
    serving.until(&ejected, |answer| answer.status == 500).await;
    serving.ask(&ejected).await;
    assert_eq!(
        shares(port, &ejected, 10).await,
        BTreeMap::from([("cart".to_owned(), 10)]),
        "the broken one is left out"
    );
    let by_zone = shares(port, &get("weighted.example.com/"), 200).await;
    // 20 are expected of the other zone.
    assert!((5..=45).contains(&by_zone["stock"]), "{by_zone:?}");
    for (host, name) in [("told.example.com/", "told"), ("vault.example.com/", "vault")] {
        assert_eq!(serving.ask(&get(host)).await.backend(), name);
    }

    // An endpoint that comes late gets a tenth of its share at first.
    tokio::time::sleep(WINDOW.saturating_sub(began.elapsed())).await;
    serving
        .agent
        .write("all.yaml", &[&service("shop", "new", &[("127.0.0.1", cart), ("127.0.0.1", stock)]), &documents[1]]);
    let eased = get("eased.example.com/");
    serving.until(&eased, |answer| answer.backend() == "stock").await;
    let came = Instant::now();
    let early = shares(port, &eased, 50).await;
    // A machine that was busy meanwhile has seen its share grow.
    let is_early = came.elapsed() < WINDOW / 4;
    assert!(!is_early || early.get("stock").is_none_or(|stock| *stock <= 18), "{early:?}");
    tokio::time::sleep(WINDOW.saturating_sub(came.elapsed())).await;
    let late = shares(port, &eased, 50).await;
    assert!((20..=30).contains(&late["stock"]), "{late:?}");
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}

#[tokio::test]
async fn a_proxy_prefers_its_own_zone() {
    let program = envoy::binary();
    let mut serving = Serving::start(&[]).await;
    // The Service in front of the proxies: by it Envoy knows which zones there are.
    let proxies = in_zones("proxies", &[(serving.port, "b")]).replace("namespace: shop", "namespace: envoy-gateway-system").replace(
        "metadata: {name: proxies, ",
        "metadata: {name: proxies, labels: {gateway.envoyproxy.io/owning-gateway-name: edge, gateway.envoyproxy.io/owning-gateway-namespace: infra}, ",
    );
    let near = "preferLocal: {minEndpointsThreshold: 1, force: {minEndpointsInZoneThreshold: 1}}";
    let documents = [
        proxies,
        in_zones("zoned", &[(serving.cart.port, "a"), (serving.stock.port, "b")]),
        balanced("any", "{name: zoned, port: 80}", "  loadBalancer: {type: RoundRobin}"),
        balanced(
            "near",
            "{name: zoned, port: 80}",
            &format!("  loadBalancer: {{type: RoundRobin, zoneAware: {{{near}}}}}"),
        ),
    ];
    serving.agent.write("all.yaml", &documents.each_ref().map(String::as_str));
    serving.envoy = Envoy::start_in_zone(&program, "infra/edge", serving.agent.xds(), "b");
    serving.ask(&get("near.example.com/")).await;
    assert_eq!(shares(serving.port, &get("near.example.com/"), 40).await, BTreeMap::from([("stock".to_owned(), 40)]));
    assert_eq!(shares(serving.port, &get("any.example.com/"), 40).await.len(), 2, "nobody asked for the nearest there");
    assert_eq!(serving.rejections(), [] as [&str; 0]);
}
