//! The old listeners and route configurations that a proxy still has, and the clusters that they keep in use.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_xds::message::decode::may_mention;
use gateway_xds::table::{Resource, ResourceType, ResourcesOfType};

use crate::cache::Names;
use crate::protocol::filter_chain::{requested_routes, without_shared_chains};
use crate::protocol::proxy::ProxyState;
use crate::protocol::proxy::known::KnownResource;
use crate::protocol::proxy::type_state::{SentChange, TypeState};
use crate::protocol::references::{SEARCHES, mentioned};
use crate::protocol::slots::state::ProxySlots;

#[derive(Debug, Default)]
pub(super) struct OldUsers {
    /// Earlier versions of listeners, which serve or drain while the proxy subscribes to their routes. The oldest is first.
    /// Each lacks the filter chains that the next version has too.
    listeners: Vec<Arc<Resource>>,
    /// The retained route configurations.
    routes: BTreeMap<Arc<str>, KnownResource>,
    /// The clusters that the proxy reconnected with, until it has no user of unknown content.
    reported_clusters: Option<ResourcesOfType>,
    /// A cache of the clusters that users mention, by their versions.
    mentions: BTreeMap<u64, Names>,
}

impl OldUsers {
    pub(super) fn note_reported_clusters(&mut self, clusters: ResourcesOfType) {
        self.reported_clusters = Some(clusters);
    }

    pub(super) fn note_replaced_listeners(&mut self, changes: &[SentChange]) {
        for change in changes {
            if let Some(KnownResource::Sent(listener)) = &change.before {
                let replaced = replaced_part(listener, change.after.as_deref());
                if !self.listeners.contains(&replaced) {
                    self.listeners.push(replaced);
                }
            }
        }
    }

    /// Forgets the users that have ended. Returns the retained routes that the snapshot has again, and their listeners.
    pub(super) fn follow(&mut self, proxy: &ProxyState, slots: &ProxySlots) -> Vec<KnownResource> {
        let mut returned_routes = BTreeMap::new();
        let routes = proxy.types.get(&ResourceType::Route);
        if let Some(routes) = routes {
            for (name, old) in std::mem::take(&mut self.routes) {
                if routes.known.has(&name) && !routes.retained.contains_key(&name) {
                    returned_routes.insert(name, old);
                }
            }
            for name in routes.retained.keys() {
                if let Some(known) = routes.known.get(name) {
                    self.routes.insert(Arc::clone(name), known);
                }
            }
        }

        let with_returned_routes = self.listeners.iter().filter(|old| requests_any(old, &returned_routes));
        let mut returned: Vec<_> = with_returned_routes.cloned().map(KnownResource::Sent).collect();
        returned.extend(returned_routes.into_values());

        // A replaced listener may still serve while the next change of it waits: its replacement may be warming.
        let listeners = proxy.types.get(&ResourceType::Listener);
        let mut with_routes = BTreeSet::new();
        self.listeners.retain(|old| {
            if !with_routes.contains(&old.name) && requests_any(old, &self.routes) {
                with_routes.insert(Arc::clone(&old.name));
            }
            // The later versions have the rest of an earlier one's chains.
            with_routes.contains(&old.name) || listeners.is_some_and(|listeners| listeners.dirty.contains(&old.name))
        });

        if self.reported_clusters.is_some()
            && routes.is_some()
            && !is_switching(proxy)
            && !user_types(proxy).any(|state| state.known.has_reported())
            && !slots.filters().any(KnownResource::is_reported)
        {
            self.reported_clusters = None;
        }

        if !self.mentions.is_empty() {
            let users = [unreplaced_users(proxy), self.draining(slots)].concat();
            let versions: BTreeSet<u64> = users.iter().map(KnownResource::version).collect();
            self.mentions.retain(|version, _| versions.contains(version));
        }
        returned
    }

    /// The replaced listeners that drain, or serve while their replacements warm up, their routes, and the filters in slots.
    pub(super) fn draining(&self, slots: &ProxySlots) -> Vec<KnownResource> {
        let mut users: Vec<_> = self.listeners.iter().cloned().map(KnownResource::Sent).collect();
        users.extend(slots.filters().chain(self.routes.values()).cloned());
        users
    }

    /// Those of the `clusters` that none of the `users` may refer to.
    pub(super) fn unused_by<'c>(
        &mut self,
        proxy: &ProxyState,
        users: &[KnownResource],
        clusters: impl IntoIterator<Item = &'c Arc<str>>,
    ) -> BTreeSet<&'c Arc<str>> {
        let mut unused: BTreeSet<&Arc<str>> = clusters.into_iter().collect();
        if users.iter().any(KnownResource::is_reported) {
            // It may refer to any cluster of its stream.
            let reported = self.reported_clusters.as_ref();
            unused.retain(|cluster| reported.is_some_and(|reported| reported.get(cluster).is_none()));
        }

        let known_name = |name: &str| proxy.types.get(&ResourceType::Cluster)?.known.shared_name(name);
        for user in users {
            if let KnownResource::Sent(user) = user
                && !unused.is_empty()
            {
                let cached = self.mentions.entry(user.version);
                let used = cached.or_insert_with(|| mentioned(&user.body, known_name).into());
                // Either may have thousands of names.
                if used.len() < unused.len() {
                    for cluster in used.iter() {
                        unused.remove(cluster);
                    }
                } else {
                    unused.retain(|cluster| used.binary_search(cluster).is_err());
                }
            }
        }
        unused
    }
}

/// `listener` without the filter chains that its `replacement` has too.
fn replaced_part(listener: &Arc<Resource>, replacement: Option<&Resource>) -> Arc<Resource> {
    match replacement.and_then(|new| without_shared_chains(&listener.body, &new.body)) {
        Some(body) => Arc::new(Resource::new(Arc::clone(&listener.name), body)),
        None => Arc::clone(listener),
    }
}

/// Whether `listener` requests one of these route configurations.
fn requests_any(listener: &Resource, routes: &BTreeMap<Arc<str>, KnownResource>) -> bool {
    if routes.len() <= SEARCHES {
        return routes.keys().any(|name| may_mention(&listener.body, name));
    }
    requested_routes(&listener.body).any(|name| routes.contains_key(name))
}

fn user_types(proxy: &ProxyState) -> impl Iterator<Item = &TypeState> {
    let kinds = [ResourceType::Listener, ResourceType::Route];
    kinds.into_iter().filter_map(|kind| proxy.types.get(&kind))
}

/// Whether a change of listeners or routes awaits its reply, or waits for a limited time.
pub(super) fn is_switching(proxy: &ProxyState) -> bool {
    user_types(proxy).any(|state| {
        let has_timed_hold = state.held.values().any(|hold| hold.until.is_some());
        has_timed_hold || !state.in_flight.is_empty()
    })
}

/// The versions that keep serving, because the proxy rejected their replacements or something that those need.
pub(super) fn unreplaced_users(proxy: &ProxyState) -> Vec<KnownResource> {
    let mut users = Vec::new();
    for state in user_types(proxy) {
        let names = state.rejected.keys().chain(&state.dirty);
        users.extend(names.filter_map(|name| state.known.get(name)));
    }
    users
}
