//! Recent translations, and which of them the proxies ACKed and NACKed.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Instant;

use bytes::Bytes;
use gateway_agent_controller::translation::PublishedTranslation;
use gateway_agent_xds::ledger::{Ledger, RejectedResource};
use gateway_agent_xds::trial::TrialTarget;
use gateway_resources::Resources;
use gateway_xds::table::{Resource, ResourceType, XdsResources};
use gateway_xds::without_hashes;

/// How many recent translations are kept, besides those that proxies have or are applying.
const HISTORY_LENGTH: usize = 16;

/// A resource that a fleet rejected.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NackedResource {
    pub(super) ir_key: Arc<str>,
    kind: ResourceType,
    pub(super) name: Arc<str>,
    version: String,
    /// Envoy's error message.
    text: Arc<str>,
}

/// The IDs of the proxies that reject each resource.
pub(super) type RejectingNodes = BTreeMap<NackedResource, Vec<Arc<str>>>;

impl NackedResource {
    /// The resource as the proxy `node` rejects it.
    pub(super) fn target_at(&self, node: &Arc<str>) -> TrialTarget {
        TrialTarget {
            ir_key: Arc::clone(&self.ir_key),
            node: Arc::clone(node),
            kind: self.kind,
            name: Arc::clone(&self.name),
        }
    }

    /// Whether `translation` gave the fleet exactly this version of the resource.
    fn is_in(&self, translation: &PastTranslation) -> bool {
        let Some(table) = translation.tables.get(&self.ir_key) else {
            return false;
        };
        // The TCP and QUIC listeners of a port may have route configurations with one usual name.
        let mut namesakes = table.of(self.kind).by_usual_name(&self.name);
        namesakes.any(|resource| resource.version_info() == self.version)
    }

    /// Whether `other` is a rejection of the same resource, in any version.
    fn is_same_resource(&self, other: &Self) -> bool {
        self.ir_key == other.ir_key
            && self.kind == other.kind
            && without_hashes(&self.name) == without_hashes(&other.name)
    }
}

/// The parts of a past translation that are needed to diff it against others.
#[derive(Debug)]
struct PastTranslation {
    resources: Resources,
    /// What each fleet was served, without the content of listeners and route configurations.
    tables: BTreeMap<Arc<str>, Arc<XdsResources>>,
    /// What proxies rejected of it, or of an earlier one without having accepted a replacement.
    nacked: BTreeSet<NackedResource>,
}

impl PastTranslation {
    /// The version of all resources of one type that the fleet `ir_key` was served.
    fn version(&self, ir_key: &str, kind: ResourceType) -> Option<String> {
        Some(self.tables.get(ir_key)?.of(kind).version_info())
    }
}

/// The latest translations.
#[derive(Debug, Default)]
pub(super) struct History {
    /// Oldest first.
    translations: VecDeque<PastTranslation>,
    /// When the last one was published.
    latest_at: Option<Instant>,
}

impl History {
    /// Adds `translated`. Returns whether it is new.
    pub(super) fn push(&mut self, translated: &PublishedTranslation) -> bool {
        let PublishedTranslation {
            outcome,
            loaded,
            at,
            trace: _,
            verdicts: _,
        } = translated;
        if self.latest_at.replace(*at) == Some(*at) {
            return false;
        }
        if self.translations.is_empty()
            && let Some(earlier) = &loaded.earlier
        {
            self.translations.push_back(PastTranslation {
                resources: Resources::clone(earlier),
                tables: BTreeMap::new(),
                nacked: BTreeSet::new(),
            });
        }

        let mut tables = BTreeMap::new();
        for (ir_key, snapshot) in &outcome.snapshots {
            let previous = self.translations.back().and_then(|last| last.tables.get(ir_key));
            let table = match previous {
                Some(previous) if previous.has_versions_of(&snapshot.wire) => Arc::clone(previous),
                _ => Arc::new(without_large_bodies(&snapshot.wire)),
            };
            tables.insert(Arc::clone(ir_key), table);
        }

        self.translations.push_back(PastTranslation {
            resources: outcome.resources.clone(),
            tables,
            nacked: BTreeSet::new(),
        });
        true
    }

    /// Notes each of the current NACKs on the translation that it answers, and on all later ones.
    pub(super) fn record_nacks<'n>(&mut self, nacked: impl Iterator<Item = &'n NackedResource>) {
        for resource in nacked {
            let answered = self.translations.iter().rposition(|past| resource.is_in(past));
            for translation in self.translations.iter_mut().skip(answered.unwrap_or(usize::MAX)) {
                translation.nacked.insert(resource.clone());
            }
        }
    }

    /// Whether a translation has the rejected version, and the latest one didn't bring it back.
    pub(super) fn keeps_without_return(&self, resource: &NackedResource) -> bool {
        let mut newest_first = self.translations.iter().rev();
        if newest_first.next().is_some_and(|latest| resource.is_in(latest)) {
            newest_first.next().is_some_and(|previous| resource.is_in(previous))
        } else {
            newest_first.any(|past| resource.is_in(past))
        }
    }

    /// Whether a translation has the rejected version.
    pub(super) fn has(&self, resource: &NackedResource) -> bool {
        self.translations.iter().any(|past| resource.is_in(past))
    }

    /// Whether the latest translation has the rejected version.
    pub(super) fn is_latest(&self, resource: &NackedResource) -> bool {
        self.translations.back().is_some_and(|latest| resource.is_in(latest))
    }

    /// The objects from which proxies last accepted `resource`, if they are known.
    pub(super) fn accepted(&self, resource: &NackedResource, ledger: &Ledger) -> Option<&Resources> {
        let last_with = self.translations.iter().rposition(|past| resource.is_in(past))?;
        // A rejected version may be served more than once: consider only its latest unbroken run.
        let mut earlier = self.translations.iter().take(last_with);
        let last_without = earlier.rposition(|past| !resource.is_in(past));
        let first_with = last_without.map_or(0, |index| index + 1);

        let accepted = self.last_accepted(first_with, &acked_versions(ledger, resource), resource)?;
        Some(&accepted.resources)
    }

    /// The last translation before index `end` that has one of the `acked` versions of the resource's type. New proxies
    /// have ACKed nothing yet; then it is the last one from before they rejected the resource.
    fn last_accepted(
        &self,
        end: usize,
        acked: &BTreeSet<String>,
        resource: &NackedResource,
    ) -> Option<&PastTranslation> {
        let mut rejected_versions = BTreeSet::new();
        for past in &self.translations {
            rejected_versions.extend(past.nacked.iter().filter(|other| other.is_same_resource(resource)));
        }

        let mut before_any_nack = None;
        for past in self.translations.iter().take(end).rev() {
            if rejected_versions.iter().any(|rejected| rejected.is_in(past)) {
                continue;
            }
            let version = past.version(&resource.ir_key, resource.kind);
            if version.is_some_and(|version| acked.contains(&version)) {
                return Some(past);
            }
            if !past.nacked.iter().any(|other| other.is_same_resource(resource)) {
                before_any_nack.get_or_insert(past);
            }
        }
        before_any_nack
    }

    /// Shortens a long history to the recent translations, and those that proxies have or are applying. In a burst, a
    /// proxy is many translations behind, and the search for a rejected object begins at the one that it has.
    pub(super) fn prune(&mut self, ledger: &Ledger) {
        let length = self.translations.len();
        if length < 2 * HISTORY_LENGTH {
            return;
        }
        let mut kept: BTreeSet<usize> = (length - HISTORY_LENGTH..length).collect();
        for node in ledger.read() {
            for (kind, delivery) in &node.types {
                let sent = delivery.sent.as_ref().map(|sent| &sent.version);
                let acked = delivery.acknowledged.as_ref().map(|acked| &acked.version);
                for version in sent.into_iter().chain(acked) {
                    let has_version =
                        |past: &PastTranslation| past.version(&node.node.ir_key, *kind).as_ref() == Some(version);
                    kept.extend(self.translations.iter().rposition(has_version));
                }
            }
        }

        for (index, translation) in std::mem::take(&mut self.translations).into_iter().enumerate() {
            if kept.contains(&index) {
                self.translations.push_back(translation);
            }
        }
    }
}

/// `table` with only the names and versions of its listeners and route configurations: each version of one is a full copy.
fn without_large_bodies(table: &XdsResources) -> XdsResources {
    let mut small = XdsResources::default();
    for kind in ResourceType::ALL {
        *small.of_mut(kind) = table.of(kind).clone();
    }
    for kind in [ResourceType::Listener, ResourceType::Route] {
        for resource in table.of(kind).iter() {
            let empty = Resource {
                body: Bytes::new(),
                ..Resource::clone(resource)
            };
            small.of_mut(kind).insert(Arc::new(empty));
        }
    }
    small
}

/// The resources that proxies currently reject.
pub(super) fn nacked_resources(ledger: &Ledger) -> RejectingNodes {
    let mut found = RejectingNodes::new();
    for node in ledger.read() {
        for (kind, delivery) in &node.types {
            let Some(rejection) = &delivery.rejected else {
                continue;
            };
            for RejectedResource { name, text, version } in &rejection.resources {
                let resource = NackedResource {
                    ir_key: Arc::clone(&node.node.ir_key),
                    kind: *kind,
                    name: Arc::clone(name),
                    version: version.clone(),
                    text: Arc::clone(text),
                };
                found.entry(resource).or_default().push(Arc::clone(&node.node.id));
            }
        }
    }
    found
}

/// The versions of the rejected resource's type that the fleet's proxies have ACKed.
fn acked_versions(ledger: &Ledger, resource: &NackedResource) -> BTreeSet<String> {
    let mut versions = BTreeSet::new();
    for node in ledger.read() {
        if node.node.ir_key != resource.ir_key {
            continue;
        }
        let Some(delivery) = node.types.get(&resource.kind) else {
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

#[cfg(test)]
mod tests {
    use std::time::SystemTime;

    use gateway_agent_xds::node::NodeIdentity;

    use super::*;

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

        let mut history = History::default();
        for number in 0..200 {
            history.translations.push_back(PastTranslation {
                resources: Resources::default(),
                tables: BTreeMap::from([(Arc::clone(&ir_key), table(number))]),
                nacked: BTreeSet::new(),
            });
            history.prune(&ledger);
        }
        let history = history.translations;
        assert!(history.len() < 2 * HISTORY_LENGTH);
        assert_eq!(history[0].tables[&ir_key], table(3));
        assert_eq!(history.back().unwrap().tables[&ir_key], table(199));
    }
}
