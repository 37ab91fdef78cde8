//! The translation loop, its external inputs, and the writer of statuses.

pub mod extension_servers;
pub mod externals;
pub mod host_ports;
pub mod leader;
pub mod rate_limit;
pub mod status_writer;
pub mod translation;
