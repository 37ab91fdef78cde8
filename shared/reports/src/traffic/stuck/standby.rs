//! Finds rules whose requests go to a backend with `fallback`, because the preferred one is unhealthy.

use std::collections::BTreeMap;
use std::sync::Arc;

use gateway_evidence::live::RegionHealth;
use gateway_findings::catalogue;
use gateway_ir::destination::DestinationSetting;
use gateway_translate::engine::assembly::RouteId;

use super::users::{self, BackendProblem, ClusterUser, describe_backends, only_backend};
use crate::facts::ExplainContext;
use crate::facts::traffic::RuleProblem;
use crate::traffic::backends;

/// Envoy's overprovisioning factor: a priority gets this percentage of its healthy share of the requests.
const OVERPROVISIONING: usize = 140;

/// The problems of one fleet, once for each proxy.
pub(super) fn problems(context: &ExplainContext<'_>, ir_key: &Arc<str>) -> Vec<(RouteId, RuleProblem)> {
    let mut problems = Vec::new();
    for admin in context.admin_facts(ir_key) {
        for (cluster, regions) in &admin.regions {
            let Some(preferred) = Preferred::if_overtaken(regions) else {
                continue;
            };
            for user in users::of_cluster(context, ir_key, cluster) {
                problems.extend(preferred.problem(&user).map(|problem| user.rule_problem(problem)));
            }
        }
    }
    problems
}

/// The endpoints of a cluster that are no standby.
struct Preferred {
    healthy: usize,
    total: usize,
}

impl Preferred {
    /// Those of `regions`, if a healthy standby gets some of their requests.
    fn if_overtaken(regions: &BTreeMap<String, RegionHealth>) -> Option<Self> {
        let mut preferred = Self { healthy: 0, total: 0 };
        let mut has_healthy_standby = false;
        for region in regions.values() {
            if region.is_standby {
                has_healthy_standby |= region.endpoints.healthy > 0;
            } else {
                preferred.healthy += region.endpoints.healthy;
                preferred.total += region.endpoints.total;
            }
        }
        (has_healthy_standby && preferred.percent_of_requests() < 100).then_some(preferred)
    }

    fn percent_of_requests(&self) -> usize {
        let share = self.healthy.saturating_mul(OVERPROVISIONING).checked_div(self.total);
        share.unwrap_or_default()
    }

    fn problem(&self, user: &ClusterUser<'_>) -> Option<BackendProblem> {
        let (standby, preferred): (Vec<&DestinationSetting>, Vec<&DestinationSetting>) = user
            .settings
            .iter()
            .partition(|setting| setting.priority.is_some_and(|priority| priority > 0));
        if standby.is_empty() || preferred.is_empty() {
            return None;
        }

        let objects = user.objects(&preferred);
        let names = describe_backends(&objects);
        let standby = describe_backends(&user.objects(&standby));
        let Self { healthy, total } = *self;
        let cause = if healthy == 0 {
            format!("the standby {standby} gets all traffic, because {names} has no healthy endpoint")
        } else {
            let percent = 100 - self.percent_of_requests();
            format!(
                "the standby {standby} gets {percent} % of the traffic, because {names} has only {healthy} of {total} \
                 endpoints healthy"
            )
        };

        let backend = only_backend(&objects);
        let mut problem = catalogue::STANDBY_SERVES.problem(backend.clone().unwrap_or_else(|| user.subject()), cause);
        if let Some(rule) = &user.rule
            && healthy == 0
        {
            let unhealthy = backends::unhealthy(rule, &preferred, Some(total));
            problem = problem.fact("health", unhealthy.cause);
            problem.evidence.extend(unhealthy.evidence);
        }
        Some((problem.fix(format!("make {names} healthy again")), backend))
    }
}
