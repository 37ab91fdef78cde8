//! What Gateway API 1.7 changes in the schemas of 1.6. Fields that it removes stay, so that files for either version are
//! admitted. Listener filters and address routability aren't added: as unknown fields, they fail closed.
//!
//! What 1.6 accepts and 1.7 refuses is admitted too, so that it keeps serving. [`newly_refused`] lists it for `analyze`.
//!
//! The cluster test `applied` compares the result with an API server that has the CRDs of 1.7.1 and their admission policy.

use gateway_api::gateway_api::control_headers::is_control;
use gateway_documents::field_path::Cursor;
use serde_json::{Map, Value, json};

use super::FieldError;

const RULE: &str = "/properties/spec/properties/rules/items/properties";
const RULES: &str = "x-kubernetes-validations";

/// Changes `schemas`, which are by `Kind/version`.
pub(super) fn apply(schemas: &mut Map<String, Value>) {
    let max_size = "filters/items/properties/externalAuth/properties/forwardBody/properties/maxSize";
    let size = json!({"format": "int32", "minimum": 0});
    let changes = [
        (
            "retry/properties/attempts".to_owned(),
            json!({"minimum": 0, "default": 1}),
        ),
        ("sessionPersistence/properties".to_owned(), session_fields()),
        (format!("sessionPersistence/{RULES}"), session_rules()),
        (max_size.to_owned(), size.clone()),
        (format!("backendRefs/items/properties/{max_size}"), size),
    ];
    for schema in schemas.values_mut() {
        for (place, added) in &changes {
            match (schema.pointer_mut(&format!("{RULE}/{place}")), added.clone()) {
                (Some(Value::Object(keywords)), Value::Object(added)) => keywords.extend(added),
                (Some(Value::Array(rules)), Value::Array(added)) => rules.extend(added),
                _ => {}
            }
        }
    }
}

fn session_fields() -> Value {
    let token = json!({"type": "string", "minLength": 1, "maxLength": 256, "pattern": "^[A-Za-z0-9!#$%&'*+.^_`|~-]+$"});
    json!({
        "cookie": {"type": "object", "properties": {
            "name": token,
            "path": {"type": "string", "maxLength": 1024, "default": "/"},
            "lifetimeType": {"type": "string", "enum": ["Permanent", "Session"], "default": "Session"},
        }},
        "header": {"type": "object", "required": ["name"], "properties": {"name": token}},
    })
}

fn session_rules() -> Value {
    json!([
        {"rule": "!has(self.cookie) || self.type == 'Cookie'", "message": "cookie needs type Cookie"},
        {"rule": "!has(self.header) || self.type == 'Header'", "message": "header needs type Header"},
        {
            "rule": "has(self.absoluteTimeout) || !has(self.cookie) || self.cookie.lifetimeType != 'Permanent'",
            "message": "a Permanent cookie needs absoluteTimeout",
        },
    ])
}

/// The fields in the admitted `spec` of a Gateway API object that only the CRDs of 1.7 refuse. Each message is a fix.
#[doc(hidden)]
pub fn newly_refused(spec: &Value) -> Vec<FieldError> {
    let mut refused = Vec::new();
    collect_refused("spec", spec, Cursor::Field(&Cursor::Root, "spec"), &mut refused);
    refused
}

/// Checks `value`, which is the field `name` or one of its items, and everything below it.
fn collect_refused(name: &str, value: &Value, path: Cursor<'_>, refused: &mut Vec<FieldError>) {
    match value {
        Value::Object(fields) => {
            if let Some(fix) = required_change(name, fields) {
                refused.push(FieldError::new(path, fix.to_owned()));
            }
            for (name, value) in fields {
                collect_refused(name, value, Cursor::Field(&path, name), refused);
            }
        }
        Value::Array(items) => {
            for (index, item) in items.iter().enumerate() {
                collect_refused(name, item, Cursor::Item(&path, index), refused);
            }
        }
        _ => {}
    }
}

fn required_change(name: &str, fields: &Map<String, Value>) -> Option<&'static str> {
    let has = |field: &str| fields.contains_key(field);
    let is = |field: &str, text: &str| fields.get(field).is_some_and(|value| value == text);
    let refers_to = |group: &str, kind: &str| is("group", group) && is("kind", kind);
    match name {
        "sessionPersistence" if has("sessionName") || has("cookieConfig") => {
            Some("replace sessionName with cookie.name or header.name, and cookieConfig with cookie")
        }
        "sessionPersistence" if is("type", "Header") && !has("header") => Some("set header.name"),
        "sessionPersistence" if !has("header") && !has("cookie") => Some("add `cookie: {}`"),
        "validation" if fields.get("caCertificateRefs") == Some(&json!([])) => {
            Some("remove the empty list caCertificateRefs")
        }
        "caCertificateRefs" if refers_to("certificates.k8s.io", "ClusterTrustBundle") && has("namespace") => {
            Some("remove the namespace from the reference to a ClusterTrustBundle")
        }
        "backendRef" | "backendRefs" if refers_to("gateway.networking.x-k8s.io", "XBackend") && has("port") => {
            Some("remove the port from the reference to an XBackend")
        }
        "http" if lists_refused_header(fields) => {
            Some("remove the control headers and invalid names from allowedResponseHeaders")
        }
        _ => None,
    }
}

/// Whether the admission policy of 1.7.1 refuses these settings of an HTTP authorization service.
fn lists_refused_header(fields: &Map<String, Value>) -> bool {
    let Some(Value::Array(names)) = fields.get("allowedResponseHeaders") else {
        return false;
    };
    let is_token = |character: char| character.is_ascii_alphanumeric() || "!#$%&'*+-.^_`|~".contains(character);
    let is_valid = |name: &str| (1..=256).contains(&name.len()) && name.chars().all(is_token);
    let mut names = names.iter().filter_map(Value::as_str);
    names.any(|name| !is_valid(name) || is_control(name))
}
