//! Serves the rate limit service its configuration: xDS with one type of resource, on a port of its own, as Envoy
//! Gateway does.

use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use envoy_types::pb::envoy::service::discovery::v3::aggregated_discovery_service_server::{
    AggregatedDiscoveryService, AggregatedDiscoveryServiceServer,
};
use envoy_types::pb::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse,
};
use gateway_agent_support::program::tasks::{Tasks, spawn};
use gateway_agent_support::program::waiting::changed;
use gateway_agent_support::serving::grpc;
use gateway_agent_support::tls::incoming::{incoming, open};
use gateway_agent_support::tls::server_config::{ClientCertPolicy, TlsFilesError, load_and_watch};
use gateway_xds::rate_limit_service::TYPE_URL;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_stream::Stream;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status, Streaming};
use tracing::{info, warn};

use super::configuration::{ConfigurationWatch, RateLimitConfiguration};
use super::connections::{RateLimitConnection, RateLimitConnections};

/// The server's name in error messages.
const SERVER: &str = "the rate limit configuration server";

/// How often a connection is probed, and how long the probe may take. New rules wait for every connected service, so
/// one whose node has failed must not stay connected.
const KEEPALIVE: Duration = Duration::from_secs(15);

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
    let server = Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE))
        .http2_keepalive_timeout(Some(KEEPALIVE))
        .add_service(service);
    let ended = stop.clone().cancelled_owned();

    let serving = match certificates {
        None => {
            let connections = TcpIncoming::from(listener).with_nodelay(Some(true));
            grpc::serve(server, connections, ended)
        }
        Some(certificates) => {
            // The policy never changes, so the sender isn't kept.
            let (_, client_certificates) = watch::channel(ClientCertPolicy::Required);
            let (material, refresh) = load_and_watch(certificates, client_certificates, stop.clone())?;
            tasks.spawn_essential("certificate reloader", refresh);
            let connections = incoming(listener, open(material), || {}, stop.clone());
            grpc::serve(server, connections, ended)
        }
    };
    tasks.spawn_essential(SERVER, async move { report(serving.await) });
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

/// Handles one stream: sends the latest configuration once the client has subscribed and has replied to the last one,
/// and records its ACKs and NACKs.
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
    // It is set once the client has subscribed.
    let mut connection: Option<RateLimitConnection> = None;
    let mut sent_version = String::new();
    let mut awaits_reply = false;
    loop {
        let configuration = current.borrow_and_update().clone();
        if let Some(configuration) = configuration
            && let Some(connection) = &connection
            && !awaits_reply
            && configuration.version != sent_version
        {
            sent_version.clone_from(&configuration.version);
            awaits_reply = true;
            connection.record_sent(Arc::clone(&configuration.rules));
            if responses.send(Ok(response(&configuration))).await.is_err() {
                return;
            }
        }

        let request = tokio::select! {
            () = stop.cancelled() => return,
            () = changed(&mut current) => continue,
            request = requests.message() => request,
        };
        // The service closed the stream or the connection broke: either way it reconnects by itself.
        let Ok(Some(request)) = request else {
            return;
        };
        if request.type_url == TYPE_URL {
            let connection = connection.get_or_insert_with(|| connections.opened());
            // The first request after a reconnect has the nonce of the previous stream.
            if awaits_reply && request.response_nonce == sent_version {
                awaits_reply = false;
                record_reply(connection, &request);
            }
        }
    }
}

/// The response that sends `configuration`. Its nonce is its version.
fn response(configuration: &RateLimitConfiguration) -> DiscoveryResponse {
    DiscoveryResponse {
        version_info: configuration.version.clone(),
        resources: configuration.domains.clone(),
        type_url: TYPE_URL.to_owned(),
        nonce: configuration.version.clone(),
        ..DiscoveryResponse::default()
    }
}

/// Logs and records the ACK or NACK in `request`.
fn record_reply(connection: &RateLimitConnection, request: &DiscoveryRequest) {
    let version = request.response_nonce.as_str();
    if let Some(error) = &request.error_detail {
        warn!(
            version,
            "the rate limit service rejected its configuration: {}", error.message
        );
        connection.record_reply(Some(&error.message));
    } else {
        info!(version, "the rate limit service accepted its configuration");
        connection.record_reply(None);
    }
}
