//! The requests that are open at one cluster. The request log has only those that have ended.
//!
//! Envoy has no gauge for requests that wait for response headers, so their number is derived from counters.

use std::collections::BTreeMap;

/// Fewer requests than this may be slow by chance.
pub const MIN_WAITING: u64 = 3;

/// The statistics of a cluster that [`ClusterStats::read`] needs, as a URL-encoded regex.
pub const STAT_NAMES: &str = "(upstream_(rq|cx)_[a-z_]*|circuit_breakers%5C.default%5C.cx_open)";

/// The open requests of one cluster. A TCP connection counts as a request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterLoad {
    /// The requests that were sent to an endpoint and haven't ended. They include streams and WebSockets.
    pub in_flight: u64,
    /// The same for each endpoint that has any, by address.
    pub endpoints: BTreeMap<String, u64>,
    /// The requests that wait for a connection.
    pub queued: u64,
    /// The circuit breaker's limit on connections.
    pub max_connections: u64,
    /// Whether that limit, or the one for each endpoint, has ever made a request wait.
    pub has_overflowed: bool,
    /// Whether the cluster has ever got a response.
    pub has_responded: bool,
    /// What a second reading showed. There is one only if requests may be stuck.
    pub lasting: Option<LastingLoad>,
}

/// What two readings of a cluster's statistics have in common, and what happened between them.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LastingLoad {
    /// The time between them, in milliseconds.
    pub milliseconds: u64,
    /// At least this many requests waited for response headers.
    pub waiting_at_least: u64,
    /// At most this many did. Counters don't show whether a client left before or after the headers.
    pub waiting_at_most: u64,
    /// How many requests waited because the circuit breaker allowed no other connection.
    pub queued_at_limit: u64,
    /// How many requests were sent between the readings.
    pub sent: u64,
    /// How many got response headers, or failed.
    pub answered: u64,
    /// Whether any bytes were sent between the readings.
    pub has_sent_bytes: bool,
    /// Whether the cluster has been sent bytes, and has never sent one.
    pub is_silent: bool,
}

impl ClusterLoad {
    /// Adds the load of the same cluster at another proxy.
    pub fn add(&mut self, other: &Self) {
        let Self {
            in_flight,
            endpoints,
            queued,
            max_connections,
            has_overflowed,
            has_responded,
            lasting,
        } = other;
        self.in_flight = self.in_flight.saturating_add(*in_flight);
        for (address, requests) in endpoints {
            let sum = self.endpoints.entry(address.clone()).or_default();
            *sum = sum.saturating_add(*requests);
        }
        self.queued = self.queued.saturating_add(*queued);
        self.max_connections = *max_connections;
        self.has_overflowed |= *has_overflowed;
        self.has_responded |= *has_responded;
        self.lasting = match (self.lasting, *lasting) {
            (Some(ours), Some(theirs)) => Some(ours.plus(theirs)),
            (ours, theirs) => ours.or(theirs),
        };
    }

    /// Adds what one reading of the cluster's statistics shows.
    pub const fn add_stats(&mut self, stats: &ClusterStats) {
        self.queued = stats.pending;
        self.has_overflowed = stats.overflows > 0;
        self.has_responded = stats.answered() > 0;
    }

    /// Adds what two readings show, which are `milliseconds` apart.
    pub fn add_readings(&mut self, first: &ClusterStats, second: &ClusterStats, milliseconds: u64) {
        // Several clusters may share their statistics, so `in_flight` is a limit too.
        let open = self.in_flight.min(first.active).min(second.active);
        let is_at_limit = second.is_at_connection_limit || second.overflows > first.overflows;
        self.lasting = Some(LastingLoad {
            milliseconds,
            waiting_at_least: open.min(first.waiting_at_least()).min(second.waiting_at_least()),
            waiting_at_most: open.min(first.waiting_at_most()).min(second.waiting_at_most()),
            queued_at_limit: if is_at_limit {
                first.pending.min(second.pending)
            } else {
                0
            },
            sent: second.sent.saturating_sub(first.sent),
            answered: second.answered().saturating_sub(first.answered()),
            has_sent_bytes: second.sent_bytes > first.sent_bytes,
            is_silent: first.sent_bytes > 0 && second.received_bytes == 0,
        });
    }
}

impl LastingLoad {
    fn plus(self, other: Self) -> Self {
        Self {
            milliseconds: self.milliseconds.max(other.milliseconds),
            waiting_at_least: self.waiting_at_least.saturating_add(other.waiting_at_least),
            waiting_at_most: self.waiting_at_most.saturating_add(other.waiting_at_most),
            queued_at_limit: self.queued_at_limit.saturating_add(other.queued_at_limit),
            sent: self.sent.saturating_add(other.sent),
            answered: self.answered.saturating_add(other.answered),
            has_sent_bytes: self.has_sent_bytes || other.has_sent_bytes,
            is_silent: self.is_silent && other.is_silent,
        }
    }
}

/// One reading of the statistics of a cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterStats {
    active: u64,
    pending: u64,
    /// The tries that got a connection.
    sent: u64,
    /// The tries that failed without one.
    unsent: u64,
    /// The tries that got response headers or failed, with or without a connection.
    finished: u64,
    /// The tries that Envoy aborted, before or after their response headers.
    aborted: u64,
    /// Those of them that timed out. The others were mostly left by their client.
    timed_out: u64,
    overflows: u64,
    is_at_connection_limit: bool,
    sent_bytes: u64,
    received_bytes: u64,
}

impl ClusterStats {
    /// Adds the statistic `name`, which follows `cluster.NAME.` in `/stats`.
    pub fn read(&mut self, name: &str, value: u64) {
        let sum = match name {
            "upstream_rq_active" => &mut self.active,
            "upstream_rq_pending_active" => &mut self.pending,
            "upstream_rq_total" => &mut self.sent,
            "upstream_rq_pending_failure_eject"
            | "upstream_rq_pending_overflow"
            | "upstream_rq_active_overflow"
            | "upstream_cx_none_healthy" => &mut self.unsent,
            "upstream_rq_completed" | "upstream_rq_retry" => &mut self.finished,
            // Envoy aborts an HTTP/1 request by closing its connection.
            "upstream_rq_tx_reset" | "upstream_cx_destroy_local_with_active_rq" => &mut self.aborted,
            "upstream_rq_timeout" | "upstream_rq_per_try_timeout" => &mut self.timed_out,
            "upstream_cx_overflow" => &mut self.overflows,
            "upstream_cx_tx_bytes_total" => &mut self.sent_bytes,
            "upstream_cx_rx_bytes_total" => &mut self.received_bytes,
            "circuit_breakers.default.cx_open" => {
                self.is_at_connection_limit = value > 0;
                return;
            }
            _ => return,
        };
        *sum = sum.saturating_add(value);
    }

    /// Whether requests may hang or queue, so that a second reading is worth its time.
    pub fn may_be_stuck(&self) -> bool {
        let is_silent = self.active > 0 && self.sent_bytes > 0 && self.received_bytes == 0;
        is_silent || self.pending > 0 || self.active.min(self.waiting_at_most()) >= MIN_WAITING
    }

    const fn answered(&self) -> u64 {
        self.finished.saturating_sub(self.unsent)
    }

    const fn waiting_at_most(&self) -> u64 {
        self.sent.saturating_sub(self.answered())
    }

    const fn waiting_at_least(&self) -> u64 {
        let left_by_client = self.aborted.saturating_sub(self.timed_out);
        self.waiting_at_most().saturating_sub(left_by_client)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The load of a cluster whose `upstream_…` statistics have these values in both readings.
    fn lasting(values: &[(&str, u64)]) -> LastingLoad {
        let mut stats = ClusterStats::default();
        for (name, value) in values {
            stats.read(&format!("upstream_{name}"), *value);
        }
        let mut load = ClusterLoad {
            in_flight: stats.active,
            ..ClusterLoad::default()
        };
        load.add_readings(&stats, &stats, 500);
        load.lasting.unwrap()
    }

    #[test]
    fn requests_without_response_headers_wait_whatever_failed_before() {
        // 100 succeeded, 7 were refused, 5 timed out, 4 were retried, and 2 clients left.
        let load = lasting(&[
            ("rq_active", 30),
            ("rq_total", 100 + 5 + 4 + 2 + 30),
            ("rq_completed", 100 + 7 + 5),
            ("rq_pending_failure_eject", 7),
            ("rq_timeout", 5),
            ("rq_retry", 4),
            ("cx_destroy_local_with_active_rq", 5 + 2),
        ]);
        assert_eq!(load.waiting_at_least, 30);
    }

    #[test]
    fn open_streams_are_not_known_to_wait_after_clients_left_other_requests() {
        let load = lasting(&[
            ("rq_active", 100),
            ("rq_total", 1_200),
            ("rq_completed", 1_000),
            ("rq_tx_reset", 200),
        ]);
        assert_eq!((load.waiting_at_least, load.waiting_at_most), (0, 100));
    }

    #[test]
    fn requests_that_wait_for_a_slow_connect_are_not_queued_at_the_limit() {
        let load = lasting(&[("rq_pending_active", 28), ("cx_overflow", 9)]);
        assert_eq!(load.queued_at_limit, 0);
    }
}
