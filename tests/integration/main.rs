//! The tests that run the core, the agent and the plugin in this process.

mod api_fields;
mod bad_input;
mod chart;
mod cli_page;
mod conventions;
mod crds;
mod envoy_descriptors;
mod explain_errors;
mod features;
mod findings_page;
mod incremental;
mod ir_round_trip;
mod manifest_forms;
mod neighbors;
mod plugin;
mod policy_fields;
mod reference;
mod trees;
mod xds_incremental;
mod xds_protocol;
