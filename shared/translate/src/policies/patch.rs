//! EnvoyPatchPolicy: patches to the finished configuration of a fleet. Unlike other policies, all of them apply, in
//! priority order.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath, Remedy};
use gateway_api::envoy_patch_policy::{EnvoyJsonPatchConfig, EnvoyPatchPolicySpec};
use gateway_api::gateway_api::gateway::Gateway;
use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::policy::status::{PolicyAncestorStatus, PolicyStatus};
use gateway_api::raw_object::{RawKind, RawObject, TargetKind, targets_a_fleet};
use gateway_api::status::{false_condition, true_condition};
use gateway_documents::reading::read;
use gateway_ir::patch::{EnvoyPatchPolicy, EnvoyPatchPolicyStatus, JsonPatchConfig};
use serde_json::Value;

use crate::engine::view::TrackedResources;
use crate::policies::attachment::attached::attached_by_name;
use crate::policies::attachment::decision::{PolicyDecision, ancestor};
use crate::policies::attachment::spec::{INVALID, fault as misfit_fault, validation_fault};

/// The condition reason while EnvoyPatchPolicies are disabled.
const DISABLED: &str = "Disabled";

/// The message for a target of another group or kind.
const OTHER_KIND: &str = "only a Gateway or a GatewayClass of the group gateway.networking.k8s.io can be patched";

/// The translated patch policies of one fleet.
#[derive(Debug, Default)]
pub(crate) struct Patches {
    /// In the order in which they are applied.
    pub(crate) policies: Vec<EnvoyPatchPolicy>,
    /// The decision for each policy.
    pub(crate) decisions: Vec<PolicyDecision>,
}

/// A policy that targets a fleet's Gateway or GatewayClass.
struct TargetedPatchPolicy<'p> {
    policy: &'p RawObject,
    /// The ancestor that its status is reported under.
    ancestor_ref: ParentReference,
    /// Why it can't be attached there.
    refusal: Option<&'static str>,
    /// Whether it is included in the fleet's IR.
    is_in_fleet: bool,
}

impl<'p> TargetedPatchPolicy<'p> {
    /// A policy with the right target for the fleet.
    const fn attached(policy: &'p RawObject, ancestor_ref: ParentReference) -> Self {
        Self {
            policy,
            ancestor_ref,
            refusal: None,
            is_in_fleet: true,
        }
    }

    /// A policy with the wrong target for the fleet.
    const fn refused(policy: &'p RawObject, ancestor_ref: ParentReference, refusal: &'static str) -> Self {
        Self {
            policy,
            ancestor_ref,
            refusal: Some(refusal),
            is_in_fleet: false,
        }
    }
}

/// The patches for a fleet of Gateways of this class; `merged` is whether all the class's Gateways share the fleet.
pub(crate) fn of_fleet(view: &TrackedResources<'_>, class: &str, merged: bool, gateways: &[Arc<Gateway>]) -> Patches {
    let mut patches = Patches::default();
    for targeted in targeting_policies(view, class, merged, gateways) {
        let policy = targeted.policy;
        let mut decision = PolicyDecision::accepted(policy.id.clone(), targeted.ancestor_ref);
        let json_patches = match json_patches(view, policy, targeted.refusal) {
            Ok(json_patches) => json_patches,
            Err(fault) => {
                decision.faults.push(fault);
                Vec::new()
            }
        };

        if targeted.is_in_fleet {
            patches.policies.push(EnvoyPatchPolicy {
                status: status(view, policy, &decision),
                json_patches,
            });
        }
        // This is the version that serves in place of a rejected one.
        if decision.faults.is_empty()
            && let Some(rejection) = &policy.metadata.refused
        {
            let message = format!("{}; the previous patches stay in use", rejection.message);
            decision.faults.push(Diagnostic {
                message,
                ..validation_fault(rejection)
            });
        }
        patches.decisions.push(decision);
    }
    patches
}

/// The patches of a policy, or the first reason why it isn't accepted. `refusal` is why it can't be attached.
fn json_patches(
    view: &TrackedResources<'_>,
    policy: &RawObject,
    refusal: Option<&'static str>,
) -> Result<Vec<JsonPatchConfig>, Diagnostic> {
    if !view.config().envoy_patch_policy_enabled {
        let message = "EnvoyPatchPolicy is disabled: set extensionApis.enableEnvoyPatchPolicy in the EnvoyGateway \
             configuration";
        let fault = Diagnostic::new(FieldPath::root(), DISABLED, message);
        return Err(fault.with_remedy(Remedy::SwitchOn("extensionApis.enableEnvoyPatchPolicy")));
    }
    if !targets_a_fleet(&policy.spec) {
        return Err(target_fault(OTHER_KIND));
    }
    if let Some(refusal) = refusal {
        return Err(target_fault(refusal));
    }
    if let Some(error) = policy.refusals.first() {
        return Err(validation_fault(error));
    }

    let spec = read::<EnvoyPatchPolicySpec>(&policy.spec)
        .map_err(|misfit| misfit_fault(misfit.path(), format!("can't be read: {}", misfit.message())))?;
    let EnvoyPatchPolicySpec {
        r#type: _,
        json_patches,
        target_ref: _,
        priority: _,
    } = spec;
    Ok(json_patches.iter().map(patch).collect())
}

fn target_fault(message: &str) -> Diagnostic {
    Diagnostic::new(FieldPath::field("targetRef").within("spec"), INVALID, message)
}

/// The policies, by priority and then oldest first.
fn targeting_policies<'a>(
    view: &TrackedResources<'a>,
    class: &str,
    merged: bool,
    gateways: &[Arc<Gateway>],
) -> Vec<TargetedPatchPolicy<'a>> {
    let class = ObjectKey::cluster(class);
    let mut found = if merged {
        policies_for_merged_gateways(view, &class, gateways)
    } else {
        policies_for_separate_gateways(view, &class, gateways)
    };

    // The sort is stable, so a policy that was found several times keeps its first entry.
    found.sort_by_key(|targeted| {
        let policy = targeted.policy;
        (priority(policy), policy.metadata.creation_timestamp, &policy.id)
    });
    found.dedup_by(|later, earlier| later.policy.id == earlier.policy.id);
    found
}

/// The policies for a fleet that the Gateways of `class` share. Only those on the class are attached.
fn policies_for_merged_gateways<'a>(
    view: &TrackedResources<'a>,
    class: &ObjectKey,
    gateways: &[Arc<Gateway>],
) -> Vec<TargetedPatchPolicy<'a>> {
    const REFUSAL: &str = "Gateways of this class are merged, so target the GatewayClass";
    let mut found = Vec::new();
    for gateway in gateways {
        let key = gateway.key();
        for policy in policies_on(view, TargetKind::Gateway, &key) {
            let ancestor_ref = ancestor(GatewayClass::KIND, &ObjectKey::cluster(&key.name), None);
            found.push(TargetedPatchPolicy::refused(policy, ancestor_ref, REFUSAL));
        }
    }

    for policy in policies_on(view, TargetKind::GatewayClass, class) {
        found.push(TargetedPatchPolicy::attached(
            policy,
            ancestor(GatewayClass::KIND, class, None),
        ));
    }
    found
}

/// The policies for Gateways that aren't merged. Only those on a Gateway are attached.
fn policies_for_separate_gateways<'a>(
    view: &TrackedResources<'a>,
    class: &ObjectKey,
    gateways: &[Arc<Gateway>],
) -> Vec<TargetedPatchPolicy<'a>> {
    const REFUSAL: &str = "Gateways of this class aren't merged, so target a Gateway";
    let mut found = Vec::new();
    for gateway in gateways {
        let key = gateway.key();
        for policy in policies_on(view, TargetKind::Gateway, &key) {
            found.push(TargetedPatchPolicy::attached(
                policy,
                ancestor(Gateway::KIND, &key, None),
            ));
        }

        // Policies that name this Gateway but with kind GatewayClass.
        for policy in policies_on(view, TargetKind::GatewayClass, &ObjectKey::cluster(&key.name)) {
            if policy.id.key.namespace == key.namespace {
                found.push(TargetedPatchPolicy {
                    is_in_fleet: true,
                    ..TargetedPatchPolicy::refused(policy, ancestor(Gateway::KIND, &key, None), REFUSAL)
                });
            }
        }

        for policy in policies_on(view, TargetKind::GatewayClass, class) {
            let ancestor_ref = ancestor(GatewayClass::KIND, class, None);
            found.push(TargetedPatchPolicy::refused(policy, ancestor_ref, REFUSAL));
        }
    }
    found
}

/// The EnvoyPatchPolicies that name an object, oldest first.
fn policies_on<'a>(view: &TrackedResources<'a>, kind: TargetKind, key: &ObjectKey) -> Vec<&'a RawObject> {
    attached_by_name(view, kind, key)
        .into_iter()
        .map(|attached| &**attached.policy)
        .filter(|policy| policy.id.kind == RawKind::EnvoyPatchPolicy)
        .collect()
}

fn priority(policy: &RawObject) -> i64 {
    policy.spec.get("priority").and_then(Value::as_i64).unwrap_or_default()
}

fn patch(written: &EnvoyJsonPatchConfig) -> JsonPatchConfig {
    let EnvoyJsonPatchConfig {
        r#type,
        name,
        operation,
    } = written;
    JsonPatchConfig {
        r#type: r#type.to_string(),
        name: name.clone(),
        operation: operation.into(),
    }
}

/// The policy's IR identity and its status so far; the messages are left to the object's own status.
fn status(view: &TrackedResources<'_>, policy: &RawObject, decision: &PolicyDecision) -> EnvoyPatchPolicyStatus {
    let generation = policy.metadata.generation;
    let accepted = match decision.faults.first() {
        Some(fault) => false_condition("Accepted", fault.reason, "", generation),
        None => true_condition("Accepted", "Accepted", "", generation),
    };
    let ancestor = PolicyAncestorStatus {
        ancestor_ref: decision.ancestor.clone(),
        controller_name: view.config().controller_name.clone(),
        conditions: vec![accepted],
    };
    EnvoyPatchPolicyStatus {
        name: policy.id.key.name.to_string(),
        namespace: policy.id.key.namespace.to_string(),
        generation,
        status: Some(PolicyStatus {
            ancestors: vec![ancestor],
        }),
    }
}
