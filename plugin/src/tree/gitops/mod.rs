//! Reads the objects of Flux and Argo CD: which paths and charts they deploy, and with which settings.

pub(super) mod argo;
pub(super) mod flux;
mod flux_sources;
mod ownership;
pub(super) mod source;
