//! The desired state of one fleet: its rendered objects with their owner reference, or the existing objects unchanged.

use std::sync::Arc;

use gateway_shared::infra::bootstrap::{BootstrapOptions, bootstrap};
use gateway_shared::infra::object::{InfraKind, InfraObject};
use gateway_shared::infra::render::render;
use gateway_shared::infra::settings::InfraSettings;
use gateway_shared::ir::infra::ProxyInfra;
use gateway_shared::translate::fleets::classes::ClassDecision;
use gateway_shared::translate::fleets::fleet::Fleet;
use gateway_shared::yaml;
use serde_json::{Value, json};
use xxhash_rust::xxh3::xxh3_64;

use super::drift;
use super::kinds::InfraObjectId;
use super::live_objects::fleet_of_content;
use super::replicas;

/// The desired state of one fleet.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum DesiredState {
    /// These objects and no others, in the order they are applied.
    Objects(Arc<[RenderedObject]>),
    /// Keep the existing objects: the fleet can't be rendered, has nothing to serve, or its Gateway isn't accepted.
    /// Holds the reason if it isn't reported elsewhere.
    Keep(Option<String>),
}

/// One desired object.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct RenderedObject {
    /// Its name.
    pub(super) id: InfraObjectId,
    /// The whole object, including its owner reference.
    pub(super) content: Arc<Value>,
    /// A hash of `content`.
    pub(super) hash: u64,
    /// Whether an existing object of this name that isn't the fleet's is used as it is.
    pub(super) may_exist: bool,
}

/// The inputs for rendering a fleet, other than its InfraIR.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct RenderContext {
    /// The render settings.
    pub(super) settings: InfraSettings,
    /// Whether fleets run in the namespaces of their Gateways.
    pub(super) gateway_namespace_mode: bool,
}

/// Computes the desired state of `fleet`.
pub(super) fn desired_state(
    fleet: &Fleet,
    class: Option<&ClassDecision>,
    surroundings: &RenderContext,
) -> DesiredState {
    if fleet.keeps_current_config() {
        return DesiredState::Keep(None);
    }
    let Some(proxy) = fleet.infra.proxy.as_ref().filter(|proxy| !proxy.listeners.is_empty()) else {
        return DesiredState::Keep(None);
    };
    let faults = fleet.infra.validate();
    if !faults.is_empty() {
        return DesiredState::Keep(Some(unrenderable(&faults)));
    }
    let Some(owner) = owner(proxy, fleet, class) else {
        return DesiredState::Keep(Some(
            "the owner of the proxies' objects has no UID yet: it does not exist in the cluster".to_owned(),
        ));
    };
    if surroundings.gateway_namespace_mode && surroundings.settings.ca_certificate.is_none() {
        return DesiredState::Keep(Some(format!(
            "the Secret {}/envoy, which holds the CA that proxies trust, is missing or has no `ca.crt`: create it \
             with `gateway-agent certgen`",
            surroundings.settings.controller_namespace
        )));
    }
    match render(&fleet.infra, &surroundings.settings) {
        Err(faults) => DesiredState::Keep(Some(unrenderable(&faults))),
        // In a Gateway's namespace, the ServiceAccount is the fleet's identity at the xDS server.
        Ok(objects) => finish(
            objects,
            &owner,
            fleet,
            names_account(proxy) && !surroundings.gateway_namespace_mode,
        ),
    }
}

/// Whether the fleet's EnvoyProxy names its ServiceAccount.
fn names_account(proxy: &ProxyInfra) -> bool {
    let provider = proxy
        .config
        .as_ref()
        .and_then(|config| config.spec.provider.as_ref()?.kubernetes.as_ref());
    provider
        .and_then(|provider| provider.envoy_service_account.as_ref()?.name.as_ref())
        .is_some()
}

/// Adds the owner reference and the replicas annotation to rendered objects, and hashes them.
fn finish(objects: Vec<InfraObject>, owner: &Value, fleet: &Fleet, account_may_exist: bool) -> DesiredState {
    let mut rendered = Vec::new();
    for mut object in objects {
        let id = InfraObjectId::of(&object);
        if fleet_of_content(&object.content).is_none_or(|named| named != fleet.ir_key) {
            return DesiredState::Keep(Some(format!(
                "the labels of {id} would assign it to another Gateway: remove gateway.envoyproxy.io/owning-… labels \
                 from the EnvoyProxy and from spec.infrastructure of the Gateway"
            )));
        }
        if id.kind == InfraKind::Deployment {
            replicas::annotate(&mut object.content);
        }
        if let Some(metadata) = object.content.get_mut("metadata").and_then(Value::as_object_mut) {
            metadata.insert("ownerReferences".to_owned(), json!([owner]));
        }
        let hash = xxh3_64(object.content.to_string().as_bytes());
        let may_exist = account_may_exist && id.kind == InfraKind::ServiceAccount;
        rendered.push(RenderedObject {
            id,
            content: Arc::new(object.content),
            hash,
            may_exist,
        });
    }
    rendered.sort_by_key(|object| object.id.kind);
    DesiredState::Objects(rendered.into())
}

/// The `rendered` workload with the bootstrap of the `live` one, if the live pod template lacks only the xDS reconnect
/// backoff. That setting is not worth replacing the pods: they get it with the next change of their template.
pub(super) fn with_running_bootstrap(rendered: &Arc<Value>, live: &Value) -> Option<Arc<Value>> {
    const ARGUMENTS: &str = "/spec/template/spec/containers/0/args";
    const XDS_SERVER: &str = "/dynamic_resources/ads_config/grpc_services/0/envoy_grpc";
    let flag = rendered
        .pointer(ARGUMENTS)?
        .as_array()?
        .iter()
        .position(|argument| argument == "--config-yaml")?;
    let path = format!("{ARGUMENTS}/{}", flag.saturating_add(1));
    let running = live.pointer(&path)?;
    let mut wanted: Value = yaml::embedded(rendered.pointer(&path)?.as_str()?).ok()?;
    let backoff = wanted
        .pointer_mut(XDS_SERVER)?
        .as_object_mut()?
        .remove("retry_policy")?;
    // A backoff from the EnvoyProxy is applied at once.
    let default = bootstrap(&BootstrapOptions::in_container("", ""));
    if default.pointer(XDS_SERVER)?.get("retry_policy") != Some(&backoff)
        || yaml::embedded::<Value>(running.as_str()?).ok()? != wanted
    {
        return None;
    }
    let mut kept = Value::clone(rendered);
    *kept.pointer_mut(&path)? = running.clone();
    let mismatches = drift::mismatches(&kept, live);
    mismatches
        .keys()
        .all(|field| !field.starts_with("spec.template"))
        .then(|| Arc::new(kept))
}

/// The owner reference of the fleet's objects: its Gateway if they are in the Gateway's namespace, else its
/// GatewayClass.
fn owner(proxy: &ProxyInfra, fleet: &Fleet, class: Option<&ClassDecision>) -> Option<Value> {
    let reference = proxy.metadata.as_ref()?.owner_reference.as_ref()?;
    let uid = if reference.kind == "Gateway" {
        let mut gateways = fleet.gateways.iter().map(|context| &context.gateway.metadata);
        gateways
            .find(|metadata| metadata.name == reference.name && metadata.namespace.as_ref() == Some(&proxy.namespace))?
    } else {
        &class?.class.metadata
    };
    let uid = uid.uid.as_ref()?;
    Some(
        json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": reference.kind, "name": reference.name, "uid": uid}),
    )
}

fn unrenderable(faults: &[gateway_shared::diagnostic::Diagnostic]) -> String {
    let messages: Vec<String> = faults.iter().map(ToString::to_string).collect();
    format!(
        "the proxy infrastructure is not updated because its settings are invalid: {}",
        messages.join("; ")
    )
}
