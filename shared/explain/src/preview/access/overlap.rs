//! Whether one request can satisfy two matches. If that can't be ruled out, it can.

use gateway_ir::route::string_match::{StringMatch, has_path_prefix};

use super::served::ServedMatch;

/// Whether a request can satisfy both matches, apart from its host and port.
pub(super) fn of_matches(a: &ServedMatch<'_>, b: &ServedMatch<'_>) -> bool {
    let (Some(a), Some(b)) = (a.http(), b.http()) else {
        return true;
    };
    let paths_overlap = match (&a.path_match, &b.path_match) {
        (Some(a), Some(b)) => of_paths(a, b),
        _ => true,
    };
    paths_overlap
        && !contradict(&a.header_matches, &b.header_matches)
        && !contradict(&a.query_param_matches, &b.query_param_matches)
        && !contradict(&a.cookie_matches, &b.cookie_matches)
}

fn of_paths(a: &StringMatch, b: &StringMatch) -> bool {
    match ((&a.exact, &a.prefix), (&b.exact, &b.prefix)) {
        ((Some(a), _), (Some(b), _)) => a == b,
        ((Some(path), _), (_, Some(prefix))) | ((_, Some(prefix)), (Some(path), _)) => has_path_prefix(path, prefix),
        ((_, Some(a)), (_, Some(b))) => has_path_prefix(a, b) || has_path_prefix(b, a),
        _ => true,
    }
}

/// Whether the lists require different values for one name.
fn contradict(a: &[StringMatch], b: &[StringMatch]) -> bool {
    let is_exact = |it: &&StringMatch| it.exact.is_some() && it.invert != Some(true);
    a.iter().filter(is_exact).any(|a| {
        b.iter()
            .filter(is_exact)
            .any(|b| a.name == b.name && a.exact != b.exact)
    })
}
