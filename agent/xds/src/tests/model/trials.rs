//! The third invariant: each trial gets the proxy's reply to that trial. The others show that it changes nothing.

use std::sync::mpsc;

use gateway_xds::message::json::from_json;
use gateway_xds::table::ResourceType;
use serde_json::json;

use super::serving::{Fault, fault};
use crate::fake_envoy::proxy::resource::UNLOADABLE;
use crate::trial::queue::TrialQueue;
use crate::trial::request::{NAME, TrialRequest};

/// What is tried. Envoy rejects every trial listener, at the latest when it binds the address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TrialKind {
    Listener,
    ValidCluster,
    UnloadableCluster,
}

pub(super) const TRIALS: [TrialKind; 3] = [
    TrialKind::Listener,
    TrialKind::ValidCluster,
    TrialKind::UnloadableCluster,
];

/// The trials of one stream.
#[derive(Default)]
pub(super) struct SentTrials {
    pub(super) queue: TrialQueue,
    replies: Vec<(TrialKind, mpsc::Receiver<Option<String>>)>,
}

impl SentTrials {
    pub(super) fn push(&mut self, trial: TrialKind) {
        let unloadable = json!([{"name": UNLOADABLE}]);
        let address = json!({"socketAddress": {"address": "192.0.2.1", "portValue": 1}});
        let (kind, body) = match trial {
            TrialKind::Listener => {
                let listener =
                    json!({"name": NAME, "address": address, "listenerFilters": unloadable, "defaultFilterChain": {}});
                (ResourceType::Listener, listener)
            }
            TrialKind::ValidCluster => (ResourceType::Cluster, json!({"name": NAME})),
            TrialKind::UnloadableCluster => (ResourceType::Cluster, json!({"name": NAME, "filters": unloadable})),
        };
        let (reply, replies) = mpsc::channel();
        let resource = from_json(kind, &body).unwrap();
        self.queue.push(TrialRequest { kind, resource, reply });
        self.replies.push((trial, replies));
    }

    /// Checks the replies, when no timer is left.
    pub(super) fn check_end(&mut self) -> Result<(), Fault> {
        for (trial, replies) in self.replies.drain(..) {
            match replies.try_recv() {
                Err(_) => return fault("a trial gets no reply", format!("{trial:?}")),
                Ok(error) if error.is_none() != (trial == TrialKind::ValidCluster) => {
                    return fault(
                        "a trial gets the reply to another response",
                        format!("{trial:?}: {error:?}"),
                    );
                }
                Ok(_) => {}
            }
        }
        Ok(())
    }
}
