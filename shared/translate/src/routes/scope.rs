//! The context for translating a rule: its route, and the Gateway it is translated for.

use std::sync::Arc;

use gateway_api::envoy_proxy::{EnvoyProxySpec, RoutingType};
use gateway_api::kubernetes::metadata::ObjectKey;

use crate::attachment::kinds::ROUTE_GROUP;
use crate::backends::Referrer;
use crate::decision::RouteKind;
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::GatewayContext;
use crate::policies::extension_server::ExtensionServerPolicies;
use crate::policies::routing::Routing;
use crate::reference_grants::ReferenceFrom;

/// One route under one Gateway.
#[derive(Clone, Copy, Debug)]
pub struct RouteScope<'s, 'a> {
    /// Access to other objects.
    pub view: &'s TrackedResources<'a>,
    /// The kind of the route.
    pub kind: RouteKind,
    /// The route.
    pub route: &'s ObjectKey,
    /// The Gateway whose listeners allow the route; `None` if no listener does and only faults are needed.
    pub gateway: Option<&'s Arc<GatewayContext>>,
    /// The routing types set by policies.
    pub routing: &'s Routing,
    /// The policies that are sent to extension servers with the route.
    pub extension_policies: &'s ExtensionServerPolicies<'a>,
    /// The index of the rule being translated; `None` for the route as a whole.
    pub rule: Option<usize>,
}

impl<'s> RouteScope<'s, '_> {
    /// The effective EnvoyProxy of the Gateway.
    pub fn envoy_proxy(&self) -> Option<&'s EnvoyProxySpec> {
        self.gateway
            .and_then(|gateway| gateway.envoy_proxy.as_deref())
            .map(|proxy| &proxy.spec)
    }

    /// This scope, narrowed to one rule.
    #[must_use]
    pub const fn of_rule(&self, rule: usize) -> Self {
        Self {
            rule: Some(rule),
            ..*self
        }
    }

    /// The routing type that policies set for this rule, if any.
    fn routing_type(&self) -> Option<RoutingType> {
        match self.rule.and_then(|index| self.routing.rules.get(index)) {
            Some(rule_type) => *rule_type,
            None => self.routing.route,
        }
    }

    /// Whether a policy below the Gateway level gives this rule a different routing type than the Gateway's.
    pub fn overrides_routing_type(&self) -> bool {
        let with_gateway_type = Referrer {
            routing_type: self.routing.default,
            ..self.referrer()
        };
        with_gateway_type.routes_to_services() != self.referrer().routes_to_services()
    }

    /// The route as a referrer of backends.
    pub fn referrer(&self) -> Referrer<'s> {
        Referrer {
            from: ReferenceFrom {
                group: ROUTE_GROUP,
                kind: self.kind.kind(),
                namespace: &self.route.namespace,
            },
            name: &self.route.name,
            speaks: self.kind.upstream_protocol(),
            gateway: self.gateway.map(|context| &*context.gateway),
            envoy_proxy: self.gateway.and_then(|context| context.envoy_proxy.as_deref()),
            routing_type: self.routing_type(),
        }
    }
}
