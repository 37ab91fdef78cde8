//! Messages for API server errors: what failed for which object, why, and how to fix it.

use gateway_errors::error_text;
use kube::core::Status;

use super::kinds::InfraObjectId;

/// The message for an object that could not be `done` (applied, deleted, looked up).
pub(super) fn request_failed(id: &InfraObjectId, done: &str, error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => format!("{id} can't be {done}: {}{}", status_message(status), remedy(id, status)),
        other => format!(
            "{id} can't be {done}: no response from the API server ({}); retrying",
            error_text(other)
        ),
    }
}

fn status_message(status: &Status) -> &str {
    if status.message.is_empty() {
        &status.reason
    } else {
        &status.message
    }
}

/// The paths of the fields that the API server's own validation refuses.
pub(super) fn invalid_fields(status: &Status) -> Vec<String> {
    let mut fields = Vec::new();
    if status.code != 422 || is_denied_by_admission(status) {
        return fields;
    }
    for cause in status.details.iter().flat_map(|details| &details.causes) {
        if !cause.field.is_empty() {
            fields.push(cause.field.clone());
        }
    }
    fields
}

/// Whether a field is refused because it can't change.
pub(super) fn is_immutable(status: &Status) -> bool {
    status.message.contains("immutable") || status.message.contains("may not change")
}

/// Whether an admission webhook or policy denied the request. Either chooses its own status code.
fn is_denied_by_admission(status: &Status) -> bool {
    status.message.contains("admission webhook") || status.message.contains("AdmissionPolicy")
}

fn remedy(id: &InfraObjectId, status: &Status) -> String {
    if status.message.contains("failed calling webhook") {
        return ". Make that admission webhook available; retrying".to_owned();
    }
    if is_denied_by_admission(status) {
        return ". Meet that admission rule with the settings of an EnvoyProxy, or have the proxies exempted from it"
            .to_owned();
    }
    match status.code {
        403 if status.message.contains("being terminated") => {
            format!(
                ". The namespace {} is being deleted, along with its Gateways",
                id.namespace
            )
        }
        403 if status.message.contains("quota") => format!(". Raise the quota of the namespace {}", id.namespace),
        403 if status.message.contains(" cannot ") => {
            ". Grant the agent's ServiceAccount the RBAC permission: upgrade or sync its installation with the tool \
             that made it"
                .to_owned()
        }
        404 => format!(". Create the namespace {}, or delete its Gateways", id.namespace),
        409 => ". It was modified concurrently; retrying".to_owned(),
        400 | 422 => ". Fix the settings in the EnvoyProxy or the Gateway".to_owned(),
        // An object that doesn't fit the schema of its kind.
        500 if status.message.contains("typed patch object") => {
            ". Fix the settings in the EnvoyProxy or the Gateway".to_owned()
        }
        _ => "; retrying".to_owned(),
    }
}

/// The message for a failing watch.
pub(super) fn watch_failed(what: &str, error: &kube::runtime::watcher::Error) -> String {
    format!(
        "the agent can't watch {what}, so proxy infrastructure is not updated: {}. If RBAC permissions are \
         missing, `kubectl gateway check` shows how to restore them",
        error_text(error)
    )
}

#[cfg(test)]
mod tests {
    use gateway_infra::object::InfraKind;
    use serde_json::json;

    use super::*;

    #[test]
    fn remedy_fits_the_component_that_refused_the_request() {
        let id = InfraObjectId {
            kind: InfraKind::Service,
            namespace: "n".into(),
            name: "a".into(),
        };
        for (code, message, expected) in [
            (403, "User \"a\" cannot patch resource \"services\"", "RBAC"),
            (403, "exceeded quota: q", "Raise the quota"),
            (
                403,
                "admission webhook \"a\" denied the request: you cannot do that",
                "admission rule",
            ),
            (
                422,
                "ValidatingAdmissionPolicy 'a' with binding 'a' denied request",
                "admission rule",
            ),
            (
                500,
                "Internal error occurred: failed calling webhook \"a\"",
                "webhook available",
            ),
            (500, "etcdserver: request timed out", "; retrying"),
        ] {
            let status = serde_json::from_value(json!({"code": code, "message": message})).unwrap();
            let remedy = remedy(&id, &status);
            assert!(remedy.contains(expected), "{message}: {remedy}");
        }
    }
}
