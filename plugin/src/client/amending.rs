//! Amends the findings of a layer or a trace, whose own summary then follows the finding that decides it.
//!
//! An amendment may change findings and append others. It neither removes nor reorders them.

use gateway_findings::report::{Finding, Layer, Severity, Verdict};
use gateway_trace::report::Trace;

/// Applies `amend` to the findings of `layer`.
pub(super) fn amend_layer(layer: &mut Layer, amend: impl FnOnce(&mut Vec<Finding>)) {
    let count = layer.findings.len();
    let before = worst_finding(layer).cloned();
    amend(&mut layer.findings);

    if layer.verdict == Verdict::No
        && let Some(before) = before
        && let Some(after) = worst_finding(layer)
        && after.cause != before.cause
    {
        layer.summary = after.cause.clone();
    }
    if layer.findings.len() > count {
        layer.findings.sort_by_key(|finding| finding.severity);
    }
}

/// The first error, or else the first warning.
fn worst_finding(layer: &Layer) -> Option<&Finding> {
    let problems = layer
        .findings
        .iter()
        .filter(|finding| finding.severity != Severity::Info);
    problems.min_by_key(|finding| finding.severity)
}

/// Applies `amend`, which changes only the findings of `trace`.
pub(super) fn amend_trace(trace: &mut Trace, amend: impl FnOnce(&mut Trace)) {
    let rule_count = trace.findings.len();
    let position = match trace.deciding_finding() {
        // With other fixes, the cause is from a live request, and says more.
        Some((position, finding)) if finding.fix == trace.fix => Some(position),
        _ => None,
    };
    amend(trace);

    let mut earlier = trace.findings.iter().take(rule_count).chain(&trace.listener_findings);
    if let Some(finding) = position.and_then(|position| earlier.nth(position)).cloned() {
        trace.decide_by(&finding);
    }
}
