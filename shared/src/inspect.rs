//! The released paths below `inspect`.

#[doc(hidden)]
pub use crate::released::modules::inspect_behind as behind;

pub mod access_log {
    pub use gateway_inspect::access_log::{
        AccessLogFormat, AccessLogReader, AccessLogRequest, AccessLogSetup, LogCoverage, LogSelection, by_path,
    };
}

pub mod admin {

    pub mod clusters {
        pub use gateway_evidence::admin::clusters::{ClusterStatuses, EndpointCounters};

        #[doc(hidden)]
        pub use crate::released::names::inspect_admin_clusters::{Counts, Statuses};
    }

    pub mod config_dump {
        pub use gateway_evidence::admin::config_dump::{
            ALL_ROUTES, CLUSTER_UPDATE_TIMES, ConfigDump, LISTENERS, LISTENERS_BY_NAME, ROUTE_VERSIONS, ROUTES,
            ROUTES_BY_NAME, WARMING_CLUSTERS, admin_facts, requests,
        };

        #[doc(hidden)]
        pub use crate::released::names::inspect_admin_config_dump::{Dump, MADE, facts};
    }

    pub mod load {
        pub use gateway_evidence::admin::load::{ClusterLoad, ClusterStats, LastingLoad, MIN_WAITING, STAT_NAMES};
    }

    pub mod responses {
        pub use gateway_envoy_process::responses::{is_empty_dump, stat_value};
    }

    pub mod stats {
        pub use gateway_envoy_process::stats::{StatType, gauge_path, json_path, text_path};
    }
}

pub mod levels {
    pub use gateway_inspect::levels::{LEVELS, LogLevelList, ProxyLevels, configured, overridden_loggers, requests};

    #[doc(hidden)]
    pub use crate::released::names::inspect_levels::others;
}

pub mod parts {
    pub use gateway_inspect::parts::{ResourcePart, parts};

    #[doc(hidden)]
    pub use crate::released::names::inspect_parts::Part;
}

pub mod representation {
    pub use gateway_inspect::representation::{of_fleets, representation};
}

pub mod resources {
    pub use gateway_inspect::resources::{
        Difference, ProxyResource, ResourceItem, ResourceList, ResourceState, compare_with_proxies, compare_with_sent,
        leaves, served,
    };

    #[doc(hidden)]
    pub use crate::released::names::inspect_resources::{Had, Held, HeldState, held};
}

pub mod stat_names {
    pub use gateway_inspect::stat_names::{
        ClusterStatNames, EnvoyStats, backends, failures_without_5xx, with_shared_requests,
    };
}

pub mod timeline {
    pub use crate::released::inspect::{Incident, Timeline, timeline, traffic_rows};
    pub use gateway_inspect::timeline::{
        IncidentKind, MeanTime, Observation, ObservationQuery, ObservationState, ObservedPeriod, ObservedResult,
        OutcomeCount, RowKind, TimelineEvent, TimelineQuery, TimelineRow, TimelineScope, TrafficSeries, TrafficStep,
        TrafficTotals, observe,
    };
}

pub mod traffic {
    pub use crate::released::inspect::Traffic;
    pub use gateway_evidence::traffic_counts::Counts;
    pub use gateway_inspect::traffic::{
        Flow, Latency, PathFlow, ProxySample, Sample, Series, TrafficPoint, Unit, UnresponsiveProxy, per_second, share,
    };

    #[doc(hidden)]
    pub use crate::released::names::inspect_traffic::{Counted, Place, Silent};
}

pub mod trends {
    pub use crate::released::inspect::{Trends, totals};
}
