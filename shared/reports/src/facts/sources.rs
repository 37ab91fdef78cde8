//! Findings from an object's source file: parse errors, unknown fields, and whether an older version is still in use.

use std::collections::BTreeSet;

use gateway_api::gateway_api::gateway_class::GatewayClass;
use gateway_api::kubernetes::metadata::{Object as _, ObjectKey};
use gateway_api::raw_object::{PolicyTarget, RawObject};
use gateway_evidence::live::KindAndKey;
use gateway_findings::catalogue;
use gateway_findings::fix::{self, Fix};
use gateway_findings::report::{Fact, Finding, Layer, LayerName, ReportedObject, Severity, Verdict};
use gateway_resources::decode::ManifestFinding as Remark;
use gateway_resources::schema::Suggestion;
use serde_json::Value;

use super::ExplainContext;
pub(crate) use super::origins::is_weakened;
pub use super::origins::{ApproximateRoute, Doubt, Sources, Unknowns, weaken};

/// The finding for a fault that keeps `subject` from being read.
pub(crate) fn broken_file_finding(fault: &Remark, subject: &ReportedObject) -> Finding {
    remark_finding(catalogue::FILE_BROKEN, fault, subject).fix(format!("correct {}, then retry", fault.location()))
}

/// Adds the faults and warnings from the object's source file to `layers`.
pub(crate) fn with_file_findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    mut layers: Vec<Layer>,
) -> Vec<Layer> {
    if let Some(attachment) = layers.first_mut()
        && attachment.name == LayerName::Attachment
    {
        add_field_warnings(context, subject, attachment);
        let faults = file_fault_findings(context.sources, subject);
        if !faults.is_empty() {
            mark_edit_as_ignored(subject, attachment, faults);
        }
    }
    layers
}

/// Adds a finding for each field of `subject` that wasn't read as it is written.
fn add_field_warnings(context: &ExplainContext<'_>, subject: &ReportedObject, attachment: &mut Layer) {
    let key = subject.object_key();
    let policy = context.outcome.resources.raw_objects().get(&subject.kind, &key);
    for warning in &context.sources.warnings {
        if warning.path.is_empty() || !warning.is_about(&subject.kind, &key) {
            continue;
        }
        // A policy's invalid fields are already reported where the policy is evaluated.
        if let Some(policy) = policy
            && policy.refusals.iter().any(|refusal| refusal.path == warning.field())
        {
            continue;
        }
        add_field_warning(subject, warning, &mut attachment.findings);
    }
}

/// Adds the finding for `warning`. If it is about a misspelled field that another finding reports as missing, that
/// finding gets the location and the fix instead.
fn add_field_warning(subject: &ReportedObject, warning: &Remark, findings: &mut Vec<Finding>) {
    let finding = remark_finding(catalogue::FIELD_NOT_READ, warning, subject);
    if let Some(intended) = &warning.instead
        && let Some(missing) = findings
            .iter_mut()
            .find(|other| other.path.as_ref() == Some(&intended.path))
    {
        missing.object = finding.object;
        missing.path = finding.path;
        missing.fix = finding.fix;
        missing.evidence.push(Fact::new("written", warning.message.clone()));
    } else {
        findings.push(finding);
    }
}

/// The findings for what keeps the latest version of `subject` from being read.
fn file_fault_findings(sources: &Sources, subject: &ReportedObject) -> Vec<Finding> {
    let key = subject.object_key();
    let is_kept = sources.kept.contains(&(subject.kind.clone(), key.clone()));

    let mut findings = Vec::new();
    for fault in sources.faults_of(&subject.kind, &key) {
        if is_kept || fault.is_about(&subject.kind, &key) {
            findings.push(broken_file_finding(fault, subject));
        }
    }
    if is_kept {
        // The object may still be in the file, with an unknown kind or version.
        for warning in sources.warnings.iter().filter(|warning| warning.ignores_object(&key)) {
            findings.push(broken_file_finding(warning, subject));
        }
    }
    findings
}

/// Breaks the `attachment` layer with `faults`. Its summary describes the previous version, so it becomes evidence.
fn mark_edit_as_ignored(subject: &ReportedObject, attachment: &mut Layer, faults: Vec<Finding>) {
    let previous = match (attachment.verdict, subject.generation) {
        (Verdict::Yes, Some(generation)) => format!("generation {generation}: {}", attachment.summary),
        _ => attachment.summary.clone(),
    };
    let mut findings = faults;
    findings.append(&mut attachment.findings);

    *attachment = Layer::no(
        LayerName::Attachment,
        "the last edit is ignored: it can't be parsed",
        findings,
    );
    let still_served = format!("the previous version is still served: {previous}");
    attachment.evidence.push(Fact::new("until then", still_served));
}

/// The fixes for the field at `path` of `subject`, if its file shows what was intended.
pub(crate) fn suggested_fixes(context: &ExplainContext<'_>, subject: &ReportedObject, path: &str) -> Option<Vec<Fix>> {
    let key = subject.object_key();
    let warning = context.sources.warnings.iter().find(|warning| {
        warning.instead.is_some() && warning.field() == path && warning.is_about(&subject.kind, &key)
    })?;
    Some(remark_finding(catalogue::FIELD_NOT_READ, warning, subject).fix)
}

/// Adds to `layers` the file faults of the object's dependencies, which are either unreadable or served at their
/// previous version.
pub(crate) fn with_dependency_file_findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    mut layers: Vec<Layer>,
) -> Vec<Layer> {
    if context.sources.faults.is_empty() {
        return layers;
    }
    let Some(attachment) = layers.first_mut() else {
        return layers;
    };

    let subject_id = (subject.kind.clone(), subject.object_key());
    let referenced = dependencies(context, vec![subject_id.clone()]);
    let targets: Vec<&KindAndKey> = referenced.iter().chain([&subject_id]).collect();
    let policies = faulty_policies_on(context, &targets);
    for (kind, key) in referenced.iter().chain(&policies) {
        add_dependency_faults(context, kind, key, attachment);
    }
    layers
}

/// Adds the file faults of one dependency: as warnings if its previous version is served, and else as errors.
fn add_dependency_faults(context: &ExplainContext<'_>, kind: &str, key: &ObjectKey, attachment: &mut Layer) {
    let has_previous_version = context.outcome.resources.get(kind, key).is_some();
    let dependency = context.subject(kind, key);
    for fault in context.sources.faults.iter().filter(|fault| fault.is_about(kind, key)) {
        let mut finding = broken_file_finding(fault, &dependency);
        if has_previous_version {
            let still_served = format!("the previous version of {dependency} is still served");
            finding.severity = Severity::Warning;
            finding.evidence = vec![Fact::new("until then", still_served)];
            attachment.findings.push(finding);
        } else {
            attachment.findings.insert(0, finding);
            attachment.verdict = Verdict::No;
            attachment.code = None;
            attachment.summary = format!("it depends on {dependency}, which can't be parsed");
        }
    }
}

/// The policies in files with faults that are attached to one of `objects`.
fn faulty_policies_on(context: &ExplainContext<'_>, objects: &[&KindAndKey]) -> BTreeSet<KindAndKey> {
    let mut found = BTreeSet::new();
    for policy in context.outcome.resources.raw_objects().iter() {
        let kind = policy.id.kind.names().kind;
        let is_faulty = context
            .sources
            .faults
            .iter()
            .any(|fault| fault.is_about(kind, &policy.id.key));
        if is_faulty && objects.iter().any(|object| targets_by_name(policy, object)) {
            found.insert((kind.to_owned(), policy.id.key.clone()));
        }
    }
    found
}

/// Whether `policy` names `object` as a target. Selectors are ignored.
fn targets_by_name(policy: &RawObject, object: &KindAndKey) -> bool {
    let (object_kind, key) = object;
    if key.namespace != policy.id.key.namespace {
        return false;
    }
    policy.targets.iter().any(|target| match target {
        PolicyTarget::Named { kind, name, section: _ } => kind.names().1 == object_kind && *name == key.name,
        PolicyTarget::Selected { .. } => false,
    })
}

/// The objects (kind and key) that the objects in `pending` refer to, directly or transitively.
pub(crate) fn dependencies(context: &ExplainContext<'_>, mut pending: Vec<KindAndKey>) -> BTreeSet<KindAndKey> {
    let mut found = BTreeSet::new();
    while let Some((kind, key)) = pending.pop() {
        for reference in direct_references(context, &kind, &key) {
            let is_new = found.insert(reference.clone());
            if is_new {
                pending.push(reference);
            }
        }
    }
    found
}

/// The objects that the spec of one object names.
fn direct_references(context: &ExplainContext<'_>, kind: &str, key: &ObjectKey) -> Vec<KindAndKey> {
    let object = context.outcome.resources.get(kind, key);
    let Some(Ok(manifest)) = object.map(|object| object.manifest()) else {
        return Vec::new();
    };
    let spec = manifest.get("spec").unwrap_or(&Value::Null);

    let mut references = Vec::new();
    collect_references(spec, &key.namespace, &mut references);
    if let Some(class) = spec.get("gatewayClassName").and_then(Value::as_str) {
        references.push((GatewayClass::KIND.to_owned(), ObjectKey::cluster(class)));
    }
    references
}

/// Collects every reference (anything with a kind and a name) in `value`, an object in `namespace`.
fn collect_references(value: &Value, namespace: &str, found: &mut Vec<KindAndKey>) {
    match value {
        Value::Object(fields) => {
            let string_field = |name: &str| fields.get(name).and_then(Value::as_str);
            if let (Some(kind), Some(name)) = (string_field("kind"), string_field("name")) {
                let key = ObjectKey::new(string_field("namespace").unwrap_or(namespace), name);
                found.push((kind.to_owned(), key));
            }
            for field in fields.values() {
                collect_references(field, namespace, found);
            }
        }
        Value::Array(items) => {
            for item in items {
                collect_references(item, namespace, found);
            }
        }
        _ => {}
    }
}

/// The faults and warnings of all files, as findings.
pub fn file_findings(sources: &Sources) -> Vec<Finding> {
    let mut findings = Vec::new();
    for fault in &sources.faults {
        findings.push(broken_file_finding(fault, &subject_of_remark(fault)));
    }
    for warning in &sources.warnings {
        findings.push(remark_finding(
            catalogue::FIELD_NOT_READ,
            warning,
            &subject_of_remark(warning),
        ));
    }
    findings
}

/// The object that a remark is about, or else its file.
pub(crate) fn subject_of_remark(remark: &Remark) -> ReportedObject {
    // A remark names its object as `Kind namespace/name` or `Kind name`.
    let object = remark.object.as_deref().and_then(|object| object.split_once(' '));
    let (kind, key) = object.unwrap_or(("File", &remark.file));
    let (namespace, name) = match key.split_once('/') {
        Some((namespace, name)) if kind != "File" => (namespace, name),
        _ => ("", key),
    };
    ReportedObject {
        kind: kind.to_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        generation: None,
        origin: Some(remark.location()),
    }
}

/// The finding for a file remark about `subject`.
pub(crate) fn remark_finding(definition: catalogue::FindingType, remark: &Remark, subject: &ReportedObject) -> Finding {
    let object = ReportedObject {
        origin: Some(remark.location()),
        ..subject.clone()
    };
    let mut finding = definition.found(object, remark.message.clone());
    if !remark.field().is_empty() {
        finding = finding.at(remark.field());
    }
    if let Some(suggestion) = &remark.instead {
        finding = finding.fix(suggestion_fix(remark, suggestion, subject));
    }
    finding
}

/// The fix that replaces the field of `remark` with `suggestion`. A suggestion without a value removes the field.
fn suggestion_fix(remark: &Remark, suggestion: &Suggestion, subject: &ReportedObject) -> Fix {
    let Suggestion { path, value } = suggestion;
    if value.is_null() {
        return Fix::remove(subject, path);
    }

    let mut operations = Vec::new();
    let written_field = remark.field();
    if !written_field.is_empty() && written_field != path {
        operations.push(fix::remove(written_field));
    }
    operations.push(fix::set(path, value.clone()));

    // The kind itself may be wrong, and the patch must use the kind as written in the file.
    let written_kind = remark.object.as_deref().and_then(|object| object.split(' ').next());
    let written_object = ReportedObject {
        kind: written_kind.unwrap_or(&subject.kind).to_owned(),
        ..subject.clone()
    };
    Fix::patch(&written_object, operations)
}
