//! Applies the allow-list of a support bundle to logs.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

use super::allowed::{LOG_FIELDS, is_in};
use super::messages::{self, message};
use super::placeholders::Placeholders;
use super::{REDACTED, redact_after, text};

/// Redacts a proxy's log. It keeps the first line of Envoy's messages at `info` and above, the listed fields of JSON
/// access log entries, and the request line and status of text entries. Other lines may contain whole requests.
pub fn of_proxy(log: &str, placeholders: &Placeholders) -> String {
    static REQUEST: LazyLock<Option<Regex>> =
        LazyLock::new(|| Regex::new(r#"^\[[^\] ]*\] "[A-Z]+ [^ ]+ HTTP/[0-9.]+" [0-9]+"#).ok());
    let line = |line: &str| {
        if let Ok(Value::Object(mut entry)) = serde_json::from_str(line) {
            for (field, value) in entry.iter_mut().filter(|(_, value)| !value.is_null()) {
                *value = match &*value {
                    Value::String(kept) if is_in(LOG_FIELDS, field) => text(&redact_after(kept, "?", |_| None)).into(),
                    Value::Number(_) if is_in(LOG_FIELDS, field) => continue,
                    _ => REDACTED.into(),
                };
            }
            return Some(Value::Object(entry).to_string());
        }
        if let Some(request) = REQUEST.as_ref().and_then(|request| request.find(line)) {
            return Some(without_queries(request.as_str()));
        }
        let mut parts = line
            .strip_prefix('[')
            .into_iter()
            .flat_map(|rest| rest.split("]["))
            .skip(2);
        let is_message = matches!(parts.next(), Some("info" | "warning" | "error" | "critical"));
        // Scripts and modules log whatever they like.
        let is_foreign = parts.next().is_some_and(|rest| {
            ["lua]", "wasm]", "dynamic_modules]", "golang]"]
                .iter()
                .any(|it| rest.starts_with(it))
        });
        let is_kept = (is_message && !is_foreign) || line.starts_with("guard: ");
        is_kept.then(|| message(&without_queries(line), placeholders))
    };
    log.lines().filter_map(line).map(|line| line + "\n").collect()
}

/// Redacts the log of an agent pod. Each line is text or JSON, behind a timestamp.
pub fn of_agent(log: &str, placeholders: &mut Placeholders) -> String {
    let line = |line: &str| {
        let (time, rest) = line.split_once(' ').unwrap_or_default();
        match serde_json::from_str(rest) {
            Ok(mut entry @ Value::Object(_)) => {
                messages::redact(&mut entry, placeholders);
                format!("{time} {entry}\n")
            }
            _ => message(line, placeholders) + "\n",
        }
    };
    // A private key spans lines.
    let log = if log.contains("PRIVATE KEY-----") {
        text(log)
    } else {
        log.to_owned()
    };
    log.lines().map(line).collect()
}

fn without_queries(line: &str) -> String {
    redact_after(line, "?", |query| query.find(' '))
}
