//! What a request is hashed by, for consistent hashing.

use gateway_api::backend::load_balancer::{Cookie, Header, QueryParam};
use gateway_ir::traffic::load_balancer::ConsistentHash;

use crate::message::pb::route::route_action::hash_policy::PolicySpecifier;
use crate::message::pb::route::route_action::{HashPolicy, hash_policy};
use crate::message::values::duration;

/// The hash policies of a route or cluster.
pub(crate) fn hash_policies(source: Option<&ConsistentHash>) -> Vec<HashPolicy> {
    let Some(source) = source else { return Vec::new() };
    let ConsistentHash {
        source_ip,
        headers,
        cookie,
        query_params,
        table_size: _,
    } = source;

    if !headers.is_empty() {
        return headers.iter().map(by_header).collect();
    }
    if let Some(cookie) = cookie {
        return vec![by_cookie(cookie)];
    }
    match source_ip {
        Some(true) => vec![by_source_ip()],
        Some(false) => Vec::new(),
        None => query_params.iter().map(by_query_parameter).collect(),
    }
}

fn by_header(header: &Header) -> HashPolicy {
    policy(PolicySpecifier::Header(hash_policy::Header {
        header_name: header.name.clone(),
        ..hash_policy::Header::default()
    }))
}

fn by_cookie(cookie: &Cookie) -> HashPolicy {
    let attributes = cookie
        .attributes
        .iter()
        .map(|(name, value)| hash_policy::CookieAttribute {
            name: name.clone(),
            value: value.clone(),
        });
    policy(PolicySpecifier::Cookie(hash_policy::Cookie {
        name: cookie.name.clone(),
        ttl: cookie.ttl.map(duration),
        attributes: attributes.collect(),
        ..hash_policy::Cookie::default()
    }))
}

fn by_source_ip() -> HashPolicy {
    let properties = hash_policy::ConnectionProperties { source_ip: true };
    policy(PolicySpecifier::ConnectionProperties(properties))
}

fn by_query_parameter(parameter: &QueryParam) -> HashPolicy {
    policy(PolicySpecifier::QueryParameter(hash_policy::QueryParameter {
        name: parameter.name.clone(),
    }))
}

fn policy(specifier: PolicySpecifier) -> HashPolicy {
    HashPolicy {
        policy_specifier: Some(specifier),
        ..HashPolicy::default()
    }
}
