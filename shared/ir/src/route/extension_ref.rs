//! Objects of custom kinds that are handled by an extension server.

use std::sync::Arc;

use gateway_api::raw_object::RawObject;
use serde_json::Value;

/// An object passed to an extension server as it is.
#[apply(ir_struct!)]
pub struct UnstructuredRef {
    /// The object.
    pub object: Option<Arc<Value>>,
}

impl From<&Arc<RawObject>> for UnstructuredRef {
    fn from(object: &Arc<RawObject>) -> Self {
        Self {
            object: Some(Arc::new(object.manifest())),
        }
    }
}
