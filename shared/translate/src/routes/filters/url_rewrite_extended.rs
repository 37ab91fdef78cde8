//! `urlRewrite` of an HTTPRouteFilter: the path by a regular expression, the host from a header, the backend or the path.

use gateway_api::diagnostic::FieldPath;
use gateway_api::http_route_filter::{
    EnvoyHttpPathModifier, EnvoyHttpUrlRewriteFilter, HttpHostnameModifier, HttpHostnameModifierType,
};
use gateway_ir::route::url_rewrite::{ExtendedHttpPathModifier, HttpHostModifier, RegexMatchReplace, UrlRewrite};
use gateway_ir::values::RegularExpression;

use crate::decision::RouteFault;
use crate::routes::filters::Filters;
use crate::routes::filters::url_rewrite::{
    core_host, core_path, duplicate_rewrite_fault, extended_host, extended_path,
};
use crate::routes::matches::expression;

/// Merges the rewrite into `filters`.
///
/// # Errors
/// The host or path is already rewritten, or a value is missing or invalid. Paths are relative to the HTTPRouteFilter's
/// `spec`.
pub fn merge(rewrite: &EnvoyHttpUrlRewriteFilter, filters: &mut Filters) -> Result<(), RouteFault> {
    let EnvoyHttpUrlRewriteFilter {
        hostname,
        path,
        append_x_forwarded_host,
    } = rewrite;
    if let Some(existing) = &filters.url_rewrite
        && conflicts(rewrite, existing)
    {
        return Err(duplicate_rewrite_fault());
    }

    if let Some(path) = path {
        let path = path_modifier(path).map_err(|fault| fault.within("path").within("urlRewrite"))?;
        filters.url_rewrite.get_or_insert_default().path.get_or_insert(path);
    }
    if let Some(hostname) = hostname {
        let host = host_modifier(hostname).map_err(|fault| fault.within("hostname").within("urlRewrite"))?;
        filters.url_rewrite.get_or_insert_default().host.get_or_insert(host);
    }
    if append_x_forwarded_host.is_some() {
        filters.url_rewrite.get_or_insert_default().append_x_forwarded_host = *append_x_forwarded_host;
    }
    Ok(())
}

/// Whether there is an HTTPRouteFilter with a rewrite before this one, or a URLRewrite of the same thing.
fn conflicts(rewrite: &EnvoyHttpUrlRewriteFilter, existing: &UrlRewrite) -> bool {
    let follows_extended_rewrite = extended_path(existing) || extended_host(existing);
    let host_conflicts = rewrite.hostname.is_some() && (follows_extended_rewrite || core_host(existing));
    let path_conflicts = rewrite.path.is_some() && (follows_extended_rewrite || core_path(existing));
    host_conflicts || path_conflicts
}

fn path_modifier(path: &EnvoyHttpPathModifier) -> Result<ExtendedHttpPathModifier, RouteFault> {
    let EnvoyHttpPathModifier {
        r#type: _,
        replace_regex_match,
    } = path;
    let replace = match replace_regex_match {
        Some(replace) if !replace.pattern.is_empty() => replace,
        _ => {
            let path = FieldPath::field("pattern").within("replaceRegexMatch");
            return Err(RouteFault::unsupported(
                path,
                "type ReplaceRegexMatch needs replaceRegexMatch.pattern",
            ));
        }
    };
    let pattern = pattern(&replace.pattern, "replaceRegexMatch")?;
    Ok(ExtendedHttpPathModifier {
        regex_match_replace: Some(RegexMatchReplace {
            pattern,
            substitution: replace.substitution.clone(),
        }),
        ..ExtendedHttpPathModifier::default()
    })
}

fn host_modifier(hostname: &HttpHostnameModifier) -> Result<HttpHostModifier, RouteFault> {
    let HttpHostnameModifier {
        r#type,
        header,
        path_regex,
    } = hostname;
    let mut modifier = HttpHostModifier::default();
    match r#type {
        HttpHostnameModifierType::Header => {
            let Some(header) = header else {
                let message = "type Header needs the name of a header";
                return Err(RouteFault::unsupported(FieldPath::field("header"), message));
            };
            modifier.header = Some(header.clone());
        }
        HttpHostnameModifierType::Backend => modifier.backend = Some(true),
        HttpHostnameModifierType::PathRegex => {
            let replace = match path_regex {
                Some(replace) if !replace.pattern.is_empty() && !replace.substitution.is_empty() => replace,
                _ => {
                    let message = "type PathRegex needs both a pattern and a substitution";
                    return Err(RouteFault::unsupported(FieldPath::field("pathRegex"), message));
                }
            };
            modifier.path_regex = Some(RegexMatchReplace {
                pattern: pattern(&replace.pattern, "pathRegex")?,
                substitution: replace.substitution.clone(),
            });
        }
    }
    Ok(modifier)
}

/// Compiles the `pattern` of the block `field`.
fn pattern(pattern: &str, field: &'static str) -> Result<RegularExpression, RouteFault> {
    expression(pattern, || FieldPath::field("pattern").within(field))
}

#[cfg(test)]
mod tests {
    use gateway_api::http_route_filter::{EnvoyHttpPathModifierType, ReplaceRegexMatch};

    use super::*;

    fn by_regex(pattern: &str) -> EnvoyHttpUrlRewriteFilter {
        EnvoyHttpUrlRewriteFilter {
            path: Some(EnvoyHttpPathModifier {
                r#type: EnvoyHttpPathModifierType::ReplaceRegexMatch,
                replace_regex_match: Some(ReplaceRegexMatch {
                    pattern: pattern.to_owned(),
                    substitution: "/x".to_owned(),
                }),
            }),
            ..EnvoyHttpUrlRewriteFilter::default()
        }
    }

    #[test]
    fn regex_path_rewrite_is_applied_once_and_needs_a_valid_pattern() {
        let mut filters = Filters::default();
        merge(&by_regex("^/a"), &mut filters).unwrap();
        assert!(extended_path(filters.url_rewrite.as_ref().unwrap()));
        assert_eq!(
            merge(&by_regex("^/b"), &mut filters)
                .unwrap_err()
                .diagnostic
                .path
                .to_string(),
            "",
            "a second one"
        );
        for pattern in ["", "a("] {
            let fault = merge(&by_regex(pattern), &mut Filters::default()).unwrap_err();
            assert_eq!(
                fault.diagnostic.path.to_string(),
                "urlRewrite.path.replaceRegexMatch.pattern"
            );
        }
    }
}
