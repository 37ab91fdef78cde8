//! HTTP/3 towards backends.

use gateway_api::backend::http3::{BackendHttp3Mode, BackendHttp3Settings};
use gateway_ir::traffic::ClusterTrafficFeatures;

/// The mode; `None` if the policy's other settings exclude HTTP/3, so that requests use TCP.
pub(super) fn http3(
    spec: &BackendHttp3Settings,
    cluster: &ClusterTrafficFeatures,
    use_client_protocol: Option<bool>,
) -> Option<BackendHttp3Mode> {
    let BackendHttp3Settings { mode } = spec;
    let mode = mode.unwrap_or(BackendHttp3Mode::Auto);
    if cluster.http3_obstacle(mode, use_client_protocol).is_some() {
        return None;
    }
    Some(mode)
}
