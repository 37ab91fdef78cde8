//! Serves an empty runtime layer to a proxy whose bootstrap is from an earlier release, which set sampling rates in it.
//! The proxy then logs every request. The layer is in no snapshot and not in the ledger.

use envoy_types::pb::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse, Resource,
};
use envoy_types::pb::envoy::service::runtime::v3::Runtime;
use envoy_types::pb::google::protobuf::Struct;
use gateway_xds::message::encode::pack;
use gateway_xds::request_log::RUNTIME_LAYER;
use gateway_xds::table::ResourceType;
use prost::Message as _;

use super::protocol::stream::XdsVariant;

/// The nonce of every response. No response from a snapshot has it.
const NONCE: &str = RUNTIME_LAYER;

/// A request for runtime layers, without the log's. A bootstrap may have other layers on the same subscription.
#[derive(Debug)]
pub(crate) struct SplitRequest<R> {
    /// Whether it names the log's layer.
    pub(crate) subscribes: bool,
    /// What it says about other layers, if anything.
    pub(crate) rest: Option<R>,
}

/// Removes the log's layer from `names`, and returns whether it was there.
fn remove_layer(names: &mut Vec<String>) -> bool {
    let before = names.len();
    names.retain(|name| name != RUNTIME_LAYER);
    names.len() < before
}

/// Splits a delta request.
pub(crate) fn split_delta(request: &DeltaDiscoveryRequest) -> SplitRequest<DeltaDiscoveryRequest> {
    let mut rest = request.clone();
    let subscribes = remove_layer(&mut rest.resource_names_subscribe);
    rest.initial_resource_versions.remove(RUNTIME_LAYER);
    let is_reply = rest.response_nonce == NONCE;
    if is_reply {
        rest.response_nonce.clear();
        log_rejection(rest.error_detail.take().map(|error| error.message));
    }

    let names_others = !rest.resource_names_subscribe.is_empty() || !rest.resource_names_unsubscribe.is_empty();
    let is_only_for_log = (subscribes || is_reply) && !names_others;
    SplitRequest {
        subscribes,
        rest: (!is_only_for_log).then_some(rest),
    }
}

/// Splits a state-of-the-world request. Each repeats all names, so a reply adds nothing if the stream `has_others`.
pub(crate) fn split_sotw(request: &DiscoveryRequest, has_others: bool) -> SplitRequest<DiscoveryRequest> {
    let mut rest = request.clone();
    let subscribes = remove_layer(&mut rest.resource_names);
    let is_reply = rest.response_nonce == NONCE;
    if is_reply {
        rest.response_nonce.clear();
        log_rejection(rest.error_detail.take().map(|error| error.message));
    }

    let is_only_for_log = (subscribes && rest.resource_names.is_empty()) || (is_reply && has_others);
    SplitRequest {
        subscribes,
        rest: (!is_only_for_log).then_some(rest),
    }
}

fn log_rejection(message: Option<String>) {
    if let Some(text) = message {
        tracing::warn!(text, "Envoy rejected the runtime layer of its request log (NACK)");
    }
}

/// The layer of one stream.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) enum LogLayer {
    #[default]
    Unsubscribed,
    Requested,
    Sent,
}

impl LogLayer {
    /// Notes a request that names the layer.
    pub(crate) fn subscribe(&mut self) {
        if *self == Self::Unsubscribed {
            *self = Self::Requested;
        }
    }

    /// The encoded response, if the proxy waits for it.
    pub(crate) fn next_response(&mut self, variant: XdsVariant) -> Option<Vec<u8>> {
        if *self != Self::Requested {
            return None;
        }
        *self = Self::Sent;
        Some(encode(variant))
    }
}

fn encode(variant: XdsVariant) -> Vec<u8> {
    let layer = pack(&Runtime {
        name: RUNTIME_LAYER.to_owned(),
        layer: Some(Struct::default()),
    });
    let version = format!("{:016x}", xxhash_rust::xxh3::xxh3_64(&layer.value));
    let type_url = ResourceType::Runtime.type_url().to_owned();
    match variant {
        XdsVariant::Delta => {
            let resource = Resource {
                name: RUNTIME_LAYER.to_owned(),
                version,
                resource: Some(layer),
                ..Resource::default()
            };
            let response = DeltaDiscoveryResponse {
                resources: vec![resource],
                type_url,
                nonce: NONCE.to_owned(),
                ..DeltaDiscoveryResponse::default()
            };
            response.encode_to_vec()
        }
        XdsVariant::Sotw => {
            let response = DiscoveryResponse {
                version_info: version,
                resources: vec![layer],
                type_url,
                nonce: NONCE.to_owned(),
                ..DiscoveryResponse::default()
            };
            response.encode_to_vec()
        }
    }
}

#[cfg(test)]
mod tests {

    use super::*;

    fn owned(names: &[&str]) -> Vec<String> {
        names.iter().map(|name| (*name).to_owned()).collect()
    }

    #[test]
    fn a_delta_request_passes_on_only_what_concerns_other_layers() {
        let split = |names: &[&str], nonce: &str| {
            let SplitRequest { subscribes, rest } = split_delta(&DeltaDiscoveryRequest {
                resource_names_subscribe: owned(names),
                response_nonce: nonce.to_owned(),
                ..DeltaDiscoveryRequest::default()
            });
            (subscribes, rest.map(|rest| rest.resource_names_subscribe))
        };
        assert_eq!(split(&[RUNTIME_LAYER], ""), (true, None));
        assert_eq!(split(&[], NONCE), (false, None));
        assert_eq!(split(&[RUNTIME_LAYER, "mine"], ""), (true, Some(owned(&["mine"]))));
        assert_eq!(split(&[], "7"), (false, Some(Vec::new())));
    }

    #[test]
    fn a_sotw_request_passes_on_only_what_concerns_other_layers() {
        let rest = |names: &[&str], nonce: &str, has_others| {
            let request = DiscoveryRequest {
                resource_names: owned(names),
                response_nonce: nonce.to_owned(),
                ..DiscoveryRequest::default()
            };
            split_sotw(&request, has_others).rest.map(|rest| rest.resource_names)
        };
        assert_eq!(rest(&[RUNTIME_LAYER], NONCE, false), None);
        assert_eq!(rest(&[RUNTIME_LAYER, "mine"], NONCE, true), None);
        assert_eq!(rest(&[RUNTIME_LAYER, "mine"], NONCE, false), Some(owned(&["mine"])));
        assert_eq!(rest(&[RUNTIME_LAYER, "mine"], "7", true), Some(owned(&["mine"])));
    }

    #[test]
    fn a_stream_gets_the_layer_once_when_it_subscribes() {
        let mut layer = LogLayer::default();
        let has_response = |layer: &mut LogLayer| layer.next_response(XdsVariant::Sotw).is_some();
        assert!(!has_response(&mut layer));

        layer.subscribe();
        assert!(has_response(&mut layer));
        layer.subscribe();
        assert!(!has_response(&mut layer));
    }
}
