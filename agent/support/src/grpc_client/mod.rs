//! The client for the gRPC servers in the configuration: extension servers, a remote provider and telemetry sinks.

pub mod connection;
pub mod remote_provider;
pub mod settings;
