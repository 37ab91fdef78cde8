//! Key-value pairs, stored in lists to preserve their order.

use crate::api::envoy_proxy::tracing::CustomTag;
use serde::{Deserialize, Serialize};

/// One pair of a string map.
#[apply(ir_struct!)]
pub struct MapEntry {
    /// The key.
    pub key: String,
    /// The value.
    pub value: String,
}

/// One named tag of a span.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CustomTagMapEntry {
    /// The tag's name.
    #[serde(default)]
    pub key: String,
    /// Where the tag's value comes from.
    pub value: CustomTag,
}
