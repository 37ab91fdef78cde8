//! Changes of host and path on the way to the upstream.

use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::redirect::HttpPathModifier;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::route::url_rewrite::{ExtendedHttpPathModifier, HttpHostModifier, UrlRewrite};
use gateway_ir::values::regular_expression::quoted;

use crate::message::pb::matcher::RegexMatchAndSubstitute;
use crate::message::pb::route::RouteAction;
use crate::message::pb::route::route_action::HostRewriteSpecifier;
use crate::message::string_match::{regex, substitution, trusted_regex};
use crate::message::values::boolean;

/// Applies `rewrite` to the action of `source`.
pub(super) fn rewrite_url(action: &mut RouteAction, source: &HttpRoute, rewrite: &UrlRewrite) {
    let UrlRewrite {
        path,
        host,
        append_x_forwarded_host,
    } = rewrite;
    if let Some(path) = path {
        rewrite_path(action, path, source.path_match.as_ref());
    }
    if let Some(host) = host {
        let destination = source.destination.as_ref();
        let is_dynamic_resolver = destination.is_some_and(|destination| destination.is_dynamic_resolver());
        rewrite_host(action, host, is_dynamic_resolver);
        action.append_x_forwarded_host = append_x_forwarded_host.unwrap_or(true);
    }
}

pub(super) fn rewrite_path(
    action: &mut RouteAction,
    path: &ExtendedHttpPathModifier,
    path_match: Option<&StringMatch>,
) {
    let ExtendedHttpPathModifier {
        path: HttpPathModifier {
            full_replace,
            prefix_match_replace,
        },
        regex_match_replace,
    } = path;
    if let Some(full) = full_replace {
        action.regex_rewrite = Some(substitution(trusted_regex("^/.*$"), &escape_replacement(full)));
    } else if let Some(replacement) = prefix_match_replace {
        match replace_prefix(path_match, replacement) {
            PrefixReplacement::Prefix(prefix) => action.prefix_rewrite = prefix,
            PrefixReplacement::Substitution(substitution) => action.regex_rewrite = Some(substitution),
        }
    } else if let Some(replace) = regex_match_replace {
        action.regex_rewrite = Some(substitution(regex(&replace.pattern), &replace.substitution));
    }
}

fn rewrite_host(action: &mut RouteAction, host: &HttpHostModifier, dynamic_resolver: bool) {
    let HttpHostModifier {
        name,
        header,
        backend,
        path_regex,
    } = host;
    action.host_rewrite_specifier = if let Some(name) = name {
        Some(HostRewriteSpecifier::HostRewriteLiteral(name.clone()))
    } else if let Some(header) = header {
        Some(HostRewriteSpecifier::HostRewriteHeader(header.clone()))
    } else if backend.is_some() && !dynamic_resolver {
        Some(HostRewriteSpecifier::AutoHostRewrite(boolean(true)))
    } else {
        path_regex.as_ref().map(|replace| {
            HostRewriteSpecifier::HostRewritePathRegex(substitution(regex(&replace.pattern), &replace.substitution))
        })
    };
}

/// How a path prefix is replaced.
pub(super) enum PrefixReplacement {
    /// Envoy's `prefix_rewrite`, which replaces the matched prefix.
    Prefix(String),
    /// A regex substitution, for cases where `prefix_rewrite` would get the slashes wrong.
    Substitution(RegexMatchAndSubstitute),
}

/// How the matched prefix is replaced. Per the Gateway API, trailing slashes of the prefix and the replacement are
/// ignored, and one slash is kept between the replacement and the rest of the path.
pub(super) fn replace_prefix(path_match: Option<&StringMatch>, replacement: &str) -> PrefixReplacement {
    let replacement = replacement.trim_end_matches('/');
    match path_match.and_then(|path| path.prefix.as_deref()) {
        // The rest of the path already begins with a slash, or is empty (envoyproxy/envoy#26055).
        Some(prefix) if replacement.is_empty() => PrefixReplacement::Substitution(without_prefix(prefix)),
        // The prefix `/` matches the path's leading slash, which has to stay unless it is the whole path.
        Some("/") => {
            PrefixReplacement::Substitution(substitution(trusted_regex("^/$|^"), &escape_replacement(replacement)))
        }
        _ if replacement.is_empty() => PrefixReplacement::Prefix("/".to_owned()),
        _ => PrefixReplacement::Prefix(replacement.to_owned()),
    }
}

/// A substitution that strips `prefix` and the slashes after it.
fn without_prefix(prefix: &str) -> RegexMatchAndSubstitute {
    substitution(trusted_regex(&format!(r"^{}\/*", quoted(prefix))), "/")
}

/// Escapes `text` for use as a regex replacement, where a backslash would refer to a capture group.
pub(super) fn escape_replacement(text: &str) -> String {
    text.replace('\\', r"\\")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_removal_escapes_regex_characters() {
        let rewrite = without_prefix("/v1.0(a)");
        assert_eq!(rewrite.pattern.unwrap().regex, r"^/v1\.0\(a\)\/*");
        assert_eq!(rewrite.substitution, "/");
    }

    #[test]
    fn prefix_replacement_drops_its_trailing_slash() {
        let matched = StringMatch {
            prefix: Some("/a/".to_owned()),
            ..StringMatch::default()
        };
        let mut action = RouteAction::default();
        let modifier = ExtendedHttpPathModifier {
            path: HttpPathModifier {
                full_replace: None,
                prefix_match_replace: Some("/b/".to_owned()),
            },
            regex_match_replace: None,
        };
        rewrite_path(&mut action, &modifier, Some(&matched));
        assert_eq!(action.prefix_rewrite, "/b");
    }
}
