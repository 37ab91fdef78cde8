//! Gathers the recent requests and the history from all agent replicas. Each worker thread of a proxy may report to
//! another replica.

use std::collections::BTreeSet;
use std::time::{Duration, Instant, SystemTime};

use gateway_agent_history::request_log::replica_history::ReplicaHistory;
use gateway_agent_history::request_log::store::RequestLog;
use gateway_evidence::history::TrafficHistory;
use gateway_evidence::live::LiveEvidence;
use gateway_evidence::requests::{RecentRequests, RequestScope};

use super::EvidenceSources;
use super::peers::{PeerResponses, TrafficQuery};

impl EvidenceSources {
    /// The evidence that needs no Envoy: the time, and the recent requests and the history of `scope`.
    pub(crate) async fn traffic_only(&self, scope: &RequestScope) -> LiveEvidence {
        let mut live = LiveEvidence::default();
        if let Some(log) = &self.request_log {
            let scope = log.with_fleets_of_deleted_routes(scope);
            let query = TrafficQuery::new(scope.clone()).with_history();
            let (requests, peers) = self.requests_and_peers(log, &query).await;
            let (history, gaps) = merge_history(self.own_history(log, &scope), peers);
            live.requests = Some(requests);
            live.history = Some(history);
            live.request_gaps = gaps;
        }
        live.now = unix_seconds();
        live
    }

    /// The history of `scope`, and a sentence for each replica whose part is missing. It is `None` if proxies don't
    /// report their requests.
    pub async fn history(&self, scope: &RequestScope) -> (Option<TrafficHistory>, Vec<String>) {
        let Some(log) = &self.request_log else {
            return (None, Vec::new());
        };
        let scope = log.with_fleets_of_deleted_routes(scope);
        let query = TrafficQuery::new(scope.clone()).only_history();
        let ((), peers) = tokio::join!(log.flush(&scope), self.query_peers(&query));
        let (history, gaps) = merge_history(self.own_history(log, &scope), peers);
        (Some(history), gaps)
    }

    /// Whether every replica reports that no Route has had traffic for `period`. It reads no rule.
    pub(crate) async fn has_been_silent_for(&self, period: Duration) -> bool {
        let Some(log) = &self.request_log else {
            return true;
        };
        if log.silence(Instant::now()).is_some_and(|silence| silence < period) {
            return false;
        }
        let Some(peers) = &self.peers else {
            return true;
        };
        let no_fleet = RequestScope {
            fleets: BTreeSet::new(),
            routes: None,
        };
        let responses = peers.query_all(Some(&TrafficQuery::new(no_fleet).only_history())).await;
        let has_all = responses.gaps.is_empty() && responses.history_gaps.is_empty();
        has_all && responses.histories.iter().all(|part| part.has_been_silent_for(period))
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

        let mut requests = Vec::new();
        if query.without_requests {
            log.flush(&scope).await;
        } else {
            requests = serde_json::to_vec(&Vec::from_iter(log.read_after_flush(&scope).await))?;
        }
        let mut history = Vec::new();
        if query.with_history {
            history = serde_json::to_vec(&self.own_history(log, &scope))?;
        }
        Ok((requests, history))
    }

    /// This replica's part of the history of `scope`.
    fn own_history(&self, log: &RequestLog, scope: &RequestScope) -> ReplicaHistory {
        self.record_host_restarts();
        let part = log.history(scope, Instant::now(), SystemTime::now());
        match &self.peers {
            Some(peers) => part.among_replicas(peers.client.own_name(), peers.departures()),
            None => part,
        }
    }

    /// What the other replicas respond to `query`; nothing if it names no fleet.
    async fn query_peers(&self, query: &TrafficQuery) -> PeerResponses {
        match &self.peers {
            Some(peers) if !query.scope().fleets.is_empty() => peers.query_all(Some(query)).await,
            _ => PeerResponses::default(),
        }
    }

    /// The recent requests at all replicas, and the rest of what the other replicas responded.
    async fn requests_and_peers(&self, log: &RequestLog, query: &TrafficQuery) -> (RecentRequests, PeerResponses) {
        let scope = query.scope();
        let (mut requests, mut peers) = tokio::join!(log.read_after_flush(&scope), self.query_peers(query));
        for (rule, of_peer) in std::mem::take(&mut peers.requests) {
            requests.entry(rule).or_default().merge(of_peer);
        }
        (requests, peers)
    }
}

/// The history of all replicas, and a sentence for each one that didn't respond, or responded without a history.
fn merge_history(own: ReplicaHistory, peers: PeerResponses) -> (TrafficHistory, Vec<String>) {
    let mut history = own.merge(peers.histories);
    if !peers.history_gaps.is_empty() {
        history.since = history.now;
    }
    let mut gaps = peers.gaps;
    gaps.extend(peers.history_gaps);
    (history, gaps)
}

/// The time in seconds since 1970; unknown with a clock before that.
pub(super) fn unix_seconds() -> Option<i64> {
    let since = SystemTime::UNIX_EPOCH.elapsed().ok()?;
    Some(since.as_secs().cast_signed())
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_800_000_000_000;

    #[test]
    fn replica_without_a_history_is_a_gap_and_leaves_no_complete_past() {
        let peers = PeerResponses {
            gaps: vec!["silent".to_owned()],
            history_gaps: vec!["old".to_owned()],
            ..PeerResponses::default()
        };
        let own = serde_json::json!({
            "format": 1, "replica": "a", "departures": {}, "started": NOW - 600_000, "now": NOW,
            "rules": [], "changes": [], "restarts": [],
        });
        let (history, gaps) = merge_history(serde_json::from_value(own).unwrap(), peers);
        assert_eq!(gaps, ["silent", "old"]);
        assert_eq!(history.since, NOW);
    }
}
