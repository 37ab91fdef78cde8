//! The ExternalAuth filter: a service allows or denies each request of a rule or backendRef.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::http_route_rule_filter::{
    ForwardBodyConfig, GrpcAuthConfig, HttpAuthConfig, HttpExternalAuthFilter, HttpRouteExternalAuthProtocol,
    HttpRouteRuleFilter,
};
use gateway_api::names::hash;
use gateway_ir::destination::{AppProtocol, DestinationAddressType, DestinationSetting, RouteDestination};
use gateway_ir::route::external_auth::{ExternalAuth, HttpExternalAuth};

use crate::backends::{self, BackendTarget, Referrer};
use crate::decision::RouteFault;
use crate::routes::filters::{FilterLocation, Filters};
use crate::routes::reason;
use crate::routes::scope::RouteScope;

/// The position of a backendRef's first filter. A rule has at most 16 filters, which run first.
const FIRST_OF_BACKEND: usize = 16;

/// Adds an authorization service. Every fault makes the rule, or the backend's share of it, respond with 500.
pub fn apply(
    scope: &RouteScope<'_, '_>,
    place: FilterLocation<'_>,
    filter: &HttpRouteRuleFilter,
    filters: &mut Filters,
) -> Vec<RouteFault> {
    let missing = || {
        RouteFault::accepted(
            FieldPath::root(),
            reason::UNSUPPORTED_VALUE,
            "type ExternalAuth requires this field",
        )
    };
    let spec = filter.external_auth.as_deref().ok_or_else(missing);
    let position = filters.external_auth.len() + if place.is_of_backend() { FIRST_OF_BACKEND } else { 0 };
    match spec.and_then(|spec| external_auth(scope, spec, position)) {
        Ok(auth) => {
            filters.external_auth.push(auth);
            Vec::new()
        }
        Err(fault) => vec![fault.within("externalAuth")],
    }
}

fn external_auth(
    scope: &RouteScope<'_, '_>,
    spec: &HttpExternalAuthFilter,
    position: usize,
) -> Result<ExternalAuth, RouteFault> {
    let HttpExternalAuthFilter {
        protocol,
        backend_ref,
        grpc,
        http,
        forward_body,
    } = spec;
    let (speaks, request_headers, http) = match protocol {
        HttpRouteExternalAuthProtocol::Grpc => {
            let GrpcAuthConfig { allowed_headers } = grpc.clone().unwrap_or_default();
            (AppProtocol::Grpc, allowed_headers, None)
        }
        HttpRouteExternalAuthProtocol::Http => {
            let HttpAuthConfig {
                path,
                allowed_headers,
                allowed_response_headers,
            } = http.clone().unwrap_or_default();
            let path = path.as_deref().unwrap_or_default().trim_matches('/');
            let path_prefix = if path.is_empty() {
                String::new()
            } else {
                format!("/{path}")
            };
            let http = HttpExternalAuth {
                path_prefix,
                response_headers: allowed_response_headers,
            };
            (AppProtocol::Http, allowed_headers, Some(http))
        }
    };
    let ForwardBodyConfig { max_size } = forward_body.clone().unwrap_or_default();
    let max_size = u32::try_from(max_size.unwrap_or_default()).map_err(|_| {
        let message = format!("must be a number of bytes from 0 to {}", u32::MAX);
        RouteFault::accepted(
            FieldPath::field("maxSize").within("forwardBody"),
            reason::UNSUPPORTED_VALUE,
            message,
        )
    })?;
    let setting =
        service(scope, speaks, &BackendTarget::from(backend_ref)).map_err(|fault| fault.within("backendRef"))?;
    let by_name = setting
        .endpoints
        .first()
        .filter(|_| setting.address_type == Some(DestinationAddressType::Fqdn));
    let authority = match by_name {
        Some(endpoint) => format!("{}:{}", endpoint.host, endpoint.port),
        None => {
            let namespace = backend_ref.namespace.as_deref().unwrap_or(&scope.route.namespace);
            let port = backend_ref.port.map(|port| format!(":{port}")).unwrap_or_default();
            format!("{}.{namespace}{port}", backend_ref.name)
        }
    };
    // Named after its content, not its rule: rules share equal filters, and reordering rules swaps no services.
    let content = hash(&serde_json::to_vec(spec).unwrap_or_default(), 8);
    let name = format!("httproute/{}/external-auth/{content}/{position}", scope.route);
    let setting = DestinationSetting {
        name: format!("{name}/backend/0").into(),
        weight: Some(1),
        ..setting
    };
    Ok(ExternalAuth {
        destination: RouteDestination {
            name: name.into(),
            settings: vec![setting],
            ..RouteDestination::default()
        },
        authority,
        http,
        request_headers,
        max_body_bytes: (max_size > 0).then_some(max_size),
    })
}

/// The service's endpoints. A service without any is an unresolved reference, so that the rule fails closed.
fn service(
    scope: &RouteScope<'_, '_>,
    speaks: AppProtocol,
    target: &BackendTarget<'_>,
) -> Result<DestinationSetting, RouteFault> {
    let referrer = Referrer {
        speaks,
        ..scope.referrer()
    };
    let setting = backends::resolve(scope.view, &referrer, target).map_err(RouteFault::as_reference)?;
    // With a dynamic resolver, the client would choose the service.
    setting
        .filter(|it| !it.is_dynamic_resolver && !it.is_custom_backend)
        .ok_or_else(|| {
            let message = "an authorization service must be a Service, a ServiceImport or a Backend with endpoints";
            RouteFault::reference(FieldPath::field("name"), reason::UNSUPPORTED_VALUE, message)
        })
}
