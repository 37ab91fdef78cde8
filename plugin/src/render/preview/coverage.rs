//! Says what a preview covers: what was checked, assumed, not checked and skipped.

use gateway_findings::words::list;
use gateway_preview::report::{CheckedCluster, Coverage, Preview, UncheckedFiles};

/// The lines on what `preview` covers.
pub fn coverage(preview: &Preview) -> Vec<String> {
    let Preview {
        checked,
        assumed,
        not_checked,
        skipped: files,
        not_compared,
        ..
    } = preview;
    let mut lines: Vec<String> = checked.iter().map(checked_line).collect();
    lines.extend(assumed.iter().map(|what| format!("assumed: {what}")));
    lines.extend(not_checked.iter().map(|what| format!("not checked: {what}")));
    for group in not_compared {
        let names = list(&group.files, "and");
        let risk = if group.may_have_routes {
            ", which may affect Routes or policies"
        } else {
            ""
        };
        lines.push(format!("not compared: {names}{risk}: {}", group.reason));
    }
    lines.extend(skipped(files));
    lines
}

/// Whether `coverage` says more than that all Routes were checked.
pub fn has_gaps(coverage: &Coverage) -> bool {
    !coverage.is_exact
        || coverage.checked_routes < coverage.total_routes
        || coverage.approximate_routes > 0
        || !coverage.unchecked.is_empty()
}

/// `21 of about 32 Routes checked; to check more, pass --download`.
pub fn routes_checked(coverage: &Coverage) -> String {
    let Coverage {
        checked_routes,
        approximate_routes,
        routes_without_gateway,
        total_routes,
        is_exact,
        is_undetermined: _,
        next_step,
        unchecked: _,
    } = coverage;
    let about = if *is_exact { "" } else { "about " };
    let noun = if *total_routes == 1 { "Route" } else { "Routes" };
    let mut line = format!("{checked_routes} of {about}{total_routes} {noun} checked");
    if *approximate_routes > 0 {
        line.push_str(&format!(", {approximate_routes} of them approximately"));
    }
    if *routes_without_gateway > 0 {
        line.push_str(&format!(
            ", {routes_without_gateway} without a Gateway (attachment not checked)"
        ));
    }
    if let Some(step) = next_step {
        line.push_str(&format!("; to check more, {step}"));
    }
    line
}

/// One sentence for each reason why files weren't checked. Unless `wide` asks for all names, it leaves out the files
/// that one of the sentences `said` has already.
pub fn unchecked_sentences(coverage: &Coverage, said: &[String], wide: bool) -> Vec<String> {
    let mut sentences = Vec::new();
    for UncheckedFiles {
        reason,
        step,
        routes,
        files,
    } in &coverage.unchecked
    {
        let mut names: Vec<&str> = files.iter().map(String::as_str).collect();
        names.retain(|name| wide || !said.iter().any(|sentence| has_name(sentence, name)));
        if names.is_empty() {
            continue;
        }

        let mut sentence = if wide { names.join(", ") } else { list(&names, "and") };
        if *routes > 1 && names.len() == files.len() {
            sentence.push_str(&format!(" (about {routes} Routes)"));
        }
        sentence.push_str(&format!(": {reason}"));
        if let Some(step) = step
            && coverage.next_step.as_ref() != Some(step)
        {
            sentence.push_str(&format!("; {step}"));
        }
        sentences.push(sentence);
    }
    sentences
}

/// Whether `sentence` has the file `name`, and not only a longer one.
fn has_name(sentence: &str, name: &str) -> bool {
    let sentence = format!(" {} ", sentence.replace(['(', ')', ',', ':'], " "));
    sentence.contains(&format!(" {name} "))
}

/// `no Route`, `1 Route`, `2 Routes`.
pub(super) fn counted(count: usize, noun: &str) -> String {
    match count {
        0 => format!("no {noun}"),
        1 => format!("1 {noun}"),
        _ => format!("{count} {noun}s"),
    }
}

/// `checked: 1 Gateway and 2 Routes in cluster staging`.
fn checked_line(cluster: &CheckedCluster) -> String {
    let CheckedCluster {
        name,
        gateways,
        routes,
        foreign_gateways,
    } = cluster;
    let gateways = counted(*gateways, "Gateway");
    let routes = counted(*routes, "Route");

    let mut line = format!("checked: {gateways} and {routes}");
    if !name.is_empty() {
        line.push_str(&format!(" in cluster {name}"));
    }
    if *foreign_gateways > 0 {
        let foreign = counted(*foreign_gateways, "Gateway");
        line.push_str(&format!(", without {foreign} of another controller"));
    }
    line
}

/// The line on the `files` that were skipped; `None` if there are none.
pub fn skipped(files: &[String]) -> Option<String> {
    if files.is_empty() {
        return None;
    }
    let count = counted(files.len(), "file");
    let names = list(files, "and");
    Some(format!(
        "skipped: {count} without a readable Kubernetes manifest: {names}"
    ))
}
