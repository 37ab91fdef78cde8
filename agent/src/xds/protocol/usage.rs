//! Tracks old resource versions that a proxy keeps using because it rejected their replacement. Nothing they refer to
//! is removed.
//!
//! Finding the names a resource mentions takes a full scan of it, so the result is cached, and recomputed only when
//! there are new names it could mention.

use std::sync::Arc;

use gateway_shared::xds::table::{Resource, ResourceType};

use crate::xds::protocol::references::mentioned;
use crate::xds::protocol::stream::{Usage, XdsStream};

/// The types that can refer to resources of `kind`.
const fn users_of(kind: ResourceType) -> &'static [ResourceType] {
    match kind {
        ResourceType::Cluster => &[ResourceType::Listener, ResourceType::Route],
        ResourceType::Secret => &[ResourceType::Cluster, ResourceType::Listener],
        ResourceType::Route => &[ResourceType::Listener],
        ResourceType::Endpoints | ResourceType::Listener | ResourceType::Runtime => &[],
    }
}

impl XdsStream {
    /// The old versions of rejected resources that may keep resources of `kind` in use.
    pub(super) fn usages(&mut self, kind: ResourceType) -> Vec<Usage> {
        self.drop_outdated_usages();

        let mut usages = Vec::new();
        for user_kind in users_of(kind) {
            for old in self.old_versions_in_use(*user_kind) {
                usages.push(self.usage(*user_kind, &old));
            }
        }
        usages
    }

    /// Removes from the cache the versions that the proxy doesn't keep because of a rejection any more.
    fn drop_outdated_usages(&mut self) {
        self.usages.retain(|usage| {
            let Some(state) = self.types.get(&usage.kind) else {
                return false;
            };
            let known_version = state.known.get(&usage.name).map(|known| known.version);
            state.rejected.contains_key(&usage.name) && known_version == Some(usage.version)
        });
    }

    /// The resources of `kind` that the proxy keeps because it rejected their replacements.
    fn old_versions_in_use(&self, kind: ResourceType) -> Vec<Arc<Resource>> {
        let Some(state) = self.types.get(&kind) else {
            return Vec::new();
        };
        state
            .rejected
            .keys()
            .filter_map(|name| state.known.get(name).cloned())
            .collect()
    }

    /// The shared form of `name`, if the proxy has a resource of any type with that name.
    fn known_name(&self, name: &str) -> Option<Arc<str>> {
        let resource = self.types.values().find_map(|state| state.known.get(name))?;
        Some(Arc::clone(&resource.name))
    }

    /// What `old` refers to, from the cache if possible.
    fn usage(&mut self, kind: ResourceType, old: &Resource) -> Usage {
        let cached = self
            .usages
            .iter()
            .find(|usage| usage.kind == kind && usage.name == old.name && usage.version == old.version);
        if let Some(usage) = cached {
            return usage.clone();
        }

        let names = if old.body.is_empty() {
            None
        } else {
            let names = mentioned(&old.body, |name| self.known_name(name));
            Some(Arc::new(names.into_iter().collect()))
        };
        let usage = Usage {
            kind,
            name: Arc::clone(&old.name),
            version: old.version,
            names,
        };
        self.usages.push(usage.clone());
        usage
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::xds::fake_envoy::{Cluster, FakeEnvoy, Route};
    use crate::xds::protocol::stream::XdsVariant;

    /// While a route configuration stays rejected, it is scanned once, and again only when there is a new cluster that
    /// it may mention.
    #[test]
    fn references_of_a_rejected_resource_are_cached_until_new_names_appear() {
        let mut client = FakeEnvoy::new(XdsVariant::Delta);
        client.publish(&["cluster a 1", "cluster b 1", "route r 1 a"]);
        client.subscribe(Cluster, &[]);
        client.subscribe(Route, &["r"]);
        client.ack_all();
        client.publish(&["cluster a 1", "cluster b 1", "route r bad a"]);
        client.nack(Route, "bad");
        let found = |client: &mut FakeEnvoy| {
            client
                .stream
                .usages(Cluster)
                .first()
                .and_then(|usage| usage.names.clone())
                .unwrap()
        };
        let first = found(&mut client);
        assert_eq!(first.iter().map(|name| &**name).collect::<Vec<_>>(), ["a"]);
        assert_eq!(client.publish(&["route r bad a"]), ["cluster -b"]);
        client.ack_all();
        client.wait(Duration::from_secs(60));
        assert!(Arc::ptr_eq(&first, &found(&mut client)));
        client.publish(&["cluster c 1", "route r bad a"]);
        assert!(!Arc::ptr_eq(&first, &found(&mut client)));
    }
}
