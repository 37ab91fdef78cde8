//! The loggers that a listener has, and what an entry of each stands for.

use super::classes::SamplingClass;
use super::line::{ConnectionLine, RequestLogLine};

/// How many requests an entry of [`REQUEST_SAMPLE`](super::REQUEST_SAMPLE) or
/// [`CONNECTION_SAMPLE`](super::CONNECTION_SAMPLE) stands for.
pub const SAMPLE_ONE_IN: u32 = 250;

/// What a set of loggers is attached to. The sources differ in how Envoy sorts their entries into classes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogSource {
    /// A connection manager without gRPC filters. It doesn't check the gRPC status, which would cost time.
    Requests,
    /// A connection manager with a gRPC filter.
    GrpcRequests,
    /// A listener without TCP and TLS routes.
    Connections,
    /// A listener with TCP or TLS routes.
    RouteConnections,
}

impl LogSource {
    const ALL: [Self; 4] = [
        Self::Requests,
        Self::GrpcRequests,
        Self::Connections,
        Self::RouteConnections,
    ];

    const fn name(self) -> &'static str {
        match self {
            Self::Requests => "requests",
            Self::GrpcRequests => "grpc-requests",
            Self::Connections => "http-connections",
            Self::RouteConnections => "route-connections",
        }
    }

    /// Whether its entries are requests, and not connections.
    pub const fn has_requests(self) -> bool {
        matches!(self, Self::Requests | Self::GrpcRequests)
    }

    /// The class of its ordinary entries.
    pub(super) const fn main_class(self) -> SamplingClass {
        match self {
            Self::Requests | Self::GrpcRequests => SamplingClass::Success,
            Self::Connections => SamplingClass::Connection,
            Self::RouteConnections => SamplingClass::RouteConnection,
        }
    }

    /// The class of its flagged entries, if they have one.
    pub(super) const fn flagged_class(self) -> Option<SamplingClass> {
        match self {
            Self::Requests | Self::GrpcRequests => Some(SamplingClass::FlaggedRequest),
            Self::Connections => None,
            Self::RouteConnections => Some(SamplingClass::FlaggedConnection),
        }
    }

    /// Its loggers: the complete one, one for each sampling rate, and the sample of the flagged class.
    pub(super) fn loggers(self) -> Vec<SamplingLogger> {
        let logger = |weight: &u32, is_for_flagged| SamplingLogger {
            source: self,
            weight: *weight,
            is_for_flagged,
        };
        let mut loggers = Vec::new();
        for weight in self.main_class().weights() {
            loggers.push(logger(weight, false));
        }
        if let Some(flagged) = self.flagged_class() {
            loggers.extend(flagged.weights().iter().skip(1).map(|weight| logger(weight, true)));
        }
        loggers
    }
}

/// One access logger with a fixed sampling rate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SamplingLogger {
    /// What it is attached to.
    pub source: LogSource,
    /// How many requests or connections an entry stands for.
    pub weight: u32,
    /// Whether it has the sample of the flagged class.
    pub(super) is_for_flagged: bool,
}

impl SamplingLogger {
    /// The logger with this `log_name`.
    pub fn named(name: &str) -> Option<Self> {
        let (source, _weight) = name.strip_prefix("gateway-agent/")?.split_once('/')?;
        let source = LogSource::ALL.into_iter().find(|known| known.name() == source)?;
        source.loggers().into_iter().find(|logger| logger.name() == name)
    }

    /// Its `log_name`.
    pub fn name(self) -> String {
        let kind = if self.is_for_flagged { "flagged-" } else { "" };
        format!("gateway-agent/{}/{kind}{}", self.source.name(), self.weight)
    }

    /// The class of a request in this log, and its flagged class if it has one. `None` if another logger counts it.
    pub fn classes_of_request(self, line: &RequestLogLine<'_>) -> Option<(SamplingClass, Option<SamplingClass>)> {
        let grpc_status = if self.source == LogSource::GrpcRequests {
            line.grpc_status
        } else {
            None
        };
        let is_flagged = SamplingClass::of_request(line) == SamplingClass::FlaggedRequest;
        self.classes(SamplingClass::ignoring_flags(line, grpc_status), is_flagged)
    }

    /// The same for a connection.
    pub fn classes_of_connection(self, line: &ConnectionLine<'_>) -> Option<(SamplingClass, Option<SamplingClass>)> {
        self.classes(self.source.main_class(), !line.flags.is_empty())
    }

    fn classes(self, class: SamplingClass, is_flagged: bool) -> Option<(SamplingClass, Option<SamplingClass>)> {
        let flagged = if is_flagged { self.source.flagged_class() } else { None };
        // Envoy can't keep flagged entries out of the other samples.
        let is_copy = flagged.is_some() && self.weight > 1 && !self.is_for_flagged;
        if is_copy { None } else { Some((class, flagged)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_logger_is_found_by_its_name_and_no_other_weight_is() {
        for logger in LogSource::ALL.into_iter().flat_map(LogSource::loggers) {
            assert_eq!(SamplingLogger::named(&logger.name()), Some(logger));
        }
        for unknown in [
            "gateway-agent/requests",
            "gateway-agent/requests/0",
            "gateway-agent/requests/999",
        ] {
            assert_eq!(SamplingLogger::named(unknown), None);
        }
    }
}
