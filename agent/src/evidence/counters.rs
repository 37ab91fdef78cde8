//! Reads the counters that show what the request log can't: dropped entries, Lua errors, missing PROXY headers and UDP.
//!
//! Counters have no timestamps. So the previous values are kept, and the change since then decides.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use gateway_shared::inspect::admin::clusters::ClusterStatuses;
use gateway_shared::reports::facts::counters::{CounterPeriod, Counters, LastIncrease};
use gateway_shared::reports::facts::requests::{MIN_STREAK, WINDOW_SECONDS};
use rustc_hash::FxBuildHasher;

use super::admin::AdminConnection;

/// Asks for the counters that have been used, as text.
const PATH: &str = "/stats?usedonly&type=Counters&filter=(gateway_agent%5C.logs_(written|dropped)|proxy_proto%5C..*(not_found_disallowed|error)\
     |%5C.lua%5C..*(errors|executions)|%5C.udp%5C.sess_[rt]x_(datagrams|errors)|downstream_sess_no_route)%24";

const WINDOW: Duration = Duration::from_secs(WINDOW_SECONDS);
/// How long previous values are kept.
const RETENTION: Duration = Duration::from_secs(60 * 60);
/// The most values that are kept of each kind, over all proxies. Beyond it, all are forgotten.
const MAX_ENTRIES: usize = 100_000;

/// Attempts, errors and replies.
type Counts = [u64; 3];

/// What a group of counters is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum CounterGroup {
    LogEntries,
    /// By stat prefix.
    Scripts(String),
    /// By cluster.
    Datagrams(String),
    DeniedDatagrams,
}

/// The counters of one Envoy, since it started.
#[derive(Debug, Default)]
pub(super) struct CounterTotals {
    groups: BTreeMap<CounterGroup, Counts>,
    missing_proxy_headers: u64,
}

impl CounterTotals {
    /// Fetches them.
    pub(super) async fn fetch(admin: &mut AdminConnection) -> Result<Self, String> {
        let mut totals = Self::default();
        admin.lines(PATH, |line| totals.read(line).unwrap_or_default()).await?;
        Ok(totals)
    }

    /// Reads `NAME: VALUE`.
    fn read(&mut self, line: &str) -> Option<()> {
        let (name, value) = line.rsplit_once(": ")?;
        let (value, (owner, counter)): (u64, _) = (value.parse().ok()?, name.rsplit_once('.')?);
        let scripts = || {
            Some(CounterGroup::Scripts(
                owner.strip_prefix("http.")?.split_once(".lua")?.0.to_owned(),
            ))
        };
        let datagrams = || {
            Some(CounterGroup::Datagrams(
                owner.strip_prefix("cluster.")?.strip_suffix(".udp")?.to_owned(),
            ))
        };
        let (group, counts) = match counter {
            _ if name.contains("proxy_proto.") && datagrams().is_none() => {
                self.missing_proxy_headers += value;
                return Some(());
            }
            "logs_written" => (CounterGroup::LogEntries, [value, 0, 0]),
            "logs_dropped" => (CounterGroup::LogEntries, [value, value, 0]),
            "executions" => (scripts()?, [value, 0, 0]),
            "errors" => (scripts()?, [0, value, 0]),
            "sess_tx_datagrams" => (datagrams()?, [value, 0, 0]),
            "sess_tx_errors" => (datagrams()?, [value, value, 0]),
            "sess_rx_errors" => (datagrams()?, [0, value, 0]),
            "sess_rx_datagrams" => (datagrams()?, [0, 0, value]),
            "downstream_sess_no_route" => (CounterGroup::DeniedDatagrams, [value, value, 0]),
            _ => return None,
        };
        let sum = self.groups.entry(group).or_default();
        *sum = combined(*sum, counts, u64::saturating_add);
        Some(())
    }
}

fn combined([a, b, c]: Counts, [x, y, z]: Counts, with: fn(u64, u64) -> u64) -> Counts {
    [with(a, x), with(b, y), with(c, z)]
}

/// The previous values of counters.
#[derive(Debug, Default)]
pub(super) struct CounterHistory {
    periods: HashMap<u64, SeenPeriod>,
    successes: HashMap<u64, SeenGrowth>,
}

#[derive(Clone, Copy, Debug)]
struct SeenPeriod {
    at: Instant,
    totals: Counts,
    /// A hash of the endpoints at that time.
    endpoints: u64,
    /// The latest period with any count, and when it was seen; `None` if other endpoints served it.
    period: (Counts, Option<Instant>),
    is_short: bool,
}

#[derive(Clone, Copy, Debug)]
struct SeenGrowth {
    at: Instant,
    total: u64,
    /// The last query before it grew, and the first one after.
    grew_between: (Option<Instant>, Instant),
}

fn hash(key: impl std::hash::Hash) -> u64 {
    std::hash::BuildHasher::hash_one(&FxBuildHasher, key)
}

/// Whether successes and errors came in an unknown order, so that a second sample may settle it.
pub(super) fn is_mixed(counters: &Counters) -> bool {
    let mut periods = counters
        .scripts
        .values()
        .chain(counters.datagrams.values())
        .chain([&counters.log_entries]);
    periods.any(|it| it.is_recent && it.errors > 0 && it.errors < it.attempts)
}

impl CounterHistory {
    /// The counters of the proxy `node`, compared with their previous values.
    pub(super) fn compare(
        &mut self,
        node: &str,
        totals: &CounterTotals,
        statuses: &ClusterStatuses,
        now: Instant,
    ) -> Counters {
        self.periods.retain(|_, it| it.at + RETENTION > now);
        self.successes.retain(|_, it| it.at + RETENTION > now);
        if self.periods.len().max(self.successes.len()) > MAX_ENTRIES {
            *self = Self::default();
        }
        let mut counters = Counters {
            missing_proxy_headers: totals.missing_proxy_headers,
            ..Counters::default()
        };
        for (group, totals) in &totals.groups {
            let addresses: Vec<&str> = if let CounterGroup::Datagrams(name) = group {
                statuses.addresses(name).collect()
            } else {
                Vec::new()
            };
            let period = self.period(
                hash((node, group)),
                *totals,
                (!addresses.is_empty()).then(|| hash(addresses)),
                now,
            );
            match group {
                CounterGroup::LogEntries => counters.log_entries = period,
                CounterGroup::Scripts(prefix) => drop(counters.scripts.insert(prefix.clone(), period)),
                CounterGroup::Datagrams(cluster) => drop(counters.datagrams.insert(cluster.clone(), period)),
                CounterGroup::DeniedDatagrams => counters.denied_datagrams = period,
            }
        }
        for (cluster, total) in statuses.successes().filter(|(_, total)| *total > 0) {
            counters
                .successes
                .insert(cluster.to_owned(), self.growth(hash((node, cluster)), total, now));
        }
        counters
    }

    fn period(&mut self, key: u64, totals: Counts, endpoints: Option<u64>, now: Instant) -> CounterPeriod {
        // A restarted Envoy resets its counters.
        let earlier = self
            .periods
            .get(&key)
            .filter(|it| it.totals.iter().zip(totals).all(|(old, new)| *old <= new));
        let endpoints = endpoints.or_else(|| earlier.map(|it| it.endpoints)).unwrap_or_default();
        let (period, is_short) = match earlier {
            None => ((totals, Some(now)), false),
            Some(it) => {
                let new @ [attempts, errors, replies] = combined(totals, it.totals, u64::saturating_sub);
                let (old @ [old_attempts, old_errors, _], seen) = it.period;
                let is_same = it.endpoints == endpoints || it.endpoints == 0;
                let is_clean =
                    errors == 0 && (attempts >= MIN_STREAK as u64 || replies > 0 || old_errors * 2 >= old_attempts);
                let is_new = is_clean
                    || (errors >= MIN_STREAK as u64 && replies == 0)
                    || seen.is_none_or(|at| at + WINDOW < now);
                let is_short = it.at + 2 * WINDOW > now;
                match new {
                    [0, 0, 0] => ((old, seen.filter(|_| is_same)), it.is_short),
                    // Either endpoints may have caused the errors.
                    _ if !is_same => (
                        (
                            if replies > 0 { [replies, 0, replies] } else { new },
                            (replies > 0).then_some(now),
                        ),
                        is_short,
                    ),
                    _ if is_new => ((new, Some(now)), is_short),
                    _ => (
                        (combined(old, new, u64::saturating_add), Some(now)),
                        it.is_short || (is_short && errors > 0),
                    ),
                }
            }
        };
        self.periods.insert(
            key,
            SeenPeriod {
                at: now,
                totals,
                endpoints,
                period,
                is_short,
            },
        );
        let ([attempts, errors, replies], seen) = period;
        CounterPeriod {
            attempts: attempts.max(errors),
            errors,
            replies,
            is_recent: seen.is_some_and(|at| at + WINDOW > now),
            is_short,
        }
    }

    fn growth(&mut self, key: u64, total: u64, now: Instant) -> LastIncrease {
        let grew_between = match self.successes.get(&key) {
            Some(it) if it.total == total => it.grew_between,
            Some(it) if it.total < total => (Some(it.at), now),
            _ => (None, now),
        };
        self.successes.insert(
            key,
            SeenGrowth {
                at: now,
                total,
                grew_between,
            },
        );
        let age = |time: Instant| u64::try_from(now.saturating_duration_since(time).as_millis()).unwrap_or(u64::MAX);
        LastIncrease {
            at_least: age(grew_between.1),
            at_most: grew_between.0.map(age),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counter_period_tracks_outage_idle_time_and_recovery() {
        let mut memory = CounterHistory::default();
        let start = Instant::now();
        let mut after = |seconds, totals| {
            let period = memory.period(1, totals, Some(7), start + Duration::from_secs(seconds));
            ([period.attempts, period.errors, period.replies], period.is_recent)
        };
        assert_eq!(after(0, [400, 0, 400]), ([400, 0, 400], true));
        assert_eq!(after(5, [420, 20, 400]), ([20, 20, 0], true));
        assert_eq!(after(90, [420, 20, 400]), ([20, 20, 0], false));
        assert_eq!(after(95, [421, 20, 401]), ([1, 0, 1], true));
    }

    #[test]
    fn errors_at_replaced_endpoints_are_not_recent() {
        let mut memory = CounterHistory::default();
        let now = Instant::now();
        assert!(memory.period(1, [9, 9, 0], Some(7), now).is_recent);
        assert!(!memory.period(1, [12, 12, 0], Some(8), now).is_recent);
    }
}
