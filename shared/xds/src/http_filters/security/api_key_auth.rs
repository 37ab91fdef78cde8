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
    let wanted = chained.routes.iter().any(|route| keys(route).is_some());
    Ok(wanted
        .then(|| kind::disabled(NAME, &Filter::default()))
        .into_iter()
        .collect())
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
    ApiKeyAuthPerRoute {
        credentials: credentials.iter().map(credential).collect(),
        key_sources: extract_from.iter().flat_map(places).collect(),
        forwarding: (!header.is_empty() || hide_credentials).then_some(Forwarding {
            header,
            hide_credentials,
        }),
        ..ApiKeyAuthPerRoute::default()
    }
}

fn credential(source: &ApiKeyCredential) -> Credential {
    let ApiKeyCredential { client, key } = source;
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    Credential {
        key: text(key.as_slice()),
        client: text(client.as_slice()),
    }
}

fn places(source: &ExtractFrom) -> impl Iterator<Item = KeySource> + '_ {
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
