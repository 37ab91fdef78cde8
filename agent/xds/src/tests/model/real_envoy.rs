//! A real Envoy whose xDS stream ends in the test.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use envoy_types::pb::envoy::service::discovery::v3::aggregated_discovery_service_server::{
    AggregatedDiscoveryService, AggregatedDiscoveryServiceServer,
};
use envoy_types::pb::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse,
};
use serde_json::{Value, json};
use tokio::net::TcpListener;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio::task::JoinHandle;
use tokio_stream::wrappers::UnboundedReceiverStream;
use tonic::transport::server::TcpIncoming;
use tonic::{Request, Response, Status, Streaming};

use super::fleet::{address, ads};

const ADMIN_PORT: u16 = 20_101;
/// How long Envoy may take for anything, on a busy machine.
pub(super) const PATIENCE: Duration = Duration::from_secs(30);

/// The server's end of one stream. Dropping it ends the stream.
pub(super) struct Stream {
    pub(super) requests: Streaming<DeltaDiscoveryRequest>,
    pub(super) responses: UnboundedSender<Result<DeltaDiscoveryResponse, Status>>,
}

struct Service(UnboundedSender<Stream>);

#[tonic::async_trait]
impl AggregatedDiscoveryService for Service {
    type StreamAggregatedResourcesStream = UnboundedReceiverStream<Result<DiscoveryResponse, Status>>;
    type DeltaAggregatedResourcesStream = UnboundedReceiverStream<Result<DeltaDiscoveryResponse, Status>>;

    async fn stream_aggregated_resources(
        &self,
        _: Request<Streaming<DiscoveryRequest>>,
    ) -> Result<Response<Self::StreamAggregatedResourcesStream>, Status> {
        Err(Status::unimplemented("the replay uses delta xDS"))
    }

    async fn delta_aggregated_resources(
        &self,
        request: Request<Streaming<DeltaDiscoveryRequest>>,
    ) -> Result<Response<Self::DeltaAggregatedResourcesStream>, Status> {
        let (responses, receiver) = unbounded_channel();
        let requests = request.into_inner();
        self.0
            .send(Stream { requests, responses })
            .map_err(|_| Status::unavailable("the replay has ended"))?;
        Ok(Response::new(receiver.into()))
    }
}

/// Dropping it kills Envoy.
pub(super) struct RealEnvoy {
    process: Child,
    server: JoinHandle<()>,
    streams: UnboundedReceiver<Stream>,
}

impl RealEnvoy {
    pub(super) async fn start(drain_time: Duration) -> Self {
        let socket = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let bootstrap = bootstrap(socket.local_addr().unwrap().port());
        let (sender, streams) = unbounded_channel();
        let server = tokio::spawn(async move {
            let service = AggregatedDiscoveryServiceServer::new(Service(sender));
            let incoming = TcpIncoming::from(socket).with_nodelay(Some(true));
            tonic::transport::Server::builder()
                .serve_with_incoming(service, incoming)
                .await
                .unwrap();
        });
        let process = Command::new(program())
            .args(["--config-yaml", &bootstrap.to_string()])
            .args(["--drain-time-s", &drain_time.as_secs().to_string()])
            .args(["--concurrency", "1", "--log-level", "error", "--disable-hot-restart"])
            .stdin(Stdio::null())
            .spawn()
            .unwrap();
        Self {
            process,
            server,
            streams,
        }
    }

    pub(super) async fn next_stream(&mut self) -> Stream {
        let stream = tokio::time::timeout(PATIENCE, self.streams.recv()).await;
        stream.expect("Envoy connects").unwrap()
    }
}

impl Drop for RealEnvoy {
    fn drop(&mut self) {
        self.server.abort();
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// The entries of the list `resource` in Envoy's `config_dump`.
pub(super) fn config_dump(resource: &str) -> Vec<Value> {
    let mut admin = TcpStream::connect(("127.0.0.1", ADMIN_PORT)).unwrap();
    admin.set_read_timeout(Some(PATIENCE)).unwrap();
    let request = format!("GET /config_dump?resource={resource} HTTP/1.1\r\nHost: admin\r\nConnection: close\r\n\r\n");
    admin.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    admin.read_to_string(&mut response).unwrap();
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    // Envoy has no such list before the first subscription to its type.
    if body.contains(&format!("{resource} not found in config dump")) {
        return Vec::new();
    }
    // Only the sizes of chunks are between such line ends.
    let body: String = if head.contains("transfer-encoding: chunked") {
        body.split("\r\n").skip(1).step_by(2).collect()
    } else {
        body.to_owned()
    };
    let mut dump: Value = serde_json::from_str(&body).unwrap_or_else(|error| panic!("{error}: {response}"));
    match dump["configs"].take() {
        Value::Array(entries) => entries,
        Value::Null => Vec::new(),
        other => panic!("the dump is no list: {other}"),
    }
}

/// `ENVOY_BINARY`, which `make test` sets, or the Envoy that `hack/tools.py` installs.
fn program() -> String {
    if let Ok(path) = std::env::var("ENVOY_BINARY") {
        return path;
    }
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/../../hack/tools.py");
    let found = Command::new(script).args(["get", "envoy"]).output().unwrap();
    assert!(found.status.success(), "{}", String::from_utf8_lossy(&found.stderr));
    String::from_utf8(found.stdout).unwrap().trim().to_owned()
}

fn bootstrap(xds_port: u16) -> Value {
    let retry_policy = json!({"retryBackOff": {"baseInterval": "0.01s", "maxInterval": "0.02s"}});
    json!({
        "node": {"id": "replay", "cluster": "infra/edge"},
        "admin": {"address": address(ADMIN_PORT)},
        "dynamicResources": {
            "adsConfig": {
                "apiType": "DELTA_GRPC",
                "transportApiVersion": "V3",
                "setNodeOnFirstMessageOnly": true,
                "grpcServices": [{"envoyGrpc": {"clusterName": "xds", "retryPolicy": retry_policy}}],
            },
            "cdsConfig": ads(),
            "ldsConfig": ads(),
        },
        "staticResources": {"clusters": [{
            "name": "xds",
            "http2ProtocolOptions": {},
            "loadAssignment": {
                "clusterName": "xds",
                "endpoints": [{"lbEndpoints": [{"endpoint": {"address": address(xds_port)}}]}],
            },
        }]},
    })
}
