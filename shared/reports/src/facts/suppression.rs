//! Applies the annotation that suppresses findings. Every verdict passes through [`acknowledge`].

use gateway_findings::report::{Finding, Layer, ReportedObject, Severity};
use gateway_findings::suppression::suppresses;

use super::ExplainContext;
use super::traffic::RuleFindings;

/// Whether the annotation of `object` lists `code`.
pub fn is_suppressed_on(context: &ExplainContext<'_>, object: &ReportedObject, code: &str) -> bool {
    let metadata = context.outcome.resources.metadata(&object.kind, &object.object_key());
    metadata.is_some_and(|metadata| suppresses(metadata, code))
}

/// Acknowledges `finding` if its object suppresses it, or `subject`, for which it is reported.
pub(crate) fn acknowledge(context: &ExplainContext<'_>, subject: &ReportedObject, finding: &mut Finding) {
    if is_suppressed_on(context, &finding.object, &finding.code) || is_suppressed_on(context, subject, &finding.code) {
        finding.acknowledge();
    }
}

/// `findings` of `subject` with the suppressed ones acknowledged, the most severe first.
pub(crate) fn acknowledged_findings(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    mut findings: Vec<Finding>,
) -> Vec<Finding> {
    for finding in &mut findings {
        acknowledge(context, subject, finding);
    }
    findings.sort_by_key(|finding| finding.severity);
    findings
}

/// `layers` of `subject` with the suppressed warnings acknowledged. An error has already decided its layer's verdict.
pub(crate) fn acknowledged_layers(
    context: &ExplainContext<'_>,
    subject: &ReportedObject,
    mut layers: Vec<Layer>,
) -> Vec<Layer> {
    for finding in layers.iter_mut().flat_map(|layer| &mut layer.findings) {
        if finding.severity == Severity::Warning {
            acknowledge(context, subject, finding);
        }
    }
    layers
}

/// Acknowledges the findings on traffic that their object, their Route or their backend suppresses. Gateways, backends
/// and policies report the same findings, so they agree with the Route.
pub(crate) fn acknowledge_rule_findings(context: &ExplainContext<'_>, findings: &mut RuleFindings) {
    for (route, of_route) in findings {
        let route = context.subject(route.kind.kind(), &route.key);
        for found in of_route {
            acknowledge(context, &route, &mut found.finding);
            if let Some(backend) = &found.backend {
                acknowledge(context, backend, &mut found.finding);
            }
            found.stops_rule &= found.finding.acknowledged.is_none();
        }
    }
}
