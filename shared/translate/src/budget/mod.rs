//! Limits on what one Route, and the Routes of one namespace, cost the agent and the proxies.
//!
//! `measure` sizes IR before it is copied, and `meter` sums that for one Route. `admission` then serves the Route, or
//! replaces it with its `stand_in`. `sums` keeps the sums of the namespaces. `limits` reads the GatewayClass.

pub(crate) mod admission;
pub(crate) mod copies;
pub(crate) mod cost;
pub(crate) mod large_policies;
pub mod limits;
pub(crate) mod measure;
pub(crate) mod meter;
pub(crate) mod refusal;
mod stand_in;
pub(crate) mod sums;
mod wider_matches;
