//! The rate limit service's configuration: one for each domain that proxies use, in the service's own messages
//! (envoyproxy/ratelimit, `ratelimit.config.ratelimit.v3`).

use std::collections::BTreeMap;

use envoy_types::pb::google::protobuf::Any;
use gateway_api::backend_traffic_policy::rate_limit::RateLimitUnit;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::traffic::rate_limit::RateLimitValue;
use prost::{Enumeration, Message, Name as MessageName};

pub use crate::http_filters::rate_limit::global::CLUSTER;
use crate::http_filters::rate_limit::global::{self, DescriptorEntry};
use crate::message::encode::pack;

/// The xDS type URL of the service's configuration.
pub const TYPE_URL: &str = "type.googleapis.com/ratelimit.config.ratelimit.v3.RateLimitConfig";

/// What the service finds a rule by.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct DescriptorPath {
    /// The domain that proxies send.
    pub domain: String,
    /// The key and value of each descriptor entry, outermost first. Without a value, each one is counted separately.
    pub entries: Vec<(String, Option<String>)>,
}

/// What the service enforces for a rule.
#[derive(Clone, Debug, PartialEq)]
pub struct DescriptorLimit {
    /// The limit.
    pub policy: RateLimitPolicy,
    /// Whether requests are only counted.
    pub shadow_mode: bool,
}

/// The rules of the service.
pub type DescriptorLimits = BTreeMap<DescriptorPath, DescriptorLimit>;

/// The configurations of all domains that the routes of `listeners` use.
pub fn configurations<'i>(listeners: impl IntoIterator<Item = &'i HttpListener>) -> Vec<Any> {
    encode_domains(&descriptor_limits(listeners))
}

/// The rules that the routes of `listeners` use. If several have one path, the first one applies.
pub fn descriptor_limits<'i>(listeners: impl IntoIterator<Item = &'i HttpListener>) -> DescriptorLimits {
    let mut limits = DescriptorLimits::new();
    for listener in listeners {
        for route in listener.routes.iter() {
            let Some(limit) = global::limit(route) else { continue };
            for rule_descriptor in global::rule_descriptors(limit, &listener.core.name, &route.name) {
                let rule = rule_descriptor.rule;
                let path = DescriptorPath {
                    entries: rule_descriptor.entries(),
                    domain: rule_descriptor.domain,
                };
                limits.entry(path).or_insert_with(|| DescriptorLimit {
                    policy: policy(&rule.limit),
                    shadow_mode: rule.shadow_mode.unwrap_or_default(),
                });
            }
        }
    }
    limits
}

/// One configuration for each domain of `limits`: the service rejects everything if a domain is duplicated.
pub fn encode_domains(limits: &DescriptorLimits) -> Vec<Any> {
    let mut domains: BTreeMap<String, DescriptorNode> = BTreeMap::new();
    for (path, limit) in limits {
        let root = domains.entry(path.domain.clone()).or_default();
        root.add(&path.entries, limit);
    }

    let mut configurations = Vec::with_capacity(domains.len());
    for (domain, root) in domains {
        configurations.push(pack(&RateLimitConfig {
            name: domain.clone(),
            domain,
            descriptors: root.into_descriptors(),
        }));
    }
    configurations
}

/// A node in a domain's descriptor tree: its limit and its children.
#[derive(Debug, Default)]
struct DescriptorNode {
    limit: Option<RateLimitPolicy>,
    shadow_mode: bool,
    children: BTreeMap<DescriptorEntry, Self>,
}

impl DescriptorNode {
    /// Sets `limit` on the node at the path `entries`.
    fn add(&mut self, entries: &[DescriptorEntry], limit: &DescriptorLimit) {
        let mut node = self;
        for entry in entries {
            node = node.children.entry(entry.clone()).or_default();
        }
        node.limit = Some(limit.policy.clone());
        node.shadow_mode = limit.shadow_mode;
    }

    /// The descriptors of its children.
    fn into_descriptors(self) -> Vec<RateLimitDescriptor> {
        let mut descriptors = Vec::with_capacity(self.children.len());
        for ((key, value), mut child) in self.children {
            descriptors.push(RateLimitDescriptor {
                key,
                value: value.unwrap_or_default(),
                rate_limit: child.limit.take(),
                shadow_mode: child.shadow_mode,
                descriptors: child.into_descriptors(),
            });
        }
        descriptors
    }
}

fn policy(source: &RateLimitValue) -> RateLimitPolicy {
    // A limit from request metadata is sent by the proxy with each call.
    let RateLimitValue {
        requests,
        unit,
        from_metadata: _,
    } = source;
    let unit = match unit {
        Some(RateLimitUnit::Second) => Unit::Second,
        Some(RateLimitUnit::Minute) => Unit::Minute,
        Some(RateLimitUnit::Hour) => Unit::Hour,
        Some(RateLimitUnit::Day) => Unit::Day,
        Some(RateLimitUnit::Week) => Unit::Week,
        Some(RateLimitUnit::Month) => Unit::Month,
        Some(RateLimitUnit::Year) => Unit::Year,
        Some(RateLimitUnit::Other(_)) | None => Unit::Unknown,
    };
    RateLimitPolicy {
        unit: unit.into(),
        requests_per_unit: *requests,
    }
}

/// The configuration of one domain.
#[derive(Clone, PartialEq, Message)]
pub struct RateLimitConfig {
    /// The name of the resource.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The domain that proxies send.
    #[prost(string, tag = "2")]
    pub domain: String,
    /// The top-level descriptors.
    #[prost(message, repeated, tag = "3")]
    pub descriptors: Vec<RateLimitDescriptor>,
}

/// A descriptor entry that proxies send, with its nested descriptors.
#[derive(Clone, PartialEq, Message)]
pub struct RateLimitDescriptor {
    /// The key.
    #[prost(string, tag = "1")]
    pub key: String,
    /// Its value; if empty, each distinct value is counted separately.
    #[prost(string, tag = "2")]
    pub value: String,
    /// The limit for descriptors that end at this entry.
    #[prost(message, optional, tag = "3")]
    pub rate_limit: Option<RateLimitPolicy>,
    /// Nested descriptors.
    #[prost(message, repeated, tag = "4")]
    pub descriptors: Vec<Self>,
    /// Whether requests are only counted, without enforcing the limit.
    #[prost(bool, tag = "5")]
    pub shadow_mode: bool,
}

/// A number of requests per unit of time.
#[derive(Clone, PartialEq, Message)]
pub struct RateLimitPolicy {
    /// The unit of time.
    #[prost(enumeration = "Unit", tag = "1")]
    pub unit: i32,
    /// The number of requests.
    #[prost(uint32, tag = "2")]
    pub requests_per_unit: u32,
}

/// A length of time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Enumeration)]
#[repr(i32)]
pub enum Unit {
    /// None; the service refuses it.
    Unknown = 0,
    /// A second.
    Second = 1,
    /// A minute.
    Minute = 2,
    /// An hour.
    Hour = 3,
    /// A day.
    Day = 4,
    /// 30 days.
    Month = 5,
    /// 365 days.
    Year = 6,
    /// Seven days.
    Week = 7,
}

impl MessageName for RateLimitConfig {
    const NAME: &'static str = "RateLimitConfig";
    const PACKAGE: &'static str = "ratelimit.config.ratelimit.v3";

    fn type_url() -> String {
        TYPE_URL.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use gateway_documents::reading;
    use serde_json::{Value, json};

    use super::*;

    fn listener(name: &str, route: &str, rules: Value) -> HttpListener {
        let route = json!({"name": route, "traffic": {"rateLimit": {"global": {"rules": rules}}}});
        let mut listener = HttpListener::default();
        name.clone_into(&mut listener.core.name);
        listener.routes = [Arc::new(reading::read(&route).unwrap())].into();
        listener
    }

    /// `domain key=value/key=value requests` of every limit.
    fn limits(listeners: &[HttpListener]) -> Vec<String> {
        fn walk(descriptors: &[RateLimitDescriptor], path: &str, found: &mut Vec<String>) {
            for descriptor in descriptors {
                let path = format!("{path}/{}={}", descriptor.key, descriptor.value);
                if let Some(limit) = &descriptor.rate_limit {
                    found.push(format!("{path} {}", limit.requests_per_unit));
                }
                walk(&descriptor.descriptors, &path, found);
            }
        }
        let mut found = Vec::new();
        for any in configurations(listeners) {
            let config = RateLimitConfig::decode(any.value.as_slice()).unwrap();
            walk(&config.descriptors, &config.domain, &mut found);
        }
        found
    }

    #[test]
    fn shared_rule_has_one_domain_and_unshared_rule_one_per_listener() {
        let rule =
            |shared: bool| json!([{"name": "a/p/rule/0", "shared": shared, "limit": {"requests": 5, "unit": "Hour"}}]);
        let of = |shared| limits(&[listener("one", "r1", rule(shared)), listener("two", "r2", rule(shared))]);
        assert_eq!(
            of(true),
            ["a/p/a/p/rule/0=a/p/rule/0/rule-0-match--1=rule-0-match--1 5"]
        );
        assert_eq!(
            of(false),
            [
                "one/r1=r1/rule-0-match--1=rule-0-match--1 5",
                "two/r2=r2/rule-0-match--1=rule-0-match--1 5",
            ]
        );
    }

    #[test]
    fn rules_on_the_same_cidr_get_separate_descriptors() {
        let rule = |requests: u32, distinct: bool| {
            let range = json!({"cidr": "10.0.0.0/8", "maskLen": 8, "distinct": distinct});
            json!({"cidrMatch": range, "limit": {"requests": requests, "unit": "Hour"}})
        };
        let rules = json!([rule(7, false), rule(8, false), rule(9, true)]);
        assert_eq!(
            limits(&[listener("one", "r", rules)]),
            [
                "one/r=r/masked_remote_address=10.0.0.0/8 7",
                "one/r=r/masked_remote_address=10.0.0.0/8/remote_address= 9",
                "one/r=r/rule-1-masked-remote-address=10.0.0.0/8 8",
            ]
        );
    }
}
