//! Filters of one backendRef: those that Envoy can apply to a single cluster.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route_rule_filter::{HttpRouteFilterType, HttpRouteRuleFilter};
use gateway_api::http_route_filter::HttpRouteFilterResource;
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::destination::DestinationFilters;

use crate::decision::RouteFault;
use crate::routes::filters as rule_filters;
use crate::routes::reason;
use crate::routes::scope::RouteScope;

/// Whether all filters are of kinds that a backendRef can have.
///
/// # Errors
/// The first one that isn't.
pub fn check_kinds(filters: &[HttpRouteRuleFilter]) -> Result<(), RouteFault> {
    for (index, filter) in filters.iter().enumerate() {
        let fault = |path: FieldPath, message: String| {
            Err(RouteFault::reference(path, reason::UNSUPPORTED_REF_VALUE, message).within_item("filters", index))
        };
        match &filter.r#type {
            HttpRouteFilterType::RequestHeaderModifier | HttpRouteFilterType::ResponseHeaderModifier => {}
            HttpRouteFilterType::UrlRewrite => {
                if filter.url_rewrite.as_ref().is_some_and(|rewrite| rewrite.path.is_some()) {
                    let message =
                        "a backendRef filter can rewrite the hostname but not the path: move the rewrite to the rule"
                            .to_owned();
                    return fault(FieldPath::field("path").within("urlRewrite"), message);
                }
            }
            HttpRouteFilterType::ExtensionRef if is_http_route_filter(filter) => {}
            other => {
                let message = format!(
                    "filter type {other} is not supported on a backendRef; use RequestHeaderModifier, \
                     ResponseHeaderModifier, URLRewrite or an ExtensionRef to an HTTPRouteFilter"
                );
                return fault(FieldPath::field("type"), message);
            }
        }
    }
    Ok(())
}

/// Whether the filter refers to an HTTPRouteFilter. Extension server filters apply to routes, not to single backends.
fn is_http_route_filter(filter: &HttpRouteRuleFilter) -> bool {
    filter.extension_ref.as_ref().is_some_and(|reference| {
        reference.group == HttpRouteFilterResource::GROUP && reference.kind == HttpRouteFilterResource::KIND
    })
}

/// The combined effect of the filters on the backend's cluster.
///
/// # Errors
/// The first filter that can't be used.
pub fn filters(
    scope: &RouteScope<'_, '_>,
    list: &[HttpRouteRuleFilter],
) -> Result<Option<DestinationFilters>, RouteFault> {
    if list.is_empty() {
        return Ok(None);
    }
    let (found, faults) = rule_filters::filters(scope, "", list);
    if let Some(fault) = faults.into_iter().next() {
        let diagnostic = fault.diagnostic;
        return Err(RouteFault::reference(diagnostic.path, reason::INVALID_BACKEND_FILTERS, diagnostic.message));
    }
    let rule_filters::Filters {
        url_rewrite,
        credential_injection,
        add_request_headers,
        remove_request_headers,
        add_response_headers,
        remove_response_headers,
        direct_response,
        matches,
        backend_priority,
        mirror_hostname,
        // A fault on a backendRef.
        grpc_json_transcoder: _,
        // `check_kinds` has refused these.
        redirect: _,
        mirrors: _,
        cors: _,
        external_auth: _,
        extension_refs: _,
    } = found;
    let rewrite = url_rewrite.as_ref();
    let of_rules_only = [
        (direct_response.is_some(), "directResponse"),
        (!matches.is_empty(), "matches"),
        (mirror_hostname.is_some(), "requestMirror"),
        (rewrite.is_some_and(|it| it.path.is_some()), "urlRewrite.path"),
        (rewrite.and_then(|it| it.host.as_ref()).is_some_and(|host| host.name.is_none()), "urlRewrite.hostname"),
    ];
    if let Some((_, field)) = of_rules_only.into_iter().find(|(is_set, _)| *is_set) {
        let message = format!(
            "Envoy can't apply `{field}` of an HTTPRouteFilter to one backendRef; move the filter to the rule's filters"
        );
        return Err(RouteFault::reference(FieldPath::field("filters"), reason::INVALID_BACKEND_FILTERS, message));
    }
    let translated = DestinationFilters {
        add_request_headers,
        remove_request_headers,
        add_response_headers,
        remove_response_headers,
        credential_injection: credential_injection.map(Box::new),
        url_rewrite: url_rewrite.map(Box::new),
    };
    // Filters give a backend its own cluster, and priorities work only within one cluster.
    Ok(Some(translated).filter(|translated| backend_priority.is_none() || *translated != DestinationFilters::default()))
}
