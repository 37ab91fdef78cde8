//! The rules that proxies may use, as a state machine without IO: those of each fleet's snapshot, and those that were
//! removed a short time ago. The service doesn't count a request whose rule it lacks.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use gateway_xds::rate_limit_service::{DescriptorLimit, DescriptorLimits, DescriptorPath};

use super::configuration::{RateLimitRuleId, rule_id};

/// How long the service keeps a removed rule. A proxy uses it until it has the next snapshot, which may come from
/// another replica, and on a removed listener until that has drained.
const RETENTION: Duration = Duration::from_mins(10);

/// The current and the recently removed rules.
#[derive(Debug, Default)]
pub(super) struct RateLimitRuleHistory {
    /// By IR key.
    fleets: BTreeMap<Arc<str>, DescriptorLimits>,
    removed: BTreeMap<DescriptorPath, RemovedRule>,
    /// When the first of `removed` expires, or earlier.
    next_expiry: Option<Instant>,
    /// Whether anything has changed since [`Self::take_changed_rules`].
    has_changed: bool,
}

#[derive(Debug)]
struct RemovedRule {
    limit: DescriptorLimit,
    expiry: Instant,
}

impl RateLimitRuleHistory {
    /// Replaces the rules of the fleet `key`. Returns those that it didn't have.
    pub(super) fn set_fleet(&mut self, key: &Arc<str>, rules: DescriptorLimits, now: Instant) -> Vec<RateLimitRuleId> {
        let before = self.fleets.remove(key).unwrap_or_default();
        self.has_changed |= before != rules;

        let mut added = Vec::new();
        for path in rules.keys() {
            if !before.contains_key(path) {
                added.push(rule_id(path));
            }
        }
        for (path, limit) in before {
            if !rules.contains_key(&path) {
                let expiry = now + RETENTION;
                self.next_expiry.get_or_insert(expiry);
                self.removed.insert(path, RemovedRule { limit, expiry });
            }
        }

        if !rules.is_empty() {
            self.fleets.insert(Arc::clone(key), rules);
        }
        added
    }

    /// All rules that the service needs at `now`; `None` if they are the same as at the last call.
    pub(super) fn take_changed_rules(&mut self, now: Instant) -> Option<DescriptorLimits> {
        if self.next_expiry.is_some_and(|expiry| expiry <= now) {
            self.removed.retain(|_, rule| rule.expiry > now);
            self.next_expiry = self.removed.values().map(|rule| rule.expiry).min();
            self.has_changed = true;
        }
        if !std::mem::take(&mut self.has_changed) {
            return None;
        }

        // The limit of a rule that is in use takes precedence.
        let current = self.fleets.values().flatten();
        let removed = self.removed.iter().map(|(path, rule)| (path, &rule.limit));
        let mut rules = DescriptorLimits::new();
        for (path, limit) in current.chain(removed) {
            rules.entry(path.clone()).or_insert_with(|| limit.clone());
        }
        Some(rules)
    }
}

#[cfg(test)]
mod tests {
    use gateway_xds::rate_limit_service::RateLimitPolicy;

    use super::*;

    fn path(name: &str) -> DescriptorPath {
        DescriptorPath {
            domain: "web".to_owned(),
            entries: vec![(name.to_owned(), None)],
        }
    }

    fn rules(limits: &[(&str, u32)]) -> DescriptorLimits {
        let limit = |requests_per_unit| DescriptorLimit {
            policy: RateLimitPolicy {
                unit: 1,
                requests_per_unit,
            },
            shadow_mode: false,
        };
        limits
            .iter()
            .map(|(name, requests)| (path(name), limit(*requests)))
            .collect()
    }

    #[test]
    fn changed_limit_reaches_the_service_and_is_no_new_rule() {
        let mut history = RateLimitRuleHistory::default();
        let now = Instant::now();
        let fleet = Arc::from("edge");
        assert_eq!(
            history.set_fleet(&fleet, rules(&[("a", 1)]), now),
            [rule_id(&path("a"))]
        );
        assert!(history.set_fleet(&fleet, rules(&[("a", 2)]), now).is_empty());
        assert_eq!(history.take_changed_rules(now), Some(rules(&[("a", 2)])));
        history.set_fleet(&fleet, rules(&[("a", 2)]), now);
        assert_eq!(history.take_changed_rules(now), None);
    }

    #[test]
    fn renamed_rule_has_both_names_until_the_old_one_expires() {
        let mut history = RateLimitRuleHistory::default();
        let now = Instant::now();
        let fleet = Arc::from("edge");
        history.set_fleet(&fleet, rules(&[("a", 1)]), now);
        assert_eq!(
            history.set_fleet(&fleet, rules(&[("b", 1)]), now),
            [rule_id(&path("b"))]
        );
        assert_eq!(history.take_changed_rules(now), Some(rules(&[("a", 1), ("b", 1)])));
        assert_eq!(history.take_changed_rules(now + RETENTION / 2), None);
        assert_eq!(history.take_changed_rules(now + RETENTION), Some(rules(&[("b", 1)])));
        assert_eq!(history.take_changed_rules(now + RETENTION * 2), None);
    }

    #[test]
    fn rule_that_comes_back_has_its_new_limit_and_does_not_expire() {
        let mut history = RateLimitRuleHistory::default();
        let now = Instant::now();
        let fleet = Arc::from("edge");
        for limits in [&[("a", 1)][..], &[], &[("a", 2)]] {
            history.set_fleet(&fleet, rules(limits), now);
        }
        assert_eq!(history.take_changed_rules(now), Some(rules(&[("a", 2)])));
        assert_eq!(history.take_changed_rules(now + RETENTION), Some(rules(&[("a", 2)])));
    }
}
