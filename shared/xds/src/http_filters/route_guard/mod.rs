//! Refuses a request that a filter has moved to another route, unless every protection of that route has run for it.
//!
//! Envoy chooses a request's filters by the route that it matches first, and never goes back to an earlier filter. So on
//! a filter chain in which a route can be recomputed, recorders write the fingerprints of the protections that run into
//! the filter state. A guard before the router returns 403 if one of the final route's is missing.
//!
//! The fingerprints are in the routes, and the filters have no settings. A route's change therefore changes no filter.

pub(crate) mod plan;
mod protections;

use gateway_api::envoy_proxy::filter_order::FilterPosition;
use gateway_ir::route::http::HttpRoute;

use self::plan::RouteGuard;
use self::protections::{ChosenBy, PROTECTIONS, Protection};
use crate::http_filters::kind;
use crate::message::encode::pack;
use crate::message::pb::core::data_source::Specifier;
use crate::message::pb::core::substitution_format_string::Format;
use crate::message::pb::core::{DataSource, SubstitutionFormatString};
use crate::message::pb::extensions::filters::common::set_filter_state::v3::{FilterStateValue, filter_state_value};
use crate::message::pb::extensions::filters::http::rbac::v3::{Rbac, RbacPerRoute};
use crate::message::pb::extensions::filters::http::set_filter_state::v3::Config as SetFilterState;
use crate::message::pb::hcm::HttpFilter;
use crate::message::pb::matcher::string_matcher::MatchPattern;
use crate::message::pb::matcher::{FilterStateMatcher, StringMatcher, filter_state_matcher};
use crate::message::pb::rbac::principal::Identifier;
use crate::message::pb::rbac::{Permission, Policy, Principal, Rbac as Rules, permission, rbac};
use crate::message::pb::route::Route;

const GUARD: &str = "envoy.filters.http.recomputed_route";
/// The recorder before all filters that can recompute the route. Like the others, it writes the state with its name.
pub(super) const FIRST_RECORDER: &str = "envoy.filters.http.recomputed_route.record";
/// It keeps the guard's statistics and metadata apart from those of `authorization`.
const STAT_PREFIX: &str = "recomputed_route";

/// Where a protection is recorded.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Recorded {
    /// By [`FIRST_RECORDER`], because the first route decides what it checks.
    AtStart,
    /// Just before its filter, because the route can change before it.
    AtFilter,
}

impl RouteGuard {
    /// The guard of a filter chain with these `routes`. `None` if none of them can be recomputed.
    pub(crate) fn of<'a>(routes: impl Iterator<Item = &'a HttpRoute>, order: &[FilterPosition]) -> Option<Self> {
        let mut range: Option<(usize, usize)> = None;
        for route in routes.filter(|route| route.security.is_some() || route.envoy_extensions.is_some()) {
            for (index, protection) in PROTECTIONS.iter().enumerate() {
                if protection.recomputes(route) {
                    let (first, last) = range.unwrap_or((index, index));
                    range = Some((first.min(index), last.max(index)));
                }
            }
        }
        let (first, last) = range?;
        let is_protection = |name: &str| PROTECTIONS.iter().any(|protection| protection.filter == name);
        Some(Self {
            first,
            last,
            is_reordered: order.iter().any(|rule| is_protection(rule.name.as_str())),
        })
    }

    /// The guard of a filter chain that has the routes of both.
    pub(crate) fn with(self, other: Self) -> Self {
        Self {
            first: self.first.min(other.first),
            last: self.last.max(other.last),
            ..self
        }
    }

    /// The protections that a request could skip, and where each is recorded. The others run with the final route.
    fn recorded(self) -> Vec<(&'static Protection, Recorded)> {
        let mut recorded = Vec::new();
        for (index, protection) in PROTECTIONS.iter().enumerate() {
            let follows_recomputing = self.is_reordered || index > self.first;
            let precedes_recomputing = self.is_reordered || index <= self.last;
            if protection.chosen_by == ChosenBy::FirstRoute || !follows_recomputing {
                recorded.push((protection, Recorded::AtStart));
            } else if protection.chosen_by == ChosenBy::BothRoutes || precedes_recomputing {
                recorded.push((protection, Recorded::AtFilter));
            }
        }
        recorded
    }

    /// Adds the recorders and the guard to `filters`, which are in their final order and end with the router.
    pub(super) fn add_filters(self, filters: &mut Vec<HttpFilter>) {
        let recorder = SetFilterState::default();
        for (protection, place) in self.recorded() {
            if place == Recorded::AtFilter
                && let Some(index) = filters.iter().position(|filter| protection.has_filter(filter))
            {
                // It runs for the same requests as the filter.
                let own_recorder = HttpFilter {
                    disabled: protection.chosen_by == ChosenBy::BothRoutes,
                    ..kind::filter(&recorder_name(protection, place), &recorder)
                };
                filters.insert(index, own_recorder);
            }
        }

        // Only the kinds from `first` to `last` can recompute the route.
        let recomputing = PROTECTIONS.get(self.first..=self.last).unwrap_or_default();
        let may_recompute = |filter: &HttpFilter| recomputing.iter().any(|protection| protection.has_filter(filter));
        let router_index = filters.len().saturating_sub(1);
        let start = filters.iter().position(may_recompute).unwrap_or(router_index);
        filters.insert(router_index, kind::disabled(GUARD, &guard(None)));
        filters.insert(start, kind::disabled(FIRST_RECORDER, &recorder));
    }

    /// Makes `route` record its protections, and require them.
    pub(crate) fn configure_route(self, route: &mut Route, source: &HttpRoute) {
        let mut rules = Rules {
            action: rbac::Action::Deny.into(),
            ..Rules::default()
        };
        let mut at_start = Vec::new();
        for (protection, place) in self.recorded() {
            let mut fingerprints = protection.fingerprints(source);
            if fingerprints.is_empty() {
                continue;
            }
            let recorder = recorder_name(protection, place);
            // Envoy logs this name as the matched policy.
            let name = format!("recomputed_route_skipped_{}", protection.kind.field());
            rules.policies.insert(name, lacks_any(&recorder, &fingerprints));
            match place {
                Recorded::AtStart => at_start.append(&mut fingerprints),
                Recorded::AtFilter => record(route, &recorder, &fingerprints),
            }
        }

        if !at_start.is_empty() {
            record(route, FIRST_RECORDER, &at_start);
        }
        if !rules.policies.is_empty() {
            let config = RbacPerRoute {
                rbac: Some(guard(Some(rules))),
            };
            route.typed_per_filter_config.insert(GUARD.to_owned(), pack(&config));
        }
    }
}

impl Protection {
    /// Whether `filter` is of this kind, or assists one.
    fn has_filter(&self, filter: &HttpFilter) -> bool {
        filter.name.starts_with(self.filter)
    }
}

/// The fields of the protections of `second` that can't run for a request that `first` moves there.
#[doc(hidden)]
pub fn skipped_protections(first: &HttpRoute, second: &HttpRoute, order: &[FilterPosition]) -> Vec<&'static str> {
    let Some(guard) = RouteGuard::of(std::iter::once(first), order) else {
        return Vec::new();
    };
    let mut fields = Vec::new();
    for (protection, place) in guard.recorded() {
        let present = protection.fingerprints(first);
        let is_decided_by_first =
            place == Recorded::AtStart || (protection.chosen_by == ChosenBy::BothRoutes && present.is_empty());
        let required = protection.fingerprints(second);
        if is_decided_by_first && required.iter().any(|fingerprint| !present.contains(fingerprint)) {
            fields.push(protection.kind.field());
        }
    }
    fields
}

/// The beginnings of the names of the protections' filters, in the order that the guard assumes.
#[cfg(test)]
pub(super) fn assumed_order() -> Vec<&'static str> {
    PROTECTIONS.iter().map(|protection| protection.filter).collect()
}

fn recorder_name(protection: &Protection, place: Recorded) -> String {
    match place {
        Recorded::AtStart => FIRST_RECORDER.to_owned(),
        Recorded::AtFilter => format!("{FIRST_RECORDER}/{}", protection.kind.field()),
    }
}

/// Makes `recorder` write the `fingerprints` for the requests that have `route` by then.
fn record(route: &mut Route, recorder: &str, fingerprints: &[String]) {
    add_state(route, recorder, recorder, fingerprints.join(" "));
}

/// Makes `recorder` also write the format string `format` into the state `key`.
pub(super) fn add_state(route: &mut Route, recorder: &str, key: &str, format: String) {
    let text = DataSource {
        specifier: Some(Specifier::InlineString(format)),
        ..DataSource::default()
    };
    let state = FilterStateValue {
        key: Some(filter_state_value::Key::ObjectKey(key.to_owned())),
        factory_key: "envoy.string".to_owned(),
        value: Some(filter_state_value::Value::FormatString(SubstitutionFormatString {
            format: Some(Format::TextFormatSource(text)),
            ..SubstitutionFormatString::default()
        })),
        ..FilterStateValue::default()
    };
    let config = SetFilterState {
        on_request_headers: vec![state],
        ..SetFilterState::default()
    };
    let added = pack(&config);
    let packed = route.typed_per_filter_config.entry(recorder.to_owned()).or_default();
    packed.type_url = added.type_url;
    // The lists of encoded messages are joined when their bytes are.
    packed.value.extend(added.value);
}

fn guard(rules: Option<Rules>) -> Rbac {
    Rbac {
        rules,
        rules_stat_prefix: STAT_PREFIX.to_owned(),
        ..Rbac::default()
    }
}

/// Matches the requests for which `recorder` has not written all `fingerprints`.
fn lacks_any(recorder: &str, fingerprints: &[String]) -> Policy {
    let principal = |identifier| Principal {
        identifier: Some(identifier),
    };
    let mut principals = Vec::new();
    for fingerprint in fingerprints {
        let is_recorded = principal(Identifier::FilterState(FilterStateMatcher {
            key: recorder.to_owned(),
            matcher: Some(filter_state_matcher::Matcher::StringMatch(StringMatcher {
                match_pattern: Some(MatchPattern::Contains(fingerprint.clone())),
                ..StringMatcher::default()
            })),
        }));
        principals.push(principal(Identifier::NotId(Box::new(is_recorded))));
    }
    Policy {
        permissions: vec![Permission {
            rule: Some(permission::Rule::Any(true)),
        }],
        principals,
        ..Policy::default()
    }
}
