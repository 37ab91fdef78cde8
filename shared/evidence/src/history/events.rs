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

/// A drain is stored as the restart of no proxy in particular, since a new variant would break programs that match on these.
/// Like a restart, it is an effect and no edit.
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
}
