//! The translated form of the policies that apply to route rules, and the single list of those policy kinds.

use std::sync::Arc;

use gateway_api::backend_traffic_policy::BackendTrafficPolicySpec;
use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::raw_object::{RawId, RawKind, RawObject};
use gateway_ir::destination::BackendCluster;
use gateway_ir::extensions::EnvoyExtensionFeatures;
use gateway_ir::listener::layer4::Layer4Route;
use gateway_ir::listener::tcp::TcpRoute;
use gateway_ir::metadata::{PolicyMetadata, ResourceMetadata};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::SecurityFeatures;
use gateway_ir::traffic::ClusterTrafficFeatures;

use crate::budget::measure::{Measured, measure};
use crate::fleets::cluster_readers;
use crate::policies::attachment::decision::reason;
use crate::policies::attachment::spec::ParsedSpec;
use crate::policies::backend_traffic::effect::{BackendTraffic, is_route_only_fault};
use crate::policies::enforcement::{FailClosedCause, FailClosedScope};
use crate::policies::left_out::LeftOut;
use crate::policies::security::geo_ip::{self, Databases};

/// The policy kinds that apply to route rules. For each kind, the policy on the most specific target wins: rule, then
/// route, then listener, then Gateway.
pub const KINDS: [RawKind; 3] = [
    RawKind::SecurityPolicy,
    RawKind::BackendTrafficPolicy,
    RawKind::EnvoyExtensionPolicy,
];

/// The translated settings of a policy, by kind.
#[derive(Clone, Debug, PartialEq)]
pub enum PolicySettings {
    /// BackendTrafficPolicy.
    Traffic(Box<BackendTraffic>),
    /// SecurityPolicy.
    Security(Arc<SecurityFeatures>),
    /// EnvoyExtensionPolicy.
    Extension(Arc<EnvoyExtensionFeatures>),
}

/// A policy as it is applied to rules, merged with its parent policy if it sets `mergeType`.
#[derive(Clone, Debug, PartialEq)]
pub struct AppliedPolicy {
    /// The policy.
    pub policy: RawId,
    /// The parent policy it is merged with.
    pub merged_with: Option<RawId>,
    /// Its settings, as far as they could be translated.
    pub effect: Option<PolicySettings>,
    /// Its faults. Paths are relative to the policy.
    pub faults: Vec<Diagnostic>,
    /// Set if its targets fail closed.
    pub closing: Option<FailClosedCause>,
    /// Whether it has cluster settings, or overrides those of its parent policy by not merging with it.
    pub shapes_clusters: bool,
}

impl AppliedPolicy {
    /// A policy that isn't translated, because of a limit.
    pub(super) fn without_effect(policy: &RawId) -> Self {
        Self {
            policy: policy.clone(),
            merged_with: None,
            effect: None,
            faults: Vec::new(),
            closing: None,
            shapes_clusters: true,
        }
    }

    /// Closes routes of all kinds for `fault`, unless a fault of its own already does.
    pub(super) fn close_all_routes(&mut self, fault: Diagnostic) {
        if self
            .closing
            .as_ref()
            .is_none_or(|cause| cause.covered != FailClosedScope::Routes)
        {
            self.closing = Some(FailClosedCause::because_of(
                &self.policy,
                FailClosedScope::Routes,
                &fault,
            ));
            self.faults.insert(0, fault);
        }
    }

    /// What it adds to each route.
    pub(crate) fn measure(&self) -> Measured {
        match &self.effect {
            Some(PolicySettings::Traffic(traffic)) => measure(&traffic.features),
            Some(PolicySettings::Security(features)) => measure(features),
            Some(PolicySettings::Extension(features)) => measure(features),
            None => Measured::default(),
        }
    }

    /// The fault it has only at one listener, given that listener's GeoIP databases.
    pub(super) fn fault_at(&self, databases: &Databases) -> Option<Diagnostic> {
        match &self.effect {
            Some(PolicySettings::Security(features)) => geo_ip::fault(features.authorization.as_deref()?, databases),
            Some(PolicySettings::Traffic(_) | PolicySettings::Extension(_)) | None => None,
        }
    }

    /// Closes a UDP route that inherits the policy, if it has authorization rules.
    pub(super) fn udp_fail_closed_cause(&self) -> Option<FailClosedCause> {
        let Some(PolicySettings::Security(features)) = &self.effect else {
            return None;
        };
        features.authorization.as_ref()?;
        let path = FieldPath::field("authorization").within("spec");
        let message = "UDPRoutes don't inherit authorization rules; attach a SecurityPolicy with authorization to the \
                       UDPRoute, or set behavior: v1.10 in the agent's configuration";
        let fault = Diagnostic::new(path, reason::NOT_INHERITED, message);
        Some(FailClosedCause::because_of(
            &self.policy,
            FailClosedScope::Routes,
            &fault,
        ))
    }

    /// Why the HTTP rules it applies to are closed at a listener.
    pub(super) fn fail_closed_cause_at(&self, databases: &Databases) -> Option<FailClosedCause> {
        if self.closing.is_some() {
            return self.closing.clone();
        }
        let fault = self.fault_at(databases)?;
        Some(FailClosedCause::because_of(
            &self.policy,
            FailClosedScope::HttpRoutes,
            &fault,
        ))
    }

    /// Whether the rules it closes also get the parent policy, as in Envoy Gateway. The filters of a SecurityPolicy or
    /// an extension could respond in place of the 500.
    pub(super) fn falls_back_to_parent(&self) -> bool {
        self.policy.kind == RawKind::BackendTrafficPolicy && self.closing.is_some()
    }

    /// Applies it to a route of an HTTP listener.
    pub(crate) fn apply_to_route(&self, route: &mut HttpRoute) {
        let Some(effect) = &self.effect else { return };
        match effect {
            // A closed route still gets its stat name.
            PolicySettings::Traffic(traffic) if self.closing.is_some() => return traffic.set_stat_name(route),
            PolicySettings::Traffic(traffic) => traffic.apply_to_route(route),
            PolicySettings::Security(features) => route.security = Some(Arc::clone(features)),
            PolicySettings::Extension(features) => route.envoy_extensions = Some(Arc::clone(features)),
        }
        // Envoy Gateway records only traffic policies in the metadata.
        if self.policy.kind == RawKind::BackendTrafficPolicy {
            record_in_metadata(&self.policy, &mut route.metadata);
        }
    }

    /// Whether it enables HTTP/3 towards backends.
    pub(super) fn has_http3(&self) -> bool {
        matches!(&self.effect, Some(PolicySettings::Traffic(traffic)) if traffic.has_http3())
    }

    /// The CEL expressions of its authorization rules.
    pub(crate) fn authorization_expressions(&self) -> Vec<&str> {
        let Some(PolicySettings::Security(features)) = &self.effect else {
            return Vec::new();
        };
        let Some(authorization) = features.authorization.as_deref() else {
            return Vec::new();
        };
        authorization
            .rules
            .iter()
            .filter_map(|rule| rule.cel.as_deref())
            .collect()
    }

    /// Whether one of its settings may read the cluster's name or metadata. Any `xds` in an
    /// authorization rule counts, because an expression can compute the attribute's name.
    pub(crate) fn may_read_cluster(&self) -> bool {
        if let Some(PolicySettings::Traffic(traffic)) = &self.effect {
            return traffic.reads_cluster();
        }
        if let Some(PolicySettings::Extension(features)) = &self.effect {
            return features.ext_procs.iter().any(cluster_readers::in_processor);
        }
        self.authorization_expressions().iter().any(|cel| cel.contains("xds"))
    }

    /// The cluster settings of an enforced BackendTrafficPolicy, if they have the same effect in a shared cluster.
    pub(crate) fn shareable_settings(&self) -> Option<ClusterTrafficFeatures> {
        match &self.effect {
            Some(PolicySettings::Traffic(traffic)) if self.closing.is_none() => traffic.shareable_settings(),
            _ => None,
        }
    }

    /// Whether its faults leave settings for a shared cluster.
    pub(super) fn has_usable_cluster_settings(&self) -> bool {
        let Some(PolicySettings::Traffic(traffic)) = &self.effect else {
            return false;
        };
        let is_left_out = |fault: &Diagnostic| traffic.left_out.iter().any(|setting| setting.fault == *fault);
        let spares_clusters = |fault: &Diagnostic| is_route_only_fault(fault) || is_left_out(fault);
        self.closing.is_none() || self.faults.iter().all(spares_clusters)
    }

    /// Applies it to a cluster that several routes share.
    pub(crate) fn apply_to_cluster(&self, cluster: &mut BackendCluster) {
        if let Some(PolicySettings::Traffic(traffic)) = &self.effect
            && self.has_usable_cluster_settings()
        {
            traffic.apply_to_cluster(cluster);
        }
    }

    /// Applies its non-HTTP settings to a TCP or UDP route.
    pub(crate) fn apply_to_layer4_route(&self, route: &mut Layer4Route) {
        match (&self.effect, route) {
            (Some(PolicySettings::Traffic(traffic)), Layer4Route::Tcp(route)) => {
                let route = Arc::make_mut(route);
                traffic.apply_to_tcp_route(route);
                record_in_tcp_route(&self.policy, route);
            }
            (Some(PolicySettings::Traffic(traffic)), Layer4Route::Udp(route)) => {
                traffic.apply_to_udp_route(Arc::make_mut(route));
            }
            (Some(PolicySettings::Security(features)), route) => {
                let authorization = match route {
                    Layer4Route::Tcp(route) => &mut Arc::make_mut(route).authorization,
                    Layer4Route::Udp(route) => &mut Arc::make_mut(route).authorization,
                };
                // The rules of a more specific policy take precedence.
                if authorization.is_none() {
                    *authorization = features.authorization.as_deref().cloned();
                }
            }
            (Some(PolicySettings::Extension(_)) | None, _) => {}
        }
    }
}

/// The invalid settings that a BackendTrafficPolicy's routes are served without, including those of its parent policy.
pub fn left_out_settings(applied: &AppliedPolicy) -> &[LeftOut] {
    match &applied.effect {
        Some(PolicySettings::Traffic(traffic)) if applied.closing.is_none() => &traffic.left_out,
        _ => &[],
    }
}

/// A policy that a listener's routes inherit unless they have their own of that kind.
#[derive(Clone, Debug, PartialEq)]
pub struct InheritedPolicy {
    /// The policy, which route policies may be merged with.
    pub policy: Arc<RawObject>,
    /// Its translation, unmerged.
    pub applied: Arc<AppliedPolicy>,
}

/// Whether a BackendTrafficPolicy configures backend connections rather than only requests.
pub(super) fn has_cluster_settings(policy: &RawObject) -> bool {
    policy.spec.get("http1").is_some_and(|http1| !http1.is_null()) || has_cluster_settings_besides_http1(policy)
}

/// [`has_cluster_settings`] for routes that don't use HTTP/1.
pub(super) fn has_cluster_settings_besides_http1(policy: &RawObject) -> bool {
    let BackendTrafficPolicySpec {
        admission_control,
        circuit_breaker,
        connection,
        dns,
        health_check,
        http1: _,
        http2,
        http3,
        load_balancer,
        proxy_protocol,
        tcp_keepalive,
        timeout,
        use_client_protocol,
        target_ref: _,
        target_refs: _,
        target_selectors: _,
        retry: _,
        merge_type: _,
        rate_limit: _,
        bandwidth_limit: _,
        fault_injection: _,
        compression: _,
        compressor: _,
        response_override: _,
        http_upgrade: _,
        request_buffer: _,
        telemetry: _,
        routing_type: _,
    } = ParsedSpec::from_policy(policy).value;
    admission_control.is_some()
        || circuit_breaker.is_some()
        || connection.is_some()
        || dns.is_some()
        || health_check.is_some()
        || http2.is_some()
        || http3.is_some()
        || load_balancer.is_some()
        || proxy_protocol.is_some()
        || tcp_keepalive.is_some()
        || timeout.is_some()
        || use_client_protocol.is_some()
}

/// Records an applied policy in a resource's metadata.
pub(super) fn record_in_metadata(policy: &RawId, metadata: &mut Option<Arc<ResourceMetadata>>) {
    let Some(metadata) = metadata else { return };
    let RawId { kind, key } = policy;
    Arc::make_mut(metadata).policies.push(PolicyMetadata {
        kind: kind.names().kind.to_owned(),
        name: key.name.to_string(),
        namespace: key.namespace.to_string(),
    });
}

/// Records an applied policy in a TCP route's metadata. A destination that shares that metadata continues to share it.
fn record_in_tcp_route(policy: &RawId, route: &mut TcpRoute) {
    let destination_metadata = route
        .destination
        .as_ref()
        .and_then(|destination| destination.metadata.as_ref());
    let shares_metadata = match (&route.metadata, destination_metadata) {
        (Some(route_metadata), Some(destination_metadata)) => Arc::ptr_eq(route_metadata, destination_metadata),
        _ => false,
    };

    record_in_metadata(policy, &mut route.metadata);
    if shares_metadata && let Some(destination) = &mut route.destination {
        Arc::make_mut(destination).metadata.clone_from(&route.metadata);
    }
}

/// Whether a policy is merged with its parent policy instead of overriding it.
pub(super) fn is_merged(policy: &RawObject) -> bool {
    policy.spec.get("mergeType").is_some()
}
