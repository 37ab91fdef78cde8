//! Merges flags, files and the values saved by an earlier installation into the installation options.

use std::collections::BTreeMap;

use gateway_shared::api::envoy_gateway::behavior::Behavior;
use gateway_shared::config::DEFAULT_CONTROLLER_NAMESPACE;
use gateway_shared::install::chart::keys::ValuesKeyCheck;
use gateway_shared::install::configuration::ConfigFile;
use gateway_shared::install::options::DEFAULT_INSTANCE;
use gateway_shared::install::values::{self, Values};
use gateway_shared::install::{
    CHART, CLUSTER_DOMAIN, CONFIG_KEY, InstallKind, InstallOptions, NAME, VALUES_ANNOTATION,
};
use gateway_shared::reading;
use gateway_shared::resources::decode;
use k8s_openapi::api::apps::v1::Deployment;
use k8s_openapi::api::core::v1::ResourceRequirements;
use k8s_openapi::apimachinery::pkg::api::resource::Quantity;
use serde_json::{Value, json};

use super::objects::{detect_behavior, is_from_helm_chart, is_ours};
use crate::args::installation::install::{InstallFlags, NamespaceMode};
use crate::exit::{Exit, Failure};
use crate::input::Reader;
use crate::render::printer::Printer;

/// The settings from flags and files. Flags take precedence.
pub struct InstallInput {
    /// The values.
    pub values: Values,
    /// The configuration file, if one is named.
    pub config: Option<ConfigFile>,
}

/// Reads the files that `settings` name.
///
/// # Errors
/// When a file can't be read or is invalid.
pub fn read(
    settings: &InstallFlags,
    reader: &mut Reader<'_>,
    printer: &mut Printer<'_>,
) -> Result<InstallInput, Failure> {
    let mut config = match &settings.config {
        Some(path) => {
            let file = reader.file(path)?;
            Some(ConfigFile::read(&file.name, &file.text).map_err(|findings| invalid_configuration(&findings))?)
        }
        None => None,
    };
    let values: Values = match &settings.values {
        Some(path) => {
            let file = reader.file(path)?;
            decode::plain(&file.name, &file.text)
                .and_then(|ValuesKeyCheck| decode::plain(&file.name, &file.text))
                .map_err(|finding| Failure::new(Exit::BadInput, finding.to_string()))?
        }
        None => Values::default(),
    };
    if let (None, Some(text)) = (&config, values.chart.non_empty_string("configFile")) {
        config = Some(ConfigFile::read("configFile", text).map_err(|findings| invalid_configuration(&findings))?);
    }
    // Errors depend on the configuration in the cluster, so `options` reports them.
    let merged = config.clone().unwrap_or_default().with_values(&Values {
        chart: values.chart.clone(),
        ..Values::default()
    });
    for warning in merged
        .ok()
        .as_ref()
        .or(config.as_ref())
        .iter()
        .flat_map(|config| &config.warnings)
    {
        printer.warning(&warning.to_string());
    }
    Ok(InstallInput {
        values: values.overlaid(flags(settings)),
        config,
    })
}

/// `settings` with the namespace of `namespaceOverride`, if the values have one.
///
/// # Errors
/// When `--namespace` names another one.
pub fn in_namespace(settings: &InstallFlags, input: &InstallInput) -> Result<InstallFlags, Failure> {
    let flag = settings.namespace.as_str();
    let namespace = input.values.chart.non_empty_string("namespaceOverride").unwrap_or(flag);
    if flag != namespace && flag != DEFAULT_CONTROLLER_NAMESPACE {
        let message = format!("--namespace is {flag}, but namespaceOverride in the values is {namespace}");
        return Err(Failure::usage(message).hint("remove one of them"));
    }
    Ok(InstallFlags {
        namespace: namespace.to_owned(),
        ..settings.clone()
    })
}

fn invalid_configuration(findings: &[impl ToString]) -> Failure {
    let failure = Failure::new(Exit::BadInput, "invalid configuration:");
    findings.iter().map(ToString::to_string).fold(failure, Failure::hint)
}

/// The values that the flags set.
fn flags(settings: &InstallFlags) -> Values {
    let amounts = |list: &[(String, String)]| {
        let amounts = list
            .iter()
            .map(|(resource, amount)| (resource.clone(), Quantity(amount.clone())));
        (!list.is_empty()).then(|| amounts.collect::<BTreeMap<_, _>>())
    };
    let requests = amounts(&settings.requests);
    let limits = amounts(&settings.limits);
    let resources = (requests.is_some() || limits.is_some()).then(|| ResourceRequirements {
        requests,
        limits,
        ..ResourceRequirements::default()
    });
    Values {
        image: settings.image.clone(),
        replicas: settings.replicas,
        resources,
        gateway_class: settings.gateway_class.clone(),
        namespace_mode: settings.namespace_mode.map(|mode| match mode {
            NamespaceMode::ControllerNamespace => values::NamespaceMode::ControllerNamespace,
            NamespaceMode::GatewayNamespace => values::NamespaceMode::GatewayNamespace,
        }),
        watch_namespaces: settings.watch_namespaces.as_ref().map(|names| {
            let all = names.iter().any(|name| name == "*");
            if all { Vec::new() } else { names.clone() }
        }),
        ..Values::default()
    }
}

/// The settings of an earlier installation, ours or Envoy Gateway's, that carry over to the next.
#[derive(Clone, Debug, Default)]
pub struct PreviousInstall {
    /// The instance label in its Deployment's selector.
    pub instance: Option<String>,
    /// The values it was installed with.
    pub values: Values,
    /// Its configuration file.
    pub config: Option<String>,
    /// The `behavior` of a running Envoy Gateway, if it isn't the default.
    pub behavior: Option<Behavior>,
    /// The image of a running Envoy Gateway.
    pub replaced_image: Option<String>,
    /// An autoscaler manages the number of agents.
    pub autoscaled: bool,
}

impl PreviousInstall {
    /// Reads the live Deployment and ConfigMap. The plugin and the agent's Helm chart save their values on the
    /// Deployment, which are ignored if they can't be parsed. For another Deployment, the values come from its spec.
    pub fn of(deployment: Option<&Value>, config_map: Option<&Value>) -> Self {
        let text = |of: Option<&Value>, path: &[&str]| {
            let value = path.iter().try_fold(of?, |value, key| value.get(key))?;
            value.as_str().map(str::to_owned)
        };
        let instance = text(
            deployment,
            &["spec", "selector", "matchLabels", "app.kubernetes.io/instance"],
        );
        let remembered = text(deployment, &["metadata", "annotations", VALUES_ANNOTATION]);
        let saved = remembered.and_then(|text| serde_json::from_str::<Values>(&text).ok());
        let image = deployment.and_then(|it| it.pointer("/spec/template/spec/containers/0/image")?.as_str());
        let mut replaced_image = None;
        let values = match deployment {
            Some(deployment) if is_from_helm_chart(deployment) => {
                let mut values = saved.unwrap_or_else(|| values_from_deployment(deployment));
                // A packaged chart has a default image of its own.
                if let Some(image) = image.filter(|image| *image != values.image()) {
                    values.image = Some(image.to_owned());
                }
                values
            }
            Some(deployment) if !is_ours(deployment) => {
                replaced_image = image.map(str::to_owned);
                values_from_deployment(deployment)
            }
            _ => saved.unwrap_or_default(),
        };
        let behavior = deployment.and_then(detect_behavior);
        Self {
            instance,
            values,
            config: text(config_map, &["data", CONFIG_KEY]),
            behavior,
            replaced_image,
            autoscaled: false,
        }
    }

    /// Leaves the replica count to the autoscaler, if one of `autoscalers` that isn't ours targets the agent's
    /// Deployment.
    #[must_use]
    pub fn scaled_by(mut self, autoscalers: &[Value], namespace: &str) -> Self {
        self.autoscaled = autoscalers.iter().any(|autoscaler| {
            let is = |pointer: &str, text: &str| autoscaler.pointer(pointer).and_then(Value::as_str) == Some(text);
            !is_ours(autoscaler)
                && is("/metadata/namespace", namespace)
                && is("/spec/scaleTargetRef/kind", InstallKind::Deployment.kind())
                && is("/spec/scaleTargetRef/name", NAME)
        });
        if self.autoscaled {
            self.values.replicas = None;
        }
        self
    }

    /// Its configuration, or the default if that is missing or invalid.
    pub fn config_file(&self) -> ConfigFile {
        let text = self.config.as_deref();
        text.and_then(|text| ConfigFile::read("", text).ok())
            .unwrap_or_default()
    }

    /// The instance label of its objects, or of those that would be created in `namespace`. Cluster-scoped names
    /// include it, so it differs between namespaces.
    pub fn instance_in(&self, namespace: &str) -> String {
        let other = if namespace == DEFAULT_CONTROLLER_NAMESPACE {
            DEFAULT_INSTANCE
        } else {
            namespace
        };
        self.instance.clone().unwrap_or_else(|| other.to_owned())
    }
}

/// The values to carry over from an Envoy Gateway Deployment, since they were set for a reason. Its image isn't carried
/// over.
fn values_from_deployment(deployment: &Value) -> Values {
    let Ok(Deployment { spec: Some(spec), .. }) = reading::read(deployment) else {
        return Values::default();
    };
    let pod = spec.template.spec.unwrap_or_default();
    let container = pod
        .containers
        .into_iter()
        .find(|container| container.name == NAME)
        .unwrap_or_default();
    let mut variables = container.env.into_iter().flatten();
    // The selector is immutable, and has the name.
    let name = spec
        .selector
        .match_labels
        .unwrap_or_default()
        .remove("app.kubernetes.io/name");
    let chart = name
        .filter(|name| name != CHART)
        .and_then(|name| reading::read(&json!({ "nameOverride": name })).ok());
    Values {
        replicas: spec.replicas.filter(|replicas| *replicas > 0),
        resources: container.resources,
        image_pull_secrets: pod
            .image_pull_secrets
            .into_iter()
            .flatten()
            .map(|secret| secret.name)
            .collect(),
        cluster_domain: variables
            .find(|variable| variable.name == CLUSTER_DOMAIN)
            .and_then(|domain| domain.value),
        chart: chart.unwrap_or_default(),
        ..Values::default()
    }
}

/// The options: the requested settings merged over the earlier ones.
///
/// # Errors
/// When the options are invalid. The error lists every fault.
pub fn options(namespace: &str, input: InstallInput, earlier: PreviousInstall) -> Result<InstallOptions, Failure> {
    let InstallInput { values, config } = input;
    let instance = earlier.instance_in(namespace);
    // A new configuration file without `behavior` must not change how the existing manifests are served.
    let behavior = earlier.config_file().file.behavior.or(earlier.behavior);
    let PreviousInstall {
        instance: _,
        values: before,
        config: there,
        behavior: _,
        replaced_image,
        autoscaled,
    } = earlier;
    let values = before.clone().overlaid(values);
    let config = match (config, there) {
        (Some(named), _) => named,
        (None, Some(text)) => ConfigFile::read("ConfigMap envoy-gateway-config", &text)
            .and_then(|config| config.without_images(&before.chart, &values.chart))
            .and_then(|config| config.without_shutdown_manager(replaced_image.as_deref()))
            .map_err(|findings| invalid_configuration(&findings))?,
        (None, None) => ConfigFile::default(),
    };
    let options = InstallOptions {
        namespace: namespace.to_owned(),
        instance,
        version: VERSION.to_owned(),
        config: config
            .with_values(&values)
            .and_then(|it| it.or_behavior(behavior))
            .map_err(|findings| invalid_configuration(&findings))?,
        values,
        autoscaled,
    };
    let faults = options.faults();
    if faults.is_empty() {
        return Ok(options);
    }
    Err(faults
        .iter()
        .map(ToString::to_string)
        .fold(Failure::usage("invalid installation settings:"), Failure::hint))
}

/// The version that is installed: this program's own.
pub const VERSION: &str = concat!("v", env!("CARGO_PKG_VERSION"));

#[cfg(test)]
mod tests {
    use gateway_shared::install::{MANAGED_BY, MANAGER};

    use super::*;

    fn input_from_flags(settings: &InstallFlags) -> InstallInput {
        InstallInput {
            values: flags(settings),
            config: None,
        }
    }

    #[test]
    fn previous_values_are_kept_unless_a_flag_overrides_them() {
        let remembered = json!({ "replicas": 3, "image": "r.example/a:1" }).to_string();
        let deployment = json!({
            "metadata": { "labels": { MANAGED_BY: MANAGER }, "annotations": { VALUES_ANNOTATION: remembered } },
            "spec": { "selector": { "matchLabels": { "app.kubernetes.io/instance": "gw" } } },
        });
        let config = json!({ "data": { CONFIG_KEY: "kind: EnvoyGateway\n# by hand\n" } });
        let earlier = PreviousInstall::of(Some(&deployment), Some(&config));
        let settings = InstallFlags {
            image: Some("r.example/a:2".to_owned()),
            ..InstallFlags::default()
        };
        let options = options("gw", input_from_flags(&settings), earlier).unwrap();
        assert_eq!(
            (options.values.replicas(), options.values.image().as_str()),
            (3, "r.example/a:2")
        );
        assert_eq!(options.instance, "gw");
        assert!(options.config.text.contains("# by hand"));
    }

    #[test]
    fn take_over_keeps_deployment_settings_and_defers_to_autoscaler() {
        let container = json!({
            "name": "envoy-gateway",
            "image": "docker.io/envoyproxy/gateway:v1.9.0",
            "env": [{ "name": "KUBERNETES_CLUSTER_DOMAIN", "value": "corp.local" }],
            "resources": { "requests": { "memory": "256Mi" } },
        });
        let deployment = json!({
            "metadata": { "labels": { MANAGED_BY: "Helm" } },
            "spec": {
                "replicas": 3,
                "selector": {},
                "template": { "spec": { "containers": [container], "imagePullSecrets": [{ "name": "reg" }] } },
            },
        });
        let values = PreviousInstall::of(Some(&deployment), None).values;
        assert_eq!((values.replicas, values.cluster_domain()), (Some(3), "corp.local"));
        assert_eq!(
            (values.image, values.image_pull_secrets),
            (None, vec!["reg".to_owned()])
        );
        let requests = values.resources.unwrap().requests.unwrap();
        assert_eq!(requests.get("memory").unwrap().0, "256Mi");

        let autoscaler = |namespace: &str, name: &str| {
            json!({
                "metadata": { "namespace": namespace },
                "spec": { "scaleTargetRef": { "kind": "Deployment", "name": name } },
            })
        };
        let scaled = PreviousInstall::of(Some(&deployment), None).scaled_by(&[autoscaler("gw", "envoy-gateway")], "gw");
        assert_eq!((scaled.autoscaled, scaled.values.replicas), (true, None));
        let of_others = [autoscaler("shop", "envoy-gateway"), autoscaler("gw", "web")];
        let alone = PreviousInstall::of(Some(&deployment), None).scaled_by(&of_others, "gw");
        assert_eq!((alone.autoscaled, alone.values.replicas), (false, Some(3)));
    }

    #[test]
    fn detected_behavior_is_kept_unless_config_sets_another() {
        let stock = |version: &str| json!({"metadata": {"labels": {"app.kubernetes.io/version": version}}, "spec": {}});
        let chosen = |deployment: Option<Value>, there: &str, named: Option<&str>| {
            let map = json!({ "data": { CONFIG_KEY: format!("kind: EnvoyGateway\n{there}") } });
            let config = named.map(|text| ConfigFile::read("f", &format!("kind: EnvoyGateway\n{text}")).unwrap());
            let earlier = PreviousInstall::of(deployment.as_ref(), Some(&map));
            options(
                "gw",
                InstallInput {
                    values: Values::default(),
                    config,
                },
                earlier,
            )
            .unwrap()
            .config
            .file
            .behavior
        };
        assert_eq!(chosen(None, "", None), None);
        assert_eq!(chosen(Some(stock("v1.9.4")), "", None), None);
        assert_eq!(chosen(Some(stock("v1.10.0")), "", None), Some(Behavior::V1_10));
        assert_eq!(
            chosen(Some(stock("v1.10.0")), "", Some("behavior: v1.9")),
            Some(Behavior::V1_9)
        );
        assert_eq!(chosen(None, "behavior: v1.10", Some("")), Some(Behavior::V1_10));
    }

    #[test]
    fn take_over_drops_the_shutdown_manager_image_only_if_it_is_envoy_gateways_own() {
        let stock = json!({"spec": {"template": {"spec": {"containers": [{"image": "r.example/gateway:v1.9.0"}]}}}});
        for (image, is_kept) in [("r.example/gateway:v1.9.0", false), ("r.example/drain:v1", true)] {
            let provider = json!({"type": "Kubernetes", "kubernetes": {"shutdownManager": {"image": image}}});
            let map = json!({"data": {CONFIG_KEY: format!("kind: EnvoyGateway\nprovider: {provider}")}});
            let earlier = PreviousInstall::of(Some(&stock), Some(&map));
            let installed = options(
                "gw",
                InstallInput {
                    values: Values::default(),
                    config: None,
                },
                earlier,
            )
            .unwrap();
            assert_eq!(
                installed.config.text.contains(image),
                is_kept,
                "{}",
                installed.config.text
            );
        }
    }

    #[test]
    fn agent_from_helm_chart_keeps_its_values_and_image() {
        let saved = json!({ "nameOverride": "edge", "deployment": { "replicas": 2 } }).to_string();
        let deployment = json!({
            "metadata": {
                "labels": { MANAGED_BY: "Helm", "helm.sh/chart": "gateway-agent-0.1.0" },
                "annotations": { VALUES_ANNOTATION: saved },
            },
            "spec": { "template": { "spec": { "containers": [{ "image": "r.example/packaged:v0.1.0" }] } } },
        });
        let values = PreviousInstall::of(Some(&deployment), None).values;
        assert_eq!(
            (values.replicas(), values.image().as_str()),
            (2, "r.example/packaged:v0.1.0")
        );
        assert_eq!(values.chart.non_empty_string("nameOverride"), Some("edge"));
    }

    #[test]
    fn namespace_override_applies_unless_namespace_flag_contradicts_it() {
        let input = InstallInput {
            values: reading::read(&json!({ "namespaceOverride": "edge" })).unwrap(),
            config: None,
        };
        let with = |flag: &str| {
            in_namespace(
                &InstallFlags {
                    namespace: flag.to_owned(),
                    ..InstallFlags::default()
                },
                &input,
            )
        };
        assert_eq!(with(DEFAULT_CONTROLLER_NAMESPACE).unwrap().namespace, "edge");
        assert!(with("other").unwrap_err().to_string().contains("namespaceOverride"));
    }

    #[test]
    fn watch_namespaces_star_resets_to_all_namespaces() {
        let watch = |names: &[&str]| InstallFlags {
            watch_namespaces: Some(names.iter().map(|name| (*name).to_owned()).collect()),
            ..InstallFlags::default()
        };
        let some = options("gw", input_from_flags(&watch(&["shop"])), PreviousInstall::default()).unwrap();
        assert_eq!(some.config.file.watched_namespaces(), ["shop"]);
        let earlier = PreviousInstall {
            config: Some(some.config.text),
            ..PreviousInstall::default()
        };
        assert!(
            options("gw", input_from_flags(&watch(&["*"])), earlier)
                .unwrap()
                .config
                .file
                .watched_namespaces()
                .is_empty()
        );
    }

    #[test]
    fn invalid_config_map_and_zero_replicas_are_reported() {
        let earlier = PreviousInstall {
            config: Some("kind: [".to_owned()),
            ..PreviousInstall::default()
        };
        let failure = options("gw", input_from_flags(&InstallFlags::default()), earlier).unwrap_err();
        let failure = format!("{failure:?}");
        assert!(failure.contains("ConfigMap envoy-gateway-config"), "{failure}");
        let none = InstallFlags {
            replicas: Some(0),
            ..InstallFlags::default()
        };
        let failure = options("gw", input_from_flags(&none), PreviousInstall::default()).unwrap_err();
        let failure = format!("{failure:?}");
        assert!(
            failure.contains("replicas: 0 is not a valid number of replicas"),
            "{failure}"
        );
    }
}
