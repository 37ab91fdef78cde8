//! Runs the agent's gRPC and HTTP servers. They all take one type of connection, since hyper's server is compiled
//! again for each type.

pub mod connection;
pub mod grpc;
pub mod http;
