//! The released classes and token buckets of a request log with a rate limit. Proxies now log every request.

use envoy_types::pb::envoy::r#type::v3::TokenBucket;
use envoy_types::pb::google::protobuf::{Any, Duration, UInt32Value};
use gateway_xds::request_log::{ConnectionLine, LogStream, RequestLogLine};

use super::log_sampling::SamplingClass;

#[deprecated]
pub const TOKEN_BUCKET_TYPE_URL: &str = "type.googleapis.com/envoy.type.v3.TokenBucket";
#[deprecated]
pub const REQUESTS: LogStream = LogStream {
    name: "gateway-agent/requests",
    delay: std::time::Duration::from_millis(200),
};
#[deprecated]
pub const CONNECTIONS: LogStream = LogStream {
    name: "gateway-agent/connections",
    delay: REQUESTS.delay,
};

#[deprecated(note = "proxies log every request")]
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

#[cfg(test)]
mod tests {
    use super::{LogClass, RequestLogLine};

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
