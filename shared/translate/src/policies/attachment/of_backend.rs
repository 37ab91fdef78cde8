//! BackendTrafficPolicies and the backends of a route: policies on a Service, ServiceImport or Backend, which apply to
//! its shared cluster (`mergeBackends`), and the backends that can't use a policy's `http3` or gRPC health check.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::envoy_proxy::profile::ProfileChoice;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{PolicyTarget, RawId, RawKind, RawObject, TargetKind};
use gateway_ir::destination::{BackendCluster, DestinationSetting, RouteDestination};
use gateway_ir::metadata::ResourceMetadata;
use gateway_ir::route::http::HttpRoute;
use serde_json::Value;

use crate::decision::{Layer4Route, ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::GatewayContext;
use crate::policies::attachment::applied::{AppliedPolicy, InheritedPolicy, is_merged, record_in_metadata};
use crate::policies::attachment::apply::apply;
use crate::policies::attachment::attached::{AttachedPolicy, attached_by_name, attachment_fault, winner};
use crate::policies::attachment::decision::{PolicyDecision, reason};
use crate::policies::attachment::rule_backends::{forwarding_route, shared_backends};
use crate::policies::attachment::source::PolicyContext;
use crate::policies::attachment::spec::fault;
use crate::policies::attachment::{deprecated, grpc_health_check, own_cluster};
use crate::policies::backend_traffic::effect::{ROUTE_FIELDS, is_route_only_fault};
use crate::policies::left_out::LeftOut;
use crate::policies::placement::names_kind;

const KIND: RawKind = RawKind::BackendTrafficPolicy;

/// The fields within cluster settings that Envoy has on routes.
const NESTED_ROUTE_FIELDS: &[&str] = &[
    "loadBalancer.consistentHash",
    "timeout.http.requestTimeout",
    "timeout.http.streamIdleTimeout",
];

/// Applies the policy on the backend of `cluster`, merged with the Gateway's, if there is a usable one.
pub(crate) fn apply_to_cluster(view: &TrackedResources<'_>, gateway: &GatewayContext, cluster: &mut BackendCluster) {
    let Some(backend) = &cluster.metadata else { return };
    let attached = attached(view, backend);
    let Some(policy) = winner(&attached, KIND, None) else {
        return;
    };
    let Some(setting) = &cluster.setting else { return };
    let applied = merged(view, gateway, policy, setting);
    if applied.has_usable_cluster_settings() {
        applied.apply_to_cluster(cluster);
        record_in_metadata(&policy.id, &mut cluster.metadata);
    }
}

/// The BackendTrafficPolicies on a backend, oldest first.
fn attached<'a>(view: &TrackedResources<'a>, backend: &ResourceMetadata) -> Vec<AttachedPolicy<'a>> {
    let mut kinds = [TargetKind::Service, TargetKind::ServiceImport, TargetKind::Backend].into_iter();
    let Some(kind) = kinds.find(|kind| kind.names().1 == backend.kind) else {
        return Vec::new();
    };
    let mut attached = attached_by_name(view, kind, &ObjectKey::new(&backend.namespace, &backend.name));
    // A target with a misspelt kind names objects of all kinds, but is meant for a route or Gateway.
    attached.retain(|found| found.policy.id.kind == KIND && names_kind(found.policy, kind));
    attached
}

/// A policy on a backend, merged with the one on the whole Gateway. Faults of that one's route settings are left out.
fn merged(
    view: &TrackedResources<'_>,
    gateway: &GatewayContext,
    policy: &RawObject,
    setting: &DestinationSetting,
) -> AppliedPolicy {
    let context = PolicyContext::for_routes(Some(gateway), false);
    let gateway_policy = gateway.traffic.as_ref().map(|inherited| &*inherited.policy);
    let mut applied = apply(view, context, policy, gateway_policy);
    applied.faults.retain(|fault| !is_route_only_fault(fault));

    for field in ROUTE_FIELDS.iter().chain(NESTED_ROUTE_FIELDS) {
        if sets_field(policy, field) {
            let message = "applies to routes, not to backends: move it to a policy on a route or Gateway";
            applied.faults.push(fault(FieldPath::field(*field), message.to_owned()));
            applied.effect = None;
        }
    }
    if !is_merged(policy) {
        let message = "a policy on a backend needs mergeType: target the Route instead, or set mergeType to \
                       StrategicMerge or JSONMerge";
        applied
            .faults
            .push(fault(FieldPath::field("mergeType"), message.to_owned()));
        applied.effect = None;
    }
    if let Some(fault) = grpc_health_check::shared_cluster_fault(&applied, setting) {
        grpc_health_check::leave_out(&mut applied, fault);
    }
    applied
}

/// Whether a policy sets the field below `spec` with this path, such as `timeout.http.requestTimeout`.
fn sets_field(policy: &RawObject, path: &str) -> bool {
    path.split('.').try_fold(&policy.spec, Value::get).is_some()
}

/// The decisions about the backends of a route under `parents`.
pub(crate) fn decisions(view: &TrackedResources<'_>, parents: &[ParentDecision], is_http: bool) -> Vec<PolicyDecision> {
    let mut distinct = Vec::new();
    for parent in parents {
        for mut decision in decisions_under_parent(view, parent, is_http) {
            decision.is_about_backend = true;
            if !distinct.contains(&decision) {
                distinct.push(decision);
            }
        }
    }
    distinct
}

/// The decisions about the backends of a route at the listeners of one parent.
fn decisions_under_parent(view: &TrackedResources<'_>, parent: &ParentDecision, is_http: bool) -> Vec<PolicyDecision> {
    let ParentOutcome::Ours {
        parent: owner,
        gateway,
        listeners,
        ..
    } = &parent.outcome
    else {
        return Vec::new();
    };

    let mut decisions = Vec::new();
    // Listeners mostly have the same backends. Each is decided once for each kind of cluster.
    let mut seen: Vec<(&ResourceMetadata, bool)> = Vec::new();
    for listener in listeners.iter().filter(|listener| listener.is_attached()) {
        let Some(gateway) = view.parent_context(gateway, owner) else {
            continue;
        };
        for backend in used_backends(listener) {
            if !seen.contains(&(backend.object, backend.is_shared)) {
                seen.push((backend.object, backend.is_shared));
                decisions.extend(backend_decisions(view, gateway, listener, &backend, is_http));
            }
        }
        if is_http {
            decisions.extend(http3_decisions(gateway, parent, listener));
            decisions.extend(health_check_decisions(gateway, parent, listener));
        }
    }
    decisions
}

/// A Service, ServiceImport or Backend that a route sends traffic to.
struct UsedBackend<'b> {
    object: &'b ResourceMetadata,
    setting: &'b DestinationSetting,
    /// Whether it is in a cluster that routes share, not in one of the route's own.
    is_shared: bool,
}

impl<'b> UsedBackend<'b> {
    /// `None` if the setting isn't that of an object.
    fn new(setting: &'b DestinationSetting, is_shared: bool) -> Option<Self> {
        Some(Self {
            object: setting.metadata.as_deref()?,
            setting,
            is_shared,
        })
    }
}

/// The backends of a route at one listener: those in shared clusters, then those in the route's own.
fn used_backends(listener: &ListenerDecision) -> impl Iterator<Item = UsedBackend<'_>> {
    let in_shared_clusters = listener
        .clusters
        .iter()
        .filter_map(|cluster| UsedBackend::new(cluster.setting.as_ref()?, true));
    let in_own_clusters = own_settings(listener).filter_map(|setting| UsedBackend::new(setting, false));
    in_shared_clusters.chain(in_own_clusters)
}

/// The backends of a route at one listener that are in the route's own clusters.
fn own_settings(listener: &ListenerDecision) -> impl Iterator<Item = &DestinationSetting> {
    let (routes, layer4_destination) = served_routes(listener);
    let destinations = routes.iter().filter_map(|route| route.destination.as_ref());
    let mirrors = routes.iter().flat_map(|route| &route.mirrors);
    destinations
        .chain(mirrors.map(|mirror| &mirror.destination))
        .chain(layer4_destination)
        .flat_map(|destination| &destination.settings)
}

/// The HTTP routes at one listener, and the destination of a TCP, TLS or UDP route.
fn served_routes(listener: &ListenerDecision) -> (&[Arc<HttpRoute>], Option<&Arc<RouteDestination>>) {
    let (routes, layer4) = match &listener.outcome {
        ListenerOutcome::Attached { routes, layer4, .. } => (routes.as_slice(), layer4.as_ref()),
        _ => (&[][..], None),
    };
    let layer4_destination = match layer4 {
        Some(Layer4Route::Tcp(route)) => route.destination.as_ref(),
        Some(Layer4Route::Udp(route)) => route.destination.as_ref(),
        None => None,
    };
    (routes, layer4_destination)
}

/// The decision for each policy on a backend.
fn backend_decisions(
    view: &TrackedResources<'_>,
    gateway: &GatewayContext,
    listener: &ListenerDecision,
    backend: &UsedBackend<'_>,
    is_http: bool,
) -> Vec<PolicyDecision> {
    let attached = attached(view, backend.object);
    let mut decisions = Vec::with_capacity(attached.len());
    for (index, AttachedPolicy { policy, section }) in attached.iter().enumerate() {
        let target = display_name(backend.object);
        let refusal = if section.is_some() {
            let message = format!("a policy applies to all ports of {target}: remove sectionName");
            Some(fault(FieldPath::field("targetRefs"), message))
        } else {
            attachment_fault(&attached, index, |_| true, &target)
        };

        let mut decision = PolicyDecision::accepted(policy.id.clone(), gateway.parent().ancestor(None));
        match refusal {
            Some(refusal) => decision.faults.push(refusal),
            None => {
                let applied = merged(view, gateway, policy, backend.setting);
                if backend.is_shared
                    && let Some(check) = grpc_health_check::refusal(&applied)
                    && check.policy != policy.id
                {
                    decisions.push(left_out_decision(check, gateway.parent().ancestor(None)));
                }
                decide_winning_policy(applied, policy, backend, is_http, &mut decision);
            }
        }
        if decision.faults.is_empty() && !backend.is_shared {
            decisions.extend(not_merged_decisions(view, gateway, listener, backend, decision));
        } else {
            decisions.push(decision);
        }
    }
    decisions
}

/// The decisions for a valid policy whose `backend` is in a route's own cluster. The status has the one with the fault
/// if no route of the Gateway shares the cluster, and otherwise the one with the warning.
fn not_merged_decisions(
    view: &TrackedResources<'_>,
    gateway: &GatewayContext,
    listener: &ListenerDecision,
    backend: &UsedBackend<'_>,
    accepted: PolicyDecision,
) -> Vec<PolicyDecision> {
    let diagnostic = |detail: String| {
        let backend = display_name(backend.object);
        let message = format!("the policy doesn't apply to routes that have their own cluster for {backend}{detail}");
        Diagnostic::new(FieldPath::root(), reason::NOT_MERGED, message)
    };
    if !own_cluster::is_lean(view, gateway) {
        let faults = vec![diagnostic(merge_backends_advice(view, gateway))];
        return vec![PolicyDecision { faults, ..accepted }];
    }

    let mut faults = Vec::new();
    for cause in lean_causes(view, gateway, listener, backend.object) {
        faults.push(diagnostic(format!(
            ", which they have because {cause}: change that, or repeat the settings in a policy on those routes"
        )));
    }
    let warning = PolicyDecision {
        is_partial: true,
        warnings: faults.clone(),
        ..accepted.clone()
    };
    vec![PolicyDecision { faults, ..accepted }, warning]
}

/// The end of the message for a `gateway` that doesn't share clusters by its profile.
fn merge_backends_advice(view: &TrackedResources<'_>, gateway: &GatewayContext) -> String {
    let advice = "remove cluster settings from the routes and listeners";
    let proxy_name = own_cluster::envoy_proxy_name(gateway);
    if gateway.merge_backends.is_some() {
        return format!(": check that mergeBackends of {proxy_name} selects the backend, and {advice}");
    }
    let proxy = gateway.envoy_proxy.as_deref();
    let owner = match proxy.and_then(ProfileChoice::annotated) {
        Some(_) => &proxy_name,
        None => "the installation",
    };
    format!(
        ", and {owner} has the profile {}, which shares none: set mergeBackends in the EnvoyProxy of {}, and {advice}",
        view.profile(proxy),
        gateway.parent()
    )
}

/// Why the rules of a route have their own clusters for `backend` at `listener`. There is at least one cause.
fn lean_causes(
    view: &TrackedResources<'_>,
    gateway: &GatewayContext,
    listener: &ListenerDecision,
    backend: &ResourceMetadata,
) -> BTreeSet<String> {
    let (routes, layer4_destination) = served_routes(listener);
    let mut causes = BTreeSet::new();
    let mut seen = BTreeSet::new();
    for route in routes {
        if let Some(destination) = &route.destination
            && seen.insert(&destination.name)
            && destination
                .settings
                .iter()
                .any(|setting| setting.metadata.as_deref() == Some(backend))
        {
            causes.extend(own_cluster::cause(view, gateway, listener, route));
        }
    }
    if let Some(route) = layer4_destination.and_then(|destination| destination.metadata.as_deref()) {
        causes.insert(format!(
            "{} shares clusters only with mergeBackends",
            display_name(route)
        ));
    }
    if causes.is_empty() {
        causes.insert(format!(
            "the profile Lean can't share it at the listener {}",
            listener.ir_name
        ));
    }
    causes
}

/// Completes the `decision` for the oldest policy on a backend, with its faults or else its warnings.
fn decide_winning_policy(
    applied: AppliedPolicy,
    policy: &RawObject,
    backend: &UsedBackend<'_>,
    is_http: bool,
    decision: &mut PolicyDecision,
) {
    if !applied.faults.is_empty() {
        decision.faults = applied.faults;
        return;
    }
    if !backend.is_shared {
        return;
    }

    if let Some(parent_policy) = &applied.merged_with {
        decision.merged = Some(format!("merged with {parent_policy}"));
    }
    decision.warnings = deprecated::warnings(policy);
    if is_http && policy.spec.get("http3").is_some() {
        decision.warnings.extend(http3_warning(backend.setting));
    }
}

/// The warnings for the policies with `http3` that apply to a route's rules at `listener`.
fn http3_decisions(
    gateway: &GatewayContext,
    parent: &ParentDecision,
    listener: &ListenerDecision,
) -> Vec<PolicyDecision> {
    let mut decisions = Vec::new();
    for (rule, policies) in listener.policies.iter().enumerate() {
        let with_http3 = policies
            .iter()
            .find(|applied| applied.has_http3() && applied.closing.is_none());
        let Some(applied) = with_http3 else {
            continue;
        };
        let warnings = http3_warnings(listener, rule);
        if !warnings.is_empty()
            && let Some(ancestor) = ancestor_of(&applied.policy, gateway, parent, listener)
        {
            decisions.push(PolicyDecision {
                is_partial: true,
                warnings,
                ..PolicyDecision::accepted(applied.policy.clone(), ancestor)
            });
        }
    }
    decisions
}

/// The HTTP/3 warnings for the backends of one rule.
fn http3_warnings(listener: &ListenerDecision, rule: usize) -> Vec<Diagnostic> {
    let Some(route) = forwarding_route(listener, rule) else {
        return Vec::new();
    };
    let mut warnings = Vec::new();
    if let Some(destination) = &route.destination {
        warnings.extend(destination.settings.iter().filter_map(http3_warning));
    }
    for (_, setting) in shared_backends(route, listener) {
        warnings.extend(http3_warning(setting));
    }
    warnings
}

/// The decisions for the policies whose gRPC health check a route's rules or mirrors can't have at `listener`.
fn health_check_decisions(
    gateway: &GatewayContext,
    parent: &ParentDecision,
    listener: &ListenerDecision,
) -> Vec<PolicyDecision> {
    let mut decisions = Vec::new();
    for applied in listener.policies.iter().flatten() {
        if let Some(check) = grpc_health_check::refusal(applied)
            && let Some(ancestor) = ancestor_of(&check.policy, gateway, parent, listener)
        {
            decisions.push(left_out_decision(check, ancestor));
        }
    }
    for rule in 0..listener.policies.len() {
        if let Some((policy, warnings)) = grpc_health_check::mirror_warnings(listener, rule, gateway)
            && let Some(ancestor) = ancestor_of(policy, gateway, parent, listener)
        {
            decisions.push(PolicyDecision {
                is_partial: true,
                warnings,
                ..PolicyDecision::accepted(policy.clone(), ancestor)
            });
        }
    }
    decisions
}

/// The decision for a policy with a setting that one route is served without.
fn left_out_decision(setting: &LeftOut, ancestor: ParentReference) -> PolicyDecision {
    PolicyDecision {
        is_partial: true,
        faults: vec![setting.fault.clone()],
        ..PolicyDecision::accepted(setting.policy.clone(), ancestor)
    }
}

/// The ancestor at which the status of `policy` is reported, for a route under `parent` at `listener`.
fn ancestor_of(
    policy: &RawId,
    gateway: &GatewayContext,
    parent: &ParentDecision,
    listener: &ListenerDecision,
) -> Option<ParentReference> {
    let context = gateway.listener(&listener.ir_name)?;
    let is_applied = |inherited: &InheritedPolicy| inherited.policy.id == *policy;
    let Some(inherited) = context.above.iter().find(|inherited| is_applied(inherited)) else {
        // The policy is on the route.
        return Some(context.parent.ancestor(parent.parent.section_name.as_deref()));
    };

    if targets_section(&inherited.policy, &context.parent.key.name, &listener.listener) {
        Some(context.parent.ancestor(Some(&listener.listener)))
    } else if gateway.traffic.as_ref().is_some_and(is_applied) {
        Some(gateway.parent().ancestor(None))
    } else {
        // The policy is on a whole ListenerSet.
        Some(context.parent.ancestor(None))
    }
}

/// Whether a policy has a target with this name and section name.
fn targets_section(policy: &RawObject, object_name: &str, section_name: &str) -> bool {
    policy.targets.iter().any(|target| match target {
        PolicyTarget::Named { name, section, .. } => **name == *object_name && section.as_deref() == Some(section_name),
        PolicyTarget::Selected { .. } => false,
    })
}

/// The warning for a backend that doesn't get HTTP/3, or gets it without its ALPN setting.
fn http3_warning(setting: &DestinationSetting) -> Option<Diagnostic> {
    let backend = display_name(setting.metadata.as_deref()?);
    let message = match setting.http3_obstacle() {
        Some(why) => format!("HTTP/3 is off for the cluster of {backend}, because {why}"),
        None if setting.tls.as_ref()?.tls.alpn_protocols.is_some() => {
            format!("alpnProtocols is ignored for {backend}, because HTTP/3 has its own")
        }
        None => return None,
    };
    Some(Diagnostic::new(
        FieldPath::field("http3").within("spec"),
        reason::HTTP3_NOT_USED,
        message,
    ))
}

/// `Service shop/cart`.
fn display_name(backend: &ResourceMetadata) -> String {
    format!("{} {}/{}", backend.kind, backend.namespace, backend.name)
}
