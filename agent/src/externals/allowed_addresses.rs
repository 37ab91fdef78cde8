//! SSRF protection: the author of a URL in a policy must not be able to reach, through the agent, addresses they
//! couldn't reach themselves. Also limits where a registry may be spoken to in plain text.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll};

use gateway_shared::values::http_proxy::HttpProxies;
use gateway_shared::values::local_address::{is_loopback, is_metadata};
use hyper_util::client::legacy::connect::dns::{GaiResolver, Name};
use tower::Service;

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
        match (is_public(ip), is_loopback(ip)) {
            (true, _) => Self::Public,
            (false, false) => Self::Remote,
            (false, true) => Self::NotMetadata,
        }
    }

    /// Checks that `ip` is allowed.
    ///
    /// # Errors
    /// Why it isn't.
    pub(super) fn check(self, ip: IpAddr) -> Result<(), String> {
        match (self, is_public(ip)) {
            (Self::Public, false) => Err(format!(
                "the server redirects to {ip}, a private address; the agent's --allow-private-redirects allows it"
            )),
            (Self::Remote, _) if is_loopback(ip) || is_metadata(ip) => Err(format!(
                "{ip} is a loopback or cloud metadata address; the agent's --allow-private-redirects allows it"
            )),
            (Self::NotMetadata, _) if is_metadata(ip) => Err(format!(
                "the server redirects to {ip}, a cloud metadata address; the agent's --allow-private-redirects \
                     allows it"
            )),
            (Self::Private | Self::Loopback, true) => {
                Err(format!("plain HTTP is not allowed for the public address {ip}"))
            }
            (Self::Loopback, false) if !is_loopback(ip) => Err(format!(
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
    reaches.iter().try_for_each(|reach| reach.check(ip))
}

/// Whether an address is a public unicast address.
fn is_public(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => is_public_v4(ip),
        IpAddr::V6(ip) => is_public_v6(ip),
    }
}

fn is_public_v4(ip: Ipv4Addr) -> bool {
    let [a, b, c, _] = ip.octets();
    let is_special = ip.is_private()
        || ip.is_loopback()
        || ip.is_link_local()
        || ip.is_documentation()
        // "This network", carrier-grade NAT, IETF protocol assignments, benchmarking, multicast and everything above
        // it.
        || a == 0
        || a == 100 && (64..128).contains(&b)
        || (a, b, c) == (192, 0, 0)
        || a == 198 && (18..20).contains(&b)
        || a >= 224;
    !is_special
}

fn is_public_v6(ip: Ipv6Addr) -> bool {
    let segments = ip.segments();
    let [a, b, ..] = segments;
    // An IPv6 address that embeds an IPv4 address leads to that IPv4 address.
    let [.., high, low] = segments;
    let inside = |high: u16, low: u16| Ipv4Addr::from((u32::from(high) << 16) | u32::from(low));
    if ip.to_ipv4_mapped().is_some() || segments.starts_with(&[0x64, 0xff9b]) {
        return is_public_v4(inside(high, low));
    }
    if a == 0x2002 {
        let [_, high, low, ..] = segments;
        return is_public_v4(inside(high, low));
    }
    // Global unicast is 2000::/3, except for the ranges for documentation, benchmarking and tunnels.
    a & 0xe000 == 0x2000 && !(a == 0x2001 && (b < 0x200 || b == 0xdb8)) && a != 0x3fff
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
            let checked: Result<(), String> = found.iter().try_for_each(|address| check(&reaches, address.ip()));
            checked.map_err(io::Error::other)?;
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
        ] {
            assert_eq!(is_public(ip.parse().unwrap()), public, "{ip}");
        }
    }
}
