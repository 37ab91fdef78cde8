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

/// The patches for a fleet of Gateways of this class; `merged` is whether all the class's Gateways share the fleet.
pub(crate) fn of_fleet(view: &TrackedResources<'_>, class: &str, merged: bool, gateways: &[Arc<Gateway>]) -> Patches {
    let mut patches = Patches::default();
    for TargetedPatchPolicy {
        policy,
        ancestor_ref,
        refusal,
        is_in_fleet,
    } in targeting_policies(view, class, merged, gateways)
    {
        let mut decision = PolicyDecision::accepted(policy.id.clone(), ancestor_ref);
        let refusal = if targets_a_fleet(&policy.spec) {
            refusal
        } else {
            Some(OTHER_KIND)
        };
        let spec = if !view.config().envoy_patch_policy_enabled {
            let message = "EnvoyPatchPolicy is disabled: set extensionApis.enableEnvoyPatchPolicy in the EnvoyGateway \
                 configuration";
            let fault = Diagnostic::new(FieldPath::root(), DISABLED, message);
            Err(fault.with_remedy(Remedy::SwitchOn("extensionApis.enableEnvoyPatchPolicy")))
        } else if let Some(refusal) = refusal {
            Err(Diagnostic::new(
                FieldPath::field("targetRef").within("spec"),
                INVALID,
                refusal,
            ))
        } else if let Some(refusal) = policy.refusals.first() {
            Err(validation_fault(refusal))
        } else {
            read::<EnvoyPatchPolicySpec>(&policy.spec)
                .map_err(|misfit| misfit_fault(misfit.path(), format!("can't be read: {}", misfit.message())))
        };
        let json_patches = match spec {
            Ok(EnvoyPatchPolicySpec {
                r#type: _,
                json_patches,
                target_ref: _,
                priority: _,
            }) => json_patches.iter().map(patch).collect(),
            Err(fault) => {
                decision.faults.push(fault);
                Vec::new()
            }
        };
        if is_in_fleet {
            patches.policies.push(EnvoyPatchPolicy {
                status: status(view, policy, &decision),
                json_patches,
            });
        }
        patches.decisions.push(decision);
    }
    patches
}

/// The policies, by priority and then oldest first.
fn targeting_policies<'a>(
    view: &TrackedResources<'a>,
    class: &str,
    merged: bool,
    gateways: &[Arc<Gateway>],
) -> Vec<TargetedPatchPolicy<'a>> {
    let class = ObjectKey::cluster(class);
    let named = |kind: TargetKind, key: &ObjectKey| {
        let attached = attached_by_name(view, kind, key).into_iter().map(|it| it.policy);
        attached
            .filter(|policy| policy.id.kind == RawKind::EnvoyPatchPolicy)
            .collect::<Vec<_>>()
    };
    let mut found: Vec<TargetedPatchPolicy<'a>> = Vec::new();
    let mut add = |policy: &'a RawObject, ancestor_ref, refusal, is_in_fleet| {
        if !found.iter().any(|there| there.policy.id == policy.id) {
            found.push(TargetedPatchPolicy {
                policy,
                ancestor_ref,
                refusal,
                is_in_fleet,
            });
        }
    };
    for gateway in gateways {
        let key = gateway.key();
        if merged {
            let refusal = "Gateways of this class are merged, so target the GatewayClass";
            for policy in named(TargetKind::Gateway, &key) {
                add(
                    policy,
                    ancestor(GatewayClass::KIND, &ObjectKey::cluster(&key.name), None),
                    Some(refusal),
                    false,
                );
            }
            continue;
        }
        let ancestor_ref = || ancestor(Gateway::KIND, &key, None);
        named(TargetKind::Gateway, &key)
            .into_iter()
            .for_each(|policy| add(policy, ancestor_ref(), None, true));
        let refusal = Some("Gateways of this class aren't merged, so target a Gateway");
        // Policies that name this Gateway but with kind GatewayClass.
        let of_kind = named(TargetKind::GatewayClass, &ObjectKey::cluster(&key.name)).into_iter();
        of_kind
            .filter(|policy| policy.id.key.namespace == key.namespace)
            .for_each(|policy| add(policy, ancestor_ref(), refusal, true));
        for policy in named(TargetKind::GatewayClass, &class) {
            add(policy, ancestor(GatewayClass::KIND, &class, None), refusal, false);
        }
    }
    if merged {
        let ancestor_ref = || ancestor(GatewayClass::KIND, &class, None);
        named(TargetKind::GatewayClass, &class)
            .into_iter()
            .for_each(|policy| add(policy, ancestor_ref(), None, true));
    }
    let priority = |policy: &RawObject| policy.spec.get("priority").and_then(Value::as_i64).unwrap_or_default();
    found.sort_by_key(|it| {
        (
            priority(it.policy),
            it.policy.metadata.creation_timestamp,
            &it.policy.id,
        )
    });
    found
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
