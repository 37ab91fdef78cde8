//! Links a trace's cause to the finding that decides it. A `Trace` in JSON has no field for that link, so the cause ends
//! with the finding's code. Only this file reads a cause.

use gateway_findings::fix::Fix;
use gateway_findings::report::Finding;

/// The cause of a trace that `finding` decides.
pub fn cause_of(finding: &Finding) -> String {
    format!("{} ({})", finding.cause, finding.code)
}

/// The one of `findings` that decides a trace with this `cause` and these `fixes`, and its position.
///
/// It has the cause's code. Its words can differ, if the cause is from a live request or lacks a doubt of the source.
pub fn find<'f>(
    cause: Option<&str>,
    fixes: &[Fix],
    findings: impl Iterator<Item = &'f Finding>,
) -> Option<(usize, &'f Finding)> {
    let cause = cause?;
    let with_code = findings
        .enumerate()
        .filter(|(_, finding)| cause.ends_with(&format!("({})", finding.code)));
    with_code.min_by_key(|(_, finding)| (cause != cause_of(finding), finding.fix != fixes))
}

/// Whether `cause` has `sentence` in it.
pub(crate) fn quotes(cause: Option<&str>, sentence: &str) -> bool {
    cause.is_some_and(|cause| cause.contains(sentence))
}
