//! The program's command line, settings, logging and own metrics.

pub mod args;
mod checks;
mod log_targets;
pub mod logging;
pub(super) mod metrics;
pub mod settings;
