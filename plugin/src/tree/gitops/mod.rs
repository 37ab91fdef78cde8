//! Reads the objects of Flux and Argo CD: which paths and charts they deploy, and with which settings.

mod application_set;
pub(super) mod argo;
pub(super) mod flux;
pub(super) mod source;
