//! Says what a preview covers: what was checked, assumed, not checked and skipped.

use gateway_shared::preview::report::{CheckedCluster, Preview};
use gateway_shared::reports::words::list;

/// The lines on what `preview` covers.
pub fn coverage(preview: &Preview) -> Vec<String> {
    let Preview {
        checked,
        assumed,
        not_checked,
        skipped: files,
        ..
    } = preview;
    let mut lines: Vec<String> = checked.iter().map(checked_line).collect();
    lines.extend(assumed.iter().map(|what| format!("assumed: {what}")));
    lines.extend(not_checked.iter().map(|what| format!("not checked: {what}")));
    lines.extend(skipped(files));
    lines
}

/// `no Route`, `1 Route`, `2 Routes`.
fn counted(count: usize, noun: &str) -> String {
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
