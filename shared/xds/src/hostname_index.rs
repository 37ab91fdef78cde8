//! Finds the hostnames that a listener's wildcard matches, without comparing it with each of them.

use std::cmp::Ordering;

use gateway_ir::listener::http::HttpListener;

/// Hostnames, each with its owner. They are sorted from their ends, so those with one suffix are adjacent.
#[derive(Debug)]
pub(crate) struct HostnameIndex<'a, T>(Vec<(&'a str, T)>);

impl<'a, T: Copy> HostnameIndex<'a, T> {
    pub(crate) fn new(mut entries: Vec<(&'a str, T)>) -> Self {
        entries.sort_unstable_by(|(name, _), (other, _)| compare_from_end(name, other));
        Self(entries)
    }

    /// The entries that a wildcard of `listener` matches, except its own hostnames.
    pub(crate) fn more_specific_than(&self, listener: &HttpListener) -> Vec<(&'a str, T)> {
        let mut found = Vec::new();
        for suffix in listener.hostnames.iter().filter_map(|name| name.strip_prefix('*')) {
            let first = self
                .0
                .partition_point(|(name, _)| compare_from_end(name, suffix).is_lt());
            let matched = self.0.iter().skip(first).take_while(|(name, _)| name.ends_with(suffix));
            for &(name, owner) in matched {
                if !listener.hostnames.iter().any(|own| own == name) {
                    found.push((name, owner));
                }
            }
        }
        found
    }
}

fn compare_from_end(name: &str, other: &str) -> Ordering {
    name.bytes().rev().cmp(other.bytes().rev())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn index_finds_exactly_the_other_hostnames_that_a_listener_covers() {
        let names = [
            "*",
            "*.com",
            "*.a.com",
            "*.b.a.com",
            "a.com",
            "b.a.com",
            "c.b.a.com",
            "ba.com",
            "b-a.com",
            "a.org",
            "",
        ];
        let index = HostnameIndex::new(names.map(|name| (name, ())).to_vec());
        for own in names {
            let listener = HttpListener {
                hostnames: vec![own.to_owned()],
                ..HttpListener::default()
            };
            let entries = index.more_specific_than(&listener);
            let mut found: Vec<&str> = entries.into_iter().map(|(name, ())| name).collect();
            found.sort_unstable();

            let mut expected = names.to_vec();
            expected.retain(|name| *name != own && listener.covers(name));
            expected.sort_unstable();
            assert_eq!(found, expected, "{own}");
        }
    }
}
