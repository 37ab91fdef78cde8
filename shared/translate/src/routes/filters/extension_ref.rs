//! The ExtensionRef filter: refers to an HTTPRouteFilter in the route's namespace, or to an object for an extension
//! server.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route_rule_filter::{HttpRouteFilterType, HttpRouteRuleFilter};
use gateway_api::http_route_filter::{HttpRouteFilterResource, HttpRouteFilterResourceSpec, HttpRouteMatchFilter};
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::unknown_fields;

use crate::decision::RouteFault;
use crate::routes::filters::{
    FilterLocation, Filters, backend_priority, credential_injection, direct_response, grpc_json_transcoder, mirror,
    url_rewrite_extended,
};
use crate::routes::reason;
use crate::routes::scope::RouteScope;

/// Applies the referenced object. If it is missing or of an unknown kind, requests get a 500 response.
pub fn apply(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    filter: &HttpRouteRuleFilter,
    filters: &mut Filters,
) -> Vec<RouteFault> {
    let Some(reference) = &filter.extension_ref else {
        let message = "a filter of type ExtensionRef requires extensionRef";
        return vec![filters.fail_closed(RouteFault::accepted(
            FieldPath::field("extensionRef"),
            reason::UNSUPPORTED_VALUE,
            message,
        ))];
    };
    let ours = reference.group == HttpRouteFilterResource::GROUP && reference.kind == HttpRouteFilterResource::KIND;
    let mut servers = scope.view.config().extension_servers.iter();
    let of_extension = servers.any(|server| server.handles_filter_or_backend(&reference.group, &reference.kind));
    if !ours && !of_extension {
        let message = format!(
            "{}/{} is not a supported filter kind; use {}/{}, or list the kind in extensionManager.resources of the \
             EnvoyGateway configuration",
            reference.group,
            reference.kind,
            HttpRouteFilterResource::GROUP,
            HttpRouteFilterResource::KIND
        );
        return vec![filters.fail_closed(RouteFault::accepted(
            FieldPath::field("kind").within("extensionRef"),
            reason::UNSUPPORTED_VALUE,
            message,
        ))];
    }
    let key = ObjectKey::new(&scope.route.namespace, &reference.name);
    if !ours && let Some(found) = scope.view.extension_object(&reference.group, &reference.kind, &key) {
        filters.extension_refs.push(found.into());
        return Vec::new();
    }
    let object = if ours { scope.view.http_route_filter(&key) } else { None };
    match object {
        Some(object) => apply_http_route_filter(scope, place, &key, object, filters)
            .err()
            .map(|fault| fault.in_http_route_filter(&key).within("extensionRef"))
            .into_iter()
            .collect(),
        None => {
            let message = format!(
                "there is no {} {key}: create it, or correct the reference",
                reference.kind
            );
            vec![filters.fail_closed(RouteFault::reference(
                FieldPath::field("name").within("extensionRef"),
                reason::UNSUPPORTED_VALUE,
                message,
            ))]
        }
    }
}

/// The matches that the HTTPRouteFilters in `list` add to a rule, whatever their order and their faults. If several have
/// matches, the rule returns 500 for all of them.
pub(in crate::routes) fn matches(
    scope: &RouteScope<'_, '_>,
    list: &[HttpRouteRuleFilter],
) -> Vec<HttpRouteMatchFilter> {
    let mut matches = Vec::new();
    for filter in list
        .iter()
        .filter(|filter| filter.r#type == HttpRouteFilterType::ExtensionRef)
    {
        if let Some(reference) = &filter.extension_ref
            && reference.group == HttpRouteFilterResource::GROUP
            && reference.kind == HttpRouteFilterResource::KIND
            && let Some(object) = scope
                .view
                .http_route_filter(&ObjectKey::new(&scope.route.namespace, &reference.name))
        {
            matches.extend(object.spec.matches.iter().cloned());
        }
    }
    matches
}

/// Adds the parts of an HTTPRouteFilter, up to the first one that can't be used.
fn apply_http_route_filter(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    key: &ObjectKey,
    object: &HttpRouteFilterResource,
    filters: &mut Filters,
) -> Result<(), RouteFault> {
    let HttpRouteFilterResourceSpec {
        url_rewrite,
        direct_response,
        credential_injection,
        matches,
        backend_priority,
        grpc_json_transcoder,
        request_mirror,
    } = &object.spec;
    if !matches.is_empty() {
        if !filters.matches.is_empty() {
            let message = "a rule can have only one HTTPRouteFilter with matches: combine them into one";
            return Err(RouteFault::accepted(
                FieldPath::field("matches"),
                reason::UNSUPPORTED_VALUE,
                message,
            ));
        }
        filters.matches.clone_from(matches);
    }
    if let Some(path) = object.metadata.unknown_fields.first() {
        let path = FieldPath::field(path.trim_start_matches("spec."));
        let message = unknown_fields::message("the rules that use the filter return 500");
        return Err(filters.fail_closed(RouteFault::accepted(path, reason::UNSUPPORTED_VALUE, message)));
    }
    // The first direct response wins, and no request is forwarded.
    if filters.direct_response.is_some() {
        return Ok(());
    }
    if let Some(rewrite) = url_rewrite {
        url_rewrite_extended::merge(rewrite, filters)?;
    }
    if let Some(response) = direct_response {
        direct_response::apply(scope, response, filters)?;
    }
    if let Some(injection) = credential_injection {
        credential_injection::apply(scope, key, injection, filters)?;
    }
    if let Some(priority) = backend_priority {
        backend_priority::apply(scope, place, *priority, filters)?;
    }
    if let Some(transcoder) = grpc_json_transcoder {
        grpc_json_transcoder::apply(scope, place, key, transcoder, filters)?;
    }
    if let Some(modifier) = request_mirror {
        mirror::modify(modifier, filters)?;
    }
    Ok(())
}

impl RouteFault {
    /// Attributes the fault to the HTTPRouteFilter `key`. The path inside that object moves into the message, and the
    /// path in the route ends at the reference.
    fn in_http_route_filter(mut self, key: &ObjectKey) -> Self {
        let inside = std::mem::take(&mut self.diagnostic.path);
        if inside.is_root() {
            self.diagnostic.message = format!("HTTPRouteFilter {key}: {}", self.diagnostic.message);
            return self;
        }
        self.diagnostic.message = format!("HTTPRouteFilter {key}, spec.{inside}: {}", self.diagnostic.message);
        self.with_origin(HttpRouteFilterResource::KIND, key, inside.within("spec"))
    }
}
