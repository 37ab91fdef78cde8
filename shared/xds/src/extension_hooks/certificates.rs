//! The secret hook: a server says how Envoy gets a listener certificate of one of its kinds. Its response replaces the
//! certificate's placeholder in the filter chains.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::envoy_gateway::extension::XdsTranslatorHook as Hook;
use gateway_ir::listener::CoreListenerDetails;
use gateway_ir::tls::ExtensionCertificate;
use gateway_ir::xds::Xds;
use gateway_proto::extension as api;
use prost::Message as _;
use serde_json::{Map, Value};

use super::responses::{CertificateSource, HookChange};
use super::runner::{HookError, HookRunner, HookTarget};
use crate::message::json::{FieldNaming, JsonError, from_json, to_named_json};
use crate::table::{Resource, ResourceType, XdsResources};

/// The `SdsSecretConfig` for each placeholder; `None` if the certificate is omitted.
type References<'a> = BTreeMap<&'a str, Option<Value>>;

/// Applies the secret hook, and returns whether no placeholder is left.
pub(super) fn apply(ir: &Xds, runner: &mut HookRunner<'_>, table: &mut XdsResources) -> bool {
    let http = ir.http.iter().map(|listener| (&listener.core, &listener.tls));
    let tcp = ir.tcp.iter().map(|listener| (&listener.core, &listener.tls));
    let mut references = References::new();
    let mut is_complete = true;
    for (listener, tls) in http.chain(tcp) {
        let Some(tls) = tls else { continue };
        for certificate in &tls.certificates {
            let Some(extension) = &certificate.extension else {
                continue;
            };
            match resolve(listener, extension, runner, table) {
                Ok(reference) => {
                    references.insert(certificate.name.as_str(), reference);
                }
                Err(failure) => {
                    is_complete = false;
                    runner.block_publication(failure);
                }
            }
        }
    }

    if !references.is_empty()
        && let Err(error) = replace_in_listeners(&references, table)
    {
        runner.block_publication(HookError::Failed(error.message));
        return false;
    }
    is_complete
}

/// The reference to one certificate, from the first server that handles its kind.
fn resolve(
    listener: &CoreListenerDetails,
    certificate: &ExtensionCertificate,
    runner: &mut HookRunner<'_>,
    table: &mut XdsResources,
) -> Result<Option<Value>, HookError> {
    let description = format!("certificate {} {}", certificate.kind, certificate.key);
    let mut servers = runner.servers_for(Hook::Secret);
    let Some(server) = servers.find(|server| server.handles_certificate(&certificate.group, &certificate.kind)) else {
        return Err(HookError::Failed(format!("no extension server resolves {description}")));
    };

    let target = HookTarget {
        hook: Hook::Secret,
        description: &description,
    };
    let request = resolve_request(listener, certificate).encode_to_vec();
    let failure_reason = match runner.look_up_response(server, target, request)? {
        HookChange::Certificate(source) => match add_resources(&source, table) {
            Ok(()) => return Ok(Some(source.reference.clone())),
            Err(reason) => reason,
        },
        HookChange::Refused(reason) => reason,
        HookChange::Unchanged | HookChange::Message(_) | HookChange::AllResources(_) => "the call failed".to_owned(),
    };

    let error = format!(
        "extension server {} did not resolve {description}: {failure_reason}",
        server.name
    );
    runner.report_omitted_certificate(&listener.name, &error);
    Ok(None)
}

fn resolve_request(
    listener: &CoreListenerDetails,
    certificate: &ExtensionCertificate,
) -> api::PostTlsCertificateResolveRequest {
    // The object has its own group, kind and name.
    let ExtensionCertificate {
        group: _,
        kind: _,
        key: _,
        object,
        gateway_namespace,
        gateway_name,
        listener_name,
        listener_hostname,
    } = certificate;
    let context = api::PostTlsCertificateExtensionContext {
        certificate_resource: object.object.as_ref().map(|object| api::ExtensionResource {
            unstructured_bytes: object.to_string().into(),
        }),
        gateway_namespace: gateway_namespace.clone(),
        gateway_name: gateway_name.clone(),
        listener_name: listener_name.clone(),
        listener_port: listener.external_port,
        listener_hostname: listener_hostname.clone().unwrap_or_default(),
    };
    api::PostTlsCertificateResolveRequest {
        post_tls_certificate_context: Some(context),
    }
}

/// Adds the clusters and secrets of a response, unless one of them would replace another resource.
fn add_resources(source: &CertificateSource, table: &mut XdsResources) -> Result<(), String> {
    for (kind, resource) in &source.resources {
        if let Some(existing) = table.of(*kind).get(&resource.name)
            && existing.body != resource.body
        {
            return Err(format!("another {} has the name {}", kind.label(), resource.name));
        }
    }
    for (kind, resource) in &source.resources {
        table.of_mut(*kind).insert(Arc::clone(resource));
    }
    Ok(())
}

/// Replaces the placeholders. Envoy rejects a filter chain without certificates and a listener without filter chains, so
/// those are removed.
fn replace_in_listeners(references: &References<'_>, table: &mut XdsResources) -> Result<(), JsonError> {
    let listeners: Vec<Arc<Resource>> = table.of(ResourceType::Listener).iter().cloned().collect();
    for listener in listeners {
        // JSON keeps the fields that the generated types lack.
        let original = to_named_json(ResourceType::Listener, &listener, FieldNaming::Proto)?;
        let mut json = original.clone();
        let Some(fields) = json.as_object_mut() else { continue };

        let has_chain = replace_in_listener(references, fields);
        if json == original {
            continue;
        }

        let listeners = table.of_mut(ResourceType::Listener);
        if has_chain {
            listeners.insert(Arc::new(from_json(ResourceType::Listener, &json)?));
        } else {
            listeners.remove(&listener.name);
        }
    }
    Ok(())
}

/// Replaces the placeholders of a listener, and returns whether any of its filter chains is left.
fn replace_in_listener(references: &References<'_>, listener: &mut Map<String, Value>) -> bool {
    let mut has_chain = false;
    if let Some(Value::Array(chains)) = listener.get_mut("filter_chains") {
        chains.retain_mut(|chain| replace_in_chain(references, chain));
        has_chain = !chains.is_empty();
    }
    if let Some(chain) = listener.get_mut("default_filter_chain") {
        if replace_in_chain(references, chain) {
            has_chain = true;
        } else {
            listener.remove("default_filter_chain");
        }
    }
    has_chain
}

/// Replaces the placeholders of a TCP or QUIC filter chain, and returns whether the chain can still be served.
fn replace_in_chain(references: &References<'_>, chain: &mut Value) -> bool {
    let quic = "/transport_socket/typed_config/downstream_tls_context";
    let context = if chain.pointer(quic).is_some() {
        quic
    } else {
        "/transport_socket/typed_config"
    };
    let path = format!("{context}/common_tls_context/tls_certificate_sds_secret_configs");
    let Some(Value::Array(certificates)) = chain.pointer_mut(&path) else {
        return true;
    };
    certificates.retain_mut(|certificate| replace_placeholder(references, certificate));
    !certificates.is_empty()
}

/// Replaces `certificate` if it is a placeholder, and returns whether it is still served.
fn replace_placeholder(references: &References<'_>, certificate: &mut Value) -> bool {
    let name = certificate.get("name").and_then(Value::as_str);
    let Some(resolved) = name.and_then(|name| references.get(name)) else {
        return true;
    };
    let Some(reference) = resolved else { return false };
    certificate.clone_from(reference);
    true
}
