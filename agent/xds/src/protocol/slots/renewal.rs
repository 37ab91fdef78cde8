//! Replaces a listener with one that has new slots, when pinned filters leave no room in one proxy.
//!
//! Envoy then drains the old filter chain, destroys its filters, and unsubscribes from its slots.

use std::collections::BTreeMap;
use std::sync::Arc;

use envoy_types::pb::envoy::service::discovery::v3::DeltaDiscoveryRequest;
use gateway_xds::filter_slots::{latest_renewals, renewed_name};
use gateway_xds::message::decode::may_mention;
use gateway_xds::table::{Resource, ResourceType};

use super::state::ProxySlots;
use super::version;
use crate::cache::ServedSnapshot;

impl ProxySlots {
    /// `snapshot` with the names that this proxy has for route configurations and their slots.
    pub(in crate::protocol) fn with_renewals(&mut self, snapshot: Arc<ServedSnapshot>) -> Arc<ServedSnapshot> {
        self.renewals = latest_renewals(&snapshot.table, &self.route_names);
        // An undone change returns to the names of a listener that still drains.
        let published = snapshot.table.of(ResourceType::Route);
        self.route_names
            .retain(|name| self.routes.contains_key(name) && published.get(name).is_none());
        self.route_names.extend(self.renewals.values().cloned());
        self.unrenewed = Some(Arc::clone(&snapshot));
        if self.renewals.is_empty() {
            snapshot
        } else {
            snapshot.with_renewals(&self.renewals)
        }
    }

    /// Reads the renewals of an earlier stream from the first `request` for `kind`. A proxy reports its listeners before its
    /// routes, and those name their renewals so that they aren't replaced in between.
    pub(in crate::protocol) fn note_reported_renewals(&mut self, kind: ResourceType, request: &DeltaDiscoveryRequest) {
        let names = &mut self.route_names;
        if kind == ResourceType::Listener {
            for reported in request.initial_resource_versions.values() {
                names.extend(version::renewed_routes(reported).map(Arc::from));
            }
        } else if kind == ResourceType::Route {
            let subscribed = request.resource_names_subscribe.iter();
            names.extend(subscribed.map(|name| Arc::from(name.as_str())));
        }
    }

    /// Renews the route configurations whose filters found no room. Returns whether there were any.
    pub(in crate::protocol) fn renew_full(&mut self) -> bool {
        let full = std::mem::take(&mut self.full);
        if full.is_empty() {
            return false;
        }
        for name in full {
            self.route_names.extend(renewed_name(&name));
            self.unlogged_renewals.push(name);
        }
        true
    }

    /// The route configurations that were renewed since the last call.
    pub(in crate::protocol) fn take_renewed_routes(&mut self) -> Vec<Arc<str>> {
        std::mem::take(&mut self.unlogged_renewals)
    }

    /// Whether the proxy's names have a later renewal than those that it is served.
    pub(in crate::protocol) fn has_later_renewal(&self) -> bool {
        let unrenewed = self.unrenewed.as_ref();
        unrenewed.is_some_and(|snapshot| latest_renewals(&snapshot.table, &self.route_names) != self.renewals)
    }

    /// What follows the versions of those `listeners` that have renewed slots.
    pub(in crate::protocol) fn renewal_suffixes(&self, listeners: &[Arc<Resource>]) -> BTreeMap<Arc<str>, String> {
        let mut suffixes = BTreeMap::new();
        for listener in listeners {
            if let Some(unrenewed) = &self.unrenewed
                && let Some(published) = unrenewed.table.of(ResourceType::Listener).get(&listener.name)
            {
                let renewed = self.renewals.values().map(AsRef::as_ref);
                let routes: Vec<&str> = renewed.filter(|name| may_mention(&listener.body, name)).collect();
                if !routes.is_empty() {
                    suffixes.insert(Arc::clone(&listener.name), version::renewal_suffix(published, &routes));
                }
            }
        }
        suffixes
    }
}
