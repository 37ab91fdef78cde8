//! Clusters whose endpoints come from DNS: configured hostnames, or the host of each request.

use std::net::IpAddr;

use gateway_api::backend::dns::DnsLookupFamily as ApiLookupFamily;
use gateway_api::duration::Duration;
use gateway_api::envoy_proxy::IpFamily;
use gateway_ir::destination::DestinationSetting;
use gateway_ir::traffic::connection::Dns;
use gateway_ir::values::local_address;
use prost::Message as _;

use crate::message::encode::{encode, pack};
use crate::message::pb::cluster::Cluster;
use crate::message::pb::cluster::cluster::{ClusterDiscoveryType, CustomClusterType, DiscoveryType, DnsLookupFamily};
use crate::message::pb::cncf::core::v3::CidrRange;
use crate::message::pb::core::{Metadata, address};
use crate::message::pb::endpoint::lb_endpoint::HostIdentifier;
use crate::message::pb::extensions::clusters::common::dns::v3::DnsLookupFamily as CommonDnsLookupFamily;
use crate::message::pb::extensions::clusters::dns::v3::DnsCluster;
use crate::message::pb::extensions::clusters::dynamic_forward_proxy::v3::ClusterConfig;
use crate::message::pb::extensions::clusters::dynamic_forward_proxy::v3::cluster_config::ClusterImplementationSpecifier;
use crate::message::pb::extensions::common::dynamic_forward_proxy::v3::DnsCacheConfig;
use crate::message::pb::matcher::AddressMatcher;
use crate::message::values::{boolean, duration, uint32};
use crate::table::Resource;

/// The name of the cluster type that resolves configured hostnames.
const DNS_CLUSTER: &str = "envoy.cluster.dns";
const DEFAULT_REFRESH: Duration = Duration::from_secs(30);

/// The DNS lookup family from the DNS settings, restricted to the backend's IP family.
pub(super) fn lookup_family(ip_family: Option<IpFamily>, dns: Option<&Dns>) -> DnsLookupFamily {
    let custom = dns.and_then(|dns| dns.lookup_family);
    match ip_family {
        Some(IpFamily::Ipv4) => return DnsLookupFamily::V4Only,
        Some(IpFamily::Ipv6) => return DnsLookupFamily::V6Only,
        Some(IpFamily::DualStack) if custom.is_none() => return DnsLookupFamily::All,
        _ => {}
    }
    match custom {
        Some(ApiLookupFamily::Ipv4) => DnsLookupFamily::V4Only,
        Some(ApiLookupFamily::Ipv6) => DnsLookupFamily::V6Only,
        Some(ApiLookupFamily::Ipv6Preferred) => DnsLookupFamily::Auto,
        Some(ApiLookupFamily::Ipv4AndIpv6) => DnsLookupFamily::All,
        Some(ApiLookupFamily::Ipv4Preferred) | None => DnsLookupFamily::V4Preferred,
    }
}

/// The IP family that all settings together need.
pub(crate) fn ip_family(settings: &[DestinationSetting]) -> Option<IpFamily> {
    if let [only] = settings {
        return only.ip_family;
    }
    let has = |family| settings.iter().any(|setting| setting.ip_family == Some(family));
    match (has(IpFamily::DualStack), has(IpFamily::Ipv4), has(IpFamily::Ipv6)) {
        (true, _, _) | (_, true, true) => Some(IpFamily::DualStack),
        (_, true, false) => Some(IpFamily::Ipv4),
        (_, false, true) => Some(IpFamily::Ipv6),
        (false, false, false) => None,
    }
}

/// The discovery type of a DNS cluster. Envoy reads the lookup family from here, not from the cluster.
pub(super) fn dns_cluster(family: DnsLookupFamily, dns: Option<&Dns>) -> ClusterDiscoveryType {
    let common = match family {
        DnsLookupFamily::V4Only => CommonDnsLookupFamily::V4Only,
        DnsLookupFamily::V6Only => CommonDnsLookupFamily::V6Only,
        DnsLookupFamily::V4Preferred => CommonDnsLookupFamily::V4Preferred,
        DnsLookupFamily::All => CommonDnsLookupFamily::All,
        DnsLookupFamily::Auto => CommonDnsLookupFamily::Auto,
    };
    custom_cluster_type(
        DNS_CLUSTER,
        pack(&DnsCluster {
            dns_refresh_rate: Some(duration(
                dns.and_then(|dns| dns.dns_refresh_rate).unwrap_or(DEFAULT_REFRESH),
            )),
            respect_dns_ttl: dns.and_then(|dns| dns.respect_dns_ttl).unwrap_or(true),
            dns_lookup_family: common.into(),
            ..DnsCluster::default()
        }),
    )
}

/// Whether `cluster` resolves its endpoints. Patches may use the older cluster types.
fn uses_dns(cluster: &Cluster) -> bool {
    match &cluster.cluster_discovery_type {
        Some(ClusterDiscoveryType::ClusterType(custom)) => custom.name == DNS_CLUSTER,
        Some(ClusterDiscoveryType::Type(kind)) => {
            matches!(
                DiscoveryType::try_from(*kind),
                Ok(DiscoveryType::StrictDns | DiscoveryType::LogicalDns)
            )
        }
        None => false,
    }
}

/// The hostnames that `cluster` resolves, each with the metadata that names its backend.
pub fn dns_names(cluster: &Cluster) -> impl Iterator<Item = (&str, Option<&Metadata>)> {
    let groups = cluster
        .load_assignment
        .iter()
        .filter(|_| uses_dns(cluster))
        .flat_map(|it| &it.endpoints);
    groups.flat_map(|group| {
        group.lb_endpoints.iter().filter_map(|endpoint| {
            let HostIdentifier::Endpoint(endpoint) = endpoint.host_identifier.as_ref()? else {
                return None;
            };
            let address::Address::SocketAddress(socket) = endpoint.address.as_ref()?.address.as_ref()? else {
                return None;
            };
            socket
                .address
                .parse::<IpAddr>()
                .is_err()
                .then_some((socket.address.as_str(), group.metadata.as_ref()))
        })
    })
}

/// `cluster` with `wait_for_warm_on_init: false` and the same version. `None` if it doesn't use DNS, or has that field.
pub fn without_dns_wait(cluster: &Resource) -> Option<Resource> {
    Cluster::decode(cluster.body.as_ref())
        .ok()
        .filter(|it| uses_dns(it) && it.wait_for_warm_on_init.is_none())?;
    // Appending keeps the fields that `Cluster` lacks.
    let field = encode(&Cluster {
        wait_for_warm_on_init: Some(boolean(false)),
        ..Cluster::default()
    });
    Some(Resource {
        body: [cluster.body.as_ref(), &field].concat().into(),
        ..cluster.clone()
    })
}

/// Discovery of a cluster whose endpoint is the host of each request.
pub(crate) fn dynamic_resolver(
    ip_family: Option<IpFamily>,
    dns: Option<&Dns>,
    protected: bool,
) -> ClusterDiscoveryType {
    custom_cluster_type(
        "envoy.clusters.dynamic_forward_proxy",
        pack(&ClusterConfig {
            cluster_implementation_specifier: Some(ClusterImplementationSpecifier::DnsCacheConfig(dns_cache_config(
                ip_family, dns, protected,
            ))),
            ..ClusterConfig::default()
        }),
    )
}

fn custom_cluster_type(name: &str, config: crate::message::pb::wkt::Any) -> ClusterDiscoveryType {
    ClusterDiscoveryType::ClusterType(CustomClusterType {
        name: name.to_owned(),
        typed_config: Some(config),
    })
}

/// The DNS cache config. Its name includes every setting that distinguishes caches, so that equal ones are shared. Envoy
/// rejects two caches with one name and different settings, so a change of the ranges needs a new suffix.
///
/// A `protected` cache filters the resolved addresses, since no list of hostnames covers all that resolve to them.
pub(crate) fn dns_cache_config(ip_family: Option<IpFamily>, dns: Option<&Dns>, protected: bool) -> DnsCacheConfig {
    let family = lookup_family(ip_family, dns);
    let refresh = dns
        .and_then(|dns| dns.dns_refresh_rate)
        .filter(|rate| *rate > Duration::ZERO)
        .unwrap_or(DEFAULT_REFRESH);
    let suffix = dns
        .map(|dns| dns.name.as_str())
        .filter(|name| !name.is_empty())
        .unwrap_or("default");
    let guarded = if protected { "-protected" } else { "" };
    let range = |(address, bits): (IpAddr, u32)| CidrRange {
        address_prefix: address.to_string(),
        prefix_len: Some(uint32(bits)),
    };
    DnsCacheConfig {
        resolved_address_filter: protected.then(|| AddressMatcher {
            ranges: local_address::ranges().map(range).collect(),
            invert_match: false,
        }),
        name: format!(
            "envoy-gateway-dfp-cache-{}-{}ms-{suffix}{guarded}",
            family.as_str_name().to_lowercase(),
            refresh.as_millis()
        ),
        dns_lookup_family: family.into(),
        dns_refresh_rate: Some(duration(refresh)),
        ..DnsCacheConfig::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backend_ip_family_overrides_dns_lookup_family_unless_dual_stack() {
        let dns = Dns {
            lookup_family: Some(ApiLookupFamily::Ipv6),
            ..Dns::default()
        };
        assert_eq!(lookup_family(Some(IpFamily::Ipv4), Some(&dns)), DnsLookupFamily::V4Only);
        assert_eq!(
            lookup_family(Some(IpFamily::DualStack), Some(&dns)),
            DnsLookupFamily::V6Only
        );
        assert_eq!(lookup_family(Some(IpFamily::DualStack), None), DnsLookupFamily::All);
        assert_eq!(lookup_family(None, None), DnsLookupFamily::V4Preferred);
    }
}
