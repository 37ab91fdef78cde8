//! The pure core of the gateway: no IO, no clock, no randomness. This crate only re-exports its layers.
//!
//! It is `gateway-core` with the crates that only the plugin uses.

pub use gateway_convert as convert;
pub use gateway_core::*;

#[deprecated]
#[doc(hidden)]
pub use self::reports as explain;

/// The effect of applying manifests.
pub mod preview {
    pub use gateway_core::preview::*;
    pub use gateway_offline::revisions;
}

/// Why an object does or doesn't serve traffic.
pub mod reports {
    pub use gateway_core::reports::*;
    pub use gateway_offline::other_controllers;

    /// Answers without an agent.
    pub mod direct {
        pub use gateway_core::reports::direct::*;
        pub use gateway_offline::cluster::preview;

        /// Translates a cluster's objects.
        pub mod translation {
            pub use gateway_offline::cluster::translation::*;

            #[deprecated]
            #[doc(hidden)]
            pub use self::decode_cluster_objects as decoded;
            #[deprecated]
            #[doc(hidden)]
            pub use self::translate_cluster as translated;
        }
    }

    /// Fixes as data, and the editor that applies them to a manifest.
    pub mod fix {
        pub use gateway_core::reports::fix::*;
        pub use gateway_yaml_edit as edit;
    }
}

/// The way of one request through the proxies, and of one change to them.
pub mod trace {
    pub use gateway_core::trace::*;

    /// How far a trace without an agent describes the running proxies.
    pub mod direct {
        pub use gateway_offline::cluster::trace::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::with_uncertainty as qualified;
    }
}
