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
    let assumed = assumed.iter().map(|what| format!("assumed: {what}"));
    let not_checked = not_checked.iter().map(|what| format!("not checked: {what}"));
    checked
        .iter()
        .map(of_cluster)
        .chain(assumed)
        .chain(not_checked)
        .chain(skipped(files))
        .collect()
}

fn number(count: usize, noun: &str) -> String {
    match count {
        0 => format!("no {noun}"),
        1 => format!("1 {noun}"),
        _ => format!("{count} {noun}s"),
    }
}

fn of_cluster(
    CheckedCluster {
        name,
        gateways,
        routes,
        foreign_gateways,
    }: &CheckedCluster,
) -> String {
    let place = if name.is_empty() {
        String::new()
    } else {
        format!(" in cluster {name}")
    };
    let foreign = (*foreign_gateways > 0).then(|| {
        format!(
            ", without {} of another controller",
            number(*foreign_gateways, "Gateway")
        )
    });
    format!(
        "checked: {} and {}{place}{}",
        number(*gateways, "Gateway"),
        number(*routes, "Route"),
        foreign.unwrap_or_default()
    )
}

/// The line on the `files` that were skipped; `None` if there are none.
pub fn skipped(files: &[String]) -> Option<String> {
    (!files.is_empty()).then(|| {
        format!(
            "skipped: {} without a readable Kubernetes manifest: {}",
            number(files.len(), "file"),
            list(files, "and")
        )
    })
}
