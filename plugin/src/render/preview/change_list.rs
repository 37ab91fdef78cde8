//! Renders the changes of a preview, as `diff` prints them.

use gateway_findings::catalogue::PROTECTION_DISPLACED;
use gateway_preview::report::{
    AppliedObject, ChangeKind, FindingState, Preview, PreviewFinding, PreviewOutcome, RequestChange, ResourceChange,
    StatusChange,
};

use super::coverage::{counted, routes_checked};
use super::page::{Page, in_clusters, mark_and_word};
use crate::render::style::{Mark, Style};
use crate::render::text::object_count;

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
    let changed_objects: Vec<&AppliedObject> = objects
        .iter()
        .filter(|applied| applied.change != ChangeKind::Unchanged)
        .collect();
    let changed_findings: Vec<&PreviewFinding> = findings
        .iter()
        .filter(|found| found.suppressed.is_none() && found.state != FindingState::Unchanged)
        .collect();

    let displaces_check = changed_findings
        .iter()
        .any(|found| found.state == FindingState::New && found.finding.code == PROTECTION_DISPLACED.code());

    let mut page = Page::new(style, wide);
    page.section("Objects", &changed_objects, write_object_change);
    page.section("Findings", &changed_findings, write_finding);
    page.section("Requests", &Vec::from_iter(requests), |change, page| {
        write_request_change(change, displaces_check, page)
    });
    if *untried > 0 {
        let why = "there are too many, or they are matched only by a regular expression";
        page.line(0, &format!("Requests not checked: {untried}; {why}"));
        page.text.push('\n');
    }
    page.section("Statuses", &Vec::from_iter(statuses), write_status_change);
    page.section("Sent to proxies", &Vec::from_iter(resources), write_resource_change);
    let shows_no_change = page.text.is_empty();
    if let Some(coverage) = &preview.coverage {
        page.heading(&routes_checked(coverage));
    }
    page.heading(&summary(preview, changed_objects.len(), shows_no_change));
    page.text
}

/// `2 objects would change, 1 would not`.
fn summary(preview: &Preview, changed: usize, shows_no_change: bool) -> String {
    let uncompared: usize = preview.not_compared.iter().map(|group| group.files.len()).sum();
    let unchanged = preview.objects.len().saturating_sub(changed);
    let mut summary = match (changed, unchanged) {
        (0, _) if uncompared > 0 => "no checked object would change".to_owned(),
        (0, _) if shows_no_change => "nothing would change".to_owned(),
        (0, _) => "no object would change".to_owned(),
        (_, 0) => format!("{} would change", object_count(changed)),
        _ => format!("{} would change, {unchanged} would not", object_count(changed)),
    };

    if uncompared > 0 {
        summary.push_str(&format!("; not compared: {}", counted(uncompared, "changed file")));
    }

    let findings = preview.findings.iter();
    let suppressed = findings.filter(|found| found.suppressed.is_some()).count();
    if suppressed > 0 {
        summary.push_str(&format!("; suppressed findings: {suppressed}"));
    }
    summary
}

const fn verb(change: ChangeKind) -> &'static str {
    match change {
        ChangeKind::Created => "is new",
        ChangeKind::Changed => "changes",
        ChangeKind::Removed => "is removed",
        ChangeKind::Unchanged => "is unchanged",
    }
}

fn write_object_change(applied: &AppliedObject, page: &mut Page<'_>) {
    let AppliedObject { object, change, fields } = applied;
    page.line(2, &format!("{object} {}", verb(*change)));
    page.fields(fields);
}

fn write_finding(found: &PreviewFinding, page: &mut Page<'_>) {
    let PreviewFinding {
        state,
        suppressed: _,
        finding,
    } = found;
    let (mark, word) = mark_and_word(*state, finding.severity, true);
    let clusters = in_clusters(&[found]);
    let title = format!(
        "{word}: {}: {} ({}){clusters}",
        finding.object, finding.cause, finding.code
    );
    page.marked_line(2, mark, &title);

    if *state == FindingState::New
        && let Some(origin) = &finding.object.origin
    {
        page.line(6, &format!("at {origin}"));
    }
    page.joined_findings(6, finding);
}

/// If the manifests displace a check of a policy, any step that a request loses may be that check.
fn write_request_change(change: &RequestChange, displaces_check: bool, page: &mut Page<'_>) {
    let RequestChange {
        request,
        made_from: _,
        gateway,
        cluster,
        before,
        after,
        opens,
        uncertain,
    } = change;
    let mark = match (before.good, after.good) {
        _ if uncertain.is_some() => Mark::Warning,
        (true, false) => Mark::No,
        (false, false) => Mark::Warning,
        (_, true) if *opens || (displaces_check && !before.differs.is_empty()) => Mark::Warning,
        (_, true) => Mark::Yes,
    };

    let mut title = request.to_string();
    for (name, value) in &request.headers {
        title.push_str(&format!(", {name}: {value}"));
    }
    if cluster.is_empty() {
        title.push_str(&format!(" ({gateway})"));
    } else {
        title.push_str(&format!(" ({gateway} in {cluster})"));
    }

    page.marked_line(2, mark, &title);
    write_outcome("before", before, page);
    write_outcome("after", after, page);
    if let Some(why) = uncertain {
        page.line(6, &format!("uncertain, because {why}"));
    }
}

/// `before: HTTPRoute shop/cart, rule 0: the response of Service shop/cart:80`, and the steps that differ.
fn write_outcome(label: &str, outcome: &PreviewOutcome, page: &mut Page<'_>) {
    let PreviewOutcome {
        route,
        rule,
        answer,
        good: _,
        differs,
    } = outcome;
    let line = match (route, rule) {
        (Some(route), Some(rule)) => format!("{label}: {route}, rule {rule}: {answer}"),
        (Some(route), None) => format!("{label}: {route}: {answer}"),
        (None, _) => format!("{label}: {answer}"),
    };
    page.line(6, &line);
    for step in differs {
        page.line(10, step);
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
    let before = before.as_deref().unwrap_or("nothing");
    let after = after.as_deref().unwrap_or("nothing");

    let mut line = object.to_string();
    if !place.is_empty() {
        line.push_str(&format!(", {place}"));
    }
    line.push_str(&format!(": {condition} {before} → {after}"));
    if !message.is_empty() {
        line.push_str(&format!(": {message}"));
    }
    page.line(2, &line);
}

fn write_resource_change(resource: &ResourceChange, page: &mut Page<'_>) {
    let ResourceChange {
        fleet,
        r#type,
        name,
        change,
        fields,
    } = resource;
    page.line(2, &format!("{fleet}: {type} {name} {}", verb(*change)));
    if page.wide {
        page.fields(fields);
    }
}
