//! `rateLimit.serviceSettings` of the configuration file, which has the defaults and rules of a BackendTrafficPolicy.

use serde_json::{Value, json};

use crate::schema::{AdmissionResult, CrdSchema, FieldError};

const PATH: &str = "rateLimit.serviceSettings";

/// The settings that can't work for the rate limit service, each with the reason.
const UNSUPPORTED: &[(&str, &str)] = &[
    ("retry", "calls to the rate limit service aren't retried"),
    ("http1", "the rate limit service uses HTTP/2"),
    ("http3", "the rate limit service uses HTTP/2"),
    (
        "proxyProtocol",
        "the rate limit service doesn't accept the PROXY protocol",
    ),
    (
        "healthCheck.active.http",
        "the rate limit service answers only GRPC and TCP health checks on this port",
    ),
    (
        "timeout.http.requestTimeout",
        "rateLimit.timeout is the timeout of a call",
    ),
    (
        "loadBalancer.consistentHash",
        "calls to the rate limit service have nothing to hash",
    ),
];

/// Prunes, defaults and validates the settings in `config`, if it has any. Paths are relative to `config`.
pub(super) fn admit(config: &mut Value) -> AdmissionResult {
    let settings = config
        .pointer_mut("/rateLimit/serviceSettings")
        .filter(|settings| settings.is_object());
    let Some(settings) = settings else {
        return AdmissionResult::default();
    };
    let Some(definition) = CrdSchema::for_kind("gateway.envoyproxy.io/v1alpha1", "BackendTrafficPolicy") else {
        return AdmissionResult::default();
    };

    let faults = unsupported_settings(settings);
    if !faults.is_empty() {
        return AdmissionResult {
            unknown: Vec::new(),
            faults,
        };
    }

    let mut admitted = admit_as_policy_spec(settings, &definition);
    for FieldError { path, .. } in admitted.unknown.iter_mut().chain(&mut admitted.faults) {
        *path = path.replacen("spec", PATH, 1);
    }
    admitted
}

/// An error for each of the [`UNSUPPORTED`] settings that is set.
fn unsupported_settings(settings: &Value) -> Vec<FieldError> {
    let mut faults = Vec::new();
    for (field, reason) in UNSUPPORTED {
        let value = field.split('.').try_fold(settings, Value::get);
        if value.is_some_and(|value| !value.is_null()) {
            faults.push(FieldError {
                path: format!("{PATH}.{field}"),
                message: format!("is not supported: {reason}"),
                instead: None,
            });
        }
    }
    faults
}

/// Admits `settings` as the `spec` of a policy. A policy needs a target, so they have one in the meantime.
fn admit_as_policy_spec(settings: &mut Value, definition: &CrdSchema) -> AdmissionResult {
    let target = json!([{"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": "any"}]);
    if let Value::Object(fields) = settings {
        fields.insert("targetRefs".to_owned(), target);
    }

    let mut policy = json!({"spec": settings.take()});
    let admitted = definition.admit(&mut policy);

    if let Some(Value::Object(mut fields)) = policy.get_mut("spec").map(Value::take) {
        fields.remove("targetRefs");
        *settings = Value::Object(fields);
    }
    admitted
}

#[cfg(test)]
mod tests {
    use super::*;

    fn admit_settings(settings: &Value) -> (Value, Vec<String>) {
        let mut config = json!({"rateLimit": {"serviceSettings": settings}});
        let faults = admit(&mut config).faults.into_iter().map(|fault| fault.path).collect();
        (config["rateLimit"]["serviceSettings"].take(), faults)
    }

    #[test]
    fn service_settings_get_backend_traffic_policy_defaults() {
        let (settings, faults) = admit_settings(&json!({"healthCheck": {"passive": {}}}));
        assert_eq!(faults, [""; 0]);
        assert_eq!(settings["healthCheck"]["passive"]["interval"], "3s");
        assert_eq!(settings.get("targetRefs"), None);
    }

    #[test]
    fn invalid_or_unsupported_service_setting_is_reported_with_its_path() {
        for (settings, field) in [
            (
                json!({"healthCheck": {"panicThreshold": 101}}),
                "healthCheck.panicThreshold",
            ),
            (json!({"http1": {}}), "http1"),
            (
                json!({"timeout": {"http": {"requestTimeout": "1s"}}}),
                "timeout.http.requestTimeout",
            ),
        ] {
            assert_eq!(admit_settings(&settings).1, [format!("{PATH}.{field}")]);
        }
    }
}
