//! External processors that an extension server or a patch adds. One may choose the route, by setting a header from the
//! request's body.

use envoy_types::pb::envoy::config::route::v3::{Route, VirtualHost};
use envoy_types::pb::envoy::extensions::filters::http::ext_proc::v3::ExtProcPerRoute;
use envoy_types::pb::envoy::extensions::filters::http::ext_proc::v3::ext_proc_per_route::Override;
use envoy_types::pb::google::protobuf::Any;
use gateway_evidence::requests::RuleId;
use gateway_ir::values::regular_expression::cache::ExpressionCache;
use prost::Message as _;

use super::owner::kind_of;
use crate::matching::{Mismatch, route_mismatch};
use crate::report::{FilterStep, Trace};
use crate::request::Request;

pub(super) const KIND: &str = "ext_proc";

/// Whether `per_route` turns an external processor off.
pub(super) fn is_disabled_by(per_route: &Any) -> bool {
    per_route.type_url.ends_with(".ExtProcPerRoute")
        && ExtProcPerRoute::decode(&*per_route.value)
            .is_ok_and(|config| config.r#override == Some(Override::Disabled(true)))
}

/// Whether `step` is an external processor that no policy names.
pub(crate) fn is_added_processor(step: &FilterStep) -> bool {
    kind_of(&step.filter) == KIND && step.policy.is_none()
}

/// Notes in `trace` that a processor may move `request` from `route` to an earlier rule of the same Route. A rejection
/// by `route` is then unknown.
pub(crate) fn with_possible_rerouting(
    host: &VirtualHost,
    route: &Route,
    request: &Request,
    expressions: &ExpressionCache,
    mut trace: Trace,
) -> Trace {
    let is_rejected = trace.succeeds() && trace.answer.status.is_some_and(|status| status >= 400);
    if let Some(step) = trace.filters.iter_mut().find(|step| is_added_processor(step))
        && let Some(header) = missing_header(host, route, request, expressions)
    {
        let note =
            format!("an external processor may choose another rule by setting {header}: add -H '{header}: VALUE'");
        if is_rejected {
            trace.unknown = Some(note);
        } else {
            step.details.push(note);
        }
    }
    trace
}

/// A header that `request` lacks, and that a route before `winner` requires, if both are made from the same Route.
fn missing_header(
    host: &VirtualHost,
    winner: &Route,
    request: &Request,
    expressions: &ExpressionCache,
) -> Option<String> {
    let (owner, _) = RuleId::parse(&winner.name)?;
    for route in host.routes.iter().take_while(|route| route.name != winner.name) {
        if RuleId::parse(&route.name).is_some_and(|(id, _)| id == owner)
            && let Some(wanted) = &route.r#match
            && let Some(Mismatch::Header(name)) = route_mismatch(wanted, request, expressions)
            && request.header(&name).is_none()
        {
            return Some(name);
        }
    }
    None
}
