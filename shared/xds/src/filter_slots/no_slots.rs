//! Why a fleet has no slots, in the words of `explain`, `diff` and the log.

use std::fmt;

use gateway_api::envoy_proxy::envoy_version::EnvoyVersion;
use gateway_api::kubernetes::metadata::ObjectKey;

/// Why a fleet has Envoy Gateway's list of filters. Of several causes, this is the first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum NoSlots {
    /// The agent doesn't serve the fleet, or the translation is for another server.
    NotServed,
    /// The runtime flag `FilterSlots` is disabled.
    FlagDisabled,
    /// The fleet has proxies of this version.
    OldEnvoy(EnvoyVersion),
    /// There is an extension server.
    ExtensionServer,
    /// A patch can touch an HTTP filter.
    Patch {
        /// Its EnvoyPatchPolicy. `None` where the reader may not know that.
        policy: Option<ObjectKey>,
        /// Its index in `spec.jsonPatches`.
        index: usize,
    },
}

impl NoSlots {
    /// The same, without the name of a policy unless `may_name` allows it.
    #[must_use]
    pub fn naming(mut self, may_name: impl FnOnce(&ObjectKey) -> bool) -> Self {
        if let Self::Patch { policy, .. } = &mut self {
            policy.take_if(|key| !may_name(key));
        }
        self
    }

    /// What removes this cause.
    pub const fn remedy(&self) -> &'static str {
        match self {
            Self::NotServed => "let the agent serve the Gateway",
            Self::FlagDisabled => "remove `FilterSlots` from `runtimeFlags.disabled`",
            Self::OldEnvoy(_) => "upgrade Envoy on all its proxies",
            Self::ExtensionServer => "remove the extension server from the agent's configuration",
            Self::Patch { .. } => "replace that patch with a policy, or narrow its path to fields outside the filters",
        }
    }
}

/// The cause, worded to follow "because".
impl fmt::Display for NoSlots {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NotServed => out.write_str("the agent doesn't serve it"),
            Self::FlagDisabled => out.write_str("the runtime flag FilterSlots is disabled"),
            Self::OldEnvoy(version) => write!(out, "it has proxies with Envoy {version}"),
            Self::ExtensionServer => out.write_str("an extension server can change HTTP filters"),
            Self::Patch {
                policy: Some(policy),
                index,
            } => write!(
                out,
                "spec.jsonPatches[{index}] of EnvoyPatchPolicy {policy} can change HTTP filters"
            ),
            Self::Patch { policy: None, .. } => out.write_str("an EnvoyPatchPolicy can change HTTP filters"),
        }
    }
}
