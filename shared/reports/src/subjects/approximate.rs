//! Limits what is said about an approximate Route to what the values of its chart show.

use gateway_findings::catalogue::{self, FindingType, has_code};
use gateway_findings::report::{Finding, Layer, LayerName, ReportedObject, Severity, Verdict};

use crate::facts::sources::{ApproximateRoute, Unknowns, weaken};

/// The findings that follow from a Route's parentRefs and hostnames, which a chart copies.
const OF_ATTACHMENT: [FindingType; 13] = [
    catalogue::PARENT_KIND_NOT_SERVED,
    catalogue::NO_SUCH_GATEWAY,
    catalogue::FOREIGN_CLASS,
    catalogue::NO_SUCH_CLASS,
    catalogue::CLASS_NOT_ACCEPTED,
    catalogue::GATEWAY_NOT_USABLE,
    catalogue::NO_SUCH_SECTION,
    catalogue::NO_SUCH_PORT,
    catalogue::NO_COMMON_HOSTNAME,
    catalogue::NAMESPACE_NOT_ALLOWED,
    catalogue::KIND_NOT_ALLOWED,
    catalogue::LISTENER_CONFLICT,
    catalogue::LISTENER_INVALID,
];

/// The findings that compare a Route's hostnames with something.
const OF_HOSTNAMES: [FindingType; 2] = [catalogue::NO_COMMON_HOSTNAME, catalogue::CERTIFICATE_FOR_ANOTHER_NAME];

/// Whether `finding` is about something that the plugin chose for `route`.
fn is_about_assumption(finding: &Finding, route: &ApproximateRoute) -> bool {
    let path = if has_code(finding, &OF_HOSTNAMES) {
        "spec.hostnames"
    } else {
        finding.path.as_deref().unwrap_or_default()
    };
    let is_within = |field: &String| {
        let rest = path.strip_prefix(field.as_str());
        rest.is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
    };
    // That nothing is programmed follows from another finding.
    route.assumed_fields.iter().any(is_within) || has_code(finding, &[catalogue::NO_ROUTES])
}

/// The `layers` of `subject`, in which only its attachment can be an error of an approximate Route.
pub(super) fn apply(unknowns: &Unknowns, subject: &ReportedObject, mut layers: Vec<Layer>) -> Vec<Layer> {
    if unknowns.approximate.is_empty() {
        return layers;
    }
    let own_reason = unknowns.approximation_of(subject).map(|route| route.reason.as_str());
    for layer in &mut layers {
        let lowered_for = lower_findings(unknowns, layer);
        let has_error = layer.findings.iter().any(|finding| finding.severity == Severity::Error);
        let reason = match layer.verdict {
            Verdict::No if !has_error => lowered_for,
            Verdict::Yes if layer.name == LayerName::Ir => own_reason,
            _ => None,
        };
        if let Some(reason) = reason {
            *layer = Layer {
                findings: std::mem::take(&mut layer.findings),
                ..Layer::unknown(layer.name, reason)
            };
        }
    }
    layers
}

/// Removes the findings of `layer` about assumed fields, and makes errors about rules warnings. Returns the reason if
/// that took an error away.
fn lower_findings<'u>(unknowns: &'u Unknowns, layer: &mut Layer) -> Option<&'u str> {
    let mut reason = None;
    for mut finding in std::mem::take(&mut layer.findings) {
        let Some(route) = unknowns.approximation_of(&finding.object) else {
            layer.findings.push(finding);
            continue;
        };
        let is_assumed = is_about_assumption(&finding, route);
        if finding.severity == Severity::Error && (is_assumed || !has_code(&finding, &OF_ATTACHMENT)) {
            weaken(&mut finding, &route.reason);
            reason = Some(route.reason.as_str());
        }
        if !is_assumed {
            layer.findings.push(finding);
        }
    }
    reason
}
