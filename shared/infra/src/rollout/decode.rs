//! Decodes pods and Events. The functions aren't generic, so the agent and the plugin share these large decoders.

use gateway_documents::reading::{ReadError, read};
use k8s_openapi::api::core::v1::{Event, Pod};
use serde_json::Value;

/// Decodes a pod.
///
/// # Errors
/// When a field has a value that doesn't fit its type.
pub fn decode_pod(value: &Value) -> Result<Pod, ReadError> {
    read(value)
}

/// Decodes an Event.
///
/// # Errors
/// When a field has a value that doesn't fit its type.
pub fn decode_event(value: &Value) -> Result<Event, ReadError> {
    read(value)
}
