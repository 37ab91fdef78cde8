//! Findings and suggestions for policy targets that don't exist.

use gateway_api::kinds::ObjectKind;
use gateway_api::kubernetes::metadata::ObjectKey;
use gateway_api::raw_object::{RawKind, RawObject};
use serde_json::Value;

use crate::reports::facts::ExplainContext;
use crate::reports::findings as catalogue;
use crate::reports::fix::{Fix, candidates};
use crate::reports::layers::remedy;
use crate::reports::report::{Finding, ReportedObject};

/// A target as written in the policy.
struct NamedTarget<'p> {
    path: String,
    kind: ObjectKind,
    key: ObjectKey,
    section: Option<&'p str>,
}

impl NamedTarget<'_> {
    /// `HTTPRoute shop/checkout`.
    fn describe(&self) -> String {
        format!("{} {}", self.kind.names().kind, self.key)
    }
}

/// The targets that a policy names, of kinds that are known.
fn named_targets(policy: &RawObject) -> Vec<NamedTarget<'_>> {
    // An extension resource is stored whole, so its spec is one level down.
    let spec = if policy.id.kind == RawKind::Extension {
        policy.spec.get("spec")
    } else {
        Some(&policy.spec)
    };
    let Some(spec) = spec else { return Vec::new() };
    let several = spec
        .get("targetRefs")
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
        .enumerate();
    let several = several.map(|(index, target)| (format!("spec.targetRefs[{index}]"), target));
    let one = spec
        .get("targetRef")
        .map(|target| ("spec.targetRef".to_owned(), target));
    let mut found = Vec::new();
    for (path, target) in one.into_iter().chain(several) {
        let text = |field: &str| target.get(field).and_then(Value::as_str);
        let (Some(kind), Some(name)) = (text("kind").and_then(ObjectKind::named), text("name")) else {
            continue;
        };
        let namespace = if kind.names().namespaced {
            &*policy.id.key.namespace
        } else {
            ""
        };
        found.push(NamedTarget {
            path,
            kind,
            key: ObjectKey::new(namespace, name),
            section: text("sectionName"),
        });
    }
    found
}

/// The finding on a policy that is attached to nothing of ours.
pub(super) fn attached_to_nothing(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Finding {
    missing_targets(context, subject, policy, "so the policy has no effect")
        .next()
        .unwrap_or_else(|| {
            let cause = "none of its targets is served by this controller, so the policy has no effect";
            catalogue::ATTACHED_TO_NOTHING
                .found(subject.clone(), cause)
                .fix(catalogue::ATTACHED_TO_NOTHING.fix)
        })
}

/// A finding for each target of `policy` that doesn't exist. Each cause ends with `effect`.
pub(super) fn missing_targets(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
    effect: &str,
) -> impl Iterator<Item = Finding> {
    let is_missing = |it: &NamedTarget<'_>| {
        context
            .outcome
            .resources
            .metadata(it.kind.names().kind, &it.key)
            .is_none()
    };
    named_targets(policy)
        .into_iter()
        .filter(is_missing)
        .map(move |it| missing_target(context, subject, &it, effect))
}

fn missing_target(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    missing: &NamedTarget<'_>,
    effect: &str,
) -> Finding {
    let resources = &context.outcome.resources;
    let words = missing.describe();
    let NamedTarget {
        path,
        kind,
        key,
        section: _,
    } = missing;
    let names = kind.names();
    let near = remedy::similar_objects(context, subject, path, (names.kind, key));
    let namesakes = resources
        .keys(names.kind)
        .into_iter()
        .filter(|other| other.name == key.name);
    let elsewhere = context
        .visible(names.plural, namesakes)
        .into_iter()
        .next()
        .map(|other| {
            let text = format!(
                "{} {other} exists, but a policy must be in the same namespace as its target",
                names.kind
            );
            Fix::from(text)
        });
    catalogue::ATTACHED_TO_NOTHING
        .found(subject.clone(), format!("there is no {words}, {effect}"))
        .at(format!("{path}.name"))
        .fixes(near)
        .fixes(elsewhere)
        .fix(format!("create {words}, or refer to an existing target"))
}

/// Fixes for a `sectionName` that doesn't exist: the similar listener, rule or port names.
pub(super) fn similar_section_fixes(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
) -> Option<Vec<Fix>> {
    named_targets(policy).iter().find_map(
        |NamedTarget {
             path,
             kind,
             key,
             section,
         }| {
            let manifest = context.outcome.resources.get(kind.names().kind, key)?.manifest().ok()?;
            let parts = ["/spec/listeners", "/spec/rules", "/spec/ports"]
                .iter()
                .filter_map(|list| manifest.pointer(list));
            let names = parts
                .filter_map(Value::as_array)
                .flatten()
                .filter_map(|part| part.get("name")?.as_str());
            let names: Vec<&str> = names.collect();
            let wrong = section.filter(|section| !names.contains(section))?;
            let set = |name: &str| Fix::set(subject, &format!("{path}.sectionName"), name).did_you_mean(name);
            Some(candidates::for_misspelled(wrong, names, set)).filter(|fixes| !fixes.is_empty())
        },
    )
}
