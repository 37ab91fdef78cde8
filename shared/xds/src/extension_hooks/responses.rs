//! Validates extension server responses like user input: Envoy rejects a whole resource over one invalid field.

use std::sync::Arc;

use bytes::Bytes;
use gateway_api::envoy_gateway::extension::XdsTranslatorHook as Hook;
use gateway_api::extension_server::HookResponse;
use gateway_proto::extension as api;
use prost::{DecodeError, Message as _};

use crate::message::encode::fields;
use crate::message::json::normalized;
use crate::message::rules;
use crate::table::{Resource, ResourceType, ResourcesOfType};

/// A validated extension server response.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum HookChange {
    /// No change.
    Unchanged,
    /// A replacement for the message that was sent.
    Message(Bytes),
    /// Replacements for all resources.
    AllResources(Arc<ResourceLists>),
}

/// The field that holds the name of every resource.
const NAME: u32 = 1;

/// The resources returned by the translation hook, by type.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct ResourceLists {
    pub(super) clusters: ResourcesOfType,
    pub(super) secrets: ResourcesOfType,
    pub(super) listeners: ResourcesOfType,
    pub(super) routes: ResourcesOfType,
}

/// The resources in a response, if all of them are valid.
fn resource_lists(response: &api::PostTranslateModifyResponse) -> Result<ResourceLists, String> {
    let api::PostTranslateModifyResponse { clusters, secrets, listeners, routes } = response;
    let table = |kind: ResourceType, bodies: &[Bytes]| {
        let mut table = ResourcesOfType::default();
        for body in bodies {
            table.insert(Arc::new(named_resource(kind, &validate_message(kind.message(), body)?.into())?));
        }
        Ok::<_, String>(table)
    };
    Ok(ResourceLists {
        clusters: table(ResourceType::Cluster, clusters)?,
        secrets: table(ResourceType::Secret, secrets)?,
        listeners: table(ResourceType::Listener, listeners)?,
        routes: table(ResourceType::Route, routes)?,
    })
}

/// Wraps an encoded resource, taking the name from its `name` field.
pub(super) fn named_resource(kind: ResourceType, body: &Bytes) -> Result<Resource, String> {
    let name = fields(body).find(|field| field.number == NAME).and_then(|field| field.content);
    let name = name.map(|content| body.slice(content)).filter(|name| !name.is_empty());
    let name = name.ok_or_else(|| format!("a {} without a name can't be served", kind.label()))?;
    Ok(Resource::new(String::from_utf8_lossy(&name).as_ref(), body.clone()))
}

/// The validation error of a response, if any.
pub fn hook_response_error(hook: Hook, hook_response: &HookResponse) -> Option<String> {
    validate_response(hook, hook_response).err()
}

/// Decodes and validates a response.
pub(super) fn validate_response(hook: Hook, hook_response: &HookResponse) -> Result<HookChange, String> {
    let response = match hook_response {
        HookResponse::Given(response) => response.clone(),
        HookResponse::Failed { error } => return Err(error.clone()),
    };
    let unreadable = |error: DecodeError| format!("its response can't be decoded: {error}");
    let modified = match hook {
        Hook::Route => api::PostRouteModifyResponse::decode(response).map(|it| it.route),
        Hook::VirtualHost => api::PostVirtualHostModifyResponse::decode(response).map(|it| it.virtual_host),
        Hook::HttpListener => api::PostHttpListenerModifyResponse::decode(response).map(|it| it.listener),
        Hook::Cluster => api::PostClusterModifyResponse::decode(response).map(|it| it.cluster),
        Hook::Endpoints => api::PostEndpointsModifyResponse::decode(response).map(|it| it.load_assignment),
        Hook::Translation => {
            let response = api::PostTranslateModifyResponse::decode(response).map_err(unreadable)?;
            return resource_lists(&response).map(|lists| HookChange::AllResources(Arc::new(lists)));
        }
    };
    match modified.map_err(unreadable)? {
        None => Ok(HookChange::Unchanged),
        Some(modified) => {
            validate_message(message(hook), &modified).map(|modified| HookChange::Message(modified.into()))
        }
    }
}

/// The full name of the Envoy message that a hook modifies.
const fn message(hook: Hook) -> &'static str {
    match hook {
        Hook::Route => "envoy.config.route.v3.Route",
        Hook::VirtualHost => "envoy.config.route.v3.VirtualHost",
        Hook::HttpListener => "envoy.config.listener.v3.Listener",
        Hook::Cluster => "envoy.config.cluster.v3.Cluster",
        Hook::Endpoints => "envoy.config.endpoint.v3.ClusterLoadAssignment",
        Hook::Translation => "envoy.config.route.v3.RouteConfiguration",
    }
}

/// Normalizes the encoding of a message from a server and validates it against Envoy's rules.
fn validate_message(message: &str, encoded: &[u8]) -> Result<Vec<u8>, String> {
    let normalized_bytes = normalized(message, encoded).map_err(|error| error.message)?;
    let type_name = message.rsplit('.').next().unwrap_or_default();
    match rules::violation(message, &normalized_bytes) {
        Some(wrong) => Err(format!("Envoy does not accept the {type_name}, whose {wrong}")),
        None => Ok(normalized_bytes),
    }
}
