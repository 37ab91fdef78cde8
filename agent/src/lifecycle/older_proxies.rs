//! Tracks the proxies that run an older Envoy than the default, at this agent and at the other replicas. All replicas
//! then translate a fleet for the same version, and the leader's statuses hold for all of them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_agent_diagnosis::evidence::peers::{PeerResponses, Peers};
use gateway_agent_support::program::waiting::{changed, sleep_until, with_jitter};
use gateway_agent_xds::ledger::Ledger;
use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_resources::envoy_versions::OlderProxies;
use tokio::sync::watch;

/// How often the other replicas are queried.
const POLL: Duration = Duration::from_secs(15);

/// How long a proxy still counts after it has disconnected, so that a reconnect changes no configuration.
const LINGER: Duration = Duration::from_secs(5);

/// How often the ledger is read while there are older proxies.
const RECHECK: Duration = Duration::from_secs(1);

/// A fleet's IR key, and the version of one of its proxies.
type Sighting = (Arc<str>, EnvoyVersion);

/// When each sighting expires.
#[derive(Debug, Default)]
struct Sightings(BTreeMap<Sighting, Instant>);

impl Sightings {
    /// Renews the `connected` ones until `until`, and returns all that haven't expired by `now`.
    fn update(&mut self, connected: impl Iterator<Item = Sighting>, until: Instant, now: Instant) -> OlderProxies {
        self.0.retain(|_, expiry| *expiry > now);
        self.0.extend(connected.map(|sighting| (sighting, until)));
        self.0.keys().cloned().collect()
    }
}

/// Keeps `sender` current. It changes only when the oldest version of a fleet does.
pub(super) async fn run(ledger: Ledger, peers: Option<Peers>, sender: watch::Sender<Arc<OlderProxies>>) {
    // A proxy that moves to another replica is found there by the next query.
    let linger = if peers.is_some() { LINGER + POLL } else { LINGER };
    let (found, at_peers) = watch::channel(Vec::new());
    tokio::join!(track(ledger, at_peers, linger, sender), poll(peers, found));
}

/// Publishes the older proxies in `ledger` and `at_peers`. Each counts for `linger` after it was last seen.
async fn track(
    ledger: Ledger,
    mut at_peers: watch::Receiver<Vec<Sighting>>,
    linger: Duration,
    sender: watch::Sender<Arc<OlderProxies>>,
) {
    let mut sightings = Sightings::default();
    loop {
        let now = Instant::now();
        let remote = at_peers.borrow_and_update().clone();
        let connected = ledger.older_envoys().into_iter().chain(remote);
        let older = sightings.update(connected, now + linger, now);
        if **sender.borrow() != older {
            sender.send_replace(Arc::new(older));
        }

        let recheck_at = (!sightings.0.is_empty()).then_some(now + RECHECK);
        tokio::select! {
            () = ledger.older_connected() => {}
            () = changed(&mut at_peers) => {}
            () = sleep_until(recheck_at) => {}
        }
    }
}

/// Queries the other replicas for their older proxies.
async fn poll(peers: Option<Peers>, found: watch::Sender<Vec<Sighting>>) {
    let Some(peers) = peers else { return };
    loop {
        let PeerResponses {
            proxies, is_complete, ..
        } = peers.responses().await;
        let mut older: Vec<Sighting> = Vec::new();
        for (key, proxy) in proxies {
            if let Some(version) = proxy.envoy.as_deref().and_then(EnvoyVersion::parse)
                && version < EnvoyVersion::DEFAULT
            {
                older.push((key, version));
            }
        }
        // A replica that didn't respond may still have its proxies.
        if !is_complete {
            older.extend(found.borrow().iter().cloned());
        }
        older.sort_unstable();
        older.dedup();
        found.send_replace(older);
        tokio::time::sleep(with_jitter(POLL)).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_proxy_counts_until_five_seconds_after_disconnect() {
        let mut sightings = Sightings::default();
        let start = Instant::now();
        let old: Sighting = ("infra/edge".into(), EnvoyVersion::OLDEST);
        let mut counts_at = |seconds, is_connected: bool| {
            let now = start + Duration::from_secs(seconds);
            let connected = is_connected.then(|| old.clone());
            sightings.update(connected.into_iter(), now + LINGER, now) != OlderProxies::default()
        };
        let steps = [(0, false), (1, true), (60, true), (64, false), (65, false)];
        assert_eq!(
            steps.map(|(at, is_connected)| counts_at(at, is_connected)),
            [false, true, true, true, false]
        );
    }
}
