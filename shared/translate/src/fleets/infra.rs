//! The InfraIR of a fleet: what is to run, where, under which labels, and which ports it exposes.

use std::sync::Arc;

use gateway_api::envoy_proxy::{EnvoyProxy, EnvoyProxyStatus};
use gateway_api::gateway_api::gateway::{AddressType, Gateway};
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::isolation::is_foreign_label;
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::infra::{Infra, InfraMetadata, ProxyInfra, ProxyListener};
use gateway_ir::metadata::ResourceMetadata;

use super::FleetPlan;
use super::fleet_gateway::FleetGateway;
use super::labels::{owner_annotations, owner_labels};
use crate::engine::view::TrackedResources;
use crate::status::gateways;
use crate::telemetry::FleetTelemetry;

/// The namespace a fleet runs in.
pub(crate) fn namespace(view: &TrackedResources<'_>, gateway: &Gateway) -> String {
    let config = view.config();
    if config.gateway_namespace_mode {
        gateway.key().namespace.to_string()
    } else {
        config.controller_namespace.clone()
    }
}

/// The InfraIR. With merged Gateways, addresses come from the last accepted one; labels and annotations come from the
/// last failed one, or else the last accepted one.
pub(crate) fn infra(
    view: &TrackedResources<'_>,
    plan: &FleetPlan,
    members: &[FleetGateway],
    listeners: &[ProxyListener],
    observability: Option<&FleetTelemetry>,
) -> Infra {
    let last_failed = members.iter().rfind(|member| member.failed.is_some());
    let last_accepted = members.iter().rfind(|member| member.failed.is_none());
    let Some(label_source) = last_failed.or(last_accepted) else {
        return Infra::default();
    };
    let gateway = &label_source.gateway;

    let in_gateway_namespace = view.config().gateway_namespace_mode;
    let name = if in_gateway_namespace {
        gateway.key().name.to_string()
    } else {
        plan.ir_key.to_string()
    };
    let envoy_proxy = last_accepted.and_then(|member| member.envoy_proxy.as_deref());
    let proxy = ProxyInfra {
        metadata: Some(metadata(plan, gateway, in_gateway_namespace)),
        name,
        namespace: namespace(view, gateway),
        config: last_accepted.and_then(config).map(Box::new),
        profile: view.profile(envoy_proxy).statistics(),
        listeners: listeners.to_vec(),
        addresses: last_accepted
            .map(|member| addresses(&member.gateway))
            .unwrap_or_default(),
        resolved_metric_sinks: observability
            .map(|telemetry| telemetry.metric_sinks.clone())
            .unwrap_or_default(),
    };
    Infra { proxy: Some(proxy) }
}

/// The labels, annotations and owner of the fleet's objects.
fn metadata(plan: &FleetPlan, gateway: &Gateway, in_gateway_namespace: bool) -> InfraMetadata {
    let infrastructure = gateway.spec.infrastructure.as_ref();

    let mut labels = infrastructure.map(|spec| spec.labels.clone()).unwrap_or_default();
    let fleet_labels = owner_labels(&plan.class, gateway);
    if !in_gateway_namespace {
        labels.retain(|key, value| !is_foreign_label(&fleet_labels, key, value));
    }
    labels.extend(fleet_labels);

    let mut annotations = infrastructure.map(|spec| spec.annotations.clone()).unwrap_or_default();
    annotations.extend(owner_annotations(&plan.class, gateway));

    let (kind, name) = if in_gateway_namespace {
        (Gateway::KIND, gateway.key().name.to_string())
    } else {
        (GatewayClass::KIND, plan.class.name.to_string())
    };
    InfraMetadata {
        annotations,
        labels,
        owner_reference: Some(Arc::new(ResourceMetadata {
            kind: kind.to_owned(),
            name,
            ..ResourceMetadata::default()
        })),
    }
}

/// The effective EnvoyProxy. Its status has only the ancestor entry for the Gateway that references it.
fn config(member: &FleetGateway) -> Option<EnvoyProxy> {
    let mut proxy = member.envoy_proxy.as_deref()?.clone();
    proxy.status = member.own_envoy_proxy.as_ref().map(|own| EnvoyProxyStatus {
        ancestors: vec![gateways::for_gateway(
            own,
            &member.own_faults,
            &[],
            &member.gateway.key(),
        )],
    });
    Some(proxy)
}

/// The IP addresses the Gateway asks for.
fn addresses(gateway: &Gateway) -> Vec<String> {
    gateway
        .spec
        .addresses
        .iter()
        .filter(|address| matches!(address.r#type, None | Some(AddressType::IpAddress)))
        .filter_map(|address| address.value.clone())
        .collect()
}
