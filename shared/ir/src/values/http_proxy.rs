//! Which HTTP proxy a request goes through, by the rules that kubectl applies to `HTTPS_PROXY`, `HTTP_PROXY` and
//! `NO_PROXY`.

use std::net::IpAddr;

use super::address_range::AddressRange;

/// The proxy settings of a process.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct HttpProxies {
    https: Option<String>,
    http: Option<String>,
    no_proxy: String,
}

/// A proxy's URL may contain a password.
impl std::fmt::Debug for HttpProxies {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("HttpProxies")
            .field("no_proxy", &self.no_proxy)
            .finish_non_exhaustive()
    }
}

impl HttpProxies {
    /// No proxy at all.
    pub const NONE: Self = Self {
        https: None,
        http: None,
        no_proxy: String::new(),
    };

    /// Reads the settings from environment variables. An upper-case name wins over its lower-case form.
    pub fn from_variables(variable: impl Fn(&str) -> Option<String>) -> Self {
        let non_empty = |name: &str| variable(name).filter(|value| !value.is_empty());
        let read = |name: &str| non_empty(name).or_else(|| non_empty(&name.to_lowercase()));
        Self {
            https: read("HTTPS_PROXY").map(with_scheme),
            http: read("HTTP_PROXY").map(with_scheme),
            no_proxy: read("NO_PROXY").unwrap_or_default(),
        }
    }

    /// The URL of the proxy for a request, given the parts of its URL; `None` for a direct connection.
    pub fn select(&self, scheme: &str, host: &str, port: Option<u16>) -> Option<&str> {
        let (proxy, default_port) = if scheme == "https" {
            (&self.https, 443)
        } else {
            (&self.http, 80)
        };
        let host = host.trim_matches(['[', ']']).to_lowercase();
        let port = port.unwrap_or(default_port);

        if host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()) {
            return None;
        }
        for entry in self.no_proxy.split(',') {
            if covers(&entry.trim().to_lowercase(), &host, port) {
                return None;
            }
        }
        proxy.as_deref()
    }
}

/// A proxy's URL, with `http://` if it has no scheme.
fn with_scheme(url: String) -> String {
    if url.contains("://") {
        url
    } else {
        format!("http://{url}")
    }
}

/// Whether one entry of `NO_PROXY` covers a host and port.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    let ip = host.parse::<IpAddr>().ok();
    if entry.contains('/') {
        return match (AddressRange::read(entry), ip) {
            (Some(range), Some(ip)) => range.contains(ip),
            _ => false,
        };
    }

    match split_port(entry) {
        Some((name, only_port)) => only_port.parse() == Ok(port) && name_covers(name, host, ip),
        None => name_covers(entry, host, ip),
    }
}

/// The name and the port of an entry of `NO_PROXY`, if it has a port.
fn split_port(entry: &str) -> Option<(&str, &str)> {
    let is_only_an_address = entry.parse::<IpAddr>().is_ok() || entry.ends_with(']');
    if is_only_an_address {
        return None;
    }
    entry.rsplit_once(':')
}

/// Whether the name or address in an entry of `NO_PROXY` covers `host`. `ip` is the host, if that is an address.
fn name_covers(name: &str, host: &str, ip: Option<IpAddr>) -> bool {
    match name.trim_matches(['[', ']']) {
        "" => false,
        "*" => true,
        name if ip.is_some() => name.parse().ok() == ip,
        name => match name.trim_start_matches('*').strip_prefix('.') {
            Some(domain) => is_below(host, domain),
            None => host == name || is_below(host, name),
        },
    }
}

fn is_below(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_is_matched_against_the_target() {
        for (no_proxy, host, is_proxied) in [
            ("", "api.example", true),
            ("proxy.example", "api.example", true),
            ("", "localhost", false),
            ("", "[::1]", false),
            ("*", "api.example", false),
            (",, EXAMPLE ,", "api.example", false),
            ("example", "counterexample", true),
            (".example", "example", true),
            ("*.example", "api.example", false),
            ("api.example:443", "api.example", false),
            ("api.example:6443", "api.example", true),
            ("10.0.0.0/8", "10.2.3.4", false),
            ("10.0.0.0/8", "11.2.3.4", true),
            ("fd00::/8", "[fd00::1]", false),
            ("fd00::1", "[fd00::1]", false),
            ("[fd00::1]:443", "[fd00::1]", false),
        ] {
            let proxies = HttpProxies::from_variables(|name| match name {
                "https_proxy" => Some("proxy.example:3128".to_owned()),
                "NO_PROXY" => Some(no_proxy.to_owned()),
                _ => None,
            });
            let wanted = is_proxied.then_some("http://proxy.example:3128");
            assert_eq!(proxies.select("https", host, None), wanted, "{host} with {no_proxy:?}");
            assert_eq!(proxies.select("http", host, None), None);
        }
    }
}
