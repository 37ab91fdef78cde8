//! The client of a running agent's gRPC API.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::Future;
use std::ops::ControlFlow;
use std::time::Duration;

use gateway_api::any_object::AnyObject;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::names::{HAS_LINKS_METADATA, TRY_FIXES_METADATA, WITH_STATUS_METADATA};
use gateway_errors::error_text;
use gateway_findings::extension_kind::as_typed;
use gateway_findings::query::{ExplainKind, ExplainQuery};
use gateway_findings::report::Report;
use gateway_graph::Graph;
use gateway_inspect::journey::Journey;
use gateway_inspect::levels::LogLevelList;
use gateway_inspect::resources::ResourceList;
use gateway_inspect::timeline::{DiscountedObservation, RowKind, Timeline};
use gateway_inspect::traffic::{Sample, UnresponsiveProxy};
use gateway_legacy::AddLinks;
use gateway_plugin_input::exit::{Exit, Failure, FailureCause};
use gateway_preview::report::Preview;
use gateway_proto::v1::agent_client::AgentClient;
use gateway_proto::v1::inspect_client::InspectClient;
use gateway_proto::v1::logs_response::What;
use gateway_proto::v1::{
    BootstrapRequest, BootstrapResponse, ClientTls, ConfigurationRequest, ExplainRequest, GraphRequest, JourneyRequest,
    LogLevelsRequest, LogsRequest, ObserveRequest, PreviewRequest, ProxiesRequest, RepresentationRequest,
    ResourcesRequest, SendRequest, StatusRequest, Target, TimelineRequest, TraceRequest, TrafficRequest,
    VersionRequest, VersionResponse,
};
use gateway_reports::grouped_status::GroupedStatus;
use gateway_reports::proxies::ProxyList;
use gateway_trace::report::Trace;
use gateway_trace::request::Request as Traced;
use hyper_util::rt::TokioIo;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tonic::metadata::{KeyAndValueRef, MetadataMap};
use tonic::service::Interceptor;
use tonic::service::interceptor::InterceptedService;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request, Response, Status, Streaming};

use super::agent_errors::{connection_failure, is_connection_error, refused, tunnel_failure};
use super::location::{AgentLocation, local, url};
use super::queries::{Queries, manifest, needs_agent};
use crate::args::connection::ConnectionFlags;
use crate::cluster::{self, Cluster, PLUGIN_USER_AGENT};
use crate::tunnel;

/// The maximum size of a response, in bytes. Thousands of rows take a few MiB.
const MAX_RESPONSE_BYTES: usize = 256 << 20;

/// How long to wait for the full response before showing a partial one, whose rows are not ranked by their traffic.
const PARTIAL_RESPONSE_DELAY: Duration = Duration::from_secs(1);

/// A client for a running agent.
#[derive(Debug)]
pub struct RunningAgent<'a> {
    pub(super) location: AgentLocation,
    pub(super) connection: &'a ConnectionFlags,
    /// Whether the agent is asked to try the fixes of reports and traces.
    pub(super) tries_fixes: bool,
}

/// The caller's credentials, added to each request.
#[derive(Clone, Debug, Default)]
struct Identity(MetadataMap);

impl Interceptor for Identity {
    fn call(&mut self, mut request: Request<()>) -> Result<Request<()>, Status> {
        for entry in self.0.iter() {
            if let KeyAndValueRef::Ascii(key, value) = entry {
                request.metadata_mut().append(key, value.clone());
            }
        }
        Ok(request)
    }
}

/// The gRPC channel that requests are sent on.
type Service = InterceptedService<Channel, Identity>;

type Client = AgentClient<Service>;

impl Queries for RunningAgent<'_> {
    fn explain(&self, questions: &[ExplainQuery]) -> Result<Vec<Report>, Failure> {
        let (reports, _freshness) = self.reports(questions, false)?;
        Ok(reports)
    }

    fn status(&self, request: StatusRequest) -> Result<GroupedStatus, Failure> {
        let response = self.call(|mut client| async move { client.status(request).await })?;
        parse_answer(response.metadata(), &response.get_ref().list)
    }

    fn status_with_partial(
        &self,
        request: StatusRequest,
        meanwhile: &mut dyn FnMut(GroupedStatus),
    ) -> Result<GroupedStatus, Failure> {
        let meanwhile = &RefCell::new(meanwhile);
        let response = self.call(|mut client| async move {
            let mut second_client = client.clone();
            let partial_request = StatusRequest {
                at_once: true,
                ..request.clone()
            };
            // This future never completes, so only the full response ends the call.
            let show_partial = async {
                tokio::time::sleep(PARTIAL_RESPONSE_DELAY).await;
                // If the partial response fails, the full one still arrives or reports its own failure.
                if let Ok(response) = second_client.status(partial_request).await
                    && let Ok(list) = parse_answer(response.metadata(), &response.get_ref().list)
                {
                    meanwhile.borrow_mut()(list);
                }
                std::future::pending().await
            };
            tokio::select! {
                full = client.status(request) => full,
                never = show_partial => never,
            }
        })?;
        parse_answer(response.metadata(), &response.get_ref().list)
    }

    fn graph(&self, request: GraphRequest) -> Result<Graph, Failure> {
        let response = self.call(|mut client| async move { client.graph(request).await })?;
        parse_answer(response.metadata(), &response.get_ref().graph)
    }

    fn trace(&self, request: &Traced, gateway: Option<&ObjectKey>) -> Result<Trace, Failure> {
        let message = trace_request(request, gateway)?;
        let response = self.call(|mut client| async move { client.trace(self.with_fix_trials(message)).await })?;
        check_traced_request(request, parse_answer(response.metadata(), &response.get_ref().trace)?)
    }

    fn preview(&self, objects: &[AnyObject]) -> Result<Preview, Failure> {
        let mut manifests = Vec::new();
        for object in objects {
            manifests.push(manifest(object)?.to_string().into_bytes());
        }
        let request = PreviewRequest { objects: manifests };
        let response = self.call(|mut client| async move { client.preview(request).await })?;
        parse_answer(response.metadata(), &response.get_ref().preview)
    }

    fn proxies(&self, request: ProxiesRequest) -> Result<ProxyList, Failure> {
        let response = self.call(|mut client| async move { client.proxies(request).await })?;
        parse_response(&response.into_inner().list)
    }

    fn version(&self) -> Result<VersionResponse, Failure> {
        let mut response = self.call(|mut client| async move { client.version(VersionRequest {}).await });
        if let (Err(failure), AgentLocation::Cluster { namespace }) = (&response, &self.location)
            && failure.cause() == Some(&FailureCause::NotAuthenticated)
        {
            response =
                cluster::block_on(self.with_timeout(Duration::ZERO, self.version_without_credentials(namespace)));
        }
        Ok(response?.into_inner())
    }

    fn resources(&self, request: ResourcesRequest) -> Result<ResourceList, Failure> {
        let response = self.call_inspect(|mut client| async move { client.resources(request).await })?;
        parse_response(&response.into_inner().list)
    }

    fn bootstraps(
        &self,
        request: BootstrapRequest,
    ) -> Result<(BTreeMap<String, Value>, Vec<UnresponsiveProxy>), Failure> {
        let response = self.call_inspect(|mut client| async move { client.bootstrap(request).await })?;
        let BootstrapResponse { bootstraps, unknown } = response.into_inner();
        let mut by_proxy = BTreeMap::new();
        for (proxy, bootstrap) in bootstraps {
            by_proxy.insert(proxy, parse_response(&bootstrap)?);
        }
        let unresponsive = unknown.into_iter().map(|(proxy, why)| UnresponsiveProxy { proxy, why });
        Ok((by_proxy, unresponsive.collect()))
    }

    fn representation(&self, request: RepresentationRequest) -> Result<Value, Failure> {
        let response = self.call_inspect(|mut client| async move { client.representation(request).await })?;
        parse_response(&response.into_inner().representation)
    }

    fn log_levels(&self, request: LogLevelsRequest) -> Result<LogLevelList, Failure> {
        let response = self.call_inspect(|mut client| async move { client.log_levels(request).await })?;
        parse_response(&response.into_inner().list)
    }
}

/// Whether reports describe the objects as they were when the query began.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Freshness {
    /// They do.
    Current,
    /// They may describe an earlier version, for this reason.
    Behind(String),
    /// The agent didn't check: it wasn't asked to, or is of an earlier release.
    Unchecked,
}

impl RunningAgent<'_> {
    /// Explains objects. With `check_freshness`, the agent first compares its translation with the current objects.
    pub(crate) fn reports(
        &self,
        questions: &[ExplainQuery],
        check_freshness: bool,
    ) -> Result<(Vec<Report>, Freshness), Failure> {
        self.explain_as(questions, check_freshness, None)
    }

    /// Like [`Self::reports`], with the field `status` in each report. An earlier agent leaves it out.
    pub(crate) fn reports_with_status<T: DeserializeOwned + AddLinks>(
        &self,
        questions: &[ExplainQuery],
    ) -> Result<(Vec<T>, Freshness), Failure> {
        self.explain_as(questions, true, Some(WITH_STATUS_METADATA))
    }

    fn with_fix_trials<T>(&self, message: T) -> Request<T> {
        let mut call = Request::new(message);
        if self.tries_fixes {
            call.metadata_mut().insert(TRY_FIXES_METADATA, 1_u16.into());
        }
        call
    }

    fn explain_as<T: DeserializeOwned + AddLinks>(
        &self,
        questions: &[ExplainQuery],
        check_freshness: bool,
        metadata: Option<&'static str>,
    ) -> Result<(Vec<T>, Freshness), Failure> {
        let targets = questions
            .iter()
            .map(|ExplainQuery { kind, key, all: _ }| target(*kind, &key.namespace, Some(&key.name)));
        let request = ExplainRequest {
            targets: targets.collect(),
            all: questions.iter().any(|question| question.all),
            check_freshness,
        };
        let response = self.call(|mut client| async move {
            let mut call = self.with_fix_trials(request);
            if let Some(key) = metadata {
                call.metadata_mut().insert(key, 1_u16.into());
            }
            client.explain(call).await
        })?;

        let mut reports = Vec::new();
        for report in &response.get_ref().reports {
            reports.push(parse_answer(response.metadata(), report)?);
        }
        let freshness = match response.into_inner().behind {
            Some(why) if why.is_empty() => Freshness::Current,
            Some(why) => Freshness::Behind(why),
            None => Freshness::Unchecked,
        };
        Ok((reports, freshness))
    }

    /// Why the agent can't be reached, or can't authenticate the kubeconfig's user. `None` if it can, even if it then
    /// denies every query.
    pub(super) fn why_unusable(&self) -> Option<Failure> {
        let failure = cluster::block_on(self.with_timeout(Duration::ZERO, self.authenticate())).err()?;
        let Failure::Message { exit, .. } = &failure else {
            return None;
        };
        matches!(exit, Exit::Undetermined | Exit::TimedOut).then_some(failure)
    }

    /// Sends a query without a kind. Agents of every release authenticate it, and then refuse it at no cost.
    async fn authenticate(&self) -> Result<(), Failure> {
        let request = ExplainRequest {
            targets: vec![Target::default()],
            ..ExplainRequest::default()
        };
        let Err(status) = AgentClient::new(self.connect().await?).explain(request).await else {
            return Ok(());
        };
        match status.code() {
            // A token that the user has chosen for the agent has no substitute.
            Code::Unauthenticated if self.connection.agent_token().is_some() => Ok(()),
            Code::Unauthenticated | Code::Unknown | Code::Unavailable | Code::Cancelled => {
                Err(self.failure_from_status(&status))
            }
            _ => Ok(()),
        }
    }

    /// The version of the agent in `namespace`, for a user whose client certificate it rejects.
    async fn version_without_credentials(&self, namespace: &str) -> Result<Response<VersionResponse>, Failure> {
        let cluster = Cluster::connect(self.connection).await?;
        let tunnel = tunnel::open_anonymous(&cluster, namespace).await?;
        let mut client = AgentClient::new(tunnel_channel(tunnel, &self.location).await?);
        client
            .version(VersionRequest {})
            .await
            .map_err(|status| self.failure_from_status(&status))
    }

    /// Asks the agent to send `request` through one proxy, or through all.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or responds in an unknown version.
    pub fn send(
        &self,
        request: &Traced,
        gateway: Option<&ObjectKey>,
        tls: ClientTls,
        all_proxies: bool,
    ) -> Result<Trace, Failure> {
        let limit = self.connection.request_timeout.as_millis();
        let milliseconds = u64::try_from(limit).unwrap_or(u64::MAX);
        let message = SendRequest {
            trace: Some(trace_request(request, gateway)?),
            all_proxies,
            milliseconds,
            tls: Some(tls),
        };
        // It isn't repeated, because the backend may already have got the request.
        let response = cluster::block_on(self.with_timeout(Duration::ZERO, async {
            let mut client = AgentClient::new(self.connect().await?).max_decoding_message_size(MAX_RESPONSE_BYTES);
            client
                .send(self.with_fix_trials(message))
                .await
                .map_err(|status| self.failure_from_status(&status))
        }))?;
        check_traced_request(request, parse_answer(response.metadata(), &response.get_ref().trace)?)
    }

    /// Gets how an object's latest changes propagated.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or responds in an unknown version.
    pub fn journey(&self, kind: ExplainKind, key: &ObjectKey) -> Result<Journey, Failure> {
        let request = JourneyRequest {
            target: Some(target(kind, &key.namespace, Some(&key.name))),
        };
        let response = self.call(|mut client| async move { client.journey(request).await })?;
        parse_response(&response.into_inner().journey)
    }

    /// Connects and makes one call, within `--request-timeout`.
    fn call<T, F, A>(&self, rpc: F) -> Result<T, Failure>
    where
        F: FnOnce(Client) -> A + Clone,
        A: Future<Output = Result<T, Status>>,
    {
        self.call_any_replica(|service| {
            let client = AgentClient::new(service).max_decoding_message_size(MAX_RESPONSE_BYTES);
            rpc.clone()(client)
        })
    }

    /// Connects and makes one call. If the replica dies before it responds, connects again and repeats the call once.
    fn call_any_replica<T, A>(&self, rpc: impl Fn(Service) -> A) -> Result<T, Failure>
    where
        A: Future<Output = Result<T, Status>>,
    {
        cluster::block_on(self.with_timeout(Duration::ZERO, async {
            let mut may_repeat = matches!(self.location, AgentLocation::Cluster { .. });
            loop {
                match rpc(self.connect().await?).await {
                    Err(status) if may_repeat && is_connection_error(&status) => may_repeat = false,
                    result => return result.map_err(|status| self.failure_from_status(&status)),
                }
            }
        }))
    }

    /// Awaits `future` for at most `--request-timeout` plus `more`.
    async fn with_timeout<T>(
        &self,
        more: Duration,
        future: impl Future<Output = Result<T, Failure>>,
    ) -> Result<T, Failure> {
        let limit = self.connection.request_timeout;
        if limit.is_zero() {
            return future.await;
        }
        match tokio::time::timeout(limit.saturating_add(more), future).await {
            Ok(result) => result,
            Err(_elapsed) => {
                let message = format!("{} didn't respond within {limit:?}", self.location);
                Err(Failure::new(Exit::TimedOut, message).hint("increase the timeout: --request-timeout=1m"))
            }
        }
    }

    /// Turns an error status from the agent into a failure with hints.
    fn failure_from_status(&self, status: &Status) -> Failure {
        refused(&self.location, self.connection, status)
    }

    /// Connects to the agent. The returned service adds the caller's credentials to each request.
    async fn connect(&self) -> Result<Service, Failure> {
        let (channel, identity) = self.channel().await?;
        Ok(InterceptedService::new(channel, Identity(identity)))
    }

    /// A channel to the agent, and the metadata that identifies the caller in each request.
    ///
    /// # Errors
    /// When the agent is unreachable.
    pub async fn channel(&self) -> Result<(Channel, MetadataMap), Failure> {
        let addresses = match &self.location {
            AgentLocation::Address(address) => vec![address.clone()],
            AgentLocation::Local => local(std::env::home_dir().as_deref()),
            AgentLocation::Cluster { namespace } => {
                let cluster = Cluster::connect(self.connection).await?;
                let opened = tunnel::open(&cluster, namespace).await;
                let (tunnel, identity) = opened.map_err(|failure| tunnel_failure(&self.location, failure))?;
                return Ok((tunnel_channel(tunnel, &self.location).await?, identity));
            }
            AgentLocation::Bundle(name) => return Err(needs_agent(name)),
        };
        Ok((plaintext_channel(&addresses).await?, MetadataMap::new()))
    }

    /// Passes a traffic sample for `target`, or for everything, to `each` at the interval `every`, until `each` breaks.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or responds in an unknown version, or when `each` fails.
    pub fn traffic(
        &self,
        target: Option<&Target>,
        every: Duration,
        mut each: impl FnMut(Sample) -> Result<ControlFlow<()>, Failure>,
    ) -> Result<(), Failure> {
        let milliseconds = u64::try_from(every.as_millis()).unwrap_or(u64::MAX);
        let request = TrafficRequest {
            target: target.cloned(),
            milliseconds,
        };
        let rpc = |mut client: InspectClient<Service>| async move { client.traffic(request).await };
        self.stream_responses(rpc, Some(every), |response| each(parse_response(&response.sample)?))
    }

    /// Gets the traffic and the changes of the last `period`, for `target` or for everything. Each row has at most
    /// `steps` steps.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or keeps no history.
    pub fn timeline(
        &self,
        target: Option<&Target>,
        period: Duration,
        by: RowKind,
        steps: u32,
    ) -> Result<Timeline, Failure> {
        let request = TimelineRequest {
            target: target.cloned(),
            seconds: period.as_secs(),
            by: by.name().to_owned(),
            steps,
        };
        let response = self.call_history(|mut client| async move { client.timeline(request).await })?;
        parse_response(&response.into_inner().timeline)
    }

    /// Gets the totals of the last `period` for all Gateways and Routes, or for their backends. `None` if the agent keeps
    /// no history.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, or refuses.
    pub fn totals(&self, period: Duration, by: RowKind) -> Result<Option<Timeline>, Failure> {
        let request = TimelineRequest {
            target: None,
            seconds: period.as_secs(),
            by: by.name().to_owned(),
            steps: 0,
        };
        let response = self.call_inspect(|mut client| async move {
            match client.timeline(request).await {
                Err(status) if matches!(status.code(), Code::Unimplemented | Code::FailedPrecondition) => Ok(None),
                result => result.map(Some),
            }
        })?;
        response
            .map(|response| parse_response(&response.into_inner().timeline))
            .transpose()
    }

    /// Compares the traffic of objects after their change with the traffic before it. It updates `request` for the next
    /// query of the same observation.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or keeps no history.
    pub fn observe(&self, request: &mut ObserveRequest) -> Result<Vec<DiscountedObservation>, Failure> {
        let message = request.clone();
        let response = self.call_history(|mut client| async move { client.observe(message).await })?;
        let response = response.into_inner();
        let mut observations: Vec<DiscountedObservation> = Vec::new();
        for observation in &response.observations {
            observations.push(parse_response(observation)?);
        }
        if let Some(first) = observations.first() {
            request.began = first.observation.began.unix_milliseconds().unsigned_abs();
        }
        request.states = response.states;
        Ok(observations)
    }

    /// Makes a call that agents without a history don't know.
    fn call_history<T, F, A>(&self, rpc: F) -> Result<T, Failure>
    where
        F: FnOnce(InspectClient<Service>) -> A + Clone,
        A: Future<Output = Result<T, Status>>,
    {
        let response = self.call_inspect(|client| async move {
            match rpc(client).await {
                Err(status) if status.code() == Code::Unimplemented => Ok(None),
                result => result.map(Some),
            }
        })?;
        response.ok_or_else(|| {
            let message = format!("{} is too old to keep a history of traffic", self.location);
            Failure::new(Exit::Undetermined, message)
                .hint("upgrade the agent; `kubectl gateway version` shows its version")
        })
    }

    /// Gets the agent's configuration, redacted.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or is too old to send it.
    pub fn configuration(&self) -> Result<Value, Failure> {
        let response =
            self.call_inspect(|mut client| async move { client.configuration(ConfigurationRequest {}).await })?;
        parse_response(&response.into_inner().configuration)
    }

    /// Passes proxy log lines, or the pods to read them from, to `each` until it breaks.
    ///
    /// # Errors
    /// When the agent is unreachable, times out or refuses, or when `each` fails.
    pub fn logs(
        &self,
        request: LogsRequest,
        mut each: impl FnMut(What) -> Result<ControlFlow<()>, Failure>,
    ) -> Result<(), Failure> {
        let rpc = |mut client: InspectClient<Service>| async move { client.logs(request).await };
        self.stream_responses(rpc, None, |response| match response.what {
            Some(what) => each(what),
            None => Ok(ControlFlow::Continue(())),
        })
    }

    /// Connects and makes one call, within `--request-timeout`.
    fn call_inspect<T, F, A>(&self, rpc: F) -> Result<T, Failure>
    where
        F: FnOnce(InspectClient<Service>) -> A + Clone,
        A: Future<Output = Result<T, Status>>,
    {
        self.call_any_replica(|service| {
            let client = InspectClient::new(service).max_decoding_message_size(MAX_RESPONSE_BYTES);
            rpc.clone()(client)
        })
    }

    /// Passes streamed responses to `each`, until the stream ends or `each` breaks. Each response times out after
    /// `pause` plus `--request-timeout`, or never if `pause` is `None`.
    fn stream_responses<T, F, A>(
        &self,
        rpc: F,
        pause: Option<Duration>,
        mut each: impl FnMut(T) -> Result<ControlFlow<()>, Failure>,
    ) -> Result<(), Failure>
    where
        F: FnOnce(InspectClient<Service>) -> A,
        A: Future<Output = Result<Response<Streaming<T>>, Status>>,
    {
        cluster::block_on(async {
            let open_stream = async {
                let client = InspectClient::new(self.connect().await?).max_decoding_message_size(MAX_RESPONSE_BYTES);
                rpc(client).await.map_err(|status| self.failure_from_status(&status))
            };
            let mut responses = self.with_timeout(Duration::ZERO, open_stream).await?.into_inner();
            loop {
                let next = async {
                    responses
                        .message()
                        .await
                        .map_err(|status| self.failure_from_status(&status))
                };
                let next = match pause {
                    Some(pause) => self.with_timeout(pause, next).await?,
                    None => next.await?,
                };
                let Some(response) = next else { return Ok(()) };
                if each(response)?.is_break() {
                    return Ok(());
                }
            }
        })
    }
}

/// Fails if the agent has traced another request. An older agent ignores the fields that it doesn't know.
fn check_traced_request(request: &Traced, trace: Trace) -> Result<Trace, Failure> {
    if trace.request == *request {
        return Ok(trace);
    }
    let message = "the agent is too old to trace TCP, UDP, client certificates or PROXY headers";
    Err(Failure::new(Exit::Undetermined, message).hint("upgrade the agent, or trace manifests with -f"))
}

/// Builds the API request to trace `request`.
fn trace_request(request: &Traced, gateway: Option<&ObjectKey>) -> Result<TraceRequest, Failure> {
    let request =
        serde_json::to_vec(request).map_err(|error| Failure::usage(format!("the request can't be sent: {error}")))?;
    Ok(TraceRequest {
        request,
        gateway: gateway.map(ToString::to_string).unwrap_or_default(),
    })
}

/// The API target for one object, or for all objects of a kind if `name` is `None`.
pub(crate) fn target(kind: ExplainKind, namespace: &str, name: Option<&str>) -> Target {
    let (kind, name) = as_typed(kind, name);
    Target {
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.map(str::to_owned),
    }
}

/// A plaintext channel to the first of these addresses that accepts a connection.
async fn plaintext_channel(addresses: &[String]) -> Result<Channel, Failure> {
    let mut failed_attempts = Vec::new();
    for address in addresses {
        let endpoint = Endpoint::from_shared(url(address))
            .and_then(|endpoint| endpoint.user_agent(PLUGIN_USER_AGENT))
            .map_err(|_| {
                Failure::usage(format!(
                    "`{address}` is not a valid address; use HOST:PORT or a socket path"
                ))
            })?;
        match endpoint.connect().await {
            Ok(channel) => return Ok(channel),
            Err(error) => failed_attempts.push(format!("{address} ({})", error_text(&error))),
        }
    }
    Err(Failure::new(
        Exit::Undetermined,
        format!("can't connect to an agent at {}", failed_attempts.join(" or ")),
    )
    .hint("start one: gateway-agent --config envoy-gateway.yaml")
    .hint("or pass its address: --agent STATE_DIR/sockets/api.sock or --agent HOST:PORT (see the agent's log)")
    .hint("or use a cluster: --kubeconfig")
    .hint("or read manifests without an agent: -f manifests/"))
}

/// A channel over a tunnel. It can't reconnect once the tunnel closes.
async fn tunnel_channel(tunnel: tunnel::Tunnel, location: &AgentLocation) -> Result<Channel, Failure> {
    let mut tunnel = Some(TokioIo::new(tunnel));
    let connector = tower::service_fn(move |_| {
        // Only the first connection gets the tunnel.
        let connection = tunnel
            .take()
            .ok_or_else(|| std::io::Error::other("the tunnel to the agent is closed"));
        std::future::ready(connection)
    });
    Endpoint::from_static("http://envoy-gateway")
        .user_agent(PLUGIN_USER_AGENT)
        .map_err(|error| connection_failure(location, &error))?
        .connect_with_connector(connector)
        .await
        .map_err(|error| connection_failure(location, &error))
}

/// Parses the JSON of a response with this `metadata`. An older agent sends the links only as text.
fn parse_answer<T: DeserializeOwned + AddLinks>(metadata: &MetadataMap, json: &[u8]) -> Result<T, Failure> {
    let mut answer: T = parse_response(json)?;
    if !metadata.contains_key(HAS_LINKS_METADATA) {
        answer.add_links();
    }
    Ok(answer)
}

/// Parses a JSON response, which must be in a known version.
fn parse_response<T: DeserializeOwned>(json: &[u8]) -> Result<T, Failure> {
    serde_json::from_slice(json).map_err(|error| {
        Failure::new(Exit::Undetermined, format!("can't parse the agent's response: {error}"))
            .hint("the agent and plugin versions may differ: check with `kubectl gateway version`")
    })
}

#[cfg(test)]
mod tests {
    use gateway_findings::report::{Layer, LayerCode};

    use super::*;

    #[test]
    fn text_of_an_answer_is_read_only_if_its_response_does_not_say_that_it_has_links() {
        let json = br#"{"name": "IR", "verdict": "unknown", "summary": "no served object refers to it"}"#;
        let code = |metadata: &MetadataMap| parse_answer::<Layer>(metadata, json).unwrap().code;
        let mut metadata = MetadataMap::new();
        assert_eq!(code(&metadata), Some(LayerCode::Unused));
        metadata.insert(HAS_LINKS_METADATA, 1_u16.into());
        assert_eq!(code(&metadata), None);
    }
}
