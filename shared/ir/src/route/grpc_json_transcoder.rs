//! Conversion between JSON requests and gRPC calls.

use gateway_api::http_route_filter::JsonPrintOptions;

use crate::serialization::bytes::Bytes;

/// The gRPC services that a route offers as JSON over HTTP.
#[apply(ir_struct!)]
pub struct GrpcJsonTranscoder {
    /// Unique name, used in the filter's name.
    pub name: String,
    /// The encoded descriptor set, checked by [`crate::values::proto_descriptors`].
    pub proto_descriptor_bin: Bytes,
    /// The full names of the services; at least one.
    pub services: Vec<String>,
    /// The format of responses.
    pub print_options: Option<JsonPrintOptions>,
    /// Whether query parameters that match no field are ignored.
    pub ignore_unknown_query_parameters: bool,
    /// Whether the status of a failed call becomes a JSON body.
    #[serde(rename = "convertGRPCStatus")]
    pub convert_grpc_status: bool,
}

impl GrpcJsonTranscoder {
    /// The default buffer limit of a transcoded route, in bytes: gRPC's default maximum message size.
    pub const BUFFER_LIMIT: u32 = 4 << 20;
}
