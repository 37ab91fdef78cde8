//! Validates the Redis URL and derives the rate limit service's variables from it. One server is `redis.example:6379`,
//! a cluster `a:6379,b:6379`, and with Sentinel the name of the master comes first: `shop,a:26379,b:26379`. With a
//! password each address is `redis://:PASSWORD@redis.example:6379`.

/// The prefix of an address with a password.
const SCHEME: &str = "redis://";

/// The error message for `url`, if it is invalid.
pub(super) fn url_error(url: &str) -> Option<String> {
    let mut addresses = url.split(',');
    if is_sentinel(url) {
        // The name of the master isn't an address.
        addresses.next();
    }
    for address in addresses {
        if address.starts_with("rediss://") {
            return Some("must not use rediss://: use redis:// and set `tls: {}` next to url".to_owned());
        }
        // The message shows only the host, to keep passwords out of it.
        let host = host(address);
        let is_unix_socket = host.starts_with('/');
        if !is_unix_socket && !has_port(host) {
            return Some(format!(
                "has no port in {host:?}: use an address such as redis.example:6379"
            ));
        }
    }
    None
}

fn has_port(host: &str) -> bool {
    host.rsplit_once(':')
        .is_some_and(|(name, port)| !name.is_empty() && port.parse::<u16>().is_ok())
}

/// The variables for the type of Redis at `url` and its credentials.
pub(super) fn variables(url: &str) -> Vec<(&'static str, String)> {
    if !url.contains(',') {
        // The service parses a single URL itself.
        return Vec::new();
    }
    let redis_type = if is_sentinel(url) { "sentinel" } else { "cluster" };
    let mut variables = vec![("REDIS_TYPE", redis_type.to_owned())];
    // The addresses of discovered members carry no password.
    if let Some(credentials) = url.split(',').find_map(credentials) {
        variables.push(("REDIS_AUTH", credentials));
    }
    variables
}

/// The `user:password` in `address`. The user is `default` if the address names none.
fn credentials(address: &str) -> Option<String> {
    let (user_info, _) = address.strip_prefix(SCHEME)?.rsplit_once('@')?;
    if user_info.starts_with(':') {
        Some(format!("default{user_info}"))
    } else {
        Some(user_info.to_owned())
    }
}

/// Whether the name of a master comes first.
fn is_sentinel(url: &str) -> bool {
    url.split_once(',')
        .is_some_and(|(first, _)| !first.is_empty() && !first.contains([':', '/']))
}

/// `redis.example:6379` of `redis://ann:secret@redis.example:6379/0`.
fn host(address: &str) -> &str {
    let Some(rest) = address.strip_prefix(SCHEME) else {
        return address;
    };
    let host = rest.rsplit_once('@').map_or(rest, |(_, host)| host);
    host.split('/').next().unwrap_or(host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_redis_url_is_rejected_without_showing_its_password() {
        for good in [
            "redis:6379",
            "10.0.0.1:6379",
            "[::1]:6379",
            "redis://:se@cret@redis:6379/2",
            "a:1,b:2",
            "shop,a:1",
            "/redis.sock",
        ] {
            assert_eq!(url_error(good), None, "{good}");
        }
        for bad in [
            "redis",
            "redis:",
            ":6379",
            "redis://:secret@redis",
            "a:1,b",
            "a:1,",
            "shop,a",
            "a:1, b:x",
            "rediss://a:1",
        ] {
            let error = url_error(bad).unwrap();
            assert!(!error.contains("secret"), "{error}");
        }
    }

    #[test]
    fn redis_address_list_means_cluster_or_with_a_master_name_sentinel() {
        let environment = |url| {
            variables(url)
                .into_iter()
                .map(|(name, value)| format!("{name}={value}"))
                .collect::<Vec<_>>()
        };
        assert_eq!(environment("redis://:secret@a:1"), [""; 0]);
        assert_eq!(environment("a:1,b:1"), ["REDIS_TYPE=cluster"]);
        assert_eq!(
            environment("redis://:secret@a:1,b:1"),
            ["REDIS_TYPE=cluster", "REDIS_AUTH=default:secret"]
        );
        assert_eq!(
            environment("shop,redis://ann:secret@a:1"),
            ["REDIS_TYPE=sentinel", "REDIS_AUTH=ann:secret"]
        );
    }
}
