//! Reports on the Gateways and Routes of other controllers, by the rules of Gateway API alone.
//!
//! `gateway-offline` translates a copy of the objects in which their classes are ours (`owners`). `layers` takes an
//! object's layers from that translation, and `specification` removes what only holds for Envoy Gateway. In a cluster,
//! the statuses that the controller wrote decide (`stored`).

mod features;
pub mod layers;
pub mod owners;
pub mod ports;
pub mod published;
mod specification;
mod stored;
