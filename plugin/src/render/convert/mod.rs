//! Renders a conversion.

mod groups;
pub mod manifests;
pub mod summary;
