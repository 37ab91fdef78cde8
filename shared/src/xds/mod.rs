//! `gateway-xds`, with the earlier names of renamed items.

mod log_sampling;

pub use gateway_xds::*;

// These private items hide those of the same name, which only the agent's xDS server needs.
#[expect(hidden_glob_reexports, reason = "not released")]
mod filter_slots {}
#[expect(hidden_glob_reexports, reason = "not released")]
mod kept_names {}
#[expect(hidden_glob_reexports, reason = "not released")]
mod served_endpoints {}
#[expect(hidden_glob_reexports, dead_code, reason = "not released")]
enum MetadataScope {}

#[doc(hidden)]
pub use crate::xds as aliases;

#[deprecated]
#[doc(hidden)]
pub use self::hook_response_error as unfit;
#[deprecated]
#[doc(hidden)]
pub use self::{without_content_hash as usual_name, without_hashes as plain_name};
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
    pub use gateway_xds::message::*;

    #[expect(hidden_glob_reexports, reason = "not released")]
    mod decode {}

    pub mod json {
        pub use gateway_xds::message::json::*;

        #[deprecated]
        #[doc(hidden)]
        pub use self::FieldNaming as Naming;
    }
}

#[expect(deprecated, reason = "the deprecated items refer to each other")]
pub mod request_log {
    use envoy_types::pb::envoy::r#type::v3::TokenBucket;
    use envoy_types::pb::google::protobuf::{Any, Duration, UInt32Value};
    pub use gateway_xds::request_log::*;

    pub use super::log_sampling::{LogSource, LogWeights, SamplingClass, SamplingLogger};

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
    pub const REQUESTS: LogStream = LogStream {
        name: "gateway-agent/requests",
        delay: std::time::Duration::from_millis(200),
    };
    #[deprecated]
    #[doc(hidden)]
    pub const CONNECTIONS: LogStream = LogStream {
        name: "gateway-agent/connections",
        delay: REQUESTS.delay,
    };

    #[deprecated(note = "proxies log every request")]
    #[doc(hidden)]
    #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
    pub enum LogClass {
        ClientError,
        Failure,
        Success,
        FlaggedConnection,
        Connection,
    }

    impl LogClass {
        pub const ALL: [Self; 5] = [
            Self::ClientError,
            Self::Failure,
            Self::Success,
            Self::FlaggedConnection,
            Self::Connection,
        ];

        pub fn of_request(line: &RequestLogLine<'_>) -> Self {
            match SamplingClass::of_request(line) {
                SamplingClass::ClientError => Self::ClientError,
                SamplingClass::Failure | SamplingClass::FlaggedRequest => Self::Failure,
                SamplingClass::Success | SamplingClass::Slow => Self::Success,
                SamplingClass::FlaggedConnection => Self::FlaggedConnection,
                SamplingClass::Connection | SamplingClass::RouteConnection => Self::Connection,
            }
        }

        pub const fn of_connection(line: &ConnectionLine<'_>) -> Self {
            if line.flags.is_empty() {
                Self::Connection
            } else {
                Self::FlaggedConnection
            }
        }

        pub const fn bucket_name(self) -> &'static str {
            match self {
                Self::ClientError => "gateway-agent/client-errors",
                Self::Failure => "gateway-agent/failures",
                Self::Success => "gateway-agent/successes",
                Self::FlaggedConnection => "gateway-agent/flagged-connections",
                Self::Connection => "gateway-agent/connections",
            }
        }

        pub fn bucket(self) -> Any {
            let per_second = match self {
                Self::ClientError | Self::Failure | Self::FlaggedConnection => 50,
                Self::Success | Self::Connection => 15,
            };
            gateway_xds::message::encode::pack(&TokenBucket {
                max_tokens: 2_000,
                tokens_per_fill: Some(UInt32Value { value: per_second }),
                fill_interval: Some(Duration { seconds: 1, nanos: 0 }),
            })
        }
    }
}

pub mod table {
    pub use gateway_xds::table::*;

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

#[cfg(test)]
#[expect(deprecated, reason = "it tests the deprecated items")]
mod tests {
    use super::request_log::{LogClass, RequestLogLine};

    #[test]
    fn log_class_has_five_classes_and_takes_flagged_requests_for_failures_and_slow_ones_for_successes() {
        let [client_error, failure, success, _, _] = LogClass::ALL;
        for (status, flags, class) in [
            (404, "NR", client_error),
            (503, "", failure),
            (200, "DC", failure),
            (200, "", success),
        ] {
            let line = RequestLogLine {
                status,
                flags,
                milliseconds: 5_000,
                ..RequestLogLine::default()
            };
            assert_eq!(LogClass::of_request(&line), class, "{line:?}");
        }
    }
}
