//! Local rate limits, counted by each proxy. The listener's filter has no limits; they are configured per route.

use gateway_api::backend_traffic_policy::rate_limit::XRateLimitHeadersOption;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::rate_limit::{LocalRateLimit, RateLimitValue};

use super::{AddressKeys, Condition, alternatives, header_option};
use crate::http_filters::kind::{self, HttpFilterKind};
use crate::listener::source::{ChainListener, HcmSource};
use crate::message::encode::pack;
use crate::message::pb::core::RuntimeFractionalPercent;
use crate::message::pb::extensions::common::ratelimit::v3::rate_limit_descriptor::Entry;
use crate::message::pb::extensions::common::ratelimit::v3::{LocalRateLimitDescriptor, XRateLimitHeadersRfcVersion};
use crate::message::pb::extensions::filters::http::local_ratelimit::v3::LocalRateLimit as EnvoyLocalRateLimit;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::route::rate_limit::Action;
use crate::message::pb::route::{RateLimit, Route, route};
use crate::message::pb::types::TokenBucket;
use crate::message::values::{boolean, hundredths, seconds, uint32};
use crate::problem::BuildError;

const NAME: &str = "envoy.filters.http.local_ratelimit";
const STAT_PREFIX: &str = "http_local_rate_limiter";
/// How many distinct values are tracked at once, across all rules that count them separately.
const DISTINCT_VALUES: u32 = 10_000;

pub(crate) const KIND: HttpFilterKind = HttpFilterKind {
    route,
    validate,
    ..HttpFilterKind::new(NAME, chain)
};

fn chain(_: &HcmSource<'_>, chained: &ChainListener<'_>) -> Result<Vec<HttpFilter>, BuildError> {
    let config = || EnvoyLocalRateLimit {
        stat_prefix: STAT_PREFIX.to_owned(),
        max_dynamic_descriptors: Some(uint32(DISTINCT_VALUES)),
        ..EnvoyLocalRateLimit::default()
    };
    let wanted = chained.routes.iter().any(|route| limit(route).is_some());
    Ok(wanted.then(|| kind::filter(NAME, &config())).into_iter().collect())
}

fn route(route: &mut Route, source: &HttpRoute, listener: &HttpListener) {
    // Direct responses and redirects aren't rate limited.
    if let (Some(limit), Some(route::Action::Route(_))) = (limit(source), &route.action) {
        route
            .typed_per_filter_config
            .insert(NAME.to_owned(), pack(&config(limit, listener)));
    }
}

/// Checks for a limit that would make Envoy reject the whole route configuration.
fn validate(source: &HttpRoute, _: &HttpListener) -> Result<(), BuildError> {
    let Some(limit) = limit(source) else { return Ok(()) };
    let mut limits = std::iter::once(&limit.default).chain(limit.rules.iter().map(|rule| &rule.limit));
    if limits.any(|limit| limit.requests == 0 || limit.seconds().is_none()) {
        return Err(BuildError::new(
            "traffic.rateLimit.local",
            "the rate limit is invalid: set a unit and at least 1 request",
        ));
    }
    Ok(())
}

fn limit(source: &HttpRoute) -> Option<&LocalRateLimit> {
    source.traffic.as_ref()?.rate_limit.as_ref()?.local.as_ref()
}

fn config(source: &LocalRateLimit, listener: &HttpListener) -> EnvoyLocalRateLimit {
    let LocalRateLimit {
        default,
        rules,
        default_x_rate_limit_option,
    } = source;
    let no_headers = listener
        .headers
        .as_ref()
        .is_some_and(|headers| headers.disable_rate_limit_headers)
        || *default_x_rate_limit_option == Some(XRateLimitHeadersOption::Off);
    let always = || RuntimeFractionalPercent {
        default_value: Some(hundredths(100)),
        ..RuntimeFractionalPercent::default()
    };
    let mut rate_limits = Vec::with_capacity(rules.len());
    let mut descriptors: Vec<LocalRateLimitDescriptor> = Vec::with_capacity(rules.len());
    for (index, rule) in rules.iter().enumerate() {
        let address = AddressKeys {
            range: format!("rule-{index}-masked-remote-address"),
            single: format!("rule-{index}-remote-address"),
        };
        for conditions in alternatives(rule, index, &address) {
            let (actions, entries) = conditions.into_iter().map(action_and_entry).unzip();
            rate_limits.push(RateLimit {
                actions,
                x_ratelimit_option: header_option(rule.x_rate_limit_option),
                ..RateLimit::default()
            });
            // A rule's methods share one descriptor, and Envoy rejects duplicate descriptors.
            let descriptor = LocalRateLimitDescriptor {
                entries,
                token_bucket: Some(bucket(&rule.limit)),
                shadow_mode: rule.shadow_mode.unwrap_or_default(),
            };
            if descriptors.last() != Some(&descriptor) {
                descriptors.push(descriptor);
            }
        }
    }
    let counts_apart = descriptors
        .iter()
        .flat_map(|it| &it.entries)
        .any(|entry| entry.value.is_empty());
    EnvoyLocalRateLimit {
        // A route's config inherits nothing from the filter's, and Envoy's default is 20 values.
        max_dynamic_descriptors: counts_apart.then(|| uint32(DISTINCT_VALUES)),
        stat_prefix: STAT_PREFIX.to_owned(),
        token_bucket: Some(bucket(default)),
        filter_enabled: Some(always()),
        filter_enforced: Some(always()),
        descriptors,
        rate_limits,
        enable_x_ratelimit_headers: if no_headers {
            XRateLimitHeadersRfcVersion::Off
        } else {
            XRateLimitHeadersRfcVersion::DraftVersion03
        }
        .into(),
        enable_retry_after_header: listener.retry_after,
        // The default is for requests that no rule matches.
        always_consume_default_token_bucket: Some(boolean(false)),
        ..EnvoyLocalRateLimit::default()
    }
}

fn action_and_entry(condition: Condition) -> (Action, Entry) {
    let Condition { key, value, action } = condition;
    (
        Action {
            action_specifier: Some(action),
        },
        Entry {
            key,
            value: value.unwrap_or_default(),
        },
    )
}

fn bucket(source: &RateLimitValue) -> TokenBucket {
    TokenBucket {
        max_tokens: source.requests,
        tokens_per_fill: Some(uint32(source.requests)),
        fill_interval: source.seconds().map(seconds),
    }
}
