//! The five layers a Route passes, each with what can be wrong there.

pub(super) mod attachment;
pub(super) mod delivery;
pub(crate) mod endpoints;
pub(super) mod intermediate;
pub(super) mod listener_refusal;
pub mod nack;
pub(super) mod parent_fault;
mod rate_limits;
pub(super) mod reference_fault;
pub(super) mod remedy;
mod requests;
mod rollout;
pub(super) mod shadow;
pub(super) mod snapshot;
pub(super) mod traffic;
pub(super) mod weights;
