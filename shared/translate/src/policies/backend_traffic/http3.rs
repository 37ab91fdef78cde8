//! HTTP/3 towards backends.

use gateway_api::backend::http3::{BackendHttp3Mode, BackendHttp3Settings};
use gateway_ir::traffic::ClusterTrafficFeatures;

use crate::policies::cluster_settings::FaultCollector;

/// The mode. `cluster` has the policy's other settings, some of which exclude HTTP/3.
pub(super) fn http3(
    spec: &BackendHttp3Settings,
    cluster: &ClusterTrafficFeatures,
    use_client_protocol: Option<bool>,
    faults: &mut FaultCollector<'_>,
) -> BackendHttp3Mode {
    let BackendHttp3Settings { mode } = spec;
    let mode = mode.unwrap_or(BackendHttp3Mode::Auto);
    if cluster.proxy_protocol.is_some() || use_client_protocol == Some(true) {
        faults.reject(&["http3"], "can't be used with proxyProtocol or useClientProtocol: remove one of them");
    }
    let grpc_check = cluster.health_check.as_ref().and_then(|check| check.active.as_ref()?.grpc.as_ref());
    if mode == BackendHttp3Mode::Always && grpc_check.is_some() {
        faults
            .reject(&["http3", "mode"], "Always can't be used with a gRPC health check, which needs HTTP/2: use Auto");
    }
    mode
}
