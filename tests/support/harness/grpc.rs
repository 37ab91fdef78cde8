//! gRPC services for one test: external authorization and an external processor. They also serve as gRPC backends.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use envoy_types::pb::envoy::config::core::v3::{HeaderValue, HeaderValueOption};
use envoy_types::pb::envoy::service::auth::v3::authorization_server::{Authorization, AuthorizationServer};
use envoy_types::pb::envoy::service::auth::v3::check_response::HttpResponse;
use envoy_types::pb::envoy::service::auth::v3::{CheckRequest, CheckResponse, DeniedHttpResponse, OkHttpResponse};
use envoy_types::pb::envoy::service::ext_proc::v3::external_processor_server::{
    ExternalProcessor, ExternalProcessorServer,
};
use envoy_types::pb::envoy::service::ext_proc::v3::processing_request::Request as RequestPhase;
use envoy_types::pb::envoy::service::ext_proc::v3::processing_response::Response as ResponsePhase;
use envoy_types::pb::envoy::service::ext_proc::v3::{
    BodyResponse, CommonResponse, HeaderMutation, HeadersResponse, HttpHeaders, ImmediateResponse, ProcessingRequest,
    ProcessingResponse, TrailersResponse,
};
use envoy_types::pb::envoy::r#type::v3::HttpStatus;
use envoy_types::pb::google::rpc;
use tokio::net::TcpListener;
use tokio::sync::oneshot;
use tokio_stream::{Stream, StreamExt as _};
use tonic::transport::Server;
use tonic::transport::server::TcpIncoming;
use tonic::{Code, Request, Response, Status, Streaming};

/// Both services on one port of loopback. They stop when this is dropped.
///
/// The first lets requests with `x-pass: yes` through, with the context extension `place` in `x-decided`, and answers others with 401.
/// It reports the length of `raw_body` in `x-raw-bytes`.
/// The second marks requests and responses with `x-processed`, answers requests with `x-stop` itself with 418, and ends a stream that
/// shows it `x-end` with an error.
#[derive(Debug)]
pub struct GrpcServices {
    /// The port they listen on.
    pub port: u16,
    call_count: Arc<AtomicUsize>,
    /// Dropping it stops the server.
    _running: oneshot::Sender<()>,
}

impl GrpcServices {
    /// Starts them.
    ///
    /// # Panics
    /// When loopback has no free port.
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0")
            .await
            .expect("loopback has a free port");
        let port = listener.local_addr().expect("a bound socket has an address").port();
        let call_count = Arc::new(AtomicUsize::new(0));
        let service = Service {
            called: Arc::clone(&call_count),
        };
        let server = Server::builder()
            .add_service(AuthorizationServer::new(service.clone()))
            .add_service(ExternalProcessorServer::new(service));
        let (running, gone) = oneshot::channel();
        let ended = async { drop(gone.await) };
        tokio::spawn(server.serve_with_incoming_shutdown(TcpIncoming::from(listener), ended));
        Self {
            port,
            call_count,
            _running: running,
        }
    }

    /// How often one of them was called.
    pub fn call_count(&self) -> usize {
        self.call_count.load(Ordering::SeqCst)
    }
}

#[derive(Clone, Debug)]
struct Service {
    called: Arc<AtomicUsize>,
}

#[tonic::async_trait]
impl Authorization for Service {
    async fn check(&self, request: Request<CheckRequest>) -> Result<Response<CheckResponse>, Status> {
        self.called.fetch_add(1, Ordering::SeqCst);
        let attributes = request.into_inner().attributes.unwrap_or_default();
        let http = attributes.request.and_then(|request| request.http).unwrap_or_default();
        let passes = http.headers.get("x-pass").is_some_and(|value| value == "yes");
        let place = attributes.context_extensions.get("place").cloned().unwrap_or_default();
        let (code, response) = if passes {
            let headers = vec![
                header("x-decided", &place),
                header("x-raw-bytes", &http.raw_body.len().to_string()),
            ];
            let allowed = OkHttpResponse {
                headers,
                ..OkHttpResponse::default()
            };
            (Code::Ok, HttpResponse::OkResponse(allowed))
        } else {
            let denied = DeniedHttpResponse {
                status: Some(HttpStatus { code: 401 }),
                headers: vec![header("x-why", "nobody vouches for you")],
                body: "who are you?".to_owned(),
            };
            (Code::PermissionDenied, HttpResponse::DeniedResponse(denied))
        };
        let status = rpc::Status {
            code: code.into(),
            ..rpc::Status::default()
        };
        Ok(Response::new(CheckResponse {
            status: Some(status),
            http_response: Some(response),
            ..CheckResponse::default()
        }))
    }
}

#[tonic::async_trait]
impl ExternalProcessor for Service {
    type ProcessStream = Pin<Box<dyn Stream<Item = Result<ProcessingResponse, Status>> + Send>>;

    async fn process(
        &self,
        request: Request<Streaming<ProcessingRequest>>,
    ) -> Result<Response<Self::ProcessStream>, Status> {
        self.called.fetch_add(1, Ordering::SeqCst);
        Ok(Response::new(Box::pin(
            request.into_inner().map(|shown| processed(shown?)),
        )))
    }
}

/// The instruction to add the header `x-processed`.
fn mark_as_processed() -> HeadersResponse {
    // Envoy reads only the raw value of a processor's header.
    let header = HeaderValue {
        key: "x-processed".to_owned(),
        raw_value: b"yes".to_vec(),
        ..HeaderValue::default()
    };
    let mutation = HeaderMutation {
        set_headers: vec![HeaderValueOption {
            header: Some(header),
            ..HeaderValueOption::default()
        }],
        ..HeaderMutation::default()
    };
    HeadersResponse {
        response: Some(CommonResponse {
            header_mutation: Some(mutation),
            ..CommonResponse::default()
        }),
    }
}

/// The processor's response to one phase of a request.
fn processed(ProcessingRequest { request, .. }: ProcessingRequest) -> Result<ProcessingResponse, Status> {
    let response = match request.ok_or_else(|| Status::invalid_argument("nothing is shown"))? {
        RequestPhase::RequestHeaders(headers) if has(&headers, "x-stop") => {
            ResponsePhase::ImmediateResponse(ImmediateResponse {
                status: Some(HttpStatus { code: 418 }),
                ..ImmediateResponse::default()
            })
        }
        RequestPhase::RequestHeaders(headers) if has(&headers, "x-end") => {
            return Err(Status::aborted("that is the end"));
        }
        RequestPhase::RequestHeaders(_) => ResponsePhase::RequestHeaders(mark_as_processed()),
        RequestPhase::ResponseHeaders(_) => ResponsePhase::ResponseHeaders(mark_as_processed()),
        RequestPhase::RequestBody(_) => ResponsePhase::RequestBody(BodyResponse::default()),
        RequestPhase::ResponseBody(_) => ResponsePhase::ResponseBody(BodyResponse::default()),
        RequestPhase::RequestTrailers(_) => ResponsePhase::RequestTrailers(TrailersResponse::default()),
        RequestPhase::ResponseTrailers(_) => ResponsePhase::ResponseTrailers(TrailersResponse::default()),
    };
    Ok(ProcessingResponse {
        response: Some(response),
        ..ProcessingResponse::default()
    })
}

fn has(HttpHeaders { headers, .. }: &HttpHeaders, name: &str) -> bool {
    headers
        .iter()
        .flat_map(|map| &map.headers)
        .any(|header| header.key == name)
}

fn header(key: &str, value: &str) -> HeaderValueOption {
    let header = HeaderValue {
        key: key.to_owned(),
        value: value.to_owned(),
        ..HeaderValue::default()
    };
    HeaderValueOption {
        header: Some(header),
        ..HeaderValueOption::default()
    }
}
