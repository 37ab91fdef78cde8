//! Reads Envoy's NACK messages.

/// The address that Envoy failed to bind because it is already in use, if `error` says so.
pub fn taken_address(error: &str) -> Option<&str> {
    let (_, rest) = error.split_once("cannot bind '")?;
    let (address, why) = rest.split_once("': ")?;
    why.starts_with("Address already in use").then_some(address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn taken_address_is_parsed_only_from_address_in_use_errors() {
        let error = "Error adding/updating listener(s) l: cannot bind '0.0.0.0:10080': Address already in use\n";
        assert_eq!(taken_address(error), Some("0.0.0.0:10080"));
        assert_eq!(taken_address("cannot bind '0.0.0.0:80': Permission denied"), None);
    }
}
