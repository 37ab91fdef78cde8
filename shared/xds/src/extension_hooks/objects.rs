//! The extension resources that are sent to servers along with a hook request.

use bytes::Bytes;
use gateway_api::envoy_gateway::extension::{GroupVersionKind, XdsTranslatorHook as Hook};
use gateway_api::extension_server::HookRequest;
use gateway_ir::route::extension_ref::UnstructuredRef;
use gateway_proto::extension::{self as api, ExtensionResource};
use prost::Message as _;
use serde_json::Value;

/// The objects of these `kinds`, ignoring the version. If `kinds` is empty, all objects, as in Envoy Gateway.
pub(super) fn resources_of_kinds<'k>(
    kinds: impl Iterator<Item = &'k GroupVersionKind> + Clone,
    objects: &[UnstructuredRef],
) -> Vec<ExtensionResource> {
    let all = kinds.clone().next().is_none();
    let objects = objects.iter().filter_map(|it| it.object.as_deref());
    let matching = objects.filter(|object| all || kinds.clone().any(|kind| has_kind(kind, object)));
    matching
        .map(|object| ExtensionResource {
            unstructured_bytes: object.to_string().into(),
        })
        .collect()
}

/// The objects included in a hook request, as JSON.
pub fn objects_in(hook_request: &HookRequest) -> Vec<Bytes> {
    let request = hook_request.request.clone();
    let objects = match hook_request.hook {
        Hook::Route => api::PostRouteModifyRequest::decode(request)
            .ok()
            .and_then(|it| it.post_route_context)
            .map(|it| {
                let api::PostRouteExtensionContext {
                    extension_resources,
                    hostnames: _,
                    extension_policies,
                } = it;
                [extension_resources, extension_policies].concat()
            }),
        Hook::HttpListener => api::PostHttpListenerModifyRequest::decode(request)
            .ok()
            .and_then(|it| Some(it.post_listener_context?.extension_resources)),
        Hook::Cluster => api::PostClusterModifyRequest::decode(request)
            .ok()
            .and_then(|it| Some(it.post_cluster_context?.backend_extension_resources)),
        Hook::Translation => api::PostTranslateModifyRequest::decode(request)
            .ok()
            .and_then(|it| Some(it.post_translate_context?.extension_resources)),
        Hook::VirtualHost => api::PostVirtualHostModifyRequest::decode(request)
            .ok()
            .and_then(|it| Some(it.post_virtual_host_context?.extension_resources)),
        Hook::Secret => api::PostTlsCertificateResolveRequest::decode(request)
            .ok()
            .and_then(|it| Some(vec![it.post_tls_certificate_context?.certificate_resource?])),
        Hook::Endpoints => None,
    };
    objects
        .into_iter()
        .flatten()
        .map(|object| object.unstructured_bytes)
        .collect()
}

fn has_kind(kind: &GroupVersionKind, object: &Value) -> bool {
    let text = |field| object.get(field).and_then(Value::as_str).unwrap_or_default();
    let group = text("apiVersion").rsplit_once('/').map_or("", |(group, _)| group);
    kind.group == group && kind.kind == text("kind")
}
