//! The state of the rate limit service, which may be connected to any one of the agents.

use gateway_shared::reports::facts::evidence::{Known, RateLimitFacts};

use super::peers::{Peers, Told};
use crate::rate_limit::connections::Connections;

/// Reports whether a rate limit service is connected to enforce global rate limits.
#[derive(Clone, Debug)]
pub struct RateLimits {
    /// The services connected to this agent.
    pub connections: Connections,
    /// Whether requests are rejected while the service is unavailable.
    pub fail_closed: bool,
    /// The other agents of our control plane, where there may be any.
    pub peers: Option<Peers>,
}

impl RateLimits {
    /// The current state.
    pub async fn facts(&self) -> RateLimitFacts {
        let Self { connections, fail_closed, peers } = self;
        let (mut connected, mut is_complete) = (connections.count(), true);
        if connected == 0
            && let Some(peers) = peers
        {
            Told { rate_limit_services: connected, is_complete, .. } = peers.told().await;
        }
        let connected = match connections.awaited() {
            Some(more) if connected == 0 => Known::unknown(format!(
                "the rate limit service may be reconnecting to the agent: try again in {} s",
                more.as_secs().max(1)
            )),
            None if connected == 0 && !is_complete => Known::unknown(
                "the rate limit service may be connected to another agent replica, which is not responding: try \
                     again",
            ),
            _ => Known::Is(connected),
        };
        RateLimitFacts { connected, refused: connections.refused(), fail_closed: *fail_closed }
    }
}
