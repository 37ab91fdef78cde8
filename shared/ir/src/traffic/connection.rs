//! Connections to upstreams: buffers, preconnecting, PROXY protocol, name resolution.

use gateway_api::backend::connection::ProxyProtocolVersion;
use gateway_api::backend::dns::DnsLookupFamily;
use gateway_api::duration::Duration;
use serde::{Deserialize, Serialize};

use crate::serialization::absence::empty_as_none;

/// Buffers of upstream connections.
#[apply(ir_struct!)]
pub struct BackendConnection {
    /// Read and write buffer, in bytes.
    pub buffer_limit: Option<u32>,
    /// Preconnect settings.
    pub preconnect: Option<Preconnect>,
}

/// Opens connections before they are needed.
#[apply(ir_struct!)]
pub struct Preconnect {
    /// For each endpoint, in percent of those in use.
    pub per_endpoint_percent: Option<u32>,
    /// For the cluster, in percent of those in use.
    pub predictive_percent: Option<u32>,
}

/// PROXY protocol sent to upstreams.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ProxyProtocol {
    /// Its version.
    #[serde(default, skip_serializing_if = "Option::is_none", deserialize_with = "empty_as_none")]
    pub version: Option<ProxyProtocolVersion>,
}

/// DNS settings for upstreams.
#[apply(ir_struct!)]
pub struct Dns {
    /// The refresh interval.
    pub dns_refresh_rate: Option<Duration>,
    /// Whether the record's TTL is used as the refresh interval.
    pub respect_dns_ttl: Option<bool>,
    /// Which IP families are looked up.
    pub lookup_family: Option<DnsLookupFamily>,
    /// A name that distinguishes this configuration from others.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub name: String,
}
