//! Whether one request can satisfy two matches. If that can't be ruled out, it can.

use gateway_ir::route::string_match::{StringMatch, has_path_prefix};

use super::served::ServedMatch;

/// Whether a request can satisfy both matches, apart from its host and port.
pub(super) fn matches_overlap(a: &ServedMatch<'_>, b: &ServedMatch<'_>) -> bool {
    let (Some(a), Some(b)) = (a.http(), b.http()) else {
        return true;
    };
    if let (Some(a), Some(b)) = (&a.path_match, &b.path_match)
        && !paths_overlap(a, b)
    {
        return false;
    }
    !contradict(&a.header_matches, &b.header_matches)
        && !contradict(&a.query_param_matches, &b.query_param_matches)
        && !contradict(&a.cookie_matches, &b.cookie_matches)
}

fn paths_overlap(a: &StringMatch, b: &StringMatch) -> bool {
    if let (Some(a), Some(b)) = (&a.exact, &b.exact) {
        return a == b;
    }
    if let (Some(path), Some(prefix)) = (&a.exact, &b.prefix) {
        return has_path_prefix(path, prefix);
    }
    if let (Some(prefix), Some(path)) = (&a.prefix, &b.exact) {
        return has_path_prefix(path, prefix);
    }
    if let (Some(a), Some(b)) = (&a.prefix, &b.prefix) {
        return has_path_prefix(a, b) || has_path_prefix(b, a);
    }
    // A regular expression may match any path.
    true
}

/// Whether the lists require different values for one name.
fn contradict(a: &[StringMatch], b: &[StringMatch]) -> bool {
    a.iter().any(|a| b.iter().any(|b| need_different_values(a, b)))
}

fn need_different_values(a: &StringMatch, b: &StringMatch) -> bool {
    let is_exact = |condition: &StringMatch| condition.exact.is_some() && condition.invert != Some(true);
    is_exact(a) && is_exact(b) && a.name == b.name && a.exact != b.exact
}
