//! `directResponse` of an HTTPRouteFilter: a response without a backend.

use std::ops::RangeInclusive;

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route_rule_filter::{HttpHeader, HttpHeaderFilter};
use gateway_api::http_route_filter::HttpDirectResponseFilter;
use gateway_ir::route::custom_response::CustomResponse;
use gateway_ir::route::header::AddHeader;

use crate::decision::{FaultCondition, RouteFault};
use crate::response_body::response_body;
use crate::routes::filters::Filters;
use crate::routes::filters::header_modifier::header_to_add;
use crate::routes::reason;
use crate::routes::scope::RouteScope;

/// The status codes Envoy allows in a direct response.
const STATUSES: RangeInclusive<i64> = 200..=599;

/// Sets the direct response. Its headers are added to the rule's response headers.
///
/// # Errors
/// The ConfigMap with the body is missing or empty, or a header or the status is invalid. Paths are relative to the
/// HTTPRouteFilter's `spec`.
pub fn apply(
    scope: &RouteScope<'_, '_>,
    response: &HttpDirectResponseFilter,
    filters: &mut Filters,
) -> Result<(), RouteFault> {
    let (response, headers) =
        translate(scope, response).map_err(|fault| filters.fail_closed(fault.within("directResponse")))?;
    filters.add_response_headers.extend(headers);
    filters.direct_response = Some(response);
    Ok(())
}

/// The response, and its headers.
fn translate(
    scope: &RouteScope<'_, '_>,
    response: &HttpDirectResponseFilter,
) -> Result<(CustomResponse, Vec<AddHeader>), RouteFault> {
    let HttpDirectResponseFilter {
        content_type,
        body,
        status_code,
        header,
    } = response;
    let body = body.as_ref().map(|body| {
        response_body(scope.view, &scope.route.namespace, body, reason::UNSUPPORTED_VALUE).map_err(|fault| RouteFault {
            condition: FaultCondition::Accepted,
            diagnostic: fault.within("body"),
        })
    });
    let body = body.transpose()?.flatten().unwrap_or_default();
    let headers = headers(content_type, header.as_ref())?;
    let code = status_code.unwrap_or(200);
    let status_code = u32::try_from(code)
        .ok()
        .filter(|_| STATUSES.contains(&code))
        .ok_or_else(|| {
            let message = format!("status code {code} is not supported; use 200 to 599");
            RouteFault::accepted(FieldPath::field("statusCode"), reason::UNSUPPORTED_VALUE, message)
        })?;
    Ok((
        CustomResponse {
            body,
            status_code: Some(status_code),
            ..CustomResponse::default()
        },
        headers,
    ))
}

/// The headers of the response.
fn headers(kind: &Option<String>, header: Option<&HttpHeaderFilter>) -> Result<Vec<AddHeader>, RouteFault> {
    let unsupported =
        |field, message: String| RouteFault::accepted(FieldPath::field(field), reason::UNSUPPORTED_VALUE, message);
    let mut headers = Vec::new();
    if let Some(kind) = kind {
        let header = HttpHeader {
            name: "Content-Type".to_owned(),
            value: kind.clone(),
        };
        headers.push(header_to_add(&header, false).map_err(|(_, message)| unsupported("contentType", message))?);
    }
    let Some(HttpHeaderFilter { add, set, remove: _ }) = header else {
        return Ok(headers);
    };
    for (list, wanted, append) in [("add", add, true), ("set", set, false)] {
        for (index, wanted) in wanted.iter().enumerate() {
            headers.push(
                header_to_add(wanted, append).map_err(|(field, message)| {
                    unsupported(field, message).within_item(list, index).within("header")
                })?,
            );
        }
    }
    Ok(headers)
}
