//! An archive with what a control plane has and says, to be asked where there is no cluster.

pub mod archive;
pub mod recorded;

/// The file in which the archive says what it is: a [`Recording`](gateway_shared::explain::recording::Recording).
pub const ABOUT: &str = "bundle.json";
/// The folder with the objects, a list a kind.
pub const OBJECTS: &str = "objects";
/// The configuration file of the control plane.
pub const CONFIGURATION: &str = "envoy-gateway.yaml";
/// What the agent said: the version it is of, every object in a line, every object explained, and every proxy.
pub const VERSION: &str = "answers/version.json";
/// Every object in a line.
pub const STATUS: &str = "answers/status.json";
/// Every object explained.
pub const REPORTS: &str = "answers/explanations.json";
/// Every proxy.
pub const PROXIES: &str = "answers/proxies.json";
/// What proxies were served.
pub const SERVED: &str = "answers/snapshot.json";
/// What proxies had.
pub const HELD: &str = "answers/config.json";
/// What passed in the seconds before.
pub const TRAFFIC: &str = "answers/stats.json";
/// What hung on what.
pub const GRAPH: &str = "answers/graph.json";
/// How much proxies logged.
pub const LEVELS: &str = "answers/log-level.json";
/// What each proxy was started with, where that was asked for.
pub const BOOTSTRAPS: &str = "proxies/bootstraps.json";
/// What stands before the name of a proxy in that of its log, where that was asked for.
pub const LOGS: &str = "proxies/logs/";
