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
    let (failed, accepted): (Vec<&FleetGateway>, Vec<&FleetGateway>) =
        members.iter().partition(|member| member.failed.is_some());
    let Some(label_source) = failed.last().or(accepted.last()) else {
        return Infra::default();
    };
    let gateway = &label_source.gateway;
    let own_namespace = view.config().gateway_namespace_mode;
    let proxy = ProxyInfra {
        metadata: Some(metadata(plan, gateway, own_namespace)),
        name: if own_namespace {
            gateway.key().name.to_string()
        } else {
            plan.ir_key.to_string()
        },
        namespace: namespace(view, gateway),
        config: accepted.last().and_then(|member| config(member)).map(Box::new),
        listeners: listeners.to_vec(),
        addresses: accepted
            .last()
            .map(|member| addresses(&member.gateway))
            .unwrap_or_default(),
        resolved_metric_sinks: observability.map(|it| it.metric_sinks.clone()).unwrap_or_default(),
    };
    Infra { proxy: Some(proxy) }
}

fn metadata(plan: &FleetPlan, gateway: &Gateway, own_namespace: bool) -> InfraMetadata {
    let infrastructure = gateway.spec.infrastructure.as_ref();
    let mut labels = infrastructure.map(|it| it.labels.clone()).unwrap_or_default();
    let own = owner_labels(&plan.class, gateway);
    labels.retain(|key, value| own_namespace || !is_foreign_label(&own, key, value));
    labels.extend(own);
    let mut annotations = infrastructure.map(|it| it.annotations.clone()).unwrap_or_default();
    annotations.extend(owner_annotations(&plan.class, gateway));
    let (kind, name) = if own_namespace {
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
    let of_ip = gateway
        .spec
        .addresses
        .iter()
        .filter(|it| matches!(it.r#type, None | Some(AddressType::IpAddress)));
    of_ip.filter_map(|address| address.value.clone()).collect()
}
