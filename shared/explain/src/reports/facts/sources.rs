//! Findings from an object's source file: parse errors, unknown fields, and whether an older version is still in use.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{PolicyTarget, RawObject};
use gateway_resources::decode::ManifestFinding as Remark;
use gateway_resources::schema::Suggestion;
use serde_json::Value;

use super::ExplainContext;
pub use super::origins::{KindAndKey, Sources, Unknowns};
use crate::reports::findings as catalogue;
use crate::reports::fix::{self, Fix};
use crate::reports::report::{Fact, Finding, Layer, LayerName, ReportedObject, Severity, Verdict};

/// The finding for a fault that keeps `subject` from being read.
pub(in crate::reports) fn broken_file_finding(fault: &Remark, subject: &ReportedObject) -> Finding {
    remark_finding(catalogue::FILE_BROKEN, fault, subject).fix(format!("correct {}, then retry", fault.location()))
}

/// Adds the faults and warnings from the object's source file to `layers`.
pub(in crate::reports) fn with_file_findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    mut layers: Vec<Layer>,
) -> Vec<Layer> {
    let key = subject.object_key();
    let Some(attachment) = layers.first_mut().filter(|layer| layer.name == LayerName::Attachment) else {
        return layers;
    };
    // A policy's invalid fields are already reported where the policy is evaluated.
    let policy = context.outcome.resources.raw_objects().get(&subject.kind, &key);
    let is_reported =
        |it: &&Remark| policy.is_some_and(|policy| policy.refusals.iter().any(|refusal| refusal.path == it.field()));
    let unknown = context
        .sources
        .warnings
        .iter()
        .filter(|it| !it.path.is_empty() && it.is_about(&subject.kind, &key));
    let unknown = unknown.filter(|it| !is_reported(it));
    for remark in unknown {
        let finding = remark_finding(catalogue::FIELD_NOT_READ, remark, subject);
        let meant = remark.instead.as_ref().map(|instead| &instead.path);
        match attachment
            .findings
            .iter_mut()
            .find(|missing| meant.is_some() && missing.path.as_ref() == meant)
        {
            // The missing field is present under another name.
            Some(missing) => {
                let Finding { object, path, fix, .. } = finding;
                *missing = Finding {
                    object,
                    path,
                    fix,
                    ..missing.clone()
                };
                missing.evidence.push(Fact::new("written", remark.message.clone()));
            }
            None => attachment.findings.push(finding),
        }
    }
    let is_kept = context.sources.kept.contains(&(subject.kind.clone(), key.clone()));
    let faults = context.sources.faults_of(&subject.kind, &key);
    let faults = faults
        .into_iter()
        .filter(|fault| is_kept || fault.is_about(&subject.kind, &key));
    // The object may still be in the file, with an unknown kind or version.
    let passed_over = context
        .sources
        .warnings
        .iter()
        .filter(|it| is_kept && it.ignores_object(&key));
    let faults = faults.chain(passed_over);
    let mut findings: Vec<Finding> = faults.map(|fault| broken_file_finding(fault, subject)).collect();
    if findings.is_empty() {
        return layers;
    }
    findings.append(&mut attachment.findings);
    let before = match (attachment.verdict, subject.generation) {
        (Verdict::Yes, Some(generation)) => format!("generation {generation}: {}", attachment.summary),
        _ => attachment.summary.clone(),
    };
    *attachment = Layer::no(
        LayerName::Attachment,
        "the last edit is ignored: it can't be parsed",
        findings,
    );
    attachment.evidence.push(Fact::new(
        "until then",
        format!("the previous version is still served: {before}"),
    ));
    layers
}

/// The fixes for the field at `path` of `subject`, if its file shows what was intended.
pub(in crate::reports) fn suggested_fixes(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    path: &str,
) -> Option<Vec<Fix>> {
    let key = subject.object_key();
    let remarks = context
        .sources
        .warnings
        .iter()
        .filter(|it| it.instead.is_some() && it.field() == path);
    let remark = remarks.into_iter().find(|it| it.is_about(&subject.kind, &key))?;
    Some(remark_finding(catalogue::FIELD_NOT_READ, remark, subject).fix)
}

/// Adds to `layers` the file faults of the object's dependencies, which are either unreadable or served at their
/// previous version.
pub(in crate::reports) fn with_dependency_file_findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    mut layers: Vec<Layer>,
) -> Vec<Layer> {
    let Some(attachment) = layers.first_mut().filter(|_| !context.sources.faults.is_empty()) else {
        return layers;
    };
    let own = (subject.kind.clone(), subject.object_key());
    let needed = dependencies(context, vec![own.clone()]);
    let of_policies = policies_on(context, needed.iter().chain([&own]));
    for (kind, key) in needed.into_iter().chain(of_policies) {
        let is_there = context.outcome.resources.get(&kind, &key).is_some();
        let other = context.subject(&kind, &key);
        for fault in context
            .sources
            .faults
            .iter()
            .filter(|fault| fault.is_about(&kind, &key))
        {
            let finding = broken_file_finding(fault, &other);
            if is_there {
                let before = Fact::new("until then", format!("the previous version of {other} is still served"));
                attachment.findings.push(Finding {
                    severity: Severity::Warning,
                    evidence: vec![before],
                    ..finding
                });
                continue;
            }
            attachment.findings.insert(0, finding);
            (attachment.verdict, attachment.code) = (Verdict::No, None);
            attachment.summary = format!("it depends on {other}, which can't be parsed");
        }
    }
    layers
}

/// The policies in files with faults that are attached to one of `objects`.
fn policies_on<'i>(
    context: &ExplainContext<'_>,
    objects: impl Iterator<Item = &'i KindAndKey> + Clone,
) -> BTreeSet<KindAndKey> {
    let policies = context.outcome.resources.raw_objects().iter();
    let is_faulty = |policy: &&Arc<RawObject>| {
        context
            .sources
            .faults
            .iter()
            .any(|fault| fault.is_about(policy.id.kind.names().kind, &policy.id.key))
    };
    let is_on = |policy: &RawObject, (kind, key): &KindAndKey| {
        policy.targets.iter().any(|target| match target {
            PolicyTarget::Named {
                kind: wanted,
                name,
                section: _,
            } => wanted.names().1 == kind && *name == key.name && key.namespace == policy.id.key.namespace,
            PolicyTarget::Selected { .. } => false,
        })
    };
    let attached = policies
        .filter(is_faulty)
        .filter(|policy| objects.clone().any(|object| is_on(policy, object)));
    attached
        .map(|policy| (policy.id.kind.names().kind.to_owned(), policy.id.key.clone()))
        .collect()
}

/// The objects (kind and key) that the objects in `open` refer to, directly or transitively.
pub(in crate::reports) fn dependencies(
    context: &ExplainContext<'_>,
    mut open: Vec<KindAndKey>,
) -> BTreeSet<KindAndKey> {
    let mut found = BTreeSet::new();
    while let Some((kind, key)) = open.pop() {
        let object = context.outcome.resources.get(&kind, &key);
        let Some(Ok(manifest)) = object.map(|object| object.manifest()) else {
            continue;
        };
        let mut references = Vec::new();
        let spec = manifest.get("spec").unwrap_or(&Value::Null);
        collect_references(spec, &key.namespace, &mut references);
        let class = spec.get("gatewayClassName").and_then(Value::as_str);
        references.extend(class.map(|class| (GatewayClass::KIND.to_owned(), ObjectKey::cluster(class))));
        open.extend(
            references
                .into_iter()
                .filter(|reference| found.insert(reference.clone())),
        );
    }
    found
}

/// Collects every reference (anything with a kind and a name) in `value`, an object in `namespace`.
fn collect_references(value: &Value, namespace: &str, found: &mut Vec<KindAndKey>) {
    match value {
        Value::Object(fields) => {
            let text = |field: &str| fields.get(field).and_then(Value::as_str);
            if let (Some(kind), Some(name)) = (text("kind"), text("name")) {
                found.push((
                    kind.to_owned(),
                    ObjectKey::new(text("namespace").unwrap_or(namespace), name),
                ));
            }
            fields
                .values()
                .for_each(|value| collect_references(value, namespace, found));
        }
        Value::Array(items) => items
            .iter()
            .for_each(|value| collect_references(value, namespace, found)),
        _ => {}
    }
}

/// The faults and warnings of all files, as findings.
pub fn file_findings(sources: &Sources) -> Vec<Finding> {
    let faults = sources
        .faults
        .iter()
        .map(|fault| broken_file_finding(fault, &subject_of_remark(fault)));
    let warnings = sources.warnings.iter();
    faults
        .chain(warnings.map(|it| remark_finding(catalogue::FIELD_NOT_READ, it, &subject_of_remark(it))))
        .collect()
}

/// The object that a remark is about, or else its file.
pub(in crate::reports) fn subject_of_remark(remark: &Remark) -> ReportedObject {
    let (kind, name) = remark
        .object
        .as_deref()
        .unwrap_or("File")
        .split_once(' ')
        .unwrap_or(("File", &remark.file));
    let (namespace, name) = name.split_once('/').filter(|_| kind != "File").unwrap_or(("", name));
    ReportedObject {
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        generation: None,
        origin: Some(remark.location()),
    }
}

/// The finding for a file remark about `subject`.
pub(in crate::reports) fn remark_finding(
    what: catalogue::FindingType,
    remark: &Remark,
    subject: &ReportedObject,
) -> Finding {
    let subject = ReportedObject {
        origin: Some(remark.location()),
        ..subject.clone()
    };
    let field = remark.field();
    let finding = what.found(subject.clone(), remark.message.clone());
    let finding = if field.is_empty() { finding } else { finding.at(field) };
    let Some(Suggestion { path, value }) = remark.instead.as_deref() else {
        return finding;
    };
    if value.is_null() {
        return finding.fix(Fix::remove(&subject, path));
    }
    let wrong = (path != field && !field.is_empty()).then(|| fix::remove(field));
    // The kind itself may be wrong, and the patch must use the kind as written in the file.
    let written = remark.object.as_deref().and_then(|object| object.split(' ').next());
    let written = ReportedObject {
        kind: written.unwrap_or(&subject.kind).to_owned(),
        ..subject
    };
    finding.fix(Fix::patch(
        &written,
        wrong.into_iter().chain([fix::set(path, value.clone())]).collect(),
    ))
}
