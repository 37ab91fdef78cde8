//! Filters of one backendRef: those that Envoy can apply to a single cluster.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route_rule_filter::{HttpRouteFilterType, HttpRouteRuleFilter};
use gateway_api::http_route_filter::HttpRouteFilterResource;
use gateway_api::kubernetes::metadata::Object;
use gateway_ir::destination::{DestinationFilters, DestinationSetting};

use crate::decision::{FaultCondition, RouteFault};
use crate::routes::filters as rule_filters;
use crate::routes::reason;
use crate::routes::scope::RouteScope;

/// Whether all filters are of kinds that a backendRef can have.
///
/// # Errors
/// The first one that isn't.
pub fn check_kinds(filters: &[HttpRouteRuleFilter]) -> Result<(), RouteFault> {
    for (index, filter) in filters.iter().enumerate() {
        match &filter.r#type {
            HttpRouteFilterType::RequestHeaderModifier
            | HttpRouteFilterType::ResponseHeaderModifier
            | HttpRouteFilterType::UrlRewrite
            | HttpRouteFilterType::ExternalAuth => {}
            HttpRouteFilterType::ExtensionRef if is_http_route_filter(filter) => {}
            other => {
                let message = format!(
                    "filter type {other} is not supported on a backendRef; use RequestHeaderModifier, \
                     ResponseHeaderModifier, URLRewrite, ExternalAuth or an ExtensionRef to an HTTPRouteFilter"
                );
                let fault = RouteFault::reference(FieldPath::field("type"), reason::UNSUPPORTED_REF_VALUE, message);
                return Err(fault.within_item("filters", index));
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

/// Checks a backend of a rule that transcodes requests to gRPC.
///
/// # Errors
/// The backend rewrites the path, which is then the name of the gRPC method.
pub fn check_transcoded(setting: &DestinationSetting) -> Result<(), RouteFault> {
    let rewrite = setting
        .filters
        .as_ref()
        .and_then(|filters| filters.url_rewrite.as_ref());
    if rewrite.is_none_or(|rewrite| rewrite.path.is_none()) {
        return Ok(());
    }
    let message = "the rule transcodes requests, so their path is the name of a gRPC method: remove the path rewrite \
                   from the backendRef";
    Err(RouteFault::reference(
        FieldPath::field("filters"),
        reason::INVALID_BACKEND_FILTERS,
        message,
    ))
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
        // The reference to an authorization service has the same reasons as on a rule.
        if fault.condition == FaultCondition::ResolvedRefs
            && fault.diagnostic.path.to_string().contains(".externalAuth.")
        {
            return Err(fault);
        }
        let diagnostic = fault.diagnostic;
        return Err(RouteFault::reference(
            diagnostic.path,
            reason::INVALID_BACKEND_FILTERS,
            diagnostic.message,
        ));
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
        external_auth,
        // A fault on a backendRef.
        grpc_json_transcoder: _,
        // `check_kinds` has refused these.
        redirect: _,
        mirrors: _,
        cors: _,
        extension_refs: _,
    } = found;
    let rewrite = url_rewrite.as_ref();
    let of_rules_only = [
        (direct_response.is_some(), "directResponse"),
        (!matches.is_empty(), "matches"),
        (mirror_hostname.is_some(), "requestMirror"),
        (
            rewrite
                .and_then(|it| it.host.as_ref())
                .is_some_and(|host| host.name.is_none()),
            "urlRewrite.hostname",
        ),
    ];
    if let Some((_, field)) = of_rules_only.into_iter().find(|(is_set, _)| *is_set) {
        let message = format!(
            "Envoy can't apply `{field}` of an HTTPRouteFilter to one backendRef; move the filter to the rule's filters"
        );
        return Err(RouteFault::reference(
            FieldPath::field("filters"),
            reason::INVALID_BACKEND_FILTERS,
            message,
        ));
    }
    let translated = DestinationFilters {
        add_request_headers,
        remove_request_headers,
        add_response_headers,
        remove_response_headers,
        credential_injection: credential_injection.map(Box::new),
        url_rewrite: url_rewrite.map(Box::new),
        external_auth,
    };
    // Filters give a backend its own cluster, and priorities work only within one cluster.
    Ok(
        Some(translated)
            .filter(|translated| backend_priority.is_none() || *translated != DestinationFilters::default()),
    )
}
