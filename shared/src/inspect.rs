//! The released paths below `inspect`.

pub use gateway_inspect::{access_log, trends};
pub use gateway_inspect::{representation, stat_names, timeline};

pub mod admin {
    pub use gateway_evidence::admin::*;

    pub mod clusters {
        pub use gateway_evidence::admin::clusters::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Counts = EndpointCounters;
        #[deprecated]
        #[doc(hidden)]
        pub type Statuses = ClusterStatuses;
    }

    pub mod config_dump {
        pub use gateway_evidence::admin::config_dump::*;

        #[deprecated]
        #[doc(hidden)]
        pub type Dump = ConfigDump;
        #[deprecated]
        #[doc(hidden)]
        pub use self::CLUSTER_UPDATE_TIMES as MADE;
        #[deprecated]
        #[doc(hidden)]
        pub use self::admin_facts as facts;
    }
}

#[deprecated]
#[doc(hidden)]
pub mod behind {
    pub use gateway_inspect::stat_names::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Names = ClusterStatNames;
}

pub mod levels {
    pub use gateway_inspect::levels::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::overridden_loggers as others;
}

pub mod parts {
    pub use gateway_inspect::parts::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Part = ResourcePart;
}

pub mod resources {
    pub use gateway_inspect::resources::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Had = ProxyResource;
    #[deprecated]
    #[doc(hidden)]
    pub type Held = ResourceItem;
    #[deprecated]
    #[doc(hidden)]
    pub use self::ResourceState as HeldState;
    #[deprecated]
    #[doc(hidden)]
    pub use self::compare_with_proxies as held;
}

/// Traffic statistics.
pub mod traffic {
    pub use gateway_evidence::traffic_counts::Counts;
    pub use gateway_inspect::traffic::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Counted = ProxySample;
    #[deprecated]
    #[doc(hidden)]
    pub type Place = TrafficPoint;
    #[deprecated]
    #[doc(hidden)]
    pub type Silent = UnresponsiveProxy;
}
