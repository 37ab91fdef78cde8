//! The token buckets that bound the log's rate in each Envoy. They are xDS resources of their own, so a new rate drains
//! no listener.

use super::line::{ConnectionLine, RequestLogLine};
use crate::message::encode::pack;
use crate::message::pb::types::TokenBucket;
use crate::message::pb::wkt;
use crate::message::values::{seconds, uint32};

/// The type that proxies request their buckets with.
pub const TOKEN_BUCKET_TYPE_URL: &str = "type.googleapis.com/envoy.type.v3.TokenBucket";

/// The entries of one class that a proxy may send at once.
const BURST: u32 = 2_000;

/// The gRPC statuses of [`LogClass::Failure`]. Envoy takes a response without a status for UNKNOWN (2), so that
/// is left out.
pub(super) const GRPC_ERRORS: std::ops::RangeInclusive<u8> = 3..=16;

/// The entries that share a bucket. A flood of one class doesn't displace the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogClass {
    /// Requests with a status from 400 to 499.
    ClientError,
    /// Other requests with an error status or a response flag.
    Failure,
    /// All other requests.
    Success,
    /// Connections with a response flag.
    FlaggedConnection,
    /// All other connections.
    Connection,
}

impl LogClass {
    /// Every class.
    pub const ALL: [Self; 5] = [
        Self::ClientError,
        Self::Failure,
        Self::Success,
        Self::FlaggedConnection,
        Self::Connection,
    ];

    /// The class of a request.
    pub fn of_request(line: &RequestLogLine<'_>) -> Self {
        let is_grpc_error = line.grpc_status.is_some_and(|status| GRPC_ERRORS.contains(&status));
        match line.status {
            400..500 => Self::ClientError,
            500.. => Self::Failure,
            _ if !line.flags.is_empty() || is_grpc_error => Self::Failure,
            _ => Self::Success,
        }
    }

    /// The class of a connection.
    pub const fn of_connection(line: &ConnectionLine<'_>) -> Self {
        if line.flags.is_empty() {
            Self::Connection
        } else {
            Self::FlaggedConnection
        }
    }

    /// The name of its bucket.
    pub const fn bucket_name(self) -> &'static str {
        match self {
            Self::ClientError => "gateway-agent/client-errors",
            Self::Failure => "gateway-agent/failures",
            Self::Success => "gateway-agent/successes",
            Self::FlaggedConnection => "gateway-agent/flagged-connections",
            Self::Connection => "gateway-agent/connections",
        }
    }

    /// The entries that a proxy may send each second.
    const fn per_second(self) -> u32 {
        match self {
            Self::ClientError | Self::Failure | Self::FlaggedConnection => 50,
            Self::Success | Self::Connection => 15,
        }
    }

    /// Its bucket.
    pub fn bucket(self) -> wkt::Any {
        pack(&TokenBucket {
            max_tokens: BURST,
            tokens_per_fill: Some(uint32(self.per_second())),
            fill_interval: Some(seconds(1)),
        })
    }
}
