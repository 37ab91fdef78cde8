//! Gathers the recent requests and the history from all agent replicas. Each worker thread of a proxy may report to
//! another replica.

use std::time::{Instant, SystemTime};

use gateway_shared::reports::facts::evidence::LiveEvidence;
use gateway_shared::reports::facts::history::TrafficHistory;
use gateway_shared::reports::facts::requests::{RecentRequests, RequestScope};

use super::EvidenceSources;
use super::peers::{PeerResponses, TrafficQuery};
use crate::request_log::store::RequestLog;

/// The traffic of a scope at all replicas.
struct GatheredTraffic {
    requests: RecentRequests,
    history: TrafficHistory,
    /// A sentence for each replica that didn't respond.
    gaps: Vec<String>,
    /// A sentence for each replica that responded without a history.
    history_gaps: Vec<String>,
}

impl GatheredTraffic {
    /// Counts the replicas that responded without a history among the gaps.
    fn requiring_history(mut self) -> Self {
        self.gaps.append(&mut self.history_gaps);
        self
    }
}

/// The evidence that consists of the time and `traffic`.
fn live_evidence(traffic: Option<GatheredTraffic>) -> LiveEvidence {
    let mut live = LiveEvidence::default();
    if let Some(traffic) = traffic {
        live.requests = Some(traffic.requests);
        live.history = Some(traffic.history);
        live.request_gaps = traffic.gaps;
    }
    live.now = unix_seconds();
    live
}

impl EvidenceSources {
    /// The evidence that needs no Envoy: the time, and the recent requests and the history of `scope`. A replica that
    /// sends only its recent requests, as during an upgrade, is no gap: the history then says that it has just begun.
    pub(crate) async fn traffic_only(&self, scope: &RequestScope) -> LiveEvidence {
        live_evidence(self.logged_traffic(scope).await)
    }

    /// Like [`Self::traffic_only`], but a replica that sends no history is a gap.
    pub(crate) async fn traffic_requiring_history(&self, scope: &RequestScope) -> LiveEvidence {
        let traffic = self.logged_traffic(scope).await;
        live_evidence(traffic.map(GatheredTraffic::requiring_history))
    }

    /// The traffic of `scope`; `None` if proxies don't report their requests.
    async fn logged_traffic(&self, scope: &RequestScope) -> Option<GatheredTraffic> {
        let log = self.request_log.as_ref()?;
        Some(self.gather_traffic(log, scope).await)
    }

    /// The history of `scope`, and a sentence for each replica whose part is missing. It is `None` if proxies don't
    /// report their requests.
    pub async fn history(&self, scope: &RequestScope) -> (Option<TrafficHistory>, Vec<String>) {
        let Some(log) = &self.request_log else {
            return (None, Vec::new());
        };
        let traffic = self.gather_traffic(log, scope).await.requiring_history();
        (Some(traffic.history), traffic.gaps)
    }

    /// The recent requests of `scope`, and a sentence for each replica whose requests are missing.
    pub(super) async fn requests_and_gaps(&self, scope: &RequestScope) -> (Option<RecentRequests>, Vec<String>) {
        let Some(log) = &self.request_log else {
            return (None, Vec::new());
        };
        let query = TrafficQuery::new(scope.clone());
        let (requests, peers) = self.requests_and_peers(log, &query).await;
        (Some(requests), peers.gaps)
    }

    /// This replica's requests and history for another one's `query`, each as JSON; empty if it isn't asked for.
    ///
    /// # Errors
    /// If `query` is malformed.
    pub async fn traffic_for_peer(&self, query: &[u8]) -> serde_json::Result<(Vec<u8>, Vec<u8>)> {
        let (Some(log), Some(query)) = (&self.request_log, TrafficQuery::decode(query)?) else {
            return Ok(Default::default());
        };
        let scope = query.scope();

        let requests = Vec::from_iter(log.read_after_flush(&scope).await);
        let mut history = Vec::new();
        if query.with_history {
            history = serde_json::to_vec(&log.history(&scope, Instant::now(), SystemTime::now()))?;
        }
        Ok((serde_json::to_vec(&requests)?, history))
    }

    async fn gather_traffic(&self, log: &RequestLog, scope: &RequestScope) -> GatheredTraffic {
        self.record_host_restarts();
        let scope = log.with_fleets_of_deleted_routes(scope);
        let query = TrafficQuery::new(scope.clone()).with_history();
        let (requests, peers) = self.requests_and_peers(log, &query).await;

        let own = log.history(&scope, Instant::now(), SystemTime::now());
        let mut history = own.merge(peers.histories);
        if !peers.history_gaps.is_empty() {
            history.since = history.now;
        }
        GatheredTraffic {
            requests,
            history,
            gaps: peers.gaps,
            history_gaps: peers.history_gaps,
        }
    }

    /// The recent requests at all replicas, and the rest of what the other replicas responded.
    async fn requests_and_peers(&self, log: &RequestLog, query: &TrafficQuery) -> (RecentRequests, PeerResponses) {
        let scope = query.scope();
        let query_peers = async {
            match &self.peers {
                Some(peers) if !scope.fleets.is_empty() => peers.query_all(Some(query)).await,
                _ => PeerResponses::default(),
            }
        };
        let (mut requests, mut peers) = tokio::join!(log.read_after_flush(&scope), query_peers);
        for (rule, of_peer) in std::mem::take(&mut peers.requests) {
            requests.entry(rule).or_default().merge(of_peer);
        }
        (requests, peers)
    }
}

/// The time in seconds since 1970; unknown with a clock before that.
pub(super) fn unix_seconds() -> Option<i64> {
    let since = SystemTime::UNIX_EPOCH.elapsed().ok()?;
    Some(since.as_secs().cast_signed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_without_a_history_is_a_gap_only_where_the_history_is_required() {
        let traffic = || GatheredTraffic {
            requests: RecentRequests::new(),
            history: TrafficHistory::default(),
            gaps: vec!["silent".to_owned()],
            history_gaps: vec!["old".to_owned()],
        };
        assert_eq!(live_evidence(Some(traffic())).request_gaps, ["silent"]);
        let required = live_evidence(Some(traffic().requiring_history()));
        assert_eq!(required.request_gaps, ["silent", "old"]);
    }
}
