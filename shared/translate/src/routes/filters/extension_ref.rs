//! The ExtensionRef filter: refers to an HTTPRouteFilter in the route's namespace, or to an object for an extension
//! server.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route_rule_filter::{HttpRouteFilterType, HttpRouteRuleFilter};
use gateway_api::gateway_api::references::LocalObjectReference;
use gateway_api::http_route_filter::{HttpRouteFilterResource, HttpRouteFilterResourceSpec, HttpRouteMatchFilter};
use gateway_api::kubernetes::metadata::{Object, ObjectKey};
use gateway_api::unknown_fields;

use crate::decision::RouteFault;
use crate::routes::filters::{
    FilterLocation, Filters, backend_priority, credential_injection, direct_response, grpc_json_transcoder,
    is_http_route_filter, mirror, url_rewrite_extended,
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
    let result = match &filter.extension_ref {
        Some(reference) if is_http_route_filter(reference) => apply_referenced_filter(scope, place, reference, filters),
        Some(reference) => add_extension_object(scope, reference, filters),
        None => {
            let fault =
                RouteFault::unsupported(FieldPath::root(), "a filter of type ExtensionRef requires extensionRef");
            Err(filters.fail_closed(fault))
        }
    };
    match result {
        Ok(()) => Vec::new(),
        Err(fault) => vec![fault.within("extensionRef")],
    }
}

/// Looks up the HTTPRouteFilter that `reference` names, and applies it.
fn apply_referenced_filter(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    reference: &LocalObjectReference,
    filters: &mut Filters,
) -> Result<(), RouteFault> {
    let key = ObjectKey::new(&scope.route.namespace, &reference.name);
    let Some(object) = scope.view.http_route_filter(&key) else {
        return Err(filters.fail_closed(missing_object(&reference.kind, &key)));
    };
    apply_http_route_filter(scope, place, &key, object, filters).map_err(|fault| fault.in_http_route_filter(&key))
}

/// Adds the object that `reference` names to those that are sent to extension servers with the route.
fn add_extension_object(
    scope: &RouteScope<'_, '_>,
    reference: &LocalObjectReference,
    filters: &mut Filters,
) -> Result<(), RouteFault> {
    let LocalObjectReference { group, kind, name } = reference;
    let servers = &scope.view.config().extension_servers;
    if !servers
        .iter()
        .any(|server| server.handles_filter_or_backend(group, kind))
    {
        let message = format!(
            "{group}/{kind} is not a supported filter kind; use {}/{}, or list the kind in extensionManager.resources \
             of the EnvoyGateway configuration",
            HttpRouteFilterResource::GROUP,
            HttpRouteFilterResource::KIND
        );
        return Err(filters.fail_closed(RouteFault::unsupported(FieldPath::field("kind"), message)));
    }

    let key = ObjectKey::new(&scope.route.namespace, name);
    let Some(object) = scope.view.extension_object(group, kind, &key) else {
        return Err(filters.fail_closed(missing_object(kind, &key)));
    };
    filters.extension_refs.push(object.into());
    Ok(())
}

fn missing_object(kind: &str, key: &ObjectKey) -> RouteFault {
    let message = format!("there is no {kind} {key}: create it, or correct the reference");
    RouteFault::reference(FieldPath::field("name"), reason::UNSUPPORTED_VALUE, message)
}

/// The matches that the HTTPRouteFilters in `list` add to a rule, whatever their order and their faults. If several have
/// matches, the rule returns 500 for all of them.
pub(in crate::routes) fn matches(
    scope: &RouteScope<'_, '_>,
    list: &[HttpRouteRuleFilter],
) -> Vec<HttpRouteMatchFilter> {
    let mut matches = Vec::new();
    for filter in list {
        if let Some(object) = http_route_filter(scope, filter) {
            matches.extend(object.spec.matches.iter().cloned());
        }
    }
    matches
}

/// The HTTPRouteFilter that `filter` refers to, if it exists.
pub(super) fn http_route_filter<'a>(
    scope: &RouteScope<'_, 'a>,
    filter: &HttpRouteRuleFilter,
) -> Option<&'a HttpRouteFilterResource> {
    let reference = filter.extension_ref.as_ref()?;
    if filter.r#type != HttpRouteFilterType::ExtensionRef || !is_http_route_filter(reference) {
        return None;
    }
    let key = ObjectKey::new(&scope.route.namespace, &reference.name);
    Some(scope.view.http_route_filter(&key)?)
}

/// Applies `requestMirror` of the HTTPRouteFilter that `filter` refers to, if there is one.
///
/// # Errors
/// It is invalid. The path is relative to `filter`.
pub(super) fn modify_mirrors(
    scope: &RouteScope<'_, '_>,
    filter: &HttpRouteRuleFilter,
    filters: &mut Filters,
) -> Result<(), RouteFault> {
    let Some(object) = http_route_filter(scope, filter) else {
        return Ok(());
    };
    let Some(modifier) = &object.spec.request_mirror else {
        return Ok(());
    };
    mirror::modify(modifier, filters).map_err(|fault| fault.in_http_route_filter(&object.key()).within("extensionRef"))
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
        // `modify_mirrors` applies it, because its faults have another effect.
        request_mirror: _,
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
