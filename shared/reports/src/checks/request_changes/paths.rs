//! New paths and path patterns with something that is no part of a path, such as a query.

use gateway_api::raw_object::RawKind::SecurityPolicy;
use gateway_findings::catalogue::MALFORMED_PATH;
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use serde_json::Value;

use crate::checks::filters::{FILTER_KIND, route_filter, written_filters};
use crate::facts::{items_at, value_at};
use crate::traffic::rule::ServedRule;

/// What Envoy makes of a new path.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NewPath {
    /// It appends the request's query, and forwards the request.
    Rewrite,
    /// The same, for a text that may replace only a part of the path.
    Substitution,
    /// It appends the rest of the request's path and the query, and forwards the request.
    RewrittenPrefix,
    /// It appends the request's query unless the path has its own, and redirects.
    Redirect,
    /// It appends the rest of the request's path and the query, and redirects.
    RedirectedPrefix,
    /// It sends the path as it is.
    Override,
}

/// The fields of a Route's filter with a new path.
const FILTER_FIELDS: [(&str, NewPath); 4] = [
    ("urlRewrite.path.replaceFullPath", NewPath::Rewrite),
    ("urlRewrite.path.replacePrefixMatch", NewPath::RewrittenPrefix),
    ("requestRedirect.path.replaceFullPath", NewPath::Redirect),
    ("requestRedirect.path.replacePrefixMatch", NewPath::RedirectedPrefix),
];

const NO_LEADING_SLASH: &str = "the new path has no leading `/`, which makes the request invalid";
const NEVER_MATCHES: &str =
    "the pattern never matches: it requires a `?`, and Envoy matches the path without its query";

impl NewPath {
    /// What goes wrong with the new path `text`.
    fn fault(self, text: &str) -> Option<String> {
        let is_prefix = matches!(self, Self::RewrittenPrefix | Self::RedirectedPrefix);
        let is_forwarded = !matches!(self, Self::Redirect | Self::RedirectedPrefix);
        let appended = if is_prefix {
            "the rest of the request's path"
        } else {
            "the request's query"
        };
        // A query of its own replaces that of the request, so nothing is appended.
        let is_complete = self == Self::Override || (self == Self::Redirect && text.contains('?'));

        if is_forwarded && text.contains('#') {
            Some(format!(
                "the new path {text} has a `#`, which a server refuses or takes for the end of the URL"
            ))
        } else if !is_complete && text.contains('#') {
            Some(format!(
                "the new path {text} has a `#`, so {appended} becomes a part of the fragment"
            ))
        } else if !is_complete && text.contains('?') {
            Some(format!(
                "the new path {text} has a `?`, so {appended} becomes a part of its last parameter"
            ))
        } else if is_forwarded && text.contains(' ') {
            Some(format!(
                "the new path {text:?} has a space, which makes the request invalid: write `%20`"
            ))
        } else if self == Self::Rewrite && text.is_empty() {
            Some("Envoy ignores an empty new path: write `/`".to_owned())
        } else if matches!(self, Self::Rewrite | Self::RewrittenPrefix) && !text.is_empty() && !text.starts_with('/') {
            Some(NO_LEADING_SLASH.to_owned())
        } else {
            None
        }
    }
}

fn problem(object: ReportedObject, path: String, cause: impl Into<String>) -> Problem {
    MALFORMED_PATH.problem(object, cause).at(path).fix(MALFORMED_PATH.fix)
}

/// The problems for the path match of `rule`, and for the new paths in its filters and those of its backendRefs.
pub(crate) fn rule_problems(rule: &ServedRule<'_>) -> Vec<Problem> {
    let mut problems = Vec::from_iter(match_problem(rule));
    let route = rule.ir;
    if route.url_rewrite.is_none() && route.redirect.is_none() && route.backend_filters().next().is_none() {
        return problems;
    }
    let manifest = rule.context.shared_route_manifest(rule.route.kind, &rule.route.key);
    for filter in written_filters(rule, &manifest) {
        for (field, new_path) in FILTER_FIELDS {
            if let Some(Value::String(text)) = value_at(filter.value, field)
                && let Some(cause) = new_path.fault(text)
            {
                problems.push(problem(rule.subject(), format!("{}.{field}", filter.path), cause));
            }
        }
        if let Some((key, referenced)) = route_filter(rule, filter.value)
            && let Some((path, cause)) = route_filter_fault(&referenced)
        {
            let mut found = problem(rule.context.subject(FILTER_KIND, &key), path.to_owned(), cause);
            found.breaks.push(filter.path);
            problems.push(found);
        }
    }
    problems
}

/// The faulty field of the HTTPRouteFilter with this `manifest`, and what goes wrong.
fn route_filter_fault(manifest: &Value) -> Option<(&'static str, String)> {
    const PATTERN: &str = "spec.urlRewrite.path.replaceRegexMatch.pattern";
    const SUBSTITUTION: &str = "spec.urlRewrite.path.replaceRegexMatch.substitution";

    for path in [PATTERN, "spec.urlRewrite.hostname.pathRegex.pattern"] {
        if value_at(manifest, path)
            .and_then(Value::as_str)
            .is_some_and(requires_query)
        {
            return Some((path, NEVER_MATCHES.to_owned()));
        }
    }
    let pattern = value_at(manifest, PATTERN)?.as_str()?;
    let substitution = value_at(manifest, SUBSTITUTION)?.as_str()?;
    if drops_leading_slash(pattern, substitution) {
        return Some((SUBSTITUTION, NO_LEADING_SLASH.to_owned()));
    }
    Some((SUBSTITUTION, NewPath::Substitution.fault(substitution)?))
}

/// Whether `pattern` matches the slash that begins a path, and `substitution` begins with something else.
fn drops_leading_slash(pattern: &str, substitution: &str) -> bool {
    let Some(anchored) = pattern.trim_start_matches("(?i)").strip_prefix('^') else {
        return false;
    };
    // The first group begins just after a slash, as in `^/api/(.*)`.
    let is_segment = anchored
        .split_once('(')
        .is_some_and(|(before, group)| before.ends_with('/') && group.starts_with(['.', '[']));
    anchored.starts_with('/')
        && (substitution.starts_with(char::is_alphanumeric) || (is_segment && substitution.starts_with(r"\1")))
}

/// The problem for a path match of `rule` that no path has.
fn match_problem(rule: &ServedRule<'_>) -> Option<Problem> {
    let pattern = rule.ir.path_match.as_ref()?.safe_regex.as_ref()?.as_str();
    if !requires_query(pattern) {
        return None;
    }
    let manifest = rule.context.shared_route_manifest(rule.route.kind, &rule.route.key);
    let mut matches = items_at(&manifest, &rule.path("matches")).iter();
    let index = matches.position(|entry| value_at(entry, "path.value").is_some_and(|value| value == pattern))?;
    Some(problem(
        rule.subject(),
        rule.path(&format!("matches[{index}].path.value")),
        NEVER_MATCHES,
    ))
}

/// Whether the regular expression `pattern` has a literal `?` that is in no group, class, alternative or repetition.
fn requires_query(pattern: &str) -> bool {
    let mut depth = 0_usize;
    let mut is_in_class = false;
    let mut is_required = false;
    let mut characters = pattern.chars().peekable();
    while let Some(character) = characters.next() {
        match character {
            '\\' => {
                let is_question_mark = characters.next() == Some('?');
                let may_be_absent = matches!(characters.peek(), Some('?' | '*' | '{'));
                is_required |= is_question_mark && !may_be_absent && depth == 0 && !is_in_class;
            }
            ']' => is_in_class = false,
            _ if is_in_class => {}
            '[' => is_in_class = true,
            '(' => depth += 1,
            ')' => depth = depth.saturating_sub(1),
            '|' if depth == 0 => return false,
            _ => {}
        }
    }
    // A named class ends with a bracket of its own.
    is_required && !pattern.contains("[:")
}

/// The problem for the path with which the SecurityPolicy of `rule` calls its authorization service.
pub(crate) fn authorizer_problem(rule: &ServedRule<'_>) -> Option<Problem> {
    let service = rule.ir.security.as_ref()?.ext_auth.as_ref()?.http.as_ref()?;
    let (path, cause) = if service.path_override.is_empty() {
        ("spec.extAuth.http.path", NewPath::RewrittenPrefix.fault(&service.path)?)
    } else {
        (
            "spec.extAuth.http.pathOverride",
            NewPath::Override.fault(&service.path_override)?,
        )
    };
    let setting = rule.setting(SecurityPolicy, path)?;
    Some(problem(setting.object, setting.path, cause))
}
