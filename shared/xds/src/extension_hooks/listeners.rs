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
    if runner.servers_for(Hook::HttpListener).next().is_none() {
        return;
    }
    let listeners: Vec<Arc<Resource>> = table.of(ResourceType::Listener).iter().cloned().collect();
    for found in listeners {
        let policies = policies(ir, &found);
        let target = HookTarget {
            hook: Hook::HttpListener,
            description: &format!("listener {}", found.name),
        };
        let made = runner.run_hook(target, found.body.clone(), |server, listener| {
            let extension_resources = resources_of_kinds(server.policies.iter(), &policies);
            let context = Some(api::PostHttpListenerExtensionContext { extension_resources });
            api::PostHttpListenerModifyRequest {
                listener,
                post_listener_context: context,
            }
            .encode_to_vec()
        });
        match made.and_then(|body| named_resource(ResourceType::Listener, &body).map_err(HookError::Failed)) {
            // A renamed listener is added next to the original.
            Ok(listener) => table.of_mut(ResourceType::Listener).insert(Arc::new(listener)),
            Err(failure) => runner.block_publication(failure),
        }
    }
}

/// The policies of the IR listeners that were merged into this Envoy listener, without duplicates.
fn policies(ir: &Xds, listener: &Resource) -> Vec<UnstructuredRef> {
    let Some((address, port)) = address_and_port(listener) else {
        return Vec::new();
    };
    let here = ir
        .listeners()
        .filter(|core| core.address == address && core.port == port);
    let mut policies: Vec<UnstructuredRef> = Vec::new();
    for policy in here.flat_map(|core| &core.extension_refs) {
        if !policies.contains(policy) {
            policies.push(policy.clone());
        }
    }
    policies
}

/// A listener's address and port.
fn address_and_port(listener: &Resource) -> Option<(String, u32)> {
    let Some(address::Address::SocketAddress(place)) = Listener::decode(listener.body.clone()).ok()?.address?.address
    else {
        return None;
    };
    let Some(socket_address::PortSpecifier::PortValue(port)) = place.port_specifier else {
        return None;
    };
    Some((place.address, port))
}
