//! The fleet's own Service as a destination. Envoy uses it to determine its own zone.

use std::sync::Arc;

use super::{FleetPlan, infra};
use crate::api::envoy_proxy::EnvoyProxy;
use crate::api::gateway_api::gateway::Gateway;
use crate::api::kubernetes::metadata::Object;
use crate::gatewayapi::backends::{Referrer, service};
use crate::gatewayapi::engine::view::View;
use crate::gatewayapi::reference_grants::ReferenceFrom;
use crate::ir::destination::{AppProtocol, DestinationSetting, RouteDestination};

/// The destination; none while there is no such Service, or it has no endpoints yet.
pub(in crate::gatewayapi) fn destination(
    view: &View<'_>,
    plan: &FleetPlan,
    gateway: &Gateway,
) -> Option<RouteDestination> {
    let labels = super::labels::owner_labels(&plan.class, gateway);
    let namespace = infra::namespace(view, gateway);
    let found = view.service_by_labels(&namespace, &labels)?;
    let port = found.spec.ports.as_deref().and_then(<[_]>::first)?;
    let referrer = Referrer {
        from: ReferenceFrom { group: EnvoyProxy::GROUP, kind: EnvoyProxy::KIND, namespace: &namespace },
        name: &gateway.metadata.name,
        speaks: AppProtocol::Tcp,
        gateway: Some(gateway),
        envoy_proxy: plan.class.envoy_proxy.as_deref(),
        routing_type: None,
    };
    let setting = service::setting(view, &referrer, found, port).ok()?;
    let setting = DestinationSetting { name: Arc::clone(&plan.ir_key), ..setting };
    Some(RouteDestination {
        name: Arc::clone(&plan.ir_key),
        metadata: setting.metadata.clone(),
        settings: vec![setting],
        ..RouteDestination::default()
    })
}
