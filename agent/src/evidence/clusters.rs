//! Fetches Envoy's `/clusters` as a stream, and compares its counters with earlier ones.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use gateway_shared::inspect::admin::clusters::ClusterStatuses;
use gateway_shared::reports::facts::evidence::FailingEndpoint;

use super::endpoints::EndpointHistory;
use super::name_filter::{MAX_NAMES_PER_QUERY, by_name};
use crate::infra::admin_client::AdminConnection;
use crate::program::clock::Clock;

/// Fetches all clusters.
pub(super) async fn fetch_all(admin: &mut AdminConnection) -> Result<ClusterStatuses, String> {
    fetch(admin, "/clusters").await
}

/// Fetches the clusters in `names`, and possibly others.
pub(super) async fn fetch_named(
    admin: &mut AdminConnection,
    names: &BTreeSet<String>,
) -> Result<ClusterStatuses, String> {
    if names.len() > MAX_NAMES_PER_QUERY {
        return fetch_all(admin).await;
    }
    let path = by_name("/clusters?filter=", names.iter().map(String::as_str));
    fetch(admin, &path).await
}

async fn fetch(admin: &mut AdminConnection, path: &str) -> Result<ClusterStatuses, String> {
    let mut statuses = ClusterStatuses::default();
    admin.lines(path, |line| statuses.read(line)).await?;
    Ok(statuses)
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
