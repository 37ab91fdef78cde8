//! The gRPC client for one server: an extension server, a remote infrastructure provider or a collector.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use bytes::{Buf as _, BufMut as _, Bytes};
use gateway_api::extension_server::{HookRequest, HookResponse, method};
use gateway_api::kubernetes::secret::Secret;
use gateway_resources::Resources;
use gateway_tls_client::{ByteStream, ClientIdentity, Trust, authorities, client};
use hyper_util::rt::TokioIo;
use tokio::net::{TcpStream, UnixStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::ClientConfig;
use tokio_rustls::rustls::pki_types::ServerName;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::Uri;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Status};

use super::settings::{RetrySettings, ServerAddress, ServerSettings, ServerTls};
use crate::http_headers::AGENT_USER_AGENT;
use crate::tls::client::root_cause;

/// The gRPC service that extension servers implement.
const SERVICE: &str = "envoygateway.extension.EnvoyGatewayExtension";
/// The default timeout of one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);
/// The connect timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// The TLS Secrets of a connection, if it uses TLS.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TlsSecrets {
    /// The Secret with the CA, if it exists.
    ca: Option<Arc<Secret>>,
    /// `Some` if a client certificate is configured: its Secret, if that exists.
    identity: Option<Option<Arc<Secret>>>,
}

impl TlsSecrets {
    /// The Secrets of `server` among `resources`.
    pub fn of(server: &ServerSettings, resources: &Resources) -> Self {
        let Some(ServerTls { ca, identity }) = &server.tls else {
            return Self::default();
        };
        let secret = |key| resources.secrets().get(key).cloned();
        Self {
            ca: secret(ca),
            identity: identity.as_ref().map(secret),
        }
    }
}

/// A connection that is opened on first use, and reopened when it breaks.
#[derive(Clone, Debug)]
pub struct GrpcClient {
    channel: Channel,
    retry: RetrySettings,
    /// The timeout of one attempt, unless there is a `timeout` for all.
    time_limit: Duration,
    timeout: Option<Duration>,
    max_response_bytes: usize,
    max_request_bytes: usize,
}

impl GrpcClient {
    /// A connection to `server`.
    ///
    /// # Errors
    /// When its TLS Secrets can't be used.
    pub fn new(server: &ServerSettings, secrets: &TlsSecrets) -> anyhow::Result<Self> {
        let ServerSettings {
            name: _,
            address,
            tls,
            retry,
            timeout,
            max_response_bytes,
            max_request_bytes,
        } = server;
        let tls = if tls.is_some() {
            Some(tls_config(secrets)?)
        } else {
            None
        };
        let origin = match address {
            ServerAddress::Tcp(host, port) if host.contains(':') => format!("http://[{host}]:{port}"),
            ServerAddress::Tcp(host, port) => format!("http://{host}:{port}"),
            ServerAddress::Unix(_) => "http://localhost".to_owned(),
        };
        let address = address.clone();
        let connect = move |_: Uri| {
            let address = address.clone();
            let tls = tls.clone();
            async move { open_stream(&address, tls).await.map(TokioIo::new) }
        };
        let endpoint = Endpoint::from_shared(origin)?
            .user_agent(AGENT_USER_AGENT)?
            .connect_timeout(CONNECT_TIMEOUT);
        Ok(Self {
            channel: endpoint.connect_with_connector_lazy(tower::service_fn(connect)),
            retry: retry.clone(),
            time_limit: ATTEMPT_TIMEOUT,
            timeout: *timeout,
            max_response_bytes: *max_response_bytes,
            max_request_bytes: *max_request_bytes,
        })
    }

    /// Sets the timeout of one attempt.
    pub fn with_time_limit(self, time_limit: Duration) -> Self {
        Self { time_limit, ..self }
    }

    /// Calls the hook of an extension server.
    pub async fn call_hook(&self, question: &HookRequest) -> HookResponse {
        match self
            .call(SERVICE, method(question.hook), question.request.clone())
            .await
        {
            Ok(response) => HookResponse::Given(response),
            Err(status) => HookResponse::Failed {
                error: error_message(&status, "hook"),
            },
        }
    }

    /// Calls a unary method with an encoded request, with the configured retries.
    pub async fn call(&self, service: &str, method: &str, request: Bytes) -> Result<Bytes, Status> {
        let path = PathAndQuery::try_from(format!("/{service}/{method}"))
            .map_err(|error| Status::internal(error.to_string()))?;
        match self.timeout {
            Some(timeout) => with_timeout(timeout, self.attempts(path, request, timeout)).await,
            None => self.attempts(path, request, self.time_limit).await,
        }
    }

    async fn attempts(&self, path: PathAndQuery, request: Bytes, time_limit: Duration) -> Result<Bytes, Status> {
        let mut pause = self.retry.initial_backoff;
        let mut attempt = 1;
        loop {
            let status = match with_timeout(time_limit, self.call_once(path.clone(), request.clone())).await {
                Ok(response) => return Ok(response),
                Err(status) => status,
            };
            if attempt >= self.retry.attempts || !self.retry.retryable_codes.contains(&status.code()) {
                return Err(status);
            }
            tokio::time::sleep(pause).await;
            pause = pause
                .mul_f64(self.retry.multiplier.clamp(1.0, 100.0))
                .min(self.retry.max_backoff);
            attempt += 1;
        }
    }

    async fn call_once(&self, path: PathAndQuery, request: Bytes) -> Result<Bytes, Status> {
        let mut client = Grpc::new(self.channel.clone())
            .max_decoding_message_size(self.max_response_bytes)
            .max_encoding_message_size(self.max_request_bytes);
        client
            .ready()
            .await
            .map_err(|error| Status::unavailable(root_cause(&error)))?;
        Ok(client.unary(Request::new(request), path, RawCodec).await?.into_inner())
    }
}

async fn with_timeout(limit: Duration, call: impl Future<Output = Result<Bytes, Status>>) -> Result<Bytes, Status> {
    match tokio::time::timeout(limit, call).await {
        Ok(result) => result,
        Err(_) => Err(Status::deadline_exceeded(format!(
            "no response within {} s",
            limit.as_secs_f32()
        ))),
    }
}

async fn open_stream(address: &ServerAddress, tls: Option<Arc<ClientConfig>>) -> io::Result<Pin<Box<dyn ByteStream>>> {
    let (stream, host): (Pin<Box<dyn ByteStream>>, _) = match address {
        ServerAddress::Tcp(host, port) => {
            let stream = TcpStream::connect((host.as_str(), *port)).await?;
            stream.set_nodelay(true)?;
            (Box::pin(stream), host.as_str())
        }
        ServerAddress::Unix(path) => (Box::pin(UnixStream::connect(path).await?), "localhost"),
    };
    let Some(tls) = tls else { return Ok(stream) };
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    Ok(Box::pin(TlsConnector::from(tls).connect(name, stream).await?))
}

/// A value of the Secret that the field `reference` names.
fn secret_value<'s>(secret: Option<&'s Secret>, reference: &str, key: &str) -> anyhow::Result<&'s [u8]> {
    let secret = secret.with_context(|| format!("the Secret in service.tls.{reference} does not exist"))?;
    secret
        .value(key)
        .with_context(|| format!("the Secret in service.tls.{reference} has no {key}"))
}

/// The client TLS configuration.
fn tls_config(secrets: &TlsSecrets) -> anyhow::Result<Arc<ClientConfig>> {
    const AUTHORITY: &str = "certificateRef";
    const IDENTITY: &str = "clientCertificateRef";
    let invalid = |reference: &str, why: String| anyhow!("the Secret in service.tls.{reference} is invalid: {why}");

    let ca = secret_value(secrets.ca.as_deref(), AUTHORITY, "tls.crt")?;
    let trusted = authorities(ca).map_err(|why| invalid(AUTHORITY, why))?;
    let identity = match &secrets.identity {
        None => None,
        Some(secret) => Some(ClientIdentity {
            certificate: secret_value(secret.as_deref(), IDENTITY, "tls.crt")?,
            key: secret_value(secret.as_deref(), IDENTITY, "tls.key")?,
        }),
    };
    let config = client(Trust::Authorities(trusted), identity, &[b"h2"]).map_err(|why| invalid(IDENTITY, why))?;
    Ok(Arc::new(config))
}

/// The error message for a failed call: the root cause, since the wrapping errors don't help to fix it. `called`
/// names what the server may lack, such as `hook`.
pub fn error_message(status: &Status, called: &str) -> String {
    let message = std::error::Error::source(status).map_or_else(|| status.message().to_owned(), root_cause);
    match status.code() {
        Code::Unavailable | Code::DeadlineExceeded => message,
        Code::Unimplemented => format!("the server does not implement this {called} ({message})"),
        code => format!("{message} ({code:?})"),
    }
}

/// A pass-through codec: callers encode requests and decode responses themselves.
#[derive(Clone, Copy, Debug, Default)]
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        *self
    }

    fn decoder(&mut self) -> Self {
        *self
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, item: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put(item);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }
}
