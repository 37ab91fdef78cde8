//! Which GatewayClasses are ours, whether they are accepted, and whether they put all their Gateways into one fleet.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_api::config::Config;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway_class::{GatewayClass, ParametersReference};
use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_resources::Resources;

use super::envoy_proxy::{self, INVALID_PARAMETERS};
use crate::backends::client_certificate;
use crate::budget::limits;

/// The finalizer that blocks deletion of a class while Gateways use it.
pub const FINALIZER: &str = "gateway-exists-finalizer.gateway.networking.k8s.io";

/// The kinds that [`decide`] reads.
pub(crate) const INPUTS: [ObjectKind; 3] = [ObjectKind::GatewayClass, ObjectKind::EnvoyProxy, ObjectKind::Secret];

/// What was decided about one GatewayClass that names our controller.
#[derive(Clone, Debug, PartialEq)]
pub struct ClassDecision {
    /// The class's name.
    pub name: Arc<str>,
    /// The class as written.
    pub class: Arc<GatewayClass>,
    /// The EnvoyProxy its `parametersRef` names, if it exists and is allowed. It may still be invalid.
    pub envoy_proxy: Option<Arc<EnvoyProxy>>,
    /// What is wrong with that EnvoyProxy (paths into it); Gateways that get their parameters from it fail.
    pub envoy_proxy_faults: Vec<Diagnostic>,
    /// The settings of that EnvoyProxy that are ignored or deprecated.
    pub envoy_proxy_warnings: Vec<Diagnostic>,
    /// A non-fatal fault in that EnvoyProxy (path into it): its Gateways are served without the faulty part.
    pub part_fault: Option<Diagnostic>,
    /// Why the class can't be used (path into the class). Its Gateways keep their existing fleets: without the
    /// EnvoyProxy it is unknown whether they are merged.
    pub fault: Option<Diagnostic>,
    /// Whether all its Gateways share one fleet.
    pub merge_gateways: bool,
}

impl ClassDecision {
    /// Why the class isn't accepted, if so (path into the class).
    pub fn refusal(&self) -> Option<Diagnostic> {
        if let Some(fault) = &self.fault {
            return Some(fault.clone());
        }
        if let Some(fault) = limits::fault(&self.class, INVALID_PARAMETERS) {
            return Some(fault);
        }
        let proxy = self.envoy_proxy.as_ref()?.key();
        let fault = self.part_fault.as_ref()?;
        Some(invalid(format!(
            "EnvoyProxy {proxy}: {fault}; until it is fixed, Gateways are served without this setting"
        )))
    }

    /// Its EnvoyProxy, if that has this key.
    pub(crate) fn envoy_proxy_named(&self, key: &ObjectKey) -> Option<&Arc<EnvoyProxy>> {
        // Comparing the name first saves an allocation for each other class.
        let proxy = self.envoy_proxy.as_ref();
        proxy.filter(|proxy| proxy.metadata.name == *key.name && proxy.key() == *key)
    }

    /// The key of the EnvoyProxy its `parametersRef` names, if it names one at all.
    pub fn parameters(&self) -> Option<ObjectKey> {
        self.class.spec.parameters_ref.as_ref().and_then(parameters_key)
    }
}

/// Decides about every GatewayClass that names our controller, by name.
pub fn decide(resources: &Resources, config: &Config) -> BTreeMap<Arc<str>, ClassDecision> {
    let mut decisions = BTreeMap::new();
    for class in resources.gateway_classes().iter() {
        if class.spec.controller_name == config.controller_name && !is_finalized(class) {
            let decision = decide_one(resources, config, class);
            decisions.insert(Arc::clone(&decision.name), decision);
        }
    }
    decisions
}

/// Whether the class is being deleted and no longer has our finalizer.
fn is_finalized(class: &GatewayClass) -> bool {
    class.metadata.deletion_timestamp.is_some() && !class.metadata.finalizers.iter().any(|name| name == FINALIZER)
}

fn decide_one(resources: &Resources, config: &Config, class: &Arc<GatewayClass>) -> ClassDecision {
    let default_merges = config.default_envoy_proxy.as_ref().and_then(|spec| spec.merge_gateways);
    let mut decision = ClassDecision {
        name: class.key().name,
        class: Arc::clone(class),
        envoy_proxy: None,
        envoy_proxy_faults: Vec::new(),
        envoy_proxy_warnings: Vec::new(),
        part_fault: None,
        fault: None,
        merge_gateways: default_merges.unwrap_or(false),
    };

    let proxy = match parameters(resources, config, class) {
        Ok(Some(proxy)) => proxy,
        Ok(None) => return decision,
        Err(fault) => {
            decision.fault = Some(fault);
            return decision;
        }
    };

    if let Some(merge_gateways) = proxy.spec.merge_gateways {
        decision.merge_gateways = merge_gateways;
    }
    decision.envoy_proxy_faults = envoy_proxy::faults(&proxy, config);
    decision.envoy_proxy_warnings = envoy_proxy::warnings(&proxy.spec, config);
    decision.part_fault = client_certificate::fault_of_proxy(&proxy, config, |key| resources.secrets().get(key));
    if let Some(fault) = decision.envoy_proxy_faults.first() {
        decision.fault = Some(invalid(format!(
            "EnvoyProxy {} can't be used: {fault}; until it is fixed, Gateways without their own EnvoyProxy \
             keep their current configuration",
            proxy.key()
        )));
    }
    decision.envoy_proxy = Some(proxy);
    decision
}

/// The EnvoyProxy of a class. A class that is being deleted keeps it as long as Gateways block the deletion.
fn parameters(
    resources: &Resources,
    config: &Config,
    class: &GatewayClass,
) -> Result<Option<Arc<EnvoyProxy>>, Diagnostic> {
    let Some(reference) = &class.spec.parameters_ref else {
        return Ok(None);
    };
    let key = parameters_key(reference).ok_or_else(|| {
        invalid(format!(
            "{}/{} {:?} is not supported as GatewayClass parameters; refer to an EnvoyProxy of group {}",
            reference.group,
            reference.kind,
            reference.name,
            EnvoyProxy::GROUP
        ))
    })?;
    let proxy = resources.envoy_proxies().get(&key).ok_or_else(|| {
        invalid(format!(
            "there is no EnvoyProxy {key}; create it or correct the reference"
        ))
    })?;
    if config.gateway_namespace_mode && proxy.spec.merge_gateways == Some(true) {
        return Err(invalid(format!(
            "EnvoyProxy {key} sets mergeGateways, but proxies run in their Gateway's namespace \
             (provider.kubernetes.deploy.type: GatewayNamespace); use only one of these settings"
        )));
    }
    Ok(Some(Arc::clone(proxy)))
}

/// The key of the EnvoyProxy a `parametersRef` names; `None` when it names something else.
fn parameters_key(reference: &ParametersReference) -> Option<ObjectKey> {
    let ParametersReference {
        group,
        kind,
        name,
        namespace,
    } = reference;
    if group != EnvoyProxy::GROUP || kind != EnvoyProxy::KIND || name.is_empty() {
        return None;
    }
    Some(ObjectKey::new(namespace.as_deref().unwrap_or("default"), name))
}

fn invalid(message: String) -> Diagnostic {
    Diagnostic::new(
        FieldPath::field("parametersRef").within("spec"),
        INVALID_PARAMETERS,
        message,
    )
}

#[cfg(test)]
mod tests {
    use gateway_api::any_object::AnyObject;

    use super::*;
    use crate::test_json::read_json;

    fn class(parameters: &str) -> GatewayClass {
        read_json(&format!(
            r#"{{"metadata":{{"name":"eg","generation":3}},"spec":{{"controllerName":"example.com/ours"{parameters}}}}}"#
        ))
        .unwrap()
    }

    fn class_decision(objects: Vec<AnyObject>) -> Option<ClassDecision> {
        let config = Config {
            controller_name: "example.com/ours".into(),
            ..Config::default()
        };
        decide(&objects.into_iter().collect(), &config).remove("eg")
    }

    const REF: &str =
        r#","parametersRef":{"group":"gateway.envoyproxy.io","kind":"EnvoyProxy","name":"p","namespace":"n"}"#;

    fn proxy(spec: &str) -> AnyObject {
        let proxy: EnvoyProxy = read_json(&format!(
            r#"{{"metadata":{{"name":"p","namespace":"n"}},"spec":{spec}}}"#
        ))
        .unwrap();
        proxy.into()
    }

    #[test]
    fn gateway_class_of_another_controller_is_ignored() {
        let mut foreign = class("");
        foreign.spec.controller_name = "example.com/theirs".into();
        assert_eq!(class_decision(vec![foreign.into()]), None);
        assert_eq!(class_decision(vec![class("").into()]).unwrap().fault, None);
    }

    #[test]
    fn class_with_missing_envoy_proxy_has_invalid_parameters() {
        let decision = class_decision(vec![class(REF).into()]).unwrap();
        let fault = decision.fault.unwrap();
        assert_eq!(
            (fault.reason, fault.path.to_string().as_str()),
            (INVALID_PARAMETERS, "spec.parametersRef")
        );
        assert!(fault.message.contains("no EnvoyProxy n/p"), "{}", fault.message);
    }

    #[test]
    fn class_parameters_ref_to_config_map_is_rejected() {
        let reference = REF.replace("EnvoyProxy", "ConfigMap");
        assert!(class_decision(vec![class(&reference).into()]).unwrap().fault.is_some());
    }

    #[test]
    fn class_with_invalid_envoy_proxy_is_rejected_and_keeps_its_faults() {
        let decision = class_decision(vec![class(REF).into(), proxy(r#"{"provider":{"type":"Host"}}"#)]).unwrap();
        assert!(decision.fault.is_some() && decision.envoy_proxy.is_some());
        assert_eq!(decision.envoy_proxy_faults.len(), 1);
    }

    #[test]
    fn missing_backend_client_certificate_is_a_non_fatal_class_fault() {
        let named = r#"{"backendTLS":{"clientCertificateRef":{"name":"client"}}}"#;
        let decision = class_decision(vec![class(REF).into(), proxy(named)]).unwrap();
        assert_eq!(decision.fault, None);
        let refusal = decision.refusal().unwrap();
        assert_eq!(
            (refusal.reason, refusal.path.to_string().as_str()),
            (INVALID_PARAMETERS, "spec.parametersRef")
        );
        let words = "spec.backendTLS.clientCertificateRef: there is no Secret n/client";
        assert!(refusal.message.contains(words), "{}", refusal.message);
        let mut secret = crate::secrets::certificates::tests::secret("client", &["client.example.com"]);
        secret.metadata.namespace = Some("n".into());
        assert_eq!(
            class_decision(vec![class(REF).into(), proxy(named), secret.into()])
                .unwrap()
                .refusal(),
            None
        );
    }

    #[test]
    fn class_takes_merge_gateways_from_its_envoy_proxy() {
        assert!(
            !class_decision(vec![class(REF).into(), proxy("{}")])
                .unwrap()
                .merge_gateways
        );
        assert!(
            class_decision(vec![class(REF).into(), proxy(r#"{"mergeGateways":true}"#)])
                .unwrap()
                .merge_gateways
        );
    }

    #[test]
    fn deleted_class_with_finalizer_keeps_its_envoy_proxy() {
        let mut going = class(REF);
        going.metadata.deletion_timestamp = "2024-01-01T00:00:00Z".parse().ok();
        going.metadata.finalizers.push(FINALIZER.to_owned());
        assert!(
            class_decision(vec![going.into(), proxy(r#"{"mergeGateways":true}"#)])
                .unwrap()
                .merge_gateways
        );
    }

    #[test]
    fn deleted_class_is_dropped_once_finalizer_is_removed() {
        let mut gone = class("");
        gone.metadata.deletion_timestamp = "2024-01-01T00:00:00Z".parse().ok();
        assert_eq!(class_decision(vec![gone.clone().into()]), None);
        gone.metadata.finalizers.push(FINALIZER.to_owned());
        assert!(class_decision(vec![gone.into()]).is_some());
    }
}
