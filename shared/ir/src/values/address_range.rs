//! CIDR ranges: `10.0.0.0/8`, `2001:db8::/32`.

use std::net::IpAddr;

use ipnet::IpNet;

/// The error message for an invalid range.
pub const INVALID_CIDR_MESSAGE: &str =
    "is not a valid CIDR; write a range as 10.0.0.0/8, and a single address as 10.0.0.1/32";

/// A range of addresses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AddressRange {
    /// An address in it.
    pub address: IpAddr,
    /// The prefix length, in bits.
    pub length: u8,
}

impl AddressRange {
    /// Parses a range; `None` if it is invalid.
    pub fn read(text: &str) -> Option<Self> {
        let (address, length) = text.split_once('/')?;
        let address: IpAddr = address.parse().ok()?;
        let length: u8 = length.parse().ok()?;
        let max_length = Self::single(address).length;
        (length <= max_length).then_some(Self { address, length })
    }

    /// The range that has only `address`.
    pub const fn single(address: IpAddr) -> Self {
        let length = if address.is_ipv4() { 32 } else { 128 };
        Self { address, length }
    }

    /// The first address of the range: its address with the host bits cleared.
    pub fn network(&self) -> IpAddr {
        // A prefix that is longer than the address leaves no host bits.
        IpNet::new(self.address, self.length).map_or(self.address, |range| range.network())
    }

    /// Whether `address` lies in the range. An address of the other IP family never does.
    pub fn contains(&self, address: IpAddr) -> bool {
        let around_address = Self { address, ..*self };
        around_address.network() == self.network()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_contains_only_addresses_of_its_family_with_its_prefix() {
        for (range, address, is_inside) in [
            ("10.1.2.3/8", "10.255.0.1", true),
            ("10.1.2.3/8", "11.0.0.0", false),
            ("10.1.2.3/32", "10.1.2.3", true),
            ("10.1.2.3/32", "10.1.2.2", false),
            ("0.0.0.0/0", "255.255.255.255", true),
            ("0.0.0.0/0", "::", false),
            ("::/0", "ffff::1", true),
            ("::/0", "0.0.0.0", false),
            ("2001::/23", "2001:1ff::1", true),
            ("2001::/23", "2001:200::", false),
            ("::1/128", "::1", true),
            ("::1/128", "::", false),
        ] {
            let contains = AddressRange::read(range).unwrap().contains(address.parse().unwrap());
            assert_eq!(contains, is_inside, "{address} in {range}");
        }
    }

    #[test]
    fn cidr_needs_a_valid_address_and_prefix_length() {
        for good in ["10.0.0.0/8", "10.1.2.3/32", "0.0.0.0/0", "::/0", "2001:db8::1/128"] {
            assert!(AddressRange::read(good).is_some(), "{good}");
        }
        // The pattern in the CRDs accepts the last two.
        for bad in [
            "",
            "10.0.0.1",
            "10.0.0.0/33",
            "10.0.0/8",
            "::/129",
            "10.0.0.0/-1",
            "999.0.0.0/8",
            "10.0.0.0/99",
        ] {
            assert!(AddressRange::read(bad).is_none(), "{bad}");
        }
    }
}
