//! Redirects: to HTTPS, to a fixed URL, from the root, and between hostnames.

use super::reader::Annotations;
use crate::ingress::Ingress;
use crate::nginx::reply::Reply;
use crate::nginx::url::is_hostname;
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

#[derive(Debug, Default)]
pub(crate) struct ServerAliases {
    pub(crate) names: Vec<String>,
    /// Whether there are also expressions, which can't be converted.
    pub(crate) has_others: bool,
}

pub(super) fn read(annotations: &mut Annotations<'_>) -> Redirects {
    if let Some(name) = unusable_setting(annotations.ingress) {
        let why = format!(
            "ingress-nginx ignores all fixed redirects of the Ingress, because {name} is empty or has no http scheme"
        );
        for beginning in ["temporal-redirect", "permanent-redirect", "from-to-www-redirect"] {
            annotations.ignore(beginning, &why);
        }
    }
    let temporal = fixed(annotations, "temporal", 302, 307);
    let permanent = fixed(annotations, "permanent", 301, 308);
    // The server for all other hosts ignores the controller's defaults too.
    let has_rules = !annotations.ingress.rules.is_empty();
    Redirects {
        to_tls: has_rules && annotations.flag("ssl-redirect", true),
        forces_tls: has_rules && annotations.flag("force-ssl-redirect", false),
        keeps_trailing_slash: annotations.flag("preserve-trailing-slash", false),
        fixed: temporal.or(permanent),
        app_root: app_root(annotations),
        from_www: annotations.flag("from-to-www-redirect", false),
    }
}

/// The first annotation that ingress-nginx can't read. It then reads no other fixed redirect either.
fn unusable_setting(ingress: &Ingress) -> Option<&'static str> {
    let mut names = vec!["from-to-www-redirect", "relative-redirects", "temporal-redirect"];
    match ingress.annotation("temporal-redirect") {
        Some(url) if !url.to_ascii_lowercase().starts_with("http") || !url.contains(':') => {
            return Some("temporal-redirect");
        }
        Some(_) => names.push("temporal-redirect-code"),
        None => names.extend(["permanent-redirect", "permanent-redirect-code"]),
    }
    names.into_iter().find(|name| ingress.annotation(name) == Some(""))
}

fn app_root(annotations: &mut Annotations<'_>) -> Option<String> {
    const NAME: &str = "app-root";
    let path = annotations.valid(NAME, |text| text.starts_with('/'))?;
    if path.starts_with("//") || path.contains(['$', ' ']) {
        annotations.notes.not_converted(
            NAME,
            "it isn't a plain path; add a rule for / with a RequestRedirect filter",
        );
        return None;
    }
    annotations.notes.approximated(NAME, KEEPS_QUERY);
    Some(path.to_owned())
}

/// The response of the annotation `temporal-redirect` or `permanent-redirect`.
fn fixed(annotations: &mut Annotations<'_>, kind: &str, default_status: u16, max_status: u16) -> Option<Reply> {
    let name = format!("{kind}-redirect");
    let is_allowed = |status: &u16| (300..=max_status).contains(status);
    let status = annotations.parsed(&format!("{name}-code"), |text| text.parse().ok().filter(is_allowed));
    let url = annotations.take(&name)?;

    // ingress-nginx writes a `return` directive.
    if let Some(reply) = Reply::from_return(&[&status.unwrap_or(default_status).to_string(), url], None) {
        if reply.adds_query() {
            annotations.notes.approximated(&name, KEEPS_QUERY);
        } else if matches!(reply, Reply::Respond { .. }) {
            annotations.notes.approximated(
                &name,
                "nginx doesn't redirect with this status, and Envoy adds a Location",
            );
        }
        return Some(reply);
    }
    annotations.notes.closed(
        &name,
        "the URL is invalid or has variables; use a RequestRedirect filter",
    );
    Some(Reply::Closed)
}

/// The further names of the Ingress's hosts.
pub(super) fn aliases(annotations: &mut Annotations<'_>) -> ServerAliases {
    let names = list(annotations.take("server-alias").unwrap_or_default());
    let (valid, others): (Vec<_>, Vec<_>) = names.map(str::to_ascii_lowercase).partition(|name| is_hostname(name));
    for name in &others {
        annotations.notes.not_converted(
            "server-alias",
            &format!("{name} isn't a hostname; list the names that it matches"),
        );
    }
    if !valid.is_empty() && !annotations.ingress.tls.is_empty() {
        let difference =
            "an alias gets the host's certificate and its redirect to HTTPS, even if the certificate lacks the name";
        annotations.notes.approximated("server-alias", difference);
    }
    ServerAliases {
        names: valid,
        has_others: !others.is_empty(),
    }
}
