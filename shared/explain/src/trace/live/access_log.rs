//! Finds a connection manager's access log and parses its lines.

use envoy_types::pb::envoy::config::accesslog::v3::access_log::ConfigType;
use envoy_types::pb::envoy::config::core::v3::data_source::Specifier;
use envoy_types::pb::envoy::config::core::v3::substitution_format_string::Format as Given;
use envoy_types::pb::envoy::extensions::access_loggers::file::v3::FileAccessLog;
use envoy_types::pb::envoy::extensions::access_loggers::file::v3::file_access_log::AccessLogFormat;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use envoy_types::pb::google::protobuf::value::Kind;
use prost::Message as _;
use regex::Regex;
use serde_json::Value;

/// The command operators that can identify one request.
const IDENTIFYING_OPERATORS: [&str; 3] = ["REQ(USER-AGENT)", "REQ(X-REQUEST-ID)", "DOWNSTREAM_REMOTE_ADDRESS"];

/// An access log in which a single request can be identified.
#[derive(Clone, Debug)]
pub struct AccessLog {
    /// The file, `/dev/stdout` by default.
    pub path: String,
    format: Format,
}

#[derive(Clone, Debug)]
enum Format {
    /// One JSON object per line; each member with its command.
    Json(Vec<(String, String)>),
    /// A regular expression with a capture group for each of these commands.
    Text(Regex, Vec<String>),
}

/// One line: each command of the format, and what Envoy wrote for it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AccessLogEntry(Vec<(String, String)>);

impl AccessLogEntry {
    /// The value of `command`; `None` if it is empty or not in the format.
    pub(super) fn get(&self, command: &str) -> Option<&str> {
        let value = self
            .0
            .iter()
            .find(|(name, _)| name == command)
            .map(|(_, value)| value.as_str());
        value.filter(|value| !matches!(*value, "" | "-"))
    }
}

impl AccessLog {
    /// The first file access log of `manager` that can identify a request.
    ///
    /// # Errors
    /// A message on why there is none.
    pub(super) fn of(manager: &HttpConnectionManager) -> Result<Self, String> {
        let mut why = "the Gateway has no access log".to_owned();
        for log in &manager.access_log {
            let Some(ConfigType::TypedConfig(config)) = &log.config_type else {
                continue;
            };
            if !config.type_url.ends_with(".FileAccessLog") {
                "the access log is sent to a service".clone_into(&mut why);
                continue;
            }
            let Some(log) = FileAccessLog::decode(config.value.as_slice()).ok().and_then(read) else {
                continue;
            };
            if log.commands().any(|command| IDENTIFYING_OPERATORS.contains(&command)) {
                return Ok(log);
            }
            "the access log format has no field that identifies the request: add %REQ(USER-AGENT)%"
                .clone_into(&mut why);
        }
        Err(why)
    }

    fn commands(&self) -> impl Iterator<Item = &str> {
        let (members, groups) = match &self.format {
            Format::Json(members) => (members.as_slice(), [].as_slice()),
            Format::Text(_, commands) => ([].as_slice(), commands.as_slice()),
        };
        members
            .iter()
            .map(|(_, command)| command.as_str())
            .chain(groups.iter().map(String::as_str))
    }

    /// Finds the line whose user agent, request ID or client address is one of `marks`.
    pub fn find(&self, lines: &str, marks: &[String]) -> Option<AccessLogEntry> {
        let candidates = lines
            .lines()
            .filter(|line| marks.iter().any(|mark| line.contains(mark.as_str())));
        let is_meant = |entry: &AccessLogEntry| {
            let found = IDENTIFYING_OPERATORS.iter().filter_map(|command| entry.get(command));
            found.into_iter().any(|value| marks.iter().any(|mark| mark == value))
        };
        candidates.filter_map(|line| self.entry(line)).find(is_meant)
    }

    fn entry(&self, line: &str) -> Option<AccessLogEntry> {
        let values: Vec<(String, String)> = match &self.format {
            Format::Json(members) => {
                let object: Value = serde_json::from_str(line).ok()?;
                let value = |member: &str| match object.get(member)? {
                    Value::Null => None,
                    Value::String(text) => Some(text.clone()),
                    other => Some(other.to_string()),
                };
                members
                    .iter()
                    .filter_map(|(member, command)| Some((command.clone(), value(member)?)))
                    .collect()
            }
            Format::Text(expression, commands) => {
                let groups = expression.captures(line.trim_end())?;
                let values = groups
                    .iter()
                    .skip(1)
                    .map(|group| group.map_or("", |it| it.as_str()).to_owned());
                commands.iter().cloned().zip(values).collect()
            }
        };
        Some(AccessLogEntry(values))
    }
}

fn read(log: FileAccessLog) -> Option<AccessLog> {
    let FileAccessLog {
        path,
        access_log_format,
    } = log;
    let Some(AccessLogFormat::LogFormat(format)) = access_log_format else {
        return None;
    };
    let format = match format.format? {
        Given::JsonFormat(object) => {
            let members = object
                .fields
                .into_iter()
                .filter_map(|(member, value)| match value.kind? {
                    Kind::StringValue(text) => {
                        let (mut commands, literals) = parts(&text)?;
                        let is_one = literals.iter().all(String::is_empty) && commands.len() == 1;
                        is_one.then(|| Some((member, commands.pop()?))).flatten()
                    }
                    _ => None,
                });
            Format::Json(members.collect())
        }
        Given::TextFormatSource(source) => {
            let Some(Specifier::InlineString(text)) = source.specifier else {
                return None;
            };
            let (commands, literals) = parts(text.trim_end())?;
            let literals: Vec<String> = literals.iter().map(|text| regex::escape(text)).collect();
            Format::Text(Regex::new(&format!("^{}$", literals.join("(.*?)"))).ok()?, commands)
        }
        _ => return None,
    };
    Some(AccessLog { path, format })
}

/// The commands of a format, in upper case and without length limits, and the literal text around them.
fn parts(format: &str) -> Option<(Vec<String>, Vec<String>)> {
    let command = Regex::new(r"%([A-Z0-9_]+(?:\([^)]*\))?)(?::[0-9]+)?%").ok()?;
    let mut commands = Vec::new();
    let mut literals = Vec::new();
    let mut end = 0;
    for found in command.captures_iter(format) {
        let whole = found.get(0)?;
        let name = found.get(1)?;
        literals.push(format.get(end..whole.start())?.replace("%%", "%"));
        commands.push(name.as_str().to_ascii_uppercase());
        end = whole.end();
    }
    literals.push(format.get(end..)?.replace("%%", "%"));
    Some((commands, literals))
}

#[cfg(test)]
mod tests {
    use envoy_types::pb::envoy::config::core::v3::{DataSource, SubstitutionFormatString};
    use envoy_types::pb::google::protobuf::{Struct, Value as Wanted};

    use super::*;

    fn log(format: Given) -> AccessLog {
        let format = SubstitutionFormatString {
            format: Some(format),
            ..SubstitutionFormatString::default()
        };
        let access_log_format = Some(AccessLogFormat::LogFormat(format));
        read(FileAccessLog {
            path: "/dev/stdout".to_owned(),
            access_log_format,
        })
        .unwrap()
    }

    #[test]
    fn request_is_found_by_user_agent_in_json_and_text_access_logs() {
        let member = |(name, value): (&str, &str)| {
            (
                name.to_owned(),
                Wanted {
                    kind: Some(Kind::StringValue(value.to_owned())),
                },
            )
        };
        let fields = [
            ("flags", "%RESPONSE_FLAGS%"),
            ("agent", "%REQ(User-Agent)%"),
            ("took", "%DURATION%"),
        ];
        let json = log(Given::JsonFormat(Struct {
            fields: fields.map(member).into(),
        }));
        let inline = "[%START_TIME%] \"%REQ(:METHOD)% %REQ(X-ENVOY-ORIGINAL-PATH?:PATH):9%\" %RESPONSE_FLAGS% %DURATION% \"%REQ(USER-AGENT)%\"\n";
        let specifier = Some(Specifier::InlineString(inline.to_owned()));
        let text = log(Given::TextFormatSource(DataSource {
            specifier,
            ..DataSource::default()
        }));
        let lines = "[2026] \"GET /\" UF 7 \"mark-10\"\nnoise mark-1\n{\"flags\":\"UF\",\"agent\":\"mark-10\",\"took\":7}\n\
                     {\"flags\":\"NR\",\"agent\":\"mark-1\",\"took\":5,\"x\":null}\n[2026] \"GET /a b\" NR 5 \"mark-1\"\n";
        for log in [json, text] {
            let found = log.find(lines, &["mark-1".to_owned()]).unwrap();
            assert_eq!(
                (found.get("RESPONSE_FLAGS"), found.get("DURATION")),
                (Some("NR"), Some("5"))
            );
            assert_eq!(log.find(lines, &["mark-2".to_owned()]), None);
        }
    }
}
