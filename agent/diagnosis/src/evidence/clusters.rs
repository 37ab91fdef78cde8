//! Fetches Envoy's `/clusters` as a stream and the statistics of a few clusters, and compares counters with earlier ones.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, PoisonError};

use gateway_agent_infra::admin_client::AdminConnection;
use gateway_agent_support::program::clock::Clock;
use gateway_envoy_process::stats::{self, StatType};
use gateway_evidence::admin::clusters::ClusterStatuses;
use gateway_evidence::admin::load::{ClusterStats, STAT_NAMES};
use gateway_evidence::live::FailingEndpoint;
use gateway_xds::table::{ResourceType, XdsResources};

use super::counters::{COUNTER_NAMES, CounterTotals};
use super::endpoints::EndpointHistory;
use super::name_filter::{MAX_NAMES_PER_QUERY, any_of, by_usual_name};

/// The longest path that selects many clusters by name: some hundred names. More cost Envoy as much as all clusters.
const MAX_PATH_BYTES: usize = 8 * 1024;

/// One reading of a proxy's statistics.
#[derive(Default)]
pub(super) struct StatsReading<'n> {
    /// By cluster name. It lacks a cluster that is unused, or whose statistics an EnvoyProxy filters out.
    pub(super) clusters: BTreeMap<&'n str, ClusterStats>,
    pub(super) totals: CounterTotals,
}

/// Fetches all clusters of a proxy that is sent `wire`, under their usual names.
pub(super) async fn fetch_all(admin: &mut AdminConnection, wire: &XdsResources) -> Result<ClusterStatuses, String> {
    fetch(admin, wire, "/clusters").await
}

/// Fetches the clusters in `names`, and possibly others.
pub(super) async fn fetch_named(
    admin: &mut AdminConnection,
    wire: &XdsResources,
    names: &BTreeSet<String>,
) -> Result<ClusterStatuses, String> {
    if names.is_empty() {
        return Ok(ClusterStatuses::default());
    }
    let path = by_usual_name("/clusters?filter=", names.iter().map(String::as_str));
    if names.len() > MAX_NAMES_PER_QUERY && path.len() > MAX_PATH_BYTES {
        return fetch_all(admin, wire).await;
    }
    fetch(admin, wire, &path).await
}

async fn fetch(admin: &mut AdminConnection, wire: &XdsResources, path: &str) -> Result<ClusterStatuses, String> {
    let mut statuses = ClusterStatuses::default();
    admin.lines(path, |line| statuses.read(line)).await?;
    Ok(statuses.serving(wire.of(ResourceType::Cluster)))
}

/// Fetches the proxy's counters, and the statistics of `clusters`, which are pairs of a name and a name in `/stats`. It
/// takes one request, since each makes Envoy visit all its statistics.
pub(super) async fn fetch_stats<'n>(
    admin: &mut AdminConnection,
    clusters: &[(&'n str, &str)],
) -> Result<StatsReading<'n>, String> {
    let path = if clusters.is_empty() {
        stats::text_path(StatType::Counters, COUNTER_NAMES)
    } else {
        let names = any_of(clusters.iter().map(|(_, stat_name)| *stat_name));
        let pattern = format!("cluster%5C.({names})%5C.{STAT_NAMES}|{COUNTER_NAMES}");
        stats::text_path(StatType::Mixed, &pattern)
    };

    let mut reading = StatsReading::default();
    let read_line = |line: &str| {
        reading.totals.read(line);
        for (cluster, stat_name) in clusters {
            if let Some((name, value)) = cluster_stat(line, stat_name) {
                reading.clusters.entry(cluster).or_default().read(name, value);
            }
        }
    };
    admin.lines(&path, read_line).await?;
    Ok(reading)
}

/// The name and the value in a `line` of `/stats`, if it is a counter or a gauge of the cluster `stat_name`.
fn cluster_stat<'l>(line: &'l str, stat_name: &str) -> Option<(&'l str, u64)> {
    let stat = line
        .strip_prefix("cluster.")?
        .strip_prefix(stat_name)?
        .strip_prefix('.')?;
    let (name, value) = stat.split_once(": ")?;
    Some((name, value.parse().ok()?))
}

/// The endpoints that are failing at the proxy `node` although EDS reports them as healthy.
pub(super) fn failing_endpoints(
    statuses: &ClusterStatuses,
    node: &str,
    memory: &Mutex<EndpointHistory>,
    clock: &Clock,
) -> Vec<FailingEndpoint> {
    let mut memory = memory.lock().unwrap_or_else(PoisonError::into_inner);
    let now = clock.now();
    memory.evict(now);
    statuses.failing_endpoints(|cluster, address, counts| memory.diagnose((node, cluster, address), counts, now))
}

/// Whether [`failing_endpoints`] saw both new successes and new failures at an endpoint of the cluster `name`.
pub(super) fn is_mixed(statuses: &ClusterStatuses, node: &str, name: &str, memory: &Mutex<EndpointHistory>) -> bool {
    let memory = memory.lock().unwrap_or_else(PoisonError::into_inner);
    statuses
        .addresses(name)
        .any(|address| memory.is_mixed((node, name, address)))
}
