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

/// What happened to an object, in the form that is stored and released. Read it with [`Self::kind`].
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
    /// A restart of one of its proxies, a drain, or scaling.
    ProxyRestarted {
        /// The proxy; empty for a drain, and `*` for scaling.
        proxy: String,
        /// How it ended, such as `signal 9` or `OOMKilled`.
        reason: String,
    },
}

/// What happened to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind<'e> {
    /// It was created.
    Created {
        /// The field manager that wrote it.
        manager: Option<&'e str>,
    },
    /// Some of its fields changed.
    Changed {
        /// Their paths.
        fields: &'e [String],
        /// The field manager that wrote them.
        manager: Option<&'e str>,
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
    Restart {
        /// The proxy.
        proxy: &'e str,
        /// How it ended, such as `signal 9` or `OOMKilled`.
        reason: &'e str,
    },
    /// Its proxies began to drain connections.
    Drain {
        /// Where, such as `listeners http and https`.
        listeners: &'e str,
    },
    /// Ready proxies came or went.
    Scaling {
        /// How many came.
        added: usize,
        /// How many went.
        removed: usize,
        /// How many were ready afterwards.
        ready: usize,
    },
}

impl EventKind<'_> {
    /// Whether it happened to proxies. Such an event is an effect, and not a change of an object.
    pub const fn is_of_proxies(self) -> bool {
        matches!(self, Self::Restart { .. } | Self::Drain { .. } | Self::Scaling { .. })
    }
}

/// In place of a proxy's name, it marks [`EventKind::Scaling`].
const ALL_PROXIES: &str = "*";

impl EventDetail {
    /// An [`EventKind::Restart`].
    pub const fn restart(proxy: String, reason: String) -> Self {
        Self::ProxyRestarted { proxy, reason }
    }

    /// An [`EventKind::Drain`].
    pub const fn drain(listeners: String) -> Self {
        Self::restart(String::new(), listeners)
    }

    /// An [`EventKind::Scaling`].
    pub fn proxies(added: usize, removed: usize, ready: usize) -> Self {
        Self::restart(ALL_PROXIES.to_owned(), format!("{added} {removed} {ready}"))
    }

    /// What happened.
    pub fn kind(&self) -> EventKind<'_> {
        match self {
            Self::Created { manager } => EventKind::Created {
                manager: manager.as_deref(),
            },
            Self::Changed { fields, manager } => EventKind::Changed {
                fields,
                manager: manager.as_deref(),
            },
            Self::Deleted => EventKind::Deleted,
            &Self::Endpoints { added, removed } => EventKind::Endpoints { added, removed },
            Self::ProxyRestarted { proxy, reason } if proxy.is_empty() => EventKind::Drain { listeners: reason },
            Self::ProxyRestarted { proxy, reason } => {
                let mut counts = reason.split(' ').map_while(|count| count.parse().ok());
                match (proxy.as_str(), counts.next(), counts.next(), counts.next()) {
                    (ALL_PROXIES, Some(added), Some(removed), Some(ready)) => {
                        EventKind::Scaling { added, removed, ready }
                    }
                    _ => EventKind::Restart { proxy, reason },
                }
            }
        }
    }
}

/// When each outage of the fleet `ir_key` among `events` began and ended.
pub(super) fn times_without_proxy(events: &[HistoryEvent], ir_key: &str) -> Vec<(u64, Option<u64>)> {
    let mut times = Vec::new();
    let mut began = None;
    for event in events {
        if let EventKind::Scaling { ready, .. } = event.detail.kind()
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
