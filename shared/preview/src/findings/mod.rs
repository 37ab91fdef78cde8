//! Compares the findings before and after. Each is listed once, however many objects report it.

use std::collections::BTreeMap;

use gateway_findings::catalogue::{FOREIGN_CLASS, LOSES_AUTHENTICATION};
use gateway_findings::query::ExplainKind;
use gateway_findings::report::{Finding, Severity};
use gateway_reports::facts::suppression::is_suppressed_on;
use gateway_reports::facts::{ExplainContext, evidence_scope};
use gateway_reports::filter::Filter;
use gateway_reports::layers;
use gateway_reports::other_owners::{add_whom_to_ask, has_other_owner};

use crate::report::{FindingState, PreviewFinding, RequestChange, Suppression, sort};
use crate::{drains, same_mistake};

/// What makes two findings the same.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct FindingKey {
    code: String,
    object_kind: String,
    object_key: String,
    path: Option<String>,
    cause: String,
}

/// The findings from before and after: new ones first, then by severity.
pub fn compare_findings(
    current: &ExplainContext<'_>,
    proposed: &ExplainContext<'_>,
    requests: &[RequestChange],
) -> Vec<PreviewFinding> {
    let mut before = all_findings(current);
    let mut after = all_findings(proposed);
    for finding in requests
        .iter()
        .filter_map(lost_authentication)
        .chain(drains::findings(current, proposed))
    {
        after.insert(finding_key(&finding), finding);
    }

    let mut compared = Vec::new();
    for (key, finding) in after {
        let state = match before.remove(&key) {
            Some(_) => FindingState::Unchanged,
            None => FindingState::New,
        };
        compared.push(preview_finding(proposed, finding, state));
    }
    for finding in before.into_values() {
        compared.push(preview_finding(current, finding, FindingState::Fixed));
    }

    sort(&mut compared);
    same_mistake::join(compared)
}

/// The finding for a request that will reach a backend without its authentication or authorization.
fn lost_authentication(request: &RequestChange) -> Option<Finding> {
    if !request.opens {
        return None;
    }
    let route = request.after.route.clone()?;
    let cause = "requests that require authentication or authorization will be allowed without it";
    Some(LOSES_AUTHENTICATION.found(route, cause).fix(LOSES_AUTHENTICATION.fix))
}

/// The findings of every object that can be explained.
fn all_findings(context: &ExplainContext<'_>) -> BTreeMap<FindingKey, Finding> {
    let mut findings: BTreeMap<FindingKey, Finding> = BTreeMap::new();
    for (kind, key) in evidence_scope::objects(context, &Filter::default()) {
        // Faults of a referenced object are found through the objects that use it.
        if matches!(kind, ExplainKind::Used(_)) {
            continue;
        }
        let subject = context.subject_of(kind, &key);
        for mut finding in layers(context, kind, &key).into_iter().flat_map(|layer| layer.findings) {
            // As in `status`, an object of another controller is no error.
            if finding.acknowledged.unwrap_or(finding.severity) == Severity::Info
                || finding.code == FOREIGN_CLASS.code()
            {
                continue;
            }
            add_whom_to_ask(context, &subject, &mut finding);
            // The findings of objects that the caller may not get are removed, but this one is also about their Route.
            if kind.route().is_some() && has_other_owner(context, &subject, &finding.object) {
                finding.object = subject.clone();
                finding.path = None;
            }
            // A finding stays unless every object that reports it acknowledges it.
            let key = finding_key(&finding);
            if finding.acknowledged.is_none() || !findings.contains_key(&key) {
                findings.insert(key, finding);
            }
        }
    }

    let repeated: Vec<FindingKey> = findings
        .keys()
        .filter(|key| repeats_another(key, &findings))
        .cloned()
        .collect();
    for key in &repeated {
        findings.remove(key);
    }
    findings
}

/// Whether `key` is another of `findings` with a prefix before its cause. A Route reports the fault of its policy so.
fn repeats_another(key: &FindingKey, findings: &BTreeMap<FindingKey, Finding>) -> bool {
    let mut cause = key.cause.as_str();
    while let Some((_, rest)) = cause.split_once(": ") {
        let without_prefix = FindingKey {
            cause: rest.to_owned(),
            ..key.clone()
        };
        if findings.contains_key(&without_prefix) {
            return true;
        }
        cause = rest;
    }
    false
}

fn finding_key(finding: &Finding) -> FindingKey {
    let Finding {
        code,
        severity: _,
        acknowledged: _,
        object,
        path,
        cause,
        since: _,
        evidence: _,
        fix: _,
        docs: _,
    } = finding;
    FindingKey {
        code: code.clone(),
        object_kind: object.kind.clone(),
        object_key: object.key(),
        path: path.clone(),
        cause: cause.clone(),
    }
}

/// `finding` with its own severity, and whether an annotation suppresses it. A preview judges a change and not whether
/// an object serves, so here the annotation applies to every error.
fn preview_finding(context: &ExplainContext<'_>, mut finding: Finding, state: FindingState) -> PreviewFinding {
    let acknowledged = finding.acknowledged.take();
    finding.severity = acknowledged.unwrap_or(finding.severity);
    let is_suppressed = acknowledged.is_some() || is_suppressed_on(context, &finding.object, &finding.code);
    PreviewFinding {
        state,
        suppressed: is_suppressed.then_some(Suppression::Annotation),
        finding,
    }
}
