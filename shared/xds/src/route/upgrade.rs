//! Protocol upgrades of a route.

use gateway_ir::route::http::HttpRoute;
use gateway_ir::traffic::TrafficFeatures;
use gateway_ir::traffic::upgrade::HttpUpgradeConfig;

use super::action::MISSING_CLUSTER;
use crate::message::pb::route::RouteAction;
use crate::message::pb::route::route::Action;
use crate::message::pb::route::route_action::upgrade_config::ConnectConfig;
use crate::message::pb::route::route_action::{ClusterSpecifier, UpgradeConfig};

/// Whether the route is for CONNECT requests.
pub(super) fn has_connect_upgrade(traffic: Option<&TrafficFeatures>) -> bool {
    traffic.is_some_and(TrafficFeatures::has_connect_upgrade)
}

/// The upgrades a route allows: WebSocket unless told otherwise, none while requests are buffered whole (the buffer
/// would wait for the end of a body that never ends).
pub(crate) fn upgrades(traffic: Option<&TrafficFeatures>) -> Vec<UpgradeConfig> {
    match traffic {
        Some(traffic) if !traffic.http_upgrade.is_empty() => traffic.http_upgrade.iter().map(upgrade).collect(),
        Some(traffic) if traffic.buffers_requests() => Vec::new(),
        _ => vec![UpgradeConfig {
            upgrade_type: "websocket".to_owned(),
            ..UpgradeConfig::default()
        }],
    }
}

/// The action of a rule without endpoints, in place of a direct 503. Envoy refuses upgrades on a direct response with
/// 403, at which WebSocket clients stop retrying.
pub(super) fn no_endpoints_action(source: &HttpRoute) -> Option<Action> {
    let response = source.direct_response.as_ref()?;
    let has_no_endpoints = response.status_code == Some(503) && response.body.is_empty();
    if !has_no_endpoints || source.is_http2 {
        return None;
    }
    Some(Action::Route(RouteAction {
        cluster_specifier: Some(ClusterSpecifier::Cluster(MISSING_CLUSTER.to_owned())),
        upgrade_configs: upgrades(source.traffic.as_deref()),
        ..RouteAction::default()
    }))
}

fn upgrade(source: &HttpUpgradeConfig) -> UpgradeConfig {
    let HttpUpgradeConfig { r#type, connect } = source;
    let terminates = r#type == "CONNECT" && connect.as_ref().is_some_and(|connect| connect.terminate);
    UpgradeConfig {
        upgrade_type: r#type.clone(),
        connect_config: terminates.then(ConnectConfig::default),
        ..UpgradeConfig::default()
    }
}
