//! Ranges of client addresses.

use std::fmt;
use std::net::IpAddr;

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
        let range = match text.parse() {
            Ok(address) => AddressRange::single(address),
            Err(_) => AddressRange::read(text)?,
        };
        // nginx reads an IPv4 address in IPv6 notation as IPv4.
        let first = range.network().to_canonical();
        let length = if first == range.network() {
            range.length
        } else {
            range.length.saturating_sub(96)
        };
        Some(Self { first, length })
    }

    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.contains(other.first) || other.contains(self.first)
    }

    /// Whether it has every IPv4 address.
    pub(crate) const fn is_all_of_ipv4(&self) -> bool {
        self.length == 0 && self.first.is_ipv4()
    }

    pub(crate) fn contains(&self, address: IpAddr) -> bool {
        let range = AddressRange {
            address: self.first,
            length: self.length,
        };
        range.contains(address)
    }
}

impl fmt::Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.first, self.length)
    }
}

/// The ranges in `items`, sorted; `None` if one is invalid or there is none.
pub(crate) fn ranges<'a>(items: impl Iterator<Item = &'a str>) -> Option<Vec<Range>> {
    let mut ranges: Vec<Range> = items.map(Range::parse).collect::<Option<_>>()?;
    ranges.sort();
    ranges.dedup();
    (!ranges.is_empty()).then_some(ranges)
}
