//! Renders a preview of manifests: findings as a table, changes as text.

pub mod coverage;

use std::collections::{BTreeMap, BTreeSet};

use comfy_table::Cell;
use gateway_shared::preview::report::IN_CLUSTER;
use gateway_shared::preview::report::{
    AppliedObject, ChangeKind, FieldChange, FindingState, Migration, Preview, PreviewFinding, PreviewOutcome,
    RequestChange, ResourceChange, StatusChange,
};
use gateway_shared::preview::same_mistake::ALSO;
use gateway_shared::reports::findings::{FIELD_NOT_READ, FILE_BROKEN};
use gateway_shared::reports::installation_check::MigrationDifference;
use gateway_shared::reports::report::{Finding, ReportedObject, Severity};
use gateway_shared::reports::words::list;

use crate::render::style::{Mark, Style, Tone};
use crate::render::table::{state as state_cell, table as rows};
use crate::render::text::{object_count, wrap};

/// Every unsuppressed finding with its location and fix, and a summary line; with `wide` as a table. Findings are only
/// labelled as new when the manifests are `compared` with existing objects, and unchanged ones are only listed in the
/// table.
pub fn findings(preview: &Preview, compared: bool, style: &Style, wide: bool) -> String {
    let counting = preview.findings.iter().filter(|judged| judged.suppressed.is_none());
    let text = if wide {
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
        let lines: Vec<Vec<Cell>> = counting.map(|judged| cells(judged, compared, style)).collect();
        if lines.is_empty() {
            String::new()
        } else {
            rows(header, lines, style, true)
        }
    } else {
        let mut page = Page {
            text: String::new(),
            style,
            wide,
        };
        let news = counting.filter(|judged| judged.state != FindingState::Unchanged);
        grouped(news).iter().for_each(|group| block(group, compared, &mut page));
        page.text
    };
    text + &summary_line(preview, compared, style)
        + &preview
            .migration
            .as_ref()
            .map(|it| migration(it, style, wide))
            .unwrap_or_default()
}

/// What replacing the running controller would change.
fn migration(migration: &Migration, style: &Style, wide: bool) -> String {
    let Migration {
        differences,
        behavior,
        unknown,
    } = migration;
    let of_object = |MigrationDifference { object, closes, why }: &MigrationDifference| match closes {
        true => (Mark::No, format!("{object} would fail closed: {why}")),
        false => (Mark::Warning, format!("{object}: {why}")),
    };
    let mut lines: Vec<(Mark, String)> = differences.iter().map(of_object).collect();
    lines.extend(behavior.iter().map(|change| (Mark::Warning, change.clone())));
    lines.extend(
        unknown
            .iter()
            .map(|why| (Mark::Unknown, format!("unknown, because {why}"))),
    );
    if lines.is_empty() {
        lines.push((Mark::Yes, "no difference was found".to_owned()));
    }
    let mut page = Page {
        text: format!("\n{}\n", style.paint(Tone::Strong, "Migration to the agent")),
        style,
        wide,
    };
    lines
        .into_iter()
        .for_each(|(mark, text)| page.line(2, &format!("{} {text}", style.painted_sign(mark))));
    page.text
}

/// `findings`, with those together that have one cause: the same words, or the same line of a file.
fn grouped<'p>(findings: impl Iterator<Item = &'p PreviewFinding>) -> Vec<Vec<&'p PreviewFinding>> {
    let (mut groups, mut places): (Vec<Vec<_>>, _) = (Vec::new(), BTreeMap::new());
    for judged in findings {
        let PreviewFinding {
            state,
            suppressed: _,
            finding,
        } = judged;
        // An error in a file has its own cause, however common its words are.
        let is_of_file = [FILE_BROKEN, FIELD_NOT_READ].iter().any(|it| it.code() == finding.code);
        let by_cause = (!is_of_file).then_some((None, Some(&finding.cause)));
        let by_line = finding
            .object
            .origin
            .as_ref()
            .map(|origin| (Some((origin, &finding.path)), is_of_file.then_some(&finding.cause)));
        let keys: Vec<_> = by_cause
            .into_iter()
            .chain(by_line)
            .map(|key| (*state, finding.severity, &finding.code, key))
            .collect();
        let place = keys
            .iter()
            .find_map(|key| places.get(key).copied())
            .unwrap_or(groups.len());
        places.extend(keys.into_iter().map(|key| (key, place)));
        match groups.get_mut(place) {
            Some(group) => group.push(judged),
            None => groups.push(vec![judged]),
        }
    }
    groups
}

/// The clusters that have any of `findings`, as an addition to a sentence; empty if the files have only one.
fn in_clusters(findings: &[&PreviewFinding]) -> String {
    let facts = findings
        .iter()
        .flat_map(|it| &it.finding.evidence)
        .filter(|fact| fact.label == IN_CLUSTER);
    let names: BTreeSet<&String> = facts.map(|fact| &fact.text).collect();
    if names.is_empty() {
        String::new()
    } else {
        format!(", in {}", list(names, "and"))
    }
}

/// The findings of one cause, with their locations and the fix of the first.
fn block(group: &[&PreviewFinding], compared: bool, page: &mut Page<'_>) {
    let Some((
        PreviewFinding {
            state,
            suppressed: _,
            finding,
        },
        others,
    )) = group.split_first()
    else {
        return;
    };
    let (mark, word) = sign(*state, finding.severity, compared);
    let place = finding
        .object
        .origin
        .as_ref()
        .map(|origin| format!(" ({origin})"))
        .unwrap_or_default();
    let path = finding
        .path
        .as_ref()
        .map(|path| format!(": {path}"))
        .unwrap_or_default();
    let sign = page.style.painted_sign(mark);
    page.line(
        0,
        &format!(
            "{sign} {word} {}: {}{place}{path}{}",
            finding.code,
            finding.object,
            in_clusters(group)
        ),
    );
    page.line(4, &finding.cause);
    write_joined(finding, 4, page);
    let named = |it: &Finding| match &it.object.origin {
        Some(origin) => format!("{} ({origin})", it.object),
        None => it.object.to_string(),
    };
    let others: BTreeSet<String> = others
        .iter()
        .map(|it| named(&it.finding))
        .filter(|it| *it != named(finding))
        .collect();
    if !others.is_empty() {
        page.line(4, &format!("also: {}", list(others, "and")));
    }
    if let Some(fix) = finding.fix.first().filter(|_| *state == FindingState::New) {
        page.line(4, &format!("fix: {}", fix.text));
        // If no fix can be applied, the user has to choose.
        if finding.fix.iter().all(|fix| fix.action.is_none()) {
            finding
                .fix
                .iter()
                .skip(1)
                .for_each(|other| page.line(4, &format!("or: {}", other.text)));
        }
    }
}

/// The other fields and causes that `finding` stands for, a line each.
fn write_joined(finding: &Finding, indent: usize, page: &mut Page<'_>) {
    for fact in finding.evidence.iter().filter(|fact| fact.label == ALSO) {
        page.line(indent, &format!("{ALSO}: {}", fact.text));
    }
}

/// The cause of `finding`, followed by the other fields and causes that it stands for.
pub(crate) fn full_cause(finding: &Finding) -> String {
    let mut cause = finding.cause.clone();
    for fact in finding.evidence.iter().filter(|fact| fact.label == ALSO) {
        cause.push_str(&format!("; {ALSO}: {}", fact.text));
    }
    cause
}

fn cells(judged: &PreviewFinding, compared: bool, style: &Style) -> Vec<Cell> {
    let PreviewFinding {
        state,
        suppressed: _,
        finding,
    } = judged;
    let ReportedObject {
        kind,
        namespace,
        name,
        generation: _,
        origin,
    } = &finding.object;
    let (mark, word) = sign(*state, finding.severity, compared);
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

/// How a finding is marked, and the word for that.
const fn sign(state: FindingState, severity: Severity, compared: bool) -> (Mark, &'static str) {
    match (state, severity) {
        (FindingState::New, Severity::Error) => (Mark::No, if compared { "new" } else { "error" }),
        (FindingState::New, _) => (Mark::Warning, if compared { "new" } else { "warning" }),
        (FindingState::Unchanged, _) => (Mark::NotReached, "as before"),
        (FindingState::Fixed, _) => (Mark::Yes, "fixed"),
    }
}

/// `4 findings: 1 new, 2 as before, 1 fixed; 3 suppressed: 3 of EGX-2208`.
fn summary_line(preview: &Preview, compared: bool, style: &Style) -> String {
    let mut suppressed: BTreeMap<&str, usize> = BTreeMap::new();
    let mut counts: BTreeMap<(FindingState, Severity), usize> = BTreeMap::new();
    for judged in preview.findings.iter().filter(|judged| judged.suppressed.is_some()) {
        *suppressed.entry(&judged.finding.code).or_default() += 1;
    }
    let groups = grouped(preview.findings.iter().filter(|judged| judged.suppressed.is_none()));
    for PreviewFinding {
        state,
        suppressed: _,
        finding,
    } in groups.iter().filter_map(|group| group.first())
    {
        // Severities are only counted separately when nothing is compared.
        let severity = if compared { Severity::Error } else { finding.severity };
        *counts.entry((*state, severity)).or_default() += 1;
    }
    let plural = |number: usize, word: &str| match (compared, number) {
        (false, 2..) => format!("{number} {word}s"),
        _ => format!("{number} {word}"),
    };
    let parts: Vec<String> = counts
        .iter()
        .map(|((state, severity), number)| plural(*number, sign(*state, *severity, compared).1))
        .collect();
    let mut text = match counts.values().sum::<usize>() {
        0 if preview.objects.is_empty() && preview.source.is_some() => "no findings".to_owned(),
        0 => format!("no findings in {}", object_count(preview.objects.len())),
        1 => format!("1 finding: {}", parts.join(", ")),
        total => format!("{total} findings: {}", parts.join(", ")),
    };
    if !suppressed.is_empty() {
        let of_codes: Vec<String> = suppressed
            .iter()
            .map(|(code, number)| format!("{number} of {code}"))
            .collect();
        text.push_str(&format!("; suppressed: {}", of_codes.join(", ")));
    }
    style.paint(Tone::Strong, &text) + "\n"
}

/// How many changes of one kind are shown on a terminal; `-o wide` shows all.
const SHOWN: usize = 12;

/// Everything that would change, the most noticeable first.
pub fn changes(preview: &Preview, style: &Style, wide: bool) -> String {
    let Preview {
        objects,
        findings,
        statuses,
        resources,
        requests,
        untried,
        ..
    } = preview;
    let mut page = Page {
        text: String::new(),
        style,
        wide,
    };
    let differing: Vec<&AppliedObject> = objects
        .iter()
        .filter(|applied| applied.change != ChangeKind::Unchanged)
        .collect();
    page.section("Objects", &differing, write_object_change);
    let new: Vec<&PreviewFinding> = findings
        .iter()
        .filter(|it| it.suppressed.is_none() && it.state != FindingState::Unchanged)
        .collect();
    page.section("Findings", &new, write_finding);
    page.section("Requests", &requests.iter().collect::<Vec<_>>(), write_request_change);
    if *untried > 0 {
        let why = "there are too many, or they are matched only by a regular expression";
        page.line(0, &format!("Requests not checked: {untried}; {why}"));
        page.text.push('\n');
    }
    page.section("Statuses", &statuses.iter().collect::<Vec<_>>(), write_status_change);
    page.section(
        "Sent to proxies",
        &resources.iter().collect::<Vec<_>>(),
        write_resource_change,
    );
    let unchanged = objects.len().saturating_sub(differing.len());
    let rest = match (differing.len(), unchanged) {
        (0, _) => "nothing would change".to_owned(),
        (some, 0) => format!("{} would change", object_count(some)),
        (some, others) => format!("{} would change, {others} would not", object_count(some)),
    };
    let suppressed = findings.iter().filter(|judged| judged.suppressed.is_some()).count();
    let suppressed = if suppressed > 0 {
        format!("; suppressed findings: {suppressed}")
    } else {
        String::new()
    };
    page.text + &style.paint(Tone::Strong, &(rest + &suppressed)) + "\n"
}

/// A text buffer.
struct Page<'s> {
    text: String,
    style: &'s Style,
    wide: bool,
}

impl Page<'_> {
    /// Adds a heading and its items; nothing if there are no items.
    fn section<T>(&mut self, title: &str, items: &[&T], draw: impl Fn(&T, &mut Self)) {
        if items.is_empty() {
            return;
        }
        self.text.push_str(&self.style.paint(Tone::Strong, title));
        self.text.push('\n');
        let shown = if self.wide { items.len() } else { SHOWN };
        items.iter().take(shown).for_each(|item| draw(item, self));
        if let Some(more) = items.len().checked_sub(shown).filter(|more| *more > 0) {
            self.line(2, &format!("and {more} more (-o wide)"));
        }
        self.text.push('\n');
    }

    /// Adds `content`, indented by `indent` spaces and wrapped.
    fn line(&mut self, indent: usize, content: &str) {
        let content = if self.style.unicode {
            content.to_owned()
        } else {
            content.replace('→', "->")
        };
        let width = if self.wide {
            usize::MAX
        } else {
            self.style.width.saturating_sub(indent + 4)
        };
        for (index, part) in wrap(&content, width).iter().enumerate() {
            let indent = if index == 0 { indent } else { indent + 4 };
            self.text.push_str(&format!("{:indent$}{part}\n", ""));
        }
    }

    /// The fields that differ, a line each.
    fn fields(&mut self, fields: &[FieldChange]) {
        let shown = if self.wide { fields.len() } else { SHOWN };
        for FieldChange { path, before, after } in fields.iter().take(shown) {
            self.line(6, &self.style.field_change(path, before.as_deref(), after.as_deref()));
        }
        if let Some(more) = fields.len().checked_sub(shown).filter(|more| *more > 0) {
            self.line(6, &format!("and {more} more"));
        }
    }
}

fn write_object_change(applied: &AppliedObject, page: &mut Page<'_>) {
    let AppliedObject { object, change, fields } = applied;
    page.line(2, &format!("{object} {}", word(*change)));
    page.fields(fields);
}

const fn word(change: ChangeKind) -> &'static str {
    match change {
        ChangeKind::Created => "is new",
        ChangeKind::Changed => "changes",
        ChangeKind::Removed => "is removed",
        ChangeKind::Unchanged => "is unchanged",
    }
}

fn write_finding(judged: &PreviewFinding, page: &mut Page<'_>) {
    let PreviewFinding {
        state,
        suppressed: _,
        finding,
    } = judged;
    let (mark, word) = sign(*state, finding.severity, true);
    let sign = page.style.painted_sign(mark);
    page.line(
        2,
        &format!(
            "{sign} {word}: {}: {} ({}){}",
            finding.object,
            finding.cause,
            finding.code,
            in_clusters(&[judged])
        ),
    );
    if let Some(origin) = finding.object.origin.as_ref().filter(|_| *state == FindingState::New) {
        page.line(6, &format!("at {origin}"));
    }
    write_joined(finding, 6, page);
}

fn write_request_change(change: &RequestChange, page: &mut Page<'_>) {
    let RequestChange {
        request,
        made_from: _,
        gateway,
        cluster,
        before,
        after,
        opens,
    } = change;
    let mark = match (before.good, after.good) {
        (true, false) => Mark::No,
        (false, false) => Mark::Warning,
        (_, true) if *opens => Mark::Warning,
        (_, true) => Mark::Yes,
    };
    let headers: String = request
        .headers
        .iter()
        .map(|(name, value)| format!(", {name}: {value}"))
        .collect();
    let sign = page.style.painted_sign(mark);
    let place = if cluster.is_empty() {
        String::new()
    } else {
        format!(" in {cluster}")
    };
    page.line(2, &format!("{sign} {request}{headers} ({gateway}{place})"));
    for (
        when,
        PreviewOutcome {
            route,
            rule,
            answer,
            good: _,
            differs,
        },
    ) in [("before", before), ("after", after)]
    {
        let rule = rule.map(|rule| format!(", rule {rule}")).unwrap_or_default();
        let route = route
            .as_ref()
            .map(|route| format!("{route}{rule}: "))
            .unwrap_or_default();
        page.line(6, &format!("{when}: {route}{answer}"));
        differs.iter().for_each(|step| page.line(10, step));
    }
}

fn write_status_change(change: &StatusChange, page: &mut Page<'_>) {
    let StatusChange {
        object,
        place,
        condition,
        before,
        after,
        message,
    } = change;
    let place = if place.is_empty() {
        String::new()
    } else {
        format!(", {place}")
    };
    let [before, after] = [before, after].map(|content| content.as_deref().unwrap_or("nothing"));
    let message = if message.is_empty() {
        String::new()
    } else {
        format!(": {message}")
    };
    page.line(2, &format!("{object}{place}: {condition} {before} → {after}{message}"));
}

fn write_resource_change(resource: &ResourceChange, page: &mut Page<'_>) {
    let ResourceChange {
        fleet,
        r#type,
        name,
        change,
        fields,
    } = resource;
    page.line(2, &format!("{fleet}: {type} {name} {}", word(*change)));
    if page.wide {
        page.fields(fields);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::render::snapshots::{check, check_wide, documents};

    fn shop() -> Preview {
        let of =
            |kind: &str, name: &str| json!({"kind": kind, "namespace": "shop", "name": name, "origin": "shop.yaml:7"});
        let finding = |state: &str, severity: &str, code: &str, name: &str, cause: &str| {
            json!({"state": state, "code": code, "severity": severity, "object": of("HTTPRoute", name), "cause": cause, "docs": "d",
                   "path": "spec.rules[0]", "fix": [{"text": "did you mean cart?"}]})
        };
        let mut quiet = finding("new", "warning", "EGX-2208", "cart", "no effect");
        quiet
            .as_object_mut()
            .unwrap()
            .insert("suppressed".into(), "flag".into());
        serde_json::from_value(json!({
            "apiVersion": "v", "kind": "Preview",
            "objects": [
                {"object": of("HTTPRoute", "cart"), "change": "changed",
                 "fields": [{"path": "spec.rules[0].backendRefs[cart].port", "before": "80", "after": "8080"}]},
                {"object": of("HTTPRoute", "till"), "change": "created"},
                {"object": of("Service", "cart"), "change": "unchanged"},
            ],
            "findings": [
                finding("new", "error", "EGX-2202", "cart", "Service shop/cart has no port 8080, and this is a long sentence about it"),
                quiet,
                finding("unchanged", "warning", "EGX-2210", "home", "another Route has the same requests"),
                finding("fixed", "error", "EGX-2201", "till", "there is no Service shop/till"),
            ],
            "statuses": [{"object": of("HTTPRoute", "cart"), "place": "infra/edge:http", "condition": "ResolvedRefs",
                          "before": "True (ResolvedRefs)", "after": "False (PortNotFound)", "message": "the port isn't there"}],
            "resources": [{"fleet": "infra/edge", "type": "route configuration", "name": "infra/edge/http", "change": "changed",
                           "fields": [{"path": "virtualHosts[shop].routes[0].route", "before": "2 fields"}]}],
            "requests": [{
                "request": {"method": "GET", "secure": false, "address": "h", "port": 80, "authority": "shop.example.com",
                            "path": "/cart", "headers": [["x-beta", "1"]]},
                "gateway": {"kind": "Gateway", "namespace": "infra", "name": "edge"},
                "before": {"route": of("HTTPRoute", "cart"), "rule": 0, "answer": "the response of Service shop/cart:80", "good": true},
                "after": {"route": of("HTTPRoute", "cart"), "rule": 0, "answer": "500 from Envoy: the route answers by itself",
                          "good": false, "differs": ["adds x-shop 1"]},
            }],
            "untried": 3,
        }))
        .unwrap()
    }

    #[test]
    fn analyze_and_diff_output_match_snapshots() {
        check("analyze", |style| findings(&shop(), true, style, false));
        check_wide("analyze-wide", |style| findings(&shop(), true, style, true));
        check("analyze-alone", |style| findings(&shop(), false, style, false));
        check("diff", |style| changes(&shop(), style, false));
        documents("diff", &shop());
        check_wide("diff-wide", |style| changes(&shop(), style, true));
    }

    #[test]
    fn empty_preview_prints_no_findings_and_no_changes() {
        let style = Style {
            color: false,
            unicode: true,
            width: 80,
            table_width: Some(80),
        };
        assert_eq!(
            findings(&Preview::new(), false, &style, false),
            "no findings in 0 objects\n"
        );
        assert_eq!(changes(&Preview::new(), &style, false), "nothing would change\n");
    }
}
