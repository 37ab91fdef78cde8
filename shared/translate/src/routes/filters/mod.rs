//! The filters of a rule or backendRef, with one registry entry for each filter type.

pub mod backend_priority;
pub mod conflicts;
pub mod cors;
pub mod credential_injection;
pub mod direct_response;
pub mod extension_ref;
pub mod external_auth;
pub mod grpc_json_transcoder;
pub mod header_modifier;
pub mod mirror;
pub mod of_backend;
pub mod redirect;
pub mod url_rewrite;
pub mod url_rewrite_extended;

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route_rule_filter::{HttpRouteFilterType, HttpRouteRuleFilter};
use gateway_api::gateway_api::references::LocalObjectReference;
use gateway_api::http_route_filter::{HttpRouteFilterResource, HttpRouteMatchFilter, MirrorHostname};
use gateway_api::kubernetes::metadata::Object as _;
use gateway_ir::route::credential_injection::CredentialInjection;
use gateway_ir::route::custom_response::CustomResponse;
use gateway_ir::route::extension_ref::UnstructuredRef;
use gateway_ir::route::external_auth::ExternalAuth;
use gateway_ir::route::grpc_json_transcoder::GrpcJsonTranscoder;
use gateway_ir::route::header::AddHeader;
use gateway_ir::route::http::HttpRoute as IrRoute;
use gateway_ir::route::mirror::MirrorPolicy;
use gateway_ir::route::redirect::Redirect;
use gateway_ir::route::url_rewrite::UrlRewrite;
use gateway_ir::security::cors::Cors;

use crate::decision::{RouteFault, RouteKind};
use crate::routes::rules::route_fault::{RuleEffect, RuleFault};
use crate::routes::scope::RouteScope;

/// The combined effect of the filters processed so far.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Filters {
    /// A response without a backend; once there is one, only some filters still apply: see `follows_response`.
    pub direct_response: Option<CustomResponse>,
    /// A redirect.
    pub redirect: Option<Redirect>,
    /// A credential for the backend.
    pub credential_injection: Option<CredentialInjection>,
    /// The failover priority of the backend.
    pub backend_priority: Option<u32>,
    /// Conversion of JSON requests to gRPC.
    pub grpc_json_transcoder: Option<GrpcJsonTranscoder>,
    /// The host of mirrored requests.
    pub mirror_hostname: Option<MirrorHostname>,
    /// A rewrite of host and path.
    pub url_rewrite: Option<UrlRewrite>,
    /// Headers to add or set on requests.
    pub add_request_headers: Vec<AddHeader>,
    /// Headers to remove from requests.
    pub remove_request_headers: Vec<String>,
    /// Headers to add or set on responses.
    pub add_response_headers: Vec<AddHeader>,
    /// Headers to remove from responses.
    pub remove_response_headers: Vec<String>,
    /// Copies of requests.
    pub mirrors: Vec<MirrorPolicy>,
    /// Cross-origin rules.
    pub cors: Option<Cors>,
    /// Services that must allow each request.
    pub external_auth: Vec<ExternalAuth>,
    /// Request matches in addition to the rule's own.
    pub matches: Vec<HttpRouteMatchFilter>,
    /// Objects that are sent to extension servers with the route.
    pub extension_refs: Vec<UnstructuredRef>,
}

/// The location of a filter: its rule and its index there.
#[derive(Clone, Copy, Debug)]
pub struct FilterLocation<'p> {
    /// The IR name of the rule, used to name what the filter generates. Empty for the filters of a backendRef.
    pub rule: &'p str,
    /// Its index in the list of filters.
    pub index: usize,
}

impl FilterLocation<'_> {
    /// Whether the filter is on a backendRef.
    const fn is_of_backend(&self) -> bool {
        self.rule.is_empty()
    }

    /// The index of the rule, which ends its name. `None` on a backendRef.
    fn rule_index(&self) -> Option<usize> {
        self.rule.rsplit('/').next()?.parse().ok()
    }
}

/// One kind of filter.
struct FilterHandler {
    /// The filter's `type`.
    kind: &'static str,
    /// Whether GRPCRoutes have it too.
    grpc: bool,
    /// What its faults do.
    effect: RuleEffect,
    /// Applies the filter to the accumulated `Filters`. Fault paths are relative to the filter.
    apply: fn(&RouteScope<'_, '_>, FilterLocation<'_>, &HttpRouteRuleFilter, &mut Filters) -> Vec<RouteFault>,
}

/// Every kind of filter we serve.
const HANDLERS: &[FilterHandler] = &[
    FilterHandler {
        kind: "RequestHeaderModifier",
        grpc: true,
        effect: RuleEffect::Fails,
        apply: header_modifier::requests,
    },
    FilterHandler {
        kind: "ResponseHeaderModifier",
        grpc: true,
        effect: RuleEffect::Fails,
        apply: header_modifier::responses,
    },
    FilterHandler {
        kind: "RequestRedirect",
        grpc: false,
        effect: RuleEffect::Fails,
        apply: redirect::apply,
    },
    FilterHandler {
        kind: "URLRewrite",
        grpc: false,
        effect: RuleEffect::Fails,
        apply: url_rewrite::apply,
    },
    FilterHandler {
        kind: "RequestMirror",
        grpc: true,
        // A mirror protects nothing.
        effect: RuleEffect::DropsMirror,
        apply: mirror::apply,
    },
    FilterHandler {
        kind: "CORS",
        grpc: false,
        effect: RuleEffect::Fails,
        apply: cors::apply,
    },
    FilterHandler {
        kind: "ExternalAuth",
        grpc: false,
        effect: RuleEffect::Fails,
        apply: external_auth::apply,
    },
    FilterHandler {
        kind: "ExtensionRef",
        grpc: true,
        effect: RuleEffect::Fails,
        apply: extension_ref::apply,
    },
];

/// The combined effect of the filters of a rule (IR name `rule`) or backendRef, and their faults. Fault paths are
/// relative to the rule.
pub fn filters(scope: &RouteScope<'_, '_>, rule: &str, list: &[HttpRouteRuleFilter]) -> (Filters, Vec<RouteFault>) {
    let (filters, faults) = translate(scope, rule, list);
    (filters, faults.into_iter().map(|found| found.fault).collect())
}

/// [`filters`], with the effect of each fault.
pub(in crate::routes) fn translate(
    scope: &RouteScope<'_, '_>,
    rule: &str,
    list: &[HttpRouteRuleFilter],
) -> (Filters, Vec<RuleFault>) {
    let mut filters = Filters::default();
    let mut faults: Vec<RuleFault> = Vec::new();
    // For each mirror, the index of its filter.
    let mut mirror_indexes = Vec::new();
    let mut has_invalid_mirror_host = false;
    for (index, filter) in list.iter().enumerate() {
        let has_response = filters.direct_response.is_some();
        if has_response && !follows_response(&filter.r#type, faults.iter().any(RuleFault::fails)) {
            continue;
        }
        let place = FilterLocation { rule, index };
        let mut found = apply_filter(scope, place, filter, &mut filters);
        mirror_indexes.resize(filters.mirrors.len(), index);

        let may_modify_mirrors = found.is_empty() && !has_response && !place.is_of_backend();
        if may_modify_mirrors && let Err(fault) = extension_ref::modify_mirrors(scope, filter, &mut filters) {
            has_invalid_mirror_host = true;
            found.push(fault.with_effect(RuleEffect::DropsMirror));
        }
        faults.extend(found.into_iter().map(|fault| fault.within_item("filters", index)));
    }

    // These steps need all filters, whatever their order.
    filters.matches = extension_ref::matches(scope, list);
    faults.extend(
        conflicts::between(scope.kind, &mut filters)
            .into_iter()
            .map(RuleFault::from),
    );
    if has_invalid_mirror_host {
        filters.mirrors.clear();
    }
    for (mut mirror, index) in std::mem::take(&mut filters.mirrors).into_iter().zip(mirror_indexes) {
        match mirror::complete(scope, &filters, &mut mirror) {
            Ok(()) => filters.mirrors.push(mirror),
            Err(fault) => faults.push(fault.within_item("filters", index).with_effect(RuleEffect::DropsMirror)),
        }
    }
    faults.extend(grpc_json_transcoder::adapt(&mut filters).map(RuleFault::from));
    (filters, faults)
}

/// Applies one filter with the handler of its type. Fault paths are relative to the filter.
fn apply_filter(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    filter: &HttpRouteRuleFilter,
    filters: &mut Filters,
) -> Vec<RuleFault> {
    let Some(handler) = handlers_for(scope.kind).find(|handler| handler.kind == filter.r#type.as_str()) else {
        return vec![filters.fail_closed(unsupported_type(scope.kind, &filter.r#type)).into()];
    };
    let faults = (handler.apply)(scope, place, filter, filters);
    faults
        .into_iter()
        .map(|fault| fault.with_effect(handler.effect))
        .collect()
}

/// The filters that routes of this kind support.
fn handlers_for(kind: RouteKind) -> impl Iterator<Item = &'static FilterHandler> {
    HANDLERS
        .iter()
        .filter(move |handler| handler.grpc || kind != RouteKind::Grpc)
}

fn unsupported_type(kind: RouteKind, filter_type: &HttpRouteFilterType) -> RouteFault {
    let supported: Vec<&str> = handlers_for(kind).map(|handler| handler.kind).collect();
    let message = format!(
        "filter type {:?} is not supported; use one of {}",
        filter_type.as_str(),
        supported.join(", ")
    );
    RouteFault::unsupported(FieldPath::field("type"), message)
}

/// Whether an `extensionRef` names an HTTPRouteFilter, and not an object for an extension server.
fn is_http_route_filter(reference: &LocalObjectReference) -> bool {
    reference.group == HttpRouteFilterResource::GROUP && reference.kind == HttpRouteFilterResource::KIND
}

/// Whether a filter of this type is processed after a direct response. `is_refusal` is whether that response is the 500
/// of an earlier filter that can't be applied.
const fn follows_response(kind: &HttpRouteFilterType, is_refusal: bool) -> bool {
    match kind {
        HttpRouteFilterType::ExternalAuth => true,
        // A CORS filter adds a match for preflight requests, which must not depend on the filters before it.
        HttpRouteFilterType::Cors => is_refusal,
        // These respond themselves, or apply only to forwarded requests.
        HttpRouteFilterType::RequestHeaderModifier
        | HttpRouteFilterType::UrlRewrite
        | HttpRouteFilterType::RequestMirror
        | HttpRouteFilterType::RequestRedirect => false,
        _ => !is_refusal,
    }
}

impl Filters {
    /// Makes the rule respond with 500, because a filter can't be applied.
    fn fail_closed(&mut self, fault: RouteFault) -> RouteFault {
        self.direct_response = Some(CustomResponse {
            status_code: Some(500),
            ..CustomResponse::default()
        });
        fault
    }

    /// Applies the filters to an IR route.
    pub fn apply_to(&self, route: &mut IrRoute) {
        let Self {
            direct_response,
            redirect,
            credential_injection,
            backend_priority: _,
            grpc_json_transcoder,
            mirror_hostname: _,
            url_rewrite,
            add_request_headers,
            remove_request_headers,
            add_response_headers,
            remove_response_headers,
            mirrors,
            cors,
            external_auth,
            matches: _,
            extension_refs,
        } = self;
        route.direct_response = direct_response.clone().map(Box::new);
        route.redirect = redirect.clone().map(Box::new);
        route.credential_injection = credential_injection.clone().map(Box::new);
        route.grpc_json_transcoder = grpc_json_transcoder.clone().map(Box::new);
        route.url_rewrite = url_rewrite.clone().map(Box::new);
        route.add_request_headers.clone_from(add_request_headers);
        route.remove_request_headers.clone_from(remove_request_headers);
        route.add_response_headers.clone_from(add_response_headers);
        route.remove_response_headers.clone_from(remove_response_headers);
        route.mirrors.clone_from(mirrors);
        route.cors = cors.clone().map(Box::new);
        route.external_auth.clone_from(external_auth);
        route.extension_refs.clone_from(extension_refs);
    }
}
