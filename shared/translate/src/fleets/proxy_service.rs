//! The Services that we make, as destinations: the fleet's own, from which Envoy determines its zone, and that of the rate
//! limit service.

use std::sync::Arc;

use gateway_api::envoy_proxy::EnvoyProxy;
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::names::RATE_LIMIT;
use gateway_ir::destination::{AppProtocol, DestinationEndpoint, DestinationSetting, RouteDestination};
use gateway_ir::traffic::ClusterTrafficFeatures;

use super::{FleetPlan, infra};
use crate::backends::{Referrer, service};
use crate::engine::view::TrackedResources;
use crate::policies::cluster_settings::of_rate_limit_service;
use crate::reference_grants::ReferenceFrom;

const RATE_LIMIT_PORT: i32 = 8081;

/// The pods of the rate limit service. Through its cluster IP, each proxy would keep one connection to one pod.
pub(crate) fn rate_limit_endpoints(view: &TrackedResources<'_>) -> Vec<DestinationEndpoint> {
    let config = view.config();
    if config.rate_limit_service.is_none() || config.running_on_host {
        return Vec::new();
    }
    match rate_limit_setting(view) {
        Some(setting) => unless_replacing(setting.endpoints),
        None => Vec::new(),
    }
}

/// The rate limit service as a backend; `None` while its Service is missing or has no endpoints.
fn rate_limit_setting(view: &TrackedResources<'_>) -> Option<DestinationSetting> {
    let namespace = view.config().controller_namespace.as_str();
    let found = view.service(&ObjectKey::new(namespace, RATE_LIMIT))?;
    let ports = found.spec.ports.as_deref()?;
    let port = ports.iter().find(|port| port.port == RATE_LIMIT_PORT)?;
    let referrer = Referrer {
        from: ReferenceFrom {
            group: EnvoyProxy::GROUP,
            kind: EnvoyProxy::KIND,
            namespace,
        },
        name: RATE_LIMIT,
        speaks: AppProtocol::Tcp,
        gateway: None,
        envoy_proxy: None,
        routing_type: None,
    };
    service::setting(view, &referrer, found, port).ok()
}

/// No endpoints while a pod starts or stops, so that proxies use the cluster IP. A pod closes its port as soon as it is
/// deleted, and calls to its address would fail until the proxies have the new list.
fn unless_replacing(pods: Vec<DestinationEndpoint>) -> Vec<DestinationEndpoint> {
    if pods.iter().any(|pod| pod.draining) {
        Vec::new()
    } else {
        pods
    }
}

/// The settings of the rate limit service's cluster. The agent doesn't start with invalid ones.
pub(crate) fn rate_limit_traffic(view: &TrackedResources<'_>) -> Option<Arc<ClusterTrafficFeatures>> {
    of_rate_limit_service(view.config().rate_limit_cluster.as_deref()?)
        .ok()
        .map(Arc::new)
}

/// The fleet's own Service; none while there is no such Service, or it has no endpoints yet.
pub(crate) fn destination(
    view: &TrackedResources<'_>,
    plan: &FleetPlan,
    gateway: &Gateway,
) -> Option<RouteDestination> {
    let labels = super::labels::owner_labels(&plan.class, gateway);
    let namespace = infra::namespace(view, gateway);
    let found = view.service_by_labels(&namespace, &labels)?;
    let port = found.spec.ports.as_deref()?.first()?;
    let referrer = Referrer {
        from: ReferenceFrom {
            group: EnvoyProxy::GROUP,
            kind: EnvoyProxy::KIND,
            namespace: &namespace,
        },
        name: &gateway.metadata.name,
        speaks: AppProtocol::Tcp,
        gateway: Some(gateway),
        envoy_proxy: plan.class.envoy_proxy.as_deref(),
        routing_type: None,
    };
    let setting = service::setting(view, &referrer, found, port).ok()?;
    let setting = DestinationSetting {
        name: Arc::clone(&plan.ir_key),
        ..setting
    };
    Some(RouteDestination {
        name: Arc::clone(&plan.ir_key),
        metadata: setting.metadata.clone(),
        settings: vec![setting],
        ..RouteDestination::default()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rate_limit_pods_are_used_only_while_all_are_ready() {
        let ready = DestinationEndpoint::at("10.0.0.1", 8081);
        let starting = DestinationEndpoint {
            draining: true,
            ..DestinationEndpoint::at("10.0.0.2", 8081)
        };
        assert_eq!(unless_replacing(vec![ready.clone()]).len(), 1);
        assert_eq!(unless_replacing(vec![ready, starting]), []);
    }
}
