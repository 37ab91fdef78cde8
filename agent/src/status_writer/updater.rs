//! Compares one object's desired and current status, and writes it if they differ.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use gateway_shared::api::kubernetes::metadata::{Object as _, Timestamp};
use gateway_shared::status::merge::merge;
use gateway_shared::translate::fleets::classes::FINALIZER;
use gateway_shared::translate::status::subjects::{StatusSubject, StatusSubjectKind};
use tracing::{debug, warn};

use super::client::{StatusClient, StatusError, StoredObject};
use super::inputs::StatusInputs;
use super::metrics::{StatusMetrics, UpdateResult};
use super::queue::WriteResult;
use crate::provider::kube::StatusCache;
use crate::telemetry::trace::Trace;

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
        trace: &Trace,
    ) -> WriteResult {
        let kind = subject.kind.names().kind;
        let started = std::time::Instant::now();
        let settled = match self.status(subject, inputs).await {
            Ok(result) => {
                self.metrics.count(kind, result);
                self.finalizer(subject, inputs).await.map(|()| result)
            }
            Err(failure) => Err(failure),
        };
        self.metrics.took(kind, started.elapsed());
        if !matches!(settled, Ok(UpdateResult::NoAction) | Err(StatusError::Gone)) {
            let mut span = trace.span("status.write", started);
            span.text("gateway.object", subject);
            if settled.is_err() {
                span.fail("the status update failed");
            }
        }
        match settled {
            Ok(UpdateResult::Written) => WriteResult::Written,
            // An object that is gone needs nothing more.
            Ok(_) | Err(StatusError::Gone) => WriteResult::UpToDate,
            Err(failure) => {
                self.metrics.count(kind, UpdateResult::Error);
                write_result(subject, failure)
            }
        }
    }

    async fn status(&self, subject: &StatusSubject, inputs: &Arc<StatusInputs>) -> Result<UpdateResult, StatusError> {
        let kind = subject.kind.names().kind;
        let claim = subject.kind.ownership();
        let controller = &inputs.config.controller_name;
        let mut known = self.status_cache.get(kind, &subject.key).map(|seen| {
            let status = seen.status();
            (String::from(seen.resource_version), status)
        });
        for _ in 0..ATTEMPTS {
            let desired = inputs.statuses().desired_status(subject);
            if known.is_none() && desired.status.is_none() {
                return Ok(UpdateResult::NoAction);
            }
            // Our watches may be behind: only the API server knows that an object isn't there.
            let (version, current) = match known.take() {
                Some(known) => known,
                None => {
                    let StoredObject { metadata, status } = self.store.read(subject).await?;
                    (metadata.resource_version, status)
                }
            };
            let Some(status) = merge(claim, current.as_ref(), desired, controller, &now()) else {
                return Ok(UpdateResult::NoAction);
            };
            match self.store.write(subject, &version, &status).await {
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
    async fn finalizer(&self, subject: &StatusSubject, inputs: &Arc<StatusInputs>) -> Result<(), StatusError> {
        if subject.kind != StatusSubjectKind::GatewayClass {
            return Ok(());
        }
        let outcome = &inputs.translated.outcome;
        let Some(class) = outcome.translation.classes.get(&subject.key.name) else {
            return Ok(());
        };
        let used = inputs.statuses().class_is_used(&subject.key.name);
        let has = |finalizers: &[String]| finalizers.iter().any(|name| name == FINALIZER);
        if has(&class.class.metadata().finalizers) == used {
            return Ok(());
        }
        for _ in 0..ATTEMPTS {
            let StoredObject { metadata, status: _ } = self.store.read(subject).await?;
            let mut finalizers = metadata.finalizers;
            if has(&finalizers) == used || (used && metadata.deletion_timestamp.is_some()) {
                return Ok(());
            }
            if used {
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

/// The current time, formatted for conditions.
fn now() -> String {
    let seconds = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .map_or(0, |since| since.as_secs());
    i64::try_from(seconds)
        .ok()
        .and_then(Timestamp::from_unix_seconds)
        .map(|now| now.to_string())
        .unwrap_or_default()
}
