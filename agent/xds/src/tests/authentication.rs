//! Streams over real gRPC whose token is checked: every service, either xDS variant.

use std::sync::Arc;

use envoy_types::pb::envoy::config::core::v3::Node;
use envoy_types::pb::envoy::service::cluster::v3::cluster_discovery_service_client::ClusterDiscoveryServiceClient;
use envoy_types::pb::envoy::service::discovery::v3::aggregated_discovery_service_client::AggregatedDiscoveryServiceClient;
use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DiscoveryRequest};
use gateway_xds::table::ResourceType;
use prometheus_client::registry::Registry;
use tokio::net::TcpListener;
use tonic::transport::Channel;
use tonic::{Code, Request, Status};

use crate::authentication::{BoxedFuture, ProxyAuthenticator, TokenError, TokenIdentity};
use crate::cache::SnapshotCache;
use crate::ledger::Ledger;
use crate::metrics::XdsMetrics;
use crate::service::{XdsOptions, XdsServer};

/// A server that knows one token: that of the pod `edge-1` of the Gateway `shop/edge`.
async fn server() -> (Channel, Ledger) {
    let review = |token: String| -> BoxedFuture<Result<Result<TokenIdentity, TokenError>, String>> {
        let known = TokenIdentity {
            namespace: "shop".into(),
            account: "edge".into(),
            pod: Some("edge-1".into()),
        };
        Box::pin(async move {
            Ok(if token == "good" {
                Ok(known)
            } else {
                Err(TokenError::Invalid("signature".into()))
            })
        })
    };
    let authentication = Some(ProxyAuthenticator::new(Arc::new(review), Arc::new(|_: &str| None)));
    let options = XdsOptions {
        authentication,
        ..XdsOptions::default()
    };
    let ledger = Ledger::new();
    let metrics = XdsMetrics::new(&mut Registry::default());
    let server = XdsServer::new(SnapshotCache::new(), ledger.clone(), metrics, options);
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(server.serve(listener, std::future::pending()));
    (
        Channel::from_shared(format!("http://{address}"))
            .unwrap()
            .connect()
            .await
            .unwrap(),
        ledger,
    )
}

fn node(ir_key: &str) -> Option<Node> {
    Some(Node {
        id: "edge-1".into(),
        cluster: ir_key.into(),
        ..Node::default()
    })
}

fn with_token<M>(message: M, token: Option<&str>) -> Request<tokio_stream::Iter<std::vec::IntoIter<M>>> {
    let mut request = Request::new(tokio_stream::iter(vec![message]));
    if let Some(token) = token {
        request
            .metadata_mut()
            .insert("authorization", format!("Bearer {token}").parse().unwrap());
    }
    request
}

/// How the stream of each service and xDS variant ends.
async fn stream_results(channel: &Channel, token: Option<&str>, ir_key: &str) -> Vec<Result<(), Code>> {
    let type_url = ResourceType::Cluster.type_url().to_owned();
    let sotw = || DiscoveryRequest {
        node: node(ir_key),
        type_url: type_url.clone(),
        ..DiscoveryRequest::default()
    };
    let delta = || DeltaDiscoveryRequest {
        node: node(ir_key),
        type_url: type_url.clone(),
        ..DeltaDiscoveryRequest::default()
    };
    let ended = |message: Result<Option<()>, Status>| message.map(drop).map_err(|status| status.code());
    let mut ads = AggregatedDiscoveryServiceClient::new(channel.clone());
    let mut cds = ClusterDiscoveryServiceClient::new(channel.clone());
    let mut streams = Vec::new();
    let mut stream = ads
        .stream_aggregated_resources(with_token(sotw(), token))
        .await
        .unwrap()
        .into_inner();
    streams.push(ended(stream.message().await.map(|message| message.map(drop))));
    let mut stream = ads
        .delta_aggregated_resources(with_token(delta(), token))
        .await
        .unwrap()
        .into_inner();
    streams.push(ended(stream.message().await.map(|message| message.map(drop))));
    let mut stream = cds
        .stream_clusters(with_token(sotw(), token))
        .await
        .unwrap()
        .into_inner();
    streams.push(ended(stream.message().await.map(|message| message.map(drop))));
    let mut stream = cds
        .delta_clusters(with_token(delta(), token))
        .await
        .unwrap()
        .into_inner();
    streams.push(ended(stream.message().await.map(|message| message.map(drop))));
    streams
}

#[tokio::test]
async fn ads_and_cds_streams_need_a_valid_token_for_their_fleet() {
    let (channel, ledger) = server().await;
    let refused = vec![Err(Code::Unauthenticated); 4];
    assert_eq!(stream_results(&channel, None, "shop/edge").await, refused);
    assert_eq!(stream_results(&channel, Some("forged"), "shop/edge").await, refused);
    assert_eq!(stream_results(&channel, Some("good"), "bank/vault").await, refused);
    assert!(ledger.read().is_empty(), "who was refused was never connected");
    assert_eq!(
        stream_results(&channel, Some("good"), "shop/edge").await,
        vec![Ok(()); 4]
    );
}
