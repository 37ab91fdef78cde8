//! Redirects that Envoy answers itself.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::redirect::{HttpPathModifier, Redirect};

use super::url_rewrite::{PrefixReplacement, replace_prefix};
use crate::message::pb::route::RedirectAction;
use crate::message::pb::route::redirect_action::{PathRewriteSpecifier, RedirectResponseCode, SchemeRewriteSpecifier};

/// Envoy's redirect for `route`.
pub(super) fn redirect(source: &Redirect, route: &HttpRoute, listener: &HttpListener) -> RedirectAction {
    let Redirect {
        scheme,
        hostname: _,
        path,
        port: _,
        status_code,
    } = source;
    let (host_redirect, port_redirect) = authority(source, &route.hostname, listener);
    let response_code = match status_code {
        Some(302) => RedirectResponseCode::Found,
        Some(303) => RedirectResponseCode::SeeOther,
        Some(307) => RedirectResponseCode::TemporaryRedirect,
        Some(308) => RedirectResponseCode::PermanentRedirect,
        _ => RedirectResponseCode::MovedPermanently,
    };
    RedirectAction {
        scheme_rewrite_specifier: scheme.clone().map(SchemeRewriteSpecifier::SchemeRedirect),
        path_rewrite_specifier: path.as_ref().and_then(|path| path_rewrite(path, route)),
        host_redirect,
        port_redirect,
        response_code: response_code.into(),
        ..RedirectAction::default()
    }
}

/// How the path of the Location header differs from that of the request.
fn path_rewrite(source: &HttpPathModifier, route: &HttpRoute) -> Option<PathRewriteSpecifier> {
    let HttpPathModifier {
        full_replace,
        prefix_match_replace,
    } = source;
    if let Some(full) = full_replace {
        return Some(PathRewriteSpecifier::PathRedirect(full.clone()));
    }
    let replacement = prefix_match_replace.as_ref()?;
    Some(match replace_prefix(route.path_match.as_ref(), replacement) {
        PrefixReplacement::Prefix(prefix) => PathRewriteSpecifier::PrefixRewrite(prefix),
        PrefixReplacement::Substitution(substitution) => PathRewriteSpecifier::RegexRewrite(substitution),
    })
}

/// The host and port of the Location header; empty and 0 keep those of the request. A scheme's default port is left out
/// where possible. Envoy can only drop the request's port by replacing its host, which a wildcard doesn't allow.
fn authority(source: &Redirect, route_hostname: &str, listener: &HttpListener) -> (String, u32) {
    let Redirect {
        scheme,
        hostname,
        path: _,
        port,
        status_code: _,
    } = source;
    let host = hostname.clone().unwrap_or_default();
    let Some(port) = *port else { return (host, 0) };
    if !is_default_port(port, scheme.as_deref(), listener) {
        return (host, port);
    }

    let requests_name_port = !matches!(listener.core.external_port, 0 | 80 | 443);
    let must_drop_request_port = hostname.is_none() && (requests_name_port || scheme.is_some());
    if !must_drop_request_port {
        return (host, 0);
    }
    if !route_hostname.contains('*') {
        return (route_hostname.to_owned(), 0);
    }
    // The request's port can't be dropped, only overwritten.
    if requests_name_port { (host, port) } else { (host, 0) }
}

/// Whether `port` is the default of the redirect's `scheme`, or else of the request's.
fn is_default_port(port: u32, scheme: Option<&str>, listener: &HttpListener) -> bool {
    let listener_port = listener.core.external_port;
    match scheme {
        Some("https") => port == 443,
        Some(_) => port == 80,
        // A load balancer may terminate TLS in front of the listener.
        None if port == listener_port || listener_port == 0 => matches!(port, 80 | 443),
        None if listener.tls.is_some() => port == 443,
        None => port == 80,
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
