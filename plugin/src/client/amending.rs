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
    let of_rule = trace.findings.iter().position(|finding| decides(finding, trace));
    let of_listener = trace
        .listener_findings
        .iter()
        .position(|finding| decides(finding, trace));
    amend(trace);

    let deciding = match of_rule {
        Some(index) => trace.findings.get(index),
        None => of_listener.and_then(|index| trace.listener_findings.get(index)),
    };
    if let Some(finding) = deciding {
        trace.cause = Some(format!("{} ({})", finding.cause, finding.code));
        trace.fix.clone_from(&finding.fix);
    }
}

/// Whether `trace` has the code and the fixes of `finding`. A trace has no field for the code, which ends its cause.
fn decides(finding: &Finding, trace: &Trace) -> bool {
    let code = format!("({})", finding.code);
    trace.cause.as_ref().is_some_and(|cause| cause.ends_with(&code)) && trace.fix == finding.fix
}
