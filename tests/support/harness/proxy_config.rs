//! What an xDS client received, for the look-ups and assertions of [`ProxyConfig`].

use gateway_pipeline_tests::proxy_config::DecodedResources;
pub use gateway_pipeline_tests::proxy_config::ProxyConfig;
use gateway_xds::table::ResourceType;

use crate::xds_client::ReceivedResources;

impl From<ReceivedResources> for DecodedResources {
    fn from(received: ReceivedResources) -> Self {
        let mut decoded = Self::default();
        for kind in ResourceType::ALL {
            for (name, resource) in received.of(kind) {
                decoded.insert(kind, name, resource.clone());
            }
        }
        decoded
    }
}
