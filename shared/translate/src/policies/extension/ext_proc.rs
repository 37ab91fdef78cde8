//! External processing: a service that reads and changes requests and responses.

use gateway_api::backend::cluster_settings::EnvoyBackendRef;
use gateway_api::diagnostic::Diagnostic;
use gateway_api::duration::Duration;
use gateway_api::envoy_extension_policy::ext_proc::{ExtProc as Spec, ExtProcMetadata, ExtProcProcessingMode};
use gateway_api::raw_object::RawObject;
use gateway_ir::destination::AppProtocol;
use gateway_ir::extensions::ext_proc::ExtProc;

use super::{PolicyInput, destination_metadata, invalid, name};
use crate::backends::external_service::destination;
use crate::policies::attachment::source::backend_fault;
use crate::policies::cluster_settings;

/// The longest message timeout that Envoy accepts.
const LONGEST_TIMEOUT: Duration = Duration::from_secs(3600);

/// Translates one `extProc` entry.
pub(super) fn ext_proc(input: &PolicyInput<'_, '_, '_>, index: usize, spec: &Spec) -> Result<ExtProc, Diagnostic> {
    let Spec {
        backend_ref,
        backend_refs,
        backend_settings,
        message_timeout,
        fail_open,
        processing_mode,
        shadow_mode,
        metadata,
        status_on_error,
    } = spec;
    if backend_ref.is_some() {
        return Err(invalid("is not supported here; use backendRefs").within("backendRef"));
    }
    if message_timeout.is_some_and(|timeout| timeout > LONGEST_TIMEOUT) {
        return Err(invalid("must be at most 1h").within("messageTimeout"));
    }
    let owner = input.source.owner("extProc");
    let name = name(owner, "extproc", index);
    let referrer = input.source.context.referrer(owner, AppProtocol::Grpc);
    let destination =
        destination(input.view, &referrer, destination_metadata(owner), &name, backend_refs).map_err(backend_fault)?;

    let ExtProcProcessingMode {
        request,
        response,
        allow_mode_override,
    } = processing_mode.clone().unwrap_or_default();
    let ExtProcMetadata {
        accessible_namespaces,
        writable_namespaces,
    } = metadata.clone().unwrap_or_default();
    let sees_requests = request.is_some();
    let sees_responses = response.is_some();
    let request = request.unwrap_or_default();
    let response = response.unwrap_or_default();
    Ok(ExtProc {
        authority: backend_refs
            .first()
            .map(|first| authority(owner, first))
            .unwrap_or_default(),
        name,
        destination,
        traffic: cluster_settings::backend_settings_features(backend_settings.as_ref())?,
        message_timeout: *message_timeout,
        shadow_mode: *shadow_mode,
        fail_open: *fail_open,
        request_header_processing: sees_requests,
        request_body_processing_mode: request.body,
        response_header_processing: sees_responses,
        response_body_processing_mode: response.body,
        request_attributes: request.attributes,
        response_attributes: response.attributes,
        forwarding_metadata_namespaces: accessible_namespaces,
        receiving_metadata_namespaces: writable_namespaces,
        allow_mode_override,
        status_on_error: *status_on_error,
    })
}

/// The `:authority` of requests to the service, built from the first backend reference.
fn authority(owner: &RawObject, reference: &EnvoyBackendRef) -> String {
    let namespace = reference.namespace.as_deref().unwrap_or(&owner.id.key.namespace);
    let port = reference.port.map(|port| format!(":{port}")).unwrap_or_default();
    format!("{}.{namespace}{port}", reference.name)
}
