//! The OpenTelemetry logs service that proxies send their request log to. It shares the xDS server's port and
//! authentication.

use std::time::Instant;

use gateway_shared::proto::logs::logs_service_server::{LogsService, LogsServiceServer};
use gateway_shared::proto::logs::{AnyValue, ExportLogsServiceRequest, ExportLogsServiceResponse, ResourceLogs};
use gateway_shared::xds::request_log::{
    CONNECTION_SAMPLE, CONNECTIONS, ConnectionLine, ERRORS, OTHERS, REQUEST_SAMPLE, REQUESTS, RequestLogLine,
};
use tonic::{Request, Response, Status};

use super::store::{LogEntry, RequestLog};
use crate::xds::authentication::ProxyAuthenticator;
use crate::xds::node::NodeIdentity;

/// The largest batch, in bytes. Envoy sends one when it has 128 KiB.
const BATCH_BYTES: usize = 1 << 20;

/// The service.
#[derive(Debug)]
pub struct RequestLogService {
    log: RequestLog,
    authentication: Option<ProxyAuthenticator>,
}

/// The server that fills `log`.
pub fn server(log: RequestLog, authentication: Option<ProxyAuthenticator>) -> LogsServiceServer<RequestLogService> {
    LogsServiceServer::new(RequestLogService { log, authentication }).max_decoding_message_size(BATCH_BYTES)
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

/// The entries of a batch of the log `log_name`, each with its start in nanoseconds.
fn parse_entries<'b>(batch: &'b ResourceLogs, log_name: &str) -> Vec<(u64, LogEntry<'b>)> {
    let mut entries = Vec::new();
    for record in batch.scope_logs.iter().flat_map(|scope| &scope.log_records) {
        if let Some(text) = string_value(record.body.as_ref())
            && let Some(entry) = parse_entry(log_name, text)
        {
            entries.push((record.time_unix_nano, entry));
        }
    }
    entries
}

/// Parses an entry of the log `log_name`; `None` if it is malformed or isn't counted.
fn parse_entry<'t>(log_name: &str, text: &'t str) -> Option<LogEntry<'t>> {
    if log_name == REQUESTS.name || log_name == REQUEST_SAMPLE.name {
        RequestLogLine::parse_full(text).map(LogEntry::Request)
    } else if log_name == CONNECTIONS.name || log_name == CONNECTION_SAMPLE.name {
        ConnectionLine::parse(text).map(LogEntry::Connection)
    } else if log_name == ERRORS.name {
        RequestLogLine::parse(text).map(LogEntry::Request)
    } else if log_name == OTHERS.name {
        // A response with a flag is also in the log of errors, and is counted there.
        let line = RequestLogLine::parse(text)?;
        line.flags.is_empty().then_some(LogEntry::Request(line))
    } else {
        None
    }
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

            let log_name = attribute(batch, "log_name");
            let is_sample = log_name == REQUEST_SAMPLE.name || log_name == CONNECTION_SAMPLE.name;
            let entries = parse_entries(batch, log_name);
            self.log.record(&node, &entries, is_sample, Instant::now());
        }
        Ok(Response::new(ExportLogsServiceResponse {}))
    }
}
