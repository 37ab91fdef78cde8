//! Sends the trials for one stream, one after the other, and passes on the replies.

use std::collections::VecDeque;

use gateway_xds::table::ResourceType;

use super::request::{NAME, TrialRequest};
use crate::protocol::response::Push;
use crate::protocol::stream::XdsStream;

#[derive(Debug, Default)]
pub(crate) struct TrialQueue {
    waiting: VecDeque<TrialRequest>,
    /// The trial that the proxy has yet to reply to, and its nonce.
    in_flight: Option<(TrialRequest, String)>,
    /// The type of the last trial, until its removal is sent. That also clears its error from Envoy's config dump.
    to_remove: Option<ResourceType>,
}

impl TrialQueue {
    pub(crate) fn push(&mut self, request: TrialRequest) {
        self.waiting.push_back(request);
    }

    /// Handles the reply to the response `nonce`, which may be any response of the stream.
    pub(crate) fn on_reply(&mut self, nonce: &str, error: Option<&str>) {
        if let Some((request, _)) = self.in_flight.take_if(|(_, sent)| sent == nonce) {
            self.to_remove = Some(request.kind);
            // The search may have ended meanwhile.
            drop(request.reply.send(error.map(str::to_owned)));
        }
    }

    /// The next response. Call it when the stream has nothing else to send.
    pub(crate) fn poll(&mut self, stream: &mut XdsStream) -> Option<Push> {
        if let Some(kind) = self.to_remove {
            let removal = stream.extra_push(kind, NAME, None)?;
            self.to_remove = None;
            return Some(removal);
        }
        if self.in_flight.is_some() {
            return None;
        }
        let next = self.waiting.front()?;
        let push = stream.extra_push(next.kind, NAME, Some(next.resource.clone()))?;
        self.in_flight = Some((self.waiting.pop_front()?, push.nonce.clone()));
        Some(push)
    }
}
