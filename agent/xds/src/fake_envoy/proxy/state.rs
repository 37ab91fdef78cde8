//! A whole proxy: it starts, applies or rejects responses, and reconnects. Each event returns the requests that follow.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DeltaDiscoveryResponse};

use super::clusters::Clusters;
use super::listeners::Listeners;
use super::resource::{Kind, Library, Received};
use super::subscription::Subscriptions;

/// How long things take in a proxy.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Timing {
    pub(crate) drain: Duration,
    pub(crate) first_health_check: Duration,
}

/// How far a proxy's start is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    AwaitingClusters,
    WarmingClusters,
    AwaitingListeners,
    /// No port opens until all listeners are warm.
    WarmingListeners,
    Serving,
}

#[derive(Clone, Debug)]
pub(crate) struct Proxy {
    pub(crate) clusters: Clusters,
    pub(crate) listeners: Listeners,
    subscriptions: Subscriptions,
    timing: Timing,
    phase: Phase,
    /// Whether a cluster or listener may have gone since the subscriptions were last compared with their users.
    has_lost_user: bool,
    /// The resources whose last applied change was an update in a response with a truncated error, on this stream.
    in_doubt: BTreeSet<(Kind, Arc<str>)>,
}

impl Proxy {
    pub(crate) fn new(timing: Timing) -> Self {
        let mut subscriptions = Subscriptions::default();
        subscriptions.begin(Kind::Cluster);
        Self {
            clusters: Clusters::default(),
            listeners: Listeners::default(),
            subscriptions,
            timing,
            phase: Phase::AwaitingClusters,
            has_lost_user: false,
            in_doubt: BTreeSet::new(),
        }
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.phase == Phase::Serving
    }

    /// Whether it sends no request for clusters, not even a reply, because one is warming.
    pub(crate) fn has_paused_clusters(&self) -> bool {
        self.phase >= Phase::AwaitingListeners && !self.clusters.warming.is_empty()
    }

    /// The names that it subscribes to. For clusters and listeners: those that it has accepted.
    pub(crate) fn names(&self, kind: Kind) -> impl Iterator<Item = &Arc<str>> {
        let subscription = self.subscriptions.get(kind).into_iter();
        subscription.flat_map(|subscription| subscription.watches.keys())
    }

    pub(crate) fn accepted(&self, kind: Kind, name: &str) -> Option<&Arc<Received>> {
        self.subscriptions.get(kind)?.watches.get(name)?.accepted.as_ref()
    }

    /// The filter that the slot `name` has rejected and stored.
    pub(crate) fn stored_rejected(&self, name: &str) -> Option<&Arc<Received>> {
        let watch = self.subscriptions.get(Kind::Slot)?.watches.get(name)?;
        watch.stored_rejected.as_ref()
    }

    /// Whether a truncated error hides that it has applied its version of `name`.
    pub(crate) fn is_in_doubt(&self, kind: Kind, name: &str) -> bool {
        self.in_doubt.contains(&(kind, name.into()))
    }

    /// When to call [`Self::on_timer`].
    pub(crate) fn next_timer(&self) -> Option<Instant> {
        self.clusters
            .next_timer()
            .into_iter()
            .chain(self.listeners.next_timer())
            .min()
    }

    pub(crate) fn on_timer(&mut self, now: Instant) -> Vec<DeltaDiscoveryRequest> {
        self.advance(now);
        self.requests(None)
    }

    pub(crate) fn on_new_stream(&mut self) -> Vec<DeltaDiscoveryRequest> {
        self.in_doubt.clear();
        for subscription in &mut self.subscriptions.0 {
            subscription.on_new_stream();
        }
        self.requests(None)
    }

    pub(crate) fn on_response(
        &mut self,
        response: &DeltaDiscoveryResponse,
        library: &mut Library,
        now: Instant,
    ) -> Vec<DeltaDiscoveryRequest> {
        let kind = Kind::from_type_url(&response.type_url);
        let Some(subscription) = kind.and_then(|kind| self.subscriptions.get(kind)) else {
            return Vec::new();
        };
        let kind = subscription.kind();
        let mut resources = Vec::new();
        for sent in &response.resources {
            if kind.is_wildcard() || subscription.watches.contains_key(sent.name.as_str()) {
                resources.push(library.read(kind, sent));
            }
        }

        let mut error = self.apply(kind, &resources, &response.removed_resources, now).err();
        match error.as_ref().map(|error| error.split_once(": ")) {
            // Envoy truncates a long error. These are short, so the nonce selects some of them.
            Some(Some((first_entry, _))) if response.nonce.ends_with(['0', '3', '7']) => {
                error = Some(format!("{first_entry}: it...(truncated)"));
                self.record_doubts(kind, &resources, &response.removed_resources, true);
            }
            // An error without entries rejects the whole response.
            Some(None) => {}
            Some(Some(_)) | None => self.record_doubts(kind, &resources, &response.removed_resources, false),
        }
        if error.is_some() {
            self.end_all_waits(kind);
        } else {
            self.accept(kind, resources, &response.removed_resources);
        }
        if let Some(subscription) = self.subscriptions.get_mut(kind) {
            subscription.replies.push_back((response.nonce.clone(), error));
        }
        match (self.phase, kind) {
            (Phase::AwaitingClusters, Kind::Cluster) => self.phase = Phase::WarmingClusters,
            (Phase::AwaitingListeners, Kind::Listener) => self.phase = Phase::WarmingListeners,
            _ => {}
        }
        self.advance(now);
        self.requests(Some(kind))
    }

    /// Applies what it can of a response. The error is the text of the NACK.
    fn apply(
        &mut self,
        kind: Kind,
        resources: &[Arc<Received>],
        removed: &[String],
        now: Instant,
    ) -> Result<(), String> {
        if resources.iter().any(|resource| resource.is_undecodable) {
            return Err("Proto constraint validation failed".to_owned());
        }
        let (valid, invalid): (Vec<_>, Vec<_>) = resources.iter().partition(|resource| self.accepts(kind, resource));
        let mut errors = Vec::new();
        for resource in invalid {
            errors.push(format!("{}: it can't be loaded", resource.name));
        }

        self.has_lost_user |= kind.is_wildcard();
        let error = match kind {
            Kind::Cluster => {
                for cluster in valid {
                    self.clusters.update(cluster);
                }
                for name in removed {
                    self.clusters.remove(name);
                }
                format!("Error adding/updating cluster(s) {}", errors.join(", "))
            }
            Kind::Listener => {
                for name in removed {
                    self.listeners.remove(name, now + self.timing.drain);
                }
                for listener in valid {
                    self.listeners.update(listener);
                }
                format!("Error adding/updating listener(s) {}\n", errors.join("\n"))
            }
            Kind::Slot => {
                self.store_filters(resources);
                "it can't be loaded".to_owned()
            }
            Kind::Endpoints | Kind::Route | Kind::Secret => "it can't be loaded".to_owned(),
        };
        if errors.is_empty() { Ok(()) } else { Err(error) }
    }

    /// Records whether the reply to a response shows which of its changes were applied.
    fn record_doubts(&mut self, kind: Kind, resources: &[Arc<Received>], removed: &[String], is_truncated: bool) {
        for resource in resources {
            if !self.accepts(kind, resource) {
                continue;
            }
            let key = (kind, Arc::clone(&resource.name));
            if is_truncated {
                self.in_doubt.insert(key);
            } else {
                self.in_doubt.remove(&key);
            }
        }
        for name in removed {
            self.in_doubt.remove(&(kind, name.as_str().into()));
        }
    }

    fn accepts(&self, kind: Kind, resource: &Received) -> bool {
        // Envoy doesn't look at a config that it has stored.
        let stored = self.stored_rejected(&resource.name);
        if kind == Kind::Slot && stored.is_some_and(|stored| stored.body == resource.body) {
            return true;
        }
        // A listener loads what its slots have stored.
        if kind == Kind::Listener && !self.listeners.has(resource) {
            let mut slots = resource.needs.iter().filter(|(kind, _)| *kind == Kind::Slot);
            if slots.any(|(_, name)| self.stored_rejected(name).is_some()) {
                return false;
            }
        }
        !resource.is_unloadable
    }

    /// Envoy stores a filter first, and then loads it.
    fn store_filters(&mut self, filters: &[Arc<Received>]) {
        for filter in filters {
            if let Some(slots) = self.subscriptions.get_mut(Kind::Slot)
                && let Some(watch) = slots.watches.get_mut(&filter.name)
            {
                watch.stored_rejected = filter.is_unloadable.then(|| Arc::clone(filter));
            }
        }
    }

    fn accept(&mut self, kind: Kind, resources: Vec<Arc<Received>>, removed: &[String]) {
        if kind == Kind::Endpoints {
            let mut names: BTreeSet<&str> = resources.iter().map(|resource| &*resource.name).collect();
            names.extend(removed.iter().map(String::as_str));
            self.clusters.end_waits_for_endpoints(|name| names.contains(name));
        }
        let Some(subscription) = self.subscriptions.get_mut(kind) else {
            return;
        };
        for resource in resources {
            let watch = subscription.watches.entry(Arc::clone(&resource.name)).or_default();
            watch.accepted = Some(resource);
            watch.is_ready = true;
        }
        // Envoy keeps a removed resource of any other type. It only stops waiting for a secret.
        for name in removed {
            if kind.is_wildcard() {
                subscription.watches.remove(name.as_str());
            } else if kind == Kind::Secret
                && let Some(watch) = subscription.watches.get_mut(name.as_str())
            {
                watch.is_ready = true;
            }
        }
    }

    /// After a rejection, everything that waits for a resource of this `kind` goes on without it.
    fn end_all_waits(&mut self, kind: Kind) {
        if kind == Kind::Endpoints {
            self.clusters.end_waits_for_endpoints(|_| true);
        }
        if let Some(subscription) = self.subscriptions.get_mut(kind) {
            for watch in subscription.watches.values_mut() {
                watch.is_ready = true;
            }
        }
    }

    fn advance(&mut self, now: Instant) {
        self.has_lost_user |= self
            .clusters
            .advance(&mut self.subscriptions, self.timing.first_health_check, now);
        if self.phase == Phase::WarmingClusters && self.clusters.warming.is_empty() {
            self.phase = Phase::AwaitingListeners;
            self.subscriptions.begin(Kind::Listener);
        }

        let warm = self.listeners.warm_up(&mut self.subscriptions);
        if self.phase == Phase::WarmingListeners && warm.len() == self.listeners.warming.len() {
            self.phase = Phase::Serving;
            self.has_lost_user = true;
        }
        if self.is_serving() {
            self.listeners.activate(&warm, now + self.timing.drain);
        }
        self.has_lost_user |= self.listeners.end_drains(now);

        if std::mem::take(&mut self.has_lost_user) {
            let users = self.clusters.all().chain(self.listeners.all());
            self.subscriptions.keep_needs_of(users, self.phase == Phase::Serving);
        }
    }

    /// The requests that are due. What a response has caused goes out before the reply to it, which is of the kind `last`.
    fn requests(&mut self, last: Option<Kind>) -> Vec<DeltaDiscoveryRequest> {
        let has_paused_clusters = self.has_paused_clusters();
        let mut requests = Vec::new();
        let mut replies = Vec::new();
        for subscription in &mut self.subscriptions.0 {
            if subscription.kind() == Kind::Cluster && has_paused_clusters {
                continue;
            }
            let queue = if Some(subscription.kind()) == last {
                &mut replies
            } else {
                &mut requests
            };
            while let Some(request) = subscription.next_request() {
                queue.push(request);
            }
        }
        requests.append(&mut replies);
        requests
    }
}
