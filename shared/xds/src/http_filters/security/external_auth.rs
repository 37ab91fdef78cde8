//! The ExternalAuth filters of rules and backendRefs: Envoy's `ext_authz`, under a name of its own.
//!
//! A route's owner chooses the service, which can respond to the client and change the request. So it only gets requests
//! that the SecurityPolicy has let in.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::external_auth::{ExternalAuth, HttpExternalAuth};
use gateway_ir::route::http::HttpRoute;

use crate::cluster::external_service::{ExternalService, TIMEOUT};
use crate::http_filters::kind::{self, HttpFilterKind};
use crate::http_filters::security::client_headers::AuthorizerHeaders;
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::pb::core::{ApiVersion, GrpcService, HttpUri, http_uri};
use crate::message::pb::extensions::filters::http::ext_authz::v3::{
    AuthorizationResponse, BufferSettings, ExtAuthz, HttpService, ext_authz,
};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::matcher::string_matcher::MatchPattern;
use crate::message::pb::matcher::{ListStringMatcher, StringMatcher};
use crate::message::pb::mutation_rules::HeaderMutationRules;
use crate::message::pb::route::route::Action;
use crate::message::pb::route::route_action::ClusterSpecifier;
use crate::message::pb::route::{Route, RouteAction};
use crate::message::string_match::{header_names, trusted_regex};
use crate::message::values::{boolean, cluster_grpc_service, duration};
use crate::problem::BuildError;

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    numbered: true,
    effect: "calls the service of the rule's ExternalAuth filter, which may deny the request",
    ..HttpFilterKind::new("envoy.filters.http.external_auth", chain)
};

/// Headers that describe the service's own response. They would corrupt the request.
const RESPONSE_ONLY_HEADERS: &str =
    "content-(length|type|encoding)|transfer-encoding|connection|keep-alive|upgrade|te|trailer";

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let all = chained.routes.iter().flat_map(|route| route.all_external_auth());
    Ok(all
        .flat_map(|auth| {
            authorizer_headers(auth)
                .filters()
                .chain([filter(auth)])
                .collect::<Vec<_>>()
        })
        .collect())
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    for name in source.external_auth.iter().flat_map(filter_names) {
        kind::enable(route, name);
    }
    // A backend with filters is a weighted cluster, which Envoy picks before it runs any filter.
    let Some(Action::Route(RouteAction {
        cluster_specifier: Some(ClusterSpecifier::WeightedClusters(weighted)),
        ..
    })) = &mut route.action
    else {
        return;
    };
    for cluster in &mut weighted.clusters {
        let filters = source.backend_filters().filter(|(name, _)| *name == cluster.name);
        let names: Vec<String> = filters
            .flat_map(|(_, filters)| &filters.external_auth)
            .flat_map(filter_names)
            .collect();
        cluster
            .typed_per_filter_config
            .extend(names.into_iter().map(|name| (name, kind::enabling_config())));
    }
}

/// The names of all Envoy filters that `source` needs.
fn filter_names(source: &ExternalAuth) -> Vec<String> {
    authorizer_headers(source)
        .filter_names()
        .chain([filter_name(source)])
        .collect()
}

fn authorizer_headers(source: &ExternalAuth) -> AuthorizerHeaders<'_> {
    let to_backend = source
        .http
        .as_ref()
        .map(|http| http.response_headers.as_slice())
        .unwrap_or_default();
    AuthorizerHeaders::new(KIND.name, &source.destination.name, &source.request_headers, to_backend)
}

/// The route's authorization services.
pub(crate) fn services(source: &HttpRoute) -> impl Iterator<Item = ExternalService<'_>> {
    source.all_external_auth().map(|it| ExternalService {
        destination: Some(&it.destination),
        url: "",
        traffic: None,
    })
}

fn filter_name(source: &ExternalAuth) -> String {
    format!("{}/{}", KIND.name, source.destination.name)
}

fn filter(source: &ExternalAuth) -> HttpFilter {
    let ExternalAuth {
        destination,
        authority,
        http,
        request_headers,
        max_body_bytes,
    } = source;
    let cluster_name = destination.name.to_string();
    let timeout = Some(duration(TIMEOUT));
    let headers = authorizer_headers(source);
    let services = match http {
        Some(HttpExternalAuth {
            path_prefix,
            response_headers: _,
        }) => ext_authz::Services::HttpService(HttpService {
            server_uri: Some(HttpUri {
                uri: format!("http://{authority}"),
                timeout,
                http_upstream_type: Some(http_uri::HttpUpstreamType::Cluster(cluster_name)),
            }),
            path_prefix: path_prefix.clone(),
            authorization_request: headers.request(),
            authorization_response: headers.response().or_else(|| {
                Some(AuthorizationResponse {
                    allowed_upstream_headers: Some(any()),
                    ..AuthorizationResponse::default()
                })
            }),
            ..HttpService::default()
        }),
        None => ext_authz::Services::GrpcService(GrpcService {
            timeout,
            ..cluster_grpc_service(&cluster_name, authority)
        }),
    };
    let copies_all = http.as_ref().is_some_and(|http| http.response_headers.is_empty());
    let config = ExtAuthz {
        transport_api_version: ApiVersion::V3.into(),
        allowed_headers: header_names(request_headers),
        with_request_body: max_body_bytes.map(|max_request_bytes| BufferSettings {
            max_request_bytes,
            ..BufferSettings::default()
        }),
        // These rules also keep `host` and Envoy's own headers as they are.
        decoder_header_mutation_rules: copies_all.then(|| HeaderMutationRules {
            disallow_system: Some(boolean(true)),
            disallow_expression: Some(trusted_regex(RESPONSE_ONLY_HEADERS)),
            ..HeaderMutationRules::default()
        }),
        services: Some(services),
        ..ExtAuthz::default()
    };
    kind::disabled(&filter_name(source), &config)
}

/// Matches every header.
fn any() -> ListStringMatcher {
    let match_pattern = Some(MatchPattern::SafeRegex(trusted_regex(".*")));
    ListStringMatcher {
        patterns: vec![StringMatcher {
            match_pattern,
            ..StringMatcher::default()
        }],
    }
}
