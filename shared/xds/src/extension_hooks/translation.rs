//! The translation hook: a server gets all clusters, secrets, listeners and route configurations, and its response
//! replaces them.

use gateway_api::envoy_gateway::extension::XdsTranslatorHook as Hook;
use gateway_api::extension_server::HookResourceTypes;
use gateway_api::names::SYSTEM_TRUST_STORE;
use gateway_ir::route::extension_ref::UnstructuredRef;
use gateway_proto::extension as api;
use prost::Message as _;

use super::objects::resources_of_kinds;
use super::responses::HookChange;
use super::runner::{HookRunner, HookTarget};
use crate::table::{ResourceType, ResourcesOfType, XdsResources};

/// Applies the translation hook to the whole table. `policies` are the extension policies on the fleet's Gateways.
pub(super) fn apply(policies: &[UnstructuredRef], runner: &mut HookRunner<'_>, table: &mut XdsResources) {
    let target = HookTarget {
        hook: Hook::Translation,
        description: "all resources",
    };
    for server in runner.servers_for(Hook::Translation) {
        let HookResourceTypes {
            clusters,
            secrets,
            listeners,
            routes,
        } = server.everything;
        let bodies = |is_included: bool, kind| match is_included {
            true => table.of(kind).iter().map(|resource| resource.body.clone()).collect(),
            false => Vec::new(),
        };
        let request = api::PostTranslateModifyRequest {
            post_translate_context: Some(api::PostTranslateExtensionContext {
                extension_resources: resources_of_kinds(server.policies.iter(), policies),
            }),
            clusters: bodies(clusters, ResourceType::Cluster),
            secrets: bodies(secrets, ResourceType::Secret),
            listeners: bodies(listeners, ResourceType::Listener),
            routes: bodies(routes, ResourceType::Route),
        };
        let made = match runner.look_up_response(server, target, request.encode_to_vec()) {
            Ok(HookChange::AllResources(made)) => made,
            Ok(
                HookChange::Unchanged | HookChange::Message(_) | HookChange::Certificate(_) | HookChange::Refused(_),
            ) => continue,
            Err(failure) => return runner.block_publication(failure),
        };
        for (is_included, kind, made) in [
            (clusters, ResourceType::Cluster, &made.clusters),
            (secrets, ResourceType::Secret, &made.secrets),
            (listeners, ResourceType::Listener, &made.listeners),
            (routes, ResourceType::Route, &made.routes),
        ] {
            if is_included {
                replace(table.of_mut(kind), made);
            }
        }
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
