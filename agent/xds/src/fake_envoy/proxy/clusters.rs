//! A proxy's clusters. A new one waits for its endpoints, then for its secrets, and then for its first health check.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::resource::{Kind, Received};
use super::subscription::Subscriptions;

#[derive(Clone, Debug, Default)]
pub(crate) struct Clusters {
    pub(crate) active: BTreeMap<Arc<str>, Arc<Received>>,
    pub(crate) warming: BTreeMap<Arc<str>, WarmingCluster>,
}

#[derive(Clone, Debug)]
pub(crate) struct WarmingCluster {
    pub(crate) cluster: Arc<Received>,
    /// The endpoints that have to be sent, even if the proxy has them for another cluster.
    awaited_endpoints: Option<Arc<str>>,
    health_check_end: Option<Instant>,
}

impl Clusters {
    /// The version of `name` that serves, or will when it is warm.
    pub(crate) fn latest(&self, name: &str) -> Option<&Arc<Received>> {
        self.warming
            .get(name)
            .map(|warming| &warming.cluster)
            .or(self.active.get(name))
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Received>> {
        self.active
            .values()
            .chain(self.warming.values().map(|warming| &warming.cluster))
    }

    pub(super) fn update(&mut self, cluster: &Arc<Received>) {
        if self
            .latest(&cluster.name)
            .is_some_and(|latest| latest.body == cluster.body)
        {
            return;
        }
        let endpoints = cluster.needs.iter().find(|(kind, _)| *kind == Kind::Endpoints);
        let warming = WarmingCluster {
            cluster: Arc::clone(cluster),
            awaited_endpoints: endpoints.map(|(_, name)| Arc::clone(name)),
            health_check_end: None,
        };
        self.warming.insert(Arc::clone(&cluster.name), warming);
    }

    pub(super) fn remove(&mut self, name: &str) {
        self.active.remove(name);
        self.warming.remove(name);
    }

    pub(super) fn end_waits_for_endpoints(&mut self, is_over: impl Fn(&str) -> bool) {
        for warming in self.warming.values_mut() {
            warming.awaited_endpoints.take_if(|name| is_over(name));
        }
    }

    pub(super) fn next_timer(&self) -> Option<Instant> {
        self.warming
            .values()
            .filter_map(|warming| warming.health_check_end)
            .min()
    }

    /// Activates the clusters that are warm. Returns whether one has replaced another.
    pub(super) fn advance(
        &mut self,
        subscriptions: &mut Subscriptions,
        health_check_time: Duration,
        now: Instant,
    ) -> bool {
        let mut has_replaced = false;
        self.warming.retain(|name, warming| {
            let is_warm = warming.advance(subscriptions, health_check_time, now);
            if is_warm {
                has_replaced |= self
                    .active
                    .insert(Arc::clone(name), Arc::clone(&warming.cluster))
                    .is_some();
            }
            !is_warm
        });
        has_replaced
    }
}

impl WarmingCluster {
    /// Requests what it needs next. Returns whether it is warm.
    fn advance(&mut self, subscriptions: &mut Subscriptions, health_check_time: Duration, now: Instant) -> bool {
        if let Some(endpoints) = &self.awaited_endpoints {
            subscriptions.watch(Kind::Endpoints, endpoints);
            return false;
        }
        let mut has_secrets = true;
        for (kind, name) in self.cluster.needs.iter().filter(|(kind, _)| *kind == Kind::Secret) {
            has_secrets &= subscriptions.watch(*kind, name);
        }
        if !has_secrets {
            return false;
        }
        !self.cluster.has_health_check || *self.health_check_end.get_or_insert(now + health_check_time) <= now
    }
}
