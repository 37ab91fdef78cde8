//! Compares one object's desired and current status, and writes it if they differ.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::UNIX_EPOCH;

use gateway_agent_provider::kube::StatusCache;
use gateway_agent_support::telemetry::trace::SpanScope;
use gateway_api::kubernetes::metadata::{Object as _, Timestamp};
use gateway_api::status::merge::merge;
use gateway_translate::fleets::classes::FINALIZER;
use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};
use serde_json::Value;
use tracing::{debug, warn};

use super::client::{StatusClient, StatusError};
use super::inputs::StatusInputs;
use super::metrics::{StatusMetrics, UpdateResult};
use super::queue::WriteResult;

/// How often a conflicting write is tried again at once.
const ATTEMPTS: usize = 5;

/// The dependencies for updating an object's status.
#[derive(Clone)]
pub(super) struct StatusUpdater {
    pub(super) store: StatusClient,
    pub(super) status_cache: StatusCache,
    pub(super) metrics: StatusMetrics,
    /// The `resourceVersion` of each of our writes, kept until the watch delivers it.
    pub(super) own_writes: Arc<Mutex<HashMap<StatusSubject, String>>>,
}

impl StatusUpdater {
    /// Whether the change that the watch delivered for an object is our own write.
    pub(super) fn is_own_write(&self, subject: &StatusSubject) -> bool {
        let Some(written) = self.own_writes().remove(subject) else {
            return false;
        };
        let seen = self.status_cache.get(subject.kind.names().kind, &subject.key);
        seen.is_some_and(|seen| *seen.resource_version == *written)
    }

    fn own_writes(&self) -> MutexGuard<'_, HashMap<StatusSubject, String>> {
        self.own_writes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Updates one object's status and finalizer to match `inputs`. A write is a span of `trace`.
    pub(super) async fn update(
        &self,
        subject: &StatusSubject,
        inputs: &Arc<StatusInputs>,
        trace: &SpanScope,
    ) -> WriteResult {
        let kind = subject.kind.names().kind;
        let started = std::time::Instant::now();
        let result = self.update_status_and_finalizer(subject, inputs).await;
        self.metrics.took(kind, started.elapsed());

        let had_nothing_to_do = matches!(result, Ok(UpdateResult::NoAction) | Err(StatusError::Gone));
        if !had_nothing_to_do {
            let mut span = trace.span("status.write", started);
            span.set_string("gateway.object", subject);
            if result.is_err() {
                span.fail("the status update failed");
            }
        }

        match result {
            Ok(UpdateResult::Written) => WriteResult::Written,
            // An object that is gone needs nothing more.
            Ok(_) | Err(StatusError::Gone) => WriteResult::UpToDate,
            Err(failure) => {
                self.metrics.count(kind, UpdateResult::Error);
                write_result(subject, failure)
            }
        }
    }

    /// Returns the result of the status update, if the finalizer is right, too.
    async fn update_status_and_finalizer(
        &self,
        subject: &StatusSubject,
        inputs: &StatusInputs,
    ) -> Result<UpdateResult, StatusError> {
        let result = self.update_status(subject, inputs).await?;
        self.metrics.count(subject.kind.names().kind, result);
        self.update_finalizer(subject, inputs).await?;
        Ok(result)
    }

    /// Writes the status if it differs. The watch cache shows whether it may, and a write starts from a new read.
    async fn update_status(&self, subject: &StatusSubject, inputs: &StatusInputs) -> Result<UpdateResult, StatusError> {
        let kind = subject.kind.names().kind;
        let ownership = subject.kind.ownership();
        let controller = &inputs.config.controller_name;
        let desired = || inputs.desired_status(subject);
        let changed_status = |current: Option<&Value>| merge(ownership, current, desired(), controller, &now());

        let may_differ = match self.status_cache.get(kind, &subject.key) {
            Some(cached) => changed_status(cached.status().as_ref()).is_some(),
            // Our watches may be behind: only the API server knows that an object isn't there.
            None => desired().status.is_some(),
        };
        if !may_differ {
            return Ok(UpdateResult::NoAction);
        }

        for _ in 0..ATTEMPTS {
            let object = self.store.read(subject).await?;
            let Some(status) = changed_status(object.status.as_ref()) else {
                return Ok(UpdateResult::NoAction);
            };
            match self.store.write(subject, object, status).await {
                Ok(version) => {
                    debug!(%subject, "status updated");
                    self.own_writes().insert(subject.clone(), version);
                    return Ok(UpdateResult::Written);
                }
                Err(StatusError::Conflict) => self.metrics.count(kind, UpdateResult::Conflict),
                Err(failure) => return Err(failure),
            }
        }
        Err(StatusError::Conflict)
    }

    /// Adds the finalizer to a GatewayClass while Gateways use it, and removes it when none does.
    async fn update_finalizer(&self, subject: &StatusSubject, inputs: &StatusInputs) -> Result<(), StatusError> {
        if subject.kind != StatusSubjectKind::GatewayClass {
            return Ok(());
        }
        let outcome = &inputs.translated.outcome;
        let Some(class) = outcome.translation.classes.get(&subject.key.name) else {
            return Ok(());
        };
        let is_used = inputs.statuses().class_is_used(&subject.key.name);
        if has_finalizer(&class.class.metadata().finalizers) == is_used {
            return Ok(());
        }

        for _ in 0..ATTEMPTS {
            let metadata = self.store.read(subject).await?.metadata;
            let mut finalizers = metadata.finalizers;
            if has_finalizer(&finalizers) == is_used {
                return Ok(());
            }
            // The API server rejects a new finalizer on an object that is being deleted.
            if is_used && metadata.deletion_timestamp.is_some() {
                return Ok(());
            }

            if is_used {
                finalizers.push(FINALIZER.to_owned());
            } else {
                finalizers.retain(|name| name != FINALIZER);
            }
            match self
                .store
                .write_finalizers(subject, &metadata.resource_version, &finalizers)
                .await
            {
                Err(StatusError::Conflict) => {}
                written => return written,
            }
        }
        Err(StatusError::Conflict)
    }
}

fn has_finalizer(finalizers: &[String]) -> bool {
    finalizers.iter().any(|name| name == FINALIZER)
}

/// Logs a failure and maps it to a result for the queue.
fn write_result(subject: &StatusSubject, failure: StatusError) -> WriteResult {
    match failure {
        StatusError::Gone => WriteResult::UpToDate,
        StatusError::Conflict => {
            debug!(%subject, "status update keeps conflicting; retrying later");
            WriteResult::Failed
        }
        StatusError::Refused(error) => {
            warn!(%subject, error, "the API server rejected the status update; retrying later");
            WriteResult::Failed
        }
        StatusError::ServerUnavailable(error) => {
            debug!(%subject, error, "the API server is unavailable for the status update; retrying soon");
            WriteResult::ServerUnavailable
        }
    }
}

/// The current time, formatted for conditions. It is wrong only if the system clock is before 1970 or after 9999.
fn now() -> String {
    let seconds = UNIX_EPOCH.elapsed().unwrap_or_default().as_secs();
    match Timestamp::from_unix_seconds(seconds.cast_signed()) {
        Some(now) => now.to_string(),
        None => String::new(),
    }
}
