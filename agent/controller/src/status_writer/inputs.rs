//! The inputs from which statuses are computed, as one immutable value.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_agent_support::telemetry::trace::SpanScope;
use gateway_api::config::Config;
use gateway_api::status::live::LiveFleets;
use gateway_api::status::merge::DesiredStatus;
use gateway_ir::build_report::XdsBuildReport;
use gateway_translate::policies::unapplied_patches::PatchScope;
use gateway_translate::status::object::{HeldFleets, Statuses};
use gateway_translate::status::subjects::{StatusSubject, StatusSubjectKind};

use crate::translation::PublishedTranslation;

/// One translation, and the live status of fleets.
#[derive(Clone)]
pub(super) struct StatusInputs {
    pub(super) config: Arc<Config>,
    pub(super) translated: Arc<PublishedTranslation>,
    /// `None` until it is known.
    pub(super) live: Option<Arc<LiveFleets>>,
    held: HeldFleets,
    served: XdsBuildReport,
    /// By IR key.
    unapplied_patches: BTreeMap<Arc<str>, Vec<PatchScope>>,
}

impl StatusInputs {
    /// The inputs for the statuses of `translated`.
    pub(super) fn new(
        config: Arc<Config>,
        translated: Arc<PublishedTranslation>,
        live: Option<Arc<LiveFleets>>,
    ) -> Self {
        let mut held = HeldFleets::default();
        for (ir_key, snapshot) in &translated.outcome.snapshots {
            if let Some(reason) = snapshot.stale_reason() {
                held.insert(Arc::clone(ir_key), reason);
            }
        }
        let mut inputs = Self {
            unapplied_patches: BTreeMap::new(),
            held,
            served: translated.outcome.xds_build_report(),
            config,
            translated,
            live,
        };
        inputs.unapplied_patches = inputs.statuses().unapplied_patches_by_fleet();
        inputs
    }

    /// The status to write for one object.
    pub(super) fn desired_status(&self, subject: &StatusSubject) -> DesiredStatus {
        self.statuses().desired_status_with(subject, &self.unapplied_patches)
    }

    /// The desired statuses.
    pub(super) fn statuses(&self) -> Statuses<'_> {
        let outcome = &self.translated.outcome;
        Statuses {
            resources: &outcome.resources,
            config: &self.config,
            translation: &outcome.translation,
            live: self.live.as_deref(),
            held: &self.held,
            served: &self.served,
        }
    }

    /// Whether these inputs were made from the same values, compared by pointer.
    pub(super) fn is_made_from(
        &self,
        config: &Arc<Config>,
        translated: &Arc<PublishedTranslation>,
        live: Option<&Arc<LiveFleets>>,
    ) -> bool {
        let same_live = match (&self.live, live) {
            (Some(used), Some(given)) => Arc::ptr_eq(used, given),
            (None, None) => true,
            (Some(_), None) | (None, Some(_)) => false,
        };
        same_live && Arc::ptr_eq(&self.translated, translated) && Arc::ptr_eq(&self.config, config)
    }

    /// Whether an object's status can be computed yet. Gateways and GatewayClasses wait for the live status of fleets,
    /// so that a starting agent doesn't revert what another one wrote.
    pub(super) fn can_compute(&self, subject: &StatusSubject) -> bool {
        self.live.is_some()
            || !matches!(
                subject.kind,
                StatusSubjectKind::Gateway | StatusSubjectKind::GatewayClass
            )
    }

    /// The trace of the translation, if it is recorded and the translation has replaced that of `before`.
    pub(super) fn trace_since(&self, before: Option<&Self>) -> Option<&SpanScope> {
        let is_new = !Arc::ptr_eq(&before?.translated, &self.translated);
        let trace = &self.translated.trace;
        (is_new && trace.is_recording()).then_some(trace)
    }

    /// The objects whose status may have changed since `before`; all objects without it.
    pub(super) fn changed_subjects(&self, before: Option<&Self>) -> Vec<StatusSubject> {
        let mut subjects: Vec<StatusSubject> = match before {
            None => self.statuses().subjects(),
            Some(before) => self.statuses().changed_since(&before.statuses()).into_iter().collect(),
        };
        subjects.retain(|subject| self.can_compute(subject));
        subjects
    }
}
