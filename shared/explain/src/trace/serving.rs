//! Whether an acknowledged change has warmed and is serving requests, according to the proxies' admin interfaces.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_xds::rate_limit_service::CLUSTER;
use gateway_xds::table::ResourceType;

use crate::reports::facts::concern::{Clusters, Concern};
use crate::reports::facts::evidence::{AdminFacts, Known, LiveEvidence};
use crate::reports::words::{count, proxies};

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
pub(super) enum Progress {
    /// It is done.
    Done(String),
    /// It isn't done, for this reason.
    NotYet(String),
    /// Its state is unknown, for this reason.
    Unknown(String),
}

/// One proxy's admin data, and the snapshot and clusters of a change.
struct Look<'l> {
    node: &'l str,
    admin: &'l AdminFacts,
    publication: &'l Publication,
    clusters: &'l Clusters,
}

/// The proxies' admin data after they acknowledged a change.
pub(super) struct Looks<'l> {
    looks: Vec<Look<'l>>,
    /// Why a proxy couldn't be queried.
    unknown: Option<&'l str>,
    acknowledged: u64,
}

impl<'l> Looks<'l> {
    /// Collects the data of these fleets' connected proxies; `concern` has the clusters that the change affects.
    pub(super) fn new(
        publications: impl IntoIterator<Item = (&'l Arc<str>, &'l Publication)>,
        acknowledged: u64,
        live: &'l LiveEvidence,
        concern: &'l Concern,
    ) -> Self {
        let (mut looks, mut unknown) = (Vec::new(), None);
        for (ir_key, publication) in publications {
            let Some(clusters) = concern.get(ir_key) else { continue };
            let Some(Known::Is(of_fleet)) = live.fleets.get(ir_key).map(|fleet| &fleet.proxies) else { continue };
            for proxy in of_fleet.iter().filter(|proxy| proxy.connected) {
                match &proxy.admin {
                    Some(Known::Is(admin)) => looks.push(Look { node: &proxy.node, admin, publication, clusters }),
                    Some(Known::Unknown(why)) => unknown = Some(why.as_str()),
                    None => {}
                }
            }
        }
        Self { looks, unknown, acknowledged }
    }

    /// Whether all clusters and listeners of the change have finished warming.
    pub(super) fn warmed(&self) -> Progress {
        if self.looks.is_empty() {
            return Progress::Unknown(format!("unknown: {}", self.unknown.unwrap_or("no proxy was queried")));
        }
        if let Some(look) = self.looks.iter().find(|look| look.admin.asked_at < self.acknowledged) {
            return Progress::NotYet(format!("{} hasn't been queried since", look.node));
        }
        let waits = self.looks.iter().find_map(|look| Some((look.node, look.waits_for()?)));
        match waits {
            Some((node, what)) => Progress::NotYet(format!("{what} is warming on {node}")),
            None => Progress::Done(proxies(self.looks.len())),
        }
    }

    /// Whether a backend has received a request since the change. A cluster's counters start at its creation, so only
    /// clusters that the change created count.
    pub(super) fn served(&self) -> Progress {
        let new = self.looks.iter().flat_map(Look::requests).collect::<Vec<u64>>();
        match new.iter().sum() {
            _ if new.is_empty() => {
                let why = "unknown: its backends are unchanged, and their counters include earlier requests";
                Progress::Unknown(why.to_owned())
            }
            0 => Progress::NotYet("no request yet".to_owned()),
            requests => Progress::Done(count(usize::try_from(requests).unwrap_or(usize::MAX), "request")),
        }
    }
}

impl Look<'_> {
    fn waits_for(&self) -> Option<String> {
        let Self { admin, publication, clusters, .. } = self;
        let is_meant = |name: &&String| match clusters {
            Clusters::Named(names) => names.contains(*name),
            Clusters::All | Clusters::Unasked => true,
        };
        let cluster = admin.warming_clusters.iter().find(is_meant).map(|name| format!("cluster {name}"));
        let brought_listeners = publication.types.contains_key(&ResourceType::Listener);
        let listener = admin.warming_listeners.first().filter(|_| brought_listeners);
        cluster.or_else(|| listener.map(|name| format!("listener {name}")))
    }

    /// The request count of each cluster that the change created.
    fn requests(&self) -> Vec<u64> {
        let Clusters::Named(names) = self.clusters else { return Vec::new() };
        // The rate limit service is also called for requests that reach no backend.
        let of_backends = names.iter().filter(|name| *name != CLUSTER);
        let counted = of_backends.filter_map(|name| self.admin.requests.get(name));
        counted.filter(|counted| counted.since >= self.publication.at).map(|counted| counted.sent).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reports::facts::evidence::{FleetEvidence, ProxyFacts, Requests};

    fn of(admin: AdminFacts) -> (Progress, Progress) {
        let proxy = ProxyFacts {
            node: "edge-1".to_owned(),
            connected: true,
            admin: Some(Known::Is(admin)),
            ..ProxyFacts::default()
        };
        let fleet = FleetEvidence {
            snapshot: Known::unknown("nobody asked"),
            proxies: Known::Is(vec![proxy]),
            infra: Known::unknown("nobody asked"),
        };
        let key: Arc<str> = Arc::from("infra/edge");
        let live = LiveEvidence { fleets: [(Arc::clone(&key), fleet)].into(), ..LiveEvidence::default() };
        let publication =
            Publication { at: 100, version: "1".to_owned(), types: [(ResourceType::Cluster, "1".to_owned())].into() };
        let concern = Concern::from([(Arc::clone(&key), Clusters::Named(["cart".to_owned()].into()))]);
        let looks = Looks::new([(&key, &publication)], 120, &live, &concern);
        (looks.warmed(), looks.served())
    }

    #[test]
    fn a_change_serves_when_nothing_of_it_waits_and_requests_came() {
        let counted = |since, sent| [("cart".to_owned(), Requests { since, sent })].into();
        let (warmed, served) = of(AdminFacts { asked_at: 130, requests: counted(101, 3), ..AdminFacts::default() });
        assert_eq!((warmed, served), (Progress::Done("1 proxy".to_owned()), Progress::Done("3 requests".to_owned())));
        let cold = ["cart".to_owned()].into();
        let (warmed, served) = of(AdminFacts {
            asked_at: 130,
            warming_clusters: cold,
            requests: counted(101, 0),
            ..AdminFacts::default()
        });
        assert_eq!(warmed, Progress::NotYet("cluster cart is warming on edge-1".to_owned()));
        assert_eq!(served, Progress::NotYet("no request yet".to_owned()));
        // Another's cluster is another's business, and what was said before says nothing.
        let others = ["other".to_owned()].into();
        let other = AdminFacts { asked_at: 130, warming_clusters: others, ..AdminFacts::default() };
        assert!(matches!(of(other).0, Progress::Done(_)));
        assert!(matches!(of(AdminFacts { asked_at: 110, ..AdminFacts::default() }).0, Progress::NotYet(_)));
        // One that was there before counts from before.
        let old = AdminFacts { asked_at: 130, requests: counted(50, 9), ..AdminFacts::default() };
        assert!(matches!(of(old).1, Progress::Unknown(_)));
    }
}
