//! Finds the backends of a rule in its IR, for the policy settings that only some backends support.

use gateway_ir::destination::{BackendCluster, DestinationSetting};
use gateway_ir::route::http::HttpRoute;

use crate::decision::{ListenerDecision, ListenerOutcome};

/// The first IR route of a rule that has a destination.
pub(super) fn forwarding_route(decision: &ListenerDecision, rule: usize) -> Option<&HttpRoute> {
    let ListenerOutcome::Attached { routes, .. } = &decision.outcome else {
        return None;
    };
    let name_part = format!("/rule/{rule}/match/");
    let route = routes
        .iter()
        .find(|route| route.name.contains(&name_part) && route.destination.is_some())?;
    Some(route)
}

/// The backends of the shared clusters that `route` uses at a listener, each with its cluster.
pub(super) fn shared_backends<'d>(
    route: &'d HttpRoute,
    decision: &'d ListenerDecision,
) -> impl Iterator<Item = (&'d BackendCluster, &'d DestinationSetting)> {
    decision.clusters.iter().filter_map(move |cluster| {
        let references = &route.destination.as_ref()?.backend_cluster_refs;
        if !references.iter().any(|reference| reference.name == cluster.name) {
            return None;
        }
        Some((&**cluster, cluster.setting.as_ref()?))
    })
}
