//! Turns text with nginx variables into an Envoy format string.

use crate::syntax::is_header_value;

/// The format string for `text`, with one space for each run of whitespace; `None` if it has a variable that Envoy
/// lacks, or can't be a header value.
pub(crate) fn format(text: &str) -> Option<String> {
    let words: Vec<&str> = text.split_ascii_whitespace().collect();
    let (format, is_complete) = translate(&words.join(" "));
    (is_complete && (format.is_empty() || is_header_value(&format))).then_some(format)
}

/// The names of the variables in `text`.
pub(crate) fn names(text: &str) -> impl Iterator<Item = &str> {
    text.split('$').skip(1).map(|part| split_variable(part).0)
}

/// The format string that yields `text`.
pub(crate) fn literal(text: &str) -> String {
    text.replace('%', "%%")
}

/// The format string for `text`, and whether Envoy has all of its variables.
fn translate(text: &str) -> (String, bool) {
    let mut parts = text.split('$');
    let mut format = literal(parts.next().unwrap_or_default());
    let mut is_complete = true;
    for part in parts {
        let (name, rest) = split_variable(part);
        match command(name) {
            Some(command) => format.push_str(&format!("%{command}%")),
            None => is_complete = false,
        }
        format.push_str(&literal(rest));
    }
    (format, is_complete)
}

/// Splits the text after a `$` into the variable's name, which may be in braces, and the rest.
fn split_variable(text: &str) -> (&str, &str) {
    if let Some(after_brace) = text.strip_prefix('{')
        && let Some(name_and_rest) = after_brace.split_once('}')
    {
        return name_and_rest;
    }
    let end = text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    text.split_at(end.unwrap_or(text.len()))
}

/// Envoy's command operator for an nginx variable.
fn command(variable: &str) -> Option<String> {
    let header = match variable {
        "remote_addr" => return Some("DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT".to_owned()),
        "host" | "http_host" | "best_http_host" => ":AUTHORITY",
        "scheme" | "pass_access_scheme" => "X-FORWARDED-PROTO",
        "request_uri" | "escaped_request_uri" => ":PATH",
        "request_method" => ":METHOD",
        "req_id" | "request_id" => "X-REQUEST-ID",
        other => other
            .strip_prefix("http_")
            .filter(|name| super::url::is_hostname(&name.replace('_', "-")))?,
    };
    Some(format!("REQ({})", header.replace('_', "-")))
}
