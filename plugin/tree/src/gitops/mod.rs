//! Reads the objects of Flux and Argo CD: which paths and charts they deploy, and with which settings.

pub(crate) mod argo;
pub(crate) mod flux;
mod flux_sources;
mod ownership;
pub(crate) mod source;
