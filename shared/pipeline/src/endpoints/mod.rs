//! Lets the endpoints of a finished translation follow newer EndpointSlices, until a translation of those is served.
//!
//! Only load assignments change. The result never becomes the input of a translation.

mod slices;
mod tables;

pub use slices::{FollowedSlices, SliceOwner, changed_owners};
pub use tables::ServedTables;
