//! Why a rule has its own cluster in spite of the profile `Lean`, and so doesn't get the policy on its backend.

use std::sync::Arc;

use gateway_api::envoy_proxy::profile::ProfileChoice;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawId, RawKind, TargetKind};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::ClusterTrafficFeatures;

use crate::decision::ListenerDecision;
use crate::engine::view::TrackedResources;
use crate::fleets::cluster_readers;
use crate::fleets::fleet::{GatewayContext, ListenerContext};
use crate::fleets::lean::{ClusterNames, routes_named_by};
use crate::parent::{Parent, ParentKind};
use crate::policies::attachment::applied::AppliedPolicy;
use crate::policies::attachment::attached::{TargetObject, attached, attached_by_name, winner};

/// What would make a rule act differently in a shared cluster.
pub(crate) enum SharingObstacle<'p> {
    /// This policy reads the cluster.
    PolicyReadsCluster(&'p RawId),
    /// A header of the rule reads the cluster.
    RuleReadsCluster,
    /// A header of the listener reads the cluster.
    ListenerReadsCluster,
    /// The listener has HTTP/1 settings that also apply to backends.
    ListenerHttp1,
    /// This policy is invalid, or has settings that apply to each rule separately.
    SettingsForEachRule(&'p RawId),
    /// With this policy, the rule and the Gateway have different cluster settings.
    OtherSettings(&'p RawId),
}

/// The first obstacle for a rule with these IR routes and effective policies.
pub(crate) fn sharing_obstacle<'p>(
    gateway: &'p GatewayContext,
    listener: &ListenerContext,
    routes: &[HttpRoute],
    policies: &'p [Arc<AppliedPolicy>],
) -> Option<SharingObstacle<'p>> {
    if let Some(reader) = policies.iter().find(|applied| applied.may_read_cluster()) {
        return Some(SharingObstacle::PolicyReadsCluster(&reader.policy));
    }
    if routes.iter().any(cluster_readers::in_route) {
        return Some(SharingObstacle::RuleReadsCluster);
    }
    if let Some(sharing) = &gateway.lean_sharing
        && sharing.except_listeners.contains(&*listener.ir_name)
    {
        return Some(SharingObstacle::ListenerReadsCluster);
    }
    if let Some(http1) = &listener.http1
        && (http1.enable_trailers || http1.preserve_header_case || http1.http10.is_some())
    {
        return Some(SharingObstacle::ListenerHttp1);
    }

    let settings_of = |policy: Option<&'p AppliedPolicy>| match policy {
        Some(applied) => applied.shareable_settings().ok_or(&applied.policy),
        None => Ok(ClusterTrafficFeatures::default()),
    };
    let of_gateway = gateway.traffic.as_ref().map(|inherited| &*inherited.applied);
    let of_rule = traffic_policy(policies);
    match (settings_of(of_gateway), settings_of(of_rule)) {
        (Err(policy), _) | (_, Err(policy)) => Some(SharingObstacle::SettingsForEachRule(policy)),
        (Ok(shared), Ok(own)) if shared == own => None,
        (Ok(_), Ok(_)) => Some(SharingObstacle::OtherSettings(&of_rule.or(of_gateway)?.policy)),
    }
}

fn traffic_policy(policies: &[Arc<AppliedPolicy>]) -> Option<&AppliedPolicy> {
    policies
        .iter()
        .map(Arc::as_ref)
        .find(|applied| applied.policy.kind == RawKind::BackendTrafficPolicy)
}

/// Whether the profile decides which clusters `gateway` shares.
pub(super) fn is_lean(view: &TrackedResources<'_>, gateway: &GatewayContext) -> bool {
    gateway.merge_backends.is_none() && view.profile(gateway.envoy_proxy.as_deref()) == ProfileChoice::Lean
}

/// `EnvoyProxy infra/edge`, for the effective EnvoyProxy of `gateway`.
pub(super) fn envoy_proxy_name(gateway: &GatewayContext) -> String {
    match gateway.envoy_proxy.as_ref().map(|proxy| proxy.key()) {
        Some(key) if !key.name.is_empty() => format!("EnvoyProxy {key}"),
        _ => "envoyProxy in the agent's configuration".to_owned(),
    }
}

/// Why the IR `route` has its own cluster at a listener of a lean `gateway`. The text names the object that causes it.
pub(super) fn cause(
    view: &TrackedResources<'_>,
    gateway: &GatewayContext,
    decision: &ListenerDecision,
    route: &HttpRoute,
) -> Option<String> {
    let metadata = route.metadata.as_ref()?;
    let key = ObjectKey::new(&metadata.namespace, &metadata.name);
    if gateway
        .lean_sharing
        .as_ref()
        .is_none_or(|sharing| sharing.except.contains(&key))
    {
        return Some(fleet_cause(view, gateway, &key));
    }

    let (_, from_index) = route.name.rsplit_once("/rule/")?;
    let index: usize = from_index.split('/').next()?.parse().ok()?;
    let rule = format!("spec.rules[{index}] of {} {key}", metadata.kind);
    let listener = gateway.listener(&decision.ir_name)?;
    let policies = decision.policies_of_rule(index);
    let client_policy = || client_policy(view, gateway, &listener.parent, &decision.listener);

    let Some(obstacle) = sharing_obstacle(gateway, listener, std::slice::from_ref(route), policies) else {
        return Some(backend_cause(gateway, route, &rule, policies));
    };
    Some(match obstacle {
        SharingObstacle::PolicyReadsCluster(policy) => format!("{policy} may read the cluster's name or metadata"),
        SharingObstacle::RuleReadsCluster => format!("a header in {rule} reads the cluster"),
        SharingObstacle::ListenerReadsCluster => format!("a header in {} reads the cluster", client_policy()?),
        SharingObstacle::ListenerHttp1 => format!("{} has http1 settings that apply to clusters", client_policy()?),
        SharingObstacle::SettingsForEachRule(policy) => format!(
            "{policy} has a setting that applies to each rule separately, such as circuitBreaker or healthCheck, or \
             is invalid"
        ),
        SharingObstacle::OtherSettings(policy) => format!("the cluster settings of {policy} differ from the Gateway's"),
    })
}

/// The cause for a `route` whose fleet shares no cluster, or none of that route.
fn fleet_cause(view: &TrackedResources<'_>, gateway: &GatewayContext, route: &ObjectKey) -> String {
    if !view.config().extension_servers.is_empty() {
        return "the agent's configuration has an extension server".to_owned();
    }
    let mut names = ClusterNames::default();
    if let Some(proxy) = &gateway.envoy_proxy {
        names.add_envoy_proxy(&proxy.spec);
        if names.covers(route) {
            return format!("{} names or reads the clusters of rules", envoy_proxy_name(gateway));
        }
    }

    let key = gateway.gateway.key();
    for found in attached_by_name(view, TargetKind::Gateway, &key) {
        if found.policy.id.kind == RawKind::EnvoyPatchPolicy
            && let Some(patches) = found.policy.spec.get("jsonPatches")
        {
            names.add_patches(patches);
            if names.covers(route) {
                return format!("{} names or reads the clusters of rules", found.policy.id);
            }
        }
    }
    if gateway.lean_sharing.is_some() {
        let naming = view
            .extension_policies()
            .filter(|policy| routes_named_by(view, policy, &key).contains(route));
        if let Some(policy) = naming.map(|policy| &policy.id).min() {
            return format!("{policy} names a cluster of the Route {route}");
        }
    }
    match gateway.own_envoy_proxy {
        Some(_) => format!("the EnvoyProxy of GatewayClass {} sets mergeGateways", gateway.ir_key),
        None => format!("{} sets mergeGateways", envoy_proxy_name(gateway)),
    }
}

/// The cause for a `rule` without an obstacle, which lies in how it reaches its backends.
fn backend_cause(gateway: &GatewayContext, route: &HttpRoute, rule: &str, policies: &[Arc<AppliedPolicy>]) -> String {
    if route
        .destination
        .as_ref()
        .is_some_and(|destination| destination.settings.len() > 1)
    {
        return format!("{rule} has several backends");
    }
    if route.backend_filters().next().is_some() {
        return format!("{rule} has filters on its backend");
    }
    let of_rule = format!("{rule} has several backendRefs or a backend that needs its own cluster");
    let of_gateway = gateway.traffic.as_ref().map(|inherited| &inherited.policy.id);
    match traffic_policy(policies) {
        Some(applied) if Some(&applied.policy) != of_gateway => {
            format!("{} changes the routingType, or {of_rule}", applied.policy)
        }
        _ => of_rule,
    }
}

/// The ClientTrafficPolicy of the listener `name` of `parent`.
fn client_policy(view: &TrackedResources<'_>, gateway: &GatewayContext, parent: &Parent, name: &str) -> Option<RawId> {
    let policy_on = |parent: &Parent, section: Option<&str>| {
        let metadata = match parent.kind {
            ParentKind::Gateway => &gateway.gateway.metadata,
            ParentKind::ListenerSet => &view.listener_set(&parent.key)?.metadata,
        };
        let target = TargetObject {
            kind: parent.kind.target(),
            key: &parent.key,
            labels: &metadata.labels,
        };
        let policies = attached(view, target);
        winner(&policies, RawKind::ClientTrafficPolicy, section).map(|policy| policy.id.clone())
    };
    policy_on(parent, Some(name))
        .or_else(|| policy_on(parent, None))
        .or_else(|| policy_on(&gateway.parent(), None))
}
