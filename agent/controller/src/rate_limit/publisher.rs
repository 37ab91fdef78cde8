//! Publishes the rules of each translation to the rate limit service, before its snapshots are published to proxies.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use gateway_translate::translate::Translation;
use gateway_xds::rate_limit_service::{DescriptorLimits, descriptor_limits};
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::configuration::{RateLimitConfiguration, limits_may_differ};
use super::confirmation::{AwaitedRules, MAX_WAIT};
use super::history::RateLimitRuleHistory;

/// Derives the service's configuration from the translations.
#[derive(Debug)]
pub struct RateLimitPublisher {
    history: RateLimitRuleHistory,
    /// By IR key.
    fleets: BTreeMap<Arc<str>, FleetState>,
    configuration: watch::Sender<Option<Arc<RateLimitConfiguration>>>,
    awaited: mpsc::UnboundedSender<AwaitedRules>,
}

#[derive(Debug, Default)]
struct FleetState {
    /// Whether the latest translation may have other rules for it than the history.
    is_behind: bool,
    /// The wait for its newest rules.
    wait: Option<CancellationToken>,
}

impl RateLimitPublisher {
    /// A publisher that has published no rules yet.
    pub fn new(
        configuration: watch::Sender<Option<Arc<RateLimitConfiguration>>>,
        awaited: mpsc::UnboundedSender<AwaitedRules>,
    ) -> Self {
        Self {
            history: RateLimitRuleHistory::default(),
            fleets: BTreeMap::new(),
            configuration,
            awaited,
        }
    }

    /// Publishes the rules of `translation`, which follows `before`. A fleet that `keeps_snapshot` keeps its rules too.
    /// `is_complete` means that all objects have been read.
    pub fn publish(
        &mut self,
        before: Option<&Translation>,
        translation: &Translation,
        keeps_snapshot: impl Fn(&str) -> bool,
        is_complete: bool,
        now: Instant,
    ) {
        let may_differ = before.is_none_or(|before| limits_may_differ(before, translation));
        let mut wait: Option<CancellationToken> = None;
        let mut added = Vec::new();
        for (key, ir) in &translation.xds {
            if let Some(fleet) = self.fleets.get_mut(key) {
                fleet.is_behind |= may_differ;
                if !fleet.is_behind || keeps_snapshot(key) {
                    continue;
                }
            }
            let new_rules = self.history.set_fleet(key, descriptor_limits(&ir.http), now);
            let fleet = self.fleets.entry(Arc::clone(key)).or_default();
            fleet.is_behind = false;
            if !new_rules.is_empty() {
                fleet.wait = Some(wait.get_or_insert_default().clone());
                added.extend(new_rules);
            }
        }

        let is_removed =
            |key: &Arc<str>, _: &mut FleetState| !translation.xds.contains_key(key) && !keeps_snapshot(key);
        for (key, _) in self.fleets.extract_if(.., is_removed) {
            self.history.set_fleet(&key, DescriptorLimits::new(), now);
        }

        self.send_configuration(is_complete, now);
        if let Some(wait) = wait {
            let awaited = AwaitedRules {
                rules: added,
                deadline: now + MAX_WAIT,
                _wait: wait.drop_guard(),
            };
            // It fails only while the agent stops, and that ends the wait.
            drop(self.awaited.send(awaited));
        }
    }

    /// What a snapshot of the fleet `key` has to wait for. It is cancelled when the wait ends.
    pub fn wait_of(&self, key: &str) -> Option<CancellationToken> {
        let wait = self.fleets.get(key)?.wait.as_ref()?;
        (!wait.is_cancelled()).then(|| wait.clone())
    }

    fn send_configuration(&mut self, is_complete: bool, now: Instant) {
        let rules = match self.history.take_changed_rules(now) {
            Some(rules) => rules,
            // Until all objects have been read, the service keeps the rules that an earlier agent gave it.
            None if is_complete && self.configuration.borrow().is_none() => DescriptorLimits::new(),
            None => return,
        };
        let configuration = RateLimitConfiguration::new(&rules);
        self.configuration.send_replace(Some(Arc::new(configuration)));
    }
}
