//! Which proxies a listener trusts to name the client.
//!
//! Envoy detects one client address for each request from this. Authorization rules, rate limits, GeoIP and access logs
//! all use that address, and never read a forwarding header themselves.

use std::net::IpAddr;
use std::num::NonZeroU32;

use gateway_api::client_traffic_policy::requests::ClientIpDetectionSettings;

use crate::values::AddressRange;

/// The header to which each proxy appends the address of its peer.
pub const FORWARDED_FOR: &str = "x-forwarded-for";

/// The header in which backends get the client address.
pub const EXTERNAL_ADDRESS: &str = "x-envoy-external-address";

/// The source of the client address. If a header has no usable address, the client is the peer: the source address of
/// the connection, or that of its PROXY protocol header.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ClientTrust {
    /// No proxy is trusted, so the client is the peer.
    NoProxy,
    /// This many proxies each append to `X-Forwarded-For`.
    Hops(NonZeroU32),
    /// The proxies in these ranges append to `X-Forwarded-For`.
    Ranges(Vec<AddressRange>),
    /// The peer writes the address to a header.
    Header {
        /// The header's name.
        name: String,
        /// Whether a request without an address in it is rejected.
        is_required: bool,
    },
}

impl ClientTrust {
    /// Reads the `clientIPDetection` of a listener.
    ///
    /// # Errors
    /// The first of `trustedCIDRs` that is invalid.
    pub fn from_settings(settings: Option<&ClientIpDetectionSettings>) -> Result<Self, &str> {
        let Some(ClientIpDetectionSettings {
            x_forwarded_for,
            custom_header,
            direct_source_ip: _,
        }) = settings
        else {
            return Ok(Self::NoProxy);
        };
        if let Some(header) = custom_header {
            return Ok(Self::Header {
                name: header.name.clone(),
                is_required: header.fail_closed == Some(true),
            });
        }
        let Some(forwarded) = x_forwarded_for else {
            return Ok(Self::NoProxy);
        };
        if forwarded.trusted_cidrs.is_empty() {
            return Ok(Self::from_hops(forwarded.num_trusted_hops.unwrap_or(0)));
        }
        let mut ranges = Vec::new();
        for text in &forwarded.trusted_cidrs {
            ranges.push(AddressRange::read(text).ok_or(text.as_str())?);
        }
        Ok(Self::Ranges(ranges))
    }

    /// Trust in `count` proxies, which can be none.
    pub fn from_hops(count: u32) -> Self {
        NonZeroU32::new(count).map_or(Self::NoProxy, Self::Hops)
    }

    /// Whether Envoy can detect the client as an edge proxy, which can only count hops.
    pub const fn is_edge(&self) -> bool {
        matches!(self, Self::NoProxy | Self::Hops(_))
    }

    /// The header that names the client.
    pub fn header(&self) -> Option<&str> {
        match self {
            Self::NoProxy => None,
            Self::Hops(_) | Self::Ranges(_) => Some(FORWARDED_FOR),
            Self::Header { name, .. } => Some(name),
        }
    }

    /// The client address in the `value` of [`Self::header`]; `None` if the client is `peer`. An unknown peer is in no
    /// trusted range.
    pub fn client_in(&self, value: &str, peer: Option<IpAddr>) -> Option<IpAddr> {
        match self {
            Self::NoProxy => None,
            Self::Hops(count) => {
                let index = usize::try_from(count.get() - 1).ok()?;
                parse_address(value.rsplit(',').nth(index)?)
            }
            Self::Header { .. } => parse_address(value),
            Self::Ranges(ranges) => client_behind_ranges(ranges, value, peer?),
        }
    }

    /// Whether every client is a trusted proxy, and so can name any address, even through a load balancer.
    pub fn trusts_every_address(&self) -> bool {
        match self {
            Self::Ranges(ranges) => ranges.iter().any(|range| range.length == 0),
            Self::NoProxy | Self::Hops(_) | Self::Header { .. } => false,
        }
    }
}

/// The first address from the right of `forwarded_for` that is in none of the trusted `ranges`. If all are trusted, it
/// is the leftmost one; an entry that isn't an address ends the search. `None` if `peer` itself isn't trusted.
fn client_behind_ranges(ranges: &[AddressRange], forwarded_for: &str, peer: IpAddr) -> Option<IpAddr> {
    let is_trusted = |address: IpAddr| ranges.iter().any(|range| range.contains(address));
    if !is_trusted(peer) {
        return None;
    }

    let mut client = None;
    for address in forwarded_for.rsplit(',').map_while(parse_address) {
        client = Some(address);
        if !is_trusted(address) {
            break;
        }
    }
    client
}

fn parse_address(text: &str) -> Option<IpAddr> {
    text.trim().parse().ok()
}
