//! What one proxy has of the preload listener.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Instant;

use gateway_xds::table::Resource;

#[derive(Debug, Default)]
pub(in crate::protocol) struct Preload {
    pub(super) phase: PreloadPhase,
    /// The nonce of the response that the proxy has yet to reply to.
    pub(super) in_flight: Option<String>,
    /// When the start of the proxy is no longer delayed.
    pub(in crate::protocol) deadline: Option<Instant>,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) enum PreloadPhase {
    #[default]
    Absent,
    /// The proxy has no listeners yet.
    BeforeStart,
    /// The empty preload listener has kept the proxy from starting since then.
    DelayingStart(Instant),
    /// It stands in for these versions of listeners. It has none if it is from an earlier stream.
    Loading(ListenerVersions),
}

pub(super) type ListenerVersions = BTreeMap<Arc<str>, u64>;

impl Preload {
    /// Whether the proxy has replied to a preload listener for this version of `listener`.
    pub(super) fn has_loaded(&self, listener: &Resource) -> bool {
        let PreloadPhase::Loading(versions) = &self.phase else {
            return false;
        };
        self.in_flight.is_none() && versions.get(&listener.name) == Some(&listener.version)
    }
}
