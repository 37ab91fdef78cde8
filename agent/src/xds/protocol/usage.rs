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
        let kept = |user: &ResourceType| {
            let state = self.types.get(user);
            let names = state
                .into_iter()
                .flat_map(|state| state.rejected.keys().filter_map(|it| state.known.get(it)));
            names.map(|old| (*user, Arc::clone(old))).collect::<Vec<_>>()
        };
        let kept: Vec<_> = users_of(kind).iter().flat_map(kept).collect();
        self.usages.retain(|it| {
            let state = self
                .types
                .get(&it.kind)
                .filter(|state| state.rejected.contains_key(&it.name));
            state
                .and_then(|state| state.known.get(&it.name))
                .is_some_and(|old| old.version == it.version)
        });
        kept.into_iter().map(|(user, old)| self.usage(user, &old)).collect()
    }

    fn usage(&mut self, kind: ResourceType, old: &Resource) -> Usage {
        let same = |it: &&Usage| it.kind == kind && it.name == old.name && it.version == old.version;
        if let Some(usage) = self.usages.iter().find(same) {
            return usage.clone();
        }
        let lookup = |name: &str| {
            self.types
                .values()
                .find_map(|state| Some(Arc::clone(&state.known.get(name)?.name)))
        };
        let names = (!old.body.is_empty()).then(|| Arc::new(mentioned(&old.body, lookup).into_iter().collect()));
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
                .and_then(|it| it.names.clone())
                .unwrap()
        };
        let first = found(&mut client);
        assert_eq!(first.iter().map(|it| &**it).collect::<Vec<_>>(), ["a"]);
        assert_eq!(client.publish(&["route r bad a"]), ["cluster -b"]);
        client.ack_all();
        client.wait(Duration::from_secs(60));
        assert!(Arc::ptr_eq(&first, &found(&mut client)));
        client.publish(&["cluster c 1", "route r bad a"]);
        assert!(!Arc::ptr_eq(&first, &found(&mut client)));
    }
}
