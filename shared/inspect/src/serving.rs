//! Whether an acknowledged change has warmed and is serving requests, according to the proxies' admin interfaces.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_evidence::live::{AdminFacts, LiveEvidence, MaybeKnown};
use gateway_findings::words::{count, proxies};
use gateway_reports::facts::evidence_scope::{ClusterSelection, EvidenceScope};
use gateway_xds::rate_limit_service::CLUSTER;
use gateway_xds::table::ResourceType;

/// A snapshot that differed from the one before.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publication {
    /// When it was published to the proxies.
    pub at: u64,
    /// Its version.
    pub version: String,
    /// The resource types that changed, each with its new version.
    pub types: BTreeMap<ResourceType, String>,
}

/// The state of a step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// It is done.
    Done(String),
    /// It isn't done, for this reason.
    NotYet(String),
    /// Its state is unknown, for this reason.
    Unknown(String),
}

/// One proxy's admin data, and the snapshot and clusters of a change.
struct ProxyObservation<'l> {
    node: &'l str,
    admin: &'l AdminFacts,
    publication: &'l Publication,
    clusters: &'l ClusterSelection,
}

/// The proxies' admin data after they acknowledged a change.
pub(crate) struct ProxyObservations<'l> {
    observations: Vec<ProxyObservation<'l>>,
    /// Why a proxy couldn't be queried.
    unknown: Option<&'l str>,
    acknowledged: u64,
}

impl<'l> ProxyObservations<'l> {
    /// Collects the data of these fleets' connected proxies; `scope` has the clusters that the change affects.
    pub(crate) fn new(
        publications: impl IntoIterator<Item = (&'l Arc<str>, &'l Publication)>,
        acknowledged: u64,
        live: &'l LiveEvidence,
        scope: &'l EvidenceScope,
    ) -> Self {
        let mut observations = Vec::new();
        let mut unknown = None;
        for (ir_key, publication) in publications {
            let Some(clusters) = scope.get(ir_key) else { continue };
            let Some(MaybeKnown::Is(fleet_proxies)) = live.fleets.get(ir_key).map(|fleet| &fleet.proxies) else {
                continue;
            };
            for proxy in fleet_proxies.iter().filter(|proxy| proxy.connected) {
                match &proxy.admin {
                    Some(MaybeKnown::Is(admin)) => observations.push(ProxyObservation {
                        node: &proxy.node,
                        admin,
                        publication,
                        clusters,
                    }),
                    Some(MaybeKnown::Unknown(why)) => unknown = Some(why.as_str()),
                    None => {}
                }
            }
        }
        Self {
            observations,
            unknown,
            acknowledged,
        }
    }

    /// Whether all clusters and listeners of the change have finished warming.
    pub(crate) fn warmed(&self) -> Progress {
        if self.observations.is_empty() {
            return Progress::Unknown(format!("unknown: {}", self.unknown.unwrap_or("no proxy was queried")));
        }
        for observation in &self.observations {
            if observation.admin.asked_at < self.acknowledged {
                return Progress::NotYet(format!("{} hasn't been queried since", observation.node));
            }
        }
        for observation in &self.observations {
            if let Some(resource) = observation.warming_resource() {
                return Progress::NotYet(format!("{resource} is warming on {}", observation.node));
            }
        }
        Progress::Done(proxies(self.observations.len()))
    }

    /// Whether a backend has received a request since the change. A cluster's counters start at its creation, so only
    /// clusters that the change created count.
    pub(crate) fn served(&self) -> Progress {
        let counts: Vec<u64> = self.observations.iter().flat_map(ProxyObservation::requests).collect();
        if counts.is_empty() {
            let why = "unknown: its backends are unchanged, and their counters include earlier requests";
            return Progress::Unknown(why.to_owned());
        }
        match counts.iter().sum::<u64>() {
            0 => Progress::NotYet("no request yet".to_owned()),
            requests => Progress::Done(count(usize::try_from(requests).unwrap_or(usize::MAX), "request")),
        }
    }
}

impl ProxyObservation<'_> {
    /// The first cluster or listener of the change that is still warming.
    fn warming_resource(&self) -> Option<String> {
        let is_affected = |cluster: &String| match self.clusters {
            ClusterSelection::Named(names) => names.contains(cluster),
            ClusterSelection::All | ClusterSelection::Unasked => true,
        };
        if let Some(cluster) = self.admin.warming_clusters.iter().find(|cluster| is_affected(cluster)) {
            return Some(format!("cluster {cluster}"));
        }

        if !self.publication.types.contains_key(&ResourceType::Listener) {
            return None;
        }
        let listener = self.admin.warming_listeners.first()?;
        Some(format!("listener {listener}"))
    }

    /// The request count of each cluster that the change created.
    fn requests(&self) -> Vec<u64> {
        let ClusterSelection::Named(names) = self.clusters else {
            return Vec::new();
        };
        // The rate limit service is also called for requests that reach no backend.
        let backend_clusters = names.iter().filter(|name| *name != CLUSTER);
        backend_clusters
            .filter_map(|name| self.admin.requests.get(name))
            .filter(|counter| counter.since >= self.publication.at)
            .map(|counter| counter.sent)
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use gateway_evidence::live::{ClusterRequestCount, FleetEvidence, ProxyFacts};

    use super::*;

    fn progress_of(admin: AdminFacts) -> (Progress, Progress) {
        let proxy = ProxyFacts {
            node: "edge-1".to_owned(),
            connected: true,
            admin: Some(MaybeKnown::Is(admin)),
            ..ProxyFacts::default()
        };
        let fleet = FleetEvidence {
            snapshot: MaybeKnown::unknown("nobody asked"),
            proxies: MaybeKnown::Is(vec![proxy]),
            infra: MaybeKnown::unknown("nobody asked"),
        };
        let key: Arc<str> = Arc::from("infra/edge");
        let live = LiveEvidence {
            fleets: [(Arc::clone(&key), fleet)].into(),
            ..LiveEvidence::default()
        };
        let publication = Publication {
            at: 100,
            version: "1".to_owned(),
            types: [(ResourceType::Cluster, "1".to_owned())].into(),
        };
        let scope = EvidenceScope::from([(Arc::clone(&key), ClusterSelection::Named(["cart".to_owned()].into()))]);
        let observations = ProxyObservations::new([(&key, &publication)], 120, &live, &scope);
        (observations.warmed(), observations.served())
    }

    #[test]
    fn change_is_warmed_and_served_once_its_new_cluster_is_active_and_used() {
        let counted = |since, sent| [("cart".to_owned(), ClusterRequestCount { since, sent })].into();
        let (warmed, served) = progress_of(AdminFacts {
            asked_at: 130,
            requests: counted(101, 3),
            ..AdminFacts::default()
        });
        assert_eq!(
            (warmed, served),
            (
                Progress::Done("1 proxy".to_owned()),
                Progress::Done("3 requests".to_owned())
            )
        );
        let cold = ["cart".to_owned()].into();
        let (warmed, served) = progress_of(AdminFacts {
            asked_at: 130,
            warming_clusters: cold,
            requests: counted(101, 0),
            ..AdminFacts::default()
        });
        assert_eq!(warmed, Progress::NotYet("cluster cart is warming on edge-1".to_owned()));
        assert_eq!(served, Progress::NotYet("no request yet".to_owned()));
        // A cluster of another object doesn't count, nor does admin data from before the ACK.
        let others = ["other".to_owned()].into();
        let other = AdminFacts {
            asked_at: 130,
            warming_clusters: others,
            ..AdminFacts::default()
        };
        assert!(matches!(progress_of(other).0, Progress::Done(_)));
        assert!(matches!(
            progress_of(AdminFacts {
                asked_at: 110,
                ..AdminFacts::default()
            })
            .0,
            Progress::NotYet(_)
        ));
        // One that was there before counts from before.
        let old = AdminFacts {
            asked_at: 130,
            requests: counted(50, 9),
            ..AdminFacts::default()
        };
        assert!(matches!(progress_of(old).1, Progress::Unknown(_)));
    }
}
