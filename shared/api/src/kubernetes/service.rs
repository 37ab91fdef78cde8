//! The Service kind of the core group.

use std::net::IpAddr;

use k8s_openapi::api::core::v1::{ServicePort, ServiceStatus, SessionAffinityConfig};
use serde::{Deserialize, Serialize};

use crate::kubernetes::labels::Labels;
use crate::kubernetes::metadata::{ObjectMeta, object};

/// A name and ports in front of pods. Parts of it are Kubernetes' own types.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Service {
    /// Metadata.
    #[serde(default)]
    pub metadata: ObjectMeta,
    /// Ports, addresses and the rest.
    #[serde(default)]
    pub spec: ServiceSpec,
    /// Addresses given by the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<Box<ServiceStatus>>,
}

/// The `spec` of a Service. There are many, so rarely set or read fields are stored compactly.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ServiceSpec {
    /// The Service type; ClusterIP when absent.
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    pub type_: Option<String>,
    /// Its address in the cluster; `None` for a headless one.
    #[serde(rename = "clusterIP", skip_serializing_if = "Option::is_none")]
    pub cluster_ip: Option<String>,
    /// Its addresses in the cluster, one for each IP family.
    #[serde(rename = "clusterIPs", skip_serializing_if = "Option::is_none")]
    pub cluster_ips: Option<Box<[String]>>,
    /// Its ports.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ports: Option<Vec<ServicePort>>,
    /// Labels of the pods behind it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub selector: Option<Labels>,
    /// The IP families of its addresses.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ip_families: Option<Vec<String>>,
    /// Whether it has one IP family or two.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ip_family_policy: Option<Box<str>>,
    /// Which endpoints are preferred.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub traffic_distribution: Option<Box<str>>,
    /// The external host that an ExternalName Service is an alias for.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_name: Option<Box<str>>,
    /// Addresses outside the cluster.
    #[serde(rename = "externalIPs", skip_serializing_if = "Option::is_none")]
    pub external_ips: Option<Box<[String]>>,
    /// Which endpoints external traffic goes to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub external_traffic_policy: Option<Box<str>>,
    /// Which endpoints in-cluster traffic goes to.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub internal_traffic_policy: Option<Box<str>>,
    /// Whether endpoints are published before they are ready.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub publish_not_ready_addresses: Option<bool>,
    /// Whether a client stays with an endpoint.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session_affinity: Option<Box<str>>,
    /// How long session affinity lasts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub session_affinity_config: Option<Box<SessionAffinityConfig>>,
    /// Whether node ports are allocated for a load balancer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub allocate_load_balancer_node_ports: Option<bool>,
    /// The node port for load balancer health checks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub health_check_node_port: Option<i32>,
    /// The load balancer implementation to use.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub load_balancer_class: Option<Box<str>>,
    /// The address requested from the load balancer.
    #[serde(rename = "loadBalancerIP", skip_serializing_if = "Option::is_none")]
    pub load_balancer_ip: Option<Box<str>>,
    /// Client address ranges that the load balancer allows.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub load_balancer_source_ranges: Option<Box<[String]>>,
}

object!(Service);

impl Service {
    /// Whether it is an ExternalName Service, which can't be used as a backend.
    pub fn is_external_name(&self) -> bool {
        self.spec.type_.as_deref() == Some("ExternalName")
    }

    /// Its cluster IP. `None` if it is headless (`clusterIP: None`), or comes from a file that omits the address.
    pub fn cluster_ip(&self) -> Option<&str> {
        self.spec
            .cluster_ip
            .as_deref()
            .filter(|text| text.parse::<IpAddr>().is_ok())
    }
}
