//! The released paths below `trace`.

pub use gateway_inspect::serving;
pub use gateway_trace::{AmbiguousGateway, gateways_to_tell_by_address, predict, request, trace};

#[deprecated]
#[doc(hidden)]
pub use self::AmbiguousGateway as Unclear;

/// How far a trace without an agent describes the running proxies.
pub mod direct {
    pub use gateway_offline::cluster::trace::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::with_uncertainty as qualified;
}

pub mod journey {
    pub use gateway_inspect::journey::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Noted = RecordedChange;
    #[deprecated]
    #[doc(hidden)]
    pub type Reached = ProxyArrival;
}

pub mod live {
    pub use gateway_trace::live::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::LiveProbe as Probe;
    #[deprecated]
    #[doc(hidden)]
    pub type Target = LiveTarget;

    pub mod access_log {
        pub use gateway_trace::live::access_log::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::AccessLogEntry as Entry;
    }
}

pub mod report {
    pub use gateway_trace::report::*;

    #[deprecated]
    #[doc(hidden)]
    pub type Answer = ExpectedResponse;
    #[deprecated]
    #[doc(hidden)]
    pub type Backend = TracedBackend;
    #[deprecated]
    #[doc(hidden)]
    pub type Considered = RouteCandidate;
    #[deprecated]
    #[doc(hidden)]
    pub type Logged = LoggedRequest;
    #[deprecated]
    #[doc(hidden)]
    pub type Observed = LiveResult;
    #[deprecated]
    #[doc(hidden)]
    pub type Sent = UpstreamRequest;
    #[deprecated]
    #[doc(hidden)]
    pub type Treatment = FilterStep;
}
