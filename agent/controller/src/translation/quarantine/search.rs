//! One search: finds the resources that a proxy rejects, tries their certificates and CAs alone, and bisects the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_agent_xds::trial::{NoReply, TrialResult, Trials};
use gateway_api::any_object::AnyObject;
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_pipeline::PipelineOutput;
use gateway_resources::Resources;
use gateway_translate::secrets::ca_bundle;
use gateway_xds::PlainName;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use xxhash_rust::xxh3::Xxh3;

use super::bisection::{Bisection, ClosedPart, Culprits};
use super::candidates::{AcceptedObjects, FleetObjects};
use super::entry::{EntryId, QuarantinedObject, is_setting};
use super::selections::{FleetTranslator, NoResult, ProxyJudge, ResourceId, entry, resource_id};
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
    pub(super) node: Arc<str>,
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
    pub(super) cache: SharedCache,
}

/// How a quarantine changes.
#[derive(Debug, Default)]
pub(super) struct QuarantineChange {
    pub(super) accepted: Vec<EntryId>,
    pub(super) culprits: Vec<QuarantinedObject>,
}

/// Envoy's message for each certificate or CA that it rejects alone.
type RejectedAlone = BTreeMap<(ObjectKind, ObjectKey), String>;

impl CulpritSearch {
    /// Runs the search on this thread. Also returns a fingerprint of what it tries.
    pub(super) fn run(&self, mut trials: Trials) -> Result<(QuarantineChange, u64), NoResult> {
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

        let suspects = self.suspects(&served, &table);
        let fingerprint = self.fingerprint(&suspects);
        if matches!(self.trigger, SearchTrigger::Retry { last } if last == Some(fingerprint)) {
            return Ok((QuarantineChange::default(), fingerprint));
        }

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
        let may_be_tls = suspects
            .iter()
            .any(|(kind, _)| matches!(kind, ResourceType::Listener | ResourceType::Secret));
        let (tls_objects, rejected_alone) = if may_be_tls {
            try_tls_objects(&objects, &table, &mut trials)?
        } else {
            Default::default()
        };
        let error_alone = |object: &AnyObject| rejected_alone.get(&(object.row(), object.key()));
        let mut selections = ProxyJudge {
            candidates: objects.candidates(tls_objects, |object| error_alone(object).is_some()),
            names: all_resources(&table)
                .map(|(kind, resource)| resource_id(kind, &resource.name))
                .collect(),
            targets: BTreeSet::new(),
            translator,
            trials,
            resources,
        };
        // The fleet didn't exist with the previous settings.
        if selections.snapshot(&[], &Culprits::new()).is_err() {
            selections
                .candidates
                .retain(|candidate| !is_setting(candidate.object.row()));
        }

        let mut culprits = Culprits::new();
        for (index, candidate) in selections.candidates.iter().enumerate() {
            if let Some(error) = error_alone(&candidate.object) {
                culprits.insert(index, (ClosedPart::Object, error.clone()));
            }
        }
        self.bisect(&mut selections, &served, &mut culprits)?;

        let mut change = QuarantineChange::default();
        for (index, candidate) in selections.candidates.iter().enumerate() {
            if let Some((part, error)) = culprits.get(&index) {
                change.culprits.push(entry(&self.ir_key, candidate, *part, error));
            }
        }
        let blamed: BTreeSet<EntryId> = change.culprits.iter().map(QuarantinedObject::id).collect();
        change.accepted = lifted
            .iter()
            .map(QuarantinedObject::id)
            .filter(|id| !blamed.contains(id))
            .collect();
        Ok((change, fingerprint))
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

    fn fingerprint(&self, suspects: &[(ResourceType, &Resource)]) -> u64 {
        let mut hash = Xxh3::new();
        hash.update(self.node.as_bytes());
        for (_, resource) in suspects {
            hash.update(&resource.version.to_le_bytes());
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

/// The certificates in `table` and the CAs of its Gateways, and those of them that the proxy rejects alone.
fn try_tls_objects(
    objects: &FleetObjects<'_>,
    table: &XdsResources,
    trials: &mut Trials,
) -> Result<(Vec<AnyObject>, RejectedAlone), NoReply> {
    let secrets: Vec<&Resource> = table.of(ResourceType::Secret).iter().map(Arc::as_ref).collect();
    // The resource of a certificate is named after its Secret.
    let source = |secret: &Resource| {
        let (namespace, name) = PlainName::of(&secret.name).as_str().split_once('/')?;
        let secret = objects
            .outcome
            .resources
            .secrets()
            .get(&ObjectKey::new(namespace, name))?;
        Some(AnyObject::Secret(Arc::clone(secret)))
    };
    let mut found: BTreeMap<_, _> = BTreeMap::new();
    found.extend(
        secrets
            .iter()
            .filter_map(|secret| source(secret))
            .map(|object| ((object.row(), object.key()), object)),
    );

    let mut rejected = RejectedAlone::new();
    for (secret, error) in trials.rejected_certificates(&secrets)? {
        // A client certificate needn't be fit for a listener.
        if let Some(object) = source(secret)
            && trials.judge(ResourceType::Secret, secret, table)? != TrialResult::Accepted
        {
            rejected.insert((object.row(), object.key()), error);
        }
    }

    for object in objects.gateway_tls_objects() {
        let is_sent = |pem: &String| {
            secrets
                .iter()
                .any(|secret| String::from_utf8_lossy(&secret.body).contains(pem.trim()))
        };
        let Some(pem) = ca_bundle(&object).filter(is_sent) else {
            continue;
        };
        if let TrialResult::Rejected(error) = trials.judge_ca(&pem)? {
            rejected.entry((object.row(), object.key())).or_insert(error);
        }
        found.insert((object.row(), object.key()), object);
    }
    Ok((found.into_values().collect(), rejected))
}
