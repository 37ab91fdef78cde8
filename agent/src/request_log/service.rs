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

fn text(value: Option<&AnyValue>) -> Option<&str> {
    std::str::from_utf8(&value?.string_value).ok()
}

/// Parses an entry of the log `name`.
fn entry<'t>(name: &str, text: &'t str) -> Option<LogEntry<'t>> {
    match name {
        _ if name == REQUESTS.name || name == REQUEST_SAMPLE.name => {
            RequestLogLine::parse_full(text).map(LogEntry::Request)
        }
        _ if name == CONNECTIONS.name || name == CONNECTION_SAMPLE.name => {
            ConnectionLine::parse(text).map(LogEntry::Connection)
        }
        _ if name == ERRORS.name => RequestLogLine::parse(text).map(LogEntry::Request),
        // A response with a flag is also in the log of errors.
        _ if name == OTHERS.name => RequestLogLine::parse(text)
            .filter(|line| line.flags.is_empty())
            .map(LogEntry::Request),
        _ => None,
    }
}

#[tonic::async_trait]
impl LogsService for RequestLogService {
    async fn export(
        &self,
        request: Request<ExportLogsServiceRequest>,
    ) -> Result<Response<ExportLogsServiceResponse>, Status> {
        for ResourceLogs { resource, scope_logs } in &request.get_ref().resource_logs {
            let label = |key: &str| {
                let found = resource.iter().flat_map(|it| &it.attributes).find(|it| it.key == key);
                found.and_then(|it| text(it.value.as_ref())).unwrap_or_default()
            };
            let node = NodeIdentity {
                id: label("node_name").into(),
                ir_key: label("cluster_name").into(),
                envoy: None,
            };
            if let Some(authentication) = &self.authentication {
                authentication.check_log(request.metadata(), &node).await?;
            }
            let name = label("log_name");
            let records = scope_logs.iter().flat_map(|scope| &scope.log_records);
            let entries = records.filter_map(|it| Some((it.time_unix_nano, entry(name, text(it.body.as_ref())?)?)));
            let is_sample = name == REQUEST_SAMPLE.name || name == CONNECTION_SAMPLE.name;
            self.log
                .record(&node, &entries.collect::<Vec<_>>(), is_sample, Instant::now());
        }
        Ok(Response::new(ExportLogsServiceResponse {}))
    }
}
