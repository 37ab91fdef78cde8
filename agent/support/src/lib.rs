//! What all parts of the agent use: tasks, clocks, metrics, TLS, servers and clients.

pub mod cluster;
pub mod grpc_client;
pub mod http_headers;
pub mod metrics;
pub mod program;
pub mod serving;
pub mod telemetry;
pub mod tls;
