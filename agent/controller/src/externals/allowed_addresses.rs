//! SSRF protection: the author of a URL in a policy must not be able to reach, through the agent, addresses they
//! couldn't reach themselves. Also limits where a registry may be spoken to in plain text.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use gateway_ir::values::address_range::AddressRange;
use gateway_ir::values::http_proxy::HttpProxies;
use gateway_ir::values::local_address::{is_loopback, is_metadata};
use hyper_util::client::legacy::connect::dns::{GaiResolver, Name};
use tower::Service;

/// The IPv4 ranges that aren't public, beyond those that the standard library knows.
const SPECIAL_V4: [AddressRange; 5] = [
    // "This network"
    v4_range([0, 0, 0, 0], 8),
    // Carrier-grade NAT
    v4_range([100, 64, 0, 0], 10),
    // IETF protocol assignments
    v4_range([192, 0, 0, 0], 24),
    // Benchmarking
    v4_range([198, 18, 0, 0], 15),
    // Multicast and everything above it
    v4_range([224, 0, 0, 0], 3),
];

const GLOBAL_UNICAST: AddressRange = v6_range([0x2000, 0], 3);

/// The parts of [`GLOBAL_UNICAST`] that aren't public.
const SPECIAL_V6: [AddressRange; 3] = [
    // IETF protocol assignments, such as benchmarking and tunnels
    v6_range([0x2001, 0], 23),
    // Documentation
    v6_range([0x2001, 0xdb8], 32),
    v6_range([0x3fff, 0], 16),
];

/// The addresses of NAT64, which end with an IPv4 address.
const NAT64: AddressRange = v6_range([0x64, 0xff9b], 32);

/// The addresses of 6to4, in which an IPv4 address follows the prefix.
const SIX_TO_FOUR: AddressRange = v6_range([0x2002, 0], 16);

const fn v4_range([a, b, c, d]: [u8; 4], length: u8) -> AddressRange {
    AddressRange {
        address: IpAddr::V4(Ipv4Addr::new(a, b, c, d)),
        length,
    }
}

/// The range whose addresses start with the first `length` bits of these two segments.
const fn v6_range([a, b]: [u16; 2], length: u8) -> AddressRange {
    AddressRange {
        address: IpAddr::V6(Ipv6Addr::new(a, b, 0, 0, 0, 0, 0, 0)),
        length,
    }
}

/// Where the agent may fetch from.
#[derive(Clone, Debug)]
pub(super) struct FetchLimits {
    /// For the host that a policy names.
    pub(super) named: AllowedAddresses,
    /// For other hosts, which are reached by redirect.
    pub(super) redirects: AllowedAddresses,
    /// The registries, as `host` or `host:port`, that may be spoken to in plain text.
    pub(super) insecure_registries: Vec<String>,
    /// The HTTP proxies that requests go through.
    pub(super) proxies: HttpProxies,
}

/// Which addresses a request may go to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AllowedAddresses {
    /// Any.
    Anywhere,
    /// Public internet addresses.
    Public,
    /// Any but loopback and cloud metadata services.
    Remote,
    /// Any but cloud metadata services.
    NotMetadata,
    /// Addresses of this machine, cluster or site.
    Private,
    /// Addresses of this machine.
    Loopback,
}

impl AllowedAddresses {
    /// Where a registry at `ip` may send the agent for blobs and tokens: no closer to the agent than it is itself.
    pub(super) fn for_registry_at(ip: IpAddr) -> Self {
        if is_public(ip) {
            Self::Public
        } else if is_loopback(ip) {
            Self::NotMetadata
        } else {
            Self::Remote
        }
    }

    /// Checks that `ip` is allowed.
    ///
    /// # Errors
    /// Why it isn't.
    pub(super) fn check(self, ip: IpAddr) -> Result<(), String> {
        match self {
            Self::Public if !is_public(ip) => Err(format!(
                "the server redirects to {ip}, a private address; the agent's --allow-private-redirects allows it"
            )),
            Self::Remote if is_loopback(ip) || is_metadata(ip) => Err(format!(
                "{ip} is a loopback or cloud metadata address; the agent's --allow-private-redirects allows it"
            )),
            Self::NotMetadata if is_metadata(ip) => Err(format!(
                "the server redirects to {ip}, a cloud metadata address; the agent's --allow-private-redirects \
                     allows it"
            )),
            Self::Private | Self::Loopback if is_public(ip) => {
                Err(format!("plain HTTP is not allowed for the public address {ip}"))
            }
            Self::Loopback if !is_loopback(ip) => Err(format!(
                "the registry at {ip} doesn't serve HTTPS; set `sha256` and use no pull secret, or add the registry \
                 to the agent's --insecure-registry"
            )),
            _ => Ok(()),
        }
    }
}

/// Checks that `ip` is within all of `reaches`.
///
/// # Errors
/// Why it isn't.
pub(super) fn check(reaches: &[AllowedAddresses], ip: IpAddr) -> Result<(), String> {
    for allowed in reaches {
        allowed.check(ip)?;
    }
    Ok(())
}

/// Whether an address is a public unicast address.
fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => is_public_v4(ip),
        IpAddr::V6(ip) => is_public_v6(ip),
    }
}

fn is_public_v4(ip: Ipv4Addr) -> bool {
    let is_special = ip.is_private()
        || ip.is_loopback()
        || ip.is_link_local()
        || ip.is_documentation()
        || is_in_any(&SPECIAL_V4, ip.into());
    !is_special
}

fn is_public_v6(ip: Ipv6Addr) -> bool {
    match embedded_v4(ip) {
        Some(embedded) => is_public_v4(embedded),
        None => GLOBAL_UNICAST.contains(ip.into()) && !is_in_any(&SPECIAL_V6, ip.into()),
    }
}

/// The IPv4 address that `ip` embeds, and therefore leads to.
fn embedded_v4(ip: Ipv6Addr) -> Option<Ipv4Addr> {
    if NAT64.contains(ip.into()) {
        let [.., a, b, c, d] = ip.octets();
        return Some(Ipv4Addr::new(a, b, c, d));
    }
    if SIX_TO_FOUR.contains(ip.into()) {
        let [_, _, a, b, c, d, ..] = ip.octets();
        return Some(Ipv4Addr::new(a, b, c, d));
    }
    ip.to_ipv4_mapped()
}

fn is_in_any(ranges: &[AddressRange], ip: IpAddr) -> bool {
    ranges.iter().any(|range| range.contains(ip))
}

/// A DNS resolver that fails if a name has an address outside one of `reaches`.
#[derive(Clone, Debug)]
pub(super) struct Resolver {
    system: GaiResolver,
    reaches: Vec<AllowedAddresses>,
}

impl Resolver {
    pub(super) fn new(reaches: &[AllowedAddresses]) -> Self {
        Self {
            system: GaiResolver::new(),
            reaches: reaches.to_vec(),
        }
    }
}

impl Service<Name> for Resolver {
    type Response = std::vec::IntoIter<SocketAddr>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.system.poll_ready(context)
    }

    fn call(&mut self, name: Name) -> Self::Future {
        let found = self.system.call(name);
        let reaches = self.reaches.clone();
        Box::pin(async move {
            let found: Vec<SocketAddr> = found.await?.collect();
            for address in &found {
                check(&reaches, address.ip()).map_err(io::Error::other)?;
            }
            Ok(found.into_iter())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn remote_addresses_exclude_loopback_and_cloud_metadata() {
        let allows = |address: &str| AllowedAddresses::Remote.check(address.parse().unwrap()).is_ok();
        assert_eq!(
            ["127.0.0.1", "0.0.0.0", "::ffff:127.0.0.1", "169.254.169.254"].map(allows),
            [false; 4]
        );
        assert_eq!(["10.96.0.7", "93.184.216.34"].map(allows), [true; 2]);
    }

    #[test]
    fn special_purpose_ip_ranges_are_not_public() {
        for (ip, public) in [
            ("8.8.8.8", true),
            ("172.32.0.1", true),
            ("100.128.0.1", true),
            ("2606:4700::1111", true),
            ("::ffff:8.8.8.8", true),
            ("10.0.0.1", false),
            ("172.16.0.1", false),
            ("192.168.1.1", false),
            ("127.0.0.1", false),
            ("169.254.169.254", false),
            ("100.64.0.1", false),
            ("0.0.0.0", false),
            ("224.0.0.1", false),
            ("255.255.255.255", false),
            ("::", false),
            ("::1", false),
            ("::127.0.0.1", false),
            ("::ffff:10.0.0.1", false),
            ("64:ff9b::a00:1", false),
            ("2002:a00:1::", false),
            ("fd00::1", false),
            ("fe80::1", false),
            ("ff02::1", false),
            ("2001:db8::1", false),
            // The edges of the ranges.
            ("100.127.255.255", false),
            ("192.0.0.255", false),
            ("192.0.1.0", true),
            ("198.19.255.255", false),
            ("198.20.0.0", true),
            ("223.255.255.255", true),
            ("2001:1ff::1", false),
            ("2001:200::1", true),
            ("3fff:ffff::1", false),
            ("4000::1", false),
            ("64:ff9b::808:808", true),
            ("2002:808:808::", true),
        ] {
            assert_eq!(is_public(ip.parse().unwrap()), public, "{ip}");
        }
    }
}
