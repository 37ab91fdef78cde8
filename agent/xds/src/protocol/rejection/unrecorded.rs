//! Makes a Delta proxy record what it has applied of a response that it rejected.
//!
//! Envoy applies the valid clusters or listeners of such a response, and its removals, but records none of their versions.
//! So it would report them to its next stream as they were before. A response of their own repeats them exactly as they
//! were sent: Envoy then rebuilds nothing, and records them.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_xds::table::{Resource, ResourceType};

use super::{ParsedNack, RestOfResponse};
use crate::protocol::response::Push;

/// The changes of one type that the proxy has applied but not recorded.
#[derive(Debug, Default)]
pub(crate) struct UnrecordedChanges {
    applied: BTreeMap<Arc<str>, AppliedChange>,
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
    pub(crate) fn needs_repetition(&self) -> bool {
        !self.applied.is_empty()
    }

    pub(crate) fn on_ack(&mut self, sent: &Push) {
        let updated = sent.resources.iter().map(|resource| &resource.name);
        for name in updated.chain(&sent.removals) {
            self.applied.remove(name);
        }
    }

    pub(crate) fn on_nack(&mut self, sent: &Push, nack: &ParsedNack) {
        if nack.rest == RestOfResponse::Unapplied {
            return;
        }
        for resource in &sent.resources {
            if nack.rejected_names.contains(&resource.name) {
                continue;
            }
            if nack.rest == RestOfResponse::PartlyApplied {
                // The repetition of an earlier change could undo this one.
                self.applied.remove(&resource.name);
            } else {
                let update = AppliedChange::Update {
                    resource: Arc::clone(resource),
                    version_suffix: sent.version_suffixes.get(&resource.name).cloned(),
                };
                self.applied.insert(Arc::clone(&resource.name), update);
            }
        }
        for name in &sent.removals {
            self.applied.insert(Arc::clone(name), AppliedChange::Removal);
        }
    }

    /// The response that repeats the applied changes.
    pub(crate) fn take_repetition(&mut self, kind: ResourceType, nonce: String, version_info: String) -> Push {
        let mut push = Push {
            kind,
            nonce,
            version_info,
            resources: Vec::new(),
            removals: Vec::new(),
            version_suffixes: BTreeMap::new(),
        };
        for (name, change) in std::mem::take(&mut self.applied) {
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
        push
    }
}
