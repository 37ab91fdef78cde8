//! Tracks the rate limit services that are connected for their configuration, and their replies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_agent_support::program::clock::Clock;
use tokio::sync::watch;

use super::configuration::{RateLimitRuleId, RateLimitRuleIds};

/// How long a service may take to reconnect: its backoff is up to a minute.
const RECONNECT_TIME: Duration = Duration::from_secs(75);

/// The rate limit services of one or more replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RateLimitServices {
    /// How many are connected.
    pub connected: usize,
    /// The error message of one that NACKed its latest configuration.
    pub nack: Option<String>,
    /// The remaining time in which having no connection is inconclusive: an agent has just started, or a service is
    /// reconnecting.
    pub reconnect_grace: Duration,
    /// Whether one may not have replied yet to the rules that were asked about.
    pub may_lack_rules: bool,
}

impl RateLimitServices {
    /// Adds the services of another replica. The order makes no difference, so all replicas get the same result.
    pub fn merge(&mut self, other: Self) {
        let Self {
            connected,
            nack,
            reconnect_grace,
            may_lack_rules,
        } = other;
        self.connected += connected;
        self.nack = self.nack.take().max(nack);
        self.reconnect_grace = self.reconnect_grace.max(reconnect_grace);
        self.may_lack_rules |= may_lack_rules;
    }
}

/// The rate limit services that are connected to this agent.
#[derive(Clone, Debug)]
pub struct RateLimitConnections {
    state: watch::Sender<State>,
    clock: Clock,
}

#[derive(Debug)]
struct State {
    open: BTreeMap<u64, Exchange>,
    /// The key of the newest connection.
    last_key: u64,
    /// When a service last disconnected, or else when the agent started.
    last_loss: Instant,
}

/// What one service was sent, and what it replied.
#[derive(Debug, Default)]
struct Exchange {
    sent: Arc<RateLimitRuleIds>,
    /// The rules of the last configuration that it ACKed or NACKed.
    replied: Arc<RateLimitRuleIds>,
    nack: Option<String>,
}

impl State {
    fn all_have_replied(&self, rules: &[RateLimitRuleId]) -> bool {
        self.open.values().all(|exchange| {
            rules
                .iter()
                .all(|rule| exchange.replied.contains(rule) && exchange.sent.contains(rule))
        })
    }
}

impl RateLimitConnections {
    /// No service is connected yet.
    pub fn new(clock: Clock) -> Self {
        let state = State {
            open: BTreeMap::new(),
            last_key: 0,
            last_loss: clock.now(),
        };
        Self {
            state: watch::Sender::new(state),
            clock,
        }
    }

    /// Counts one more connection, until the returned value is dropped.
    pub(super) fn opened(&self) -> RateLimitConnection {
        let mut key = 0;
        self.state.send_modify(|state| {
            state.last_key += 1;
            key = state.last_key;
            state.open.insert(key, Exchange::default());
        });
        RateLimitConnection {
            connections: self.clone(),
            key,
        }
    }

    /// Their current state, and whether they have replied to `rules`.
    pub fn services(&self, rules: &[RateLimitRuleId]) -> RateLimitServices {
        let state = self.state.borrow();
        RateLimitServices {
            connected: state.open.len(),
            nack: state.open.values().filter_map(|exchange| exchange.nack.clone()).max(),
            reconnect_grace: (state.last_loss + RECONNECT_TIME).saturating_duration_since(self.clock.now()),
            may_lack_rules: !state.all_have_replied(rules),
        }
    }

    /// Completes when each of them has ACKed or NACKed a configuration with `rules`.
    pub async fn replied_to(&self, rules: &[RateLimitRuleId]) {
        let mut state = self.state.subscribe();
        // It fails only without a sender, and `self` has one.
        drop(state.wait_for(|state| state.all_have_replied(rules)).await);
    }
}

/// One service that is connected.
#[derive(Debug)]
pub(super) struct RateLimitConnection {
    connections: RateLimitConnections,
    key: u64,
}

impl RateLimitConnection {
    /// Records that it is sent a configuration with `rules`.
    pub(super) fn record_sent(&self, rules: Arc<RateLimitRuleIds>) {
        self.update(|exchange| exchange.sent = rules);
    }

    /// Records its reply to the last configuration: an ACK (`None`), or a NACK with its message.
    pub(super) fn record_reply(&self, nack: Option<&str>) {
        self.update(|exchange| {
            exchange.replied = Arc::clone(&exchange.sent);
            exchange.nack = nack.map(str::to_owned);
        });
    }

    fn update(&self, change: impl FnOnce(&mut Exchange)) {
        self.connections
            .state
            .send_modify(|state| change(state.open.entry(self.key).or_default()));
    }
}

impl Drop for RateLimitConnection {
    fn drop(&mut self) {
        self.connections.state.send_modify(|state| {
            state.open.remove(&self.key);
            state.last_loss = self.connections.clock.now();
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nack_stays_until_the_same_service_acks_or_disconnects() {
        let connections = RateLimitConnections::new(Clock::System);
        let first = connections.opened();
        let second = connections.opened();
        second.record_reply(Some("a domain comes twice"));
        first.record_reply(None);
        let services = connections.services(&[]);
        assert_eq!(services.connected, 2);
        assert_eq!(services.nack.as_deref(), Some("a domain comes twice"));

        second.record_reply(None);
        assert_eq!(connections.services(&[]).nack, None);
        first.record_reply(Some("a domain comes twice"));
        drop(first);
        let services = connections.services(&[]);
        assert_eq!((services.connected, services.nack), (1, None));
    }

    #[test]
    fn rule_is_lacking_before_the_reply_and_once_its_removal_is_sent() {
        let connections = RateLimitConnections::new(Clock::System);
        let service = connections.opened();
        service.record_sent(Arc::new([7].into()));
        assert!(connections.services(&[7]).may_lack_rules);
        service.record_reply(None);
        assert!(!connections.services(&[7]).may_lack_rules);
        service.record_sent(Arc::default());
        assert!(connections.services(&[7]).may_lack_rules);
    }
}
