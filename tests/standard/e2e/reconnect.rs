//! A proxy that comes back: what changed meanwhile is in use as soon as any other change, and coming back costs nothing.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use envoy_types::pb::envoy::config::core::v3::transport_socket;
use envoy_types::pb::envoy::config::listener::v3::filter::ConfigType;
use envoy_types::pb::envoy::config::listener::v3::{Filter, Listener};
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use envoy_types::pb::envoy::extensions::transport_sockets::tls::v3::DownstreamTlsContext;
use envoy_types::pb::google::protobuf::Duration as WireDuration;
use gateway_agent_xds::ledger::NodeDelivery;
use gateway_agent_xds::service::XdsOptions;
use gateway_infra::bootstrap::BootstrapOptions;
use gateway_tests::agent::Agent;
use gateway_tests::backend::EchoBackend;
use gateway_tests::certificates::{TestCa, secret};
use gateway_tests::client::{TestResponse, get, loopback};
use gateway_tests::envoy::{self, Envoy};
use gateway_tests::load::Load;
use gateway_tests::manifests::{GATEWAY, http_route, service};
use gateway_tests::ports;
use gateway_tests::wait::{self, WAIT_TIMEOUT};
use gateway_tests::xds_server::TestXdsServer;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use prost::Message as _;
use tokio::net::TcpListener;

/// What an agent makes of these objects.
async fn translate_to_xds(documents: &[&str]) -> XdsResources {
    let agent = Agent::start(documents).await;
    agent
        .snapshots()
        .get("infra/edge")
        .map(|snapshot| XdsResources::clone(&snapshot.table))
        .unwrap_or_default()
}

/// The same with other clusters and listeners, on the same endpoints, secrets and routes. Listeners say so: they answer
/// with `server: NAME`.
fn with_changed_clusters_and_listeners(table: &XdsResources, server: &str, seconds: i64) -> XdsResources {
    let mut edited = table.clone();
    for resource in table.of(ResourceType::Cluster).iter() {
        let mut cluster = Cluster::decode(&*resource.body).unwrap_or_default();
        cluster.connect_timeout = Some(WireDuration {
            seconds,
            ..WireDuration::default()
        });
        edited
            .of_mut(ResourceType::Cluster)
            .insert(Arc::new(Resource::new(&*resource.name, cluster.encode_to_vec())));
    }
    let rename = |filter: &mut Filter| {
        if let Some(ConfigType::TypedConfig(any)) = &mut filter.config_type {
            let mut manager = HttpConnectionManager::decode(&*any.value).unwrap_or_default();
            (manager.server_name, manager.server_header_transformation) = (server.to_owned(), 0);
            any.value = manager.encode_to_vec();
        }
    };
    for resource in table.of(ResourceType::Listener).iter() {
        let mut listener = Listener::decode(&*resource.body).unwrap_or_default();
        for chain in listener
            .filter_chains
            .iter_mut()
            .chain(&mut listener.default_filter_chain)
        {
            for filter in &mut chain.filters {
                rename(filter);
            }
        }
        edited
            .of_mut(ResourceType::Listener)
            .insert(Arc::new(Resource::new(&*resource.name, listener.encode_to_vec())));
    }
    edited
}

/// The same with clusters that warm until their endpoints are sent. By default, they give up after 15 s.
fn without_endpoint_timeout(table: &XdsResources) -> XdsResources {
    let mut edited = table.clone();
    let mut changed = 0;
    for resource in table.of(ResourceType::Cluster).iter() {
        let mut cluster = Cluster::decode(&*resource.body).expect("it is a cluster");
        let Some(source) = cluster
            .eds_cluster_config
            .as_mut()
            .and_then(|eds| eds.eds_config.as_mut())
        else {
            continue;
        };
        source.initial_fetch_timeout = Some(WireDuration::default());
        edited
            .of_mut(ResourceType::Cluster)
            .insert(Arc::new(Resource::new(&*resource.name, cluster.encode_to_vec())));
        changed += 1;
    }
    assert!(changed > 0, "no cluster uses EDS");
    edited
}

/// The only proxy, once it acknowledged all it is served.
async fn wait_until_acked(server: &TestXdsServer) -> NodeDelivery {
    wait::until("a proxy that has all", async || {
        let proxy = server
            .ledger
            .read()
            .into_iter()
            .next()
            .ok_or_else(|| "no proxy is connected".to_owned())?;
        let required_types = [
            ResourceType::Cluster,
            ResourceType::Endpoints,
            ResourceType::Listener,
            ResourceType::Route,
        ];
        let has = |kind| {
            proxy
                .types
                .get(kind)
                .is_some_and(|delivery| delivery.acknowledged.is_some() && delivery.held.is_empty())
        };
        if required_types.iter().all(has) {
            Ok(proxy)
        } else {
            Err(format!("{proxy:?}"))
        }
    })
    .await
}

#[tokio::test]
async fn clusters_changed_during_a_disconnect_get_their_endpoints_again_and_finish_warming() {
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let authority = TestCa::new();
    let port = ports::HTTPS;
    let xds = ports::XDS;
    let tls = "protocol: HTTPS, hostname: shop.example.com, tls: {certificateRefs: [{name: shop}]}";
    let gateway = GATEWAY
        .replace("protocol: HTTP", tls)
        .replace("port: 8080", &format!("port: {port}"));
    let table = translate_to_xds(&[
        &gateway,
        &secret("infra", "shop", &authority.certificate("shop.example.com")),
        &service("shop", "cart", &[("127.0.0.1", cart.port)]),
        &http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
    ])
    .await;
    let table = without_endpoint_timeout(&table);
    let start = async |name: &str, seconds| {
        TestXdsServer::start(
            loopback(xds),
            with_changed_clusters_and_listeners(&table, name, seconds),
            XdsOptions::default(),
        )
        .await
    };
    let mut server = start("server-0", 10).await;
    let envoy = Envoy::start(&program, "infra/edge", loopback(xds));
    let answers_as = async |name: &str| {
        wait::until(name, async || {
            match get("shop.example.com/").over_tls(port, authority.client_config()).await {
                Ok(response) if response.status == 200 && response.header("server") == Some(name) => Ok(()),
                other => Err(format!("{other:?}\n{}", envoy.log())),
            }
        })
        .await;
    };
    answers_as("server-0").await;
    wait_until_acked(&server).await;

    for (round, seconds) in (1..=6).zip(11..) {
        server.stop().await;
        let name = format!("server-{round}");
        server = start(&name, seconds).await;
        answers_as(&name).await;
        // Envoy ACKs no cluster while one is warming.
        wait_until_acked(&server).await;
    }
}

/// An Envoy with this limit of its backoff, and the socket where it expects its xDS server.
async fn envoy_without_xds_server(reconnect_seconds: Option<u32>) -> (Envoy, TcpListener) {
    let socket = TcpListener::bind(loopback(0)).await.expect("loopback has a free port");
    let port = socket.local_addr().expect("a bound socket has an address").port();
    let options = BootstrapOptions {
        reconnect_seconds,
        ..BootstrapOptions::standalone("127.0.0.1", port)
    };
    (Envoy::start_with(&envoy::binary(), "infra/edge", &options), socket)
}

#[tokio::test]
async fn proxy_with_the_backoff_of_a_cluster_retries_more_often_than_by_default_and_at_random_times() {
    let (envoy, socket) = envoy_without_xds_server(BootstrapOptions::in_container("", "").reconnect_seconds).await;
    let next_attempt = async || {
        let attempt = tokio::time::timeout(WAIT_TIMEOUT, socket.accept()).await;
        assert!(attempt.is_ok(), "no further attempt\n{}", envoy.log());
    };
    next_attempt().await;

    let (_default_envoy, default_socket) = envoy_without_xds_server(None).await;
    let default_attempts = Arc::new(AtomicUsize::new(0));
    let counted = Arc::clone(&default_attempts);
    tokio::spawn(async move {
        while default_socket.accept().await.is_ok() {
            counted.fetch_add(1, Ordering::SeqCst);
        }
    });
    let mut gaps = Vec::new();
    for _ in 0..19 {
        let started = Instant::now();
        next_attempt().await;
        gaps.push(started.elapsed());
    }
    // The default backoff grows to 30 s, so about 7 attempts are expected.
    let default_attempts = default_attempts.load(Ordering::SeqCst);
    assert!(
        default_attempts < 14,
        "{default_attempts} attempts by default, beside {gaps:?}"
    );
    // From the sixth attempt on, the backoff is at its cap.
    let capped = &gaps[6..];
    let spread = capped
        .iter()
        .max()
        .unwrap()
        .saturating_sub(*capped.iter().min().unwrap());
    assert!(spread > Duration::from_millis(100), "no jitter: {gaps:?}");
}

#[tokio::test]
async fn xds_streams_end_at_max_connection_age_without_failing_requests() {
    let program = envoy::binary();
    let cart = EchoBackend::start("cart").await;
    let port = ports::HTTP;
    let xds = ports::XDS;
    let table = translate_to_xds(&[
        &GATEWAY.replace("port: 8080", &format!("port: {port}")),
        &service("shop", "cart", &[("127.0.0.1", cart.port)]),
        &http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
    ])
    .await;
    let options = XdsOptions {
        max_connection_age: Duration::from_millis(500),
        ..XdsOptions::default()
    };
    let server = TestXdsServer::start(
        loopback(xds),
        with_changed_clusters_and_listeners(&table, "server-0", 10),
        options,
    )
    .await;
    let envoy = Envoy::start(&program, "infra/edge", loopback(xds));
    let answers_as = async |name: &str| {
        let holds = |response: &TestResponse| response.status == 200 && response.header("server") == Some(name);
        get("x/").send_until(port, holds, || envoy.log()).await;
    };
    answers_as("server-0").await;
    let load = Load::start(2, port, &get("x/"));
    let mut since = wait_until_acked(&server).await.connected_since;
    for (round, seconds) in (1..=4).zip(11..) {
        since = wait::until("another stream", async || match server.ledger.read().first() {
            Some(proxy) if proxy.connected_since > since => Ok(proxy.connected_since),
            other => Err(format!("{other:?}")),
        })
        .await;
        let name = format!("server-{round}");
        server.publish(with_changed_clusters_and_listeners(&table, &name, seconds));
        answers_as(&name).await;
    }
    let tally = load.stop().await;
    println!(
        "4 streams grew old: {} of {} requests failed",
        tally.failed.len(),
        tally.total()
    );
    assert!(tally.failed.is_empty(), "{:?}", tally.failed.first());
}

/// The same, with proxies waiting this long for the certificates of listeners; `None` is Envoy's default.
fn with_secret_timeout(table: &XdsResources, timeout: Option<WireDuration>) -> XdsResources {
    let mut edited = table.clone();
    for resource in table.of(ResourceType::Listener).iter() {
        let mut listener = Listener::decode(&*resource.body).unwrap_or_default();
        for socket in listener
            .filter_chains
            .iter_mut()
            .filter_map(|chain| chain.transport_socket.as_mut())
        {
            let Some(transport_socket::ConfigType::TypedConfig(any)) = &mut socket.config_type else {
                continue;
            };
            let mut tls = DownstreamTlsContext::decode(&*any.value).unwrap_or_default();
            let secrets = tls
                .common_tls_context
                .iter_mut()
                .flat_map(|context| &mut context.tls_certificate_sds_secret_configs);
            for secret in secrets {
                if let Some(source) = &mut secret.sds_config {
                    source.initial_fetch_timeout = timeout;
                }
            }
            any.value = tls.encode_to_vec();
        }
        edited
            .of_mut(ResourceType::Listener)
            .insert(Arc::new(Resource::new(&*resource.name, listener.encode_to_vec())));
    }
    edited
}

#[tokio::test]
async fn patch_that_names_a_missing_secret_closes_only_its_listener_after_the_timeout() {
    let cart = EchoBackend::start("cart").await;
    let authority = TestCa::new();
    let xds = ports::XDS;
    let plain = ports::HTTP;
    let secure = ports::HTTPS;
    let gateway = format!(
        "apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: infra}}
spec:
  gatewayClassName: eg
  listeners:
  - {{name: http, port: {plain}, protocol: HTTP, allowedRoutes: {{namespaces: {{from: All}}}}}}
  - {{name: https, port: {secure}, protocol: HTTPS, allowedRoutes: {{namespaces: {{from: All}}}}, tls: {{certificateRefs: [{{name: shop}}]}}}}"
    );
    let class = GATEWAY
        .split("---")
        .find(|document| document.contains("kind: GatewayClass"))
        .unwrap();
    let objects = [
        class,
        &gateway,
        &secret("infra", "shop", &authority.certificate("shop.example.com")),
        &service("shop", "cart", &[("127.0.0.1", cart.port)]),
        &http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
    ];
    let complete = translate_to_xds(&objects).await;
    let listener = complete
        .of(ResourceType::Listener)
        .iter()
        .find(|listener| listener.name.contains("https"))
        .unwrap();
    let patch = format!(
        "apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {{name: wrong-secret, namespace: infra}}
spec:
  targetRef: {{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}
  type: JSONPatch
  jsonPatches:
  - type: {}
    name: {}
    operation:
      op: replace
      path: /filter_chains/0/transport_socket/typed_config/common_tls_context/tls_certificate_sds_secret_configs/0/name
      value: infra/missing",
        ResourceType::Listener.type_url(),
        listener.name
    );
    let without_secret = translate_to_xds(&[objects.as_slice(), &[&patch]].concat()).await;
    let server = TestXdsServer::start(loopback(xds), without_secret, XdsOptions::default()).await;
    let envoy = Envoy::start(&envoy::binary(), "infra/edge", loopback(xds));
    // Envoy waits 15 s for the secret before it listens.
    let serving = wait::within(
        Duration::from_secs(15) + WAIT_TIMEOUT,
        "the plain listener",
        async || match get("shop.example.com/").send(plain).await {
            Ok(response) if response.status == 200 => Ok(()),
            other => Err(format!("{other:?}\n{}", envoy.log())),
        },
    );
    serving.await.unwrap();
    let request = async || {
        get("shop.example.com/")
            .over_tls(secure, authority.client_config())
            .await
    };
    assert!(request().await.is_err(), "TLS without a certificate");
    assert!(
        get("shop.example.com/").send(secure).await.is_err(),
        "plain text on the TLS port"
    );

    server.publish(complete);
    assert_eq!(wait::until("TLS", request).await.status, 200);
}

/// Versions of Envoy Gateway differ in this timeout, so a take-over, or the way back, changes it under running proxies.
#[tokio::test]
async fn tls_keeps_serving_when_the_next_xds_server_changes_the_sds_fetch_timeout() {
    let cart = EchoBackend::start("cart").await;
    let authority = TestCa::new();
    let port = ports::HTTPS;
    let xds = ports::XDS;
    let tls = "protocol: HTTPS, hostname: shop.example.com, tls: {certificateRefs: [{name: shop}]}";
    let table = translate_to_xds(&[
        &GATEWAY
            .replace("protocol: HTTP", tls)
            .replace("port: 8080", &format!("port: {port}")),
        &secret("infra", "shop", &authority.certificate("shop.example.com")),
        &service("shop", "cart", &[("127.0.0.1", cart.port)]),
        &http_route("checkout", "  rules: [{backendRefs: [{name: cart, port: 80}]}]"),
    ])
    .await;
    let start = async |name: &str, timeout| {
        let table = with_secret_timeout(&with_changed_clusters_and_listeners(&table, name, 10), timeout);
        TestXdsServer::start(loopback(xds), table, XdsOptions::default()).await
    };
    let mut server = start("first", None).await;
    let envoy = Envoy::start(&envoy::binary(), "infra/edge", loopback(xds));
    let request = async || get("shop.example.com/").over_tls(port, authority.client_config()).await;
    wait::until("TLS", request).await;
    for (name, timeout) in [("endless", Some(WireDuration::default())), ("default", None)] {
        server.stop().await;
        server = start(name, timeout).await;
        // Every request must succeed. A listener that waits for its secret in vain never answers, or has no certificate.
        wait::until(&format!("the listener of {name}"), async || {
            let response = request().await.unwrap();
            if response.header("server") == Some(name) {
                Ok(())
            } else {
                Err(envoy.log())
            }
        })
        .await;
    }
}
