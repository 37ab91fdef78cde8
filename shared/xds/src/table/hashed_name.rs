//! The form of a name on the wire: the usual name, `~~`, and a hash of what the resource means.

use std::borrow::Cow;
use std::fmt;

/// What comes between the usual name and the hash. Names of objects can't contain it.
pub const HASH_MARK: &str = "~~";

/// The length of the hash, in hexadecimal digits.
const DIGITS: usize = 12;

/// A hash, which is displayed as the end of a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct NameHash(pub(crate) u64);

impl fmt::Display for NameHash {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{HASH_MARK}{:0DIGITS$x}", self.0 >> (64 - 4 * DIGITS))
    }
}

/// The *usual name* of the resource that proxies know as `name`: its name in the table, which keeps a filter hash.
pub fn without_content_hash(name: &str) -> &str {
    let usual_len = name.len().saturating_sub(HASH_MARK.len() + DIGITS);
    match name.split_at_checked(usual_len) {
        Some((usual, end)) if end.strip_prefix(HASH_MARK).and_then(after_hash).is_some() => usual,
        _ => name,
    }
}

/// `text`, such as a message of Envoy, with the usual name of each resource.
pub fn with_usual_names(text: &str) -> Cow<'_, str> {
    let Some((start, rest)) = text.split_once(HASH_MARK) else {
        return Cow::Borrowed(text);
    };
    let mut result = start.to_owned();
    for part in rest.split(HASH_MARK) {
        match after_hash(part) {
            Some(after) => result.push_str(after),
            None => result.extend([HASH_MARK, part]),
        }
    }
    Cow::Owned(result)
}

/// What follows the hash at the start of `text`, if there is one.
fn after_hash(text: &str) -> Option<&str> {
    let (hash, after) = text.split_at_checked(DIGITS)?;
    hash.bytes().all(|digit| digit.is_ascii_hexdigit()).then_some(after)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hashed_name_loses_its_hash_and_other_names_stay() {
        let hashed = format!("a/b~1{}", NameHash(7));
        assert_eq!(without_content_hash(&hashed), "a/b~1");
        assert_eq!(with_usual_names(&format!("{hashed}: ~~x {hashed}")), "a/b~1: ~~x a/b~1");
        for other in ["", "a~~b", "host_80~0123abcd", "a~~0123456789ag", "äääääääää."] {
            assert_eq!(without_content_hash(other), other);
            assert_eq!(with_usual_names(other), other);
        }
    }
}
