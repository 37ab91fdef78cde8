//! The headers that describe a connection or delimit a body. A wrong one lets a client smuggle a request to a backend.

/// The headers that tell a backend where a request's body ends. After an upgrade, a body has no end.
pub const FRAMING: [&str; 3] = ["content-length", "transfer-encoding", "upgrade"];

/// The other control headers of Gateway API 1.7.1. A manifest may write them, since they leave the body intact.
const OTHERS: [&str; 12] = [
    ":authority",
    "authority",
    "connection",
    "expect",
    "host",
    "http2-settings",
    "keep-alive",
    "proxy-authenticate",
    "proxy-authorization",
    "proxy-connection",
    "te",
    "trailer",
];

/// The headers that are never copied from the response of an authorization service, in lower case.
pub fn all() -> impl Iterator<Item = &'static str> {
    FRAMING.into_iter().chain(OTHERS)
}

/// Whether `name` is one of [`all`].
pub fn is_control(name: &str) -> bool {
    all().any(|control| control.eq_ignore_ascii_case(name))
}

/// Whether `name` is one of [`FRAMING`].
pub fn is_framing(name: &str) -> bool {
    FRAMING.iter().any(|framing| framing.eq_ignore_ascii_case(name))
}

/// Why no setting may write the request header `name`, if so.
pub fn write_fault(name: &str) -> Option<String> {
    is_framing(name).then(|| {
        format!("the request header {name} can't be set, because it tells the backend where the body ends; remove it")
    })
}

/// Like [`write_fault`], for a value that is the format string `format`. Manifests that come from nginx set `Upgrade`
/// to the client's own value, which changes nothing.
pub fn format_fault(name: &str, format: &str) -> Option<String> {
    if name.eq_ignore_ascii_case("upgrade") && format.eq_ignore_ascii_case("%REQ(upgrade)%") {
        return None;
    }
    write_fault(name)
}

/// The index of the first of `names` that can't be copied from the response of an authorization service, and why.
pub fn copy_fault(names: &[String]) -> Option<(usize, String)> {
    let (index, name) = names.iter().enumerate().find(|(_, name)| is_control(name))?;
    let message = format!(
        "{name} is a control header, which can't be copied from the authorization response; remove it from the list"
    );
    Some((index, message))
}
