//! Ranges of client addresses.

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use gateway_ir::values::address_range::AddressRange;

/// A range of addresses, without host bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Range {
    pub(crate) first: IpAddr,
    length: u8,
}

impl Range {
    /// Parses a range or a single address.
    fn parse(text: &str) -> Option<Self> {
        let single = |address: IpAddr| AddressRange {
            address,
            length: if address.is_ipv4() { 32 } else { 128 },
        };
        let AddressRange { address, length } = AddressRange::read(text).or_else(|| text.parse().ok().map(single))?;
        Some(Self {
            first: network(address, length),
            length,
        })
    }

    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        network(address, self.length) == self.first
    }
}

impl fmt::Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first, self.length)
    }
}

/// `address` without the bits after the first `length`.
fn network(address: IpAddr, length: u8) -> IpAddr {
    let length = u32::from(length);
    match address {
        IpAddr::V4(v4) => Ipv4Addr::from_bits(v4.to_bits() & !u32::MAX.checked_shr(length).unwrap_or(0)).into(),
        IpAddr::V6(v6) => Ipv6Addr::from_bits(v6.to_bits() & !u128::MAX.checked_shr(length).unwrap_or(0)).into(),
    }
}

/// The ranges in `items`, sorted; `None` if one is invalid or there is none.
pub(crate) fn ranges<'a>(items: impl Iterator<Item = &'a str>) -> Option<Vec<Range>> {
    let mut ranges: Vec<Range> = items.map(Range::parse).collect::<Option<_>>()?;
    ranges.sort();
    ranges.dedup();
    (!ranges.is_empty()).then_some(ranges)
}
