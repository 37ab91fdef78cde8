//! State-of-the-world (SotW) xDS: each request lists all subscribed names, and listener and cluster responses carry all
//! resources.

use std::time::Instant;

use envoy_types::pb::envoy::service::discovery::v3::DiscoveryRequest;
use gateway_xds::table::ResourceType;

use crate::protocol::proxy::ProxyState;
use crate::protocol::stream::{ProxyReply, XdsStream};

/// Handles one request for `kind`.
pub fn on_request(
    stream: &mut XdsStream,
    kind: ResourceType,
    request: &DiscoveryRequest,
    now: Instant,
) -> Option<ProxyReply> {
    let (state, is_first) = stream.type_state(kind);
    let has_nonce = !request.response_nonce.is_empty();

    // A request that answers an older response may list outdated names.
    let is_current = !has_nonce || request.response_nonce == state.last_nonce;
    if is_first || is_current {
        let change = state.subscription.replace(kind, &request.resource_names);
        // A client that subscribes by name may have dropped a resource since that version and want it again (xDS
        // protocol, "ACK/NACK and resource type instance version").
        if !state.subscription.is_wildcard() {
            state.resumes = None;
        } else if is_first && !request.version_info.is_empty() {
            state.resumes = Some(request.version_info.clone());
        }
        state.owes_response |= change.wildcard_began;
        stream.apply_subscription_change(kind, change);
        resume(&mut stream.proxy, kind);
        if is_first {
            stream.catch_up(kind);
        }
    }

    // The nonce of a first request is from an earlier stream.
    if is_first || !has_nonce {
        return None;
    }
    let error = request.error_detail.as_ref().map(|status| status.message.as_str());
    Some(stream.on_reply(kind, &request.response_nonce, error, now))
}

/// Sends nothing to a client that reconnects with the current version of the whole type.
fn resume(proxy: &mut ProxyState, kind: ResourceType) {
    if let Some(snapshot) = &proxy.snapshot
        && let Some(state) = proxy.types.get_mut(&kind)
        && state.resumes.is_some()
    {
        state.compare_all(snapshot.table.of(kind));
    }
}
