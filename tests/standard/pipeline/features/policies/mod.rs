//! Policies and patches.

mod backend_traffic_policy;
mod client_limits;
mod client_traffic_policy;
mod filter_configs;
mod left_out_settings;
mod lua;
mod patches;
mod policy_grants;
mod protection_placement;
mod protection_strength;
mod security_policy;
mod tenant_policies;
mod unenforced_policies;
