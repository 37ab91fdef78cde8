//! The regular expressions with which requests to Envoy's admin interface select resources and stats by name.

use gateway_xds::HASH_MARK;

/// The maximum number of resources to request by name, since the names must fit into the request. Above it, all
/// resources are requested.
pub(super) const MAX_NAMES_PER_QUERY: usize = 50;

/// Appends to `path` a regex that matches exactly these names.
pub(super) fn by_name<'n>(path: &str, names: impl Iterator<Item = &'n str>) -> String {
    format!("{path}%5E({})%24", any_of(names))
}

/// Like [`by_name`], and also matches each name with any hash.
pub(super) fn by_usual_name<'n>(path: &str, names: impl Iterator<Item = &'n str>) -> String {
    format!("{path}%5E({})({HASH_MARK}%5Cw*)%3F%24", any_of(names))
}

/// A URL-encoded regex that matches any of these names.
pub(super) fn any_of<'n>(names: impl Iterator<Item = &'n str>) -> String {
    let mut regex = String::new();
    for (index, name) in names.enumerate() {
        if index > 0 {
            regex.push('|');
        }
        for byte in name.bytes() {
            push_literal(&mut regex, byte);
        }
    }
    regex
}

/// Appends `byte` to a URL-encoded regex, so that it matches only itself.
fn push_literal(regex: &mut String, byte: u8) {
    if byte.is_ascii_alphanumeric() || matches!(byte, b'/' | b'-' | b'_') {
        regex.push(char::from(byte));
        return;
    }
    if byte.is_ascii() {
        // A backslash, which escapes the character in the regex.
        regex.push_str("%5C");
    }
    regex.push_str(&format!("%{byte:02X}"));
}
