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
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::quarantine::{NackVerdict, Suspect, can_be_marked, spec_of};
use super::{LatestTranslation, PublishedTranslation};
use crate::xds::ledger::{Ledger, RejectedResource};

/// How many translations are kept in the history: a NACKed resource is rarely older than the last few.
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
}

/// The state of a bisection, in which some objects are withheld until the others are ACKed.
#[derive(Debug, Default)]
struct Bisection {
    /// How many groups of objects are withheld.
    waiting: usize,
    /// Since when the current step has been served; `None` until it is translated.
    since: Option<Instant>,
}

/// Turns the proxies' NACKs and ACKs into verdicts about objects, until `stop`.
pub async fn run(
    mut latest: LatestTranslation,
    ledger: Ledger,
    verdicts: mpsc::Sender<NackVerdict>,
    stop: CancellationToken,
) {
    let mut history = VecDeque::new();
    let mut judged: BTreeSet<NackedResource> = BTreeSet::new();
    let mut bisection = Bisection::default();
    // NACKs are rare, so the ledger is only scanned for them after one was signalled.
    let mut is_open = false;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            changed = latest.changed() => match changed {
                Ok(()) => {
                    push_history(&mut history, latest.borrow_and_update().as_deref());
                    // A rejected resource that disappears and comes back is judged again.
                    judged.retain(|refused| history.back().is_some_and(|last| refused.is_in(last)));
                    bisection.since = Some(Instant::now());
                }
                Err(_) => return,
            },
            () = ledger.nacked() => is_open = true,
            () = tokio::time::sleep(ACK_POLL_INTERVAL), if bisection.waiting > 0 && bisection.since.is_some() => {}
        }
        if is_open {
            let refused = nacked_resources(&ledger);
            // A proxy may NACK before its translation arrives here, and a newer version may have been sent since.
            let (served, other): (Vec<_>, Vec<_>) = refused
                .into_iter()
                .partition(|refused| history.back().is_some_and(|last| refused.is_in(last)));
            is_open = !other.is_empty();
            let Some(translated) = latest.borrow().clone() else {
                continue;
            };
            for refused in served {
                if !judged.insert(refused.clone()) {
                    continue;
                }
                if let Some(last) = history.back_mut() {
                    last.refused.insert(refused.clone());
                }
                let suspects = find_suspects(&history, &ledger, &translated.outcome, &refused);
                if suspects.is_empty() {
                    continue;
                }
                bisection.since = None;
                bisection.waiting += usize::from(suspects.len() > 1);
                if verdicts.send(NackVerdict::Nacked(suspects)).await.is_err() {
                    return;
                }
            }
        }
        if bisection.waiting > 0
            && let Some(since) = bisection.since
            && (since.elapsed() > BISECTION_STEP_TIMEOUT || history.back().is_some_and(|last| is_acked(&ledger, last)))
        {
            bisection = Bisection {
                waiting: bisection.waiting - 1,
                since: None,
            };
            if verdicts.send(NackVerdict::Acked).await.is_err() {
                return;
            }
        }
    }
}

fn push_history(history: &mut VecDeque<PastTranslation>, translated: Option<&PublishedTranslation>) {
    let Some(PublishedTranslation {
        outcome,
        loaded,
        at: _,
        trace: _,
    }) = translated
    else {
        return;
    };
    if let (true, Some(earlier)) = (history.is_empty(), &loaded.earlier) {
        let resources = Resources::clone(earlier);
        history.push_back(PastTranslation {
            resources,
            tables: BTreeMap::new(),
            refused: BTreeSet::new(),
        });
    }
    let PipelineOutput {
        resources, snapshots, ..
    } = &**outcome;
    let tables = snapshots.iter().map(|(key, snapshot)| {
        let same = history
            .back()
            .and_then(|last| last.tables.get(key))
            .filter(|it| it.has_versions_of(&snapshot.table));
        (
            Arc::clone(key),
            same.map_or_else(|| Arc::new(without_routes(&snapshot.table)), Arc::clone),
        )
    });
    let tables = tables.collect();
    if history.len() == HISTORY_LENGTH {
        history.pop_front();
    }
    history.push_back(PastTranslation {
        resources: resources.clone(),
        tables,
        refused: BTreeSet::new(),
    });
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
            let resources = delivery.rejected.iter().flat_map(|rejection| &rejection.resources);
            let resources = resources.filter(|resource| taken_address(&resource.text).is_none());
            found.extend(
                resources.map(|RejectedResource { name, text, version }| NackedResource {
                    ir_key: Arc::clone(&node.node.ir_key),
                    kind: *kind,
                    name: Arc::clone(name),
                    version: version.clone(),
                    text: Arc::clone(text),
                }),
            );
        }
    }
    found
}

/// Whether every connected proxy has ACKed all of a translation.
fn is_acked(ledger: &Ledger, translation: &PastTranslation) -> bool {
    ledger.read().iter().all(|node| {
        let Some(table) = translation.tables.get(&node.node.ir_key) else {
            return true;
        };
        node.types.iter().all(|(kind, delivery)| {
            let acked = delivery.acknowledged.as_ref().map(|acked| &acked.version);
            delivery.rejected.is_none() && (delivery.subscribed == 0 || acked == Some(&table.of(*kind).version_info()))
        })
    })
}

/// The object that caused a rejection, or the candidates of which at least one did; empty if that can't be determined.
fn find_suspects(
    history: &VecDeque<PastTranslation>,
    ledger: &Ledger,
    outcome: &PipelineOutput,
    refused: &NackedResource,
) -> Vec<Suspect> {
    // A rejected version may be served more than once: consider only its latest unbroken run.
    let first = history
        .iter()
        .rposition(|it| !refused.is_in(it))
        .map_or(0, |other| other + 1);
    let acked = last_acked(history, first, &acked_versions(ledger, refused), refused);
    let to_suspect = |(kind, key, path): (ObjectKind, ObjectKey, String)| {
        let object = outcome.resources.get(kind.names().kind, &key)?;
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
    };
    let sources = Sources::default();
    let context = ExplainContext::new(outcome, &sources, None);
    if let Some(proven) = quoted_object(&context, refused).and_then(to_suspect) {
        return vec![proven];
    }
    let Some((acked, new)) = acked.zip(history.get(first)) else {
        return Vec::new();
    };
    let old = &acked.resources;
    let new = &new.resources;
    let policies = old.changed_policies(new);
    let changed = old
        .changed_objects(new)
        .chain(policies)
        .filter(|(kind, _)| !kind.has(Capability::NeverQuarantined));
    let behind = objects_in_fleet(&context, &refused.ir_key);
    let of_the_fleet = |(kind, key): &(ObjectKind, &ObjectKey)| {
        !can_be_marked(*kind) || behind.contains(&(kind.names().kind.to_owned(), (*key).clone()))
    };
    // Compare manifests: an object that is already quarantined differs by its mark alone.
    let is_written_anew = |(kind, key): &(ObjectKind, &ObjectKey)| {
        let manifest = |resources: &Resources| resources.get(kind.names().kind, key)?.manifest().ok();
        manifest(old) != manifest(new)
    };
    changed
        .filter(of_the_fleet)
        .filter(is_written_anew)
        .filter_map(|(kind, key)| to_suspect((kind, key.clone(), String::new())))
        .collect()
}

/// The object that Envoy's error quotes, with the field path.
fn quoted_object(context: &ExplainContext<'_>, refused: &NackedResource) -> Option<(ObjectKind, ObjectKey, String)> {
    let culprit = culprit(context, &refused.ir_key, &refused.text).filter(|culprit| culprit.proven)?;
    let key = ObjectKey::new(&culprit.object.namespace, &culprit.object.name);
    Some((
        ObjectKind::named(&culprit.object.kind)?,
        key,
        culprit.path.unwrap_or_default(),
    ))
}

/// The versions of the rejected resource's type that the fleet's proxies have ACKed.
fn acked_versions(ledger: &Ledger, refused: &NackedResource) -> BTreeSet<String> {
    let mut versions = BTreeSet::new();
    for node in ledger
        .read()
        .into_iter()
        .filter(|node| node.node.ir_key == refused.ir_key)
    {
        let Some(delivery) = node.types.get(&refused.kind) else {
            continue;
        };
        versions.extend(delivery.acknowledged.iter().map(|acked| acked.version.clone()));
        let passages = delivery.timings.iter().filter(|passage| passage.acknowledged.is_some());
        versions.extend(passages.map(|passage| passage.version.clone()));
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
    let is_taken = |translation: &&PastTranslation| {
        let table = translation.tables.get(&refused.ir_key);
        table.is_some_and(|table| versions.contains(&table.of(refused.kind).version_info()))
    };
    let acked = history.iter().take(first).rev().find(is_taken);
    let was_refused = |translation: &&PastTranslation| {
        let of_it = |other: &&NackedResource| {
            (&other.ir_key, other.kind) == (&refused.ir_key, refused.kind)
                && plain_name(&other.name) == plain_name(&refused.name)
        };
        history
            .iter()
            .flat_map(|it| &it.refused)
            .filter(of_it)
            .any(|other| other.is_in(translation))
    };
    acked.or_else(|| {
        history
            .iter()
            .take(first)
            .rev()
            .find(|translation| !was_refused(translation))
    })
}
