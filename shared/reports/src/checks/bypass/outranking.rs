//! Open rules that take requests from a protected one by a header, query parameter or cookie, which any client can
//! send. A tool that copies a rule for a canary makes one, since the copy lacks the policies of the rule's name.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_findings::catalogue::OUTRANKED_BY_OPEN_RULE;
use gateway_findings::problem::Problem;
use gateway_ir::listener::http::HttpListener;
use gateway_ir::protection::{is_open_beside, lacks_restriction_of, may_be_open};
use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::overlap::{MatchOverlap, literal_path};
use gateway_ir::route::string_match::StringMatch;
use gateway_translate::routes::rules::rule_of;

use crate::indexes::host_routes::prefixes_of;
use crate::indexes::values::ConditionalRoutes;
use crate::traffic::rule::ServedRule;

/// The most open routes that one protected route is compared with.
const MAX_COMPARED: usize = 256;

const THROUGH_ANOTHER_ROUTE: &str = "a request with a certain header, query parameter or cookie matches an open rule \
                                     of another Route, which has the same backend";

/// The routes of `listener` that may be open, and match a header, query parameter or cookie.
pub fn conditional_routes(listener: &HttpListener) -> ConditionalRoutes {
    let mut by_path: ConditionalRoutes = BTreeMap::new();
    for (rank, route) in listener.routes.iter().enumerate() {
        if conditions(route).any(|condition| !condition.is_method()) && may_be_open(route) {
            let key = (Arc::clone(&route.hostname), path_of(route).map(str::to_owned));
            by_path.entry(key).or_default().push((rank, Arc::clone(route)));
        }
    }
    by_path
}

/// Describes the way around `protected`, which has `rank` at its listener, if one of the `open` routes takes its
/// requests and has its Route or one of its backends.
pub fn way_around(open: &ConditionalRoutes, protected: &HttpRoute, rank: usize) -> Option<String> {
    if open.is_empty() || !protected.requires_credentials() {
        return None;
    }
    for (open_rank, route) in near_routes(open, protected).take(MAX_COMPARED) {
        let mut added =
            conditions(route).filter(|other| !other.is_method() && conditions(protected).all(|own| own != *other));
        if *open_rank < rank
            && (is_same_route(route, protected) || share_backend(route, protected))
            && is_open_beside(route, protected)
            && lacks_restriction_of(route, protected)
            && let Some(Condition { kind, matched }) = added.next()
            && MatchOverlap::of(route, protected) == MatchOverlap::Certain
        {
            // Whoever reads the text may not be allowed to read another Route.
            return Some(match rule_of(&route.name) {
                Some(index) if is_same_route(route, protected) => {
                    format!(
                        "a request with the {kind} {} matches the open rule {index}",
                        matched.name
                    )
                }
                _ => THROUGH_ANOTHER_ROUTE.to_owned(),
            });
        }
    }
    None
}

/// The `open` routes of the hostname of `protected` whose path may overlap with its own: first those with its path or a
/// longer one, then regular expressions and shorter prefixes.
fn near_routes<'o>(
    open: &'o ConditionalRoutes,
    protected: &'o HttpRoute,
) -> impl Iterator<Item = &'o (usize, Arc<HttpRoute>)> {
    let key = |path: Option<&str>| (Arc::clone(&protected.hostname), path.map(str::to_owned));
    let path = path_of(protected).unwrap_or_default();
    let longer = open.range(key(Some(path))..).take_while(move |((hostname, other), _)| {
        *hostname == protected.hostname && other.as_ref().is_some_and(|other| other.starts_with(path))
    });
    let shorter = prefixes_of(path).filter(move |prefix| *prefix != path).map(Some);
    let wider = std::iter::once(None)
        .chain(shorter)
        .filter_map(move |other| open.get(&key(other)));
    longer.map(|(_, routes)| routes).chain(wider).flatten()
}

/// The problem for the protected `rule` at `listener`.
pub(super) fn problem(rule: &ServedRule<'_>, listener: &HttpListener) -> Option<Problem> {
    let index = &rule.context.indexes.conditional_routes;
    let open = index.get(listener.core.name.as_str(), || conditional_routes(listener));
    if open.is_empty() {
        return None;
    }
    let way = way_around(&open, rule.ir, rule.context.route_rank(listener, rule.ir)?)?;
    let cause = format!("rule {} restricts access, but {way}", rule.index);
    let problem = OUTRANKED_BY_OPEN_RULE.problem(rule.subject(), cause);
    Some(
        problem
            .at(format!("spec.rules[{}]", rule.index))
            .fix(OUTRANKED_BY_OPEN_RULE.fix),
    )
}

/// One match beside the path.
#[derive(Clone, Copy, PartialEq)]
struct Condition<'r> {
    kind: &'static str,
    matched: &'r StringMatch,
}

impl Condition<'_> {
    fn is_method(self) -> bool {
        self.matched.name == ":method"
    }
}

fn conditions(route: &HttpRoute) -> impl Iterator<Item = Condition<'_>> {
    let lists = [
        ("header", &route.header_matches),
        ("query parameter", &route.query_param_matches),
        ("cookie", &route.cookie_matches),
    ];
    lists
        .into_iter()
        .flat_map(|(kind, matches)| matches.iter().map(move |matched| Condition { kind, matched }))
}

/// The path without a trailing slash; `None` for a regular expression.
fn path_of(route: &HttpRoute) -> Option<&str> {
    Some(literal_path(route)?.trim_end_matches('/'))
}

fn is_same_route(one: &HttpRoute, other: &HttpRoute) -> bool {
    let (Some(one), Some(other)) = (&one.metadata, &other.metadata) else {
        return false;
    };
    one.kind == other.kind && one.namespace == other.namespace && one.name == other.name
}

fn share_backend(one: &HttpRoute, other: &HttpRoute) -> bool {
    let (Some(one), Some(other)) = (&one.destination, &other.destination) else {
        return false;
    };
    let mut objects = one.settings.iter().filter(|setting| setting.metadata.is_some());
    let mut shared_clusters = one.backend_cluster_refs.iter();
    objects.any(|own| other.settings.iter().any(|setting| setting.metadata == own.metadata))
        || shared_clusters.any(|own| other.backend_cluster_refs.iter().any(|shared| shared.name == own.name))
}
