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
    let patches = [
        (
            "envoyDeployment",
            kubernetes
                .envoy_deployment
                .as_ref()
                .and_then(|object| object.patch.as_ref()),
        ),
        (
            "envoyHpa",
            kubernetes.envoy_hpa.as_ref().and_then(|object| object.patch.as_ref()),
        ),
        (
            "envoyPDB",
            kubernetes.envoy_pdb.as_ref().and_then(|object| object.patch.as_ref()),
        ),
        (
            "envoyService",
            kubernetes
                .envoy_service
                .as_ref()
                .and_then(|object| object.patch.as_ref()),
        ),
    ];
    let mut faults: Vec<Diagnostic> = patches
        .into_iter()
        .filter_map(|(object, patch)| Some(patch_fault(patch?)?.within("patch").within(object)))
        .collect();
    let service = kubernetes.envoy_service.iter().flat_map(service_faults);
    faults.extend(service.map(|fault| fault.within("envoyService")));
    faults
}

fn patch_fault(KubernetesPatchSpec { r#type, value }: &KubernetesPatchSpec) -> Option<Diagnostic> {
    if value.is_null() {
        return Some(invalid(
            FieldPath::field("value"),
            "is empty; set the fields to change, or remove the patch",
        ));
    }
    (*r#type == Some(MergeType::Replace)).then(|| {
        invalid(
            FieldPath::field("type"),
            "Replace is not a supported patch type; use StrategicMerge or JSONMerge",
        )
    })
}

fn service_faults(service: &KubernetesServiceSpec) -> Vec<Diagnostic> {
    let mut faults = Vec::new();
    let other_type = service.r#type.filter(|kind| *kind != ServiceType::LoadBalancer);
    let set = [
        (
            "allocateLoadBalancerNodePorts",
            service.allocate_load_balancer_node_ports.is_some(),
        ),
        (
            "loadBalancerSourceRanges",
            !service.load_balancer_source_ranges.is_empty(),
        ),
        ("loadBalancerIP", service.load_balancer_ip.is_some()),
    ];
    if let Some(kind) = other_type {
        faults.extend(set.into_iter().filter(|(_, is_set)| *is_set).map(|(field, _)| {
            invalid(
                FieldPath::field(field),
                format!("applies only to Services of type LoadBalancer, but the type is {kind}"),
            )
        }));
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
    if let Some(ip) = service
        .load_balancer_ip
        .as_ref()
        .filter(|ip| ip.parse::<Ipv4Addr>().is_err())
    {
        faults.push(invalid(
            FieldPath::field("loadBalancerIP"),
            format!("{ip:?} is not an IPv4 address"),
        ));
    }
    faults
}
