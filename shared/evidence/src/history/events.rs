//! The changes that the history keeps beside the traffic.

use std::sync::Arc;

use gateway_findings::report::ReportedObject;
use gateway_translate::engine::assembly::RouteId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::requests::RuleId;

/// One change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryEvent {
    /// When the agent saw it, in milliseconds since 1970.
    pub at: u64,
    /// The object that changed: the Service for its endpoints, and the Gateway for its proxies.
    pub object: ReportedObject,
    /// What happened to it.
    pub detail: EventDetail,
    /// The fleets that it concerned at that time.
    pub fleets: Vec<Arc<str>>,
    /// The Routes that it concerned at that time; `None` for all Routes of its fleets.
    #[serde(serialize_with = "write_routes", deserialize_with = "read_routes")]
    pub routes: Option<Vec<RouteId>>,
}

fn write_routes<S: Serializer>(routes: &Option<Vec<RouteId>>, serializer: S) -> Result<S::Ok, S::Error> {
    let name = |route: &RouteId| RuleId::of_route(route.kind.kind(), &route.key);
    let names: Option<Vec<String>> = routes.as_ref().map(|routes| routes.iter().map(name).collect());
    names.serialize(serializer)
}

/// A Route of a kind that only a newer agent replica knows is left out.
fn read_routes<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Vec<RouteId>>, D::Error> {
    let names = Option::<Vec<String>>::deserialize(deserializer)?;
    Ok(names.map(|names| names.iter().filter_map(|name| RuleId::route(name)).collect()))
}

/// What happened to an object.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EventDetail {
    /// It was created.
    Created {
        /// The field manager that wrote it.
        manager: Option<String>,
    },
    /// Some of its fields changed.
    Changed {
        /// Their paths. The values aren't kept.
        fields: Vec<String>,
        /// The field manager that wrote them.
        manager: Option<String>,
    },
    /// It was deleted.
    Deleted,
    /// Ready endpoints came or went.
    Endpoints {
        /// How many came.
        added: usize,
        /// How many went.
        removed: usize,
    },
    /// One of its proxies ended, and was started again.
    ProxyRestarted {
        /// The proxy.
        proxy: String,
        /// How it ended, such as `signal 9` or `OOMKilled`.
        reason: String,
    },
}

/// In place of a proxy's name, it marks an [`EventDetail::proxies`].
const ALL_PROXIES: &str = "*";

/// A drain, and proxies that come or go, are stored as the restart of no proxy in particular, since a new variant would
/// break programs that match on these. Like a restart, they are effects and no edits.
#[doc(hidden)]
impl EventDetail {
    /// The proxies of the Gateway began to drain the connections of these `listeners`.
    pub const fn drain(listeners: String) -> Self {
        Self::ProxyRestarted {
            proxy: String::new(),
            reason: listeners,
        }
    }

    /// Whether it is a [`Self::drain`].
    pub const fn is_drain(&self) -> bool {
        matches!(self, Self::ProxyRestarted { proxy, reason: _ } if proxy.is_empty())
    }

    /// Ready proxies of the Gateway were `added` or `removed`, after which it had so many `ready` ones.
    pub fn proxies(added: usize, removed: usize, ready: usize) -> Self {
        Self::ProxyRestarted {
            proxy: ALL_PROXIES.to_owned(),
            reason: format!("{added} {removed} {ready}"),
        }
    }

    /// The arguments of [`Self::proxies`], if it is such an event.
    pub fn proxy_counts(&self) -> Option<(usize, usize, usize)> {
        let Self::ProxyRestarted { proxy, reason } = self else {
            return None;
        };
        if proxy != ALL_PROXIES {
            return None;
        }
        let mut counts = reason.split(' ').map_while(|count| count.parse().ok());
        Some((counts.next()?, counts.next()?, counts.next()?))
    }

    /// Whether a proxy really ended and was started again.
    pub fn is_restart(&self) -> bool {
        matches!(self, Self::ProxyRestarted { .. }) && !self.is_drain() && self.proxy_counts().is_none()
    }
}

/// When each outage of the fleet `ir_key` among `events` began and ended.
pub(super) fn times_without_proxy(events: &[HistoryEvent], ir_key: &str) -> Vec<(u64, Option<u64>)> {
    let mut times = Vec::new();
    let mut began = None;
    for event in events {
        if let Some((_, _, ready)) = event.detail.proxy_counts()
            && event.fleets.iter().any(|fleet| **fleet == *ir_key)
        {
            if ready == 0 {
                began = began.or(Some(event.at));
            } else if let Some(start) = began.take() {
                times.push((start, Some(event.at)));
            }
        }
    }
    times.extend(began.map(|start| (start, None)));
    times
}
