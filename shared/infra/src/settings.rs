//! The control plane settings that rendering needs.

use std::sync::Arc;

use gateway_api::envoy_gateway::EnvoyGateway;
use gateway_api::envoy_gateway::provider::EnvoyGatewayKubernetesProvider;

/// The control plane settings that rendering needs.
#[derive(Clone, Debug, PartialEq)]
pub struct InfraSettings {
    /// The configuration file, for its shutdown manager, deploy mode, rate limit and proxy settings.
    pub file: Arc<EnvoyGateway>,
    /// The namespace the control plane runs in, and by default its fleets.
    pub controller_namespace: String,
    /// The cluster's DNS domain.
    pub dns_domain: String,
    /// Whether the cluster's Services are IPv6 by default.
    pub ipv6_cluster: bool,
    /// The default image of the shutdown manager: the control plane's own.
    pub shutdown_manager_image: String,
    /// The CA certificate (PEM) of the xDS server, key `ca.crt` of the Secret `envoy`. Fleets in their Gateways'
    /// namespaces get a copy, since they can't mount that Secret. `None` until it is known.
    pub ca_certificate: Option<Arc<str>>,
}

impl InfraSettings {
    /// The Kubernetes provider settings.
    fn kubernetes(&self) -> Option<&EnvoyGatewayKubernetesProvider> {
        self.file.provider.as_ref()?.kubernetes.as_ref()
    }

    /// The image of the shutdown manager.
    pub(super) fn shutdown_manager_image(&self) -> &str {
        self.kubernetes()
            .and_then(|kubernetes| kubernetes.shutdown_manager.as_ref()?.image.as_deref())
            .unwrap_or(&self.shutdown_manager_image)
    }

    /// Whether the topology injector, which gives proxies their zone, is disabled.
    pub fn topology_injector_disabled(&self) -> bool {
        let injector = self
            .kubernetes()
            .and_then(|kubernetes| kubernetes.proxy_topology_injector.as_ref());
        injector.is_some_and(|injector| injector.disabled == Some(true))
    }

    /// The name of the xDS server inside the cluster, without a dot at its end.
    pub(super) fn xds_host(&self) -> String {
        let Self {
            controller_namespace,
            dns_domain,
            ..
        } = self;
        xds_host(controller_namespace, dns_domain)
    }
}

/// The name of the control plane's Service.
pub(super) fn xds_host(controller_namespace: &str, dns_domain: &str) -> String {
    format!("{XDS_SERVICE}.{controller_namespace}.svc.{dns_domain}")
}

/// The Service of the control plane.
const XDS_SERVICE: &str = "envoy-gateway";
