//! The OpenTelemetry logs service that proxies send their request log to. It shares the xDS server's port and
//! authentication.

use std::time::Instant;

use gateway_agent_xds::authentication::ProxyAuthenticator;
use gateway_agent_xds::node::NodeIdentity;
use gateway_agent_xds::request_log::RequestLogReceiver;
use gateway_proto::logs::logs_service_server::{LogsService, LogsServiceServer};
use gateway_proto::logs::{AnyValue, ExportLogsServiceRequest, ExportLogsServiceResponse, ResourceLogs};
use gateway_xds::request_log::{
    CONNECTION_SAMPLE, ConnectionLine, ERRORS, LogWeights, OTHERS, REQUEST_SAMPLE, RequestLogLine, SAMPLE_ONE_IN,
    SamplingClass, SamplingLogger,
};
use tokio::sync::watch;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use super::rates::ClassCounts;
use super::store::{LogEntry, RequestLog};

/// The largest batch, in bytes. Envoy sends one when it has 128 KiB.
const BATCH_BYTES: usize = 1 << 20;

/// The service.
#[derive(Debug)]
pub struct RequestLogService {
    log: RequestLog,
    authentication: Option<ProxyAuthenticator>,
}

impl RequestLogReceiver for RequestLog {
    fn add_service(&self, routes: Routes, authentication: Option<ProxyAuthenticator>) -> Routes {
        let log = self.clone();
        let server = LogsServiceServer::new(RequestLogService { log, authentication });
        routes.add_service(server.max_decoding_message_size(BATCH_BYTES))
    }

    fn follow_weights(&self, node: &NodeIdentity) -> watch::Receiver<LogWeights> {
        self.rates.follow(node)
    }
}

/// The string in `value`; `None` if it isn't UTF-8.
fn string_value(value: Option<&AnyValue>) -> Option<&str> {
    std::str::from_utf8(&value?.string_value).ok()
}

/// The resource attribute `key` of a batch; empty if it has none.
fn attribute<'b>(batch: &'b ResourceLogs, key: &str) -> &'b str {
    let Some(resource) = &batch.resource else {
        return "";
    };
    let Some(attribute) = resource.attributes.iter().find(|attribute| attribute.key == key) else {
        return "";
    };
    string_value(attribute.value.as_ref()).unwrap_or_default()
}

/// The log that a batch belongs to.
#[derive(Clone, Copy, Debug)]
enum KnownLog {
    /// One of the loggers between which the agent switches.
    Switched(SamplingLogger),
    /// The sample of a listener that an agent of an earlier build configured. That listener's other log is left out,
    /// since it doesn't show how much is missing from it.
    RequestSample,
    /// The same for connections.
    ConnectionSample,
    /// [`ERRORS`].
    Errors,
    /// [`OTHERS`].
    Others,
}

/// An entry, and the classes whose sampling rates it counts towards.
type ClassifiedEntry<'t> = (LogEntry<'t>, Option<(SamplingClass, Option<SamplingClass>)>);

impl KnownLog {
    fn named(name: &str) -> Option<Self> {
        let fixed = [
            (REQUEST_SAMPLE, Self::RequestSample),
            (CONNECTION_SAMPLE, Self::ConnectionSample),
            (ERRORS, Self::Errors),
            (OTHERS, Self::Others),
        ];
        match fixed.into_iter().find(|(stream, _)| stream.name == name) {
            Some((_, log)) => Some(log),
            None => SamplingLogger::named(name).map(Self::Switched),
        }
    }

    /// How many requests or connections each entry stands for.
    const fn weight(self) -> u32 {
        match self {
            Self::Switched(logger) => logger.weight,
            Self::RequestSample | Self::ConnectionSample => SAMPLE_ONE_IN,
            Self::Errors | Self::Others => 1,
        }
    }

    /// Parses an entry; `None` if it is malformed or is counted in another log.
    fn parse(self, text: &str) -> Option<ClassifiedEntry<'_>> {
        match self {
            Self::Switched(logger) if logger.source.has_requests() => {
                let line = RequestLogLine::parse_timed(text)?;
                let classes = logger.classes_of_request(&line)?;
                Some((LogEntry::Request(line), Some(classes)))
            }
            Self::Switched(logger) => {
                let line = ConnectionLine::parse(text)?;
                let classes = logger.classes_of_connection(&line)?;
                Some((LogEntry::Connection(line), Some(classes)))
            }
            Self::RequestSample => Some((LogEntry::Request(RequestLogLine::parse_full(text)?), None)),
            Self::ConnectionSample => Some((LogEntry::Connection(ConnectionLine::parse(text)?), None)),
            Self::Errors => Some((LogEntry::Request(RequestLogLine::parse(text)?), None)),
            Self::Others => {
                // A response with a flag is also in the log of errors, and is counted there.
                let line = RequestLogLine::parse(text)?;
                line.flags.is_empty().then_some((LogEntry::Request(line), None))
            }
        }
    }
}

/// The entries of a batch of `log`, each with its start in nanoseconds, and the traffic that they stand for.
fn parse_entries(batch: &ResourceLogs, log: KnownLog) -> (Vec<(u64, LogEntry<'_>)>, ClassCounts) {
    let mut entries = Vec::new();
    let mut counts = ClassCounts::new();
    let mut count = |class| {
        let sum: &mut u32 = counts.entry(class).or_default();
        *sum = sum.saturating_add(log.weight());
    };
    for record in batch.scope_logs.iter().flat_map(|scope| &scope.log_records) {
        let Some((entry, classes)) = string_value(record.body.as_ref()).and_then(|text| log.parse(text)) else {
            continue;
        };
        entries.push((record.time_unix_nano, entry));
        if let Some((class, flagged_class)) = classes {
            count(class);
            if let Some(flagged_class) = flagged_class {
                count(flagged_class);
            }
        }
    }
    (entries, counts)
}

#[tonic::async_trait]
impl LogsService for RequestLogService {
    async fn export(
        &self,
        request: Request<ExportLogsServiceRequest>,
    ) -> Result<Response<ExportLogsServiceResponse>, Status> {
        for batch in &request.get_ref().resource_logs {
            let node = NodeIdentity {
                id: attribute(batch, "node_name").into(),
                ir_key: attribute(batch, "cluster_name").into(),
                envoy: None,
            };
            if let Some(authentication) = &self.authentication {
                authentication.check_log(request.metadata(), &node).await?;
            }

            let Some(log) = KnownLog::named(attribute(batch, "log_name")) else {
                continue;
            };
            let now = Instant::now();
            let (entries, counts) = parse_entries(batch, log);
            self.log.rates.record(&node, &counts, now);
            self.log.record(&node, &entries, log.weight(), now);
        }
        Ok(Response::new(ExportLogsServiceResponse {}))
    }
}

#[cfg(test)]
mod tests {
    use gateway_xds::request_log::COMPLETE_REQUESTS;

    use super::*;

    #[test]
    fn a_log_has_the_weight_of_its_name_and_the_rate_limited_logs_of_an_earlier_build_have_none() {
        let weight = |name| KnownLog::named(name).map(KnownLog::weight);
        let known = [
            COMPLETE_REQUESTS.name,
            "gateway-agent/http-connections/1",
            "gateway-agent/requests/20",
            REQUEST_SAMPLE.name,
        ];
        assert_eq!(known.map(weight), [1, 1, 20, 250].map(Some));
        assert_eq!(
            ["gateway-agent/requests", "gateway-agent/connections"].map(weight),
            [None, None]
        );
    }
}
