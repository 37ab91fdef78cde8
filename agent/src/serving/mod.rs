//! Runs the agent's gRPC and HTTP servers. They all take one type of connection, since hyper's server is compiled
//! again for each type.

pub mod connection;
pub(crate) mod grpc;
pub(crate) mod http;
