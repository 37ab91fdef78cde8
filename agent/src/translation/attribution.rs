//! Finds the object that caused a NACK: the one Envoy's error quotes, or else one of those that changed since proxies
//! last ACKed the resource. Several candidates are narrowed down by bisection.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gateway_shared::api::kinds::{Capability, ObjectKind};
use gateway_shared::api::kubernetes::metadata::{AdmissionError, ObjectKey};
use gateway_shared::pipeline::PipelineOutput;
use gateway_shared::reports::facts::ExplainContext;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::layers::nack::{culprit, objects_in_fleet, taken_address};
use gateway_shared::resources::Resources;
use gateway_shared::xds::plain_name;
use gateway_shared::xds::table::{Resource, ResourceType, XdsResources};
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::quarantine::{NackVerdict, Suspect, can_be_marked, spec_of};
use super::{LatestTranslation, PublishedTranslation};
use crate::xds::ledger::{Ledger, RejectedResource};

/// How many recent translations are kept in the history: a NACKed resource is rarely older than the last few.
const HISTORY_LENGTH: usize = 16;
/// How often the ledger is polled for ACKs during a bisection.
const ACK_POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long a bisection step waits for proxies that neither ACK nor NACK.
const BISECTION_STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// The parts of a past translation that are needed to diff it against others.
#[derive(Debug)]
struct PastTranslation {
    resources: Resources,
    /// What each fleet was served, without the content of route configurations.
    tables: BTreeMap<Arc<str>, Arc<XdsResources>>,
    /// Its resources that proxies rejected.
    refused: BTreeSet<NackedResource>,
}

/// A resource that a fleet rejected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct NackedResource {
    ir_key: Arc<str>,
    kind: ResourceType,
    name: Arc<str>,
    version: String,
    text: Arc<str>,
}

impl NackedResource {
    /// Whether `translation` gave the fleet exactly this version of the resource.
    fn is_in(&self, translation: &PastTranslation) -> bool {
        let resource = translation
            .tables
            .get(&self.ir_key)
            .and_then(|table| table.of(self.kind).get(&self.name));
        resource.is_some_and(|resource| resource.version_info() == self.version)
    }

    /// Whether the latest translation of `history` has this version of the resource.
    fn is_in_latest(&self, history: &VecDeque<PastTranslation>) -> bool {
        history.back().is_some_and(|latest| self.is_in(latest))
    }

    /// Whether `other` is a rejection of the same resource, in any version.
    fn is_same_resource(&self, other: &Self) -> bool {
        self.ir_key == other.ir_key && self.kind == other.kind && plain_name(&self.name) == plain_name(&other.name)
    }
}

/// The state of a bisection, in which some objects are withheld until the others are ACKed.
#[derive(Debug, Default)]
struct Bisection {
    /// How many groups of objects are withheld.
    waiting: usize,
    /// Since when the current step has been served; `None` until it is translated.
    since: Option<Instant>,
}

impl Bisection {
    /// Whether a step is being served, so that its ACKs are awaited.
    const fn awaits_acks(&self) -> bool {
        self.waiting > 0 && self.since.is_some()
    }
}

/// Turns the proxies' NACKs and ACKs into verdicts about objects, until `stop`.
pub async fn run(
    mut latest: LatestTranslation,
    ledger: Ledger,
    verdicts: mpsc::Sender<NackVerdict>,
    stop: CancellationToken,
) {
    let mut attribution = Attribution::default();
    // NACKs are rare, so the ledger is only scanned for them after one was signalled.
    let mut has_pending_nacks = false;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            changed = latest.changed() => match changed {
                Ok(()) => {
                    attribution.on_translation(latest.borrow_and_update().as_deref());
                    prune(&mut attribution.history, &ledger);
                }
                Err(_) => return,
            },
            () = ledger.nacked() => has_pending_nacks = true,
            () = tokio::time::sleep(ACK_POLL_INTERVAL), if attribution.bisection.awaits_acks() => {}
        }

        if has_pending_nacks {
            // A proxy may NACK before its translation arrives here, and a newer version may have been sent since.
            let (served, not_served): (Vec<_>, Vec<_>) = nacked_resources(&ledger)
                .into_iter()
                .partition(|refused| refused.is_in_latest(&attribution.history));
            has_pending_nacks = !not_served.is_empty();

            let Some(translated) = latest.borrow().clone() else {
                continue;
            };
            for refused in served {
                if let Some(verdict) = attribution.judge(&refused, &ledger, &translated.outcome)
                    && verdicts.send(verdict).await.is_err()
                {
                    return;
                }
            }
        }

        if let Some(verdict) = attribution.finish_bisection_step(&ledger)
            && verdicts.send(verdict).await.is_err()
        {
            return;
        }
    }
}

/// What is remembered in order to blame objects for NACKs.
#[derive(Debug, Default)]
struct Attribution {
    /// The latest translations, oldest first.
    history: VecDeque<PastTranslation>,
    /// The rejected resources that were already examined.
    judged: BTreeSet<NackedResource>,
    bisection: Bisection,
}

impl Attribution {
    fn on_translation(&mut self, translated: Option<&PublishedTranslation>) {
        if let Some(translated) = translated {
            self.push_history(translated);
        }
        // A rejected resource that disappears and comes back is judged again.
        self.judged.retain(|refused| refused.is_in_latest(&self.history));
        self.bisection.since = Some(Instant::now());
    }

    fn push_history(&mut self, translated: &PublishedTranslation) {
        let PublishedTranslation {
            outcome,
            loaded,
            at: _,
            trace: _,
        } = translated;
        if self.history.is_empty()
            && let Some(earlier) = &loaded.earlier
        {
            self.history.push_back(PastTranslation {
                resources: Resources::clone(earlier),
                tables: BTreeMap::new(),
                refused: BTreeSet::new(),
            });
        }

        let mut tables = BTreeMap::new();
        for (ir_key, snapshot) in &outcome.snapshots {
            let previous = self.history.back().and_then(|last| last.tables.get(ir_key));
            let table = match previous {
                Some(previous) if previous.has_versions_of(&snapshot.wire) => Arc::clone(previous),
                _ => Arc::new(without_routes(&snapshot.wire)),
            };
            tables.insert(Arc::clone(ir_key), table);
        }

        self.history.push_back(PastTranslation {
            resources: outcome.resources.clone(),
            tables,
            refused: BTreeSet::new(),
        });
    }

    /// The verdict on a rejected resource of the latest translation; `None` if it was examined before, or no object
    /// can be blamed.
    fn judge(&mut self, refused: &NackedResource, ledger: &Ledger, outcome: &PipelineOutput) -> Option<NackVerdict> {
        if !self.judged.insert(refused.clone()) {
            return None;
        }
        if let Some(last) = self.history.back_mut() {
            last.refused.insert(refused.clone());
        }

        let suspects = find_suspects(&self.history, ledger, outcome, refused);
        if suspects.is_empty() {
            return None;
        }
        self.bisection.since = None;
        if suspects.len() > 1 {
            self.bisection.waiting += 1;
        }
        Some(NackVerdict::Nacked(suspects))
    }

    /// Ends the current step of a bisection, if all proxies have ACKed it or it has timed out.
    fn finish_bisection_step(&mut self, ledger: &Ledger) -> Option<NackVerdict> {
        if self.bisection.waiting == 0 {
            return None;
        }
        let has_timed_out = self.bisection.since?.elapsed() > BISECTION_STEP_TIMEOUT;
        let is_finished = has_timed_out || self.history.back().is_some_and(|last| is_acked(ledger, last));
        if !is_finished {
            return None;
        }
        self.bisection.waiting -= 1;
        self.bisection.since = None;
        Some(NackVerdict::Acked)
    }
}

/// Shortens a long `history` to the recent translations, and those that proxies have or are applying. In a burst, a
/// proxy is many translations behind, and the search for a rejected object begins at the one that it has.
fn prune(history: &mut VecDeque<PastTranslation>, ledger: &Ledger) {
    if history.len() < 2 * HISTORY_LENGTH {
        return;
    }
    let mut kept: BTreeSet<usize> = (history.len() - HISTORY_LENGTH..history.len()).collect();
    for node in ledger.read() {
        for (kind, delivery) in &node.types {
            let sent = delivery.sent.as_ref().map(|sent| &sent.version);
            let acked = delivery.acknowledged.as_ref().map(|acked| &acked.version);
            for version in sent.into_iter().chain(acked) {
                kept.extend(history.iter().rposition(|translation| {
                    let table = translation.tables.get(&node.node.ir_key);
                    table.is_some_and(|table| table.of(*kind).version_info() == *version)
                }));
            }
        }
    }

    for (index, translation) in std::mem::take(history).into_iter().enumerate() {
        if kept.contains(&index) {
            history.push_back(translation);
        }
    }
}

/// `table` with only the names and versions of its route configurations: each version of one is a full copy.
fn without_routes(table: &XdsResources) -> XdsResources {
    let mut small = table.clone();
    for resource in table.of(ResourceType::Route).iter() {
        let empty = Resource {
            body: Bytes::new(),
            ..Resource::clone(resource)
        };
        small.of_mut(ResourceType::Route).insert(Arc::new(empty));
    }
    small
}

/// The resources that proxies currently reject, except for an address already in use, which is no object's fault.
fn nacked_resources(ledger: &Ledger) -> BTreeSet<NackedResource> {
    let mut found = BTreeSet::new();
    for node in ledger.read() {
        for (kind, delivery) in &node.types {
            let Some(rejection) = &delivery.rejected else {
                continue;
            };
            for RejectedResource { name, text, version } in &rejection.resources {
                if taken_address(text).is_some() {
                    continue;
                }
                found.insert(NackedResource {
                    ir_key: Arc::clone(&node.node.ir_key),
                    kind: *kind,
                    name: Arc::clone(name),
                    version: version.clone(),
                    text: Arc::clone(text),
                });
            }
        }
    }
    found
}

/// Whether every connected proxy has ACKed all of a translation.
fn is_acked(ledger: &Ledger, translation: &PastTranslation) -> bool {
    for node in ledger.read() {
        let Some(table) = translation.tables.get(&node.node.ir_key) else {
            continue;
        };
        for (kind, delivery) in &node.types {
            if delivery.rejected.is_some() {
                return false;
            }
            let acked_version = delivery.acknowledged.as_ref().map(|acked| &acked.version);
            if delivery.subscribed > 0 && acked_version != Some(&table.of(*kind).version_info()) {
                return false;
            }
        }
    }
    true
}

/// An object that may have caused a rejection.
struct Candidate {
    kind: ObjectKind,
    key: ObjectKey,
    /// The path of the field; empty if it isn't known.
    path: String,
}

impl Candidate {
    /// The suspect, if the object still exists in `current` and can be quarantined.
    fn into_suspect(
        self,
        refused: &NackedResource,
        current: &Resources,
        acked: Option<&PastTranslation>,
    ) -> Option<Suspect> {
        let Self { kind, key, path } = self;
        let object = current.get(kind.names().kind, &key)?;
        let suspect = Suspect {
            ir_key: Arc::clone(&refused.ir_key),
            spec: spec_of(&object)?,
            last_acked: acked.and_then(|acked| acked.resources.get(kind.names().kind, &key)),
            refusal: AdmissionError {
                path,
                message: format!("rejected by Envoy: {}", refused.text),
            },
            kind,
            key,
        };
        suspect.can_be_quarantined().then_some(suspect)
    }
}

/// The object that caused a rejection, or the candidates of which at least one did; empty if that can't be determined.
fn find_suspects(
    history: &VecDeque<PastTranslation>,
    ledger: &Ledger,
    outcome: &PipelineOutput,
    refused: &NackedResource,
) -> Vec<Suspect> {
    // A rejected version may be served more than once: consider only its latest unbroken run.
    let last_without = history.iter().rposition(|translation| !refused.is_in(translation));
    let first_with = last_without.map_or(0, |index| index + 1);
    let acked = last_acked(history, first_with, &acked_versions(ledger, refused), refused);

    let sources = Sources::default();
    let context = ExplainContext::new(outcome, &sources, None);
    if let Some(quoted) = quoted_object(&context, refused)
        && let Some(proven) = quoted.into_suspect(refused, &outcome.resources, acked)
    {
        return vec![proven];
    }

    let (Some(old), Some(new)) = (acked, history.get(first_with)) else {
        return Vec::new();
    };
    changed_objects(&context, &refused.ir_key, &old.resources, &new.resources)
        .into_iter()
        .filter_map(|candidate| candidate.into_suspect(refused, &outcome.resources, acked))
        .collect()
}

/// The objects that differ between `old` and `new`, and may affect the fleet `ir_key`.
fn changed_objects(context: &ExplainContext<'_>, ir_key: &str, old: &Resources, new: &Resources) -> Vec<Candidate> {
    let in_fleet = objects_in_fleet(context, ir_key);
    let mut candidates = Vec::new();
    for (kind, key) in old.changed_objects(new).chain(old.changed_policies(new)) {
        if kind.has(Capability::NeverQuarantined) {
            continue;
        }
        // Only for routes and policies is it known which fleets they affect.
        if can_be_marked(kind) && !in_fleet.contains(&(kind.names().kind.to_owned(), key.clone())) {
            continue;
        }
        // Compare manifests: an object that is already quarantined differs by its mark alone.
        if manifest(old, kind, key) != manifest(new, kind, key) {
            candidates.push(Candidate {
                kind,
                key: key.clone(),
                path: String::new(),
            });
        }
    }
    candidates
}

fn manifest(resources: &Resources, kind: ObjectKind, key: &ObjectKey) -> Option<Value> {
    // An object that was decoded from JSON can always be written as JSON.
    resources.get(kind.names().kind, key)?.manifest().ok()
}

/// The object that Envoy's error quotes, with the field path.
fn quoted_object(context: &ExplainContext<'_>, refused: &NackedResource) -> Option<Candidate> {
    let culprit = culprit(context, &refused.ir_key, &refused.text).filter(|culprit| culprit.proven)?;
    Some(Candidate {
        kind: ObjectKind::named(&culprit.object.kind)?,
        key: ObjectKey::new(&culprit.object.namespace, &culprit.object.name),
        path: culprit.path.unwrap_or_default(),
    })
}

/// The versions of the rejected resource's type that the fleet's proxies have ACKed.
fn acked_versions(ledger: &Ledger, refused: &NackedResource) -> BTreeSet<String> {
    let mut versions = BTreeSet::new();
    for node in ledger.read() {
        if node.node.ir_key != refused.ir_key {
            continue;
        }
        let Some(delivery) = node.types.get(&refused.kind) else {
            continue;
        };
        if let Some(acked) = &delivery.acknowledged {
            versions.insert(acked.version.clone());
        }
        for timing in &delivery.timings {
            if timing.acknowledged.is_some() {
                versions.insert(timing.version.clone());
            }
        }
    }
    versions
}

/// The last translation before index `first` that proxies ACKed for the rejected resource's type. New proxies have
/// ACKed nothing yet; then it is the last one in which they didn't reject the same resource.
fn last_acked<'b>(
    history: &'b VecDeque<PastTranslation>,
    first: usize,
    versions: &BTreeSet<String>,
    refused: &NackedResource,
) -> Option<&'b PastTranslation> {
    let mut earlier = history.iter().take(first).rev();
    for translation in earlier.clone() {
        if let Some(table) = translation.tables.get(&refused.ir_key)
            && versions.contains(&table.of(refused.kind).version_info())
        {
            return Some(translation);
        }
    }

    let rejected_versions: Vec<&NackedResource> = history
        .iter()
        .flat_map(|translation| &translation.refused)
        .filter(|other| other.is_same_resource(refused))
        .collect();
    earlier.find(|translation| !rejected_versions.iter().any(|rejected| rejected.is_in(translation)))
}

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use super::*;
    use crate::xds::node::NodeIdentity;

    #[test]
    fn history_keeps_the_translation_that_a_proxy_has_through_a_long_burst() {
        let ir_key: Arc<str> = Arc::from("infra/edge");
        let table = |number: usize| {
            let mut table = XdsResources::default();
            let routes = Resource::new("http", number.to_string());
            table.of_mut(ResourceType::Route).insert(Arc::new(routes));
            Arc::new(table)
        };
        let ledger = Ledger::new();
        let node = NodeIdentity {
            id: Arc::from("edge-1"),
            ir_key: Arc::clone(&ir_key),
            envoy: None,
        };
        let stream = ledger.connect(node, true, SystemTime::UNIX_EPOCH);
        let acked = table(3).of(ResourceType::Route).version_info();
        stream.update(ResourceType::Route, |delivery| {
            delivery.acknowledge(acked.clone(), SystemTime::UNIX_EPOCH);
        });

        let mut history = VecDeque::new();
        for number in 0..200 {
            history.push_back(PastTranslation {
                resources: Resources::default(),
                tables: BTreeMap::from([(Arc::clone(&ir_key), table(number))]),
                refused: BTreeSet::new(),
            });
            prune(&mut history, &ledger);
        }
        assert!(history.len() < 2 * HISTORY_LENGTH);
        assert_eq!(history[0].tables[&ir_key], table(3));
        assert_eq!(history.back().unwrap().tables[&ir_key], table(199));
    }
}
