//! The cause and the fixes of an incident of which only the intervals are left.

use gateway_evidence::incidents::RecordedIncident;
use gateway_evidence::requests::RuleId;
use gateway_findings::problem::Problem;
use gateway_ir::destination::DestinationSetting;
use gateway_translate::decision::RouteFragment;

use crate::facts::ExplainContext;
use crate::facts::suppression::acknowledge_rule_problem;
use crate::facts::traffic::RuleProblem;
use crate::traffic::layer4::tcp;
use crate::traffic::questions::past::RuleTraffic;
use crate::traffic::questions::{latency, outcomes};
use crate::traffic::rule::{RuleBackend, ServedRule};
use crate::traffic::{causes, stages};

/// A rule of the history as it is configured now.
pub(super) struct PresentRule<'a> {
    context: &'a ExplainContext<'a>,
    id: &'a RuleId,
    route: &'a RouteFragment,
    /// `None` for a TCP or TLS Route.
    http: Option<ServedRule<'a>>,
}

impl<'a> PresentRule<'a> {
    /// `None` if `id` is a listener, or a rule that no longer exists.
    pub(super) fn find(context: &'a ExplainContext<'a>, id: &'a RuleId) -> Option<Self> {
        let route = context.outcome.translation.routes.get(&RuleId::route(&id.rule)?)?;
        let mut http = None;
        if route.kind.is_http() {
            http = Some(ServedRule::from_envoy_name(context, &id.ir_key, &id.rule, None)?);
        }
        Some(Self {
            context,
            id,
            route,
            http,
        })
    }

    /// Its backends.
    pub(super) fn settings(&self) -> Vec<&'a DestinationSetting> {
        match &self.http {
            Some(rule) => rule.settings().into_iter().map(|(_, setting)| setting).collect(),
            None => tcp::settings(self.route, &self.id.ir_key),
        }
    }

    /// The problem behind `incident`. It is `None` if the requests went to a backend that the rule no longer has, since
    /// the fixes would be about another one.
    pub(super) fn cause(&self, traffic: &RuleTraffic<'_>, incident: &RecordedIncident) -> Option<RuleProblem> {
        let endpoints = traffic.affected_endpoints(incident.symptom, incident.start, incident.end);
        let mut backends: Vec<_> = endpoints.iter().filter_map(|series| series.backend.as_ref()).collect();
        backends.dedup();
        let backend = match backends.as_slice() {
            [only] => Some(RuleBackend::from_setting(self.context, traffic.setting_of(only)?)?),
            _ => None,
        };

        let mut problem = self.problem(traffic, incident, backend.as_ref())?;
        problem.severity = incident.level;
        let index = self.http.map_or(0, |rule| rule.index);
        let mut found = RuleProblem::new(&self.id.ir_key, index, problem, backend.map(|backend| backend.object));
        let route = self.context.subject(self.route.kind.kind(), &self.route.key);
        acknowledge_rule_problem(self.context, &route, &mut found);
        Some(found)
    }

    fn problem(
        &self,
        traffic: &RuleTraffic<'_>,
        incident: &RecordedIncident,
        backend: Option<&RuleBackend<'_>>,
    ) -> Option<Problem> {
        if let Some(slowdown) = &incident.slowdown {
            return Some(latency::slower(self.http.as_ref()?, traffic, slowdown, backend));
        }
        let group = traffic.recorded_group(incident.symptom, incident.start, incident.end)?;
        let Some(rule) = &self.http else {
            let route = self.context.subject(self.route.kind.kind(), &self.route.key);
            return Some(tcp::problem_for_outcome(self.context, &route, backend, &group));
        };
        let blamed = if group.cause().is_of_backend() { backend } else { None };
        let specific = causes::specific_problem(rule, blamed, &group, traffic.requests);
        let mut problem = specific.unwrap_or_else(|| outcomes::fewer_succeed(rule, blamed, &group));

        // A limit or timeout may have had another value then.
        let last_interval = traffic
            .whole()
            .intervals
            .iter()
            .rfind(|interval| interval.start < incident.end)?;
        if !group.cause().is_of_backend() && traffic.is_edited_after(last_interval.start) {
            problem.cause = format!(
                "{}, under a configuration that has changed since",
                stages::cause_label(group.cause())
            );
            problem.fix = vec![problem.code.fix.into()];
        }
        Some(problem)
    }
}
