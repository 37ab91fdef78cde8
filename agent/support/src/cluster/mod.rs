//! Requests and watches at the API server, and calls to the other replicas.

pub mod replicas;
pub mod requests;
pub mod watching;
