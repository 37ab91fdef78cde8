//! Finds the routes of a listener that take a path, without a scan of all routes of their host.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_ir::listener::http::HttpListener;
use gateway_ir::route::http::HttpRoute;

/// What a route's path match is sorted by.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum PathKey<'p> {
    Any,
    Exact(&'p str),
    /// Without trailing slashes.
    Prefix(&'p str),
    /// A regular expression.
    Pattern,
}

impl<'p> PathKey<'p> {
    fn of(route: &'p HttpRoute) -> Self {
        let Some(path) = &route.path_match else {
            return Self::Any;
        };
        match (&path.exact, &path.prefix) {
            (Some(exact), _) => Self::Exact(exact),
            (None, Some(prefix)) => Self::Prefix(prefix.trim_end_matches('/')),
            (None, None) => Self::Pattern,
        }
    }
}

/// A route of a listener.
pub(crate) struct RankedRoute {
    /// Its position at the listener. The lowest one that matches gets a request.
    pub(crate) rank: usize,
    pub(crate) route: Arc<HttpRoute>,
    label: String,
}

impl RankedRoute {
    fn group(&self) -> (&str, PathKey<'_>) {
        (&self.label, PathKey::of(&self.route))
    }
}

/// The routes of one hostname, in groups with the same label and path. Each group is in order of precedence.
#[derive(Default)]
pub(crate) struct HostRoutes(Vec<RankedRoute>);

impl HostRoutes {
    /// All routes, in no useful order.
    pub(crate) fn all(&self) -> &[RankedRoute] {
        &self.0
    }

    /// The groups with `label` that take `path`, apart from regular expressions.
    pub(crate) fn groups_for(&self, label: &str, path: &str) -> Vec<&[RankedRoute]> {
        let mut groups = vec![self.group(label, PathKey::Any), self.group(label, PathKey::Exact(path))];
        groups.extend(prefixes_of(path).map(|prefix| self.group(label, PathKey::Prefix(prefix))));
        groups
    }

    /// The routes with `label` that match a regular expression.
    pub(crate) fn patterns(&self, label: &str) -> &[RankedRoute] {
        self.group(label, PathKey::Pattern)
    }

    fn group(&self, label: &str, path: PathKey<'_>) -> &[RankedRoute] {
        let start = self.0.partition_point(|ranked| ranked.group() < (label, path));
        let end = self.0.partition_point(|ranked| ranked.group() <= (label, path));
        self.0.get(start..end).unwrap_or_default()
    }
}

/// The routes of one listener, by hostname.
pub(crate) type RoutesByHost = BTreeMap<Arc<str>, HostRoutes>;

/// The routes of `listener` to which `label_of` gives a label.
pub(crate) fn routes_by_host(listener: &HttpListener, label_of: impl Fn(&HttpRoute) -> Option<String>) -> RoutesByHost {
    let mut by_host = RoutesByHost::new();
    for (rank, route) in listener.routes.iter().enumerate() {
        if let Some(label) = label_of(route) {
            let HostRoutes(routes) = by_host.entry(Arc::clone(&route.hostname)).or_default();
            routes.push(RankedRoute {
                rank,
                route: Arc::clone(route),
                label,
            });
        }
    }
    for HostRoutes(routes) in by_host.values_mut() {
        routes.sort_by(|a, b| a.group().cmp(&b.group()));
    }
    by_host
}

/// The route of `groups` that takes precedence.
pub(crate) fn first_of<'r>(groups: &[&'r [RankedRoute]]) -> Option<&'r RankedRoute> {
    let firsts = groups.iter().filter_map(|group| group.first());
    firsts.min_by_key(|ranked| ranked.rank)
}

/// The prefixes that match `path`, without trailing slashes: `path` itself, and its start before each slash.
pub(crate) fn prefixes_of(path: &str) -> impl Iterator<Item = &str> {
    let starts = path.match_indices('/').filter_map(move |(end, _)| path.get(..end));
    starts.chain([path])
}

#[cfg(test)]
mod tests {
    use gateway_ir::route::string_match::has_path_prefix;

    use super::*;

    #[test]
    fn prefixes_of_a_path_are_exactly_those_that_match_it() {
        let paths = ["", "/", "/a", "/a/", "/ab", "/a/b", "/a//b", "/a/b/", "a", "/b/a"];
        for path in paths {
            for prefix in paths {
                let is_found = prefixes_of(path).any(|found| found == prefix.trim_end_matches('/'));
                assert_eq!(is_found, has_path_prefix(path, prefix), "{prefix} and {path}");
            }
        }
    }
}
