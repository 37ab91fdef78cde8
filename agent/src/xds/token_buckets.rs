//! Serves the token buckets of the request log. They never change, so they are in no snapshot and not in the ledger.

use envoy_types::pb::envoy::service::discovery::v3::{
    DeltaDiscoveryRequest, DeltaDiscoveryResponse, DiscoveryRequest, DiscoveryResponse, Resource,
};
use envoy_types::pb::google::protobuf::Any;
use gateway_shared::xds::request_log::{LogClass, TOKEN_BUCKET_TYPE_URL};
use prost::{Message as _, Name as _};

/// The version of every bucket, and the nonce of every response. Each stream gets the buckets again.
const VERSION: &str = "1";

/// The buckets among `names`. A bucket has no name of its own, so it is always wrapped.
fn resources(names: &[String]) -> impl Iterator<Item = Resource> {
    let known = LogClass::ALL
        .into_iter()
        .filter(|class| names.iter().any(|name| name == class.bucket_name()));
    known.map(|class| Resource {
        name: class.bucket_name().to_owned(),
        version: VERSION.to_owned(),
        resource: Some(class.bucket()),
        ..Resource::default()
    })
}

/// The encoded response to a delta request; `None` if it subscribes to no bucket.
pub(super) fn delta(request: &DeltaDiscoveryRequest) -> Option<Vec<u8>> {
    let response = DeltaDiscoveryResponse {
        resources: resources(&request.resource_names_subscribe).collect(),
        type_url: TOKEN_BUCKET_TYPE_URL.to_owned(),
        nonce: VERSION.to_owned(),
        ..DeltaDiscoveryResponse::default()
    };
    if response.resources.is_empty() {
        return None;
    }
    Some(response.encode_to_vec())
}

/// The encoded response to a state-of-the-world request; `None` if it only acknowledges one.
pub(super) fn sotw(request: &DiscoveryRequest) -> Option<Vec<u8>> {
    let resources: Vec<Resource> = resources(&request.resource_names).collect();
    // The nonce records what was sent, so that a request for more buckets differs from an ACK.
    let names: Vec<&str> = resources.iter().map(|bucket| bucket.name.as_str()).collect();
    let nonce = names.join(",");
    if resources.is_empty() || nonce == request.response_nonce {
        return None;
    }

    let response = DiscoveryResponse {
        version_info: VERSION.to_owned(),
        resources: resources.iter().map(to_any).collect(),
        type_url: TOKEN_BUCKET_TYPE_URL.to_owned(),
        nonce,
        ..DiscoveryResponse::default()
    };
    Some(response.encode_to_vec())
}

fn to_any(resource: &Resource) -> Any {
    Any {
        type_url: Resource::type_url(),
        value: resource.encode_to_vec(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sotw_proxy_gets_a_response_for_each_new_subscription_and_none_for_an_ack() {
        let respond = |classes: &[LogClass], response_nonce: &str| {
            let resource_names = classes.iter().map(|class| class.bucket_name().to_owned()).collect();
            let request = DiscoveryRequest {
                resource_names,
                response_nonce: response_nonce.to_owned(),
                ..Default::default()
            };
            sotw(&request).map(|bytes| DiscoveryResponse::decode(bytes.as_slice()).unwrap())
        };
        let first = respond(&[LogClass::Success], "").unwrap();
        assert_eq!(respond(&[LogClass::Success], &first.nonce), None);
        assert_eq!(
            respond(&[LogClass::Success, LogClass::Failure], &first.nonce)
                .unwrap()
                .resources
                .len(),
            2
        );
    }
}
