//! Addresses that lead to the caller's own machine or to its cloud credentials, and that tenants must not reach through
//! a proxy or the agent.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The instance metadata and credential services of cloud providers.
const METADATA: [IpAddr; 16] = [
    // AWS, Azure, Google Cloud, OpenStack, Oracle Cloud and others
    v4(169, 254, 169, 254),
    // AWS: IPv6, ECS tasks, EKS Pod Identity
    v6([0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254]),
    v4(169, 254, 170, 2),
    v4(169, 254, 170, 23),
    v6([0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x23]),
    // Google Cloud: IPv6, the GKE metadata server
    v6([0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254]),
    v4(169, 254, 169, 252),
    // Azure WireServer
    v4(168, 63, 129, 16),
    // OpenStack and Linode: IPv6
    v6([0xfe80, 0, 0, 0, 0, 0, 0xa9fe, 0xa9fe]),
    v6([0xfd00, 0xa9fe, 0xa9fe, 0, 0, 0, 0, 1]),
    // Alibaba Cloud, Tencent Cloud
    v4(100, 100, 100, 200),
    v4(169, 254, 0, 23),
    // Oracle Cloud: legacy, IPv6
    v4(192, 0, 0, 192),
    v6([0xfd00, 0xc1, 0, 0, 0, 0, 0xa9fe, 0xa9fe]),
    // Scaleway
    v4(169, 254, 42, 42),
    v6([0xfd00, 0x42, 0, 0, 0, 0, 0, 0x42]),
];

/// The loopback and unspecified ranges. Linux connects to loopback when it is given an unspecified address.
const LOOPBACK: [(IpAddr, u32); 4] = [
    (v4(127, 0, 0, 0), 8),
    (v4(0, 0, 0, 0), 8),
    (IpAddr::V6(Ipv6Addr::LOCALHOST), 128),
    (IpAddr::V6(Ipv6Addr::UNSPECIFIED), 128),
];

/// The names that `/etc/hosts` maps to loopback.
const LOOPBACK_NAMES: [&str; 4] = ["localhost", "localhost.localdomain", "ip6-localhost", "ip6-loopback"];

const fn v4(a: u8, b: u8, c: u8, d: u8) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(a, b, c, d))
}

const fn v6([a, b, c, d, e, f, g, h]: [u16; 8]) -> IpAddr {
    IpAddr::V6(Ipv6Addr::new(a, b, c, d, e, f, g, h))
}

/// Whether a connection to `address` stays on the caller's own machine.
pub fn is_loopback(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => matches!(address.octets(), [0 | 127, ..]),
        IpAddr::V6(address) => address.is_loopback() || address.is_unspecified(),
    }
}

/// Whether `address` belongs to a cloud metadata service.
pub fn is_metadata(address: IpAddr) -> bool {
    METADATA.contains(&address.to_canonical())
}

/// Whether `host` is a loopback address or a well-known name for one. Other names may resolve to loopback too.
pub fn is_loopback_host(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    host.parse().is_ok_and(is_loopback) || LOOPBACK_NAMES.contains(&host.as_str()) || host.ends_with(".localhost")
}

/// Whether `host` is the address or well-known name of a cloud metadata service.
pub fn is_metadata_host(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.');
    host.parse().is_ok_and(is_metadata) || host.eq_ignore_ascii_case("metadata.google.internal")
}

/// All loopback and metadata ranges with their prefix lengths, IPv4-mapped forms included.
pub fn ranges() -> impl Iterator<Item = (IpAddr, u32)> {
    let metadata = METADATA.map(|address| (address, if address.is_ipv4() { 32 } else { 128 }));
    LOOPBACK.into_iter().chain(metadata).flat_map(with_mapped_form)
}

/// A range and, if it is one of IPv4, the same range in IPv4-mapped IPv6 addresses.
fn with_mapped_form((address, bits): (IpAddr, u32)) -> impl Iterator<Item = (IpAddr, u32)> {
    let mapped = match address {
        IpAddr::V4(address) => Some((IpAddr::V6(address.to_ipv6_mapped()), bits + 96)),
        IpAddr::V6(_) => None,
    };
    std::iter::once((address, bits)).chain(mapped)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn loopback_hosts_are_recognized_in_every_notation() {
        for host in [
            "127.0.0.1",
            "127.8.9.1",
            "0.0.0.0",
            "[::]",
            "::1",
            "::ffff:127.0.0.1",
            "LocalHost.",
            "a.localhost",
        ] {
            assert!(is_loopback_host(host), "{host}");
        }
        for host in ["10.0.0.1", "::2", "localhost.example.com", "169.254.169.254"] {
            assert!(!is_loopback_host(host), "{host}");
        }
    }

    #[test]
    fn metadata_addresses_are_recognized_also_when_ipv4_mapped() {
        assert!(
            ["169.254.169.254", "[::ffff:169.254.170.2]", "fd00:ec2::254"]
                .into_iter()
                .all(is_metadata_host)
        );
        assert!(!is_metadata_host("169.254.20.10"), "a node-local DNS cache");
    }
}
