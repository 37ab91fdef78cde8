//! Denies requests to the proxy's own loopback on dynamic resolver routes.

use std::sync::LazyLock;

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::url_rewrite::HttpHostModifier;

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::cncf::r#type::matcher::v3::matcher::matcher_list;
use crate::message::pb::cncf::r#type::matcher::v3::{Matcher, matcher};
use crate::message::pb::extensions::filters::http::rbac::v3::{Rbac, RbacPerRoute};
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::rbac::{Action, rbac};
use crate::message::pb::route::Route;
use crate::message::pb::wkt::Any;
use crate::message::predicate::{action, any_of, header_matches_regex};
use crate::problem::BuildError;

const NAME: &str = "envoy.filters.http.rbac.dfp_loopback_deny";

/// Hosts that mean the proxy itself, with or without a port.
const LOOPBACK: [&str; 7] = [
    r"^127\.0\.0\.1(?::\d+)?$",
    r"^localhost(?::\d+)?$",
    r"^localhost\.localdomain(?::\d+)?$",
    r"^ip6-localhost(?::\d+)?$",
    r"^ip6-loopback(?::\d+)?$",
    r"^\[::1\](?::\d+)?$",
    r"^::1(?::\d+)?$",
];

static FOR_AUTHORITY: LazyLock<Any> = LazyLock::new(|| pack(&deny_loopback(":authority")));

pub(super) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    effect: "returns 403 if the host to resolve is the proxy's own loopback address",
    ..HttpFilterKind::new(NAME, chain)
};

/// The RBAC filter has no rules of its own, so only per-route rules deny requests.
fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let is_needed = chained.routes.iter().any(|route| route.is_dynamic_resolver());
    if !is_needed {
        return Ok(Vec::new());
    }
    Ok(vec![kind::filter(NAME, &Rbac::default())])
}

fn route(route: &mut Route, source: &HttpRoute, _: &HttpListener) {
    if !source.is_dynamic_resolver() {
        return;
    }
    let host = source.url_rewrite.as_ref().and_then(|rewrite| rewrite.host.as_ref());
    let config = match host {
        // A literal host rewrite is the author's choice, so it isn't checked.
        Some(HttpHostModifier { name: Some(_), .. }) => return,
        Some(HttpHostModifier {
            header: Some(header), ..
        }) => pack(&deny_loopback(header)),
        _ => FOR_AUTHORITY.clone(),
    };
    route.typed_per_filter_config.insert(NAME.to_owned(), config);
}

fn deny_loopback(header: &str) -> RbacPerRoute {
    let predicates = LOOPBACK
        .iter()
        .map(|pattern| header_matches_regex(header, (*pattern).to_owned()))
        .collect();
    let deny = Action {
        name: "DENY".to_owned(),
        action: rbac::Action::Deny.into(),
    };
    let allow = Action {
        name: "ALLOW".to_owned(),
        action: rbac::Action::Allow.into(),
    };

    let list = matcher::MatcherList {
        matchers: vec![matcher_list::FieldMatcher {
            predicate: any_of(predicates),
            on_match: Some(action("deny-loopback-host", pack(&deny))),
        }],
    };
    RbacPerRoute {
        rbac: Some(Rbac {
            matcher: Some(Matcher {
                matcher_type: Some(matcher::MatcherType::MatcherList(list)),
                on_no_match: Some(Box::new(action("default", pack(&allow)))),
            }),
            ..Rbac::default()
        }),
    }
}
