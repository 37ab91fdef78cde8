//! Local rate limits in slots. Envoy refills a limit that is in a route whenever any route of its listener changes.
//!
//! Routes with equal limits share a filter, which counts by the route's name. That can't be done for a default limit
//! beside other rules, so each such route needs a filter of its own.

use std::cmp::Reverse;

use prost::Message as _;

use super::kinds::unpack;
use super::parts::{SplitFilter, SplitPart};
use super::routes::RouteConfigs;
use crate::message::encode::pack;
use crate::message::pb::cncf::r#type::matcher::v3::Matcher;
use crate::message::pb::extensions::common::matching::v3::{ExtensionWithMatcher, ExtensionWithMatcherPerRoute};
use crate::message::pb::extensions::common::ratelimit::v3::LocalRateLimitDescriptor;
use crate::message::pb::extensions::common::ratelimit::v3::rate_limit_descriptor::Entry;
use crate::message::pb::extensions::filters::common::matcher::action::v3::SkipFilter;
use crate::message::pb::extensions::filters::http::local_ratelimit::v3::LocalRateLimit;
use crate::message::pb::matcher::AddressMatcher;
use crate::message::pb::route::RateLimit;
use crate::message::pb::route::rate_limit::Action;
use crate::message::pb::route::rate_limit::action::{ActionSpecifier, RemoteAddressMatch};
use crate::message::pb::wkt::Any;
use crate::message::predicate::action;
use crate::message::values::{extension, uint32};
use crate::table::slot_plan::PartKey;

/// The most slots that a listener gets because of its limits.
const MAX_REQUIRED_SLOTS: usize = 48;
/// How many counts a rule keeps at once, for all routes that share it.
const SHARED_COUNTS: u32 = 100_000;
const ROUTE_KEY: &str = "route";

/// How many slots the listener has to have for these limits.
pub(super) fn required_slots(configs: &RouteConfigs<'_>) -> usize {
    configs.len().min(MAX_REQUIRED_SLOTS)
}

/// Splits the limits into at most `room` filters. Those that don't fit stay in their routes, the shortest units first.
pub(super) fn split(configs: &RouteConfigs<'_>, room: usize) -> SplitFilter {
    let mut split = SplitFilter::default();
    let mut limits = Vec::new();
    for (hash, (config, routes)) in configs {
        match Any::decode(*config).ok().as_ref().and_then(unpack::<LocalRateLimit>) {
            Some(limit) => {
                let slots = if can_be_shared(&limit) { 1 } else { routes.len() };
                limits.push((slots, limit, *hash, routes));
            }
            None => split.needs_whole = true,
        }
    }
    split.needs_whole |= limits.iter().map(|(slots, _, _, _)| slots).sum::<usize>() > room;
    limits.sort_by_key(|(slots, limit, _, _)| (*slots, Reverse(longest_unit(limit))));

    for (slots, limit, config, routes) in limits {
        if split.len() + slots > room {
            break;
        }
        if can_be_shared(&limit) {
            split
                .parts
                .push(part(&counted_by_route(limit), PartKey { config, route: None }));
            continue;
        }
        for route in routes {
            split.parts.push(part(
                &limit,
                PartKey {
                    config,
                    route: Some(*route),
                },
            ));
        }
    }
    split
}

fn can_be_shared(limit: &LocalRateLimit) -> bool {
    limit.descriptors.is_empty() || limit.token_bucket.is_some_and(|default| default.max_tokens == u32::MAX)
}

fn longest_unit(limit: &LocalRateLimit) -> Option<i64> {
    let of_rules = limit
        .descriptors
        .iter()
        .filter_map(|descriptor| descriptor.token_bucket);
    let intervals = of_rules
        .chain(limit.token_bucket)
        .filter_map(|bucket| bucket.fill_interval);
    intervals.map(|interval| interval.seconds).max()
}

/// `limit` with the route's name in each descriptor. A default limit without rules becomes a rule.
fn counted_by_route(mut limit: LocalRateLimit) -> LocalRateLimit {
    if limit.descriptors.is_empty() {
        limit.rate_limits.push(RateLimit::default());
        limit.descriptors.push(LocalRateLimitDescriptor {
            token_bucket: limit.token_bucket,
            ..LocalRateLimitDescriptor::default()
        });
    }
    // This action matches every client. Unlike `generic_key`, it takes a format string without a runtime flag.
    let route_name = ActionSpecifier::RemoteAddressMatch(RemoteAddressMatch {
        descriptor_key: ROUTE_KEY.to_owned(),
        descriptor_value: "%ROUTE_NAME%".to_owned(),
        address_matcher: Some(AddressMatcher {
            ranges: Vec::new(),
            invert_match: true,
        }),
        ..RemoteAddressMatch::default()
    });
    for rule in &mut limit.rate_limits {
        rule.actions.push(Action {
            action_specifier: Some(route_name.clone()),
        });
    }
    for descriptor in &mut limit.descriptors {
        descriptor.entries.push(Entry {
            key: ROUTE_KEY.to_owned(),
            value: String::new(),
        });
    }
    limit.max_dynamic_descriptors = Some(uint32(SHARED_COUNTS));
    limit
}

/// The filter is skipped unless the request's current route overrides that, so it follows a recomputed route.
fn part(limit: &LocalRateLimit, key: PartKey) -> SplitPart {
    let skip = Matcher {
        on_no_match: Some(Box::new(action("skip", pack(&SkipFilter {})))),
        ..Matcher::default()
    };
    let config = pack(&ExtensionWithMatcher {
        xds_matcher: Some(skip),
        extension_config: Some(extension("envoy.filters.http.local_ratelimit", limit)),
        ..ExtensionWithMatcher::default()
    });
    let run = pack(&ExtensionWithMatcherPerRoute {
        xds_matcher: Some(Matcher::default()),
    });
    SplitPart {
        config,
        identity: key.route.unwrap_or_default(),
        routes: vec![(key, run)],
    }
}
