//! How proxies reach the agent with their request log.

use std::sync::Arc;

use super::access_log::envoy_grpc;
use crate::message::pb::core::{GrpcService, HeaderValue};
use crate::options::XdsBuildOptions;
use crate::table::{ResourceType, XdsResources};

/// The name of the log's own cluster. It is also the `:authority` of the calls.
pub const NAME: &str = "gateway_agent_log";

/// How long a call may take. The timeout frees the calls to an agent that hangs.
const TIMEOUT_MILLISECONDS: u32 = 2_000;

/// Adds the log's cluster to `table`, and returns the name of the cluster that the log is sent through.
pub(crate) fn add(options: &XdsBuildOptions, table: &mut XdsResources) -> &'static str {
    if let Some(cluster) = &options.log_cluster {
        table.of_mut(ResourceType::Cluster).insert(Arc::clone(cluster));
    }
    name_in(table)
}

/// The cluster that the listeners of `table` send the log through.
pub(crate) fn name_in(table: &XdsResources) -> &'static str {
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
