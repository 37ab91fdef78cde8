//! Which cluster the CEL expressions of authorization rules expect: the route rule's own, or a backend's shared one.

/// How the names of the clusters of HTTP and gRPC rules begin.
pub(super) const ROUTE_KINDS: [&str; 2] = ["httproute", "grpcroute"];

/// How the names of shared clusters begin.
const BACKEND_KINDS: [&str; 3] = ["service/", "serviceimport/", "backend/"];

/// What can be between the cluster's name and the text of a string that it is compared with.
const COMPARISONS: [&str; 6] = [
    "=='",
    "!='",
    ".startsWith('",
    ".endsWith('",
    ".contains('",
    ".matches('",
];

/// The cluster in which expressions match as they are written.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ExpectedCluster {
    /// The cluster of the route rule.
    Own,
    /// The shared cluster of the backend.
    Shared,
    /// They expect both, or their text doesn't show which.
    Unknown,
}

/// The cluster that all `expressions` of a policy expect. It is the shared one unless they mention a kind of route.
pub(crate) fn expected_cluster(expressions: &[&str]) -> ExpectedCluster {
    if !expressions.iter().any(|cel| mentions_route_kind(cel)) {
        return ExpectedCluster::Shared;
    }
    let mut expected = Vec::new();
    for cel in expressions {
        let text = normalized(cel);
        for (position, variable) in text.match_indices("xds") {
            let before = text.get(..position).unwrap_or_default();
            let after = text.get(position + variable.len()..).unwrap_or_default();
            expected.extend(expected_by_use(before, after));
        }
    }
    expected.dedup();
    match expected.as_slice() {
        [] => ExpectedCluster::Shared,
        [only] => *only,
        _ => ExpectedCluster::Unknown,
    }
}

fn mentions_route_kind(cel: &str) -> bool {
    let lowercase = cel.to_ascii_lowercase();
    ROUTE_KINDS.into_iter().any(|kind| lowercase.contains(kind))
}

/// `cel` without whitespace, with single quotes, and with one spelling of the cluster's name.
fn normalized(cel: &str) -> String {
    let compact: String = cel.split_whitespace().collect();
    compact.replace('"', "'").replace("['cluster_name']", ".cluster_name")
}

/// What the use of `xds` between `before` and `after` expects. Empty if it reads another attribute than the cluster's.
fn expected_by_use(before: &str, after: &str) -> Vec<ExpectedCluster> {
    if let Some(after_name) = after.strip_prefix(".cluster_name") {
        return match compared_strings(before, after_name) {
            Some(strings) => strings.into_iter().map(expected_by_string).collect(),
            None => vec![ExpectedCluster::Unknown],
        };
    }
    if is_other_attribute(after) {
        return Vec::new();
    }
    vec![ExpectedCluster::Unknown]
}

/// Whether the text after `xds` selects an attribute by a constant name that isn't one of the cluster's.
fn is_other_attribute(after: &str) -> bool {
    let name = match after.strip_prefix("['") {
        Some(index) => match index.split_once('\'') {
            Some((name, rest)) if rest.starts_with(']') && !name.contains('\\') => name,
            _ => return false,
        },
        None => after.strip_prefix('.').unwrap_or_default(),
    };
    name.starts_with(|first: char| first.is_ascii_lowercase()) && !name.starts_with("cluster_")
}

/// The strings that the cluster's name between `before` and `after` is compared with; `None` for any other use.
fn compared_strings<'t>(before: &'t str, after: &'t str) -> Option<Vec<&'t str>> {
    if let Some(left) = before.strip_suffix("'==").or_else(|| before.strip_suffix("'!=")) {
        let (before_string, string) = left.rsplit_once('\'')?;
        return (begins_operand(before_string) && ends_operand(after)).then(|| vec![string]);
    }
    if !begins_operand(before) {
        return None;
    }
    if let Some(list) = after.strip_prefix("in['") {
        let (items, rest) = list.split_once("']")?;
        return ends_operand(rest).then(|| items.split("','").collect());
    }
    let right = COMPARISONS
        .into_iter()
        .find_map(|operator| after.strip_prefix(operator))?;
    let (string, rest) = right.split_once('\'')?;
    ends_operand(rest).then(|| vec![string])
}

fn begins_operand(before: &str) -> bool {
    before.is_empty() || before.ends_with(['(', '&', '|', '!', '?', ':'])
}

fn ends_operand(after: &str) -> bool {
    after.is_empty() || after.starts_with([')', '&', '|', '?', ':'])
}

/// The cluster whose name begins as `string` does, which can be a regular expression.
fn expected_by_string(string: &str) -> ExpectedCluster {
    // Another alternative or list item could name the other cluster.
    if string.contains(['|', '\'']) {
        return ExpectedCluster::Unknown;
    }
    let name = string.trim_start_matches('^');
    if ROUTE_KINDS.into_iter().any(|kind| name.starts_with(kind)) {
        ExpectedCluster::Own
    } else if BACKEND_KINDS.into_iter().any(|kind| name.starts_with(kind)) {
        ExpectedCluster::Shared
    } else {
        ExpectedCluster::Unknown
    }
}
