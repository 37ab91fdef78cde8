//! Regex mode, and rewrites of the path and the host.

use super::reader::Annotations;
use crate::nginx::reply::{Kept, Reply};
use crate::nginx::url::{Url, is_hostname};
use crate::nginx::variables;

#[derive(Debug, Default)]
pub(crate) struct Rewrites {
    pub(crate) uses_regex: bool,
    /// What replaces the whole path, with `$1` to `$9` for the groups of the path's expression.
    pub(crate) target: Option<String>,
    /// The response, if the target is a URL or can't be converted.
    pub(crate) reply: Option<Reply>,
    pub(crate) host: Option<String>,
    /// An Envoy format string. It is empty if only the client's value is removed.
    pub(crate) forwarded_prefix: Option<String>,
}

pub(super) fn read(annotations: &mut Annotations<'_>) -> Rewrites {
    let target = annotations.valid("rewrite-target", is_valid_target);
    let reply = match target {
        Some(target) => reply_for_target(annotations, target),
        None => {
            annotations.ignore("x-forwarded-prefix", "it has no effect without rewrite-target");
            None
        }
    };
    let host = upstream_host(annotations);
    let forwarded_prefix = forwarded_prefix(annotations);
    Rewrites {
        uses_regex: annotations.flag("use-regex", false),
        target: target.map(str::to_owned),
        reply,
        host,
        forwarded_prefix,
    }
}

fn is_valid_target(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_alphanumeric() || "-._~/:$".contains(c))
}

/// The response that `target` causes; `None` if it is a path for the backend.
fn reply_for_target(annotations: &mut Annotations<'_>, target: &str) -> Option<Reply> {
    if Url::parse(target).is_some() {
        if let Some(origin) = target.strip_suffix("$request_uri").or(target.strip_suffix("$uri"))
            && let Some(redirect) = Reply::redirect(302, origin, Kept::PathAndQuery)
        {
            annotations
                .notes
                .approximated("rewrite-target", "the redirect has the request's path and query once");
            return Some(redirect);
        }
        if let Some(redirect) = Reply::redirect(302, target, Kept::Query) {
            return Some(redirect);
        }
        if has_only_groups(target) {
            return Some(Reply::RedirectByPattern { url: target.to_owned() });
        }
    } else if target.starts_with(['/', '$']) && has_only_groups(target) {
        return None;
    }
    let why = "it has variables or isn't a path; use replaceRegexMatch of an HTTPRouteFilter";
    annotations.notes.closed("rewrite-target", why);
    Some(Reply::Closed)
}

/// Whether the only variables of `target` are `$1` to `$9`.
fn has_only_groups(target: &str) -> bool {
    let is_group = |after_dollar: &str| after_dollar.starts_with(|c: char| ('1'..='9').contains(&c));
    target.split('$').skip(1).all(is_group)
}

/// The Host that the backend gets in place of the client's.
fn upstream_host(annotations: &mut Annotations<'_>) -> Option<String> {
    let host = annotations.take("upstream-vhost")?;
    if ["$host", "$http_host", "$best_http_host"].contains(&host) {
        annotations
            .notes
            .approximated("upstream-vhost", "the backend gets the client's Host as it was sent");
        return None;
    }

    let name = host.to_ascii_lowercase();
    if !is_hostname(&name) || name.starts_with('*') {
        annotations.notes.not_converted(
            "upstream-vhost",
            "a URLRewrite filter takes only a hostname, without a port or variables",
        );
        return None;
    }
    if name != host {
        annotations
            .notes
            .approximated("upstream-vhost", "the backend gets it in lower case");
    }
    Some(name)
}

/// The value of X-Forwarded-Prefix, as an Envoy format string.
fn forwarded_prefix(annotations: &mut Annotations<'_>) -> Option<String> {
    let prefix = annotations.take("x-forwarded-prefix")?;
    let format = variables::format(prefix);
    if format.is_none() {
        annotations.notes.not_converted(
            "x-forwarded-prefix",
            "a header filter takes only ASCII, and no groups; give each prefix its own rule",
        );
    }
    Some(format.unwrap_or_default())
}
