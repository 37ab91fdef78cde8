//! The object that refers to a backend (a route, a policy or an EnvoyProxy), and the Gateway it is translated for.

use gateway_api::envoy_proxy::{EnvoyProxy, RoutingType};
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::destination::AppProtocol;

use crate::attachment::kinds::ROUTE_GROUP;
use crate::reference_grants::ReferenceFrom;

/// The object that refers to a backend.
#[derive(Clone, Copy, Debug)]
pub struct Referrer<'r> {
    /// Its group, kind and namespace, as matched against ReferenceGrants.
    pub from: ReferenceFrom<'r>,
    /// Its name.
    pub name: &'r str,
    /// Its upstream protocol. Only with HTTP can the backend choose the HTTP version.
    pub speaks: AppProtocol,
    /// The Gateway it is translated for; `None` when only faults are needed.
    pub gateway: Option<&'r Gateway>,
    /// The effective EnvoyProxy of that Gateway.
    pub envoy_proxy: Option<&'r EnvoyProxy>,
    /// The routing type set by a policy; `None` falls back to the EnvoyProxy's.
    pub routing_type: Option<RoutingType>,
}

impl Referrer<'_> {
    /// A reference to the referrer, as used in the status of policies that target the backend.
    pub fn reference(&self) -> ParentReference {
        let ReferenceFrom { group, kind, namespace } = self.from;
        ParentReference {
            group: Some(group.to_owned()),
            kind: Some(kind.to_owned()),
            namespace: Some(namespace.to_owned()),
            name: self.name.to_owned(),
            ..ParentReference::default()
        }
    }

    /// Whether it is a route. Only then is there a request host to resolve a backend from.
    pub fn is_route(&self) -> bool {
        self.from.group == ROUTE_GROUP
    }

    /// Whether cross-namespace references need a ReferenceGrant. An EnvoyProxy is exempt: its author can send
    /// telemetry to any address.
    pub fn needs_grant(&self) -> bool {
        self.from.kind != EnvoyProxy::KIND
    }

    /// Whether backends are reached by their ClusterIP instead of their endpoints.
    pub fn routes_to_services(&self) -> bool {
        let proxy_default = self.envoy_proxy.and_then(|proxy| proxy.spec.routing_type);
        self.routing_type.or(proxy_default) == Some(RoutingType::Service)
    }
}
