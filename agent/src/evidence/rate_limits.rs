//! The state of the rate limit service, which may be connected to any one of the agents.

use gateway_shared::reports::facts::evidence::{MaybeKnown, RateLimitFacts};

use super::peers::Peers;
use crate::rate_limit::connections::RateLimitConnections;

/// Reports whether a rate limit service is connected to enforce global rate limits.
#[derive(Clone, Debug)]
pub struct RateLimitStatus {
    /// The services connected to this agent.
    pub connections: RateLimitConnections,
    /// Whether requests are rejected while the service is unavailable.
    pub fail_closed: bool,
    /// The other agents of our control plane, where there may be any.
    pub peers: Option<Peers>,
}

impl RateLimitStatus {
    /// The current state.
    pub async fn facts(&self) -> RateLimitFacts {
        let Self {
            connections,
            fail_closed,
            peers,
        } = self;
        let mut connected = connections.count();
        let mut is_complete = true;
        if connected == 0
            && let Some(peers) = peers
        {
            let responses = peers.responses().await;
            connected = responses.rate_limit_services;
            is_complete = responses.is_complete;
        }
        let connected = match connections.reconnect_grace() {
            Some(remaining) if connected == 0 => MaybeKnown::unknown(format!(
                "the rate limit service may be reconnecting to the agent: try again in {} s",
                remaining.as_secs().max(1)
            )),
            None if connected == 0 && !is_complete => MaybeKnown::unknown(
                "the rate limit service may be connected to another agent replica, which is not responding: try \
                     again",
            ),
            _ => MaybeKnown::Is(connected),
        };
        RateLimitFacts {
            connected,
            refused: connections.last_nack(),
            fail_closed: *fail_closed,
        }
    }
}
