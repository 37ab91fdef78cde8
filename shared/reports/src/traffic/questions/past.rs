//! The traffic of one rule with its past: as a whole, and for each backend and endpoint that it still has.

use std::net::{IpAddr, SocketAddr};

use gateway_evidence::cause::CauseEffect;
use gateway_evidence::history::{
    EndpointSeries, EventDetail, HistoryEvent, Interval, OutcomeKey, RuleHistory, TrafficCounts, add_intervals,
};
use gateway_evidence::questions::{
    FailureVerdict, OutcomeConcern, RulePast, Series, describe_percent, judge_failures, judge_outcome,
};
use gateway_evidence::requests::{OutcomeGroup, RuleId, RuleRequests};
use gateway_findings::problem::Problem;
use gateway_findings::report::ReportedObject;
use gateway_findings::words::age;
use gateway_ir::destination::DestinationSetting;

use crate::facts::ExplainContext;
use crate::traffic::{events, history};

/// What is known about the traffic of one rule in one fleet.
pub(in crate::traffic) struct RuleTraffic<'a> {
    context: &'a ExplainContext<'a>,
    pub(in crate::traffic) requests: &'a RuleRequests,
    /// The backends that the rule has.
    settings: Vec<&'a DestinationSetting>,
    /// The changes that concerned its Route, the oldest first.
    events: Vec<&'a HistoryEvent>,
    /// The time of the query, in milliseconds since 1970; 0 without a history.
    now: u64,
    /// From when on the history is complete, in milliseconds since 1970.
    pub(super) complete_since: u64,
    /// Its intervals; none without a history.
    whole: Vec<Interval>,
    endpoints: Vec<EndpointSeries>,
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
        let recorded = history.and_then(|history| history.rules.get(id));
        let events = match RuleId::route(&id.rule) {
            Some(route) => events::for_route(context, &id.ir_key, &route),
            None => Vec::new(),
        };
        Self {
            context,
            requests,
            settings,
            events,
            now: history.map_or(0, |history| history.now),
            complete_since: history.map_or(0, |history| history.since),
            whole: recorded.map(RuleHistory::intervals).unwrap_or_default(),
            endpoints: recorded.map(RuleHistory::series).unwrap_or_default(),
            last_request: recorded.and_then(RuleHistory::last_request),
        }
    }

    /// `intervals` of the rule or of a part of it, as of the query.
    pub(super) const fn series<'i>(&self, intervals: &'i [Interval]) -> Series<'i> {
        Series {
            intervals,
            now: self.now / 1000,
            sampling: self.requests.sampling,
        }
    }

    /// The series of the whole rule.
    pub(super) fn whole(&self) -> Series<'_> {
        self.series(&self.whole)
    }

    /// The setting of `backend`, if the rule still has it.
    pub(super) fn setting_of(&self, backend: &ReportedObject) -> Option<&'a DestinationSetting> {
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
        // A dynamic resolver has no endpoints in its configuration.
        let has_none = self.settings.iter().all(|setting| setting.endpoints.is_empty());
        has_none || self.settings.iter().any(|setting| may_have_endpoint(setting, address))
    }

    /// The backends that the rule still has, and that had requests.
    pub(super) fn backends(&self) -> Vec<&ReportedObject> {
        let mut backends: Vec<&ReportedObject> = self
            .endpoints
            .iter()
            .filter_map(|series| series.backend.as_ref())
            .collect();
        backends.sort();
        backends.dedup();
        backends.retain(|backend| self.setting_of(backend).is_some());
        backends
    }

    /// The series of the endpoints of `backend`, including those that are gone.
    pub(super) fn endpoints_of(&self, backend: &ReportedObject) -> Vec<&EndpointSeries> {
        let is_its = |series: &&EndpointSeries| series.backend.as_ref() == Some(backend);
        self.endpoints.iter().filter(is_its).collect()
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
        if self.whole.is_empty() || self.requests.last_failures.is_empty() {
            return judge_failures(self.requests, None);
        }
        let mut current: Vec<&EndpointSeries> = self.endpoints.iter().collect();
        current.retain(|series| !self.is_of_removed_backend(series));
        let whole = if current.len() == self.endpoints.len() {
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
        judge_failures(self.requests, Some(&past))
    }

    /// How many milliseconds ago the objects of its Route were edited, the latest first.
    fn edits(&self) -> Vec<u64> {
        let mut ages = Vec::new();
        for event in self.events.iter().rev() {
            if !matches!(
                event.detail,
                EventDetail::Endpoints { .. } | EventDetail::ProxyRestarted { .. }
            ) {
                ages.push(self.now.saturating_sub(event.at));
            }
        }
        ages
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
        let all: u64 = self.endpoints.iter().map(count).sum();
        self.backends().into_iter().find(|backend| {
            let own: u64 = self.endpoints_of(backend).into_iter().map(count).sum();
            own > 0 && 5 * own >= 4 * all
        })
    }

    /// `group` without the endpoints that the rule no longer has; `None` if all its requests went to removed backends.
    pub(in crate::traffic) fn current(&self, group: &OutcomeGroup) -> Option<OutcomeGroup> {
        let mut sources: Vec<&EndpointSeries> = self.endpoints.iter().collect();
        sources.retain(|series| self.count_of(series, group.key(), self.window_start(group)) > 0);
        let is_removed = !sources.is_empty() && sources.iter().all(|series| self.is_of_removed_backend(series));
        (!is_removed).then(|| self.with_current_endpoints(group))
    }

    fn with_current_endpoints(&self, group: &OutcomeGroup) -> OutcomeGroup {
        let mut group = group.clone();
        group.endpoints.retain(|address| self.has_endpoint(address));
        group
    }

    /// The outcome of the outage that no request has ended, if none is recent or the configuration has changed since.
    pub(in crate::traffic) fn unresolved_outage(&self, failures: FailureVerdict) -> Option<OutcomeGroup> {
        let outage = if failures.awaits_request {
            self.requests.by_count().into_iter().find(|group| group.failed)
        } else {
            self.requests.outage.as_ref()
        };
        Some(self.with_current_endpoints(outage?))
    }

    /// The failures that need a problem: the most frequent kind, and the others that are more than stray errors.
    pub(in crate::traffic) fn failed_groups(&self, failures: FailureVerdict) -> Vec<OutcomeGroup> {
        if !failures.are_notable() || self.unresolved_outage(failures).is_some() {
            return Vec::new();
        }
        let mut groups = Vec::new();
        for group in self.requests.by_count() {
            if group.failed && (groups.is_empty() || group.count >= 3) {
                groups.extend(self.current(group));
            }
        }
        if groups.is_empty() {
            groups.extend(failures.onset.and_then(|onset| self.earlier_failures(onset)));
        }
        groups
    }

    /// The most frequent failure since `onset`. The history has only its cause and status, and the group counts no
    /// recent request.
    fn earlier_failures(&self, onset: u64) -> Option<OutcomeGroup> {
        let counts = self.whole().between(onset, u64::MAX);
        let failures = counts.others.iter().filter(|(key, _)| key.cause.is_failure());
        let (key, _) = failures.max_by_key(|(_, count)| count.estimated)?;
        let mut endpoints = Vec::new();
        for series in &self.endpoints {
            if !series.endpoint.is_empty() && self.count_of(series, *key, onset) > 0 {
                endpoints.push(series.endpoint.clone());
            }
        }
        self.current(&OutcomeGroup {
            last: self.requests.last_failures.first().copied().unwrap_or_default(),
            first: self.now.saturating_sub(onset * 1000),
            endpoints,
            ..OutcomeGroup::from_key(*key)
        })
    }

    /// What is wrong with `group`, which is no failure.
    pub(in crate::traffic) fn concern(&self, group: &OutcomeGroup) -> Option<OutcomeConcern> {
        let of_backend = match self.main_backend(group) {
            Some(backend) if self.settings.len() > 1 => self.with_inherited_past(backend),
            _ => Vec::new(),
        };
        judge_outcome(group, self.requests, &[self.whole(), self.series(&of_backend)])
    }

    /// Whether any request has succeeded within the history.
    pub(super) fn has_succeeded(&self) -> bool {
        self.requests.succeeded > 0 || self.whole.iter().any(|interval| interval.counts.succeeded.logged > 0)
    }

    /// Adds how many requests have failed since the onset, unless the recent ones say it all.
    pub(in crate::traffic) fn with_all_failures(
        &self,
        mut problem: Problem,
        unit: &str,
        failures: FailureVerdict,
    ) -> Problem {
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
        events::with_onset(problem, self.context, &self.events, onset)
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
