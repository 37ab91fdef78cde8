//! The OpenTelemetry logs service that proxies send their request log to. It shares the xDS server's port and
//! authentication.

use std::time::Instant;

use gateway_agent_xds::authentication::ProxyAuthenticator;
use gateway_agent_xds::node::NodeIdentity;
use gateway_agent_xds::request_log::RequestLogReceiver;
use gateway_proto::logs::logs_service_server::{LogsService, LogsServiceServer};
use gateway_proto::logs::{AnyValue, ExportLogsServiceRequest, ExportLogsServiceResponse, ResourceLogs};
use gateway_xds::request_log::{
    CONNECTION_SAMPLE, ConnectionLine, ERRORS, OTHERS, REQUEST_SAMPLE, RequestLogLine, SAMPLE_ONE_IN,
};
use tokio::sync::Mutex;
use tonic::service::Routes;
use tonic::{Request, Response, Status};

use super::intake_budget::IntakeBudget;
use super::store::{LogEntry, RequestLog};

/// The largest batch, in bytes. Envoy sends one when it has 128 KiB.
const BATCH_BYTES: usize = 1 << 20;

/// The service.
#[derive(Debug)]
pub struct RequestLogService {
    log: RequestLog,
    authentication: Option<ProxyAuthenticator>,
    /// Locked while a batch is counted, so that the log occupies at most one thread.
    budget: Mutex<IntakeBudget>,
}

impl RequestLogReceiver for RequestLog {
    fn add_service(&self, routes: Routes, authentication: Option<ProxyAuthenticator>) -> Routes {
        let log = self.clone();
        let budget = Mutex::new(IntakeBudget::new(Instant::now()));
        let server = LogsServiceServer::new(RequestLogService {
            log,
            authentication,
            budget,
        });
        routes.add_service(server.max_decoding_message_size(BATCH_BYTES))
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

/// The format of a log's entries.
#[derive(Clone, Copy, Debug)]
enum LogFormat {
    TimedRequests,
    UntimedRequests,
    ShortRequests,
    Connections,
}

/// The log that a batch belongs to.
#[derive(Clone, Copy, Debug)]
struct KnownLog {
    format: LogFormat,
    /// How many requests or connections an entry stands for. Only listeners from an earlier release send samples.
    weight: u32,
    /// Whether another log also has its entries with a response flag and no error status.
    repeats_flagged: bool,
}

impl KnownLog {
    const fn new(format: LogFormat, weight: u32, repeats_flagged: bool) -> Self {
        Self {
            format,
            weight,
            repeats_flagged,
        }
    }

    fn named(name: &str) -> Option<Self> {
        let fixed = [
            (
                REQUEST_SAMPLE,
                Self::new(LogFormat::UntimedRequests, SAMPLE_ONE_IN, false),
            ),
            (
                CONNECTION_SAMPLE,
                Self::new(LogFormat::Connections, SAMPLE_ONE_IN, false),
            ),
            (ERRORS, Self::new(LogFormat::ShortRequests, 1, false)),
            (OTHERS, Self::new(LogFormat::ShortRequests, 1, true)),
        ];
        if let Some((_, log)) = fixed.into_iter().find(|(stream, _)| stream.name == name) {
            return Some(log);
        }

        let (source, rate) = name.strip_prefix("gateway-agent/")?.split_once('/')?;
        let format = match source {
            "requests" | "grpc-requests" => LogFormat::TimedRequests,
            "route-connections" | "http-connections" => LogFormat::Connections,
            _ => return None,
        };
        match rate {
            "1" | "100" => Some(Self::new(format, rate.parse().ok()?, false)),
            "20" | "250" => Some(Self::new(format, rate.parse().ok()?, true)),
            "flagged-50" => Some(Self::new(format, 50, false)),
            _ => None,
        }
    }

    /// Parses an entry; `None` if it is malformed or is counted in another log.
    fn parse(self, text: &str) -> Option<LogEntry<'_>> {
        let entry = match self.format {
            LogFormat::TimedRequests => LogEntry::Request(RequestLogLine::parse_timed(text)?),
            LogFormat::UntimedRequests => LogEntry::Request(RequestLogLine::parse_full(text)?),
            LogFormat::ShortRequests => LogEntry::Request(RequestLogLine::parse(text)?),
            LogFormat::Connections => LogEntry::Connection(ConnectionLine::parse(text)?),
        };
        let is_flagged = match &entry {
            LogEntry::Request(line) => line.status < 400 && !line.flags.is_empty(),
            LogEntry::Connection(line) => !line.flags.is_empty(),
        };
        if is_flagged && self.repeats_flagged {
            None
        } else {
            Some(entry)
        }
    }
}

fn entry_count(batch: &ResourceLogs) -> usize {
    batch.scope_logs.iter().map(|scope| scope.log_records.len()).sum()
}

/// The entries of a batch of `log`, each with its start in nanoseconds.
fn parse_entries(batch: &ResourceLogs, log: KnownLog) -> Vec<(u64, LogEntry<'_>)> {
    let mut entries = Vec::new();
    for record in batch.scope_logs.iter().flat_map(|scope| &scope.log_records) {
        if let Some(entry) = string_value(record.body.as_ref()).and_then(|text| log.parse(text)) {
            entries.push((record.time_unix_nano, entry));
        }
    }
    entries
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
            let mut budget = self.budget.lock().await;
            let now = Instant::now();
            if !budget.admits(entry_count(batch), now) {
                self.log.record_loss(&node.ir_key, now);
                return Err(Status::resource_exhausted(
                    "the agent gets more log entries than it can count",
                ));
            }
            self.log.record(&node, &parse_entries(batch, log), log.weight, now);
            budget.charge(now, now.elapsed());
        }
        Ok(Response::new(ExportLogsServiceResponse {}))
    }
}

#[cfg(test)]
mod tests {
    use gateway_xds::request_log::{COMPLETE_CONNECTIONS, COMPLETE_REQUESTS};

    use super::*;

    #[test]
    fn a_log_has_the_weight_of_its_name_and_the_rate_limited_logs_of_an_earlier_build_have_none() {
        let weight = |name| KnownLog::named(name).map(|log| log.weight);
        let known = [
            COMPLETE_REQUESTS.name,
            COMPLETE_CONNECTIONS.name,
            "gateway-agent/grpc-requests/flagged-50",
            "gateway-agent/http-connections/1",
            "gateway-agent/requests/20",
            REQUEST_SAMPLE.name,
        ];
        assert_eq!(known.map(weight), [1, 1, 50, 1, 20, 250].map(Some));
        assert_eq!(
            ["gateway-agent/requests", "gateway-agent/connections"].map(weight),
            [None, None]
        );
    }
}
