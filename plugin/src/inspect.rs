//! The client of the agent's API for inspecting proxies, shared by all commands.

use std::collections::BTreeMap;
use std::future::Future;
use std::ops::ControlFlow;
use std::time::Duration;

use gateway_shared::inspect::levels::LogLevelList;
use gateway_shared::inspect::resources::ResourceList;
use gateway_shared::inspect::traffic::{Sample, Silent};
use gateway_shared::proto::v1::inspect_client::InspectClient;
use gateway_shared::proto::v1::logs_response::What;
use gateway_shared::proto::v1::{
    BootstrapRequest, BootstrapResponse, ConfigurationRequest, LogLevelsRequest, LogsRequest, RepresentationRequest,
    ResourcesRequest, Target, TrafficRequest,
};
use serde_json::Value;
use tonic::{Response, Status, Streaming};

use crate::client::{ANSWER_LIMIT, Live, Service, document};
use crate::cluster;
use crate::exit::Failure;

type Client = InspectClient<Service>;

impl Live<'_> {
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
        let request = TrafficRequest { target: target.cloned(), milliseconds };
        let question = |mut client: Client| async move { client.traffic(request).await };
        self.follow(question, Some(every), |answer| each(document(&answer.sample)?))
    }

    /// Gets the resources that proxies have loaded or are served.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or responds in an unknown version.
    pub fn resources(&self, request: ResourcesRequest) -> Result<ResourceList, Failure> {
        if let Some(recorded) = self.recorded() {
            return recorded.resources(&request);
        }
        let answer = self.inspect(|mut client| async move { client.resources(request).await })?;
        document(&answer.into_inner().list)
    }

    /// Gets the bootstraps by proxy, and the proxies that didn't respond.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or responds in an unknown version.
    pub fn bootstraps(&self, request: BootstrapRequest) -> Result<(BTreeMap<String, Value>, Vec<Silent>), Failure> {
        if let Some(recorded) = self.recorded() {
            return Ok((recorded.bootstraps(&request)?, Vec::new()));
        }
        let answer = self.inspect(|mut client| async move { client.bootstrap(request).await })?;
        let BootstrapResponse { bootstraps, unknown } = answer.into_inner();
        let read = bootstraps.into_iter().map(|(proxy, bootstrap)| Ok((proxy, document(&bootstrap)?)));
        let unknown = unknown.into_iter().map(|(proxy, why)| Silent { proxy, why });
        Ok((read.collect::<Result<_, Failure>>()?, unknown.collect()))
    }

    /// Gets the agent's configuration, redacted.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or is too old to send it.
    pub fn configuration(&self) -> Result<Value, Failure> {
        let answer = self.inspect(|mut client| async move { client.configuration(ConfigurationRequest {}).await })?;
        document(&answer.into_inner().configuration)
    }

    /// Gets the IR of a Gateway's fleet, or of all fleets.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or responds in an unknown version.
    pub fn representation(&self, request: RepresentationRequest) -> Result<Value, Failure> {
        if let Some(recorded) = self.recorded() {
            return recorded.representation(&request);
        }
        let answer = self.inspect(|mut client| async move { client.representation(request).await })?;
        document(&answer.into_inner().representation)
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
        let question = |mut client: Client| async move { client.logs(request).await };
        self.follow(question, None, |answer| answer.what.map_or(Ok(ControlFlow::Continue(())), &mut each))
    }

    /// Gets the proxies' log levels, after changing them if the request says so.
    ///
    /// # Errors
    /// When the agent is unreachable, times out, refuses, or responds in an unknown version.
    pub fn log_levels(&self, request: LogLevelsRequest) -> Result<LogLevelList, Failure> {
        if let Some(recorded) = self.recorded().filter(|_| request.levels.is_empty() && !request.reset) {
            return recorded.log_levels(&request);
        }
        let answer = self.inspect(|mut client| async move { client.log_levels(request).await })?;
        document(&answer.into_inner().list)
    }

    /// Connects and makes one call, within `--request-timeout`.
    fn inspect<T, F, A>(&self, question: F) -> Result<T, Failure>
    where
        F: FnOnce(Client) -> A,
        A: Future<Output = Result<T, Status>>,
    {
        cluster::block_on(self.in_time(Duration::ZERO, async {
            let client = InspectClient::new(self.connect().await?).max_decoding_message_size(ANSWER_LIMIT);
            question(client).await.map_err(|status| self.refused(&status))
        }))
    }

    /// Passes streamed responses to `each`, until the stream ends or `each` breaks. Each response times out after
    /// `pause` plus `--request-timeout`, or never if `pause` is `None`.
    fn follow<T, F, A>(
        &self,
        question: F,
        pause: Option<Duration>,
        mut each: impl FnMut(T) -> Result<ControlFlow<()>, Failure>,
    ) -> Result<(), Failure>
    where
        F: FnOnce(Client) -> A,
        A: Future<Output = Result<Response<Streaming<T>>, Status>>,
    {
        cluster::block_on(async {
            let begun = async {
                let client = InspectClient::new(self.connect().await?).max_decoding_message_size(ANSWER_LIMIT);
                question(client).await.map_err(|status| self.refused(&status))
            };
            let mut answers = self.in_time(Duration::ZERO, begun).await?.into_inner();
            loop {
                let next = async { answers.message().await.map_err(|status| self.refused(&status)) };
                let next = match pause {
                    Some(pause) => self.in_time(pause, next).await?,
                    None => next.await?,
                };
                let Some(answer) = next else { return Ok(()) };
                if each(answer)?.is_break() {
                    return Ok(());
                }
            }
        })
    }
}
