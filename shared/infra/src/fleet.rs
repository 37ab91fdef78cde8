//! One fleet ready for rendering: its IR with all defaults filled in.

use std::collections::BTreeMap;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::EnvoyProxySpec;
use gateway_api::envoy_proxy::metrics::ProxyMetrics;
use gateway_api::envoy_proxy::provider::{EnvoyProxyKubernetesProvider, EnvoyProxyProviderType};
use gateway_api::names::{self, FLEET_LABELS, OWNING_GATEWAY_CLASS, OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE};
use gateway_ir::infra::{InfraMetadata, ProxyInfra};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};

use crate::settings::InfraSettings;

/// The reason of every error found here.
pub(super) const INVALID: &str = "Invalid";

/// The label that names the Gateway of a generated object, as the Gateway API requires (GEP-1762).
const GATEWAY_NAME: &str = "gateway.networking.k8s.io/gateway-name";

/// One fleet as it is to be rendered.
pub(super) struct FleetSpec<'a> {
    /// The fleet.
    pub(super) proxy: &'a ProxyInfra,
    /// Its EnvoyProxy spec.
    pub(super) spec: EnvoyProxySpec,
    /// The settings of its Kubernetes objects.
    pub(super) kubernetes: EnvoyProxyKubernetesProvider,
    /// The control plane's settings.
    pub(super) settings: &'a InfraSettings,
    /// Whether it runs in the namespace of its Gateway.
    pub(super) in_gateway_namespace: bool,
    /// The default name of its objects.
    pub(super) name: String,
    /// The namespace of its objects.
    pub(super) namespace: String,
    /// Labels and annotations of its objects.
    pub(super) metadata: InfraMetadata,
}

impl<'a> FleetSpec<'a> {
    /// The fleet that `proxy` describes.
    ///
    /// # Errors
    /// When its provider isn't Kubernetes or it has no owner labels.
    pub(super) fn new(proxy: &'a ProxyInfra, settings: &'a InfraSettings) -> Result<Self, Diagnostic> {
        let spec = proxy
            .config
            .as_ref()
            .map(|config| config.spec.clone())
            .unwrap_or_default();
        let kubernetes = kubernetes_provider(&spec)?;

        let metadata = proxy.metadata.clone().unwrap_or_default();
        if lacks_owner_labels(&metadata.labels) {
            let path = FieldPath::field("labels").within("metadata").within("proxy");
            let message = "the proxies have no owner label for a Gateway or GatewayClass, so their objects can't be \
                 distinguished from those of other proxies";
            return Err(Diagnostic::new(path, INVALID, message));
        }

        let in_gateway_namespace = settings.file.gateway_namespace_mode();
        let (name, namespace) = if in_gateway_namespace {
            (proxy.name.clone(), proxy.namespace.clone())
        } else {
            (names::fleet_object(&proxy.name), settings.controller_namespace.clone())
        };
        Ok(Self {
            proxy,
            spec,
            kubernetes,
            settings,
            in_gateway_namespace,
            name,
            namespace,
            metadata,
        })
    }

    /// Metadata of one of the fleet's objects, with all labels and annotations every object gets.
    pub(super) fn object_meta(&self, name: Option<&str>) -> ObjectMeta {
        ObjectMeta {
            name: Some(name.unwrap_or(&self.name).to_owned()),
            namespace: Some(self.namespace.clone()),
            labels: Some(self.labels()),
            annotations: non_empty_map(self.metadata.annotations.clone()),
            ..ObjectMeta::default()
        }
    }

    /// The labels every object of the fleet gets.
    pub(super) fn labels(&self) -> BTreeMap<String, String> {
        self.labels_with(&self.metadata.labels)
    }

    /// The selector labels of its pods. They exclude custom labels: a workload's selector is immutable, and the Service
    /// must select both the old and the new pods of a rollout.
    pub(super) fn selector_labels(&self) -> BTreeMap<String, String> {
        let owner_label_names = [OWNING_GATEWAY_NAME, OWNING_GATEWAY_NAMESPACE, OWNING_GATEWAY_CLASS];
        let owner_labels = self
            .metadata
            .labels
            .iter()
            .filter(|(name, _)| owner_label_names.contains(&name.as_str()))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        self.labels_with(&owner_labels)
    }

    /// The selector of its pods.
    pub(super) fn selector(&self) -> LabelSelector {
        LabelSelector {
            match_labels: Some(self.selector_labels()),
            match_expressions: None,
        }
    }

    /// The labels of its pods, including the custom labels `configured`.
    pub(super) fn pod_labels(&self, configured: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let mut labels = self.metadata.labels.clone();
        labels.extend(configured.iter().map(|(name, value)| (name.clone(), value.clone())));
        self.labels_with(&labels)
    }

    /// The labels common to all fleets, overridden by `more`.
    fn labels_with(&self, more: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let mut labels: BTreeMap<String, String> = FLEET_LABELS
            .iter()
            .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
            .collect();
        if self.in_gateway_namespace {
            labels.insert(GATEWAY_NAME.to_owned(), names::label_value(&self.name));
        }
        labels.extend(more.iter().map(|(name, value)| (name.clone(), value.clone())));
        labels
    }

    /// The name of its ServiceAccount.
    pub(super) fn service_account_name(&self) -> String {
        let configured = self
            .kubernetes
            .envoy_service_account
            .as_ref()
            .and_then(|account| account.name.as_ref());
        configured.unwrap_or(&self.name).clone()
    }

    /// The `--service-cluster` of its Envoys: the IR key.
    pub(super) fn service_cluster(&self) -> String {
        let ProxyInfra { name, namespace, .. } = self.proxy;
        if self.in_gateway_namespace {
            format!("{namespace}/{name}")
        } else {
            name.clone()
        }
    }

    /// The metrics settings of its EnvoyProxy.
    pub(super) fn metrics(&self) -> Option<&ProxyMetrics> {
        self.spec.telemetry.as_ref()?.metrics.as_ref()
    }

    /// Whether its proxies serve statistics to Prometheus.
    pub(super) fn serves_prometheus(&self) -> bool {
        let prometheus = self.metrics().and_then(|metrics| metrics.prometheus.as_ref());
        prometheus.is_none_or(|prometheus| !prometheus.disable)
    }
}

/// The Kubernetes provider of `spec`, with its defaults. Another provider is an error.
fn kubernetes_provider(spec: &EnvoyProxySpec) -> Result<EnvoyProxyKubernetesProvider, Diagnostic> {
    let Some(provider) = &spec.provider else {
        return Ok(with_defaults(EnvoyProxyKubernetesProvider::default()));
    };
    if provider.r#type != EnvoyProxyProviderType::Kubernetes {
        let path = FieldPath::field("type")
            .within("provider")
            .within("spec")
            .within("config")
            .within("proxy");
        let message = format!(
            "provider {} is not supported, because this control plane runs proxies on Kubernetes; use Kubernetes",
            provider.r#type
        );
        return Err(Diagnostic::new(path, INVALID, message));
    }
    Ok(with_defaults(provider.kubernetes.clone().unwrap_or_default()))
}

/// Makes paths that begin at the `spec` of the EnvoyProxy begin at the InfraIR.
pub(super) fn within_proxy_spec(faults: Vec<Diagnostic>) -> Vec<Diagnostic> {
    faults
        .into_iter()
        .map(|fault| fault.within("spec").within("config").within("proxy"))
        .collect()
}

/// Whether neither a Gateway nor a GatewayClass is named as owner.
fn lacks_owner_labels(labels: &BTreeMap<String, String>) -> bool {
    let absent = |name: &str| labels.get(name).is_none_or(String::is_empty);
    (absent(OWNING_GATEWAY_NAME) || absent(OWNING_GATEWAY_NAMESPACE)) && absent(OWNING_GATEWAY_CLASS)
}

/// The map, or `None` if it is empty.
pub(super) fn non_empty_map(map: BTreeMap<String, String>) -> Option<BTreeMap<String, String>> {
    (!map.is_empty()).then_some(map)
}

/// Defaults to a Deployment if neither a Deployment nor a DaemonSet is configured.
fn with_defaults(mut kubernetes: EnvoyProxyKubernetesProvider) -> EnvoyProxyKubernetesProvider {
    if kubernetes.envoy_daemon_set.is_none() {
        kubernetes.envoy_deployment.get_or_insert_default();
    }
    kubernetes.envoy_service.get_or_insert_default();
    kubernetes
}
