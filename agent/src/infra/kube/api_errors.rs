//! Messages for API server errors: what failed for which object, why, and how to fix it.

use kube::core::Status;

use super::kinds::InfraObjectId;

/// The message for an object that could not be `done` (applied, deleted, looked up).
pub(super) fn request_failed(id: &InfraObjectId, done: &str, error: &kube::Error) -> String {
    match error {
        kube::Error::Api(status) => format!("{id} can't be {done}: {}{}", status_message(status), remedy(id, status)),
        other => format!("{id} can't be {done}: no response from the API server ({other}); retrying"),
    }
}

fn status_message(status: &Status) -> &str {
    if status.message.is_empty() {
        &status.reason
    } else {
        &status.message
    }
}

fn remedy(id: &InfraObjectId, status: &Status) -> String {
    match status.code {
        403 if status.message.contains("being terminated") => {
            format!(
                ". The namespace {} is being deleted, along with its Gateways",
                id.namespace
            )
        }
        403 if status.message.contains("quota") => format!(". Raise the quota of the namespace {}", id.namespace),
        401 | 403 => {
            ". Grant the agent's ServiceAccount the RBAC permission: `kubectl gateway install` does this".to_owned()
        }
        404 => format!(". Create the namespace {}, or delete its Gateways", id.namespace),
        409 => ". It was modified concurrently; retrying".to_owned(),
        422 if status.message.contains("immutable") || status.message.contains("may not change") => {
            format!(". The field is immutable: delete {id}, and the agent recreates it")
        }
        400 | 422 | 500 => ". Fix the settings in the EnvoyProxy or the Gateway".to_owned(),
        _ => "; retrying".to_owned(),
    }
}

/// The message for a failing watch.
pub(super) fn watch_failed(what: &str, error: &kube::runtime::watcher::Error) -> String {
    format!(
        "the agent can't watch {what}, so proxy infrastructure is not updated: {error}. If RBAC permissions are \
         missing, `kubectl gateway install` grants them"
    )
}
