//! Retains EnvoyProxies that are deleted while Gateways refer to them, so that their fleets keep their settings.
//! Falling back to the GatewayClass's settings could make an internal load balancer public.

use std::sync::Arc;

use gateway_api::any_object::AnyObject;
use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::{Object, ObjectKey, Timestamp};
use gateway_resources::Resources;
use tracing::warn;

/// The objects of the previous translation.
#[derive(Debug, Default)]
pub(crate) struct RetainedProxies {
    last: Resources,
}

impl RetainedProxies {
    /// Restores to `resources` the deleted EnvoyProxies that are still referenced, with a deletion timestamp, as if a
    /// finalizer held them.
    pub(crate) fn restore(&mut self, resources: &mut Resources) {
        for proxy in self.last.envoy_proxies().iter() {
            let key = proxy.key();
            let is_deleted = resources.envoy_proxies().get(&key).is_none();
            if is_deleted && is_named_by_a_gateway(resources, &key) {
                let retained = deleted(proxy, resources.now());
                resources.insert(retained);
            }
        }
        self.last = resources.clone();
    }
}

/// Whether a Gateway refers to this EnvoyProxy and no GatewayClass does: a class whose parameters are missing isn't
/// accepted, and its fleets stay unchanged.
fn is_named_by_a_gateway(resources: &Resources, key: &ObjectKey) -> bool {
    resources
        .gateways()
        .iter()
        .any(|gateway| gateway_refers_to(gateway, key))
        && !resources
            .gateway_classes()
            .iter()
            .any(|class| class_refers_to(class, key))
}

fn gateway_refers_to(gateway: &Gateway, proxy: &ObjectKey) -> bool {
    let infrastructure = gateway.spec.infrastructure.as_ref();
    let Some(reference) = infrastructure.and_then(|infrastructure| infrastructure.parameters_ref.as_ref()) else {
        return false;
    };
    reference.kind == EnvoyProxy::KIND && *reference.name == *proxy.name && gateway.key().namespace == proxy.namespace
}

fn class_refers_to(class: &GatewayClass, proxy: &ObjectKey) -> bool {
    let Some(reference) = &class.spec.parameters_ref else {
        return false;
    };
    reference.kind == EnvoyProxy::KIND
        && *reference.name == *proxy.name
        && reference.namespace.as_deref() == Some(&proxy.namespace)
}

/// The EnvoyProxy with a deletion timestamp. One that already has it is returned as the same `Arc`.
fn deleted(proxy: &Arc<EnvoyProxy>, now: Option<Timestamp>) -> AnyObject {
    if proxy.metadata.deletion_timestamp.is_some() {
        return AnyObject::EnvoyProxy(Arc::clone(proxy));
    }
    warn!(
        "EnvoyProxy {} was deleted, but Gateways still refer to it: their proxies keep its last settings",
        proxy.key()
    );
    let mut proxy = EnvoyProxy::clone(proxy);
    proxy.metadata.deletion_timestamp = now.or_else(|| Timestamp::from_unix_seconds(0));
    proxy.into()
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_api::envoy_gateway::defaults::CONTROLLER_NAME;
    use gateway_documents::reading;
    use gateway_pipeline::{self as pipeline, PipelineOutput};
    use serde_json::{Value, json};

    use super::*;

    fn class() -> AnyObject {
        let json = json!({"metadata": {"name": "eg"}, "spec": {"controllerName": CONTROLLER_NAME}});
        reading::read::<GatewayClass>(&json).unwrap().into()
    }

    fn gateway(infrastructure: Value) -> AnyObject {
        let json = json!({"metadata": {"name": "g", "namespace": "n"}, "spec": {
            "gatewayClassName": "eg",
            "infrastructure": infrastructure,
            "listeners": [{"name": "http", "port": 80, "protocol": "HTTP"}],
        }});
        reading::read::<Gateway>(&json).unwrap().into()
    }

    fn with_settings() -> AnyObject {
        gateway(json!({"parametersRef": {"group": EnvoyProxy::GROUP, "kind": "EnvoyProxy", "name": "p"}}))
    }

    fn settings() -> AnyObject {
        let service = json!({"envoyService": {"type": "ClusterIP"}});
        let spec = json!({"provider": {"type": "Kubernetes", "kubernetes": service}});
        let json = json!({"metadata": {"name": "p", "namespace": "n"}, "spec": spec});
        reading::read::<EnvoyProxy>(&json).unwrap().into()
    }

    /// Translates each set of objects in turn, and returns the last output.
    fn translate_in_turn(steps: Vec<Vec<AnyObject>>, config: &Config) -> PipelineOutput {
        let mut held = RetainedProxies::default();
        let mut cache = pipeline::Cache::default();
        let mut outcome = PipelineOutput::default();
        for objects in steps {
            let mut resources: Resources = objects.into_iter().collect();
            held.restore(&mut resources);
            outcome = pipeline::run(&resources, config, &mut cache);
        }
        outcome
    }

    fn rejected(outcome: &PipelineOutput) -> String {
        let gateway = outcome.translation.gateway(&ObjectKey::new("n", "g")).unwrap();
        gateway.rejected.as_ref().unwrap().message.clone()
    }

    #[test]
    fn a_gateway_without_a_class_keeps_its_fleet() {
        let config = Config::default();
        let outcome = translate_in_turn(
            vec![vec![class(), gateway(json!({}))], vec![gateway(json!({}))]],
            &config,
        );
        assert!(
            outcome.translation.keeps_current_config("n/g") && outcome.translation.keeps_current_config("eg"),
            "merged or not"
        );
        let outcome = translate_in_turn(vec![vec![class(), gateway(json!({}))], Vec::new()], &config);
        assert!(
            !outcome.translation.keeps_current_config("n/g"),
            "the Gateway went, too"
        );
    }

    #[test]
    fn fleet_keeps_its_settings_when_its_envoy_proxy_is_deleted() {
        let config = Config::default();
        let outcome = translate_in_turn(
            vec![
                vec![class(), with_settings(), settings()],
                vec![class(), with_settings()],
            ],
            &config,
        );
        let fleet = outcome.translation.fleets.get("n/g").unwrap();
        let used = fleet.infra.proxy.as_ref().unwrap().config.as_ref().unwrap();
        assert!(
            serde_json::to_string(&used.spec).unwrap().contains("ClusterIP"),
            "and isn't made public"
        );
        assert!(
            rejected(&outcome).starts_with("EnvoyProxy n/p was deleted, and the Gateway keeps its previous settings")
        );

        let outcome = translate_in_turn(vec![vec![class(), with_settings()]], &config);
        assert!(
            outcome.translation.keeps_current_config("n/g"),
            "nobody knows them any more"
        );
        assert!(rejected(&outcome).contains("there is no EnvoyProxy n/p"));
    }

    #[test]
    fn class_parameters_in_another_namespace_do_not_prevent_retention() {
        let named = json!({"group": EnvoyProxy::GROUP, "kind": "EnvoyProxy", "name": "p", "namespace": "system"});
        let class = json!({"metadata": {"name": "x"}, "spec": {"controllerName": "x", "parametersRef": named}});
        let class = reading::read::<GatewayClass>(&class).unwrap().into();
        let resources = [class, with_settings()].into_iter().collect();
        assert!(is_named_by_a_gateway(&resources, &ObjectKey::new("n", "p")));
    }
}
