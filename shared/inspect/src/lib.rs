//! Reports on proxies for people and scripts: their resources, their statistics, the objects that their names refer to,
//! and when a change reached them.

#[macro_use(serde_object)]
extern crate gateway_api;
#[macro_use(output_struct)]
extern crate gateway_findings;
#[macro_use]
extern crate macro_rules_attribute;

pub mod access_log;
pub mod journey;
pub mod levels;
pub mod parts;
pub mod representation;
pub mod resources;
pub mod serving;
pub mod stat_names;
pub mod timeline;
pub mod traffic;
pub mod trends;

/// The request header in which the plugin names the cluster for the dashboard. Only a kubeconfig has that name.
pub const DASHBOARD_CLUSTER_HEADER: &str = "x-gateway-cluster";
