//! Spellings of a protected path that match an open rule. Gateway API compares paths by case and by whole segments, and
//! many backends don't.

use gateway_api::client_traffic_policy::requests::PathEscapedSlashAction;
use gateway_findings::catalogue::OPEN_BY_PATH_SPELLING;
use gateway_findings::problem::Problem;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;

use crate::traffic::rule::ServedRule;

/// The problem for `rule`, given the routes of its host that reach its backend without credentials.
pub(super) fn problem(rule: &ServedRule<'_>, listener: &HttpListener, open: &[&HttpRoute]) -> Option<Problem> {
    let mut open_prefixes = open.iter().filter_map(|route| prefix(route));
    let way = open_prefixes.find_map(|open_prefix| way_around(rule.ir, listener, open_prefix))?;
    let cause = format!("rule {} restricts access, but {way}", rule.index);
    let problem = OPEN_BY_PATH_SPELLING.problem(rule.subject(), cause);
    Some(
        problem
            .at(format!("spec.rules[{}]", rule.index))
            .fix(OPEN_BY_PATH_SPELLING.fix),
    )
}

/// The path prefix of a route, without a trailing slash; `None` for other kinds of match.
pub(super) fn prefix(route: &HttpRoute) -> Option<&str> {
    let Some(path) = &route.path_match else { return Some("") };
    Some(path.prefix.as_deref()?.trim_end_matches('/'))
}

/// How a request that matches `open_prefix` can be a request for the path of `protected`.
fn way_around(protected: &HttpRoute, listener: &HttpListener, open_prefix: &str) -> Option<String> {
    let is_catch_all = open_prefix.is_empty();
    let open_rule = format!("the open rule for {}", if is_catch_all { "/" } else { open_prefix });

    let exact = protected.path_match.as_ref().and_then(|path| path.exact.as_deref());
    let Some(path) = exact.or(prefix(protected)) else {
        // The protected rule matches a regular expression.
        return is_catch_all
            .then(|| format!("{open_rule} sends every spelling that its expression lacks to the same backend"));
    };

    let spellings = other_spellings(path, exact.is_some(), listener, open_prefix);
    if !spellings.is_empty() {
        let spellings = spellings.join(" or ");
        return Some(format!(
            "{open_rule} sends {spellings} to the same backend, which may treat that as {path}"
        ));
    }

    let keeps_escaped_slashes = matches!(
        listener.path.escaped_slashes_action,
        None | Some(PathEscapedSlashAction::KeepUnchanged)
    );
    if keeps_escaped_slashes && !is_catch_all && open_prefix != path {
        let up_to_root = "..%2F".repeat(open_prefix.matches('/').count());
        let escaped = format!("{open_prefix}/{up_to_root}{}", path.trim_start_matches('/'));
        return Some(format!(
            "{open_rule} sends {escaped} to the same backend, because the listener keeps escaped slashes"
        ));
    }
    None
}

/// The spellings of `path` that match `open_prefix` instead of the protected rule; none unless `path` is below that prefix.
fn other_spellings(path: &str, is_exact: bool, listener: &HttpListener, open_prefix: &str) -> Vec<String> {
    let below_prefix = path.strip_prefix(open_prefix).and_then(|rest| rest.strip_prefix('/'));
    let Some(rest) = below_prefix.filter(|rest| !rest.is_empty()) else {
        return Vec::new();
    };

    let mut spellings = vec![format!("{path};x")];
    let upper_case = rest.to_ascii_uppercase();
    if upper_case != rest {
        spellings.push(format!("{open_prefix}/{upper_case}"));
    }
    if is_exact && !path.ends_with('/') {
        spellings.push(format!("{path}/"));
    }
    if !listener.path.merge_slashes {
        spellings.push(format!("{open_prefix}//{rest}"));
    }
    spellings
}
