//! Keeps the part of a layer that Gateway API defines for every controller.

use gateway_findings::catalogue::{self, FindingType, has_code};
use gateway_findings::report::{Finding, Layer, LayerCode, LayerName, REFERS_TO, ReportedObject, Severity, Verdict};

use super::owners::Owner;
use crate::facts::{ExplainContext, value_at};

/// The findings that follow from Gateway API, whatever the controller is. No others are reported.
const SPECIFIED: [FindingType; 21] = [
    // Attachment and hostnames.
    catalogue::NO_SUCH_GATEWAY,
    catalogue::NO_SUCH_SECTION,
    catalogue::NO_SUCH_PORT,
    catalogue::NO_COMMON_HOSTNAME,
    catalogue::NAMESPACE_NOT_ALLOWED,
    catalogue::KIND_NOT_ALLOWED,
    catalogue::LISTENER_CONFLICT,
    catalogue::LISTENER_INVALID,
    catalogue::LISTENER_NOT_READY,
    // ReferenceGrants.
    catalogue::REFERENCE_NOT_PERMITTED,
    catalogue::CERTIFICATE_NOT_PERMITTED,
    // Certificates.
    catalogue::NO_SUCH_CERTIFICATE,
    catalogue::CERTIFICATE_INVALID,
    catalogue::CERTIFICATE_FOR_ANOTHER_NAME,
    catalogue::CERTIFICATE_EXPIRES,
    // Backends.
    catalogue::NO_SUCH_BACKEND,
    catalogue::BACKEND_INVALID,
    catalogue::NO_READY_ENDPOINTS,
    // Matching.
    catalogue::SHADOWED,
    catalogue::LITERAL_STAR,
    catalogue::USELESS_REDIRECT,
];

/// The findings on the file of an object. They don't depend on any controller, and keep their severity.
const OF_FILES: [FindingType; 2] = [catalogue::FILE_BROKEN, catalogue::FIELD_NOT_READ];

/// The attachment or IR `layer` of the adopted translation, without what only holds for Envoy Gateway.
pub(super) fn narrow(context: &ExplainContext<'_>, owner: &Owner, mut layer: Layer) -> Layer {
    let count = layer.findings.len();
    layer.findings.retain(|finding| is_specified(context, finding));
    for finding in &mut layer.findings {
        remove_envoy_behavior(finding);
    }
    let is_ir = layer.name == LayerName::Ir;
    if is_ir {
        layer.evidence.clear();
    }

    let first_error = layer.findings.iter().find(|finding| is_error(finding));
    match (layer.verdict, first_error) {
        (Verdict::No, Some(error)) if is_ir || layer.findings.len() < count => layer.summary = error.cause.clone(),
        (Verdict::No, None) => {
            let why = format!("it has settings that only {} can judge", owner.label);
            return Layer {
                findings: layer.findings,
                ..left_to_owner(layer.name, &why)
            };
        }
        (Verdict::Yes, _) if is_ir => "valid by the rules of Gateway API".clone_into(&mut layer.summary),
        _ => {}
    }
    layer
}

/// A layer that only the other controller can decide.
pub(super) fn left_to_owner(name: LayerName, why: &str) -> Layer {
    Layer {
        code: Some(LayerCode::OtherController),
        ..Layer::unknown(name, why)
    }
}

/// Makes the errors of `layer` warnings, except those on its file. It keeps its verdict, which then fails no command.
pub(super) fn demote(layer: &mut Layer) {
    for finding in &mut layer.findings {
        if is_error(finding) && !has_code(finding, &OF_FILES) {
            finding.severity = Severity::Warning;
        }
    }
    if layer.verdict == Verdict::No && !layer.findings.iter().any(is_error) {
        layer.code = Some(LayerCode::OtherController);
    }
}

pub(super) fn is_error(finding: &Finding) -> bool {
    finding.severity == Severity::Error
}

fn is_specified(context: &ExplainContext<'_>, finding: &Finding) -> bool {
    if has_code(finding, &OF_FILES) {
        return true;
    }
    // The copy lacks some items of these lists, so an index may be that of another item.
    if let Some(path) = &finding.path
        && (path.contains(".filters[") || path.contains(".kinds["))
        && differs_in_copy(context, &finding.object, path)
    {
        return false;
    }
    has_code(finding, &SPECIFIED)
}

/// Whether the adopted translation has another value at `path` of `object` than its author wrote.
pub(super) fn differs_in_copy(context: &ExplainContext<'_>, object: &ReportedObject, path: &str) -> bool {
    let field_in = |context: &ExplainContext<'_>| {
        let stored = context.outcome.resources.get(&object.kind, &object.object_key())?;
        value_at(&stored.manifest().ok()?, path).cloned()
    };
    field_in(context) != context.adopted().and_then(field_in)
}

/// What becomes of the traffic to a backend without ready endpoints depends on the controller.
fn remove_envoy_behavior(finding: &mut Finding) {
    if has_code(finding, &[catalogue::NO_READY_ENDPOINTS])
        && let Some(backend) = finding.evidence.iter().find(|fact| fact.label == REFERS_TO)
    {
        finding.cause = format!("no endpoint is ready for {}", backend.text);
    }
}
