//! What is kept of one rule or listener: its recent requests, and its last hour.

use gateway_evidence::cause::{Cause, CauseEffect};
use gateway_evidence::history::{RecordedRequest, RuleHistory, TimeSpent};
use gateway_evidence::requests::RuleRequests;
use gateway_findings::report::ReportedObject;
use gateway_xds::request_log::RequestLogLine;

use super::moment::Moment;
use super::tally::{FinishedRequest, Tally};

/// For how long the tally of a rule without requests is kept, and a proxy without any, in milliseconds.
pub(super) const IDLE_RETENTION: u64 = 10 * 60 * 1000;

const MINUTE: u64 = 60 * 1000;

/// The traffic of one rule or listener. Without any for an hour, it allocates nothing.
#[derive(Debug, Default)]
pub(super) struct Traffic {
    tally: Option<Box<Tally>>,
    history: RuleHistory,
    compacted: Moment,
}

/// When the last interval of `history` with a success began, unless a later interval has a failure.
fn closing_success(history: &RuleHistory) -> Option<Moment> {
    for interval in history.intervals_without_latencies().iter().rev() {
        let counts = &interval.counts;
        if counts.answered() > 0 {
            return Some(Moment::from_milliseconds(interval.start * 1000));
        }
        if counts.with_effect(CauseEffect::Failure).estimated > 0 {
            return None;
        }
    }
    None
}

impl Traffic {
    /// Counts `events` as recent requests, in their order.
    pub(super) fn add_recent(&mut self, events: &[&FinishedRequest<'_>]) {
        // An outage can outlast the history. So the tally has to know of the success before it, or the failures would
        // count for more once the history has dropped that success.
        let tally = self
            .tally
            .get_or_insert_with(|| Box::new(Tally::after_success(closing_success(&self.history))));
        for event in events {
            tally.add(event);
        }
    }

    /// Adds those of `events` to a running total that failed without a 5xx.
    pub(super) fn add_failures_without_5xx(&mut self, events: &[&FinishedRequest<'_>]) {
        let tally = self.tally.get_or_insert_default();
        for event in events {
            tally.add_failure_without_5xx(event);
        }
    }

    /// Counts `events`, which were sent to `backend`, in the history.
    pub(super) fn add_to_history(
        &mut self,
        events: &[&FinishedRequest<'_>],
        backend: Option<&ReportedObject>,
        now: Moment,
    ) {
        self.compact(now);
        let mut requests = Vec::with_capacity(events.len());
        for event in events {
            let line = &event.line;
            let outcome = event.outcome();
            if let Some(outcome) = outcome
                && line.port != 0
                && !line.route.is_empty()
            {
                self.history
                    .record_arrival(outcome, line.port, line.chain, event.at.milliseconds());
            }
            requests.push(RecordedRequest {
                at: event.at.milliseconds(),
                weight: event.weight.into(),
                backend,
                endpoint: event.line.endpoint,
                outcome,
                time: event.time,
            });
        }
        self.history.record_all(&requests);
    }

    /// The recent requests, unless there have been none for long.
    pub(super) fn recent(&self, changed: Option<Moment>, now: Moment) -> Option<RuleRequests> {
        Some(RuleRequests {
            restarted: changed.map(|changed| changed.age_at(now)),
            ..self.tally.as_ref()?.read(now)
        })
    }

    /// The hour before `now`, unless it had no request.
    pub(super) fn history(&mut self, now: Moment) -> Option<RuleHistory> {
        self.compact(now);
        (!self.history.is_empty()).then(|| self.history.clone())
    }

    /// The backend that had the endpoint with this address.
    pub(super) fn backend_of(&self, endpoint: &str) -> Option<ReportedObject> {
        self.history.backend_of(endpoint).cloned()
    }

    /// Drops the recent requests, and keeps the history.
    pub(super) fn forget_recent(&mut self) {
        self.tally = None;
    }

    /// Adds the history of `other`.
    pub(super) fn absorb(&mut self, other: Self) {
        self.history.merge(other.history);
    }

    /// Drops what has aged. With `keeps_outage`, recent requests that end with a failure stay through any silence.
    pub(super) fn sweep(&mut self, keeps_outage: bool, now: Moment) {
        self.tally
            .take_if(|tally| tally.last.plus(IDLE_RETENTION) <= now && !(keeps_outage && tally.ends_with_failure()));
        // A history without new requests doesn't grow, so this is rarely due.
        if self.compacted.plus(5 * MINUTE) <= now {
            self.compact(now);
        }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.tally.is_none() && self.history.is_empty()
    }

    /// Intervals age at full minutes.
    fn compact(&mut self, now: Moment) {
        if self.compacted.milliseconds() / MINUTE < now.milliseconds() / MINUTE {
            self.history.compact(now.milliseconds());
            self.compacted = now;
        }
    }

    /// The bytes that it takes.
    #[cfg(test)]
    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>() + self.history.heap_bytes() + self.tally.as_ref().map_or(0, |tally| tally.bytes())
    }
}

/// Where a request spent its time until its response began or it ended without one; `None` if it waited for its client.
pub(super) fn time_spent(line: &RequestLogLine<'_>, cause: Option<Cause>) -> Option<TimeSpent> {
    if cause == Some(Cause::SlowClient) {
        return None;
    }
    if let Some(filters) = line.filter_milliseconds {
        return Some(TimeSpent {
            filters,
            queue: line.queue_milliseconds?,
            backend: line.backend_milliseconds?,
        });
    }

    // The short format has only the whole duration, which for an upgraded connection is no latency.
    let mut time = TimeSpent::default();
    if line.endpoint.is_empty() {
        time.filters = line.milliseconds;
    } else {
        time.backend = line.milliseconds;
    }
    (line.status != 101).then_some(time)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bytes of a rule after 70 minutes with two log entries a second for each of its `endpoints`, but at most 15.
    /// Each takes 8 to 40 ms, and one in 200 gets 404. It is the greatest size within the last five minutes.
    fn bytes_after_an_hour(endpoints: u64) -> usize {
        let backend = ReportedObject {
            kind: "Service".to_owned(),
            namespace: "shop".to_owned(),
            name: "cart".to_owned(),
            generation: None,
            origin: None,
        };
        let addresses: Vec<String> = (0..endpoints).map(|index| format!("10.244.1.{index}:8080")).collect();
        let per_second = (2 * endpoints).min(15);
        let mut traffic = Traffic::default();
        let mut greatest = 0;
        for request in 0..70 * 60 * per_second {
            let random = xxhash_rust::xxh3::xxh3_64(&request.to_le_bytes());
            let at = Moment::from_milliseconds(1_800_000_000_000 + request * 1000 / per_second);
            let is_missing = random.is_multiple_of(200);
            let event = FinishedRequest {
                line: RequestLogLine {
                    status: if is_missing { 404 } else { 200 },
                    route: "httproute/shop/cart/rule/0/match/0/shop_example_com",
                    cluster: "httproute/shop/cart/rule/0",
                    endpoint: &addresses[(request % endpoints) as usize],
                    details: "via_upstream",
                    ..RequestLogLine::default()
                },
                cause: is_missing.then_some(Cause::ClientError),
                weight: 1,
                time: Some(TimeSpent {
                    backend: 8 + (random >> 8) % 33 * ((random >> 16) % 33) / 32,
                    ..TimeSpent::default()
                }),
                at,
            };
            traffic.add_recent(&[&event]);
            traffic.add_to_history(&[&event], Some(&backend), at);
            if request >= 65 * 60 * per_second && request.is_multiple_of(per_second) {
                greatest = greatest.max(traffic.bytes());
            }
        }
        greatest
    }

    #[test]
    fn a_rule_that_is_active_for_an_hour_takes_a_few_kilobytes() {
        let bytes = [1, 3, 50].map(bytes_after_an_hour);
        println!("bytes with 1, 3 and 50 endpoints: {bytes:?}");
        assert!(bytes[0] <= 4096 && bytes[1] <= 6144 && bytes[2] <= 50_000, "{bytes:?}");
    }

    #[test]
    fn a_stream_has_the_time_until_its_headers_and_a_stalled_upload_has_none() {
        let spent = |backend_milliseconds| {
            let line = RequestLogLine {
                milliseconds: 60_000,
                filter_milliseconds: Some(1),
                queue_milliseconds: Some(2),
                backend_milliseconds,
                ..RequestLogLine::default()
            };
            time_spent(&line, None).map(TimeSpent::total)
        };
        assert_eq!([Some(3), None].map(spent), [Some(6), None]);
    }
}
