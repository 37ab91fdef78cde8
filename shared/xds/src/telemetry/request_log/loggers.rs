//! The access logs that the agent adds to listeners and connection managers.

use std::time::Duration;

use super::filters;
use super::ladder::LogSource;
use super::line::{CONNECTION_FORMAT, FULL_PREFIX, SHORT_FORMAT, TIMED_PREFIX};
use crate::message::encode::pack;
use crate::message::pb::accesslog::{AccessLog, AccessLogFilter, access_log};
use crate::message::pb::core::ApiVersion;
use crate::message::pb::extensions::access_loggers::grpc::v3::CommonGrpcAccessLogConfig;
use crate::message::pb::extensions::access_loggers::open_telemetry::v3::OpenTelemetryAccessLogConfig;
use crate::message::pb::wkt;
use crate::message::values::uint32;
use crate::telemetry::access_log::otlp_text;
use crate::telemetry::log_cluster;

/// One of the logs.
#[derive(Clone, Copy, Debug)]
pub struct LogStream {
    /// Its `log_name`.
    pub name: &'static str,
    /// The longest time that Envoy buffers a line.
    pub delay: Duration,
}

/// The longest time that Envoy buffers a line of a sample. Each batch costs Envoy a call.
const SAMPLE_DELAY: Duration = Duration::from_millis(950);

/// The requests of the classes that aren't sampled. They are sent soon, so that the next query sees them.
pub const COMPLETE_REQUESTS: LogStream = LogStream {
    name: "gateway-agent/requests/1",
    delay: Duration::from_millis(200),
};

/// A random sample of all requests, from listeners that an agent of an earlier build configured.
pub const REQUEST_SAMPLE: LogStream = LogStream {
    name: "gateway-agent/request-sample",
    delay: SAMPLE_DELAY,
};

/// A random sample of all connections, from the same listeners.
pub const CONNECTION_SAMPLE: LogStream = LogStream {
    name: "gateway-agent/connection-sample",
    delay: SAMPLE_DELAY,
};

/// From an outdated Envoy: responses with an error status or a response flag.
pub const ERRORS: LogStream = LogStream {
    name: "gateway-agent/errors",
    delay: Duration::from_millis(50),
};

/// From an outdated Envoy: responses with a status below 400. Envoy can't filter on the absence of flags, so a response
/// with one is in both logs.
pub const OTHERS: LogStream = LogStream {
    name: "gateway-agent/others",
    delay: Duration::from_millis(250),
};

/// The access logs of `source`.
pub(crate) fn sampled_logs(cluster: &str, source: LogSource) -> Vec<AccessLog> {
    let format = if source.has_requests() {
        format!("{TIMED_PREFIX}{FULL_PREFIX}{SHORT_FORMAT}")
    } else {
        CONNECTION_FORMAT.to_owned()
    };
    let mut logs = Vec::new();
    for logger in source.loggers() {
        let delay = if logger.weight == 1 {
            COMPLETE_REQUESTS.delay
        } else {
            SAMPLE_DELAY
        };
        logs.push(log(cluster, &logger.name(), delay, &format, filters::of_logger(logger)));
    }
    logs
}

/// The access logs of a connection manager, for an Envoy that may be too old for the operators of the other formats.
pub(crate) fn unlimited_request_logs(cluster: &str) -> [AccessLog; 2] {
    let [errors, others] = filters::errors_and_others();
    [
        log(cluster, ERRORS.name, ERRORS.delay, SHORT_FORMAT, errors),
        log(cluster, OTHERS.name, OTHERS.delay, SHORT_FORMAT, others),
    ]
}

const STAT_PREFIX: &str = "gateway_agent.";

/// Whether an encoded `AccessLog` is one of these.
pub(crate) fn is_request_log(log: &[u8]) -> bool {
    memchr::memmem::find(log, STAT_PREFIX.as_bytes()).is_some()
}

/// The access log that sends the entries that pass `filter` to the agent, through `cluster`.
fn log(cluster: &str, name: &str, delay: Duration, format: &str, filter: AccessLogFilter) -> AccessLog {
    #[expect(
        deprecated,
        reason = "proxies that are pinned to Envoy 1.36 or older reject the newer fields"
    )]
    let config = pack(&OpenTelemetryAccessLogConfig {
        common_config: Some(CommonGrpcAccessLogConfig {
            log_name: name.to_owned(),
            grpc_service: Some(log_cluster::service(cluster)),
            transport_api_version: ApiVersion::V3.into(),
            buffer_flush_interval: Some(wkt::Duration {
                seconds: 0,
                nanos: delay.subsec_nanos().cast_signed(),
            }),
            buffer_size_bytes: Some(uint32(128 << 10)),
            ..CommonGrpcAccessLogConfig::default()
        }),
        body: Some(otlp_text(format)),
        stat_prefix: STAT_PREFIX.to_owned(),
        ..OpenTelemetryAccessLogConfig::default()
    });
    AccessLog {
        name: "envoy.access_loggers.open_telemetry".to_owned(),
        config_type: Some(access_log::ConfigType::TypedConfig(config)),
        filter: Some(filter),
    }
}
