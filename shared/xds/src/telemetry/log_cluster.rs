//! How proxies reach the agent with their request log.

use std::sync::Arc;
use std::time::Duration;

use prost::Message as _;

use super::access_log::envoy_grpc;
use crate::message::pb::cluster::Cluster;
use crate::message::pb::core::{GrpcService, HeaderValue};
use crate::message::pb::wkt::value::Kind;
use crate::options::XdsBuildOptions;
use crate::table::{ResourceType, XdsResources};

/// The name of the log's own cluster. It is also the `:authority` of the calls.
pub const NAME: &str = "gateway_agent_log";

/// How long a call may take. The timeout frees the calls to an agent that hangs.
const TIMEOUT_MILLISECONDS: u32 = 2_000;

/// The key of the number of a proxy's worker threads, in the cluster's metadata under the cluster's name.
pub const WORKERS_KEY: &str = "workers";

/// Each worker has its own buffer, so with this interval for each, a log's timers make at most 20 calls a second.
const FLUSH_INTERVAL_PER_WORKER: Duration = Duration::from_millis(50);
pub(super) const SHORTEST_FLUSH_INTERVAL: Duration = Duration::from_millis(200);
/// The agent takes a delay of five seconds for a step of the proxy's clock.
const LONGEST_FLUSH_INTERVAL: Duration = Duration::from_millis(3_200);

/// The longest time that the proxies with the resources in `table` buffer an entry.
pub fn flush_interval(table: &XdsResources) -> Duration {
    (FLUSH_INTERVAL_PER_WORKER * workers(table).unwrap_or(1)).clamp(SHORTEST_FLUSH_INTERVAL, LONGEST_FLUSH_INTERVAL)
}

fn workers(table: &XdsResources) -> Option<u32> {
    let resource = table.of(ResourceType::Cluster).get(NAME)?;
    let metadata = Cluster::decode(resource.body.as_ref()).ok()?.metadata?;
    let value = metadata.filter_metadata.get(NAME)?.fields.get(WORKERS_KEY)?;
    let Some(Kind::StringValue(number)) = &value.kind else {
        return None;
    };
    number.parse().ok()
}

/// Adds the log's cluster to `table`, and returns the name of the cluster that the log is sent through.
pub(crate) fn add(options: &XdsBuildOptions, table: &mut XdsResources) -> &'static str {
    if let Some(cluster) = &options.log_cluster {
        table.of_mut(ResourceType::Cluster).insert(Arc::clone(cluster));
    }
    if table.of(ResourceType::Cluster).get(NAME).is_some() {
        NAME
    } else {
        "xds_cluster"
    }
}

/// The service that the request log is sent to through `cluster`.
pub(super) fn service(cluster: &str) -> GrpcService {
    // Envoy's access loggers ignore `GrpcService.timeout`, but its router reads this header.
    let timeout = HeaderValue {
        key: "x-envoy-upstream-rq-timeout-ms".to_owned(),
        value: TIMEOUT_MILLISECONDS.to_string(),
        ..HeaderValue::default()
    };
    GrpcService {
        initial_metadata: vec![timeout],
        ..envoy_grpc(cluster, "", &[])
    }
}
