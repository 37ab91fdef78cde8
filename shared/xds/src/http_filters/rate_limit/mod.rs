//! Rate limits: the rule conditions that local and global rate limiting share.

pub(crate) mod global;
pub(super) mod local;

use gateway_api::backend_traffic_policy::rate_limit::XRateLimitHeadersOption;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::traffic::rate_limit::{CidrMatch, QueryParamMatch, RateLimitRule};

use crate::message::pb::cncf::core::v3::CidrRange;
use crate::message::pb::matcher::AddressMatcher;
use crate::message::pb::route::header_matcher::HeaderMatchSpecifier;
use crate::message::pb::route::query_parameter_matcher::QueryParameterMatchSpecifier;
use crate::message::pb::route::rate_limit::XRateLimitOption;
use crate::message::pb::route::rate_limit::action::{
    self, ActionSpecifier, HeaderValueMatch, QueryParameterValueMatch, QueryParameters, RemoteAddressMatch,
    RequestHeaders,
};
use crate::message::pb::route::{HeaderMatcher, QueryParameterMatcher};
use crate::message::string_match::string_matcher;
use crate::message::values::{boolean, uint32};

/// The format string for the client's address in a descriptor value.
const CLIENT_ADDRESS: &str = "%DOWNSTREAM_REMOTE_ADDRESS_WITHOUT_PORT%";

/// One condition of a rule: Envoy's rate limit action, and the descriptor entry it produces.
#[derive(Clone, Debug, PartialEq)]
struct Condition {
    key: String,
    /// `None` if each distinct value is counted separately.
    value: Option<String>,
    action: ActionSpecifier,
}

/// The descriptor keys for address conditions.
#[derive(Debug)]
struct AddressKeys {
    range: String,
    single: String,
}

impl AddressKeys {
    /// Keys that only the rule with this `index` has.
    fn for_rule(index: usize) -> Self {
        Self {
            range: format!("rule-{index}-masked-remote-address"),
            single: format!("rule-{index}-remote-address"),
        }
    }
}

/// A rule's alternative sets of conditions: one per method, or a single one if the rule has no methods. All use the
/// same descriptor keys. `index` is the rule's index among the rules it is counted with.
fn alternatives(rule: &RateLimitRule, index: usize, address: &AddressKeys) -> Vec<Vec<Condition>> {
    if rule.method_matches.is_empty() {
        return vec![conditions(rule, None, index, address)];
    }
    rule.method_matches
        .iter()
        .map(|method| conditions(rule, Some(method), index, address))
        .collect()
}

/// The conditions of `rule` for one of its methods.
fn conditions(
    rule: &RateLimitRule,
    method: Option<&StringMatch>,
    index: usize,
    address: &AddressKeys,
) -> Vec<Condition> {
    let RateLimitRule {
        header_matches,
        path_match,
        method_matches: _,
        cidr_match,
        more_path_matches,
        more_cidr_matches,
        query_param_matches,
        limit: _,
        request_cost: _,
        response_cost: _,
        shared: _,
        shadow_mode: _,
        x_rate_limit_option: _,
        name: _,
    } = rule;
    let mut conditions = Vec::new();

    for (position, header) in header_matches.iter().enumerate() {
        conditions.push(header_condition(match_key(index, position), &header.name, header));
    }
    if let Some(method) = method {
        conditions.push(header_condition(format!("rule-{index}-method"), ":method", method));
    }

    if let Some(path) = path_match {
        conditions.push(header_condition(format!("rule-{index}-path"), ":path", path));
    }
    for (position, path) in more_path_matches.iter().enumerate() {
        conditions.push(header_condition(format!("rule-{index}-path-{position}"), ":path", path));
    }

    for (position, range) in more_cidr_matches.iter().enumerate() {
        let keys = AddressKeys {
            range: format!("rule-{index}-masked-remote-address-{position}"),
            single: format!("rule-{index}-remote-address-{position}"),
        };
        conditions.extend(address_conditions(range, &keys));
    }
    if let Some(range) = cidr_match {
        conditions.extend(address_conditions(range, address));
    }

    // Query parameters are numbered after the headers.
    for (position, parameter) in query_param_matches.iter().enumerate() {
        let key = match_key(index, header_matches.len() + position);
        conditions.push(query_parameter_condition(key, parameter));
    }
    conditions
}

fn match_key(rule: usize, position: usize) -> String {
    format!("rule-{rule}-match-{position}")
}

fn header_condition(key: String, header: &str, source: &StringMatch) -> Condition {
    if source.distinct {
        let action = ActionSpecifier::RequestHeaders(RequestHeaders {
            header_name: header.to_owned(),
            descriptor_key: key.clone(),
            ..RequestHeaders::default()
        });
        return Condition {
            key,
            value: None,
            action,
        };
    }

    let action = ActionSpecifier::HeaderValueMatch(HeaderValueMatch {
        descriptor_key: key.clone(),
        descriptor_value: key.clone(),
        expect_match: Some(boolean(!source.invert.unwrap_or_default())),
        headers: vec![HeaderMatcher {
            name: header.to_owned(),
            header_match_specifier: Some(HeaderMatchSpecifier::StringMatch(string_matcher(source))),
            ..HeaderMatcher::default()
        }],
        ..HeaderValueMatch::default()
    });
    Condition {
        value: Some(key.clone()),
        key,
        action,
    }
}

fn query_parameter_condition(key: String, source: &QueryParamMatch) -> Condition {
    let QueryParamMatch { string_match: source } = source;
    if source.distinct {
        let action = ActionSpecifier::QueryParameters(QueryParameters {
            query_parameter_name: source.name.clone(),
            descriptor_key: key.clone(),
            ..QueryParameters::default()
        });
        return Condition {
            key,
            value: None,
            action,
        };
    }

    let action = ActionSpecifier::QueryParameterValueMatch(QueryParameterValueMatch {
        descriptor_key: key.clone(),
        descriptor_value: key.clone(),
        expect_match: Some(boolean(!source.invert.unwrap_or_default())),
        query_parameters: vec![QueryParameterMatcher {
            name: source.name.clone(),
            query_parameter_match_specifier: Some(QueryParameterMatchSpecifier::StringMatch(string_matcher(source))),
        }],
        ..QueryParameterValueMatch::default()
    });
    Condition {
        value: Some(key.clone()),
        key,
        action,
    }
}

/// One descriptor entry for the range, followed by one for the client's address if addresses are counted separately.
fn address_conditions(source: &CidrMatch, keys: &AddressKeys) -> Vec<Condition> {
    let CidrMatch {
        cidr,
        mask_len,
        is_ipv6: _,
        distinct,
        invert,
    } = source;
    let matcher = AddressMatcher {
        ranges: vec![CidrRange {
            address_prefix: source.network().map(|network| network.to_string()).unwrap_or_default(),
            prefix_len: Some(uint32(*mask_len)),
        }],
        invert_match: *invert,
    };
    let action = |key: &str, value: &str| {
        ActionSpecifier::RemoteAddressMatch(RemoteAddressMatch {
            descriptor_key: key.to_owned(),
            descriptor_value: value.to_owned(),
            address_matcher: Some(matcher.clone()),
            ..RemoteAddressMatch::default()
        })
    };

    let range = if *invert {
        format!("invert:{cidr}")
    } else {
        cidr.clone()
    };
    let mut conditions = vec![Condition {
        key: keys.range.clone(),
        action: action(&keys.range, &range),
        value: Some(range),
    }];

    if *distinct {
        let action = action(&keys.single, CLIENT_ADDRESS);
        conditions.push(Condition {
            key: keys.single.clone(),
            value: None,
            action,
        });
    }
    conditions
}

/// Counts everything under one key.
fn generic(key: &str) -> ActionSpecifier {
    ActionSpecifier::GenericKey(action::GenericKey {
        descriptor_key: key.to_owned(),
        descriptor_value: key.to_owned(),
        ..action::GenericKey::default()
    })
}

/// A rule's `x-ratelimit-*` header option, as Envoy's enum value.
fn header_option(source: Option<XRateLimitHeadersOption>) -> i32 {
    match source {
        None => XRateLimitOption::Unspecified,
        Some(XRateLimitHeadersOption::Off) => XRateLimitOption::Off,
        Some(XRateLimitHeadersOption::DraftVersion03) => XRateLimitOption::DraftVersion03,
    }
    .into()
}
