//! Explains a policy or extension resource: what it is attached to, what fails closed because of it, and what has no
//! effect.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_ir::patch::PatchResult;
use gateway_translate::decision::{ClosedRule, ParentDecision, ParentOutcome};
use gateway_translate::policies::attachment::decision::reason;
use gateway_translate::policies::enforcement::{FailClosedCause, FailClosedOwner, ignored_fields, unknown_fields};
use gateway_translate::status::places::PolicyAncestors;
use gateway_translate::status::policies::decisions;
use gateway_xds::table::ResourceType;

use super::{extension, target};
use crate::reports::checks;
use crate::reports::facts::{ExplainContext, provenance, sources, value_at};
use crate::reports::findings as catalogue;
use crate::reports::fix::{Fix, candidates};
use crate::reports::layers::{delivery, remedy, snapshot, warming};
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, Layer, LayerName, ReportedObject, Severity};
use crate::reports::words::list;

/// The first place that `object` is attached to, and its layers.
pub(in crate::reports) fn layers(context: &ExplainContext<'_>, object: &RawObject) -> (String, Vec<Layer>) {
    let subject = context.subject_of(ExplainKind::Raw(object.id.kind), &object.id.key);
    let places = PolicyAncestors {
        resources: &context.outcome.resources,
        translation: &context.outcome.translation,
    };
    let mut places: Vec<String> = places.of(object).iter().map(describe_ancestor).collect();
    let is_extension = object.id.kind == RawKind::Extension;
    if is_extension {
        places.extend(extension::referring_rules(context, object));
    }
    if places.is_empty() {
        let finding = if is_extension && object.targets.is_empty() {
            extension::unused(&subject)
        } else {
            target::attached_to_nothing(context, &subject, object)
        };
        let mut attachment = Layer::yes(LayerName::Attachment, "not attached to any served target");
        attachment.findings.push(finding);
        let later = Layer::without_configuration();
        return (String::new(), std::iter::once(attachment).chain(later).collect());
    }
    let provenance = provenance::of_policy(context, object);
    let mut attachment = Layer::yes(LayerName::Attachment, list(&places, "and"));
    attachment.findings.extend(target::missing_targets(
        context,
        &subject,
        object,
        "so the policy applies only to its other targets",
    ));
    let layers = vec![
        attachment,
        ir_layer(context, object),
        patch_layer(context, object).unwrap_or_else(|| snapshot::layer(context, &subject, &provenance)),
        delivery::layer(context, &subject, &provenance),
        warming::layer(context, &subject, &provenance),
    ];
    (places.into_iter().next().unwrap_or_default(), layers)
}

/// The IR layer of a policy or extension resource.
fn ir_layer(context: &ExplainContext<'_>, object: &RawObject) -> Layer {
    let subject = || context.subject_of(ExplainKind::Raw(object.id.kind), &object.id.key);
    if let Some(layer) = rejected_layer(context, object) {
        return layer;
    }
    if object.id.kind == RawKind::Extension {
        return extension::ir_layer(context, object, &subject());
    }
    let without_effect = |field: String| {
        let finding = catalogue::NO_EFFECT_YET.found(subject(), format!("{field} has no effect"));
        let fix = if field.starts_with("spec.compressor[") {
            Fix::from("add the field for its type, such as `gzip: {}` with `type: Gzip`")
        } else {
            Fix::remove(&subject(), &field).with("if you don't need it")
        };
        finding.at(field.as_str()).fix(fix)
    };
    let closing = |field: String| {
        let definition = catalogue::CLOSED_BY_POLICY;
        let words = format!("this version doesn't support {field}, so the policy fails closed");
        definition.found(subject(), words).at(field).fix(definition.fix)
    };
    let mut findings: Vec<Finding> = unknown_fields(object)
        .into_iter()
        .map(closing)
        .chain(ignored_fields(object).map(without_effect))
        .collect();
    findings.extend(checks::of_policy(context, &subject(), object));
    add_warnings(context, &subject(), object, &mut findings);
    findings.sort_by_key(|finding| finding.severity);
    match findings.first() {
        Some(first) if first.severity == Severity::Error => Layer::no(LayerName::Ir, first.cause.clone(), findings),
        _ => {
            let decisions = decisions(&context.outcome.translation, object);
            let overridden = decisions.filter_map(|decision| decision.overridden.as_deref()).next();
            let words = overridden.map_or_else(|| "it is in effect".to_owned(), |by| format!("overridden: {by}"));
            Layer {
                findings,
                ..Layer::yes(LayerName::Ir, words)
            }
        }
    }
}

/// Adds a finding for each setting in the `Warning` condition of `policy` that has none yet. A deprecated field applies
/// as written, so it gets none.
fn add_warnings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
    findings: &mut Vec<Finding>,
) {
    let warnings = decisions(&context.outcome.translation, policy).flat_map(|decision| &decision.warnings);
    for warning in warnings.filter(|warning| warning.reason != reason::DEPRECATED_FIELD) {
        if findings.iter().all(|known| known.cause != warning.message) {
            let definition = catalogue::POLICY_WARNING;
            let finding = definition
                .found(subject.clone(), warning.message.clone())
                .fix(definition.fix);
            findings.push(if warning.path.is_root() {
                finding
            } else {
                finding.at(warning.path.to_string())
            });
        }
    }
}

/// Whether a policy's patches are applied to its fleet's configuration.
fn patch_layer(context: &ExplainContext<'_>, policy: &RawObject) -> Option<Layer> {
    let PatchResult {
        name: _,
        namespace: _,
        fault,
    } = context.outcome.patch_results().find(|it| it.is_of(&policy.id))?;
    let Some(fault) = fault else {
        return Some(Layer::yes(LayerName::Snapshot, "all its patches are applied"));
    };
    let words = format!("none of its patches is applied: {}", fault.message);
    let definition = catalogue::POLICY_UNFIT;
    let subject = context.subject_of(ExplainKind::Raw(policy.id.kind), &policy.id.key);
    let meant = similar_resource_fixes(context, &subject, policy, fault);
    let fixes = meant.unwrap_or_else(|| remedy::fixes(context, &subject, fault));
    let finding = definition
        .found(subject, words.clone())
        .at(fault.path.to_string())
        .fixes(fixes);
    Some(Layer::no(LayerName::Snapshot, words, vec![finding]))
}

/// Fixes that suggest similar resource names, if no served resource has the name in the patch.
fn similar_resource_fixes(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
    fault: &Diagnostic,
) -> Option<Vec<Fix>> {
    let manifest = policy.manifest();
    let path = fault.path.to_string();
    let patch = path
        .strip_suffix(".name")
        .filter(|_| fault.reason == "ResourceNotFound")?;
    let text = |field: &str| value_at(&manifest, &format!("{patch}.{field}"))?.as_str();
    let kind = ResourceType::from_type_url(text("type")?)?;
    let wrong = text("name")?;
    let fleets = provenance::fleets_of(context, policy);
    let tables = fleets.iter().filter_map(|ir_key| context.table(ir_key).ok());
    let names = tables
        .flat_map(|table| table.of(kind).iter())
        .map(|resource| &*resource.name);
    let fixes = candidates::for_misspelled(wrong, names, |name| Fix::set(subject, &path, name).did_you_mean(name));
    Some(fixes).filter(|fixes| !fixes.is_empty())
}

/// The layer of a policy that isn't accepted somewhere, with a finding for each thing that is wrong.
fn rejected_layer(context: &ExplainContext<'_>, policy: &RawObject) -> Option<Layer> {
    let mut findings: Vec<Finding> = Vec::new();
    for decision in decisions(&context.outcome.translation, policy) {
        for fault in &decision.faults {
            let definition = finding_type(fault);
            let subject = context.subject_of(ExplainKind::Raw(policy.id.kind), &policy.id.key);
            let fixes = fixes(context, &subject, policy, fault);
            let finding = definition.found(subject, fault.message.clone()).fixes(fixes);
            let finding = if fault.path.is_root() {
                finding
            } else {
                finding.at(fault.path.to_string())
            };
            if !findings.iter().any(|there| there.cause == finding.cause) {
                findings.push(finding);
            }
        }
    }
    let wrong = findings.iter().find(|finding| finding.severity == Severity::Error);
    Some(match (wrong.map(|wrong| wrong.cause.clone()), findings.first()) {
        (Some(cause), _) => Layer::no(LayerName::Ir, cause, findings),
        (None, first) => Layer {
            findings: findings.clone(),
            ..Layer::unknown(LayerName::Ir, &first?.cause)
        },
    })
}

/// The catalogue entry for a policy's fault.
fn finding_type(fault: &Diagnostic) -> catalogue::FindingType {
    if fault.is_awaiting_fetch() {
        catalogue::NOT_ASKED
    } else {
        catalogue::POLICY_UNFIT
    }
}

/// The fixes for a fault of `policy`.
fn fixes(context: &ExplainContext<'_>, subject: &ReportedObject, policy: &RawObject, fault: &Diagnostic) -> Vec<Fix> {
    match fault.reason {
        reason::CONFLICTED => {
            vec!["merge this policy into the older one, or attach it to a different target".into()]
        }
        reason::TARGET_NOT_FOUND => {
            let meant = target::similar_section_fixes(context, subject, policy).unwrap_or_default();
            meant
                .into_iter()
                .chain(["correct or remove the `sectionName` of its target".into()])
                .collect()
        }
        _ => sources::suggested_fixes(context, subject, &fault.path.to_string())
            .unwrap_or_else(|| remedy::fixes(context, subject, fault)),
    }
}

/// `infra/edge:https`.
fn describe_ancestor(place: &ParentReference) -> String {
    let namespace = place
        .namespace
        .as_ref()
        .map(|namespace| format!("{namespace}/"))
        .unwrap_or_default();
    let section = place
        .section_name
        .as_ref()
        .map(|section| format!(":{section}"))
        .unwrap_or_default();
    format!("{namespace}{}{section}", place.name)
}

/// A finding for each policy that closes rules of a route under `parent`.
pub(in crate::reports) fn fail_closed_findings(context: &ExplainContext<'_>, parent: &ParentDecision) -> Vec<Finding> {
    let ParentOutcome::Ours { listeners, .. } = &parent.outcome else {
        return Vec::new();
    };
    let mut found: Vec<(&ClosedRule, Vec<usize>)> = Vec::new();
    for closed in listeners.iter().flat_map(|listener| &listener.closed) {
        match found.iter_mut().find(|(first, _)| first.because == closed.because) {
            Some((_, rules)) if rules.contains(&closed.rule) => {}
            Some((_, rules)) => rules.push(closed.rule),
            None => found.push((closed, vec![closed.rule])),
        }
    }
    let finding = |(closed, rules): (&ClosedRule, Vec<usize>)| {
        let rules = list(rules.iter().map(|rule| format!("spec.rules[{rule}]")), "and");
        fail_closed_finding(context, &closed.because).fact("closed", rules)
    };
    found.into_iter().map(finding).collect()
}

/// The finding for a setting that isn't enforced, on the object that has it.
pub(super) fn fail_closed_finding(context: &ExplainContext<'_>, closing: &FailClosedCause) -> Finding {
    let subject = match &closing.by {
        FailClosedOwner::Policy(policy) => context.subject_of(ExplainKind::Raw(policy.kind), &policy.key),
        FailClosedOwner::Parent(kind, key) => context.subject(kind.names().kind, key),
    };
    let (definition, fixes) = match &closing.fault {
        Some(fault) => {
            let meant = sources::suggested_fixes(context, &subject, &closing.field);
            (
                finding_type(fault),
                meant.unwrap_or_else(|| remedy::fixes(context, &subject, fault)),
            )
        }
        None => (
            catalogue::CLOSED_BY_POLICY,
            vec![catalogue::CLOSED_BY_POLICY.fix.into()],
        ),
    };
    definition
        .found(subject, closing.to_string())
        .at(closing.field.clone())
        .fixes(fixes)
}
