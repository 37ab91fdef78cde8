//! Renders the findings of a preview, as `analyze` prints them.

use std::collections::{BTreeMap, BTreeSet};

use comfy_table::Cell;
use gateway_findings::columns::{FindingTraits, RuleSource};
use gateway_findings::installation_check::MigrationDifference;
use gateway_findings::problem::EvidenceKind;
use gateway_findings::report::{Finding, ReportedObject, Severity};
use gateway_findings::words::list;
use gateway_preview::report::{FindingState, Migration, Preview, PreviewFinding};

use super::coverage::routes_checked;
use super::page::{Page, in_clusters, mark_and_word};
use crate::render::style::{Mark, Style};
use crate::render::table::{state as state_cell, table as rows};
use crate::render::text::object_count;

/// Every unsuppressed finding with its location and fix, and a summary line; with `wide` as a table. Findings are only
/// labelled as new when the manifests are `compared` with existing objects, and unchanged ones are only listed in the
/// table.
pub fn findings(preview: &Preview, compared: bool, style: &Style, wide: bool) -> String {
    let mut unsuppressed: Vec<&PreviewFinding> = preview.findings.iter().collect();
    unsuppressed.retain(|found| found.suppressed.is_none());
    let groups = group_by_cause(&unsuppressed);

    let mut page = Page::new(style, wide);
    if wide {
        page.text = table(&unsuppressed, compared, style);
    } else {
        for group in &groups {
            if group.first.state != FindingState::Unchanged {
                write_group(group, compared, &mut page);
            }
        }
    }

    if let Some(coverage) = &preview.coverage {
        page.heading(&routes_checked(coverage));
    }
    page.heading(&(totals(preview, &groups, compared) + &suppressed_totals(preview)));
    if let Some(migration) = &preview.migration {
        write_migration(migration, &mut page);
    }
    page.text
}

/// The cause of `finding`, followed by the other fields and causes that it stands for.
pub(crate) fn full_cause(finding: &Finding) -> String {
    let mut cause = finding.cause.clone();
    for fact in EvidenceKind::Also.lines(finding) {
        cause.push_str(&format!("; {}: {}", fact.label, fact.text));
    }
    cause
}

/// Findings with one cause.
struct Group<'p> {
    first: &'p PreviewFinding,
    /// All its findings, with the first.
    members: Vec<&'p PreviewFinding>,
}

/// Two findings are in one group if they have an equal key.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct GroupKey<'p> {
    state: FindingState,
    severity: Severity,
    code: &'p str,
    cause: Option<&'p str>,
    /// The file and line, and the field.
    place: Option<(&'p str, Option<&'p str>)>,
}

/// The keys of `found`: one for its words, and one for its line in a file.
fn group_keys(found: &PreviewFinding) -> Vec<GroupKey<'_>> {
    let finding = &found.finding;
    let key = |cause, place| GroupKey {
        state: found.state,
        severity: finding.severity,
        code: &finding.code,
        cause,
        place,
    };
    let cause = Some(finding.cause.as_str());
    let origin = finding.object.origin.as_deref();
    let place = origin.map(|origin| (origin, finding.path.as_deref()));

    // Errors in files often have the same words, so only those with the same words at the same place are one.
    let is_file_error = FindingTraits::of_code(&finding.code).rule_source == RuleSource::File;
    match (is_file_error, place.is_some()) {
        (true, true) => vec![key(cause, place)],
        (true, false) => Vec::new(),
        (false, true) => vec![key(cause, None), key(None, place)],
        (false, false) => vec![key(cause, None)],
    }
}

/// `findings`, with those together that have one cause: the same words, or the same line of a file.
fn group_by_cause<'p>(findings: &[&'p PreviewFinding]) -> Vec<Group<'p>> {
    let mut groups: Vec<Group<'p>> = Vec::new();
    let mut index_by_key: BTreeMap<GroupKey<'p>, usize> = BTreeMap::new();
    for &found in findings {
        let keys = group_keys(found);
        let known_index = keys.iter().find_map(|key| index_by_key.get(key).copied());
        let index = known_index.unwrap_or(groups.len());
        for key in keys {
            index_by_key.insert(key, index);
        }

        match groups.get_mut(index) {
            Some(group) => group.members.push(found),
            None => groups.push(Group {
                first: found,
                members: vec![found],
            }),
        }
    }
    groups
}

/// The findings of one cause, with their locations and the fix of the first.
fn write_group(group: &Group<'_>, compared: bool, page: &mut Page<'_>) {
    let PreviewFinding {
        state,
        suppressed: _,
        finding,
    } = group.first;
    let (mark, word) = mark_and_word(*state, finding.severity, compared);
    let object = object_and_origin(&finding.object);
    let mut title = format!("{word} {}: {object}", finding.code);
    if let Some(path) = &finding.path {
        title.push_str(&format!(": {path}"));
    }
    title.push_str(&in_clusters(&group.members));
    page.marked_line(0, mark, &title);

    page.line(4, &finding.cause);
    page.joined_findings(4, finding);

    let members = group.members.iter();
    let mut other_objects: BTreeSet<String> = members.map(|found| object_and_origin(&found.finding.object)).collect();
    other_objects.remove(&object);
    if !other_objects.is_empty() {
        page.line(4, &format!("also: {}", list(other_objects, "and")));
    }

    if *state == FindingState::New {
        write_fixes(finding, page);
    }
}

/// `HTTPRoute shop/cart (cart.yaml:7)`.
fn object_and_origin(object: &ReportedObject) -> String {
    match &object.origin {
        Some(origin) => format!("{object} ({origin})"),
        None => object.to_string(),
    }
}

/// The first fix of `finding`. If no fix can be applied, the user has to choose, so the others follow.
fn write_fixes(finding: &Finding, page: &mut Page<'_>) {
    let Some((first, alternatives)) = finding.fix.split_first() else {
        return;
    };
    page.line(4, &format!("fix: {}", first.text));
    if finding.fix.iter().all(|fix| fix.action.is_none()) {
        for alternative in alternatives {
            page.line(4, &format!("or: {}", alternative.text));
        }
    }
}

/// One row for each of `findings`; empty if there are none.
fn table(findings: &[&PreviewFinding], compared: bool, style: &Style) -> String {
    if findings.is_empty() {
        return String::new();
    }
    let header = vec![
        "STATE",
        "CODE",
        "KIND",
        "NAMESPACE",
        "NAME",
        "FILE",
        "FIELD",
        "WHY",
        "FIX",
    ];
    let lines = findings.iter().map(|found| cells(found, compared, style));
    rows(header, lines, style, true)
}

fn cells(found: &PreviewFinding, compared: bool, style: &Style) -> Vec<Cell> {
    let PreviewFinding {
        state,
        suppressed: _,
        finding,
    } = found;
    let ReportedObject {
        kind,
        namespace,
        name,
        generation: _,
        origin,
    } = &finding.object;
    let (mark, word) = mark_and_word(*state, finding.severity, compared);
    vec![
        state_cell(mark, word, style),
        Cell::new(&finding.code),
        Cell::new(kind),
        Cell::new(namespace),
        Cell::new(name),
        Cell::new(origin.as_deref().unwrap_or_default()),
        Cell::new(finding.path.as_deref().unwrap_or_default()),
        Cell::new(full_cause(finding)),
        Cell::new(finding.fix.first().map(|fix| fix.text.as_str()).unwrap_or_default()),
    ]
}

/// `4 findings: 1 new, 2 as before, 1 fixed`. Each of `groups` counts as one finding.
fn totals(preview: &Preview, groups: &[Group<'_>], compared: bool) -> String {
    let mut counts: BTreeMap<(FindingState, Severity), usize> = BTreeMap::new();
    for Group { first, members: _ } in groups {
        // Severities are only counted separately when nothing is compared.
        let severity = if compared {
            Severity::Error
        } else {
            first.finding.severity
        };
        *counts.entry((first.state, severity)).or_default() += 1;
    }

    let mut parts = Vec::new();
    for ((state, severity), count) in counts {
        let (_, word) = mark_and_word(state, severity, compared);
        let plural = if !compared && count > 1 { "s" } else { "" };
        parts.push(format!("{count} {word}{plural}"));
    }

    let has_checked_nothing = preview
        .coverage
        .as_ref()
        .is_some_and(|coverage| coverage.is_undetermined);
    match groups.len() {
        0 if has_checked_nothing => "undetermined, because no Route was checked".to_owned(),
        0 if preview.objects.is_empty() && preview.source.is_some() => "no findings".to_owned(),
        0 => format!("no findings in {}", object_count(preview.objects.len())),
        1 => format!("1 finding: {}", parts.join(", ")),
        total => format!("{total} findings: {}", parts.join(", ")),
    }
}

/// `; suppressed: 3 of EGX-2208`; empty if no finding is suppressed.
fn suppressed_totals(preview: &Preview) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for found in preview.findings.iter().filter(|found| found.suppressed.is_some()) {
        *counts.entry(&found.finding.code).or_default() += 1;
    }
    if counts.is_empty() {
        return String::new();
    }
    let parts: Vec<String> = counts
        .iter()
        .map(|(code, count)| format!("{count} of {code}"))
        .collect();
    format!("; suppressed: {}", parts.join(", "))
}

/// What replacing the running controller would change.
fn write_migration(migration: &Migration, page: &mut Page<'_>) {
    let Migration {
        differences,
        behavior,
        unknown,
    } = migration;
    page.text.push('\n');
    page.heading("Migration to the agent");

    for MigrationDifference { object, closes, why } in differences {
        if *closes {
            page.marked_line(2, Mark::No, &format!("{object} would fail closed: {why}"));
        } else {
            page.marked_line(2, Mark::Warning, &format!("{object}: {why}"));
        }
    }
    for change in behavior {
        page.marked_line(2, Mark::Warning, change);
    }
    if let Some(why) = unknown {
        page.marked_line(2, Mark::Unknown, &format!("unknown, because {why}"));
    }
    if differences.is_empty() && behavior.is_empty() && unknown.is_none() {
        page.marked_line(2, Mark::Yes, "no difference was found");
    }
}
