//! Clients and backends for every protocol that a Gateway serves, including those that misbehave.

pub mod client;
pub mod dns;
pub mod server;
mod websocket;
