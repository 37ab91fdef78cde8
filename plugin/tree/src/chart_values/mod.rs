//! Makes approximate Routes from the values of charts that weren't rendered.
//!
//! `blocks` finds the values that describe a Route, and `route` makes a manifest of each. `objects` turns those into
//! documents, which are then checked like any other. `changes` compares the values of two revisions.

pub(crate) mod blocks;
pub mod changes;
pub(crate) mod gateways;
pub(crate) mod names;
mod neighbors;
pub(crate) mod objects;
mod removal;
mod route;
mod services;
mod templates;
