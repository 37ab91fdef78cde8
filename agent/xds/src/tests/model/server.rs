//! The server's end of a stream. It calls the state machine as a session does.

use std::time::{Duration, Instant};

use envoy_types::pb::envoy::service::discovery::v3::{DeltaDiscoveryRequest, DeltaDiscoveryResponse};
use gateway_xds::table::ResourceType;
use prost::Message as _;

use crate::fake_envoy::HOLD_LIMIT;
use crate::protocol::delta;
use crate::protocol::response::Push;
use crate::protocol::response::framing::ResponseChunks;
use crate::protocol::stream::{StreamOptions, XdsStream, XdsVariant};
use crate::trial::queue::TrialQueue;

/// The length of the prefix of a gRPC message.
const PREFIX_BYTES: usize = 5;

pub(super) fn new_stream(drain_time: Duration) -> XdsStream {
    let mut stream = XdsStream::new(StreamOptions {
        variant: XdsVariant::Delta,
        ordered: true,
        hold_limit: HOLD_LIMIT,
    });
    stream.default_drain_time = drain_time;
    stream.supports_slots = true;
    stream.supports_preload = true;
    stream
}

pub(super) fn on_request(
    stream: &mut XdsStream,
    trials: &mut TrialQueue,
    request: &DeltaDiscoveryRequest,
    now: Instant,
) {
    if let Some(kind) = ResourceType::from_type_url(&request.type_url) {
        let error = request.error_detail.as_ref().map(|status| status.message.as_str());
        trials.on_reply(&request.response_nonce, error);
        stream.on_preload_reply(&request.response_nonce, error.is_some());
        delta::on_request(stream, kind, request, now);
    } else {
        stream.on_slot_request(request, now);
    }
}

pub(super) fn next_response(
    stream: &mut XdsStream,
    trials: &mut TrialQueue,
    now: Instant,
) -> Option<DeltaDiscoveryResponse> {
    if let Some(response) = stream.next_slot_response() {
        return Some(response);
    }
    if let Some(push) = stream.poll_ahead(now).or_else(|| stream.poll(now)) {
        return Some(as_received(push));
    }
    if let Some(response) = stream.next_slot_response() {
        return Some(response);
    }
    let preload = stream.poll_preload(now);
    preload.or_else(|| trials.poll(stream)).map(as_received)
}

fn as_received(push: Push) -> DeltaDiscoveryResponse {
    let chunks: Vec<_> = ResponseChunks::for_push(push, XdsVariant::Delta).unwrap().collect();
    DeltaDiscoveryResponse::decode(&chunks.concat()[PREFIX_BYTES..]).unwrap()
}
