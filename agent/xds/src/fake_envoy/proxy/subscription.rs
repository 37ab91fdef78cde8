//! What a proxy subscribes to, what it has of that, and the requests that it has yet to send.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use envoy_types::pb::envoy::service::discovery::v3::DeltaDiscoveryRequest;
use envoy_types::pb::google::rpc::Status;

use super::resource::{Kind, Received};

/// One name in a subscription.
#[derive(Clone, Debug, Default)]
pub(super) struct Watch {
    /// What the last accepted response had. After a reconnect the proxy reports this, and not what it has applied of a
    /// rejected response.
    pub(super) accepted: Option<Arc<Received>>,
    /// Whether its users have stopped waiting for it. A rejection of any resource of its type also ends their wait.
    pub(super) is_ready: bool,
    /// The filter that a slot has stored though it can't be loaded. The next other config replaces it.
    pub(super) stored_rejected: Option<Arc<Received>>,
}

/// The subscription to one type.
#[derive(Clone, Debug)]
pub(super) struct Subscription {
    kind: Kind,
    pub(super) watches: BTreeMap<Arc<str>, Watch>,
    added: BTreeSet<Arc<str>>,
    removed: BTreeSet<Arc<str>>,
    /// The nonces of the responses that have no reply yet, each with its error.
    pub(super) replies: VecDeque<(String, Option<String>)>,
    is_known_to_server: bool,
}

impl Subscription {
    pub(super) const fn kind(&self) -> Kind {
        self.kind
    }

    pub(super) fn on_new_stream(&mut self) {
        self.is_known_to_server = false;
        self.replies.clear();
    }

    pub(super) fn next_request(&mut self) -> Option<DeltaDiscoveryRequest> {
        let is_first = !self.is_known_to_server && (self.kind.is_wildcard() || !self.watches.is_empty());
        let has_changed = self.is_known_to_server && !(self.added.is_empty() && self.removed.is_empty());
        if !is_first && !has_changed && self.replies.is_empty() {
            return None;
        }

        let mut request = DeltaDiscoveryRequest {
            type_url: self.kind.type_url().to_owned(),
            ..DeltaDiscoveryRequest::default()
        };
        let added = std::mem::take(&mut self.added);
        let removed = std::mem::take(&mut self.removed);
        if std::mem::replace(&mut self.is_known_to_server, true) {
            request.resource_names_subscribe = added.iter().map(ToString::to_string).collect();
            request.resource_names_unsubscribe = removed.iter().map(ToString::to_string).collect();
        } else {
            self.report(&mut request);
        }
        if let Some((nonce, error)) = self.replies.pop_front() {
            request.response_nonce = nonce;
            request.error_detail = error.map(|message| Status {
                message,
                ..Status::default()
            });
        }
        Some(request)
    }

    /// Fills in the first request of a stream.
    fn report(&self, request: &mut DeltaDiscoveryRequest) {
        for (name, watch) in &self.watches {
            if !self.kind.is_wildcard() {
                request.resource_names_subscribe.push(name.to_string());
            }
            if let Some(accepted) = &watch.accepted {
                request
                    .initial_resource_versions
                    .insert(name.to_string(), accepted.version.clone());
            }
        }
    }
}

/// All subscriptions, in the order in which they began. Envoy sends its requests in that order.
#[derive(Clone, Debug, Default)]
pub(super) struct Subscriptions(pub(super) Vec<Subscription>);

impl Subscriptions {
    pub(super) fn get(&self, kind: Kind) -> Option<&Subscription> {
        self.0.iter().find(|subscription| subscription.kind == kind)
    }

    pub(super) fn get_mut(&mut self, kind: Kind) -> Option<&mut Subscription> {
        self.0.iter_mut().find(|subscription| subscription.kind == kind)
    }

    pub(super) fn begin(&mut self, kind: Kind) {
        if self.get(kind).is_none() {
            self.0.push(Subscription {
                kind,
                watches: BTreeMap::new(),
                added: BTreeSet::new(),
                removed: BTreeSet::new(),
                replies: VecDeque::new(),
                is_known_to_server: false,
            });
        }
    }

    /// Subscribes to `name`, unless another user has. Returns whether the wait for it is over.
    pub(super) fn watch(&mut self, kind: Kind, name: &Arc<str>) -> bool {
        self.begin(kind);
        let Some(subscription) = self.get_mut(kind) else {
            return false;
        };
        if let Some(watch) = subscription.watches.get(name) {
            return watch.is_ready;
        }
        subscription.watches.insert(Arc::clone(name), Watch::default());
        subscription.removed.remove(name);
        subscription.added.insert(Arc::clone(name));
        false
    }

    /// Unsubscribes from what none of the `users` needs, and forgets it. A filled slot stays until the workers run.
    pub(super) fn keep_needs_of<'r>(&mut self, users: impl Iterator<Item = &'r Arc<Received>>, has_workers: bool) {
        let needs: BTreeSet<&(Kind, Arc<str>)> = users.flat_map(|user| &user.needs).collect();
        for subscription in self
            .0
            .iter_mut()
            .filter(|subscription| !subscription.kind.is_wildcard())
        {
            subscription.watches.retain(|name, watch| {
                let awaits_workers = !has_workers && subscription.kind == Kind::Slot && watch.accepted.is_some();
                let is_needed = awaits_workers || needs.contains(&(subscription.kind, Arc::clone(name)));
                if !is_needed {
                    subscription.added.remove(name);
                    subscription.removed.insert(Arc::clone(name));
                }
                is_needed
            });
        }
    }
}
