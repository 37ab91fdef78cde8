//! General daemon support: tasks, time, private files and sockets.

pub mod clock;
pub mod durations;
pub mod input_file;
pub mod private_files;
pub mod sockets;
pub mod tasks;
pub mod test_waiting;
pub mod version;
pub mod waiting;

/// The hidden subcommand that execs an Envoy which is killed when its guard exits.
pub const EXEC_MODE: &str = "envoy-exec";
