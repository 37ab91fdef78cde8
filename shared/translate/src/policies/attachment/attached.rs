//! The policies attached to one object, by name or label selector, oldest first.

use std::sync::Arc;

use gateway_api::diagnostic::{Diagnostic, FieldPath};
use gateway_api::kubernetes::labels::Labels;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::policy::target::{TargetNamespaceFrom, TargetSelectorNamespaces};
use gateway_api::raw_object::{PolicyTarget, RawKind, RawObject, TargetKind};

use crate::engine::view::TrackedResources;
use crate::policies::attachment::decision::reason;
use crate::reference_grants::{ReferenceFrom, ReferenceTo, permitted};

/// An object that policies are attached to.
#[derive(Clone, Copy, Debug)]
pub struct TargetObject<'h> {
    /// Its kind.
    pub kind: TargetKind,
    /// Its namespace and name.
    pub key: &'h ObjectKey,
    /// Its labels.
    pub labels: &'h Labels,
}

/// A policy that is attached to an object.
#[derive(Clone, Debug, PartialEq)]
pub struct AttachedPolicy<'a> {
    /// The policy.
    pub policy: &'a Arc<RawObject>,
    /// The section it is attached to; `None` for the whole object.
    pub section: Option<&'a str>,
}

/// The policies attached to `object`, oldest first, each once per section.
pub fn attached<'a>(view: &TrackedResources<'a>, object: TargetObject<'_>) -> Vec<AttachedPolicy<'a>> {
    let mut found = by_name(view, object.kind, object.key);
    for policy in view.policies_selecting(object.kind, &object.key.namespace) {
        if policy
            .targets
            .iter()
            .any(|target| selects(view, policy, target, object))
        {
            found.push(AttachedPolicy { policy, section: None });
        }
    }
    oldest_first(found)
}

/// The policies that target an object by name, oldest first.
pub fn attached_by_name<'a>(view: &TrackedResources<'a>, kind: TargetKind, key: &ObjectKey) -> Vec<AttachedPolicy<'a>> {
    oldest_first(by_name(view, kind, key))
}

fn by_name<'a>(view: &TrackedResources<'a>, wanted: TargetKind, key: &ObjectKey) -> Vec<AttachedPolicy<'a>> {
    let sections = |policy: &'a Arc<RawObject>| {
        policy.targets.iter().filter_map(move |target| match target {
            PolicyTarget::Named { kind, name, section } if *kind == wanted && **name == *key.name => {
                Some(AttachedPolicy {
                    policy,
                    section: section.as_deref(),
                })
            }
            _ => None,
        })
    };
    view.attached_to(wanted, key).flat_map(sections).collect()
}

fn oldest_first(mut found: Vec<AttachedPolicy<'_>>) -> Vec<AttachedPolicy<'_>> {
    found.sort_by_key(|it| (it.policy.metadata.creation_timestamp, &it.policy.id, it.section));
    found.dedup();
    found
}

/// Whether a policy selects an object by label and is permitted to. Selecting across namespaces requires a
/// ReferenceGrant.
fn selects(view: &TrackedResources<'_>, policy: &RawObject, target: &PolicyTarget, object: TargetObject<'_>) -> bool {
    let PolicyTarget::Selected {
        kind,
        labels,
        namespaces,
    } = target
    else {
        return false;
    };
    let own = &*policy.id.key.namespace;
    let matches = *kind == object.kind && labels.matches(object.labels);
    if !kind.is_namespaced() {
        return matches;
    }
    matches && selects_namespace(view, own, namespaces.as_ref(), &object.key.namespace) && {
        let (own_group, own_kind) = policy.id.group_kind();
        let (group, kind) = object.kind.names();
        let from = ReferenceFrom {
            group: own_group,
            kind: own_kind,
            namespace: own,
        };
        let to = ReferenceTo {
            group,
            kind,
            namespace: &object.key.namespace,
            name: &object.key.name,
        };
        permitted(view, from, to)
    }
}

/// Whether a target selector in namespace `own` includes `namespace`.
fn selects_namespace(
    view: &TrackedResources<'_>,
    own: &str,
    namespaces: Option<&TargetSelectorNamespaces>,
    namespace: &str,
) -> bool {
    let from = namespaces.and_then(|namespaces| namespaces.from.as_ref());
    match from {
        None | Some(TargetNamespaceFrom::Same) => own == namespace,
        Some(TargetNamespaceFrom::All) => true,
        Some(TargetNamespaceFrom::Selector) => {
            let selector = namespaces.and_then(|namespaces| namespaces.selector.as_ref());
            selector
                .zip(view.namespace_labels(namespace))
                .is_some_and(|(selector, labels)| selector.matches(&labels))
        }
    }
}

/// Why the policy at `index` isn't accepted at its target: the section doesn't exist, or an older policy of the same
/// kind has the same target. `target` names the object in messages.
pub fn attachment_fault(
    attached: &[AttachedPolicy<'_>],
    index: usize,
    has_section: impl Fn(&str) -> bool,
    target: &str,
) -> Option<Diagnostic> {
    let AttachedPolicy { policy, section } = attached.get(index)?;
    let kind = policy.id.kind.names().kind;
    let path = || FieldPath::field("targetRefs").within("spec");
    if let Some(section) = section.filter(|section| !has_section(section)) {
        let message = format!("{target} has no section named {section}");
        return Some(Diagnostic::new(path(), reason::TARGET_NOT_FOUND, message));
    }
    let first = winner(attached, policy.id.kind, *section).filter(|first| first.id != policy.id)?;
    let part = section.map_or_else(String::new, |section| format!("{section} of "));
    let message = format!(
        "{part}{target} has an older {kind}, {}, which takes precedence",
        first.id.key
    );
    Some(Diagnostic::new(path(), reason::CONFLICTED, message))
}

/// The winning (oldest) policy of `kind` on one section of an object, or on the whole object.
pub fn winner<'a>(attached: &[AttachedPolicy<'a>], kind: RawKind, section: Option<&str>) -> Option<&'a Arc<RawObject>> {
    attached
        .iter()
        .find(|it| it.policy.id.kind == kind && it.section == section)
        .map(|it| it.policy)
}
