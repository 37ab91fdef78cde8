//! Ends the wait of snapshots with new rules, once every rate limit service has replied to these rules. A service may
//! be connected to any replica.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use gateway_agent_support::program::clock::Clock;
use tokio::sync::mpsc;
use tokio_util::sync::DropGuard;
use tracing::warn;

use super::configuration::RateLimitRuleId;
use super::connections::{RateLimitConnections, RateLimitServices};

/// The longest time that a snapshot waits for the service.
pub(super) const MAX_WAIT: Duration = Duration::from_secs(5);

/// The pause before the other replicas are queried again.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

/// The rules that one translation has added.
#[derive(Debug)]
pub struct AwaitedRules {
    pub(super) rules: Vec<RateLimitRuleId>,
    pub(super) deadline: Instant,
    /// Dropping it ends the wait of the snapshots.
    pub(super) _wait: DropGuard,
}

/// Ends the waits from `arriving` in their order. `ask_peers` returns the services of the other replicas.
pub async fn run<Asked: Future<Output = RateLimitServices>>(
    mut arriving: mpsc::UnboundedReceiver<AwaitedRules>,
    connections: RateLimitConnections,
    ask_peers: impl Fn(Vec<RateLimitRuleId>) -> Asked,
    clock: Clock,
) {
    let mut queue: VecDeque<AwaitedRules> = VecDeque::new();
    loop {
        // In a burst, one round covers all translations since the last one.
        while let Ok(awaited) = arriving.try_recv() {
            queue.push_back(awaited);
        }
        let Some(deadline) = queue.front().map(|oldest| oldest.deadline) else {
            match arriving.recv().await {
                Some(awaited) => queue.push_back(awaited),
                // The translation has ended, and its own task reports that.
                None => std::future::pending().await,
            }
            continue;
        };

        let rules: Vec<RateLimitRuleId> = queue.iter().flat_map(|awaited| &awaited.rules).copied().collect();
        let replied = all_have_replied(&rules, &connections, &ask_peers, &clock);
        if clock.timeout_at(deadline, replied).await.is_some() {
            queue.clear();
        } else {
            warn!(
                "the rate limit service did not acknowledge new rules within {} s; sending their routes to the proxies",
                MAX_WAIT.as_secs()
            );
            queue.pop_front();
        }
    }
}

/// Completes when every connected service has replied to `rules`, or when none is connected and none is expected.
async fn all_have_replied<Asked: Future<Output = RateLimitServices>>(
    rules: &[RateLimitRuleId],
    connections: &RateLimitConnections,
    ask_peers: &impl Fn(Vec<RateLimitRuleId>) -> Asked,
    clock: &Clock,
) {
    loop {
        let mut services = ask_peers(rules.to_vec()).await;
        connections.replied_to(rules).await;
        services.merge(connections.services(rules));

        let is_expected = services.connected == 0 && !services.reconnect_grace.is_zero();
        if !services.may_lack_rules && !is_expected {
            return;
        }
        clock.sleep(RETRY_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex};

    use futures::FutureExt as _;
    use futures::future::BoxFuture;
    use gateway_agent_support::program::clock::ManualClock;
    use tokio_util::sync::CancellationToken;

    use super::*;
    use crate::rate_limit::connections::RateLimitConnection;

    /// An agent that has run for an hour.
    struct Agent {
        time: ManualClock,
        connections: RateLimitConnections,
        /// What the other replicas respond.
        peers: Arc<Mutex<RateLimitServices>>,
        sender: mpsc::UnboundedSender<AwaitedRules>,
        task: BoxFuture<'static, ()>,
    }

    impl Agent {
        fn new() -> Self {
            let time = ManualClock::default();
            let connections = RateLimitConnections::new(time.clock());
            time.advance(Duration::from_hours(1));
            let peers: Arc<Mutex<RateLimitServices>> = Arc::default();
            let responses = Arc::clone(&peers);
            let ask_peers = move |_: Vec<RateLimitRuleId>| std::future::ready(responses.lock().unwrap().clone());
            let (sender, arriving) = mpsc::unbounded_channel();
            let task = Box::pin(run(arriving, connections.clone(), ask_peers, time.clock()));
            Self {
                time,
                connections,
                peers,
                sender,
                task,
            }
        }

        fn add_rule(&self, rule: RateLimitRuleId) -> CancellationToken {
            let ended = CancellationToken::new();
            let awaited = AwaitedRules {
                rules: vec![rule],
                deadline: self.time.now() + MAX_WAIT,
                _wait: ended.clone().drop_guard(),
            };
            self.sender.send(awaited).unwrap();
            ended
        }

        /// Whether the wait has ended after `duration`.
        fn ends_within(&mut self, duration: Duration, wait: &CancellationToken) -> bool {
            assert!((&mut self.task).now_or_never().is_none());
            self.time.advance(duration);
            assert!((&mut self.task).now_or_never().is_none());
            wait.is_cancelled()
        }
    }

    fn reply(service: &RateLimitConnection, rules: &[RateLimitRuleId], nack: Option<&str>) {
        service.record_sent(Arc::new(rules.iter().copied().collect()));
        service.record_reply(nack);
    }

    #[test]
    fn wait_ends_when_every_service_has_replied_to_the_rule_even_with_a_nack() {
        let mut agent = Agent::new();
        let first = agent.connections.opened();
        let second = agent.connections.opened();
        let wait = agent.add_rule(7);
        reply(&first, &[7], None);
        reply(&second, &[6], None);
        assert!(!agent.ends_within(Duration::from_secs(1), &wait));
        reply(&second, &[6, 7], Some("invalid"));
        assert!(agent.ends_within(Duration::ZERO, &wait));
    }

    #[test]
    fn each_wait_for_a_silent_service_ends_at_its_own_deadline() {
        let mut agent = Agent::new();
        let _silent = agent.connections.opened();
        let first = agent.add_rule(1);
        assert!(!agent.ends_within(MAX_WAIT / 2, &first));
        let second = agent.add_rule(2);
        assert!(agent.ends_within(MAX_WAIT / 2, &first));
        assert!(!second.is_cancelled());
        assert!(agent.ends_within(MAX_WAIT / 2, &second));
    }

    #[test]
    fn service_at_another_replica_is_awaited() {
        let mut agent = Agent::new();
        *agent.peers.lock().unwrap() = RateLimitServices {
            connected: 1,
            may_lack_rules: true,
            ..RateLimitServices::default()
        };
        let wait = agent.add_rule(1);
        assert!(!agent.ends_within(Duration::from_secs(1), &wait));
        agent.peers.lock().unwrap().may_lack_rules = false;
        assert!(agent.ends_within(RETRY_PAUSE, &wait));
    }

    #[test]
    fn absent_service_is_awaited_only_while_it_may_be_reconnecting() {
        let mut agent = Agent::new();
        let wait = agent.add_rule(1);
        assert!(agent.ends_within(Duration::ZERO, &wait));

        drop(agent.connections.opened());
        let wait = agent.add_rule(2);
        assert!(!agent.ends_within(Duration::from_secs(1), &wait));
        let service = agent.connections.opened();
        reply(&service, &[1, 2], None);
        assert!(agent.ends_within(RETRY_PAUSE, &wait));
    }
}
