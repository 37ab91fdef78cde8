//! The access logs that the agent adds to listeners and connection managers.

use std::time::Duration;

use super::buckets::{GRPC_ERRORS, LogClass};
use super::line::{CONNECTION_FORMAT, FULL_PREFIX, SHORT_FORMAT};
use crate::message::encode::pack;
use crate::message::pb::accesslog::access_log_filter::FilterSpecifier;
use crate::message::pb::accesslog::comparison_filter::Op;
use crate::message::pb::accesslog::{
    AccessLog, AccessLogFilter, AndFilter, ComparisonFilter, ExtensionFilter, GrpcStatusFilter, OrFilter,
    ResponseFlagFilter, RuntimeFilter, StatusCodeFilter, access_log, extension_filter,
};
use crate::message::pb::core::{ApiVersion, RuntimeUInt32};
use crate::message::pb::extensions::access_loggers::filters::process_ratelimit::v3::{
    DynamicTokenBucket, ProcessRateLimitFilter,
};
use crate::message::pb::extensions::access_loggers::grpc::v3::CommonGrpcAccessLogConfig;
use crate::message::pb::extensions::access_loggers::open_telemetry::v3::OpenTelemetryAccessLogConfig;
use crate::message::pb::types::FractionalPercent;
use crate::message::pb::types::fractional_percent::DenominatorType;
use crate::message::pb::wkt;
use crate::message::values::{ads, uint32};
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

/// The requests that their token bucket admits. They are sent soon, so that the next query sees them.
pub const REQUESTS: LogStream = LogStream {
    name: "gateway-agent/requests",
    delay: Duration::from_millis(200),
};

/// The connections that their token bucket admits.
pub const CONNECTIONS: LogStream = LogStream {
    name: "gateway-agent/connections",
    delay: REQUESTS.delay,
};

/// A random sample of all requests.
pub const REQUEST_SAMPLE: LogStream = LogStream {
    name: "gateway-agent/request-sample",
    delay: Duration::from_millis(950),
};

/// A random sample of all connections.
pub const CONNECTION_SAMPLE: LogStream = LogStream {
    name: "gateway-agent/connection-sample",
    delay: REQUEST_SAMPLE.delay,
};

/// A sample has one of this many entries.
pub const SAMPLE_ONE_IN: u32 = 250;

/// Without token buckets: responses with an error status or a response flag.
pub const ERRORS: LogStream = LogStream {
    name: "gateway-agent/errors",
    delay: Duration::from_millis(50),
};

/// Without token buckets: responses with a status below 400. Envoy can't filter on the absence of flags, so a response
/// with one is in both logs.
pub const OTHERS: LogStream = LogStream {
    name: "gateway-agent/others",
    delay: Duration::from_millis(250),
};

/// The access logs of a connection manager. Each filter that a successful request passes costs Envoy time, so there are
/// few, and the gRPC status is only checked if it `serves_grpc`. Elsewhere, gRPC errors share the bucket of successes.
pub(crate) fn request_logs(cluster: &str, serves_grpc: bool) -> [AccessLog; 2] {
    let statuses = GRPC_ERRORS.map(i32::from).collect();
    let grpc_error = filter(FilterSpecifier::GrpcStatusFilter(GrpcStatusFilter {
        statuses,
        exclude: false,
    }));
    let failed = if serves_grpc {
        any_of([any_flag(), grpc_error])
    } else {
        any_flag()
    };
    // Each request takes a token of its class. A failure below 400 whose bucket is empty takes one of the successes.
    let below_400 = any_of([all_of([failed, token(LogClass::Failure)]), token(LogClass::Success)]);
    let errors = any_of([
        all_of([status(Op::Le, 499), token(LogClass::ClientError)]),
        all_of([status(Op::Ge, 500), token(LogClass::Failure)]),
    ]);
    let admitted = any_of([
        all_of([status(Op::Le, 399), below_400]),
        all_of([status(Op::Ge, 400), errors]),
    ]);
    let format = format!("{FULL_PREFIX}{SHORT_FORMAT}");
    [
        log(cluster, REQUESTS, &format, admitted),
        log(cluster, REQUEST_SAMPLE, &format, sample()),
    ]
}

/// The access logs of a listener.
pub(crate) fn connection_logs(cluster: &str) -> [AccessLog; 2] {
    let admitted = any_of([
        all_of([any_flag(), token(LogClass::FlaggedConnection)]),
        token(LogClass::Connection),
    ]);
    [
        log(cluster, CONNECTIONS, CONNECTION_FORMAT, admitted),
        log(cluster, CONNECTION_SAMPLE, CONNECTION_FORMAT, sample()),
    ]
}

/// The access logs of a connection manager, for an Envoy that is too old for token buckets.
pub(crate) fn unlimited_request_logs(cluster: &str) -> [AccessLog; 2] {
    // An older Envoy requires a runtime key.
    let status = |op, value| status_with_key(op, value, format!("gateway_agent.status_{value}"));
    let errors = any_of([status(Op::Ge, 400), any_flag()]);
    let others = all_of([status(Op::Le, 399), status(Op::Ge, 1)]);
    [
        log(cluster, ERRORS, SHORT_FORMAT, errors),
        log(cluster, OTHERS, SHORT_FORMAT, others),
    ]
}

const fn filter(specifier: FilterSpecifier) -> AccessLogFilter {
    AccessLogFilter {
        filter_specifier: Some(specifier),
    }
}

/// Envoy stops at the first filter that matches.
fn any_of<const N: usize>(filters: [AccessLogFilter; N]) -> AccessLogFilter {
    filter(FilterSpecifier::OrFilter(OrFilter {
        filters: filters.into(),
    }))
}

/// Envoy stops at the first filter that doesn't match.
fn all_of<const N: usize>(filters: [AccessLogFilter; N]) -> AccessLogFilter {
    filter(FilterSpecifier::AndFilter(AndFilter {
        filters: filters.into(),
    }))
}

fn any_flag() -> AccessLogFilter {
    filter(FilterSpecifier::ResponseFlagFilter(ResponseFlagFilter::default()))
}

/// Compares the status with `value`. It has no runtime key, which Envoy would look up for each request.
fn status(op: Op, value: u32) -> AccessLogFilter {
    status_with_key(op, value, String::new())
}

fn status_with_key(op: Op, default_value: u32, runtime_key: String) -> AccessLogFilter {
    let value = RuntimeUInt32 {
        default_value,
        runtime_key,
    };
    let comparison = Some(ComparisonFilter {
        op: op.into(),
        value: Some(value),
    });
    filter(FilterSpecifier::StatusCodeFilter(StatusCodeFilter { comparison }))
}

/// Takes a token from the bucket of `class`, and matches if there is one.
fn token(class: LogClass) -> AccessLogFilter {
    let bucket = DynamicTokenBucket {
        resource_name: class.bucket_name().to_owned(),
        config_source: Some(ads()),
    };
    let config = pack(&ProcessRateLimitFilter {
        dynamic_config: Some(bucket),
    });
    filter(FilterSpecifier::ExtensionFilter(ExtensionFilter {
        name: "envoy.access_loggers.extension_filters.process_ratelimit".to_owned(),
        config_type: Some(extension_filter::ConfigType::TypedConfig(config)),
    }))
}

fn sample() -> AccessLogFilter {
    let share = FractionalPercent {
        numerator: 10_000 / SAMPLE_ONE_IN,
        denominator: DenominatorType::TenThousand.into(),
    };
    filter(FilterSpecifier::RuntimeFilter(RuntimeFilter {
        runtime_key: "gateway_agent.sample".to_owned(),
        percent_sampled: Some(share),
        // Otherwise the request ID decides, which a client may choose.
        use_independent_randomness: true,
    }))
}

/// The access log that sends the entries that pass `filter` to the agent, through `cluster`.
fn log(cluster: &str, stream: LogStream, format: &str, filter: AccessLogFilter) -> AccessLog {
    let LogStream { name, delay } = stream;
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
        stat_prefix: "gateway_agent.".to_owned(),
        ..OpenTelemetryAccessLogConfig::default()
    });
    AccessLog {
        name: "envoy.access_loggers.open_telemetry".to_owned(),
        config_type: Some(access_log::ConfigType::TypedConfig(config)),
        filter: Some(filter),
    }
}
