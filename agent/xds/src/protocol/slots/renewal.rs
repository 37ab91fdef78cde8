//! Replaces a listener with one that has new slots, when pinned filters leave no room in one proxy.
//!
//! Envoy then drains the old filter chain, destroys its filters, and unsubscribes from its slots.

use std::collections::BTreeMap;
use std::sync::Arc;

use envoy_types::pb::envoy::service::discovery::v3::DeltaDiscoveryRequest;
use gateway_xds::filter_slots::{latest_renewals, renewed_name};
use gateway_xds::message::decode::may_mention;
use gateway_xds::table::{Resource, ResourceType};

use super::version;
use crate::cache::Snapshot;
use crate::protocol::stream::XdsStream;

impl XdsStream {
    /// `snapshot` with the names that this proxy has for route configurations and their slots.
    pub(in crate::protocol) fn with_renewed_slots(&mut self, snapshot: Arc<Snapshot>) -> Arc<Snapshot> {
        let slots = &mut self.slots;
        slots.renewals = latest_renewals(&snapshot.table, &slots.route_names);
        // An undone change returns to the names of a listener that still drains.
        slots.route_names.retain(|name| slots.routes.contains_key(name));
        slots.route_names.extend(slots.renewals.values().cloned());
        slots.unrenewed = Some(Arc::clone(&snapshot));
        if slots.renewals.is_empty() {
            snapshot
        } else {
            snapshot.with_renewals(&slots.renewals)
        }
    }

    /// Reads the renewals of an earlier stream from the first `request` for `kind`. A proxy reports its listeners before its
    /// routes, and those name their renewals so that they aren't replaced in between.
    pub(in crate::protocol) fn note_reported_renewals(&mut self, kind: ResourceType, request: &DeltaDiscoveryRequest) {
        let names = &mut self.slots.route_names;
        if kind == ResourceType::Listener {
            for reported in request.initial_resource_versions.values() {
                names.extend(version::renewed_routes(reported).map(Arc::from));
            }
        } else if kind == ResourceType::Route {
            let subscribed = request.resource_names_subscribe.iter();
            names.extend(subscribed.map(|name| Arc::from(name.as_str())));
        }
        self.follow_renewals();
    }

    /// Renews the route configurations whose filters found no room. Returns whether the proxy is to have other listeners now.
    pub(in crate::protocol) fn renew_full_slots(&mut self) -> bool {
        let full = std::mem::take(&mut self.slots.full);
        if full.is_empty() {
            return false;
        }
        for name in full {
            self.slots.route_names.extend(renewed_name(&name));
            self.slots.unlogged_renewals.push(name);
        }
        self.follow_renewals()
    }

    /// The route configurations that were renewed since the last call.
    pub(crate) fn take_renewed_routes(&mut self) -> Vec<Arc<str>> {
        std::mem::take(&mut self.slots.unlogged_renewals)
    }

    /// Serves the snapshot again if the proxy's names have a later renewal. Returns whether they do.
    fn follow_renewals(&mut self) -> bool {
        let Some(unrenewed) = self.slots.unrenewed.clone() else {
            return false;
        };
        if latest_renewals(&unrenewed.table, &self.slots.route_names) == self.slots.renewals {
            return false;
        }
        self.serve(unrenewed);
        if let Some(snapshot) = &self.snapshot {
            for (kind, state) in &mut self.types {
                state.recognise(snapshot.table.of(*kind));
            }
        }
        true
    }

    /// What follows the versions of those `listeners` that have renewed slots.
    pub(in crate::protocol) fn renewal_suffixes(&self, listeners: &[Arc<Resource>]) -> BTreeMap<Arc<str>, String> {
        let mut suffixes = BTreeMap::new();
        for listener in listeners {
            if let Some(unrenewed) = &self.slots.unrenewed
                && let Some(published) = unrenewed.table.of(ResourceType::Listener).get(&listener.name)
            {
                let renewed = self.slots.renewals.values().map(AsRef::as_ref);
                let routes: Vec<&str> = renewed.filter(|name| may_mention(&listener.body, name)).collect();
                if !routes.is_empty() {
                    suffixes.insert(Arc::clone(&listener.name), version::renewal_suffix(published, &routes));
                }
            }
        }
        suffixes
    }
}
