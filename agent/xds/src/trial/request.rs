//! What is sent for one trial.

use std::sync::mpsc;

use gateway_xds::table::{Resource, ResourceType};
use xxhash_rust::xxh3::xxh3_64;

/// The name of every trial listener and trial cluster.
pub(crate) const NAME: &str = "envoy-gateway-trial";

/// One listener or cluster that is sent for a trial.
pub(super) struct TrialConfig {
    pub(super) kind: ResourceType,
    /// The encoded message, without its name.
    pub(super) body: Vec<u8>,
    /// Equal for configurations that get the same reply.
    pub(super) identity: u64,
    /// The hashes of the routes in it.
    pub(super) routes: Vec<u64>,
}

impl TrialConfig {
    pub(super) fn new(kind: ResourceType, body: Vec<u8>) -> Self {
        Self {
            kind,
            identity: xxh3_64(&body),
            body,
            routes: Vec::new(),
        }
    }
}

/// A listener or cluster on its way to the stream of a proxy.
#[derive(Debug)]
pub(crate) struct TrialRequest {
    pub(crate) kind: ResourceType,
    pub(crate) resource: Resource,
    /// Gets the message of the NACK, or `None` for an ACK.
    pub(crate) reply: mpsc::Sender<Option<String>>,
}
