//! A path on which the proxy itself answers health checks.

use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::pb::extensions::filters::http::health_check::v3::HealthCheck;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::HeaderMatcher;
use crate::message::pb::route::header_matcher::HeaderMatchSpecifier;
use crate::message::string_match::exact;
use crate::message::values::boolean;
use crate::problem::BuildError;

pub(crate) const KIND: HttpFilterKind = HttpFilterKind::new("envoy.filters.http.health_check", chain);

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    match &chained.listener.health_check {
        Some(check) => Ok(vec![filter(&check.path)]),
        None => Ok(Vec::new()),
    }
}

/// The filter that answers on `path`.
pub(crate) fn filter(path: &str) -> HttpFilter {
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
