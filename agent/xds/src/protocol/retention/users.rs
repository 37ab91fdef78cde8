//! The old listeners and route configurations that a proxy still has, and the clusters that they keep in use.

use std::sync::Arc;

use gateway_xds::message::decode::may_mention;
use gateway_xds::table::{Resource, ResourceType};

use crate::protocol::references::mentioned;
use crate::protocol::stream::{TypeState, XdsStream};

impl XdsStream {
    fn user_types(&self) -> impl Iterator<Item = &TypeState> {
        let kinds = [ResourceType::Listener, ResourceType::Route];
        kinds.into_iter().filter_map(|kind| self.types.get(&kind))
    }

    /// Whether a change of listeners or routes awaits its reply, or waits for a limited time.
    pub(super) fn is_switching(&self) -> bool {
        self.user_types().any(|state| {
            let has_timed_hold = state.held.values().any(|hold| hold.until.is_some());
            has_timed_hold || !state.in_flight.is_empty()
        })
    }

    /// The versions that keep serving, because the proxy rejected their replacements or something that those need.
    pub(super) fn unreplaced_users(&self) -> Vec<Arc<Resource>> {
        let mut users = Vec::new();
        for state in self.user_types() {
            let names = state.rejected.keys().chain(&state.dirty);
            users.extend(names.filter_map(|name| state.known.get(name).cloned()));
        }
        users
    }

    /// The replaced listeners that drain, or serve while their replacements warm up, their routes, and the filters in slots.
    pub(super) fn draining_users(&self) -> Vec<Arc<Resource>> {
        let mut users = self.retention.replaced_listeners.clone();
        users.extend(self.slots.filters().cloned());
        if let Some(routes) = self.types.get(&ResourceType::Route) {
            users.extend(
                routes
                    .retained
                    .keys()
                    .filter_map(|name| routes.known.get(name).cloned()),
            );
        }
        users
    }

    /// Forgets the replaced listeners whose routes the proxy has dropped, and what ended users mention.
    pub(super) fn forget_ended_users(&mut self) {
        let routes = self.types.get(&ResourceType::Route);
        self.retention.replaced_listeners.retain(|listener| {
            routes.is_some_and(|routes| routes.retained.keys().any(|name| may_mention(&listener.body, name)))
        });

        let is_unknown = |state: &TypeState| state.known.iter().any(|user| user.body.is_empty());
        if self.retention.reported.is_some()
            && routes.is_some()
            && !self.is_switching()
            && !self.user_types().any(is_unknown)
            && self.slots.filters().all(|filter| !filter.body.is_empty())
        {
            self.retention.reported = None;
        }

        if !self.retention.mentions.is_empty() {
            let users = [self.unreplaced_users(), self.draining_users()].concat();
            self.retention
                .mentions
                .retain(|version, _| users.iter().any(|user| user.version == *version));
        }
    }

    /// Those of `clusters` that none of the `users` refers to.
    pub(super) fn unused_by(&mut self, users: &[Arc<Resource>], mut clusters: Vec<Arc<str>>) -> Vec<Arc<str>> {
        let Some(state) = self.types.get(&ResourceType::Cluster) else {
            return clusters;
        };
        let known_name = |name: &str| Some(Arc::clone(&state.known.get(name)?.name));
        for user in users {
            if clusters.is_empty() {
                break;
            }
            // A version from an earlier stream may refer to any cluster of that stream.
            if user.body.is_empty() {
                let reported = self.retention.reported.as_ref();
                clusters.retain(|cluster| reported.is_some_and(|reported| reported.get(cluster).is_none()));
                continue;
            }
            let cached = self.retention.mentions.entry(user.version);
            let used = cached.or_insert_with(|| mentioned(&user.body, known_name).into());
            clusters.retain(|cluster| used.binary_search(cluster).is_err());
        }
        clusters
    }
}
