//! The classes of the log's entries. Each has its own sampling rate, so a flood of one doesn't thin out the others.

use super::line::RequestLogLine;

/// The gRPC statuses of [`SamplingClass::Failure`]. Envoy takes a response without a status for UNKNOWN (2), so that
/// is left out.
pub(super) const GRPC_ERRORS: std::ops::RangeInclusive<u8> = 3..=16;

/// The least duration of a request of [`SamplingClass::Slow`], in milliseconds.
pub(super) const SLOW_MILLISECONDS: u32 = 1_000;

/// The entries that share a sampling rate.
///
/// Envoy can't filter on the absence of response flags. So a flagged class overlaps the others: its entries are logged
/// completely if either of their classes is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SamplingClass {
    /// Requests with a status from 400 to 499.
    ClientError,
    /// Requests with a status of 500 or more, or with a gRPC error.
    Failure,
    /// Other requests that took less than a second.
    Success,
    /// Connections of [`Self::RouteConnection`] with a response flag.
    FlaggedConnection,
    /// Connections to a listener without TCP and TLS routes.
    Connection,
    /// Other requests that took longer.
    Slow,
    /// Requests with a response flag and no status of 400 or more: the response was cut, or there was none.
    FlaggedRequest,
    /// Connections to a listener with TCP or TLS routes.
    RouteConnection,
}

impl SamplingClass {
    /// Every class.
    pub const ALL: [Self; 8] = [
        Self::ClientError,
        Self::Failure,
        Self::Success,
        Self::FlaggedConnection,
        Self::Connection,
        Self::Slow,
        Self::FlaggedRequest,
        Self::RouteConnection,
    ];

    /// The most specific class of a request.
    pub fn of_request(line: &RequestLogLine<'_>) -> Self {
        if line.status < 400 && !line.flags.is_empty() {
            Self::FlaggedRequest
        } else {
            Self::ignoring_flags(line, line.grpc_status)
        }
    }

    /// The class of a request whose gRPC status, as far as its listener checks that, is `grpc_status`.
    pub(super) fn ignoring_flags(line: &RequestLogLine<'_>, grpc_status: Option<u8>) -> Self {
        match line.status {
            400..500 => Self::ClientError,
            500.. => Self::Failure,
            _ if grpc_status.is_some_and(|status| GRPC_ERRORS.contains(&status)) => Self::Failure,
            _ if line.milliseconds >= u64::from(SLOW_MILLISECONDS) => Self::Slow,
            _ => Self::Success,
        }
    }

    /// Its name in runtime keys, and between agent replicas.
    pub const fn name(self) -> &'static str {
        match self {
            Self::ClientError => "client-errors",
            Self::Failure => "failures",
            Self::Success => "successes",
            Self::FlaggedConnection => "flagged-connections",
            Self::Connection => "connections",
            Self::Slow => "slow-requests",
            Self::FlaggedRequest => "flagged-requests",
            Self::RouteConnection => "route-connections",
        }
    }

    /// How many requests an entry can stand for, in ascending order. Each weight costs a logger on every listener, and
    /// divides 10,000.
    pub const fn weights(self) -> &'static [u32] {
        match self {
            Self::ClientError | Self::Failure | Self::Success | Self::Slow | Self::RouteConnection => &[1, 20, 250],
            Self::FlaggedConnection | Self::FlaggedRequest => &[1, 50],
            Self::Connection => &[1, 100],
        }
    }
}
