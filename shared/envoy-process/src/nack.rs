//! Reads Envoy's NACK messages.

/// The address that Envoy failed to bind because it is already in use, if `error` says so.
pub fn taken_address(error: &str) -> Option<&str> {
    let (_, rest) = error.split_once("cannot bind '")?;
    let (address, why) = rest.split_once("': ")?;
    why.starts_with("Address already in use").then_some(address)
}

/// Where the last entry of `name` starts in `list`, whose entries are `NAME: message`.
pub fn entry_position(list: &str, name: &str) -> Option<usize> {
    list.rmatch_indices(name).map(|(at, _)| at).find(|&at| {
        let (before, after) = around(list, at, name.len());
        (before.is_empty() || before.ends_with(", ") || before.ends_with('\n')) && after.starts_with(": ")
    })
}

/// Whether `name` occurs in `text` other than as part of a longer name.
pub fn mentions_name(text: &str, name: &str) -> bool {
    if name.is_empty() {
        return false;
    }
    text.match_indices(name).any(|(at, _)| {
        let (before, after) = around(text, at, name.len());
        // A dot continues the name only if more of a name follows. Otherwise it ends a sentence.
        let after = after.strip_prefix('.').unwrap_or(after);
        !before.ends_with(is_name_character) && !after.starts_with(is_name_character)
    })
}

fn is_name_character(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '/' | '-' | '_' | '.')
}

/// The text before and after the `length` bytes at `at`.
fn around(text: &str, at: usize, length: usize) -> (&str, &str) {
    (
        text.get(..at).unwrap_or_default(),
        text.get(at.saturating_add(length)..).unwrap_or_default(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_mentioned_only_as_a_whole() {
        for text in [
            "edge/http",
            "listener 'edge/http'",
            "bad edge/http.",
            "edge/http~0a1b: bad",
        ] {
            assert!(mentions_name(text, "edge/http"), "{text}");
        }
        for text in [
            "edge/https",
            "my-edge/http",
            "infra/edge/http",
            "edge/http.v2",
            "edge/http-2",
        ] {
            assert!(!mentions_name(text, "edge/http"), "{text}");
        }
    }

    #[test]
    fn taken_address_is_parsed_only_from_address_in_use_errors() {
        let error = "Error adding/updating listener(s) l: cannot bind '0.0.0.0:10080': Address already in use\n";
        assert_eq!(taken_address(error), Some("0.0.0.0:10080"));
        assert_eq!(taken_address("cannot bind '0.0.0.0:80': Permission denied"), None);
    }
}
