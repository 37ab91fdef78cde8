//! Filters of one rule that exclude each other.

use gateway_api::diagnostic::FieldPath;
use gateway_ir::route::custom_response::CustomResponse;

use crate::decision::{RouteFault, RouteKind};
use crate::routes::filters::Filters;
use crate::routes::reason;

/// Finds incompatible filters. A mirror combined with a direct response or a redirect is a fault, since no request is
/// forwarded, and both filters are dropped. A 2xx direct response on a GRPCRoute is also a fault: gRPC clients would
/// wait for a message.
pub fn between(kind: RouteKind, filters: &mut Filters) -> Vec<RouteFault> {
    let mut faults = Vec::new();
    if filters.direct_response.is_some() && !filters.mirrors.is_empty() {
        filters.direct_response = None;
        filters.mirrors.clear();
        faults.push(incompatible_with_mirror("a direct response"));
    }
    if filters.redirect.is_some() && !filters.mirrors.is_empty() {
        filters.redirect = None;
        filters.mirrors.clear();
        faults.push(incompatible_with_mirror("a redirect"));
    }

    let succeeds = |response: &CustomResponse| response.status_code.is_some_and(|code| (200..300).contains(&code));
    if kind == RouteKind::Grpc && filters.direct_response.as_ref().is_some_and(succeeds) {
        filters.direct_response = None;
        let message = "a direct response to a gRPC call can't have a success status: use a status of 400 or more";
        faults.push(RouteFault::accepted(
            FieldPath::field("filters"),
            reason::UNSUPPORTED_VALUE,
            message,
        ));
    }
    faults
}

fn incompatible_with_mirror(response: &str) -> RouteFault {
    RouteFault::accepted(
        FieldPath::field("filters"),
        reason::INCOMPATIBLE_FILTERS,
        format!("a rule with {response} can't also mirror requests: move one of the two to a separate rule"),
    )
}
