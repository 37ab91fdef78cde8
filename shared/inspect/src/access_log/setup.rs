//! What the proxies of a fleet write to their log about each request.

use gateway_api::envoy_proxy::access_log::ProxyAccessLogType;
use gateway_ir::telemetry::access_log::AccessLog;
use gateway_xds::DEFAULT_LOG_FIELDS;
use serde::{Deserialize, Serialize};

/// The files whose lines end up in the log of a pod or process.
const STANDARD_STREAMS: [&str; 2] = ["/dev/stdout", "/dev/stderr"];

/// The field of an EnvoyProxy that configures access logs.
pub(super) const FIELD: &str = "spec.telemetry.accessLog of the EnvoyProxy";

/// The format of an access log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum AccessLogFormat {
    /// The name and the format of each member.
    Json(Vec<(String, String)>),
    /// The format of the line.
    Text(String),
}

impl AccessLogFormat {
    /// The format of a Gateway without access log settings.
    pub(super) fn default_json() -> Self {
        let members = DEFAULT_LOG_FIELDS.map(|(name, format)| (name.to_owned(), format.to_owned()));
        Self::Json(members.into())
    }

    /// Envoy's default format.
    pub(super) fn default_text() -> Self {
        let format = "[%START_TIME%] \"%REQ(:METHOD)% %REQ(X-ENVOY-ORIGINAL-PATH?:PATH)% %PROTOCOL%\" %RESPONSE_CODE% \
                      %RESPONSE_FLAGS% %BYTES_RECEIVED% %BYTES_SENT% %DURATION% %RESP(X-ENVOY-UPSTREAM-SERVICE-TIME)% \
                      \"%REQ(X-FORWARDED-FOR)%\" \"%REQ(USER-AGENT)%\" \"%REQ(X-REQUEST-ID)%\" \"%REQ(:AUTHORITY)%\" \
                      \"%UPSTREAM_HOST%\"";
        Self::Text(format.to_owned())
    }
}

/// The access logs of one fleet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AccessLogSetup {
    /// The fleet.
    pub fleet: String,
    /// The formats of those that go to stdout or stderr.
    pub formats: Vec<AccessLogFormat>,
    /// Whether one of them has every request.
    pub is_complete: bool,
    /// Whether one goes to another file or to a service.
    pub has_other_sinks: bool,
}

impl AccessLogSetup {
    /// The setup of `fleet`, whose IR has `logs`.
    pub fn of(fleet: &str, logs: Option<&AccessLog>) -> Self {
        let mut setup = Self {
            fleet: fleet.to_owned(),
            ..Self::default()
        };
        let Some(AccessLog {
            text,
            json,
            als,
            open_telemetry,
        }) = logs
        else {
            return setup;
        };

        setup.has_other_sinks = !als.is_empty() || !open_telemetry.is_empty();
        for log in json {
            let format = if log.json.is_empty() {
                AccessLogFormat::default_json()
            } else {
                let members = log.json.iter().map(|member| (member.key.clone(), member.value.clone()));
                AccessLogFormat::Json(members.collect())
            };
            setup.add_file(&log.path, format, has_all_requests(&log.cel_matches, log.log_type));
        }
        for log in text {
            let format = AccessLogFormat::Text(log.format.clone().unwrap_or_default());
            setup.add_file(&log.path, format, has_all_requests(&log.cel_matches, log.log_type));
        }
        setup
    }

    fn add_file(&mut self, path: &str, format: AccessLogFormat, is_complete: bool) {
        if STANDARD_STREAMS.contains(&path) {
            self.formats.push(format);
            self.is_complete |= is_complete;
        } else {
            self.has_other_sinks = true;
        }
    }

    /// Why the proxies' logs don't have every request; `None` if they do.
    pub(super) fn gap(&self) -> Option<String> {
        let problem = if self.is_complete {
            return None;
        } else if !self.formats.is_empty() {
            "has only the entries that its `matches` and `type` select"
        } else if self.has_other_sinks {
            "goes to a file or a service, and not to /dev/stdout"
        } else {
            "is disabled"
        };
        Some(format!("the access log of {} {problem}; see {FIELD}", self.fleet))
    }
}

fn has_all_requests(matches: &[String], log_type: Option<ProxyAccessLogType>) -> bool {
    matches.is_empty() && matches!(log_type, None | Some(ProxyAccessLogType::Route))
}
