//! Access logs: of listeners, routes and upstreams, to files and services.

use gateway_api::envoy_proxy::access_log::{AlsEnvoyProxyAccessLogType, ProxyAccessLogType};
use gateway_api::gateway_api::http_route_rule_filter::HttpHeader;
use gateway_ir::metadata::MapEntry;
use gateway_ir::telemetry::access_log::{
    AccessLog, AlsAccessLog, JsonAccessLog, OpenTelemetryAccessLog, TextAccessLog,
};
use gateway_ir::telemetry::metrics::Metrics;
use gateway_ir::traffic::TrafficFeatures;
use gateway_ir::traffic::health_check::ProxyHealthCheckLog;

use crate::cluster::source::{ClusterSource, ClusterTraffic};
use crate::message::encode::pack;
use crate::message::pb::accesslog::access_log_filter::FilterSpecifier;
use crate::message::pb::accesslog::{
    AccessLog as EnvoyLog, AccessLogFilter, AndFilter, ExtensionFilter, ResponseFlagFilter, access_log,
    extension_filter,
};
use crate::message::pb::core::substitution_format_string::Format;
use crate::message::pb::core::{
    ApiVersion, DataSource, GrpcService, HeaderValue, SubstitutionFormatString, TypedExtensionConfig, data_source,
};
use crate::message::pb::extensions::access_loggers::file::v3::{FileAccessLog, file_access_log};
use crate::message::pb::extensions::access_loggers::filters::cel::v3::ExpressionFilter;
use crate::message::pb::extensions::access_loggers::grpc::v3::{
    CommonGrpcAccessLogConfig, HttpGrpcAccessLogConfig, TcpGrpcAccessLogConfig,
};
use crate::message::pb::extensions::access_loggers::open_telemetry::v3::OpenTelemetryAccessLogConfig;
use crate::message::pb::extensions::formatter::req_without_query::v3::ReqWithoutQuery;
use crate::message::pb::{otlp, wkt};
use crate::message::values::{cluster_grpc_service, extension, string_value, structure};
use crate::problem::BuildError;

/// The default fields of JSON logs and OpenTelemetry attributes, sorted by name.
pub const DEFAULT_FIELDS: [(&str, &str); 24] = [
    (":authority", "%REQ(:AUTHORITY)%"),
    ("bytes_received", "%BYTES_RECEIVED%"),
    ("bytes_sent", "%BYTES_SENT%"),
    ("connection_termination_details", "%CONNECTION_TERMINATION_DETAILS%"),
    ("downstream_local_address", "%DOWNSTREAM_LOCAL_ADDRESS%"),
    ("downstream_remote_address", "%DOWNSTREAM_REMOTE_ADDRESS%"),
    ("duration", "%DURATION%"),
    ("method", "%REQ(:METHOD)%"),
    ("protocol", "%PROTOCOL%"),
    ("requested_server_name", "%REQUESTED_SERVER_NAME%"),
    ("response_code", "%RESPONSE_CODE%"),
    ("response_code_details", "%RESPONSE_CODE_DETAILS%"),
    ("response_flags", "%RESPONSE_FLAGS%"),
    ("route_name", "%ROUTE_NAME%"),
    ("start_time", "%START_TIME%"),
    ("upstream_cluster", "%UPSTREAM_CLUSTER%"),
    ("upstream_host", "%UPSTREAM_HOST%"),
    ("upstream_local_address", "%UPSTREAM_LOCAL_ADDRESS%"),
    (
        "upstream_transport_failure_reason",
        "%UPSTREAM_TRANSPORT_FAILURE_REASON%",
    ),
    ("user-agent", "%REQ(USER-AGENT)%"),
    ("x-envoy-origin-path", "%REQ(X-ENVOY-ORIGINAL-PATH?:PATH)%"),
    ("x-envoy-upstream-service-time", "%RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)%"),
    ("x-forwarded-for", "%REQ(X-FORWARDED-FOR)%"),
    ("x-request-id", "%REQ(X-REQUEST-ID)%"),
];

/// The part of Envoy that writes a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AccessLogSite {
    /// The listener, for connections that matched no route.
    Listener,
    /// The connection manager or TCP proxy.
    Route,
    /// The router, for each attempt.
    Upstream,
}

/// The logs that `site` writes.
pub(crate) fn access_logs(source: Option<&AccessLog>, site: AccessLogSite) -> Result<Vec<EnvoyLog>, BuildError> {
    let Some(AccessLog {
        text,
        json,
        als,
        open_telemetry,
    }) = source
    else {
        return Ok(Vec::new());
    };

    let mut logs = Vec::new();
    for log in text.iter().filter(|log| written_at(log.log_type, site)) {
        let logger = text_file_logger(log)?;
        logs.push(logger.into_log(&log.cel_matches, log.log_type, site));
    }
    for log in json.iter().filter(|log| written_at(log.log_type, site)) {
        let logger = json_file_logger(log)?;
        logs.push(logger.into_log(&log.cel_matches, log.log_type, site));
    }
    for log in als.iter().filter(|log| written_at(log.log_type, site)) {
        let logger = grpc_service_logger(log);
        logs.push(logger.into_log(&log.cel_matches, log.log_type, site));
    }
    for log in open_telemetry.iter().filter(|log| written_at(log.log_type, site)) {
        let logger = open_telemetry_logger(log);
        logs.push(logger.into_log(&log.cel_matches, log.log_type, site));
    }
    Ok(logs)
}

/// The clusters that logs are sent to.
pub(crate) fn log_clusters<'a>(
    source: &'a AccessLog,
    metrics: Option<&'a Metrics>,
    health_check_log: Option<&'a ProxyHealthCheckLog>,
) -> impl Iterator<Item = ClusterSource<'a>> {
    let als = source.als.iter().map(move |log| ClusterSource {
        traffic: cluster_traffic(log.traffic.as_deref()),
        health_check_log,
        ..ClusterSource::for_destination(&log.destination)
    });
    let open_telemetry = source.open_telemetry.iter().map(move |log| ClusterSource {
        traffic: cluster_traffic(log.traffic.as_deref()),
        metrics,
        health_check_log,
        ..ClusterSource::for_destination(&log.destination)
    });
    als.chain(open_telemetry)
}

fn cluster_traffic(traffic: Option<&TrafficFeatures>) -> ClusterTraffic<'_> {
    ClusterTraffic::from_policy(traffic.map(|traffic| &traffic.cluster))
}

/// A log without type is written by listeners and routes.
fn written_at(kind: Option<ProxyAccessLogType>, site: AccessLogSite) -> bool {
    match kind {
        None => site != AccessLogSite::Upstream,
        Some(ProxyAccessLogType::Listener) => site == AccessLogSite::Listener,
        Some(ProxyAccessLogType::Route) => site == AccessLogSite::Route,
        Some(ProxyAccessLogType::Upstream) => site == AccessLogSite::Upstream,
    }
}

/// One of Envoy's access loggers, with its config.
struct Logger {
    name: &'static str,
    config: wkt::Any,
}

impl Logger {
    /// The log that `site` writes with this logger.
    fn into_log(self, cel_matches: &[String], kind: Option<ProxyAccessLogType>, site: AccessLogSite) -> EnvoyLog {
        // A log without type is written by both listeners and routes. So that no request is logged twice, the listener
        // logs only those without a route.
        let only_unrouted = site == AccessLogSite::Listener && kind.is_none();
        EnvoyLog {
            name: self.name.to_owned(),
            config_type: Some(access_log::ConfigType::TypedConfig(self.config)),
            filter: filter(cel_matches, only_unrouted),
        }
    }
}

/// The filter that requires all `cel_matches`; `None` if everything is logged.
fn filter(cel_matches: &[String], only_unrouted: bool) -> Option<AccessLogFilter> {
    let mut filters: Vec<AccessLogFilter> = cel_matches.iter().map(|expression| cel_filter(expression)).collect();
    if only_unrouted {
        let no_route = ResponseFlagFilter {
            flags: vec!["NR".to_owned()],
        };
        filters.push(AccessLogFilter {
            filter_specifier: Some(FilterSpecifier::ResponseFlagFilter(no_route)),
        });
    }

    if filters.len() <= 1 {
        return filters.pop();
    }
    Some(AccessLogFilter {
        filter_specifier: Some(FilterSpecifier::AndFilter(AndFilter { filters })),
    })
}

fn cel_filter(expression: &str) -> AccessLogFilter {
    let config = pack(&ExpressionFilter {
        expression: expression.to_owned(),
        ..ExpressionFilter::default()
    });
    AccessLogFilter {
        filter_specifier: Some(FilterSpecifier::ExtensionFilter(ExtensionFilter {
            name: "envoy.access_loggers.extension_filters.cel".to_owned(),
            config_type: Some(extension_filter::ConfigType::TypedConfig(config)),
        })),
    }
}

fn text_file_logger(source: &TextAccessLog) -> Result<Logger, BuildError> {
    let TextAccessLog {
        cel_matches: _,
        format,
        path,
        log_type: _,
    } = source;
    let Some(format) = format.as_deref() else {
        return Err(BuildError::new("accessLog", "a text log has no format; set one"));
    };
    let inline_format = DataSource {
        specifier: Some(data_source::Specifier::InlineString(format.to_owned())),
        ..DataSource::default()
    };
    file_logger(path, Format::TextFormatSource(inline_format), formatters([format]))
}

fn json_file_logger(source: &JsonAccessLog) -> Result<Logger, BuildError> {
    let JsonAccessLog {
        cel_matches: _,
        json,
        path,
        log_type: _,
    } = source;
    let fields = fields_or_default(json);
    let formatters = formatters(fields.iter().map(|(_, value)| *value));
    let format = structure(fields.into_iter().map(|(key, value)| (key, string_value(value))));
    file_logger(path, Format::JsonFormat(format), formatters)
}

fn file_logger(path: &str, format: Format, formatters: Vec<TypedExtensionConfig>) -> Result<Logger, BuildError> {
    if path.is_empty() {
        return Err(BuildError::new(
            "accessLog",
            "a file log has no path; set one, such as /dev/stdout",
        ));
    }
    let config = FileAccessLog {
        path: path.to_owned(),
        access_log_format: Some(file_access_log::AccessLogFormat::LogFormat(SubstitutionFormatString {
            format: Some(format),
            formatters,
            ..SubstitutionFormatString::default()
        })),
    };
    Ok(Logger {
        name: "envoy.access_loggers.file",
        config: pack(&config),
    })
}

fn grpc_service_logger(source: &AlsAccessLog) -> Logger {
    let common_config = Some(CommonGrpcAccessLogConfig {
        log_name: source.name.clone(),
        grpc_service: Some(envoy_grpc(&source.destination.name, "", &[])),
        transport_api_version: ApiVersion::V3.into(),
        ..CommonGrpcAccessLogConfig::default()
    });

    match source.r#type {
        AlsEnvoyProxyAccessLogType::Http => {
            let mut config = HttpGrpcAccessLogConfig {
                common_config,
                ..HttpGrpcAccessLogConfig::default()
            };
            if let Some(http) = &source.http {
                config.additional_request_headers_to_log = http.request_headers.clone();
                config.additional_response_headers_to_log = http.response_headers.clone();
                config.additional_response_trailers_to_log = http.response_trailers.clone();
            }
            Logger {
                name: "envoy.access_loggers.http_grpc",
                config: pack(&config),
            }
        }
        AlsEnvoyProxyAccessLogType::Tcp => Logger {
            name: "envoy.access_loggers.tcp_grpc",
            config: pack(&TcpGrpcAccessLogConfig { common_config }),
        },
    }
}

fn open_telemetry_logger(source: &OpenTelemetryAccessLog) -> Logger {
    let body = source.text.as_deref().filter(|text| !text.is_empty());
    let attributes = if source.attributes.is_empty() && body.is_some() {
        Vec::new()
    } else {
        fields_or_default(&source.attributes)
    };
    let formatters = formatters(attributes.iter().map(|(_, value)| *value).chain(body));

    // The pod's name and namespace come from the proxy's environment, which only the proxy can read.
    let pod_attributes = [
        ("k8s.namespace.name", "%ENVIRONMENT(ENVOY_POD_NAMESPACE)%"),
        ("k8s.pod.name", "%ENVIRONMENT(ENVOY_POD_NAME)%"),
    ];
    let resource = source
        .resource_attributes
        .iter()
        .map(|entry| (entry.key.as_str(), entry.value.as_str()));

    #[expect(deprecated, reason = "the contents are Envoy Gateway's, which people patch")]
    let config = OpenTelemetryAccessLogConfig {
        common_config: Some(CommonGrpcAccessLogConfig {
            log_name: "otel_envoy_accesslog".to_owned(),
            grpc_service: Some(envoy_grpc(&source.destination.name, &source.authority, &source.headers)),
            transport_api_version: ApiVersion::V3.into(),
            ..CommonGrpcAccessLogConfig::default()
        }),
        resource_attributes: Some(key_values(resource)),
        body: body.map(otlp_text),
        attributes: Some(key_values(pod_attributes.into_iter().chain(attributes))),
        formatters,
        ..OpenTelemetryAccessLogConfig::default()
    };
    Logger {
        name: "envoy.access_loggers.open_telemetry",
        config: pack(&config),
    }
}

fn fields_or_default(entries: &[MapEntry]) -> Vec<(&str, &str)> {
    if entries.is_empty() {
        return DEFAULT_FIELDS.to_vec();
    }
    entries
        .iter()
        .map(|entry| (entry.key.as_str(), entry.value.as_str()))
        .collect()
}

/// A gRPC service reached by a cluster.
pub(super) fn envoy_grpc(cluster: &str, authority: &str, headers: &[HttpHeader]) -> GrpcService {
    GrpcService {
        initial_metadata: headers
            .iter()
            .map(|header| HeaderValue {
                key: header.name.clone(),
                value: header.value.clone(),
                ..HeaderValue::default()
            })
            .collect(),
        ..cluster_grpc_service(cluster, authority)
    }
}

fn key_values<'a>(entries: impl IntoIterator<Item = (&'a str, &'a str)>) -> otlp::KeyValueList {
    otlp::KeyValueList {
        values: entries
            .into_iter()
            .map(|(key, value)| otlp::KeyValue {
                key: key.to_owned(),
                value: Some(otlp_text(value)),
                ..otlp::KeyValue::default()
            })
            .collect(),
    }
}

pub(super) fn otlp_text(value: &str) -> otlp::AnyValue {
    otlp::AnyValue {
        value: Some(otlp::any_value::Value::StringValue(value.to_owned())),
    }
}

/// The formatter extensions that the command operators in these formats need.
fn formatters<'a>(formats: impl IntoIterator<Item = &'a str>) -> Vec<TypedExtensionConfig> {
    if formats.into_iter().any(|format| format.contains("%REQ_WITHOUT_QUERY")) {
        vec![extension("envoy.formatter.req_without_query", &ReqWithoutQuery {})]
    } else {
        Vec::new()
    }
}
