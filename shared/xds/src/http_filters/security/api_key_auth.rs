//! API key authentication. The filter is disabled by default; each route that uses it sets its own keys.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::api_key_auth::{ApiKeyAuth, ApiKeyCredential, ExtractFrom};

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::extensions::filters::http::api_key_auth::v3::{
    ApiKeyAuth as Filter, ApiKeyAuthPerRoute, Credential, Forwarding, KeySource,
};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::problem::BuildError;

const NAME: &str = "envoy.filters.http.api_key_auth";

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    ..HttpFilterKind::new(NAME, chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    // Envoy takes from here whatever a route leaves unset, so no route's settings may be here.
    let is_needed = chained.routes.iter().any(|route| keys(route).is_some());
    if !is_needed {
        return Ok(Vec::new());
    }
    Ok(vec![kind::disabled(NAME, &Filter::default())])
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if let Some(auth) = keys(source) {
        route
            .typed_per_filter_config
            .insert(NAME.to_owned(), pack(&options(auth)));
    }
}

fn keys(source: &HttpRoute) -> Option<&ApiKeyAuth> {
    source.security.as_ref()?.api_key_auth.as_deref()
}

fn options(source: &ApiKeyAuth) -> ApiKeyAuthPerRoute {
    let ApiKeyAuth {
        credentials,
        extract_from,
        forward_client_id_header,
        sanitize,
    } = source;
    let header = forward_client_id_header.clone().unwrap_or_default();
    let hide_credentials = sanitize.unwrap_or_default();
    let forwarding = if header.is_empty() && !hide_credentials {
        None
    } else {
        Some(Forwarding {
            header,
            hide_credentials,
        })
    };
    ApiKeyAuthPerRoute {
        credentials: credentials.iter().map(credential).collect(),
        key_sources: extract_from.iter().flat_map(key_sources).collect(),
        forwarding,
        ..ApiKeyAuthPerRoute::default()
    }
}

fn credential(source: &ApiKeyCredential) -> Credential {
    let ApiKeyCredential { client, key } = source;
    Credential {
        key: String::from_utf8_lossy(key.as_slice()).into_owned(),
        client: String::from_utf8_lossy(client.as_slice()).into_owned(),
    }
}

fn key_sources(source: &ExtractFrom) -> impl Iterator<Item = KeySource> + '_ {
    let ExtractFrom {
        headers,
        params,
        cookies,
    } = source;
    let headers = headers.iter().map(|header| KeySource {
        header: header.clone(),
        ..KeySource::default()
    });
    let params = params.iter().map(|query| KeySource {
        query: query.clone(),
        ..KeySource::default()
    });
    let cookies = cookies.iter().map(|cookie| KeySource {
        cookie: cookie.clone(),
        ..KeySource::default()
    });
    headers.chain(params).chain(cookies)
}
