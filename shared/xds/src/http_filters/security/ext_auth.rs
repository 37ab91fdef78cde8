//! External authorization: one filter for each service, disabled until a route enables it.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::ext_auth::{
    BodyToExtAuth, ContextExtention, ExtAuth, GrpcExtAuthService, HttpExtAuthService,
};

use crate::cluster::external_service::ExternalService;
use crate::http_filters::kind::{self, HttpFilterKind};
use crate::http_filters::security::client_headers::AuthorizerHeaders;
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::metadata::NAMESPACE;
use crate::message::pb::core::{ApiVersion, GrpcService, HttpUri};
use crate::message::pb::extensions::filters::http::ext_authz::v3::ext_authz_per_route::Override;
use crate::message::pb::extensions::filters::http::ext_authz::v3::{
    BufferSettings, CheckSettings, ExtAuthz, ExtAuthzPerRoute, HttpService, ext_authz,
};
use crate::message::pb::extensions::filters::http::set_filter_state::v3::Config as SetFilterState;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::pb::types::{HttpStatus, StatusCode};
use crate::message::string_match::header_names;
use crate::message::values::{cluster_grpc_service, duration};
use crate::problem::BuildError;

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    validate,
    effect: "calls an external authorization service, which may deny the request",
    ..HttpFilterKind::new("envoy.filters.http.ext_authz", chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let services = kind::first_by_name(
        chained.routes.iter().filter_map(|route| ext_auth_settings(route)),
        |auth| &auth.name,
    );
    let mut filters = Vec::new();
    for auth in services {
        // Routes whose filter config can't be built are closed.
        let Ok(call) = filter(auth) else { continue };
        let headers = authorizer_headers(auth);
        let recompute = SetFilterState {
            clear_route_cache: true,
            ..SetFilterState::default()
        };
        filters.extend(headers.filters());
        filters.push(call);
        filters.extend(recomputing_filter(auth, &headers).map(|name| kind::disabled(&name, &recompute)));
    }
    Ok(filters)
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if let Some(auth) = ext_auth_settings(source) {
        let entry = |ContextExtention { name, value }: &ContextExtention| {
            (name.clone(), String::from_utf8_lossy(value.as_slice()).into_owned())
        };
        let settings = CheckSettings {
            context_extensions: auth.context_extensions.iter().map(entry).collect(),
            ..CheckSettings::default()
        };
        let config = ExtAuthzPerRoute {
            r#override: Some(Override::CheckSettings(settings)),
        };
        route.typed_per_filter_config.insert(filter_name(auth), pack(&config));
        let headers = authorizer_headers(auth);
        for name in headers.filter_names().chain(recomputing_filter(auth, &headers)) {
            kind::enable(route, name);
        }
    }
}

fn authorizer_headers(source: &ExtAuth) -> AuthorizerHeaders<'_> {
    let to_backend = source
        .http
        .as_ref()
        .map(|http| http.headers_to_backend.as_slice())
        .unwrap_or_default();
    AuthorizerHeaders::new(KIND.name, &source.name, &source.headers_to_ext_auth, to_backend)
}

/// The name of the filter that recomputes the route after the call, if one is needed. `ext_authz` itself does that only
/// for headers that it overwrites.
fn recomputing_filter(source: &ExtAuth, headers: &AuthorizerHeaders<'_>) -> Option<String> {
    (source.recompute_route == Some(true) && headers.adds_any()).then(|| format!("{}/recompute", filter_name(source)))
}

/// Checks that the route's external authorization config can be built.
fn validate(source: &HttpRoute, _: &HttpListener) -> Result<(), BuildError> {
    ext_auth_settings(source).map_or(Ok(()), |auth| filter(auth).map(drop))
}

/// The authorization service.
pub(crate) fn service(source: &ExtAuth) -> Option<ExternalService<'_>> {
    let http = source.http.as_ref().map(|http| &http.destination);
    let destination = http.or_else(|| source.grpc.as_ref().map(|grpc| &grpc.destination))?;
    Some(ExternalService {
        destination: Some(destination),
        url: "",
        traffic: source.traffic.as_deref(),
    })
}

fn ext_auth_settings(source: &HttpRoute) -> Option<&ExtAuth> {
    source.security.as_ref()?.ext_auth.as_deref()
}

fn filter_name(source: &ExtAuth) -> String {
    format!("{}/{}", KIND.name, source.name)
}

fn filter(source: &ExtAuth) -> Result<HttpFilter, BuildError> {
    let ExtAuth {
        name: _,
        grpc,
        http,
        traffic: _,
        headers_to_ext_auth,
        body_to_ext_auth,
        timeout,
        fail_open,
        recompute_route,
        include_route_metadata,
        context_extensions: _,
        status_on_error,
    } = source;
    let missing = || BuildError::new("security.extAuth", "no authorization service is set");
    let called = service(source).ok_or_else(missing)?;
    let timeout = duration(timeout.unwrap_or(ExtAuth::DEFAULT_TIMEOUT));
    if let Some(code) = status_on_error.filter(|code| StatusCode::try_from(*code).is_err()) {
        return Err(BuildError::new(
            "security.extAuth",
            format!("{code} is not a status code that Envoy supports"),
        ));
    }
    let retry_policy = called.retry_policy()?;
    let cluster = called.cluster_name()?;
    let services = if let Some(http) = http {
        let headers = authorizer_headers(source);
        let server_uri = HttpUri {
            uri: uri(http),
            timeout: Some(timeout),
            ..called.http_uri()?
        };
        ext_authz::Services::HttpService(HttpService {
            server_uri: Some(server_uri),
            path_prefix: absolute(&http.path),
            path_override: absolute(&http.path_override),
            authorization_request: headers.request(),
            authorization_response: headers.response(),
            retry_policy,
        })
    } else {
        let GrpcExtAuthService {
            destination: _,
            authority,
        } = grpc.as_ref().ok_or_else(missing)?;
        ext_authz::Services::GrpcService(GrpcService {
            timeout: Some(timeout),
            retry_policy,
            ..cluster_grpc_service(&cluster, authority)
        })
    };
    let config = ExtAuthz {
        transport_api_version: ApiVersion::V3.into(),
        failure_mode_allow: fail_open.unwrap_or_default(),
        clear_route_cache: recompute_route.unwrap_or_default(),
        route_metadata_context_namespaces: include_route_metadata
            .unwrap_or_default()
            .then(|| NAMESPACE.to_owned())
            .into_iter()
            .collect(),
        with_request_body: body_to_ext_auth.as_ref().map(
            |BodyToExtAuth {
                 max_request_bytes,
                 pack_as_bytes,
             }| {
                BufferSettings {
                    max_request_bytes: *max_request_bytes,
                    pack_as_bytes: *pack_as_bytes,
                    ..BufferSettings::default()
                }
            },
        ),
        allowed_headers: header_names(headers_to_ext_auth),
        status_on_error: status_on_error.map(|code| HttpStatus { code }),
        services: Some(services),
        ..ExtAuthz::default()
    };
    Ok(kind::disabled(&filter_name(source), &config))
}

/// The service's URI. Envoy sends requests to the cluster, and only takes the host from the URI.
fn uri(source: &HttpExtAuthService) -> String {
    let HttpExtAuthService {
        destination: _,
        authority,
        path,
        path_override,
        headers_to_backend: _,
    } = source;
    let path = if path_override.is_empty() { path } else { path_override };
    format!("http://{authority}{}", absolute(path))
}

/// Adds the leading `/` that Envoy requires. An empty path stays empty.
fn absolute(path: &str) -> String {
    let slash = if path.is_empty() || path.starts_with('/') {
        ""
    } else {
        "/"
    };
    format!("{slash}{path}")
}
