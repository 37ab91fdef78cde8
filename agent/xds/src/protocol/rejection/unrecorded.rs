//! Makes a Delta proxy record what it has applied of a response that it rejected.
//!
//! Envoy applies the valid clusters or listeners of such a response, and its removals, but records none of their versions.
//! So it would report them to its next stream as they were before. A response of their own repeats them exactly as they
//! were sent: Envoy then rebuilds nothing, and records them.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_xds::table::{Resource, ResourceType};

use super::{ParsedNack, read};
use crate::protocol::response::Push;

#[derive(Debug, Default)]
pub(in crate::protocol) struct UnrecordedChanges {
    /// The responses with clusters or listeners that have no reply yet.
    in_flight: Vec<Push>,
    by_type: BTreeMap<ResourceType, BTreeMap<Arc<str>, AppliedChange>>,
}

#[derive(Debug)]
enum AppliedChange {
    Update {
        resource: Arc<Resource>,
        version_suffix: Option<String>,
    },
    Removal,
}

impl UnrecordedChanges {
    pub(in crate::protocol) fn note_sent(&mut self, push: &Push) {
        if matches!(push.kind, ResourceType::Cluster | ResourceType::Listener) {
            self.in_flight.push(push.clone());
        }
    }

    /// Handles an ACK of the response `nonce`, or a NACK if `error` is set.
    pub(in crate::protocol) fn on_reply(&mut self, nonce: &str, error: Option<&str>) {
        let Some(position) = self.in_flight.iter().position(|push| push.nonce == nonce) else {
            return;
        };
        let Push {
            kind,
            nonce: _,
            version_info: _,
            resources,
            removals,
            mut version_suffixes,
        } = self.in_flight.remove(position);
        let changes = self.by_type.entry(kind).or_default();

        let Some(text) = error else {
            for name in resources.iter().map(|resource| &resource.name).chain(&removals) {
                changes.remove(name);
            }
            return;
        };

        let names: Vec<_> = resources.iter().map(|resource| Arc::clone(&resource.name)).collect();
        let ParsedNack {
            rejected_names,
            rest_applied,
        } = read(text, &names);
        if !rest_applied {
            return;
        }
        for resource in resources {
            let name = Arc::clone(&resource.name);
            if !rejected_names.contains(&name) {
                let version_suffix = version_suffixes.remove(&name);
                let update = AppliedChange::Update {
                    resource,
                    version_suffix,
                };
                changes.insert(name, update);
            }
        }
        for name in removals {
            changes.insert(name, AppliedChange::Removal);
        }
    }

    /// The response that repeats the changes of one type, without a nonce or version. It would undo a later change, so it
    /// waits until the proxy has replied to all of that type.
    pub(in crate::protocol) fn take_repetition(&mut self) -> Option<Push> {
        let is_in_flight = |kind| self.in_flight.iter().any(|push| push.kind == kind);
        let mut types = self.by_type.iter_mut();
        let (kind, changes) = types.find(|(kind, changes)| !changes.is_empty() && !is_in_flight(**kind))?;

        let mut push = Push {
            kind: *kind,
            nonce: String::new(),
            version_info: String::new(),
            resources: Vec::new(),
            removals: Vec::new(),
            version_suffixes: BTreeMap::new(),
        };
        for (name, change) in std::mem::take(changes) {
            match change {
                AppliedChange::Update {
                    resource,
                    version_suffix,
                } => {
                    push.resources.push(resource);
                    if let Some(suffix) = version_suffix {
                        push.version_suffixes.insert(name, suffix);
                    }
                }
                AppliedChange::Removal => push.removals.push(name),
            }
        }
        Some(push)
    }
}
