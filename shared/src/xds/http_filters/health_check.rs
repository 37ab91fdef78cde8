//! A path on which the proxy itself answers health checks.

use crate::xds::http_filters::kind::{self, Kind};
use crate::xds::listener::source::{ChainListener, HcmSource};
use crate::xds::message::pb::extensions::filters::http::health_check::v3::HealthCheck;
use crate::xds::message::pb::hcm::HttpFilter;
use crate::xds::message::pb::route::HeaderMatcher;
use crate::xds::message::pb::route::header_matcher::HeaderMatchSpecifier;
use crate::xds::message::string_match::exact;
use crate::xds::message::values::boolean;
use crate::xds::problem::Invalid;

pub(super) const KIND: Kind = Kind::new("envoy.filters.http.health_check", chain);

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, Invalid> {
    Ok(chained.listener.health_check.iter().map(|check| filter(&check.path)).collect())
}

/// The filter that answers on `path`.
pub(in crate::xds) fn filter(path: &str) -> HttpFilter {
    let config = HealthCheck {
        pass_through_mode: Some(boolean(false)),
        headers: vec![HeaderMatcher {
            name: ":path".to_owned(),
            header_match_specifier: Some(HeaderMatchSpecifier::StringMatch(exact(path))),
            ..HeaderMatcher::default()
        }],
        ..HealthCheck::default()
    };
    kind::filter(KIND.name, &config)
}
