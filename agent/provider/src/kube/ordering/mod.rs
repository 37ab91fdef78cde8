//! Keeps changes in an order in which no protected route is open.
//!
//! Each kind has its own watch, and one watch can lag behind another by any amount. A route could therefore be served
//! before the policy that was created first, or after the policy that was deleted last. So such a change is held until
//! a list from the API server shows that the other watches have caught up. A change that
//! leaves the object attached as it was is not held.
//!
//! `state` decides, and `reader` fetches the lists.

pub(super) mod reader;
pub(super) mod state;
#[cfg(test)]
mod tests;
