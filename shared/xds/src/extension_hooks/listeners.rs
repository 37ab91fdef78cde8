//! The listener hook, which also gets the listener's extension policies.

use std::sync::Arc;

use gateway_api::envoy_gateway::extension::XdsTranslatorHook as Hook;
use gateway_ir::route::extension_ref::UnstructuredRef;
use gateway_ir::xds::Xds;
use gateway_proto::extension as api;
use prost::Message as _;

use super::objects::resources_of_kinds;
use super::responses::named_resource;
use super::runner::{HookError, HookRunner, HookTarget};
use crate::message::pb::core::{address, socket_address};
use crate::message::pb::listener::Listener;
use crate::table::{Resource, ResourceType, XdsResources};

/// Applies the listener hook.
pub(super) fn apply(ir: &Xds, runner: &mut HookRunner<'_>, table: &mut XdsResources) {
    if !runner.has_server_for(Hook::HttpListener) {
        return;
    }
    let listeners: Vec<Arc<Resource>> = table.of(ResourceType::Listener).iter().cloned().collect();
    for original in listeners {
        match modified_listener(ir, &original, runner) {
            // A renamed listener is added next to the original.
            Ok(listener) => table.of_mut(ResourceType::Listener).insert(Arc::new(listener)),
            Err(failure) => runner.block_publication(failure),
        }
    }
}

/// Passes one listener through the servers.
fn modified_listener(ir: &Xds, original: &Resource, runner: &mut HookRunner<'_>) -> Result<Resource, HookError> {
    let policies = policies(ir, original);
    let target = HookTarget {
        hook: Hook::HttpListener,
        description: &format!("listener {}", original.name),
    };
    let body = runner.run_hook(target, original.body.clone(), |server, listener| {
        let extension_resources = resources_of_kinds(server.policies.iter(), &policies);
        let request = api::PostHttpListenerModifyRequest {
            listener,
            post_listener_context: Some(api::PostHttpListenerExtensionContext { extension_resources }),
        };
        request.encode_to_vec()
    })?;
    named_resource(ResourceType::Listener, &body).map_err(HookError::Failed)
}

/// The policies of the IR listeners that were merged into this Envoy listener, without duplicates.
fn policies(ir: &Xds, listener: &Resource) -> Vec<UnstructuredRef> {
    let Some((address, port)) = address_and_port(listener) else {
        return Vec::new();
    };
    let on_same_port = ir
        .listeners()
        .filter(|core| core.address == address && core.port == port);
    let mut policies: Vec<UnstructuredRef> = Vec::new();
    for policy in on_same_port.flat_map(|core| &core.extension_refs) {
        if !policies.contains(policy) {
            policies.push(policy.clone());
        }
    }
    policies
}

/// A listener's address and port.
fn address_and_port(listener: &Resource) -> Option<(String, u32)> {
    let decoded = Listener::decode(listener.body.clone()).ok()?;
    let address::Address::SocketAddress(socket) = decoded.address?.address? else {
        return None;
    };
    let socket_address::PortSpecifier::PortValue(port) = socket.port_specifier? else {
        return None;
    };
    Some((socket.address, port))
}
