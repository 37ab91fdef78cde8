//! InfraIR to Kubernetes objects.

use gateway_api::config::Config;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::kubernetes_infra::KubernetesPatchSpec;
use gateway_api::envoy_proxy::provider::EnvoyProxyKubernetesProvider;
use gateway_ir::infra::Infra;
use gateway_ir::merge::strategic::{AUTOSCALER, DISRUPTION_BUDGET, SERVICE, Shape, WORKLOAD};

use crate::fleet::{FleetSpec, INVALID};
use crate::isolation;
use crate::object::{InfraKind, InfraObject};
use crate::objects::autoscaler::autoscaler;
use crate::objects::config_map::config_map;
use crate::objects::disruption_budget::disruption_budget;
use crate::objects::service::service;
use crate::objects::service_account::service_account;
use crate::objects::workload::{daemon_set, deployment};
use crate::patch::{ObjectPatch, finish_object};
use crate::pod::pull_secrets::add_pull_secrets;
use crate::pod::tuning::tune_workload;
use crate::settings::InfraSettings;

/// The objects of one fleet, in the order they are applied.
///
/// # Errors
/// Every reason why the fleet can't be rendered. The caller then leaves the running objects unchanged.
pub fn render(infra: &Infra, settings: &InfraSettings) -> Result<Vec<InfraObject>, Vec<Diagnostic>> {
    let Infra { proxy } = infra;
    let Some(proxy) = proxy else {
        return Err(vec![Diagnostic::new(FieldPath::field("proxy"), INVALID, "is required")]);
    };
    let fleet = FleetSpec::new(proxy, settings).map_err(|fault| vec![fault])?;
    let mut objects = Vec::new();
    let mut faults = Vec::new();
    for object in render_each_object(&fleet) {
        match object {
            Ok(object) => objects.push(object),
            Err(why) => faults.extend(why),
        }
    }
    faults.extend(isolation::violations(&fleet, &objects));
    if faults.is_empty() { Ok(objects) } else { Err(faults) }
}

/// Like [`render`], as the agent applies them: with a tuned Envoy, and with the `pull_secrets` of the agent's image.
///
/// # Errors
/// As with [`render`].
pub fn render_for_cluster(
    infra: &Infra,
    settings: &InfraSettings,
    pull_secrets: &[String],
) -> Result<Vec<InfraObject>, Vec<Diagnostic>> {
    let mut objects = render(infra, settings)?;
    let config = Config::new(&settings.file);
    let default_spec = EnvoyProxySpec::default();
    let envoy_proxy = infra.proxy.as_ref().and_then(|proxy| proxy.config.as_ref());
    let spec = envoy_proxy.map_or(&default_spec, |own| &own.spec);
    for object in &mut objects {
        tune_workload(&mut object.content, spec, &config);
        add_pull_secrets(&mut object.content, &settings.shutdown_manager_image, pull_secrets);
    }
    Ok(objects)
}

/// Every object of the fleet, or why it can't be rendered.
fn render_each_object(fleet: &FleetSpec<'_>) -> Vec<Result<InfraObject, Vec<Diagnostic>>> {
    let EnvoyProxyKubernetesProvider {
        envoy_deployment,
        envoy_daemon_set,
        envoy_service,
        envoy_hpa,
        use_listener_port_as_container_port: _,
        envoy_pdb,
        envoy_service_account: _,
    } = &fleet.kubernetes;
    let mut objects = vec![
        finish_object(InfraKind::ServiceAccount, &service_account(fleet), None),
        finish_object(InfraKind::ConfigMap, &config_map(fleet), None),
    ];
    if let Some(configured) = envoy_deployment {
        let patch = patch(configured.patch.as_ref(), "envoyDeployment", &WORKLOAD);
        let object = deployment(fleet, configured);
        objects.push(object.and_then(|object| finish_object(InfraKind::Deployment, &object, patch.as_ref())));
    }
    if let Some(configured) = envoy_daemon_set {
        let patch = patch(configured.patch.as_ref(), "envoyDaemonSet", &WORKLOAD);
        let object = daemon_set(fleet, configured);
        objects.push(object.and_then(|object| finish_object(InfraKind::DaemonSet, &object, patch.as_ref())));
    }
    if let Some(configured) = envoy_service {
        let patch = patch(configured.patch.as_ref(), "envoyService", &SERVICE);
        objects.push(finish_object(
            InfraKind::Service,
            &service(fleet, configured),
            patch.as_ref(),
        ));
    }
    // A DaemonSet can't be scaled, so it has no autoscaler.
    if let (Some(configured), Some(deployment)) = (envoy_hpa, envoy_deployment) {
        let patch = patch(configured.patch.as_ref(), "envoyHpa", &AUTOSCALER);
        let object = autoscaler(fleet, deployment, configured);
        objects.push(finish_object(
            InfraKind::HorizontalPodAutoscaler,
            &object,
            patch.as_ref(),
        ));
    }
    if let Some(configured) = envoy_pdb
        && let Some(object) = disruption_budget(fleet, configured)
    {
        let patch = patch(configured.patch.as_ref(), "envoyPDB", &DISRUPTION_BUDGET);
        objects.push(finish_object(InfraKind::PodDisruptionBudget, &object, patch.as_ref()));
    }
    objects
}

fn patch<'a>(
    configured: Option<&'a KubernetesPatchSpec>,
    field: &'static str,
    shape: &'static Shape,
) -> Option<ObjectPatch<'a>> {
    configured.map(|configured| ObjectPatch {
        configured,
        field,
        provider_path: &["spec", "config", "proxy"],
        shape,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_api::envoy_gateway::EnvoyGateway;
    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    fn settings(file: Value) -> InfraSettings {
        let file: EnvoyGateway = reading::read(&file).unwrap();
        InfraSettings {
            file: Arc::new(file),
            controller_namespace: "envoy-gateway-system".to_owned(),
            dns_domain: "cluster.local".to_owned(),
            ipv6_cluster: false,
            shutdown_manager_image: "example.com/gateway-agent:1".to_owned(),
            ca_certificate: Some("an authority".into()),
        }
    }

    /// The objects of the Gateway `default/eg` with the Kubernetes provider settings `kubernetes`.
    fn rendered(kubernetes: Value, file: Value) -> Result<Vec<InfraObject>, Vec<String>> {
        let infra: Infra = reading::read(&json!({ "proxy": {
            "name": "default/eg",
            "namespace": "default",
            "metadata": { "labels": {
                "gateway.envoyproxy.io/owning-gateway-name": "eg",
                "gateway.envoyproxy.io/owning-gateway-namespace": "default",
                "team": "a",
            } },
            "config": { "spec": { "provider": { "type": "Kubernetes", "kubernetes": kubernetes } } },
            "listeners": [{ "name": "https", "http3": {}, "ports": [
                { "name": "https-443", "protocol": "HTTPS", "servicePort": 443, "containerPort": 10443 },
            ] }],
        } }))
        .unwrap();
        render(&infra, &settings(file)).map_err(|faults| faults.iter().map(ToString::to_string).collect())
    }

    fn rendered_object(kubernetes: Value, kind: InfraKind) -> Value {
        let objects = rendered(kubernetes, json!({})).unwrap();
        objects
            .into_iter()
            .find(|object| object.kind == kind)
            .map(|object| object.content)
            .unwrap_or_default()
    }

    fn at(object: &Value, pointer: &str) -> Value {
        object.pointer(pointer).cloned().unwrap_or_default()
    }

    #[test]
    fn fleet_objects_are_rendered_in_apply_order() {
        let kubernetes = json!({ "envoyHpa": { "maxReplicas": 3 }, "envoyPDB": { "minAvailable": 1 } });
        let objects = rendered(kubernetes, json!({})).unwrap();
        let kinds: Vec<InfraKind> = objects.iter().map(|object| object.kind).collect();
        let mut sorted = kinds.clone();
        sorted.sort();
        assert_eq!((kinds.len(), kinds), (6, sorted));
        assert!(objects.iter().all(|object| object.namespace == "envoy-gateway-system"));
    }

    #[test]
    fn hpa_removes_deployment_replicas_and_is_skipped_for_a_daemon_set() {
        let deployment = json!({ "replicas": 2 });
        let alone = rendered_object(json!({ "envoyDeployment": deployment }), InfraKind::Deployment);
        assert_eq!(at(&alone, "/spec/replicas"), json!(2));
        let scaled = json!({ "envoyDeployment": deployment, "envoyHpa": { "maxReplicas": 3 } });
        assert_eq!(
            at(&rendered_object(scaled, InfraKind::Deployment), "/spec/replicas"),
            Value::Null
        );
        let nodes = json!({ "envoyDaemonSet": {}, "envoyHpa": { "maxReplicas": 3 } });
        assert_eq!(rendered_object(nodes, InfraKind::HorizontalPodAutoscaler), Value::Null);
    }

    #[test]
    fn custom_labels_do_not_change_the_deployment_selector() {
        let labelled = json!({ "envoyDeployment": { "pod": { "labels": { "more": "b" } } } });
        let deployment = rendered_object(labelled.clone(), InfraKind::Deployment);
        assert_eq!(at(&deployment, "/spec/selector/matchLabels/team"), Value::Null);
        assert_eq!(at(&deployment, "/spec/selector/matchLabels/more"), Value::Null);
        assert_eq!(at(&deployment, "/spec/template/metadata/labels/more"), json!("b"));
        assert_eq!(at(&deployment, "/metadata/labels/more"), Value::Null);
        let service = rendered_object(labelled, InfraKind::Service);
        assert_eq!(
            at(&service, "/spec/selector"),
            at(&deployment, "/spec/selector/matchLabels")
        );
        assert_eq!(at(&service, "/metadata/labels/more"), json!("b"));
    }

    #[test]
    fn service_and_disruption_budget_select_the_pods_before_and_after_a_label_change() {
        for (field, kind) in [
            ("envoyDeployment", InfraKind::Deployment),
            ("envoyDaemonSet", InfraKind::DaemonSet),
        ] {
            let labels = [
                json!({}),
                json!({ "more": "a" }),
                json!({ "more": "b", "app.kubernetes.io/name": "shop" }),
            ];
            let versions = labels
                .map(|labels| json!({ field: { "pod": { "labels": labels } }, "envoyPDB": { "minAvailable": 1 } }));
            let of_each = |kind, path| {
                versions
                    .each_ref()
                    .map(|version| at(&rendered_object(version.clone(), kind), path))
            };
            let selectors = [
                of_each(InfraKind::Service, "/spec/selector"),
                of_each(InfraKind::PodDisruptionBudget, "/spec/selector/matchLabels"),
                of_each(kind, "/spec/selector/matchLabels"),
            ];
            let selector = selectors[0][0].as_object().unwrap();
            assert!(
                selectors
                    .iter()
                    .flatten()
                    .all(|other| other.as_object() == Some(selector)),
                "{selectors:?}"
            );
            assert!(selector.keys().any(|name| name.contains("owning-gateway")) && !selector.contains_key("team"));
            for pod in of_each(kind, "/spec/template/metadata/labels") {
                assert!(
                    selector.iter().all(|(name, value)| pod[name] == *value),
                    "{field}: {pod}"
                );
            }
        }
    }

    #[test]
    fn http3_adds_a_udp_service_port_with_the_same_number() {
        let service = rendered_object(json!({}), InfraKind::Service);
        assert_eq!(at(&service, "/spec/ports/1/name"), json!("https-443-h3"));
        assert_eq!(at(&service, "/spec/ports/1/protocol"), json!("UDP"));
        assert_eq!(at(&service, "/spec/ports/1/port"), json!(443));
    }

    #[test]
    fn gateway_namespace_mode_renders_a_projected_token_and_the_ca() {
        let mode =
            json!({ "provider": { "type": "Kubernetes", "kubernetes": { "deploy": { "type": "GatewayNamespace" } } } });
        let objects = rendered(json!({}), mode).unwrap();
        assert!(objects.iter().all(|object| object.namespace == "default"));
        let content = |kind| {
            objects
                .iter()
                .find(|object| object.kind == kind)
                .map(|object| object.content.clone())
        };
        let config_map = content(InfraKind::ConfigMap).unwrap_or_default();
        assert_eq!(at(&config_map, "/data/ca.crt"), json!("an authority"));
        let deployment = content(InfraKind::Deployment).unwrap_or_default();
        let token = at(
            &deployment,
            "/spec/template/spec/volumes/0/projected/sources/0/serviceAccountToken",
        );
        assert_eq!(
            at(&token, "/audience"),
            json!("envoy-gateway.envoy-gateway-system.svc.cluster.local")
        );
    }

    #[test]
    fn strategic_patch_changes_one_container_and_keeps_the_other() {
        let sidecar = json!({ "spec": { "template": { "spec": { "containers": [
            { "name": "envoy", "resources": { "limits": { "cpu": 2 } } },
        ] } } } });
        let patched = rendered_object(
            json!({ "envoyDeployment": { "patch": { "value": sidecar } } }),
            InfraKind::Deployment,
        );
        assert_eq!(
            at(&patched, "/spec/template/spec/containers/0/resources/limits/cpu"),
            json!("2")
        );
        assert_eq!(
            at(&patched, "/spec/template/spec/containers/1/name"),
            json!("shutdown-manager")
        );
    }

    #[test]
    fn each_invalid_patch_is_reported_with_its_field_path() {
        let faults = rendered(
            json!({
                "envoyDeployment": { "patch": { "value": { "spec": { "replicas": "many" } } } },
                "envoyService": { "patch": { "type": "JSONMerge", "value": { "metadata": { "namespace": "kube-system" } } } },
            }),
            json!({}),
        )
        .unwrap_err();
        let provider = "proxy.config.spec.provider.kubernetes";
        let [replicas, namespace] = faults.as_slice() else {
            unreachable!("{faults:?}")
        };
        assert!(replicas.starts_with(&format!(
            "{provider}.envoyDeployment.patch.value: after the patch, spec.replicas"
        )));
        assert!(namespace.starts_with(&format!("{provider}.envoyService.patch.value: a patch can't move")));
    }
}
