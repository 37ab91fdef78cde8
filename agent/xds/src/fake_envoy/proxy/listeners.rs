//! A proxy's listeners. A new one waits for its routes, slots and secrets. The one that it replaces then drains.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use super::resource::Received;
use super::subscription::Subscriptions;

#[derive(Clone, Debug, Default)]
pub(crate) struct Listeners {
    pub(crate) active: BTreeMap<Arc<str>, Arc<Received>>,
    pub(crate) warming: BTreeMap<Arc<str>, Arc<Received>>,
    /// Each with the time at which its last connection closes.
    draining: Vec<(Arc<Received>, Instant)>,
    /// Whether a listener waits for its scoped routes. It doesn't if an earlier one has begun their subscription.
    awaits_scoped_routes: bool,
}

impl Listeners {
    /// Those that can have connections. The preload listener binds no port.
    pub(crate) fn serving(&self) -> impl Iterator<Item = &Arc<Received>> {
        self.warm().filter(|listener| !listener.has_scoped_routes)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Received>> {
        self.warm().chain(self.warming.values())
    }

    fn warm(&self) -> impl Iterator<Item = &Arc<Received>> {
        let draining = self.draining.iter().map(|(listener, _)| listener);
        self.active.values().chain(draining)
    }

    /// Whether this version of `listener` is active or warming, so that nothing is built for it.
    pub(super) fn has(&self, listener: &Received) -> bool {
        let mut namesakes = [&self.active, &self.warming]
            .into_iter()
            .filter_map(|all| all.get(&listener.name));
        namesakes.any(|other| other.body == listener.body)
    }

    pub(super) fn update(&mut self, listener: &Arc<Received>) {
        let is_same = |other: &Arc<Received>| other.body == listener.body;
        if self.active.get(&listener.name).is_some_and(is_same) {
            self.warming.remove(&listener.name);
        } else if !self.warming.get(&listener.name).is_some_and(is_same) {
            if listener.has_scoped_routes {
                let is_subscribed = self.all().any(|other| other.has_scoped_routes);
                self.awaits_scoped_routes = !is_subscribed;
            }
            self.warming.insert(Arc::clone(&listener.name), Arc::clone(listener));
        }
    }

    pub(super) fn remove(&mut self, name: &str, drain_end: Instant) {
        self.warming.remove(name);
        self.draining
            .extend(self.active.remove(name).map(|old| (old, drain_end)));
    }

    pub(super) fn next_timer(&self) -> Option<Instant> {
        self.draining.iter().map(|(_, end)| *end).min()
    }

    /// Requests what the warming listeners need. Returns the names of those that wait for nothing.
    pub(super) fn warm_up(&self, subscriptions: &mut Subscriptions) -> Vec<Arc<str>> {
        let mut warm = Vec::new();
        for listener in self.warming.values() {
            let mut is_warm = !(listener.has_scoped_routes && self.awaits_scoped_routes);
            for (kind, name) in &listener.needs {
                is_warm &= subscriptions.watch(*kind, name);
            }
            if is_warm {
                warm.push(Arc::clone(&listener.name));
            }
        }
        warm
    }

    pub(super) fn activate(&mut self, names: &[Arc<str>], drain_end: Instant) {
        for name in names {
            if let Some(listener) = self.warming.remove(name)
                && let Some(old) = self.active.insert(Arc::clone(name), listener)
            {
                self.draining.push((old, drain_end));
            }
        }
    }

    /// Destroys the listeners that have drained. Returns whether there were any.
    pub(super) fn end_drains(&mut self, now: Instant) -> bool {
        let before = self.draining.len();
        self.draining.retain(|(_, end)| now < *end);
        self.draining.len() < before
    }
}
