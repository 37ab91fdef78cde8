//! The recent requests of one rule or listener, in constant space.
//!
//! The window ends with the last request, so that a verdict doesn't change while nothing arrives. The types here store
//! times as [`Moment`]s. [`Tally::read`] converts them to [`RuleRequests`], which has ages and is sent to other replicas.

use std::collections::VecDeque;

use gateway_evidence::cause::{Cause, CauseEffect};
use gateway_evidence::history::{FailureSource, OutcomeKey, TimeSpent};
use gateway_evidence::requests::{
    ClientSet, EndpointAttempts, MIN_STREAK, OutcomeGroup, RequestOutcome, RuleRequests, Streak,
};
use gateway_evidence::traffic_counts::Counts;
use gateway_ir::destination::BackendCluster;
use gateway_xds::request_log::RequestLogLine;
use xxhash_rust::xxh3::xxh3_64;

use super::moment::Moment;
use super::window::{WINDOW, Window};

/// The most outcomes that are kept of failures, and of the other requests that didn't succeed.
const MAX_OUTCOMES: usize = 6;
/// The most failures whose times are kept.
const MAX_FAILURES: usize = 32;
/// The most endpoints that are kept for an outcome.
const MAX_ENDPOINTS: usize = 4;
/// The most endpoints whose attempts are counted.
const FAILING_ENDPOINTS: usize = 8;
/// The most shared clusters whose requests are counted. A rule has no more backends.
const MAX_SHARED_CLUSTERS: usize = 16;
/// The most bytes that are kept of a field.
const FIELD_BYTES: usize = 256;

/// One request or connection that has ended.
#[derive(Clone, Copy, Debug)]
pub(super) struct FinishedRequest<'l> {
    pub(super) line: RequestLogLine<'l>,
    /// Why it didn't succeed.
    pub(super) cause: Option<Cause>,
    /// How many it stands for.
    pub(super) weight: u32,
    pub(super) time: Option<TimeSpent>,
    pub(super) at: Moment,
}

impl FinishedRequest<'_> {
    /// `None` if it succeeded.
    pub(super) fn outcome(&self) -> Option<OutcomeKey> {
        Some(OutcomeKey {
            cause: self.cause?,
            status: self.line.status,
        })
    }

    pub(super) fn failure(&self) -> Option<FailureSource> {
        FailureSource::of(self.outcome()?)
    }
}

/// The requests with one outcome: the stored form of an [`OutcomeGroup`].
#[derive(Clone, Debug)]
struct OutcomeRecord {
    outcome: RequestOutcome,
    cause: Cause,
    /// The name of the Envoy route of the first one.
    route: String,
    /// The latest endpoints, the newest first.
    endpoints: Vec<String>,
    clients: ClientSet,
    first: Moment,
    last: Moment,
    window: Window,
}

impl OutcomeRecord {
    /// An empty record for the `outcome` of `event`.
    fn new(outcome: RequestOutcome, cause: Cause, event: &FinishedRequest<'_>) -> Self {
        Self {
            outcome,
            cause,
            route: truncated(event.line.route).to_owned(),
            endpoints: Vec::new(),
            clients: ClientSet::default(),
            first: event.at,
            last: event.at,
            window: Window::default(),
        }
    }

    fn add(&mut self, event: &FinishedRequest<'_>) {
        self.window.add(event.at, event.weight);
        self.last = self.last.max(event.at);
        self.clients.0 |= client_bit(event.line.client);

        let endpoint = truncated(event.line.endpoint);
        if !endpoint.is_empty() && !self.endpoints.iter().any(|known| known == endpoint) {
            self.endpoints.truncate(MAX_ENDPOINTS - 1);
            self.endpoints.insert(0, endpoint.to_owned());
        }
    }

    /// The group of `count` requests, with ages as of `now`.
    fn to_group(&self, count: u64, now: Moment) -> OutcomeGroup {
        OutcomeGroup {
            outcome: self.outcome.clone(),
            failed: self.cause.is_failure(),
            count,
            last: self.last.age_at(now),
            route: self.route.clone(),
            endpoints: self.endpoints.clone(),
            first: self.first.age_at(now),
            clients: self.clients,
        }
    }
}

/// Consecutive requests with the same result: the stored form of a [`Streak`].
#[derive(Clone, Copy, Debug, Default)]
struct StreakRecord {
    succeeded: bool,
    length: u64,
    /// When the last request with the other result ended.
    interrupted: Moment,
    last: Moment,
}

impl StreakRecord {
    /// Extends the streak, or begins another. A request from before the streak changes nothing.
    fn add(&mut self, succeeded: bool, at: Moment) {
        if at < self.interrupted {
            return;
        }
        if succeeded == self.succeeded {
            self.length += 1;
            self.last = self.last.max(at);
        } else if self.last <= at {
            *self = Self {
                succeeded,
                length: 1,
                interrupted: self.last,
                last: at,
            };
        } else {
            self.interrupted = at;
        }
    }

    /// The streak, with its age as of `now`.
    const fn to_streak(self, now: Moment) -> Streak {
        Streak {
            succeeded: self.succeeded,
            length: self.length,
            last: self.last.age_at(now),
        }
    }
}

/// The attempts at one endpoint, since one of them failed: the stored form of [`EndpointAttempts`].
#[derive(Clone, Debug, Default)]
struct EndpointRecord {
    address: String,
    failed: Window,
    succeeded: Window,
    first: Moment,
    last_failure: Moment,
    successes_in_a_row: usize,
}

/// The requests of one rule or listener.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    succeeded: Window,
    others: Vec<OutcomeRecord>,
    last_success: Option<Moment>,
    /// The latest first.
    last_failures: VecDeque<Moment>,
    successes_in_a_row: u64,
    failures_since_success: u64,
    streak: StreakRecord,
    clients: ClientSet,
    retried: Window,
    endpoints: Vec<EndpointRecord>,
    rejected: u64,
    failed_below_400: u64,
    local_replies: u64,
    shared_clusters: Vec<(String, Counts)>,
    /// When the last request ended.
    pub(super) last: Moment,
}

fn truncated(field: &str) -> &str {
    field.get(..field.floor_char_boundary(FIELD_BYTES)).unwrap_or_default()
}

/// `milliseconds`, rounded down to two significant digits as in Envoy's histograms.
fn histogram_bin(milliseconds: u64) -> u64 {
    let digits_after_two = milliseconds.max(1).ilog10().saturating_sub(1);
    milliseconds - milliseconds % 10_u64.pow(digits_after_two)
}

/// The bit of a client in [`ClientSet`]. All replicas hash alike, so their sets can be merged.
fn client_bit(client: &str) -> u64 {
    if client.is_empty() {
        0
    } else {
        1 << (xxh3_64(client.as_bytes()) % u64::from(u64::BITS))
    }
}

/// The outcome of `line`, with fields of a limited length.
fn truncated_outcome(line: &RequestLogLine<'_>, cause: Cause) -> RequestOutcome {
    let line = RequestLogLine {
        flags: truncated(line.flags),
        details: truncated(line.details),
        reason: truncated(line.reason),
        cluster: truncated(line.cluster),
        ..*line
    };
    RequestOutcome::of(&line, cause)
}

impl Tally {
    /// An empty one, whose rule had its `last_success` earlier.
    pub(super) fn after_success(last_success: Option<Moment>) -> Self {
        Self {
            last_success,
            ..Self::default()
        }
    }

    /// Whether the last request failed, so that the tally has to be kept through any silence.
    pub(super) const fn ends_with_failure(&self) -> bool {
        self.failures_since_success > 0
    }

    /// Counts an event. The entries of different worker threads arrive out of order.
    pub(super) fn add(&mut self, event: &FinishedRequest<'_>) {
        if self.last.plus(WINDOW) < event.at {
            self.clients = ClientSet::default();
        }
        self.last = self.last.max(event.at);

        let effect = event.cause.map(Cause::effect);
        match effect {
            None | Some(CauseEffect::Answer) => self.note_response(event),
            Some(CauseEffect::Failure) => self.note_failure(event),
            Some(CauseEffect::Refusal | CauseEffect::Neutral) => {}
        }
        if effect != Some(CauseEffect::Neutral) {
            self.streak.add(event.cause.is_none(), event.at);
        }

        self.count_missing_from_statistics(event);
        if let Some(cause) = event.cause {
            self.count_outcome(event, cause);
        } else {
            self.clients.0 |= client_bit(event.line.client);
            self.succeeded.add(event.at, event.weight);
        }
    }

    /// Whether no failure so far ended after `at`.
    fn is_after_failures(&self, at: Moment) -> bool {
        self.last_failures.front().is_none_or(|failure| *failure <= at)
    }

    /// Notes a request that succeeded or got a [`CauseEffect::Answer`].
    fn note_response(&mut self, event: &FinishedRequest<'_>) {
        let at = event.at;
        self.last_success = self.last_success.max(Some(at));
        if self.is_after_failures(at) {
            self.successes_in_a_row += 1;
            self.failures_since_success = 0;
        } else {
            let later_failures = self.last_failures.partition_point(|failure| *failure > at);
            if later_failures < MAX_FAILURES {
                self.failures_since_success = self.failures_since_success.min(later_failures as u64);
            }
        }
        if event.line.attempts > 1 {
            self.retried.add(at, event.weight);
        }

        if let Some(endpoint) = self.endpoint_record(event.line.endpoint)
            && endpoint.first <= at
        {
            endpoint.succeeded.add(at, event.weight);
            if endpoint.last_failure <= at {
                endpoint.successes_in_a_row += 1;
            }
        }
        // An endpoint that has recovered is forgotten.
        self.endpoints
            .retain(|endpoint| endpoint.successes_in_a_row < MIN_STREAK);
    }

    /// Notes a request that failed.
    fn note_failure(&mut self, event: &FinishedRequest<'_>) {
        let at = event.at;
        let has_later_success = self.last_success > Some(at);
        if !has_later_success {
            self.failures_since_success += 1;
        }
        if self.is_after_failures(at) {
            // Of the successes after this failure, only the last one is known.
            self.successes_in_a_row = u64::from(has_later_success);
        }

        let position = self.last_failures.partition_point(|other| *other > at);
        if position < MAX_FAILURES {
            self.last_failures.truncate(MAX_FAILURES - 1);
            self.last_failures.insert(position, at);
        }

        // `UT` is Envoy's flag for an upstream request timeout.
        let is_fault_of_endpoint = event.cause.is_some_and(Cause::is_of_backend) || event.line.has_flag("UT");
        if is_fault_of_endpoint && !event.line.endpoint.is_empty() {
            self.note_failed_attempt(truncated(event.line.endpoint), event.weight, at);
        }
    }

    /// Counts the last attempt of a request at its endpoint. Envoy's counters show the endpoints of earlier ones.
    fn note_failed_attempt(&mut self, address: &str, weight: u32, at: Moment) {
        self.endpoints.retain(|endpoint| endpoint.failed.sum(self.last) > 0);
        if self.endpoints.len() < FAILING_ENDPOINTS && self.endpoint_record(address).is_none() {
            self.endpoints.reserve_exact(1);
            self.endpoints.push(EndpointRecord {
                address: address.to_owned(),
                first: at,
                ..EndpointRecord::default()
            });
        }
        if let Some(endpoint) = self.endpoint_record(address) {
            endpoint.first = endpoint.first.min(at);
            endpoint.last_failure = endpoint.last_failure.max(at);
            endpoint.failed.add(at, weight);
            endpoint.successes_in_a_row = 0;
        }
    }

    fn endpoint_record(&mut self, address: &str) -> Option<&mut EndpointRecord> {
        self.endpoints.iter_mut().find(|endpoint| endpoint.address == address)
    }

    /// Counts `event` only if it is a failure that the statistics of its listener don't have as a 5xx.
    pub(super) fn add_failure_without_5xx(&mut self, event: &FinishedRequest<'_>) {
        self.last = self.last.max(event.at);
        if (1..500).contains(&event.line.status) && event.failure().is_some() {
            self.failed_below_400 += u64::from(event.weight);
        }
    }

    /// Counts a request that the statistics of Envoy's clusters leave out, or count as a success although it failed.
    fn count_missing_from_statistics(&mut self, event: &FinishedRequest<'_>) {
        let line = &event.line;
        let weight = u64::from(event.weight);
        let has_endpoint = !line.endpoint.is_empty();
        // The external authorization and global rate limit filters add their denials to the cluster's statistics.
        let is_counted = line.details.starts_with("ext_authz_denied") || line.details == "request_rate_limited";
        if !has_endpoint && is_error_before_router(event) {
            self.local_replies += weight;
            self.failed_below_400 += weight;
            return;
        }
        if (400..500).contains(&line.status) && !has_endpoint && !is_counted {
            self.rejected += weight;
            return;
        }
        if (1..400).contains(&line.status) && !has_endpoint {
            self.local_replies += weight;
            return;
        }
        if (1..400).contains(&line.status) && event.failure().is_some() {
            self.failed_below_400 += weight;
        }
        if line.status > 0 && BackendCluster::is_name(line.cluster) {
            self.count_in_shared_cluster(event);
        }
    }

    /// Counts a request that Envoy's statistics have only together with those of other rules.
    fn count_in_shared_cluster(&mut self, event: &FinishedRequest<'_>) {
        let cluster = event.line.cluster;
        if !self.shared_clusters.iter().any(|(name, _)| name == cluster) {
            if self.shared_clusters.len() >= MAX_SHARED_CLUSTERS {
                self.shared_clusters.clear();
            }
            self.shared_clusters.reserve_exact(1);
            self.shared_clusters.push((cluster.to_owned(), Counts::default()));
        }
        let Some((_, counts)) = self.shared_clusters.iter_mut().find(|(name, _)| name == cluster) else {
            return;
        };

        let weight = u64::from(event.weight);
        counts.total += weight;
        match event.line.status {
            400..500 => counts.refused += weight,
            500.. => counts.failed += weight,
            _ => {}
        }
        if let Some(time) = event.time {
            let bin = histogram_bin(time.queue.saturating_add(time.backend));
            *counts.times.entry(bin).or_default() += weight;
        }
    }

    /// Counts a request that didn't succeed with the others of its outcome.
    fn count_outcome(&mut self, event: &FinishedRequest<'_>, cause: Cause) {
        // A request that a policy denies doesn't end an outage.
        let keeps_failures = self.ends_with_failure() && !cause.is_failure();
        self.others
            .retain(|record| record.window.sum(self.last) > 0 || (keeps_failures && record.cause.is_failure()));

        let outcome = truncated_outcome(&event.line, cause);
        if let Some(index) = self.index_for_outcome(&outcome, cause)
            && let Some(record) = self.others.get_mut(index)
        {
            record.add(event);
            return;
        }
        let mut record = OutcomeRecord::new(outcome, cause, event);
        record.add(event);
        self.others.reserve_exact(1);
        self.others.push(record);
    }

    /// The record in `others` that counts `outcome`: its own, or a similar one when there are too many. `None` if it
    /// needs a new one.
    fn index_for_outcome(&self, outcome: &RequestOutcome, cause: Cause) -> Option<usize> {
        if let Some(index) = self.others.iter().position(|record| record.outcome == *outcome) {
            return Some(index);
        }
        let comparable = self
            .others
            .iter()
            .filter(|record| record.cause.is_failure() == cause.is_failure());
        if comparable.count() < MAX_OUTCOMES {
            return None;
        }
        if let Some(index) = self.others.iter().rposition(|record| record.cause == cause) {
            return Some(index);
        }
        // An outcome of another effect would change the verdict.
        self.others
            .iter()
            .rposition(|record| record.cause.effect() == cause.effect())
    }

    /// The most frequent of the last failures, if no request has succeeded since.
    fn outage(&self) -> Option<&OutcomeRecord> {
        if !self.ends_with_failure() {
            return None;
        }
        let last_failure = *self.last_failures.front()?;
        let failures = self.others.iter().filter(|record| record.cause.is_failure());
        failures.max_by_key(|record| (Some(record.last) >= self.last_success, record.window.sum(last_failure)))
    }

    /// The requests as of `now`.
    pub(super) fn read(&self, now: Moment) -> RuleRequests {
        let counted = self.window_counts(now);
        let is_recent = self.last.plus(WINDOW) > now;
        if is_recent && counted.failed() + counted.succeeded > 0 {
            return counted;
        }

        let outage = self.outage().map(|record| record.to_group(0, now));
        if is_recent {
            return RuleRequests { outage, ..counted };
        }
        // No request is recent, so only the fields that outlast the window are reported.
        RuleRequests {
            last_success: counted.last_success,
            last_failures: counted.last_failures,
            rejected: counted.rejected,
            failed_below_400: counted.failed_below_400,
            local_replies: counted.local_replies,
            shared_clusters: counted.shared_clusters,
            failures_since_success: counted.failures_since_success,
            outage,
            ..RuleRequests::default()
        }
    }

    /// The window that ends with the last request, with ages as of `now`.
    fn window_counts(&self, now: Moment) -> RuleRequests {
        let end = self.last;

        let mut others = Vec::new();
        for record in &self.others {
            let count = record.window.sum(end);
            if count > 0 {
                others.push(record.to_group(count, now));
            }
        }

        let mut endpoints = Vec::new();
        for record in &self.endpoints {
            endpoints.push(EndpointAttempts {
                address: record.address.clone(),
                failed: record.failed.sum(end),
                succeeded: record.succeeded.sum(end),
                first: record.first.age_at(now),
            });
        }

        RuleRequests {
            succeeded: self.succeeded.sum(end),
            others,
            last_success: self.last_success.map(|success| success.age_at(now)),
            last_failures: self.last_failures.iter().map(|failure| failure.age_at(now)).collect(),
            successes_in_a_row: self.successes_in_a_row,
            rejected: self.rejected,
            failed_below_400: self.failed_below_400,
            local_replies: self.local_replies,
            shared_clusters: self.shared_clusters.iter().cloned().collect(),
            failures_since_success: self.failures_since_success,
            streak: self.streak.to_streak(now),
            clients: self.clients,
            sampling: 1,
            error_sampling: 1,
            retried: self.retried.sum(end),
            endpoints,
            outage: None,
            restarted: None,
        }
    }

    /// The bytes that it takes.
    #[cfg(test)]
    pub(super) fn bytes(&self) -> usize {
        let mut bytes = size_of::<Self>()
            + self.last_failures.capacity() * size_of::<Moment>()
            + self.others.capacity() * size_of::<OutcomeRecord>()
            + self.endpoints.capacity() * size_of::<EndpointRecord>();
        for OutcomeRecord {
            outcome,
            route,
            endpoints,
            ..
        } in &self.others
        {
            let fields = [
                &outcome.flags,
                &outcome.details,
                &outcome.reason,
                &outcome.cluster,
                route,
            ];
            bytes += fields.into_iter().chain(endpoints).map(String::len).sum::<usize>();
            bytes += endpoints.capacity() * size_of::<String>();
        }
        bytes + self.endpoints.iter().map(|record| record.address.len()).sum::<usize>()
    }
}

/// Whether a filter or a direct response ended `event` with an error, so that no cluster counts it.
fn is_error_before_router(event: &FinishedRequest<'_>) -> bool {
    match event.cause {
        Some(Cause::Jwks | Cause::ExtAuth | Cause::ExtProc | Cause::Oidc | Cause::RateLimitService | Cause::Fault) => {
            true
        }
        Some(Cause::DirectResponse | Cause::Envoy) => event.failure().is_some(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use gateway_evidence::requests::TrafficHealth;

    use super::*;

    fn add(tally: &mut Tally, text: &str, at: u64) {
        let line = RequestLogLine::parse(text).unwrap();
        tally.add(&FinishedRequest {
            line,
            cause: Cause::of(&line),
            weight: 1,
            time: None,
            at: Moment::from_milliseconds(at),
        });
    }

    fn read(tally: &Tally, now: u64) -> RuleRequests {
        tally.read(Moment::from_milliseconds(now))
    }

    const GOOD: &str = "200 - 1 httproute/a/b/rule/0/match/0/* c 10.0.0.1:80 via_upstream -";
    const BAD: &str = "500 - 1 httproute/a/b/rule/0/match/0/* c 10.0.0.1:80 via_upstream -";

    #[test]
    fn requests_to_a_shared_cluster_are_totalled_by_its_name_and_outlast_the_window() {
        let shared = "service/a/b/80/http";
        let mut tally = Tally::default();
        add(&mut tally, GOOD, 100_000);
        for line in [GOOD, GOOD, BAD] {
            add(&mut tally, &line.replace(" c ", &format!(" {shared} ")), 100_000);
        }
        let clusters = read(&tally, 900_000).shared_clusters;
        assert_eq!(clusters.keys().collect::<Vec<_>>(), [shared]);
        assert_eq!((clusters[shared].total, clusters[shared].failed), (3, 1));
        assert_eq!([0, 99, 128, 2_750].map(histogram_bin), [0, 99, 120, 2_700]);
    }

    #[test]
    fn an_outage_outlasts_the_window_until_a_request_succeeds() {
        let mut tally = Tally::default();
        for index in 0..6 {
            add(&mut tally, BAD, 100_000 + index);
        }
        assert_eq!(
            [100_010, 124_000, 130_010].map(|now| read(&tally, now).failed()),
            [6, 6, 0]
        );
        assert_eq!(read(&tally, 900_005).outage.unwrap().last, 800_000);
        add(&mut tally, GOOD, 900_020);
        assert_eq!([900_030, 990_000].map(|now| read(&tally, now).outage), [None, None]);
    }

    #[test]
    fn the_last_failures_keep_their_number_and_cause_through_silence_and_denials() {
        let mut tally = Tally::default();
        add(&mut tally, GOOD, 100_000);
        add(&mut tally, BAD, 101_000);
        add(&mut tally, BAD, 200_000);
        add(
            &mut tally,
            "403 - 1 r c - rbac_access_denied_matched_policy[none] -",
            300_000,
        );
        for now in [301_000, 900_000] {
            let requests = read(&tally, now);
            assert_eq!(requests.failures_since_success, 2);
            assert_eq!(requests.outage.unwrap().outcome.status, 500);
        }
    }

    #[test]
    fn failures_before_a_success_at_another_worker_or_replica_are_not_in_a_row() {
        let mut failing = Tally::default();
        for second in 100..110 {
            add(&mut failing, BAD, second * 1000);
        }
        let mut working = Tally::default();
        add(&mut working, GOOD, 107_500);

        for (own, other) in [(&failing, &working), (&working, &failing)] {
            let mut merged = read(own, 111_000);
            merged.merge(read(other, 111_000));
            assert_eq!(merged.failures_since_success, 2);
        }
        add(&mut failing, GOOD, 107_500);
        assert_eq!(read(&failing, 111_000).failures_since_success, 2);
    }

    #[test]
    fn an_endpoint_has_its_failures_and_successes_of_the_same_period() {
        let mut tally = Tally::default();
        add(&mut tally, BAD, 100_000);
        add(&mut tally, BAD, 102_000);
        for at in [99_000, 101_000] {
            add(&mut tally, BAD, at);
            for _ in 0..8 {
                add(&mut tally, GOOD, at);
            }
        }
        let endpoint = &read(&tally, 103_000).endpoints[0];
        assert_eq!((endpoint.failed, endpoint.succeeded), (4, 16));
    }

    #[test]
    fn an_endpoint_has_all_its_failures_in_any_order_of_the_workers_batches() {
        let early = [(GOOD, 99_990), (BAD, 100_000), (BAD, 100_010), (BAD, 100_020)];
        let late = [(BAD, 100_030), (BAD, 100_040), (BAD, 100_050), (BAD, 100_060)];
        for batches in [[early, late], [late, early]] {
            let mut tally = Tally::default();
            for (line, at) in batches.concat() {
                add(&mut tally, line, at);
            }
            let endpoint = &read(&tally, 101_000).endpoints[0];
            assert_eq!((endpoint.failed, endpoint.succeeded, endpoint.first), (7, 0, 1000));
        }
    }

    #[test]
    fn an_outage_under_steady_traffic_stays_failing() {
        let mut tally = Tally::default();
        for index in 0..3000 {
            add(&mut tally, GOOD, 100_000 + 10 * index);
        }
        for index in 3000..7000 {
            let now = 100_000 + 10 * index;
            add(&mut tally, BAD, now);
            assert!(
                index < 3020 || read(&tally, now).health() == TrafficHealth::Failing,
                "after {index} requests"
            );
        }
    }

    #[test]
    fn every_time_in_a_result_is_an_age() {
        let mut tally = Tally::default();
        let refused = "503 UF 1 r c 10.0.0.1:80 upstream_reset_before_response_started{remote_connection_failure} -";
        add(&mut tally, GOOD, 100_000);
        add(&mut tally, refused, 100_100);
        add(&mut tally, refused, 100_300);

        let requests = read(&tally, 101_000);
        assert_eq!(requests.last_success, Some(1000));
        assert_eq!(requests.last_failures, [700, 900]);
        assert_eq!(requests.streak.last, 700);
        assert_eq!((requests.others[0].first, requests.others[0].last), (900, 700));
        assert_eq!(requests.endpoints[0].first, 900);
    }

    #[test]
    fn late_older_successes_do_not_end_an_outage() {
        let mut tally = Tally::default();
        for index in 0..20 {
            add(&mut tally, BAD, 100_100 + index);
        }
        for index in 0..50 {
            add(&mut tally, GOOD, 100_000 + index);
        }
        assert_eq!(read(&tally, 100_200).health(), TrafficHealth::Failing);
    }

    #[test]
    fn the_size_is_bounded_whatever_a_proxy_sends() {
        let mut tally = Tally::default();
        for index in 0..100 {
            add(
                &mut tally,
                &format!("503 UF 1 r c 10.0.0.{index}:80 {index}{} -", "é".repeat(999)),
                1000,
            );
        }
        let requests = read(&tally, 1000);
        assert_eq!((requests.others.len(), requests.failed()), (MAX_OUTCOMES, 100));
        assert_eq!(requests.endpoints.len(), FAILING_ENDPOINTS);
        assert!(
            requests
                .others
                .iter()
                .all(|group| group.endpoints.len() <= MAX_ENDPOINTS && group.outcome.details.len() <= FIELD_BYTES)
        );
    }
}
