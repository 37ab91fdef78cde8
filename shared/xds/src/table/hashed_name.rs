//! The names of a resource. A proxy is sent the hashed name: the [`UsualName`], `~~`, and a hash of what the resource means.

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

/// What comes between the plain name of a route configuration and its filter hash.
pub(crate) const HASH_SEPARATOR: char = '~';

/// The name of a resource before it is sent: without the content hash, and with the filter hash of a route configuration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct UsualName<'n>(&'n str);

impl<'n> UsualName<'n> {
    /// The usual name of the resource `name`, which may have a content hash.
    pub fn of(name: &'n str) -> Self {
        let usual_len = name.len().saturating_sub(HASH_MARK.len() + DIGITS);
        match name.split_at_checked(usual_len) {
            Some((usual, end)) if end.strip_prefix(HASH_MARK).and_then(after_hash).is_some() => Self(usual),
            _ => Self(name),
        }
    }

    /// The name as text.
    pub const fn as_str(self) -> &'n str {
        self.0
    }
}

/// The name that Envoy Gateway gives a resource, and that users see: without any hash. Several route configurations may
/// have the same one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct PlainName<'n>(&'n str);

impl<'n> PlainName<'n> {
    /// The plain name of the resource `name`, which may have either hash.
    pub fn of(name: &'n str) -> Self {
        Self(name.split_once(HASH_SEPARATOR).map_or(name, |(plain, _)| plain))
    }

    /// The name as text.
    pub const fn as_str(self) -> &'n str {
        self.0
    }
}

impl fmt::Display for UsualName<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.0)
    }
}

impl fmt::Display for PlainName<'_> {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(self.0)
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
        assert_eq!(UsualName::of(&hashed).as_str(), "a/b~1");
        assert_eq!(with_usual_names(&format!("{hashed}: ~~x {hashed}")), "a/b~1: ~~x a/b~1");
        for other in ["", "a~~b", "host_80~0123abcd", "a~~0123456789ag", "äääääääää."] {
            assert_eq!(UsualName::of(other).as_str(), other);
            assert_eq!(with_usual_names(other), other);
        }
    }
}
