//! The Service of a fleet.

use gateway_api::envoy_proxy::IpFamily;
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesServiceSpec, ServiceExternalTrafficPolicy, ServiceType};
use gateway_api::names::{MAX_LABEL_LENGTH, fleet_object};
use gateway_ir::infra::{ListenerPort, ProtocolType, ProxyListener};
use k8s_openapi::api::core::v1::{Service, ServicePort, ServiceSpec};
use k8s_openapi::apimachinery::pkg::util::intstr::IntOrString;

use crate::fleet::{FleetSpec, non_empty_map};
use crate::pod::non_empty_vec;

/// The Service of the fleet.
pub(crate) fn service(fleet: &FleetSpec<'_>, configured: &KubernetesServiceSpec) -> Service {
    let KubernetesServiceSpec {
        annotations,
        labels: configured_labels,
        r#type,
        load_balancer_class,
        allocate_load_balancer_node_ports,
        load_balancer_source_ranges,
        load_balancer_ip,
        external_traffic_policy,
        patch: _,
        name,
    } = configured;
    let pod_labels = pod_labels(fleet);
    // In GatewayNamespace mode, objects have the Gateway's name, which can be too long for a Service.
    let shortened = (fleet.name.len() > MAX_LABEL_LENGTH).then(|| fleet_object(&fleet.name));
    let mut metadata = fleet.object_meta(name.as_deref().or(shortened.as_deref()));
    metadata.labels = Some(
        pod_labels
            .iter()
            .chain(configured_labels)
            .map(|(n, v)| (n.clone(), v.clone()))
            .collect(),
    );
    let all = fleet.metadata.annotations.iter().chain(annotations);
    metadata.annotations = non_empty_map(all.map(|(name, value)| (name.clone(), value.clone())).collect());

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
    let addresses = &fleet.proxy.addresses;
    if r#type == ServiceType::ClusterIp {
        // A Service takes one address of each family, and only the first is known to be of the right one.
        spec.cluster_ip = addresses.first().cloned();
        spec.cluster_ips = addresses.first().map(|address| vec![address.clone()]);
    } else {
        spec.external_ips = non_empty_vec(addresses);
    }
    // IPv4 only is the cluster's default.
    match fleet.spec.ip_family {
        Some(IpFamily::Ipv6) => set_ip_families(&mut spec, &["IPv6"], "SingleStack"),
        Some(IpFamily::DualStack) => set_ip_families(&mut spec, &["IPv4", "IPv6"], "RequireDualStack"),
        Some(IpFamily::PreferDualStack) => spec.ip_family_policy = Some("PreferDualStack".to_owned()),
        Some(IpFamily::Ipv4) | None => {}
    }
    Service {
        metadata,
        spec: Some(spec),
        status: None,
    }
}

/// The Service's labels. They include custom pod labels, as in Envoy Gateway.
fn pod_labels(fleet: &FleetSpec<'_>) -> std::collections::BTreeMap<String, String> {
    let kubernetes = &fleet.kubernetes;
    let deployment = kubernetes
        .envoy_deployment
        .as_ref()
        .and_then(|deployment| deployment.pod.as_ref());
    let daemon_set = kubernetes
        .envoy_daemon_set
        .as_ref()
        .and_then(|daemon_set| daemon_set.pod.as_ref());
    let configured = [deployment, daemon_set]
        .into_iter()
        .flatten()
        .flat_map(|pod| pod.labels.clone())
        .collect();
    fleet.pod_labels(&configured)
}

fn set_ip_families(spec: &mut ServiceSpec, families: &[&str], policy: &str) {
    spec.ip_families = Some(families.iter().map(|family| (*family).to_owned()).collect());
    spec.ip_family_policy = Some(policy.to_owned());
}

/// The ports of a listener; HTTP/3 has the same numbers over UDP.
fn ports(listener: &ProxyListener) -> Vec<ServicePort> {
    let ProxyListener { name: _, ports, http3 } = listener;
    let of = |port: &ListenerPort| {
        let ListenerPort {
            name,
            protocol,
            service_port,
            container_port,
        } = port;
        let service = |name: String, protocol: &str| ServicePort {
            name: Some(name),
            protocol: Some(protocol.to_owned()),
            port: *service_port,
            target_port: Some(IntOrString::Int(*container_port)),
            ..ServicePort::default()
        };
        let first = service(name.clone(), if *protocol == ProtocolType::Udp { "UDP" } else { "TCP" });
        let quic = *protocol == ProtocolType::Https && http3.is_some();
        [Some(first), quic.then(|| service(format!("{name}-h3"), "UDP"))]
    };
    ports.iter().flat_map(of).flatten().collect()
}
