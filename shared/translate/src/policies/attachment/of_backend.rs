//! BackendTrafficPolicies and the backends of a route: policies on a Service, ServiceImport or Backend, which apply to
//! its shared cluster (`mergeBackends`), and the backends that can't use a policy's `http3` or gRPC health check.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject, TargetKind};
use gateway_ir::destination::{BackendCluster, DestinationSetting};
use gateway_ir::metadata::ResourceMetadata;
use serde_json::Value;

use crate::decision::{Layer4Route, ListenerDecision, ListenerOutcome, ParentDecision, ParentOutcome};
use crate::engine::view::TrackedResources;
use crate::fleets::fleet::GatewayContext;
use crate::policies::attachment::applied::{AppliedPolicy, is_merged, record_in_metadata};
use crate::policies::attachment::apply::apply;
use crate::policies::attachment::attached::{AttachedPolicy, attached_by_name, attachment_fault, winner};
use crate::policies::attachment::decision::{PolicyDecision, reason};
use crate::policies::attachment::source::PolicyContext;
use crate::policies::attachment::spec::fault;
use crate::policies::attachment::{deprecated, grpc_health_check};
use crate::policies::backend_traffic::effect::{ROUTE_FIELDS, is_route_only_fault};

const KIND: RawKind = RawKind::BackendTrafficPolicy;

/// The fields within cluster settings that Envoy has on routes.
const NESTED_ROUTE_FIELDS: &[&str] = &[
    "loadBalancer.consistentHash",
    "timeout.http.requestTimeout",
    "timeout.http.streamIdleTimeout",
];

/// Applies the policy on the backend of `cluster`, merged with the Gateway's, if there is a valid one.
pub(crate) fn apply_to_cluster(view: &TrackedResources<'_>, gateway: &GatewayContext, cluster: &mut BackendCluster) {
    let attached = cluster
        .metadata
        .as_deref()
        .map(|backend| attached(view, backend))
        .unwrap_or_default();
    let Some(policy) = winner(&attached, KIND, None) else {
        return;
    };
    let Some(setting) = &cluster.setting else { return };
    let applied = merged(view, gateway, policy, setting);
    if applied.faults.is_empty() {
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
    let names_kind = |policy: &RawObject| {
        let listed = policy
            .spec
            .get("targetRefs")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        listed
            .chain(policy.spec.get("targetRef"))
            .any(|it| it.get("kind").is_some_and(|it| it == kind.names().1))
    };
    attached.retain(|it| it.policy.id.kind == KIND && names_kind(it.policy));
    attached
}

/// A policy on a backend, merged with the one on the whole Gateway. Faults of that one's route settings are left out.
fn merged(
    view: &TrackedResources<'_>,
    gateway: &GatewayContext,
    policy: &RawObject,
    setting: &DestinationSetting,
) -> AppliedPolicy {
    let above = gateway.traffic.as_ref().map(|above| &*above.policy);
    let mut applied = apply(view, PolicyContext::of(Some(gateway), false), policy, above);
    applied.faults.retain(|fault| !is_route_only_fault(fault));
    for field in ROUTE_FIELDS.iter().chain(NESTED_ROUTE_FIELDS) {
        if field.split('.').try_fold(&policy.spec, Value::get).is_some() {
            let message = "applies to routes, not to backends: move it to a policy on a route or Gateway";
            applied.faults.push(fault(FieldPath::field(*field), message.to_owned()));
        }
    }
    if !is_merged(policy) {
        let message = "is required for a policy on a backend: set it to StrategicMerge or JSONMerge";
        applied
            .faults
            .push(fault(FieldPath::field("mergeType"), message.to_owned()));
    }
    let of_health_check = grpc_health_check::shared_cluster_fault(&applied, setting);
    applied.faults.extend(of_health_check);
    applied
}

/// The decisions about the backends of a route under `parents`.
pub(crate) fn decisions(view: &TrackedResources<'_>, parents: &[ParentDecision], is_http: bool) -> Vec<PolicyDecision> {
    let mut decisions = Vec::new();
    for parent in parents {
        let ParentOutcome::Ours { gateway, listeners, .. } = &parent.outcome else {
            continue;
        };
        let mut seen: Vec<(&ResourceMetadata, bool)> = Vec::new();
        for listener in listeners.iter().filter(|listener| listener.is_attached()) {
            let Some(gateway) = view.attachment(gateway) else {
                continue;
            };
            let shared = listener.clusters.iter().filter_map(|cluster| cluster.setting.as_ref());
            for (setting, is_shared) in shared
                .map(|it| (it, true))
                .chain(own_settings(listener).map(|it| (it, false)))
            {
                let Some(backend) = setting.metadata.as_deref() else {
                    continue;
                };
                if !seen.contains(&(backend, is_shared)) {
                    seen.push((backend, is_shared));
                    decisions.extend(backend_decisions(view, gateway, setting, is_shared, is_http));
                }
            }
            if is_http {
                decisions.extend(http3_decisions(gateway, parent, listener));
                decisions.extend(health_check_decisions(gateway, parent, listener));
            }
        }
    }
    let mut each = Vec::new();
    for decision in decisions {
        let decision = PolicyDecision {
            is_about_backend: true,
            ..decision
        };
        if !each.contains(&decision) {
            each.push(decision);
        }
    }
    each
}

/// The backends of a route at one listener that are in the route's own clusters.
fn own_settings(listener: &ListenerDecision) -> impl Iterator<Item = &DestinationSetting> {
    let (routes, layer4) = match &listener.outcome {
        ListenerOutcome::Attached { routes, layer4, .. } => (routes.as_slice(), layer4.as_ref()),
        _ => (&[][..], None),
    };
    let below_http = layer4.and_then(|route| match route {
        Layer4Route::Tcp(route) => route.destination.as_ref(),
        Layer4Route::Udp(route) => route.destination.as_ref(),
    });
    routes
        .iter()
        .filter_map(|route| route.destination.as_ref())
        .chain(below_http)
        .flat_map(|it| &it.settings)
}

/// The decision for each policy on the backend of `setting`.
fn backend_decisions(
    view: &TrackedResources<'_>,
    gateway: &GatewayContext,
    setting: &DestinationSetting,
    is_shared: bool,
    is_http: bool,
) -> Vec<PolicyDecision> {
    let Some(backend) = setting.metadata.as_deref() else {
        return Vec::new();
    };
    let attached = attached(view, backend);
    let decide = |(index, AttachedPolicy { policy, section }): (usize, &AttachedPolicy<'_>)| {
        let mut decision = PolicyDecision::accepted(policy.id.clone(), gateway.parent().ancestor(None));
        let target = display_name(backend);
        let of_section = section.map(|_| {
            let message = format!("a policy applies to all ports of {target}: remove sectionName");
            fault(FieldPath::field("targetRefs"), message)
        });
        if let Some(refusal) = of_section.or_else(|| attachment_fault(&attached, index, |_| true, &target)) {
            decision.faults.push(refusal);
            return decision;
        }
        let applied = merged(view, gateway, policy, setting);
        decision.faults.clone_from(&applied.faults);
        if decision.faults.is_empty() && !is_shared {
            let message = format!(
                "the policy doesn't apply to routes that have their own cluster for {target}: set mergeBackends in the \
                 EnvoyProxy of {}, and remove cluster settings from the routes and listeners",
                gateway.parent()
            );
            decision
                .faults
                .push(Diagnostic::new(FieldPath::root(), reason::NOT_MERGED, message));
        }
        if decision.faults.is_empty() {
            decision.merged = applied.merged_with.as_ref().map(|above| format!("merged with {above}"));
            decision.warnings = deprecated::warnings(policy);
            decision
                .warnings
                .extend(http3_warning(setting).filter(|_| is_http && policy.spec.get("http3").is_some()));
        }
        decision
    };
    attached.iter().enumerate().map(decide).collect()
}

/// The warnings for the policies with `http3` that apply to a route's rules at `listener`.
fn http3_decisions(
    gateway: &GatewayContext,
    parent: &ParentDecision,
    listener: &ListenerDecision,
) -> Vec<PolicyDecision> {
    let ListenerOutcome::Attached { routes, .. } = &listener.outcome else {
        return Vec::new();
    };
    let mut decisions = Vec::new();
    for (rule, policies) in listener.policies.iter().enumerate() {
        let Some(applied) = policies.iter().find(|it| it.has_http3() && it.faults.is_empty()) else {
            continue;
        };
        let Some(ancestor) = ancestor_of(applied, gateway, parent, listener) else {
            continue;
        };
        let of_rule = format!("/rule/{rule}/match/");
        let Some(destination) = routes
            .iter()
            .filter(|it| it.name.contains(&of_rule))
            .find_map(|it| it.destination.as_ref())
        else {
            continue;
        };
        let is_used = |it: &&Arc<BackendCluster>| destination.backend_cluster_refs.iter().any(|to| to.name == it.name);
        let shared = listener
            .clusters
            .iter()
            .filter(is_used)
            .filter_map(|cluster| cluster.setting.as_ref());
        let warnings: Vec<Diagnostic> = destination
            .settings
            .iter()
            .chain(shared)
            .filter_map(http3_warning)
            .collect();
        if !warnings.is_empty() {
            let accepted = PolicyDecision::accepted(applied.policy.clone(), ancestor);
            decisions.push(PolicyDecision {
                is_partial: true,
                warnings,
                ..accepted
            });
        }
    }
    decisions
}

/// The faults of the policies whose gRPC health check a route's rules can't have at `listener`.
fn health_check_decisions(
    gateway: &GatewayContext,
    parent: &ParentDecision,
    listener: &ListenerDecision,
) -> Vec<PolicyDecision> {
    let mut decisions = Vec::new();
    for applied in listener.policies.iter().flatten() {
        if let Some(fault) = grpc_health_check::refusal(applied)
            && let Some(ancestor) = ancestor_of(applied, gateway, parent, listener)
        {
            let accepted = PolicyDecision::accepted(applied.policy.clone(), ancestor);
            decisions.push(PolicyDecision {
                is_partial: true,
                faults: vec![fault.clone()],
                ..accepted
            });
        }
    }
    decisions
}

/// The ancestor at which the status of `applied` is reported, for a route under `parent` at `listener`.
fn ancestor_of(
    applied: &AppliedPolicy,
    gateway: &GatewayContext,
    parent: &ParentDecision,
    listener: &ListenerDecision,
) -> Option<ParentReference> {
    let context = gateway.listener(&listener.ir_name)?;
    let Some(above) = context.above.iter().find(|above| above.policy.id == applied.policy) else {
        return Some(context.parent.ancestor(parent.parent.section_name.as_deref()));
    };
    let is_on_listener = above.policy.targets.iter().any(|target| {
        matches!(target, PolicyTarget::Named { name, section: Some(section), .. }
            if *name == context.parent.key.name && **section == *listener.listener)
    });
    Some(if is_on_listener {
        context.parent.ancestor(Some(&listener.listener))
    } else if gateway
        .traffic
        .as_ref()
        .is_some_and(|whole| whole.policy.id == applied.policy)
    {
        gateway.parent().ancestor(None)
    } else {
        context.parent.ancestor(None)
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
