//! What Gateway API 1.7 changes in the schemas of 1.6. Fields that it removes stay, so that files for either version are
//! admitted. Listener filters and address routability aren't added: as unknown fields, they fail closed.
//!
//! The cluster test `applied` compares the result with an API server that has the CRDs of 1.7.

use serde_json::{Map, Value, json};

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

/// 1.7 also requires `cookie` or `header`, which a file for 1.6 lacks.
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
