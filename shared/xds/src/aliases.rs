//! This crate as `gateway-shared` exports it: with the earlier names of renamed items. The workspace uses none of them.

#![expect(missing_docs, reason = "the modules only repeat those of the crate")]

pub use crate::*;

#[deprecated]
#[doc(hidden)]
pub use self::hook_response_error as unfit;
#[deprecated]
#[doc(hidden)]
pub type Options = XdsBuildOptions;
#[deprecated]
#[doc(hidden)]
pub type Problem = XdsProblem;
#[deprecated]
#[doc(hidden)]
pub type Cache = XdsBuildCache;
#[deprecated]
#[doc(hidden)]
pub type Draft = DraftXds;
#[deprecated]
#[doc(hidden)]
pub type Translated = TranslatedXds;

pub mod message {
    pub use crate::message::*;

    pub mod json {
        pub use crate::message::json::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::FieldNaming as Naming;
    }
}

pub mod request_log {
    pub use crate::request_log::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::LogClass as Class;
    #[deprecated]
    #[doc(hidden)]
    pub use self::LogStream as Log;
    #[deprecated]
    #[doc(hidden)]
    pub type Line<'l> = RequestLogLine<'l>;
    #[deprecated]
    #[doc(hidden)]
    pub const TOKEN_BUCKET_TYPE_URL: &str = "type.googleapis.com/envoy.type.v3.TokenBucket";
    #[deprecated]
    #[doc(hidden)]
    pub const CONNECTIONS: LogStream = LogStream {
        name: "gateway-agent/http-connections/1",
        delay: REQUESTS.delay,
    };

    #[doc(hidden)]
    impl LogClass {
        #[deprecated]
        pub const fn of_connection(line: &ConnectionLine<'_>) -> Self {
            if line.flags.is_empty() {
                Self::Connection
            } else {
                Self::FlaggedConnection
            }
        }
        #[deprecated]
        pub const fn bucket_name(self) -> &'static str {
            match self {
                Self::ClientError => "gateway-agent/client-errors",
                Self::Failure | Self::FlaggedRequest => "gateway-agent/failures",
                Self::Success | Self::Slow => "gateway-agent/successes",
                Self::FlaggedConnection => "gateway-agent/flagged-connections",
                Self::Connection | Self::RouteConnection => "gateway-agent/connections",
            }
        }

        #[deprecated]
        pub fn bucket(self) -> crate::message::pb::wkt::Any {
            use crate::message::values::{seconds, uint32};
            let per_second = match self {
                Self::ClientError | Self::Failure | Self::FlaggedRequest | Self::FlaggedConnection => 50,
                Self::Success | Self::Slow | Self::Connection | Self::RouteConnection => 15,
            };
            crate::message::encode::pack(&crate::message::pb::types::TokenBucket {
                max_tokens: 2_000,
                tokens_per_fill: Some(uint32(per_second)),
                fill_interval: Some(seconds(1)),
            })
        }
    }
}

pub mod table {
    pub use crate::table::*;

    #[deprecated]
    #[doc(hidden)]
    pub use self::XdsResourceChange as Change;
    #[deprecated]
    #[doc(hidden)]
    pub type Table = XdsResources;
    #[deprecated]
    #[doc(hidden)]
    pub type TypeTable = ResourcesOfType;
}
