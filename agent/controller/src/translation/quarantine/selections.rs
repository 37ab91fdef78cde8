//! Translates selections of a fleet's candidates, and lets a proxy judge the rejected resources in each.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_agent_xds::trial::{NoReply, TrialResult, Trials};
use gateway_api::any_object::AnyObject;
use gateway_api::config::Config;
use gateway_api::extension_server::{HookResponse, HookResponses};
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::AdmissionError;
use gateway_api::raw_object::RawKind;
use gateway_envoy_process::nack_fields;
use gateway_pipeline::{self as pipeline, PipelineOutput};
use gateway_resources::Resources;
use gateway_translate::decision::RouteKind;
use gateway_xds::PlainName;
use gateway_xds::table::{ResourceType, XdsResources};

use super::bisection::{BlameOrder, ClosedPart, Culprits, SelectionJudge, ServingState};
use super::candidates::{CandidateObject, objects_of_fleet};
use super::entry::{QuarantinedObject, is_setting, replacement, spec_of};

/// The type and the plain name of a resource.
pub(super) type ResourceId = (ResourceType, String);

pub(super) fn resource_id(kind: ResourceType, name: &str) -> ResourceId {
    (kind, PlainName::of(name).as_str().to_owned())
}

/// Why a search has no result.
#[derive(Debug)]
pub(super) enum NoResult {
    NoReply,
    /// The proxy rejects a resource whichever objects are closed, or the fleet has no valid snapshot with them.
    Unexplained,
}

impl From<NoReply> for NoResult {
    fn from(_: NoReply) -> Self {
        Self::NoReply
    }
}

/// Translates objects for one fleet, as if no extension server changed anything.
pub(super) struct FleetTranslator<'t> {
    pub(super) ir_key: &'t Arc<str>,
    pub(super) config: &'t Config,
    pub(super) cache: pipeline::Cache,
}

impl FleetTranslator<'_> {
    /// The translation, and the fleet's snapshot from it.
    pub(super) fn run(&self, mut resources: Resources) -> Result<(PipelineOutput, pipeline::Snapshot), NoResult> {
        let unchanged = Arc::new(HookResponse::Given(Vec::new().into()));
        let mut responses = HookResponses::new();
        let mut cache = self.cache.clone();
        loop {
            resources.set_hook_responses(Arc::new(responses.clone()));
            let mut outcome = pipeline::run_for_proxies(&resources, self.config, &mut cache);
            let snapshot = outcome.snapshots.remove(self.ir_key);
            let snapshot = snapshot.filter(|snapshot| !snapshot.open.is_empty() || snapshot.held_back.is_none());
            let snapshot = snapshot.ok_or(NoResult::Unexplained)?;
            if snapshot.open.is_empty() {
                return Ok((outcome, snapshot));
            }
            for request in snapshot.open.iter() {
                responses.insert(request.id(), Arc::clone(&unchanged));
            }
        }
    }
}

/// Judges selections of `candidates`.
pub(super) struct ProxyJudge<'s> {
    pub(super) translator: FleetTranslator<'s>,
    pub(super) trials: Trials,
    /// The objects with all candidates.
    pub(super) resources: Resources,
    /// The resources that those become.
    pub(super) names: BTreeSet<ResourceId>,
    pub(super) candidates: Vec<CandidateObject>,
    /// What [`Self::remove_outsiders`] has taken out of `resources`.
    pub(super) outsiders: Vec<AnyObject>,
    /// The resources that the proxy rejects.
    pub(super) targets: BTreeSet<ResourceId>,
    pub(super) is_serving_confirmed: bool,
}

impl ProxyJudge<'_> {
    /// The fleet's snapshot with only the `selected` candidates, of which `culprits` are closed.
    pub(super) fn snapshot(&self, selected: &[usize], culprits: &Culprits) -> Result<pipeline::Snapshot, NoResult> {
        Ok(self.translator.run(self.selection(selected, culprits))?.1)
    }

    /// Removes the objects that are only in the fleet without the candidates, such as a tenant that the previous Gateway
    /// admitted. They aren't in the `searched` translation, so their mistakes would hide the culprits.
    pub(super) fn remove_outsiders(&mut self, searched: &PipelineOutput) -> Result<(), NoResult> {
        let ir_key = self.translator.ir_key;
        let mut seen = objects_of_fleet(searched, ir_key, |_| true);
        loop {
            let (bare, _) = self.translator.run(self.selection(&[], &Culprits::new()))?;
            let mut outsiders = objects_of_fleet(&bare, ir_key, |_| true);
            outsiders.retain(|id| !seen.contains(id));
            if outsiders.is_empty() {
                return Ok(());
            }
            // Another object may have lost against one of them, and take its place in the next round.
            for (kind, key) in outsiders {
                self.outsiders.extend(self.resources.get(kind.names().kind, &key));
                self.resources.remove_key(kind.names().kind, &key);
                seen.insert((kind, key));
            }
        }
    }

    /// The outsiders that are in the fleet when the `culprits` are closed. No trial has included them.
    pub(super) fn admitted_outsiders(&self, culprits: &Culprits) -> Result<Vec<&AnyObject>, NoResult> {
        if self.outsiders.is_empty() {
            return Ok(Vec::new());
        }
        let all: Vec<usize> = (0..self.candidates.len()).collect();
        let mut resources = self.selection(&all, culprits);
        for outsider in &self.outsiders {
            resources.insert(outsider.clone());
        }
        let (outcome, _) = self.translator.run(resources)?;
        let in_fleet = objects_of_fleet(&outcome, self.translator.ir_key, |_| true);
        let is_admitted = |outsider: &&AnyObject| in_fleet.contains(&(outsider.row(), outsider.key()));
        Ok(self.outsiders.iter().filter(is_admitted).collect())
    }

    fn selection(&self, selected: &[usize], culprits: &Culprits) -> Resources {
        let selected: BTreeSet<&usize> = selected.iter().collect();
        let mut resources = self.resources.clone();
        for (index, candidate) in self.candidates.iter().enumerate() {
            let closed = |part: ClosedPart, error: &str| {
                let entry = entry(self.translator.ir_key, candidate, part, error);
                replacement(candidate.object.clone(), entry.last_acked.as_ref(), &entry.refusal)
            };
            match (selected.contains(&index), culprits.get(&index)) {
                (true, None) => {}
                (true, Some((part, error))) => resources.insert(closed(*part, error)),
                (false, _) if is_setting(candidate.object.row()) => resources.insert(closed(ClosedPart::Change, "")),
                // A closed policy would hide the mistakes of the Routes that it covers.
                (false, _) => resources.remove(&candidate.object),
            }
        }
        resources
    }

    /// Whether the proxy would accept the `targets` as they are in `table`. Without some objects they may have other
    /// names, so resources with new names are tried too.
    pub(super) fn judge_table(
        &mut self,
        table: &XdsResources,
        targets: &BTreeSet<ResourceId>,
    ) -> Result<TrialResult, NoReply> {
        let kinds: BTreeSet<ResourceType> = targets.iter().map(|(kind, _)| *kind).collect();
        for kind in kinds {
            for resource in table.of(kind).iter() {
                let id = resource_id(kind, &resource.name);
                if (targets.contains(&id) || !self.names.contains(&id))
                    && let rejected @ TrialResult::Rejected(_) = self.trials.judge(kind, resource, table)?
                {
                    return Ok(rejected);
                }
            }
        }
        Ok(TrialResult::Accepted)
    }
}

impl SelectionJudge for ProxyJudge<'_> {
    type Error = NoResult;

    fn blame_order(&self, candidate: usize) -> BlameOrder {
        let unknown = BlameOrder {
            state: ServingState::Serving,
            narrowness: 0,
        };
        self.candidates
            .get(candidate)
            .map_or(unknown, |candidate| candidate.blame_order)
    }

    fn ways_to_close(&self, candidate: usize) -> Vec<ClosedPart> {
        let candidate = self.candidates.get(candidate);
        candidate.map(CandidateObject::ways_to_close).unwrap_or_default()
    }

    fn judge(&mut self, selected: &[usize], culprits: &Culprits) -> Result<TrialResult, NoResult> {
        let table = self.snapshot(selected, culprits)?.wire.without_slots();
        Ok(self.judge_table(&table, &self.targets.clone())?)
    }

    fn is_patch(&self, candidate: usize) -> bool {
        let candidate = self.candidates.get(candidate);
        candidate.is_some_and(|candidate| candidate.object.row() == ObjectKind::EnvoyPatchPolicy)
    }

    fn is_serving_confirmed(&self) -> bool {
        self.is_serving_confirmed
    }

    fn namespace(&self, candidate: usize) -> Arc<str> {
        let candidate = self.candidates.get(candidate);
        candidate
            .map(|candidate| candidate.object.key().namespace)
            .unwrap_or_default()
    }

    fn has_effect(&mut self, candidate: usize, others: &[usize], culprits: &Culprits) -> Result<bool, NoResult> {
        let with = self.snapshot(&[others, &[candidate]].concat(), culprits)?;
        match self.candidates.get(candidate).map(|candidate| &candidate.object) {
            // Even a patch that doesn't apply changes which clusters are shared.
            Some(AnyObject::Raw(patch)) if patch.id.kind == RawKind::EnvoyPatchPolicy => {
                let is_route = |other: &usize| {
                    let kind = self.candidates.get(*other).map(|other| other.object.row());
                    kind.and_then(RouteKind::of).is_some() && !culprits.contains_key(other)
                };
                // Some patches of a policy that is wrong for all Routes may apply without any.
                let serves_a_route = others.iter().any(is_route);
                let mut results = with.patched.iter().filter(|result| result.is_of(&patch.id));
                Ok(results.any(|result| result.fault.is_none() || (result.is_partial() && serves_a_route)))
            }
            _ => Ok(!with.table.has_versions_of(&self.snapshot(others, culprits)?.table)),
        }
    }
}

/// The entry that closes `part` of `candidate` in the fleet `ir_key`, because of Envoy's `error`.
pub(super) fn entry(
    ir_key: &Arc<str>,
    candidate: &CandidateObject,
    part: ClosedPart,
    error: &str,
) -> QuarantinedObject {
    let CandidateObject {
        object,
        previous,
        blame_order: _,
    } = candidate;
    let spec = spec_of(object);
    let path = path_of(part);

    // Envoy's message may show the field. A mark there must close no more and no less.
    let closes_part = |field: &String| match part {
        ClosedPart::Rule(rule) => field.starts_with(&path) && !field.starts_with(&path_of(ClosedPart::Matches(rule))),
        ClosedPart::Matches(_) => field.starts_with(&path),
        ClosedPart::Change | ClosedPart::Object | ClosedPart::Spec => matches!(object, AnyObject::Raw(_)),
    };
    let fields = spec.get("spec").map(|spec| nack_fields::likely(spec, error));
    let field = fields.into_iter().flatten().find(closes_part);

    QuarantinedObject {
        ir_key: Arc::clone(ir_key),
        kind: object.row(),
        key: object.key(),
        last_acked: if part == ClosedPart::Change {
            previous.clone()
        } else {
            None
        },
        refusal: AdmissionError {
            path: field.unwrap_or(path),
            message: format!("rejected by Envoy: {error}"),
        },
        spec,
    }
}

/// The path of the mark that closes `part`.
fn path_of(part: ClosedPart) -> String {
    match part {
        ClosedPart::Rule(rule) => format!("spec.rules[{rule}]"),
        ClosedPart::Change | ClosedPart::Object => String::new(),
        ClosedPart::Matches(rule) => format!("spec.rules[{rule}].matches"),
        ClosedPart::Spec => "spec".to_owned(),
    }
}
