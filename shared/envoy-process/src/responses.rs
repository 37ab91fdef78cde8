//! How to read the responses of Envoy's admin interface, whichever transport delivers them.

/// Whether a response with this HTTP `status` for `path` stands for a dump without resources. Envoy responds with 404
/// until it has created the first resource of a kind, such as routes while it starts.
pub fn is_empty_dump(status: u16, path: &str) -> bool {
    status == 404 && path.starts_with("/config_dump?resource=")
}

/// The value in a `line` of `/stats`, if that line is the one of the counter or gauge `name`.
pub fn stat_value(line: &str, name: &str) -> Option<u64> {
    let value = line.strip_prefix(name)?.strip_prefix(": ")?;
    value.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn not_found_is_an_empty_dump_only_for_one_kind_of_resource() {
        assert!(is_empty_dump(404, "/config_dump?resource=dynamic_route_configs"));
        assert!(!is_empty_dump(503, "/config_dump?resource=dynamic_route_configs"));
        assert!(!is_empty_dump(404, "/clusters"));
    }

    #[test]
    fn stat_value_is_read_only_from_the_line_with_the_whole_name() {
        assert_eq!(stat_value("server.live: 1", "server.live"), Some(1));
        assert_eq!(stat_value("server.live_since: 1", "server.live"), None);
    }
}
