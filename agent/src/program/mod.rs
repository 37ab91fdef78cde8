//! General daemon support: command line, logging, private files and sockets, and task shutdown.

pub mod args;
pub(crate) mod checks;
pub(crate) mod clock;
pub(crate) mod errors;
pub(super) mod input_file;
pub mod logging;
pub(super) mod metrics;
pub mod private_files;
pub mod settings;
pub mod sockets;
pub mod tasks;
#[cfg(test)]
pub(crate) mod test_waiting;
pub(super) mod waiting;
