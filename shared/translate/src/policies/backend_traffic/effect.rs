//! Applies a BackendTrafficPolicy to routes.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::raw_object::RawId;
use gateway_ir::destination::{AppProtocol, BackendCluster};
use gateway_ir::listener::tcp::TcpRoute;
use gateway_ir::listener::udp::UdpRoute;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::health_check::ActiveHealthCheck;
use gateway_ir::traffic::timeout::{HttpTimeout, Timeout};
use gateway_ir::traffic::{ClusterTrafficFeatures, TrafficFeatures};

use super::telemetry;
use crate::fleets::cluster_readers;
use crate::policies::left_out::LeftOut;

/// Headers in which backends report their load, meant only for the proxy.
const LOAD_HEADERS: [&str; 2] = ["endpoint-load-metrics", "endpoint-load-metrics-bin"];

/// The fields below `spec` that configure routes, not clusters.
pub(in crate::policies) const ROUTE_FIELDS: &[&str] = &[
    "bandwidthLimit",
    "compression",
    "compressor",
    "faultInjection",
    "httpUpgrade",
    "rateLimit",
    "requestBuffer",
    "responseOverride",
    "retry",
    "routingType",
    "telemetry",
];

/// Whether a fault leaves the policy's cluster settings usable.
pub(in crate::policies) fn is_route_only_fault(fault: &Diagnostic) -> bool {
    let path = fault.path.to_string();
    let field_below_spec = path.split(['.', '[']).nth(1);
    field_below_spec.is_some_and(|field| ROUTE_FIELDS.contains(&field))
}

/// The translated settings for a rule.
#[derive(Clone, Debug, PartialEq)]
pub struct BackendTraffic {
    /// The settings in IR form.
    pub(in crate::policies) features: Arc<TrafficFeatures>,
    /// Whether to use the client's protocol for backend connections.
    pub(super) use_client_protocol: Option<bool>,
    /// The invalid settings that it lacks, of the policy and of its parent policy.
    pub(in crate::policies) left_out: Vec<LeftOut>,
    /// Set if its active health check is a gRPC check.
    pub(super) grpc_check: Option<Box<GrpcCheck>>,
}

/// A gRPC health check, which not every backend can have.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct GrpcCheck {
    /// The policy that has it.
    pub(super) policy: RawId,
    /// The parent policy's check, which applies where this one is left out.
    pub(super) replacement: Option<ActiveHealthCheck>,
}

impl BackendTraffic {
    /// The settings in IR form.
    pub fn features(&self) -> &TrafficFeatures {
        &self.features
    }

    /// Whether the settings enable HTTP/3.
    pub(in crate::policies) fn has_http3(&self) -> bool {
        self.features.cluster.http3.is_some()
    }

    /// The policy from which the settings have a gRPC health check.
    pub(in crate::policies) fn grpc_check_policy(&self) -> Option<&RawId> {
        self.grpc_check.as_ref().map(|check| &check.policy)
    }

    /// Leaves out the gRPC health check because of `fault`, whose path is relative to `spec`.
    pub(in crate::policies) fn leave_out_grpc_check(&mut self, fault: Diagnostic) -> Option<&LeftOut> {
        let GrpcCheck { policy, replacement } = *self.grpc_check.take()?;
        if let Some(health_check) = &mut Arc::make_mut(&mut self.features).cluster.health_check {
            health_check.active = replacement;
        }
        let setting = FieldPath::field("healthCheck").child("active");
        self.left_out.push(LeftOut::new(&policy, fault, vec![setting]));
        self.left_out.last()
    }

    /// Whether backends get the client's HTTP version.
    pub(in crate::policies) fn uses_client_protocol(&self) -> bool {
        self.use_client_protocol == Some(true)
    }

    /// Whether its tracing or a header of a custom response reads the cluster's name or metadata.
    pub(in crate::policies) fn reads_cluster(&self) -> bool {
        if cluster_readers::in_tracing(&self.features) {
            return true;
        }
        let Some(response_override) = &self.features.response_override else {
            return false;
        };
        let mut responses = response_override.rules.iter().filter_map(|rule| rule.response.as_ref());
        responses.any(cluster_readers::in_response)
    }

    /// The settings of a rule's cluster, if they have the same effect in a cluster that other rules use too.
    pub(in crate::policies) fn shareable_settings(&self) -> Option<ClusterTrafficFeatures> {
        let ClusterTrafficFeatures {
            load_balancer,
            proxy_protocol: _,
            health_check,
            admission_control,
            circuit_breaker,
            timeout,
            tcp_keepalive: _,
            backend_connection: _,
            http1: _,
            http2: _,
            http3,
            dns: _,
        } = &self.features.cluster;
        let Timeout { tcp, http } = timeout.clone().unwrap_or_default();
        let http = http.unwrap_or_default().cluster;

        // One rule's requests would use up another's limit, or eject its endpoints.
        let counts_requests = circuit_breaker.is_some() || admission_control.is_some() || health_check.is_some();
        // A rule's own cluster gets these in a way that depends on the rule.
        let depends_on_rule = self.uses_client_protocol()
            || http3.is_some()
            || http.max_stream_duration.is_some()
            || load_balancer
                .as_ref()
                .is_some_and(|balancer| balancer.consistent_hash.is_some());
        if counts_requests || depends_on_rule {
            return None;
        }

        let http = HttpTimeout {
            cluster: http,
            ..HttpTimeout::default()
        };
        let timeout = Timeout {
            tcp,
            http: (http != HttpTimeout::default()).then_some(http),
        };
        Some(ClusterTrafficFeatures {
            timeout: (timeout != Timeout::default()).then_some(timeout),
            ..self.features.cluster.clone()
        })
    }

    /// Applies the settings to a route.
    pub(in crate::policies) fn apply_to_route(&self, route: &mut HttpRoute) {
        if let Some(load_balancer) = &self.features.cluster.load_balancer
            && let Some(utilization) = &load_balancer.backend_utilization
            && utilization.keep_response_headers != Some(true)
        {
            for header in LOAD_HEADERS {
                if !route.remove_response_headers.iter().any(|name| name == header) {
                    route.remove_response_headers.push(header.to_owned());
                }
            }
        }
        self.set_stat_name(route);
        route.use_client_protocol = self.use_client_protocol;
        route.traffic = Some(Arc::clone(&self.features));
    }

    /// Sets a route's stat name from the policy, unless it already has one.
    pub(in crate::policies) fn set_stat_name(&self, route: &mut HttpRoute) {
        if route.stat_name.is_none() {
            let name = telemetry::stat_name(self.features.telemetry.as_deref(), route.metadata.as_deref());
            route.stat_name = name.map(Into::into);
        }
    }

    /// Applies the settings to a cluster that several routes share. Per-request settings stay on the routes.
    pub(in crate::policies) fn apply_to_cluster(&self, cluster: &mut BackendCluster) {
        let mut traffic = self.features.cluster.clone();
        if let Some(timeout) = &mut traffic.timeout
            && let Some(http) = &mut timeout.http
        {
            *http = HttpTimeout {
                cluster: http.cluster.clone(),
                ..HttpTimeout::default()
            };
        }
        // Like a route's own cluster, a shared one gets only the settings that apply to its protocol.
        match cluster.setting.as_ref().and_then(|setting| setting.protocol) {
            Some(AppProtocol::Tcp) => {
                traffic.admission_control = None;
                traffic.http1 = None;
                traffic.http2 = None;
                traffic.http3 = None;
            }
            Some(AppProtocol::Udp) => {
                let ClusterTrafficFeatures { load_balancer, dns, .. } = traffic;
                traffic = ClusterTrafficFeatures {
                    load_balancer,
                    dns,
                    ..ClusterTrafficFeatures::default()
                };
            }
            _ => cluster.use_client_protocol = self.use_client_protocol,
        }
        cluster.traffic = Some(traffic);
    }

    /// Applies the non-HTTP settings to a TCP route, except those that a more specific policy has set.
    pub(in crate::policies) fn apply_to_tcp_route(&self, route: &mut TcpRoute) {
        let cluster = &self.features.cluster;
        set_if_unset(&mut route.load_balancer, cluster.load_balancer.as_ref());
        set_if_unset(&mut route.proxy_protocol, cluster.proxy_protocol.as_ref());
        set_if_unset(&mut route.health_check, cluster.health_check.as_ref());
        set_if_unset(&mut route.circuit_breaker, cluster.circuit_breaker.as_ref());
        set_if_unset(&mut route.tcp_keepalive, cluster.tcp_keepalive.as_ref());
        set_if_unset(&mut route.timeout, cluster.timeout.as_ref());
        set_if_unset(&mut route.backend_connection, cluster.backend_connection.as_ref());
        set_if_unset(&mut route.dns, cluster.dns.as_ref());
        let name = telemetry::stat_name(self.features.telemetry.as_deref(), route.metadata.as_deref());
        set_if_unset(&mut route.stat_name, name.as_ref());
    }

    /// Like `apply_to_tcp_route`, for a UDP route.
    pub(in crate::policies) fn apply_to_udp_route(&self, route: &mut UdpRoute) {
        set_if_unset(&mut route.load_balancer, self.features.cluster.load_balancer.as_ref());
        set_if_unset(&mut route.dns, self.features.cluster.dns.as_ref());
    }
}

fn set_if_unset<T: Clone>(place: &mut Option<T>, value: Option<&T>) {
    if place.is_none() {
        *place = value.cloned();
    }
}
