//! Serves the runtime layer with the sampling rates of a proxy's request log. It differs for each proxy and changes with
//! the traffic, so it is in no snapshot and not in the ledger.

use envoy_types::pb::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse, Resource,
};
use gateway_agent_support::program::waiting::changed;
use gateway_xds::request_log::{LogWeights, RUNTIME_LAYER};
use gateway_xds::table::ResourceType;
use prost::Message as _;
use tokio::sync::watch;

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
        tracing::warn!(text, "Envoy rejected the sampling rates of its request log (NACK)");
    }
}

/// The layer of one stream.
#[derive(Debug, Default)]
pub(crate) struct LogLayer {
    /// `None` until the proxy subscribes.
    weights: Option<watch::Receiver<LogWeights>>,
    /// `None` before the first response. Each stream gets one, since the proxy may have the rates of another replica.
    sent: Option<LogWeights>,
}

impl LogLayer {
    /// Follows the weights from `follow`, unless it has subscribed already.
    pub(crate) fn subscribe(&mut self, follow: impl FnOnce() -> watch::Receiver<LogWeights>) {
        self.weights.get_or_insert_with(follow);
    }

    /// Resolves when there may be a new response.
    pub(crate) async fn changed(&mut self) {
        match &mut self.weights {
            Some(weights) => changed(weights).await,
            None => std::future::pending().await,
        }
    }

    /// The encoded response, if the proxy lacks the current weights.
    pub(crate) fn next_response(&mut self, variant: XdsVariant) -> Option<Vec<u8>> {
        let weights = self.weights.as_mut()?.borrow_and_update().clone();
        if self.sent.as_ref() == Some(&weights) {
            return None;
        }
        Some(encode(self.sent.insert(weights), variant))
    }
}

fn encode(weights: &LogWeights, variant: XdsVariant) -> Vec<u8> {
    let layer = weights.runtime_layer();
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
    use gateway_xds::request_log::SamplingClass;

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
    fn a_stream_gets_the_layer_when_it_subscribes_and_then_only_when_it_changes() {
        let weights = watch::Sender::new(LogWeights::default());
        let mut layer = LogLayer::default();
        let has_response = |layer: &mut LogLayer| layer.next_response(XdsVariant::Sotw).is_some();
        assert!(!has_response(&mut layer));

        layer.subscribe(|| weights.subscribe());
        assert!(has_response(&mut layer));
        layer.subscribe(|| weights.subscribe());
        assert!(!has_response(&mut layer));

        weights.send_modify(|weights| weights.raise(SamplingClass::Success, 20));
        assert!(has_response(&mut layer));
    }
}
