//! Finds what is stuck, from Envoy's admin data: requests that hang or queue, and standby backends that serve.

mod hanging;
mod queue;
mod standby;
mod suspects;
#[cfg(test)]
mod tests;
mod users;

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_evidence::admin::load::ClusterLoad;
use gateway_translate::engine::assembly::RouteId;

use crate::facts::ExplainContext;
use crate::facts::traffic::RuleProblem;

/// The problems of all queried fleets.
pub(super) fn problems(context: &ExplainContext<'_>) -> Vec<(RouteId, RuleProblem)> {
    let Some(live) = context.live else {
        return Vec::new();
    };
    let mut problems = Vec::new();
    for ir_key in live.fleets.keys() {
        for (cluster, load) in loads(context, ir_key) {
            if load.lasting.is_none() && !load.has_overflowed {
                continue;
            }
            let users = users::of_cluster(context, ir_key, cluster);
            for (user, problem) in hanging::problems(&users, &load) {
                problems.push(user.rule_problem(problem));
            }
            for user in &users {
                problems.extend(queue::problem(user, &load).map(|problem| user.rule_problem(problem)));
            }
        }
        problems.extend(standby::problems(context, ir_key));
    }
    problems
}

/// The open requests of each cluster, at all proxies of a fleet that responded.
fn loads<'f>(context: &ExplainContext<'f>, ir_key: &Arc<str>) -> BTreeMap<&'f str, ClusterLoad> {
    let mut loads: BTreeMap<&str, ClusterLoad> = BTreeMap::new();
    for admin in context.admin_facts(ir_key) {
        for (cluster, load) in &admin.loads {
            loads.entry(cluster).or_default().add(load);
        }
    }
    loads
}
