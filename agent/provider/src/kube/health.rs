//! The health of the watches, logged when it changes rather than on every attempt.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use gateway_agent_support::tls::client::root_cause;
use kube::Error as ClientError;
use kube::runtime::watcher::Error as WatchError;
use tracing::{info, warn};

use super::source::WatchScope;

/// Why a watch fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum WatchFailure {
    /// There is no answer from the API server.
    Unreachable(String),
    /// The API server doesn't know the kind: its CRD is gone.
    NoSuchKind,
    /// The watch's `resourceVersion` is too old: it has to relist.
    Expired,
    /// The API server can't stream lists.
    NoStreaming,
    /// We are not authenticated or lack RBAC permission (401 or 403).
    Forbidden(String),
    /// The API server is overloaded, or fails for this kind (429 or 5xx).
    Failing(String),
    /// Any other error from the API server.
    Refused(String),
}

impl WatchFailure {
    /// Classifies a watch error. `streaming` is whether the watch was to begin with a streamed list.
    pub(super) fn from_watch_error(error: &WatchError, streaming: bool) -> Self {
        match error {
            WatchError::InitialListFailed(error)
            | WatchError::WatchStartFailed(error)
            | WatchError::WatchFailed(error) => Self::from_request_error(error, streaming),
            WatchError::WatchError(status) => Self::from_status(status.code, &status.message, streaming),
            WatchError::NoResourceVersion => Self::Refused(error.to_string()),
        }
    }

    /// Classifies the error of one request.
    pub(super) fn from_request_error(error: &ClientError, streaming: bool) -> Self {
        match error {
            ClientError::Api(status) => Self::from_status(status.code, &status.message, streaming),
            other => Self::Unreachable(root_cause(other)),
        }
    }

    fn from_status(code: u16, message: &str, streaming: bool) -> Self {
        match code {
            404 => Self::NoSuchKind,
            410 => Self::Expired,
            // 400 and 422 from servers without streamed lists, 500 from those whose storage is too old for them.
            400 | 422 | 500 if streaming => Self::NoStreaming,
            401 | 403 => Self::Forbidden(message.to_owned()),
            429 | 500.. => Self::Failing(format!("{message} ({code})")),
            _ => Self::Refused(format!("{message} ({code})")),
        }
    }
}

/// The health of all watches. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(super) struct WatchHealth(Arc<Mutex<HealthState>>);

#[derive(Debug, Default)]
struct HealthState {
    unreachable: bool,
    failures: BTreeMap<WatchScope, WatchFailure>,
}

impl WatchHealth {
    /// Records that the API server is unreachable. Logs one line for all watches.
    fn unreachable(&self, why: &str) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !std::mem::replace(&mut state.unreachable, true) {
            warn!("the API server is unreachable: {why}; serving the last known state and retrying");
        }
    }

    /// Records that the API server is reachable.
    fn reached(&self) {
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if std::mem::replace(&mut state.unreachable, false) {
            info!("the API server is reachable again; watches resumed");
        }
    }

    /// Records that a watch fails.
    pub(super) fn record_failure(&self, source: &WatchScope, failure: WatchFailure) {
        if let WatchFailure::Unreachable(why) = &failure {
            return self.unreachable(why);
        }
        self.reached();
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_known = match &failure {
            // The message may differ on each attempt, and all watches of one kind fail together.
            WatchFailure::Failing(_) => state.is_failing(source.kind),
            failure => state.failures.get(source) == Some(failure),
        };
        if !is_known {
            log_failure(source, &failure);
        }
        state.failures.insert(source.clone(), failure);
    }

    /// Records that a watch works.
    pub(super) fn record_success(&self, source: &WatchScope) {
        self.reached();
        let mut state = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let has_resumed = match state.failures.remove(source) {
            Some(WatchFailure::Forbidden(_) | WatchFailure::Refused(_)) => true,
            Some(WatchFailure::Failing(_)) => !state.is_failing(source.kind),
            Some(
                WatchFailure::Unreachable(_)
                | WatchFailure::NoSuchKind
                | WatchFailure::Expired
                | WatchFailure::NoStreaming,
            )
            | None => false,
        };
        if has_resumed {
            info!(kind = source.name(), "watch resumed");
        }
    }
}

impl HealthState {
    fn is_failing(&self, kind: &str) -> bool {
        self.failures
            .iter()
            .any(|(source, failure)| source.kind == kind && matches!(failure, WatchFailure::Failing(_)))
    }
}

fn log_failure(source: &WatchScope, failure: &WatchFailure) {
    let kind = source.name();
    let place = match &source.namespace {
        Some(namespace) => format!(" in {namespace}"),
        None => String::new(),
    };
    match failure {
        WatchFailure::Forbidden(message) => warn!(
            "not allowed to watch {kind}{place}: {message}; grant the agent's ServiceAccount get, list and watch on it"
        ),
        WatchFailure::Failing(message) | WatchFailure::Refused(message) => {
            warn!("can't watch {kind}{place}: {message}; serving the last known state and retrying")
        }
        WatchFailure::Unreachable(_) | WatchFailure::NoSuchKind | WatchFailure::Expired | WatchFailure::NoStreaming => {
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watch_error_is_classified_by_status_code() {
        for (code, streaming, failure) in [
            (410, false, WatchFailure::Expired),
            (404, true, WatchFailure::NoSuchKind),
            (422, true, WatchFailure::NoStreaming),
            (500, true, WatchFailure::NoStreaming),
            (422, false, WatchFailure::Refused("m (422)".to_owned())),
            (403, true, WatchFailure::Forbidden("m".to_owned())),
            (500, false, WatchFailure::Failing("m (500)".to_owned())),
            (503, true, WatchFailure::Failing("m (503)".to_owned())),
        ] {
            assert_eq!(WatchFailure::from_status(code, "m", streaming), failure, "{code}");
        }
    }

    #[test]
    fn failing_kind_does_not_mark_the_api_server_unreachable() {
        let health = WatchHealth::default();
        let source = |kind, namespace: &str| WatchScope {
            kind,
            extension: None,
            namespace: Some(namespace.into()),
        };
        let is_away = || health.0.lock().unwrap().unreachable;
        let is_failing = |kind| health.0.lock().unwrap().is_failing(kind);
        for namespace in ["a", "b"] {
            let failure = WatchFailure::from_status(500, "conversion webhook failed", false);
            health.record_failure(&source("HTTPRoute", namespace), failure);
        }
        health.record_success(&source("Gateway", "a"));
        assert_eq!(
            (is_away(), is_failing("HTTPRoute"), is_failing("Gateway")),
            (false, true, false)
        );
        health.record_success(&source("HTTPRoute", "a"));
        assert!(is_failing("HTTPRoute"), "in the other namespace it goes on");
        health.record_success(&source("HTTPRoute", "b"));
        assert!(!is_failing("HTTPRoute"));
        health.record_failure(
            &source("Gateway", "a"),
            WatchFailure::Unreachable("no answer".to_owned()),
        );
        assert!(is_away());
        health.record_failure(
            &source("Gateway", "a"),
            WatchFailure::from_status(503, "not yet", false),
        );
        assert_eq!((is_away(), is_failing("Gateway")), (false, true), "that is an answer");
    }
}
