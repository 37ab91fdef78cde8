//! The gauges and the state behind them. Callers pass in the traffic and the time.

use std::time::Instant;

use gateway_agent_support::metrics::Metrics;
use gateway_pipeline::PipelineOutput;
use tokio::sync::watch;

use super::gauges::{self, GaugeValues};
use super::problems::JudgedRound;
use super::state::PagingState;

/// What the leader reports about the traffic of all Routes.
pub struct TrafficAlarms {
    pub(super) state: PagingState,
    gauges: watch::Sender<GaugeValues>,
}

impl TrafficAlarms {
    /// Registers the gauges.
    pub fn new(metrics: &Metrics) -> Self {
        Self {
            state: PagingState::default(),
            gauges: gauges::register(metrics),
        }
    }

    /// Takes in a `round` on the Routes of `outcome`.
    pub fn update(&mut self, round: &JudgedRound, outcome: &PipelineOutput, now: Instant) {
        self.state
            .update(round, |route| outcome.translation.routes.contains_key(route), now);
        self.gauges.send_replace(GaugeValues::of(&self.state));
    }

    /// Forgets all problems, since another replica reports them.
    pub(super) fn clear(&mut self) {
        self.state = PagingState::default();
        self.gauges.send_replace(GaugeValues::default());
    }
}
