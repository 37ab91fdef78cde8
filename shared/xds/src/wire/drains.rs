//! Finds the connections that Envoy drains, and the streams that it cuts, when it gets another version of a fleet.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use gateway_api::envoy_extension_policy::ext_proc::ExtProcBodyProcessingMode;
use gateway_ir::extensions::ext_proc::ExtProc;
use gateway_ir::xds::Xds;
use rustc_hash::FxHashSet;

use super::kept_names::{KeptNames, ProxyListeners};
use super::shapes::{CHAIN_NAME, FieldContent, LISTENER, LISTENER_FILTERS, content_at, shaped_fields, text};
use crate::listener::sockets::listeners_by_port;
use crate::options::XdsBuildOptions;
use crate::table::hashed_name::UsualName;
use crate::table::{ResourceType, XdsResources};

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
                for destination in destinations {
                    let names: &mut Vec<_> = drained.entry(&listener.core.name).or_default();
                    names.push(Arc::clone(&destination.name));
                }
            }
        }
        drained
    }

    /// The IR routes whose open streams are cut by the `newer` resources, by IR listener. Envoy resets its streams to an
    /// external processor when the cluster of that is replaced or removed.
    #[doc(hidden)]
    pub fn cut_by<'i>(&self, newer: &Self, ir: &'i Xds) -> BTreeMap<&'i str, Vec<Arc<str>>> {
        let is_replaced = |processor: &ExtProc| {
            let mut clusters = self
                .of(ResourceType::Cluster)
                .with_usual_name(UsualName::of(&processor.destination.name));
            clusters.any(|old| {
                let new = newer.of(ResourceType::Cluster).get(&old.name);
                new.is_none_or(|new| new.version != old.version)
            })
        };
        let mut cut: BTreeMap<&str, Vec<Arc<str>>> = BTreeMap::new();
        for listener in &ir.http {
            for route in listener.routes.iter() {
                let mut processors = route.envoy_extensions.iter().flat_map(|all| &all.ext_procs);
                if processors.any(|processor| is_needed_by_streams(processor) && is_replaced(processor)) {
                    cut.entry(&listener.core.name)
                        .or_default()
                        .push(Arc::clone(&route.name));
                }
            }
        }
        cut
    }

    /// A chain is named like its route configuration, or after its TCP or TLS route.
    fn drained_chains(&self, newer: &Self) -> BTreeSet<String> {
        let mut proxy = ProxyListeners::default();
        for listener in self.of(ResourceType::Listener).iter() {
            proxy.add_sent(listener);
        }
        let newer = KeptNames::new(newer, &proxy).apply(newer);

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

/// Whether a stream passes through `processor` for as long as it is open, and fails without it.
fn is_needed_by_streams(processor: &ExtProc) -> bool {
    use ExtProcBodyProcessingMode::{FullDuplexStreamed, Streamed};

    let modes = [
        processor.request_body_processing_mode,
        processor.response_body_processing_mode,
    ];
    let is_streamed = modes
        .iter()
        .any(|mode| matches!(mode, Some(Streamed | FullDuplexStreamed)));
    is_streamed && processor.fail_open != Some(true) && processor.shadow_mode != Some(true)
}

fn settings_and_chains(listener: &[u8]) -> (Vec<&[u8]>, FxHashSet<&[u8]>) {
    let mut settings = Vec::new();
    let mut chains = FxHashSet::default();
    for field in shaped_fields(listener, LISTENER) {
        if matches!(field.part, Some(FieldContent::Proxy(_))) && field.number != LISTENER_FILTERS {
            chains.insert(field.content);
        } else {
            settings.push(field.whole);
        }
    }
    (settings, chains)
}
