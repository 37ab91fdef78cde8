//! Envoy's path normalization before routing (`HttpConnectionManager.normalize_path` and related fields).

use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::HttpConnectionManager;
use envoy_types::pb::envoy::extensions::filters::network::http_connection_manager::v3::http_connection_manager::PathWithEscapedSlashesAction as Action;

/// The result of normalizing a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum NormalizedPath {
    /// The request continues with this path.
    Is(String),
    /// The client is redirected to this path.
    Redirect(String),
    /// The request is rejected with 400.
    Refused,
}

/// Normalizes `path`, which includes the query, as `manager` does.
pub(super) fn normalize(manager: &HttpConnectionManager, path: &str) -> NormalizedPath {
    let (bare, query) = path.split_at(path.find('?').unwrap_or(path.len()));
    let action = manager.path_with_escaped_slashes_action();
    let mut new = bare.to_owned();
    let mut redirects = false;
    if !matches!(action, Action::KeepUnchanged | Action::ImplementationSpecificDefault) {
        for (escaped, plain) in [("%2F", "/"), ("%2f", "/"), ("%5C", "\\"), ("%5c", "\\")] {
            new = new.replace(escaped, plain);
        }
        if new != bare {
            match action {
                Action::RejectRequest => return NormalizedPath::Refused,
                other => redirects = other == Action::UnescapeAndRedirect,
            }
        }
    }
    if manager.normalize_path.is_some_and(|it| it.value) {
        match canonical(&new) {
            Some(canonical) => new = canonical,
            None => return NormalizedPath::Refused,
        }
    }
    if manager.merge_slashes {
        while new.contains("//") {
            new = new.replace("//", "/");
        }
    }
    let new = format!("{new}{query}");
    if redirects {
        NormalizedPath::Redirect(new)
    } else {
        NormalizedPath::Is(new)
    }
}

/// The canonical path of RFC 3986: without `.` and `..`, and with only the necessary escapes. `None` if the path is
/// invalid.
fn canonical(path: &str) -> Option<String> {
    let path = path.replace('\\', "/");
    let mut segments: Vec<String> = Vec::new();
    let mut parts = path.split('/').skip(1).peekable();
    while let Some(part) = parts.next() {
        let is_last = parts.peek().is_none();
        match part.replace("%2e", ".").replace("%2E", ".").as_str() {
            "." => {}
            ".." => drop(segments.pop()),
            _ => {
                segments.push(escaped(part)?);
                continue;
            }
        }
        if is_last {
            segments.push(String::new());
        }
    }
    Some(format!("/{}", segments.join("/")))
}

/// One path segment, with only the necessary escapes.
fn escaped(part: &str) -> Option<String> {
    let mut new = String::with_capacity(part.len());
    let mut rest = part.bytes().enumerate();
    while let Some((at, byte)) = rest.next() {
        let code = part
            .get(at + 1..at + 3)
            .and_then(|digits| u8::from_str_radix(digits, 16).ok());
        match (byte, code) {
            (b'%', Some(0)) => return None,
            (b'%', Some(code)) if code.is_ascii_alphanumeric() || b"-._~".contains(&code) => {
                new.push(char::from(code));
                rest.nth(1);
            }
            (b'\0', _) => return None,
            (0..=0x20 | 0x7f..=0xff | b'"' | b'#' | b'<' | b'>' | b'^' | b'`' | b'{' | b'|' | b'}', _) => {
                new.push_str(&format!("%{byte:02X}"));
            }
            _ => new.push(char::from(byte)),
        }
    }
    Some(new)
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
