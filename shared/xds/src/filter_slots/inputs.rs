//! Decides whether a fleet can have slots, and reads from its IR what they need.

use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_ir::patch::EnvoyPatchPolicy;
use gateway_ir::xds::Xds;

use super::no_slots::NoSlots;
use super::patch_targets::may_touch_filters;
use crate::listener::filter_chain::route_config_name;
use crate::listener::late_headers::standing_local_reply_config;
use crate::listener::sockets::listeners_by_port;
use crate::options::XdsBuildOptions;
use crate::table::slot_plan::{SlotInputs, Tenants};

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
        for ((_, number), port) in listeners_by_port(ir) {
            if !port.http.is_empty() && !port.tcp.is_empty() {
                inputs.mixed_ports.insert(number);
            }
            let first_plaintext = port.http.iter().find(|listener| listener.tls.is_none());
            let with_tls = port.http.iter().filter(|listener| listener.tls.is_some());
            for listener in with_tls.chain(first_plaintext) {
                // A listener with invalid headers has no filter chain.
                if let Ok(Some(config)) = standing_local_reply_config(listener) {
                    inputs
                        .local_replies
                        .insert(route_config_name(listener, options), config);
                }
            }
        }
        Ok(inputs)
    }

    /// The same, with only the slots that their own filters need for these `tenants`.
    #[must_use]
    pub fn with_tenants(self, tenants: Tenants) -> Self {
        Self { tenants, ..self }
    }

    /// Whether the HTTPS listener with this name in the IR is a tenant. A table can be older than the objects, so only the
    /// name decides.
    pub(super) fn is_tenant(&self, listener: &str) -> bool {
        match self.tenants {
            Tenants::None => false,
            // `namespace/gateway/listener` has the ListenerSet's namespace and name before its last part.
            Tenants::ListenerSets => listener.split('/').count() > 3,
            Tenants::MergedGateways => true,
        }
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
