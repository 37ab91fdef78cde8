//! Finds the filter chains whose connections Envoy drains when it gets another version of a fleet's listeners.

use std::collections::BTreeSet;

use super::shapes::{FieldContent, LISTENER, content_at, shaped_fields, text};
use crate::table::{ResourceType, XdsResources};

/// The field numbers of `Listener.listener_filters` and `FilterChain.name`.
const LISTENER_FILTERS: u32 = 9;
const CHAIN_NAME: u32 = 7;

impl XdsResources {
    /// The names of the filter chains that drain when a proxy with these resources gets the `newer` ones. A chain is named
    /// like its route configuration, or after its TCP or TLS route.
    #[doc(hidden)]
    pub fn drained_by(&self, newer: &Self) -> BTreeSet<String> {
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
