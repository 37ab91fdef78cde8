//! Tests of a whole installation.

use gateway_documents::pointer::string_at;
use gateway_documents::reading;
use k8s_openapi::api::admissionregistration::v1::MutatingWebhookConfiguration;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::batch::v1::Job;
use k8s_openapi::api::core::v1::{ConfigMap, Namespace, Service, ServiceAccount};
use k8s_openapi::api::networking::v1::NetworkPolicy;
use k8s_openapi::api::policy::v1::PodDisruptionBudget;
use k8s_openapi::api::rbac::v1::{ClusterRole, ClusterRoleBinding, Role, RoleBinding};
use k8s_openapi::apiextensions_apiserver::pkg::apis::apiextensions::v1::CustomResourceDefinition;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::configuration::ConfigFile;
use super::options::DEFAULT_INSTANCE;
use super::values::{NamespaceMode, Values};
use super::*;

fn options(values: Values) -> InstallOptions {
    InstallOptions {
        namespace: "gw".to_owned(),
        instance: DEFAULT_INSTANCE.to_owned(),
        version: "v1.2.3".to_owned(),
        config: ConfigFile::default().with_own_keys(&values),
        values,
        autoscaled: false,
    }
}

fn options_for_each_mode() -> Vec<InstallOptions> {
    let values = |namespace_mode, watch: &[&str]| Values {
        namespace_mode: Some(namespace_mode),
        watch_namespaces: Some(watch.iter().map(|name| (*name).to_owned()).collect()),
        gateway_class: Some("eg".to_owned()),
        replicas: Some(2),
        ..Values::default()
    };
    vec![
        options(Values::default()),
        options(values(NamespaceMode::ControllerNamespace, &["shop"])),
        options(values(NamespaceMode::GatewayNamespace, &["shop", "infra"])),
        options(values(NamespaceMode::GatewayNamespace, &[])),
        options(serde_yaml::from_str("networkPolicy: {enabled: true}").unwrap()),
    ]
}

#[test]
fn every_rendered_object_deserializes_as_its_kubernetes_type() {
    fn parses<T: DeserializeOwned + serde::Serialize>(object: &InstallObject) {
        let typed: T = reading::read(&object.content).unwrap();
        let back = serde_json::to_value(&typed).unwrap();
        // A misspelt field would be lost on the way.
        let lost = changes::changes(&object.content, &back);
        assert!(lost.is_empty(), "{}: {lost:?}", object.title());
    }
    for object in options_for_each_mode().iter().flat_map(render) {
        match object.kind {
            InstallKind::Deployment => parses::<Deployment>(&object),
            InstallKind::Service => parses::<Service>(&object),
            InstallKind::ConfigMap => parses::<ConfigMap>(&object),
            InstallKind::PodDisruptionBudget => parses::<PodDisruptionBudget>(&object),
            InstallKind::Job => parses::<Job>(&object),
            InstallKind::ServiceAccount => parses::<ServiceAccount>(&object),
            InstallKind::ClusterRole => parses::<ClusterRole>(&object),
            InstallKind::ClusterRoleBinding => parses::<ClusterRoleBinding>(&object),
            InstallKind::Role => parses::<Role>(&object),
            InstallKind::RoleBinding => parses::<RoleBinding>(&object),
            InstallKind::MutatingWebhookConfiguration => parses::<MutatingWebhookConfiguration>(&object),
            InstallKind::NetworkPolicy => parses::<NetworkPolicy>(&object),
            InstallKind::Namespace => parses::<Namespace>(&object),
            InstallKind::CustomResourceDefinition => {
                let _: CustomResourceDefinition = reading::read(&object.content).unwrap();
            }
            InstallKind::GatewayClass => {
                let class: gateway_api::gateway_api::gateway_class::GatewayClass =
                    reading::read(&object.content).unwrap();
                assert_eq!(
                    class.spec.controller_name,
                    "gateway.envoyproxy.io/gatewayclass-controller"
                );
            }
            InstallKind::ValidatingAdmissionPolicy
            | InstallKind::ValidatingAdmissionPolicyBinding
            | InstallKind::Secret
            | InstallKind::Lease
            | InstallKind::DaemonSet
            | InstallKind::PodMonitor
            | InstallKind::HorizontalPodAutoscaler => {
                panic!("not installed in these modes: {}", object.title())
            }
        }
        assert_eq!(
            object.namespace.is_some(),
            object.kind.is_namespaced(),
            "{}",
            object.title()
        );
        assert!(!object.name.is_empty());
    }
}

#[test]
fn rendered_objects_are_unique_and_sorted_by_install_step() {
    for options in options_for_each_mode() {
        let objects = render(&options);
        let mut keys: Vec<_> = objects
            .iter()
            .map(|o| (o.kind, o.namespace.clone(), o.name.clone()))
            .collect();
        keys.sort();
        let count = keys.len();
        keys.dedup();
        assert_eq!(keys.len(), count);
        assert!(objects.is_sorted_by_key(|object| object.step));
    }
}

#[test]
fn names_and_selector_are_those_of_envoy_gateways_chart() {
    let objects = render(&options(Values::default()));
    let names: Vec<String> = objects
        .iter()
        .filter(|object| object.kind != InstallKind::CustomResourceDefinition)
        .map(InstallObject::title)
        .collect();
    for name in [
        "Namespace gw",
        "ServiceAccount envoy-gateway",
        "ServiceAccount eg-gateway-helm-certgen",
        "ClusterRole eg-gateway-helm-envoy-gateway-role",
        "ClusterRoleBinding eg-gateway-helm-envoy-gateway-rolebinding",
        "Role eg-gateway-helm-infra-manager",
        "RoleBinding eg-gateway-helm-leader-election-rolebinding",
        "ClusterRole eg-gateway-helm-certgen:gw",
        "MutatingWebhookConfiguration envoy-gateway-topology-injector.gw",
        "Job eg-gateway-helm-certgen",
        "ConfigMap envoy-gateway-config",
        "Service envoy-gateway",
        "Deployment envoy-gateway",
    ] {
        assert!(
            names.iter().any(|found| found == name),
            "{name} is missing in {names:?}"
        );
    }
    let deployment = objects
        .iter()
        .find(|object| object.kind == InstallKind::Deployment)
        .unwrap();
    let selector = deployment.content.pointer("/spec/selector/matchLabels").unwrap();
    assert_eq!(
        *selector,
        json!({
            "control-plane": "envoy-gateway",
            "app.kubernetes.io/name": "gateway-helm",
            "app.kubernetes.io/instance": "eg",
        })
    );
    let args = deployment
        .content
        .pointer("/spec/template/spec/containers/0/args")
        .unwrap();
    assert_eq!(*args, json!(["server", "--config-path=/config/envoy-gateway.yaml"]));
}

#[test]
fn summary_lists_workloads_first() {
    let objects = render(&options(Values::default()));
    let summary = summary(&objects);
    assert!(
        summary.starts_with("1 Deployment, 1 Service, 1 ConfigMap, 1 Job, 2 ServiceAccounts"),
        "{summary}"
    );
    assert!(
        summary.ends_with(&format!("1 Namespace, {} CustomResourceDefinitions", crds::all().len())),
        "{summary}"
    );
}

#[test]
fn values_are_rendered_into_the_deployment() {
    let values: Values = serde_yaml::from_str(
        "image: r.example/a:1\nreplicas: 3\nresources: {requests: {cpu: 250m}, limits: {memory: 2Gi}}\n\
         nodeSelector: {disk: ssd}\nimagePullSecrets: [reg]\nextraArgs: [--log-level=debug]\n",
    )
    .unwrap();
    let objects = render(&options(values));
    let deployment = objects
        .iter()
        .find(|object| object.kind == InstallKind::Deployment)
        .unwrap();
    let at = |pointer: &str| deployment.content.pointer(pointer).cloned().unwrap_or_default();
    assert_eq!(at("/spec/replicas"), 3);
    let container = "/spec/template/spec/containers/0";
    assert_eq!(at(&format!("{container}/image")), "r.example/a:1");
    assert_eq!(
        at(&format!("{container}/resources")),
        json!({ "requests": { "cpu": "250m", "memory": "128Mi" }, "limits": { "memory": "2Gi" } })
    );
    assert_eq!(at("/spec/template/spec/nodeSelector/disk"), "ssd");
    assert_eq!(at("/spec/template/spec/imagePullSecrets/0/name"), "reg");
    assert!(
        objects
            .iter()
            .any(|object| object.kind == InstallKind::PodDisruptionBudget)
    );
    let remembered = deployment.content.pointer("/metadata/annotations").unwrap();
    assert!(
        string_at(remembered, "/kubectl-gateway~1values").contains("\"replicas\":3"),
        "{remembered}"
    );
}

#[test]
fn invalid_values_are_reported_with_their_field() {
    let values: Values = serde_yaml::from_str(
        "image: 'a b'\nreplicas: 0\ngatewayClass: Big\nwatchNamespaces: [Shop]\nimagePullPolicy: Sometimes\n\
         resources: {limits: {memory: lots}}\n",
    )
    .unwrap();
    let faults: Vec<String> = options(values).faults().iter().map(ToString::to_string).collect();
    for field in [
        "image",
        "replicas",
        "gatewayClass",
        "watchNamespaces",
        "imagePullPolicy",
        "resources.limits.memory",
    ] {
        assert!(
            faults.iter().any(|fault| fault.starts_with(&format!("{field}: "))),
            "{field}: {faults:?}"
        );
    }
    assert!(options(Values::default()).faults().is_empty());
}

#[test]
fn overriding_the_cpu_request_keeps_memory_and_replicas() {
    let file: Values = serde_yaml::from_str("replicas: 2\nresources: {requests: {cpu: 1, memory: 1Gi}}").unwrap();
    let flags: Values = serde_yaml::from_str("resources: {requests: {cpu: 2}}").unwrap();
    let both = file.overlaid(flags);
    assert_eq!(both.replicas, Some(2));
    let requests = both.resources.unwrap().requests.unwrap();
    assert_eq!(
        (
            requests.get("cpu").unwrap().0.as_str(),
            requests.get("memory").unwrap().0.as_str()
        ),
        ("2", "1Gi")
    );
}

#[test]
fn autoscaled_deployment_omits_replicas_and_rejects_the_value() {
    let autoscaled = |values| InstallOptions {
        autoscaled: true,
        ..options(values)
    };
    let objects = render(&autoscaled(Values::default()));
    let deployment = objects
        .iter()
        .find(|object| object.kind == InstallKind::Deployment)
        .unwrap();
    assert_eq!(deployment.content.pointer("/spec/replicas"), None);
    let two = autoscaled(Values {
        replicas: Some(2),
        ..Values::default()
    });
    assert!(
        two.faults()
            .iter()
            .any(|fault| fault.to_string().starts_with("replicas: "))
    );
}

#[test]
fn restricted_platform_values_omit_fixed_user_and_broad_bindings() {
    let text = |values: Values| {
        let config = ConfigFile::default().with_own_keys(&values);
        let namespace = "gw".to_owned();
        let instance = "eg".to_owned();
        let version = "v1".to_owned();
        let objects = render(&InstallOptions {
            namespace,
            instance,
            version,
            config,
            values,
            autoscaled: false,
        });
        let ours = objects
            .into_iter()
            .filter(|object| object.kind != InstallKind::CustomResourceDefinition);
        ours.map(|object| object.content.to_string()).collect::<String>()
    };
    let usual = text(Values::default());
    let restricted = text(Values {
        fixed_user: Some(false),
        client_certificates: Some(false),
        query_groups: Some(vec!["platform".to_owned()]),
        ..Values::default()
    });
    for refused in [
        "runAsUser",
        "runAsGroup",
        "fsGroup",
        "kube-system",
        "system:authenticated",
    ] {
        assert!(usual.contains(refused) && !restricted.contains(refused), "{refused}");
    }
}

fn values(text: &str) -> Values {
    gateway_resources::decode::plain("values.yaml", text).unwrap()
}

/// A field of the Deployment.
fn deployment_field(values: Values, pointer: &str) -> Value {
    let deployment = agent::deployment(&options(values));
    deployment.content.pointer(pointer).cloned().unwrap_or_default()
}

#[test]
fn own_key_overrides_chart_key_and_later_file_overrides_both() {
    let container = "/spec/template/spec/containers/0";
    let first = values(
        "image: r.example/a:1\nreplicas: 3\nresources: {requests: {cpu: 2}}\n\
         deployment: {replicas: 2, envoyGateway: {resources: {requests: {cpu: 1, memory: 1Gi}}}}",
    );
    assert_eq!(deployment_field(first.clone(), "/spec/replicas"), 3);
    let later = first.clone().overlaid(values(
        "global: {images: {envoyGateway: {image: r.example/a:2}}}\n\
         deployment: {replicas: 4, envoyGateway: {resources: {limits: null}}}",
    ));
    assert_eq!((later.replicas(), later.image().as_str()), (4, "r.example/a:2"));
    let resources = deployment_field(later, &format!("{container}/resources"));
    assert_eq!(resources, json!({ "requests": { "cpu": "2", "memory": "1Gi" } }));
    let scaled = first.overlaid(values("hpa: {enabled: true, maxReplicas: 3}"));
    assert!(options(scaled.clone()).faults().is_empty());
    assert_eq!(deployment_field(scaled, "/spec/replicas"), Value::Null);
}

#[test]
fn values_annotation_without_chart_keys_round_trips_unchanged() {
    let stored = r#"{"image":"r.example/a:1","replicas":2,"resources":{"requests":{"cpu":"1"}},"gatewayClass":"eg","podLabels":{"a":"b"},"fixedUser":false}"#;
    let values: Values = serde_json::from_str(stored).unwrap();
    assert_eq!(values.chart, chart::ChartValues::default());
    assert_eq!(
        deployment_field(values, "/metadata/annotations/kubectl-gateway~1values"),
        stored
    );
}

#[test]
fn envoy_gateways_image_is_refused_unless_an_own_image_replaces_it() {
    let pinned = "global: {images: {envoyGateway: {image: 'mirror:5000/envoyproxy/gateway:v1.9.0'}}}";
    let faults = options(values(pinned)).faults();
    assert!(
        faults
            .iter()
            .any(|fault| fault.to_string().contains("is Envoy Gateway's image")),
        "{faults:?}"
    );
    assert!(
        options(values(&format!("{pinned}\nimage: r.example/a:1")))
            .faults()
            .is_empty()
    );
}

#[test]
fn an_image_in_the_configuration_follows_the_values_unless_the_user_set_it() {
    let image = |tag: &str| {
        values(&format!(
            "global: {{images: {{ratelimit: {{image: 'r.example/limits:{tag}'}}}}}}"
        ))
    };
    let changed = |config: ConfigFile| {
        config
            .without_images(&image("1").chart, &image("2").chart)
            .unwrap()
            .with_values(&image("2"))
            .unwrap()
            .text
    };
    let written = ConfigFile::default().with_values(&image("1")).unwrap();
    assert!(changed(written.clone()).contains("r.example/limits:2"));
    let by_hand = ConfigFile::read("f", &written.text.replace("limits:1", "limits:mine")).unwrap();
    assert!(changed(by_hand).contains("r.example/limits:mine"));
    ConfigFile::default()
        .with_values(&values("config: {envoyGateway: {provider: {type: Other}}}"))
        .unwrap_err();
}

#[test]
fn later_proxy_profile_replaces_an_earlier_one_and_is_not_stored() {
    let read = |name: &str| serde_yaml::from_str::<Values>(&format!("proxyProfile: {name}")).unwrap();
    let names = ["Compatible", "Lean", "LeanStatistics"];
    for earlier in names {
        for later in names {
            let values = read(earlier).overlaid(read(later)).overlaid(read("null"));
            assert_eq!(values.profile().unwrap().as_str(), later);
            assert_eq!(serde_json::json!(values), serde_json::json!({"proxyProfile": later}));
            assert_eq!(values.to_stored(), Values::default());
        }
    }
}
