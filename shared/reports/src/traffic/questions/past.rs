//! The traffic of one rule with its past: as a whole, and for each backend and endpoint that it still has.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::net::{IpAddr, SocketAddr};

use gateway_evidence::cause::CauseEffect;
use gateway_evidence::history::{
    EndpointSeries, HistoryEvent, Interval, OutcomeKey, RuleHistory, TrafficCounts, TrafficHistory, Trouble,
    add_intervals,
};
use gateway_evidence::incidents::{RecordedIncident, TrafficSymptom};
use gateway_evidence::judge::TrafficJudge;
use gateway_evidence::questions::{FailureVerdict, OutcomeConcern, RulePast, Series, describe_percent};
use gateway_evidence::requests::{ListenerId, OutcomeGroup, RuleId, RuleRequests};
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::age;
use gateway_ir::destination::DestinationSetting;

use super::budget;
use super::earlier_configuration::BlamedRequests;
use crate::facts::ExplainContext;
use crate::traffic::{events, history};

/// What is known about the traffic of one rule in one fleet.
pub(in crate::traffic) struct RuleTraffic<'a> {
    context: &'a ExplainContext<'a>,
    pub(in crate::traffic) requests: &'a RuleRequests,
    /// The backends that the rule has.
    settings: Vec<&'a DestinationSetting>,
    id: RuleId,
    /// The changes that concerned its Route, the oldest first. Listed only for a rule that needs them.
    events: OnceCell<Vec<&'a HistoryEvent>>,
    /// The time of the query, in milliseconds since 1970; 0 without a history.
    now: u64,
    pub(super) judge: TrafficJudge,
    recorded: Option<&'a RuleHistory>,
    /// Its intervals; none without a history.
    whole: Vec<Interval>,
    /// Unpacked only for a rule that needs them.
    endpoints: OnceCell<Vec<EndpointSeries>>,
    /// When its last request ended, in milliseconds since 1970.
    pub(super) last_request: Option<u64>,
}

/// Whether `setting` is made from the Service, ServiceImport or Backend `object`.
fn is_made_from(setting: &DestinationSetting, object: &ReportedObject) -> bool {
    setting.metadata.as_ref().is_some_and(|metadata| {
        metadata.kind == object.kind && metadata.namespace == object.namespace && metadata.name == object.name
    })
}

/// Whether `setting` has the endpoint that Envoy logs as `address`. A name may resolve to any address.
fn may_have_endpoint(setting: &DestinationSetting, address: SocketAddr) -> bool {
    setting
        .endpoints
        .iter()
        .any(|endpoint| match endpoint.host.parse::<IpAddr>() {
            Ok(ip) => ip == address.ip() && u64::from(endpoint.port) == u64::from(address.port()),
            Err(_) => true,
        })
}

impl<'a> RuleTraffic<'a> {
    /// The traffic of the rule `id`, which has these recent `requests` and the backends `settings`.
    pub(in crate::traffic) fn new(
        context: &'a ExplainContext<'a>,
        id: &RuleId,
        requests: &'a RuleRequests,
        settings: Vec<&'a DestinationSetting>,
    ) -> Self {
        let history = context.live.and_then(|live| live.history.as_ref());
        Self::in_history(context, history, id, requests, settings)
    }

    /// The same with this `history`.
    pub(in crate::traffic) fn in_history(
        context: &'a ExplainContext<'a>,
        history: Option<&'a TrafficHistory>,
        id: &RuleId,
        requests: &'a RuleRequests,
        settings: Vec<&'a DestinationSetting>,
    ) -> Self {
        let recorded = history.and_then(|history| history.rules.get(id));
        let own_events = match RuleId::route(&id.rule) {
            Some(route) => events::naming_route(context, &id.ir_key, &route),
            None => Vec::new(),
        };
        let whole = recorded.map(RuleHistory::intervals).unwrap_or_default();
        Self {
            context,
            requests,
            settings,
            judge: budget::judge(context, history, id, &own_events, &whole),
            id: id.clone(),
            events: OnceCell::new(),
            now: history.map_or(0, |history| history.now),
            recorded,
            whole,
            endpoints: OnceCell::new(),
            last_request: recorded.and_then(RuleHistory::last_request),
        }
    }

    fn events(&self) -> &[&'a HistoryEvent] {
        self.events.get_or_init(|| match RuleId::route(&self.id.rule) {
            Some(route) => events::for_route(self.context, &self.id.ir_key, &route),
            None => Vec::new(),
        })
    }

    /// `intervals` of the rule or of a part of it, as of the query.
    pub(super) const fn series<'i>(&self, intervals: &'i [Interval]) -> Series<'i> {
        Series::new(intervals, self.now / 1000)
    }

    fn endpoints(&self) -> &[EndpointSeries] {
        self.endpoints
            .get_or_init(|| self.recorded.map(RuleHistory::series).unwrap_or_default())
    }

    /// The series of the whole rule.
    pub(in crate::traffic) fn whole(&self) -> Series<'_> {
        self.series(&self.whole)
    }

    /// The setting of `backend`, if the rule still has it.
    pub(in crate::traffic) fn setting_of(&self, backend: &ReportedObject) -> Option<&'a DestinationSetting> {
        self.settings
            .iter()
            .copied()
            .find(|setting| is_made_from(setting, backend))
    }

    fn is_of_removed_backend(&self, series: &EndpointSeries) -> bool {
        let is_removed = |backend: &ReportedObject| self.setting_of(backend).is_none();
        series.backend.as_ref().is_some_and(is_removed)
    }

    /// Whether the rule still has the endpoint with this `address`.
    pub(in crate::traffic) fn has_endpoint(&self, address: &str) -> bool {
        let Ok(address) = address.parse() else { return true };
        // A dynamic resolver or a custom backend has no endpoints in its configuration.
        let has_none = self.settings.iter().all(|setting| setting.endpoints.is_empty());
        has_none
            || self
                .settings
                .iter()
                .any(|setting| setting.is_custom_backend || may_have_endpoint(setting, address))
    }

    /// The backends that had requests.
    fn recorded_backends(&self) -> Vec<&ReportedObject> {
        let mut backends: Vec<&ReportedObject> = self
            .endpoints()
            .iter()
            .filter_map(|series| series.backend.as_ref())
            .collect();
        backends.sort();
        backends.dedup();
        backends
    }

    /// The backends that the rule still has, and that had requests.
    pub(super) fn backends(&self) -> Vec<&ReportedObject> {
        let mut backends = self.recorded_backends();
        backends.retain(|backend| self.setting_of(backend).is_some());
        backends
    }

    /// The series of the endpoints of `backend`, including those that are gone.
    pub(super) fn endpoints_of(&self, backend: &ReportedObject) -> Vec<&EndpointSeries> {
        let is_its = |series: &&EndpointSeries| series.backend.as_ref() == Some(backend);
        self.endpoints().iter().filter(is_its).collect()
    }

    fn intervals_of(&self, backend: &ReportedObject) -> Vec<Interval> {
        add_intervals(
            self.endpoints_of(backend)
                .into_iter()
                .flat_map(|series| &series.intervals),
        )
    }

    /// The intervals of `backend`, after those that the rule had before it. A canary has no past of its own.
    pub(super) fn with_inherited_past(&self, backend: &ReportedObject) -> Vec<Interval> {
        let own = self.intervals_of(backend);
        let began = own.first().map_or(0, |first| first.start);
        let earlier = self.whole.iter().take_while(|interval| interval.end() <= began);
        earlier.cloned().chain(own).collect()
    }

    /// The verdict on its failures.
    pub(in crate::traffic) fn failures(&self) -> FailureVerdict {
        let requests = self.with_recorded_run();
        if self.whole.is_empty() || requests.last_failures.is_empty() {
            return self.judge.failures(self.requests, None);
        }
        let mut current: Vec<&EndpointSeries> = self.endpoints().iter().collect();
        current.retain(|series| !self.is_of_removed_backend(series));
        let whole = if current.len() == self.endpoints().len() {
            self.whole.clone()
        } else {
            add_intervals(current.iter().flat_map(|series| &series.intervals))
        };

        let backends: Vec<Vec<Interval>> = self
            .backends()
            .into_iter()
            .map(|backend| self.intervals_of(backend))
            .collect();
        let mut parts: Vec<Series<'_>> = backends.iter().map(|intervals| self.series(intervals)).collect();
        let (remaining, gone): (Vec<&EndpointSeries>, Vec<&EndpointSeries>) = current
            .into_iter()
            .partition(|series| self.has_endpoint(&series.endpoint));
        parts.extend(remaining.iter().map(|series| self.series(&series.intervals)));

        let past = RulePast {
            whole: self.series(&whole),
            parts,
            edits: self.edits(),
            served_by_remaining: self.served_by_remaining(&remaining, &gone),
        };
        self.judge.failures(&requests, Some(&past))
    }

    /// Its recent requests, with the last success and the failures since then if only the history has those, as after a
    /// silence or a restart of the agent.
    fn with_recorded_run(&self) -> Cow<'a, RuleRequests> {
        let mut requests = Cow::Borrowed(self.requests);
        let unanswered = self
            .whole
            .iter()
            .rev()
            .take_while(|interval| interval.counts.answered() == 0);
        let failed: u64 = unanswered
            .map(|interval| TrafficSymptom::Failures.count(&interval.counts))
            .sum();
        if requests.last_success.is_some() || failed + requests.failures_since_success == 0 {
            return requests;
        }

        let completed = requests.to_mut();
        let age_of = |second: u64| self.now.saturating_sub(second * 1000);
        let last_answered = self.whole.iter().rfind(|interval| interval.counts.answered() > 0);
        completed.last_success = last_answered.map(|interval| age_of(interval.start));
        completed.failures_since_success = completed.failures_since_success.max(failed);
        if completed.last_failures.is_empty() {
            completed
                .last_failures
                .extend(self.last_request.map(|at| self.now.saturating_sub(at)));
            // Anything may have changed while the history was incomplete.
            let changes = self.judge.rollouts.iter().chain([&self.judge.complete_since]);
            completed.restarted = changes.map(|at| age_of(*at)).chain(self.edits()).min();
        }
        requests
    }

    /// The incidents in its intervals that end after the second `from`.
    pub(in crate::traffic) fn recorded_incidents(&self, judges_latency: bool, from: u64) -> Vec<RecordedIncident> {
        let backends = self.recorded_backends();
        let mut of_backends = Vec::new();
        if backends.len() > 1 {
            of_backends.extend(backends.into_iter().map(|backend| self.with_inherited_past(backend)));
        }
        let mut timed: Vec<Series<'_>> = of_backends.iter().map(|intervals| self.series(intervals)).collect();
        if judges_latency {
            timed.push(self.whole());
        }
        let mut incidents = self.judge.incidents(&self.whole(), &timed, from);
        // The connections that a listener refuses are in another series than those that it accepts.
        if !ListenerId::parse(&self.id.rule).is_some_and(|listener| listener.counts_connections) {
            self.judge
                .add_incidents_without_rise(&mut incidents, &self.whole(), from);
        }
        incidents
    }

    /// The endpoints that had requests with `symptom` between the seconds `from` and `until`.
    pub(in crate::traffic) fn affected_endpoints(
        &self,
        symptom: TrafficSymptom,
        from: u64,
        until: u64,
    ) -> Vec<&EndpointSeries> {
        let is_affected = |interval: &Interval| {
            interval.end() > from && interval.start < until && symptom.count(&interval.counts) > 0
        };
        self.endpoints()
            .iter()
            .filter(|series| series.intervals.iter().any(is_affected))
            .collect()
    }

    /// The most frequent outcome with `symptom` between the seconds `from` and `until`. The history has only its cause
    /// and status, and the group counts no recent request.
    pub(in crate::traffic) fn recorded_group(
        &self,
        symptom: TrafficSymptom,
        from: u64,
        until: u64,
    ) -> Option<OutcomeGroup> {
        let counts = self.whole().between(from, until);
        let affected = counts.others.iter().filter(|(key, _)| symptom.includes(**key));
        let (key, _) = affected.max_by_key(|(_, count)| count.estimated)?;
        let mut endpoints = Vec::new();
        for series in self.affected_endpoints(TrafficSymptom::Outcome(*key), from, until) {
            if !series.endpoint.is_empty() {
                endpoints.push(series.endpoint.clone());
            }
        }
        Some(OutcomeGroup {
            first: self.now.saturating_sub(from * 1000),
            endpoints,
            ..OutcomeGroup::from_key(*key)
        })
    }

    /// The last outcome that `is_wanted` among the requests of the last minutes that aren't recent, unless an edit followed.
    pub(super) fn last_earlier_group(&self, is_wanted: fn(&OutcomeGroup) -> bool) -> Option<OutcomeGroup> {
        const MAX_AGE_SECONDS: u64 = 10 * 60;
        let is_recent = |key: &OutcomeKey| self.requests.others.iter().any(|group| group.key() == *key);
        let lately = |interval: &&Interval| interval.end() + MAX_AGE_SECONDS > self.now / 1000;
        for interval in self.whole.iter().rev().take_while(lately) {
            let mut keys = interval.counts.others.keys();
            if let Some(key) = keys.find(|key| !is_recent(key) && is_wanted(&OutcomeGroup::from_key(**key))) {
                let group = self.recorded_group(TrafficSymptom::Outcome(*key), interval.start, u64::MAX)?;
                let last = self.now.saturating_sub(interval.end() * 1000);
                return (!self.is_edited_after(interval.start)).then_some(OutcomeGroup { last, ..group });
            }
        }
        None
    }

    /// How many milliseconds ago the objects of its Route were edited, the latest first.
    fn edits(&self) -> Vec<u64> {
        let mut ages = Vec::new();
        for event in self.events().iter().rev() {
            if events::is_edit(event) {
                ages.push(self.now.saturating_sub(event.at));
            }
        }
        ages
    }

    /// `problem` for the requests of `group`, unless an edit has replaced their configuration. See [`BlamedRequests::judge`].
    pub(in crate::traffic) fn at_its_time(
        &self,
        problem: Problem,
        route: &ReportedObject,
        unit: &str,
        group: &OutcomeGroup,
    ) -> Problem {
        let blamed = BlamedRequests {
            owner: route,
            unit,
            group,
            last_success: self.requests.last_success,
            now: self.now,
        };
        blamed.judge(self.context, self.events(), problem)
    }

    /// Whether an edit has replaced the configuration of `group`, whose requests ended before the second `until`.
    pub(in crate::traffic) fn is_replaced(
        &self,
        problem: &Problem,
        route: &ReportedObject,
        group: &OutcomeGroup,
        until: u64,
    ) -> bool {
        let mut last_second = self.start_of_interval_before(until);
        if let (Some(recorded), Some(kind)) = (self.recorded, Trouble::of(group.key()))
            && let Some((start, _)) = recorded.trouble_times().between(&[kind], last_second, until).last()
        {
            last_second = *start;
        }
        let group = OutcomeGroup {
            last: self.now.saturating_sub(last_second * 1000),
            ..group.clone()
        };
        let blamed = BlamedRequests {
            owner: route,
            unit: "request",
            group: &group,
            last_success: None,
            now: self.now,
        };
        blamed.replacing_edit(self.context, self.events(), problem).is_some()
    }

    /// When the last of its intervals before the second `until` begins.
    pub(in crate::traffic) fn start_of_interval_before(&self, until: u64) -> u64 {
        let last = self.whole.iter().rfind(|interval| interval.start < until);
        last.map_or(until, |interval| interval.start)
    }

    /// Whether an object of its Route was edited after this `second`.
    pub(in crate::traffic) fn is_edited_after(&self, second: u64) -> bool {
        self.edits()
            .first()
            .is_some_and(|age| self.now.saturating_sub(*age) / 1000 > second)
    }

    /// How many requests the `remaining` endpoints have served lately, if they served them without a failure while the
    /// endpoints that are `gone` failed.
    fn served_by_remaining(&self, remaining: &[&EndpointSeries], gone: &[&EndpointSeries]) -> u64 {
        let has_failure = |interval: &&Interval| interval.counts.with_effect(CauseEffect::Failure).logged > 0;
        let failing = gone.iter().flat_map(|series| &series.intervals).filter(has_failure);
        let Some(last_failing) = failing.map(|interval| interval.start).max() else {
            return 0;
        };
        let mut lately = TrafficCounts::default();
        for series in remaining {
            lately.add(
                &self
                    .series(&series.intervals)
                    .between(last_failing.saturating_sub(60), u64::MAX),
            );
        }
        if lately.with_effect(CauseEffect::Failure).logged > 0 {
            return 0;
        }
        lately.succeeded.logged
    }

    /// How many of the requests of `series` since the second `from` had the outcome `key`.
    fn count_of(&self, series: &EndpointSeries, key: OutcomeKey, from: u64) -> u64 {
        let counts = self.series(&series.intervals).between(from, u64::MAX);
        counts.others.get(&key).map_or(0, |count| count.estimated)
    }

    /// The second from which on the intervals have the requests of `group`.
    const fn window_start(&self, group: &OutcomeGroup) -> u64 {
        (self.now.saturating_sub(group.last) / 1000).saturating_sub(60)
    }

    /// The backend that nearly all requests of `group` were sent to, according to the history.
    pub(in crate::traffic) fn main_backend(&self, group: &OutcomeGroup) -> Option<&ReportedObject> {
        let count = |series: &EndpointSeries| self.count_of(series, group.key(), self.window_start(group));
        let all: u64 = self.endpoints().iter().map(count).sum();
        self.backends().into_iter().find(|backend| {
            let own: u64 = self.endpoints_of(backend).into_iter().map(count).sum();
            own > 0 && 5 * own >= 4 * all
        })
    }

    /// `group` without the endpoints that the rule no longer has; `None` if all its requests went to removed backends.
    pub(in crate::traffic) fn current(&self, group: &OutcomeGroup) -> Option<OutcomeGroup> {
        let mut sources: Vec<&EndpointSeries> = self.endpoints().iter().collect();
        sources.retain(|series| self.count_of(series, group.key(), self.window_start(group)) > 0);
        let is_removed = !sources.is_empty() && sources.iter().all(|series| self.is_of_removed_backend(series));
        (!is_removed).then(|| self.with_current_endpoints(group))
    }

    fn with_current_endpoints(&self, group: &OutcomeGroup) -> OutcomeGroup {
        let mut group = group.clone();
        group.endpoints.retain(|address| self.has_endpoint(address));
        group
    }

    /// The outcome of an outage, if the configuration has changed and no request has ended since.
    pub(in crate::traffic) fn unresolved_outage(&self, failures: FailureVerdict) -> Option<OutcomeGroup> {
        if !failures.awaits_request {
            return None;
        }
        let recent = self.requests.by_count().into_iter().find(|group| group.failed).cloned();
        Some(self.with_current_endpoints(&recent.or_else(|| self.earlier_failures(failures))?))
    }

    /// The failures that need a problem: the most frequent kind, also since the last edit, and the others that are more
    /// than stray errors.
    pub(in crate::traffic) fn failed_groups(&self, failures: FailureVerdict) -> Vec<OutcomeGroup> {
        if !failures.are_notable() || self.unresolved_outage(failures).is_some() {
            return Vec::new();
        }
        let last_edit = self.edits().first().copied();
        let is_since_edit = |group: &OutcomeGroup| last_edit.is_none_or(|age| group.last < age);
        let mut groups: Vec<OutcomeGroup> = Vec::new();
        for group in self.requests.by_count() {
            let is_first = groups.is_empty() || (is_since_edit(group) && !groups.iter().any(is_since_edit));
            if group.failed && (is_first || group.count >= 3) {
                groups.extend(self.current(group));
            }
        }
        if groups.is_empty() {
            groups.extend(self.earlier_failures(failures).and_then(|group| self.current(&group)));
        }
        groups
    }

    /// The most frequent of the `failures`, if none is recent.
    fn earlier_failures(&self, failures: FailureVerdict) -> Option<OutcomeGroup> {
        if let Some(outage) = &self.requests.outage {
            return Some(outage.clone());
        }
        Some(OutcomeGroup {
            last: self
                .with_recorded_run()
                .last_failures
                .first()
                .copied()
                .unwrap_or_default(),
            ..self.recorded_group(TrafficSymptom::Failures, failures.onset?, u64::MAX)?
        })
    }

    /// What is wrong with `group`, which is no failure.
    pub(in crate::traffic) fn concern(&self, group: &OutcomeGroup) -> Option<OutcomeConcern> {
        let mut of_backend = Vec::new();
        if self.settings.len() > 1
            && let Some(backend) = self.main_backend(group)
        {
            of_backend = self.with_inherited_past(backend);
        }
        self.judge
            .outcome(group, self.requests, &[self.whole(), self.series(&of_backend)])
    }

    /// Whether any request has succeeded within the history.
    pub(super) fn has_succeeded(&self) -> bool {
        self.requests.succeeded > 0 || self.whole.iter().any(|interval| interval.counts.succeeded.logged > 0)
    }

    /// Adds what the recent requests with one outcome don't say: the other failures, and those since the onset.
    pub(in crate::traffic) fn with_all_failures(
        &self,
        mut problem: Problem,
        unit: &str,
        failures: FailureVerdict,
    ) -> Problem {
        let requests = self.with_recorded_run();
        if requests.others.iter().filter(|group| group.failed).count() > 1 {
            problem.cause = format!(
                "{}; {} of {} failed in all",
                problem.cause,
                requests.failed(),
                requests.total()
            );
        }
        if requests.total() == 0
            && requests.failures_after_last_success() > 0
            && let Some(last) = requests.last_failures.first()
        {
            problem.cause = format!(
                "{}, the last one {} ago, and none has succeeded since",
                problem.cause,
                age(last / 1000)
            );
            problem = problem.fix(format!("if that is fixed, one successful {unit} of a client ends this"));
        }

        let Some(onset) = failures.onset else { return problem };
        let counts = self.whole().between(onset, u64::MAX);
        let failed = counts.with_effect(CauseEffect::Failure).estimated;
        let total = counts.total().estimated;
        let time = age((self.now / 1000).saturating_sub(onset));
        let in_all = format!("{failed} of {total} {unit}s failed in the last {time}");
        if failures.is_intermittent {
            problem.cause = format!("{}; the failures come and go", problem.cause);
        }
        if failed > self.requests.failed() {
            problem = problem.fact("in all", in_all);
        }
        problem
    }

    /// `12 % of its recent requests`: the share of `group` among the requests of its backend.
    pub(super) fn share_at_backend(&self, group: &OutcomeGroup) -> Option<String> {
        let counts = self.series(&self.intervals_of(self.main_backend(group)?)).recent();
        let count = counts.others.get(&group.key())?.estimated;
        let percent = describe_percent(count, counts.total().estimated);
        Some(format!("{percent} of its recent requests"))
    }

    /// Adds when `problem` began, in milliseconds since 1970, and what changed before.
    pub(in crate::traffic) fn with_onset(&self, problem: Problem, onset: u64) -> Problem {
        if self.judge.has_unseen_past && self.whole.first().is_some_and(|first| onset / 1000 < first.end()) {
            return problem.fact("began", "unknown: the history is too short to show what was usual");
        }
        events::with_onset(problem, self.context, self.events(), onset)
    }

    /// Adds the fix to undo the change that `problem` began with, if there was one.
    pub(super) fn with_undo(&self, problem: Problem) -> Problem {
        events::with_undo(problem, self.context, self.events())
    }

    /// Adds when `group` began to be a problem, and what changed before. `onset` is the start of that interval.
    pub(in crate::traffic) fn with_onset_of(
        &self,
        problem: Problem,
        group: &OutcomeGroup,
        onset: Option<u64>,
    ) -> Problem {
        match history::onset_of(self.context, group, onset) {
            Some(onset) => self.with_onset(problem, onset),
            None => problem,
        }
    }
}
