//! Joins the findings that one mistake gives: several about one field, or one for each field that names a missing object.

use std::collections::BTreeMap;

use super::report::{PreviewFinding, sort};
use crate::reports::findings::{self as catalogue, FindingType, has_code};
use crate::reports::fix::{Action, Fix};
use crate::reports::report::{Fact, Finding, REFERS_TO, Severity};
use crate::reports::words::list;

/// The label of the evidence that stands for a joined finding: its field, its cause or both.
pub const ALSO: &str = "also";

/// The findings about a reference that can't be followed. They repeat for each field with the same reference.
const OF_REFERENCES: [FindingType; 6] = [
    catalogue::NO_SUCH_GATEWAY,
    catalogue::NO_SUCH_CERTIFICATE,
    catalogue::NO_SUCH_BACKEND,
    catalogue::FILTER_NOT_RESOLVED,
    catalogue::CERTIFICATE_NOT_PERMITTED,
    catalogue::REFERENCE_NOT_PERMITTED,
];

/// `findings` in order, with one for each mistake. Only those of one object, state and suppression are joined.
pub fn join(mut findings: Vec<PreviewFinding>) -> Vec<PreviewFinding> {
    // The first of a group is kept: the most severe one, then that of the earliest layer.
    findings.sort_by_key(|judged| (judged.finding.severity, judged.finding.code.clone()));
    let mut by_object: BTreeMap<_, Vec<(PreviewFinding, Vec<Finding>)>> = BTreeMap::new();
    for judged in findings {
        let object = &judged.finding.object;
        let key = (
            judged.state,
            judged.suppressed.is_some(),
            object.kind.clone(),
            object.key(),
        );
        let groups = by_object.entry(key).or_default();
        match groups
            .iter_mut()
            .find(|(first, _)| is_same_mistake(&first.finding, &judged.finding))
        {
            Some((_, others)) => others.push(judged.finding),
            None => groups.push((judged, Vec::new())),
        }
    }
    let mut joined = Vec::new();
    for (mut first, others) in by_object.into_values().flatten() {
        absorb(&mut first.finding, others);
        joined.push(first);
    }
    sort(&mut joined);
    joined
}

fn is_same_mistake(first: &Finding, later: &Finding) -> bool {
    if first.path.is_none() || later.path.is_none() {
        return false;
    }
    if first.path == later.path {
        is_consequence(first, later)
    } else {
        has_same_reference(first, later)
    }
}

/// Whether `later` only repeats the error `first` about the same field, in a later layer or for the file.
fn is_consequence(first: &Finding, later: &Finding) -> bool {
    let repeats = later.severity == Severity::Error || has_code(later, &[catalogue::FIELD_NOT_READ]);
    first.severity == Severity::Error && repeats && layer(first) != layer(later)
}

/// The first digit of the code.
fn layer(finding: &Finding) -> Option<char> {
    finding.code.chars().find(char::is_ascii_digit)
}

fn has_same_reference(first: &Finding, later: &Finding) -> bool {
    if first.code != later.code || !has_code(first, &OF_REFERENCES) {
        return false;
    }
    // The cause of a listener's finding has the listener's name.
    let is_of_listener = has_code(
        first,
        &[catalogue::NO_SUCH_CERTIFICATE, catalogue::CERTIFICATE_NOT_PERMITTED],
    );
    if is_of_listener {
        referent(first).is_some() && referent(first) == referent(later)
    } else {
        first.cause == later.cause
    }
}

fn referent(finding: &Finding) -> Option<&Fact> {
    finding.evidence.iter().find(|fact| fact.label == REFERS_TO)
}

/// Names `others` in the evidence of `first`, and extends its fixes to their fields.
fn absorb(first: &mut Finding, others: Vec<Finding>) {
    let mut at_other_fields = Vec::new();
    for other in others {
        if other.path == first.path {
            first.evidence.push(Fact::new(ALSO, other.cause));
            if first.fix.is_empty() {
                first.fix = other.fix;
            }
            continue;
        }
        let field = field_of(&other);
        let text = if other.cause == first.cause {
            field.to_owned()
        } else {
            format!("{field}: {}", other.cause)
        };
        first.evidence.push(Fact::new(ALSO, text));
        at_other_fields.push(other);
    }
    if !at_other_fields.is_empty() {
        first.fix = joined_fixes(first, at_other_fields);
    }
}

fn field_of(finding: &Finding) -> &str {
    finding.path.as_deref().unwrap_or_default()
}

/// The fixes that cover all fields, then those that suit only some.
fn joined_fixes(first: &Finding, mut others: Vec<Finding>) -> Vec<Fix> {
    let mut for_all = Vec::new();
    let mut for_some = Vec::new();
    for fix in &first.fix {
        let positions: Option<Vec<usize>> = others.iter().map(|other| counterpart(fix, first, other)).collect();
        let Some(positions) = positions else {
            for_some.push(fix.clone());
            continue;
        };
        let mut joined = fix.clone();
        let mut fields = Vec::new();
        for (other, position) in others.iter_mut().zip(positions) {
            let same = other.fix.remove(position);
            if same == *fix {
                continue;
            }
            fields.push(format!("`{}`", field_of(other)));
            if let (Some(Action::Patch(patch)), Some(Action::Patch(more))) = (&mut joined.action, same.action) {
                patch.operations.extend(more.operations);
            }
        }
        if !fields.is_empty() {
            joined = joined.with(&format!("and likewise at {}", list(fields, "and")));
        }
        for_all.push(joined);
    }
    for fix in others.into_iter().flat_map(|other| other.fix) {
        if !for_some.contains(&fix) {
            for_some.push(fix);
        }
    }
    for_all.extend(for_some);
    for_all
}

/// The position of the fix of `other` that is `fix`, or does at its reference what `fix` does at that of `first`.
fn counterpart(fix: &Fix, first: &Finding, other: &Finding) -> Option<usize> {
    let moved = fix.text.replace(reference_of(first), reference_of(other));
    other
        .fix
        .iter()
        .position(|candidate| candidate == fix || candidate.text == moved)
}

/// The path of the reference that the finding's field is in.
fn reference_of(finding: &Finding) -> &str {
    let field = field_of(finding);
    field.rfind(']').and_then(|end| field.get(..=end)).unwrap_or(field)
}
