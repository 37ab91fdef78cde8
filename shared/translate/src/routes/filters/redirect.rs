//! The filter RequestRedirect. A port that isn't given depends on the listener, so it is filled in later.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route_rule_filter::{
    HttpPathModifier as ApiPathModifier, HttpPathModifierType, HttpRequestRedirectFilter, HttpRouteRuleFilter,
};
use gateway_ir::route::redirect::{HttpPathModifier, Redirect};

use crate::decision::RouteFault;
use crate::routes::filters::{FilterLocation, Filters};
use crate::routes::hostname;
use crate::routes::reason;
use crate::routes::scope::RouteScope;

/// Statuses Envoy can redirect with.
const STATUSES: [i64; 5] = [301, 302, 303, 307, 308];

/// Sets the redirect; a rule has one at most.
pub fn apply(
    _: &RouteScope<'_, '_>,
    _: FilterLocation<'_>,
    filter: &HttpRouteRuleFilter,
    filters: &mut Filters,
) -> Vec<RouteFault> {
    if filters.redirect.is_some() {
        let message = "a rule can have only one redirect: remove this RequestRedirect or the previous one";
        return vec![RouteFault::accepted(
            FieldPath::root(),
            reason::UNSUPPORTED_VALUE,
            message,
        )];
    }
    let Some(redirect) = &filter.request_redirect else {
        return Vec::new();
    };
    match translate(redirect) {
        Ok(redirect) => {
            filters.redirect = Some(redirect);
            Vec::new()
        }
        Err(fault) => vec![fault.within("requestRedirect")],
    }
}

fn translate(filter: &HttpRequestRedirectFilter) -> Result<Redirect, RouteFault> {
    let HttpRequestRedirectFilter {
        scheme,
        hostname,
        path,
        port,
        status_code,
    } = filter;
    let unsupported = |field: &str, message: String| RouteFault::unsupported(FieldPath::field(field), message);

    if let Some(scheme) = scheme.as_deref()
        && !matches!(scheme, "http" | "https")
    {
        let message = format!("can't redirect to scheme {scheme:?}, use http or https");
        return Err(unsupported("scheme", message));
    }
    if let Some(fault) = hostname.as_deref().and_then(hostname::fault) {
        return Err(unsupported("hostname", fault));
    }

    let path = match path {
        Some(path) => path_modifier(path)?,
        None => None,
    };
    let status_code = match status_code {
        Some(code) if STATUSES.contains(code) => i32::try_from(*code).ok(),
        Some(code) => {
            let message = format!("can't redirect with status {code}, use 301, 302, 303, 307 or 308");
            return Err(unsupported("statusCode", message));
        }
        // The CRD's default. Envoy's default is 301, which browsers cache forever.
        None => Some(302),
    };

    Ok(Redirect {
        scheme: scheme.clone(),
        hostname: hostname.clone(),
        path,
        port: port.and_then(|port| u32::try_from(port).ok()),
        status_code,
    })
}

/// The path modifier; `None` if its value is missing.
fn path_modifier(path: &ApiPathModifier) -> Result<Option<HttpPathModifier>, RouteFault> {
    let ApiPathModifier {
        r#type,
        replace_full_path,
        replace_prefix_match,
    } = path;
    match r#type {
        HttpPathModifierType::ReplaceFullPath => Ok(replace_full_path.clone().map(|full| HttpPathModifier {
            full_replace: Some(full),
            prefix_match_replace: None,
        })),
        HttpPathModifierType::ReplacePrefixMatch => Ok(replace_prefix_match.clone().map(|prefix| HttpPathModifier {
            full_replace: None,
            prefix_match_replace: Some(prefix),
        })),
        HttpPathModifierType::Other(other) => Err(unknown_path_type(other).within("path")),
    }
}

/// The fault for an unknown path modifier type.
pub fn unknown_path_type(written: &str) -> RouteFault {
    let message =
        format!("{written:?} is not a supported path modifier type; use ReplaceFullPath or ReplacePrefixMatch");
    RouteFault::accepted(FieldPath::field("type"), reason::UNSUPPORTED_VALUE, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_redirect_is_reported_at_its_field() {
        let none = HttpRequestRedirectFilter::default();
        let path = |path| ApiPathModifier {
            r#type: HttpPathModifierType::Other(path),
            replace_full_path: None,
            replace_prefix_match: None,
        };
        for (filter, field) in [
            (
                HttpRequestRedirectFilter {
                    scheme: Some("ftp".to_owned()),
                    ..none.clone()
                },
                "scheme",
            ),
            (
                HttpRequestRedirectFilter {
                    hostname: Some("10.0.0.1".to_owned()),
                    ..none.clone()
                },
                "hostname",
            ),
            (
                HttpRequestRedirectFilter {
                    status_code: Some(304),
                    ..none.clone()
                },
                "statusCode",
            ),
            (
                HttpRequestRedirectFilter {
                    path: Some(path("Other".to_owned())),
                    ..none.clone()
                },
                "path.type",
            ),
        ] {
            assert_eq!(translate(&filter).unwrap_err().diagnostic.path.to_string(), field);
        }
        assert_eq!(
            translate(&none),
            Ok(Redirect {
                status_code: Some(302),
                ..Redirect::default()
            })
        );
    }
}
