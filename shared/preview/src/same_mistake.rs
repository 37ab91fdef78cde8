//! Joins the findings that one mistake gives: several about one field, or one for each field that names a missing object.

use std::collections::BTreeMap;

use gateway_findings::catalogue::{self, has_code};
use gateway_findings::columns::{FindingTraits, ProblemBasis};
use gateway_findings::fix::{Action, Fix};
use gateway_findings::problem::EvidenceKind;
use gateway_findings::report::{Fact, Finding, ReportedObject, Severity};
use gateway_findings::words::list;

use crate::report::{FindingState, PreviewFinding, sort};

/// The label of the evidence that stands for a joined finding: its field, its cause or both.
pub const ALSO: &str = EvidenceKind::Also.label();

/// The findings among which one mistake can repeat.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct JoinScope {
    state: FindingState,
    is_suppressed: bool,
    object_kind: String,
    object_key: String,
}

/// The findings of one mistake.
struct Mistake {
    /// The finding that is kept.
    first: PreviewFinding,
    others: Vec<Finding>,
}

/// The mistakes in one scope.
#[derive(Default)]
struct Mistakes {
    all: Vec<Mistake>,
    /// The first mistake at each field, for each layer. Errors come first, so a consequence is that of one of these.
    by_field: BTreeMap<String, BTreeMap<Option<char>, usize>>,
    /// The mistakes with each code and reference.
    by_reference: BTreeMap<(String, Option<MissingReference>), Vec<usize>>,
}

impl Mistakes {
    /// Adds `found` to the first mistake that it belongs to, or as a new one.
    fn add(&mut self, found: PreviewFinding) {
        let finding = &found.finding;
        let at_field = self.by_field.entry(field_of(finding).to_owned()).or_default();
        let reference = (finding.code.clone(), MissingReference::of(finding));
        let with_reference = self.by_reference.entry(reference).or_default();

        let mut candidates: Vec<usize> = at_field.values().copied().collect();
        if FindingTraits::of_code(&finding.code).rests_on(ProblemBasis::Referent) {
            candidates.extend_from_slice(with_reference);
        }
        let is_same = |position: &usize| {
            let mistake = self.all.get(*position);
            mistake.is_some_and(|mistake| is_same_mistake(&mistake.first.finding, finding))
        };
        let same = candidates.into_iter().filter(is_same).min();
        if let Some(mistake) = same.and_then(|position| self.all.get_mut(position)) {
            mistake.others.push(found.finding);
            return;
        }

        if finding.path.is_some() {
            at_field.entry(layer(finding)).or_insert(self.all.len());
            with_reference.push(self.all.len());
        }
        self.all.push(Mistake {
            first: found,
            others: Vec::new(),
        });
    }
}

/// `findings` in order, with one for each mistake. Only those of one object, state and suppression are joined.
pub fn join(mut findings: Vec<PreviewFinding>) -> Vec<PreviewFinding> {
    // The first of a mistake's findings is kept: the most severe one, then that of the earliest layer.
    findings.sort_by_key(|found| (found.finding.severity, found.finding.code.clone()));

    let mut by_scope: BTreeMap<JoinScope, Mistakes> = BTreeMap::new();
    for found in findings {
        let scope = JoinScope {
            state: found.state,
            is_suppressed: found.suppressed.is_some(),
            object_kind: found.finding.object.kind.clone(),
            object_key: found.finding.object.key(),
        };
        by_scope.entry(scope).or_default().add(found);
    }

    let mut joined = Vec::new();
    for Mistake { mut first, others } in by_scope.into_values().flat_map(|mistakes| mistakes.all) {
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
    if first.code != later.code || !FindingTraits::of_code(&first.code).rests_on(ProblemBasis::Referent) {
        return false;
    }
    let reference = MissingReference::of(first);
    reference.is_some() && reference == MissingReference::of(later)
}

/// What is the same for all findings with one code about one missing object.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum MissingReference {
    Object(ReportedObject),
    WholeCause(String),
}

impl MissingReference {
    fn of(finding: &Finding) -> Option<Self> {
        // The cause of a listener's finding has the listener's name.
        if has_code(
            finding,
            &[catalogue::NO_SUCH_CERTIFICATE, catalogue::CERTIFICATE_NOT_PERMITTED],
        ) {
            finding.refers_to.clone().map(Self::Object)
        } else {
            Some(Self::WholeCause(finding.cause.clone()))
        }
    }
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
        match take_counterparts(fix, first, &mut others) {
            Some(counterparts) => for_all.push(extended_fix(fix, &others, counterparts)),
            None => for_some.push(fix.clone()),
        }
    }

    // The fixes that `others` have left are counterparts of none.
    for fix in others.into_iter().flat_map(|other| other.fix) {
        if !for_some.contains(&fix) {
            for_some.push(fix);
        }
    }
    for_all.extend(for_some);
    for_all
}

/// Removes the counterpart of `fix` from each of `others`, if they all have one.
fn take_counterparts(fix: &Fix, first: &Finding, others: &mut [Finding]) -> Option<Vec<Fix>> {
    let mut positions = Vec::new();
    for other in others.iter() {
        positions.push(counterpart(fix, first, other)?);
    }
    let mut counterparts = Vec::new();
    for (other, position) in others.iter_mut().zip(positions) {
        counterparts.push(other.fix.remove(position));
    }
    Some(counterparts)
}

/// `fix`, extended to the fields of `others` with the `counterparts` that were taken from them.
fn extended_fix(fix: &Fix, others: &[Finding], counterparts: Vec<Fix>) -> Fix {
    let mut extended = fix.clone();
    let mut fields = Vec::new();
    for (other, counterpart) in others.iter().zip(counterparts) {
        if counterpart == *fix {
            continue;
        }
        fields.push(format!("`{}`", field_of(other)));
        if let Some(Action::Patch(patch)) = &mut extended.action
            && let Some(Action::Patch(more)) = counterpart.action
        {
            patch.operations.extend(more.operations);
        }
    }

    if fields.is_empty() {
        return extended;
    }
    extended.with(&format!("and likewise at {}", list(fields, "and")))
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
