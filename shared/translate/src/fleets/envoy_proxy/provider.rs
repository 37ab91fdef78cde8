//! Validates `provider` of an EnvoyProxy.

use std::net::Ipv4Addr;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::kubernetes_infra::{KubernetesPatchSpec, KubernetesServiceSpec, MergeType, ServiceType};
use gateway_api::envoy_proxy::provider::{EnvoyProxyKubernetesProvider, EnvoyProxyProvider, EnvoyProxyProviderType};
use gateway_ir::values::{AddressRange, address_range};

use super::fault::invalid;

pub(super) fn provider_faults(provider: &EnvoyProxyProvider) -> Vec<Diagnostic> {
    match (provider.r#type, &provider.host, &provider.kubernetes) {
        (EnvoyProxyProviderType::Host, None, _) => {
            vec![invalid(
                FieldPath::field("host"),
                "must be set when the type is Host; write host: {}",
            )]
        }
        (EnvoyProxyProviderType::Kubernetes, _, Some(kubernetes)) => kubernetes_faults(kubernetes)
            .into_iter()
            .map(|fault| fault.within("kubernetes"))
            .collect(),
        _ => Vec::new(),
    }
}

fn kubernetes_faults(kubernetes: &EnvoyProxyKubernetesProvider) -> Vec<Diagnostic> {
    let deployment = kubernetes.envoy_deployment.as_ref();
    let autoscaler = kubernetes.envoy_hpa.as_ref();
    let disruption_budget = kubernetes.envoy_pdb.as_ref();
    let service = kubernetes.envoy_service.as_ref();
    let patches = [
        ("envoyDeployment", deployment.and_then(|spec| spec.patch.as_ref())),
        ("envoyHpa", autoscaler.and_then(|spec| spec.patch.as_ref())),
        ("envoyPDB", disruption_budget.and_then(|spec| spec.patch.as_ref())),
        ("envoyService", service.and_then(|spec| spec.patch.as_ref())),
    ];

    let mut faults = Vec::new();
    for (field, patch) in patches {
        if let Some(fault) = patch.and_then(patch_fault) {
            faults.push(fault.within("patch").within(field));
        }
    }
    if let Some(service) = service {
        for fault in service_faults(service) {
            faults.push(fault.within("envoyService"));
        }
    }
    faults
}

fn patch_fault(KubernetesPatchSpec { r#type, value }: &KubernetesPatchSpec) -> Option<Diagnostic> {
    if value.is_null() {
        return Some(invalid(
            FieldPath::field("value"),
            "is empty; set the fields to change, or remove the patch",
        ));
    }
    if *r#type == Some(MergeType::Replace) {
        return Some(invalid(
            FieldPath::field("type"),
            "Replace is not a supported patch type; use StrategicMerge or JSONMerge",
        ));
    }
    None
}

/// The fields that `service` sets and that only Services of type LoadBalancer have.
fn load_balancer_fields(service: &KubernetesServiceSpec) -> Vec<&'static str> {
    let mut fields = Vec::new();
    if service.allocate_load_balancer_node_ports.is_some() {
        fields.push("allocateLoadBalancerNodePorts");
    }
    if !service.load_balancer_source_ranges.is_empty() {
        fields.push("loadBalancerSourceRanges");
    }
    if service.load_balancer_ip.is_some() {
        fields.push("loadBalancerIP");
    }
    fields
}

fn service_faults(service: &KubernetesServiceSpec) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    if let Some(kind) = service.r#type
        && kind != ServiceType::LoadBalancer
    {
        for field in load_balancer_fields(service) {
            let message = format!("applies only to Services of type LoadBalancer, but the type is {kind}");
            faults.push(invalid(FieldPath::field(field), message));
        }
    }

    for (index, range) in service.load_balancer_source_ranges.iter().enumerate() {
        if AddressRange::read(range).is_none() {
            let fault = invalid(
                FieldPath::root(),
                format!("{range:?} {}", address_range::INVALID_CIDR_MESSAGE),
            );
            faults.push(fault.within_item("loadBalancerSourceRanges", index));
        }
    }

    if let Some(ip) = &service.load_balancer_ip
        && ip.parse::<Ipv4Addr>().is_err()
    {
        faults.push(invalid(
            FieldPath::field("loadBalancerIP"),
            format!("{ip:?} is not an IPv4 address"),
        ));
    }
    faults
}
