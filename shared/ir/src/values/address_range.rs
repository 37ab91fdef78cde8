//! CIDR ranges: `10.0.0.0/8`, `2001:db8::/32`.

use std::net::IpAddr;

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
        let (address, length): (IpAddr, u8) = (address.parse().ok()?, length.parse().ok()?);
        (length <= if address.is_ipv4() { 32 } else { 128 }).then_some(Self { address, length })
    }

    /// Whether `address` lies in the range.
    pub fn contains(&self, address: IpAddr) -> bool {
        let (difference, bits): (u128, u32) = match (self.address, address) {
            (IpAddr::V4(own), IpAddr::V4(other)) => ((own.to_bits() ^ other.to_bits()).into(), 32),
            (IpAddr::V6(own), IpAddr::V6(other)) => (own.to_bits() ^ other.to_bits(), 128),
            _ => return false,
        };
        difference
            .checked_shr(bits.saturating_sub(self.length.into()))
            .unwrap_or(0)
            == 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
