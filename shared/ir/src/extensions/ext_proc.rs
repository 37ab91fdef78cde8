//! External processors.

use std::sync::Arc;

use gateway_api::duration::Duration;
use gateway_api::envoy_extension_policy::ext_proc::ExtProcBodyProcessingMode;

use crate::destination::RouteDestination;
use crate::serialization::absence::is_default;
use crate::traffic::TrafficFeatures;

/// A service that reads and changes requests and responses.
#[apply(ir_struct!)]
pub struct ExtProc {
    /// Unique name, used in the filter name.
    pub name: String,
    /// The server.
    pub destination: RouteDestination,
    /// Traffic settings for calls to the server.
    pub traffic: Option<Arc<TrafficFeatures>>,
    /// The authority header.
    pub authority: String,
    /// Timeout for each response from the processor.
    pub message_timeout: Option<Duration>,
    /// Whether its responses are ignored.
    pub shadow_mode: Option<bool>,
    /// Whether requests pass when it fails.
    pub fail_open: Option<bool>,
    /// Whether it sees request headers.
    #[serde(skip_serializing_if = "is_default")]
    pub request_header_processing: bool,
    /// How request bodies are sent to it.
    pub request_body_processing_mode: Option<ExtProcBodyProcessingMode>,
    /// Whether it sees response headers.
    #[serde(skip_serializing_if = "is_default")]
    pub response_header_processing: bool,
    /// How response bodies are sent to it.
    pub response_body_processing_mode: Option<ExtProcBodyProcessingMode>,
    /// Attributes sent to it with requests.
    pub request_attributes: Vec<String>,
    /// Attributes sent to it with responses.
    pub response_attributes: Vec<String>,
    /// Metadata namespaces forwarded to it.
    pub forwarding_metadata_namespaces: Vec<String>,
    /// Metadata namespaces it may write to.
    pub receiving_metadata_namespaces: Vec<String>,
    /// Whether it may override the processing mode.
    #[serde(skip_serializing_if = "is_default")]
    pub allow_mode_override: bool,
    /// The status when it fails.
    pub status_on_error: Option<i32>,
}
