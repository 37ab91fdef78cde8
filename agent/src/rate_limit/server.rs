//! Serves the rate limit service its configuration: xDS with one type of resource, on a port of its own, as Envoy
//! Gateway does.

use std::path::PathBuf;
use std::pin::Pin;

use envoy_types::pb::envoy::service::discovery::v3::aggregated_discovery_service_server::{
    AggregatedDiscoveryService, AggregatedDiscoveryServiceServer,
};
use envoy_types::pb::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse,
};
use gateway_shared::xds::rate_limit_service::TYPE_URL;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status, Streaming};
use tracing::{info, warn};

use super::configuration::ConfigurationWatch;
use super::connections::{RateLimitConnection, RateLimitConnections};
use crate::program::tasks::{Tasks, spawn};
use crate::program::waiting::changed;
use crate::serving::grpc;
use crate::tls::incoming::{incoming, open};
use crate::tls::server_config::{ClientCertPolicy, TlsFilesError, load_and_watch};

/// The server's name in error messages.
const SERVER: &str = "the rate limit configuration server";

/// Serves until `stop`. With `certificates`, it uses TLS and requires a client certificate from our CA.
///
/// # Errors
/// When the certificates can't be used as they are now.
pub fn serve(
    current: ConfigurationWatch,
    connections: RateLimitConnections,
    listener: TcpListener,
    certificates: Option<PathBuf>,
    tasks: &Tasks,
    stop: &CancellationToken,
) -> Result<(), TlsFilesError> {
    let service = AggregatedDiscoveryServiceServer::new(Service {
        current,
        connections,
        stop: stop.clone(),
    });
    let server = Server::builder().add_service(service);
    let ended = stop.clone().cancelled_owned();
    match certificates {
        None => {
            let connections = TcpIncoming::from(listener).with_nodelay(Some(true));
            tasks.spawn_essential(
                SERVER,
                async move { report(grpc::serve(server, connections, ended).await) },
            );
        }
        Some(certificates) => {
            let peers = watch::channel(ClientCertPolicy::Required).1;
            let (material, refresh) = load_and_watch(certificates, peers, stop.clone())?;
            tasks.spawn_essential("certificate reloader", refresh);
            let connections = incoming(listener, open(material), || {}, stop.clone());
            tasks.spawn_essential(
                SERVER,
                async move { report(grpc::serve(server, connections, ended).await) },
            );
        }
    }
    Ok(())
}

fn report(served: Result<(), tonic::transport::Error>) {
    if let Err(error) = served {
        tracing::error!(%error, "{SERVER} failed");
    }
}

#[derive(Clone, Debug)]
struct Service {
    current: ConfigurationWatch,
    connections: RateLimitConnections,
    stop: CancellationToken,
}

type Responses<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl AggregatedDiscoveryService for Service {
    type StreamAggregatedResourcesStream = Responses<DiscoveryResponse>;
    type DeltaAggregatedResourcesStream = Responses<DeltaDiscoveryResponse>;

    async fn stream_aggregated_resources(
        &self,
        request: Request<Streaming<DiscoveryRequest>>,
    ) -> Result<Response<Self::StreamAggregatedResourcesStream>, Status> {
        let (sender, receiver) = mpsc::channel(1);
        spawn(serve_stream(request.into_inner(), self.clone(), sender));
        Ok(Response::new(Box::pin(ReceiverStream::new(receiver))))
    }

    async fn delta_aggregated_resources(
        &self,
        _: Request<Streaming<DeltaDiscoveryRequest>>,
    ) -> Result<Response<Self::DeltaAggregatedResourcesStream>, Status> {
        Err(Status::unimplemented(
            "delta xDS is not supported for the rate limit service: set CONFIG_TYPE to GRPC_XDS_SOTW",
        ))
    }
}

/// Handles one stream: sends each new configuration once the client has subscribed, and records its ACKs and NACKs.
async fn serve_stream(
    mut requests: Streaming<DiscoveryRequest>,
    service: Service,
    responses: mpsc::Sender<Result<DiscoveryResponse, Status>>,
) {
    let Service {
        mut current,
        connections,
        stop,
    } = service;
    let mut connection: Option<RateLimitConnection> = None;
    let mut sent = String::new();
    loop {
        let configuration = current.borrow_and_update().clone();
        if let Some(configuration) = configuration.filter(|it| connection.is_some() && it.version != sent) {
            sent.clone_from(&configuration.version);
            let response = DiscoveryResponse {
                version_info: sent.clone(),
                resources: configuration.domains.clone(),
                type_url: TYPE_URL.to_owned(),
                nonce: sent.clone(),
                ..DiscoveryResponse::default()
            };
            if responses.send(Ok(response)).await.is_err() {
                return;
            }
        }
        let request = tokio::select! {
            () = stop.cancelled() => return,
            () = changed(&mut current) => continue,
            request = requests.message() => request,
        };
        let Ok(Some(DiscoveryRequest {
            type_url,
            response_nonce,
            error_detail,
            ..
        })) = request
        else {
            return;
        };
        if type_url != TYPE_URL {
            continue;
        }
        let connection = connection.get_or_insert_with(|| connections.opened());
        match error_detail {
            Some(error) => {
                warn!(
                    version = response_nonce,
                    "the rate limit service rejected its configuration: {}", error.message
                );
                connection.record_reply(Some(&error.message));
            }
            None if !response_nonce.is_empty() => {
                info!(
                    version = response_nonce,
                    "the rate limit service accepted its configuration"
                );
                connection.record_reply(None);
            }
            None => {}
        }
    }
}
