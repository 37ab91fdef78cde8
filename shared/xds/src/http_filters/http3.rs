//! The `alt-svc` header of HTTP/3 backends: Envoy records it for the cluster, and then removes it from the response.

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::core::HeaderValueOption;
use crate::message::pb::extensions::filters::http::alternate_protocols_cache::v3::FilterConfig;
use crate::message::pb::extensions::filters::http::header_mutation::v3::{
    HeaderMutation as MutationFilter, HeaderMutationPerRoute, Mutations,
};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::mutation_rules::HeaderMutation;
use crate::message::pb::mutation_rules::header_mutation::Action;
use crate::message::pb::route::Route;
use crate::problem::BuildError;

const HEADER: &str = "alt-svc";
const CACHE_NAME: &str = "envoy.filters.http.alternate_protocols_cache";
/// It begins with the cache filter's name, so that `filterOrder` moves the two together.
const REMOVAL_NAME: &str = "envoy.filters.http.alternate_protocols_cache.alt_svc";

/// Comes before [`CACHE`], and so sees responses after it.
pub(super) const REMOVAL: HttpFilterKind = HttpFilterKind {
    route,
    effect: "removes the backend's alt-svc header",
    ..HttpFilterKind::new(REMOVAL_NAME, removal)
};
pub(super) const CACHE: HttpFilterKind = HttpFilterKind::new(CACHE_NAME, cache);

/// Whether a cluster of the route may use HTTP/3.
pub(super) fn is_used(route: &HttpRoute) -> bool {
    let Some(destination) = route.destination.as_deref() else {
        return false;
    };
    let is_enabled = route
        .traffic
        .as_ref()
        .is_some_and(|traffic| traffic.cluster.http3.is_some());
    let in_shared_cluster = destination
        .backend_cluster_refs
        .iter()
        .any(|shared| is_enabled || shared.http3);
    let in_own_cluster = is_enabled
        && destination
            .settings
            .iter()
            .any(|setting| setting.http3_obstacle().is_none());
    in_shared_cluster || in_own_cluster
}

fn removal(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let is_needed = chained.routes.iter().any(|route| is_used(route));
    if !is_needed {
        return Ok(Vec::new());
    }
    Ok(vec![kind::disabled(REMOVAL_NAME, &MutationFilter::default())])
}

fn cache(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let is_needed = chained.routes.iter().any(|route| is_used(route));
    if !is_needed {
        return Ok(Vec::new());
    }
    Ok(vec![kind::disabled(CACHE_NAME, &FilterConfig::default())])
}

/// Envoy changes a route's response headers before filters see them. So the route's own changes to `alt-svc` move to
/// the filter, or the cache would take them for the backend's.
fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if !is_used(source) {
        return;
    }
    route
        .response_headers_to_remove
        .retain(|name| !name.eq_ignore_ascii_case(HEADER));
    let is_alt_svc = |option: &mut HeaderValueOption| {
        option
            .header
            .as_ref()
            .is_some_and(|header| header.key.eq_ignore_ascii_case(HEADER))
    };

    // The filter removes the backend's header, and then adds the route's.
    let mut response_mutations = vec![HeaderMutation {
        action: Some(Action::Remove(HEADER.to_owned())),
    }];
    for header in route.response_headers_to_add.extract_if(.., is_alt_svc) {
        response_mutations.push(HeaderMutation {
            action: Some(Action::Append(header)),
        });
    }
    let config = HeaderMutationPerRoute {
        mutations: Some(Mutations {
            response_mutations,
            ..Mutations::default()
        }),
    };
    route
        .typed_per_filter_config
        .insert(REMOVAL_NAME.to_owned(), pack(&config));
    kind::enable(route, CACHE_NAME.to_owned());
}
