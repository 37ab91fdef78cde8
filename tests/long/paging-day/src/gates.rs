//! Changes one of the busier Routes every ten minutes, and observes it as `wait --observe 100s` does.

use anyhow::Context as _;
use gateway_findings::query::ExplainKind;
use gateway_inspect::timeline::{
    ObservationQuery, ObservationState, ObservedResult, TimelineScope, judge_discounted, observe_and_discount,
};

use crate::agent::{SimulatedAgent, milliseconds, route_id};
use crate::backends::{Backends, FaultKind};
use crate::proxy_log::ProxyLog;
use crate::score::Score;

const PERIOD_SECONDS: u64 = 600;
const OBSERVED_SECONDS: u64 = 100;
const QUERY_SECONDS: u64 = 20;
/// The Routes that are changed in turn. They have enough requests for a comparison at night too.
const ROUTES: usize = 7;
/// Every fourth change has the next of these.
const HARMS: [FaultKind; 3] = [FaultKind::FailsAFifth, FaultKind::Slow, FaultKind::LosesHalfItsPaths];

#[derive(Default)]
pub(crate) struct Gates {
    state: ObservationState,
}

impl Gates {
    /// Makes the change or the query that is due at the second `now`.
    pub(crate) fn advance(
        &mut self,
        now: u64,
        agent: &mut SimulatedAgent,
        proxy_log: &ProxyLog,
        backends: &mut Backends,
        score: &mut Score,
    ) -> anyhow::Result<()> {
        let number = (now / PERIOD_SECONDS) as usize;
        let elapsed = now % PERIOD_SECONDS;
        if number == 0 || elapsed > OBSERVED_SECONDS || !elapsed.is_multiple_of(QUERY_SECONDS) {
            return Ok(());
        }
        let route = (number - 1) % ROUTES;
        let harm = if number % 4 == 2 {
            HARMS.get(number / 4 % HARMS.len())
        } else {
            None
        };
        if elapsed == 0 {
            self.state = ObservationState::default();
            agent.note_rollout(route, now);
            if let Some(kind) = harm {
                backends.inject(*kind, route..route + 1, now..now + OBSERVED_SECONDS);
            }
        }

        let id = route_id(route);
        let query = ObservationQuery {
            began: milliseconds(now - elapsed),
            waited: 0,
        };
        let observed = agent.query(now, Some(route), |context, history| {
            let scope = TimelineScope::of(context, ExplainKind::Route(id.kind), &id.key);
            observe_and_discount(context, &scope, history, &[], query, &mut self.state)
        });
        let observed = observed.context("the clock is out of range")?;
        if elapsed == OBSERVED_SECONDS {
            let observation = judge_discounted(observed, || Ok(proxy_log.requests_to(route)));
            let (ratio, expected) = match harm {
                Some(_) => (&mut score.harmful_stopped, ObservedResult::Worse),
                None => (&mut score.harmless_passed, ObservedResult::NoWorse),
            };
            ratio.add(observation.result == expected);
            if observation.result != expected {
                println!(
                    "{now} s: wrong gate on {} with {harm:?}: {:?}",
                    id.key, observation.reasons
                );
            }
        }
        Ok(())
    }
}
