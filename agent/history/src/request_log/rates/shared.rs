//! Connects the controller to the log service, the xDS streams and the other replicas.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

use gateway_agent_support::program::waiting::send_if_changed;
use gateway_agent_xds::node::NodeIdentity;
use gateway_xds::request_log::LogWeights;
use tokio::sync::{Notify, watch};

use super::controller::{ClassCounts, Controller, ProxyId};
use super::wishes;

/// The sampling rates of all proxies. Clones share their content.
#[derive(Clone, Debug, Default)]
pub struct LogRates {
    state: Arc<Mutex<RatesState>>,
    /// Notified when a weight has risen, or the controller has ceased to be idle.
    activity: Arc<Notify>,
}

#[derive(Debug, Default)]
struct RatesState {
    controller: Controller,
    /// The weights of the proxies whose xDS stream is at this replica.
    streams: HashMap<ProxyId, watch::Sender<LogWeights>>,
}

impl RatesState {
    fn publish(&self, proxy: &ProxyId) {
        if let Some(stream) = self.streams.get(proxy) {
            send_if_changed(stream, self.controller.weights(proxy));
        }
    }

    fn drop_closed_streams(&mut self) {
        self.streams.retain(|_, stream| !stream.is_closed());
    }
}

fn proxy_id(node: &NodeIdentity) -> ProxyId {
    (Arc::clone(&node.ir_key), Arc::clone(&node.id))
}

impl LogRates {
    /// Counts a batch of the log of `node`.
    pub fn record(&self, node: &NodeIdentity, counts: &ClassCounts, now: Instant) {
        let proxy = proxy_id(node);
        let mut state = self.lock();
        let was_idle = state.controller.is_idle();
        let has_risen = state.controller.record(&proxy, counts, now);
        if has_risen {
            state.publish(&proxy);
        }
        if has_risen || was_idle {
            self.activity.notify_one();
        }
    }

    /// The weights to send on the xDS stream of `node`.
    pub fn follow(&self, node: &NodeIdentity) -> watch::Receiver<LogWeights> {
        let proxy = proxy_id(node);
        let mut state = self.lock();
        state.drop_closed_streams();
        let weights = state.controller.weights(&proxy);
        state
            .streams
            .entry(proxy)
            .or_insert_with(|| watch::Sender::new(weights))
            .subscribe()
    }

    /// Applies the wishes of another replica. Empty `json` has none.
    ///
    /// # Errors
    /// When `json` is malformed.
    pub fn receive_wishes(&self, json: &[u8], now: Instant) -> serde_json::Result<()> {
        if json.is_empty() {
            return Ok(());
        }
        let wishes = wishes::decode(json)?;
        let mut state = self.lock();
        for (proxy, weights) in &wishes {
            state.controller.wish(proxy, weights, now);
            state.publish(proxy);
        }
        self.activity.notify_one();
        Ok(())
    }

    /// Lowers the weights that are higher than needed. Returns what this replica needs of proxies whose stream is
    /// elsewhere.
    pub(super) fn advance(&self, now: Instant) -> BTreeMap<ProxyId, LogWeights> {
        let mut state = self.lock();
        state.controller.advance(now);
        state.drop_closed_streams();
        for proxy in state.streams.keys() {
            state.publish(proxy);
        }

        let mut needs = state.controller.needs();
        needs.retain(|proxy, _| !state.streams.contains_key(proxy));
        needs
    }

    /// Whether [`Self::advance`] has nothing to do until the next activity.
    pub(super) fn is_idle(&self) -> bool {
        self.lock().controller.is_idle()
    }

    /// Resolves when [`Self::advance`] may have a new result.
    pub(super) async fn activity(&self) {
        self.activity.notified().await;
    }

    fn lock(&self) -> MutexGuard<'_, RatesState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use gateway_xds::request_log::SamplingClass;

    use super::super::controller::WISH_LIFETIME;
    use super::*;

    fn node() -> NodeIdentity {
        NodeIdentity {
            id: "envoy".into(),
            ir_key: "infra/edge".into(),
            envoy: None,
        }
    }

    fn flood() -> ClassCounts {
        [(SamplingClass::Success, 3_000)].into()
    }

    #[test]
    fn a_flood_at_the_replica_with_the_stream_causes_no_wish() {
        let rates = LogRates::default();
        let now = Instant::now();
        let stream = rates.follow(&node());
        rates.record(&node(), &flood(), now);
        assert_eq!(stream.borrow().of(SamplingClass::Success), 250);
        assert_eq!(rates.advance(now), BTreeMap::new());

        drop(stream);
        assert_eq!(rates.advance(now).len(), 1, "the stream has moved");
    }

    #[test]
    fn a_flood_at_another_replica_reaches_the_stream_until_its_wish_expires() {
        let with_log = LogRates::default();
        let with_stream = LogRates::default();
        let now = Instant::now();
        let stream = with_stream.follow(&node());
        with_log.record(&node(), &flood(), now);

        let json = wishes::encode(&with_log.advance(now)).unwrap();
        with_stream.receive_wishes(&json, now).unwrap();
        assert_eq!(stream.borrow().of(SamplingClass::Success), 250);

        with_stream.advance(now + WISH_LIFETIME);
        assert!(stream.borrow().is_complete());
    }
}
