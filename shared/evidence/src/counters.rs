//! The counters of one Envoy that show what its request log can't. A counter has no times, so the agent compares it with
//! its value at earlier queries.

use std::collections::BTreeMap;

use envoy_types::pb::envoy::config::cluster::v3::Cluster;
use gateway_xds::table::{ResourceType, XdsResources};
use prost::Message as _;

/// The name that Envoy's statistics have for the cluster `name`.
pub fn stat_name(table: &XdsResources, name: &str) -> String {
    if let Some(resource) = table.of(ResourceType::Cluster).get(name)
        && let Ok(cluster) = Cluster::decode(resource.body.as_ref())
        && !cluster.alt_stat_name.is_empty()
    {
        return cluster.alt_stat_name.replace(':', "_");
    }
    name.replace(':', "_")
}

/// The counters of one Envoy.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Counters {
    /// The entries of the request log; the errors are those that Envoy dropped.
    pub log_entries: CounterPeriod,
    /// How many connections lacked a valid PROXY protocol header since Envoy started.
    pub missing_proxy_headers: u64,
    /// The runs of Lua scripts, by the stat prefix of their connection manager.
    pub scripts: BTreeMap<String, CounterPeriod>,
    /// The latest error of a Lua script in Envoy's log.
    pub script_error: Option<ScriptError>,
    /// The datagrams to each cluster, by its stat name.
    pub datagrams: BTreeMap<String, CounterPeriod>,
    /// The datagrams that an authorization rule dropped, at any listener.
    pub denied_datagrams: CounterPeriod,
    /// When the endpoints of each cluster last responded without an error. A cluster that never did is left out.
    /// Only a replica of an earlier release reads it.
    pub successes: BTreeMap<String, LastIncrease>,
}

/// The counts of the latest period in which there were any.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct CounterPeriod {
    /// How many attempts there were.
    pub attempts: u64,
    /// How many failed.
    pub errors: u64,
    /// How many replies came back.
    pub replies: u64,
    /// Whether it may have ended within the window, and with the current endpoints.
    pub is_recent: bool,
    /// Whether it is known to have begun lately. Otherwise it may reach back to the start of Envoy.
    pub is_short: bool,
}

/// When a counter last grew, in milliseconds before the query.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LastIncrease {
    /// It hasn't grown for at least this long.
    pub at_least: u64,
    /// It has grown within this time, if that is known.
    pub at_most: Option<u64>,
}

/// An error that a Lua script raised.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ScriptError {
    /// The line of the script.
    pub line: u32,
    /// The message.
    pub message: String,
    /// The least age of this error and of some earlier ones of any script, in milliseconds, the latest first.
    pub ages: Vec<u64>,
}
