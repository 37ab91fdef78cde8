//! The daemon as a library, so that tests can run all of it in one process.

pub mod admin;
pub mod certificates;
pub mod cluster;
pub mod lifecycle;
pub mod program;
pub mod runtime;
