//! Redacts keys, tokens and passwords from objects and texts before they leave a cluster.
//!
//! This file hides values with sensitive names in what the plugin prints. A support bundle is given to other people, so
//! the modules below apply an allow-list to it.

mod allowed;
pub mod fields;
pub mod logs;
pub mod messages;
pub mod objects;
pub mod placeholders;

use std::sync::LazyLock;

use gateway_ir::protection::FINGERPRINT_PREFIX;
use regex::Regex;
use serde_json::{Map, Value};

/// The placeholder for a redacted value.
pub const REDACTED: &str = "redacted";

/// The annotation in which kubectl keeps a copy of the whole manifest.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// Substrings that mark the name of a header, variable or field as sensitive.
const SENSITIVE_NAME_PARTS: [&str; 8] = [
    "authorization",
    "cookie",
    "token",
    "secret",
    "password",
    "passwd",
    "api-key",
    "apikey",
];

/// Fields that are always sensitive, wherever they appear.
const SENSITIVE_FIELDS: [&str; 4] = ["password", "token", "apiKey", "api_key"];

/// Fields that hold the value, or the value to match, beside a name.
const VALUE_FIELDS: [&str; 6] = ["value", "values", "exact", "prefix", "suffix", "safeRegex"];

/// Fields of the IR and of Envoy's messages that are filled from Secrets. What an extension server adds in an unknown
/// type or field may be.
const FROM_SECRETS: [&str; 11] = [
    "@unknown",
    "clientSecret",
    "contextExtensions",
    "credential",
    "credentials",
    "genericSecret",
    "hmacSecret",
    "password",
    "privateKey",
    "sessionTicketKeys",
    "users",
];

/// The private members of an asymmetric JSON web key.
const PRIVATE_JWK: [&str; 6] = ["d", "p", "q", "dp", "dq", "qi"];

/// Redacts data from Secrets in the JSON of an IR or an Envoy resource.
pub fn redact_secret_data(document: &mut Value) {
    match document {
        Value::Object(fields) => {
            fields.shift_remove(LAST_APPLIED);
            for (name, value) in fields {
                if FROM_SECRETS.contains(&name.as_str()) {
                    // Envoy's own placeholder, which an IR may also contain.
                    replace_strings(value, "[redacted]");
                } else {
                    redact_secret_data(value);
                }
            }
        }
        Value::Array(items) => {
            for item in items {
                redact_secret_data(item);
            }
        }
        Value::String(text) if text.starts_with(FINGERPRINT_PREFIX) => "[redacted]".clone_into(text),
        Value::String(text) => redact_text_in_place(text),
        _ => {}
    }
}

/// Replaces every string with `word`.
fn replace_strings(value: &mut Value, word: &str) {
    match value {
        Value::Object(fields) => {
            for field in fields.values_mut() {
                replace_strings(field, word);
            }
        }
        Value::Array(items) => {
            for item in items {
                replace_strings(item, word);
            }
        }
        Value::String(text) => word.clone_into(text),
        _ => {}
    }
}

/// Redacts values that have a sensitive name, and secrets inside strings.
pub fn redact_sensitive_values(value: &mut Value) {
    match value {
        Value::Object(fields) => redact_sensitive_fields(fields),
        Value::Array(items) => {
            for item in items {
                redact_sensitive_values(item);
            }
        }
        Value::String(text) => redact_text_in_place(text),
        _ => {}
    }
}

fn redact_sensitive_fields(fields: &mut Map<String, Value>) {
    let has_sensitive_value = is_value_with_sensitive_name(fields);
    for (name, value) in fields {
        let name = name.as_str();
        let is_sensitive = (has_sensitive_value && VALUE_FIELDS.contains(&name)) || SENSITIVE_FIELDS.contains(&name);
        if is_sensitive && (value.is_string() || value.is_array()) {
            replace_strings(value, REDACTED);
        } else {
            redact_sensitive_values(value);
        }
    }
}

/// Whether `fields` are a sensitive name and its value, such as `{name: Authorization, value: …}`.
fn is_value_with_sensitive_name(fields: &Map<String, Value>) -> bool {
    let has_value = fields.keys().any(|field| VALUE_FIELDS.contains(&field.as_str()));
    let is_sensitive = |field: &str| fields.get(field).and_then(Value::as_str).is_some_and(is_sensitive_name);
    // Manifests use `name`, Envoy's messages `key`.
    has_value && (is_sensitive("name") || is_sensitive("key"))
}

fn is_sensitive_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase().replace('_', "-");
    SENSITIVE_NAME_PARTS.iter().any(|word| name.contains(word))
}

/// `text` without passwords in URLs, bearer tokens, private keys in PEM form, and private parts of JSON web keys.
pub fn redact_text(text: &str) -> String {
    let key_set = without_private_keys(text);
    let text = key_set.as_deref().unwrap_or(text);

    let mut redacted = String::with_capacity(text.len());
    let mut is_inside_key = false;
    for line in text.split_inclusive('\n') {
        if line.contains("PRIVATE KEY-----") {
            let begins_key = line.contains("-----BEGIN ");
            is_inside_key = begins_key && !line.contains("-----END ");
            if begins_key {
                redacted.push_str("redacted private key\n");
            }
        } else if !is_inside_key {
            redacted.push_str(&redact_line(line));
        }
    }
    redacted
}

/// A JSON web key set without the private parts of its keys; `None` if `text` is none.
fn without_private_keys(text: &str) -> Option<String> {
    if !text.contains("\"keys\"") {
        return None;
    }
    let mut set: Value = serde_json::from_str(text).ok()?;
    let keys = set.get_mut("keys")?.as_array_mut()?;
    for key in keys.iter_mut().filter_map(Value::as_object_mut) {
        if let Some(symmetric_key) = key.get_mut("k") {
            // "redacted" in base64url, so that the key still parses.
            *symmetric_key = "cmVkYWN0ZWQ".into();
        }
        key.retain(|member, value| !PRIVATE_JWK.contains(&member.as_str()) && !value.is_null());
    }
    Some(set.to_string())
}

/// [`redact_text`] in place. Skips most values, such as names and numbers: everything it redacts contains a space, a `"`
/// or an `@`.
fn redact_text_in_place(value: &mut String) {
    if value.bytes().any(|byte| matches!(byte, b' ' | b'"' | b'@')) {
        *value = redact_text(value);
    }
}

fn redact_line(line: &str) -> String {
    static NAMED_VALUE: LazyLock<Option<Regex>> = LazyLock::new(named_value_pattern);

    let line = match NAMED_VALUE.as_ref() {
        Some(pattern) => pattern.replace_all(line, format!("${{1}}${{2}}{REDACTED}")),
        None => line.into(),
    };
    let line = redact_after(&line, "Bearer ", token_length);
    redact_after(&line, "://", credentials_length)
}

/// Finds a value after a sensitive name, also inside a JSON string. Group 1 or 2 is the text before the value.
fn named_value_pattern() -> Option<Regex> {
    // A route match as we print it, `header x-api-key VALUE`. Its value has no end marker, so the rest of the string is
    // redacted too.
    let names = SENSITIVE_NAME_PARTS.join("|").replace('-', "[-_]");
    let in_route_match = format!(r#"((?:header|query|cookie) (?i-u:[\w-]*(?:{names})[\w-]*) )(?:[^"\\\n]|\\.)+"#);

    // A YAML or JSON field.
    let fields = SENSITIVE_FIELDS.join("|");
    let in_field = format!(r#"((?:{fields})(?:: (?:\\?"|')?|\\?": ?\\?"))[^\s,"'\\{{}}|>]+"#);

    Regex::new(&format!("{in_route_match}|{in_field}")).ok()
}

/// The length of the bearer token at the start of `text`; `None` if all of `text` is one.
fn token_length(text: &str) -> Option<usize> {
    text.find(|sign: char| !(sign.is_ascii_alphanumeric() || "-._~+/=".contains(sign)))
}

/// The length of the credentials in `text`, a URL after its scheme: `user:password@host`.
fn credentials_length(text: &str) -> Option<usize> {
    let authority_end = text.find(['/', ' ', '"', '\'', '?', '#']).unwrap_or(text.len());
    Some(text.get(..authority_end)?.rfind('@').unwrap_or(0))
}

/// Redacts the text after each `mark` in `line`; `length` returns how much, or `None` for all up to the next mark.
fn redact_after(line: &str, mark: &str, length: impl Fn(&str) -> Option<usize>) -> String {
    let mut parts = line.split(mark);
    let mut redacted = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        redacted.push_str(mark);
        let end = length(part).unwrap_or(part.len());
        if end > 0 {
            redacted.push_str(REDACTED);
        }
        redacted.push_str(part.get(end..).unwrap_or_default());
    }
    redacted
}

#[cfg(test)]
mod bundle_tests;

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn values_with_sensitive_names_are_redacted_at_any_depth() {
        let mut route = json!({
            "kind": "HTTPRoute",
            "spec": {"rules": [{"filters": [{"requestHeaderModifier": {"set": [
                {"name": "Authorization", "value": "Basic hush"}, {"name": "x-shop", "value": "shown"},
            ]}}]}], "env": [{"name": "DB_PASSWORD", "value": "hush"}], "redis": {"url": "redis://u:hush@db:6379/0"}},
        });
        redact_sensitive_values(&mut route);
        let json = route.to_string();
        assert!(
            !json.contains("hush") && json.contains("shown") && json.contains("redis://redacted@db:6379/0"),
            "{json}"
        );
    }

    #[test]
    fn fingerprint_of_a_protection_is_redacted_like_the_keys_in_it() {
        let mut matcher = json!({"key": "record", "contains": format!("{FINGERPRINT_PREFIX}c287ed65")});
        redact_secret_data(&mut matcher);
        assert_eq!(matcher, json!({"key": "record", "contains": "[redacted]"}));
    }

    #[test]
    fn text_redaction_removes_only_tokens_and_private_keys() {
        assert_eq!(
            redact_text("GET https://a.example/b?c=d@e by Bearer ab.cd-e, f\n"),
            "GET https://a.example/b?c=d@e by Bearer redacted, f\n"
        );
        let pem = "a\n-----BEGIN RSA PRIVATE KEY-----\nhush\n-----END RSA PRIVATE KEY-----\nb\n";
        assert_eq!(redact_text(pem), "a\nredacted private key\nb\n");
        let keys = redact_text(r#"{"keys": [{"kty": "RSA", "n": "1", "d": "hush"}, {"kty": "oct", "k": "hush"}]}"#);
        assert_eq!(
            keys,
            r#"{"keys":[{"kty":"RSA","n":"1"},{"kty":"oct","k":"cmVkYWN0ZWQ"}]}"#
        );
    }

    #[test]
    fn credentials_are_redacted_in_lists_matchers_and_embedded_text() {
        let mut written = serde_json::json!([
            {"name": "X-Api-Key", "values": ["HUSH"]},
            {"key": "x-api-key", "value": "HUSH"},
            "redis: {password: \"HUSH\", port: 1}\n",
            r#"["PathPrefix /, header x-user ann, header x-api-key u=\"HUSH\", a{1,2}\\.HUSH", "next"]"#,
            {"name": "access_token", "safeRegex": "HUSH"},
        ]);
        redact_sensitive_values(&mut written);
        assert!(!written.to_string().contains("HUSH"), "{written}");
        assert_eq!(written[2], "redis: {password: \"redacted\", port: 1}\n");
        assert_eq!(
            written[3],
            r#"["PathPrefix /, header x-user ann, header x-api-key redacted", "next"]"#
        );
    }

    #[test]
    fn text_and_json_redaction_remove_the_same_secrets() {
        for secret in [
            r#"{"keys":[],"url":"redis://u:HUSH@db"}"#,
            r#"{"nested":{"keys":1},"header":"Bearer HUSH"}"#,
            r#"{"keys":[{"k":"HUSH"}]}"#,
            r#"{"keys":[],"password":"HUSH","token": "HUSH"}"#,
            "redis://u:HUSH@db",
            "Bearer HUSH",
            "password: HUSH",
            "-----BEGIN PRIVATE KEY-----\nHUSH\n-----END PRIVATE KEY-----",
        ] {
            let mut value = Value::from(secret);
            redact_sensitive_values(&mut value);
            assert!(!redact_text(secret).contains("HUSH"), "{secret}");
            assert_eq!(value, redact_text(secret));
        }
    }
}
