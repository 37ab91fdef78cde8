//! The recent requests of one rule or listener, in constant space. Times are milliseconds on the agent's clock.
//!
//! The window ends with the last request, so that a verdict doesn't change while nothing arrives.

use std::collections::VecDeque;

use gateway_shared::reports::facts::requests::{
    ClientSet, EndpointAttempts, MIN_STREAK, OutcomeGroup, RequestOutcome, RuleRequests, Streak, TrafficHealth,
};
use gateway_shared::reports::traffic::cause::{Cause, CauseEffect};
use gateway_shared::xds::request_log::{LogClass, RequestLogLine};
use xxhash_rust::xxh3::xxh3_64;

use super::sampling::Sampling;
use super::window::{WINDOW, Window};

/// The most outcomes that are kept of failures, and of the other requests that didn't succeed.
const MAX_OUTCOMES: usize = 6;
/// The most failures whose times are kept.
const MAX_FAILURES: usize = 32;
/// The most endpoints that are kept for an outcome.
const MAX_ENDPOINTS: usize = 4;
/// The most endpoints whose attempts are counted.
const FAILING_ENDPOINTS: usize = 8;
/// The most bytes that are kept of a field.
const FIELD_BYTES: usize = 256;

/// One request or connection that has ended.
#[derive(Clone, Copy, Debug)]
pub(super) struct FinishedRequest<'l> {
    pub(super) line: RequestLogLine<'l>,
    /// Why it didn't succeed.
    pub(super) cause: Option<Cause>,
    pub(super) class: LogClass,
    pub(super) at: u64,
}

/// The requests with one outcome. `responses.first` and `responses.last` are times, not ages.
#[derive(Clone, Debug)]
struct OutcomeCount {
    responses: OutcomeGroup,
    class: LogClass,
    window: Window,
}

/// The attempts at one endpoint, since one of them failed.
#[derive(Clone, Debug, Default)]
struct Attempts {
    address: String,
    failed: Window,
    succeeded: Window,
    first: u64,
    successes_in_a_row: usize,
}

/// The requests of one rule or listener.
#[derive(Clone, Debug, Default)]
pub(super) struct Tally {
    succeeded: Vec<(LogClass, Window)>,
    others: Vec<OutcomeCount>,
    last_success: Option<u64>,
    /// The latest first.
    last_failures: VecDeque<u64>,
    successes_in_a_row: u64,
    failures_since_success: u64,
    /// `streak.last` is a time.
    streak: Streak,
    clients: ClientSet,
    retried: Window,
    endpoints: Vec<Attempts>,
    /// In thousandths of a request, since a sampled entry stands for a fraction more.
    rejected: u64,
    failed_below_400: u64,
    /// An outage under an earlier configuration, until a request succeeds. Its times are not ages.
    earlier_outage: Option<OutcomeGroup>,
    /// When the last request ended.
    pub(super) last: u64,
}

fn truncated(field: &str) -> &str {
    field.get(..field.floor_char_boundary(FIELD_BYTES)).unwrap_or_default()
}

/// The bit of a client in [`ClientSet`]. All replicas hash alike, so their sets can be merged.
fn client_bit(client: &str) -> u64 {
    if client.is_empty() {
        0
    } else {
        1 << (xxh3_64(client.as_bytes()) % u64::from(u64::BITS))
    }
}

impl Tally {
    /// Forgets the requests that an earlier configuration served, apart from an outage.
    pub(super) fn restart(&mut self, sampling: &Sampling, now: u64) {
        let earlier_outage = self.outage(sampling, now);
        *self = Self {
            rejected: self.rejected,
            failed_below_400: self.failed_below_400,
            last: self.last,
            earlier_outage,
            ..Self::default()
        };
    }

    /// Whether the last request failed, so that the tally has to be kept through any silence.
    pub(super) const fn ends_with_failure(&self) -> bool {
        self.failures_since_success > 0 || self.earlier_outage.is_some()
    }

    /// Counts an event. The entries of different worker threads arrive out of order.
    pub(super) fn add(&mut self, event: &FinishedRequest<'_>, sampling: &Sampling) {
        let FinishedRequest { line, cause, class, at } = event;
        if self.last + WINDOW < *at {
            self.clients = ClientSet::default();
        }
        self.last = self.last.max(*at);
        let effect = cause.map(Cause::effect);
        self.note_order(effect, *at);
        self.note_attempts(event, effect);
        let Some(cause) = *cause else {
            if self.succeeded.iter().all(|(known, _)| known != class) {
                self.succeeded.reserve_exact(1);
                self.succeeded.push((*class, Window::default()));
            }
            self.succeeded
                .iter_mut()
                .filter(|(known, _)| known == class)
                .for_each(|(_, window)| window.add(*at));
            self.clients.0 |= client_bit(line.client);
            return;
        };
        // The external authorization and global rate limit filters add their denials to the cluster's statistics.
        let is_counted = line.details.starts_with("ext_authz_denied") || line.details == "request_rate_limited";
        if (400..500).contains(&line.status) && line.endpoint.is_empty() && !is_counted {
            self.rejected += sampling.thousandths(*class, *at);
        } else if (1..400).contains(&line.status) && cause.is_failure() && !line.endpoint.is_empty() {
            self.failed_below_400 += sampling.thousandths(*class, *at);
        }
        let Some(OutcomeCount {
            responses,
            class: _,
            window,
        }) = self.outcome_count(event, cause)
        else {
            return;
        };
        window.add(*at);
        responses.last = responses.last.max(*at);
        responses.clients.0 |= client_bit(line.client);
        let endpoint = truncated(line.endpoint);
        if !endpoint.is_empty() && !responses.endpoints.iter().any(|known| known == endpoint) {
            responses.endpoints.insert(0, endpoint.to_owned());
            responses.endpoints.truncate(MAX_ENDPOINTS);
        }
    }

    /// Updates the runs of equal results. `effect` is `None` for a success.
    fn note_order(&mut self, effect: Option<CauseEffect>, at: u64) {
        let is_after_failures = self.last_failures.front().is_none_or(|failure| *failure <= at);
        match effect {
            None | Some(CauseEffect::Answer) => {
                self.last_success = self.last_success.max(Some(at));
                self.earlier_outage = None;
                if is_after_failures {
                    (self.successes_in_a_row, self.failures_since_success) = (self.successes_in_a_row + 1, 0);
                }
            }
            Some(CauseEffect::Failure) => {
                self.last_failures
                    .insert(self.last_failures.partition_point(|other| *other > at), at);
                self.last_failures.truncate(MAX_FAILURES);
                self.failures_since_success += u64::from(self.last_success <= Some(at));
                if is_after_failures {
                    self.successes_in_a_row = u64::from(self.last_success > Some(at));
                }
            }
            Some(CauseEffect::Refusal) => {}
            Some(CauseEffect::Neutral) => return,
        }
        let Streak {
            succeeded,
            length,
            last,
        } = self.streak;
        if succeeded == effect.is_none() {
            self.streak = Streak {
                succeeded,
                length: length + 1,
                last: last.max(at),
            };
        } else if last <= at {
            self.streak = Streak {
                succeeded: effect.is_none(),
                length: 1,
                last: at,
            };
        }
    }

    /// Counts the last attempt of a request at its endpoint. Envoy's counters show the endpoints of earlier ones.
    fn note_attempts(
        &mut self,
        FinishedRequest {
            line,
            cause,
            class: _,
            at,
        }: &FinishedRequest<'_>,
        effect: Option<CauseEffect>,
    ) {
        let is_answered = matches!(effect, None | Some(CauseEffect::Answer));
        if is_answered && line.attempts > 1 {
            self.retried.add(*at);
        }
        let address = truncated(line.endpoint);
        if cause.is_some_and(|it| it.is_failure() && (it.is_of_backend() || line.has_flag("UT"))) && !address.is_empty()
        {
            self.endpoints.retain(|it| it.failed.sum(self.last) > 0);
            if self.endpoints.len() < FAILING_ENDPOINTS && self.endpoints.iter().all(|it| it.address != address) {
                self.endpoints.push(Attempts {
                    address: address.to_owned(),
                    first: *at,
                    ..Attempts::default()
                });
            }
            for attempts in self.endpoints.iter_mut().filter(|it| it.address == address) {
                attempts.failed.add(*at);
                attempts.successes_in_a_row = 0;
            }
        }
        for attempts in self
            .endpoints
            .iter_mut()
            .filter(|it| is_answered && it.address == line.endpoint)
        {
            attempts.succeeded.add(*at);
            attempts.successes_in_a_row += 1;
        }
        self.endpoints.retain(|it| it.successes_in_a_row < MIN_STREAK);
    }

    /// The entry for the outcome of `event`. When there are too many, it is counted with a similar one.
    fn outcome_count(
        &mut self,
        FinishedRequest {
            line,
            cause: _,
            class,
            at,
        }: &FinishedRequest<'_>,
        cause: Cause,
    ) -> Option<&mut OutcomeCount> {
        let [flags, details, reason, cluster] = [line.flags, line.details, line.reason, line.cluster].map(truncated);
        let outcome = RequestOutcome::of(
            &RequestLogLine {
                flags,
                details,
                reason,
                cluster,
                ..*line
            },
            cause,
        );
        self.others.retain(|seen| seen.window.sum(self.last) > 0);
        if let Some(index) = self.others.iter().position(|seen| seen.responses.outcome == outcome) {
            return self.others.get_mut(index);
        }
        let failed = cause.is_failure();
        let alike = |seen: &OutcomeCount| seen.responses.failed == failed;
        if self.others.iter().filter(|seen| alike(seen)).count() >= MAX_OUTCOMES {
            let of = |is_it: &dyn Fn(Cause) -> bool| self.others.iter().rposition(|seen| is_it(seen.responses.cause()));
            // An outcome of another effect would change the verdict.
            if let Some(index) = of(&|other| other == cause).or_else(|| of(&|other| other.effect() == cause.effect())) {
                return self.others.get_mut(index);
            }
        }
        let route = truncated(line.route).to_owned();
        let responses = OutcomeGroup {
            outcome,
            failed,
            route,
            first: *at,
            ..OutcomeGroup::default()
        };
        self.others.reserve_exact(1);
        self.others.push(OutcomeCount {
            responses,
            class: *class,
            window: Window::default(),
        });
        self.others.last_mut()
    }

    /// The most frequent failure, if the last requests were an outage. Its times are not ages.
    fn outage(&self, sampling: &Sampling, now: u64) -> Option<OutcomeGroup> {
        let counted = self.window_counts(sampling, now);
        let is_sure = counted.sampling <= 1 || self.failures_since_success >= MIN_STREAK as u64;
        let is_outage = is_sure && RuleRequests { sampling: 1, ..counted }.health() == TrafficHealth::Failing;
        let failures = self.others.iter().filter(|seen| is_outage && seen.responses.failed);
        let worst = failures.max_by_key(|seen| seen.window.sum(self.last));
        worst
            .map(|seen| seen.responses.clone())
            .or_else(|| self.earlier_outage.clone())
    }

    /// The requests as of `now`.
    pub(super) fn read(&self, sampling: &Sampling, now: u64) -> RuleRequests {
        let counted = self.window_counts(sampling, now);
        let is_recent = self.last + WINDOW > now;
        if is_recent && counted.failed() + counted.succeeded > 0 {
            return counted;
        }
        let outage = self.outage(sampling, now).map(|it| aged(&it, 0, now));
        if is_recent {
            return RuleRequests { outage, ..counted };
        }
        let RuleRequests {
            last_success,
            last_failures,
            rejected,
            failed_below_400,
            sampling,
            ..
        } = counted;
        RuleRequests {
            last_success,
            last_failures,
            rejected,
            failed_below_400,
            sampling,
            outage,
            ..RuleRequests::default()
        }
    }

    /// The window that ends with the last request.
    fn window_counts(&self, sampling: &Sampling, now: u64) -> RuleRequests {
        let end = self.last;
        let ago = |time: u64| now.saturating_sub(time);
        let estimate = |window: &Window, class: LogClass| sampling.estimate(window, class, end);
        let others = self
            .others
            .iter()
            .map(|it| aged(&it.responses, estimate(&it.window, it.class), now));
        let classes = self
            .succeeded
            .iter()
            .map(|(class, _)| *class)
            .chain(self.others.iter().map(|it| it.class));
        let is_connection = classes
            .into_iter()
            .any(|it| matches!(it, LogClass::Connection | LogClass::FlaggedConnection));
        let success = if is_connection {
            LogClass::Connection
        } else {
            LogClass::Success
        };
        let endpoints = self.endpoints.iter().map(|it| EndpointAttempts {
            address: it.address.clone(),
            failed: it.failed.sum(end),
            succeeded: estimate(&it.succeeded, success),
            first: ago(it.first),
        });
        RuleRequests {
            succeeded: self
                .succeeded
                .iter()
                .map(|(class, window)| estimate(window, *class))
                .sum(),
            others: others.filter(|responses| responses.count > 0).collect(),
            last_success: self.last_success.map(ago),
            last_failures: self.last_failures.iter().copied().map(ago).collect(),
            successes_in_a_row: self.successes_in_a_row,
            rejected: self.rejected / 1000,
            failed_below_400: self.failed_below_400 / 1000,
            failures_since_success: self.failures_since_success,
            streak: Streak {
                last: ago(self.streak.last),
                ..self.streak
            },
            clients: self.clients,
            sampling: sampling.factor(success, end, now),
            retried: estimate(&self.retried, success),
            endpoints: endpoints.collect(),
            outage: None,
            restarted: None,
        }
    }
}

/// `responses` with `count`, and with ages as of `now` for its times.
fn aged(responses: &OutcomeGroup, count: u64, now: u64) -> OutcomeGroup {
    let first = now.saturating_sub(responses.first);
    let last = now.saturating_sub(responses.last);
    OutcomeGroup {
        count,
        first,
        last,
        ..responses.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(tally: &mut Tally, text: &str, at: u64) {
        let line = RequestLogLine::parse(text).unwrap();
        tally.add(
            &FinishedRequest {
                line,
                cause: Cause::of(&line),
                class: LogClass::of_request(&line),
                at,
            },
            &Sampling::default(),
        );
    }

    fn read(tally: &Tally, now: u64) -> RuleRequests {
        tally.read(&Sampling::default(), now)
    }

    const GOOD: &str = "200 - 1 httproute/a/b/rule/0/match/0/* c 10.0.0.1:80 via_upstream -";
    const BAD: &str = "500 - 1 httproute/a/b/rule/0/match/0/* c 10.0.0.1:80 via_upstream -";

    #[test]
    fn an_outage_outlasts_the_window_and_a_new_configuration_until_a_request_succeeds() {
        let mut tally = Tally::default();
        (0..6).for_each(|index| add(&mut tally, BAD, 100_000 + index));
        assert_eq!(
            [100_010, 124_000, 130_010].map(|now| read(&tally, now).failed()),
            [6, 6, 0]
        );
        assert_eq!(read(&tally, 900_005).outage.unwrap().last, 800_000);
        tally.restart(&Sampling::default(), 900_000);
        assert!(read(&tally, 900_010).outage.is_some());
        add(&mut tally, GOOD, 900_020);
        assert_eq!([900_030, 990_000].map(|now| read(&tally, now).outage), [None, None]);
    }

    #[test]
    fn six_failures_after_many_successes_never_become_an_outage_in_silence() {
        let mut tally = Tally::default();
        (0..400).for_each(|index| add(&mut tally, GOOD, 100_000 + 10 * index));
        (0..6).for_each(|index| add(&mut tally, BAD, 110_000 + index));
        for now in (111_000..150_000).step_by(1000) {
            let requests = read(&tally, now);
            assert!(
                requests.health() != TrafficHealth::Failing && requests.outage.is_none(),
                "at {now}"
            );
        }
    }

    #[test]
    fn an_outage_under_steady_traffic_stays_failing() {
        let mut tally = Tally::default();
        (0..3000).for_each(|index| add(&mut tally, GOOD, 100_000 + 10 * index));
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
    fn late_older_successes_do_not_end_an_outage() {
        let mut tally = Tally::default();
        (0..20).for_each(|index| add(&mut tally, BAD, 100_100 + index));
        (0..50).for_each(|index| add(&mut tally, GOOD, 100_000 + index));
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
                .all(|it| it.endpoints.len() <= MAX_ENDPOINTS && it.outcome.details.len() <= FIELD_BYTES)
        );
    }
}
