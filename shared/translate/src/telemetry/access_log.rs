//! Access logs: text or JSON in files, a gRPC access log service, OpenTelemetry. Without settings, JSON on stdout.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::access_log::{
    AlsEnvoyProxyAccessLog, AlsEnvoyProxyAccessLogType, AlsEnvoyProxyHttpAccessLogConfig,
    OpenTelemetryEnvoyProxyAccessLog, ProxyAccessLog, ProxyAccessLogFormat, ProxyAccessLogFormatType,
    ProxyAccessLogSetting, ProxyAccessLogSink, ProxyAccessLogSinkType, ProxyAccessLogType,
};
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::destination::AppProtocol;
use gateway_ir::telemetry::access_log::{
    AccessLog, AlsAccessLog, AlsAccessLogHttp, JsonAccessLog, OpenTelemetryAccessLog, TextAccessLog,
};
use gateway_ir::values::cel;

use super::collector::{Collectors, Host, entries};
use super::{checked_format, checked_headers};
use crate::fleets::envoy_proxy::INVALID_PARAMETERS;

/// The file when none is named.
const STDOUT: &str = "/dev/stdout";

/// The default access log.
pub(super) fn default() -> AccessLog {
    let json = vec![JsonAccessLog {
        path: STDOUT.to_owned(),
        ..JsonAccessLog::default()
    }];
    AccessLog {
        json,
        ..AccessLog::default()
    }
}

/// Reads the settings; none where logs are switched off.
pub(super) fn translate(
    collectors: &Collectors<'_, '_>,
    log: Option<&ProxyAccessLog>,
) -> Result<Option<AccessLog>, Diagnostic> {
    let Some(ProxyAccessLog { disable, settings }) = log else {
        return Ok(Some(default()));
    };
    if *disable == Some(true) {
        return Ok(None);
    }
    if settings.is_empty() {
        return Ok(Some(default()));
    }
    let mut access_log = AccessLog::default();
    for (index, setting) in settings.iter().enumerate() {
        let inside = |fault: Diagnostic| fault.within_item("settings", index).within("accessLog");
        add_setting(collectors, index, setting, &mut access_log).map_err(inside)?;
    }
    Ok(Some(access_log))
}

/// The settings shared by the sinks of one access log setting.
struct SinkSettings<'s> {
    format: Format<'s>,
    cel_matches: Vec<String>,
    log_type: Option<ProxyAccessLogType>,
}

/// The log line format. The default is JSON with Envoy Gateway's own fields.
#[derive(Clone, Copy)]
struct Format<'s> {
    kind: Option<ProxyAccessLogFormatType>,
    spec: Option<&'s ProxyAccessLogFormat>,
}

impl Format<'_> {
    fn is_text(self) -> bool {
        let has_only_text = || {
            self.spec
                .is_some_and(|format| format.text.is_some() && format.json.is_empty())
        };
        self.kind
            .map_or_else(has_only_text, |kind| kind == ProxyAccessLogFormatType::Text)
    }

    fn text(self) -> Option<String> {
        self.spec.and_then(|format| format.text.clone())
    }

    fn json(self) -> Vec<gateway_ir::metadata::MapEntry> {
        self.spec.map(|format| entries(&format.json)).unwrap_or_default()
    }
}

fn add_setting(
    collectors: &Collectors<'_, '_>,
    index: usize,
    setting: &ProxyAccessLogSetting,
    log: &mut AccessLog,
) -> Result<(), Diagnostic> {
    let ProxyAccessLogSetting {
        format,
        matches,
        sinks,
        r#type,
    } = setting;
    for (position, expression) in matches.iter().enumerate() {
        if let Err(fault) = cel::check(expression) {
            let message = format!("{expression:?} is not a valid CEL expression: {fault}");
            return Err(
                Diagnostic::new(FieldPath::root(), INVALID_PARAMETERS, message).within_item("matches", position)
            );
        }
    }
    if let Some(format) = format {
        check_format(format).map_err(|fault| fault.within("format"))?;
    }
    let kind = format
        .as_ref()
        .map_or(Some(ProxyAccessLogFormatType::Json), |format| format.r#type);
    let sink_settings = SinkSettings {
        format: Format {
            kind,
            spec: format.as_ref(),
        },
        cel_matches: matches.clone(),
        log_type: *r#type,
    };
    if sinks.is_empty() {
        add_file(&sink_settings, STDOUT.to_owned(), log);
    }
    for (position, sink) in sinks.iter().enumerate() {
        let ProxyAccessLogSink {
            r#type,
            als,
            file,
            open_telemetry,
        } = sink;
        let inside = |field: &'static str| move |fault: Diagnostic| fault.within(field).within_item("sinks", position);
        let place = format!("{index}_{position}");
        match (r#type, als, file, open_telemetry) {
            (Some(ProxyAccessLogSinkType::File), _, Some(file), _) => {
                add_file(&sink_settings, file.path.clone().unwrap_or_default(), log);
            }
            (Some(ProxyAccessLogSinkType::Als), Some(als), _, _) => {
                log.als
                    .push(service(collectors, &sink_settings, als, &place).map_err(inside("als"))?);
            }
            (Some(ProxyAccessLogSinkType::OpenTelemetry), _, _, Some(otel)) => {
                log.open_telemetry.push(
                    open_telemetry_sink(collectors, &sink_settings, otel, &place).map_err(inside("openTelemetry"))?,
                );
            }
            _ => {}
        }
    }
    Ok(())
}

/// Checks the format strings in use: those of the format's type, or all if it has no type.
fn check_format(format: &ProxyAccessLogFormat) -> Result<(), Diagnostic> {
    let ProxyAccessLogFormat { r#type, text, json } = format;
    if *r#type != Some(ProxyAccessLogFormatType::Json) {
        text.iter()
            .try_for_each(|text| checked_format(text).map_err(|fault| fault.within("text")))?;
    }
    if *r#type != Some(ProxyAccessLogFormatType::Text) {
        for (key, value) in json {
            checked_format(value).map_err(|fault| fault.within(key.as_str()).within("json"))?;
        }
    }
    Ok(())
}

fn add_file(sink_settings: &SinkSettings<'_>, path: String, log: &mut AccessLog) {
    if sink_settings.format.is_text() {
        log.text.push(text_file(sink_settings, path));
    } else {
        log.json.push(json_file(sink_settings, path));
    }
}

fn text_file(sink_settings: &SinkSettings<'_>, path: String) -> TextAccessLog {
    TextAccessLog {
        cel_matches: sink_settings.cel_matches.clone(),
        format: sink_settings.format.text(),
        path,
        log_type: sink_settings.log_type,
    }
}

fn json_file(sink_settings: &SinkSettings<'_>, path: String) -> JsonAccessLog {
    JsonAccessLog {
        cel_matches: sink_settings.cel_matches.clone(),
        json: sink_settings.format.json(),
        path,
        log_type: sink_settings.log_type,
    }
}

/// A gRPC access log service.
fn service(
    collectors: &Collectors<'_, '_>,
    sink_settings: &SinkSettings<'_>,
    als: &AlsEnvoyProxyAccessLog,
    place: &str,
) -> Result<AlsAccessLog, Diagnostic> {
    let name = format!("accesslog_als_{place}");
    let collector = collectors.collector(
        &name,
        &als.backend_refs,
        als.backend_settings.as_ref(),
        AppProtocol::Grpc,
    )?;
    let headers = als
        .http
        .as_ref()
        .filter(|_| als.r#type == AlsEnvoyProxyAccessLogType::Http);
    let is_text = sink_settings.format.is_text();
    Ok(AlsAccessLog {
        cel_matches: sink_settings.cel_matches.clone(),
        name: als
            .log_name
            .clone()
            .unwrap_or_else(|| collectors.proxy().key().to_string()),
        destination: collector.destination,
        traffic: collector.traffic,
        r#type: als.r#type,
        text: sink_settings.format.text().filter(|_| is_text),
        attributes: if is_text {
            Vec::new()
        } else {
            sink_settings.format.json()
        },
        http: headers.map(|headers| {
            let AlsEnvoyProxyHttpAccessLogConfig {
                request_headers,
                response_headers,
                response_trailers,
            } = headers;
            AlsAccessLogHttp {
                request_headers: request_headers.clone(),
                response_headers: response_headers.clone(),
                response_trailers: response_trailers.clone(),
            }
        }),
        log_type: sink_settings.log_type,
    })
}

/// An OpenTelemetry sink. If the format has no type, it can send both text and attributes.
fn open_telemetry_sink(
    collectors: &Collectors<'_, '_>,
    sink_settings: &SinkSettings<'_>,
    otel: &OpenTelemetryEnvoyProxyAccessLog,
    place: &str,
) -> Result<OpenTelemetryAccessLog, Diagnostic> {
    checked_headers(&otel.headers)?;
    let name = format!("accesslog_otel_{place}");
    let collector = collectors.collector(
        &name,
        &otel.backend_refs,
        otel.backend_settings.as_ref(),
        AppProtocol::Grpc,
    )?;
    let host = otel.host.as_deref().map(|name| Host {
        name,
        port: otel.port.unwrap_or(4317),
    });
    let collector = collector.or_host(host.unwrap_or(Host { name: "", port: 0 }));
    let kind = sink_settings.format.kind;
    let attributes = if otel.resource_attributes.is_empty() {
        &otel.resources
    } else {
        &otel.resource_attributes
    };
    Ok(OpenTelemetryAccessLog {
        cel_matches: sink_settings.cel_matches.clone(),
        authority: collector.authority,
        text: sink_settings
            .format
            .text()
            .filter(|_| kind != Some(ProxyAccessLogFormatType::Json)),
        attributes: if kind == Some(ProxyAccessLogFormatType::Text) {
            Vec::new()
        } else {
            sink_settings.format.json()
        },
        resource_attributes: entries(attributes),
        headers: otel.headers.clone(),
        destination: collector.destination,
        traffic: collector.traffic,
        log_type: sink_settings.log_type,
    })
}
