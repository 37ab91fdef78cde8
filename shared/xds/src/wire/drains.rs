//! Finds the filter chains whose connections Envoy drains when it gets another version of a fleet's listeners.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_ir::xds::Xds;

use super::shapes::{FieldContent, LISTENER, content_at, shaped_fields, text};
use crate::listener::sockets::listeners_by_port;
use crate::options::XdsBuildOptions;
use crate::table::{ResourceType, XdsResources};

/// The field numbers of `Listener.listener_filters` and `FilterChain.name`.
const LISTENER_FILTERS: u32 = 9;
const CHAIN_NAME: u32 = 7;

impl XdsResources {
    /// The IR routes whose connections drain when a proxy with these resources of `ir` gets the `newer` ones, by IR listener.
    #[doc(hidden)]
    pub fn drained_by<'i>(
        &self,
        newer: &Self,
        ir: &'i Xds,
        options: &XdsBuildOptions,
    ) -> BTreeMap<&'i str, Vec<Arc<str>>> {
        let chains = self.drained_chains(newer);
        let mut drained = BTreeMap::new();
        if chains.is_empty() {
            return drained;
        }
        for port in listeners_by_port(ir).values() {
            for listener in &port.http {
                if chains.contains(&port.route_config(listener, options)) {
                    let names = listener.routes.iter().map(|route| Arc::clone(&route.name));
                    drained.insert(listener.core.name.as_str(), names.collect());
                }
            }
            for listener in &port.tcp {
                let routes = listener.routes.iter().filter(|route| chains.contains(&route.name));
                let destinations = routes.filter_map(|route| route.destination.as_ref());
                drained.insert(
                    &listener.core.name,
                    destinations.map(|destination| Arc::clone(&destination.name)).collect(),
                );
            }
        }
        drained
    }

    /// A chain is named like its route configuration, or after its TCP or TLS route.
    fn drained_chains(&self, newer: &Self) -> BTreeSet<String> {
        let mut drained = BTreeSet::new();
        for old in self.of(ResourceType::Listener).iter() {
            let new = newer.of(ResourceType::Listener).get(&old.name);
            if new.is_some_and(|new| new.version == old.version) {
                continue;
            }
            let (old_settings, old_chains) = settings_and_chains(&old.body);
            let (new_settings, new_chains) = settings_and_chains(new.map_or(&[], |new| &new.body));
            for chain in old_chains {
                if old_settings != new_settings || !new_chains.contains(chain) {
                    drained.insert(text(content_at(chain, &[CHAIN_NAME]).unwrap_or_default()).to_owned());
                }
            }
        }
        drained
    }
}

fn settings_and_chains(listener: &[u8]) -> (Vec<&[u8]>, BTreeSet<&[u8]>) {
    let mut settings = Vec::new();
    let mut chains = BTreeSet::new();
    for field in shaped_fields(listener, LISTENER) {
        if matches!(field.part, Some(FieldContent::Proxy(_))) && field.number != LISTENER_FILTERS {
            chains.insert(field.content);
        } else {
            settings.push(field.whole);
        }
    }
    (settings, chains)
}
