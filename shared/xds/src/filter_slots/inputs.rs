//! Decides whether a fleet can have slots, and reads from its IR what they need.

use std::collections::BTreeSet;

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::patch::EnvoyPatchPolicy;
use gateway_ir::xds::Xds;

use super::no_slots::{MAX_FILTER_CHAINS, NoSlots};
use super::patch_targets::may_touch_filters;
use crate::listener::late_headers::standing_local_reply_config;
use crate::listener::sockets::listeners_by_port;
use crate::options::XdsBuildOptions;
use crate::table::slot_plan::SlotInputs;

impl SlotInputs {
    /// The inputs for the fleet with this `ir`.
    ///
    /// # Errors
    /// When it needs Envoy Gateway's list of filters.
    pub fn of(ir: &Xds, options: &XdsBuildOptions) -> Result<Self, NoSlots> {
        if !options.extension_servers.is_empty() {
            return Err(NoSlots::ExtensionServer);
        }
        for policy in &ir.envoy_patch_policies {
            if let Some(index) = patch_that_ends_slots(policy) {
                return Err(NoSlots::Patch {
                    policy: Some(ObjectKey::new(&policy.status.namespace, &policy.status.name)),
                    index,
                });
            }
        }

        let mut inputs = Self::default();
        let mut chains = BTreeSet::new();
        for ((_, number), port) in listeners_by_port(ir) {
            if !port.http.is_empty() && !port.tcp.is_empty() {
                inputs.mixed_ports.insert(number);
            }
            for listener in &port.http {
                let route_config = port.route_config(listener, options);
                // A listener with invalid headers has no filter chain.
                if chains.insert(route_config.clone())
                    && let Ok(Some(config)) = standing_local_reply_config(listener)
                {
                    inputs.local_replies.insert(route_config, config);
                }
            }
        }
        if chains.len() > MAX_FILTER_CHAINS {
            return Err(NoSlots::TooManyChains(chains.len()));
        }
        Ok(inputs)
    }
}

/// The index of the first patch of `policy` that slots can't follow. One whose target is missing counts, because it
/// applies as soon as that exists.
pub fn patch_that_ends_slots(policy: &EnvoyPatchPolicy) -> Option<usize> {
    let patches = &policy.json_patches;
    if policy.status.is_refused() || patches.iter().any(|patch| patch.operation.validate().is_some()) {
        return None;
    }
    patches.iter().position(may_touch_filters)
}
