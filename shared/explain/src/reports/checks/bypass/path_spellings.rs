//! Spellings of a protected path that match an open rule. Gateway API compares paths by case and by whole segments, and
//! many backends don't.

use gateway_api::client_traffic_policy::requests::PathEscapedSlashAction;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;

use crate::reports::findings::OPEN_BY_PATH_SPELLING;
use crate::reports::report::Finding;
use crate::reports::traffic::rule::ServedRule;

/// The finding for `rule`, given the routes of its host that reach its backend without credentials.
pub(super) fn finding(rule: &ServedRule<'_>, listener: &HttpListener, open: &[&HttpRoute]) -> Option<Finding> {
    let cause = open
        .iter()
        .find_map(|route| way_around(rule.ir, listener, prefix(route)?))?;
    let finding = OPEN_BY_PATH_SPELLING.found(
        rule.subject(),
        format!("rule {} requires credentials, but {cause}", rule.index),
    );
    Some(
        finding
            .fix(OPEN_BY_PATH_SPELLING.fix)
            .at(format!("spec.rules[{}]", rule.index)),
    )
}

/// The path prefix of a route, without a trailing slash; `None` for other kinds of match.
fn prefix(route: &HttpRoute) -> Option<&str> {
    let Some(path) = &route.path_match else { return Some("") };
    Some(path.prefix.as_deref()?.trim_end_matches('/'))
}

/// How a request that matches the prefix `open` can be a request for the path of `protected`.
fn way_around(protected: &HttpRoute, listener: &HttpListener, open: &str) -> Option<String> {
    let shown = if open.is_empty() { "/" } else { open };
    let reaches = format!("the open rule for {shown} sends");
    let exact = protected.path_match.as_ref().and_then(|path| path.exact.as_deref());
    let Some(path) = exact.or(prefix(protected)) else {
        return open
            .is_empty()
            .then(|| format!("{reaches} every spelling that its expression lacks to the same backend"));
    };
    let below = path.strip_prefix(open).and_then(|rest| rest.strip_prefix('/'));
    if let Some(below) = below.filter(|below| !below.is_empty()) {
        let mut spellings = vec![format!("{path};x")];
        if below.to_ascii_uppercase() != below {
            spellings.push(format!("{open}/{}", below.to_ascii_uppercase()));
        }
        if exact.is_some() && !path.ends_with('/') {
            spellings.push(format!("{path}/"));
        }
        if !listener.path.merge_slashes {
            spellings.push(format!("{open}//{below}"));
        }
        return Some(format!(
            "{reaches} {} to the same backend, which may treat that as {path}",
            spellings.join(" or ")
        ));
    }
    let keeps_escaped_slashes = matches!(
        listener.path.escaped_slashes_action,
        None | Some(PathEscapedSlashAction::KeepUnchanged)
    );
    if keeps_escaped_slashes && !open.is_empty() && open != path {
        let up = "..%2F".repeat(open.matches('/').count());
        let escaped = format!("{open}/{up}{}", path.trim_start_matches('/'));
        return Some(format!(
            "{reaches} {escaped} to the same backend, because the listener keeps escaped slashes"
        ));
    }
    None
}
