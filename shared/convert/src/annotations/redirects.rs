//! Redirects: to HTTPS, to a fixed URL, from the root, and between hostnames.

use super::reader::Annotations;
use crate::nginx::reply::{Kept, Reply};
use crate::nginx::url::{Url, is_hostname};
use crate::syntax::list;

const KEEPS_QUERY: &str = "the redirect keeps the request's query";

#[derive(Debug, Default)]
pub(crate) struct Redirects {
    /// Whether HTTP is redirected if the host has a certificate.
    pub(crate) to_tls: bool,
    /// Whether it is redirected in any case.
    pub(crate) forces_tls: bool,
    pub(crate) keeps_trailing_slash: bool,
    pub(crate) fixed: Option<Reply>,
    pub(crate) app_root: Option<String>,
    /// Whether the host with or without `www.` redirects to this one.
    pub(crate) from_www: bool,
}

pub(super) fn read(annotations: &mut Annotations<'_>) -> Redirects {
    let temporal = fixed(annotations, "temporal", 302);
    let permanent = fixed(annotations, "permanent", 301);
    let app_root = annotations.valid("app-root", is_fixed_path);
    if app_root.is_some() {
        annotations.notes.approximated("app-root", KEEPS_QUERY);
    }
    Redirects {
        to_tls: annotations.flag("ssl-redirect", true),
        forces_tls: annotations.flag("force-ssl-redirect", false),
        keeps_trailing_slash: annotations.flag("preserve-trailing-slash", false),
        fixed: temporal.or(permanent),
        app_root: app_root.map(str::to_owned),
        from_www: annotations.flag("from-to-www-redirect", false),
    }
}

/// Whether `text` is a path on the same host, without variables.
fn is_fixed_path(text: &str) -> bool {
    text.starts_with('/') && !text.starts_with("//") && !text.contains(['$', ' '])
}

/// The redirect of the annotation `temporal-redirect` or `permanent-redirect`.
fn fixed(annotations: &mut Annotations<'_>, kind: &str, default_status: u16) -> Option<Reply> {
    let name = format!("{kind}-redirect");
    let is_redirect = |status: &u16| (300..=308).contains(status);
    let status = annotations.parsed(&format!("{name}-code"), |text| text.parse().ok().filter(is_redirect));
    let url = annotations.take(&name)?;

    if Url::parse(url).is_some()
        && let Some(reply) = Reply::redirect(status.unwrap_or(default_status), url, Kept::Nothing)
    {
        if reply.adds_query() {
            annotations.notes.approximated(&name, KEEPS_QUERY);
        }
        return Some(reply);
    }
    let why = "the URL is invalid or has variables; use a RequestRedirect filter";
    annotations.notes.closed(&name, why);
    Some(Reply::Closed)
}

/// The further names of the Ingress's hosts.
pub(super) fn aliases(annotations: &mut Annotations<'_>) -> Vec<String> {
    let names = list(annotations.take("server-alias").unwrap_or_default()).flat_map(str::split_whitespace);
    let (valid, others): (Vec<_>, Vec<_>) = names.map(str::to_ascii_lowercase).partition(|name| is_hostname(name));
    for name in others {
        annotations.notes.not_converted(
            "server-alias",
            &format!("{name} isn't a hostname; list the names that it matches"),
        );
    }
    valid
}
