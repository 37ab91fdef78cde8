//! Access logs: text or JSON in files, a gRPC access log service, OpenTelemetry. Without settings, JSON on stdout.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::access_log::{
    AlsEnvoyProxyAccessLog, AlsEnvoyProxyAccessLogType, AlsEnvoyProxyHttpAccessLogConfig,
    OpenTelemetryEnvoyProxyAccessLog, ProxyAccessLog, ProxyAccessLogFormat, ProxyAccessLogFormatType,
    ProxyAccessLogSetting, ProxyAccessLogSink, ProxyAccessLogSinkType, ProxyAccessLogType,
};
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::destination::AppProtocol;
use gateway_ir::metadata::MapEntry;
use gateway_ir::telemetry::access_log::{
    AccessLog, AlsAccessLog, AlsAccessLogHttp, JsonAccessLog, OpenTelemetryAccessLog, TextAccessLog,
};
use gateway_ir::values::cel;

use super::collector::{Collectors, entries};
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
    /// Whether lines are text. A format without a type is text if it sets nothing else.
    fn is_text(self) -> bool {
        match (self.kind, self.spec) {
            (Some(kind), _) => kind == ProxyAccessLogFormatType::Text,
            (None, Some(spec)) => spec.text.is_some() && spec.json.is_empty(),
            (None, None) => false,
        }
    }

    fn text_template(self) -> Option<String> {
        self.spec.and_then(|format| format.text.clone())
    }

    fn json_fields(self) -> Vec<MapEntry> {
        self.spec.map(|format| entries(&format.json)).unwrap_or_default()
    }
}

/// Adds the sinks of the setting at `index` to `log`.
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
    check_matches(matches)?;
    if let Some(format) = format {
        check_format(format).map_err(|fault| fault.within("format"))?;
    }

    let kind = match format {
        Some(format) => format.r#type,
        None => Some(ProxyAccessLogFormatType::Json),
    };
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
        let name_suffix = format!("{index}_{position}");
        add_sink(collectors, &sink_settings, sink, &name_suffix, log)
            .map_err(|fault| fault.within_item("sinks", position))?;
    }
    Ok(())
}

/// Adds one sink to `log`, unless it lacks the field of its type.
fn add_sink(
    collectors: &Collectors<'_, '_>,
    sink_settings: &SinkSettings<'_>,
    sink: &ProxyAccessLogSink,
    name_suffix: &str,
    log: &mut AccessLog,
) -> Result<(), Diagnostic> {
    let ProxyAccessLogSink {
        r#type,
        als,
        file,
        open_telemetry,
    } = sink;
    match r#type {
        Some(ProxyAccessLogSinkType::File) if let Some(file) = file => {
            add_file(sink_settings, file.path.clone().unwrap_or_default(), log);
        }
        Some(ProxyAccessLogSinkType::Als) if let Some(als) = als => {
            let translated =
                als_sink(collectors, sink_settings, als, name_suffix).map_err(|fault| fault.within("als"))?;
            log.als.push(translated);
        }
        Some(ProxyAccessLogSinkType::OpenTelemetry) if let Some(otel) = open_telemetry => {
            let translated = open_telemetry_sink(collectors, sink_settings, otel, name_suffix)
                .map_err(|fault| fault.within("openTelemetry"))?;
            log.open_telemetry.push(translated);
        }
        _ => {}
    }
    Ok(())
}

/// Checks the CEL expressions that select the requests to log.
fn check_matches(matches: &[String]) -> Result<(), Diagnostic> {
    for (index, expression) in matches.iter().enumerate() {
        if let Err(fault) = cel::check(expression) {
            let path = FieldPath::root().within_item("matches", index);
            let message = format!("{expression:?} is not a valid CEL expression: {fault}");
            return Err(Diagnostic::new(path, INVALID_PARAMETERS, message));
        }
    }
    Ok(())
}

/// Checks the format strings in use: those of the format's type, or all if it has no type.
fn check_format(format: &ProxyAccessLogFormat) -> Result<(), Diagnostic> {
    let ProxyAccessLogFormat { r#type, text, json } = format;
    if *r#type != Some(ProxyAccessLogFormatType::Json)
        && let Some(text) = text
    {
        checked_format(text).map_err(|fault| fault.within("text"))?;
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
        format: sink_settings.format.text_template(),
        path,
        log_type: sink_settings.log_type,
    }
}

fn json_file(sink_settings: &SinkSettings<'_>, path: String) -> JsonAccessLog {
    JsonAccessLog {
        cel_matches: sink_settings.cel_matches.clone(),
        json: sink_settings.format.json_fields(),
        path,
        log_type: sink_settings.log_type,
    }
}

/// A gRPC access log service.
fn als_sink(
    collectors: &Collectors<'_, '_>,
    sink_settings: &SinkSettings<'_>,
    als: &AlsEnvoyProxyAccessLog,
    name_suffix: &str,
) -> Result<AlsAccessLog, Diagnostic> {
    let collector = collectors.collector(
        &format!("accesslog_als_{name_suffix}"),
        &als.backend_refs,
        als.backend_settings.as_ref(),
        AppProtocol::Grpc,
    )?;

    let log_name = match &als.log_name {
        Some(name) => name.clone(),
        None => collectors.proxy().key().to_string(),
    };
    let format = sink_settings.format;
    let (text, attributes) = if format.is_text() {
        (format.text_template(), Vec::new())
    } else {
        (None, format.json_fields())
    };
    let http = if als.r#type == AlsEnvoyProxyAccessLogType::Http {
        als.http.as_ref().map(logged_headers)
    } else {
        None
    };

    Ok(AlsAccessLog {
        cel_matches: sink_settings.cel_matches.clone(),
        name: log_name,
        destination: collector.destination,
        traffic: collector.traffic,
        r#type: als.r#type,
        text,
        attributes,
        http,
        log_type: sink_settings.log_type,
    })
}

/// The headers and trailers that are sent to an access log service.
fn logged_headers(spec: &AlsEnvoyProxyHttpAccessLogConfig) -> AlsAccessLogHttp {
    let AlsEnvoyProxyHttpAccessLogConfig {
        request_headers,
        response_headers,
        response_trailers,
    } = spec;
    AlsAccessLogHttp {
        request_headers: request_headers.clone(),
        response_headers: response_headers.clone(),
        response_trailers: response_trailers.clone(),
    }
}

/// An OpenTelemetry sink. If the format has no type, it can send both text and attributes.
fn open_telemetry_sink(
    collectors: &Collectors<'_, '_>,
    sink_settings: &SinkSettings<'_>,
    otel: &OpenTelemetryEnvoyProxyAccessLog,
    name_suffix: &str,
) -> Result<OpenTelemetryAccessLog, Diagnostic> {
    checked_headers(&otel.headers)?;
    let collector = collectors.collector(
        &format!("accesslog_otel_{name_suffix}"),
        &otel.backend_refs,
        otel.backend_settings.as_ref(),
        AppProtocol::Grpc,
    )?;
    let collector = collector.or_host(otel.host.as_deref(), otel.port);

    let format = sink_settings.format;
    let (text, attributes) = match format.kind {
        Some(ProxyAccessLogFormatType::Text) => (format.text_template(), Vec::new()),
        Some(ProxyAccessLogFormatType::Json) => (None, format.json_fields()),
        None => (format.text_template(), format.json_fields()),
    };
    let resource_attributes = if otel.resource_attributes.is_empty() {
        &otel.resources
    } else {
        &otel.resource_attributes
    };

    Ok(OpenTelemetryAccessLog {
        cel_matches: sink_settings.cel_matches.clone(),
        authority: collector.authority,
        text,
        attributes,
        resource_attributes: entries(resource_attributes),
        headers: otel.headers.clone(),
        destination: collector.destination,
        traffic: collector.traffic,
        log_type: sink_settings.log_type,
    })
}
