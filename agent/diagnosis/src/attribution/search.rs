//! One search: translates selections of a fleet's objects, and lets a proxy judge the rejected resource of each.

use std::sync::Arc;

use gateway_agent_controller::translation::quarantine::{QuarantinedObject, references_hash, spec_of};
use gateway_agent_controller::translation::{PublishedTranslation, SharedCache};
use gateway_agent_xds::ledger::Ledger;
use gateway_agent_xds::trial::{TrialError, TrialResult, TrialTarget, Trials};
use gateway_api::any_object::AnyObject;
use gateway_api::extension_server::{HookResponse, HookResponses};
use gateway_api::kubernetes::metadata::AdmissionError;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_reports::facts::ExplainContext;
use gateway_reports::facts::sources::Sources;
use gateway_reports::layers::nack::culprit;
use gateway_resources::Resources;
use gateway_xds::table::XdsResources;

use super::bisection::{CulpritClosing, Culprits, SelectionJudge, find_culprits};
use super::candidates::{Candidate, ClosedPart, changed_since, find_candidates};

/// What a search starts from.
pub(super) struct CulpritSearch {
    pub(super) target: TrialTarget,
    /// The objects from which proxies last accepted the resource, if they are known.
    pub(super) accepted: Option<Resources>,
    /// The latest translation, which may be newer than the rejected one.
    pub(super) translated: Arc<PublishedTranslation>,
    pub(super) cache: SharedCache,
    pub(super) ledger: Ledger,
}

/// How a search ended.
#[derive(Debug)]
pub(super) enum SearchResult {
    Culprits(Vec<QuarantinedObject>),
    /// The cause has been corrected, or a trial doesn't show it, as with a port that is in use.
    NotReproduced,
    /// The proxy rejects the resource whichever objects are closed, or there is no trial for it.
    Unexplained,
    NoReply,
}

/// Why a selection of objects has no result.
enum NoResult {
    Trial(TrialError),
    /// The fleet has no valid snapshot with them.
    NoSnapshot,
}

impl From<TrialError> for NoResult {
    fn from(error: TrialError) -> Self {
        Self::Trial(error)
    }
}

/// Judges selections of `candidates`.
struct Selections<'s> {
    outcome: &'s PipelineOutput,
    ir_key: &'s str,
    cache: pipeline::Cache,
    trials: Trials,
    candidates: Vec<Candidate>,
}

impl CulpritSearch {
    /// Runs the search on this thread.
    pub(super) fn run(self) -> SearchResult {
        match self.find() {
            Ok(result) => result,
            Err(NoResult::Trial(TrialError::NoReply)) => SearchResult::NoReply,
            Err(NoResult::Trial(TrialError::NoTrial) | NoResult::NoSnapshot) => SearchResult::Unexplained,
        }
    }

    fn find(&self) -> Result<SearchResult, NoResult> {
        let outcome = &*self.translated.outcome;
        let Some(snapshot) = outcome.snapshots.get(&self.target.ir_key) else {
            return Ok(SearchResult::NotReproduced);
        };
        let mut selections = Selections {
            outcome,
            ir_key: &self.target.ir_key,
            cache: self.cache.copy(),
            trials: Trials::new(self.ledger.clone(), self.target.clone(), &snapshot.wire),
            candidates: Vec::new(),
        };
        // The snapshot has the changes of extension servers, which no selection gets.
        let with_all_objects = if outcome.resources.hook_responses().is_empty() {
            selections.trials.judge(&snapshot.wire)?
        } else {
            selections.judge(0, &Culprits::new())?
        };
        let TrialResult::Rejected(error) = with_all_objects else {
            return Ok(SearchResult::NotReproduced);
        };

        let sources = Sources::default();
        let context = ExplainContext::new(outcome, &sources, None);
        selections.candidates = find_candidates(&self.target, &self.translated, &context, self.accepted.as_ref());
        let culprits = match self.bisect(&mut selections, error.clone()) {
            // The fleet didn't exist with the previous settings.
            Err(NoResult::NoSnapshot) => {
                selections.candidates.retain(|candidate| candidate.previous.is_none());
                self.bisect(&mut selections, error)?
            }
            result => result?,
        };

        let mut quarantined = Vec::new();
        for (index, candidate) in selections.candidates.iter().enumerate() {
            if let Some(closing) = culprits.get(&index) {
                quarantined.extend(self.quarantine_entry(candidate, closing, &context));
            }
        }
        Ok(if quarantined.is_empty() {
            SearchResult::Unexplained
        } else {
            SearchResult::Culprits(quarantined)
        })
    }

    fn bisect(&self, selections: &mut Selections<'_>, error: String) -> Result<Culprits, NoResult> {
        let likely = self
            .accepted
            .as_ref()
            .map(|accepted| changed_since(accepted, &selections.candidates));
        let count = selections.candidates.len();
        find_culprits(selections, count, &likely.unwrap_or_default(), error)
    }

    fn quarantine_entry(
        &self,
        candidate: &Candidate,
        closing: &CulpritClosing,
        context: &ExplainContext<'_>,
    ) -> Option<QuarantinedObject> {
        let Candidate { object, previous } = candidate;
        let ir_key = &self.target.ir_key;
        let mut refusal = refusal(closing);

        // Envoy's message may show the field. It must not close more or less than the trial did.
        if let Some(quoted) = culprit(context, ir_key, &closing.error)
            && quoted.object.kind == object.kind()
            && quoted.object.object_key() == object.key()
            && let Some(path) = quoted.path
            && (closing.part.is_closed_by(&path) || matches!(object, AnyObject::Raw(_)))
        {
            refusal.path = path;
        }

        Some(QuarantinedObject {
            ir_key: Arc::clone(ir_key),
            kind: object.row(),
            key: object.key(),
            spec: spec_of(object)?,
            references: Some(references_hash(object, ir_key, &self.translated.loaded.resources)),
            last_acked: previous.clone(),
            refusal,
        })
    }
}

impl SelectionJudge for Selections<'_> {
    type Error = NoResult;

    fn ways_to_close(&self, candidate: usize) -> Vec<ClosedPart> {
        let candidate = self.candidates.get(candidate);
        candidate.map(Candidate::ways_to_close).unwrap_or_default()
    }

    fn judge(&mut self, included: usize, culprits: &Culprits) -> Result<TrialResult, NoResult> {
        let mut resources = self.outcome.resources.clone();
        for (index, candidate) in self.candidates.iter().enumerate() {
            let closing = culprits.get(&index);
            if index < included && closing.is_none() {
                continue;
            }
            match (&candidate.previous, closing) {
                (Some(previous), _) => resources.insert(previous.clone()),
                (None, Some(closing)) => {
                    resources.insert(candidate.object.clone().with_rejection(refusal(closing)));
                }
                // A closed policy would hide the mistakes of the Routes that it covers.
                (None, None) => resources.remove(&candidate.object),
            }
        }
        let table = self.translate(resources)?;
        Ok(self.trials.judge(&table)?)
    }
}

impl Selections<'_> {
    /// What the fleet's proxies would get for `resources`, if no extension server changed anything.
    fn translate(&self, mut resources: Resources) -> Result<Arc<XdsResources>, NoResult> {
        let unchanged = Arc::new(HookResponse::Given(Vec::new().into()));
        let mut responses = HookResponses::new();
        let mut cache = self.cache.clone();
        loop {
            resources.set_hook_responses(Arc::new(responses.clone()));
            let mut outcome = pipeline::run_for_proxies(&resources, &self.outcome.config, &mut cache);
            let snapshot = outcome.snapshots.remove(self.ir_key).ok_or(NoResult::NoSnapshot)?;
            if snapshot.open.is_empty() {
                let is_valid = snapshot.held_back.is_none();
                return is_valid.then_some(snapshot.wire).ok_or(NoResult::NoSnapshot);
            }
            for request in snapshot.open.iter() {
                responses.insert(request.id(), Arc::clone(&unchanged));
            }
        }
    }
}

/// The mark that closes a culprit as `closing` says.
fn refusal(closing: &CulpritClosing) -> AdmissionError {
    AdmissionError {
        path: closing.part.path(),
        message: format!("rejected by Envoy: {}", closing.error),
    }
}
