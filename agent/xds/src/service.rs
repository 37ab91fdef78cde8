//! The gRPC services: ADS and one service for each type, all backed by the same state machine.

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::routing::{MethodRouter, post};
use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DiscoveryRequest};
use gateway_agent_support::program::tasks::spawn;
use gateway_agent_support::serving;
use gateway_agent_support::serving::connection::Connection;
use gateway_xds::table::ResourceType;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, watch};
use tokio_stream::Stream as AsyncStream;
use tonic::Status;
use tonic::metadata::MetadataMap;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;

use super::authentication::ProxyAuthenticator;
use super::cache::SnapshotCache;
use super::grpc;
use super::ledger::Ledger;
use super::metrics::XdsMetrics;
use super::request_log::RequestLogReceiver;
use super::session::{self, SessionContext};
use crate::protocol::stream::DEFAULT_DRAIN_TIME;

/// How many responses are buffered for one stream. More would only be stale.
const RESPONSES_AHEAD: usize = 2;

/// Each service: its package in `envoy.service`, its name, what its methods call the resources, and its one type.
const SERVICES: [(&str, &str, &str, Option<ResourceType>); 7] = [
    ("discovery", "Aggregated", "AggregatedResources", None),
    ("cluster", "Cluster", "Clusters", Some(ResourceType::Cluster)),
    ("endpoint", "Endpoint", "Endpoints", Some(ResourceType::Endpoints)),
    ("listener", "Listener", "Listeners", Some(ResourceType::Listener)),
    ("route", "Route", "Routes", Some(ResourceType::Route)),
    ("runtime", "Runtime", "Runtime", Some(ResourceType::Runtime)),
    ("secret", "Secret", "Secrets", Some(ResourceType::Secret)),
];

/// How the server behaves.
#[derive(Clone, Debug)]
pub struct XdsOptions {
    /// The largest request accepted, in bytes.
    pub max_receive_bytes: usize,
    /// How often an idle connection is probed.
    pub keepalive_interval: Duration,
    /// How long a probe may go unanswered.
    pub keepalive_timeout: Duration,
    /// The approximate age at which a proxy is asked to reconnect, so that proxies spread over replicas and
    /// reauthenticate. It has 10% jitter either way, so that they don't all reconnect at once.
    pub max_connection_age: Duration,
    /// The grace period after that age for a proxy with unacknowledged responses.
    pub max_connection_age_grace: Duration,
    /// How long a push waits for the acknowledgement of what it depends on.
    pub hold_limit: Duration,
    /// How long proxies drain a replaced listener, unless their EnvoyProxy says otherwise.
    pub drain_time: Duration,
    /// Whether a burst of changes is paced by what they cost each proxy. If not, each snapshot is sent at once.
    pub paces_bursts: bool,
    /// Checks the token of every stream; `None` if proxies don't authenticate by token.
    pub authentication: Option<ProxyAuthenticator>,
    /// Where the proxies' request log goes, if they send one.
    pub request_log: Option<Arc<dyn RequestLogReceiver>>,
}

impl Default for XdsOptions {
    fn default() -> Self {
        Self {
            max_receive_bytes: 32 * 1024 * 1024,
            keepalive_interval: Duration::from_secs(30),
            keepalive_timeout: Duration::from_secs(10),
            // Envoy Gateway picks 10, 11 or 12 hours at random.
            max_connection_age: Duration::from_secs(11 * 60 * 60),
            max_connection_age_grace: Duration::from_secs(2 * 60),
            hold_limit: Duration::from_secs(15),
            drain_time: DEFAULT_DRAIN_TIME,
            paces_bursts: true,
            authentication: None,
            request_log: None,
        }
    }
}

/// The xDS server.
#[derive(Clone, Debug)]
pub struct XdsServer {
    shared: SessionContext,
    options: XdsOptions,
    stop: watch::Sender<bool>,
}

impl XdsServer {
    /// A server for the snapshots in `cache` that updates `ledger` and `metrics`.
    pub fn new(cache: SnapshotCache, ledger: Ledger, metrics: XdsMetrics, options: XdsOptions) -> Self {
        let (stop, stopping) = watch::channel(false);
        let shared = SessionContext {
            cache,
            ledger,
            metrics,
            hold_limit: options.hold_limit,
            drain_time: options.drain_time,
            paces_bursts: options.paces_bursts,
            age: options.max_connection_age,
            grace: options.max_connection_age_grace,
            authentication: options.authentication.clone(),
            stopping,
        };
        Self { shared, options, stop }
    }

    /// The services, for a gRPC server that serves others as well or puts something in front of them.
    pub fn routes(&self) -> Routes {
        let fetch = || async {
            Status::unimplemented("resources are served on streams only; set api_type to GRPC or DELTA_GRPC")
                .into_http::<Body>()
        };
        let mut router = Routes::default().into_axum_router();
        for (package, name, resources, only) in SERVICES {
            let service = format!("/envoy.service.{package}.v3.{name}DiscoveryService");
            router = router
                .route(
                    &format!("{service}/Stream{resources}"),
                    self.method::<DiscoveryRequest>(only),
                )
                .route(
                    &format!("{service}/Delta{resources}"),
                    self.method::<DeltaDiscoveryRequest>(only),
                )
                .route(&format!("{service}/Fetch{resources}"), post(fetch));
        }

        let routes = Routes::from(router);
        match &self.options.request_log {
            Some(log) => log.add_service(routes, self.options.authentication.clone()),
            None => routes,
        }
    }

    /// A streaming method: each call becomes a task that drives one state machine.
    fn method<R: session::Request>(&self, only: Option<ResourceType>) -> MethodRouter {
        let shared = self.shared.clone();
        let limit = self.options.max_receive_bytes;
        post(move |request: axum::extract::Request| async move {
            let (sender, receiver) = mpsc::channel(RESPONSES_AHEAD);
            let (head, body) = request.into_parts();
            let metadata = MetadataMap::from_headers(head.headers);
            let requests = grpc::requests::<R>(body, limit);
            // The task ends with the stream: it watches both directions.
            spawn(session::serve(shared, only, metadata, requests, sender));
            grpc::response(receiver)
        })
    }

    /// Serves on `listener` until `shutdown` is ready; streams are then closed so that proxies reconnect elsewhere.
    ///
    /// # Errors
    /// When the transport fails as a whole; a broken connection is no error.
    pub async fn serve(
        self,
        listener: TcpListener,
        shutdown: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), tonic::transport::Error> {
        self.serve_connections(TcpIncoming::from(listener).with_nodelay(Some(true)), shutdown)
            .await
    }

    /// Serves the connections that come in, encrypted or not, until `shutdown` is ready, as [`Self::serve`] does.
    ///
    /// # Errors
    /// When the transport fails as a whole; a broken connection is no error.
    pub async fn serve_connections<C: Into<Connection> + 'static>(
        self,
        incoming: impl AsyncStream<Item = std::io::Result<C>> + Send + 'static,
        shutdown: impl Future<Output = ()> + Send + 'static,
    ) -> Result<(), tonic::transport::Error> {
        let XdsOptions {
            max_connection_age: age,
            max_connection_age_grace: grace,
            ..
        } = self.options;
        let mut server = Server::builder()
            .http2_keepalive_interval(Some(self.options.keepalive_interval))
            .http2_keepalive_timeout(Some(self.options.keepalive_timeout))
            // Send GOAWAY before any of the connection's streams reaches its maximum age, so that the next stream uses
            // a new connection. A connection that is still open after all its streams should have ended is closed.
            .max_connection_age(age / 10 * 9)
            .max_connection_age_grace(age / 5 + grace * 2);
        let stop = self.stop.clone();
        let shutdown = async move {
            shutdown.await;
            stop.send_replace(true);
        };
        serving::grpc::serve(server.add_routes(self.routes()), incoming, shutdown).await
    }
}
