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
    /// An Envoy format string.
    pub(crate) forwarded_prefix: Option<String>,
}

pub(super) fn read(annotations: &mut Annotations<'_>) -> Rewrites {
    let is_valid = |text: &&str| {
        text.chars()
            .all(|it| it.is_ascii_alphanumeric() || "-._~/:$".contains(it))
    };
    let target = annotations.parsed("rewrite-target", |text| Some(text).filter(is_valid));
    let reply = target.and_then(|target| {
        let reply = reply_of(target)?;
        reply
            .inspect_err(|why| annotations.notes.closed("rewrite-target", why))
            .ok()
            .or(Some(Reply::Closed))
    });
    if target.is_none() {
        annotations.ignore("x-forwarded-prefix", "it has no effect without rewrite-target");
    }
    let host = annotations.take("upstream-vhost").and_then(|host| {
        let name = host.to_ascii_lowercase();
        if ["$host", "$http_host", "$best_http_host"].contains(&host) {
            annotations
                .notes
                .not_needed("upstream-vhost", "the backend gets the client's Host anyway");
        } else if is_hostname(&name) && !name.starts_with('*') {
            return Some(name);
        } else {
            annotations.notes.not_converted(
                "upstream-vhost",
                "a URLRewrite filter takes only a hostname, without a port or variables",
            );
        }
        None
    });
    let forwarded_prefix = annotations.take("x-forwarded-prefix").and_then(|prefix| {
        let format = variables::format(prefix);
        if format.is_none() {
            annotations.notes.not_converted(
                "x-forwarded-prefix",
                "a header filter takes only ASCII, and no groups; give each prefix its own rule",
            );
        }
        format.filter(|format| !format.is_empty())
    });
    Rewrites {
        uses_regex: annotations.flag("use-regex", false),
        target: target.map(str::to_owned),
        reply,
        host,
        forwarded_prefix,
    }
}

/// The response that `target` causes; `None` if it is a path for the backend.
fn reply_of(target: &str) -> Option<Result<Reply, &'static str>> {
    if Url::parse(target).is_some() {
        let why = "a RequestRedirect filter can't use groups; use its ReplacePrefixMatch with a PathPrefix match";
        return Some(Reply::redirect(302, target, Kept::Query).ok_or(why));
    }
    let has_only_groups = target
        .split('$')
        .skip(1)
        .all(|rest| rest.starts_with(|it: char| ('1'..='9').contains(&it)));
    let is_path = has_only_groups && target.starts_with(['/', '$']);
    (!is_path).then_some(Err(
        "it has variables or isn't a path; use replaceRegexMatch of an HTTPRouteFilter",
    ))
}
