//! Compares the findings before and after. Each is listed once, however many objects report it.

use std::collections::BTreeMap;

use super::report::{FindingState, PreviewFinding, RequestChange, SUPPRESS, Suppression, sort};
use super::same_mistake;
use crate::reports::facts::{ExplainContext, concern};
use crate::reports::filter::Filter;
use crate::reports::findings::{FOREIGN_CLASS, LOSES_AUTHENTICATION};
use crate::reports::layers;
use crate::reports::question::ExplainKind;
use crate::reports::report::{Finding, Severity};

/// What makes two findings the same: code, object, field and cause.
type FindingKey = (String, String, String, Option<String>, String);

/// The findings from before and after: new ones first, then by severity.
pub(super) fn compare_findings(
    current: &ExplainContext<'_>,
    proposed: &ExplainContext<'_>,
    requests: &[RequestChange],
) -> Vec<PreviewFinding> {
    let mut before = all_findings(current);
    let mut after = all_findings(proposed);
    for route in requests
        .iter()
        .filter(|it| it.opens)
        .filter_map(|it| it.after.route.clone())
    {
        let cause = "requests that require authentication or authorization will be allowed without it";
        let finding = LOSES_AUTHENTICATION.found(route, cause).fix(LOSES_AUTHENTICATION.fix);
        after.insert(finding_key(&finding), finding);
    }
    let of_after = after.into_iter().map(|(identity, finding)| {
        let state = if before.remove(&identity).is_some() {
            FindingState::Unchanged
        } else {
            FindingState::New
        };
        PreviewFinding {
            state,
            suppressed: annotation_suppression(proposed, &finding),
            finding,
        }
    });
    let mut judged: Vec<PreviewFinding> = of_after.collect();
    judged.extend(before.into_values().map(|finding| PreviewFinding {
        state: FindingState::Fixed,
        suppressed: annotation_suppression(current, &finding),
        finding,
    }));
    sort(&mut judged);
    same_mistake::join(judged)
}

/// The findings of every object that can be explained.
fn all_findings(context: &ExplainContext<'_>) -> BTreeMap<FindingKey, Finding> {
    let objects = concern::objects(context, &Filter::default()).into_iter();
    // Faults of a referenced object are found through the objects that use it.
    let objects = objects.filter(|(kind, _)| !matches!(kind, ExplainKind::Used(_)));
    let findings = objects
        .flat_map(|(kind, key)| layers(context, kind, &key))
        .flat_map(|layer| layer.findings);
    let of_interest = findings.filter(|finding| finding.severity != Severity::Info);
    // As in `status`, an object of another controller is no error.
    let of_interest = of_interest.filter(|finding| finding.code != FOREIGN_CLASS.code());
    let mut all: BTreeMap<FindingKey, Finding> = of_interest.map(|finding| (finding_key(&finding), finding)).collect();
    // A Route reports the fault of its policy with a prefix.
    let is_repeated = |(code, kind, key, path, cause): &&FindingKey| {
        let mut endings = cause.match_indices(": ").filter_map(|(at, _)| cause.get(at + 2..));
        endings
            .any(|ending| all.contains_key(&(code.clone(), kind.clone(), key.clone(), path.clone(), ending.to_owned())))
    };
    let repeated: Vec<FindingKey> = all.keys().filter(is_repeated).cloned().collect();
    repeated.iter().for_each(|identity| drop(all.remove(identity)));
    all
}

fn finding_key(finding: &Finding) -> FindingKey {
    let Finding {
        code,
        severity: _,
        object,
        path,
        cause,
        evidence: _,
        fix: _,
        docs: _,
    } = finding;
    (
        code.clone(),
        object.kind.clone(),
        object.key(),
        path.clone(),
        cause.clone(),
    )
}

/// Whether the object's annotation suppresses the finding.
fn annotation_suppression(context: &ExplainContext<'_>, finding: &Finding) -> Option<Suppression> {
    let key = finding.object.object_key();
    let codes = context
        .outcome
        .resources
        .metadata(&finding.object.kind, &key)?
        .annotations
        .get(SUPPRESS)?;
    let mut codes = codes.split(',').map(str::trim);
    codes
        .any(|code| code.eq_ignore_ascii_case(&finding.code))
        .then_some(Suppression::Annotation)
}
