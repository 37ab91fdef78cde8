//! Policy attachment and precedence: which policies apply to an object, resolved the same way for every kind.

pub mod applied;
pub mod apply;
pub mod attached;
pub mod decision;
pub(super) mod deprecated;
pub(crate) mod grpc_health_check;
pub(crate) mod of_backend;
pub mod of_listener;
pub mod of_route;
pub(crate) mod own_cluster;
mod route_decisions;
mod rule_backends;
pub(super) mod source;
pub mod spec;
