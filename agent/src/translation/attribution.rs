//! Finds the object that caused a NACK: the one Envoy's error quotes, or else one of those that changed since proxies
//! last ACKed the resource. Several candidates are narrowed down by bisection.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use gateway_shared::api::kinds::{Capability, ObjectKind};
use gateway_shared::api::kubernetes::metadata::{ObjectKey, Refusal};
use gateway_shared::pipeline::Outcome;
use gateway_shared::reports::facts::Facts;
use gateway_shared::reports::facts::sources::Sources;
use gateway_shared::reports::layers::nack::{behind, culprit, taken_address};
use gateway_shared::resources::Resources;
use gateway_shared::xds::plain_name;
use gateway_shared::xds::table::{Resource, ResourceType, Table};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::quarantine::{Suspect, Verdict, can_be_marked, spec_of};
use super::{Latest, Translated};
use crate::xds::ledger::{Ledger, RejectedResource};

/// How many translations are kept in the history: a NACKed resource is rarely older than the last few.
const REMEMBERED: usize = 16;
/// How often the ledger is polled for ACKs during a bisection.
const GLANCE: Duration = Duration::from_millis(20);
/// How long a bisection step waits for proxies that neither ACK nor NACK.
const LONGEST_TRIAL: Duration = Duration::from_secs(10);

/// The parts of a past translation that are needed to diff it against others.
#[derive(Debug)]
struct Before {
    resources: Resources,
    /// What each fleet was served, without the content of route configurations.
    tables: BTreeMap<Arc<str>, Arc<Table>>,
    /// Its resources that proxies rejected.
    refused: BTreeSet<Refused>,
}

/// A resource that a fleet rejected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Refused {
    ir_key: Arc<str>,
    kind: ResourceType,
    name: Arc<str>,
    version: String,
    text: Arc<str>,
}

impl Refused {
    /// Whether `translation` gave the fleet exactly this version of the resource.
    fn is_in(&self, translation: &Before) -> bool {
        let resource = translation.tables.get(&self.ir_key).and_then(|table| table.of(self.kind).get(&self.name));
        resource.is_some_and(|resource| resource.version_info() == self.version)
    }
}

/// The state of a bisection, in which some objects are withheld until the others are ACKed.
#[derive(Debug, Default)]
struct Trial {
    /// How many groups of objects are withheld.
    waiting: usize,
    /// Since when the current step has been served; `None` until it is translated.
    since: Option<Instant>,
}

/// Turns the proxies' NACKs and ACKs into verdicts about objects, until `stop`.
pub async fn run(mut latest: Latest, ledger: Ledger, verdicts: mpsc::Sender<Verdict>, stop: CancellationToken) {
    let mut before = VecDeque::new();
    let mut judged: BTreeSet<Refused> = BTreeSet::new();
    let mut trial = Trial::default();
    // NACKs are rare, so the ledger is only scanned for them after one was signalled.
    let mut is_open = false;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            changed = latest.changed() => match changed {
                Ok(()) => {
                    remember(&mut before, latest.borrow_and_update().as_deref());
                    // A rejected resource that disappears and comes back is judged again.
                    judged.retain(|refused| before.back().is_some_and(|last| refused.is_in(last)));
                    trial.since = Some(Instant::now());
                }
                Err(_) => return,
            },
            () = ledger.refused() => is_open = true,
            () = tokio::time::sleep(GLANCE), if trial.waiting > 0 && trial.since.is_some() => {}
        }
        if is_open {
            let refused = refused(&ledger);
            // A proxy may NACK before its translation arrives here, and a newer version may have been sent since.
            let (served, other): (Vec<_>, Vec<_>) =
                refused.into_iter().partition(|refused| before.back().is_some_and(|last| refused.is_in(last)));
            is_open = !other.is_empty();
            let Some(translated) = latest.borrow().clone() else { continue };
            for refused in served {
                if !judged.insert(refused.clone()) {
                    continue;
                }
                if let Some(last) = before.back_mut() {
                    last.refused.insert(refused.clone());
                }
                let accused = accused(&before, &ledger, &translated.outcome, &refused);
                if accused.is_empty() {
                    continue;
                }
                trial.since = None;
                trial.waiting += usize::from(accused.len() > 1);
                if verdicts.send(Verdict::Refused(accused)).await.is_err() {
                    return;
                }
            }
        }
        if trial.waiting > 0
            && let Some(since) = trial.since
            && (since.elapsed() > LONGEST_TRIAL || before.back().is_some_and(|last| is_taken(&ledger, last)))
        {
            trial = Trial { waiting: trial.waiting - 1, since: None };
            if verdicts.send(Verdict::Taken).await.is_err() {
                return;
            }
        }
    }
}

fn remember(before: &mut VecDeque<Before>, translated: Option<&Translated>) {
    let Some(Translated { outcome, loaded, at: _, trace: _ }) = translated else { return };
    if let (true, Some(earlier)) = (before.is_empty(), &loaded.earlier) {
        let resources = Resources::clone(earlier);
        before.push_back(Before { resources, tables: BTreeMap::new(), refused: BTreeSet::new() });
    }
    let Outcome { resources, snapshots, .. } = &**outcome;
    let tables = snapshots.iter().map(|(key, snapshot)| {
        let same = before.back().and_then(|last| last.tables.get(key)).filter(|it| it.has_versions_of(&snapshot.table));
        (Arc::clone(key), same.map_or_else(|| Arc::new(without_routes(&snapshot.table)), Arc::clone))
    });
    let tables = tables.collect();
    if before.len() == REMEMBERED {
        before.pop_front();
    }
    before.push_back(Before { resources: resources.clone(), tables, refused: BTreeSet::new() });
}

/// `table` with only the names and versions of its route configurations: each version of one is a full copy.
fn without_routes(table: &Table) -> Table {
    let mut small = table.clone();
    for resource in table.of(ResourceType::Route).iter() {
        let empty = Resource { body: Bytes::new(), ..Resource::clone(resource) };
        small.of_mut(ResourceType::Route).insert(Arc::new(empty));
    }
    small
}

/// The resources that proxies currently reject, except for an address already in use, which is no object's fault.
fn refused(ledger: &Ledger) -> BTreeSet<Refused> {
    let mut found = BTreeSet::new();
    for node in ledger.read() {
        for (kind, delivery) in &node.types {
            let resources = delivery.rejected.iter().flat_map(|rejection| &rejection.resources);
            let resources = resources.filter(|resource| taken_address(&resource.text).is_none());
            found.extend(resources.map(|RejectedResource { name, text, version }| Refused {
                ir_key: Arc::clone(&node.node.ir_key),
                kind: *kind,
                name: Arc::clone(name),
                version: version.clone(),
                text: Arc::clone(text),
            }));
        }
    }
    found
}

/// Whether every connected proxy has ACKed all of a translation.
fn is_taken(ledger: &Ledger, translation: &Before) -> bool {
    ledger.read().iter().all(|node| {
        let Some(table) = translation.tables.get(&node.node.ir_key) else { return true };
        node.types.iter().all(|(kind, delivery)| {
            let taken = delivery.acknowledged.as_ref().map(|taken| &taken.version);
            delivery.rejected.is_none() && (delivery.subscribed == 0 || taken == Some(&table.of(*kind).version_info()))
        })
    })
}

/// The object that caused a rejection, or the candidates of which at least one did; empty if that can't be determined.
fn accused(before: &VecDeque<Before>, ledger: &Ledger, outcome: &Outcome, refused: &Refused) -> Vec<Suspect> {
    // A rejected version may be served more than once: consider only its latest unbroken run.
    let first = before.iter().rposition(|it| !refused.is_in(it)).map_or(0, |other| other + 1);
    let taken = last_taken(before, first, &versions_taken(ledger, refused), refused);
    let accuse = |(kind, key, path): (ObjectKind, ObjectKey, String)| {
        let object = outcome.resources.get(kind.names().kind, &key)?;
        let accused = Suspect {
            ir_key: Arc::clone(&refused.ir_key),
            spec: spec_of(&object)?,
            as_taken: taken.and_then(|taken| taken.resources.get(kind.names().kind, &key)),
            refusal: Refusal { path, message: format!("rejected by Envoy: {}", refused.text) },
            kind,
            key,
        };
        accused.can_be_held_back().then_some(accused)
    };
    let sources = Sources::default();
    let facts = Facts::new(outcome, &sources, None);
    if let Some(proven) = by_words(&facts, refused).and_then(accuse) {
        return vec![proven];
    }
    let Some((taken, new)) = taken.zip(before.get(first)) else { return Vec::new() };
    let (old, new) = (&taken.resources, &new.resources);
    let policies = old.changed_policies(new);
    let changed = old.changed_objects(new).chain(policies).filter(|(kind, _)| !kind.has(Capability::NeverQuarantined));
    let behind = behind(&facts, &refused.ir_key);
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
        .filter_map(|(kind, key)| accuse((kind, key.clone(), String::new())))
        .collect()
}

/// The object that Envoy's error quotes, with the field path.
fn by_words(facts: &Facts<'_>, refused: &Refused) -> Option<(ObjectKind, ObjectKey, String)> {
    let culprit = culprit(facts, &refused.ir_key, &refused.text).filter(|culprit| culprit.proven)?;
    let key = ObjectKey::new(&culprit.object.namespace, &culprit.object.name);
    Some((ObjectKind::named(&culprit.object.kind)?, key, culprit.path.unwrap_or_default()))
}

/// The versions of the rejected resource's type that the fleet's proxies have ACKed.
fn versions_taken(ledger: &Ledger, refused: &Refused) -> BTreeSet<String> {
    let mut versions = BTreeSet::new();
    for node in ledger.read().into_iter().filter(|node| node.node.ir_key == refused.ir_key) {
        let Some(delivery) = node.types.get(&refused.kind) else { continue };
        versions.extend(delivery.acknowledged.iter().map(|taken| taken.version.clone()));
        let passages = delivery.passages.iter().filter(|passage| passage.acknowledged.is_some());
        versions.extend(passages.map(|passage| passage.version.clone()));
    }
    versions
}

/// The last translation before index `first` that proxies ACKed for the rejected resource's type. New proxies have
/// ACKed nothing yet; then it is the last one in which they didn't reject the same resource.
fn last_taken<'b>(
    before: &'b VecDeque<Before>,
    first: usize,
    versions: &BTreeSet<String>,
    refused: &Refused,
) -> Option<&'b Before> {
    let is_taken = |translation: &&Before| {
        let table = translation.tables.get(&refused.ir_key);
        table.is_some_and(|table| versions.contains(&table.of(refused.kind).version_info()))
    };
    let taken = before.iter().take(first).rev().find(is_taken);
    let was_refused = |translation: &&Before| {
        let of_it = |other: &&Refused| {
            (&other.ir_key, other.kind) == (&refused.ir_key, refused.kind)
                && plain_name(&other.name) == plain_name(&refused.name)
        };
        before.iter().flat_map(|it| &it.refused).filter(of_it).any(|other| other.is_in(translation))
    };
    taken.or_else(|| before.iter().take(first).rev().find(|translation| !was_refused(translation)))
}
