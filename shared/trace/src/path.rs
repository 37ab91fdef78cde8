//! Envoy's path normalization before routing (`HttpConnectionManager.normalize_path` and related fields).

use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::http_connection_manager::PathWithEscapedSlashesAction as Action;

/// The result of normalizing a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NormalizedPath {
    /// The request continues with this path.
    Is(String),
    /// The client is redirected to this path.
    Redirect(String),
    /// The request is rejected with 400.
    Refused,
}

/// Normalizes `path`, which includes the query, as `manager` does.
pub(crate) fn normalize(manager: &HttpConnectionManager, path: &str) -> NormalizedPath {
    let (original, query) = path.split_at(path.find('?').unwrap_or(path.len()));

    let action = manager.path_with_escaped_slashes_action();
    let mut normalized = match action {
        Action::KeepUnchanged | Action::ImplementationSpecificDefault => original.to_owned(),
        Action::RejectRequest | Action::UnescapeAndRedirect | Action::UnescapeAndForward => unescape_slashes(original),
    };
    let had_escaped_slashes = normalized != original;
    if had_escaped_slashes && action == Action::RejectRequest {
        return NormalizedPath::Refused;
    }

    if manager.normalize_path.is_some_and(|normalize| normalize.value) {
        match canonical(&normalized) {
            Some(canonical) => normalized = canonical,
            None => return NormalizedPath::Refused,
        }
    }
    if manager.merge_slashes {
        while normalized.contains("//") {
            normalized = normalized.replace("//", "/");
        }
    }

    normalized.push_str(query);
    if had_escaped_slashes && action == Action::UnescapeAndRedirect {
        NormalizedPath::Redirect(normalized)
    } else {
        NormalizedPath::Is(normalized)
    }
}

fn unescape_slashes(path: &str) -> String {
    path.replace("%2F", "/")
        .replace("%2f", "/")
        .replace("%5C", "\\")
        .replace("%5c", "\\")
}

/// The canonical path of RFC 3986: without `.` and `..`, and with only the necessary escapes. `None` if the path is
/// invalid.
fn canonical(path: &str) -> Option<String> {
    let path = path.replace('\\', "/");
    let mut segments: Vec<String> = Vec::new();
    let mut ends_with_dots = false;
    for part in path.split('/').skip(1) {
        let with_plain_dots = part.replace("%2e", ".").replace("%2E", ".");
        ends_with_dots = with_plain_dots == "." || with_plain_dots == "..";
        if with_plain_dots == ".." {
            segments.pop();
        } else if with_plain_dots != "." {
            segments.push(escaped(part)?);
        }
    }

    // A final `.` or `..` leaves a trailing slash.
    if ends_with_dots {
        segments.push(String::new());
    }
    Some(format!("/{}", segments.join("/")))
}

/// One path segment, with only the necessary escapes; `None` if it has a NUL byte, plain or escaped.
fn escaped(segment: &str) -> Option<String> {
    let mut result = String::with_capacity(segment.len());
    let mut bytes = segment.bytes().enumerate();
    while let Some((at, byte)) = bytes.next() {
        let next_two = segment.get(at + 1..at + 3);
        let hex_value = next_two.and_then(|digits| u8::from_str_radix(digits, 16).ok());
        match (byte, hex_value) {
            (b'\0', _) | (b'%', Some(0)) => return None,
            (b'%', Some(decoded)) if is_unreserved(decoded) => {
                result.push(char::from(decoded));
                // Skips the two digits.
                bytes.nth(1);
            }
            _ if needs_escape(byte) => result.push_str(&format!("%{byte:02X}")),
            _ => result.push(char::from(byte)),
        }
    }
    Some(result)
}

fn is_unreserved(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"-._~".contains(&byte)
}

const fn needs_escape(byte: u8) -> bool {
    matches!(byte, 0..=0x20 | 0x7f..=0xff | b'"' | b'#' | b'<' | b'>' | b'^' | b'`' | b'{' | b'|' | b'}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn canonical_path_drops_dot_segments_and_needless_escapes() {
        for (path, want) in [
            ("/a/./b/../c", "/a/c"),
            ("/a/..", "/"),
            ("/a/b/..", "/a/"),
            ("/a/%2e%2E/c", "/c"),
            ("/%2Egit/a%2eb", "/.git/a.b"),
            ("/%41%7e%20%2f", "/A~%20%2f"),
            ("/a//b", "/a//b"),
            ("/../../a", "/a"),
            ("/", "/"),
        ] {
            assert_eq!(canonical(path).as_deref(), Some(want), "{path}");
        }
        assert_eq!(canonical("/a%00"), None);
    }

    #[test]
    fn escaped_slashes_follow_the_configured_action() {
        let manager = |action: Action| HttpConnectionManager {
            path_with_escaped_slashes_action: action.into(),
            merge_slashes: true,
            ..HttpConnectionManager::default()
        };
        let path = "/a%2Fb//c?d//e";
        assert_eq!(
            normalize(&manager(Action::KeepUnchanged), path),
            NormalizedPath::Is("/a%2Fb/c?d//e".to_owned())
        );
        assert_eq!(
            normalize(&manager(Action::UnescapeAndForward), path),
            NormalizedPath::Is("/a/b/c?d//e".to_owned())
        );
        assert_eq!(
            normalize(&manager(Action::UnescapeAndRedirect), path),
            NormalizedPath::Redirect("/a/b/c?d//e".to_owned())
        );
        assert_eq!(
            normalize(&manager(Action::RejectRequest), path),
            NormalizedPath::Refused
        );
    }
}
