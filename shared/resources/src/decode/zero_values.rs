//! Reads a configuration as Envoy Gateway does, where no schema applies: a required field may be absent, and an empty
//! string is the same as an absent value.

use gateway_documents::field_path::{FieldPath, Step};
use gateway_documents::reading::ReadErrorKind;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::typed::{FieldMismatch, LenientDecode, typed};

/// The most fields that are filled in or dropped.
const MAX_CORRECTIONS: usize = 64;

/// Reads a `T`. Also returns the path of each required field that was left empty.
pub(super) fn decode_with_zero_values<T: DeserializeOwned>(mut value: Value) -> (LenientDecode<T>, Vec<String>) {
    let mut empty = Vec::new();
    for _ in 0..MAX_CORRECTIONS {
        let read = typed::<T>(value.clone());
        let Err(error) = &read.result else {
            return (read, empty);
        };
        let Some((path, corrected)) = with_field_corrected::<T>(&value, error) else {
            return (read, empty);
        };
        if path.get(&corrected).is_some_and(|filled| filled == "" || filled == 0) {
            empty.push(path.to_string());
        }
        value = corrected;
    }
    (typed(value), empty)
}

/// `value` without `error`, and the path of the field that was changed.
fn with_field_corrected<T: DeserializeOwned>(value: &Value, error: &FieldMismatch) -> Option<(FieldPath, Value)> {
    let at_error = error.steps.get(value)?;

    // An empty string is the same as an absent value.
    if at_error == "" {
        let (Step::Field(field), object) = error.steps.split_last()? else {
            return None;
        };
        let corrected = with_field(value, &object, field, Value::Null)?;
        return Some((error.steps.clone(), corrected));
    }

    // A missing field gets the first of the candidates that it accepts.
    let ReadErrorKind::MissingField(field) = error.kind else {
        return None;
    };
    let path = error.steps.clone().child(field.to_owned());
    let candidates = if field == "type" {
        type_candidates(&error.path, at_error)
    } else {
        vec!["".into(), 0.into()]
    };
    for candidate in candidates {
        let corrected = with_field(value, &error.steps, field, candidate)?;
        if !fails_at::<T>(&corrected, &path) {
            return Some((path, corrected));
        }
    }
    None
}

/// A copy of `value` in which the mapping at `object` has `content` in `field`.
fn with_field(value: &Value, object: &FieldPath, field: &str, content: Value) -> Option<Value> {
    let mut changed = value.clone();
    let fields = object.get_mut(&mut changed)?.as_object_mut()?;
    fields.insert(field.to_owned(), content);
    Some(changed)
}

/// Whether reading `value` as a `T` fails at the field `path`.
fn fails_at<T: DeserializeOwned>(value: &Value, path: &FieldPath) -> bool {
    typed::<T>(value.clone())
        .result
        .is_err_and(|error| error.steps == *path)
}

/// The values that the missing `type` of `object` may have: the names of its blocks, then its default.
fn type_candidates(path: &str, object: &Value) -> Vec<Value> {
    let mut candidates = Vec::new();
    if let Value::Object(fields) = object {
        for (name, block) in fields {
            if block.is_object()
                && let Some((first, rest)) = name.split_at_checked(1)
            {
                candidates.push(Value::String(first.to_uppercase() + rest));
            }
        }
    }

    match path {
        "provider" | "envoyProxy.provider" => candidates.push("Kubernetes".into()),
        "envoyProxy.telemetry.tracing.provider" => candidates.push("OpenTelemetry".into()),
        _ => {}
    }
    candidates
}

#[cfg(test)]
mod tests {
    use gateway_api::envoy_gateway::EnvoyGateway;
    use serde_json::json;

    use super::*;

    #[test]
    fn missing_types_and_empty_strings_are_read_as_envoy_gateway_reads_them() {
        let (read, empty) = decode_with_zero_values::<EnvoyGateway>(json!({
            "provider": {"kubernetes": {"deploy": {"type": ""}}},
            "logging": {"encoder": ""},
            "envoyProxy": {"provider": {"kubernetes": {"envoyDeployment": {"replicas": 2}}}},
            "telemetry": {"metrics": {"sinks": [{"openTelemetry": {"host": "otel"}}]}},
            "rateLimit": {"backend": {"redis": {"url": "redis:6379"}}},
        }));
        let config = serde_json::to_value(read.result.map_err(|error| error.message).unwrap()).unwrap();
        assert_eq!(config["provider"]["type"], "Kubernetes");
        assert_eq!(config["envoyProxy"]["provider"]["type"], "Kubernetes");
        assert_eq!(config["rateLimit"]["backend"]["type"], "Redis");
        assert_eq!(empty, ["telemetry.metrics.sinks[0].openTelemetry.protocol"]);
    }

    #[test]
    fn unknown_provider_type_is_an_error_and_not_defaulted() {
        let (read, _) = decode_with_zero_values::<EnvoyGateway>(json!({"provider": {"type": "Nomad"}}));
        assert_eq!(read.result.err().unwrap().path, "provider.type");
    }
}
