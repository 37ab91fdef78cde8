//! Backends of one cluster that have an address in common.
//!
//! From EDS, Envoy keeps only the first endpoint with each address. The later backends would lose that endpoint, and
//! their traffic would use the TLS settings, weight and priority of the first. Envoy keeps all endpoints that are in
//! the cluster itself, as it does for DNS names.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use gateway_ir::destination::{DestinationEndpoint, DestinationSetting};

/// What Envoy compares to find duplicate endpoints.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Address<'a> {
    Ip(IpAddr, u32),
    Name(&'a str, u32),
    Socket(&'a str),
}

/// Whether traffic would change if Envoy dropped the duplicate endpoints of `settings`.
pub(super) fn need_inline_endpoints(settings: &[DestinationSetting]) -> bool {
    settings.len() > 1 && have_common_address(settings) && !are_interchangeable(settings)
}

fn have_common_address(settings: &[DestinationSetting]) -> bool {
    let mut first_users = BTreeMap::new();
    for (index, setting) in settings.iter().enumerate() {
        for endpoint in &setting.endpoints {
            let first_user = *first_users.entry(address(endpoint)).or_insert(index);
            if first_user != index {
                return true;
            }
        }
    }
    false
}

/// Whether all backends reach the same endpoints in the same way, such as two Services with one selector.
fn are_interchangeable(settings: &[DestinationSetting]) -> bool {
    let Some((first, others)) = settings.split_first() else {
        return true;
    };
    let endpoints = endpoint_set(first);
    others.iter().all(|other| {
        other.tls == first.tls
            && other.priority.unwrap_or(0) == first.priority.unwrap_or(0)
            && endpoint_set(other) == endpoints
    })
}

/// The properties of an endpoint that affect its traffic.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct EndpointIdentity<'a> {
    address: Address<'a>,
    hostname: Option<&'a str>,
    draining: bool,
}

fn endpoint_set(setting: &DestinationSetting) -> BTreeSet<EndpointIdentity<'_>> {
    let identities = setting.endpoints.iter().map(|endpoint| EndpointIdentity {
        address: address(endpoint),
        hostname: endpoint.hostname.as_deref(),
        draining: endpoint.draining,
    });
    identities.collect()
}

fn address(endpoint: &DestinationEndpoint) -> Address<'_> {
    if let Some(path) = &endpoint.path {
        return Address::Socket(path);
    }
    match endpoint.host.parse() {
        Ok(ip) => Address::Ip(ip, endpoint.port),
        Err(_) => Address::Name(&endpoint.host, endpoint.port),
    }
}
