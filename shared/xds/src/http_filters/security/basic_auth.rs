//! Basic authentication: one filter for each list of users, disabled until a route enables it.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::security::basic_auth::BasicAuth;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::extensions::filters::http::basic_auth::v3::{BasicAuth as Filter, BasicAuthPerRoute};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::Route;
use crate::message::values::inline_bytes;
use crate::problem::BuildError;

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    ..HttpFilterKind::new("envoy.filters.http.basic_auth", chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let used = chained.routes.iter().filter_map(|route| users(route));
    let lists = kind::first_by_name(used, |auth| &auth.name);
    Ok(lists.into_iter().map(filter).collect())
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if let Some(auth) = users(source) {
        let config = BasicAuthPerRoute {
            users: Some(inline_bytes(auth.users.as_slice())),
        };
        route.typed_per_filter_config.insert(filter_name(auth), pack(&config));
    }
}

fn users(source: &HttpRoute) -> Option<&BasicAuth> {
    source.security.as_ref()?.basic_auth.as_deref()
}

fn filter_name(source: &BasicAuth) -> String {
    format!("{}/{}", KIND.name, source.name)
}

fn filter(source: &BasicAuth) -> HttpFilter {
    let BasicAuth {
        name: _,
        users,
        forward_username_header,
    } = source;
    let config = Filter {
        users: Some(inline_bytes(users.as_slice())),
        forward_username_header: forward_username_header.clone().unwrap_or_default(),
        ..Filter::default()
    };
    kind::disabled(&filter_name(source), &config)
}
