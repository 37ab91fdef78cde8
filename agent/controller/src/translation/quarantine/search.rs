//! One search: finds the resources that a proxy rejects, tries their certificates and CAs alone, and bisects the rest.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_agent_xds::trial::{TrialResult, Trials};
use gateway_pipeline::PipelineOutput;
use gateway_resources::Resources;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use xxhash_rust::xxh3::Xxh3;

use super::bisection::{Bisection, ClosedPart, Culprits};
use super::candidates::{AcceptedObjects, FleetObjects};
use super::entry::{EntryId, QuarantinedObject, is_setting};
use super::selections::{FleetTranslator, NoResult, ProxyJudge, ResourceId, entry, resource_id};
use super::tls_objects::TlsObjects;
use crate::translation::shared_cache::SharedCache;

/// How many more rejected resources one bisection explains. A wrong policy on a Gateway can make Envoy reject thousands.
const MAX_TARGETS: usize = 16;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum SearchTrigger {
    /// The proxy rejects something beyond the quarantine.
    Nack,
    /// The objects have changed, so the whole quarantine is decided again, unless the fingerprint is the `last` one.
    Retry { last: Option<u64> },
}

/// What a search starts from.
pub(super) struct CulpritSearch {
    pub(super) ir_key: Arc<str>,
    /// The number of the proxy's stream. A new stream may come from an Envoy with other limits.
    pub(super) stream: u64,
    pub(super) trigger: SearchTrigger,
    pub(super) nacked: BTreeSet<ResourceId>,
    /// The latest translation, which may be newer than the rejected one.
    pub(super) outcome: Arc<PipelineOutput>,
    /// Its objects as users wrote them.
    pub(super) written: Arc<Resources>,
    /// The fleet's quarantine in it.
    pub(super) quarantined: Vec<QuarantinedObject>,
    /// The objects whose configuration the proxies last accepted.
    pub(super) accepted: Option<Arc<Resources>>,
    /// Whether an ACK shows that. Otherwise they are only the last objects of an earlier agent.
    pub(super) is_accepted_confirmed: bool,
    pub(super) cache: SharedCache,
}

/// How a quarantine changes.
#[derive(Debug, Default)]
pub(super) struct QuarantineChange {
    pub(super) accepted: Vec<EntryId>,
    pub(super) culprits: Vec<QuarantinedObject>,
}

/// The translation in which a search looks for culprits.
struct SearchedTranslation<'s> {
    translator: FleetTranslator<'s>,
    resources: Resources,
    /// The quarantine that it was made without.
    lifted: &'s [QuarantinedObject],
    outcome: PipelineOutput,
    table: &'s XdsResources,
    /// The table with that quarantine.
    served: &'s XdsResources,
}

impl CulpritSearch {
    /// Runs the search on this thread. Also returns a fingerprint of what it tries.
    pub(super) fn run(&self, trials: Trials) -> Result<(QuarantineChange, u64), NoResult> {
        let translator = FleetTranslator {
            ir_key: &self.ir_key,
            config: &self.outcome.config,
            cache: self.cache.copy(),
        };
        let mut resources = self.outcome.resources.of_fleet(&self.ir_key);
        let served = translator.run(resources.clone())?.1.wire.without_slots();
        let lifted = if self.trigger == SearchTrigger::Nack {
            &[]
        } else {
            self.quarantined.as_slice()
        };
        for object in lifted.iter().filter_map(|entry| entry.find_in(&self.written)) {
            resources.insert(object);
        }
        let (outcome, snapshot) = translator.run(resources.clone())?;
        let table = snapshot.wire.without_slots();

        let fingerprint = self.fingerprint(&served, &table);
        if matches!(self.trigger, SearchTrigger::Retry { last } if last == Some(fingerprint)) {
            return Ok((QuarantineChange::default(), fingerprint));
        }

        let searched = SearchedTranslation {
            translator,
            resources,
            lifted,
            outcome,
            table: &table,
            served: &served,
        };
        match self.find_culprits(searched, trials) {
            Ok(change) => Ok((change, fingerprint)),
            // The same trials would explain nothing the next time either.
            Err(NoResult::Unexplained) => Ok((QuarantineChange::default(), fingerprint)),
            Err(NoResult::NoReply) => Err(NoResult::NoReply),
        }
    }

    fn find_culprits(
        &self,
        searched: SearchedTranslation<'_>,
        mut trials: Trials,
    ) -> Result<QuarantineChange, NoResult> {
        let SearchedTranslation {
            translator,
            resources,
            lifted,
            outcome,
            table,
            served,
        } = searched;
        // Objects that give the fleet no snapshot were not serving in it.
        let accepted = self.accepted.as_ref().and_then(|accepted| {
            let objects = accepted.of_fleet(&self.ir_key);
            let (translation, _) = translator.run(objects.clone()).ok()?;
            Some(AcceptedObjects::new(objects, &translation, &self.ir_key))
        });
        let fleet = outcome.translation.fleets.get(&self.ir_key);
        let objects = FleetObjects {
            fleet: fleet.ok_or(NoResult::Unexplained)?,
            outcome: &outcome,
            written: &self.written,
            accepted,
            lifted,
        };
        let may_be_tls = self
            .suspects(served, table)
            .iter()
            .any(|(kind, _)| matches!(kind, ResourceType::Listener | ResourceType::Secret));
        let tls_objects = if may_be_tls {
            TlsObjects::try_alone(&objects, &translator, table, &mut trials)?
        } else {
            TlsObjects::default()
        };
        let mut selections = ProxyJudge {
            candidates: objects.candidates(&tls_objects.found, |object| tls_objects.is_rejected_alone(object)),
            names: all_resources(table)
                .map(|(kind, resource)| resource_id(kind, &resource.name))
                .collect(),
            outsiders: Vec::new(),
            targets: BTreeSet::new(),
            is_serving_confirmed: self.is_accepted_confirmed,
            translator,
            trials,
            resources,
        };
        // The fleet didn't exist with the previous settings.
        if selections.remove_outsiders(&outcome).is_err() {
            selections
                .candidates
                .retain(|candidate| !is_setting(candidate.object.row()));
            selections.remove_outsiders(&outcome)?;
        }

        let mut culprits = Culprits::new();
        for (index, candidate) in selections.candidates.iter().enumerate() {
            if let Some(error) = tls_objects.error_of(&candidate.object) {
                culprits.insert(index, (ClosedPart::Object, error.clone()));
            }
        }
        self.bisect(&mut selections, served, &mut culprits)?;

        let mut change = QuarantineChange::default();
        for (index, candidate) in selections.candidates.iter().enumerate() {
            if let Some((part, error)) = culprits.get(&index) {
                change.culprits.push(entry(&self.ir_key, candidate, *part, error));
            }
        }
        if lifted.is_empty() {
            return Ok(change);
        }

        let blamed: BTreeSet<EntryId> = change.culprits.iter().map(QuarantinedObject::id).collect();
        let untried = selections.admitted_outsiders(&culprits)?;
        for entry in lifted {
            let is_untried = untried
                .iter()
                .any(|object| object.row() == entry.kind && object.key() == entry.key);
            if !is_untried && !blamed.contains(&entry.id()) {
                change.accepted.push(entry.id());
            }
        }
        Ok(change)
    }

    /// The resources of `table` that need a trial: those that the proxy has rejected, or else those that the quarantine
    /// changes in the `served` table.
    fn suspects<'t>(&self, served: &XdsResources, table: &'t XdsResources) -> Vec<(ResourceType, &'t Resource)> {
        let is_suspect = |(kind, resource): &(ResourceType, &Resource)| match self.trigger {
            SearchTrigger::Nack => self.nacked.contains(&resource_id(*kind, &resource.name)),
            SearchTrigger::Retry { last: _ } => served
                .of(*kind)
                .get(&resource.name)
                .is_none_or(|own| own.version != resource.version),
        };
        all_resources(table).filter(is_suspect).collect()
    }

    fn fingerprint(&self, served: &XdsResources, table: &XdsResources) -> u64 {
        let mut hash = Xxh3::new();
        hash.update(&self.stream.to_le_bytes());
        for (kind, resource) in self.suspects(served, table) {
            hash.update(&resource.version.to_le_bytes());
            // Its trial includes the secrets that it only names.
            if matches!(
                kind,
                ResourceType::Listener | ResourceType::Cluster | ResourceType::Secret
            ) {
                hash.update(table.of(ResourceType::Secret).version_info().as_bytes());
            }
        }
        for entry in &self.quarantined {
            hash.update(entry.key.to_string().as_bytes());
        }
        hash.digest()
    }

    /// Adds the culprits of the rejected resources. After a NACK it ends early, because other changes wait for its result.
    fn bisect(
        &self,
        selections: &mut ProxyJudge<'_>,
        served: &XdsResources,
        culprits: &mut Culprits,
    ) -> Result<(), NoResult> {
        let all: Vec<usize> = (0..selections.candidates.len()).collect();
        let bare = selections.snapshot(&[], culprits)?.wire.without_slots();
        loop {
            let table = selections.snapshot(&all, culprits)?.wire.without_slots();
            let mut targets = Vec::new();
            for (kind, resource) in self.suspects(served, &table) {
                let id = resource_id(kind, &resource.name);
                if targets.len() == MAX_TARGETS
                    || selections.targets.contains(&id)
                    || selections.trials.judge(kind, resource, &table)? == TrialResult::Accepted
                {
                    continue;
                }
                if selections.judge_table(&bare, &BTreeSet::from([id.clone()]))? == TrialResult::Accepted {
                    targets.push(id);
                } else if self.trigger != SearchTrigger::Nack {
                    // No candidate causes this rejection, and it hides whether the quarantined ones are still rejected.
                    return Err(NoResult::Unexplained);
                }
            }
            if targets.is_empty() {
                return Ok(());
            }

            selections.targets.extend(targets);
            let judge = &mut *selections;
            let is_explained = Bisection { judge, culprits }.run(all.len())?;
            if !is_explained {
                return Err(NoResult::Unexplained);
            }
            if self.trigger == SearchTrigger::Nack {
                return Ok(());
            }
        }
    }
}

fn all_resources(table: &XdsResources) -> impl Iterator<Item = (ResourceType, &Resource)> {
    let kinds = ResourceType::ALL.into_iter();
    kinds.flat_map(|kind| table.of(kind).iter().map(move |resource| (kind, &**resource)))
}
