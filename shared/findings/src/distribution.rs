//! Where recent connections and requests stopped, as a part of a report.

use serde::{Deserialize, Serialize};

use crate::words::count;

/// What became of everything that arrived at a listener or a Route lately. `total` is `passed` plus all `stops`.
#[apply(output_struct!)]
pub struct Distribution {
    /// The listeners; absent for a Route.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub listener: String,
    /// What is counted: `connection`, `request` or `datagram`.
    pub unit: String,
    /// How many arrived.
    pub total: u64,
    /// How many a Route served, or a listener passed on.
    pub passed: u64,
    /// The others, in the order of their stages.
    pub stops: Vec<Stop>,
    /// Whether the counts are estimated from a sample.
    pub estimated: bool,
    /// How many have reached a backend and not ended yet, including streams. They are no part of `total`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub in_flight: u64,
    /// How many wait for a connection to a backend. They are no part of `total`.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub queued: u64,
}

fn is_zero<N: Default + PartialEq>(number: &N) -> bool {
    *number == N::default()
}

/// Connections or requests that ended at one stage, in one way.
#[apply(output_struct!)]
pub struct Stop {
    /// Where they ended.
    pub stage: Stage,
    /// How many there were.
    pub count: u64,
    /// What happened to them, worded to follow their number.
    pub outcome: String,
}

/// The stages that traffic passes, in order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum Stage {
    /// Envoy accepts the connection.
    Connection,
    /// Envoy reads the PROXY protocol header.
    ProxyHeader,
    /// Envoy chooses a listener by the server name, and completes the TLS handshake.
    Handshake,
    /// Envoy parses the request.
    Request,
    /// Envoy matches a route.
    Route,
    /// Filters authenticate, authorize and limit the request.
    Filter,
    /// Envoy connects to an endpoint, and waits for its response.
    Upstream,
    /// The client gets the response, to its end.
    Response,
}

impl Stage {
    /// The display name.
    pub const fn label(self) -> &'static str {
        match self {
            Self::Connection => "connection",
            Self::ProxyHeader => "PROXY header",
            Self::Handshake => "TLS handshake",
            Self::Request => "request",
            Self::Route => "route match",
            Self::Filter => "filters",
            Self::Upstream => "upstream",
            Self::Response => "response",
        }
    }
}

impl Distribution {
    /// `120 connections`, or `about 9000 requests`.
    pub fn arrived(&self) -> String {
        let about = if self.estimated { "about " } else { "" };
        let total = usize::try_from(self.total).unwrap_or(usize::MAX);
        format!("{about}{}", count(total, &self.unit))
    }

    /// The word for those that didn't stop.
    pub fn passed_as(&self) -> &'static str {
        match (self.listener.is_empty(), self.unit.as_str()) {
            (true, _) => "served",
            (false, "request") => "matched a Route",
            (false, _) => "accepted",
        }
    }

    /// `174 in flight, 28 queued`; `None` if all have ended.
    pub fn open_text(&self) -> Option<String> {
        let open = if self.unit == "request" { "in flight" } else { "open" };
        match (self.in_flight, self.queued) {
            (0, 0) => None,
            (in_flight, 0) => Some(format!("{in_flight} {open}")),
            (in_flight, queued) => Some(format!("{in_flight} {open}, {queued} queued")),
        }
    }

    /// `120 connections: 118 failed the TLS handshake (no client certificate), 2 accepted`, and those that are open.
    pub fn text(&self) -> String {
        match self.open_text() {
            Some(open) if self.total == 0 => format!("{open}; no {} has ended lately", self.unit),
            Some(open) => format!("{}; {open}", self.ended_text()),
            None => self.ended_text(),
        }
    }

    fn ended_text(&self) -> String {
        let mut parts = Vec::new();
        for stop in &self.stops {
            parts.push(format!("{} {}", stop.count, stop.outcome));
        }
        parts.push(format!("{} {}", self.passed, self.passed_as()));
        format!("{}: {}", self.arrived(), parts.join(", "))
    }
}
