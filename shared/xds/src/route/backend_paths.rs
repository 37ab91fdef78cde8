//! Path rewrites on backendRefs. Envoy rewrites paths only for a whole route, so each backend gets a route of its own.
//!
//! These routes have the same name and match. Each but the last also has a runtime fraction: the weights up to its own.
//! Envoy compares all fractions with the same random number, so each route gets its backend's share.

use gateway_ir::route::http::HttpRoute;
use gateway_ir::route::string_match::StringMatch;
use gateway_ir::route::url_rewrite::ExtendedHttpPathModifier;

use super::url_rewrite::rewrite_path;
use crate::message::pb::core::RuntimeFractionalPercent;
use crate::message::pb::route::route::Action;
use crate::message::pb::route::route_action::ClusterSpecifier;
use crate::message::pb::route::weighted_cluster::ClusterWeight;
use crate::message::pb::route::{Route, RouteAction, WeightedCluster};
use crate::message::pb::types::FractionalPercent;
use crate::message::pb::types::fractional_percent::DenominatorType;

/// Applies the path rewrites of the backends of `source` to `route`. Returns the routes that must come before it.
pub(crate) fn split(route: &mut Route, source: &HttpRoute) -> Vec<Route> {
    if rewrites(source).next().is_none() {
        return Vec::new();
    }
    let Some(Action::Route(action)) = &route.action else {
        return Vec::new();
    };
    let Some(ClusterSpecifier::WeightedClusters(weighted)) = &action.cluster_specifier else {
        return Vec::new();
    };
    let rewrite_of = |cluster: &ClusterWeight| rewrites(source).find(|(name, _)| *name == cluster.name).map(|it| it.1);
    let Some((last, others)) = weighted.clusters.split_last() else {
        return Vec::new();
    };
    let with_clusters = |clusters: Vec<ClusterWeight>, rewrite: Option<&ExtendedHttpPathModifier>| {
        let cluster_specifier = Some(ClusterSpecifier::WeightedClusters(WeightedCluster {
            clusters,
            ..weighted.clone()
        }));
        let mut action = RouteAction {
            cluster_specifier,
            ..action.clone()
        };
        // The backend's rewrite replaces the rule's.
        if let Some(rewrite) = rewrite {
            (action.prefix_rewrite, action.regex_rewrite) = (String::new(), None);
            rewrite_path(&mut action, rewrite, Some(&replaced_prefix(source)));
        }
        Route {
            action: Some(Action::Route(action)),
            ..route.clone()
        }
    };
    if others.iter().all(|cluster| rewrite_of(cluster) == rewrite_of(last)) {
        *route = with_clusters(weighted.clusters.clone(), rewrite_of(last));
        return Vec::new();
    }
    let weight = |cluster: &ClusterWeight| cluster.weight.map_or(0, |it| u64::from(it.value));
    let total = weighted.clusters.iter().map(weight).sum();
    let mut before = Vec::with_capacity(others.len());
    let mut covered = 0;
    for cluster in others {
        covered += weight(cluster);
        let mut own = with_clusters(vec![cluster.clone()], rewrite_of(cluster));
        own.r#match.get_or_insert_default().runtime_fraction = Some(fraction(covered, total));
        before.push(own);
    }
    *route = with_clusters(vec![last.clone()], rewrite_of(last));
    before
}

/// The path rewrite of each cluster that has one.
fn rewrites(source: &HttpRoute) -> impl Iterator<Item = (&str, &ExtendedHttpPathModifier)> {
    source
        .backend_filters()
        .filter_map(|(name, filters)| Some((name, filters.url_rewrite.as_ref()?.path.as_ref()?)))
}

/// The prefix that the route matches, without a trailing slash. A route without a path match has the prefix `/`.
fn replaced_prefix(source: &HttpRoute) -> StringMatch {
    let prefix = source
        .path_match
        .as_ref()
        .map_or(Some("/"), |path| path.prefix.as_deref());
    let prefix = prefix.map(|prefix| prefix.strip_suffix('/').filter(|it| !it.is_empty()).unwrap_or(prefix));
    StringMatch {
        prefix: prefix.map(str::to_owned),
        ..StringMatch::default()
    }
}

fn fraction(part: u64, total: u64) -> RuntimeFractionalPercent {
    let numerator = part
        .saturating_mul(1_000_000)
        .checked_div(total)
        .and_then(|it| u32::try_from(it).ok());
    let share = FractionalPercent {
        numerator: numerator.unwrap_or(0),
        denominator: DenominatorType::Million.into(),
    };
    RuntimeFractionalPercent {
        default_value: Some(share),
        ..RuntimeFractionalPercent::default()
    }
}
