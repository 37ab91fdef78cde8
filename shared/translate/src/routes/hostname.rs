//! Validates the hostnames of rewrites and redirects.

use std::net::IpAddr;

/// The longest a label may be.
const MAX_LABEL: usize = 63;

/// Why `hostname` is invalid, if it is.
pub fn fault(hostname: &str) -> Option<String> {
    if !is_subdomain(hostname) {
        Some(format!(
            "{hostname:?} is not a valid hostname: use lowercase letters, digits, '-' and '.', such as shop.example.com"
        ))
    } else if is_ip_address(hostname) {
        Some(format!("{hostname:?} is an IP address, but a hostname is required"))
    } else {
        let label = hostname.split('.').find(|label| label.len() > MAX_LABEL)?;
        Some(format!(
            "the label {label:?} of {hostname:?} is longer than {MAX_LABEL} characters"
        ))
    }
}

/// Whether `name` is a DNS subdomain as defined by RFC 1123 and Kubernetes.
pub fn is_subdomain(name: &str) -> bool {
    let alphanumeric = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    name.len() <= 253
        && name.split('.').all(|label| {
            label.bytes().all(|byte| alphanumeric(byte) || byte == b'-')
                && label.bytes().next().is_some_and(alphanumeric)
                && label.bytes().next_back().is_some_and(alphanumeric)
        })
}

/// Whether the text is an IP address, with or without a zone.
pub fn is_ip_address(text: &str) -> bool {
    ip_address(text).is_some()
}

/// Parses an IP address, dropping any zone (`fe80::1%eth0`).
pub fn ip_address(text: &str) -> Option<IpAddr> {
    match text.split_once('%') {
        Some((address, zone)) if !zone.is_empty() => address.parse().ok().filter(IpAddr::is_ipv6),
        Some(_) => None,
        None => text.parse().ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rewrite_hostname_must_be_a_lowercase_dns_subdomain() {
        for good in ["shop.example.com", "a", "1a.b-c", &"a".repeat(63)] {
            assert_eq!(fault(good), None, "{good}");
        }
        for bad in [
            "",
            "Shop.com",
            "a_b.com",
            "a..b",
            "-a.com",
            "a-.com",
            "*.com",
            "192.168.0.1",
            &"a".repeat(64),
        ] {
            assert!(fault(bad).is_some(), "{bad}");
        }
    }

    #[test]
    fn only_ipv6_address_may_have_a_zone() {
        assert!(is_ip_address("fe80::1%eth0"));
        assert!(!is_ip_address("10.0.0.1%eth0"));
        assert!(!is_ip_address("example.com"));
    }
}
