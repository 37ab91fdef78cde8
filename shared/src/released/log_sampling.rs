//! The released types for a sampled request log. Proxies now log every request.

use std::collections::BTreeMap;

use envoy_types::pb::envoy::service::runtime::v3::Runtime;
use envoy_types::pb::google::protobuf as wkt;
use gateway_xds::message::encode::pack;
use gateway_xds::request_log::{ConnectionLine, RUNTIME_LAYER, RequestLogLine};

const GRPC_ERRORS: std::ops::RangeInclusive<u8> = 3..=16;

const SLOW_MILLISECONDS: u32 = 1_000;

#[deprecated(note = "proxies log every request")]
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SamplingClass {
    ClientError,
    Failure,
    Success,
    FlaggedConnection,
    Connection,
    Slow,
    FlaggedRequest,
    RouteConnection,
}

impl SamplingClass {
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

    pub fn of_request(line: &RequestLogLine<'_>) -> Self {
        if line.status < 400 && !line.flags.is_empty() {
            Self::FlaggedRequest
        } else {
            Self::ignoring_flags(line, line.grpc_status)
        }
    }

    fn ignoring_flags(line: &RequestLogLine<'_>, grpc_status: Option<u8>) -> Self {
        match line.status {
            400..500 => Self::ClientError,
            500.. => Self::Failure,
            _ if grpc_status.is_some_and(|status| GRPC_ERRORS.contains(&status)) => Self::Failure,
            _ if line.milliseconds >= u64::from(SLOW_MILLISECONDS) => Self::Slow,
            _ => Self::Success,
        }
    }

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

    pub const fn weights(self) -> &'static [u32] {
        match self {
            Self::ClientError | Self::Failure | Self::Success | Self::Slow | Self::RouteConnection => &[1, 20, 250],
            Self::FlaggedConnection | Self::FlaggedRequest => &[1, 50],
            Self::Connection => &[1, 100],
        }
    }
}

#[deprecated(note = "proxies log every request")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LogSource {
    Requests,
    GrpcRequests,
    Connections,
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

    pub const fn has_requests(self) -> bool {
        matches!(self, Self::Requests | Self::GrpcRequests)
    }

    const fn main_class(self) -> SamplingClass {
        match self {
            Self::Requests | Self::GrpcRequests => SamplingClass::Success,
            Self::Connections => SamplingClass::Connection,
            Self::RouteConnections => SamplingClass::RouteConnection,
        }
    }

    const fn flagged_class(self) -> Option<SamplingClass> {
        match self {
            Self::Requests | Self::GrpcRequests => Some(SamplingClass::FlaggedRequest),
            Self::Connections => None,
            Self::RouteConnections => Some(SamplingClass::FlaggedConnection),
        }
    }

    fn loggers(self) -> Vec<SamplingLogger> {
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

#[deprecated(note = "proxies log every request")]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SamplingLogger {
    pub source: LogSource,
    pub weight: u32,
    is_for_flagged: bool,
}

impl SamplingLogger {
    pub fn named(name: &str) -> Option<Self> {
        let (source, _weight) = name.strip_prefix("gateway-agent/")?.split_once('/')?;
        let source = LogSource::ALL.into_iter().find(|known| known.name() == source)?;
        source.loggers().into_iter().find(|logger| logger.name() == name)
    }

    pub fn name(self) -> String {
        let kind = if self.is_for_flagged { "flagged-" } else { "" };
        format!("gateway-agent/{}/{kind}{}", self.source.name(), self.weight)
    }

    pub fn classes_of_request(self, line: &RequestLogLine<'_>) -> Option<(SamplingClass, Option<SamplingClass>)> {
        let grpc_status = if self.source == LogSource::GrpcRequests {
            line.grpc_status
        } else {
            None
        };
        let is_flagged = SamplingClass::of_request(line) == SamplingClass::FlaggedRequest;
        self.classes(SamplingClass::ignoring_flags(line, grpc_status), is_flagged)
    }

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

fn switch_key(class: SamplingClass, weight: u32) -> String {
    format!("gateway_agent.{}.{weight}", class.name())
}

#[deprecated(note = "proxies log every request")]
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogWeights {
    sampled: BTreeMap<SamplingClass, u32>,
}

impl LogWeights {
    pub fn is_complete(&self) -> bool {
        self.sampled.is_empty()
    }

    pub fn of(&self, class: SamplingClass) -> u32 {
        self.sampled.get(&class).copied().unwrap_or(1)
    }

    pub fn raise(&mut self, class: SamplingClass, weight: u32) {
        if let Some(possible) = class.weights().iter().rfind(|possible| **possible <= weight)
            && *possible > self.of(class)
        {
            self.sampled.insert(class, *possible);
        }
    }

    pub fn sampled(&self) -> impl Iterator<Item = (SamplingClass, u32)> {
        self.sampled.iter().map(|(class, weight)| (*class, *weight))
    }

    pub fn runtime_layer(&self) -> wkt::Any {
        let percent = |percent| wkt::Value {
            kind: Some(wkt::value::Kind::NumberValue(percent)),
        };
        let mut layer = wkt::Struct::default();
        for (class, weight) in self.sampled() {
            layer.fields.insert(switch_key(class, 1), percent(0.0));
            layer.fields.insert(switch_key(class, weight), percent(100.0));
        }
        pack(&Runtime {
            name: RUNTIME_LAYER.to_owned(),
            layer: Some(layer),
        })
    }
}
