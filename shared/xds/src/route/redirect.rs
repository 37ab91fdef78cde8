//! Redirects that Envoy answers itself.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::redirect::{HttpPathModifier, Redirect};

use super::url_rewrite::{PrefixReplacement, replace_prefix};
use crate::message::pb::route::{RedirectAction, redirect_action};

/// Envoy's redirect for `route`.
pub(super) fn redirect(source: &Redirect, route: &HttpRoute, listener: &HttpListener) -> RedirectAction {
    use redirect_action::{PathRewriteSpecifier, RedirectResponseCode, SchemeRewriteSpecifier};
    let Redirect {
        scheme,
        hostname: _,
        path,
        port: _,
        status_code,
    } = source;
    let (host_redirect, port_redirect) = authority(source, &route.hostname, listener);
    let path = path.as_ref().and_then(
        |HttpPathModifier {
             full_replace,
             prefix_match_replace,
         }| {
            if let Some(full) = full_replace {
                return Some(PathRewriteSpecifier::PathRedirect(full.clone()));
            }
            Some(
                match replace_prefix(route.path_match.as_ref(), prefix_match_replace.as_ref()?) {
                    PrefixReplacement::Prefix(prefix) => PathRewriteSpecifier::PrefixRewrite(prefix),
                    PrefixReplacement::Substitution(substitution) => PathRewriteSpecifier::RegexRewrite(substitution),
                },
            )
        },
    );
    RedirectAction {
        scheme_rewrite_specifier: scheme.clone().map(SchemeRewriteSpecifier::SchemeRedirect),
        path_rewrite_specifier: path,
        host_redirect,
        port_redirect,
        response_code: match status_code {
            Some(302) => RedirectResponseCode::Found,
            Some(303) => RedirectResponseCode::SeeOther,
            Some(307) => RedirectResponseCode::TemporaryRedirect,
            Some(308) => RedirectResponseCode::PermanentRedirect,
            _ => RedirectResponseCode::MovedPermanently,
        }
        .into(),
        ..RedirectAction::default()
    }
}

/// The host and port of the Location header; empty and 0 keep those of the request. A scheme's default port is left out
/// where possible. Envoy can only drop the request's port by replacing its host, which a wildcard doesn't allow.
fn authority(source: &Redirect, matched: &str, listener: &HttpListener) -> (String, u32) {
    let Redirect {
        scheme,
        hostname,
        path: _,
        port,
        status_code: _,
    } = source;
    let host = hostname.clone().unwrap_or_default();
    let own_port = listener.core.external_port;
    let Some(port) = *port else { return (host, 0) };
    let is_default = match scheme.as_deref() {
        Some(scheme) => port == if scheme == "https" { 443 } else { 80 },
        // A load balancer may terminate TLS in front of the listener.
        None if port == own_port || own_port == 0 => matches!(port, 80 | 443),
        None => port == if listener.tls.is_some() { 443 } else { 80 },
    };
    let requests_name_port = !matches!(own_port, 0 | 80 | 443);
    if !is_default {
        (host, port)
    } else if hostname.is_some() || !(requests_name_port || scheme.is_some()) {
        (host, 0)
    } else if !matched.contains('*') {
        (matched.to_owned(), 0)
    } else {
        (host, if requests_name_port { port } else { 0 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirect_location_has_the_target_port_not_the_request_port() {
        for (scheme, port, matched, own_port, wanted) in [
            (Some("https"), 443, "a.example", 8080, ("a.example", 0)),
            (Some("https"), 443, "a.example", 80, ("a.example", 0)),
            (Some("https"), 443, "*", 8080, ("", 443)),
            (Some("https"), 443, "*", 80, ("", 0)),
            (Some("https"), 80, "a.example", 80, ("", 80)),
            (None, 80, "a.example", 80, ("", 0)),
            (None, 80, "a.example", 8080, ("a.example", 0)),
            (None, 8080, "a.example", 8080, ("", 8080)),
        ] {
            let source = Redirect {
                scheme: scheme.map(str::to_owned),
                port: Some(port),
                ..Redirect::default()
            };
            let mut listener = HttpListener::default();
            listener.core.external_port = own_port;
            let (host, port) = authority(&source, matched, &listener);
            assert_eq!((&*host, port), wanted, "{source:?} for {matched} on {own_port}");
        }
    }
}
