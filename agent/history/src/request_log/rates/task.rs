//! The task that lowers the weights over time, and sends this replica's wishes to the others.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use gateway_agent_support::program::waiting::{changed, send_if_changed, sleep_until};
use gateway_xds::request_log::LogWeights;
use tokio::sync::watch;

use super::controller::{ProxyId, WISH_LIFETIME};
use super::shared::LogRates;
use super::wishes;

/// How often the controller advances while proxies send a log. It is also the least time between two wishes.
const TICK: Duration = Duration::from_secs(1);

type Needs = BTreeMap<ProxyId, LogWeights>;

/// The other replicas, which have the xDS streams of some proxies.
pub trait SamplingPeers: Send + Sync {
    /// Tells them which sampling rates this one needs. One that doesn't respond is logged.
    fn send_wanted_sampling(&self, json: Vec<u8>) -> impl Future<Output = ()> + Send;
}

/// Runs until it is dropped.
pub async fn run(rates: LogRates, peers: Option<impl SamplingPeers>) {
    let (sender, needs) = watch::channel(Needs::new());
    tokio::join!(advance(rates, sender), send_wishes(peers, needs));
}

async fn advance(rates: LogRates, needs: watch::Sender<Needs>) {
    loop {
        let now = Instant::now();
        send_if_changed(&needs, rates.advance(now));
        let next = (!rates.is_idle()).then_some(now + TICK);
        tokio::select! {
            () = rates.activity() => {}
            () = sleep_until(next) => {}
        }
    }
}

/// Sends the `needs` when they change, and again before they expire. Without any, it sends nothing.
async fn send_wishes(peers: Option<impl SamplingPeers>, mut needs: watch::Receiver<Needs>) {
    let Some(peers) = peers else { return };
    loop {
        let current = needs.borrow_and_update().clone();
        let mut repeat_at = None;
        if !current.is_empty() {
            repeat_at = Some(Instant::now() + WISH_LIFETIME / 3);
            match wishes::encode(&current) {
                Ok(json) => peers.send_wanted_sampling(json).await,
                Err(error) => tracing::warn!(%error, "can't encode the sampling rates for the other agent replicas"),
            }
            tokio::time::sleep(TICK).await;
        }
        tokio::select! {
            () = changed(&mut needs) => {}
            () = sleep_until(repeat_at) => {}
        }
    }
}
