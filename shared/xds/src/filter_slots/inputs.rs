//! Decides whether a fleet can have slots, and reads from its IR what they need.

use std::collections::BTreeSet;

use gateway_ir::patch::JsonPatchConfig;
use gateway_ir::xds::Xds;

use super::credential_injector::movable_credentials;
use crate::listener::late_headers::standing_local_reply_config;
use crate::listener::sockets::listeners_by_port;
use crate::options::XdsBuildOptions;
use crate::table::ResourceType;
use crate::table::slot_plan::SlotInputs;

/// The slots of a filter chain take 35 KiB of its listener, and 24 subscriptions in each proxy.
const MAX_FILTER_CHAINS: usize = 100;

/// What shows that a patch adds, changes, configures or names an HTTP filter, in lower case and without underscores.
const FILTER_WORDS: [&str; 6] = [
    "httpfilters",
    "filters.http.",
    "perfilterconfig",
    "ratelimits",
    "cors",
    "routeconfigname",
];

impl SlotInputs {
    /// The inputs for the fleet with this `ir`. `None` if it needs Envoy Gateway's list of filters.
    pub fn of(ir: &Xds, options: &XdsBuildOptions) -> Option<Self> {
        let mut patches = ir.envoy_patch_policies.iter().flat_map(|policy| &policy.json_patches);
        if !options.extension_servers.is_empty() || patches.any(may_concern_filters) {
            return None;
        }

        let mut inputs = Self {
            credentials: movable_credentials(ir),
            ..Self::default()
        };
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
        (chains.len() <= MAX_FILTER_CHAINS).then_some(inputs)
    }
}

fn may_concern_filters(patch: &JsonPatchConfig) -> bool {
    let kind = ResourceType::from_type_url(&patch.r#type);
    if !matches!(kind, Some(ResourceType::Listener | ResourceType::Route)) {
        return false;
    }
    let json_path = patch.operation.json_path.as_deref().unwrap_or_default();
    if kind == Some(ResourceType::Listener) && json_path.contains("..") {
        return true;
    }
    let Ok(text) = serde_json::to_string(&patch.operation) else {
        return true;
    };
    let text = text.to_lowercase().replace('_', "");
    FILTER_WORDS.iter().any(|word| text.contains(word))
}
