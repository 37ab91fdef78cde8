//! One Gateway of a fleet: which EnvoyProxy it gets, and whether it can be used at all.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::kubernetes_infra::MergeType;
use gateway_api::envoy_proxy::{EnvoyProxy, MergeBackendsConfig};
use gateway_api::gateway_api::gateway::{AddressType, Gateway, LocalParametersReference};
use gateway_api::kubernetes::metadata::{Object, ObjectKey};

use super::classes::ClassDecision;
use super::envoy_proxy::{self, INVALID_PARAMETERS};
use super::fleet::GatewayContext;
use crate::backends::client_certificate;
use crate::engine::view::TrackedResources;
use crate::ip_family;

/// One Gateway of a fleet.
#[derive(Clone, Debug)]
pub(crate) struct FleetGateway {
    /// The Gateway.
    pub(crate) gateway: Arc<Gateway>,
    /// Its effective EnvoyProxy.
    pub(crate) envoy_proxy: Option<Arc<EnvoyProxy>>,
    /// The EnvoyProxy in its own `parametersRef`, if that resolves and is allowed.
    pub(crate) own_envoy_proxy: Option<Arc<EnvoyProxy>>,
    /// The faults of that EnvoyProxy.
    pub(crate) own_faults: Vec<Diagnostic>,
    /// The ignored settings of its effective EnvoyProxy, and the deprecated fields of its own.
    pub(crate) warnings: Vec<Diagnostic>,
    /// Why it can't be used.
    pub(crate) failed: Option<Diagnostic>,
    /// Why it isn't accepted, although it is still served without the faulty part.
    pub(crate) rejected: Option<Diagnostic>,
    /// Whether the EnvoyProxy it names can't be found.
    pub(crate) misses_its_envoy_proxy: bool,
    /// Which of its backends share clusters.
    pub(crate) merge_backends: Option<MergeBackendsConfig>,
}

impl FleetGateway {
    /// The Gateway's context, without its fleet key and listeners.
    pub(crate) fn without_listeners(&self) -> GatewayContext {
        GatewayContext {
            gateway: Arc::clone(&self.gateway),
            ir_key: Arc::from(""),
            envoy_proxy: self.envoy_proxy.clone(),
            failed: self.failed.clone(),
            rejected: self.rejected.clone(),
            misses_its_envoy_proxy: self.misses_its_envoy_proxy,
            conditions: Vec::new(),
            listeners: Vec::new(),
            listener_sets: Vec::new(),
            neighbours: Vec::new(),
            own_envoy_proxy: self.own_envoy_proxy.as_ref().map(|proxy| proxy.key()),
            own_envoy_proxy_faults: self.own_faults.clone(),
            envoy_proxy_warnings: self.warnings.clone(),
            traffic: None,
            merge_backends: self.merge_backends.clone(),
        }
    }
}

/// Resolves one Gateway's EnvoyProxy and decides whether the Gateway can be used.
pub(crate) fn evaluate(view: &TrackedResources<'_>, class: &ClassDecision, gateway: &Arc<Gateway>) -> FleetGateway {
    let of_class = class
        .parameters()
        .and_then(|key| view.envoy_proxy(&key))
        .filter(|_| class.envoy_proxy.is_some());
    let (own, rejected) = match own_envoy_proxy(view, class, gateway) {
        Ok(own) => {
            let deleted = own.as_deref().and_then(deleted_envoy_proxy_fault);
            (own, deleted)
        }
        Err(fault) => (None, Some(fault)),
    };
    // Merged Gateways use their class's settings, regardless of their own `parametersRef`.
    let misses_its_envoy_proxy =
        own.is_none() && rejected.is_some() && has_parameters_ref(gateway) && !class.merge_gateways;
    let rejected = rejected.or_else(|| {
        let own = own.as_ref()?;
        let fault = client_certificate::fault_of_proxy(own, view.config(), |key| view.secret(key))?;
        Some(cannot_be_used(&own.key(), &fault))
    });
    let rejected =
        rejected.or_else(|| super::labels::fault(class, gateway).filter(|_| !view.config().gateway_namespace_mode));
    let own_faults = own
        .as_ref()
        .map(|proxy| envoy_proxy::validate(&proxy.spec, view.config()))
        .unwrap_or_default();
    let default = view.config().default_envoy_proxy.as_deref();
    let (effective, unmergeable) = match envoy_proxy::effective(default, of_class, own.as_ref()) {
        Ok(effective) => (effective, None),
        Err(fault) => (own.clone(), own.as_ref().map(|own| cannot_be_used(&own.key(), &fault))),
    };
    // If the Gateway's EnvoyProxy doesn't set `mergeBackends`, the class's or the default still applies, even if
    // replaced.
    let specs = [
        effective.as_deref().map(|proxy| &proxy.spec),
        of_class.map(|proxy| &proxy.spec),
        default,
    ];
    let merge_backends = specs.into_iter().flatten().find_map(|spec| spec.merge_backends.clone());
    let failed = merge_settings_conflict(view, class, effective.as_deref())
        .or(unmergeable)
        .or_else(|| {
            own.as_ref()
                .zip(own_faults.first())
                .map(|(own, fault)| cannot_be_used(&own.key(), fault))
        })
        .or_else(|| class_fault(class, own.as_deref()))
        .or_else(|| unsupported_address(gateway));
    let gateway = Arc::clone(gateway);
    FleetGateway {
        gateway,
        envoy_proxy: ip_family::with_default(effective, view.config()),
        own_envoy_proxy: own,
        own_faults,
        warnings: Vec::new(),
        failed,
        rejected,
        misses_its_envoy_proxy,
        merge_backends,
    }
}

fn has_parameters_ref(gateway: &Gateway) -> bool {
    gateway
        .spec
        .infrastructure
        .as_ref()
        .is_some_and(|infrastructure| infrastructure.parameters_ref.is_some())
}

/// The fault for an EnvoyProxy that was deleted but is still referenced.
fn deleted_envoy_proxy_fault(own: &EnvoyProxy) -> Option<Diagnostic> {
    own.metadata.deletion_timestamp?;
    Some(invalid(format!(
        "EnvoyProxy {} was deleted, and the Gateway keeps its previous settings: recreate it, or remove the reference",
        own.key()
    )))
}

fn parameters_path() -> FieldPath {
    FieldPath::field("parametersRef")
        .within("infrastructure")
        .within("spec")
}

fn invalid(message: String) -> Diagnostic {
    Diagnostic::new(parameters_path(), INVALID_PARAMETERS, message)
}

fn cannot_be_used(key: &ObjectKey, fault: &Diagnostic) -> Diagnostic {
    invalid(format!("EnvoyProxy {key} can't be used: {fault}"))
}

/// The EnvoyProxy a Gateway names in `spec.infrastructure.parametersRef`.
fn own_envoy_proxy(
    view: &TrackedResources<'_>,
    class: &ClassDecision,
    gateway: &Gateway,
) -> Result<Option<Arc<EnvoyProxy>>, Diagnostic> {
    let reference = gateway
        .spec
        .infrastructure
        .as_ref()
        .and_then(|infrastructure| infrastructure.parameters_ref.as_ref());
    let Some(LocalParametersReference { group, kind, name }) = reference else {
        return Ok(None);
    };
    if class.merge_gateways {
        return Err(invalid(format!(
            "the Gateways of class {} are merged and share its EnvoyProxy; remove parametersRef",
            class.name
        )));
    }
    if group != EnvoyProxy::GROUP || kind != EnvoyProxy::KIND || name.is_empty() {
        return Err(invalid(format!(
            "{group}/{kind} {name:?} is not supported as Gateway parameters; refer to an EnvoyProxy of group {}",
            EnvoyProxy::GROUP
        )));
    }
    let key = ObjectKey::new(&gateway.key().namespace, name);
    match view.envoy_proxy(&key) {
        Some(proxy) => Ok(Some(Arc::clone(proxy))),
        None => Err(invalid(format!(
            "there is no EnvoyProxy {key}; create it or correct the reference. Until then, an existing Gateway keeps \
             its current configuration and a new one is not deployed"
        ))),
    }
}

/// The fault in the class's parameters, as reported on one of its Gateways. It doesn't affect a Gateway with its `own`
/// EnvoyProxy, unless that one is to be merged with the class's and the class's is missing.
fn class_fault(class: &ClassDecision, own: Option<&EnvoyProxy>) -> Option<Diagnostic> {
    let fault = class.fault.as_ref()?;
    let message = match (&class.envoy_proxy, own) {
        (None, Some(own)) if matches!(own.spec.merge_type, None | Some(MergeType::Replace)) => return None,
        (Some(_), Some(_)) => return None,
        (Some(proxy), None) => {
            let fault = class.envoy_proxy_faults.first().unwrap_or(fault);
            format!(
                "EnvoyProxy {} of class {} can't be used: {fault}",
                proxy.key(),
                class.name
            )
        }
        (None, _) => format!(
            "GatewayClass {} is not accepted, so the Gateway keeps its current configuration and is not updated: {}",
            class.name, fault.message
        ),
    };
    Some(Diagnostic::new(
        FieldPath::field("gatewayClassName").within("spec"),
        INVALID_PARAMETERS,
        message,
    ))
}

/// The fault for setting both `mergeGateways` and `mergeBackends`.
fn merge_settings_conflict(
    view: &TrackedResources<'_>,
    class: &ClassDecision,
    effective: Option<&EnvoyProxy>,
) -> Option<Diagnostic> {
    let of_class = class.envoy_proxy.as_ref().map(|proxy| &proxy.spec);
    let specs = effective
        .map(|proxy| &proxy.spec)
        .into_iter()
        .chain(of_class)
        .chain(view.config().default_envoy_proxy.as_deref());
    let merges_backends = specs.into_iter().any(|spec| spec.merge_backends.is_some());
    (class.merge_gateways && merges_backends).then(|| {
        let message = "the class's EnvoyProxy sets both mergeGateways and mergeBackends; only one of them can be used";
        Diagnostic::new(
            FieldPath::field("gatewayClassName").within("spec"),
            INVALID_PARAMETERS,
            message,
        )
    })
}

/// The fault for the first address with an unsupported type.
fn unsupported_address(gateway: &Gateway) -> Option<Diagnostic> {
    gateway.spec.addresses.iter().enumerate().find_map(|(index, address)| {
        let kind = match &address.r#type {
            None | Some(AddressType::IpAddress | AddressType::Hostname) => return None,
            Some(kind) => kind,
        };
        let message = format!("address type {kind} is not supported; use IPAddress or Hostname");
        Some(
            Diagnostic::new(FieldPath::field("type"), "UnsupportedAddress", message)
                .within_item("addresses", index)
                .within("spec"),
        )
    })
}
