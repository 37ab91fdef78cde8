//! The problems for the requests of an HTTP or gRPC rule that don't succeed. The counts decide whether there is one, and
//! how severe it is. `causes` explains it.

use std::sync::Arc;

use gateway_api::raw_object::RawKind::SecurityPolicy;
use gateway_evidence::cause::Cause;
use gateway_evidence::health::{NEARLY_ALL_PERCENT, is_at_least_percent};
use gateway_evidence::incidents::TrafficSymptom;
use gateway_evidence::live::AdminFacts;
use gateway_evidence::questions::{FailureVerdict, OutcomeConcern, is_fixed};
use gateway_evidence::requests::{
    ClientSet, ListenerId, MIN_STREAK, OutcomeGroup, RuleId, RuleRequests, TrafficHealth,
};
use gateway_findings::catalogue::FEWER_SUCCEED;
use gateway_findings::fix::proposal::ProposedFix;
use gateway_findings::problem::Problem;
use gateway_findings::report::Severity;
use serde_json::Value;

use super::fail_closed;
use super::past::RuleTraffic;
use crate::facts::traffic::RuleProblem;
use crate::traffic::causes::details::Detail;
use crate::traffic::limits::on_the_way::{self, is_of_limit};
use crate::traffic::refusals::BALANCER_ADDRESSES;
use crate::traffic::rule::{RuleBackend, ServedRule};
use crate::traffic::stages::REMARKABLE_PERCENT;
use crate::traffic::{causes, example, history, stages};

/// The evidence on the outcomes of one rule in one fleet.
pub(in crate::traffic) struct RuleOutcomes<'a> {
    pub(in crate::traffic) rule: ServedRule<'a>,
    /// The same rule at each listener of the fleet.
    pub(in crate::traffic) at_listeners: &'a [ServedRule<'a>],
    pub(in crate::traffic) ir_key: &'a Arc<str>,
    pub(in crate::traffic) traffic: &'a RuleTraffic<'a>,
    pub(in crate::traffic) failures: FailureVerdict,
    /// The requests of the Route's other rules.
    pub(in crate::traffic) other_rules: Vec<(&'a RuleId, &'a RuleRequests)>,
    pub(in crate::traffic) admins: &'a [&'a AdminFacts],
}

/// Requests with one outcome, with the rule as their listener serves it and the backend to blame.
struct Responses<'a> {
    group: OutcomeGroup,
    rule: ServedRule<'a>,
    backend: Option<RuleBackend<'a>>,
    /// The rule at the other listeners where they arrived, or may have.
    others: Vec<ServedRule<'a>>,
}

impl<'a> RuleOutcomes<'a> {
    /// The problems for failures, and then those for the other outcomes.
    pub(in crate::traffic) fn problems(&self) -> Vec<RuleProblem> {
        let mut problems = Vec::new();
        if let Some(problem) = self.fail_closed_problem() {
            // The requests at a listener where the rule isn't closed can fail for their own reasons.
            if problem.listeners.is_empty() {
                return vec![problem];
            }
            problems.push(problem);
        }
        let is_closed_somewhere = !problems.is_empty();
        for group in self.traffic.failed_groups(self.failures) {
            problems.push(self.failure_problem(&self.responses(group)));
        }

        let login_loop = self
            .at_listeners
            .iter()
            .find_map(|rule| causes::login_loop(rule, self.ir_key, self.traffic.requests));
        for group in self.traffic.requests.judged_outcomes() {
            let is_explained = match group.cause() {
                _ if group.failed => true,
                Cause::Anonymous => login_loop.is_some(),
                Cause::DirectResponse => is_closed_somewhere,
                _ => false,
            };
            if !is_explained && let Some(group) = self.traffic.current(group) {
                problems.extend(self.other_problem(&self.responses(group)));
            }
        }
        problems.extend(login_loop.map(|problem| RuleProblem::new(self.ir_key, self.rule.index, problem, None)));
        if problems.iter().all(|found| found.problem.severity == Severity::Info)
            && let Some(problem) = self.unserved_visits_problem()
        {
            return vec![problem];
        }
        if problems.iter().all(|found| found.problem.severity == Severity::Info) {
            problems.extend(self.remark());
        }
        // Those of an earlier configuration have no fix, and come last.
        problems.sort_by_key(|found| found.problem.fix.is_empty());
        problems
    }

    /// Why some requests failed. They are too few for a verdict, but they may be what the user asks about.
    fn remark(&self) -> Option<RuleProblem> {
        let requests = self.traffic.requests;
        if requests.sampling > 1 {
            return None;
        }
        let group = match requests.judged_outcomes().find(|group| self.is_worth_a_remark(group)) {
            Some(recent) => self.traffic.current(recent)?,
            None => self.traffic.last_earlier_group(is_of_limit)?,
        };
        let responses = self.responses(group);
        let Responses {
            group,
            rule,
            backend,
            others: _,
        } = &responses;
        let problem = causes::problem_for_outcome(rule, backend.as_ref(), group, requests);
        let problem = self.with_evidence(self.with_share(problem, &responses), &responses);
        let remark = problem.into_remark("this is no warning, because one client can cause it");
        Some(RuleProblem {
            status: Some(group.outcome.status),
            ..RuleProblem::new(self.ir_key, self.rule.index, remark, None)
        })
    }

    /// A limit or a missing upgrade ends a whole kind of requests, and the successes of others say nothing about those.
    fn is_worth_a_remark(&self, group: &OutcomeGroup) -> bool {
        let requests = self.traffic.requests;
        if requests.restarted.is_some_and(|change| change <= group.last) {
            return false;
        }
        match group.cause() {
            Cause::UpgradeRefused | Cause::NotUpgraded | Cause::PreflightRefused => true,
            Cause::Anonymous | Cause::DirectResponse | Cause::Redirect | Cause::Cancelled => false,
            _ if is_of_limit(group) => true,
            _ if group.failed => !requests.has_recovered(),
            _ if group.count >= MIN_STREAK as u64
                && is_at_least_percent(group.count, requests.total(), REMARKABLE_PERCENT) =>
            {
                true
            }
            _ => !self.traffic.has_succeeded(),
        }
    }

    fn fail_closed_problem(&self) -> Option<RuleProblem> {
        let mut closed = self.at_listeners.to_vec();
        closed.retain(|rule| rule.ir.direct_response.is_some());
        let fail_closed::ClosedRequests {
            mut problem,
            outcome,
            count,
            onset,
        } = closed
            .iter()
            .find_map(|rule| fail_closed::requests(rule, self.ir_key, self.traffic))?;
        if !self.breaks_route(count, Some(onset)) {
            problem.severity = Severity::Warning;
        }
        let mut listeners = Vec::new();
        if closed.len() < self.at_listeners.len() {
            listeners.extend(closed.iter().map(|rule| Arc::clone(&rule.listener.ir_name)));
        }
        Some(RuleProblem {
            symptom: Some(TrafficSymptom::Outcome(outcome)),
            listeners,
            ..RuleProblem::new(self.ir_key, self.rule.index, problem, None)
        })
    }

    /// The problem for a quiet rule whose visits have all been turned away for minutes.
    fn unserved_visits_problem(&self) -> Option<RuleProblem> {
        let (key, onset) = self.traffic.judge.unserved_visits(&self.traffic.whole())?;
        let requests = self.traffic.requests;
        let recent = requests
            .by_count()
            .into_iter()
            .find(|group| group.key() == key)
            .cloned();
        let responses = self.responses(recent.or_else(|| {
            self.traffic
                .recorded_group(TrafficSymptom::Outcome(key), onset, u64::MAX)
        })?);
        let Responses {
            group,
            rule,
            backend,
            others: _,
        } = &responses;

        let mut problem = causes::problem_for_outcome(rule, backend.as_ref(), group, requests);
        let count = TrafficSymptom::Outcome(key).count(&self.traffic.whole().between(onset, u64::MAX));
        problem.cause = format!(
            "{}; {count} requests got {} since the last success",
            problem.cause,
            stages::describe_response(group)
        );
        problem.severity = Severity::Warning;
        Some(self.rule_problem(problem, &responses, Some(onset), false))
    }

    fn responses(&self, group: OutcomeGroup) -> Responses<'a> {
        let context = self.rule.context;
        let mut rules = self.rule.at_listeners_of(self.ir_key, &group).into_iter();
        let rule = rules.next().unwrap_or(self.rule);

        let cause = group.cause();
        let mut backend = None;
        if cause.is_of_backend() || cause == Cause::PreflightRefused {
            let setting = self
                .traffic
                .main_backend(&group)
                .and_then(|object| self.traffic.setting_of(object));
            backend = rule
                .backend(&group)
                .or_else(|| RuleBackend::from_setting(context, setting?));
        }
        Responses {
            group,
            rule,
            backend,
            others: rules.collect(),
        }
    }

    fn failure_problem(&self, responses: &Responses<'_>) -> RuleProblem {
        let Responses {
            group,
            rule,
            backend,
            others: _,
        } = responses;
        let mut problem = fail_closed::in_place_of_backend(rule, self.ir_key, group)
            .unwrap_or_else(|| causes::problem_for_outcome(rule, backend.as_ref(), group, self.traffic.requests));
        let is_failing = self.failures.health == TrafficHealth::Failing;
        if !(is_failing && self.breaks_route(unresolved_failures(self.traffic.requests), self.failures.onset)) {
            problem.severity = Severity::Warning;
        }
        let problem = self.with_share(problem, responses);
        let problem = self.traffic.with_all_failures(problem, "request", self.failures);
        self.rule_problem(problem, responses, self.failures.onset, is_failing)
    }

    /// The problem for responses that a client can cause. It is at most a warning, unless other evidence shows that their
    /// backend fails.
    fn other_problem(&self, responses: &Responses<'_>) -> Option<RuleProblem> {
        let Responses {
            group,
            rule,
            backend,
            others: _,
        } = responses;
        let requests = self.traffic.requests;
        if !is_fixed(group, requests)
            && let Some(mut problem) = causes::proven_backend_failure(rule, backend.as_ref(), group, self.admins)
        {
            let is_ongoing = requests.streak.length > 0 && !requests.streak.succeeded;
            let is_current = requests.restarted.is_none_or(|change| group.last < change);
            let stops_rule = is_ongoing && is_current && rule.settings().len() == 1;
            if !stops_rule {
                problem.severity = Severity::Warning;
            }
            return Some(self.rule_problem(self.with_share(problem, responses), responses, None, stops_rule));
        }

        // A rule that only rejects requests is common beside others that serve.
        let concern = self.traffic.concern(group)?;
        let has_risen = concern.onset().is_some();
        if group.cause() == Cause::DirectResponse
            && !has_risen
            && self.other_rules.iter().any(|(_, other)| other.succeeded > 0)
        {
            return None;
        }

        let specific = fail_closed::in_place_of_backend(rule, self.ir_key, group)
            .or_else(|| causes::specific_problem(rule, backend.as_ref(), group, requests));
        // A backend that gets a foreign Host may redirect every request to its own name.
        let is_suspect_redirect =
            group.cause() == Cause::Redirect && specific.is_some() && !concern.spares_usual_clients;
        let mut problem = match specific {
            Some(problem) => problem,
            None if has_risen && !requests.serves_none() => fewer_succeed(rule, backend.as_ref(), group),
            None => causes::problem_for_outcome(rule, backend.as_ref(), group, requests),
        };
        problem.severity = if !is_suspect_redirect && self.is_intended(responses, &concern) {
            Severity::Info
        } else {
            Severity::Warning
        };
        let problem = history::with_earlier_share(self.with_share(problem, responses), group, &concern);
        Some(self.rule_problem(problem, responses, concern.onset(), false))
    }

    /// Whether `responses` are most likely what the Route is for.
    fn is_intended(&self, responses: &Responses<'_>, concern: &OutcomeConcern) -> bool {
        let Responses {
            group,
            rule,
            backend: _,
            others: _,
        } = responses;
        if concern.spares_usual_clients {
            return true;
        }
        // Only scanners call a Route whose allow list has never let anyone in.
        !self.traffic.has_succeeded() && has_allow_list(rule, group) && !self.may_be_balancer(group.clients)
    }

    /// Whether the `denied` addresses may be those of a load balancer: they are few, and no others are seen.
    fn may_be_balancer(&self, denied: ClientSet) -> bool {
        let mut routed = ClientSet::default();
        let recent = self.rule.context.live.and_then(|live| live.requests.as_ref());
        for (id, requests) in recent.into_iter().flatten() {
            if id.ir_key == *self.ir_key && ListenerId::parse(&id.rule).is_some() {
                routed.0 |= requests.clients.0;
            }
        }
        denied.count() <= BALANCER_ADDRESSES && routed.without(denied).count() == 0
    }

    /// Whether nearly all requests of the Route have failed since this rule began at `onset` to fail `own` requests.
    fn breaks_route(&self, own: u64, onset: Option<u64>) -> bool {
        let history = self.rule.context.live.and_then(|live| live.history.as_ref());
        let mut failed = own;
        let mut served = 0;
        for (id, requests) in &self.other_rules {
            failed += unresolved_failures(requests);
            if requests.health() == TrafficHealth::Failing {
                continue;
            }
            // The recent requests of a quiet rule would change the answer with each visit.
            let mut since_onset = 0;
            if let Some(onset) = onset
                && let Some(recorded) = history.and_then(|history| history.rules.get(id))
            {
                since_onset = self
                    .traffic
                    .series(&recorded.intervals())
                    .between(onset + 1, u64::MAX)
                    .answered();
            }
            served += requests.answered().max(since_onset);
        }
        is_at_least_percent(failed, failed + served, NEARLY_ALL_PERCENT)
    }

    /// Adds how many requests had the outcome of `responses`.
    fn with_share(&self, mut problem: Problem, responses: &Responses<'_>) -> Problem {
        let Responses {
            group,
            rule,
            backend,
            others,
        } = responses;
        for other in others {
            let there = causes::problem_for_outcome(other, backend.as_ref(), group, self.traffic.requests);
            if !there.object.is_same_object(&problem.object) && there.fix.iter().any(|fix| !problem.fix.contains(fix)) {
                let here = &rule.listener.listener;
                let listener = &other.listener.listener;
                problem.cause = format!(
                    "at listener {here}, {}; at listener {listener}, {}",
                    problem.cause, there.cause
                );
                problem.fix.extend(there.fix.into_iter().take(1));
                break;
            }
        }
        let mut share = stages::describe_share("request", self.traffic.requests, group);
        if rule.route.parents.first().is_some_and(|parent| parent.rules > 1) {
            share = format!("{share} to spec.rules[{}]", rule.index);
        }
        problem.cause = format!("{}; {share} got {}", problem.cause, stages::describe_response(group));

        if matches!(group.cause(), Cause::Denied | Cause::RateLimited) && group.clients.count() > 0 {
            problem = problem.fact("clients", describe_denied_clients(self.traffic.requests, group));
        }
        problem
    }

    /// The listeners at which `problem` holds, unless that is all: those of `responses`, and others with the same policies.
    fn listeners_with(&self, problem: &Problem, responses: &Responses<'_>) -> Vec<Arc<str>> {
        let Responses {
            group,
            rule,
            backend,
            others,
        } = responses;
        let mut all = ServedRule::at_each_listener(rule.context, self.ir_key, &rule.ir.name);
        let count = all.len();
        all.retain(|candidate| {
            let is_seen = others
                .iter()
                .chain([rule])
                .any(|seen| seen.listener.ir_name == candidate.listener.ir_name);
            is_seen
                || causes::problem_for_outcome(candidate, backend.as_ref(), group, self.traffic.requests)
                    .object
                    .is_same_object(&problem.object)
        });
        if all.len() == count {
            return Vec::new();
        }
        all.into_iter().map(|rule| Arc::clone(&rule.listener.ir_name)).collect()
    }

    fn with_evidence(
        &self,
        problem: Problem,
        Responses {
            group,
            rule,
            backend: _,
            others: _,
        }: &Responses<'_>,
    ) -> Problem {
        let problem = example::add_of_rule(stages::with_evidence(problem, group), rule, self.ir_key, group);
        on_the_way::add(problem, rule, group)
    }

    /// `problem` for `responses`, with its evidence, its onset and the changes before it.
    fn rule_problem(
        &self,
        problem: Problem,
        responses: &Responses<'_>,
        onset: Option<u64>,
        stops_rule: bool,
    ) -> RuleProblem {
        let Responses {
            group,
            rule,
            backend,
            others: _,
        } = responses;
        let mut problem = self.with_evidence(problem, responses);
        problem = self.traffic.with_onset_of(problem, group, onset);
        problem = history::with_last_change(problem, rule.context, group, || rule.objects());
        if problem.code == FEWER_SUCCEED {
            problem = self.traffic.with_undo(problem);
        }

        let blamed = match backend {
            Some(backend) => {
                problem = with_weight(problem, rule, backend);
                if rule.settings().len() > 1
                    && let Some(share) = self.traffic.share_at_backend(group)
                {
                    problem = problem.fact("backend", share);
                }
                Some(backend.object.clone())
            }
            None => causes::service_backend(rule, group),
        };
        let problem = self.traffic.at_its_time(problem, &rule.subject(), "request", group);
        RuleProblem {
            status: Some(group.outcome.status),
            symptom: Some(TrafficSymptom::of(group.key())),
            stops_rule,
            listeners: self.listeners_with(&problem, responses),
            ..RuleProblem::new(self.ir_key, rule.index, problem, blamed)
        }
    }
}

/// The recent failures, or those since the last success if they are more.
fn unresolved_failures(requests: &RuleRequests) -> u64 {
    requests.failed().max(requests.failures_after_last_success())
}

/// The problem for an outcome that has risen, and has no problem of its own.
pub(in crate::traffic) fn fewer_succeed(
    rule: &ServedRule<'_>,
    backend: Option<&RuleBackend<'_>>,
    group: &OutcomeGroup,
) -> Problem {
    let response = stages::describe_response(group);
    let problem = match backend {
        Some(backend) => {
            let cause = format!("{} responds with {response} more often", backend.object);
            FEWER_SUCCEED.problem(backend.object.clone(), cause)
        }
        None => {
            let stage = stages::stop(group).stage.label();
            let label = stages::cause_label(group.cause());
            FEWER_SUCCEED.problem(
                rule.subject(),
                format!("more requests stop at the {stage} stage ({label})"),
            )
        }
    };
    problem.fix("find out what these requests have in common: `kubectl gateway logs --failed` shows them")
}

/// Whether `denials` come from authorization rules that select clients by their address.
fn has_allow_list(rule: &ServedRule<'_>, denials: &OutcomeGroup) -> bool {
    let Some(Value::Array(rules)) = rule
        .setting(SecurityPolicy, "spec.authorization.rules")
        .map(|setting| setting.value)
    else {
        return false;
    };
    denials.cause() == Cause::Denied
        && Detail::Authorization.is_in(&denials.outcome)
        && rules
            .iter()
            .all(|rule| rule.pointer("/principal/clientCIDRs").is_some())
}

/// `1 address, and others are served`.
fn describe_denied_clients(requests: &RuleRequests, denials: &OutcomeGroup) -> String {
    let addresses = match denials.clients.count() {
        1 => "1 address".to_owned(),
        number => format!("at least {number} addresses"),
    };
    let others = match requests.clients.without(denials.clients).count() {
        0 => "no other is served",
        _ => "others are served",
    };
    format!("{addresses}, and {others}")
}

/// If `backend` is one of several, names its backendRef and weight, and offers to take it out of the rotation.
pub(super) fn with_weight(mut problem: Problem, rule: &ServedRule<'_>, backend: &RuleBackend<'_>) -> Problem {
    let Some(Value::Array(references)) = rule.field("backendRefs").map(|setting| setting.value) else {
        return problem;
    };
    let weight_of = |reference: &Value| reference.get("weight").and_then(Value::as_u64).unwrap_or(1);
    let total: u64 = references.iter().map(weight_of).sum();

    for (index, reference) in references.iter().enumerate() {
        let weight = weight_of(reference);
        if backend.is_named_by(reference) && weight < total {
            let path = rule.path(&format!("backendRefs[{index}]"));
            problem.cause = format!("{}; it is {path}, with weight {weight} of {total}", problem.cause);
            let drain = ProposedFix::set(&rule.subject(), &format!("{path}.weight"), 0).with("until the backend works");
            return problem.fix(drain);
        }
    }
    problem
}
