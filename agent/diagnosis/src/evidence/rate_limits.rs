//! The state of the rate limit service, which may be connected to any one of the agents.

use std::time::Duration;

use gateway_agent_controller::rate_limit::configuration::RateLimitRuleId;
use gateway_agent_controller::rate_limit::connections::RateLimitConnections;
use gateway_evidence::live::{MaybeKnown, RateLimitFacts};
use gateway_proto::v1::ConnectedResponse;

use super::peers::Peers;

/// How long the query of another replica waits for the services here. It is shorter than that query's timeout.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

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
    /// The current state, at all replicas.
    pub async fn facts(&self) -> RateLimitFacts {
        let mut services = self.connections.services(&[]);
        let mut is_complete = true;
        if let Some(peers) = &self.peers {
            let responses = peers.responses().await;
            services.merge(responses.rate_limit_services);
            is_complete = responses.is_complete;
        }
        let connected = if services.connected > 0 {
            MaybeKnown::Is(services.connected)
        } else if !services.reconnect_grace.is_zero() {
            MaybeKnown::unknown(format!(
                "the rate limit service may be reconnecting to the agent: try again in {} s",
                services.reconnect_grace.as_secs().max(1)
            ))
        } else if is_complete {
            MaybeKnown::Is(0)
        } else {
            MaybeKnown::unknown(
                "the rate limit service may be connected to another agent replica, which is not responding: try again",
            )
        };
        RateLimitFacts {
            connected,
            refused: services.nack,
            fail_closed: self.fail_closed,
        }
    }

    /// The response to another replica about the services at this one, after a short wait for their replies to `rules`.
    pub async fn response_for_peer(&self, rules: &[RateLimitRuleId]) -> ConnectedResponse {
        // After a timeout, the response says that a reply is missing.
        drop(tokio::time::timeout(REPLY_TIMEOUT, self.connections.replied_to(rules)).await);
        let services = self.connections.services(rules);
        ConnectedResponse {
            rate_limit_services: u32::try_from(services.connected).unwrap_or(u32::MAX),
            lacks_rate_limit_rules: services.may_lack_rules,
            rate_limit_nack: services.nack,
            rate_limit_reconnect_millis: u64::try_from(services.reconnect_grace.as_millis()).unwrap_or(u64::MAX),
            ..ConnectedResponse::default()
        }
    }
}
