//! Filter slots, which keep a listener unchanged when the filters of its routes change.
//!
//! On the wire, a connection manager has disabled ECDS filters in the place of those that routes need. Each slot takes
//! any kind of filter, because every slot costs every request a little, and a few for each kind would be too many.
//!
//! The number of slots and the filters depend only on the table. Which filter is in which slot depends on what a proxy
//! had before, so the xDS server chooses that ([`SlotPlan::assign`]) and writes it into the routes ([`SlotPlan::bind`]).

mod assignment;
mod basic_auth;
mod inputs;
mod jwt;
mod kinds;
pub(crate) mod listeners;
mod local_rate_limit;
mod no_slots;
mod parts;
mod patch_targets;
mod path_steps;
mod plan;
pub(crate) mod renewal;
mod routes;

pub use assignment::{SlotContent, StateLoss};
pub use inputs::patch_that_ends_slots;
pub use kinds::{SLOT_TYPE_URL, refusing_filter, slot_filter_types, slot_resource};
pub use no_slots::NoSlots;
pub use renewal::{Renewals, latest_renewals, renewed_name, with_renewals};

pub use crate::table::slot_plan::{SlotFilter, SlotInputs, SlotPlan, Tenants};
