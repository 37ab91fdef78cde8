//! The released paths below `trace`.

pub use crate::released::trace::{predict, trace};
pub use gateway_trace::{AmbiguousGateway, gateways_to_tell_by_address};

#[doc(hidden)]
pub use crate::released::names::trace::Unclear;

pub mod direct {
    pub use crate::released::trace::with_uncertainty;

    #[doc(hidden)]
    pub use crate::released::names::trace_direct::qualified;
}

pub mod journey {
    pub use gateway_inspect::journey::{Journey, Propagation, ProxyArrival, RecordedChange, Step};

    #[doc(hidden)]
    pub use crate::released::names::trace_journey::{Noted, Reached};
}

pub mod live {
    pub use crate::released::trace::{with_address_failure, with_address_result, with_probe_results, with_results};
    pub use gateway_trace::live::{
        AddressFailure, LiveProbe, LiveTarget, ProbeResult, ProxyResult, Reply, check_sendable, target,
    };

    #[doc(hidden)]
    pub use crate::released::names::trace_live::{Probe, Target};

    pub mod access_log {
        pub use gateway_trace::live::access_log::{AccessLog, AccessLogEntry};

        #[doc(hidden)]
        pub use crate::released::names::trace_live_access_log::Entry;
    }
}

pub mod report {
    pub use crate::released::trace::Trace;
    pub use gateway_trace::report::{
        ExpectedResponse, FilterStep, Flag, HostResolution, LiveResult, LoggedRequest, Rating, Requirement,
        RequirementKind, Response, RouteCandidate, ServedChain, TracedBackend, UpstreamRequest,
    };

    #[doc(hidden)]
    pub use crate::released::names::trace_report::{Answer, Backend, Considered, Logged, Observed, Sent, Treatment};
}

pub mod request {
    pub use gateway_trace::request::{Protocol, Request};
}

pub mod serving {
    pub use gateway_inspect::serving::Publication;
}
