//! Reads the counters that show what the request log can't: dropped entries, Lua errors, missing PROXY headers and UDP.
//!
//! Counters have no timestamps. So the previous values are kept, and the change since then decides.

use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use gateway_evidence::admin::clusters::ClusterStatuses;
use gateway_evidence::counters::{CounterPeriod, Counters, LastIncrease};
use gateway_evidence::requests::{MIN_STREAK, WINDOW_SECONDS};
use gateway_pipeline::PipelineOutput;
use gateway_xds::MetadataReader;
use rustc_hash::FxBuildHasher;

/// The names of the counters, as a URL-encoded regex.
pub(super) const COUNTER_NAMES: &str = ".*(gateway_agent%5C.logs_(written|dropped)|proxy_proto%5C..*(not_found_disallowed|error)\
     |%5C.lua%5C..*(errors|executions)|%5C.udp%5C.sess_[rt]x_(datagrams|errors)|downstream_sess_no_route)";

/// For how long a reading of the request log's counters is reused, for each cluster and at most. Reading takes Envoy
/// about 15 µs a cluster, so it gets less than 2 % of the main thread, however often users query.
const REUSE_PER_CLUSTER: Duration = Duration::from_millis(1);
const MAX_REUSE: Duration = Duration::from_secs(10);

const WINDOW: Duration = Duration::from_secs(WINDOW_SECONDS);
/// How long previous values are kept.
const RETENTION: Duration = Duration::from_secs(60 * 60);
/// The most values that are kept of each kind, over all proxies. Beyond it, all are forgotten.
const MAX_ENTRIES: usize = 100_000;

/// Which reading of a proxy's counters a query needs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CounterNeed {
    /// A new one, since only they show the failures of some routes or listeners.
    Current,
    /// One that is younger than this, since only the dropped entries of the request log matter.
    Within(Duration),
    /// None.
    Nothing,
}

impl CounterNeed {
    /// The need of the fleet `ir_key`, which has this many `clusters`.
    pub(super) fn of_fleet(outcome: &PipelineOutput, ir_key: &str, clusters: usize, has_request_log: bool) -> Self {
        if has_counted_features(outcome, ir_key) {
            return Self::Current;
        }
        if !has_request_log {
            return Self::Nothing;
        }
        let clusters = u32::try_from(clusters).unwrap_or(u32::MAX);
        Self::Within(REUSE_PER_CLUSTER.saturating_mul(clusters).min(MAX_REUSE))
    }
}

/// Whether the fleet `ir_key` may use UDP, the PROXY protocol or Lua.
fn has_counted_features(outcome: &PipelineOutput, ir_key: &str) -> bool {
    let Some(xds) = outcome.translation.xds.get(ir_key) else {
        return true;
    };
    if may_differ_from_ir(outcome, ir_key) {
        return true;
    }
    if !xds.udp.is_empty() || xds.tcp.iter().any(|listener| listener.proxy_protocol.is_some()) {
        return true;
    }
    for listener in &xds.http {
        let mut extensions = listener.routes.iter().flat_map(|route| &route.envoy_extensions);
        if listener.proxy_protocol.is_some() || extensions.any(|extensions| !extensions.luas.is_empty()) {
            return true;
        }
    }
    false
}

/// Whether the proxies of the fleet `ir_key` may have configuration that its IR doesn't show: from an earlier
/// translation, a patch, an extension server or a changed bootstrap.
fn may_differ_from_ir(outcome: &PipelineOutput, ir_key: &str) -> bool {
    let Some(snapshot) = outcome.snapshots.get(ir_key) else {
        return true;
    };
    if snapshot.stale_reason().is_some() {
        return true;
    }
    snapshot.metadata_readers.iter().any(|reader| match reader {
        MetadataReader::NotSearched
        | MetadataReader::ExtensionServer
        | MetadataReader::RemoteInfrastructure
        | MetadataReader::PatchPolicy(_)
        | MetadataReader::EnvoyProxyField(_) => true,
        MetadataReader::RuntimeFlag | MetadataReader::Resource { .. } => false,
    })
}

/// The values of one group of counters, or their increase.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Counts {
    attempts: u64,
    errors: u64,
    replies: u64,
}

impl Counts {
    const fn new(attempts: u64, errors: u64, replies: u64) -> Self {
        Self {
            attempts,
            errors,
            replies,
        }
    }

    const fn plus(self, other: Self) -> Self {
        Self {
            attempts: self.attempts.saturating_add(other.attempts),
            errors: self.errors.saturating_add(other.errors),
            replies: self.replies.saturating_add(other.replies),
        }
    }

    /// The increase since `earlier`; `None` if a counter is lower than it was.
    fn increase_since(self, earlier: Self) -> Option<Self> {
        Some(Self {
            attempts: self.attempts.checked_sub(earlier.attempts)?,
            errors: self.errors.checked_sub(earlier.errors)?,
            replies: self.replies.checked_sub(earlier.replies)?,
        })
    }
}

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
#[derive(Clone, Debug, Default)]
pub(super) struct CounterTotals {
    groups: BTreeMap<CounterGroup, Counts>,
    missing_proxy_headers: u64,
}

impl CounterTotals {
    /// Adds a line `NAME: VALUE`. Lines of other statistics are ignored.
    pub(super) fn read(&mut self, line: &str) {
        let Some((name, value)) = line.rsplit_once(": ") else {
            return;
        };
        let Ok(value) = value.parse::<u64>() else { return };
        let Some((owner, counter)) = name.rsplit_once('.') else {
            return;
        };

        // The name of a cluster may contain `proxy_proto` too.
        if name.contains("proxy_proto.") && !name.starts_with("cluster.") {
            self.missing_proxy_headers += value;
        } else if let Some((group, counts)) = classify(owner, counter, value) {
            let sum = self.groups.entry(group).or_default();
            *sum = sum.plus(counts);
        }
    }
}

/// The group of the counter `OWNER.COUNTER`, and what its `value` adds to the group.
fn classify(owner: &str, counter: &str, value: u64) -> Option<(CounterGroup, Counts)> {
    let attempts = Counts::new(value, 0, 0);
    let failed_attempts = Counts::new(value, value, 0);
    let errors = Counts::new(0, value, 0);
    let replies = Counts::new(0, 0, value);
    match counter {
        "logs_written" => Some((CounterGroup::LogEntries, attempts)),
        "logs_dropped" => Some((CounterGroup::LogEntries, failed_attempts)),
        "executions" => Some((script_group(owner)?, attempts)),
        "errors" => Some((script_group(owner)?, errors)),
        "sess_tx_datagrams" => Some((datagram_group(owner)?, attempts)),
        "sess_tx_errors" => Some((datagram_group(owner)?, failed_attempts)),
        "sess_rx_errors" => Some((datagram_group(owner)?, errors)),
        "sess_rx_datagrams" => Some((datagram_group(owner)?, replies)),
        "downstream_sess_no_route" => Some((CounterGroup::DeniedDatagrams, failed_attempts)),
        _ => None,
    }
}

/// The group of the counters under `http.PREFIX.lua`.
fn script_group(owner: &str) -> Option<CounterGroup> {
    let (prefix, _) = owner.strip_prefix("http.")?.split_once(".lua")?;
    Some(CounterGroup::Scripts(prefix.to_owned()))
}

/// The group of the counters under `cluster.NAME.udp`.
fn datagram_group(owner: &str) -> Option<CounterGroup> {
    let cluster = owner.strip_prefix("cluster.")?.strip_suffix(".udp")?;
    Some(CounterGroup::Datagrams(cluster.to_owned()))
}

/// The previous values of counters.
#[derive(Debug, Default)]
pub(super) struct CounterHistory {
    groups: HashMap<u64, GroupSample>,
    successes: HashMap<u64, SuccessSample>,
    /// The last reading of each proxy, with its time.
    readings: HashMap<u64, (Instant, CounterTotals)>,
}

/// One group of counters at the last query.
#[derive(Clone, Copy, Debug)]
struct GroupSample {
    at: Instant,
    totals: Counts,
    /// A hash of the endpoints at that time; 0 if none are known.
    endpoints: u64,
    period: Period,
}

/// The latest period in which a group of counters increased.
#[derive(Clone, Copy, Debug)]
struct Period {
    counts: Counts,
    /// When the last increase was seen; `None` if other endpoints served it.
    seen: Option<Instant>,
    /// Whether it lies between two queries in quick succession.
    is_short: bool,
}

impl GroupSample {
    /// The latest period, after the counters have grown by `increase` since this sample.
    fn next_period(&self, increase: Counts, endpoints: u64, now: Instant) -> Period {
        let has_same_endpoints = self.endpoints == endpoints || self.endpoints == 0;
        let is_short = self.at + 2 * WINDOW > now;

        if increase == Counts::default() {
            let seen = if has_same_endpoints { self.period.seen } else { None };
            return Period { seen, ..self.period };
        }

        // The old or the new endpoints may have caused the errors, so only replies are evidence.
        if !has_same_endpoints {
            if increase.replies == 0 {
                return Period {
                    counts: increase,
                    seen: None,
                    is_short,
                };
            }
            let counts = Counts::new(increase.replies, 0, increase.replies);
            return Period {
                counts,
                seen: Some(now),
                is_short,
            };
        }

        if self.period.is_ended_by(increase, now) {
            return Period {
                counts: increase,
                seen: Some(now),
                is_short,
            };
        }
        Period {
            counts: self.period.counts.plus(increase),
            seen: Some(now),
            is_short: self.period.is_short || (is_short && increase.errors > 0),
        }
    }
}

impl Period {
    /// Whether `increase` starts a period of its own: it shows a recovery or an outage, or this period is old.
    fn is_ended_by(&self, increase: Counts, now: Instant) -> bool {
        let streak = MIN_STREAK as u64;
        let has_mostly_failed = self.counts.errors * 2 >= self.counts.attempts;
        let is_recovery =
            increase.errors == 0 && (increase.attempts >= streak || increase.replies > 0 || has_mostly_failed);
        let is_outage = increase.errors >= streak && increase.replies == 0;
        let is_old = self.seen.is_none_or(|seen| seen + WINDOW < now);
        is_recovery || is_outage || is_old
    }
}

/// The successful requests of one cluster at the last query.
#[derive(Clone, Copy, Debug)]
struct SuccessSample {
    at: Instant,
    total: u64,
    /// The last query before the total grew, if there was one.
    grew_after: Option<Instant>,
    /// The first query after the total grew.
    grew_before: Instant,
}

fn hash(key: impl std::hash::Hash) -> u64 {
    std::hash::BuildHasher::hash_one(&FxBuildHasher, key)
}

/// A hash of the endpoints that serve `group`, if it has any.
fn endpoints_hash(group: &CounterGroup, statuses: &ClusterStatuses) -> Option<u64> {
    let CounterGroup::Datagrams(cluster) = group else {
        return None;
    };
    let addresses: Vec<&str> = statuses.addresses(cluster).collect();
    if addresses.is_empty() {
        return None;
    }
    Some(hash(addresses))
}

/// Whether successes and errors came in an unknown order, so that a second sample may settle it.
pub(super) fn is_mixed(counters: &Counters) -> bool {
    let mut periods = counters
        .scripts
        .values()
        .chain(counters.datagrams.values())
        .chain([&counters.log_entries]);
    periods.any(|period| period.is_recent && period.errors > 0 && period.errors < period.attempts)
}

impl CounterHistory {
    /// Counters of the proxy `node` that meet `need` without another reading, if there are any.
    pub(super) fn reusable(&self, node: &str, need: CounterNeed, now: Instant) -> Option<CounterTotals> {
        match need {
            CounterNeed::Current => None,
            CounterNeed::Within(max_age) => {
                let (at, totals) = self.readings.get(&hash(node))?;
                (*at + max_age > now).then(|| totals.clone())
            }
            CounterNeed::Nothing => Some(CounterTotals::default()),
        }
    }

    /// Keeps a new reading of the proxy `node` for [`Self::reusable`].
    pub(super) fn keep(&mut self, node: &str, totals: &CounterTotals, now: Instant) {
        self.readings.retain(|_, (at, _)| *at + MAX_REUSE > now);
        self.readings.insert(hash(node), (now, totals.clone()));
    }
    /// The counters of the proxy `node`, compared with their previous values.
    pub(super) fn compare(
        &mut self,
        node: &str,
        totals: &CounterTotals,
        statuses: &ClusterStatuses,
        now: Instant,
    ) -> Counters {
        self.evict(now);

        let mut counters = Counters {
            missing_proxy_headers: totals.missing_proxy_headers,
            ..Counters::default()
        };
        for (group, totals) in &totals.groups {
            let period = self.period(hash((node, group)), *totals, endpoints_hash(group, statuses), now);
            match group {
                CounterGroup::LogEntries => counters.log_entries = period,
                CounterGroup::Scripts(prefix) => {
                    counters.scripts.insert(prefix.clone(), period);
                }
                CounterGroup::Datagrams(cluster) => {
                    counters.datagrams.insert(cluster.clone(), period);
                }
                CounterGroup::DeniedDatagrams => counters.denied_datagrams = period,
            }
        }

        for (cluster, total) in statuses.successes().filter(|(_, total)| *total > 0) {
            let increase = self.last_increase(hash((node, cluster)), total, now);
            counters.successes.insert(cluster.to_owned(), increase);
        }
        counters
    }

    /// Forgets expired samples, and all of them if there are too many.
    fn evict(&mut self, now: Instant) {
        self.groups.retain(|_, sample| sample.at + RETENTION > now);
        self.successes.retain(|_, sample| sample.at + RETENTION > now);
        if self.groups.len().max(self.successes.len()) > MAX_ENTRIES {
            *self = Self::default();
        }
    }

    /// Records the `totals` of the group `key`, and returns its latest period.
    fn period(&mut self, key: u64, totals: Counts, endpoints: Option<u64>, now: Instant) -> CounterPeriod {
        // An earlier sample is of no use after Envoy has restarted, which resets its counters.
        let sample = if let Some(earlier) = self.groups.get(&key)
            && let Some(increase) = totals.increase_since(earlier.totals)
        {
            let endpoints = endpoints.unwrap_or(earlier.endpoints);
            let period = earlier.next_period(increase, endpoints, now);
            GroupSample {
                at: now,
                totals,
                endpoints,
                period,
            }
        } else {
            let period = Period {
                counts: totals,
                seen: Some(now),
                is_short: false,
            };
            GroupSample {
                at: now,
                totals,
                endpoints: endpoints.unwrap_or_default(),
                period,
            }
        };
        self.groups.insert(key, sample);

        let Period { counts, seen, is_short } = sample.period;
        CounterPeriod {
            attempts: counts.attempts.max(counts.errors),
            errors: counts.errors,
            replies: counts.replies,
            is_recent: seen.is_some_and(|seen| seen + WINDOW > now),
            is_short,
        }
    }

    /// Records the `total` of successes at the cluster `key`, and returns when it last grew.
    fn last_increase(&mut self, key: u64, total: u64, now: Instant) -> LastIncrease {
        let (grew_after, grew_before) = match self.successes.get(&key) {
            Some(earlier) if earlier.total == total => (earlier.grew_after, earlier.grew_before),
            Some(earlier) if earlier.total < total => (Some(earlier.at), now),
            _ => (None, now),
        };
        self.successes.insert(
            key,
            SuccessSample {
                at: now,
                total,
                grew_after,
                grew_before,
            },
        );

        let age = |time: Instant| u64::try_from(now.saturating_duration_since(time).as_millis()).unwrap_or(u64::MAX);
        LastIncrease {
            at_least: age(grew_before),
            at_most: grew_after.map(age),
        }
    }
}

#[cfg(test)]
mod tests {
    use gateway_api::config::Config;
    use gateway_pipeline as pipeline;
    use gateway_resources::decode;

    use super::*;

    /// The need of a Gateway with 3,000 clusters, whose only listener has `protocol`, if `object` exists too.
    fn need_with(protocol: &str, object: &str, has_request_log: bool) -> CounterNeed {
        let manifests = format!(
            "
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {{name: eg}}
spec: {{controllerName: gateway.envoyproxy.io/gatewayclass-controller}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {{name: edge, namespace: shop}}
spec: {{gatewayClassName: eg, listeners: [{{name: main, port: 80, protocol: {protocol}}}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: {protocol}Route
metadata: {{name: cart, namespace: shop}}
spec: {{parentRefs: [{{name: edge}}], rules: [{{backendRefs: [{{name: cart, port: 80}}]}}]}}
---
{object}"
        );
        let file = decode::manifests("test", &manifests);
        assert_eq!(file.errors, []);
        let resources = file.objects.into_iter().map(|found| found.object).collect();
        let config = Config {
            lua_enabled: true,
            envoy_patch_policy_enabled: true,
            ..Config::default()
        };
        let outcome = pipeline::run_for_proxies(&resources, &config, &mut pipeline::Cache::default());
        CounterNeed::of_fleet(&outcome, "shop/edge", 3_000, has_request_log)
    }

    #[test]
    fn unpatched_fleet_needs_current_counters_only_for_udp_the_proxy_protocol_and_lua() {
        let policy = |kind: &str, field: &str| {
            format!(
                "apiVersion: gateway.envoyproxy.io/v1alpha1\nkind: {kind}\nmetadata: {{name: p, namespace: shop}}\n\
                 spec: {{targetRefs: [{{group: gateway.networking.k8s.io, kind: Gateway, name: edge}}], {field}}}"
            )
        };
        let proxy_protocol = policy("ClientTrafficPolicy", "proxyProtocol: {}");
        let lua = policy(
            "EnvoyExtensionPolicy",
            "lua: [{type: Inline, inline: 'function envoy_on_request(h) end'}]",
        );
        let service = "apiVersion: v1\nkind: Service\nmetadata: {name: cart, namespace: shop}\n\
                       spec: {ports: [{name: a, port: 80}]}";

        assert_eq!(
            need_with("HTTP", service, true),
            CounterNeed::Within(Duration::from_secs(3))
        );
        assert_eq!(need_with("HTTP", service, false), CounterNeed::Nothing);
        assert_eq!(need_with("UDP", service, false), CounterNeed::Current);
        assert_eq!(need_with("HTTP", &proxy_protocol, true), CounterNeed::Current);
        assert_eq!(need_with("TCP", &proxy_protocol, true), CounterNeed::Current);
        assert_eq!(need_with("HTTP", &lua, true), CounterNeed::Current);
    }

    #[test]
    fn patched_fleet_without_the_request_log_needs_current_counters() {
        let patch = "
apiVersion: gateway.envoyproxy.io/v1alpha1
kind: EnvoyPatchPolicy
metadata: {name: p, namespace: shop}
spec:
  targetRef: {group: gateway.networking.k8s.io, kind: Gateway, name: edge}
  type: JSONPatch
  jsonPatches:
  - type: type.googleapis.com/envoy.config.listener.v3.Listener
    name: shop/edge/main
    operation: {op: add, path: /stat_prefix, value: patched}
";
        assert_eq!(need_with("HTTP", patch, false), CounterNeed::Current);
    }

    #[test]
    fn counter_period_tracks_outage_idle_time_and_recovery() {
        let mut memory = CounterHistory::default();
        let start = Instant::now();
        let mut after = |seconds, [attempts, errors, replies]: [u64; 3]| {
            let totals = Counts::new(attempts, errors, replies);
            let period = memory.period(1, totals, Some(7), start + Duration::from_secs(seconds));
            ([period.attempts, period.errors, period.replies], period.is_recent)
        };
        assert_eq!(after(0, [400, 0, 400]), ([400, 0, 400], true));
        assert_eq!(after(5, [420, 20, 400]), ([20, 20, 0], true));
        assert_eq!(after(90, [420, 20, 400]), ([20, 20, 0], false));
        assert_eq!(after(95, [421, 20, 401]), ([1, 0, 1], true));
    }

    #[test]
    fn reading_is_reused_only_for_its_proxy_and_while_it_is_young_enough() {
        let mut memory = CounterHistory::default();
        let start = Instant::now();
        let second = Duration::from_secs(1);
        let need = CounterNeed::Within(2 * second);
        let mut totals = CounterTotals::default();
        totals.read("access_logs.gateway_agent.logs_dropped: 4");
        memory.keep("a", &totals, start);

        assert_eq!(
            memory.reusable("a", need, start + second).unwrap().groups,
            totals.groups
        );
        assert!(memory.reusable("a", need, start + 2 * second).is_none());
        assert!(memory.reusable("b", need, start).is_none());
        assert!(memory.reusable("a", CounterNeed::Current, start).is_none());
    }

    #[test]
    fn errors_at_replaced_endpoints_are_not_recent() {
        let mut memory = CounterHistory::default();
        let now = Instant::now();
        assert!(memory.period(1, Counts::new(9, 9, 0), Some(7), now).is_recent);
        assert!(!memory.period(1, Counts::new(12, 12, 0), Some(8), now).is_recent);
    }
}
