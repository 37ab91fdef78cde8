//! Fetches Envoy's `/clusters` as a stream, and compares its counters with earlier ones.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Instant;

use gateway_shared::inspect::admin::clusters::Statuses;
use gateway_shared::reports::facts::evidence::FailingEndpoint;

use super::admin::{Admin, BY_NAME, by_name};
use super::endpoints::Memory;

/// Fetches all clusters.
pub(super) async fn all(admin: &mut Admin) -> Result<Statuses, String> {
    at(admin, "/clusters").await
}

/// Fetches the clusters in `names`, and possibly others.
pub(super) async fn named(admin: &mut Admin, names: &BTreeSet<String>) -> Result<Statuses, String> {
    if names.len() > BY_NAME {
        return all(admin).await;
    }
    let path = by_name("/clusters?filter=", names.iter().map(String::as_str));
    at(admin, &path).await
}

async fn at(admin: &mut Admin, path: &str) -> Result<Statuses, String> {
    let mut statuses = Statuses::default();
    admin.lines(path, |line| statuses.read(line)).await?;
    Ok(statuses)
}

/// The endpoints that are failing at the proxy `node` although EDS reports them as healthy.
pub(super) fn ailing(statuses: &Statuses, node: &str, memory: &Mutex<Memory>) -> Vec<FailingEndpoint> {
    let mut memory = memory.lock().unwrap_or_else(PoisonError::into_inner);
    let now = Instant::now();
    memory.tidy(now);
    statuses.ailing(|cluster, address, counts| memory.judge((node, cluster, address), counts, now))
}

/// Whether [`ailing`] saw both new successes and new failures at an endpoint of the cluster `name`.
pub(super) fn is_mixed(statuses: &Statuses, node: &str, name: &str, memory: &Mutex<Memory>) -> bool {
    let memory = memory.lock().unwrap_or_else(PoisonError::into_inner);
    statuses.addresses(name).any(|address| memory.is_mixed((node, name, address)))
}
