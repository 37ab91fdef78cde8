//! Renders a conversion.

pub mod manifests;
pub mod summary;
