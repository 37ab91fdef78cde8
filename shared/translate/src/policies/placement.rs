//! Policies that are attached where they can't apply. A protection among their settings closes that target.
//!
//! A policy on several listeners applies to those that can enforce it. Its target is closed only if none can.

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::raw_object::{RawKind, RawObject, TargetKind};
use gateway_ir::protection::{ProtectionKind, TargetRequirement, protections_in};
use serde_json::Value;

use crate::policies::attachment::spec::{INVALID, fault};
use crate::policies::enforcement::{FailClosedCause, FailClosedScope, unknown_fields};

/// A policy on an object of a kind that it can't target.
#[derive(Clone, Debug)]
pub struct WrongTarget {
    /// The fault, at the `kind` of the reference or selector.
    pub fault: Diagnostic,
    /// Set if the policy has a protection, or may have one.
    pub(crate) closing: Option<FailClosedCause>,
}

/// The targets of a kind of policy, in words; `None` if `target` is one of them.
const fn expected_targets(policy: RawKind, target: TargetKind) -> Option<&'static str> {
    let is_parent = matches!(target, TargetKind::Gateway | TargetKind::ListenerSet);
    let is_backend = matches!(
        target,
        TargetKind::Service | TargetKind::ServiceImport | TargetKind::Backend
    );
    let is_class = matches!(target, TargetKind::GatewayClass);
    match policy {
        RawKind::ClientTrafficPolicy if !is_parent => Some("a Gateway, a ListenerSet or one of their listeners"),
        RawKind::SecurityPolicy | RawKind::EnvoyExtensionPolicy if is_backend || is_class => {
            Some("a Gateway, a ListenerSet or a Route")
        }
        RawKind::BackendTrafficPolicy if is_class => Some("a Gateway, a ListenerSet, a Route or a backend"),
        RawKind::BackendTlsPolicy if !is_backend => Some("a Service, a ServiceImport or a Backend"),
        _ => None,
    }
}

/// What is wrong if `policy` is attached to an object of the kind `target`.
pub fn wrong_target(policy: &RawObject, target: TargetKind) -> Option<WrongTarget> {
    let expected = expected_targets(policy.id.kind, target)?;
    let (_, target_kind) = target.names();
    // A reference with a misspelt kind attaches the policy to objects of all kinds, but is meant for a valid one.
    let path = reference_to(&policy.spec, target_kind)?.child("kind");
    let policy_kind = policy.id.kind.names().kind;
    let message = format!("a {policy_kind} can't target the kind {target_kind}; attach it to {expected}");
    let fault = Diagnostic::new(path, INVALID, message);

    let may_protect = protections(policy).next().is_some() || !unknown_fields(policy).is_empty();
    let closing = may_protect.then(|| FailClosedCause::because_of(&policy.id, FailClosedScope::Routes, &fault));
    Some(WrongTarget { fault, closing })
}

/// Whether a reference or selector of `policy` names the kind `target`, and isn't only a misspelt one.
pub(crate) fn names_kind(policy: &RawObject, target: TargetKind) -> bool {
    reference_to(&policy.spec, target.names().1).is_some()
}

/// The path of the first reference or selector in `spec` that names `kind`.
fn reference_to(spec: &Value, kind: &str) -> Option<FieldPath> {
    let has_kind = |reference: &Value| {
        let written = reference.get("kind").and_then(Value::as_str);
        written.is_some_and(|written| written.eq_ignore_ascii_case(kind))
    };
    for field in ["targetRef", "targetRefs", "targetSelectors"] {
        match spec.get(field) {
            Some(Value::Array(references)) => {
                if let Some(index) = references.iter().position(has_kind) {
                    return Some(FieldPath::root().within_item(field, index).within("spec"));
                }
            }
            Some(reference) if has_kind(reference) => return Some(FieldPath::field(field).within("spec")),
            Some(_) | None => {}
        }
    }
    None
}

/// The protections of `policy` that can refuse anything.
pub fn protections(policy: &RawObject) -> impl Iterator<Item = ProtectionKind> {
    let all = protections_in(policy.id.kind, &policy.spec);
    all.filter(|(_, strength)| strength.can_refuse()).map(|(kind, _)| kind)
}

/// The fault for the first protection of `policy` whose need its target doesn't meet. `target` names that in the message.
pub(crate) fn unenforceable(
    policy: &RawObject,
    is_met: impl Fn(TargetRequirement) -> bool,
    target: impl FnOnce() -> String,
) -> Option<Diagnostic> {
    let kind = protections(policy).find(|kind| !is_met(kind.need()))?;
    let path = kind.field().rsplit('.').fold(FieldPath::root(), FieldPath::within);
    let message = format!(
        "applies only to a listener that {}, but is set for {}; change the target, or remove the setting",
        kind.need().ability(),
        target()
    );
    Some(fault(path, message))
}
