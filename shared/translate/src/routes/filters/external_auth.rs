//! The ExternalAuth filter: a service allows or denies each request of a rule or backendRef.

use gateway_api::diagnostic::FieldPath;
use gateway_api::gateway_api::control_headers;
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
    let Some(spec) = &filter.external_auth else {
        let message = "type ExternalAuth requires this field";
        return vec![RouteFault::unsupported(FieldPath::field("externalAuth"), message)];
    };
    let first_position = if place.is_of_backend() { FIRST_OF_BACKEND } else { 0 };
    let position = first_position + filters.external_auth.len();
    match external_auth(scope, spec, position) {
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
    let ProtocolSettings {
        speaks,
        request_headers,
        http,
    } = match protocol {
        HttpRouteExternalAuthProtocol::Grpc => ProtocolSettings::from_grpc(grpc.clone().unwrap_or_default()),
        HttpRouteExternalAuthProtocol::Http => ProtocolSettings::from_http(http.clone().unwrap_or_default())?,
    };
    let max_body_bytes = max_body_bytes(forward_body.clone().unwrap_or_default())?;

    let target = BackendTarget::from(backend_ref);
    let setting = service(scope, speaks, &target).map_err(|fault| fault.within("backendRef"))?;
    let authority = authority(scope, &target, &setting);

    // Named after its content, not its rule: rules share equal filters, and reordering rules swaps no services.
    let content = hash(&serde_json::to_vec(spec).unwrap_or_default(), 8);
    let name = format!("httproute/{}/external-auth/{content}/{position}", scope.route);
    Ok(ExternalAuth {
        destination: single_backend(name, setting),
        authority,
        http,
        request_headers,
        max_body_bytes,
    })
}

/// The settings that depend on the protocol of the authorization service.
struct ProtocolSettings {
    speaks: AppProtocol,
    /// The request headers that are sent to the service.
    request_headers: Vec<String>,
    http: Option<HttpExternalAuth>,
}

impl ProtocolSettings {
    fn from_grpc(config: GrpcAuthConfig) -> Self {
        let GrpcAuthConfig { allowed_headers } = config;
        Self {
            speaks: AppProtocol::Grpc,
            request_headers: allowed_headers,
            http: None,
        }
    }

    fn from_http(config: HttpAuthConfig) -> Result<Self, RouteFault> {
        let HttpAuthConfig {
            path,
            allowed_headers,
            allowed_response_headers,
        } = config;
        if let Some((index, message)) = control_headers::copy_fault(&allowed_response_headers) {
            let path = FieldPath::root().within_item("allowedResponseHeaders", index);
            return Err(RouteFault::unsupported(path.within("http"), message));
        }
        let path_prefix = match path.as_deref().unwrap_or_default().trim_matches('/') {
            "" => String::new(),
            path => format!("/{path}"),
        };
        Ok(Self {
            speaks: AppProtocol::Http,
            request_headers: allowed_headers,
            http: Some(HttpExternalAuth {
                path_prefix,
                response_headers: allowed_response_headers,
            }),
        })
    }
}

/// How much of the request body is sent to the service; `None` if none is.
fn max_body_bytes(config: ForwardBodyConfig) -> Result<Option<u32>, RouteFault> {
    let ForwardBodyConfig { max_size } = config;
    match u32::try_from(max_size.unwrap_or_default()) {
        Ok(0) => Ok(None),
        Ok(bytes) => Ok(Some(bytes)),
        Err(_) => {
            let message = format!("must be a number of bytes from 0 to {}", u32::MAX);
            Err(RouteFault::unsupported(
                FieldPath::field("maxSize").within("forwardBody"),
                message,
            ))
        }
    }
}

/// The `:authority` of requests to the service: its DNS name, or else its name and namespace.
fn authority(scope: &RouteScope<'_, '_>, target: &BackendTarget<'_>, setting: &DestinationSetting) -> String {
    if setting.address_type == Some(DestinationAddressType::Fqdn)
        && let Some(endpoint) = setting.endpoints.first()
    {
        return format!("{}:{}", endpoint.host, endpoint.port);
    }
    let namespace = target.namespace.unwrap_or(&scope.route.namespace);
    match target.port {
        Some(port) => format!("{}.{namespace}:{port}", target.name),
        None => format!("{}.{namespace}", target.name),
    }
}

/// The destination `name`, with `setting` as its only backend.
fn single_backend(name: String, setting: DestinationSetting) -> RouteDestination {
    let setting = DestinationSetting {
        name: format!("{name}/backend/0").into(),
        weight: Some(1),
        ..setting
    };
    RouteDestination {
        name: name.into(),
        settings: vec![setting],
        ..RouteDestination::default()
    }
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
    match setting {
        // With a dynamic resolver, the client would choose the service.
        Some(setting) if !setting.is_dynamic_resolver && !setting.is_custom_backend => Ok(setting),
        _ => {
            let message = "an authorization service must be a Service, a ServiceImport or a Backend with endpoints";
            Err(RouteFault::reference(
                FieldPath::field("name"),
                reason::UNSUPPORTED_VALUE,
                message,
            ))
        }
    }
}
