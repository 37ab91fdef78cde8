//! Findings from an object's source file: parse errors, unknown fields, and whether an older version is still in use.

use std::collections::BTreeSet;
use std::sync::Arc;

use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{RawObject, Target};
use gateway_resources::decode::Finding as Remark;
use gateway_resources::schema::Suggestion;
use serde_json::Value;

use super::Facts;
pub use super::origins::{Identity, Sources};
use crate::reports::findings as catalogue;
use crate::reports::fix::{self, Fix};
use crate::reports::report::{Fact, Finding, Layer, LayerName, Severity, Subject, Verdict};

/// The finding for a fault that keeps `subject` from being read.
pub(in crate::reports) fn broken(fault: &Remark, subject: &Subject) -> Finding {
    said(catalogue::FILE_BROKEN, fault, subject).fix(format!("correct {}, then retry", fault.place()))
}

/// Adds the faults and warnings from the object's source file to `layers`.
pub(in crate::reports) fn remarked(facts: &Facts<'_>, subject: &Subject, mut layers: Vec<Layer>) -> Vec<Layer> {
    let key = ObjectKey::new(&subject.namespace, &subject.name);
    let Some(attachment) = layers.first_mut().filter(|layer| layer.name == LayerName::Attachment) else {
        return layers;
    };
    // A policy's invalid fields are already reported where the policy is evaluated.
    let policy = facts.outcome.resources.raw_objects().get(&subject.kind, &key);
    let is_told =
        |it: &&Remark| policy.is_some_and(|policy| policy.refusals.iter().any(|refusal| refusal.path == it.field()));
    let unknown = facts.sources.warnings.iter().filter(|it| !it.path.is_empty() && it.is_about(&subject.kind, &key));
    let unknown = unknown.filter(|it| !is_told(it));
    for remark in unknown {
        let finding = said(catalogue::FIELD_NOT_READ, remark, subject);
        let meant = remark.instead.as_ref().map(|instead| &instead.path);
        match attachment.findings.iter_mut().find(|missing| meant.is_some() && missing.path.as_ref() == meant) {
            // The missing field is present under another name.
            Some(missing) => {
                let Finding { object, path, fix, .. } = finding;
                *missing = Finding { object, path, fix, ..missing.clone() };
                missing.evidence.push(Fact::new("written", remark.message.clone()));
            }
            None => attachment.findings.push(finding),
        }
    }
    let is_kept = facts.sources.kept.contains(&(subject.kind.clone(), key.clone()));
    let faults = facts.sources.faults_of(&subject.kind, &key);
    let faults = faults.into_iter().filter(|fault| is_kept || fault.is_about(&subject.kind, &key));
    // The object may still be in the file, with an unknown kind or version.
    let passed_over = facts.sources.warnings.iter().filter(|it| is_kept && it.passes_over(&key));
    let faults = faults.chain(passed_over);
    let mut findings: Vec<Finding> = faults.map(|fault| broken(fault, subject)).collect();
    if findings.is_empty() {
        return layers;
    }
    findings.append(&mut attachment.findings);
    let before = match (attachment.verdict, subject.generation) {
        (Verdict::Yes, Some(generation)) => format!("generation {generation}: {}", attachment.summary),
        _ => attachment.summary.clone(),
    };
    *attachment = Layer::no(LayerName::Attachment, "the last edit is ignored: it can't be parsed", findings);
    attachment.evidence.push(Fact::new("until then", format!("the previous version is still served: {before}")));
    layers
}

/// The fixes for the field at `path` of `subject`, if its file shows what was intended.
pub(in crate::reports) fn meant(facts: &Facts<'_>, subject: &Subject, path: &str) -> Option<Vec<Fix>> {
    let key = ObjectKey::new(&subject.namespace, &subject.name);
    let remarks = facts.sources.warnings.iter().filter(|it| it.instead.is_some() && it.field() == path);
    let remark = remarks.into_iter().find(|it| it.is_about(&subject.kind, &key))?;
    Some(said(catalogue::FIELD_NOT_READ, remark, subject).fix)
}

/// Adds to `layers` the file faults of the object's dependencies, which are either unreadable or served at their
/// previous version.
pub(in crate::reports) fn needing(facts: &Facts<'_>, subject: &Subject, mut layers: Vec<Layer>) -> Vec<Layer> {
    let Some(attachment) = layers.first_mut().filter(|_| !facts.sources.faults.is_empty()) else { return layers };
    let own = (subject.kind.clone(), ObjectKey::new(&subject.namespace, &subject.name));
    let needed = needed(facts, vec![own.clone()]);
    let of_policies = policies_on(facts, needed.iter().chain([&own]));
    for (kind, key) in needed.into_iter().chain(of_policies) {
        let is_there = facts.outcome.resources.get(&kind, &key).is_some();
        let other = facts.subject(&kind, &key);
        for fault in facts.sources.faults.iter().filter(|fault| fault.is_about(&kind, &key)) {
            let finding = broken(fault, &other);
            if is_there {
                let before = Fact::new("until then", format!("the previous version of {other} is still served"));
                attachment.findings.push(Finding { severity: Severity::Warning, evidence: vec![before], ..finding });
                continue;
            }
            attachment.findings.insert(0, finding);
            attachment.verdict = Verdict::No;
            attachment.summary = format!("it depends on {other}, which can't be parsed");
        }
    }
    layers
}

/// The policies in files with faults that are attached to one of `objects`.
fn policies_on<'i>(facts: &Facts<'_>, objects: impl Iterator<Item = &'i Identity> + Clone) -> BTreeSet<Identity> {
    let policies = facts.outcome.resources.raw_objects().iter();
    let is_faulty = |policy: &&Arc<RawObject>| {
        facts.sources.faults.iter().any(|fault| fault.is_about(policy.id.kind.names().kind, &policy.id.key))
    };
    let is_on = |policy: &RawObject, (kind, key): &Identity| {
        policy.targets.iter().any(|target| match target {
            Target::Named { kind: wanted, name, section: _ } => {
                wanted.names().1 == kind && *name == key.name && key.namespace == policy.id.key.namespace
            }
            Target::Selected { .. } => false,
        })
    };
    let attached = policies.filter(is_faulty).filter(|policy| objects.clone().any(|object| is_on(policy, object)));
    attached.map(|policy| (policy.id.kind.names().kind.to_owned(), policy.id.key.clone())).collect()
}

/// The objects (kind and key) that the objects in `open` refer to, directly or transitively.
pub(in crate::reports) fn needed(facts: &Facts<'_>, mut open: Vec<Identity>) -> BTreeSet<Identity> {
    let mut found = BTreeSet::new();
    while let Some((kind, key)) = open.pop() {
        let object = facts.outcome.resources.get(&kind, &key);
        let Some(Ok(manifest)) = object.map(|object| object.manifest()) else { continue };
        let mut references = Vec::new();
        let spec = manifest.get("spec").unwrap_or(&Value::Null);
        refers(spec, &key.namespace, &mut references);
        let class = spec.get("gatewayClassName").and_then(Value::as_str);
        references.extend(class.map(|class| (GatewayClass::KIND.to_owned(), ObjectKey::cluster(class))));
        open.extend(references.into_iter().filter(|reference| found.insert(reference.clone())));
    }
    found
}

/// Collects every reference (anything with a kind and a name) in `value`, an object in `namespace`.
fn refers(value: &Value, namespace: &str, found: &mut Vec<Identity>) {
    match value {
        Value::Object(fields) => {
            let text = |field: &str| fields.get(field).and_then(Value::as_str);
            if let (Some(kind), Some(name)) = (text("kind"), text("name")) {
                found.push((kind.to_owned(), ObjectKey::new(text("namespace").unwrap_or(namespace), name)));
            }
            fields.values().for_each(|value| refers(value, namespace, found));
        }
        Value::Array(items) => items.iter().for_each(|value| refers(value, namespace, found)),
        _ => {}
    }
}

/// The faults and warnings of all files, as findings.
pub fn remarks(sources: &Sources) -> Vec<Finding> {
    let faults = sources.faults.iter().map(|fault| broken(fault, &named(fault)));
    let warnings = sources.warnings.iter();
    faults.chain(warnings.map(|it| said(catalogue::FIELD_NOT_READ, it, &named(it)))).collect()
}

/// The object that a remark is about, or else its file.
pub(in crate::reports) fn named(remark: &Remark) -> Subject {
    let (kind, name) = remark.object.as_deref().unwrap_or("File").split_once(' ').unwrap_or(("File", &remark.file));
    let (namespace, name) = name.split_once('/').filter(|_| kind != "File").unwrap_or(("", name));
    Subject {
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        generation: None,
        origin: Some(remark.place()),
    }
}

/// The finding for a file remark about `subject`.
pub(in crate::reports) fn said(what: catalogue::Definition, remark: &Remark, subject: &Subject) -> Finding {
    let subject = Subject { origin: Some(remark.place()), ..subject.clone() };
    let field = remark.field();
    let finding = what.found(subject.clone(), remark.message.clone());
    let finding = if field.is_empty() { finding } else { finding.at(field) };
    let Some(Suggestion { path, value }) = remark.instead.as_deref() else { return finding };
    let wrong = (path != field && !field.is_empty()).then(|| fix::remove(field));
    // The kind itself may be wrong, and the patch must use the kind as written in the file.
    let written = remark.object.as_deref().and_then(|object| object.split(' ').next());
    let written = Subject { kind: written.unwrap_or(&subject.kind).to_owned(), ..subject };
    finding.fix(Fix::patch(&written, wrong.into_iter().chain([fix::set(path, value.clone())]).collect()))
}
