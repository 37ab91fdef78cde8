//! The translation hook: a server gets all clusters, secrets, listeners and route configurations, and its response
//! replaces them.

use gateway_api::envoy_gateway::extension::XdsTranslatorHook as Hook;
use gateway_api::extension_server::{ExtensionServer, HookResourceTypes};
use gateway_api::names::SYSTEM_TRUST_STORE;
use gateway_ir::route::extension_ref::UnstructuredRef;
use gateway_proto::extension as api;
use prost::Message as _;

use super::objects::resources_of_kinds;
use super::responses::{HookChange, ResourceLists};
use super::runner::{HookRunner, HookTarget};
use crate::table::{ResourceType, ResourcesOfType, XdsResources};

/// Applies the translation hook to the whole table. `policies` are the extension policies on the fleet's Gateways.
pub(super) fn apply(policies: &[UnstructuredRef], runner: &mut HookRunner<'_>, table: &mut XdsResources) {
    let target = HookTarget {
        hook: Hook::Translation,
        description: "all resources",
    };
    for server in runner.servers_for(Hook::Translation) {
        let request = translation_request(server, policies, table).encode_to_vec();
        match runner.look_up_response(server, target, request) {
            Ok(HookChange::AllResources(returned)) => replace_sent_types(server, &returned, table),
            Ok(
                HookChange::Unchanged | HookChange::Message(_) | HookChange::Certificate(_) | HookChange::Refused(_),
            ) => {}
            Err(failure) => {
                runner.block_publication(failure);
                return;
            }
        }
    }
}

/// The request with the resources of the types that `server` asks for.
fn translation_request(
    server: &ExtensionServer,
    policies: &[UnstructuredRef],
    table: &XdsResources,
) -> api::PostTranslateModifyRequest {
    let HookResourceTypes {
        clusters,
        secrets,
        listeners,
        routes,
    } = server.everything;
    let bodies_if = |is_sent: bool, kind| {
        if is_sent {
            table.of(kind).iter().map(|resource| resource.body.clone()).collect()
        } else {
            Vec::new()
        }
    };

    api::PostTranslateModifyRequest {
        post_translate_context: Some(api::PostTranslateExtensionContext {
            extension_resources: resources_of_kinds(server.policies.iter(), policies),
        }),
        clusters: bodies_if(clusters, ResourceType::Cluster),
        secrets: bodies_if(secrets, ResourceType::Secret),
        listeners: bodies_if(listeners, ResourceType::Listener),
        routes: bodies_if(routes, ResourceType::Route),
    }
}

/// Replaces the resources of the types that were sent to `server` with those that it `returned`.
fn replace_sent_types(server: &ExtensionServer, returned: &ResourceLists, table: &mut XdsResources) {
    let sent = &server.everything;
    if sent.clusters {
        replace(table.of_mut(ResourceType::Cluster), &returned.clusters);
    }
    if sent.secrets {
        replace(table.of_mut(ResourceType::Secret), &returned.secrets);
    }
    if sent.listeners {
        replace(table.of_mut(ResourceType::Listener), &returned.listeners);
    }
    if sent.routes {
        replace(table.of_mut(ResourceType::Route), &returned.routes);
    }
}

/// Replaces `old` with `new`, but keeps the shared system trust store secret.
fn replace(old: &mut ResourcesOfType, new: &ResourcesOfType) {
    let trust_store = old.get(SYSTEM_TRUST_STORE).cloned();
    *old = new.clone();
    if let Some(trust_store) = trust_store {
        old.insert(trust_store);
    }
}
