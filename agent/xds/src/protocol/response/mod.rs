//! A response of either xDS variant, and its encoding.

pub mod framing;

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_xds::table::{Resource, ResourceType};

/// A response to send.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Push {
    /// The type.
    pub kind: ResourceType,
    /// Identifies the response on this stream.
    pub nonce: String,
    /// The version of the whole type.
    pub version_info: String,
    /// Resources to send (in SotW all of them for listeners and clusters).
    pub resources: Vec<Arc<Resource>>,
    /// Names to remove (Delta only).
    pub removals: Vec<Arc<str>>,
    /// What follows the versions of route configurations: the slots that each names. A listener may have its renewals.
    pub version_suffixes: BTreeMap<Arc<str>, String>,
}
