//! `grpcJSONTranscoder` of an HTTPRouteFilter: JSON requests become gRPC calls, by descriptors from a ConfigMap.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::references::LocalObjectReference;
use gateway_api::http_route_filter::{GrpcJsonTranscoder, ProtoDescriptorSource};
use gateway_api::kubernetes::config_map::ConfigMap;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_ir::destination::{AppProtocol, DestinationSetting};
use gateway_ir::route::grpc_json_transcoder::GrpcJsonTranscoder as IrTranscoder;
use gateway_ir::values::proto_descriptors::ProtoDescriptors;

use crate::decision::{RouteFault, RouteKind};
use crate::routes::filters::{FilterLocation, Filters};
use crate::routes::reason;
use crate::routes::scope::RouteScope;

/// The key of a ConfigMap that holds a descriptor set.
const KEY: &str = "proto-descriptor";

/// Sets the transcoder.
///
/// # Errors
/// It isn't the only one of an HTTPRoute's rule, or Envoy would reject it. Paths begin at the HTTPRouteFilter's `spec`.
pub fn apply(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    filter: &ObjectKey,
    transcoder: &GrpcJsonTranscoder,
    filters: &mut Filters,
) -> Result<(), RouteFault> {
    let translated = if scope.kind != RouteKind::Http || place.is_of_backend() {
        Err(unsupported(
            "transcoding is supported only in the filters of an HTTPRoute's rule: move the filter there",
        ))
    } else if filters.grpc_json_transcoder.is_some() {
        Err(unsupported(
            "a rule can have only one transcoder: combine the descriptor sets",
        ))
    } else {
        translate(scope, filter, transcoder)
    };
    let translated = translated.map_err(|fault| filters.fail_closed(fault.within("grpcJSONTranscoder")))?;
    filters.grpc_json_transcoder = Some(translated);
    Ok(())
}

fn unsupported(message: impl Into<String>) -> RouteFault {
    RouteFault::accepted(FieldPath::root(), reason::UNSUPPORTED_VALUE, message)
}

fn translate(
    scope: &RouteScope<'_, '_>,
    filter: &ObjectKey,
    transcoder: &GrpcJsonTranscoder,
) -> Result<IrTranscoder, RouteFault> {
    let GrpcJsonTranscoder {
        proto_descriptor: ProtoDescriptorSource { value_ref },
        services,
        print_options,
        ignore_unknown_query_parameters,
        convert_grpc_status,
    } = transcoder;
    let LocalObjectReference { group, kind, name } = value_ref;
    if !group.is_empty() || kind != ConfigMap::KIND {
        return Err(reference_fault(
            "kind",
            "the descriptor set must be in a ConfigMap of the core group",
        ));
    }

    let key = ObjectKey::new(&filter.namespace, name);
    let Some(config_map) = scope.view.config_map(&key) else {
        return Err(reference_fault("name", format!("there is no ConfigMap {key}")));
    };
    let Some(encoded) = descriptor_bytes(config_map) else {
        return Err(config_map_fault(
            &key,
            &format!("put the descriptor set under the key {KEY}"),
        ));
    };
    let descriptors = ProtoDescriptors::read(&encoded).map_err(|message| config_map_fault(&key, &message))?;

    let services = descriptors
        .services(services)
        .map_err(|message| unsupported(message).within("services"))?;
    descriptors
        .check_http_rules(&services)
        .map_err(|message| config_map_fault(&key, &message))?;

    let convert_grpc_status = convert_grpc_status.unwrap_or_default();
    if convert_grpc_status {
        descriptors
            .check_status_conversion()
            .map_err(|message| unsupported(message).within("convertGRPCStatus"))?;
    }

    Ok(IrTranscoder {
        name: format!("httproutefilter/{filter}"),
        proto_descriptor_bin: encoded.into(),
        services,
        print_options: print_options.clone(),
        ignore_unknown_query_parameters: ignore_unknown_query_parameters.unwrap_or_default(),
        convert_grpc_status,
    })
}

/// A fault at `field` of the reference to the ConfigMap.
fn reference_fault(field: &'static str, message: impl Into<String>) -> RouteFault {
    unsupported(message)
        .within(field)
        .within("valueRef")
        .within("protoDescriptor")
}

/// A fault that has to be fixed in the ConfigMap `key`.
fn config_map_fault(key: &ObjectKey, message: &str) -> RouteFault {
    reference_fault("name", format!("ConfigMap {key}: {message}")).with_origin(ConfigMap::KIND, key, FieldPath::root())
}

/// The descriptor set in a ConfigMap: the value under [`KEY`], or else its only value, if that is binary.
fn descriptor_bytes(map: &ConfigMap) -> Option<Vec<u8>> {
    if let Some(bytes) = map.binary_data.get(KEY) {
        return Some(bytes.0.clone());
    }
    if map.data.is_empty() && map.binary_data.len() == 1 {
        return map.binary_data.values().next().map(|bytes| bytes.0.clone());
    }

    let text = map.data.get(KEY)?;
    let base64: String = text.split_whitespace().collect();
    match STANDARD.decode(base64) {
        Ok(bytes) => Some(bytes),
        // kubectl stores a file that happens to be valid UTF-8 in `data`, without encoding it.
        Err(_) => Some(text.clone().into_bytes()),
    }
}

/// Adapts the rule's other filters to its transcoder, if it has one. Fault paths are relative to the rule.
pub fn adapt(filters: &mut Filters) -> Option<RouteFault> {
    filters.grpc_json_transcoder.as_ref()?;

    if let Some(rewrite) = &filters.url_rewrite
        && rewrite.path.is_some()
    {
        let message = "the path rewrite would rewrite the gRPC path that the transcoder sets: remove the rewrite, \
                       and use the whole path in the google.api.http options";
        return Some(unsupported(message).within("filters"));
    }
    None
}

/// Makes Envoy connect to a backend with HTTP/2, as for a GRPCRoute.
///
/// # Errors
/// The backend requires HTTP/1.1. The path is relative to the backendRef.
pub fn use_grpc(setting: &mut DestinationSetting) -> Result<(), RouteFault> {
    if setting.force_http1_upstream {
        let message = "the backend has a WebSocket application protocol, but transcoded requests need HTTP/2: remove \
                       that protocol, or use another backend";
        return Err(RouteFault::reference(
            FieldPath::root(),
            reason::UNSUPPORTED_PROTOCOL,
            message,
        ));
    }
    if setting.protocol == Some(AppProtocol::Http) {
        setting.protocol = Some(AppProtocol::Grpc);
    }
    Ok(())
}
