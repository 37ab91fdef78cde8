//! The xDS server over real gRPC, in one process: what a client sees on the wire.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use envoy_types::pb::envoy::config::core::v3::Node;
use envoy_types::pb::envoy::service::discovery::v3::aggregated_discovery_service_client::AggregatedDiscoveryServiceClient;
use envoy_types::pb::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse,
};
use envoy_types::pb::envoy::service::secret::v3::secret_discovery_service_client::SecretDiscoveryServiceClient;
use envoy_types::pb::google::rpc::Status as WireStatus;
use gateway_agent_xds::cache::SnapshotCache;
use gateway_agent_xds::ledger::{Ledger, NodeDelivery};
use gateway_agent_xds::metrics::XdsMetrics;
use gateway_agent_xds::service::{XdsOptions, XdsServer};
use gateway_tests::wait::{self, WAIT_TIMEOUT};
use gateway_xds::table::ResourceType::{Cluster, Endpoints, Listener, Route, Secret};
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::wrappers::ReceiverStream;
use tonic::transport::Channel;
use tonic::{Code, Streaming};

/// A limit that no test reaches.
const NEVER: Duration = Duration::from_hours(1);

struct TestServer {
    cache: SnapshotCache,
    ledger: Ledger,
    registry: prometheus_client::registry::Registry,
    channel: Channel,
    stop: Option<oneshot::Sender<()>>,
    server: tokio::task::JoinHandle<()>,
}

async fn start() -> TestServer {
    start_with(XdsOptions {
        hold_limit: Duration::from_millis(700),
        ..XdsOptions::default()
    })
    .await
}

async fn start_with(options: XdsOptions) -> TestServer {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let cache = SnapshotCache::new();
    let ledger = Ledger::new();
    let mut registry = prometheus_client::registry::Registry::default();
    let metrics = XdsMetrics::new(&mut registry);
    let server = XdsServer::new(cache.clone(), ledger.clone(), metrics, options);
    let (stop, stopped) = oneshot::channel::<()>();
    let server = tokio::spawn(async move { server.serve(listener, async { drop(stopped.await) }).await.unwrap() });
    let channel = Channel::from_shared(format!("http://{address}"))
        .unwrap()
        .connect()
        .await
        .unwrap();
    TestServer {
        cache,
        ledger,
        registry,
        channel,
        stop: Some(stop),
        server,
    }
}

impl TestServer {
    fn publish(&self, resources: &[(ResourceType, &str, &'static [u8])]) {
        let mut table = XdsResources::default();
        for (kind, name, body) in resources {
            table.of_mut(*kind).insert(Arc::new(Resource::new(*name, *body)));
        }
        self.cache
            .publish(&Arc::from("infra/edge"), Arc::new(table), SystemTime::now());
    }

    async fn delta(&self) -> DeltaClient {
        let (requests, receiver) = mpsc::channel(8);
        let responses = AggregatedDiscoveryServiceClient::new(self.channel.clone())
            .delta_aggregated_resources(ReceiverStream::new(receiver))
            .await
            .unwrap()
            .into_inner();
        DeltaClient {
            requests,
            responses,
            has_sent_node: false,
        }
    }

    /// The only proxy, once `done` holds for it.
    async fn proxy(&self, done: impl Fn(&NodeDelivery) -> bool) -> NodeDelivery {
        wait::until("the proxy's entry in the ledger", async || {
            let nodes = self.ledger.read();
            nodes.iter().find(|node| done(node)).cloned().ok_or(nodes)
        })
        .await
    }
}

struct DeltaClient {
    requests: mpsc::Sender<DeltaDiscoveryRequest>,
    responses: Streaming<DeltaDiscoveryResponse>,
    has_sent_node: bool,
}

fn node() -> Option<Node> {
    Some(Node {
        id: "proxy-1".into(),
        cluster: "infra/edge".into(),
        ..Node::default()
    })
}

impl DeltaClient {
    async fn send(&mut self, kind: ResourceType, request: DeltaDiscoveryRequest) {
        let node = if self.has_sent_node { None } else { node() };
        self.has_sent_node = true;
        let request = DeltaDiscoveryRequest {
            type_url: kind.type_url().into(),
            node,
            ..request
        };
        self.requests.send(request).await.unwrap();
    }

    async fn subscribe(&mut self, kind: ResourceType, names: &[&str]) {
        let resource_names_subscribe = names.iter().map(ToString::to_string).collect();
        self.send(
            kind,
            DeltaDiscoveryRequest {
                resource_names_subscribe,
                ..Default::default()
            },
        )
        .await;
    }

    async fn ack_or_nack(&mut self, response: &DeltaDiscoveryResponse, error: Option<&str>) {
        let kind = ResourceType::from_type_url(&response.type_url).unwrap();
        let error_detail = error.map(|text| WireStatus {
            message: text.into(),
            ..Default::default()
        });
        let response_nonce = response.nonce.clone();
        self.send(
            kind,
            DeltaDiscoveryRequest {
                response_nonce,
                error_detail,
                ..Default::default()
            },
        )
        .await;
    }

    async fn next(&mut self) -> DeltaDiscoveryResponse {
        let next = tokio::time::timeout(WAIT_TIMEOUT, self.responses.message()).await;
        next.expect("no response came").unwrap().unwrap()
    }

    async fn expect_silence(&mut self, time: Duration) {
        let next = tokio::time::timeout(time, self.responses.message()).await;
        assert!(next.is_err(), "{next:?}");
    }
}

fn line(response: &DeltaDiscoveryResponse) -> String {
    let kind = ResourceType::from_type_url(&response.type_url).unwrap();
    let added = response.resources.iter().map(|resource| format!(" +{}", resource.name));
    let removed = response.removed_resources.iter().map(|name| format!(" -{name}"));
    kind.label().to_owned() + &added.chain(removed).collect::<String>()
}

#[tokio::test]
async fn a_proxy_waits_for_its_snapshot_and_is_in_the_ledger() {
    let xds_server = start().await;
    let mut proxy = xds_server.delta().await;
    proxy.subscribe(Cluster, &[]).await;
    proxy.expect_silence(Duration::from_millis(100)).await;
    assert_eq!(xds_server.proxy(|_| true).await.snapshot, None);
    xds_server.publish(&[(Cluster, "a", b"1"), (Listener, "l", b"1")]);
    let clusters = proxy.next().await;
    assert_eq!(line(&clusters), "cluster +a");
    let resource = clusters.resources.first().unwrap();
    assert_eq!(resource.version, Resource::new("a", &b"1"[..]).version_info());
    assert_eq!(resource.resource.as_ref().unwrap().value, b"1");
    proxy.ack_or_nack(&clusters, None).await;
    proxy.subscribe(Listener, &[]).await;
    assert_eq!(line(&proxy.next().await), "listener +l");
    xds_server
        .proxy(|node| {
            node.types
                .get(&Listener)
                .is_some_and(|delivery| delivery.sent.is_some())
        })
        .await;
    let entry = xds_server
        .proxy(|node| {
            node.types
                .get(&Cluster)
                .is_some_and(|delivery| delivery.acknowledged.is_some())
        })
        .await;
    assert_eq!(
        entry.snapshot,
        xds_server
            .cache
            .get("infra/edge")
            .map(|snapshot| snapshot.version.clone())
    );
    assert_eq!(entry.types.get(&Cluster).unwrap().subscribed, 1);

    drop(proxy);
    wait::until("an empty ledger", async || {
        let nodes = xds_server.ledger.read();
        if nodes.is_empty() { Ok(()) } else { Err(nodes) }
    })
    .await;
}

#[tokio::test]
async fn nack_is_counted_and_recorded_with_its_message() {
    let xds_server = start().await;
    xds_server.publish(&[(Route, "r", b"1")]);
    let mut proxy = xds_server.delta().await;
    proxy.subscribe(Route, &["r"]).await;
    let first = proxy.next().await;
    proxy.ack_or_nack(&first, Some("missing closing ): a(")).await;
    let entry = xds_server
        .proxy(|node| {
            node.types
                .get(&Route)
                .is_some_and(|delivery| delivery.rejected.is_some())
        })
        .await;
    let rejection = entry.types.get(&Route).unwrap().rejected.clone().unwrap();
    assert_eq!(rejection.text, "missing closing ): a(");
    assert_eq!(
        rejection
            .resources
            .iter()
            .map(|resource| &*resource.name)
            .collect::<Vec<_>>(),
        ["r"]
    );
    proxy.expect_silence(Duration::from_millis(100)).await;
    let mut text = String::new();
    prometheus_client::encoding::text::encode(&mut text, &xds_server.registry).unwrap();
    let url = Route.type_url();
    assert!(
        text.contains(&format!("xds_nack_total{{nodeID=\"proxy-1\",typeURL=\"{url}\"}} 1")),
        "{text}"
    );

    xds_server.publish(&[(Route, "r", b"2")]);
    let second = proxy.next().await;
    proxy.ack_or_nack(&second, None).await;
    xds_server
        .proxy(|node| {
            node.types
                .get(&Route)
                .is_some_and(|delivery| delivery.rejected.is_none())
        })
        .await;
}

/// A proxy that has acknowledged the route `r`, which needs no cluster.
async fn proxy_with_a_route(xds_server: &TestServer) -> DeltaClient {
    xds_server.publish(&[(Route, "r", b"1")]);
    let mut proxy = xds_server.delta().await;
    proxy.subscribe(Cluster, &[]).await;
    let clusters = proxy.next().await;
    proxy.ack_or_nack(&clusters, None).await;
    proxy.subscribe(Route, &["r"]).await;
    let routes = proxy.next().await;
    proxy.ack_or_nack(&routes, None).await;
    xds_server
        .proxy(|node| {
            node.types
                .get(&Route)
                .is_some_and(|delivery| delivery.acknowledged.is_some())
        })
        .await;
    proxy
}

#[tokio::test]
async fn route_is_held_while_its_cluster_is_unacked() {
    let xds_server = start_with(XdsOptions {
        hold_limit: NEVER,
        ..XdsOptions::default()
    })
    .await;
    let mut proxy = proxy_with_a_route(&xds_server).await;
    xds_server.publish(&[(Cluster, "b", b"1"), (Route, "r", b"\x0a\x01b")]);
    assert_eq!(line(&proxy.next().await), "cluster +b");
    let entry = xds_server
        .proxy(|node| node.types.get(&Route).is_some_and(|delivery| !delivery.held.is_empty()))
        .await;
    let held = entry.types.get(&Route).unwrap().held.first().unwrap().clone();
    assert_eq!(
        (&*held.name, held.because.as_str()),
        ("r", "cluster b is not acknowledged yet")
    );
    proxy.expect_silence(Duration::from_millis(200)).await;
}

#[tokio::test]
async fn route_of_an_unacked_cluster_is_sent_at_the_hold_limit() {
    let hold_limit = Duration::from_millis(700);
    let xds_server = start_with(XdsOptions {
        hold_limit,
        ..XdsOptions::default()
    })
    .await;
    let mut proxy = proxy_with_a_route(&xds_server).await;
    let published = Instant::now();
    xds_server.publish(&[(Cluster, "b", b"1"), (Route, "r", b"\x0a\x01b")]);
    assert_eq!(line(&proxy.next().await), "cluster +b");
    assert_eq!(line(&proxy.next().await), "route configuration +r");
    assert!(published.elapsed() >= hold_limit, "{:?}", published.elapsed());
}

#[tokio::test]
async fn a_reconnecting_proxy_is_sent_only_what_it_lacks() {
    let xds_server = start().await;
    xds_server.publish(&[(Cluster, "a", b"1"), (Cluster, "b", b"2")]);
    let mut proxy = xds_server.delta().await;
    let versions = BTreeMap::from([("a", &b"1"[..]), ("b", b"old")]);
    let initial_resource_versions = versions
        .into_iter()
        .map(|(name, body)| (name.to_owned(), Resource::new(name, body).version_info()))
        .collect();
    proxy
        .send(
            Cluster,
            DeltaDiscoveryRequest {
                initial_resource_versions,
                ..Default::default()
            },
        )
        .await;
    assert_eq!(line(&proxy.next().await), "cluster +b");
}

/// The first request for endpoints is read when the changed cluster is already on its way.
#[tokio::test]
async fn a_reconnecting_proxy_is_sent_the_endpoints_of_changed_clusters() {
    let xds_server = start().await;
    xds_server.publish(&[(Cluster, "a", b"\x0a\x01a\x12\x01n"), (Endpoints, "a", b"1")]);
    let mut proxy = xds_server.delta().await;
    let has = |name: &str, body: &'static [u8]| DeltaDiscoveryRequest {
        initial_resource_versions: BTreeMap::from([(name.to_owned(), Resource::new(name, body).version_info())])
            .into_iter()
            .collect(),
        ..Default::default()
    };
    proxy.send(Cluster, has("a", b"old")).await;
    assert_eq!(line(&proxy.next().await), "cluster +a");
    let endpoints = DeltaDiscoveryRequest {
        resource_names_subscribe: vec!["a".into()],
        ..has("a", b"1")
    };
    proxy.send(Endpoints, endpoints).await;
    assert_eq!(line(&proxy.next().await), "endpoints +a");
}

/// The `max_connection_age` of the tests of it.
const MAX_AGE: Duration = Duration::from_millis(300);

/// The least age at which a stream ends: the server varies [`MAX_AGE`], so that proxies don't reconnect together.
const LEAST_AGE: Duration = Duration::from_millis(240);

/// How long a stream lasts that is sent one response.
async fn stream_lifetime(grace: Duration, acks: bool) -> Duration {
    let options = XdsOptions {
        max_connection_age: MAX_AGE,
        max_connection_age_grace: grace,
        ..XdsOptions::default()
    };
    let xds_server = start_with(options).await;
    xds_server.publish(&[(Cluster, "a", b"1")]);
    let opened = Instant::now();
    let mut proxy = xds_server.delta().await;
    proxy.subscribe(Cluster, &[]).await;
    let clusters = proxy.next().await;
    if acks {
        proxy.ack_or_nack(&clusters, None).await;
    }
    let end = tokio::time::timeout(WAIT_TIMEOUT, proxy.responses.message()).await;
    assert!(matches!(end, Ok(Ok(None))), "it ends well: {end:?}");
    opened.elapsed()
}

#[tokio::test]
async fn idle_xds_stream_ends_at_max_connection_age() {
    let lasted = stream_lifetime(NEVER, true).await;
    assert!(lasted >= LEAST_AGE, "{lasted:?}");
}

#[tokio::test]
async fn unacked_xds_stream_ends_after_max_connection_age_and_grace() {
    let grace = Duration::from_secs(2);
    let lasted = stream_lifetime(grace, false).await;
    assert!(lasted >= LEAST_AGE + grace, "{lasted:?}");
}

#[tokio::test]
async fn removing_a_fleet_removes_the_listeners_of_its_proxies() {
    let xds_server = start().await;
    xds_server.publish(&[(Listener, "l", b"1")]);
    let mut proxy = xds_server.delta().await;
    proxy.subscribe(Listener, &[]).await;
    let listeners = proxy.next().await;
    proxy.ack_or_nack(&listeners, None).await;
    xds_server.cache.remove("infra/edge", SystemTime::now());
    assert_eq!(line(&proxy.next().await), "listener -l");
}

#[tokio::test]
async fn stream_without_node_id_is_rejected_and_others_keep_working() {
    let xds_server = start().await;
    xds_server.publish(&[(Cluster, "a", b"1")]);
    let mut good = xds_server.delta().await;
    good.subscribe(Cluster, &[]).await;
    good.next().await;
    let mut bad = xds_server.delta().await;
    bad.has_sent_node = true;
    bad.subscribe(Cluster, &[]).await;
    let status = bad.responses.message().await.unwrap_err();
    assert_eq!(status.code(), Code::InvalidArgument);
    assert!(status.message().contains("node.id"), "{status:?}");
    xds_server.publish(&[(Cluster, "a", b"2")]);
    assert_eq!(line(&good.next().await), "cluster +a");
}

#[tokio::test]
async fn sotw_works_on_ads_and_sds_and_sds_rejects_other_types() {
    let xds_server = start().await;
    xds_server.publish(&[(Cluster, "a", b"1"), (Secret, "s", b"1")]);
    let request = |kind: ResourceType, names: &[&str]| DiscoveryRequest {
        node: node(),
        type_url: kind.type_url().into(),
        resource_names: names.iter().map(ToString::to_string).collect(),
        ..DiscoveryRequest::default()
    };
    let names = |response: &DiscoveryResponse| response.resources.len();

    let (requests, receiver) = mpsc::channel(8);
    let mut ads = AggregatedDiscoveryServiceClient::new(xds_server.channel.clone())
        .stream_aggregated_resources(ReceiverStream::new(receiver))
        .await
        .unwrap()
        .into_inner();
    requests.send(request(Cluster, &[])).await.unwrap();
    let response = ads.message().await.unwrap().unwrap();
    assert_eq!((response.type_url.as_str(), names(&response)), (Cluster.type_url(), 1));

    let (requests, receiver) = mpsc::channel(8);
    let mut sds = SecretDiscoveryServiceClient::new(xds_server.channel.clone())
        .stream_secrets(ReceiverStream::new(receiver))
        .await
        .unwrap()
        .into_inner();
    requests.send(request(Secret, &["s"])).await.unwrap();
    let response = sds.message().await.unwrap().unwrap();
    assert_eq!((response.type_url.as_str(), names(&response)), (Secret.type_url(), 1));
    requests.send(request(Cluster, &[])).await.unwrap();
    assert_eq!(sds.message().await.unwrap_err().code(), Code::InvalidArgument);
}

#[tokio::test]
async fn a_stopping_server_ends_its_streams() {
    let mut xds_server = start().await;
    xds_server.publish(&[(Cluster, "a", b"1")]);
    let mut proxy = xds_server.delta().await;
    proxy.subscribe(Cluster, &[]).await;
    proxy.next().await;
    drop(xds_server.stop.take());
    assert_eq!(proxy.responses.message().await.unwrap_err().code(), Code::Unavailable);
    drop(proxy);
    drop(xds_server.channel);
    tokio::time::timeout(WAIT_TIMEOUT, xds_server.server)
        .await
        .unwrap()
        .unwrap();
}
