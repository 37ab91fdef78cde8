//! An archive of a control plane's objects and the agent's responses, which can be queried without a cluster.

pub mod archive;
mod configuration;
pub(crate) mod contents;
mod rejections;
pub mod support_bundle;
mod unpacking;

use gateway_findings::report::Recording;
use serde::{Deserialize, Serialize};

/// The content of [`METADATA`].
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct BundleMetadata {
    #[serde(flatten)]
    pub(crate) recording: Recording,
    /// Whether the recorded answers have their links. An older bundle may have them only as text.
    #[serde(default)]
    pub(crate) has_links: bool,
}

/// The archive's metadata: a [`Recording`].
pub const METADATA: &str = "bundle.json";
/// The folder with the objects, one list per kind.
pub const OBJECTS: &str = "objects";
/// The configuration file of the control plane.
pub const CONFIGURATION: &str = "envoy-gateway.yaml";
/// The agent's version.
pub const VERSION: &str = "answers/version.json";
/// The status rows of all objects.
pub const STATUS: &str = "answers/status.json";
/// The `explain` reports of all objects.
pub const REPORTS: &str = "answers/explanations.json";
/// The list of proxies.
pub const PROXIES: &str = "answers/proxies.json";
/// The xDS resources that were served to proxies.
pub const SERVED_RESOURCES: &str = "answers/snapshot.json";
/// The xDS resources that proxies had loaded.
pub const LOADED_RESOURCES: &str = "answers/config.json";
/// The traffic stats for the seconds before the archive was made.
pub const TRAFFIC: &str = "answers/stats.json";
/// The dependency graph of the objects.
pub const GRAPH: &str = "answers/graph.json";
/// The log levels of the proxies.
pub const LEVELS: &str = "answers/log-level.json";
/// The bootstrap of each proxy, with `--with-proxies`.
pub const BOOTSTRAPS: &str = "proxies/bootstraps.json";
/// The path prefix of the proxy logs, with `--with-proxies`. The proxy's name follows it.
pub const LOGS: &str = "proxies/logs/";
