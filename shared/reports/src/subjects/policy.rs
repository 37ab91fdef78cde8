//! Explains a policy or extension resource: what it is attached to, what fails closed because of it, and what has no
//! effect.

use gateway_api::diagnostic::Diagnostic;
use gateway_api::gateway_api::references::ParentReference;
use gateway_api::raw_object::{RawKind, RawObject};
use gateway_findings::catalogue;
use gateway_findings::fix::{Fix, candidates};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{Finding, Layer, LayerName, ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_ir::patch::PatchResult;
use gateway_translate::decision::{ClosedRule, ParentDecision};
use gateway_translate::policies::attachment::decision::reason;
use gateway_translate::policies::enforcement::{FailClosedCause, FailClosedOwner, ignored_fields, unknown_fields};
use gateway_translate::status::places::PolicyAncestors;
use gateway_translate::status::policies::decisions;
use gateway_xds::table::ResourceType;

use super::{extension, target};
use crate::checks;
use crate::facts::{ExplainContext, provenance, sources, value_at};
use crate::layers::{delivery, remedy, snapshot, traffic};

/// The first place that `object` is attached to, and its layers.
pub(crate) fn layers(context: &ExplainContext<'_>, object: &RawObject) -> (String, Vec<Layer>) {
    let subject = context.subject_of(ExplainKind::Raw(object.id.kind), &object.id.key);
    let places = attached_places(context, object);
    let Some(first_place) = places.first() else {
        return (String::new(), unattached_layers(context, &subject, object));
    };

    let mut attachment = Layer::yes(LayerName::Attachment, list(&places, "and"));
    let effect = "so the policy applies only to its other targets";
    attachment
        .findings
        .extend(target::missing_targets(context, &subject, object, effect));

    let provenance = provenance::of_policy(context, object);
    let layers = vec![
        attachment,
        ir_layer(context, &subject, object),
        patch_layer(context, &subject, object).unwrap_or_else(|| snapshot::layer(context, &subject, &provenance)),
        delivery::layer(context, &subject, &provenance),
        traffic::layer(context, &subject, &provenance),
    ];
    (first_place.clone(), layers)
}

/// The ancestors of `object` and, for an extension resource, the rules and Gateways that refer to it.
fn attached_places(context: &ExplainContext<'_>, object: &RawObject) -> Vec<String> {
    let ancestors = PolicyAncestors {
        resources: &context.outcome.resources,
        translation: &context.outcome.translation,
    };
    let mut places: Vec<String> = ancestors.of(object).iter().map(describe_ancestor).collect();
    if object.id.kind == RawKind::Extension {
        places.extend(extension::referring_rules(context, object));
    }
    places
}

/// The five layers of an object that is attached to nothing that is served.
fn unattached_layers(context: &ExplainContext<'_>, subject: &ReportedObject, object: &RawObject) -> Vec<Layer> {
    let finding = if object.id.kind == RawKind::Extension && object.targets.is_empty() {
        extension::unused(subject)
    } else {
        target::attached_to_nothing(context, subject, object)
    };
    let mut attachment = Layer::yes(LayerName::Attachment, "not attached to any served target");
    attachment.findings.push(finding);

    let mut layers = vec![attachment];
    layers.extend(Layer::without_configuration());
    layers
}

/// The IR layer of a policy or extension resource.
fn ir_layer(context: &ExplainContext<'_>, subject: &ReportedObject, object: &RawObject) -> Layer {
    if let Some(layer) = rejected_layer(context, subject, object) {
        return layer;
    }
    if object.id.kind == RawKind::Extension {
        return extension::ir_layer(context, object, subject);
    }

    let mut findings = Vec::new();
    for field in unknown_fields(object) {
        findings.push(unknown_field_finding(subject, &field));
    }
    for field in ignored_fields(object) {
        findings.push(ignored_field_finding(subject, &field));
    }
    findings.extend(checks::policy_findings(context, subject, object));
    add_warnings(context, subject, object, &mut findings);
    findings.sort_by_key(|finding| finding.severity);

    if let Some(error) = findings.iter().find(|finding| finding.severity == Severity::Error) {
        return Layer::no(LayerName::Ir, error.cause.clone(), findings);
    }
    let overridden =
        decisions(&context.outcome.translation, object).find_map(|decision| decision.overridden.as_deref());
    let layer = match overridden {
        Some(message) => Layer::yes(LayerName::Ir, format!("overridden: {message}")),
        None => Layer::yes(LayerName::Ir, "it is in effect"),
    };
    Layer { findings, ..layer }
}

fn unknown_field_finding(policy: &ReportedObject, field: &str) -> Finding {
    let cause = format!("this version doesn't support {field}, so the policy fails closed");
    catalogue::CLOSED_BY_POLICY
        .found(policy.clone(), cause)
        .at(field)
        .fix(catalogue::CLOSED_BY_POLICY.fix)
}

fn ignored_field_finding(policy: &ReportedObject, field: &str) -> Finding {
    let fix = if field.starts_with("spec.compressor[") {
        Fix::from("add the field for its type, such as `gzip: {}` with `type: Gzip`")
    } else {
        Fix::remove(policy, field).with("if you don't need it")
    };
    catalogue::NO_EFFECT_YET
        .found(policy.clone(), format!("{field} has no effect"))
        .at(field)
        .fix(fix)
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
    for warning in warnings {
        let is_reported = findings.iter().any(|finding| finding.cause == warning.message);
        if is_reported || warning.reason == reason::DEPRECATED_FIELD {
            continue;
        }
        let finding = diagnostic_finding(catalogue::POLICY_WARNING, subject, warning);
        findings.push(finding.fix(catalogue::POLICY_WARNING.fix));
    }
}

/// A finding with the message of `diagnostic`, at its field if it has one.
fn diagnostic_finding(
    definition: catalogue::FindingType,
    subject: &ReportedObject,
    diagnostic: &Diagnostic,
) -> Finding {
    let finding = definition.found(subject.clone(), diagnostic.message.clone());
    if diagnostic.path.is_root() {
        finding
    } else {
        finding.at(diagnostic.path.to_string())
    }
}

/// The snapshot layer of a policy with patches: whether they are applied to its fleet's configuration.
fn patch_layer(context: &ExplainContext<'_>, subject: &ReportedObject, policy: &RawObject) -> Option<Layer> {
    let PatchResult {
        name: _,
        namespace: _,
        fault,
    } = context
        .outcome
        .patch_results()
        .find(|result| result.is_of(&policy.id))?;
    let Some(fault) = fault else {
        return Some(Layer::yes(LayerName::Snapshot, "all its patches are applied"));
    };

    let summary = format!("none of its patches is applied: {}", fault.message);
    let fixes = similar_resource_fixes(context, subject, policy, fault)
        .unwrap_or_else(|| remedy::fixes(context, subject, fault));
    let finding = catalogue::POLICY_UNFIT
        .found(subject.clone(), summary.clone())
        .at(fault.path.to_string())
        .fixes(fixes);
    Some(Layer::no(LayerName::Snapshot, summary, vec![finding]))
}

/// Fixes that suggest similar resource names, if no served resource has the name in the patch.
fn similar_resource_fixes(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    policy: &RawObject,
    fault: &Diagnostic,
) -> Option<Vec<Fix>> {
    if fault.reason != "ResourceNotFound" {
        return None;
    }
    let path = fault.path.to_string();
    let manifest = policy.manifest();
    let patch = value_at(&manifest, path.strip_suffix(".name")?)?;
    let kind = ResourceType::from_type_url(patch.get("type")?.as_str()?)?;
    let written_name = patch.get("name")?.as_str()?;

    let mut served_names: Vec<&str> = Vec::new();
    for ir_key in provenance::fleets_of(context, policy) {
        if let Ok(table) = context.table(&ir_key) {
            served_names.extend(table.of(kind).iter().map(|resource| &*resource.name));
        }
    }
    let fixes = candidates::for_misspelled(written_name, served_names, |name| {
        Fix::set(subject, &path, name).did_you_mean(name)
    });
    if fixes.is_empty() { None } else { Some(fixes) }
}

/// The layer of a policy that isn't accepted somewhere, with a finding for each thing that is wrong.
fn rejected_layer(context: &ExplainContext<'_>, subject: &ReportedObject, policy: &RawObject) -> Option<Layer> {
    let mut findings: Vec<Finding> = Vec::new();
    for fault in decisions(&context.outcome.translation, policy).flat_map(|decision| &decision.faults) {
        let is_reported = findings.iter().any(|finding| finding.cause == fault.message);
        if !is_reported {
            let finding = diagnostic_finding(finding_type(fault), subject, fault);
            findings.push(finding.fixes(fixes(context, subject, policy, fault)));
        }
    }

    if let Some(error) = findings.iter().find(|finding| finding.severity == Severity::Error) {
        return Some(Layer::no(LayerName::Ir, error.cause.clone(), findings));
    }
    // A fault that is no error waits for a download.
    let layer = Layer::unknown(LayerName::Ir, &findings.first()?.cause);
    Some(Layer { findings, ..layer })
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
            let mut fixes = target::similar_section_fixes(context, subject, policy);
            fixes.push("correct or remove the `sectionName` of its target".into());
            fixes
        }
        _ => sources::suggested_fixes(context, subject, &fault.path.to_string())
            .unwrap_or_else(|| remedy::fixes(context, subject, fault)),
    }
}

/// `infra/edge:https`.
fn describe_ancestor(ancestor: &ParentReference) -> String {
    let name = match &ancestor.namespace {
        Some(namespace) => format!("{namespace}/{}", ancestor.name),
        None => ancestor.name.clone(),
    };
    match &ancestor.section_name {
        Some(section) => format!("{name}:{section}"),
        None => name,
    }
}

/// A finding for each policy that closes rules of a route under `parent`.
pub(crate) fn fail_closed_findings(context: &ExplainContext<'_>, parent: &ParentDecision) -> Vec<Finding> {
    let mut rules_by_cause: Vec<(&FailClosedCause, Vec<usize>)> = Vec::new();
    for ClosedRule { rule, because } in parent.listeners().iter().flat_map(|listener| &listener.closed) {
        match rules_by_cause.iter_mut().find(|(cause, _)| *cause == because) {
            Some((_, rules)) if rules.contains(rule) => {}
            Some((_, rules)) => rules.push(*rule),
            None => rules_by_cause.push((because, vec![*rule])),
        }
    }

    let mut findings = Vec::new();
    for (cause, rules) in rules_by_cause {
        let paths = rules.iter().map(|rule| format!("spec.rules[{rule}]"));
        findings.push(fail_closed_finding(context, cause).fact("closed", list(paths, "and")));
    }
    findings
}

/// The finding for a setting that isn't enforced, on the object that has it.
pub(super) fn fail_closed_finding(context: &ExplainContext<'_>, closing: &FailClosedCause) -> Finding {
    let subject = match &closing.by {
        FailClosedOwner::Policy(policy) => context.subject_of(ExplainKind::Raw(policy.kind), &policy.key),
        FailClosedOwner::Parent(kind, key) => context.subject(kind.names().kind, key),
    };
    let finding = match &closing.fault {
        Some(fault) => {
            let fixes = sources::suggested_fixes(context, &subject, &closing.field)
                .unwrap_or_else(|| remedy::fixes(context, &subject, fault));
            finding_type(fault).found(subject, closing.to_string()).fixes(fixes)
        }
        // The field is unknown.
        None => catalogue::CLOSED_BY_POLICY
            .found(subject, closing.to_string())
            .fix(catalogue::CLOSED_BY_POLICY.fix),
    };
    finding.at(closing.field.clone())
}
