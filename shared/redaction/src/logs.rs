//! Applies the allow-list of a support bundle to logs.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::{Map, Value};

use crate::allowed::{LOG_FIELDS, is_in};
use crate::messages::{self, message};
use crate::placeholders::Placeholders;
use crate::{REDACTED, redact_after, redact_text};

/// The loggers of scripts and modules, each with the bracket after its name. They may log anything.
const EXTENSION_LOGGERS: [&str; 4] = ["lua]", "wasm]", "dynamic_modules]", "golang]"];

/// Redacts a proxy's log. It keeps the first line of Envoy's messages at `info` and above, the listed fields of JSON
/// access log entries, and the request line and status of text entries. Other lines may contain whole requests.
pub fn of_proxy(log: &str, placeholders: &Placeholders) -> String {
    let mut redacted = String::new();
    for line in log.lines() {
        if let Some(line) = redact_proxy_line(line, placeholders) {
            redacted.push_str(&line);
            redacted.push('\n');
        }
    }
    redacted
}

/// What the bundle has of one line of a proxy's log; `None` if it is left out.
fn redact_proxy_line(line: &str, placeholders: &Placeholders) -> Option<String> {
    static REQUEST: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r#"^\[[^\] ]*\] "[A-Z]+ [^ ]+ HTTP/[0-9.]+" [0-9]+"#).ok());

    if let Ok(Value::Object(mut entry)) = serde_json::from_str(line) {
        redact_access_log_entry(&mut entry);
        return Some(Value::Object(entry).to_string());
    }
    if let Some(request) = REQUEST.as_ref().and_then(|request| request.find(line)) {
        return Some(without_queries(request.as_str()));
    }
    if is_kept_envoy_message(line) || line.starts_with("guard: ") {
        return Some(message(&without_queries(line), placeholders));
    }
    None
}

/// Keeps the numbers and strings in the listed fields, the strings without their query.
fn redact_access_log_entry(entry: &mut Map<String, Value>) {
    for (field, value) in entry {
        let is_listed = is_in(LOG_FIELDS, field);
        match value {
            Value::Null => {}
            Value::Number(_) if is_listed => {}
            Value::String(text) if is_listed => *text = redact_text(&redact_after(text, "?", |_| None)),
            _ => *value = REDACTED.into(),
        }
    }
}

/// Whether `line` starts one of Envoy's own messages at `info` or above: `[TIME][THREAD][LEVEL][LOGGER] …`.
fn is_kept_envoy_message(line: &str) -> bool {
    let Some(rest) = line.strip_prefix('[') else {
        return false;
    };
    let mut parts = rest.split("][").skip(2);
    let level = parts.next().unwrap_or_default();
    let logger_and_text = parts.next().unwrap_or_default();

    let is_from_extension = EXTENSION_LOGGERS
        .iter()
        .any(|logger| logger_and_text.starts_with(logger));
    matches!(level, "info" | "warning" | "error" | "critical") && !is_from_extension
}

/// Redacts the log of an agent pod. Each line is text or JSON, behind a timestamp.
pub fn of_agent(log: &str, placeholders: &mut Placeholders) -> String {
    // A private key spans lines.
    let log = if log.contains("PRIVATE KEY-----") {
        redact_text(log)
    } else {
        log.to_owned()
    };
    log.lines()
        .map(|line| redact_agent_line(line, placeholders) + "\n")
        .collect()
}

fn redact_agent_line(line: &str, placeholders: &mut Placeholders) -> String {
    let (time, rest) = line.split_once(' ').unwrap_or_default();
    match serde_json::from_str(rest) {
        Ok(mut entry @ Value::Object(_)) => {
            messages::redact(&mut entry, placeholders);
            format!("{time} {entry}")
        }
        _ => message(line, placeholders),
    }
}

fn without_queries(line: &str) -> String {
    redact_after(line, "?", |query| query.find(' '))
}
