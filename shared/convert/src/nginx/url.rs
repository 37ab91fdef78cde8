//! The URLs, hostnames and paths in annotations.

/// An HTTP or HTTPS URL. Its parts may have nginx variables.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Url {
    pub(crate) is_secure: bool,
    pub(crate) host: String,
    pub(crate) port: Option<u16>,
    /// The path, query and fragment.
    pub(crate) rest: String,
}

impl Url {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if !text.chars().all(|c| c.is_ascii_graphic()) {
            return None;
        }
        let (scheme, rest) = text.split_once("://")?;
        let (authority, rest) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
        let (host, port) = match authority.split_once(':') {
            Some((host, port)) => (host, Some(port.parse::<u16>().ok()?)),
            None => (authority, None),
        };
        if !matches!(scheme, "http" | "https") || host.is_empty() || port == Some(0) {
            return None;
        }
        Some(Self {
            is_secure: scheme == "https",
            host: host.to_ascii_lowercase(),
            port,
            rest: rest.to_owned(),
        })
    }

    pub(crate) fn port_or_default(&self) -> u16 {
        self.port.unwrap_or(if self.is_secure { 443 } else { 80 })
    }
}

/// Whether Gateway API accepts `name` as a hostname. It may begin with `*.`.
pub(crate) fn is_hostname(name: &str) -> bool {
    let is_label = |label: &str| {
        let is_plain = label
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-');
        is_plain && !label.is_empty() && !label.starts_with('-') && !label.ends_with('-')
    };
    let is_address = name.parse::<std::net::Ipv4Addr>().is_ok();
    name.len() <= 253 && !is_address && name.strip_prefix("*.").unwrap_or(name).split('.').all(is_label)
}

/// Whether Gateway API accepts `path` in an Exact or PathPrefix match, and it means the same there.
pub(crate) fn is_plain_path(path: &str) -> bool {
    let is_normal = !path.contains("//") && !path.split('/').any(|segment| segment == "." || segment == "..");
    let is_plain = path
        .chars()
        .all(|c| c.is_ascii_alphanumeric() || "-/._~!$&'()*+,;=:@".contains(c));
    path.starts_with('/') && path.len() <= 1024 && is_normal && is_plain
}
