//! The Service of a fleet.

use std::collections::BTreeMap;

use gateway_api::envoy_proxy::IpFamily;
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesServiceSpec, ServiceExternalTrafficPolicy, ServiceType};
use gateway_api::names::{MAX_LABEL_LENGTH, fleet_object};
use gateway_ir::infra::{ListenerPort, ProtocolType, ProxyListener};
use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::fleet::{FleetSpec, non_empty_map};
use crate::pod::non_empty_vec;

/// The Service of the fleet.
pub(crate) fn service(fleet: &FleetSpec<'_>, configured: &KubernetesServiceSpec) -> Service {
    let KubernetesServiceSpec {
        annotations,
        labels,
        r#type,
        load_balancer_class,
        allocate_load_balancer_node_ports,
        load_balancer_source_ranges,
        load_balancer_ip,
        external_traffic_policy,
        patch: _,
        name,
    } = configured;

    let r#type = r#type.unwrap_or(ServiceType::LoadBalancer);
    let policy = external_traffic_policy.unwrap_or(ServiceExternalTrafficPolicy::Local);
    let mut spec = ServiceSpec {
        type_: Some(r#type.to_string()),
        session_affinity: Some("None".to_owned()),
        ports: non_empty_vec(&fleet.proxy.listeners.iter().flat_map(ports).collect::<Vec<_>>()),
        selector: Some(fleet.selector_labels()),
        ..ServiceSpec::default()
    };
    match r#type {
        ServiceType::LoadBalancer => {
            spec.load_balancer_class.clone_from(load_balancer_class);
            spec.allocate_load_balancer_node_ports = *allocate_load_balancer_node_ports;
            spec.load_balancer_source_ranges = non_empty_vec(load_balancer_source_ranges);
            spec.load_balancer_ip.clone_from(load_balancer_ip);
            spec.external_traffic_policy = Some(policy.to_string());
        }
        ServiceType::NodePort => spec.external_traffic_policy = Some(policy.to_string()),
        ServiceType::ClusterIp => {}
    }
    set_addresses(&mut spec, r#type, &fleet.proxy.addresses);
    set_ip_family(&mut spec, fleet);

    Service {
        metadata: metadata(fleet, name.as_deref(), labels, annotations),
        spec: Some(spec),
        status: None,
    }
}

/// The Service's metadata, with the configured name, labels and annotations on top of the fleet's.
fn metadata(
    fleet: &FleetSpec<'_>,
    name: Option<&str>,
    labels: &BTreeMap<String, String>,
    annotations: &BTreeMap<String, String>,
) -> ObjectMeta {
    // In GatewayNamespace mode, objects have the Gateway's name, which can be too long for a Service.
    let shortened = (fleet.name.len() > MAX_LABEL_LENGTH).then(|| fleet_object(&fleet.name));
    let mut metadata = fleet.object_meta(name.or(shortened.as_deref()));

    let mut all_labels = pod_labels(fleet);
    all_labels.extend(labels.clone());
    metadata.labels = Some(all_labels);

    let mut all_annotations = fleet.metadata.annotations.clone();
    all_annotations.extend(annotations.clone());
    metadata.annotations = non_empty_map(all_annotations);
    metadata
}

/// The Service's labels. They include custom pod labels, as in Envoy Gateway.
fn pod_labels(fleet: &FleetSpec<'_>) -> BTreeMap<String, String> {
    let mut configured = BTreeMap::new();
    if let Some(deployment) = &fleet.kubernetes.envoy_deployment
        && let Some(pod) = &deployment.pod
    {
        configured.extend(pod.labels.clone());
    }
    if let Some(daemon_set) = &fleet.kubernetes.envoy_daemon_set
        && let Some(pod) = &daemon_set.pod
    {
        configured.extend(pod.labels.clone());
    }
    fleet.pod_labels(&configured)
}

/// Gives the Service the addresses that its Gateways request.
fn set_addresses(spec: &mut ServiceSpec, r#type: ServiceType, addresses: &[String]) {
    if r#type != ServiceType::ClusterIp {
        spec.external_ips = non_empty_vec(addresses);
    } else if let Some(first) = addresses.first() {
        // A Service takes one address of each family, and only the first is known to be of the right one.
        spec.cluster_ip = Some(first.clone());
        spec.cluster_ips = Some(vec![first.clone()]);
    }
}

fn set_ip_family(spec: &mut ServiceSpec, fleet: &FleetSpec<'_>) {
    let (families, policy) = match fleet.spec.ip_family {
        Some(IpFamily::Ipv6) => (Some(vec!["IPv6".to_owned()]), "SingleStack"),
        Some(IpFamily::DualStack) => (Some(vec!["IPv4".to_owned(), "IPv6".to_owned()]), "RequireDualStack"),
        Some(IpFamily::PreferDualStack) => (None, "PreferDualStack"),
        // IPv4 only is the cluster's default.
        Some(IpFamily::Ipv4) | None => return,
    };
    spec.ip_families = families;
    spec.ip_family_policy = Some(policy.to_owned());
}

/// The ports of a listener; HTTP/3 has the same numbers over UDP.
fn ports(listener: &ProxyListener) -> Vec<ServicePort> {
    let ProxyListener { name: _, ports, http3 } = listener;
    let mut service_ports = Vec::new();
    for port in ports {
        let ListenerPort {
            name,
            protocol,
            service_port,
            container_port,
        } = port;
        let with_name_and_transport = |name: String, transport: &str| ServicePort {
            name: Some(name),
            protocol: Some(transport.to_owned()),
            port: *service_port,
            target_port: Some(IntOrString::Int(*container_port)),
            ..ServicePort::default()
        };

        let transport = if *protocol == ProtocolType::Udp { "UDP" } else { "TCP" };
        service_ports.push(with_name_and_transport(name.clone(), transport));
        if *protocol == ProtocolType::Https && http3.is_some() {
            service_ports.push(with_name_and_transport(format!("{name}-h3"), "UDP"));
        }
    }
    service_ports
}
